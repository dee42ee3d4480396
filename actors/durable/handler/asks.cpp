// Serves asks, and delivers the outcomes of asks and effects. An ask whose read has no result yet waits in a row, so that it
// does not block its channel.
#include "actors/durable/handler/actor_batch.hpp"

namespace kommander::durable {

namespace {

constexpr millis blocked_ask_backoff = std::chrono::seconds{10};

/// How many waiting asks one input rechecks or cancels.
constexpr std::size_t asks_per_step = 512;

} // namespace

// -- at the receiver --------------------------------------------------------------------------------------------------

/// Returns why the message must wait in its channel, or an empty string.
std::string actor_batch::serve_ask(const durable_id& asker, const envelope& next) {
  auto name = rows_.name(row_kind::waiting_ask, encode_id(asker) + encode_number(next.ask));
  if (next.is_cancellation) {
    if (rows_.get(name))
      remove_waiting_ask(name);
    return {};
  }
  if (next.is_probe) {
    if (!rows_.get(name) && !has_promised(asker, next.ask)) {
      call_outcome lost{handler_kind::unknown, "the message or its result was lost in a salvage of the cluster"};
      post(asker, {.message = next.message, .ask = next.ask, .outcome = std::move(lost), .is_probe = true});
    }
    return {};
  }
  is_serving_ask_ = true;
  auto result = run_handler(history_source::actor, next.message, asker);
  is_serving_ask_ = false;
  if (is_blocked(result))
    return std::string{result.payload.view()};
  if (result.code == status::accepted) {
    handlers_.return_result(decode<promise_ticket>(result.payload).value(), asker, next);
  } else if (result.code == status::not_yet) {
    rows_.change({name, encode(waiting_ask{next.message, {}, next.ask, record_.incarnation, handlers_.trace()})});
    ++record_.waiting_asks;
  } else {
    post(asker, {.message = next.message, .ask = next.ask, .outcome = to_outcome(result)});
  }
  return {};
}

bool actor_batch::has_promised(const durable_id& asker, std::uint64_t ask) const {
  auto is_found = false;
  rows_.scan(row_kind::promise, [&](const std::string& name, const bytes& value) {
    auto promise = decode_row<promise_row>(name, value);
    is_found = promise.ask == ask && promise.asker == asker;
    return !is_found;
  });
  return is_found;
}

/// Follows each change of the state. A pass that takes several runs is not restarted, or a busy actor would never get to
/// its last asks.
void actor_batch::recheck_asks() {
  if (record_.waiting_asks > asks_per_step && rows_.get(rows_.name(row_kind::recheck)))
    record_.needs_recheck = true;
  else if (record_.waiting_asks > 0)
    continue_recheck({});
}

/// Leaves to a later batch what does not fit into this one. A repair leaves everything, because it must not hang.
void actor_batch::continue_recheck(const std::string& first) {
  auto begin = rows_.name(row_kind::waiting_ask), end = begin;
  end.back() = '\1';
  std::vector<std::string> names;
  rows_.scan(std::max(begin, first), end, [&](const std::string& name, const bytes&) {
    names.push_back(name);
    return names.size() <= asks_per_step;
  });
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i == asks_per_step || is_full() || repair_ != nullptr)
      return rows_.put(rows_.name(row_kind::recheck), encode(names[i]), now());
    recheck_ask(names[i]);
  }
  if (std::exchange(record_.needs_recheck, false))
    rows_.put(rows_.name(row_kind::recheck), encode(begin), now());
}

void actor_batch::recheck_ask(const std::string& name) {
  auto stored = *rows_.get(name);
  auto waiting = decode_row<waiting_ask>(name, *stored.value);
  auto asker = parse_name(name)->peer();
  call_outcome outcome{waiting.continuation ? handler_kind::unknown : handler_kind::rejected,
                       describe_actor(rows_.actor()) + " was destroyed before it had a result"};
  auto is_same_incarnation = waiting.incarnation == record_.incarnation;
  if (is_same_incarnation && waiting.continuation && record_.has_made_promise) {
    outcome.reason = superseded_workflow_reason();
  } else if (is_same_incarnation) {
    trace_scope untraced{handlers_.trace(), {}}; // the read repeats, and is no part of the trace that has woken it
    auto read = waiting.continuation.value_or(waiting.message);
    auto result =
      is_read({read}) ? run_handler(history_source::actor, read, asker) : actor_response{status::unknown_fields};
    if (result.code == status::not_yet) {
      if (stored.deadline)
        rows_.change({name, stored.value});
      return;
    }
    if (result.code == status::unknown_fields)
      context_.counters->record_unknown_request(
        context_.partition, describe_actor(asker) + " waits for the read " + read.type + " at "
                              + describe_actor(rows_.actor()) + ", which the leader's release cannot run");
    outcome = to_outcome(result);
    // Once the message is applied, a bug must not look like a rejection, or the asker would compensate for it.
    if (is_blocked(result) || (outcome.is_bug && waiting.continuation)) {
      if (!stored.deadline || *stored.deadline <= now())
        rows_.put(name, *stored.value, now() + blocked_ask_backoff);
      return;
    }
  }
  remove_waiting_ask(name);
  outcome.is_applied = waiting.continuation && outcome.kind != handler_kind::completed;
  trace_scope traced{handlers_.trace(), waiting.trace};
  post(asker, {.message = std::move(waiting.message), .ask = waiting.ask, .outcome = std::move(outcome)});
}

void actor_batch::remove_waiting_ask(const std::string& name) {
  rows_.erase(name);
  require_invariant(record_.waiting_asks > 0, "an actor's record counts each of its waiting asks");
  --record_.waiting_asks;
}

// -- at the asker -----------------------------------------------------------------------------------------------------

/// Removes some ask rows of a destroyed actor, and returns the first remaining name. Only a read is cancelled: the result
/// of any other message must become a dead letter.
std::optional<std::string> actor_batch::cancel_asks(const garbage_row& names) {
  std::vector<row_change> found;
  rows_.scan(names.first, names.end, [&](const std::string& name, const bytes& value) {
    found.push_back({name, value});
    return found.size() <= asks_per_step;
  });
  for (std::size_t i = 0; i < found.size(); ++i) {
    const auto& name = found[i].name;
    if (i == asks_per_step || is_full())
      return name;
    auto ask = decode_row<ask_row>(name, *found[i].value);
    if (const auto* handler = context_.app->find_handler(ask.receiver, ask.message); handler && handler->is_read)
      post(ask.receiver, {.message = {ask.message, {}}, .ask = message_number(name), .is_cancellation = true});
    rows_.erase(name);
  }
  return std::nullopt;
}

/// Channels keep their order. A probe therefore follows the ask, and its response follows any outcome that still exists.
void actor_batch::probe_asks(const std::string& first) {
  auto salvage_time = context_.app->supervision->salvage_time();
  std::vector<row_change> found;
  rows_.scan(std::max(first, rows_.ask_row_name(record_.incarnation, 0)),
             rows_.ask_row_name(record_.incarnation + 1, 0), [&](const std::string& name, const bytes& value) {
               found.push_back({name, value});
               return found.size() < asks_per_step;
             });
  for (auto next = found.begin(); next != found.end() && !is_full(); ++next) {
    auto ask = decode_row<ask_row>(next->name, *next->value);
    if (!ask.needs_probe(next->name, salvage_time))
      continue;
    auto number = message_number(next->name);
    post(ask.receiver, {.message = {ask.message, {}}, .ask = number, .is_probe = true});
    ask.probed_for = salvage_time;
    rows_.put(
      next->name, encode(ask),
      {.due = wait_index_key(row_kind::ask, rows_.actor().type, time_of(hlc_timestamp{number})), .listed = true});
  }
}

/// Returns why the response to a probe must wait, or an empty string.
std::string actor_batch::end_lost_ask(const durable_id& callee, envelope response) {
  auto name = rows_.ask_row_name(record_.incarnation, response.ask);
  auto ask = rows_.load<ask_row>(name);
  if (!ask) // its outcome has arrived meanwhile
    return {};
  if (ask->payload) {
    response.message.payload = *std::move(ask->payload);
    return deliver_returned(callee, response);
  }
  rows_.erase(name);
  add_dead_letter({.receiver = callee,
                   .message = response.message,
                   .reason = response.outcome->reason + ", and no copy of the message was kept for the outcome handler",
                   .outcome = response.outcome});
  return {};
}

/// Only stores the outcome, because a repair must not depend on its handler.
void actor_batch::end_purged_ask(const durable_id& receiver, envelope purged) {
  auto name = rows_.ask_row_name(record_.incarnation, purged.ask);
  if (purged.ask == 0 || purged.outcome || purged.is_cancellation || purged.is_probe || !rows_.get(name))
    return;
  rows_.erase(name);
  rows_.put(rows_.name(row_kind::purged_ask, encode_number(purged.ask)),
            encode(purged_ask{receiver, std::move(purged.message), record_.incarnation, purged.trace}), now());
}

void actor_batch::deliver_purged_ask(const std::string& name, const bytes& value) {
  auto ask = decode_row<purged_ask>(name, value);
  trace_scope traced{handlers_.trace(), ask.trace};
  call_outcome outcome{handler_kind::unknown, "an operator discarded the message"};
  if (deliver_outcome(ask.receiver, ask.message, outcome, ask.incarnation).empty())
    rows_.erase(name);
  else
    rows_.put(name, value, now() + blocked_ask_backoff);
}

bool actor_batch::has_outcome_handler(const packed& message) const {
  const auto* type = context_.app->find(rows_.actor().type);
  return type != nullptr && type->find_outcome(message.type) != nullptr;
}

std::string actor_batch::deliver_outcome(const std::optional<durable_id>& callee, const packed& message,
                                         const call_outcome& outcome, std::optional<std::uint64_t> incarnation) {
  const auto* type = context_.app->find(rows_.actor().type);
  std::string error;
  if (incarnation != record_.incarnation) {
    error = incarnation ? "the actor was destroyed before this outcome arrived"
                        : "the actor was destroyed, or its ask was purged, before this outcome arrived";
  } else if (type != nullptr && type->find_outcome(message.type) == nullptr) {
    error = "the actor has no handler for outcome_of<" + message.type + ">";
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
