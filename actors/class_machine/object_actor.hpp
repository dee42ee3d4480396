/// The actor for one partition of a `class_machine`.
#pragma once

#include <memory>

#include "actors/caf/blocking_pool.hpp"
#include "actors/class_machine/saved_object.hpp"

namespace kommander::snapshots {

using object_actor = cafx::extended<full_state_machine, snapshot_saved(save_snapshot)>;

/// The actor applies entries and serves queries itself, and leaves all blocking work to `pool`. While a job there uses the
/// object, later messages wait in their order.
object_actor spawn_object_actor(caf::actor_system& system, std::shared_ptr<saved_object> object, partition_id partition,
                                std::shared_ptr<blocking_pool> pool);

} // namespace kommander::snapshots
