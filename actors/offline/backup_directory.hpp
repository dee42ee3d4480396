/// A complete backup: the state of all partitions at one point in time, computed from their files.
#pragma once

#include <exception>
#include <string>

#include "actors/replicated/replicated_state.hpp"
#include "kommander/raft.hpp"

namespace kommander {

struct backup_content {
  backup_report report; ///< The ids in its map include disk numbers.
  map_state map;
};

/// Computes each partition's replicated state at backup time and checks them for consistency: no operation is in
/// progress, and every partition in the map is present with the same keys.
failure_or<backup_content> read_backup(const std::string& directory, std::uint64_t milliseconds);

/// Like `read_backup`, but first verifies the manifest and all file digests.
failure_or<backup_content> read_sealed_backup(const std::string& directory);

/// Runs `work` on a backup and converts exceptions, such as path errors or out of memory, into failures.
template <class F>
auto catch_backup_errors(const std::string& directory, F work) -> decltype(work()) {
  try {
    return work();
  } catch (const std::exception& error) {
    return failure{status::storage_failed, "the backup in " + directory + " cannot be used: " + error.what()};
  }
}

} // namespace kommander
