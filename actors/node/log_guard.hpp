/// Startup protection against a log that has lost its tail, has moved, or is a copy.
///
/// Such a log may lack promises that the node made in any partition. Every replica is therefore flagged in its hard
/// state before the log discards the evidence. actors/raft/vote_restrictions.hpp describes how they rejoin.
#pragma once

#include <map>
#include <string>

#include "actors/node/hosted_record.hpp"
#include "kommander/status.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// Metadata key for where the node last started.
inline constexpr const char* start_location_key = "place";

/// Metadata key that has a value if `trust_moved_log` was set at the last start. A copy of the log inherits it, so a
/// forgotten setting trusts no later copy.
inline constexpr const char* trust_used_key = "trust_used";

struct start_location {
  std::string address; ///< The node's configured address.
  log_fingerprint files;

  friend bool operator==(const start_location&, const start_location&) = default;
};

/// True if the files may be a copy, or a process may still be running at the old location. False for a plain restart or
/// reboot, and for the same files under a new address on the same host.
bool has_moved(const start_location& before, const start_location& now);

struct log_guard_options {
  raft_id self;
  std::string address;      ///< The node's configured address.
  bool trusts_move = false; ///< The setting `trust_moved_log`.
};

/// Flags the replicas in `recovered` and in the log. Fails, with a remedy, if other members cannot repair a loss.
failure_or<done> guard_replicas(wal& log, const log_guard_options& start, const hosted_record& hosted,
                                std::map<partition_id, recovered_partition>& recovered);

} // namespace kommander
