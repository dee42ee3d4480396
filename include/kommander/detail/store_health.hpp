/// The failure and rebuild state of a store, shared with its node and the replicas. Thread-safe and free of CAF.
/// The snapshot files of a `class_machine` count as a store.
///
/// docs/internals/store.md describes the transitions.
#pragma once

#include <any>
#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <set>
#include <string>

#include "kommander/detail/storage_calls.hpp"
#include "kommander/types.hpp"

namespace kommander::detail {

class store_health {
public:
  struct report {
    std::string failure;        ///< First error of the current database, if any.
    std::string blocker;        ///< Why the rebuild cannot start and how to fix that, if known.
    bool is_rebuilding = false; ///< True while a replica may still lack its state.
    std::uint64_t rebuilds = 0; ///< Number of finished rebuilds.
    bool needs_restart = false; ///< True if the store has stopped, but its files and its disk are fine again.
  };

  // The store sets both before it shares this object. They do not block.
  std::function<void()> replace_database;    ///< Tries to set a stopped database aside, and to create an empty one.
  std::function<void()> remove_failed_files; ///< Deletes the databases that were set aside.

  // The store also sets these, for `erase_deleted`. The functions block, and throw after an error.
  std::any address; ///< The `caf::actor_addr` of the store itself, which the application may have wrapped.
  std::function<std::set<partition_id>()> stored_partitions;
  std::function<std::string(std::atomic<bool>& cancelled)>
    erase_removed; ///< Returns what it must wait for, if anything.

  bool saves_on_request = false; ///< True for the snapshot files of a `class_machine`, which takes `save_snapshot`.

  storage_calls file_calls; ///< Those of all threads, including flushes and compactions.

  [[nodiscard]] report describe() const {
    std::lock_guard guard{mutex_};
    return state_;
  }

  /// True if the store rejects all work.
  [[nodiscard]] bool is_stopped() const noexcept {
    return is_stopped_;
  }

  /// Returns how often an empty database has replaced a failed one.
  [[nodiscard]] std::uint64_t epoch() const noexcept {
    return epoch_;
  }

  /// True if the rows of this partition may be read.
  [[nodiscard]] bool serves(partition_id id) const {
    std::lock_guard guard{mutex_};
    return !is_stopped_ && (!state_.is_rebuilding || complete_.contains(id));
  }

  /// Records corruption that no request has hit yet. The store keeps serving, because it may be the last copy.
  void record_corruption(const std::string& what) {
    std::lock_guard guard{mutex_};
    if (state_.failure.empty())
      state_.failure = what;
  }

  void stop(const std::string& reason) {
    std::lock_guard guard{mutex_};
    if (state_.failure.empty())
      state_.failure = reason;
    is_stopped_ = true;
  }

  /// Records whether the files have passed a verification since the failure. If so, a store that still serves is healthy.
  void record_verification(bool is_intact) {
    std::lock_guard guard{mutex_};
    state_.needs_restart = is_intact && is_stopped_;
    if (is_intact && !is_stopped_) {
      state_.failure.clear();
      state_.blocker.clear();
    }
  }

  void record_blocker(const std::string& reason) {
    std::lock_guard guard{mutex_};
    state_.blocker = reason;
  }

  void record_replacement() {
    std::lock_guard guard{mutex_};
    state_ = {{}, {}, true, state_.rebuilds};
    complete_.clear();
    ++epoch_; // first, so that whoever reads `is_stopped` and then `epoch` misses no failure
    is_stopped_ = false;
  }

  void begin_rebuild() {
    std::lock_guard guard{mutex_};
    state_.is_rebuilding = true;
  }

  /// A replica reports whether the database of this epoch has its state.
  void set_complete(partition_id id, std::uint64_t of_epoch, bool is_complete) {
    std::lock_guard guard{mutex_};
    if (is_complete && of_epoch == epoch_)
      complete_.insert(id);
    else
      complete_.erase(id);
  }

  void end_rebuild() {
    std::lock_guard guard{mutex_};
    state_.is_rebuilding = false;
    ++state_.rebuilds;
  }

private:
  mutable std::mutex mutex_;
  report state_;
  std::set<partition_id> complete_;
  std::atomic<bool> is_stopped_{false};
  std::atomic<std::uint64_t> epoch_{0};
};

} // namespace kommander::detail
