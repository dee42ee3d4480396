#include "actors/node/partition_settings.hpp"

#include <algorithm>

namespace kommander {

namespace {

constexpr std::chrono::milliseconds tick_interval_min{2};

} // namespace

std::chrono::milliseconds tick_interval(const raft_config& config) {
  auto interval =
    std::min({config.check_leader_interval, config.heartbeat_interval / 2, config.start_election_timeout / 8});
  return std::max(interval, tick_interval_min);
}

std::uint64_t mixed_seed(std::uint64_t seed, node_id node, partition_id partition) {
  constexpr std::uint64_t golden = 0x9e3779b97f4a7c15;
  auto hash = seed ^ (node.value() * golden) ^ ((partition.value() + 1) * 0xbf58476d1ce4e5b9);
  hash = (hash ^ (hash >> 31)) * golden;
  return hash ^ (hash >> 29);
}

raft_core_options core_options(const raft_config& config, partition_id partition, node_id self,
                               const group_configuration& group) {
  raft_core_options options;
  options.partition = partition;
  options.self = self;
  options.group = group;
  options.heartbeat_interval = config.heartbeat_interval;
  options.election_timeout_min = config.start_election_timeout;
  options.election_timeout_max = config.end_election_timeout;
  options.pre_vote = config.enable_pre_vote;
  options.check_quorum = config.enable_check_quorum;
  options.quiescence = config.enable_quiescence;
  options.quiesce_after = config.quiesce_after;
  options.proposal_timeout = config.proposal_timeout;
  options.proposal_queue_entries_max = config.proposal_queue_entries_max;
  options.proposal_queue_bytes_max = config.proposal_queue_bytes_max;
  options.inflight_messages_max = config.inflight_messages_max;
  options.inflight_bytes_max = config.inflight_bytes_max;
  options.append_bytes_max = config.append_bytes_max;
  options.log_cache_bytes_max = config.log_cache_bytes_max;
  options.apply_bytes_max = config.apply_bytes_max;
  options.wal_queue_entries_max = config.wal_queue_entries_max;
  options.wal_queue_bytes_max = config.wal_queue_bytes_max;
  options.snapshots.sessions_max = config.snapshot_sessions_max;
  options.snapshots.chunk_bytes = config.snapshot_chunk_bytes;
  options.snapshots.step_timeout = config.snapshot_step_timeout;
  return options;
}

} // namespace kommander
