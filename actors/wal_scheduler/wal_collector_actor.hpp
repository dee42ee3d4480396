/// Passes the writes of one round to a writer in one message.
///
/// A writer has its own thread, so it would wake at the first write of a round and sync a few partitions at a time. The
/// collector runs like a link, after the partitions that were ready before it. It needs no timer.
///
/// It exists only for speed: without it, 64 busy partitions commit 17 % less (tests/bench/mechanisms.md).
#pragma once

#include "actors/wal_scheduler/wal_writer_actor.hpp"

namespace kommander {

/// Starts an actor that takes the place of `writer`. All messages reach the writer in their order, also an exit message.
/// The collector ends after the writer, with the same reason.
wal_writer spawn_wal_collector(caf::actor_system& system, wal_writer writer);

} // namespace kommander
