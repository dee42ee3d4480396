// Serves asks, and delivers the outcomes of asks and effects. An ask whose read has no result yet waits in a row, so that it
// does not block its channel.
#include "actors/durable/handler/actor_batch.hpp"

namespace kommander::durable {

namespace {

constexpr millis failed_read_backoff = std::chrono::seconds{10};

} // namespace

call_outcome outcome_of(const actor_response& result) {
  if (result.code == status::success)
    return {.kind = handler_kind::completed, .value = result.payload};
  return {handler_kind::rejected, std::string{result.payload.view()}, result.code != status::rejected};
}

/// Returns why the message must wait in its channel, or an empty string.
std::string actor_batch::serve_ask(const durable_id& asker, const envelope& next) {
  const auto* handler = context_.app->find_handler(rows_.actor(), next.message.type);
  auto is_at_limit = record_.waiting_asks >= waiting_asks_max;
  is_serving_ask_ = true;
  auto result = is_at_limit && handler != nullptr && handler->continuation != nullptr
                  ? actor_response{status::not_yet}
                  : run_handler(history_source::actor, next.message, asker);
  is_serving_ask_ = false;
  if (is_blocked(result))
    return std::string{result.payload.view()};
  if (is_at_limit && result.code == status::not_yet)
    result = {status::rejected, bytes{describe_actor(rows_.actor()) + " has " + std::to_string(waiting_asks_max)
                                      + " waiting asks, which is the limit; ask again later"}};
  if (result.code != status::not_yet && result.code != status::accepted) {
    post(asker, {.message = next.message, .ask = next.ask, .outcome = outcome_of(result)});
    return {};
  }
  waiting_ask waiting{next.message, {}, next.ask, record_.incarnation, handlers_.trace()};
  if (result.code == status::accepted)
    waiting.continuation = decode<packed>(result.payload).value();
  auto name = rows_.name(row_kind::waiting_ask, encode_id(asker) + encode_number(next.ask));
  rows_.change({name, encode(waiting)});
  ++record_.waiting_asks;
  if (waiting.continuation)
    is_full() ? recheck_asks() : recheck_ask(name);
  return {};
}

/// Leaves to a later batch what does not fit into this one. A repair leaves everything, because it must not hang.
void actor_batch::recheck_asks(const std::string& first) {
  if (record_.waiting_asks == 0)
    return;
  auto begin = rows_.name(row_kind::waiting_ask), end = begin;
  end.back() = '\1';
  std::vector<std::string> names;
  rows_.scan(std::max(begin, first), end,
             [&](const std::string& name, const bytes&) { return names.push_back(name), true; });
  for (const auto& name : names) {
    if (is_full() || repair_ != nullptr)
      return rows_.put(rows_.name(row_kind::recheck), encode(name), now());
    recheck_ask(name);
  }
}

void actor_batch::recheck_ask(const std::string& name) {
  auto stored = *rows_.get(name);
  auto waiting = decode_row<waiting_ask>(name, *stored.value);
  auto asker = parse_name(name)->peer();
  call_outcome outcome{waiting.continuation ? handler_kind::unknown : handler_kind::rejected,
                       describe_actor(rows_.actor()) + " was destroyed before it had a result"};
  if (waiting.incarnation == record_.incarnation) {
    trace_scope untraced{handlers_.trace(), {}}; // the read repeats, and is no part of the trace that has woken it
    auto read = waiting.continuation.value_or(waiting.message);
    auto result =
      is_read({read}) ? run_handler(history_source::actor, read, asker) : actor_response{status::unknown_fields};
    if (result.code == status::not_yet)
      return stored.deadline ? rows_.change({name, stored.value}) : void();
    if (result.code == status::unknown_fields)
      context_.counters->record_unknown_request(
        context_.partition, describe_actor(asker) + " waits for the read " + read.type + " at "
                              + describe_actor(rows_.actor()) + ", which the leader's release cannot run");
    outcome = outcome_of(result);
    // Once the message is applied, a bug must not look like a rejection, or the asker would compensate for it.
    if (is_blocked(result) || (outcome.is_bug && waiting.continuation))
      return stored.deadline > now() ? void() : rows_.put(name, *stored.value, now() + failed_read_backoff);
  }
  rows_.erase(name);
  require_invariant(record_.waiting_asks > 0, "an actor's record counts each of its waiting asks");
  --record_.waiting_asks;
  trace_scope traced{handlers_.trace(), waiting.trace};
  post(asker, {.message = std::move(waiting.message), .ask = waiting.ask, .outcome = std::move(outcome)});
}

std::string actor_batch::deliver_outcome(const std::optional<durable_id>& callee, const packed& message,
                                         const call_outcome& outcome, std::optional<std::uint64_t> incarnation) {
  const auto* type = context_.app->find(rows_.actor().type);
  std::string error;
  if (incarnation != record_.incarnation) {
    error = "the actor was destroyed before this outcome arrived";
  } else if (type != nullptr && type->find(message.type, outcome.kind) == nullptr) {
    error = "the actor has no handler for " + describe_input(message.type, outcome.kind);
  } else if (auto result =
               run_handler(callee ? history_source::actor : history_source::effect, message, callee, outcome);
             is_applied(result)) {
    return {};
  } else if (error = result.payload.view(); is_blocked(result)) {
    return error;
  }
  add_dead_letter({callee.value_or(rows_.actor()),
                   message,
                   outcome.reason + (outcome.reason.empty() ? "" : "; then, ") + error,
                   {},
                   outcome,
                   incarnation,
                   !callee});
  return {};
}

} // namespace kommander::durable
