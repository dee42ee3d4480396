#include "actors/durable/index/index_state.hpp"

#include <algorithm>

#include "actors/durable/storage/actor_rows.hpp"
#include "actors/store/partition_access.hpp"

namespace kommander::durable {

namespace {

bool leaves_gap(const std::vector<stored_index_state>& ascending, hash_range keys) {
  std::uint64_t uncovered = keys.first;
  for (const auto& each : ascending)
    if (each.keys.first <= uncovered)
      uncovered = std::max(uncovered, std::uint64_t{each.keys.last} + 1);
  return uncovered <= keys.last;
}

} // namespace

stored_index_state parse_index_state(const row& stored) {
  auto state = decode_row<index_state>(stored.name, stored.value);
  hash_range keys{std::max(stored.key_hash, state.first_hash),
                  row_storage::limit_of_shared_row(stored.deadline.value_or(time_span{}))};
  return {{stored.key_hash, stored.name}, keys, std::move(state)};
}

index_state combine(std::vector<stored_index_state> rows, hash_range keys) {
  std::erase_if(rows, [&](const stored_index_state& each) { return !each.concerns(keys); });
  std::ranges::sort(rows, {}, [](const stored_index_state& each) { return each.keys.first; });
  index_state combined{keys.first};
  for (const auto& each : rows)
    if (each.state.catalog.version > combined.catalog.version)
      combined.catalog = each.state.catalog;
  auto rewind = [&](std::uint64_t id, const std::string& name) {
    auto& next = combined.backfills.try_emplace(id, name).first->second;
    next = std::min(next, name);
  };
  auto has_gap = leaves_gap(rows, keys);
  for (const auto& index : combined.catalog.indexes) {
    for (const auto& each : rows) {
      if (each.state.complete_keys.contains(index.id))
        combined.complete_keys.insert(index.id);
      if (has_gap || each.state.catalog.find(index.id) == nullptr)
        rewind(index.id, "");
      else if (auto unfinished = each.state.backfills.find(index.id); unfinished != each.state.backfills.end())
        rewind(index.id, unfinished->second);
    }
  }
  return combined;
}

index_state read_index_state(const partition_rows& rows, hash_range served, hash_range keys) {
  std::vector<stored_index_state> found;
  auto collect = [&](const row& each) {
    found.push_back(parse_index_state(each));
    return true;
  };
  name_range names{.prefix = std::string(1, static_cast<char>(row_kind::index_state))};
  while (auto rest = rows.list(names, served, collect))
    names.first = *std::move(rest);
  return combine(std::move(found), keys);
}

} // namespace kommander::durable
