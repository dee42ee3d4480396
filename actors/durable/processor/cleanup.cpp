#include "actors/durable/processor/cleanup.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// An entry takes no more changes at this size, and no larger write set carries any.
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

void cleanup_queue::flush() {
  if (items_.empty() || is_in_flight_)
    return;
  auto& proposals = io_.output.proposals;
  auto carrier = std::ranges::find_if(proposals, [&](const host_proposal& each) {
    return !retry_at_ && each.type == std::string_view{write_set_type} && each.payload.size() <= cleanup_bytes_target;
  });
  if (carrier == proposals.end()) {
    if (!io_.is_due(retry_at_.value_or(bytes_ >= cleanup_bytes_target ? millis{0} : flush_at_)))
      return;
    io_.propose({cleanup_type, io_.context->keys.first, {}, [](const failure&) {}});
    carrier = proposals.end() - 1;
  } else {
    carrier->type = combined_type;
  }
  cleanup_entry content{{}, carrier->payload};
  std::size_t count = 0;
  for (std::size_t size = 0; count < items_.size() && size < cleanup_bytes_target; size += items_[count++].size)
    if (const auto* change = std::get_if<cleanup_change>(&items_[count].content))
      content.changes.push_back(*change);
  if (count == items_.size())
    flush_at_ = millis::max();
  is_in_flight_ = true;
  carrier->payload = encode(content);
  carrier->on_done = [this, count, on_done = std::move(carrier->on_done)](const failure& result) {
    on_done(result);
    on_result(count, result);
  };
}

void cleanup_queue::on_result(std::size_t count, const failure& result) {
  require_invariant(count <= items_.size(), "cleanup changes stay queued until they are applied");
  is_in_flight_ = false;
  retry_at_ = result.code == status::success ? std::nullopt : std::optional{io_.now() + proposal_backoff};
  if (retry_at_)
    return;
  earliest_deadlines added;
  for (; count > 0; --count, items_.pop_front()) {
    bytes_ -= items_.front().size;
    if (const auto* applied = std::get_if<cleanup_change>(&items_.front().content))
      added.add(applied->change);
    else
      std::get<1>(items_.front().content)();
  }
  scanner_.on_commit(added);
}

} // namespace kommander::durable
