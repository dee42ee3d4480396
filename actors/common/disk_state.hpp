/// The state of a node's disks. Written by the actors that may block, read by all others. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "kommander/detail/storage_calls.hpp"

namespace kommander {

namespace detail {
class store_health;
} // namespace detail

/// Available space on the node's fullest disk.
enum class disk_level : std::uint8_t {
  ample,
  low,  ///< Less than twice the reserve. Logs are compacted early, and keep no entries for followers.
  full, ///< Less than the reserve. The node rejects proposals.
};

struct disk_report {
  disk_level level = disk_level::ample;
  std::uint64_t disk_bytes = 0;               ///< Size of the log's file system. 0: unknown.
  std::uint64_t free_bytes = 0;               ///< Free space of that file system.
  std::string shortage;                       ///< Describes the full disk. Empty unless the level is `full`.
  bool machine_disk_full = false;             ///< True if a state machine's disk is full.
  std::uint64_t available_bytes = UINT64_MAX; ///< Reported in `node_status`.
};

class disk_state {
public:
  /// True if the level is `low` or `full`.
  [[nodiscard]] bool is_low() const noexcept {
    return level_.load(std::memory_order_relaxed) != disk_level::ample;
  }

  [[nodiscard]] bool is_full() const noexcept {
    return level_.load(std::memory_order_relaxed) == disk_level::full;
  }

  [[nodiscard]] disk_report facts() const {
    std::lock_guard guard{mutex_};
    return report_;
  }

  void set(disk_report facts) {
    std::lock_guard guard{mutex_};
    if (level_.exchange(facts.level) < facts.level)
      level_increased_ = true;
    report_ = std::move(facts);
  }

  /// Returns true once after each increase of the level.
  bool take_level_increase() noexcept {
    return level_increased_.exchange(false);
  }

  /// Returns why the log rejects all writes until the next restart, or an empty string.
  [[nodiscard]] std::string log_failure() const {
    std::lock_guard guard{mutex_};
    return log_failure_;
  }

  /// Only the first reason is kept.
  void record_log_failure(const std::string& reason) {
    std::lock_guard guard{mutex_};
    if (log_failure_.empty())
      log_failure_ = reason;
  }

  /// Returns the directories of the state machines.
  [[nodiscard]] std::set<std::string> directories() const {
    std::lock_guard guard{mutex_};
    return directories_;
  }

  void watch(const std::string& directory) {
    std::lock_guard guard{mutex_};
    directories_.insert(directory);
  }

  std::atomic<std::uint64_t> reserve_bytes{0}; ///< The setting `disk_reserve_bytes`.

  detail::storage_calls log_calls; ///< Each replica also times its own writes, with a shorter timeout.
  std::atomic<bool> hangs{false};  ///< True if a call into the log or a store is overdue, or recently was.

  /// Returns the health of those state machines that are stores.
  [[nodiscard]] std::set<std::shared_ptr<detail::store_health>> stores() const {
    std::lock_guard guard{mutex_};
    return stores_;
  }

  void watch_store(std::shared_ptr<detail::store_health> store) {
    std::lock_guard guard{mutex_};
    stores_.insert(std::move(store));
  }

private:
  std::atomic<disk_level> level_{disk_level::ample};
  std::atomic<bool> level_increased_{false};
  mutable std::mutex mutex_;
  disk_report report_;
  std::string log_failure_;
  std::set<std::string> directories_;
  std::set<std::shared_ptr<detail::store_health>> stores_;
};

} // namespace kommander
