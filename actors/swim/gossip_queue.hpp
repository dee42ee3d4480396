/// Updates that this node is still disseminating, each a bounded number of times (SWIM, section 4.1). Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <vector>

#include "actors/swim/swim_message.hpp"

namespace kommander {

/// Returns how often a node must send an update for it to reach all `members` with high probability.
std::uint32_t retransmit_limit(std::size_t members);

/// Holds at most one update per member.
class gossip_queue {
public:
  /// Replaces any older update about the same member.
  void push(const gossip_update& update);

  /// Returns up to `bytes_max` bytes of updates, least often sent first, except those about `excluded`. Drops an update
  /// once it has been sent `transmits_max` times.
  std::vector<gossip_update> take(std::size_t bytes_max, std::uint32_t transmits_max,
                                  std::initializer_list<raft_id> excluded);

  void forget(raft_id subject) {
    items_.erase(subject);
  }

  [[nodiscard]] bool empty() const noexcept {
    return items_.empty();
  }

  [[nodiscard]] std::size_t size() const noexcept {
    return items_.size();
  }

private:
  struct item {
    gossip_update update;
    std::uint32_t transmits = 0;
    std::uint64_t arrival = 0;
  };

  std::map<raft_id, item> items_;
  std::uint64_t arrival_counter_ = 0;
};

} // namespace kommander
