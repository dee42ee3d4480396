/// What a replica asks of its store during an erasure (docs/internals/erasure.md).
#pragma once

#include <set>

#include "actors/common/erasure_pass.hpp"
#include "kommander/proposals.hpp"
#include "kommander/state_machine.hpp"

namespace kommander {

/// Polls for rows that still hold deleted data, and requests a sync.
struct prepare_erasure {
  partition_id partition;
  std::uint64_t id = 0;   ///< A new id starts over.
  log_index results_kept; ///< The store deletes its results up to this index.
  erasure_pass pass = erasure_pass::settle;
  time_point now = {};
};

struct erasure_readiness {
  log_index durable_index = {};
  std::string blocker = {};                ///< Empty if no such row is left.
  std::string stuck_rows = {};             ///< See `store_rules::survives_erasure`.
  std::set<std::string> kept_results = {}; ///< See `redaction::description`.
  std::vector<propose> redactions = {};    ///< For the replica to propose.
  bool responses_hold_data = true;         ///< See `store_rules::responses_hold_data`.
};

using erasable_store = cafx::typed<erasure_readiness(prepare_erasure)>;

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'660, kommander::prepare_erasure)
KOMMANDER_LOCAL_MESSAGE(20'661, kommander::erasure_readiness)
