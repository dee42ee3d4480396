/// State machine of `--machine ledger`. It counts and hashes the applied entries, so that nodes can be compared.
#pragma once

#include <kommander/kommander.hpp>

#include <string>
#include <vector>

namespace server {

/// Request for the digests of all partitions.
struct get_digests {};

/// Content of one partition. Nodes that have applied the same entries in the same order have equal digests.
struct digest {
  kommander::partition_id partition;
  kommander::log_index last; ///< Last applied entry.
  std::uint64_t entries = 0;
  std::uint64_t hash = 0; ///< XXH3 over index, type and payload of each entry.
};

using digests = std::vector<digest>;

/// Message of the ledger to itself: retry the failed writes.
struct write_again {};

/// Answers the question "digest" about a partition, for example "last 17, entries 12, hash 9a3f". Otherwise an error.
using ledger_actor = kommander::cafx::extended<kommander::state_machine, digests(get_digests), void(write_again)>;

/// `apply_log`: folder with a file per partition, which has a line "index payload" per applied entry. Each start
/// creates new files. Empty: no files. No file stays open. While a file cannot be written, its partition waits, and no
/// entry is lost.
ledger_actor spawn_ledger(caf::actor_system& system, const std::string& apply_log);

} // namespace server

KOMMANDER_LOCAL_MESSAGE(1010, server::get_digests)
KOMMANDER_LOCAL_MESSAGE(1011, server::write_again)
KOMMANDER_LOCAL_MESSAGE(1012, server::digest)
KOMMANDER_LOCAL_MESSAGE(1013, server::digests)
