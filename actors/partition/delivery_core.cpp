#include "actors/partition/delivery_core.hpp"

#include <algorithm>
#include <utility>

namespace kommander {

namespace {

/// Maximum number of entries that are delivered one at a time, because a state machine may sync after each message.
constexpr std::uint64_t single_entries_max = 256;

} // namespace

delivery_core::delivery_core(replicated_state state, log_index restore_until, log_index last)
  : state_{std::move(state)},
    handled_{state_.index()},
    outstanding_{handled_},
    restore_until_{restore_until},
    began_{handled_},
    single_until_{std::min(last, std::max(handled_, restore_until) + single_entries_max)} {}

void delivery_core::push(std::vector<entry> committed) {
  for (auto& committed_entry : committed) {
    auto index = committed_entry.index;
    auto effect = state_.commit(std::move(committed_entry));
    if (index <= skip_until_)
      effect.deliver.reset();
    if (!gave_up_)
      waiting_.emplace_back(item{index, {}}).deliver = std::move(effect.deliver);
    if (effect.outcome)
      outcomes_.emplace(index, std::move(*effect.outcome));
  }
  if (outstanding_ == handled_)
    skip_silent();
}

std::optional<delivery_batch> delivery_core::next() {
  if (outstanding_ != handled_ || waiting_.empty() || left_out_.contains(waiting_.front().index))
    return std::nullopt;
  delivery_batch batch;
  batch.restore = waiting_.front().index <= restore_until_;
  batch.entries.reserve(waiting_.size());
  while (!waiting_.empty()) {
    auto& first = waiting_.front();
    auto is_step = first.deliver && first.deliver->kind == entry_kind::control;
    auto is_alone = first.deliver && (is_step || (!batch.restore && first.index <= single_until_));
    auto begins_another = is_alone && !batch.entries.empty();
    if ((first.index <= restore_until_) != batch.restore || begins_another || left_out_.contains(first.index))
      break;
    outstanding_ = first.index;
    if (first.deliver)
      batch.entries.push_back(std::move(*first.deliver));
    waiting_.pop_front();
    if (is_alone)
      break;
  }
  only_ = batch.entries.size() == 1 ? batch.entries.front().index : log_index{};
  return batch;
}

void delivery_core::stopped(std::vector<entry> rest) {
  busy_deque<item> again;
  for (std::size_t i = 1; i < rest.size(); ++i)
    again.push_back({rest[i].index, rest[i]});
  if (outstanding_ > rest.back().index)
    again.push_back({outstanding_, std::nullopt});
  for (auto& later : waiting_)
    again.push_back(std::move(later));
  if (!gave_up_)
    waiting_ = std::move(again);
  outstanding_ = only_ = rest.front().index;
  handled_ = only_ - 1;
}

log_index delivery_core::leave_out(const std::vector<skipped_entry>& all, log_index commit) {
  if (all.empty() && left_out_.empty())
    return {};
  left_out_.clear();
  for (const auto& skipped : all)
    left_out_[skipped.index] = left_out_[skipped.index] || skipped.decided_at <= commit;
  if (outstanding_ == handled_)
    skip_silent();
  for (const auto& [index, is_decided] : left_out_)
    if (is_decided && index > began_ && index <= handled_ && !passed_.contains(index))
      return index;
  return {};
}

void delivery_core::skip_until(log_index index) {
  skip_until_ = index;
  began_ = std::max(began_, index);
  for (auto& waiting_item : waiting_)
    if (waiting_item.index <= index)
      waiting_item.deliver.reset();
  if (outstanding_ == handled_)
    skip_silent();
}

void delivery_core::installed(replicated_state state) {
  state_ = std::move(state);
  handled_ = outstanding_ = skip_until_ = taken_over_ = began_ = state_.index();
  waiting_.clear();
  gave_up_ = false;
}

/// Marks the first entries as handled while they need no delivery.
void delivery_core::skip_silent() {
  while (!waiting_.empty() && (!waiting_.front().deliver || is_left_out(waiting_.front().index))) {
    handled_ = outstanding_ = waiting_.front().index;
    if (waiting_.front().deliver)
      passed_.insert(handled_);
    waiting_.pop_front();
  }
}

} // namespace kommander
