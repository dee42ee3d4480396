/// Versions of the wire and disk format. Free of CAF.
///
/// A release that adds a field, message or entry kind takes the next version and marks the additions with
/// `byte_writer::since`. Each value is written in the oldest format that can represent it. New features wait for
/// `partition_map::format` to reach their version, so older releases can read everything until all members upgrade.
#pragma once

#include <cstdint>

namespace kommander {

/// Oldest format that this release reads. It also writes it, for every value that needs no newer one.
inline constexpr std::uint8_t format_min = 1;

/// Newest format of the previous minor release. A node that cannot read it is too old to connect.
inline constexpr std::uint8_t peer_format_min = 3;

/// Returns the newest format that this release reads and writes. A function, because tests build the next release.
std::uint8_t format_max() noexcept;

} // namespace kommander
