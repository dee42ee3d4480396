/// The sequence number that separates the two kinds of client session; see replicated/session_table.hpp.
#pragma once

#include <cstdint>

namespace kommander {

/// Lowest sequence of a time-based session. Read as microseconds since 1970, it falls in 1978.
inline constexpr std::uint64_t time_based_sequence_min = std::uint64_t{1} << 48;

} // namespace kommander
