// The life of a run: from the run queue to the pool, and from its verdict to its responses.
#include "actors/durable/processor/processor.hpp"

namespace kommander::durable {

namespace {

/// A type's runs in flight. Accepted work comes first: requests get what it leaves of their window, but always more than
/// a type has threads, so that neither it nor slow requests can starve them.
constexpr std::size_t accepted_window = 1024, request_window = 512, request_window_min = 80;

/// Runs of one queue on the pool.
constexpr std::size_t running_max = 256;

/// While the runs of one queue hold this much, further ones are deferred, even if they are on the pool already.
constexpr std::size_t queue_memory_bytes_max = std::size_t{16} << 20;

constexpr std::size_t run_inputs_max = 1024;

/// New runs wait while the uncommitted changes reach this size.
constexpr std::size_t uncommitted_bytes_max = std::size_t{16} << 20;

/// The last run has this share in `type_queues::mean_run_time`, and counts at most `run_time_max`.
constexpr int run_time_divisor = 64;
constexpr millis run_time_max{100};

std::optional<run_class> most_urgent_class(const activation& actor) {
  if (actor.is_backing_off)
    return std::nullopt;
  if (!actor.repairs.empty())
    return run_class::repair;
  std::optional<run_class> found;
  for (const auto& each : actor.inputs)
    found = std::min(found.value_or(run_class::request), class_of(*each.content));
  return found;
}

/// Repairs, claims and decisions must work when all handler threads are stuck, unless they run a handler themselves.
job_kind pool_for(const phase::running& run) {
  if (run.kind == run_class::transaction) {
    const auto* prepare = std::get_if<prepare_input>(run.inputs.front().content.get());
    return prepare != nullptr && prepare->content.claims.empty() ? job_kind::accepted : job_kind::internal;
  }
  if (run.kind == run_class::request)
    return job_kind::request;
  if (run.kind == run_class::repair && !is_repair(*run.inputs.front().content, repair_kind::send))
    return job_kind::internal;
  return job_kind::accepted;
}

std::uint64_t oldest_pushed_number(const input_list& inputs) {
  auto oldest = UINT64_MAX;
  for (const auto& each : inputs)
    if (const auto* incoming = std::get_if<inbox_input>(each.content.get()))
      oldest = std::min(oldest, incoming->content.envelopes.front().position.number);
  return oldest;
}

/// A younger transaction must not add to the messages that one of this actor waits for, or that one could starve.
std::set<durable_id> channels_closed_to(const transaction_id& transaction, const activation& actor) {
  std::set<durable_id> closed;
  for (const auto& each : actor.inputs)
    if (each.transaction && each.transaction->cutoff < transaction.started_at)
      closed.insert_range(each.transaction->awaited);
  return closed;
}

/// Implements a job. A deferred run has no results.
batch_outcome run_unless_full(const host_context& context, const batch_job& job, std::atomic<std::size_t>& memory) {
  if (memory >= queue_memory_bytes_max)
    return {};
  auto outcome = run_batch(context, job);
  memory += outcome.memory_bytes;
  return outcome;
}

void leave_queue(activation& actor) {
  if (const auto* queued = std::get_if<phase::queued>(&actor.state))
    actor.queues->of(queued->kind).waiting.erase(queued->position);
  actor.state = phase::blocked{};
}

} // namespace

// -- starting ---------------------------------------------------------------------------------------------------------

/// A purge sees only stored messages.
bool processor::awaits_spill(const activation& actor) {
  if (actor.repairs.empty() || !is_repair(*actor.repairs.front().content, repair_kind::purge))
    return false;
  auto prefix = name_of(row_kind::outbox, *actor.id);
  return !outbox_.staged().find_all(prefix).empty();
}

/// Unset if the actor has nothing that it may run now.
std::optional<run_class> processor::next_class(const activation& actor) {
  const auto& others = actor.transaction_inputs;
  if (!others.empty() && std::holds_alternative<decision_input>(*others.front().content))
    return run_class::transaction;
  if (locks_.find(*actor.id) != nullptr)
    return std::nullopt;
  auto own = most_urgent_class(actor);
  if (others.empty() || (own && (own < run_class::transaction || actor.prefers_inputs)))
    return own;
  return run_class::transaction;
}

/// Moves an actor to the phase that its work calls for. It may be idle afterwards.
void processor::schedule(activation& actor) {
  require_invariant(!actor.is<phase::idle>(), "only an active actor is scheduled");
  if (actor.is<phase::running>())
    return;
  leave_queue(actor);
  actors_.unreserve(actor);
  if (!may_run_ahead(actor))
    drop_local_inputs(actor);
  auto kind = next_class(actor);
  if (!actor.finished.empty() && kind != run_class::local)
    return;
  if (kind == run_class::repair && awaits_spill(actor))
    return outbox_.staged().spill_all();
  if (!kind && actor.inputs.empty() && actor.repairs.empty() && actor.transaction_inputs.empty())
    return actors_.deactivate(actor);
  if (!kind)
    return;
  actors_.reserve(actor);
  auto& waiting = actor.queues->of(*kind).waiting;
  actor.state = phase::queued{*kind, waiting.insert(waiting.end(), &actor)};
}

void processor::start_runs() {
  auto& types = actors_.types();
  auto start = [&](run_class kind, std::size_t window) {
    for (auto& type : types) {
      auto& queue = type.of(kind);
      if (*queue.memory_bytes >= queue_memory_bytes_max)
        continue;
      while (!queue.waiting.empty() && queue.in_flight < window && queue.running < running_max)
        start_run(*queue.waiting.front());
    }
  };
  if (!pipeline_.is_open() || uncommitted_bytes_ >= uncommitted_bytes_max)
    return;
  if (outbox_.staged().is_full() || inbox_.staged().is_full())
    return;
  start(run_class::repair, accepted_window);
  start(run_class::local, SIZE_MAX);
  if (awaits_deliveries()) // further runs would send further messages, and the batch would never be complete
    return;
  start(run_class::transaction, SIZE_MAX); // prepared runs must not keep out the others of their transaction
  start(run_class::request, request_window_min);
  start(run_class::accepted, accepted_window);
  std::size_t accepted = 0;
  for (auto& type : types)
    accepted += type.of(run_class::accepted).in_flight + type.of(run_class::accepted).waiting.size();
  start(run_class::request, request_window - std::min(request_window, accepted));
}

void processor::start_run(activation& actor) {
  if (drop_local_inputs(actor, local_inputs::late)) // a push may have delivered them already
    return schedule(actor);
  phase::running run{std::get<phase::queued>(actor.state).kind, nullptr};
  require_invariant(actor.finished.empty() || run.kind == run_class::local,
                    "only a local message makes an actor run on uncommitted changes");
  leave_queue(actor);
  ++actor.queues->of(run.kind).running;
  ++actor.queues->of(run.kind).in_flight;
  auto& source = actor.queue_for(run.kind);
  auto count = &source == &actor.inputs ? std::min(source.size(), run_inputs_max) : 1;
  actor.prefers_inputs = run.kind == run_class::transaction;
  run.inputs.splice(run.inputs.end(), source, source.begin(),
                    std::next(source.begin(), static_cast<std::ptrdiff_t>(count)));
  run.job = make_job(actor, run.inputs);
  auto& queue = actor.queues->of(run.kind);
  auto work = [job = run.job, memory = queue.memory_bytes](const host_context& context) {
    return run_unless_full(context, *job, *memory);
  };
  auto on_done = [this, &actor, &queue, weak = std::weak_ptr{run.job}](failure_or<batch_outcome>& result) {
    if (auto job = weak.lock(); job && !job->is_fenced)
      on_run_finished(actor, result);
    else if (result)
      *queue.memory_bytes -= result->memory_bytes;
  };
  io_.submit(pool_for(run), std::move(work), std::move(on_done), actor.queues->name);
  actor.started_at = io_.now();
  actor.state = std::move(run);
}

std::shared_ptr<batch_job> processor::make_job(const activation& actor, const input_list& inputs) const {
  auto job = std::make_shared<batch_job>();
  job->actor = *actor.id;
  job->cached = actor.cached;
  job->committed_time = time_of(io_.committed_time);
  job->follows_fence = !actor.fenced.empty();
  job->host_started_at = io_.started_at;
  job->admission = scanner_.latest_backlog();
  job->indexes = indexes_.active();
  job->incomplete_keys = indexes_.incomplete_keys();
  if (const auto& earlier = inputs.front().transaction)
    job->verdict = earlier->verdict;
  if (const auto* prepare = std::get_if<prepare_input>(inputs.front().content.get()))
    job->closed_channels = channels_closed_to(prepare->content.id, actor);
  for (const auto& name : actor.due_rows)
    if (effects_.contains(name))
      job->running_effects.insert(name);
  for (const auto& earlier : actor.finished) {
    if (earlier.verdict)
      continue;
    for (const auto& [name, change] : earlier.outcome.changes)
      job->overlay.insert_or_assign(name, change);
    std::ranges::copy(earlier.outcome.receipts, std::back_inserter(job->uncommitted_receipts));
  }
  if (!actor.cached || actor.cached->record.outbox_messages > 0)
    job->staged = outbox_.staged_by(*actor.id);
  job->spills = outbox_.staged().spills();
  job->inputs.reserve(inputs.size());
  auto oldest = oldest_pushed_number(inputs);
  for (const auto& each : inputs) {
    if (const auto* incoming = std::get_if<inbox_input>(each.content.get()))
      inbox_.look_up(incoming->content, oldest, job->overlay);
    const auto* batch = std::get_if<request_batch>(each.content.get());
    job->inputs.push_back({each.content, batch != nullptr ? receipts_.find(*batch) : receipt_lookup{}});
  }
  return job;
}

// -- finishing --------------------------------------------------------------------------------------------------------

finished_run& processor::end_run(activation& actor) {
  auto run = std::get<phase::running>(std::exchange(actor.state, phase::blocked{}));
  --actor.queues->of(run.kind).running;
  actors_.unreserve(actor);
  return actor.finished.emplace_back(finished_run{actor, run.kind, std::move(run.inputs)});
}

void processor::on_run_finished(activation& actor, failure_or<batch_outcome>& result) {
  auto& running = std::get<phase::running>(actor.state);
  auto has_outdated_indexes = running.job->indexes != indexes_.active();
  auto spilled_to = std::move(running.spilled_to);
  auto& run = end_run(actor);
  if (!result)
    return decide(run, result.error());
  auto& outcome = run.outcome = std::move(result).value();
  if (run.inputs.empty())
    return decide(run, {status::errored, "the run has been discarded"});
  if (outcome.results.empty() || has_outdated_indexes)
    return defer(run);
  if (outcome.transaction && run.kind == run_class::local) { // it may have seen uncommitted changes
    history_of(run.inputs.front());                          // keeps further local messages from doing this again
    requeue(run);
    drop_local_inputs(actor);
    return decide(run, {status::errored, "the run has been deferred"});
  }
  requeue(run, outcome.results.size());
  auto& mean = actor.queues->mean_run_time;
  mean += (std::min(outcome.duration, run_time_max) - mean) / run_time_divisor;
  if (outcome.needs_space() && takes_only_removals()) // it would take the removals in its batch down with it
    return decide(run, disk_full_->error);
  if (!actor.cached)
    actor.cached = std::move(outcome.loaded);
  if (outcome.transaction)
    return begin_attempt(run, spilled_to);
  if (const auto* cast = std::get_if<vote>(&outcome.results.front()); cast && cast->kind == vote_kind::prepared) {
    const auto& prepare = std::get<prepare_input>(*run.inputs.front().content);
    on_locked(actor, prepare.content.id);
    if (prepare.is_local)
      return hold_participant(run);
  }
  // A local run may have seen uncommitted changes, so even without any of its own it shares their fate.
  if (outcome.has_changes() || run.kind == run_class::local) {
    join_batch(run);
  } else if (outcome.needs_read_barrier) {
    io_.output.readers.emplace_back([this, &run](const failure& barrier) { decide(run, barrier); });
  } else {
    return decide(run, {status::success, {}});
  }
  schedule(actor);
}

/// The actor keeps its place ahead of those that have not started, or it could be deferred again and again.
void processor::defer(finished_run& run) {
  auto& actor = run.actor;
  requeue(run);
  decide(run, {status::errored, "the run has been deferred"});
  if (auto* queued = std::get_if<phase::queued>(&actor.state)) {
    auto& waiting = actor.queues->of(queued->kind).waiting;
    waiting.splice(waiting.begin(), waiting, queued->position);
  }
}

/// Returns all but the first `kept` inputs to the front of their queue.
void processor::requeue(finished_run& run, std::size_t kept) {
  require_invariant(kept <= run.inputs.size(), "each result of a run has an input");
  auto& queue = run.actor.queue_for(run.kind);
  queue.splice(queue.begin(), run.inputs, std::next(run.inputs.begin(), static_cast<std::ptrdiff_t>(kept)),
               run.inputs.end());
}

/// Runs complete in order, or a waiting read could subscribe after the change that should wake it.
void processor::decide(finished_run& run, const failure& verdict) {
  require_invariant(!run.verdict, "a run gets one verdict");
  run.verdict = verdict;
  for (auto& each : run.inputs)
    stop_awaiting(each);
  auto& actor = run.actor;
  while (!actor.finished.empty() && actor.finished.front().verdict) {
    complete(actor.finished.front());
    actor.finished.pop_front();
  }
  schedule(actor);
}

void processor::complete(finished_run& run) {
  auto& actor = run.actor;
  auto& outcome = run.outcome;
  auto& queue = actor.queues->of(run.kind);
  --queue.in_flight;
  *queue.memory_bytes -= outcome.memory_bytes;
  if (run.coordinates != 0)
    on_attempt_completed(run);
  if (run.verdict->code != status::success) {
    finish_spans(outcome, proposal_outcome::not_applied);
    for (const auto& input : run.inputs) {
      reject(input, *run.verdict);
      release(actor, input);
    }
    if (!run.inputs.empty()) // leaves its due rows to the next backlog scan, rather than retrying them at once
      for (auto each : due_queues)
        skipped_.erase({*actor.id, each});
    return;
  }
  finish_spans(outcome, proposal_outcome::applied);
  if (outcome.lock)
    locks_.add(*actor.id, std::move(*outcome.lock));
  if (outcome.unlocks)
    locks_.remove(*actor.id);
  if (outcome.refusing_key != 0)
    indexes_.on_refused_claim(outcome.refusing_key);
  auto result = outcome.results.begin();
  for (const auto& input : run.inputs) {
    if (const auto* batch = std::get_if<request_batch>(input.content.get()); batch != nullptr && batch->subscription)
      std::get<request_batch_result>(*result).responses.push_back(
        subscriptions_.subscribe(*batch, outcome.stamp_before));
    respond(input, *result++);
    release(actor, input);
  }
  scanner_.on_commit(outcome.deadlines);
  subscriptions_.observe(*actor.id, outcome.stamp_after);
  for (const auto& receiver : outcome.post_commit.receivers)
    outbox_.wake({*actor.id, receiver});
  effects_.start(*actor.id, outcome);
}

/// Other inputs than requests are retried without limit, as on a full disk, so their discarded runs leave no span.
void processor::finish_spans(batch_outcome& outcome, proposal_outcome commit) {
  for (auto& span : std::exchange(outcome.spans, {})) {
    if (commit != proposal_outcome::applied)
      span->outcome = commit == proposal_outcome::unknown ? "unknown" : "not_applied";
    if (commit != proposal_outcome::not_applied || span->kind == span_kind::request)
      io_.context->app->tracing->finish(std::move(span));
  }
}

} // namespace kommander::durable
