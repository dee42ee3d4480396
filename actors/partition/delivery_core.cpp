#include "actors/partition/delivery_core.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace kommander {

namespace {

/// Maximum number of entries that are delivered one at a time, because a state machine may sync after each message.
constexpr std::uint64_t single_entries_max = 256;

entry silent_entry(log_index index) {
  return {index, {}, {}, entry_kind::noop, {}, {}};
}

} // namespace

delivery_core::delivery_core(replicated_state state, log_index restore_until, log_index last)
  : state_{std::move(state)},
    handled_{state_.index()},
    outstanding_{handled_},
    restore_until_{restore_until},
    began_{handled_},
    single_until_{std::min(last, std::max(handled_, restore_until) + single_entries_max)} {}

void delivery_core::push(std::vector<entry> committed) {
  for (auto& next : committed) {
    auto index = next.index;
    if (index > skip_until_ && state_.commit_if_plain(next))
      continue;
    auto effect = state_.commit(std::move(next));
    if (effect.deliver && index > skip_until_)
      next = std::move(*effect.deliver);
    else
      next = silent_entry(index);
    if (effect.outcome)
      outcomes_.emplace(index, std::move(*effect.outcome));
  }
  if (gave_up_)
    return;
  if (waiting_.empty())
    waiting_ = std::move(committed);
  else
    std::ranges::move(committed, std::back_inserter(waiting_));
  if (outstanding_ == handled_)
    skip_silent();
}

std::optional<delivery_batch> delivery_core::next() {
  if (outstanding_ != handled_ || waiting_.empty() || left_out_.contains(queued().front().index))
    return std::nullopt;
  delivery_batch batch;
  batch.restore = queued().front().index <= restore_until_;
  std::size_t count = 0;
  for (const auto& next : queued()) { // after `skip_silent`, the first one needs delivery
    auto is_step = next.kind == entry_kind::control;
    auto is_alone = needs_delivery(next) && (is_step || (!batch.restore && next.index <= single_until_));
    if ((next.index <= restore_until_) != batch.restore || (is_alone && count > 0) || left_out_.contains(next.index))
      break;
    outstanding_ = next.index;
    ++count;
    if (is_alone)
      break;
  }
  batch.entries = take_waiting(count);
  std::erase_if(batch.entries, [](const entry& each) { return !needs_delivery(each); });
  only_ = batch.entries.size() == 1 ? batch.entries.front().index : log_index{};
  return batch;
}

std::vector<entry> delivery_core::take_waiting(std::size_t count) {
  if (count == waiting_.size())
    return std::exchange(waiting_, {});
  auto first = waiting_.begin() + static_cast<std::ptrdiff_t>(taken_);
  auto end = first + static_cast<std::ptrdiff_t>(count);
  std::vector<entry> taken{std::move_iterator{first}, std::move_iterator{end}};
  taken_ += count;
  if (2 * taken_ >= waiting_.size()) { // not each time, because many small messages may follow
    waiting_ = std::vector<entry>{std::move_iterator{end}, std::move_iterator{waiting_.end()}};
    taken_ = 0;
  }
  return taken;
}

void delivery_core::stopped(std::vector<entry> rest) {
  if (outstanding_ > rest.back().index)
    rest.push_back(silent_entry(outstanding_));
  if (!gave_up_)
    waiting_.insert(waiting_.begin() + static_cast<std::ptrdiff_t>(taken_), rest.begin() + 1, rest.end());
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
  for (auto& next : waiting_)
    if (next.index <= index)
      next = silent_entry(next.index);
  if (outstanding_ == handled_)
    skip_silent();
}

void delivery_core::installed(replicated_state state) {
  state_ = std::move(state);
  handled_ = outstanding_ = skip_until_ = taken_over_ = began_ = state_.index();
  take_waiting(queued().size());
  gave_up_ = false;
}

/// Marks the first entries as handled while they need no delivery.
void delivery_core::skip_silent() {
  std::size_t count = 0;
  for (const auto& next : queued()) {
    if (needs_delivery(next) && !is_left_out(next.index))
      break;
    handled_ = outstanding_ = next.index;
    if (needs_delivery(next))
      passed_.insert(handled_);
    ++count;
  }
  take_waiting(count);
}

} // namespace kommander
