/// Faults of the log in memory, for tests. Free of CAF.
#pragma once

#include <cstdint>
#include <string>

#include "kommander/wal.hpp"

namespace kommander {

/// The next `successes` writes succeed. All later ones fail with `reason` until `heal`, and leave no data. May be
/// called from any thread.
void fail_writes(memory_wal_store& store, std::uint64_t successes, const std::string& reason);

/// The same for reads.
void fail_reads(memory_wal_store& store, std::uint64_t successes, const std::string& reason);

/// Gives the log a disk of `disk_bytes`, with `free_bytes` that writes do not change. Without free bytes, each change
/// fails with `status::disk_full`. May be called from any thread.
void set_space(memory_wal_store& store, std::uint64_t disk_bytes, std::uint64_t free_bytes);

/// Ends both faults.
void heal(memory_wal_store& store);

} // namespace kommander
