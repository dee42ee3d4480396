/// The single place that evaluates cluster health: facts in, findings out. Pure.
#pragma once

#include <chrono>
#include <map>

#include "kommander/diagnosis.hpp"
#include "kommander/messages.hpp"

namespace kommander {

/// A replica, operation or compaction that makes no progress for this long is reported as stalled.
inline constexpr std::chrono::seconds stall_threshold{30};

/// Median WAL write latency at which a leader's disk is compared with its followers' disks.
inline constexpr std::uint64_t slow_write_milliseconds = 20;

/// Commit index of each partition that has a leader and is not quiesced.
using commit_indexes = std::map<partition_id, log_index>;

/// Cluster state as collected by one node.
struct cluster_facts {
  membership members;                      ///< As seen by the collecting node.
  partition_map map;                       ///< Without disk numbers.
  std::map<raft_id, node_status> statuses; ///< Member responses, including the collecting node's.
  bool queried_all_members = true;         ///< False if the node checked only itself.
  commit_indexes previous_commits =
    {}; ///< From this request's previous round. A voter that reaches them has caught up.
};

diagnosis diagnose(const cluster_facts& facts, const get_diagnosis& request = {});

commit_indexes commit_indexes_of(const cluster_facts& facts);

} // namespace kommander
