// What each replica does: it applies steps, and answers pulls. It runs no handler.
#include "actors/durable/actor_rows.hpp"
#include "actors/durable/inspection.hpp"
#include "actors/durable/runtime.hpp"

namespace kommander::durable {

namespace {

// Limits of the answer to a pull. Its last message may exceed the bytes.
constexpr std::size_t pulled_letters_max = 1024, pulled_bytes_max = std::size_t{256} << 10;

/// An administrator can propose, so a wrong entry must not stop the partition. That includes unknown fields, so a new
/// field needs a new version of the state machine: see actors/design/formats.md.
template <class T>
T decoded_or_refused(const bytes& data, const char* what) {
  auto found = decode<T>(data);
  if (!found)
    throw refused{std::string{what} + " is not from a durable actor (" + found.error().message
                  + "); send messages through a handle"};
  return std::move(found).value();
}

bytes apply_step(const entry& next, entry_rows& rows) {
  auto made = decoded_or_refused<step>(next.payload, "the entry");
  auto record = rows.get(made.record);
  auto version = record ? decoded_or_refused<actor_record>(record->value, "the stored record").version : 0;
  if (version == made.after)
    return {};
  if (version != made.before)
    throw refused{"another step has changed the actor"};
  if (time_of(next.time) > made.deadline)
    throw refused{"the step has missed its deadline"};
  for (auto& change : made.changes) {
    if (change.deadline) // a larger number would overflow
      change.deadline = std::clamp(*change.deadline, millis{0}, std::chrono::floor<millis>(steady_time_max));
    if (change.value)
      rows.put({std::move(change.name), std::move(*change.value), change.listed, change.deadline});
    else
      rows.erase(change.name);
  }
  return {};
}

pulled answer_pull(const pull& asked, const key_rows& stored) {
  actor_rows rows{stored, asked.sender};
  pulled found;
  auto link = rows.load<link_row>(rows.link_name(asked.receiver));
  if (!link)
    return found;
  found.has_handled = asked.handled && rows.has_letter(asked.receiver, *asked.handled);
  std::size_t size = 0;
  rows.scan_letters(asked.receiver, found.has_handled ? asked.handled->number + 1 : link->first,
                    [&](const std::string& name, const bytes& value) {
                      found.letters.push_back(decoded_row<letter>(name, value));
                      size += value.size();
                      return found.letters.size() < pulled_letters_max && size < pulled_bytes_max;
                    });
  return found;
}

/// Two actors may have one key hash. The store names the rows of the second one again.
worker_request task_for(const std::vector<row>& due) {
  due_rows task;
  auto owner = [](const row& x) { return parse_name(x.name).value_or(row_name{}).actor; };
  auto first = owner(due.front());
  for (const auto& each : due)
    if (owner(each) == first)
      task.rows.push_back(each.name);
  return {.name = host_name, .payload = encode(host_task{std::move(task)})};
}

} // namespace

store_rules make_rules(std::shared_ptr<const application> code) {
  store_rules rules{.name = host_name,
                    .version = guard_version,
                    .apply = apply_step,
                    .group_of = group_of,
                    .deadlines_are_dates = true};
  rules.query = [code = std::move(code)](const machine_query& asked, const partition_rows& rows) {
    if (asked.payload.view() == time_query)
      return encode(partition_time{asked.steady_time, asked.version});
    auto question = decoded_or_refused<store_question>(asked.payload, "the query");
    if (const auto* wanted = std::get_if<pull>(&question))
      return encode(answer_pull(*wanted, rows.of(request_key::of_hash(hash_of(wanted->sender)))));
    return answer_inspection(*code, std::get<bytes>(question), asked, rows);
  };
  rules.on_deadline = [](const std::vector<row>& due, const key_rows&) { return task_for(due); };
  rules.may_use_reserve = [](std::string_view type, const bytes&) { return type == removal_type; };
  return rules;
}

} // namespace kommander::durable
