/// Performs blocking log reads: entries for lagging peers, entries to apply, and partition recovery.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "kommander/config.hpp"
#include "kommander/detail/caf_compat.hpp"
#include "kommander/entry.hpp"
#include "kommander/types.hpp"
#include "kommander/wal.hpp"

namespace kommander {

class disk_gauge;
class disk_state;

// -- messages -----------------------------------------------------------------------------------------------------

/// The response to a `wal_read`.
struct wal_read_done {
  partition_id partition;
  raft_id peer;               ///< Echoed from the request.
  log_index first;            ///< Echoed from the request.
  std::vector<entry> entries; ///< From `first` on, without holes; empty if the read failed.
  std::string failure;        ///< The missing or damaged record; empty: success.
};

using wal_read_client = cafx::typed<void(wal_read_done)>;

/// Reads entries `first` … `last`, stopping at a weight of `bytes_max` but returning at least one. All of them must be
/// durable. The sender must limit its concurrent reads.
struct wal_read {
  partition_id partition;
  raft_id peer; ///< The peer that needs the entries; 0: they are applied locally.
  log_index first;
  log_index last;
  std::size_t bytes_max = 0;
  wal_read_client client;
};

/// The response to a `wal_recover`.
struct wal_recovered {
  partition_id partition;
  recovered_partition content;
  std::string failure; ///< Empty: success, although `content.damaged_at` may report damage.
};

using wal_recover_client = cafx::typed<void(wal_recovered)>;

/// Reads and verifies a partition's whole log. Must not run concurrently with a write to that partition.
struct wal_recover {
  partition_id partition;
  wal_recover_client client;
};

/// Measures the disks. The result goes to the `disk_state` of the gauge.
struct wal_measure {
  std::shared_ptr<disk_gauge> gauge;
};

/// Self-message: retry the reads that found the log closed after a full disk.
struct wal_read_retry {};

using wal_reader = cafx::typed<void(wal_read), void(wal_recover), void(wal_measure), void(wal_read_retry)>;

// -- set-up -------------------------------------------------------------------------------------------------------

/// Spawns a reader. It serves requests in order until it receives an exit message, and registers its calls with `disk`.
wal_reader spawn_wal_reader(caf::actor_system& system, std::shared_ptr<wal> log, std::shared_ptr<disk_state> disk,
                            wal_settings options = {});

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'450, kommander::wal_read_done)
KOMMANDER_LOCAL_MESSAGE(20'451, kommander::wal_read)
KOMMANDER_LOCAL_MESSAGE(20'452, kommander::wal_recovered)
KOMMANDER_LOCAL_MESSAGE(20'453, kommander::wal_recover)
KOMMANDER_LOCAL_MESSAGE(20'454, kommander::wal_measure)
KOMMANDER_LOCAL_MESSAGE(20'455, kommander::wal_read_retry)
