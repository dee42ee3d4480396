/// A state machine that records its entries.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kommander/state_machine.hpp"

namespace cluster_test {

/// An entry as delivered to the state machine.
struct journal_line {
  kommander::log_index index;
  std::string type;
  std::string payload;
  bool restored = false; ///< True if it was part of a restore.

  /// Ignores `restored`, which differs between replicas.
  friend bool operator==(const journal_line& x, const journal_line& y) {
    return x.index == y.index && x.type == y.type && x.payload == y.payload;
  }
};

/// Entries that the state machine of a node has received since its start. Thread-safe.
class journal {
public:
  using lines = std::vector<journal_line>;

  void add(kommander::partition_id partition, const kommander::entry& x, bool restored) {
    std::lock_guard guard{mutex_};
    lines_[partition].push_back({x.index, x.type, std::string{x.payload.view()}, restored});
    grown_.notify_all();
  }

  /// Waits until the entry at `index` or a later one has arrived. False after one minute without it.
  bool wait_for(kommander::partition_id partition, kommander::log_index index) {
    std::unique_lock guard{mutex_};
    return grown_.wait_for(guard, std::chrono::minutes{1}, [&] {
      const auto& all = lines_[partition];
      return !all.empty() && all.back().index >= index;
    });
  }

  [[nodiscard]] lines of(kommander::partition_id partition) const {
    std::lock_guard guard{mutex_};
    auto found = lines_.find(partition);
    return found == lines_.end() ? lines{} : found->second;
  }

  [[nodiscard]] std::size_t size(kommander::partition_id partition) const {
    std::lock_guard guard{mutex_};
    auto found = lines_.find(partition);
    return found == lines_.end() ? 0 : found->second.size();
  }

  /// True if the entry at `index` has arrived and is `payload`.
  [[nodiscard]] bool holds(kommander::partition_id partition, kommander::log_index index,
                           const std::string& payload) const {
    std::lock_guard guard{mutex_};
    auto found = lines_.find(partition);
    if (found == lines_.end())
      return false;
    const auto& all = found->second;
    auto i = std::ranges::lower_bound(all, index, {}, &journal_line::index);
    return i != all.end() && i->index == index && i->payload == payload;
  }

private:
  mutable std::mutex mutex_;
  std::condition_variable grown_;
  std::map<kommander::partition_id, lines> lines_;
};

using journal_ptr = std::shared_ptr<journal>;

/// Makes state machines hang: while its gate is closed, a state machine does not respond. Gates need virtual time.
struct machine_gates {
  std::set<std::size_t> closed;                       ///< Numbers of nodes.
  std::map<std::size_t, caf::weak_actor_ptr> keepers; ///< Actors that delay the responses, by number of node.

  void open(std::size_t node);
};

/// Additional behaviour of a state machine. Each function may be empty.
struct machine_hooks {
  /// Returns the reason to reject an entry; empty: it is accepted.
  std::function<std::optional<std::string>(const kommander::entry&)> reject;
  /// Returns the error for a whole message, if any.
  std::function<std::optional<caf::error>(const kommander::entry& first)> fail;
  /// True if the actor ends after its response to the message.
  std::function<bool()> end;
  std::shared_ptr<machine_gates> gates;
  std::size_t node = 0; ///< Number of its node, for `gates`. The cluster sets it.
};

kommander::state_machine spawn_machine(caf::actor_system& system, journal_ptr to, machine_hooks hooks = {});

} // namespace cluster_test
