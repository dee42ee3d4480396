/// Free disk space and out-of-space errors. Free of CAF.
#pragma once

#include <cstdint>
#include <string>

#include "kommander/wal.hpp"

namespace kommander {

/// Measures the file system that holds `directory`; may block. The size excludes blocks reserved for root, and is 0 if
/// unknown. The available space equals the free space.
wal_space measure_disk(const std::string& directory);

/// True if space is so low that a log should reclaim unused space immediately, even though that delays its writes.
bool is_low_on_space(const wal_space& space) noexcept;

/// Returns the minimum reclaimable space that justifies such a delay.
std::uint64_t reclaim_threshold(const wal_space& space) noexcept;

/// True if the error was caused by a full disk or quota. Databases pass on the system error only as a string.
bool is_out_of_space(const failure& error);

} // namespace kommander
