#include "actors/durable/processor/pending_tasks.hpp"

namespace kommander::durable {

namespace {

constexpr millis cache_retention{2000};
constexpr std::size_t cache_bytes_max = std::size_t{16} << 20;

/// After its first response, a bundle waits as long again plus this for the others.
constexpr millis straggler_wait{10};

/// Leaves space for one more response below `response_bytes_max`.
constexpr std::size_t bundle_result_bytes_max = std::size_t{3} << 20;

} // namespace

void pending_tasks::open(task_id task, std::optional<std::size_t> bundle_size, millis wait_max) {
  auto now = io_.now();
  auto end = now + wait_max;
  tasks_.emplace(task, task_state{bundle_size.has_value(),
                                  std::vector(bundle_size.value_or(1), actor_response{status::pending}), now, end});
  by_time_.emplace(end, task);
}

void pending_tasks::complete(task_slot slot, actor_response response) {
  auto found = tasks_.find(slot.task);
  if (found == tasks_.end())
    return;
  auto& state = found->second;
  state.size += response.payload.size();
  state.responses[slot.index] = std::move(response);
  if (++state.completed == state.responses.size() || state.size >= bundle_result_bytes_max)
    return respond(slot.task);
  if (state.completed == 1) {
    by_time_.erase({state.respond_at, slot.task});
    state.respond_at = std::min(state.respond_at, 2 * io_.now() - state.opened_at + straggler_wait);
    by_time_.emplace(state.respond_at, slot.task);
  }
}

void pending_tasks::cache_if_abandoned(task_slot slot, const request_batch& batch, const bytes& response) {
  if (tasks_.contains(slot.task) || cache_bytes_ >= cache_bytes_max)
    return;
  if (auto [added, is_new] = cache_.try_emplace({batch.number, batch.client_id, batch.actor}, response); is_new) {
    cache_expiry_.emplace_back(io_.now() + cache_retention, added);
    cache_bytes_ += response.size();
  }
}

bool pending_tasks::complete_from_cache(task_slot slot, const request_batch& batch) {
  auto found = cache_.find(std::tie(batch.number, batch.client_id, batch.actor));
  if (found != cache_.end())
    complete(slot, {status::success, found->second});
  return found != cache_.end();
}

void pending_tasks::flush() {
  for (; !cache_expiry_.empty() && io_.is_due(cache_expiry_.front().first); cache_expiry_.pop_front())
    cache_bytes_ -= cache_.extract(cache_expiry_.front().second).mapped().size();
  while (!by_time_.empty() && io_.is_due(by_time_.begin()->first))
    respond(by_time_.begin()->second);
}

void pending_tasks::respond(task_id task) {
  auto state = std::move(tasks_.extract(task).mapped());
  by_time_.erase({state.respond_at, task});
  auto& to = io_.output.responses;
  if (auto keys = io_.context->keys; state.is_bundle)
    to.emplace_back(task, encode(bundle_result{keys.first, keys.last, std::move(state.responses)}));
  else if (const auto& [code, payload] = state.responses.front(); code == status::success)
    to.emplace_back(task, payload);
  else if (code == status::pending)
    to.emplace_back(task, failure{code, "the actor has not finished the request yet; retry it"});
  else
    to.emplace_back(task, failure{status::rejected, std::string{payload.view()}});
}

} // namespace kommander::durable
