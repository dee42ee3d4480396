/// Keys of clients in elastic clusters: a few at sample places of the key space, and two in each partition without a
/// place. Also the encoding of their requests in entries.
#pragma once

#include <cstdint>
#include <optional>

#include "kommander/entry.hpp"
#include "kommander/proposals.hpp"
#include "tests/support/linearizability/history.hpp"

namespace kommander::sim {

/// Place in the key space. Numbers above it are keys of partitions without a place.
using key_id = std::uint32_t;

inline constexpr std::uint32_t place_count = 16;
inline constexpr std::uint32_t cell_size = key_hash_max / place_count + 1;
inline constexpr key_id unrouted_begin = 0x80000000;

/// Returns the key in part `i` of the key space. Some keys are at an edge of their part.
constexpr key_id routed_key(std::uint32_t i) noexcept {
  constexpr std::uint32_t offsets[] = {0, cell_size - 1, 1, cell_size / 2};
  return i * cell_size + offsets[i % 4];
}

/// Returns one of the two initial keys of a partition without a place.
constexpr key_id unrouted_key(partition_id partition, std::uint32_t i) noexcept {
  return unrouted_begin + static_cast<key_id>(partition.value()) * 2 + i;
}

constexpr bool is_routed(key_id key) noexcept {
  return key < unrouted_begin;
}

/// Returns the key hash that a proposal names.
constexpr std::uint32_t place_of(key_id key) noexcept {
  return is_routed(key) ? key : any_key;
}

/// Request of an entry for a key. An operation may be proposed many times, and its number is the written value.
struct key_request {
  std::uint64_t operation = 0;
  std::uint64_t expected = 0;            ///< Expected value of a compare-and-set.
  std::uint64_t expected_generation = 0; ///< Generation in the proposal.
  key_id key = 0;
  linearizability::action what = linearizability::action::read;
  std::uint64_t expected_term = 0; ///< Term in the proposal.
};

/// Returns the result of a request that has found this value. Plain writes have an empty one.
payload_result result_of(const key_request& x, linearizability::register_value found);

bytes encode(const key_request& x);

/// Unset: `x` has no request for a key.
std::optional<key_request> decode_key_request(const entry& x);

} // namespace kommander::sim
