#include "actors/durable/admin/leftovers.hpp"

#include <spdlog/fmt/fmt.h>

#include "actors/common/strings.hpp"
#include "actors/durable/admin/queries.hpp"

namespace kommander::durable {

namespace {

/// Replicas compare a stored response with this text, so it must not change.
constexpr std::string_view erased_response = "the request was handled, but its response has been erased";

/// Returns a record without a state if there is none, or if it is corrupt.
actor_record stored_record(const key_rows& rows, const durable_id& actor) {
  auto stored = rows.get(name_of(row_kind::record, actor));
  if (!stored)
    return {};
  auto record = decode<actor_record>(stored->value);
  return record ? *std::move(record) : actor_record{};
}

/// A destroyed actor's record has its name.
std::uint64_t digest_of_record(const key_rows& rows, const durable_id& actor) {
  auto stored = rows.get(name_of(row_kind::record, actor));
  if (!stored || !stored->deadline)
    return 0;
  auto record = decode<actor_record>(stored->value);
  return record && !record->state ? record->incarnation : 0;
}

/// Reads the oldest effect, because ordered ones behind it have no deadline. A failing one is reported instead.
bool has_orphaned_effect(const key_rows& rows, const durable_id& actor) {
  auto record = stored_record(rows, actor);
  auto found = false;
  rows.scan({name_of(row_kind::effect, actor)}, [&](const row& oldest) {
    auto effect = decode<effect_row>(oldest.value);
    found = !oldest.listed && effect && effect->incarnation != record.incarnation;
    return false;
  });
  return found;
}

/// A message in a blocked channel is reported instead.
bool is_in_transit(const key_rows& rows, const row_name& message) {
  auto channel = rows.get(name_of(row_kind::channel, message.actor, encode_id(message.peer())));
  return !channel || !channel->listed;
}

/// A message without fields holds no data.
bool has_fields(const bytes& message) {
  return !message.empty() && message != encode(std::monostate{});
}

bool may_hold_data(const actor_response& response) {
  if (response.code == status::accepted) {
    auto rest = decode<continuation>(response.payload);
    return !rest || (!rest->is_promise && has_fields(rest->read.payload));
  }
  return !response.payload.empty() && response.payload.view() != erased_response;
}

/// Redacts the `response` of a key or of a promise.
template <class Row>
std::optional<row_change> redact_response(const row& stored, actor_response Row::*response) {
  auto [content, guard] = unpack_guarded(stored.value);
  auto found = decode<Row>(content);
  if (!found || !stored.deadline)
    return std::nullopt;
  auto& erased = (*found).*response;
  if (!may_hold_data(erased))
    return std::nullopt;
  auto has_value = erased.code == status::success || erased.code == status::accepted;
  erased = {has_value ? status::result_lost : erased.code, bytes{std::string{erased_response}}};
  return row_change{.name = stored.name,
                    .value = pack_guarded({encode(*found), guard}),
                    .deadline = std::chrono::floor<millis>(*stored.deadline)};
}

/// Keeps what happened and when, but no content, no reason and no name of another actor.
std::optional<row_change> redact_history(const row& stored) {
  auto original = decode<history_entry>(stored.value);
  if (!original)
    return row_change{.name = stored.name, .value = std::nullopt};
  auto redacted = *original;
  if (redacted.content && has_fields(*redacted.content))
    redacted.content.reset();
  redacted.reason.clear();
  redacted.sender.reset();
  for (auto& output : redacted.outputs.first)
    output.receiver.reset();
  if (encode(redacted) == encode(*original))
    return std::nullopt;
  return row_change{.name = stored.name, .value = encode(redacted)};
}

} // namespace

std::uint64_t digest_of_leftover(std::string_view name, const key_rows& rows) {
  auto has_responses = kind_of(name) == row_kind::receipts || kind_of(name) == row_kind::receipt;
  auto is_transaction = kind_of(name) == row_kind::intent || kind_of(name) == row_kind::decision;
  if (has_responses || is_transaction || is_staging_row(name)) {
    auto stored = rows.get(name);
    return stored ? hash64(unpack_guarded(stored->value).content.view()) : 0;
  }
  auto parts = parse_name(name);
  if (!parts)
    return 0;
  switch (parts->kind) {
    case row_kind::record: return digest_of_record(rows, parts->actor);
    // The record may have no deadline until these kinds are gone.
    case row_kind::broken_promises:
    case row_kind::purged_ask:
    case row_kind::garbage: return rows.get(name) || digest_of_record(rows, parts->actor) != 0;
    case row_kind::effect: return has_orphaned_effect(rows, parts->actor) || digest_of_record(rows, parts->actor) != 0;
    case row_kind::outbox: return rows.get(name) && is_in_transit(rows, *parts);
    default: return 0;
  }
}

std::optional<redaction> redact_result(std::string_view name, const key_rows& rows) {
  auto parts = parse_name(name);
  if (!parts || (parts->kind != row_kind::key && parts->kind != row_kind::result && parts->kind != row_kind::history))
    return std::nullopt;
  auto stored = rows.get(name);
  if (!stored)
    return std::nullopt;
  std::optional<row_change> change;
  const char* description = nullptr;
  if (parts->kind == row_kind::key) {
    change = redact_response(*stored, &idempotency_row::first);
    description = "keyed responses";
  } else if (parts->kind == row_kind::result) {
    change = redact_response(*stored, &result_row::response);
    description = "workflow results";
  } else {
    change = redact_history(*stored);
    description = "histories";
  }
  if (!change)
    return std::nullopt;
  cleanup_change if_unchanged{*std::move(change), hash64(stored->value.view())};
  return redaction{fmt::format("{} of {}", description, parts->actor.type),
                   propose{.type = cleanup_type, .payloads = encode(cleanup_entry{{std::move(if_unchanged)}})}};
}

std::string describe_stuck_payloads(const row_counts& rows, const index_catalog& indexes) {
  std::vector<std::string> found;
  auto add = [&](std::uint64_t count, const char* what, const std::string& type) {
    if (count > 0)
      found.push_back(fmt::format("{} {}{} of {}", count, what, count == 1 ? "" : "s", type));
  };
  for (const auto& [type, counts] : counts_by_type(rows, {})) {
    add(counts.dead_letters, "dead letter", type);
    add(counts.waiting_messages, "waiting message", type);
    add(counts.failing_effects, "failing effect", type);
  }
  auto dropped = rows;
  for (const auto& index : indexes.indexes)
    for (auto kind : index_row_kinds)
      dropped.erase(group_of_index(kind, index.type, index.id));
  std::set<std::string> types;
  for (const auto& [group, count] : dropped)
    if (is_index_row(group) && count > 0)
      types.insert(group.substr(2, group.rfind('.') - 2));
  for (const auto& type : types)
    found.push_back(fmt::format("a dropped index of {}, whose removal is under way", type));
  return join_with(found, ", ");
}

} // namespace kommander::durable
