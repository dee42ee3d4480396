/// Tracks how long each join, leave and replica move has been stalled, and why. Pure.
///
/// It sends no requests itself, but observes the groups' responses to roster_manager and placement_core.
#pragma once

#include <string>

#include "actors/coordinator/coordinator_task.hpp"

namespace kommander {

/// Detects a learner's progress in one group: a new minimum lag, or more snapshot bytes. Receiving entries more slowly
/// than the log grows is not progress.
class catch_up_meter {
public:
  /// Number of snapshots that count as progress. A learner that needs more would never catch up.
  static constexpr unsigned snapshots_max = 3;

  /// Records a report from the group's leader. Returns true if it shows progress.
  bool record(const group_peer& peer);

  /// Describes what the learner is waiting for, as a phrase to follow its name.
  [[nodiscard]] std::string blocker() const;

private:
  group_peer last_peer_report_;
  std::uint64_t min_lag_ = UINT64_MAX;
  unsigned snapshot_count_ = 0;
};

class stall_monitor : public coordinator_task {
public:
  stall_monitor(raft_id self, std::uint64_t promotion_lag) : coordinator_task{self}, promotion_lag_{promotion_lag} {}

  void on_group_report(const group_request& target, const group_report& report);

  /// Empty unless this node leads partition 0.
  [[nodiscard]] std::vector<stalled_work> work_in_progress() const;

  /// Returns the state of a member's join or leave; a voter may still be waiting for its replicas. Unset if there is no
  /// such member, or if this node does not lead partition 0.
  [[nodiscard]] std::optional<stalled_work> work_of(raft_id node) const;

private:
  struct learner {
    catch_up_meter meter;
    time_point last_progress{};
    bool is_caught_up = false; ///< True if it is within the promotion lag.
  };

  struct group {
    bool is_placed = false;
    std::uint64_t target = 0;        ///< Placement version or roster version.
    time_point last_progress{};      ///< When the target was set or first reached.
    bool has_reached_target = false; ///< True once the group has reached the target.
    bool has_leader = false;         ///< True if the last response came from a leader.
    std::string last_error = {};     ///< Why the group is not at its target. Empty if it is, or was not asked yet.
    std::map<raft_id, learner> learners = {};
  };

  /// What blocks a piece of work, and when it last made progress.
  struct stall {
    time_point since{};
    partition_id partition = {};
    raft_id node = {};
    std::string cause = {};

    /// Keeps the first cause.
    void add(const stall& other);
  };

  void reset_state() override;
  void on_map_changed() override;
  void pump() override {}

  void update_learners(group& tracked, const std::vector<raft_id>& learners, const group_report& report);

  /// `only` selects one learner; 0 selects all.
  [[nodiscard]] stall group_stall(partition_id id, const group& tracked, raft_id only) const;
  [[nodiscard]] stall learner_stall(const member_info& member) const;
  [[nodiscard]] stall replica_stall(const member_info& member) const;
  [[nodiscard]] stalled_work describe(work_kind kind, const std::string& subject, const stall& blocked) const;

  std::uint64_t promotion_lag_;
  std::map<partition_id, group> groups_;         ///< Groups that follow the roster, and those with moving replicas.
  std::map<partition_id, group> watched_groups_; ///< Groups with their own placement, while a read-only member joins.
  std::map<raft_id, std::pair<member_role, time_point>> roles_; ///< Each member's role, and since when.
  bool roles_have_changed_ = false;                             ///< True if this leader has seen a role change.
  time_point last_move_finished_at_{};                          ///< When the last replica move finished.
};

} // namespace kommander
