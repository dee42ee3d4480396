/// The calls into storage that are in progress, so that another thread can find those that hang. Thread-safe and free of CAF.
///
/// The observer supplies the time. A call therefore reads no clock, and does not age while its process is paused.
#pragma once

#include <list>
#include <mutex>
#include <string>
#include <string_view>

#include "kommander/types.hpp"

namespace kommander::detail {

class storage_calls {
  struct call {
    std::string_view action;
    std::string_view target;
    time_span age;
  };

public:
  /// A busy disk may need long for a flush or a compaction. If entries have to wait for one, their replica notices by itself.
  static constexpr std::chrono::seconds write_extra_time{55};

  /// Registers a call for its own lifetime. It must not include application code, whose delays are not the disk's fault.
  class scope {
  public:
    /// Both strings must outlive the scope. `extra_time` extends the timeout for a call that is expected to be long.
    scope(storage_calls& owner, std::string_view action, std::string_view target, time_span extra_time = {})
      : owner_{owner} {
      std::lock_guard guard{owner_.mutex_};
      position_ = owner_.calls_.insert(owner_.calls_.end(), call{action, target, -extra_time});
    }

    scope(const scope&) = delete;
    scope& operator=(const scope&) = delete;

    ~scope() {
      std::lock_guard guard{owner_.mutex_};
      owner_.calls_.erase(position_);
    }

  private:
    storage_calls& owner_;
    std::list<call>::iterator position_;
  };

  /// Ages all calls by `elapsed`. Returns the oldest that has lasted for `timeout`, as in "reading 7.sst", or an empty string.
  [[nodiscard]] std::string find_overdue(time_span elapsed, time_span timeout) {
    std::lock_guard guard{mutex_};
    std::string found;
    for (auto& each : calls_) {
      if (each.age >= timeout && found.empty())
        found.append(each.action).append(" ").append(each.target);
      each.age += elapsed; // afterwards, because a new call may have begun only a moment ago
    }
    return found;
  }

private:
  std::mutex mutex_;
  std::list<call> calls_;
};

} // namespace kommander::detail
