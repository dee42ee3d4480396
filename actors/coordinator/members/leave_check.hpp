/// Decides whether a member may start to leave. Pure.
///
/// Each round uses a diagnosis to check that every partition keeps a majority without the member, and asks the voters
/// whether they have partition 0's data. The result holds for one roster version, and the roster accepts the leave only
/// at that version. So the second of two concurrent leaves is rechecked without the first member.
#pragma once

#include <optional>
#include <string>

#include "actors/coordinator/members/last_copy_check.hpp"
#include "kommander/diagnosis.hpp"
#include "kommander/partition_map.hpp"

namespace kommander {

enum class leave_decision : std::uint8_t {
  undecided,   ///< Responses are outstanding, or an election may still change them.
  allowed,     ///< The leave may be proposed for `version()`.
  no_majority, ///< A partition would lose its majority; see `blocker()`.
  last_copy,   ///< Only this member has partition 0's application data.
};

class leave_check {
public:
  /// Delay between rounds.
  static constexpr time_span retry_delay = std::chrono::milliseconds{200};

  /// Matches no roster version, so it can only continue a leave that has already started.
  static constexpr roster_version unchecked{UINT64_MAX};

  /// `timeout`: how long to wait for a missing majority before rejecting the leave.
  leave_check(raft_id leaving, time_span timeout) : leaving_node_{leaving}, timeout_{timeout} {}

  /// Starts a round if one is due. If true, the owner must request a diagnosis and query the `pending_nodes()`.
  [[nodiscard]] bool begin_round(const cluster_roster& roster, time_point now) {
    if (!next_round_at_ || now < *next_round_at_)
      return false;
    next_round_at_.reset();
    ++round_;
    const auto* member = roster.find(leaving_node_);
    auto remaining = roster.in_role(member_role::voter);
    std::erase(remaining, leaving_node_);
    auto is_new_leave = member != nullptr && member->role != member_role::leaving;
    version_ = is_new_leave ? roster.version : unchecked;
    keeps_majority_ = !is_new_leave || remaining.empty(); // the roster itself stops the last voter from leaving
    last_copy_check_ = last_copy_check{leaving_node_, keeps_majority_ ? std::set<raft_id>{}
                                                                      : std::set(remaining.begin(), remaining.end())};
    return !keeps_majority_;
  }

  /// Response handlers. Responses from earlier rounds are ignored.
  void on_verdict(std::uint64_t round, const stop_verdict& verdict, time_point now) {
    if (round != round_)
      return;
    keeps_majority_ = verdict.safe;
    blocker_ = verdict.reason;
    if (keeps_majority_)
      return unsafe_since_.reset();
    unsafe_since_ = unsafe_since_.value_or(now);
    is_rejected_ = now - *unsafe_since_ >= timeout_;
    next_round_at_ = now + retry_delay;
  }

  void on_response(std::uint64_t round, raft_id node, system_data data) {
    if (round == round_)
      last_copy_check_.on_response(node, data);
  }

  /// The leave was rejected because the roster has moved past `version`.
  void on_stale_version(roster_version version, time_point now) {
    if (version != version_ || !keeps_majority_)
      return;
    keeps_majority_ = false;
    next_round_at_ = now + retry_delay;
  }

  [[nodiscard]] leave_decision decision() const noexcept {
    if (is_rejected_)
      return leave_decision::no_majority;
    if (last_copy_check_.may_leave() == false)
      return leave_decision::last_copy;
    return keeps_majority_ && last_copy_check_.may_leave() == true ? leave_decision::allowed
                                                                   : leave_decision::undecided;
  }

  /// Returns why the last verdict was unsafe, or an empty string.
  [[nodiscard]] const std::string& blocker() const noexcept {
    return blocker_;
  }

  [[nodiscard]] std::uint64_t round() const noexcept {
    return round_;
  }

  [[nodiscard]] roster_version version() const noexcept {
    return version_;
  }

  /// Returns the nodes that have not yet reported on partition 0's data in this round.
  [[nodiscard]] const std::set<raft_id>& pending_nodes() const noexcept {
    return last_copy_check_.pending();
  }

private:
  raft_id leaving_node_;
  time_span timeout_;
  std::uint64_t round_ = 0;
  std::optional<time_point> next_round_at_ = time_point::min(); ///< Unset during a round, or once allowed.
  roster_version version_;                                      ///< Roster version of the current round.
  last_copy_check last_copy_check_{leaving_node_, {}};
  bool keeps_majority_ = false;
  bool is_rejected_ = false;
  std::optional<time_point> unsafe_since_;
  std::string blocker_;
};

} // namespace kommander
