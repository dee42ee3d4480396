#include "actors/durable/transaction/ballot.hpp"

#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/common/invariant.hpp"

namespace kommander::durable {

std::optional<vote> check_transaction_size(std::size_t size) {
  if (size <= transaction_bytes_max)
    return std::nullopt;
  auto reason =
    fmt::format("the messages, states and output of the transaction have at least {} bytes, but the maximum "
                "is {}; enlist fewer actors, or move their data into tables",
                size, transaction_bytes_max);
  return vote{vote_kind::rejected, {status::payload_too_large, bytes{std::move(reason)}}};
}

void ballot::enlist(durable_id participant) {
  entries_.push_back({std::move(participant)});
}

void ballot::add(const durable_id& participant, vote cast) {
  auto found = std::ranges::find(entries_, participant, &entry::participant);
  require_invariant(found != entries_.end(), "only a participant votes");
  if (found->cast)
    return;
  size_ += std::min<std::uint64_t>(cast.size, transaction_bytes_max);
  found->cast = std::move(cast);
}

/// A rejection waits for the votes before it, so that the caller gets the first one. A conflict waits for nothing.
std::optional<vote> ballot::result() const {
  auto is_complete = true;
  for (const auto& [participant, cast] : entries_) {
    if (!cast)
      is_complete = false;
    else if (cast->kind == vote_kind::rejected ? is_complete : cast->kind != vote_kind::prepared)
      return cast;
  }
  if (auto oversized = check_transaction_size(size_))
    return oversized;
  return is_complete ? std::optional{vote{vote_kind::prepared}} : std::nullopt;
}

std::vector<durable_id> ballot::possibly_locked() const {
  std::vector<durable_id> found;
  for (const auto& [participant, cast] : entries_)
    if (!cast || cast->kind == vote_kind::prepared || cast->kind == vote_kind::unavailable)
      found.push_back(participant);
  return found;
}

std::vector<prepared_intent> ballot::intents() const {
  std::vector<prepared_intent> found;
  for (const auto& [participant, cast] : entries_)
    if (cast.value().intent != 0)
      found.push_back({participant, cast->intent});
  return found;
}

std::vector<bytes> ballot::responses() const {
  std::vector<bytes> found;
  for (const auto& each : entries_)
    found.push_back(each.cast.value().response.payload);
  return found;
}

std::vector<claim_change> ballot::claims() const {
  std::vector<claim_change> found;
  for (const auto& each : entries_)
    std::ranges::copy(each.cast.value().claims, std::back_inserter(found));
  return found;
}

} // namespace kommander::durable
