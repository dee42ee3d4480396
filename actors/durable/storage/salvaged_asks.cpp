#include "actors/durable/storage/salvaged_asks.hpp"

#include <map>

namespace kommander::durable {

namespace {

/// The pauses leave time for the runs that send the probes.
constexpr millis salvage_page_pause{20}, salvage_pass_pause{1000};

constexpr std::size_t searched_actors_max = 128;

struct unprobed_asks {
  std::map<durable_id, std::string> first_by_actor;
  std::optional<row_storage::deadline_cursor> next; ///< Unset at the end of the type.
};

unprobed_asks search_index(const host_context& context, const std::string& type,
                           const std::optional<row_storage::deadline_cursor>& cursor, millis salvage_time) {
  time_span end = wait_index_key(row_kind::ask, type, salvage_time) + millis{1};
  auto first = cursor.value_or(row_storage::deadline_cursor{wait_index_key(row_kind::ask, type, {})});
  auto page = context.read_deadlines(static_cast<std::uint8_t>(due_queue::waits), first, end);
  unprobed_asks found;
  for (const auto& each : page.rows) {
    if (!decode_row<ask_row>(each.name, each.value).needs_probe(each.name, salvage_time))
      continue;
    auto& name = found.first_by_actor.try_emplace(parse_name(each.name).value().actor, each.name).first->second;
    name = std::min(name, each.name);
  }
  if (page.next && page.next->deadline < end)
    found.next = std::move(page.next);
  return found;
}

std::optional<std::string> first_unprobed_ask(const actor_rows& rows, millis salvage_time) {
  std::optional<std::string> first;
  rows.scan(row_kind::ask, [&](const std::string& name, const bytes& value) {
    if (decode_row<ask_row>(name, value).needs_probe(name, salvage_time))
      first = name;
    return !first;
  });
  return first;
}

/// The cursor has the name of a record.
unprobed_asks search_actors(const host_context& context, const std::string& type,
                            const std::optional<row_storage::deadline_cursor>& cursor, millis salvage_time) {
  auto page = context.list_records(type, cursor ? cursor->row_key : "", searched_actors_max);
  unprobed_asks found;
  for (const auto& actor : page.actors)
    if (auto name = context.with_rows(actor, [&](actor_rows& rows) { return first_unprobed_ask(rows, salvage_time); }))
      found.first_by_actor.emplace(actor, *std::move(name));
  if (page.next)
    found.next = {.row_key = *std::move(page.next)};
  return found;
}

} // namespace

void salvaged_asks::poll() {
  const auto& app = *io_.context->app;
  auto salvage_time = app.supervision->salvage_time();
  if (salvage_time == millis{0} || app.types.empty() || search_ == search::complete)
    return;
  if (read_at_ == millis::max() || !io_.is_due(read_at_))
    return;
  read_at_ = millis::max();
  auto read = [read_page = search_ == search::in_index ? search_index : search_actors, type = app.types[type_].name,
               cursor = cursor_,
               salvage_time](const host_context& context) { return read_page(context, type, cursor, salvage_time); };
  io_.submit(job_kind::internal, read, [this, types = app.types.size()](failure_or<unprobed_asks>& found) {
    read_at_ = io_.now() + (found ? salvage_page_pause : salvage_pass_pause);
    if (!found)
      return;
    for (const auto& [actor, name] : found->first_by_actor)
      on_found_(name);
    needs_another_pass_ = needs_another_pass_ || !found->first_by_actor.empty();
    cursor_ = std::move(found->next);
    if (!cursor_ && ++type_ == types)
      end_pass();
  });
}

void salvaged_asks::end_pass() {
  type_ = 0;
  if (std::exchange(needs_another_pass_, false))
    read_at_ = io_.now() + salvage_pass_pause;
  else
    search_ = search_ == search::in_index ? search::at_actors : search::complete;
}

} // namespace kommander::durable
