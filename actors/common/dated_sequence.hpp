/// The number that separates the two kinds of client sessions; see replicated/session_table.hpp.
#pragma once

#include <cstdint>

namespace kommander {

/// Lowest sequence of a dated session. As microseconds since 1970, it is in 1978.
inline constexpr std::uint64_t dated_sequence_min = std::uint64_t{1} << 48;

} // namespace kommander
