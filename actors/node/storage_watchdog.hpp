/// Detects calls into a node's log or stores that hang. Its replicas avoid leadership until they return.
#pragma once

#include "actors/node/node_context.hpp"
#include "actors/node/partition_settings.hpp"
#include "kommander/detail/store_health.hpp"

namespace kommander {

class storage_watchdog {
public:
  explicit storage_watchdog(const node_context& node) : node_{node} {}

  /// Returns true if `disk_state::hangs` has changed. Call on every tick.
  bool update() {
    auto now = node_.now();
    // A longer gap means that the process was paused or starved, which says nothing about its disks.
    auto elapsed = std::min<time_span>(now - std::exchange(last_update_, now), 2 * tick_interval(node_.config));
    auto timeout = node_.config.machine_stall_timeout;
    auto overdue = node_.disk->log_calls.find_overdue(elapsed, timeout);
    for (const auto& store : node_.disk->stores())
      if (auto call = store->file_calls.find_overdue(elapsed, timeout); !call.empty())
        overdue = std::move(call);
    // The next call needs time to become overdue. Otherwise a disk on which each call hangs for a while would seem fine.
    if (!overdue.empty())
      recovers_at_ = now + 2 * timeout;
    auto hangs = now < recovers_at_;
    if (node_.disk->hangs.exchange(hangs) == hangs)
      return false;
    if (hangs)
      node_.logger->error("{} takes longer than machine_stall_timeout ({} ms), so this node avoids leadership; "
                          "check its disk",
                          overdue, timeout.count());
    else
      node_.logger->info("the disks of this node respond again");
    return true;
  }

private:
  const node_context& node_;
  time_point last_update_{};
  time_point recovers_at_ = time_point::min();
};

} // namespace kommander
