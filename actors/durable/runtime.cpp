#include "actors/durable/runtime.hpp"

#include <algorithm>

#include "actors/common/log.hpp"

namespace kommander::durable {

const detail::durable_type* application::find(std::string_view type) const noexcept {
  auto found = std::ranges::find(types, type, &detail::durable_type::name);
  return found == types.end() ? nullptr : &*found;
}

const detail::durable_handler* application::find_handler(const durable_id& actor, std::string_view message,
                                                         handler_kind kind) const noexcept {
  const auto* type = find(actor.type);
  return type != nullptr ? type->find(message, kind) : nullptr;
}

const detail::effect_handler* application::find_effect(std::string_view type) const noexcept {
  auto found = effects.find(type);
  return found == effects.end() ? nullptr : &found->second;
}

effect_policy application::policy_of(std::string_view effect) const noexcept {
  const auto* handler = find_effect(effect);
  return handler != nullptr ? handler->policy : effect_policy{};
}

host_metrics::host_metrics(const application& app) {
  static_assert(handler_kind::message == handler_kind{});
  for (const auto& type : app.types) {
    types_.try_emplace(type.name);
    for (const auto& handler : type.handlers) {
      for (auto kind :
           {handler_kind::message, handler_kind::completed, handler_kind::rejected, handler_kind::unknown}) {
        if (handler.is_outcome == (kind == handler_kind::message))
          continue;
        auto& added = operations->messages[{type.name, handler.message, static_cast<int>(kind)}];
        added.type = type.name;
        added.message = describe_input(handler.message, kind);
      }
    }
  }
  for (const auto& each : app.effects)
    operations->effects.try_emplace(each.first);
}

host_metrics::snapshot host_metrics::read() const {
  std::scoped_lock lock{mutex_};
  auto result = live_;
  for (const auto& [type, gauges] : types_)
    result.types[type] = {gauges.active,     gauges.subscriptions, gauges.locks,   gauges.commits,
                          gauges.rejections, gauges.conflicts,     gauges.failures};
  result.newer_states = newer_states_.size();
  if (!newer_states_.empty())
    result.newer_state_sample = newer_states_.begin()->first;
  if (auto pool = handler_pool_.lock())
    result.saturated_types = pool->saturated_shares();
  return result;
}

void host_metrics::add_host(partition_id partition, int delta) {
  std::scoped_lock lock{mutex_};
  if ((live_.hosted[partition] += delta) == 0) {
    live_.hosted.erase(partition);
    live_.unknown_requests.erase(partition);
    live_.backlogs.erase(partition);
    live_.awaiting_rules.erase(partition);
    live_.stalled_locks.erase(partition);
    std::erase_if(live_.blocked_indexes, [&](const auto& each) { return each.first.second == partition; });
    std::erase_if(live_.refusing_keys, [&](const auto& each) { return each.second == partition; });
    std::erase_if(newer_states_, [&](const auto& each) { return each.second == partition; });
  }
}

void host_metrics::set_blocked_index(partition_id partition, const std::string& index, std::optional<row_error> error) {
  std::scoped_lock lock{mutex_};
  if (error)
    live_.blocked_indexes.insert_or_assign({index, partition}, *std::move(error));
  else
    live_.blocked_indexes.erase({index, partition});
}

void host_metrics::set_refusing_key(partition_id partition, const std::string& key, bool is_refusing) {
  std::scoped_lock lock{mutex_};
  if (is_refusing)
    live_.refusing_keys.emplace(key, partition);
  else
    live_.refusing_keys.erase({key, partition});
}

void host_metrics::set_stalled_lock(partition_id partition, std::optional<row_error> oldest) {
  std::scoped_lock lock{mutex_};
  if (oldest)
    live_.stalled_locks.insert_or_assign(partition, *std::move(oldest));
  else
    live_.stalled_locks.erase(partition);
}

void host_metrics::clear_blocked_indexes(partition_id partition) {
  std::scoped_lock lock{mutex_};
  std::erase_if(live_.blocked_indexes, [&](const auto& each) { return each.first.second == partition; });
  std::erase_if(live_.refusing_keys, [&](const auto& each) { return each.second == partition; });
}

void host_metrics::set_handler_pool(std::weak_ptr<const blocking_pool> pool) {
  std::scoped_lock lock{mutex_};
  handler_pool_ = std::move(pool);
}

std::size_t host_metrics::hosted_partitions() const {
  std::scoped_lock lock{mutex_};
  return live_.hosted.size();
}

void host_metrics::set_backlog(partition_id partition, std::shared_ptr<const backlog> latest) {
  std::scoped_lock lock{mutex_};
  live_.backlogs[partition] = std::move(latest);
}

std::shared_ptr<const backlog> host_metrics::backlog_of(partition_id partition) const {
  std::scoped_lock lock{mutex_};
  auto found = live_.backlogs.find(partition);
  return found != live_.backlogs.end() ? found->second : nullptr;
}

void host_metrics::set_awaiting_rules(partition_id partition, bool is_waiting) {
  std::scoped_lock lock{mutex_};
  if (is_waiting)
    live_.awaiting_rules.insert(partition);
  else
    live_.awaiting_rules.erase(partition);
}

void host_metrics::set_hung_calls(const std::string& effect, hung_calls latest) {
  std::scoped_lock lock{mutex_};
  live_.hung[effect] = std::move(latest);
}

void host_metrics::record_unknown_request(partition_id partition, std::string reason) {
  std::scoped_lock lock{mutex_};
  if (live_.hosted.contains(partition))
    live_.unknown_requests[partition] = {std::move(reason), std::chrono::steady_clock::now()};
}

void host_metrics::record_newer_state(partition_id partition, const durable_id& actor) {
  std::scoped_lock lock{mutex_};
  if (live_.hosted.contains(partition) && newer_states_.size() < newer_states_max)
    newer_states_.insert_or_assign(actor, partition);
}

void host_metrics::adjust_gauges(const std::string& type, type_metrics delta) {
  auto found = types_.find(type);
  if (found == types_.end())
    return;
  auto add = [](std::atomic<std::int64_t>& total, std::int64_t amount) {
    if (amount != 0)
      total += amount;
  };
  auto& totals = found->second;
  add(totals.active, delta.active);
  add(totals.subscriptions, delta.subscriptions);
  add(totals.locks, delta.locks);
  add(totals.commits, delta.commits);
  add(totals.rejections, delta.rejections);
  add(totals.conflicts, delta.conflicts);
  add(totals.failures, delta.failures);
}

void host_metrics::record_handler_failure(const durable_id& actor, const std::string& handler, std::string_view error) {
  constexpr std::chrono::seconds log_interval{10};
  auto now = std::chrono::steady_clock::now();
  std::unique_lock lock{mutex_};
  auto failures = ++live_.handler_failures[actor.type].count;
  if (failures > 1 && now < live_.handler_failures[actor.type].at + log_interval)
    return;
  live_.handler_failures[actor.type] = {std::string{error}, now, actor, failures, handler};
  lock.unlock();
  component_logger("durable")->error("{} (failure {} of this type; at most one is logged every {} s)", error, failures,
                                     log_interval.count());
}

} // namespace kommander::durable
