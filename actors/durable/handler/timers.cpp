// Fires timers, and dispatches the other due rows that need their actor's queue.
#include "actors/durable/handler/actor_batch.hpp"

namespace kommander::durable {

input_result actor_batch::handle(const due_row& input) {
  if (kind_of(input.name) == row_kind::ask) { // its deadline is only an index
    probe_asks(input.name);
    return {};
  }
  auto stored = rows_.get(input.name);
  if (!stored || !stored->deadline || *stored->deadline >= now())
    return {};
  if (auto later = context_.postpone(input.name, *stored->value)) {
    later->listed = stored->listed;
    rows_.change(*std::move(later));
  } else {
    on_due(*parse_name(input.name), input.name, *stored->value);
  }
  return {};
}

void actor_batch::on_due(const row_name& parts, const std::string& name, const bytes& value) {
  auto rest = std::string_view{parts.suffix};
  switch (parts.kind) {
    case row_kind::timer:
      if (detail::take_ordered_number(rest) == record_.incarnation)
        return fire_timer(name, decode_row<timer_row>(name, value));
      return rows_.erase(name);
    case row_kind::effect: return retry_effect(name, decode_row<effect_row>(name, value));
    case row_kind::recheck: rows_.erase(name); return continue_recheck(decode_row<std::string>(name, value));
    case row_kind::purged_ask: return deliver_purged_ask(name, value);
    case row_kind::broken_promises: return handlers_.complete_broken_promises();
    case row_kind::waiting_ask: return recheck_ask(name);
    case row_kind::garbage: {
      auto names = decode_row<garbage_row>(name, value);
      auto next = kind_of(names.first) == row_kind::ask
                    ? cancel_asks(names)
                    : rows_.erase_range_limited(names.first, names.end, erased_rows_max);
      if (next)
        return rows_.put(name, encode(garbage_row{*next, names.end}), now());
      return rows_.erase(name);
    }
    default: return rows_.erase(name);
  }
}

void actor_batch::fire_timer(const std::string& name, timer_row timer) {
  if (find_suspension(timer.message.type)) // it stays due, and so keeps its order
    return;
  trace_scope traced{handlers_.trace(), timer.trace}; // `next` has none, or the trace would never end
  timer_row next{.message = timer.message, .due = timer.due, .period = timer.period, .id = timer.id};
  auto is_periodic = timer.period.count() > 0;
  // An operator's retry comes between two ticks, and must not take the place of the next.
  auto is_tick = timer.due <= now();
  cause_scope caused{handlers_.cause(), is_tick ? effect_cause::of_tick(timer.id, timer.due) : effect_cause{}};
  if (is_periodic && is_tick)
    next.due += ((now() - timer.due) / timer.period + 1) * timer.period;
  // First, because the handler may set or cancel it.
  if (is_periodic)
    handlers_.put_timer(name, next, /*is_relative=*/true);
  else
    rows_.erase(name);
  auto result = run_handler(history_source::timer, timer.message);
  if (is_applied(result))
    return;
  if (result.code == status::suspended)
    return rows_.put(name, encode(timer), {.due = timer.due, .listed = timer.failures != 0});
  timer.last_error = result.payload.view();
  if (is_blocked(result)) {
    auto retry_at = context_.backoff_deadline(std::chrono::seconds{1}, timer.attempts++, std::chrono::seconds{30});
    return rows_.put(name, encode(timer), {.due = retry_at, .listed = true});
  }
  // It stays a timer rather than become a dead letter, so that `cancel`, a replacement and `destroy` still remove it.
  if (++timer.failures == 1)
    ++record_.failures;
  if (!is_periodic)
    return rows_.change({.name = name, .value = encode(timer), .listed = true});
  next.failures = timer.failures;
  next.last_error = std::move(timer.last_error);
  handlers_.put_timer(name, next, /*is_relative=*/true);
}

} // namespace kommander::durable
