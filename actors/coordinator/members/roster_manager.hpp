/// Reconciles the Raft group of every partition with the roster. Pure.
///
///  - A roster learner becomes a learner in every group. It is promoted in the roster, and then in each group,
///    when all leaders report it within `learner_promotion_lag` for the whole `learner_promotion_stable_window`, and
///    confirm it once more after that.
///  - A read-only member stays a learner in every group, even after its roster promotion. That promotion also waits
///    for the partitions with their own placement, which this class only *watches*.
///  - A leaving node is removed from each group, and then from the roster. Partitions with their own placement belong
///    to placement_core: this class only waits until they have moved.
///  - A node that was dead for `dead_member_eviction_grace` is evicted if enough others are alive (see
///    eviction.hpp). One node is evicted at a time. The node is first probed directly, and any response
///    restarts the grace period.
///
/// Partition 0's group adds joining nodes first, because a new node learns from that log which partitions exist. It
/// removes leaving nodes last: if this node is the one leaving, it must reconfigure all other groups before it loses
/// the leadership.
#pragma once

#include <set>

#include "actors/coordinator/coordinator_task.hpp"
#include "actors/replicated/map_command.hpp"
#include "kommander/config.hpp"

namespace kommander {

struct membership_options : coordinator_settings {
  raft_id self = {}; ///< This node, which always counts as alive.
  /// Poll interval for groups with learners. It grows with the number of groups, so that at most `requests_max` polls
  /// start per `backoff_min`.
  time_span poll_interval = std::chrono::milliseconds{250};
  time_span probe_timeout = std::chrono::seconds{2}; ///< Timeout of the probe that precedes an eviction.
  std::size_t requests_max = 64;                     ///< Limit on in-flight requests. A group has at most one.
  time_span backoff_min = std::chrono::milliseconds{50};
  time_span backoff_max = std::chrono::seconds{1};
};

struct learner_progress {
  raft_id node;
  std::size_t caught_up = 0;  ///< Partitions whose leader reports the node within `learner_promotion_lag`.
  std::size_t partitions = 0; ///< Partitions that the node must replicate.

  friend bool operator==(const learner_progress&, const learner_progress&) = default;
};

/// Sends `group_request`, `control_proposal` with a `member_change`, and `leader_load_request`, which serves only as a
/// liveness probe.
class roster_manager : public coordinator_task {
public:
  explicit roster_manager(const membership_options& options) : coordinator_task{options.self}, options_{options} {}

  /// Responses to dropped requests are ignored.
  void on_response(std::uint64_t request_id, const group_report& report);
  void on_response(std::uint64_t request_id, const control_result& result);
  void on_response(std::uint64_t request_id, const load_report& report);

  std::vector<task_request> take_requests() {
    return requests_.take_unsent();
  }

  /// True if `tick` must be called at least every `backoff_min`.
  [[nodiscard]] bool is_busy() const noexcept;

  /// Returns each learner's progress, sorted by id. Empty unless this node leads partition 0.
  [[nodiscard]] std::vector<learner_progress> progress() const;

  /// Returns a dead voter that only `eviction_voters_min` keeps in the roster.
  [[nodiscard]] std::optional<raft_id> blocked_eviction() const;

  [[nodiscard]] std::size_t requests_in_flight() const noexcept {
    return requests_.size();
  }

private:
  /// Members that all groups should have.
  struct target_config {
    std::uint64_t version = 0; ///< Incremented for each new target.
    std::vector<raft_id> voters;
    std::vector<raft_id> learners;
    std::vector<raft_id> joining = {}; ///< Learners awaiting promotion in the roster.
  };

  struct group {
    std::uint64_t request_id = 0;               ///< In-flight request, or 0.
    unsigned failures = 0;                      ///< Consecutive failures.
    std::optional<time_point> due;              ///< When to send the next request. Unset if idle or in flight.
    bool is_settled = false;                    ///< True if the group has reached the target.
    std::map<raft_id, std::uint64_t> caught_up; ///< Caught-up learners, with the last streak confirmed for each.
    bool is_watched = false;                    ///< Has its own placement, so it gets no target and counts as settled.
  };

  /// A *streak* is an unbroken period in which all groups report a learner within `learner_promotion_lag`.
  struct learner {
    std::size_t caught_up = 0;              ///< Groups that report it within `learner_promotion_lag`.
    std::optional<time_point> streak_since; ///< Unset while any group reports the learner as lagging.
    std::uint64_t streak = 0;               ///< Identifies the current streak.
    std::size_t confirmed = 0;              ///< Groups that have confirmed it after `learner_promotion_stable_window`.
    bool read_only = false;                 ///< True if the watched groups count as well.
  };

  enum class request_kind : std::uint8_t {
    change,      ///< Change the roster.
    inspect,     ///< Read the current members of partition 0.
    interim,     ///< Partition 0 only: add joining nodes, but keep leaving ones.
    reconfigure, ///< Move a group to the target.
    probe,       ///< Check a node before evicting it.
  };

  struct request_context {
    request_kind what = request_kind::change;
    partition_id partition;
    std::uint64_t target = 0; ///< Version of the target.
    roster_version version;
  };

  /// The in-flight or most recently attempted roster change.
  struct roster_change {
    std::uint64_t request_id = 0; ///< In-flight request, or 0.
    member_change what;
    unsigned failures = 0; ///< Consecutive failures.
    time_point not_before{};
  };

  /// The latest direct liveness check of an eviction candidate.
  struct eviction_probe {
    raft_id node;
    std::uint64_t request_id = 0; ///< In-flight request, or 0.
    time_point sent_at{};
    bool timed_out = false; ///< True if the node did not respond.
  };

  void reset_state() override;
  void on_map_changed() override;
  void on_liveness_changed() override;
  void pump() override;
  void finish(std::uint64_t request_id, status change, status probe, const group_report& report);

  // -- groups --
  void sync_partitions();
  void sync_roster();
  void drop_group(partition_id id);
  void set_target(target_config target);
  void send_group_request(partition_id id, group& state);
  [[nodiscard]] target_config interim_target() const;
  void on_group_report(const request_context& request, const group_report& report);
  void set_settled(group& updated, bool is_settled);
  void maybe_finish_system_group();
  void set_due(partition_id id, group& updated, std::optional<time_point> when);

  // -- learners --
  [[nodiscard]] std::size_t group_count(const learner& node) const;
  void on_watched_report(partition_id id, group& reporter, const group_report& report);
  void update_learners(partition_id id, group& reporter, const group_report& report);
  void clear_caught_up(group& state);
  void set_caught_up(group& reporter, raft_id id, bool is_caught_up);
  void update_streak(learner& node);

  // -- the roster --
  void drive_roster_change();
  [[nodiscard]] std::optional<member_change> next_change() const;
  [[nodiscard]] bool has_replicas(raft_id id) const;
  [[nodiscard]] std::optional<raft_id> next_eviction() const;
  void on_change_result(status code);
  void on_probe_result(status code);

  [[nodiscard]] bool has_request_capacity() const noexcept {
    return requests_.size() < options_.requests_max;
  }

  membership_options options_;
  target_config target_;
  roster_version version_;             ///< Roster version from which `target_` was derived.
  std::vector<raft_id> leaving_nodes_; ///< Sorted.
  std::map<partition_id, group> groups_;
  std::set<std::pair<time_point, partition_id>> groups_by_due_time_; ///< Groups ordered by `due`.
  std::size_t unsettled_group_count_ = 0;      ///< Number of groups that have not reached the target.
  std::size_t watched_group_count_ = 0;        ///< Number of watched groups. 0 unless a read-only member joins.
  bool others_may_change_ = false;             ///< True if partition 0's group has accepted the joining nodes.
  bool only_system_group_pending_ = false;     ///< True if only partition 0's group still has leaving nodes.
  std::optional<target_config> system_config_; ///< Partition 0's members before it removes the leaving nodes.

  std::map<raft_id, learner> learners_;
  std::uint64_t last_streak_id_ = 0;
  roster_change change_;
  eviction_probe probe_;
  std::map<raft_id, time_point> last_contact_; ///< When each eviction candidate last responded.
  task_requests<request_context> requests_;
};

} // namespace kommander
