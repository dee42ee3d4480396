#include "actors/partition/compaction/compaction_core.hpp"

#include <utility>

namespace kommander {

namespace {

/// Limit on pending captures. Another one replaces the newest, because the state machine reaches the oldest first.
constexpr std::size_t captures_max = 4;

/// Bounds for the backoff after a failed write, which grows the longer the failure lasts.
constexpr time_span compaction_backoff_min = std::chrono::seconds{1};
constexpr time_span compaction_backoff_max = std::chrono::seconds{30};

/// A save pauses the entries even if it fails, so it is retried only this often.
constexpr time_span save_backoff = std::chrono::seconds{30};

/// On a disk that is nearly full, a save is worth its cost for a log that is this many times smaller than the snapshot.
constexpr std::uint64_t urgent_save_divisor = 8;

} // namespace

compaction_core::compaction_core(const compaction_settings& options, const start& from)
  : options_{options},
    boundary_{from.boundary},
    record_index_{from.record_index},
    checkpoint_{from.checkpoint},
    handled_index_{from.record_index},
    durable_index_{from.saves_on_request ? from.durable.value_or(log_index{}) : from.durable}, // never a checkpoint
    save_{.is_on_request = from.saves_on_request},
    sizes_{std::max(from.record_index, from.boundary)} {}

void compaction_core::committed(std::uint64_t entries, std::uint64_t bytes) {
  entries_since_pass_ += entries;
  bytes_since_pass_ += bytes;
  entries_since_capture_ += entries;
  bytes_since_capture_ += bytes;
  save_.bytes_since += bytes;
  sizes_.add(entries, bytes);
}

void compaction_core::handled(log_index index, log_index durable) {
  handled_index_ = std::max(handled_index_, index);
  for (; !checkpoints_.empty() && checkpoints_.front() <= handled_index_; checkpoints_.pop_front())
    checkpoint_ = checkpoints_.front();
  if (durable)
    durable_index_ = std::max(durable_index_.value_or(log_index{}), std::min(durable, handled_index_));
}

void compaction_core::installed(log_index index, log_index checkpoint) {
  boundary_ = record_index_ = handled_index_ = index;
  checkpoint_ = checkpoint;
  if (durable_index_)
    durable_index_ = index;
  checkpoints_.clear();
  erasure_ = {};
  save_ = {.is_on_request = save_.is_on_request, .is_running = save_.is_running};
  captures_.clear();
  entries_since_capture_ = bytes_since_capture_ = 0;
  unwritten_record_.reset();
  has_failed_ = false; // a retry would move the boundary before the new state record is written
  retry_at_.reset();
  sizes_ = log_sizes{index};
  end_pass();
  held_back_ = false;
}

void compaction_core::capture(state_snapshot state) {
  if (captures_.size() == captures_max)
    captures_.pop_back();
  captures_.push_back(std::move(state));
  entries_since_capture_ = bytes_since_capture_ = 0;
}

void compaction_core::begin_erasure(state_snapshot state, log_index delivered) {
  erasure_ = {state.index, delivered};
  if (!captures_.empty() && captures_.back().index == state.index)
    captures_.pop_back();
  capture(std::move(state));
}

bool compaction_core::continue_erasure() noexcept {
  if (boundary_ < erasure_.index && record_index_ >= erasure_.index)
    begin_pass();
  return boundary_ >= erasure_.index && !unwritten_record_
         && (captures_.empty() || captures_.front().index > erasure_.index);
}

bool compaction_core::begin_save(std::uint64_t snapshot_bytes) {
  if (!save_.is_on_request)
    return false;
  auto persisted = machine_persisted_index().value_or(log_index{});
  auto covered = std::max(persisted, save_.capture);
  // A save covers all handled captures. Only the newest is useful, and in a full list the next one would replace it.
  log_index newest;
  for (const auto& each : captures_)
    newest = each.index <= handled_index_ ? each.index : newest;
  captures_.remove_if([&](const state_snapshot& each) { return each.index > covered && each.index < newest; });
  auto log_bytes_max = urgent_ ? snapshot_bytes / urgent_save_divisor : snapshot_bytes;
  auto is_needed = erasure_.index > persisted ? newest >= erasure_.index : save_.bytes_since >= log_bytes_max;
  auto is_retry = save_.has_failed && newest > persisted;
  if (save_.is_running || save_.retry_at)
    return false;
  save_.has_failed = is_retry; // an export may have saved meanwhile
  if (!is_retry && (newest <= covered || !is_needed))
    return false;
  save_.is_running = true;
  save_.capture = newest;
  save_.bytes_since = 0;
  return true;
}

void compaction_core::end_save(bool has_succeeded, time_point now) noexcept {
  save_.is_running = false;
  save_.has_failed = !has_succeeded;
  save_.retry_at = has_succeeded ? std::nullopt : std::optional{now + save_backoff};
}

std::optional<compaction_core::step> compaction_core::next() {
  if (step_running_ || retry_at_)
    return std::nullopt;
  if (auto floor = machine_persisted_index(); floor && (!is_record_frozen_ || erasure_.index > record_index_))
    for (; !captures_.empty() && captures_.front().index <= *floor; captures_.pop_front())
      unwritten_record_ = std::move(captures_.front());
  step result{unwritten_record_, {}, has_failed_};
  if (result.record)
    record_index_ = result.record->index;
  if (step_entries_max_ == 0
      && (exceeds(entries_since_pass_, bytes_since_pass_) || (held_back_ && is_worth_resuming())))
    begin_pass();
  if (step_entries_max_ > 0 && target() > boundary_)
    result.up_to = distance(boundary_, target()) > step_entries_max_ ? boundary_ + step_entries_max_ : target();
  if (!result.record && !result.up_to && !result.is_retry)
    return std::nullopt;
  step_running_ = true;
  return result;
}

void compaction_core::begin_pass() noexcept {
  step_entries_max_ = std::max<std::uint64_t>(options_.max_entries_per_compaction, 1);
  history_boundary_ = options_.history_bytes_max > 0
                        ? std::optional{std::max(last_index_before_history(), erasure_.index)}
                        : std::nullopt;
  if (history_boundary_ && *history_boundary_ <= boundary_)
    end_pass();
}

log_index compaction_core::last_index_before_history() const noexcept {
  auto low = boundary_;
  for (auto high = handled_index_; low < high;)
    if (auto middle = low + distance(low, high) / 2; sizes_.after(middle) <= options_.history_bytes_max)
      high = middle;
    else
      low = middle + 1;
  return low;
}

void compaction_core::keep_history(std::uint64_t bytes) noexcept {
  if (std::exchange(options_.history_bytes_max, bytes) == 0 || bytes > 0)
    return;
  history_boundary_.reset();
  held_back_ = boundary_ < record_index_;
}

void compaction_core::complete_step(log_index boundary) {
  step_running_ = has_failed_ = false;
  unwritten_record_.reset();
  auto advanced = boundary > boundary_;
  boundary_ = std::max(boundary_, boundary);
  sizes_.forget(boundary_);
  if (step_entries_max_ == 0)
    return;
  if (boundary_ >= target() || (!advanced && distance(boundary_, target()) <= step_entries_max_))
    end_pass(); // the pass is complete, or the raft core still needs the rest
  else if (!advanced)
    step_entries_max_ *= 2; // the boundary cannot split a proposal, and this one is longer than a step
}

void compaction_core::failed(time_point now) {
  step_running_ = false;
  has_failed_ = true;
  retry_at_ = now + std::clamp<time_span>(stalled_for(now), compaction_backoff_min, compaction_backoff_max);
}

void compaction_core::update(time_point now) {
  if (retry_at_ && now >= *retry_at_)
    retry_at_.reset();
  if (save_.retry_at && now >= *save_.retry_at)
    save_.retry_at.reset();
  stall_.update(limit() != compaction_limit::none, boundary_.value(), now);
}

compaction_limit compaction_core::limit() const noexcept {
  if (has_failed_)
    return compaction_limit::failed_write;
  if (save_.has_failed)
    return compaction_limit::machine;
  if (!is_due() || target() > boundary_ || (history_boundary_ && *history_boundary_ <= boundary_))
    return compaction_limit::none;
  if (record_index_ > boundary_) {
    auto holds_next = [this](const auto& each) { return each.second <= boundary_ + 1; };
    return std::ranges::any_of(holds_, holds_next) ? compaction_limit::hold : compaction_limit::tail;
  }
  if (save_.is_on_request) // waiting for the log to outgrow the snapshot is no stall
    return save_.is_running ? compaction_limit::machine : compaction_limit::none;
  if (is_record_frozen_ || (!internal_prefix_ && !durable_index_.value_or(log_index{})))
    return compaction_limit::no_durable_index;
  // A state machine that saves periodically always lags a little, even once the partition is idle.
  return exceeds(entries_since_pass_ / 2, bytes_since_pass_ / 2) ? compaction_limit::machine : compaction_limit::none;
}

/// Writing each time a follower or hold advances slightly would be too expensive.
bool compaction_core::is_worth_resuming() const noexcept {
  auto up_to = std::max(target(), boundary_);
  return up_to >= removable()
         || exceeds(distance(boundary_, up_to), log_bytes() - std::min(log_bytes(), sizes_.after(up_to)));
}

/// Returns the last index that the state machine does not need after a restart.
std::optional<log_index> compaction_core::machine_persisted_index() const noexcept {
  if (internal_prefix_)
    return internal_prefix_;
  auto persisted = durable_index_ || !checkpoint_ ? durable_index_ : checkpoint_;
  if (persisted && *persisted >= erasure_.delivered) // it never reports the internal entries after that one
    return std::max(*persisted, std::min(erasure_.index, handled_index_));
  return persisted;
}

/// Returns the last index that may be removed, which never exceeds the state record's index.
log_index compaction_core::target() const noexcept {
  auto result = std::min(removable(), tail_boundary_.value_or(record_index_));
  for (const auto& [owner, index] : holds_)
    result = std::min(result, index ? index - 1 : index);
  return result;
}

} // namespace kommander
