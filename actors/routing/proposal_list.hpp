/// Packs consecutive proposals of one session into a `propose_batch`, so that they share their way to the leader. Pure.
///
/// The leader cannot tell the difference: each entry of a batch has its own sequence number, key and result. So each
/// proposal is retried, or given up, by itself.
#pragma once

#include <algorithm>
#include <cstddef>
#include <ranges>
#include <span>
#include <vector>

#include "kommander/entry.hpp"
#include "kommander/proposals.hpp"

namespace kommander::proposal_list {

/// With more proposals, their responses might not fit into the result of a batch.
inline constexpr std::size_t size_max = batch_responses_bytes_max / result_bytes_max;

/// Large payloads gain nothing from a list, and would delay the small ones.
inline constexpr std::size_t payload_bytes_max = std::size_t{16} << 10;

/// So many proposals are sent at once, because a flood would otherwise keep the sender's flush message from its turn.
inline constexpr std::size_t unsent_max = 256;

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

/// Sorts the waiting attempts by partition, and calls `send` with each list, which may have one member. `extends` is given a
/// list and tells whether its last member may join the others.
template <class Member>
void for_each(std::vector<Member>& waiting, auto extends, auto send) {
  auto partition_of = [](const Member& each) { return each.attempt.partition; };
  if (!std::ranges::is_sorted(waiting, {}, partition_of))
    std::ranges::stable_sort(waiting, {}, partition_of);
  for (std::span rest{waiting}; !rest.empty();) {
    std::size_t size = 1;
    while (size < std::min(rest.size(), size_max) && extends(rest.first(size + 1)))
      ++size;
    send(rest.first(size));
    rest = rest.subspan(size);
  }
  waiting.clear();
}

/// Returns the batch for a list of proposals, each of which `follows` the previous one.
propose_batch pack(std::ranges::sized_range auto&& proposals) {
  const propose& first = *std::ranges::begin(proposals);
  propose_batch result{.partition = first.partition,
                       .entries = {},
                       .client = first.client,
                       .sequence = first.sequence,
                       .expected_term = first.expected_term,
                       .not_before = first.not_before,
                       .owner = first.owner};
  result.entries.reserve(std::ranges::size(proposals));
  for (const propose& next : proposals)
    result.entries.emplace_back(next.type, next.payloads.front(), next.auto_commit, next.expected_generation, next.key);
  return result;
}

} // namespace kommander::proposal_list
