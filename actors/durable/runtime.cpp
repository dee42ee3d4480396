#include "actors/durable/runtime.hpp"

#include <algorithm>

namespace kommander::durable {

const detail::durable_type* application::find(std::string_view type) const noexcept {
  auto found = std::ranges::find(types, type, &detail::durable_type::name);
  return found == types.end() ? nullptr : &*found;
}

host_metrics::snapshot host_metrics::read() const {
  std::scoped_lock lock{mutex_};
  snapshot result{types_, {}, {}, unknown_requests_, masked_failures_, backlogs_};
  for (const auto& each : hosts_)
    result.hosted.push_back(each.first);
  for (const auto& each : running_)
    result.running.push_back(each.second);
  return result;
}

void host_metrics::add_host(partition_id partition, int delta) {
  std::scoped_lock lock{mutex_};
  if ((hosts_[partition] += delta) == 0) {
    hosts_.erase(partition);
    unknown_requests_.erase(partition);
    backlogs_.erase(partition);
  }
}

void host_metrics::set_backlog(partition_id partition, std::shared_ptr<const backlog> latest) {
  std::scoped_lock lock{mutex_};
  backlogs_[partition] = std::move(latest);
}

void host_metrics::record_unknown_request(partition_id partition, std::string reason) {
  std::scoped_lock lock{mutex_};
  if (hosts_.contains(partition))
    unknown_requests_[partition] = {std::move(reason), std::chrono::steady_clock::now()};
}

void host_metrics::record_masked_failure(const std::string& type, std::string reason) {
  std::scoped_lock lock{mutex_};
  masked_failures_[type] = {std::move(reason), std::chrono::steady_clock::now()};
}

void host_metrics::add_active(const std::string& type, std::int64_t delta) {
  std::scoped_lock lock{mutex_};
  types_[type].active += delta;
}

void host_metrics::begin_handler(const void* invoker, running_handler handler) {
  std::scoped_lock lock{mutex_};
  running_.insert_or_assign(invoker, std::move(handler));
}

void host_metrics::end_handler(const void* invoker, bool has_failed) {
  auto now = std::chrono::steady_clock::now();
  std::scoped_lock lock{mutex_};
  auto handler = running_.extract(invoker);
  auto& totals = types_[handler.mapped().actor.type];
  ++totals.messages;
  totals.failures += has_failed ? 1 : 0;
  totals.handler_time += now - handler.mapped().since;
}

} // namespace kommander::durable
