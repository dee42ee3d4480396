// A bucket's part in a transaction: it changes the claims to the values of unique keys (docs/internals/durable-indexes.md#unique-keys).
#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/common/byte_order.hpp"
#include "actors/durable/handler/actor_batch.hpp"
#include "actors/durable/wire_status.hpp"

namespace kommander::durable {

namespace {

std::string duplicate_row_of(const std::string& claim) {
  return static_cast<char>(row_kind::duplicate) + claim.substr(1);
}

} // namespace

vote actor_batch::change_claims(const prepare_request& request) {
  auto decline = [this](vote_kind kind, status code, std::string reason) {
    rows_.take_changes();
    return vote{kind, {code, bytes{std::move(reason)}}};
  };
  auto changes = request.claims;
  std::ranges::stable_partition(changes, &claim_change::is_release); // a transaction may hand a value to another actor
  for (const auto& [name, is_release] : changes) {
    auto parts = parse_name(name);
    if (!parts || parts->kind != row_kind::claim || parts->actor != rows_.actor())
      return decline(vote_kind::rejected, status::invalid_argument, "the claim does not belong to this bucket");
    auto id = read_big_endian(std::string_view{parts->suffix}.substr(0, sizeof(std::uint64_t)));
    if (job_.indexes->version < id) // the claim would be removed as garbage
      return decline(
        vote_kind::conflict, status::proposal_queue_full,
        with_cause(status::index_not_ready,
                   "a new unique key is not in force in all partitions yet: retry later, and check the findings"));
    const auto* key = job_.indexes->find(id);
    if (key == nullptr) // it has been dropped
      continue;
    if (is_release)
      remove_claim(name);
    else if (!add_claim(name, request.origin == transaction_origin::backfill))
      return decline(vote_kind::rejected, status::rejected,
                     fmt::format("{}: another {} already has this value of the unique key {}", key->full_name(),
                                 key->type, key->name));
  }
  outcome_.is_removal = changes.back().is_release; // `destroy` must pass on a full disk
  return {.kind = vote_kind::prepared, .size = rows_.size()};
}

bool actor_batch::add_claim(const std::string& name, bool allows_duplicate) {
  auto earlier = find_claims(name);
  if (!earlier.empty() && rows_.get(name))
    return true;
  if (!earlier.empty() && !allows_duplicate)
    return false;
  auto put = [this](std::string row) { rows_.change({.name = std::move(row), .value = bytes{}, .listed = true}); };
  put(name);
  if (!earlier.empty())
    put(duplicate_row_of(name));
  if (earlier.size() == 1)
    put(duplicate_row_of(earlier.front()));
  return true;
}

/// An actor that the backfill has not reached releases values that it has never claimed.
void actor_batch::remove_claim(const std::string& name) {
  if (!rows_.get(name))
    return;
  rows_.erase(name);
  auto remaining = find_claims(name);
  if (!remaining.empty())
    rows_.erase(duplicate_row_of(name));
  if (remaining.size() == 1)
    rows_.erase(duplicate_row_of(remaining.front()));
}

std::vector<std::string> actor_batch::find_claims(const std::string& name) const {
  auto values = name.substr(0, name.size() - actor_at(name).size() - 1);
  std::vector<std::string> found;
  rows_.scan(values, end_of_prefix(values), [&](const std::string& claim, const bytes&) {
    found.push_back(claim);
    return found.size() < 2;
  });
  return found;
}

} // namespace kommander::durable
