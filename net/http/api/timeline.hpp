/// Cluster history as observed by one node: timestamped events and metrics. Pure.
///
/// Times are milliseconds since 1970.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/common/finding_log.hpp"
#include "kommander/messages.hpp"

namespace kommander::net {

/// Point-in-time cluster state, as reported by the members.
struct cluster_snapshot {
  std::uint64_t time = 0;
  membership members;
  partition_map map;
  diagnosis diagnosed;
  std::map<raft_id, node_status> statuses; ///< Source of the load metrics. Brief statuses in a large cluster.
};

/// Load and size of one partition. Optional fields are unset if no leader responded.
struct partition_stats {
  const partition_diagnosis* diagnosed = nullptr;  ///< Points into the snapshot.
  const partition_status* leader_status = nullptr; ///< Null if the leader is quiesced, or there is none.
  std::uint64_t log_bytes = 0;                     ///< Size of the largest log.
  std::optional<double> rate = {};                 ///< Entries per second.
  std::optional<std::uint64_t> lag = {};           ///< Lag of the slowest running follower, in entries.
};

/// Returns the statistics in the order of `snapshot.diagnosed.partitions`.
std::vector<partition_stats> partition_stats_of(const cluster_snapshot& snapshot);

// -- metrics ----------------------------------------------------------------------------------------------------------

/// Cluster-wide metrics at one point in time. Unset values leave a gap in their chart.
struct cluster_sample {
  std::uint64_t time = 0;
  std::optional<std::uint64_t> rate = {}; ///< Entries per second.
  /// Microseconds. Highest median of a partition with at least a tenth of the entries, or else of any partition.
  std::optional<std::uint64_t> commit_p50 = {};
  std::optional<std::uint64_t> commit_p99 = {};  ///< Microseconds. Highest 99th percentile of a partition.
  std::optional<std::uint64_t> lag = {};         ///< Highest follower lag of any partition, in entries.
  std::optional<std::uint64_t> members_up = {};  ///< Number of members that are up.
  std::optional<std::uint64_t> unavailable = {}; ///< Number of partitions that accept no writes.
};

cluster_sample sample_of(const cluster_snapshot& snapshot);

class sample_history {
public:
  static constexpr std::uint64_t step = 2'000;           ///< Minimum time between two samples.
  static constexpr std::uint64_t gap_threshold = 75'000; ///< If samples are further apart, an empty one marks the gap.
  static constexpr std::uint64_t retention = 3'600'000;  ///< Maximum age of a sample.

  void add(const cluster_sample& sample);

  /// Oldest first.
  [[nodiscard]] const std::deque<cluster_sample>& samples() const noexcept {
    return samples_;
  }

private:
  std::deque<cluster_sample> samples_;
};

// -- events -----------------------------------------------------------------------------------------------------------

enum class event_kind : std::uint8_t { member, leader, operation, finding };

/// The first three match `finding_severity`. `good` means that a problem is resolved.
enum class event_severity : std::uint8_t { notice, warning, critical, good };
static_assert(static_cast<event_severity>(finding_severity::critical) == event_severity::critical);

struct cluster_event {
  std::uint64_t number = 0; ///< Increasing sequence number.
  std::uint64_t time = 0;   ///< When this node noticed the event.
  event_kind kind = event_kind::member;
  event_severity severity = event_severity::notice;
  std::string node;                      ///< Member name. Empty unless exactly one member is affected.
  std::optional<partition_id> partition; ///< Unset unless exactly one partition is affected.
  std::string text;
  std::optional<std::string> redacted = {}; ///< For a finding: `text` without the details of the application.
};

class timeline {
public:
  /// Limit per event kind, so a burst of one kind cannot evict the others.
  static constexpr std::size_t events_max = 128;

  /// Leader changes within this window are merged into one event, since the balancer moves a few at a time.
  static constexpr std::uint64_t leader_window = 30'000;

  /// Records what has changed since the previous snapshot.
  void add(const cluster_snapshot& snapshot);

  /// Oldest first.
  [[nodiscard]] const std::deque<cluster_event>& events() const noexcept {
    return events_;
  }

  /// Returns when a finding of the latest snapshot first appeared.
  [[nodiscard]] std::optional<std::uint64_t> since(const finding& x) const;

private:
  struct known_member {
    std::string name;
    bool is_down = false;
    bool maintenance = false;
    std::optional<std::chrono::milliseconds> uptime = {};
  };

  void record(event_kind kind, event_severity severity, std::string text, std::string node = {},
              std::optional<partition_id> partition = {});
  void record_members(const cluster_snapshot& snapshot);
  void record_member(const known_member& before, const known_member& now, bool has_restarted);
  void record_leaders(const cluster_snapshot& snapshot);
  void record_operations(const cluster_snapshot& snapshot);
  void record_findings(const cluster_snapshot& snapshot);

  std::deque<cluster_event> events_;
  std::uint64_t last_event_number_ = 0;
  std::uint64_t now_ = 0;
  bool is_first_snapshot_ = true; ///< True until a snapshot includes the roster.
  std::map<raft_id, known_member> members_;
  std::map<partition_id, raft_id> leaders_;     ///< Last known leader of each partition.
  std::map<partition_id, raft_id> new_leaders_; ///< The changes in the newest leader event.
  std::uint64_t new_leaders_since_ = 0;         ///< Time of its first change.
  std::map<operation_id, bool> operation_finished_;
  finding_log findings_;
};

// -- audit lines ------------------------------------------------------------------------------------------------------

/// Limit per response, separately for changes and rejections, so unauthenticated clients cannot crowd out a change.
inline constexpr std::size_t audit_lines_max = 500;

/// Returns the latest lines of all members, newest first, each with its member. They point into `statuses`.
std::vector<std::pair<const audit_line*, raft_id>> newest_audit_lines(const std::map<raft_id, node_status>& statuses);

} // namespace kommander::net
