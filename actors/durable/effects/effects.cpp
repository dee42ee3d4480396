// An effect's row, from `emit` to its outcome (docs/internals/durable-actors.md). The attempts themselves run in effect_executor.cpp.
#include "actors/durable/handler/actor_batch.hpp"

namespace kommander::durable {

namespace {

/// Delay from a commit until its effects are retried, in case their host has stopped.
constexpr millis effect_retry_delay = std::chrono::seconds{2};

/// How long a new host waits for a heartbeat or the result of an attempt that an earlier host has dispatched.
constexpr millis attempt_lease = std::chrono::seconds{3};

bool is_used_up(const effect_policy& policy, std::uint64_t failures) {
  return policy.attempts != 0 && failures >= policy.attempts;
}

call_outcome used_up_outcome(const effect_row& effect) {
  return {handler_kind::unknown, truncate_reason("attempt " + std::to_string(effect.failures)
                                                 + " was the last one, and failed: " + effect.last_error)};
}

/// Grows while attempts have no result, as when the executor's queue is full.
millis redispatch_deadline(const host_context& context, const effect_row& effect) {
  return context.backoff_deadline(effect_retry_delay, effect.attempts - std::min(effect.attempts, effect.failures + 1),
                                  std::chrono::minutes{1});
}

/// The jitter keeps effects that have failed together from hitting their service together again.
millis retry_deadline(const host_context& context, const effect_policy& policy, std::uint64_t earlier_failures) {
  auto delay = exponential_backoff(policy.backoff, earlier_failures, policy.backoff_max);
  auto jitter = context.random() % static_cast<std::uint64_t>(delay.count() / 2 + 1);
  return time_of(context.now()) + delay - millis{static_cast<millis::rep>(jitter)};
}

std::string successor_of(const std::string& row) {
  return row.substr(0, row.size() - sizeof(std::uint64_t)) + encode_number(queue_position(row) + 1);
}

} // namespace

// -- rows -------------------------------------------------------------------------------------------------------------

std::string handler_invoker::effect_name_row(std::uint64_t incarnation, std::string_view name) const {
  return rows_.name(row_kind::effect_name, encode_number(incarnation).append(name));
}

std::optional<std::string> handler_invoker::find_effect(std::string_view name) const {
  return record_.named_effects != 0 ? rows_.load<std::string>(effect_name_row(record_.incarnation, name))
                                    : std::nullopt;
}

void handler_invoker::add_effect(effect_row effect, post_commit_actions& actions) {
  const auto* handler = context_.app->find_handler(self(), effect.effect.type, handler_kind::completed);
  effect.is_awaited = handler != nullptr;
  effect.needs_value = handler != nullptr && handler->response_shape != nullptr;
  auto row = rows_.name(row_kind::effect, encode_number(++record_.last_number));
  if (context_.app->policy_of(effect.effect.type).ordered) {
    auto queue = rows_.name(row_kind::effect_queue, effect.effect.type);
    auto last = rows_.load<std::string>(queue);
    row = last ? successor_of(*last) : row + encode_number(1);
    rows_.change({queue, encode(row)});
    if (last)
      return rows_.change({row, encode(effect)});
  } else if (!effect.name.empty()) {
    rows_.change({effect_name_row(effect.incarnation, effect.name), encode(row)});
    ++record_.named_effects;
  }
  record_attempt(row, std::move(effect), actions);
}

void handler_invoker::dispatch_effect(const std::string& row, effect_row effect, post_commit_actions& actions) {
  effect.attempt_id = context_.random();
  record_attempt(row, std::move(effect), actions);
}

void handler_invoker::record_attempt(const std::string& row, effect_row effect, post_commit_actions& actions) {
  if (!post_commit_.permit && participation_ != participation::remote)
    post_commit_.permit = context_.app->effect_dispatch->try_enter();
  if (!post_commit_.permit) {
    effect.is_dispatched = false;
    return rows_.put(row, encode(effect), {.due = now(), .listed = effect.failures != 0});
  }
  const auto* handler = context_.app->find_effect(effect.effect.type);
  ++effect.attempts;
  auto deadline = redispatch_deadline(context_, effect);
  effect.is_dispatched =
    handler != nullptr ? !effect.needs_value || handler->result_shape != nullptr : context_.is_standalone;
  if (!effect.is_dispatched)
    effect.last_error = std::string{"the leader has no handler for this effect"}
                        + (handler != nullptr ? " that returns a value" : "")
                        + "; set one with durable_options::on_effect";
  rows_.put(row, encode(effect), {.due = deadline, .listed = effect.failures != 0 || !effect.is_dispatched});
  if (effect.is_dispatched)
    actions.effects.insert_or_assign(row, std::move(effect));
}

void handler_invoker::release_name(effect_row& effect) {
  if (effect.name.empty())
    return;
  rows_.erase(effect_name_row(effect.incarnation, std::exchange(effect.name, {})));
  require_invariant(record_.named_effects > 0, "an actor's record counts each of its named effects");
  --record_.named_effects;
}

void handler_invoker::settle_effect(const std::string& row, effect_row& effect, call_outcome outcome,
                                    post_commit_actions& actions) {
  release_name(effect);
  outcome.id = effect.external_id();
  outcome.sequence = effect.sequence;
  effect.outcome = std::move(outcome);
  rows_.put(row, encode(effect), now());
  actions.effects.insert_or_assign(row, effect);
}

void handler_invoker::remove_effect(const std::string& row, effect_row effect) {
  release_name(effect);
  rows_.erase(row);
  if (queue_position(row) == 0)
    return;
  auto successor = successor_of(row);
  auto next = rows_.load<effect_row>(successor);
  if (!next)
    rows_.erase(rows_.name(row_kind::effect_queue, effect.effect.type));
  else if (next->outcome) // it was purged while it waited
    rows_.put(successor, encode(*next), now());
  else
    dispatch_effect(successor, *std::move(next), post_commit_);
}

// -- inputs -----------------------------------------------------------------------------------------------------------

void actor_batch::retry_effect(const std::string& name, effect_row effect) {
  if (job_.running_effects.contains(name) || outcome_.post_commit.effects.contains(name)
      || find_suspension(effect.effect.type))
    return;
  if (effect.outcome) {
    deliver_effect(name, std::move(effect));
    return deliver_purged_successors(name);
  }
  if (context_.app->effect_dispatch->is_closed()) // it stays due
    return;
  auto policy = context_.app->policy_of(effect.effect.type);
  // The previous host's executor may still report. Losing the last attempt is final, so that one gets longer.
  auto lease_end = job_.host_started_at + attempt_lease;
  if (is_used_up(policy, effect.failures + 1))
    lease_end += policy.timeout;
  if (effect.is_dispatched && now() < lease_end)
    return rows_.put(name, encode(effect), {.due = lease_end, .listed = effect.failures != 0});
  if (effect.is_dispatched && policy.attempts != 0) {
    ++effect.failures;
    effect.last_error = "its result was lost, as in a crash or a leader change";
  }
  if (!is_used_up(policy, effect.failures))
    return handlers_.dispatch_effect(name, std::move(effect), outcome_.post_commit);
  handlers_.settle_effect(name, effect, used_up_outcome(effect), outcome_.post_commit);
  deliver_effect(name, std::move(effect));
}

actor_response actor_batch::renew_lease(const effect_result& heartbeat) {
  auto stored = rows_.get(heartbeat.row);
  auto effect = stored ? std::optional{decode_row<effect_row>(heartbeat.row, *stored->value)} : std::nullopt;
  if (!effect || effect->id != heartbeat.id || effect->outcome) {
    outcome_.needs_read_barrier = true; // a deposed leader may not have the row yet
    return {status::not_found};
  }
  auto lease_end = now() + attempt_lease;
  if (effect->is_dispatched && effect->attempt_id == heartbeat.attempt && stored->deadline < lease_end)
    rows_.put(heartbeat.row, *stored->value, {.due = lease_end, .listed = stored->listed});
  return {};
}

input_result actor_batch::handle(const effect_result& input) {
  if (input.is_heartbeat)
    return renew_lease(input);
  auto effect = rows_.load<effect_row>(input.row);
  if (!effect || effect->id != input.id)
    return {};
  auto is_final = !input.last_error && !input.is_skipped;
  auto is_current = std::exchange(effect->is_dispatched, false) && effect->attempt_id == input.attempt;
  // A newer attempt may be running. It could refute a rejection, or overtake the next ordered effect.
  if (!is_current
      && (!is_final || input.outcome.kind != handler_kind::completed || effect->outcome
          || queue_position(input.row) != 0))
    return {};
  auto policy = context_.app->policy_of(effect->effect.type);
  auto retry_at = redispatch_deadline(context_, *effect);
  if (input.last_error) {
    retry_at = retry_deadline(context_, policy, effect->failures++);
    effect->last_error = truncate_reason(*input.last_error);
  }
  if (!effect->outcome && (is_final || is_used_up(policy, effect->failures)))
    handlers_.settle_effect(input.row, *effect, is_final ? input.outcome : used_up_outcome(*effect),
                            outcome_.post_commit);
  if (effect->outcome)
    deliver_effect(input.row, *std::move(effect));
  else
    rows_.put(input.row, encode(*effect), {.due = retry_at, .listed = effect->failures != 0});
  return {};
}

void actor_batch::deliver_effect(const std::string& name, effect_row effect) {
  trace_scope traced{handlers_.trace(), effect.trace};
  auto kind = effect.outcome->kind;
  if (kind == handler_kind::message || (kind == handler_kind::completed && !effect.is_awaited))
    return handlers_.remove_effect(name, std::move(effect));
  if (find_suspension(effect.effect.type)) // it stays due
    return;
  cause_scope caused{handlers_.cause(), effect_cause::of_outcome(effect.id)};
  auto blocker = effect.is_awaited && !has_outcome_handler(effect.effect)
                   ? "the leader's release has no handler for it; start one that has"
                   : deliver_outcome(std::nullopt, effect.effect, *effect.outcome, effect.incarnation);
  if (blocker.empty())
    return handlers_.remove_effect(name, std::move(effect));
  effect.last_error =
    truncate_reason("the effect has ended, but " + describe_input(effect.effect.type, kind) + " waits: " + blocker);
  ++effect.attempts;
  rows_.put(name, encode(effect), {.due = redispatch_deadline(context_, effect), .listed = true});
}

/// With a commit for each, a purged queue would hold up new ordered effects for minutes.
void actor_batch::deliver_purged_successors(std::string name) {
  while (queue_position(name) != 0 && !rows_.get(name) && !is_full()) {
    name = successor_of(name);
    auto next = rows_.load<effect_row>(name);
    if (!next || !next->outcome)
      return;
    deliver_effect(name, *std::move(next));
  }
}

call_outcome actor_batch::outcome_of_discard(const effect_row& effect) const {
  auto is_expected =
    effect.incarnation == record_.incarnation && (effect.is_awaited || has_outcome_handler(effect.effect));
  return {.kind = is_expected ? handler_kind::unknown : handler_kind::message,
          .reason = "an operator deleted the effect",
          .id = effect.external_id(),
          .sequence = effect.sequence};
}

void actor_batch::discard_effect(const std::string& name, effect_row effect) {
  trace_scope traced{handlers_.trace(), effect.trace};
  if (effect.outcome) { // it has ended after all, and its actor may still need the outcome
    add_dead_letter({rows_.actor(),
                     effect.effect,
                     "an operator deleted the effect while its outcome was waiting",
                     {},
                     effect.outcome,
                     effect.incarnation,
                     true});
    return handlers_.remove_effect(name, std::move(effect));
  }
  handlers_.settle_effect(name, effect, outcome_of_discard(effect), outcome_.post_commit);
  if (!effect.is_dispatched)
    deliver_effect(name, std::move(effect));
}

/// Only if no handler takes the outcome.
bool actor_batch::try_emit_again(const dead_letter& dead) {
  if (!dead.is_effect || dead.outcome->kind == handler_kind::completed || has_outcome_handler(dead.message))
    return false;
  // The service sees the former id. That may be an application's key, whereas an `id` is the cause of at most one outcome.
  effect_cause none;
  handlers_.add_effect({.effect = dead.message,
                        .id = next_effect_id(none, rows_.actor(), dead.message, context_.random),
                        .time = now(),
                        .incarnation = dead.incarnation.value_or(0),
                        .sequence = dead.outcome->sequence,
                        .trace = dead.trace,
                        .attempt_id = context_.random(),
                        .key = dead.outcome->id},
                       outcome_.post_commit);
  return true;
}

} // namespace kommander::durable
