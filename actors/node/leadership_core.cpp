#include "actors/node/leadership_core.hpp"

#include <algorithm>

namespace kommander {

// -- reports ------------------------------------------------------------------------------------------------------

std::optional<published_leader> leadership_core::remove(partition_id partition) {
  auto found = slots_.find(partition);
  if (found == slots_.end())
    return std::nullopt;
  auto news = learn(partition, found->second, {});
  slots_.extract(partition);
  failures_.erase(partition);
  return news;
}

std::optional<published_leader> leadership_core::update(partition_id partition, const leadership& report,
                                                        time_point now) {
  auto found = slots_.find(partition);
  if (found == slots_.end())
    return std::nullopt;
  const auto& known = found->second.known;
  auto same_reign = known.settled && known.leader == report.leader && known.term == report.term;
  if (report.settled && !same_reign)
    found->second.settled_since = now;
  if (report.halted.empty())
    failures_.erase(partition);
  else
    failures_[partition] = report.halted;
  return learn(partition, found->second, report);
}

std::optional<published_leader> leadership_core::fail(partition_id partition, std::string reason) {
  auto found = slots_.find(partition);
  if (found == slots_.end())
    return std::nullopt;
  failures_[partition] = std::move(reason);
  return learn(partition, found->second, {});
}

std::optional<published_leader> leadership_core::learn(partition_id partition, slot& state, const leadership& report) {
  ready_ -= is_ready(state) ? 1 : 0;
  state.known = report;
  ready_ += is_ready(state) ? 1 : 0;
  // This node is announced as leader only when it has applied everything that it inherited (design rule 4).
  auto visible = report.leader == self_ && !report.ready ? node_id{} : report.leader;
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

std::optional<duration> leadership_core::led_for(partition_id partition, time_point now) const noexcept {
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

std::vector<published_leader> leadership_core::published() const {
  std::vector<published_leader> result;
  for (const auto& [id, state] : slots_)
    if (state.published)
      result.push_back({id, state.published, state.published_term});
  return result;
}

// -- waits --------------------------------------------------------------------------------------------------------

void leadership_core::wait(waiter_id id, partition_id partition, duration stable_for, time_point deadline) {
  waiters_.push_back({id, partition, stable_for, deadline});
}

void leadership_core::wait_for_all(waiter_id id, time_point deadline) {
  waiters_.push_back({id, std::nullopt, duration{0}, deadline});
}

std::vector<wait_answer> leadership_core::take_answers(time_point now) {
  std::vector<wait_answer> result;
  std::erase_if(waiters_, [&](const waiter& each) {
    auto answer = judge(each, now);
    if (answer)
      result.push_back(std::move(*answer));
    return answer.has_value();
  });
  return result;
}

std::vector<wait_answer> leadership_core::end_all(status code, const std::string& reason) {
  std::vector<wait_answer> result;
  for (const auto& each : waiters_)
    result.push_back({each.id, code, {}, {}, reason});
  waiters_.clear();
  return result;
}

std::optional<wait_answer> leadership_core::judge(const waiter& waiting, time_point now) const {
  auto answer = waiting.partition ? judge_one(waiting, now) : judge_all(waiting);
  if (answer || now < waiting.deadline)
    return answer;
  wait_answer late{waiting.id, status::proposal_timeout, {}, {}, "there was no stable leader before the timeout"};
  if (auto waits = std::ranges::find_if_not(slots_, [](const auto& x) { return is_ready(x.second); });
      !waiting.partition && waits != slots_.end())
    late.reason = "partition " + to_string(waits->first)
                  + (waits->second.known.leader
                       ? " has a leader, but its state machine on this node has not restored the entries before the "
                         "timeout: check that it answers, or raise join_timeout"
                       : " had no stable leader before the timeout");
  const auto* known = waiting.partition ? find(*waiting.partition) : nullptr;
  if (known != nullptr && known->hands_over)
    late.code = status::transfer_in_progress;
  else if (known != nullptr)
    late.leader = known->leader;
  return late;
}

std::optional<wait_answer> leadership_core::judge_one(const waiter& waiting, time_point now) const {
  auto found = slots_.find(*waiting.partition);
  if (found == slots_.end() && knows_all_)
    return wait_answer{waiting.id, status::unknown_partition,      {},
                       {},         "the partition does not exist", *waiting.partition};
  if (found == slots_.end())
    return std::nullopt;
  const auto& known = found->second.known;
  auto settled = known.leader && known.settled && (known.leader != self_ || known.ready);
  if (const auto& reason = failure(*waiting.partition); !reason.empty() && !settled)
    return wait_answer{waiting.id, status::errored, {}, {}, reason};
  if (!settled || now - found->second.settled_since < waiting.stable_for)
    return std::nullopt;
  return wait_answer{waiting.id, status::success, known.leader, known.term, {}};
}

std::optional<wait_answer> leadership_core::judge_all(const waiter& waiting) const {
  if (!failures_.empty())
    return wait_answer{waiting.id, status::errored, {}, {}, failures_.begin()->second};
  if (!knows_all_ || ready_ < slots_.size())
    return std::nullopt;
  return wait_answer{waiting.id, status::success, {}, {}, {}};
}

} // namespace kommander
