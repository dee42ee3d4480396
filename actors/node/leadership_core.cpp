#include "actors/node/leadership_core.hpp"

#include <algorithm>
#include <utility>

#include "actors/common/exception_text.hpp"

namespace kommander {

// -- reports ------------------------------------------------------------------------------------------------------

void leadership_core::add(partition_id partition, bool must_vote) {
  slots_.try_emplace(partition);
  auto& state = slots_.find(partition)->second;
  update_slot(state, state.known, must_vote);
}

void leadership_core::update_slot(slot& state, const leadership& known, bool must_vote) {
  ready_partition_count_ -= is_ready(state) ? 1 : 0;
  pending_voter_count_ -= lacks_vote(state) ? 1 : 0;
  state.known = known;
  state.must_vote = must_vote;
  ready_partition_count_ += is_ready(state) ? 1 : 0;
  pending_voter_count_ += lacks_vote(state) ? 1 : 0;
}

std::optional<local_voting_state> leadership_core::take_vote_update() {
  return std::exchange(reported_votes_, votes()) != votes() ? std::optional{votes()} : std::nullopt;
}

std::optional<published_leader> leadership_core::remove(partition_id partition) {
  auto found = slots_.find(partition);
  if (found == slots_.end())
    return std::nullopt;
  update_slot(found->second, {}, /*must_vote=*/false);
  auto event = apply_report(partition, found->second, {});
  slots_.extract(partition);
  failures_.erase(partition);
  return event;
}

std::optional<published_leader> leadership_core::update(partition_id partition, const leadership& report,
                                                        time_point now) {
  auto found = slots_.find(partition);
  if (found == slots_.end())
    return std::nullopt;
  const auto& known = found->second.known;
  auto same_leadership = known.settled && known.leader == report.leader && known.term == report.term;
  if (report.settled && !same_leadership)
    found->second.settled_since = now;
  if (report.halted.empty())
    failures_.erase(partition);
  else
    failures_[partition] = report.halted;
  auto restores = report.restoring > known.restoring;
  auto event = apply_report(partition, found->second, report);
  if (restores || ready_partition_count_ > peak_ready_count_)
    last_progress_at_ = now;
  peak_ready_count_ = std::max(peak_ready_count_, ready_partition_count_);
  return event;
}

std::optional<published_leader> leadership_core::fail(partition_id partition, std::string reason) {
  auto found = slots_.find(partition);
  if (found == slots_.end())
    return std::nullopt;
  failures_[partition] = std::move(reason);
  return apply_report(partition, found->second, {});
}

std::optional<published_leader> leadership_core::apply_report(partition_id partition, slot& state,
                                                              const leadership& report) {
  update_slot(state, report, state.must_vote);
  changed_partitions_.insert(partition);
  // This node is announced as leader only when it has applied everything that it inherited (design rule 4).
  auto visible = report.leader == self_ && !report.ready ? raft_id{} : report.leader;
  if (visible == state.published && (!visible || report.term == state.published_term))
    return std::nullopt;
  state.published = visible;
  state.published_term = report.term;
  return published_leader{partition, visible, report.term};
}

// -- queries ------------------------------------------------------------------------------------------------------

const leadership* leadership_core::find(partition_id partition) const noexcept {
  auto found = slots_.find(partition);
  return found == slots_.end() ? nullptr : &found->second.known;
}

std::optional<time_span> leadership_core::led_for(partition_id partition, time_point now) const noexcept {
  auto found = slots_.find(partition);
  if (found == slots_.end() || found->second.known.leader != self_ || !found->second.known.ready)
    return std::nullopt;
  return now - std::min(now, found->second.settled_since);
}

const std::string& leadership_core::failure(partition_id partition) const noexcept {
  static const std::string none;
  auto found = failures_.find(partition);
  return found == failures_.end() ? none : found->second;
}

std::vector<partition_id> leadership_core::partitions() const {
  std::vector<partition_id> result;
  for (const auto& [id, state] : slots_)
    result.push_back(id);
  return result;
}

std::vector<published_leader> leadership_core::published() const {
  std::vector<published_leader> result;
  for (const auto& [id, state] : slots_)
    if (state.published)
      result.push_back({id, state.published, state.published_term});
  return result;
}

// -- waits --------------------------------------------------------------------------------------------------------

void leadership_core::wait(waiter_id id, partition_id partition, time_span stable_for, time_point deadline) {
  add_waiter({id, partition, stable_for, deadline, time_point::min()});
  by_partition_.emplace(partition, id);
}

void leadership_core::wait_for_all(waiter_id id, time_point deadline, time_span timeout) {
  peak_ready_count_ = all_partition_waiters_.empty() ? ready_partition_count_ : peak_ready_count_;
  add_waiter({id, std::nullopt, time_span{0}, deadline, time_point::min(), timeout});
  all_partition_waiters_.insert(id);
}

void leadership_core::add_waiter(const waiter& new_waiter) {
  waiters_.emplace(new_waiter.id, new_waiter);
  waiters_by_due_time_.emplace(new_waiter.due, new_waiter.id);
}

void leadership_core::cancel(waiter_id id) {
  auto found = waiters_.extract(id);
  if (found.empty())
    return;
  waiters_by_due_time_.erase({found.mapped().due, id});
  if (found.mapped().partition)
    by_partition_.erase({*found.mapped().partition, id});
  all_partition_waiters_.erase(id);
}

std::vector<wait_response> leadership_core::take_responses(time_point now) {
  std::vector<wait_response> result;
  for (auto id : take_affected_waiters(now)) {
    auto& waiting = waiters_.at(id);
    if (!waiting.partition)
      waiting.deadline = std::max(waiting.deadline, last_progress_at_ + waiting.timeout);
    if (auto response = evaluate(waiting, now)) {
      result.push_back(std::move(*response));
      cancel(id);
      continue;
    }
    waiters_by_due_time_.erase({waiting.due, id});
    waiting.due = next_due(waiting, now);
    waiters_by_due_time_.emplace(waiting.due, id);
  }
  return result;
}

std::set<waiter_id> leadership_core::take_affected_waiters(time_point now) {
  std::set<waiter_id> result;
  for (auto next = waiters_by_due_time_.begin(); next != waiters_by_due_time_.end() && next->first <= now; ++next)
    result.insert(next->second);
  for (auto partition : std::exchange(changed_partitions_, {}))
    for (auto next = by_partition_.lower_bound({partition, {}});
         next != by_partition_.end() && next->first == partition; ++next)
      result.insert(next->second);
  if (!all_partition_waiters_.empty() && evaluate_all(waiters_.at(*all_partition_waiters_.begin())))
    result.insert(all_partition_waiters_.begin(), all_partition_waiters_.end());
  return result;
}

time_point leadership_core::next_due(const waiter& waiting, time_point now) const {
  auto found = waiting.partition ? slots_.find(*waiting.partition) : slots_.end();
  auto stable_at = found != slots_.end() ? found->second.settled_since + waiting.stable_for : now;
  return stable_at > now ? std::min(stable_at, waiting.deadline) : waiting.deadline;
}

std::vector<wait_response> leadership_core::fail_all(status code, const std::string& reason) {
  std::vector<wait_response> result;
  while (!waiters_.empty()) {
    result.push_back({waiters_.begin()->first, code, {}, {}, reason});
    cancel(result.back().id);
  }
  return result;
}

std::optional<wait_response> leadership_core::evaluate(const waiter& waiting, time_point now) const {
  auto response = waiting.partition ? evaluate_one(waiting, now) : evaluate_all(waiting);
  if (response || now < waiting.deadline)
    return response;
  wait_response timed_out{
    waiting.id, status::proposal_timeout, {}, {}, "there was no stable leader before the timeout"};
  if (!waiting.partition && ready_partition_count_ < slots_.size())
    timed_out.reason = blocker();
  const auto* known = waiting.partition ? find(*waiting.partition) : nullptr;
  if (known != nullptr && known->transferring)
    timed_out.code = status::transfer_in_progress;
  else if (known != nullptr)
    timed_out.leader = known->leader;
  return timed_out;
}

/// Describes the first partition that is not ready.
std::string leadership_core::blocker() const {
  auto waits = std::ranges::find_if_not(slots_, [this](const auto& x) { return is_ready(x.second); });
  const auto& known = waits->second.known;
  auto name = "partition " + to_string(waits->first);
  if (!known.leader)
    return name + " had no stable leader before the timeout";
  if (!known.restored)
    return name + " has a leader, but its state machine on this node restores no entries: check that it responds";
  if (lacks_vote(waits->second))
    return name + " has a leader, but this node does not vote in it yet";
  return "this node leads " + name + ", but does not accept proposals yet: a majority must store its first entry";
}

std::optional<wait_response> leadership_core::evaluate_one(const waiter& waiting, time_point now) const {
  auto found = slots_.find(*waiting.partition);
  if (found == slots_.end() && all_partitions_known_)
    return wait_response{waiting.id, status::unknown_partition,      {},
                         {},         "the partition does not exist", *waiting.partition};
  if (found == slots_.end())
    return std::nullopt;
  const auto& known = found->second.known;
  auto settled = known.leader && known.settled && (known.leader != self_ || known.ready);
  if (const auto& reason = failure(*waiting.partition); !reason.empty() && !settled)
    return wait_response{waiting.id, status::errored, {}, {}, reason};
  if (!settled || now - found->second.settled_since < waiting.stable_for)
    return std::nullopt;
  return wait_response{waiting.id, status::success, known.leader, known.term, {}};
}

std::optional<wait_response> leadership_core::evaluate_all(const waiter& waiting) const {
  if (!failures_.empty())
    return wait_response{waiting.id, status::errored, {}, {}, hide_exceptions(failures_.begin()->second)};
  if (!all_partitions_known_ || ready_partition_count_ < slots_.size())
    return std::nullopt;
  return wait_response{waiting.id, status::success, {}, {}, {}};
}

} // namespace kommander
