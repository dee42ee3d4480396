#include "actors/durable/storage/cleanup.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// Commit batches take no more changes while this many bytes of them are in flight.
constexpr std::size_t cleanup_bytes_target = std::size_t{256} << 10;

constexpr std::size_t cleanup_item_bytes = 32;

/// Spilled rows are not in the entry, and count only for the work of applying it.
constexpr std::size_t spilled_bytes_divisor = 8;

} // namespace

void cleanup_queue::push(item next, millis delay) {
  bytes_ += next.size;
  waiting_bytes_ += next.size;
  items_.push_back(std::move(next));
  flush_at_ = std::min(flush_at_, io_.now() + delay);
}

void cleanup_queue::add(cleanup_change next, millis delay) {
  auto size = next.change.name.size() + (next.change.value ? next.change.value->size() : 0) + cleanup_item_bytes;
  io_.context->counters->record_error(next.change);
  push({std::move(next), size}, delay);
}

void cleanup_queue::add(shared_change next, millis delay) {
  auto size = next.row.name.size() + (next.value ? next.value->size() : 0) + cleanup_item_bytes;
  push({std::move(next), size}, delay);
}

void cleanup_queue::add(spill next, std::size_t spilled_bytes, std::function<void()> callback) {
  auto size = next.row.name.size() + spilled_bytes / spilled_bytes_divisor + cleanup_item_bytes;
  push({std::move(next), size, std::move(callback)}, {});
}

void cleanup_queue::on_spilled(const row_change& change) {
  earliest_deadlines added;
  added.add(change);
  scanner_.on_commit(added);
}

void cleanup_queue::after_commit(millis delay, std::function<void()> callback) {
  push({.callback = std::move(callback)}, delay);
}

bool cleanup_queue::is_due() {
  return !items_.empty() && in_flight_ == 0 && (bytes_ >= cleanup_bytes_target || io_.is_due(flush_at_));
}

/// The limit is for all batches in flight, so that a backlog of expiries gets a bounded share of the log.
bool cleanup_queue::can_take() const noexcept {
  return in_flight_ < items_.size() && bytes_ - waiting_bytes_ < cleanup_bytes_target;
}

std::size_t cleanup_queue::take(commit_batch& to) {
  auto before = in_flight_;
  for (; can_take(); ++in_flight_) {
    const auto& next = items_[in_flight_];
    waiting_bytes_ -= next.size;
    if (const auto* change = std::get_if<cleanup_change>(&next.content))
      to.cleanup.push_back(*change);
    else if (const auto* removal = std::get_if<spill>(&next.content))
      to.spills.push_back(*removal);
    else if (const auto* shared = std::get_if<shared_change>(&next.content))
      to.shared.push_back(*shared);
  }
  if (in_flight_ == items_.size())
    flush_at_ = millis::max();
  return in_flight_ - before;
}

void cleanup_queue::on_discarded() {
  waiting_bytes_ = bytes_;
  if (std::exchange(in_flight_, 0) > 0)
    flush_at_ = {};
}

void cleanup_queue::on_committed(std::size_t count) {
  require_invariant(count <= in_flight_, "cleanup changes stay queued until they are applied");
  earliest_deadlines added;
  for (; count > 0; --count, --in_flight_, items_.pop_front()) {
    const auto& applied = items_.front();
    bytes_ -= applied.size;
    if (const auto* change = std::get_if<cleanup_change>(&applied.content))
      added.add(change->change);
    if (applied.callback)
      applied.callback();
  }
  scanner_.on_commit(added);
}

} // namespace kommander::durable
