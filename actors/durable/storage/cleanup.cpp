#include "actors/durable/storage/cleanup.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// A commit batch takes no more changes at this size.
constexpr std::size_t cleanup_bytes_target = std::size_t{256} << 10;

} // namespace

void cleanup_queue::add(cleanup_change next, millis delay) {
  auto size = next.change.name.size() + (next.change.value ? next.change.value->size() : 0) + 32;
  io_.context->counters->record_error(next.change);
  items_.push_back({std::move(next), size});
  bytes_ += size;
  flush_at_ = std::min(flush_at_, io_.now() + delay);
}

void cleanup_queue::after_commit(millis delay, std::function<void()> callback) {
  items_.push_back({std::move(callback)});
  flush_at_ = std::min(flush_at_, io_.now() + delay);
}

bool cleanup_queue::is_due() {
  return !items_.empty() && in_flight_ == 0 && (bytes_ >= cleanup_bytes_target || io_.is_due(flush_at_));
}

bool cleanup_queue::take(std::vector<cleanup_change>& to) {
  if (items_.empty() || in_flight_ > 0)
    return false;
  for (std::size_t size = 0; in_flight_ < items_.size() && size < cleanup_bytes_target; ++in_flight_) {
    size += items_[in_flight_].size;
    if (const auto* change = std::get_if<cleanup_change>(&items_[in_flight_].content))
      to.push_back(*change);
  }
  if (in_flight_ == items_.size())
    flush_at_ = millis::max();
  return true;
}

void cleanup_queue::on_discarded() {
  if (std::exchange(in_flight_, 0) > 0)
    flush_at_ = {};
}

void cleanup_queue::on_committed() {
  require_invariant(in_flight_ <= items_.size(), "cleanup changes stay queued until they are applied");
  earliest_deadlines added;
  for (; in_flight_ > 0; --in_flight_, items_.pop_front()) {
    bytes_ -= items_.front().size;
    if (const auto* applied = std::get_if<cleanup_change>(&items_.front().content))
      added.add(applied->change);
    else
      std::get<1>(items_.front().content)();
  }
  scanner_.on_commit(added);
}

} // namespace kommander::durable
