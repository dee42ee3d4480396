#include "actors/coordinator/members/local_membership.hpp"

namespace kommander {

void local_membership::roster(const cluster_roster& applied) {
  if (applied.version >= roster_.version)
    roster_ = applied;
  if (leaving_ && is_absent_from_roster())
    next_request_at_ = now_; // the next response says whether it has left
}

void local_membership::set_leader_known(bool has_leader) {
  if (has_leader)
    leaderless_since_.reset();
  else if (!leaderless_since_)
    leaderless_since_ = now_;
}

void local_membership::leave(roster_version checked, bool removes) {
  wants_removal_ = removes || (wants_removal_ && leaving_);
  leave_accepted_ = leave_accepted_ && leaving_;
  leaving_ = true;
  checked_version_ = checked;
  withdrawing_leave_ = false;
  next_request_at_ = now_;
}

void local_membership::stay() {
  if (!leaving_ || has_left_cluster_)
    return;
  leaving_ = false;
  withdrawing_leave_ = true;
  next_request_at_ = now_;
}

/// `success` only means that the leave has started, perhaps again after another node withdrew it. Only
/// `member_not_found` completes it. The local roster proves nothing: this node may be replaying versions from before it
/// rejoined, or may never see its removal because partition 0's group dropped it first.
void local_membership::on_response(const control_result& result) {
  is_request_in_flight_ = false;
  auto is_gone = leaving_ && last_step_ == member_step::leave && result.code == status::member_not_found;
  has_left_cluster_ =
    has_left_cluster_
    || (is_gone && (leave_accepted_ || is_absent_from_roster()) && removal_requested_ == wants_removal_);
  auto accepted = result.code == status::success || (leaving_ && result.code == status::drain_in_progress) || is_gone;
  if (withdrawing_leave_ && last_step_ == member_step::stay && (accepted || result.code == status::member_not_found))
    withdrawing_leave_ = false; // a node that was already removed joins again
  leave_accepted_ = leave_accepted_ || (leaving_ && accepted && last_step_ == member_step::leave);
  last_error_ = accepted ? std::string{} : result.reason;
  failures_ = accepted ? 0 : failures_ + 1;
  next_request_at_ = now_ + exponential_backoff(options_.backoff_min, options_.backoff_max, failures_);
  if (accepted && !leaving_) {
    next_request_at_ = now_ + options_.backoff_max; // the roster will show the change, unless it is lost
    if (leaderless_since_)
      leaderless_since_ = now_;
  }
}

void local_membership::on_undelivered(std::string reason) {
  is_request_in_flight_ = false;
  if (last_error_.empty())
    last_error_ = std::move(reason);
}

std::optional<member_change> local_membership::take_request() {
  if (is_request_in_flight_ || now_ < next_request_at_ || !(needs_roster_change() || is_leaderless()))
    return std::nullopt;
  is_request_in_flight_ = true;
  member_change change;
  change.what = last_step_ = leaving_ ? member_step::leave : withdrawing_leave_ ? member_step::stay : member_step::join;
  change.node = options_.self.id;
  change.expected = leaving_ ? checked_version_ : roster_version{};
  change.removes = removal_requested_ = leaving_ && wants_removal_;
  if (change.what == member_step::join) {
    change.address = options_.self.address;
    change.zone = options_.zone;
    change.name = options_.name;
    change.client = options_.client;
    change.read_only = options_.read_only;
    change.format = options_.format;
    change.machine_version = options_.machine_version;
  }
  return change;
}

bool local_membership::is_absent_from_roster() const noexcept {
  return roster_.version && self() == nullptr;
}

bool local_membership::must_announce_address() const noexcept {
  return is_leaderless() || (needs_roster_change() && (self() == nullptr || leaving_));
}

bool local_membership::is_leaderless() const noexcept {
  return leaderless_since_ && now_ - *leaderless_since_ >= options_.leaderless_timeout && !has_left_cluster_;
}

/// An initial member waits for the first roster. Any other node asks to be listed with its current name and addresses.
bool local_membership::needs_roster_change() const noexcept {
  if (leaving_ || withdrawing_leave_)
    return !has_left_cluster_;
  const auto* member = self();
  if (member == nullptr)
    return roster_.version || options_.joins;
  auto is_up_to_date = member->address == options_.self.address && member->zone == options_.zone
                       && member->name == options_.name && member->client == options_.client
                       && member->format == options_.format && member->machine_version == options_.machine_version;
  return member->role != member_role::leaving && !is_up_to_date;
}

} // namespace kommander
