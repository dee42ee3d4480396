/// Packs consecutive proposals of one session into a `propose_batch`, so that they share their way to the leader. Pure.
///
/// The leader cannot tell the difference: each entry of a batch has its own sequence number, key and result. So each
/// proposal is retried, or given up, by itself.
#pragma once

#include <cstddef>

#include "kommander/entry.hpp"
#include "kommander/proposals.hpp"

namespace kommander::proposal_list {

/// With more proposals, their responses might not fit into the result of a batch.
inline constexpr std::size_t size_max = batch_responses_bytes_max / result_bytes_max;

/// Large payloads gain nothing from a list, and would delay the small ones.
inline constexpr std::size_t payload_bytes_max = std::size_t{16} << 10;

/// True if a batch can express the proposal.
inline bool takes(const propose& next) noexcept {
  return next.client && next.sequence != 0 && next.decide_within.count() == 0 && next.payloads.size() == 1
         && next.payloads.front().size() <= payload_bytes_max;
}

/// True if `next` can follow `last` in a list. Both must pass `takes`.
inline bool follows(const propose& next, const propose& last) noexcept {
  return next.partition == last.partition && next.client == last.client && next.sequence == last.sequence + 1
         && next.expected_term == last.expected_term && next.not_before == last.not_before && next.owner == last.owner;
}

/// Returns a batch with the settings of `first`, and room for `size` entries.
inline propose_batch begin(const propose& first, std::size_t size) {
  propose_batch result{.partition = first.partition,
                       .entries = {},
                       .client = first.client,
                       .sequence = first.sequence,
                       .expected_term = first.expected_term,
                       .not_before = first.not_before,
                       .owner = first.owner};
  result.entries.reserve(size);
  return result;
}

inline void add(propose_batch& list, const propose& next) {
  list.entries.emplace_back(next.type, next.payloads.front(), next.auto_commit, next.expected_generation, next.key);
}

} // namespace kommander::proposal_list
