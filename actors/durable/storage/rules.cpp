// The replica's side: applies write sets and cleanups, and serves receipt checks. It runs no handlers.
#include "actors/durable/admin/inspection.hpp"
#include "actors/durable/admin/leftovers.hpp"
#include "actors/durable/handler/actor_rows.hpp"
#include "actors/durable/runtime.hpp"
#include "actors/store/partition_access.hpp"

namespace kommander::durable {

namespace {

/// An administrator can propose anything, so a malformed entry is rejected instead of stopping the partition. That
/// includes unknown fields, so a new field needs a new state machine version: see actors/design/formats.md.
template <class T>
T decode_or_reject(const bytes& data, const char* what) {
  auto found = decode<T>(data);
  if (!found)
    throw rejection{std::string{what} + " is not from a durable actor (" + found.error().message
                    + "); send messages through a handle"};
  return std::move(found).value();
}

void apply_change(row_change& change, row_storage::partition_writer& rows) {
  if (!change.value)
    return rows.erase(change.name);
  if (change.deadline) // a larger number would overflow
    change.deadline = std::clamp(*change.deadline, millis{0}, std::chrono::floor<millis>(steady_time_max));
  auto queue = rows.version() >= 2 ? queue_of(change.name) : due_queue::timers;
  rows.put_in_queue({std::move(change.name), std::move(*change.value), change.listed, change.deadline},
                    static_cast<std::uint8_t>(queue));
}

void apply_write_set(const entry& next, const bytes& payload, row_storage::partition_writer& rows) {
  auto writes = decode_or_reject<write_set>(payload, "the entry");
  auto record = rows.get(writes.record);
  auto version = record ? decode_or_reject<actor_record>(record->value, "the stored record").version : 0;
  if (version == writes.after)
    return;
  if (version != writes.before)
    throw rejection{"another write set has changed the actor"};
  if (time_of(next.time) > writes.deadline)
    throw rejection{"the write set has missed its deadline"};
  for (auto& change : writes.changes)
    apply_change(change, rows);
}

bytes apply_entry(const entry& next, entry_rows& own_rows) {
  auto& rows = dynamic_cast<row_storage::partition_writer&>(own_rows);
  auto has_cleanup = rows.version() >= 2 && (next.type == cleanup_type || next.type == combined_type);
  auto content =
    has_cleanup ? decode_or_reject<cleanup_entry>(next.payload, "the entry") : cleanup_entry{{}, next.payload};
  if (!has_cleanup || !content.writes.empty())
    apply_write_set(next, content.writes, rows);
  for (auto& [change, expected] : content.changes) {
    rows.select(hash_of(parse_name(change.name).value_or(row_name{}).actor));
    if (auto stored = rows.get(change.name); !expected || expected == (stored ? hash64(stored->value.view()) : 0))
      apply_change(change, rows);
  }
  return {};
}

bundle_result check_receipts(const bundle& checks, hash_range keys, const partition_rows& rows) {
  bundle_result result{keys.first, keys.last};
  for (const auto& item : checks.items) {
    auto [sender, receiver, handled] = decode_or_reject<receipt_check>(item, "the query");
    if (auto key = request_key::of_hash(hash_of(sender)); keys.contains(key.hash()))
      result.responses.push_back(
        {status::success, encode(actor_rows{rows.of(key), sender}.has_envelope(receiver, handled))});
    else
      result.responses.push_back({status::partition_moved});
  }
  return result;
}

} // namespace

store_rules make_rules(std::shared_ptr<const application> app) {
  store_rules rules{.name = host_name,
                    .version = rules_version,
                    .apply = apply_entry,
                    .group_of = group_of,
                    .groups_version = UINT32_MAX, // unchanged since release 0.10
                    .deadlines_are_dates = true};
  rules.query = [app = std::move(app)](const machine_query& request, const partition_rows& rows) {
    if (request.payload.view() == time_query)
      return encode(partition_time{request.steady_time, request.version});
    auto decoded = decode_or_reject<store_query>(request.payload, "the query");
    if (const auto* checks = std::get_if<bundle>(&decoded))
      return encode(check_receipts(*checks, request.keys.value(), rows));
    return serve_inspection(*app, std::get<bytes>(decoded), request, rows);
  };
  rules.may_use_reserve = [](std::string_view type, const bytes&) {
    return type == removal_type || type == cleanup_type;
  };
  rules.delays_erasure = digest_of_leftover;
  rules.redact = redact_result;
  rules.survives_erasure = describe_stuck_payloads;
  return rules;
}

} // namespace kommander::durable
