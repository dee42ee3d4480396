// Fires timers, and dispatches the other due rows that need their actor's queue.
#include "actors/durable/handler/actor_batch.hpp"

namespace kommander::durable {

namespace {

/// Bounds the dead letters of a periodic timer that keeps failing.
constexpr std::uint64_t kept_failed_ticks_max = 16;

} // namespace

input_result actor_batch::handle(const due_row& input) {
  auto stored = rows_.get(input.name);
  if (!stored || !stored->deadline || *stored->deadline >= now())
    return {};
  if (auto later = context_.postpone(input.name, *stored->value))
    rows_.change(*std::move(later));
  else
    on_due(*parse_name(input.name), input.name, *stored->value);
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
    case row_kind::recheck: return rows_.erase(name), recheck_asks(decode_row<std::string>(name, value));
    case row_kind::waiting_ask: return recheck_ask(name);
    case row_kind::garbage: {
      auto names = decode_row<garbage_row>(name, value);
      if (auto next = rows_.erase_range_limited(names.first, names.end, erased_rows_max))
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
  timer_row next{.message = timer.message, .due = timer.due, .period = timer.period};
  auto is_periodic = timer.period.count() > 0;
  if (is_periodic)
    next.due += (std::max(now() - timer.due, millis{0}) / timer.period + 1) * timer.period;
  is_periodic ? handlers_.put_timer(name, next, true)
              : rows_.erase(name); // first, because the handler may set or cancel it
  auto result = run_handler(history_source::timer, timer.message);
  if (result.code == status::suspended) {
    rows_.put(name, encode(timer), timer.due);
  } else if (result.code == status::unknown_fields) {
    timer.last_error = result.payload.view();
    auto retry_at = context_.backoff_deadline(std::chrono::seconds{1}, timer.attempts++, std::chrono::seconds{30});
    rows_.put(name, encode(timer), retry_at, true);
  } else if (!is_applied(result)) {
    next.failed_ticks = timer.failed_ticks + 1;
    if (is_periodic)
      handlers_.put_timer(name, next, true);
    const auto* remark =
      next.failed_ticks == kept_failed_ticks_max ? "; further failing ticks are dropped until one succeeds" : "";
    if (next.failed_ticks <= kept_failed_ticks_max)
      add_dead_letter({rows_.actor(), std::move(timer.message), std::string{result.payload.view()} + remark});
  }
}

} // namespace kommander::durable
