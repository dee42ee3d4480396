/// Versions of the wire and disk format. Free of CAF.
///
/// A release that adds a field, message or entry kind takes the next version and marks the additions with
/// `byte_writer::since`. Each value is written in the oldest format that can represent it. New features wait for
/// `partition_map::format` to reach their version, so older releases can read everything until all members upgrade.
#pragma once

#include <cstdint>

namespace kommander {

/// Oldest format that this release reads.
inline constexpr std::uint8_t format_min = 1;

/// Returns the newest format that this release reads and writes. A function, because tests build the next release.
std::uint8_t format_max() noexcept;

} // namespace kommander
