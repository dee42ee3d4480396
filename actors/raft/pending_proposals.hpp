/// Pending proposals, in log order. Pure.
#pragma once

#include <cstddef>

#include "actors/common/ring_queue.hpp"
#include "kommander/entry.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Request id, assigned by the core's owner.
using proposal_id = tagged_number<struct proposal_id_tag>;

/// A proposal that has been appended, and whose caller is still waiting.
struct pending_proposal {
  proposal_id id;
  log_index last; ///< Its last entry.
  raft_term term;
  hlc_timestamp ticket; ///< Timestamp of its first entry.
  time_point deadline{};
};

/// Sorted by both index and deadline.
using proposal_queue = ring_queue<pending_proposal>;

} // namespace kommander
