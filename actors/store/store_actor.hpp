/// The store's actors: its state machine and the per-partition deadline worker.
#pragma once

#include "actors/caf/erasure_messages.hpp"
#include "actors/store/deadline_scanner.hpp"

namespace kommander::row_storage {

/// Work that the store starts by itself.
enum class maintenance_task : std::uint8_t { sync, scrub, replace_database, remove_failed_files, sweep };

/// Timer message.
struct wakeup {
  time_span at = {};                              ///< Identifies the timer.
  maintenance_task kind = maintenance_task::sync; ///< Only for the state machine.
  partition_id partition = {};                    ///< Only for a sweep.
};

using store_actor =
  cafx::extended<divisible_state_machine, due_work(find_due), erasure_readiness(prepare_erasure), void(wakeup)>;

/// Maximum number of threads for partition work. One more runs the syncs.
inline constexpr std::size_t threads_max = 16;

/// A query fails if its partition already has this many messages queued.
inline constexpr std::size_t waiting_messages_max = 16'384;

/// Returns the query payload that requests a partition's steady time. The store recognizes it by address, so no
/// application query can be mistaken for it.
const bytes& steady_time_query();

any_actor spawn_deadline_worker(caf::actor_system& system, const worker_context& worker, store_actor store,
                                bool has_dates);

} // namespace kommander::row_storage

KOMMANDER_LOCAL_MESSAGE(20'800, kommander::row_storage::wakeup)
KOMMANDER_LOCAL_MESSAGE(20'801, kommander::row_storage::find_due)
KOMMANDER_LOCAL_MESSAGE(20'802, kommander::row_storage::due_work)
