// Tells an operator which actors an entry changes, for example to find the time of a mistake.
#include "actors/durable/storage/rows.hpp"
#include "kommander/export.hpp"

namespace kommander {

std::optional<std::vector<changed_actor>> changed_actors(std::string_view entry_type, const bytes& payload) {
  using namespace durable;
  if (entry_type != batch_type && entry_type != removal_batch_type)
    return std::nullopt;
  auto batch = decode<commit_batch>(payload);
  if (!batch)
    return std::nullopt;
  std::vector<changed_actor> found;
  auto add = [&](const std::string& row, bool has_state) {
    if (auto parsed = parse_name(row))
      found.push_back({parsed->actor.type, parsed->actor.name, has_state});
  };
  for (const auto& record : batch->records)
    add(record.name, /*has_state=*/true);
  for (const auto* changes : {&batch->inserts, &batch->changes}) {
    for (const auto& change : *changes) {
      if (kind_of(change.name) != row_kind::record)
        continue;
      auto record = decode<actor_record>(change.value.value_or(bytes{}));
      if (record && !record->state && record->destroyed_at == 0) // it has never existed, and only stores a response
        continue;
      add(change.name, record && record->state);
    }
  }
  std::erase_if(found, [](const changed_actor& x) { return x.type == claim_bucket_type; });
  return found;
}

} // namespace kommander
