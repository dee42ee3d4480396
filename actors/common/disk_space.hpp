/// Free space of file systems, and errors for the lack of it. Free of CAF.
#pragma once

#include <cstdint>
#include <string>

#include "kommander/wal.hpp"

namespace kommander {

/// Measures the file system of `directory`, and may block. The size counts no blocks that are reserved for root, and
/// the room equals the free space. Size 0: unknown.
wal_space measure_disk(const std::string& directory);

/// True if so little is free that a log returns its unused space at once, although this delays its writes.
bool is_tight(const wal_space& space) noexcept;

/// Returns the least unused space that is worth such a delay.
std::uint64_t worthwhile_bytes(const wal_space& space) noexcept;

/// True if the cause of an error is a full disk or quota. Databases pass the system's error on only as a text.
bool is_lack_of_space(const failure& why);

} // namespace kommander
