// The replica's side: applies write sets and serves pulls. It runs no handlers.
#include "actors/durable/actor_rows.hpp"
#include "actors/durable/admin/inspection.hpp"
#include "actors/durable/runtime.hpp"

namespace kommander::durable {

namespace {

// Limits for a pull response. The last message may exceed the byte limit.
constexpr std::size_t pull_envelopes_max = 1024, pull_bytes_max = std::size_t{256} << 10;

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

bytes apply_write_set(const entry& next, entry_rows& rows) {
  auto writes = decode_or_reject<write_set>(next.payload, "the entry");
  auto record = rows.get(writes.record);
  auto version = record ? decode_or_reject<actor_record>(record->value, "the stored record").version : 0;
  if (version == writes.after)
    return {};
  if (version != writes.before)
    throw rejection{"another write set has changed the actor"};
  if (time_of(next.time) > writes.deadline)
    throw rejection{"the write set has missed its deadline"};
  for (auto& change : writes.changes) {
    if (change.deadline) // a larger number would overflow
      change.deadline = std::clamp(*change.deadline, millis{0}, std::chrono::floor<millis>(steady_time_max));
    if (change.value)
      rows.put({std::move(change.name), std::move(*change.value), change.listed, change.deadline});
    else
      rows.erase(change.name);
  }
  return {};
}

pull_response serve_pull(const pull_request& request, const key_rows& stored) {
  actor_rows rows{stored, request.sender};
  pull_response found;
  auto channel = rows.load<channel_row>(rows.channel_row_name(request.receiver));
  if (!channel)
    return found;
  found.has_handled = request.handled && rows.has_envelope(request.receiver, *request.handled);
  std::size_t size = 0;
  rows.scan_outbox(request.receiver, found.has_handled ? request.handled->number + 1 : channel->first,
                   [&](const std::string& name, const bytes& value) {
                     found.envelopes.push_back(decode_row<envelope>(name, value));
                     size += value.size();
                     return found.envelopes.size() < pull_envelopes_max && size < pull_bytes_max;
                   });
  return found;
}

/// Two actors may share a key hash. The second one's rows stay due, so the store reports them again.
worker_request make_due_rows_task(const std::vector<row>& due) {
  due_rows task;
  auto owner = [](const row& x) { return parse_name(x.name).value_or(row_name{}).actor; };
  auto first = owner(due.front());
  for (const auto& each : due)
    if (owner(each) == first)
      task.rows.push_back(each.name);
  return {.name = host_name, .payload = encode(host_task{std::move(task)})};
}

} // namespace

store_rules make_rules(std::shared_ptr<const application> app) {
  store_rules rules{.name = host_name,
                    .version = expiry_guard_version,
                    .apply = apply_write_set,
                    .group_of = group_of,
                    .deadlines_are_dates = true};
  rules.query = [app = std::move(app)](const machine_query& request, const partition_rows& rows) {
    if (request.payload.view() == time_query)
      return encode(partition_time{request.steady_time, request.version});
    auto decoded = decode_or_reject<store_query>(request.payload, "the query");
    if (const auto* pull = std::get_if<pull_request>(&decoded))
      return encode(serve_pull(*pull, rows.of(request_key::of_hash(hash_of(pull->sender)))));
    return serve_inspection(*app, std::get<bytes>(decoded), request, rows);
  };
  rules.on_deadline = [](const std::vector<row>& due, const key_rows&) { return make_due_rows_task(due); };
  rules.may_use_reserve = [](std::string_view type, const bytes&) { return type == removal_type; };
  return rules;
}

} // namespace kommander::durable
