/// Performs blocking log writes. All writes that arrive during one sync, from any partition, go into the next (group
/// commit). The sync rate therefore depends on disk speed, not on the number of writes.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/common/node_counters.hpp"
#include "actors/wal_scheduler/link_batches.hpp"
#include "kommander/config.hpp"
#include "kommander/detail/caf_compat.hpp"
#include "kommander/types.hpp"
#include "kommander/wal.hpp"

namespace kommander {

class disk_gauge;

// -- messages -----------------------------------------------------------------------------------------------------

/// Completes one partition's writes in a group commit.
struct wal_written {
  partition_id partition;
  /// Success: all writes up to this one are durable. Failure: this write and all later ones are not.
  write_sequence sequence;
  /// Empty: success. After a failure, the writer rejects all further writes for the partition.
  std::string failure;
};

/// Receives the response. A partition handle converts to it.
using wal_write_client = cafx::typed<void(wal_written)>;

/// Makes `work` durable. All of a partition's writes go to one writer, in ascending sequence. Send the message as an
/// rvalue, so that the entries are moved. The writer's queue is unbounded: each sender must limit its own writes.
struct wal_write {
  partition_write work;
  write_sequence sequence;
  wal_write_client client;
  /// The writer sends it right after the sync, and never after a failure. A later one of the partition may replace it.
  std::optional<routed_message> acknowledgement = {};
};

/// Equivalent to sending the writes in order, but wakes the writer only once.
struct wal_writes {
  std::vector<wal_write> writes;
};

/// The response to a `wal_compact`.
struct wal_compacted {
  partition_id partition;
  std::string failure; ///< Empty: success.
};

using wal_compact_client = cafx::typed<void(wal_compacted)>;

/// Writes the state record, if present, then removes the entries up to `boundary` unless its index is 0. Runs after the
/// partition's earlier writes. A partition has at most one `wal_compact` outstanding.
struct wal_compact {
  partition_id partition;
  std::optional<state_snapshot> kept;
  log_index commit; ///< Commit index, written together with the state record.
  log_position boundary;
  wal_compact_client client;
};

/// The response to a `wal_drop`.
struct wal_dropped {
  partition_id partition;
  std::string failure; ///< Empty: success.
};

using wal_drop_client = cafx::typed<void(wal_dropped)>;

/// Removes the partition from the log, after its earlier writes. No write may follow.
struct wal_drop {
  partition_id partition;
  wal_drop_client client;
};

/// The response to a `wal_set_metadata`.
struct wal_metadata_set {
  std::string key;
  std::string failure; ///< Empty: the value is durable.
};

using wal_metadata_client = cafx::typed<void(wal_metadata_set)>;

/// Stores node-level metadata. All writes to a key go to the same writer.
struct wal_set_metadata {
  std::string key;
  std::string value;
  wal_metadata_client client;
};

/// Self-message: write the queued group.
struct wal_flush {
  bool is_retry = false; ///< True if it also retries the operation that ran out of space.
};

using wal_writer = cafx::typed<void(wal_write), void(wal_writes), void(wal_compact), void(wal_drop),
                               void(wal_set_metadata), void(wal_flush)>;

// -- set-up -------------------------------------------------------------------------------------------------------

/// Shared by all writers on a node, for `node_status` and the metrics.
struct wal_writer_counters {
  std::atomic<std::uint64_t> group_writes{0};  ///< Successful group commits, each with one sync.
  std::atomic<std::uint64_t> writes{0};        ///< Partition writes in those groups.
  std::atomic<std::uint64_t> entries{0};       ///< Entries in those groups.
  std::atomic<std::uint64_t> failed_groups{0}; ///< Failed group commits.
  time_histogram times;                        ///< Write latencies.
  recent_durations recent;                     ///< Latencies of the most recent writes.
};

struct wal_writer_options : wal_settings {
  /// Maximum weight of the entries in one group write. A larger single write goes alone.
  std::size_t group_bytes_max = std::size_t{8} << 20;
  /// May be null.
  std::shared_ptr<wal_writer_counters> counters = {};
  /// Is notified of each write's size. May be null.
  std::shared_ptr<disk_gauge> gauge = {};
};

/// Spawns a writer. An exit message stops it; queued writes are then dropped without a response.
///
/// If a group write fails, all its partitions fail. There is one exception: if the log rejects the data before it
/// writes anything (`status::invalid_argument`), the writer tries each partition alone.
///
/// `status::disk_full` is not a failure: the writer retries after a delay, and later operations queue behind it.
wal_writer spawn_wal_writer(caf::actor_system& system, std::shared_ptr<wal> log, wal_writer_options options = {});

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'460, kommander::wal_written)
KOMMANDER_LOCAL_MESSAGE(20'461, kommander::wal_write)
KOMMANDER_LOCAL_MESSAGE(20'462, kommander::wal_flush)
KOMMANDER_LOCAL_MESSAGE(20'463, kommander::wal_dropped)
KOMMANDER_LOCAL_MESSAGE(20'464, kommander::wal_drop)
KOMMANDER_LOCAL_MESSAGE(20'465, kommander::wal_metadata_set)
KOMMANDER_LOCAL_MESSAGE(20'466, kommander::wal_set_metadata)
KOMMANDER_LOCAL_MESSAGE(20'467, kommander::wal_compact)
KOMMANDER_LOCAL_MESSAGE(20'468, kommander::wal_compacted)
KOMMANDER_LOCAL_MESSAGE(20'469, kommander::wal_writes)
