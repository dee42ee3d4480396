// What a run does for indexes: it keeps its actor's entries in step with the state, and backfills them.
#include <algorithm>

#include "actors/durable/handler/actor_batch.hpp"

namespace kommander::durable {

/// The entries are looked up, because a corrupt state would not tell them.
void handler_invoker::remove_index_entries() {
  if (indexes_ == nullptr || !record_.state)
    return;
  for (const auto& index : indexes_->indexes) {
    if (index.type != self().type)
      continue;
    const auto prefix = prefix_of(index);
    std::vector<std::string> entries;
    rows_.scan(prefix, end_of_prefix(prefix), [&](const std::string& name, const bytes&) {
      if (actor_at(name) == self().name) // another actor may have the same key hash
        entries.push_back(name);
      return true;
    });
    for (auto& name : entries)
      rows_.erase(std::move(name));
  }
}

void handler_invoker::update_indexes(const bytes& state) {
  auto changes_for = [&](const index_definition& index) {
    const auto& type = context_.app->find(self().type)->state_shape();
    auto found = index_changes(index, self().name, type, record_.state, state);
    if (!found && found.error().code == status::payload_too_large)
      throw index_limit_exceeded{found.error()};
    if (!found)
      throw usage_error{found.error()};
    return *std::move(found);
  };
  // The limits already apply before the partition has adopted an index, or this state would block its backfill.
  for (const auto& index : context_.app->indexes)
    if (index.type == self().type && (indexes_ == nullptr || indexes_->find(index.type, index.name) == nullptr))
      changes_for(index);
  if (indexes_ == nullptr)
    return;
  std::vector<row_change> changes;
  for (const auto& index : indexes_->indexes)
    if (index.type == self().type)
      std::ranges::move(changes_for(index), std::back_inserter(changes));
  if (!changes.empty()) {
    std::size_t size = 0;
    for (const auto& each : changes)
      size += each.name.size() + change_overhead_bytes;
    require_capacity(size);
  }
  for (auto& each : changes)
    rows_.change(std::move(each));
}

input_result actor_batch::handle(const backfill_task& input) {
  if (!record_.state)
    return actor_response{};
  auto entries = current_entries(*job_.indexes->find(input.index));
  if (!entries)
    return actor_response::of(entries.error());
  for (auto& name : *entries)
    if (!rows_.get(name))
      rows_.change({.name = std::move(name), .value = bytes{}, .listed = true});
  return actor_response{};
}

failure_or<std::vector<std::string>> actor_batch::current_entries(const index_definition& index) const {
  const auto* type = context_.app->find(job_.actor.type);
  if (type == nullptr)
    return failure{status::unknown_fields, "the type " + job_.actor.type + " is not in spawn_durable on the leader"};
  auto entries = entries_of(index, job_.actor.name, type->state_shape(), record_.state.value());
  if (!entries && entries.error().code != status::payload_too_large)
    return failure{status::unknown_fields, "the leader's release cannot read the state of " + describe_actor(job_.actor)
                                             + ": " + entries.error().message};
  return entries;
}

std::optional<actor_response> actor_batch::check_index_entry(const index_entry_id& entry) const {
  const auto* index = job_.indexes ? job_.indexes->find(job_.actor.type, entry.index) : nullptr;
  if (index == nullptr)
    return actor_response{status::no_worker, bytes{"the index has been dropped during the query"}};
  auto entries = record_.state ? current_entries(*index) : std::vector<std::string>{};
  if (!entries)
    return actor_response::of(entries.error());
  if (!std::ranges::binary_search(*entries, prefix_of(*index) + entry.position))
    return actor_response{status::not_found, bytes{"the actor no longer matches the query"}};
  return std::nullopt;
}

} // namespace kommander::durable
