/// The actors of a store: its state machine, and the worker for the deadlines of one partition.
#pragma once

#include "actors/store/deadline_watch.hpp"

namespace kommander::row_storage {

/// Work of the store that belongs to no partition.
enum class chore : std::uint8_t { sync, scrub, replace_database, remove_failed_files };

/// Ends a pause of its receiver.
struct alarm {
  time_span at = {};        ///< Names the pause.
  chore what = chore::sync; ///< Only for the state machine.
};

using store_actor = cafx::extended<divisible_state_machine, due_work(find_due), void(alarm)>;

/// Maximum number of threads for the work of partitions. One more does the syncs.
inline constexpr std::size_t threads_max = 16;

/// Maximum number of messages of one partition behind which a query still waits.
inline constexpr std::size_t waiting_messages_max = 16'384;

/// Returns the payload of the query for a partition's steady time. The store knows it by its address, so no query of an
/// application can be mistaken for it.
const bytes& steady_time_question();

any_actor spawn_deadline_worker(caf::actor_system& system, const worker_context& here, store_actor store,
                                bool has_dates);

} // namespace kommander::row_storage

KOMMANDER_LOCAL_MESSAGE(20'800, kommander::row_storage::alarm)
KOMMANDER_LOCAL_MESSAGE(20'801, kommander::row_storage::find_due)
KOMMANDER_LOCAL_MESSAGE(20'802, kommander::row_storage::due_work)
