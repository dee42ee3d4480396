#include "actors/partition/apply/delivery_core.hpp"

#include <utility>

namespace kommander {

namespace {

/// Limit on entries delivered one at a time, because a state machine may sync after every batch.
constexpr std::uint64_t single_delivery_entries_max = 256;

entry placeholder_entry(log_index index) {
  return {index, {}, {}, entry_kind::noop, {}, {}};
}

/// `results` must be sorted by index.
payload_result result_at(log_index index, std::span<const entry_result> results) {
  auto found = std::ranges::lower_bound(results, index, {}, &entry_result::index);
  return found != results.end() && found->index == index ? payload_result{found->response, found->rejected}
                                                         : payload_result{};
}

payload_result skipped_result(log_index index) {
  return {bytes{"entry " + to_string(index) + " is removed: the state machine threw"}, true};
}

} // namespace

delivery_core::delivery_core(replicated_state state, log_index restore_until, log_index last,
                             std::uint32_t machine_version)
  : state_{std::move(state)},
    handled_index_{state_.index()},
    outstanding_index_{handled_index_},
    restore_until_{restore_until},
    delivery_base_index_{handled_index_},
    single_delivery_until_{std::min(last, std::max(handled_index_, restore_until) + single_delivery_entries_max)},
    machine_version_{machine_version} {}

void delivery_core::push(std::vector<entry> committed) {
  for (auto& next : committed) {
    auto index = next.index;
    if (state_.try_commit_sessionless(next))
      continue;
    auto may_deliver = next.kind == entry_kind::command || next.kind == entry_kind::decision;
    auto effect = state_.commit(std::move(next));
    if (may_deliver && !effect.deliver)
      record_.set_status(index, apply_status::not_applied);
    if (state_.machine_version() != versions_.rbegin()->second)
      versions_.emplace(index, state_.machine_version());
    if (effect.deliver)
      next = std::move(*effect.deliver);
    else
      next = placeholder_entry(index);
    if (effect.outcome)
      outcomes_.emplace(index, std::move(*effect.outcome));
  }
  if (delivery_abandoned_)
    return;
  if (waiting_.empty())
    waiting_ = std::move(committed);
  else
    std::ranges::move(committed, std::back_inserter(waiting_));
  if (outstanding_index_ == handled_index_)
    advance_past_noops();
}

std::optional<delivery_batch> delivery_core::next() {
  if (outstanding_index_ != handled_index_ || waiting_.empty() || skipped_.contains(queued().front().index)
      || is_too_old())
    return std::nullopt;
  delivery_batch batch;
  batch.restore = queued().front().index <= restore_until_;
  batch.version = version_at(queued().front().index);
  auto next_raise = versions_.upper_bound(queued().front().index);
  std::size_t count = 0;
  for (const auto& next : queued()) { // after `advance_past_noops`, the first one needs delivery
    auto is_control = next.kind == entry_kind::control;
    auto is_alone = needs_delivery(next) && (is_control || (!batch.restore && next.index <= single_delivery_until_));
    if ((next.index <= restore_until_) != batch.restore || (is_alone && count > 0) || skipped_.contains(next.index))
      break;
    if (next_raise != versions_.end() && next.index == next_raise->first)
      break;
    outstanding_index_ = next.index;
    ++count;
    if (is_alone)
      break;
  }
  batch.entries = take_waiting(count);
  std::erase_if(batch.entries, [this](const entry& each) { return !needs_delivery(each); });
  last_batch_entries_.clear();
  for (const auto& each : batch.entries)
    last_batch_entries_.push_back({each.index, each.time});
  sent_control_ = batch.entries.front().kind == entry_kind::control;
  single_entry_ = batch.entries.size() == 1 ? batch.entries.front().index : log_index{};
  return batch;
}

std::vector<entry> delivery_core::take_waiting(std::size_t count) {
  if (count == waiting_.size())
    return std::exchange(waiting_, {});
  auto first = waiting_.begin() + static_cast<std::ptrdiff_t>(consumed_entries_);
  auto end = first + static_cast<std::ptrdiff_t>(count);
  std::vector<entry> taken{std::move_iterator{first}, std::move_iterator{end}};
  consumed_entries_ += count;
  if (2 * consumed_entries_ >= waiting_.size()) { // amortized, because many small batches may follow
    waiting_ = std::vector<entry>{std::move_iterator{end}, std::move_iterator{waiting_.end()}};
    consumed_entries_ = 0;
  }
  return taken;
}

// -- results --------------------------------------------------------------------------------------------------------

void delivery_core::on_applied(std::span<const entry_result> results) {
  record_batch_results(outstanding_index_ + 1, results);
  handled_index_ = outstanding_index_;
  advance_past_noops();
}

void delivery_core::skip_outstanding() {
  never_applied_.insert(single_entry_);
  entry_result removed{single_entry_, skipped_result(single_entry_).response, true};
  on_applied({&removed, 1});
}

void delivery_core::record_batch_results(log_index before, std::span<const entry_result> results) {
  std::vector<entry_result> sorted;
  if (!std::ranges::is_sorted(results, {}, &entry_result::index)) {
    sorted.assign(results.begin(), results.end());
    std::ranges::stable_sort(sorted, {}, &entry_result::index);
    results = sorted;
  }
  for (auto each : last_batch_entries_)
    if (!sent_control_ && each.index > handled_index_ && each.index < before) { // a snapshot may have intervened
      auto result = result_at(each.index, results);
      record_result(each, &result);
    }
}

/// For an entry that was skipped, or that the state machine applied before the restart.
void delivery_core::record_undelivered(sent_entry command) {
  std::optional<payload_result> result;
  if (is_skipped(command.index))
    result = skipped_result(command.index);
  else if (stored_results_ && command.index > stored_results_->after && !skipped_.contains(command.index))
    result = result_at(command.index, stored_results_->results);
  record_result(command, result ? &*result : nullptr);
}

void delivery_core::record_result(sent_entry command, const payload_result* result) {
  state_.record_result(command.ticket, result);
  if (result == nullptr || result->rejected)
    record_.set_status(command.index, result == nullptr ? apply_status::unknown : apply_status::not_applied);
  if (command.ticket != latest_results_.ticket || command.ticket.time == 0) {
    if (latest_results_.last && !latest_results_.record.is_plain())
      responses_.emplace_hint(responses_.end(), latest_results_.last, std::move(latest_results_));
    latest_results_ = {command.ticket, {}};
  }
  latest_results_.last = command.index;
  ++latest_results_.record.entries;
  latest_results_.record.add(result);
}

void delivery_core::explain(log_index index, const std::optional<entry_origin>& result_of,
                            propose_result& result) const {
  auto earlier = responses_.find(index);
  const auto& found = earlier != responses_.end() ? earlier->second : latest_results_;
  if (found.last == index && found.ticket == result.ticket)
    found.record.explain(result);
  else if (result_of)
    state_.explain(*result_of, result);
}

// -- entries that are not delivered -----------------------------------------------------------------------------------

void delivery_core::stopped(std::vector<entry> rest, std::span<const entry_result> results) {
  record_batch_results(rest.front().index, results);
  last_batch_entries_ = {{rest.front().index, rest.front().time}};
  if (outstanding_index_ > rest.back().index)
    rest.push_back(placeholder_entry(outstanding_index_));
  if (!delivery_abandoned_)
    waiting_.insert(waiting_.begin() + static_cast<std::ptrdiff_t>(consumed_entries_), rest.begin() + 1, rest.end());
  outstanding_index_ = single_entry_ = rest.front().index;
  handled_index_ = single_entry_ - 1;
}

log_index delivery_core::set_skipped(const std::vector<skipped_entry>& all, log_index commit) {
  if (all.empty() && skipped_.empty())
    return {};
  skipped_.clear();
  for (const auto& skipped : all) {
    skipped_[skipped.index] = skipped_[skipped.index] || skipped.decided_at <= commit;
    if (skipped.decided_at <= snapshot_index_) // an exporter that had applied the entry would have halted there
      absent_from_base_.insert(skipped.index);
  }
  if (outstanding_index_ == handled_index_)
    advance_past_noops();
  for (const auto& [index, is_decided] : skipped_) {
    auto is_in_state = index <= delivery_base_index_ ? !absent_from_base_.contains(index)
                                                     : index <= handled_index_ && !never_applied_.contains(index);
    if (is_decided && is_in_state)
      return index;
  }
  return {};
}

void delivery_core::skip_until(log_index index, std::optional<stored_results> stored) {
  skip_until_ = index;
  delivery_base_index_ = std::max(delivery_base_index_, index);
  stored_results_ = std::move(stored);
  if (stored_results_)
    std::ranges::stable_sort(stored_results_->results, {}, &entry_result::index);
  if (outstanding_index_ == handled_index_)
    advance_past_noops();
}

void delivery_core::installed(replicated_state state) {
  state_ = std::move(state);
  state_.take_record(); // discard it: it describes another replica
  record_ = applied_record{state_.index()};
  versions_ = {{log_index{}, state_.machine_version()}};
  handled_index_ = outstanding_index_ = skip_until_ = snapshot_index_ = delivery_base_index_ = state_.index();
  for (const auto& [index, is_decided] : skipped_)
    if (is_decided) // the exporter, which leads, knows that too
      absent_from_base_.insert(index);
  take_waiting(queued().size());
  delivery_abandoned_ = false;
}

/// Marks leading entries that need no delivery as handled.
void delivery_core::advance_past_noops() {
  std::size_t count = 0;
  for (const auto& next : queued()) {
    if (needs_delivery(next) && !is_skipped(next.index))
      break;
    handled_index_ = outstanding_index_ = next.index;
    if (needs_delivery(next))
      never_applied_.insert(handled_index_);
    if (next.kind == entry_kind::command)
      record_undelivered({next.index, next.time});
    ++count;
  }
  take_waiting(count);
  if (!is_ahead())
    stored_results_.reset();
}

} // namespace kommander
