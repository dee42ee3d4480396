/// The stopped replicas of a node that its restart may cure. Thread-safe.
///
/// A broken invariant is never listed: a restart forgets what has contradicted it, and could continue with wrong data.
#pragma once

#include <map>
#include <mutex>

#include "kommander/types.hpp"

namespace kommander {

class curable_stops {
public:
  enum class cause : std::uint8_t {
    process, ///< Only a new process has what is missing, such as an actor that has ended.
    entry,   ///< The state machine has thrown. It will again if the entry is at fault.
  };

  void add(partition_id id, cause reason) {
    std::lock_guard guard{mutex_};
    stops_[id] = reason;
  }

  void remove(partition_id id) {
    std::lock_guard guard{mutex_};
    stops_.erase(id);
  }

  [[nodiscard]] std::map<partition_id, cause> all() const {
    std::lock_guard guard{mutex_};
    return stops_;
  }

private:
  mutable std::mutex mutex_;
  std::map<partition_id, cause> stops_;
};

} // namespace kommander
