/// Collects the facts for a node's diagnosis, serves `get_diagnosis`, and logs findings that persist.
///
/// Periodic checks cover only the local node. If a check finds a problem, the actor queries the other members, which
/// may know the cause. Such a round also polls their wall clocks, so even a healthy cluster has one every 30 s, and more
/// while the node's log clock is uncertain or drifts.
#pragma once

#include <array>
#include <atomic>
#include <memory>

#include "actors/diagnosis/finding_kinds.hpp"
#include "kommander/messages.hpp"

namespace kommander {

/// Interval between periodic checks.
inline constexpr std::chrono::milliseconds diagnosis_interval{5000};

/// Sent by the node when the next check is due.
struct diagnosis_tick {};

/// Timer message: the second round of a can-stop check is due.
struct diagnosis_recheck {};

using diagnosis_actor = cafx::typed<diagnosis(get_diagnosis), void(diagnosis_tick), void(diagnosis_recheck)>;

/// Number of current findings for each of `finding_kinds`, for the metrics.
using finding_counts = std::array<std::atomic<std::uint32_t>, finding_kind_count>;

/// Limit on callers waiting for a diagnosis. Further requests fail with `proposal_queue_full`.
inline constexpr std::size_t diagnosis_callers_max = 256;

/// Spawns the actor for `node`, a weakly held `raft_actor`. An exit message stops it.
diagnosis_actor spawn_diagnosis(caf::actor_system& system, caf::weak_actor_ptr node,
                                std::shared_ptr<finding_counts> counts, std::shared_ptr<node_clock> log_clock);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'345, kommander::diagnosis_tick)
KOMMANDER_LOCAL_MESSAGE(20'346, kommander::diagnosis_recheck)
