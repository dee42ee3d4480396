#include "actors/durable/processor/processor.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// Batches in flight. Accepted work comes first: requests get what it leaves of their window, but always more than
/// there are threads, so that neither it nor slow requests can starve them.
constexpr std::size_t accepted_window = 1024, request_window = 512, request_window_min = 80;

/// Batches of one kind on the pool. It bounds the write sets that can appear beyond `pending_write_bytes_max`.
constexpr std::size_t running_batches_max = 128;

constexpr std::size_t batch_inputs_max = 1024;

/// New batches wait while the pending write sets reach this size.
constexpr std::size_t pending_write_bytes_max = std::size_t{16} << 20;

/// Limits on queued tasks. Half of the partition's is reserved for short queues, so that slow ones cannot close it.
constexpr std::size_t actor_input_bytes_max = std::size_t{4} << 20, input_bytes_max = std::size_t{64} << 20;
constexpr std::size_t input_overhead_bytes = 1024, waiting_requests_max = 2048;

/// Limits on due rows in memory. The others wait in the store.
constexpr std::size_t actor_due_rows_max = 256, queued_due_rows_max = 32'768, receipt_checks_max = 4096;
constexpr std::size_t queued_expiry_bytes_max = std::size_t{512} << 10;

/// How long a task waits for its actors. Operators get longer, because they see an error.
constexpr millis task_wait{1000};

/// For the metrics of an attempt that ends without a result.
request_batch_result unknown_batch_result() {
  return {.error = {status::pending}};
}

constexpr int batch_retries_max = 3;

/// Limits for one actor. A fenced handler runs again after the repair, so one that hangs takes another thread each time.
constexpr std::size_t queued_repairs_max = 16, fenced_batches_max = 4;

bool is_repair(const actor_input& input) {
  return std::holds_alternative<repair_actor>(input) || std::holds_alternative<incident>(input);
}

bool is_repair(const actor_input& input, repair_kind kind) {
  return std::holds_alternative<repair_actor>(input) && std::get<repair_actor>(input).kind == kind;
}

std::optional<failure> check_requests(const std::vector<actor_request>& requests) {
  for (const auto& each : requests) {
    if (auto error = check_size("a message", each.message.payload.size(), durable_message_bytes_max))
      return error;
    if (each.key && (each.key->empty() || each.key->size() > durable_name_bytes_max))
      return check_name("the idempotency key", *each.key);
  }
  return std::nullopt;
}

/// Validates a task and returns its actor. Any client can send a task, so nothing in it is trusted.
failure_or<durable_id> parse_task(host_task& task, bool is_bundled, actor_input& input) {
  auto owner = [](const std::string& name) { return parse_name(name).value_or(row_name{}).actor; };
  durable_id actor;
  std::optional<failure> error;
  if (auto* batch = std::get_if<request_batch>(&task)) {
    actor = batch->actor;
    error = check_requests(batch->requests);
    input = std::move(*batch);
  } else if (auto* incoming = std::get_if<push>(&task); incoming != nullptr && !incoming->envelopes.empty()) {
    actor = incoming->receiver;
    error = check_id(incoming->sender);
    input = inbox_input{std::move(*incoming)};
  } else if (auto* resolution = std::get_if<resolve_request>(&task);
             resolution != nullptr && !is_bundled) { // the audit log must see it
    actor = owner(resolution->row);
    input = std::move(*resolution);
  } else if (auto* repair = std::get_if<repair_actor>(&task); repair != nullptr && !is_bundled) {
    actor = repair->actor;
    input = std::move(*repair);
  } else if (auto* cause = std::get_if<incident>(&task); cause != nullptr && !is_bundled) {
    actor = cause->actor;
    input = incident{actor, truncate_reason(cause->handler), cause->time, truncate_reason(cause->reason)};
  } else if (auto* effect = std::get_if<effect_result>(&task)) {
    actor = owner(effect->row);
    input = std::move(*effect);
  } else {
    error = invalid_argument("the task is malformed; send messages through a handle");
  }
  if (error = error ? error : check_id(actor); error)
    return *error;
  return actor;
}

/// True if the result of `original` also serves as that of `next`.
bool is_retry_of(const actor_input& original, const actor_input& next) {
  if (auto* a = std::get_if<request_batch>(&original), *b = std::get_if<request_batch>(&next);
      a != nullptr && b != nullptr)
    return a->number == b->number && a->client_id == b->client_id;
  if (auto* a = std::get_if<effect_result>(&original), *b = std::get_if<effect_result>(&next);
      a != nullptr && b != nullptr)
    return a->id == b->id && a->row == b->row && a->attempt == b->attempt;
  auto *a = std::get_if<inbox_input>(&original), *b = std::get_if<inbox_input>(&next);
  return a != nullptr && b != nullptr && a->content.envelopes.front().position == b->content.envelopes.front().position
         && a->content.sender == b->content.sender;
}

} // namespace

host_state::host_state(host_context context) : io_{std::make_shared<host_context>(std::move(context))} {}

host_state::~host_state() {
  for (const auto& each : running_effects_)
    *each.second.is_claimed = true;
  for (auto& [actor, state] : actors_) {
    finish_spans(state, proposal_outcome::unknown); // the next leader may commit the write set
    io_.context->counters->adjust_gauges(actor.type, {.active = -1});
    for (const auto& each : state.inputs)
      measure_requests(each, unknown_batch_result());
    if (state.running)
      state.running->is_fenced = true;
  }
}

void host_state::set_rules_version(std::uint32_t version) {
  is_enabled_ = version >= rules_version;
  io_.context->counters->set_backlog(io_.context->partition, std::make_shared<backlog>());
}

host_output host_state::take_output() {
  for (; !awaiting_retry_.empty() && io_.is_due(awaiting_retry_.front().first); awaiting_retry_.pop_front())
    propose_write_set(awaiting_retry_.front().second);
  auto start = [this](run_queue& queue, std::size_t window) {
    while (!queue.waiting.empty() && queue.in_flight < window && queue.running < running_batches_max
           && pending_bytes_ < pending_write_bytes_max)
      start_batch(queue.waiting.front());
  };
  start(repairs_, accepted_window);
  start(requests_, request_window_min);
  start(accepted_, accepted_window);
  start(requests_, request_window - std::min(request_window, accepted_.in_flight + accepted_.waiting.size()));
  if (is_enabled_)
    poll_due_rows();
  outbox_.flush();
  inbox_.flush();
  cleanup_.flush();
  tasks_.flush();
  subscriptions_.flush();
  return std::exchange(io_.output, {});
}

// -- tasks ------------------------------------------------------------------------------------------------------------

void host_state::on_task(task_id task, const bytes& payload) {
  auto content = decode<host_task>(payload);
  if (const auto* poll = content ? std::get_if<change_poll>(&*content) : nullptr)
    return subscriptions_.on_poll(task, *poll);
  const auto* all = content ? std::get_if<bundle>(&*content) : nullptr;
  if (all == nullptr || all->items.empty() || all->items.size() > bundle_items_max) {
    tasks_.open(task, std::nullopt,
                content && std::holds_alternative<effect_result>(*content) ? task_wait : 5 * task_wait);
    return on_item({task}, std::move(content), payload.size(), false);
  }
  tasks_.open(task, all->items.size(), task_wait);
  for (std::size_t i = 0; i < all->items.size(); ++i) // a slow actor's item must not pin its whole bundle
    on_item({task, i}, decode<host_task>(all->items[i].compacted()), all->items[i].size(), true);
}

void host_state::on_item(task_slot slot, failure_or<host_task> task, std::size_t size, bool is_bundled) {
  auto content = std::make_shared<actor_input>();
  auto actor = task ? parse_task(*task, is_bundled, *content) : task.error();
  if (!actor)
    return tasks_.complete(slot, {status::invalid_argument, bytes{actor.error().message}});
  if (!io_.context->keys.contains(hash_of(*actor)))
    return tasks_.complete(slot, {status::partition_moved, bytes{"another partition serves the actor"}});
  queued_input input{content, slot, size + input_overhead_bytes};
  if (is_enabled_ && is_repair(*content))
    return enqueue_repair(*actor, std::move(input));
  if (auto* incoming = std::get_if<inbox_input>(content.get())) {
    incoming->is_fresh = inbox_.is_fresh(incoming->content);
    // The receiver's write set must be later than the sender's, so that no backup has a message without its cause.
    if (auto advanced = io_.context->advance(incoming->content.time); !advanced)
      return reject(input, advanced.error());
  }
  if (const auto* batch = std::get_if<request_batch>(content.get());
      batch != nullptr && tasks_.complete_from_cache(slot, *batch))
    return;
  auto known = actors_.find(*actor);
  auto* busy = known != actors_.end() ? &*known : nullptr;
  queued_input* queued = nullptr;
  if (busy != nullptr)
    for (auto& each : busy->second.inputs)
      queued = is_retry_of(*each.content, *content) ? &each : queued;
  // The earlier task times out. An immediate response could make two senders displace each other forever.
  if (queued != nullptr)
    queued->slot = slot;
  else if (auto error = check_capacity(busy, input))
    return reject(input, *error);
  else
    enqueue(*actor, std::move(input));
  // Few effect results are in flight at a time, so those of a stuck actor must not wait for their commit.
  if (busy != nullptr && !busy->second.position && std::holds_alternative<effect_result>(*content)
      && io_.now() >= busy->second.started_at + task_wait)
    tasks_.complete(slot, {});
}

/// `actor` is null if it is idle.
std::optional<failure> host_state::check_capacity(actor_ptr actor, const queued_input& input) const {
  auto& gate = *io_.context->app->release;
  if (auto blocker = gate.is_open() ? std::nullopt : gate.blocker())
    return failure{status::no_worker, "the leader serves no durable actors, because " + blocker->message};
  if (!is_enabled_)
    return failure{status::no_worker,
                   "the partition does not have this release's rules version yet; start and upgrade all members"};
  if (const auto* batch = std::get_if<request_batch>(input.content.get()))
    if (auto error = gate.check(*batch))
      return error;
  auto is_request = std::holds_alternative<request_batch>(*input.content);
  // Requests may use only a part of each limit, so that they cannot lock out messages.
  auto share = [&](std::size_t limit) { return is_request ? limit / 4 * 3 : limit; };
  if (actor != nullptr
      && actor->second.input_bytes >= share(actor_input_bytes_max / (input_bytes_ < input_bytes_max / 2 ? 1 : 32)))
    return failure{status::proposal_queue_full,
                   describe_actor(actor->first) + " has " + std::to_string(actor->second.inputs.size())
                     + " batches waiting, and its queue is full; retry later, or spread its work over more actors"};
  if (input_bytes_ >= share(input_bytes_max) || (is_request && requests_.waiting.size() >= waiting_requests_max))
    return failure{status::proposal_queue_full, "partition " + to_string(io_.context->partition) + " has "
                                                  + std::to_string(actors_.size())
                                                  + " actors with work waiting, and its queue is full; retry later"};
  return std::nullopt;
}

bool host_state::has_push(const channel_id& channel) const {
  auto receiver = actors_.find(channel.second);
  return receiver != actors_.end() && std::ranges::any_of(receiver->second.inputs, [&](const queued_input& each) {
           const auto* incoming = std::get_if<inbox_input>(each.content.get());
           return incoming != nullptr && incoming->content.sender == channel.first;
         });
}

void host_state::on_effect_lost(const std::string& row, const std::string& id, std::uint64_t attempt) {
  if (auto found = running_effects_.find(row);
      found != running_effects_.end() && found->second.id == id && found->second.attempt == attempt)
    running_effects_.erase(found);
}

/// Runs before the proposal, so that no attempt starts between the commit of a cancellation and the news of it.
void host_state::revoke_settled_effects(const batch_outcome& batch) {
  for (const auto& [row, effect] : batch.post_commit.effects)
    if (auto found = running_effects_.find(row);
        effect.outcome && found != running_effects_.end() && !found->second.is_claimed->exchange(true))
      running_effects_.erase(found);
}

void host_state::start_effects(const durable_id& actor, batch_outcome& batch) {
  for (auto& [row, effect] : batch.post_commit.effects)
    if (!effect.outcome) {
      const auto& added = running_effects_[row] = {effect.id, effect.attempts};
      io_.output.effects.push_back({actor, row, std::move(effect), io_.context, added.is_claimed});
    }
  if (!batch.is_suspended)
    return;
  auto prefix = name_of(row_kind::effect, actor);
  for (auto next = running_effects_.lower_bound(prefix);
       next != running_effects_.end() && next->first.starts_with(prefix); ++next)
    *next->second.is_claimed = true;
}

/// Leaves out the repetitions of a waiting read, and the requests that did not fit and will come again.
void host_state::measure_requests(const queued_input& input, const request_batch_result& result) {
  const auto* batch = std::get_if<request_batch>(input.content.get());
  if (batch == nullptr || batch->subscription || input.slot.task == 0) // without a slot, it has counted as unknown
    return;
  auto is_handled = result.code == request_batch_status::handled;
  auto otherwise = result.error.code == status::pending ? metric_outcome::unknown : metric_outcome::not_applied;
  auto elapsed = std::chrono::steady_clock::now() - input.arrived_at;
  for (std::size_t i = 0; i < batch->requests.size() && (!is_handled || i < result.responses.size()); ++i) {
    auto& measured = io_.context->counters->operations->of(batch->actor.type, batch->requests[i].message.type);
    measured.at_leader.record(is_handled ? metric_outcome_of(result.responses[i].code) : otherwise, elapsed);
  }
}

void host_state::respond(const queued_input& input, input_result& result) {
  if (const auto* batch = std::get_if<request_batch_result>(&result))
    measure_requests(input, *batch);
  if (auto* pushed = std::get_if<push_result>(&result))
    pushed->time = io_.context->now();
  auto response = std::visit([](const auto& each) { return encode(each); }, result);
  if (auto* batch = std::get_if<request_batch_result>(&result);
      batch != nullptr && batch->code == request_batch_status::handled)
    tasks_.cache_if_abandoned(input.slot, std::get<request_batch>(*input.content), response);
  tasks_.complete(input.slot, {status::success, std::move(response)});
}

void host_state::reject(const queued_input& input, const failure& error) {
  measure_requests(input, {request_batch_status::failed});
  actor_response response{error.code, bytes{error.message}};
  if (std::holds_alternative<request_batch>(*input.content))
    response = {status::success, encode(request_batch_result{request_batch_status::failed, io_.now(), {}, response})};
  else if (std::holds_alternative<resolve_request>(*input.content) || is_repair(*input.content))
    response = {status::success, encode(response)};
  else if (error.code != status::proposal_queue_full) // the log's `partition_moved` would be retried without backoff
    response.code = status::errored;
  tasks_.complete(input.slot, std::move(response));
}

// -- due rows ---------------------------------------------------------------------------------------------------------

void host_state::poll_due_rows() {
  if (auto latest = io_.context->app->supervision->suspended_types();
      std::exchange(suspended_types_, latest) != latest) {
    scanner_.on_commit(earliest_deadlines::after_resume());
    subscriptions_.reset();
  }
  std::erase_if(skipped_,
                [this](const auto& each) { return !each.second && !scanner_.is_retrying(each.first.second); });
  for (auto& [key, deadline] : skipped_)
    if (auto actor = actors_.find(key.first); deadline && (actor == actors_.end() || actor->second.due_rows.empty())
                                              && scanner_.try_rewind(key.second, *deadline))
      deadline.reset();
  auto expiry_load = cleanup_.size_bytes() / queued_expiry_bytes_max,
       check_load = inbox_.pending_checks() / receipt_checks_max;
  if (due_row_count_ < queued_due_rows_max && expiry_load + check_load < 64) // version 1 put all rows in this queue
    scanner_.poll(due_queue::timers);
  if (due_row_count_ < queued_due_rows_max / 2)
    scanner_.poll(due_queue::effects);
  if (outbox_.accepts_retries() && expiry_load < 64)
    scanner_.poll(due_queue::messages);
  if (expiry_load + check_load == 0)
    scanner_.poll(due_queue::inbox);
  if (expiry_load == 0)
    scanner_.poll(due_queue::expiry);
  scanner_.poll_audit();
}

void host_state::on_due(due_queue queue, due_work& work) {
  for (auto& [name, deadline] : work.for_actors) {
    auto actor = parse_name(name)->actor;
    auto known = actors_.find(actor);
    if (running_effects_.contains(name) || (known != actors_.end() && known->second.due_rows.contains(name)))
      continue;
    if (auto earlier = skipped_.find({actor, queue}); earlier != skipped_.end() && (earlier->second || !work.is_retry))
      continue;
    if (known != actors_.end() && known->second.due_rows.size() >= actor_due_rows_max) {
      skipped_[{actor, queue}] = deadline;
      continue;
    }
    ++due_row_count_;
    enqueue(actor, {std::make_shared<actor_input>(due_row{name})}).due_rows.insert(name);
  }
  for (const auto& each : work.channels)
    outbox_.wake(each);
  for (const auto& each : work.inbox_receipts)
    inbox_.check(each);
  for (auto& each : work.expiries)
    cleanup_.add(std::move(each), expiry_delay);
}

// -- batches ----------------------------------------------------------------------------------------------------------

host_state::run_queue& host_state::queue_for(job_kind kind) {
  return kind == job_kind::request ? requests_ : kind == job_kind::accepted ? accepted_ : repairs_;
}

host_state::activation& host_state::enqueue(const durable_id& actor, queued_input input) {
  auto [it, is_new] = actors_.try_emplace(actor);
  auto& state = it->second;
  auto is_urgent = is_repair(*input.content);
  auto is_promoted =
    state.position
    && (is_urgent || (state.kind == job_kind::request && !std::holds_alternative<request_batch>(*input.content)));
  state.input_bytes += input.size;
  input_bytes_ += input.size;
  (is_urgent ? state.repairs : state.inputs).push_back(std::move(input));
  if (is_new)
    io_.context->counters->adjust_gauges(actor.type, {.active = 1});
  if (is_promoted)
    queue_for(state.kind).waiting.erase(*state.position);
  if (is_new || is_promoted)
    make_runnable(&*it);
  return state;
}

/// A batch on the pool has proposed nothing yet, so ignoring its outcome fences it. One that waits for the log finishes first.
void host_state::enqueue_repair(const durable_id& actor, queued_input input) {
  auto known = actors_.find(actor);
  if (known == actors_.end())
    return void(enqueue(actor, std::move(input)));
  auto& state = known->second;
  auto suspends = std::holds_alternative<incident>(*input.content) || is_repair(*input.content, repair_kind::suspend);
  auto is_sending = state.running && is_repair(*state.inputs.front().content, repair_kind::send);
  auto fences = state.running
                && (state.kind != job_kind::internal || (is_sending && !is_repair(*input.content, repair_kind::send)));
  std::erase_if(state.fenced, [](const auto& each) { return each.expired(); });
  if (fences ? !suspends && state.fenced.size() >= fenced_batches_max && state.running->has_run_handler
             : state.repairs.size() >= queued_repairs_max)
    return reject(
      input, {status::proposal_queue_full,
              describe_actor(actor) + " has too many unfinished repairs or fenced handlers; suspend it, and retry"});
  enqueue(actor, std::move(input));
  if (!fences)
    return;
  state.running->is_fenced = true;
  state.fenced.push_back(std::exchange(state.running, nullptr));
  --queue_for(state.kind).running;
  state.pending.results.resize(is_sending ? 1 : 0); // a forced message would hang again, so only the others run again
  finish_batch(&*known, is_sending ? std::optional{failure{status::errored,
                                                           "a suspension or another repair has fenced the handler"}}
                                   : std::nullopt);
}

void host_state::make_runnable(actor_ptr it) {
  auto& state = it->second;
  auto is_request = [](const queued_input& each) { return std::holds_alternative<request_batch>(*each.content); };
  state.kind = std::ranges::all_of(state.inputs, is_request) ? job_kind::request : job_kind::accepted;
  if (!state.repairs.empty() || is_repair(*state.inputs.front().content))
    state.kind = job_kind::internal;
  auto& waiting = queue_for(state.kind).waiting;
  state.position = waiting.insert(waiting.end(), it);
}

void host_state::start_batch(actor_ptr it) {
  auto& state = it->second;
  require_invariant(state.position && !state.running && state.pending.results.empty(),
                    "an actor has at most one batch in flight");
  auto& queue = queue_for(state.kind);
  queue.waiting.erase(*std::exchange(state.position, std::nullopt));
  ++queue.running;
  ++queue.in_flight;
  state.is_uncertain = false;
  state.started_at = io_.now();
  auto is_repairing = state.kind == job_kind::internal;
  if (is_repairing && (state.inputs.empty() || !is_repair(*state.inputs.front().content)))
    state.inputs.splice(state.inputs.begin(), state.repairs, state.repairs.begin());
  auto job = state.running = std::make_shared<batch_job>();
  job->actor = it->first;
  job->committed_time = time_of(io_.committed_time);
  job->follows_fence = !state.fenced.empty();
  job->host_started_at = io_.started_at;
  job->admission = scanner_.latest_backlog();
  for (const auto& name : state.due_rows)
    if (running_effects_.contains(name))
      job->running_effects.insert(name);
  for (auto next = state.inputs.begin();
       next != state.inputs.end() && job->inputs.size() < (is_repairing ? 1 : batch_inputs_max); ++next)
    job->inputs.push_back(next->content);
  auto run = [job](const host_context& context) { return run_batch(context, *job); };
  auto pool = is_repair(*job->inputs.front(), repair_kind::send) ? job_kind::accepted : state.kind;
  io_.submit(pool, std::move(run), [this, it, &queue, weak = std::weak_ptr{job}](failure_or<batch_outcome>& result) {
    auto finished = weak.lock();
    if (!finished || finished->is_fenced)
      return;
    it->second.running.reset();
    --queue.running;
    auto& pending = it->second.pending;
    if (!result) {
      pending.results.resize(it->second.kind == job_kind::internal ? 1 : it->second.inputs.size());
      return finish_batch(it, result.error());
    }
    pending = *std::move(result);
    pending_bytes_ += pending.payload.size();
    revoke_settled_effects(pending);
    if (!pending.payload.empty())
      propose_write_set(it);
    else if (pending.needs_read_barrier)
      io_.output.readers.emplace_back([this, it](const failure& barrier) { confirm_read(it, barrier); });
    else
      finish_batch(it, std::nullopt);
  });
}

void host_state::propose_write_set(actor_ptr it) {
  const auto& pending = it->second.pending;
  io_.propose({pending.is_removal ? removal_type : write_set_type, hash_of(it->first), pending.payload,
               [this, it](const failure& result) { on_write_set_result(it, result); }});
}

/// A write set with an unknown outcome is retried unchanged, so an actor never has two different ones in flight.
void host_state::on_write_set_result(actor_ptr it, const failure& result) {
  auto code = result.code;
  if (code == status::success)
    return finish_batch(it, std::nullopt);
  if (code == status::rejected)
    return retry_batch(it, result);
  it->second.is_uncertain |= outcome(code) != proposal_outcome::not_applied;
  if (!it->second.is_uncertain && code != status::proposal_queue_full && code != status::transfer_in_progress)
    return finish_batch(it, result);
  awaiting_retry_.emplace_back(io_.now() + proposal_backoff, it);
}

/// A host that crashed in this term may have left a write set in flight, which changes the actor behind our back.
void host_state::confirm_read(actor_ptr it, const failure& barrier) {
  if (barrier.code != status::success)
    return finish_batch(it, barrier);
  auto read_version = [actor = it->first](const host_context& context) {
    return context.with_rows(actor, [](const actor_rows& rows) {
      return rows.load<actor_record>(rows.name(row_kind::record)).value_or(actor_record{}).version;
    });
  };
  io_.submit(job_kind::internal, std::move(read_version), [this, it](const failure_or<std::uint64_t>& version) {
    if (!version)
      finish_batch(it, version.error());
    else if (*version != it->second.pending.version)
      retry_batch(it, {status::errored, "another write set has changed the actor"});
    else
      finish_batch(it, std::nullopt);
  });
}

/// Other inputs than requests are retried without limit, as on a full disk, so their discarded runs leave no span.
void host_state::finish_spans(activation& state, proposal_outcome commit) {
  for (auto& span : std::exchange(state.pending.spans, {})) {
    if (commit != proposal_outcome::applied)
      span->outcome = commit == proposal_outcome::unknown ? "unknown" : "not_applied";
    if (commit != proposal_outcome::not_applied || span->kind == span_kind::request)
      io_.context->app->tracing->finish(std::move(span));
  }
}

batch_outcome host_state::release_batch(actor_ptr it) {
  --queue_for(it->second.kind).in_flight;
  pending_bytes_ -= it->second.pending.payload.size();
  return std::exchange(it->second.pending, {});
}

void host_state::retry_batch(actor_ptr it, const failure& error) {
  auto& state = it->second;
  finish_spans(state, state.is_uncertain ? proposal_outcome::unknown : proposal_outcome::not_applied);
  // An earlier proposal may have been applied before a cleanup removed the record, so nobody may be told "not applied".
  for (auto next = state.inputs.begin(); state.is_uncertain && next != state.inputs.end(); ++next) {
    measure_requests(*next, unknown_batch_result());
    tasks_.complete(std::exchange(next->slot, {}), {status::pending});
  }
  if (++state.rejections > batch_retries_max || (state.is_uncertain && state.kind == job_kind::internal))
    return finish_batch(it, failure{status::errored, error.message});
  scanner_.on_commit(release_batch(it).deadlines); // a crashed host may have committed the same changes
  make_runnable(it);
}

/// If `error` is set, the batch has had no effect and never will.
void host_state::finish_batch(actor_ptr it, const std::optional<failure>& error) {
  auto& [actor, state] = *it;
  finish_spans(state, error ? proposal_outcome::not_applied : proposal_outcome::applied);
  auto finished = release_batch(it);
  require_invariant(finished.results.size() <= state.inputs.size(), "each result of a batch has a queued input");
  state.rejections = 0;
  for (auto& result : finished.results) {
    const auto& input = state.inputs.front();
    if (const auto* batch = std::get_if<request_batch>(input.content.get()); !error && batch && batch->subscription)
      std::get<request_batch_result>(result).responses.push_back(
        subscriptions_.subscribe(*batch, finished.stamp_before));
    error ? reject(input, *error) : respond(input, result);
    if (const auto* effect = std::get_if<effect_result>(input.content.get()))
      on_effect_lost(effect->row, effect->id, effect->attempt);
    if (const auto* due = std::get_if<due_row>(input.content.get()))
      due_row_count_ -= state.due_rows.erase(due->name);
    state.input_bytes -= input.size;
    input_bytes_ -= input.size;
    state.inputs.pop_front();
  }
  if (error) { // leave its due rows to the next audit, rather than retrying them at once
    for (auto queue : due_queues)
      skipped_.erase({actor, queue});
  } else {
    scanner_.on_commit(finished.deadlines);
    subscriptions_.observe(actor, finished.stamp_after);
    for (const auto& receiver : finished.post_commit.receivers)
      outbox_.wake({actor, receiver});
    start_effects(actor, finished);
  }
  if (!state.inputs.empty() || !state.repairs.empty())
    return make_runnable(it);
  require_invariant(state.input_bytes == 0 && state.due_rows.empty(), "an idle actor holds no queue capacity");
  io_.context->counters->adjust_gauges(actor.type, {.active = -1});
  actors_.erase(actors_.find(actor));
}

} // namespace kommander::durable
