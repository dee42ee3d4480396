/// Writes to the log, which blocks. The writes of many partitions that arrive during one sync go into the next one
/// (group commit). The number of syncs therefore depends on the speed of the disk, not on the number of writes.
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
#include "kommander/config.hpp"
#include "kommander/detail/caf_compat.hpp"
#include "kommander/types.hpp"
#include "kommander/wal.hpp"

namespace kommander {

class disk_gauge;

// -- messages -----------------------------------------------------------------------------------------------------

/// The answer to the writes of one partition in one group write.
struct wal_written {
  partition_id partition;
  /// Success: all writes up to this one are durable. Failure: this write and all later ones are not.
  write_sequence sequence;
  /// Reason of the failure; empty: success. After a failure, the writer refuses all writes of the partition.
  std::string failure;
};

/// Receiver of the answer. The handle of a partition converts to it.
using wal_write_client = cafx::typed<void(wal_written)>;

/// Makes `work` durable. All writes of a partition go to one writer, in ascending sequence. Send the message as an
/// rvalue, so that the entries are moved. The writer has no limit for waiting writes: the sender must limit its own.
struct wal_write {
  partition_write work;
  write_sequence sequence;
  wal_write_client client;
};

/// Has the same effect as its writes in this order, but wakes the writer only once.
struct wal_writes {
  std::vector<wal_write> writes;
};

/// The answer to a `wal_compact`.
struct wal_compacted {
  partition_id partition;
  std::string failure; ///< Empty: success.
};

using wal_compact_client = cafx::typed<void(wal_compacted)>;

/// Writes `kept`, if present. Then removes the entries up to `boundary`, unless its index is 0. Earlier writes of the
/// partition come first. A partition sends the next `wal_compact` after the answer.
struct wal_compact {
  partition_id partition;
  std::optional<state_snapshot> kept;
  log_index commit; ///< Commit index, written together with `kept`.
  log_position boundary;
  wal_compact_client client;
};

/// The answer to a `wal_drop`.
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

/// The answer to a `wal_set_metadata`.
struct wal_metadata_set {
  std::string key;
  std::string failure; ///< Empty: the value is durable.
};

using wal_metadata_client = cafx::typed<void(wal_metadata_set)>;

/// Stores a value of the node itself. All values of a key go to the same writer.
struct wal_set_metadata {
  std::string key;
  std::string value;
  wal_metadata_client client;
};

/// The writer's message to itself: it writes the waiting group.
struct wal_flush {
  bool repeats = false; ///< True if it also repeats the operation that has found no space.
};

using wal_writer = cafx::typed<void(wal_write), void(wal_writes), void(wal_compact), void(wal_drop),
                               void(wal_set_metadata), void(wal_flush)>;

// -- set-up -------------------------------------------------------------------------------------------------------

/// Counters of all writers of a node, for `node_status` and the metrics.
struct wal_writer_counters {
  std::atomic<std::uint64_t> group_writes{0};  ///< Successful writes to the log, each with one sync.
  std::atomic<std::uint64_t> writes{0};        ///< Writes of partitions in them.
  std::atomic<std::uint64_t> entries{0};       ///< Entries in them.
  std::atomic<std::uint64_t> failed_groups{0}; ///< Failed writes to the log.
  time_histogram times;                        ///< Durations of the writes.
  recent_durations recent;                     ///< Durations of the last writes.
};

struct wal_writer_options : wal_settings {
  /// Maximum weight of the entries in one group write. A larger single write goes alone.
  std::size_t group_bytes_max = std::size_t{8} << 20;
  /// May be null.
  std::shared_ptr<wal_writer_counters> counters = {};
  /// Learns the size of each write. May be null.
  std::shared_ptr<disk_gauge> gauge = {};
};

/// Starts a writer. It ends with an exit message, and then neither writes nor answers the waiting writes.
///
/// If a group write fails, all its partitions fail. There is one exception: if the log refuses the data before it
/// writes anything (`status::invalid_argument`), the writer tries each partition alone.
///
/// `status::disk_full` is no failure. The writer repeats that operation after a pause, and all later ones wait in order.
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
