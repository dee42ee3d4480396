// The coordinator's side of a transaction (docs/internals/durable-transactions.md). An attempt lives in memory until it commits.
#include <spdlog/fmt/fmt.h>

#include "actors/durable/processor/processor.hpp"
#include "actors/durable/wire_status.hpp"

namespace kommander::durable {

namespace {

/// The backfill of few actors ends within this time. A longer wait would hold up the actor's reads, and its own backfill.
constexpr millis backfill_wait_max{250};

/// Limit on one attempt, unless it has the deadline of a request.
constexpr millis attempt_time_max = std::chrono::seconds{30};

/// An actor runs no later request between the attempts of a transaction, so it gives up after this long.
constexpr millis conflict_time_max = std::chrono::seconds{5};

/// The backoff doubles up to this limit, or up to a part of the transaction's age if that is more. Otherwise the retries of
/// a crowd at one actor would grow with the square of its size.
constexpr millis conflict_backoff{2}, conflict_backoff_max{32};
constexpr int backoff_age_divisor = 4;

/// How long a transaction waits for earlier messages until later work first overtakes it.
constexpr millis cutoff_delay_min{50};

const failure attempt_aborted{status::errored, "the transaction attempt was aborted"};

/// True if someone waits for the result, and retries the input or reports its error.
bool has_caller(const actor_input& input) {
  return std::holds_alternative<request_batch>(input) || std::holds_alternative<repair_actor>(input);
}

/// True if the client gives the request up before `time`.
bool expires_before(const actor_input& input, millis time) {
  const auto* batch = std::get_if<request_batch>(&input);
  return batch != nullptr && !batch->subscription && batch->deadline - deadline_margin < time;
}

/// False if the same transaction may commit later.
bool is_rejection(const actor_response& verdict) {
  return !is_applied(verdict) && !is_blocked(verdict) && verdict.code != status::disk_full
         && verdict.code != status::no_worker;
}

/// Selects the inputs that go ahead of a transaction that waits for messages: older messages, older transactions that
/// have been overtaken themselves, and reads, which send nothing.
bool may_overtake(const queued_input& input, std::uint64_t cutoff, const application& app) {
  if (const auto* incoming = std::get_if<inbox_input>(input.content.get()))
    return incoming->content.envelopes.front().position.number < cutoff;
  if (input.transaction)
    return input.transaction->started_at < cutoff;
  const auto* batch = std::get_if<request_batch>(input.content.get());
  return batch != nullptr && std::ranges::all_of(batch->requests, [&](const actor_request& each) {
           const auto* handler = app.find_handler(batch->actor, each.message.type);
           return handler != nullptr && handler->is_read;
         });
}

vote unreachable_vote(const durable_id& participant, const failure& error) {
  auto reason = fmt::format("{} did not vote on the transaction: {}", describe_actor(participant), error.message);
  return {vote_kind::unavailable, {status::no_worker, bytes{std::move(reason)}}};
}

} // namespace

// -- preparing --------------------------------------------------------------------------------------------------------

transaction_history& processor::history_of(queued_input& input) {
  if (!input.transaction)
    input.transaction = std::make_shared<transaction_history>(transaction_history{io_.context->now().time});
  return *input.transaction;
}

void processor::begin_attempt(finished_run& run, const std::set<durable_id>& spilled_to) {
  require_invariant(run.inputs.size() == 1 && run.actor.finished.size() == 1, "a transaction has a run of its own");
  auto& input = run.inputs.front();
  auto& request = *run.outcome.transaction;
  history_of(input).verdict.reset();
  if (request.blocked && !has_caller(*input.content))
    return rerun_with_verdict(run, *request.blocked);
  if (request.incomplete_key != 0
      && io_.now() - time_of(hlc_timestamp{input.transaction->started_at}) >= backfill_wait_max) {
    indexes_.on_refused_claim(request.incomplete_key);
    return fail_transaction(run, {status::no_worker, std::string{request.delay->payload.view()}}, {});
  }
  if (request.delay)
    return retry_transaction(run, *request.delay);
  if (follows_open_message(run, spilled_to))
    return await_earlier_messages(run);
  const transaction_id id{input.transaction->started_at, io_.context->new_version()};
  const auto* batch = std::get_if<request_batch>(input.content.get());
  auto deadline = batch != nullptr && !batch->subscription ? batch->deadline : io_.now() + attempt_time_max;
  ballot votes{run.outcome.size + request.response.size()};
  for (const auto& each : request.enlisted)
    votes.enlist(each.participant);
  attempts_.add(id.attempt, {&run, std::move(votes), deadline, indexes_.active()});
  run.held_for = id;
  run.coordinates = id.attempt;
  on_locked(run.actor, id);
  schedule(run.actor);
  for (auto& [participant, messages] : request.enlisted)
    send_prepare(
      {id, *run.actor.id, participant, std::move(messages), request.origin, io_.context->now(), {}, request.trace});
  if (request.enlisted.empty())
    conclude_attempt(id.attempt, {vote_kind::prepared});
}

/// The claims follow all handlers, whose states decide them. Returns false if there are none.
bool processor::prepare_claims(open_attempt& attempt) {
  const auto& run = *attempt.coordinator;
  std::map<durable_id, std::vector<claim_change>> by_bucket;
  for (const auto& changes : {claim_changes(*attempt.indexes, run.outcome.changes), attempt.votes.claims()})
    for (const auto& each : changes)
      by_bucket[parse_name(each.name).value_or(row_name{}).actor].push_back(each);
  for (auto& [bucket, claims] : by_bucket) {
    attempt.votes.enlist(bucket);
    send_prepare({.id = run.held_for.value(),
                  .coordinator = *run.actor.id,
                  .participant = bucket,
                  .origin = run.outcome.transaction->origin,
                  .time = io_.context->now(),
                  .claims = std::move(claims)});
  }
  return !by_bucket.empty();
}

/// Enlisted messages must not overtake sent ones. To wait for those with a lock could deadlock, since their handlers may
/// need this actor in turn.
bool processor::follows_open_message(const finished_run& run, const std::set<durable_id>& spilled_to) const {
  const auto& request = *run.outcome.transaction;
  if (request.has_stored_message)
    return true;
  if (request.origin == transaction_origin::snapshot_read)
    return false;
  for (const auto& each : request.enlisted) {
    if (spilled_to.contains(each.participant)) // it may have reached the store after the run had looked
      return true;
    auto prefix = name_of(row_kind::outbox, *run.actor.id, encode_id(each.participant));
    for (const auto* message : outbox_.staged().find_all(prefix))
      if (!message->is_obsolete)
        return true;
  }
  return false;
}

void processor::send_prepare(prepare_request request) {
  if (!io_.context->keys.contains(hash_of(request.participant)))
    return send_remote_prepare(std::make_shared<const prepare_request>(std::move(request)));
  auto participant = request.participant;
  queued_input input{.content = nullptr, .size = input_overhead_bytes};
  for (const auto& each : request.messages)
    input.size += each.payload.size();
  input.content = std::make_shared<actor_input>(prepare_input{std::move(request), true});
  serve_prepare(participant, std::move(input));
}

void processor::send_remote_prepare(const std::shared_ptr<const prepare_request>& request) {
  peers_.send(request->participant, *request, [this, request](const failure_or<bytes>& response) {
    const auto& participant = request->participant;
    auto attempt = request->id.attempt;
    auto cast = response ? decode<vote>(*response) : response.error();
    if (attempts_.find(attempt) == nullptr) {
      if (!cast || cast->kind == vote_kind::prepared) // the first abort may have overtaken the prepare
        abort_at(participant, attempt);
      return;
    }
    if (!cast && cast.error().code == status::pending)
      return send_remote_prepare(request);
    // The commit must be later than the intent, or a backup could have only the commit.
    if (auto advanced = cast ? io_.context->advance(cast->time) : done{}; !advanced)
      cast = advanced.error();
    attempts_.queue_vote(attempt, participant, cast ? *std::move(cast) : unreachable_vote(participant, cast.error()));
  });
}

/// Its memory counts for the coordinator's queue, or a full queue of prepared runs would defer the ones that they wait for.
void processor::hold_participant(finished_run& run) {
  const auto& request = std::get<prepare_input>(*run.inputs.front().content).content;
  auto* attempt = attempts_.find(request.id.attempt);
  if (attempt == nullptr)
    return decide(run, attempt_aborted);
  auto& coordinator = *attempt->coordinator;
  auto memory = std::exchange(run.outcome.memory_bytes, 0);
  *run.actor.queues->of(run.kind).memory_bytes -= memory;
  *coordinator.actor.queues->of(coordinator.kind).memory_bytes += memory;
  coordinator.outcome.memory_bytes += memory;
  run.held_for = request.id;
  attempt->local.push_back(&run);
  respond_to_prepare(run.inputs.front(), std::get<vote>(run.outcome.results.front()));
  schedule(run.actor);
}

// -- deciding ---------------------------------------------------------------------------------------------------------

void processor::poll_attempts() {
  while (auto id = attempts_.find_overdue())
    fail_transaction(abort_attempt(*id),
                     {status::no_worker, "the participants of the transaction did not vote in time"});
  while (auto decided = attempts_.count_votes())
    conclude_attempt(decided->first, decided->second);
  while (auto coordinator = attempts_.take_due_retry()) {
    auto* actor = actors_.find(*coordinator);
    if (actor != nullptr && std::exchange(actor->is_backing_off, false) && actor->is<phase::blocked>())
      schedule(*actor);
  }
}

void processor::conclude_attempt(std::uint64_t id, const vote& result) {
  auto& attempt = *attempts_.find(id);
  const auto& request = *attempt.coordinator->outcome.transaction;
  if (result.kind == vote_kind::rejected) {
    count_attempt(*attempt.coordinator, {.rejections = 1});
    return rerun_with_verdict(abort_attempt(id), result.response);
  }
  if (result.kind == vote_kind::conflict)
    return retry_transaction(abort_attempt(id), result.response);
  if (result.kind != vote_kind::prepared)
    return fail_transaction(abort_attempt(id), {status::no_worker, std::string{result.response.payload.view()}});
  if (!std::exchange(attempt.has_sent_claims, true) && prepare_claims(attempt))
    return;
  if (request.origin != transaction_origin::snapshot_read)
    return commit_attempt(id, attempt);
  // All actors are locked at this instant, and there is nothing to commit.
  auto results = attempt.votes.responses();
  results.insert(results.begin(), request.response);
  auto all = encode(results);
  auto error = check_size("the result of the snapshot read", all.size(), durable_message_bytes_max);
  rerun_with_verdict(abort_attempt(id), actor_response::of(error ? failure_or<bytes>{*error} : all));
}

/// The runs join one batch, which also has the decision for the participants in other partitions.
void processor::commit_attempt(std::uint64_t id, open_attempt& attempt) {
  auto& coordinator = *attempt.coordinator;
  if (attempt.indexes != indexes_.active())
    return retry_transaction(
      abort_attempt(id),
      {status::proposal_queue_full, bytes{with_cause(status::index_not_ready, "the indexes have changed")}});
  auto needs_space = [](const finished_run* run) { return run->outcome.needs_space(); };
  if (takes_only_removals() && (needs_space(&coordinator) || std::ranges::any_of(attempt.local, needs_space)))
    return rerun_with_verdict(abort_attempt(id), actor_response::of(disk_full_->error));
  if (auto intents = attempt.votes.intents(); !intents.empty()) {
    row_change row{.name = name_of(row_kind::decision, *coordinator.actor.id, encode_number(id)),
                   .value = encode(decision_row{std::move(intents)}),
                   .deadline = transaction_index_key()};
    coordinator.outcome.size += row.name.size() + row.value->size() + change_overhead_bytes;
    coordinator.outcome.changes.emplace(row.name, row);
  }
  attempts_.begin_commit(id);
  auto runs = std::exchange(attempt.local, {});
  runs.push_back(&coordinator);
  std::size_t size = 0;
  for (const auto* run : runs)
    size += run->outcome.size;
  make_space(size);
  for (auto* run : runs) {
    run->held_for.reset();
    add_to_batch(*run);
  }
  for (auto* run : runs)
    deliver_locally(*run);
}

/// Releases the participants. Returns the coordinator's run, which still needs its verdict.
finished_run& processor::abort_attempt(std::uint64_t id) {
  auto attempt = attempts_.remove(id);
  for (auto* run : attempt.local)
    decide(*run, attempt_aborted);
  for (const auto& participant : attempt.votes.possibly_locked())
    abort_at(participant, id);
  attempt.coordinator->coordinates = 0;
  return *attempt.coordinator;
}

/// An abort may be lost, because a participant with an intent asks for it too.
void processor::abort_at(const durable_id& participant, std::uint64_t attempt) {
  decision abort{participant, attempt};
  if (io_.context->keys.contains(hash_of(participant)))
    serve_decision(participant, {std::make_shared<actor_input>(decision_input{std::move(abort)})});
  else
    peers_.send(participant, abort, [](const failure_or<bytes>&) {});
}

/// The coordinator's batch has been committed or discarded.
void processor::on_attempt_completed(const finished_run& run) {
  auto id = run.coordinates;
  auto attempt = attempts_.remove(id);
  require_invariant(attempt.is_committing, "only the outcome of its batch ends a run with an open attempt");
  auto intents = attempt.votes.intents();
  if (run.verdict->code != status::success) {
    for (const auto& each : intents)
      abort_at(each.participant, id);
    return;
  }
  count_attempt(run, {.commits = 1});
  if (!intents.empty())
    decisions_.add(name_of(row_kind::decision, *run.actor.id, encode_number(id)), {std::move(intents)});
}

void processor::count_attempt(const finished_run& run, type_metrics ending) {
  io_.context->counters->adjust_gauges(run.actor.id->type, ending);
}

/// An attempt that is neither open nor committed can never commit, provided that this is still the leader.
void processor::serve_abort_query(task_slot slot, const abort_query& query) {
  if (!io_.context->keys.contains(hash_of(query.coordinator)))
    return tasks_.complete(slot, {status::partition_moved, bytes{"another partition serves the actor"}});
  if (startup_ != startup::complete || attempts_.find(query.attempt) != nullptr || decisions_.contains(query.attempt))
    return tasks_.complete(slot, {status::success, encode(false)});
  io_.output.readers.emplace_back([this, slot](const failure& barrier) {
    tasks_.complete(slot, {status::success, encode(barrier.code == status::success)});
  });
}

// -- after an abort ---------------------------------------------------------------------------------------------------

/// The input keeps its place and its age, so that it eventually wins.
void processor::retry_transaction(finished_run& run, const actor_response& conflict) {
  auto& history = *run.inputs.front().transaction;
  auto age = io_.now() - time_of(hlc_timestamp{history.started_at});
  auto delay = exponential_backoff(conflict_backoff, history.conflicts++,
                                   std::max(conflict_backoff_max, age / backoff_age_divisor));
  if (age >= conflict_time_max || expires_before(*run.inputs.front().content, io_.now() + delay))
    return fail_transaction(run, {status::no_worker, std::string{conflict.payload.view()}}, delay);
  count_attempt(run, {.conflicts = 1});
  auto jitter = io_.context->random() % static_cast<std::uint64_t>(delay.count());
  attempts_.back_off(*run.actor.id, io_.now() + delay - millis{static_cast<millis::rep>(jitter)});
  run.actor.is_backing_off = true;
  requeue(run);
  decide(run, attempt_aborted);
}

/// The participant may in turn be waiting for this actor, so other work must be able to overtake the transaction. But that
/// can send further messages, so only work from before the cutoff may. The cutoff moves each time the wait has doubled.
void processor::await_earlier_messages(finished_run& run) {
  auto& history = *run.inputs.front().transaction;
  for (const auto& each : run.outcome.transaction->enlisted)
    history.awaited.insert(each.participant);
  auto cutoff = time_of(hlc_timestamp{history.cutoff});
  if (io_.now() >= cutoff + std::max(cutoff_delay_min, cutoff - time_of(hlc_timestamp{history.started_at})))
    history.cutoff = io_.context->now().time;
  cleanup_.hurry(); // an acknowledged message counts as open until its row is removed
  auto& inputs = run.actor.inputs;
  auto overtakes = [&](const queued_input& each) { return may_overtake(each, history.cutoff, *io_.context->app); };
  // Yields alternate with backoffs, or two waiting transactions would overtake each other without a pause.
  history.has_yielded = !history.has_yielded && run.kind != run_class::repair && std::ranges::any_of(inputs, overtakes);
  if (!history.has_yielded)
    return retry_transaction(
      run,
      {status::proposal_queue_full,
       bytes{with_cause(status::lock_conflict, "a participant has not handled an earlier message of this actor yet")}});
  input_list overtaking;
  for (auto next = inputs.begin(); next != inputs.end();)
    if (auto each = next++; overtakes(*each))
      overtaking.splice(overtaking.end(), inputs, each);
  count_attempt(run, {.conflicts = 1});
  requeue(run);
  inputs.splice(inputs.begin(), overtaking);
  decide(run, attempt_aborted);
}

/// A client retries a request until its timeout. Any other input waits in its row, where an operator sees the reason.
///
/// If no retry would follow in time, the error becomes the request's response. That is committed with a receipt, so the
/// caller learns the cause, and that the request is not applied, instead of an unknown outcome.
void processor::fail_transaction(finished_run& run, const failure& error, millis backoff) {
  count_attempt(run, {.failures = 1});
  const auto& input = *run.inputs.front().content;
  if (expires_before(input, io_.now() + std::max(backoff, retry_backoff_max)))
    rerun_with_verdict(run, actor_response::of(error));
  else if (has_caller(input))
    decide(run, error);
  else
    rerun_with_verdict(run, {status::proposal_queue_full, bytes{error.message}});
}

void processor::rerun_with_verdict(finished_run& run, actor_response response) {
  auto& input = run.inputs.front();
  // These causes lie outside this actor, so they must neither fail its input nor pass for its own suspension.
  if ((is_blocked(response) || response.code == status::disk_full) && !has_caller(*input.content))
    response.code = status::proposal_queue_full;
  const auto& request = *run.outcome.transaction;
  auto is_for_handler = request.handles_rejection && is_rejection(response);
  input.transaction->verdict = {request.subject, std::move(response), is_for_handler};
  run.actor.prefers_inputs = true;
  requeue(run);
  decide(run, attempt_aborted);
}

} // namespace kommander::durable
