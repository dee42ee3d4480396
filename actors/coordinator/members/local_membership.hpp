/// Decides which membership change a node must request for itself: join, leave, or a new name or address. Pure.
///
/// One request is in flight at a time, and is retried until the roster shows the desired state. A node that sees no
/// leader of partition 0 for long may have been removed without notice, or its new address may be unknown. It then asks
/// to rejoin, which is a no-op for an existing member.
#pragma once

#include <string>

#include "actors/coordinator/coordinator_task.hpp"
#include "actors/replicated/map_command.hpp"

namespace kommander {

struct member_options {
  node_info self;
  std::string zone;
  std::string name;        ///< Name of the node.
  endpoint client;         ///< Client address. Port 0 if there is none.
  std::uint8_t format = 1; ///< Newest format that this release reads.
  bool joins = false;      ///< True for a non-initial member, which asks to join until it is in the roster.
  /// How long partition 0 may appear leaderless before the node asks to rejoin.
  time_span leaderless_timeout = std::chrono::seconds{8};
  time_span backoff_min = std::chrono::milliseconds{200};
  time_span backoff_max = std::chrono::seconds{5};
  std::uint32_t machine_version = 1; ///< Version of the node's state machine.
  bool read_only = false;            ///< True if the node joins as a read-only member.
};

class local_membership {
public:
  explicit local_membership(member_options options) : options_{std::move(options)} {}

  void roster(const cluster_roster& applied);

  /// Sets whether this node knows a leader of partition 0.
  void set_leader_known(bool has_leader);

  /// Starts or withdraws a leave. `checked` is the roster version at which the leave may start (0 for any). `removes`
  /// sets `member_change::removes`.
  void leave(roster_version checked = {}, bool removes = false);
  void stay();

  void on_response(const control_result& result);

  /// Call instead of `on_response` if the request never reached a member. The retry is due immediately, and an earlier
  /// rejection remains the last error.
  void on_undelivered(std::string reason);

  /// Advances the clock.
  void tick(time_point now) {
    now_ = std::max(now_, now);
  }

  /// Returns the next request, to be sent to a different member each time. No other follows until `on_response`.
  std::optional<member_change> take_request();

  /// True if other nodes may not know this node's address, so it must connect to them.
  [[nodiscard]] bool must_announce_address() const noexcept;

  /// True if `tick` and `take_request` must be called regularly.
  [[nodiscard]] bool is_busy() const noexcept {
    return needs_roster_change() || leaderless_since_;
  }

  /// True if this node is the only member, and partition 0 has a leader.
  [[nodiscard]] bool is_sole_member() const noexcept {
    return roster_.members.size() == 1 && self() != nullptr && !leaderless_since_;
  }

  [[nodiscard]] bool has_left() const noexcept {
    return has_left_cluster_;
  }

  /// True if the last request was a leave with `removes`.
  [[nodiscard]] bool is_removal() const noexcept {
    return removal_requested_;
  }

  [[nodiscard]] bool is_leaving() const noexcept {
    return leaving_;
  }

  /// Returns null if this node is not in the known roster.
  [[nodiscard]] const member_info* self() const noexcept {
    return roster_.find(options_.self.id);
  }

  [[nodiscard]] const cluster_roster& known_roster() const noexcept {
    return roster_;
  }

  /// Returns the reason for the last rejection. Empty after a success.
  [[nodiscard]] const std::string& last_error() const noexcept {
    return last_error_;
  }

private:
  [[nodiscard]] bool needs_roster_change() const noexcept;
  [[nodiscard]] bool is_absent_from_roster() const noexcept; ///< True if the known roster lacks this node.
  [[nodiscard]] bool is_leaderless() const noexcept;

  member_options options_;
  cluster_roster roster_;
  bool leaving_ = false;
  bool wants_removal_ = false; ///< True if any caller of the current leave asked for a removal.
  roster_version checked_version_;
  bool has_left_cluster_ = false;
  bool leave_accepted_ = false;
  bool withdrawing_leave_ = false;
  bool is_request_in_flight_ = false;         ///< True while a request is outstanding.
  member_step last_step_ = member_step::join; ///< Kind of the last request.
  bool removal_requested_ = false;
  std::optional<time_point> leaderless_since_;
  time_point now_{};
  time_point next_request_at_{};
  unsigned failures_ = 0; ///< Consecutive failures.
  std::string last_error_;
};

} // namespace kommander
