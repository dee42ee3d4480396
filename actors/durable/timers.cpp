// Fires timers, and dispatches all other rows whose deadline has passed.
#include <algorithm>

#include "actors/durable/actor_batch.hpp"

namespace kommander::durable {

/// A skipped row stays due, so the store reports it again.
void actor_batch::handle(const due_rows_input& input) {
  for (const auto& name : input.content.rows) {
    auto stored = is_full() ? std::nullopt : rows_.get(name);
    if (stored && stored->deadline && *stored->deadline < now() && !postpone(name, *stored->value))
      on_due(*parse_name(name), name, *stored->value);
  }
}

/// Moves a row's deadline to the end of its guard. Returns false if it has no guard, or the guard has expired.
bool actor_batch::postpone(const std::string& name, const bytes& value) {
  auto [content, guard] = unpack_guarded(value);
  if (!guard)
    return false;
  auto rest = guard->length;
  if (guard->partition == context_.partition)
    rest = std::min(rest, guard->until - std::chrono::floor<millis>(context_.time().steady));
  auto time = now();
  auto end = std::min(time + rest, guard->date.value_or(millis::max()));
  if (end > time)
    rows_.put(name, context_.with_expiry_guard(content, rest, guard->date), end);
  return end > time;
}

void actor_batch::on_due(const row_name& parts, const std::string& name, const bytes& value) {
  auto rest = std::string_view{parts.suffix};
  switch (parts.kind) {
    case row_kind::record: is_record_due_ = true; return;
    case row_kind::receipt:
      if (auto until = decode_row<request_receipt>(name, value).keep_until; now() <= until)
        return rows_.put(name, value, until);
      return rows_.erase(name);
    case row_kind::key: // without a guard, nothing proves the key's age
      return unpack_guarded(value).guard ? rows_.erase(name) : store_idempotency_key(name, value);
    case row_kind::inbox: outcome_.post_commit.receipt_checks.insert(consume_id(rest).value()); return;
    case row_kind::channel: return retry_hint(name, consume_id(rest).value(), decode_row<channel_row>(name, value));
    case row_kind::timer:
      if (detail::take_ordered_number(rest) == record_.incarnation)
        return fire_timer(name, decode_row<timer_row>(name, value));
      return rows_.erase(name);
    case row_kind::effect: return retry_effect(name, decode_row<effect_row>(name, value));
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
  rows_.erase(name); // first, because the handler may set it again
  auto result = run_handler(timer.message);
  if (result.code == status::unknown_fields) {
    timer.last_error = result.payload.view();
    auto retry_at = backoff_deadline(std::chrono::seconds{1}, timer.attempts++, std::chrono::seconds{30});
    rows_.put(name, encode(timer), retry_at, true);
  } else if (result.code != status::success) {
    add_dead_letter(rows_.actor(), std::move(timer.message), std::string{result.payload.view()});
  }
}

} // namespace kommander::durable
