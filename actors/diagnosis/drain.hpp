/// How `drain_member` chooses the next leader of a partition. Pure.
#pragma once

#include <map>
#include <optional>

#include "kommander/administration.hpp"

namespace kommander {

/// What a drain has asked of one target so far.
struct transfer_tally {
  std::size_t failed = 0;
  std::size_t succeeded = 0;
};

/// Spreads the leaders over the peers that are ready. Without one it returns 0, so that the leader waits for a healthy
/// voter while it keeps accepting proposals. Unset if no peer may lead.
std::optional<raft_id> choose_successor(const partition_status& partition, const membership& members,
                                        std::map<raft_id, transfer_tally> tallies);

} // namespace kommander
