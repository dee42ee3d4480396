/// Fault injection for the in-memory log. Free of CAF.
#pragma once

#include <cstdint>
#include <string>

#include "kommander/wal.hpp"

namespace kommander {

/// Lets the next `successes` writes succeed, then fails all writes with `reason` until `heal`. Failed writes leave no
/// data. Thread-safe.
void fail_writes(memory_wal_store& store, std::uint64_t successes, const std::string& reason);

/// Lets the next `successes` reads succeed, then fails all reads with `reason` until `heal`. Thread-safe.
void fail_reads(memory_wal_store& store, std::uint64_t successes, const std::string& reason);

/// Simulates a disk of `disk_bytes` with a constant `free_bytes`. With no free space, every change fails with
/// `status::disk_full`. Thread-safe.
void set_space(memory_wal_store& store, std::uint64_t disk_bytes, std::uint64_t free_bytes);

/// Clears the injected read and write failures.
void heal(memory_wal_store& store);

} // namespace kommander
