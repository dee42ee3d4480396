#include "actors/durable/host_context.hpp"

#include <algorithm>

#include "actors/common/log.hpp"

namespace kommander::durable {

millis exponential_backoff(millis first, std::uint64_t times, millis limit) {
  return std::min(first * (millis::rep{1} << std::min<std::uint64_t>(times, 30)), limit);
}

std::optional<std::string> host_context::list(const name_range& names, const row_visitor& visit) const {
  std::optional<std::string> rest;
  read(keys.first, [&](const key_rows& rows) {
    rest = dynamic_cast<const row_storage::deadline_reader&>(rows).list(names, keys, visit);
  });
  return rest;
}

record_page host_context::list_records(const std::string& type, const std::string& first, std::size_t limit) const {
  constexpr std::size_t page_bytes_max = std::size_t{8} << 20;
  record_page page;
  std::size_t size = 0;
  auto collect = [&](const row& each) {
    if (page.actors.size() == limit || size >= page_bytes_max) {
      page.next = each.name;
      return false;
    }
    page.actors.push_back(parse_name(each.name).value().actor);
    size += each.value.size();
    return true;
  };
  if (auto rest = list({static_cast<char>(row_kind::record) + type + '\0', first}, collect))
    page.next = std::move(rest);
  return page;
}

std::optional<bytes> host_context::read_shared(const shared_row_id& id) const {
  std::optional<row> found;
  read(id.key_hash, [&](const key_rows& rows) { found = rows.get(id.name); });
  return found ? std::optional{found->value} : std::nullopt;
}

row_storage::deadline_page host_context::read_deadlines(std::uint8_t queue, const row_storage::deadline_cursor& first,
                                                        time_span end) const {
  row_storage::deadline_page page;
  read(keys.first, [&](const key_rows& rows) {
    page = dynamic_cast<const row_storage::deadline_reader&>(rows).scan_deadlines(queue, keys, first, end);
  });
  return page;
}

std::optional<std::string> host_context::find_suspension(const actor_rows& rows, const std::string& handler) const {
  // In this order, because the supervisor forgets an incident once it is stored.
  auto reason = app->supervision->find_suspension(rows.actor(), handler);
  auto stored = rows.load<incident>(rows.name(row_kind::suspension));
  return stored ? describe_suspension(*stored) : reason;
}

millis host_context::backoff_deadline(millis first, std::uint64_t times, millis limit) const {
  return time_of(now()) + exponential_backoff(first, times, limit);
}

bytes host_context::with_expiry_guard(bytes content, millis length, std::optional<millis> date) const {
  return pack_guarded({std::move(content), steady_guard{partition, steady() + length, length, date}});
}

std::optional<row_change> host_context::postpone(const std::string& name, const bytes& value) const {
  auto [content, guard] = unpack_guarded(value);
  if (!guard)
    return std::nullopt;
  // Another partition's stopwatch proves nothing here. But a host's keys never change, so that partition has written the
  // guard before this host started. Without this credit, a row that keeps moving would never expire.
  auto until = guard->partition == partition ? guard->until : started_at + guard->length;
  auto rest = std::min(guard->length, until - steady());
  auto time = time_of(now());
  auto end = std::min(time + rest, guard->date.value_or(millis::max()));
  if (end <= time)
    return std::nullopt;
  return row_change{name, with_expiry_guard(content, rest, guard->date), false, end};
}

/// Steady time loses a little at each election. The margin keeps that from forcing a second check of every key.
row_change host_context::retain(std::string name, bytes content, millis retention) const {
  return {std::move(name), with_expiry_guard(std::move(content), retention), false,
          time_of(now()) + retention + retention / 64};
}

void earliest_deadlines::add(const row_change& change) {
  auto queue = queue_of(change.name);
  auto& earliest = by_queue[static_cast<std::size_t>(queue)];
  if (queue == due_queue::waits) // a removal also calls for a backlog scan
    earliest = millis::max();
  else if (change.deadline)
    earliest = std::min(earliest.value_or(millis::max()), *change.deadline);
}

earliest_deadlines earliest_deadlines::after_resume() {
  earliest_deadlines result;
  for (auto queue : {due_queue::timers, due_queue::effects, due_queue::suspensions})
    result.by_queue[static_cast<std::size_t>(queue)] = millis{0};
  return result;
}

void log_internal_error(partition_id partition, std::string_view reason) {
  component_logger("durable")->critical("partition {}: internal error: {}", partition.value(), reason);
}

bool host_io::is_due(millis time) {
  if (time <= now())
    return true;
  wake_at(time);
  return false;
}

void host_io::propose(host_proposal proposal) {
  proposal.on_done = [this, time = context->now(), on_done = std::move(proposal.on_done)](const failure& result) {
    if (result.code == status::success)
      committed_time = std::max(committed_time, time);
    on_done(result);
  };
  output.proposals.push_back(std::move(proposal));
}

} // namespace kommander::durable
