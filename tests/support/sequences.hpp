/// Sequence numbers for tests that manage their own sessions.
#pragma once

#include "actors/common/time_based_sequence.hpp"

namespace kommander::test {

/// Returns the sequence number of a session's request 1, 2, …. It is valid until the partition evicts a session.
constexpr std::uint64_t sequence_of(std::uint64_t request) noexcept {
  return time_based_sequence_min + request;
}

} // namespace kommander::test
