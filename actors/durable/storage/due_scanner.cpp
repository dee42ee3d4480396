#include "actors/durable/storage/due_scanner.hpp"

#include <algorithm>

#include "actors/durable/storage/staging_rows.hpp"

namespace kommander::durable {

namespace {

/// An idle partition needs backlog scans too, because its clock may jump.
constexpr millis backlog_scan_interval_min{1000}, backlog_scan_interval_max{60'000};

/// A backlog scan reads this many pages per queue at most, and each one postpones the next backlog scan.
constexpr int backlog_scan_pages_max = 256;
constexpr millis backlog_scan_delay_per_page{25}, backlog_scan_recent_window{60'000};

constexpr std::size_t named_suspensions_max = 8;

/// Bookkeeping is read this late, so that it comes in larger pages and its guards have expired.
constexpr millis bookkeeping_lag{100};

row_storage::deadline_page read_page(const host_context& context, due_queue queue,
                                     const row_storage::deadline_cursor& first, time_span end) {
  return context.read_deadlines(static_cast<std::uint8_t>(queue), first, end);
}

/// Returns the staged messages, if the page has a record that may count some.
change_map read_staged_for(const host_context& context, const row_storage::deadline_page& page) {
  change_map found;
  if (std::ranges::any_of(page.rows, [](const row& each) { return kind_of(each.name) == row_kind::record; }))
    context.read(context.keys.first, [&](const key_rows& rows) { found = read_staged_messages(rows, context.keys); });
  return found;
}

/// A record without a state is kept for the rows that it numbers or counts. A batch that removes one renews its deadline.
/// `staged` was read before the outbox is, so a spill in between hides no message.
row_change expire_record(const host_context& context, const durable_id& actor, const row& stored,
                         const change_map& staged) {
  return context.with_rows(actor, [&](const actor_rows& rows) -> row_change {
    auto has = [&](row_kind kind) {
      auto found = false;
      rows.scan(kind, [&](const auto&, const auto&) { return !(found = true); });
      return found;
    };
    if (has(row_kind::effect) || has(row_kind::dead_letter) || has(row_kind::garbage) || has(row_kind::suspension)
        || has(row_kind::waiting_ask) || has(row_kind::purged_ask) || has(row_kind::broken_promises))
      return {stored.name, stored.value};
    auto outbox = rows.name(row_kind::outbox);
    if (auto next = staged.lower_bound(outbox); next != staged.end() && next->first.starts_with(outbox))
      return {
        .name = stored.name, .value = stored.value, .deadline = time_of(context.now()) + backlog_scan_interval_min};
    if (has(row_kind::outbox))
      return {
        .name = stored.name, .value = stored.value, .deadline = time_of(context.now()) + backlog_scan_interval_max};
    return {stored.name};
  });
}

/// The retention of a workflow's key starts with its result. Returns when to look again, unless that has expired too.
std::optional<millis> find_key_extension(const host_context& context, const durable_id& actor, const bytes& content) {
  auto key = decode<idempotency_row>(content);
  auto rest = key && key->first.code == status::accepted ? decode<continuation>(key->first.payload) : failure{};
  auto ticket = rest && rest->is_promise ? decode<promise_ticket>(rest->read.payload) : failure{};
  if (!ticket)
    return std::nullopt;
  auto now = time_of(context.now());
  return context.with_rows(actor, [&](const actor_rows& rows) -> std::optional<millis> {
    // In this order, because the promise may be settled between the two reads.
    if (rows.get(rows.promise_row_name(ticket->number)))
      return now + std::max(context.app->key_retention, backlog_scan_interval_max);
    if (auto result = rows.get(rows.result_row_name(ticket->number)))
      return std::max(now, result->deadline.value_or(now)) + backlog_scan_interval_min;
    return std::nullopt;
  });
}

/// Removes or postpones a due record, request receipt, idempotency key or result.
row_change expire(const host_context& context, const row_name& parts, const row& stored, const change_map& staged) {
  if (parts.kind == row_kind::record)
    return expire_record(context, parts.actor, stored, staged);
  if (auto later = context.postpone(stored.name, stored.value))
    return *later;
  auto [content, guard] = unpack_guarded(stored.value);
  if (parts.kind == row_kind::key && !guard) // nothing proves the key's age
    return context.retain(stored.name, content, context.app->key_retention);
  if (parts.kind == row_kind::key)
    if (auto later = find_key_extension(context, parts.actor, content))
      return {.name = stored.name, .value = stored.value, .deadline = later};
  if (parts.kind == row_kind::receipt)
    if (auto receipt = decode<request_receipt>(content); receipt && time_of(context.now()) <= receipt->keep_until)
      return {.name = stored.name, .value = stored.value, .deadline = receipt->keep_until};
  return {stored.name};
}

/// True for a timer or effect that stays due until a suspension ends.
bool is_suspended(const host_context& context, const row& stored) {
  auto parts = parse_name(stored.name).value_or(row_name{});
  std::string handler;
  if (auto timer = parts.kind == row_kind::timer ? decode<timer_row>(unpack_guarded(stored.value).content) : failure{})
    handler = timer->message.type;
  else if (auto effect = parts.kind == row_kind::effect ? decode<effect_row>(stored.value) : failure{})
    handler = effect->effect.type;
  return !handler.empty() && context.with_rows(parts.actor, [&](const actor_rows& rows) {
    return context.find_suspension(rows, handler);
  });
}

void classify(const host_context& context, due_queue queue, row& stored, const change_map& staged, due_work& to) {
  auto parts = parse_name(stored.name);
  if (!parts)
    return;
  auto get = [&](row_kind kind, std::string_view suffix) {
    return context.with_rows(parts->actor, [&](const actor_rows& rows) { return rows.get(rows.name(kind, suffix)); });
  };
  // Rules version 1 gave a record without a state its deadline only when the actor's last other row was removed.
  if (auto record = queue != queue_of(stored.name) ? get(row_kind::record, {}) : std::nullopt;
      record && !record->listed && !record->deadline)
    if (auto content = decode<actor_record>(*record->value))
      to.expiries.push_back({{.name = record->name, .value = record->value, .deadline = content->keep_until},
                             hash64(record->value->view())});
  switch (queue_of(stored.name)) {
    case due_queue::timers:
    case due_queue::effects:
      to.for_actors.emplace_back(std::move(stored.name), std::chrono::floor<millis>(*stored.deadline));
      break;
    case due_queue::messages: // a channel row overrides the deadlines of its messages with a backoff
      if (parts->kind == row_kind::channel || !get(row_kind::channel, encode_id(parts->peer())))
        to.channels.emplace_back(parts->actor, parts->peer());
      break;
    case due_queue::inbox: to.inbox_receipts.push_back(std::move(stored)); break;
    case due_queue::suspensions:
    case due_queue::waits: break;
    case due_queue::expiry:
      to.expiries.push_back({expire(context, *parts, stored, staged), hash64(stored.value.view())});
  }
}

struct backlog_scan_result {
  backlog found;
  std::array<std::optional<time_span>, due_queues.size()> heads; ///< The earliest deadline in each queue.
  int pages = 0;
};

void measure(const host_context& context, const row& stored, millis now, backlog& to) {
  auto parts = parse_name(stored.name).value_or(row_name{});
  auto lateness = now - std::chrono::floor<millis>(*stored.deadline);
  auto has_suspended_handler = [&] {
    auto suspended = context.app->supervision->suspended_types();
    auto sent = suspended->types.empty() ? failure{} : decode<envelope>(stored.value);
    return sent && suspended->find(parts.peer().type, sent->message.type);
  };
  auto queue_length = [&](const std::string& type) -> std::size_t {
    auto first = queue_position(stored.name);
    auto last = first == 0 ? std::nullopt : context.with_rows(parts.actor, [&](const actor_rows& rows) {
      return rows.load<std::string>(rows.name(row_kind::effect_queue, type));
    });
    return last ? std::max(queue_position(*last), first) - first + 1 : 1;
  };
  if (parts.kind == row_kind::timer) {
    ++to.due_timers[parts.actor.type];
    to.add(due_queue::timers, {parts.actor, parts.actor, lateness}, is_suspended(context, stored));
  } else if (parts.kind == row_kind::outbox) {
    to.add(due_queue::messages, {parts.actor, parts.peer(), lateness + push_retry_delay}, has_suspended_handler());
  } else if (auto effect = parts.kind == row_kind::effect ? decode<effect_row>(stored.value) : failure{}) {
    to.add(due_queue::effects, {parts.actor, {effect->effect.type, {}}, now - effect->time},
           lateness > millis{0} && is_suspended(context, stored));
    if (queue_length(effect->effect.type) >= ordered_effects_max)
      to.full_effect_queues.emplace(parts.actor, effect->effect.type);
  }
}

open_wait describe_wait(const row_name& parts, const row& stored) {
  open_wait found{
    .actor = parts.actor.name, .message = {}, .time = time_of(hlc_timestamp{message_number(stored.name)})};
  if (auto ask = parts.kind == row_kind::ask ? decode<ask_row>(stored.value) : failure{}) {
    found.message = ask->message;
    found.peer = ask->receiver;
  } else if (auto promise = decode<promise_row>(stored.value)) {
    found.message = promise->message.type;
    found.peer = promise->asker;
  }
  return found;
}

std::optional<open_wait> find_oldest_wait(const host_context& context, row_kind kind, const std::string& type) {
  time_span end = wait_index_key(kind, type, millis{hlc_timestamp::milliseconds_max});
  std::optional<row_storage::deadline_cursor> next{{wait_index_key(kind, type, {})}};
  for (int i = 0; i < backlog_scan_pages_max && next && next->deadline < end; ++i) {
    auto page = read_page(context, due_queue::waits, *next, next->deadline + millis{1}); // only the very next rows
    std::ranges::sort(page.rows, {}, [](const row& each) { return message_number(each.name); });
    for (const auto& each : page.rows)
      if (auto parts = parse_name(each.name); parts && parts->actor.type == type)
        return describe_wait(*parts, each);
    next = std::move(page.next);
  }
  return std::nullopt;
}

void find_oldest_waits(const host_context& context, backlog& to) {
  for (const auto& type : context.app->types) {
    auto add = [&](row_kind kind, bool detail::durable_handler::*is_needed) {
      if (std::ranges::any_of(type.handlers, is_needed))
        if (auto oldest = find_oldest_wait(context, kind, type.name))
          to.oldest_waits.emplace(wait_group{kind, type.name}, *std::move(oldest));
    };
    add(row_kind::ask, &detail::durable_handler::is_outcome);
    add(row_kind::promise, &detail::durable_handler::returns_promise);
  }
}

backlog_scan_result backlog_scan(const host_context& context) {
  backlog_scan_result result;
  auto now = result.found.time = time_of(context.now());
  find_oldest_waits(context, result.found);
  row_storage::deadline_page suspended{{}, row_storage::deadline_cursor{}};
  for (int i = 0; i < backlog_scan_pages_max && suspended.rows.empty() && suspended.next; ++i)
    suspended = read_page(context, due_queue::suspensions, *suspended.next, steady_time_max);
  for (const auto& each : suspended.rows)
    if (auto cause = decode<incident>(each.value); cause && result.found.suspended.size() < named_suspensions_max)
      result.found.suspended.push_back(*cause);
  for (auto queue : due_queues) {
    if (queue >= due_queue::suspensions)
      continue;
    auto& head = result.heads[static_cast<std::size_t>(queue)];
    time_span end = queue == due_queue::effects ? steady_time_max : now; // an effect also ages during its backoff
    auto last_page = result.pages + (queue < due_queue::inbox ? backlog_scan_pages_max : 1);
    row_storage::deadline_page page{{}, row_storage::deadline_cursor{}};
    while (page.next && page.next->deadline < end && result.pages < last_page) {
      if (queue != due_queue::effects && last_page - result.pages == backlog_scan_pages_max / 2)
        page.next =
          std::max(*page.next, {now - backlog_scan_recent_window}); // one huge backlog must not hide the newer ones
      page = read_page(context, queue, *page.next, end);
      result.pages += page.rows.empty() ? 0 : 1;
      for (const auto& each : page.rows) {
        head = head.value_or(*each.deadline);
        measure(context, each, now, result.found);
      }
    }
    if (!head && page.next)
      head = page.next->deadline;
  }
  return result;
}

} // namespace

void due_scanner::poll(due_queue queue, millis retry_pause) {
  auto& state = queues_[static_cast<std::size_t>(queue)];
  auto lag = queue >= due_queue::messages ? bookkeeping_lag : millis{0};
  if (!state.retry.is_reading && is_retrying(queue) && io_.is_due(state.retry_read_at + retry_pause)) {
    state.retry_read_at = io_.now();
    read_next_page(queue, /*is_retry=*/true, state.reached);
  }
  if (!state.first.is_reading
      && io_.is_due(std::chrono::floor<millis>(state.first.next.deadline) + 2 * lag + millis{1}))
    read_next_page(queue, /*is_retry=*/false, io_.now() - lag);
}

void due_scanner::read_next_page(due_queue queue, bool is_retry, time_span end) {
  auto& state = queues_[static_cast<std::size_t>(queue)];
  auto& current = is_retry ? state.retry : state.first;
  current.is_reading = true;
  auto read = [queue, first = std::exchange(current.next, {never}), end, is_retry](const host_context& context) {
    auto page = read_page(context, queue, first, end);
    auto staged = read_staged_for(context, page);
    due_work work;
    for (auto& each : page.rows)
      if (!is_retry || !is_suspended(context, each))
        classify(context, queue, each, staged, work);
    work.next = std::move(page.next);
    return work;
  };
  io_.submit(job_kind::internal, read, [this, queue, &state, &current, is_retry, end](failure_or<due_work>& work) {
    auto next = work && work->next ? *work->next : cursor{never};
    current.is_reading = false;
    auto& successor = next.deadline < end ? current.next : state.first.next;
    successor = std::min(successor, next);
    if (!is_retry)
      state.reached = std::max(state.reached, std::min(next.deadline + time_span{1}, end));
    backlog_scan_at_ = std::min(backlog_scan_at_, io_.now() + backlog_scan_interval_min);
    if (work) {
      work->is_retry = is_retry;
      on_due_(queue, *work);
    }
  });
}

void due_scanner::poll_backlog_scan() {
  if (!io_.is_due(std::max(backlog_scan_at_, backlog_scan_not_before_)))
    return;
  backlog_scan_at_ = backlog_scan_not_before_ = millis::max();
  io_.submit(job_kind::internal, backlog_scan, [this](failure_or<backlog_scan_result>& result) {
    auto pages = result ? result->pages : 1;
    idle_backlog_scans_ = pages == 0 ? idle_backlog_scans_ + 1 : 0;
    backlog_scan_not_before_ = io_.now() + backlog_scan_interval_min + pages * backlog_scan_delay_per_page;
    backlog_scan_at_ =
      std::min(backlog_scan_at_, io_.context->backoff_deadline(backlog_scan_interval_min, idle_backlog_scans_,
                                                               backlog_scan_interval_max));
    if (!result)
      return;
    for (auto queue : due_queues) {
      auto index = static_cast<std::size_t>(queue);
      auto head = result->heads[index].value_or(never);
      // The removal of a row that has only just expired is probably still queued.
      auto is_recent =
        queue >= due_queue::inbox && head < io_.now() && head > io_.now() - 5 * backlog_scan_interval_min;
      if (auto& state = queues_[index]; head >= state.reached)
        state.first.next = std::min(state.first.next, cursor{head});
      else if (!is_recent && !is_retrying(queue))
        state.retry.next = {head};
    }
    backlog_ = std::make_shared<backlog>(std::move(result->found));
    io_.context->counters->set_backlog(io_.context->partition, backlog_);
  });
}

bool due_scanner::is_retrying(due_queue queue) const {
  const auto& retry = queues_[static_cast<std::size_t>(queue)].retry;
  return retry.is_reading || retry.next.deadline != never;
}

void due_scanner::on_commit(const earliest_deadlines& added) {
  if (added.by_queue[static_cast<std::size_t>(due_queue::suspensions)])
    backlog_scan_at_ = {};
  if (added.by_queue[static_cast<std::size_t>(due_queue::waits)])
    backlog_scan_at_ = std::min(backlog_scan_at_, io_.now() + backlog_scan_interval_min);
  for (std::size_t i = 0; i < static_cast<std::size_t>(due_queue::waits); ++i)
    if (added.by_queue[i] && *added.by_queue[i] <= queues_[i].first.next.deadline)
      queues_[i].first.next = {*added.by_queue[i]};
}

bool due_scanner::try_rewind(due_queue queue, millis deadline) {
  auto& state = queues_[static_cast<std::size_t>(queue)].retry;
  if (!state.is_reading)
    state.next = std::min(state.next, cursor{deadline});
  return !state.is_reading;
}

} // namespace kommander::durable
