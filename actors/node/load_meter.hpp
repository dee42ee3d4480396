/// Measures the load on the partitions that this node leads, for balancing and splits. The caller supplies the time.
#pragma once

#include "actors/common/node_local.hpp"
#include "actors/common/real_time.hpp"
#include "actors/node/cpu_counters.hpp"
#include "actors/node/hosted_replicas.hpp"

namespace kommander {

inline std::shared_ptr<cpu_source> cpu_source_of(const node_context& node) {
  auto source = node_local<cpu_source>(&node.system(), node.actor->id());
  if (is_real_time(node.system().clock())) // virtual time must not depend on the real machine
    source->read = read_cpu_counters;
  return source;
}

class load_meter {
public:
  /// How long after a disk stall the node should not be given more leaders.
  static constexpr time_span stall_cooldown = std::chrono::minutes{1};

  explicit load_meter(std::shared_ptr<const cpu_source> cpu) : cpu_source_{std::move(cpu)} {}

  void on_disk_stalled(time_point now) noexcept {
    stalled_at_ = now;
  }

  load_report report(replica_table& running, const leadership_core& leaders, time_point now) {
    measure(running, now);
    load_report result;
    result.code = status::success;
    result.cpu = cpu_load_;
    result.reluctant = stalled_at_ && now - *stalled_at_ < stall_cooldown;
    for (const auto& [id, partition] : running) {
      result.leaders += leaders.leads(id) ? 1 : 0;
      if (auto led_for = id ? leaders.led_for(id, now) : std::nullopt)
        result.led.push_back({id, static_cast<std::uint64_t>(*led_for / std::chrono::seconds{1}), partition.rate});
    }
    return result;
  }

private:
  /// Measures at most once per second, so that repeated requests get the same values.
  void measure(replica_table& running, time_point now) {
    auto passed = measured_at_ ? now - *measured_at_ : time_span{0};
    if (measured_at_ && passed < std::chrono::seconds{1})
      return;
    for (auto& [id, partition] : running) {
      auto count = partition.operations - std::exchange(partition.operations_at_last_sample, partition.operations);
      auto milliseconds = std::chrono::duration_cast<std::chrono::milliseconds>(passed).count();
      partition.rate = measured_at_ ? count * 1000 / static_cast<std::uint64_t>(milliseconds) : 0;
    }
    auto earlier = std::exchange(cpu_counters_, cpu_source_->read());
    cpu_load_ = cpu_load_between(earlier, cpu_counters_, passed);
    measured_at_ = now;
  }

  std::shared_ptr<const cpu_source> cpu_source_;
  cpu_counters cpu_counters_; ///< At the last measurement.
  cpu_load cpu_load_;
  std::optional<time_point> measured_at_;
  std::optional<time_point> stalled_at_; ///< Time of the last disk stall.
};

} // namespace kommander
