#include "actors/durable/index/index_query.hpp"

#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/durable/storage/actor_rows.hpp"
#include "actors/durable/wire_status.hpp"
#include "kommander/detail/page_merger.hpp"

namespace kommander::durable {

namespace {

row_kind row_kind_of(index_source source) {
  switch (source) {
    case index_source::claims: return row_kind::claim;
    case index_source::duplicates: return row_kind::duplicate;
    default: return row_kind::index_entry;
  }
}

/// It passes by itself after a node's start, so it travels as a status that the inspector retries.
failure index_not_ready(std::string_view reason) {
  return {status::no_worker, with_cause(status::index_not_ready, reason)};
}

failure_or<std::string> prefix_if_ready(const index_query& request, const index_state& state, millis salvage_time) {
  auto name = (request.type + '.' + request.index).substr(0, durable_name_bytes_max);
  const auto* index = state.catalog.find(request.type, request.index);
  if (index == nullptr)
    return index_not_ready(
      fmt::format("the cluster has no index {}: start a node whose release declares it, check that "
                  "no other release retires it, and check the findings",
                  name));
  auto lacks_claims =
    request.source != index_source::entries && index->is_unique && !has_all_claims(*index, state, salvage_time);
  if (state.backfills.contains(index->id) || lacks_claims || (request.id != 0 && request.id != index->id))
    return index_not_ready(fmt::format(
      "the index {} is still being built: retry later. To see its progress: kommanderctl actor indexes", name));
  if (index->digest != request.digest)
    return failure{
      status::schema_conflict,
      fmt::format("the cluster's index {} differs from the caller's: use the same declaration as the nodes", name)};
  return prefix_of(*index, row_kind_of(request.source));
}

/// Returns when the newest intent that the query must wait for was prepared, or 0. Only those with index rows are listed.
std::uint64_t newest_awaited_intent(const index_query& request, hash_range keys, const partition_rows& rows) {
  std::uint64_t newest = 0;
  auto collect = [&](const row& each) {
    if (auto prepared_at = decode_row<intent_row>(each.name, each.value).prepared_at;
        prepared_at <= request.intents_until)
      newest = std::max(newest, prepared_at);
    return true;
  };
  std::string type = request.source == index_source::entries ? request.type : claim_bucket_type;
  name_range names{.prefix = static_cast<char>(row_kind::intent) + type + '\0'};
  if (keys.first == keys.last) { // a lookup must not scan the intents of all buckets
    rows.of(request_key::of_hash(keys.first)).scan(names, collect);
    return newest;
  }
  while (auto rest = rows.list(names, keys, collect))
    names.first = *std::move(rest);
  return newest;
}

} // namespace

bool has_all_claims(const index_definition& key, const index_state& state, millis salvage_time) {
  return state.complete_keys.contains(key.id) && !key.needs_rebuild(salvage_time);
}

failure_or<index_response> serve_index_query(const index_query& request, hash_range served, const partition_rows& rows,
                                             millis salvage_time) {
  const hash_range keys{request.first_hash, std::min(request.last_hash, served.last)};
  auto prefix = prefix_if_ready(request, read_index_state(rows, served, keys), salvage_time);
  if (!prefix)
    return prefix.error();
  if (auto awaited = request.intents_until != 0 ? newest_awaited_intent(request, keys, rows) : 0)
    return index_response{.last_hash = keys.last, .intents_until = awaited};
  const caller reader{.name = {}, .address = {}, .actors = request.actors};
  const auto limit =
    request.only_counts ? counted_entries_max : std::clamp<std::size_t>(request.limit, 1, inspection_page_max);
  index_response found{keys.last};
  std::size_t hidden = 0;
  auto collect = [&](const row& each) {
    auto position = std::string_view{each.name}.substr(prefix->size());
    if (!request.actors.empty() && !reader.may_use_actor(request.type, actor_at(position)))
      return ++hidden <= hidden_entries_max;
    found.has_more = found.count == limit;
    if (found.has_more)
      return false;
    if (request.only_counts)
      found.positions.clear();
    found.positions.emplace_back(position);
    ++found.count;
    return true;
  };
  name_range names{*prefix, *prefix + request.first, request.end.empty() ? "" : *prefix + request.end, request.reverse};
  while (auto rest = rows.list(names, keys, collect))
    (request.reverse ? names.end : names.first) = *std::move(rest);
  if (hidden > hidden_entries_max)
    return invalid_argument(fmt::format("the query skipped more than {} entries of actors that the credential may not "
                                        "use: narrow its condition, for example by a leading field with the tenant",
                                        hidden_entries_max));
  return found;
}

index_merger::index_merger(index_query request, const partition_map& map) {
  if (request.source == index_source::claims) {
    waiting_.push_back(std::move(request));
    return;
  }
  for (auto keys : detail::partition_ranges(map)) {
    request.first_hash = keys.first;
    request.last_hash = keys.last;
    waiting_.push_back(request);
  }
}

std::optional<index_query> index_merger::next_query() {
  if (waiting_.empty())
    return std::nullopt;
  auto next = std::move(waiting_.front());
  waiting_.pop_front();
  return next;
}

void index_merger::merge(const index_query& sent, index_response found) {
  if (found.last_hash < sent.last_hash)
    waiting_.emplace_back(sent).first_hash = found.last_hash + 1;
  if (found.intents_until != 0) {
    auto& again = waiting_.emplace_back(sent);
    again.last_hash = found.last_hash;
    again.intents_until = found.intents_until;
    return;
  }
  if (sent.only_counts) {
    result_.count += found.count;
    if (!found.has_more || found.positions.empty())
      return;
    auto& rest = waiting_.emplace_back(sent);
    rest.first = found.positions.back() + '\0';
    rest.last_hash = found.last_hash;
    rest.intents_until = 0;
    return;
  }
  auto& page = result_.positions;
  std::ranges::move(found.positions, std::back_inserter(page));
  if (sent.reverse)
    std::ranges::sort(page, std::greater{});
  else
    std::ranges::sort(page);
  result_.has_more = result_.has_more || found.has_more || page.size() > sent.limit;
  page.resize(std::min<std::size_t>(page.size(), sent.limit));
}

} // namespace kommander::durable
