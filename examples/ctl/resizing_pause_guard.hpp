/// Keeps the partition map still while a backup copies the states.
#pragma once

#include "cluster_snapshot.hpp"

#include <algorithm>
#include <functional>
#include <future>
#include <iostream>
#include <thread>

namespace ctl {

/// Pauses automatic splits and merges while it lives. A backup survives them, but then has their data twice.
class resizing_pause_guard {
public:
  /// Blocks until running operations have finished or stalled.
  explicit resizing_pause_guard(cluster_connection& cluster) : cluster_{cluster} {
    auto before = map().paused;
    if (auto paused = pause(); paused.code != kommander::status::success)
      std::cerr << "automatic splits and merges continue during the backup: " << paused.reason << std::endl;
    else // the connected node may not have applied the entry yet
      wait_until([&] { return map().paused != before; });
    renewing_ = std::async(std::launch::async, [this, ended = end_.get_future()] {
      while (ended.wait_for(renewal_interval) == std::future_status::timeout)
        pause();
    });
    for (const auto& operation : map().operations)
      if (!is_over(operation.phase))
        await(operation.id);
  }

private:
  static constexpr std::chrono::seconds renewal_interval = kommander::resizing_pause / 4;

  kommander::partition_map map() {
    return cluster_.read(kommander::get_partition_map{});
  }

  kommander::change_result pause() {
    auto request = kommander::pause_resizing();
    request.timeout = rpc_timeout;
    try {
      return cluster_.read(request, 2 * rpc_timeout);
    } catch (const command_exit& error) {
      kommander::change_result failed;
      failed.reason = error.message;
      return failed;
    }
  }

  /// Returns false if the condition does not hold within a few seconds.
  static bool wait_until(const std::function<bool()>& condition) {
    for (auto i = 0; i < 50; ++i, std::this_thread::sleep_for(renewal_interval / 50.0))
      if (condition())
        return true;
    return false;
  }

  void await(kommander::operation_id id) {
    auto has_finished = [&] {
      auto known = map();
      return known.find(id) == nullptr || is_over(known.find(id)->phase);
    };
    while (!wait_until(has_finished)) {
      auto report = diagnose(cluster_);
      if (std::ranges::contains(report.findings, kommander::finding_code::operation_stalled, &kommander::finding::code)
          || !report.takes_writes())
        return;
      std::cerr << "waiting for operation " << to_string(id) << std::endl;
    }
  }

  cluster_connection& cluster_;
  std::future<void> renewing_; ///< Its destructor joins the thread.
  std::promise<void> end_;     ///< Destroyed first, which wakes that thread.
};

} // namespace ctl
