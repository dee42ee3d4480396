// What a run does for indexes: it keeps its actor's entries in step with the state, and backfills them.
#include <algorithm>

#include "actors/durable/handler/actor_batch.hpp"
#include "actors/durable/wire_status.hpp"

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
      change_index_entry(index, {std::move(name)});
  }
}

std::vector<row_change> handler_invoker::entry_changes(const index_definition& index, const bytes& state) const {
  const auto& type = context_.app->find(self().type)->state_shape();
  auto found = index_changes(index, self().name, type, record_.state, state);
  if (!found && found.error().code == status::payload_too_large)
    throw index_limit_exceeded{found.error()};
  if (!found)
    throw usage_error{found.error()};
  return *std::move(found);
}

/// The rules of an index already apply before the partition has adopted it. Otherwise this state could block its backfill,
/// or be a duplicate.
void handler_invoker::check_pending_indexes(const bytes& state) {
  for (const auto& index : context_.app->indexes) {
    if (index.type != self().type)
      continue;
    const auto* adopted = indexes_ != nullptr ? indexes_->find(index.type, index.name) : nullptr;
    if (adopted != nullptr && adopted->digest == index.digest)
      continue;
    auto changes = entry_changes(index, state);
    if (index.is_unique && !changes.empty() && indexes_ != nullptr
        && !context_.app->release->follows_declaration(*indexes_))
      needs_.unenforced_key = index.full_name();
  }
}

void handler_invoker::update_indexes(const bytes& state) {
  check_pending_indexes(state);
  if (indexes_ == nullptr)
    return;
  std::vector<std::pair<const index_definition*, row_change>> changes;
  std::size_t size = 0;
  for (const auto& index : indexes_->indexes) {
    if (index.type != self().type)
      continue;
    for (auto& each : entry_changes(index, state)) {
      size += each.name.size() + change_overhead_bytes;
      changes.emplace_back(&index, std::move(each));
    }
  }
  if (!changes.empty())
    require_capacity(size);
  for (auto& [index, change] : changes)
    change_index_entry(*index, std::move(change));
}

void handler_invoker::change_index_entry(const index_definition& index, row_change change) {
  needs_.changes_claims = needs_.changes_claims || index.is_unique;
  if (index.is_unique && change.value)
    needs_.claimed_keys.push_back(index.id);
  rows_.change(std::move(change));
}

input_result actor_batch::handle(const backfill_task& input) {
  if (const auto* verdict = find_verdict({}))
    return verdict->response;
  if (!record_.state)
    return actor_response{};
  const auto& index = *job_.indexes->find(input.index);
  auto entries = current_entries(index);
  if (!entries)
    return actor_response::of(entries.error());
  for (auto& name : *entries)
    if (!rows_.get(name))
      handlers_.change_index_entry(index, {.name = std::move(name), .value = bytes{}, .listed = true});
  begin_transaction(transaction_origin::backfill);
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
    return actor_response{status::no_worker,
                          bytes{with_cause(status::index_not_ready, "the index has been dropped during the query")}};
  auto entries = record_.state ? current_entries(*index) : std::vector<std::string>{};
  if (!entries)
    return actor_response::of(entries.error());
  if (!std::ranges::binary_search(*entries, prefix_of(*index) + entry.position))
    return actor_response{status::not_found, bytes{"the actor no longer matches the query"}};
  return std::nullopt;
}

} // namespace kommander::durable
