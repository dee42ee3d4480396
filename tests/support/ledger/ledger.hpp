/// State machine of ledger-node. It counts and hashes the applied entries, so that nodes can be compared.
#pragma once

#include <kommander/kommander.hpp>

#include <string>
#include <vector>

namespace test_ledger {

/// Request for the digests of all partitions.
struct get_digests {};

/// Summary of one partition. Nodes that applied the same entries in the same order have equal digests.
struct digest {
  kommander::partition_id partition;
  kommander::log_index last; ///< Last applied entry.
  std::uint64_t entries = 0;
  std::uint64_t hash = 0; ///< XXH3 over index, type and payload of each entry.
};

using digests = std::vector<digest>;

/// Timer message that the ledger sends to itself after a failed write.
struct retry_writes {};

/// Serves the query "digest" for a partition, for example "last 17, entries 12, hash 9a3f". Other queries fail.
using ledger_actor = kommander::cafx::extended<kommander::state_machine, digests(get_digests), void(retry_writes)>;

/// `apply_log`: directory for one file per partition, with one line "index payload" per applied entry. Empty: no files.
/// The files are recreated on each start and never kept open. While a file cannot be written, its partition stalls, so
/// no entry is lost.
ledger_actor spawn_ledger(caf::actor_system& system, const std::string& apply_log);

} // namespace test_ledger

KOMMANDER_LOCAL_MESSAGE(1010, test_ledger::get_digests)
KOMMANDER_LOCAL_MESSAGE(1011, test_ledger::retry_writes)
KOMMANDER_LOCAL_MESSAGE(1012, test_ledger::digest)
KOMMANDER_LOCAL_MESSAGE(1013, test_ledger::digests)
