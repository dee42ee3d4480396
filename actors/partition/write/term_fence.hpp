/// The `expected_term` fence: a request that was decided under another leadership has no effect. Pure.
#pragma once

#include "actors/raft/raft_core.hpp"

namespace kommander {

/// Returns `success` if the request may pass. `expected` 0: any term.
///
/// `term_changed` is final, so only a replica that knows all entries of the expected term may return it: an earlier
/// attempt of the request may be among them.
inline status term_fence_status(const raft_core& core, raft_term expected) noexcept {
  if (!expected || expected == core.current_term())
    return status::success;
  if (expected > core.current_term())
    return status::leader_in_old_term; // another node may lead in that term
  return core.is_leader() && !core.is_ready() ? status::node_is_not_leader : status::term_changed;
}

} // namespace kommander
