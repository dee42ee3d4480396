/// Callers of proposals without an answer, in log order. Pure.
#pragma once

#include <cstddef>

#include "actors/common/ring_queue.hpp"
#include "kommander/entry.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Id of a request, which the owner of a core assigns.
using proposal_id = tagged_number<struct proposal_id_tag>;

/// Appended proposal without an answer.
struct waiting_proposal {
  proposal_id id;
  log_index last; ///< Its last entry.
  raft_term term;
  hlc_timestamp ticket; ///< Time of its first entry.
  time_point deadline{};
};

/// Indexes and deadlines both ascend.
using proposal_queue = ring_queue<waiting_proposal>;

} // namespace kommander
