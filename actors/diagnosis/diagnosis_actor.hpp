/// Collects the facts for the diagnosis of one node, answers its callers, and writes lasting findings to the log.
///
/// Without callers, the actor looks only at its own node, so a healthy cluster sends nothing for it. It asks the other members
/// when that look shows a problem, because they may know the cause. The same round polls their wall clocks, if the node's
/// clock needs that: once after a start, and while it is uncertain.
#pragma once

#include <array>
#include <atomic>
#include <memory>

#include "kommander/messages.hpp"

namespace kommander {

/// Time between two looks without a caller.
inline constexpr std::chrono::milliseconds diagnosis_interval{5000};

/// Message of the node: the next look is due.
struct diagnosis_tick {};

/// Message to itself: the second round for a question about a stop is due.
struct diagnosis_again {};

using diagnosis_actor = cafx::typed<diagnosis(get_diagnosis), void(diagnosis_tick), void(diagnosis_again)>;

/// Number of present findings by code, for the metrics.
using finding_counts = std::array<std::atomic<std::uint32_t>, finding_codes>;

/// Maximum number of callers that wait for a diagnosis. Further ones get `proposal_queue_full`.
inline constexpr std::size_t diagnosis_callers_max = 256;

/// Starts the actor for `node`, a `raft_actor` that is held weakly. It ends with an exit message.
diagnosis_actor spawn_diagnosis(caf::actor_system& system, caf::weak_actor_ptr node,
                                std::shared_ptr<finding_counts> counts, std::shared_ptr<node_clock> log_clock);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'345, kommander::diagnosis_tick)
KOMMANDER_LOCAL_MESSAGE(20'346, kommander::diagnosis_again)
