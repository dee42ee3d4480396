/// Coalesces the writes of one scheduler round into a single message to the writer.
///
/// A writer has its own thread, so it would wake on the round's first write and sync only a few partitions at a time.
/// Like a link, the collector is scheduled after the partitions that were runnable before it, so it needs no timer.
///
/// It exists only for speed: without it, 64 busy partitions commit 17 % less.
#pragma once

#include "actors/wal_scheduler/wal_writer_actor.hpp"

namespace kommander {

/// Spawns a proxy for `writer`. All messages, including an exit message, reach the writer in order. The collector
/// terminates after the writer, with the same reason.
wal_writer spawn_wal_collector(caf::actor_system& system, wal_writer writer);

} // namespace kommander
