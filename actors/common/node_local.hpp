/// Objects that a node shares with its ports, which know only its actor handle. Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>

namespace kommander {

/// Returns the given raft actor's instance of `T`. It lives as long as the node or a port holds it.
/// `replacement` becomes that instance for later calls.
template <class T>
std::shared_ptr<T> node_local(const void* system, std::uint64_t raft_actor_id, std::shared_ptr<T> replacement = {}) {
  static std::mutex mutex;
  static std::map<std::pair<const void*, std::uint64_t>, std::weak_ptr<T>> all;
  std::scoped_lock guard{mutex};
  std::erase_if(all, [](const auto& each) { return each.second.expired(); });
  auto& known = all[{system, raft_actor_id}];
  if (replacement)
    known = replacement;
  auto found = known.lock();
  if (!found)
    known = found = std::make_shared<T>();
  return found;
}

} // namespace kommander
