// The participant's side of a transaction (docs/internals/durable-transactions.md): admits prepares by wait-die, and takes decisions.
#include "actors/durable/processor/processor.hpp"
#include "actors/durable/wire_status.hpp"

namespace kommander::durable {

namespace {

vote conflict_at(const durable_id& actor) {
  auto reason = with_cause(status::lock_conflict, "other transactions keep " + describe_actor(actor) + " locked");
  return {vote_kind::conflict, {status::proposal_queue_full, bytes{std::move(reason)}}};
}

vote stalled_at(const durable_id& actor, const actor_lock& lock) {
  return {vote_kind::unavailable,
          {status::no_worker, bytes{with_cause(status::lock_conflict, describe_lock(actor, lock))}}};
}

/// Wait-die (Rosenkrantz, Stearns and Lewis, 1978): only an older transaction waits, so no cycle can form.
bool may_wait(const transaction_id& waiter, const transaction_id& holder) {
  return waiter.started_at < holder.started_at;
}

} // namespace

void processor::serve_transaction_input(const durable_id& id, queued_input input) {
  if (startup_ != startup::complete) // the locks are not known yet
    return reject(input, {status::no_worker, "the leader of " + describe_actor(id) + " is still starting"});
  const auto* prepare = std::get_if<prepare_input>(input.content.get());
  // Each step must be later than its cause, so that no backup has one without the other.
  auto time = prepare != nullptr ? prepare->content.time : std::get<decision_input>(*input.content).content.time;
  if (auto advanced = io_.context->advance(time); !advanced)
    return reject(input, advanced.error());
  if (prepare != nullptr)
    serve_prepare(id, std::move(input));
  else
    serve_decision(id, std::move(input));
}

// -- prepares ---------------------------------------------------------------------------------------------------------

void processor::serve_prepare(const durable_id& id, queued_input input) {
  if (auto cast = check_prepare(id, std::get<prepare_input>(*input.content).content.id))
    return respond_to_prepare(input, *std::move(cast));
  if (auto error = check_capacity(actors_.find_active(id), input))
    return reject(input, *error);
  enqueue(id, std::move(input));
}

/// Returns the vote for a prepare that must not wait.
std::optional<vote> processor::check_prepare(const durable_id& id, const transaction_id& transaction) {
  if (const auto* lock = locks_.find(id); lock != nullptr && !lock->is_decided) {
    if (lock->transaction.attempt == transaction.attempt && lock->cast)
      return lock->cast;
    if (locks_.is_stalled(*lock))
      return stalled_at(id, *lock);
    if (!may_wait(transaction, lock->transaction))
      return conflict_at(id);
  }
  const auto* actor = actors_.find_active(id);
  if (actor == nullptr)
    return std::nullopt;
  for (const auto& run : actor->finished) {
    auto holder = run.outcome.lock ? run.outcome.lock->transaction : run.held_for;
    if (holder && !may_wait(transaction, *holder))
      return conflict_at(id);
  }
  return std::nullopt;
}

/// The caller schedules the actor, unless it has a finished run.
void processor::decline_prepares(activation& actor, const std::function<bool(const transaction_id&)>& selects,
                                 const vote& cast) {
  actor.transaction_inputs.remove_if([&](const queued_input& each) {
    const auto* prepare = std::get_if<prepare_input>(each.content.get());
    if (prepare == nullptr || !selects(prepare->content.id))
      return false;
    respond_to_prepare(each, cast);
    release(actor, each);
    return true;
  });
}

void processor::on_locked(activation& actor, const transaction_id& holder) {
  if (!actor.transaction_inputs.empty())
    decline_prepares(
      actor, [&](const transaction_id& waiter) { return !may_wait(waiter, holder); }, conflict_at(*actor.id));
}

void processor::respond_to_prepare(const queued_input& input, vote cast) {
  const auto& prepare = std::get<prepare_input>(*input.content);
  if (prepare.is_local) {
    attempts_.queue_vote(prepare.content.id.attempt, prepare.content.participant, std::move(cast));
  } else {
    cast.time = io_.context->now();
    tasks_.complete(input.slot, {status::success, encode(cast)});
  }
}

// -- decisions --------------------------------------------------------------------------------------------------------

/// It bypasses the limits of the queues. Only the intent's own decision joins them, and a retry joins that.
void processor::serve_decision(const durable_id& id, queued_input input) {
  const auto& decided = std::get<decision_input>(*input.content).content;
  auto is_preparing = false;
  if (auto* actor = decided.intent == 0 ? actors_.find_active(id) : nullptr) {
    auto is_aborted = [&](const transaction_id& each) { return each.attempt == decided.attempt; };
    auto waiting = actor->transaction_inputs.size();
    decline_prepares(*actor, is_aborted, conflict_at(id));
    actor->for_each_input([&](const queued_input& each) {
      const auto* prepare = std::get_if<prepare_input>(each.content.get());
      is_preparing = is_preparing || (prepare != nullptr && !prepare->is_local && is_aborted(prepare->content.id));
    });
    if (actor->transaction_inputs.size() != waiting)
      schedule(*actor);
  }
  auto* lock = locks_.find(id);
  auto is_locked = lock != nullptr && lock->transaction.attempt == decided.attempt
                   && (decided.intent == 0 || decided.intent == lock->intent);
  if (is_locked)
    lock->is_decided = true;
  if (is_locked || is_preparing) {
    enqueue(id, std::move(input));
  } else if (decided.intent == 0) {
    tasks_.complete(input.slot, {status::success, encode(io_.context->now())});
  } else { // a deposed leader may not know of the intent
    io_.output.readers.emplace_back([this, slot = input.slot](const failure& barrier) {
      auto is_confirmed = barrier.code == status::success;
      tasks_.complete(slot, is_confirmed ? actor_response{status::success, encode(io_.context->now())}
                                         : actor_response{status::errored, bytes{barrier.message}});
    });
  }
}

void processor::on_aborted(const durable_id& actor, const actor_lock& lock) {
  auto is_queued = false;
  if (auto* active = actors_.find_active(actor))
    active->for_each_input([&](const queued_input& each) {
      is_queued = is_queued || std::holds_alternative<decision_input>(*each.content);
    });
  if (is_queued)
    return;
  decision_input abort{.content = {actor, lock.transaction.attempt},
                       .is_in_doubt = lock.prepared_at <= io_.context->app->supervision->salvage_time()};
  serve_decision(actor, {std::make_shared<actor_input>(std::move(abort))});
}

/// Other transactions would keep their own actors locked, and a repair would surprise its operator much later.
void processor::on_stalled(const durable_id& id, const actor_lock& lock) {
  auto* actor = actors_.find_active(id);
  if (actor == nullptr || !actor->is<phase::blocked>())
    return;
  decline_prepares(
    *actor, [](const transaction_id&) { return true; }, stalled_at(id, lock));
  for (const auto& input : std::exchange(actor->repairs, {})) {
    reject(input, {status::proposal_queue_full,
                   with_cause(status::lock_conflict, describe_lock(id, lock) + "; resolve the findings, and retry")});
    release(*actor, input);
  }
  schedule(*actor);
}

} // namespace kommander::durable
