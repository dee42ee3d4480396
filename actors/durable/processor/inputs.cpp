// Admits the inputs that tasks bring, and responds to them.
#include <spdlog/fmt/fmt.h>

#include "actors/durable/processor/processor.hpp"

namespace kommander::durable {

namespace {

/// Limits on queued tasks. Half of the partition's is reserved for short queues, so that slow ones cannot close it.
constexpr std::size_t actor_input_bytes_max = std::size_t{4} << 20, input_bytes_max = std::size_t{64} << 20;

/// Limit on the actors of one type that wait to run requests.
constexpr std::size_t waiting_requests_max = 2048;

/// How long a task waits for its actors. Operators get longer, because they see an error.
constexpr millis task_wait{1000};

/// Limits for one actor. A fenced handler runs again after the repair, so one that hangs takes another thread each time.
constexpr std::size_t queued_repairs_max = 16, fenced_batches_max = 4;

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
  } else if (auto* prepare = std::get_if<prepare_request>(&task);
             prepare != nullptr && prepare->messages.empty() != prepare->claims.empty()) {
    actor = prepare->participant;
    error = check_id(prepare->coordinator);
    input = prepare_input{std::move(*prepare)};
  } else if (auto* decided = std::get_if<decision>(&task)) {
    actor = decided->participant;
    input = decision_input{std::move(*decided)};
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
    return a->id == b->id && a->row == b->row && a->attempt == b->attempt && a->is_heartbeat == b->is_heartbeat;
  if (auto* a = std::get_if<prepare_input>(&original), *b = std::get_if<prepare_input>(&next);
      a != nullptr && b != nullptr)
    return a->content.id.attempt == b->content.id.attempt;
  if (auto* a = std::get_if<decision_input>(&original), *b = std::get_if<decision_input>(&next);
      a != nullptr && b != nullptr)
    return a->content.attempt == b->content.attempt && a->content.intent == b->content.intent;
  auto *a = std::get_if<inbox_input>(&original), *b = std::get_if<inbox_input>(&next);
  return a != nullptr && b != nullptr && a->content.envelopes.front().position == b->content.envelopes.front().position
         && a->content.sender == b->content.sender;
}

/// Decisions come first, and then the prepares of the oldest transactions.
std::uint64_t priority_of(const queued_input& input) {
  const auto* prepare = std::get_if<prepare_input>(input.content.get());
  return prepare != nullptr ? prepare->content.id.started_at : 0;
}

/// A suspension must always pass, although a fenced handler may hold its thread forever.
bool has_too_many_fenced_handlers(const activation& actor, const actor_input& repair) {
  if (std::holds_alternative<incident>(repair) || is_repair(repair, repair_kind::suspend))
    return false;
  return actor.fenced.size() >= fenced_batches_max && std::get<phase::running>(actor.state).job->has_run_handler;
}

/// A repair waits for an earlier one, unless that has sent a message, whose handler may hang.
bool must_fence(const activation& actor, const actor_input& repair) {
  const auto* run = std::get_if<phase::running>(&actor.state);
  if (run == nullptr)
    return false;
  if (run->kind == run_class::transaction) // a decision runs no handler, and precedes every repair
    return run->inputs.empty() || !std::holds_alternative<decision_input>(*run->inputs.front().content);
  if (run->kind != run_class::repair)
    return true;
  return is_repair(*run->inputs.front().content, repair_kind::send) && !is_repair(repair, repair_kind::send);
}

} // namespace

// -- tasks ------------------------------------------------------------------------------------------------------------

void processor::on_task(task_id task, const bytes& payload) {
  auto content = decode<host_task>(payload);
  if (const auto* poll = content ? std::get_if<change_poll>(&*content) : nullptr)
    return subscriptions_.on_poll(task, *poll);
  const auto* all = content ? std::get_if<bundle>(&*content) : nullptr;
  if (all == nullptr || all->items.empty() || all->items.size() > bundle_items_max) {
    tasks_.open(task, std::nullopt,
                content && std::holds_alternative<effect_result>(*content) ? task_wait : 5 * task_wait);
    return on_item({task}, std::move(content), payload.size(), /*is_bundled=*/false);
  }
  tasks_.open(task, all->items.size(), task_wait);
  for (std::size_t i = 0; i < all->items.size(); ++i) // a slow actor's item must not pin its whole bundle
    on_item({task, i}, decode<host_task>(all->items[i].compacted()), all->items[i].size(), /*is_bundled=*/true);
}

void processor::on_item(task_slot slot, failure_or<host_task> task, std::size_t size, bool is_bundled) {
  if (const auto* query = task ? std::get_if<abort_query>(&*task) : nullptr)
    return serve_abort_query(slot, *query);
  auto content = std::make_shared<actor_input>();
  auto actor = task ? parse_task(*task, is_bundled, *content) : task.error();
  if (!actor)
    return tasks_.complete(slot, {status::invalid_argument, bytes{actor.error().message}});
  if (!io_.context->keys.contains(hash_of(*actor)))
    return tasks_.complete(slot, {status::partition_moved, bytes{"another partition serves the actor"}});
  queued_input input{content, slot, size + input_overhead_bytes};
  if (startup_ != startup::disabled && class_of(*content) == run_class::repair)
    return enqueue_repair(*actor, std::move(input));
  if (auto* incoming = std::get_if<inbox_input>(content.get())) {
    incoming->is_fresh = inbox_.is_fresh(incoming->content);
    // The receiver's entry must be later than the sender's, so that no backup has a message without its cause.
    if (auto advanced = io_.context->advance(incoming->content.time); !advanced)
      return reject(input, advanced.error());
  }
  if (const auto* batch = std::get_if<request_batch>(content.get());
      batch != nullptr && tasks_.complete_from_cache(slot, *batch))
    return;
  auto* busy = actors_.find_active(*actor);
  queued_input* original = nullptr;
  if (busy != nullptr)
    busy->for_each_input([&](queued_input& each) {
      if (is_retry_of(*each.content, *content))
        original = &each;
    });
  // The earlier task times out. An immediate response could make two senders displace each other forever.
  if (original != nullptr)
    original->slot = slot;
  else if (class_of(*content) == run_class::transaction)
    serve_transaction_input(*actor, std::move(input));
  else if (auto error = check_capacity(busy, input))
    return reject(input, *error);
  else
    enqueue(*actor, std::move(input));
  // Few effect results are in flight at a time, so those of a stuck actor must not wait for their commit.
  if (busy != nullptr && !busy->is<phase::queued>() && std::holds_alternative<effect_result>(*content)
      && io_.now() >= busy->started_at + task_wait)
    tasks_.complete(slot, {});
}

std::optional<failure> processor::check_request(const request_batch& batch) {
  const auto& context = *io_.context;
  if (auto error = context.app->release->check(batch))
    return error;
  if (actors_.queues_of(batch.actor.type).of(run_class::request).waiting.size() >= waiting_requests_max)
    return failure{status::proposal_queue_full,
                   fmt::format("partition {} has {} actors of the type {} with work waiting, and its queue is full; "
                               "retry later",
                               to_string(context.partition), waiting_requests_max, batch.actor.type)};
  return std::nullopt;
}

/// `actor` is null if it is idle.
std::optional<failure> processor::check_capacity(const activation* actor, const queued_input& input) {
  auto& gate = *io_.context->app->release;
  if (auto blocker = gate.is_open() ? std::nullopt : gate.blocker())
    return failure{status::no_worker, "the leader serves no durable actors, because " + blocker->message};
  if (startup_ == startup::disabled)
    return failure{status::no_worker,
                   "the partition does not have this release's rules version yet; start and upgrade all members"};
  const auto* batch = std::get_if<request_batch>(input.content.get());
  if (auto error = batch != nullptr ? check_request(*batch) : std::nullopt)
    return error;
  // Requests may use only a part of each limit, so that they cannot lock out messages.
  auto share = [&](std::size_t limit) { return batch != nullptr ? limit / 4 * 3 : limit; };
  auto actor_limit = input_bytes_ < input_bytes_max / 2 ? actor_input_bytes_max : actor_input_bytes_max / 32;
  if (actor != nullptr && actor->input_bytes >= share(actor_limit))
    return failure{status::proposal_queue_full,
                   fmt::format("{} has {} batches waiting, and its queue is full; retry later, or spread its work over "
                               "more actors",
                               describe_actor(*actor->id), actor->inputs.size())};
  if (input_bytes_ >= share(input_bytes_max))
    return failure{status::proposal_queue_full,
                   fmt::format("partition {} has {} bytes of work waiting, and its queue is full; retry later",
                               to_string(io_.context->partition), input_bytes_)};
  return std::nullopt;
}

// -- queues -----------------------------------------------------------------------------------------------------------

bool processor::has_push(const channel_id& channel) {
  auto found = false;
  if (auto* receiver = actors_.find_active(channel.second))
    receiver->for_each_input([&](const queued_input& each) {
      const auto* incoming = std::get_if<inbox_input>(each.content.get());
      found |= incoming != nullptr && incoming->content.sender == channel.first;
    });
  return found;
}

activation& processor::enqueue(const durable_id& id, queued_input input) {
  auto& actor = actors_.activate(id);
  auto kind = class_of(*input.content);
  actor.input_bytes += input.size;
  input_bytes_ += input.size;
  actor.queue_for(kind).push_back(std::move(input));
  if (kind == run_class::transaction)
    actor.transaction_inputs.sort([](const auto& a, const auto& b) { return priority_of(a) < priority_of(b); });
  if (const auto* queued = std::get_if<phase::queued>(&actor.state)) {
    if (kind < queued->kind && (kind != run_class::transaction || next_class(actor) == kind))
      schedule(actor);
  } else if (actor.finished.empty() || kind == run_class::local) {
    schedule(actor);
  }
  return actor;
}

/// A repair fences a run on the pool. One that waits for the log finishes first.
void processor::enqueue_repair(const durable_id& id, queued_input input) {
  auto& actor = actors_.activate(id);
  auto fences = must_fence(actor, *input.content);
  std::erase_if(actor.fenced, [](const auto& each) { return each.expired(); });
  if ((fences && has_too_many_fenced_handlers(actor, *input.content))
      || (!fences && actor.repairs.size() >= queued_repairs_max))
    return reject(input,
                  {status::proposal_queue_full,
                   describe_actor(id) + " has too many unfinished repairs or fenced handlers; suspend it, and retry"});
  enqueue(id, std::move(input));
  if (!fences)
    return;
  // The run has changed nothing yet, so ignoring its outcome fences it.
  auto job = std::get<phase::running>(actor.state).job;
  job->is_fenced = true;
  actor.fenced.push_back(job);
  auto& run = end_run(actor);
  if (run.kind != run_class::repair) // an operator's message would hang again
    requeue(run);
  decide(run, {status::errored, "a suspension or another repair has fenced the handler"});
}

/// Gives back what an input holds while it is queued.
void processor::release(activation& actor, const queued_input& input) {
  if (const auto* effect = std::get_if<effect_result>(input.content.get()))
    effects_.remove(effect->row, effect->id, effect->attempt);
  if (const auto* due = std::get_if<due_row>(input.content.get()))
    actor.queues->due_rows -= actor.due_rows.erase(due->name);
  actor.input_bytes -= input.size;
  input_bytes_ -= input.size;
}

/// Tells the callers of all inputs that have not started why they cannot.
void processor::on_unavailable(const failure& error) {
  for (auto* actor : actors_.all_active()) {
    drop_local_inputs(*actor);
    for (auto* queue : {&actor->repairs, &actor->inputs, &actor->transaction_inputs}) {
      for (const auto& input : std::exchange(*queue, {})) {
        reject(input, error);
        release(*actor, input);
      }
    }
    schedule(*actor);
  }
}

// -- responses --------------------------------------------------------------------------------------------------------

/// Leaves out the repetitions of a waiting read, and the requests that did not fit and will come again.
void processor::measure_requests(const queued_input& input, const request_batch_result& result) {
  const auto* batch = std::get_if<request_batch>(input.content.get());
  if (batch == nullptr || batch->subscription)
    return;
  auto is_handled = result.code == request_batch_status::handled;
  auto otherwise = result.error.code == status::pending ? metric_outcome::unknown : metric_outcome::not_applied;
  auto elapsed = std::chrono::steady_clock::now() - input.arrived_at;
  for (std::size_t i = 0; i < batch->requests.size() && (!is_handled || i < result.responses.size()); ++i) {
    auto& measured = io_.context->counters->operations->of(batch->actor.type, batch->requests[i].message.type);
    measured.at_leader.record(is_handled ? metric_outcome_of(result.responses[i].code) : otherwise, elapsed);
  }
}

void processor::respond(const queued_input& input, input_result& result) {
  if (const auto* backfill = std::get_if<backfill_task>(input.content.get()))
    return indexes_.on_backfilled(backfill->actor, std::get<actor_response>(result));
  if (const auto* cast = std::get_if<vote>(&result))
    return respond_to_prepare(input, *cast);
  if (input.slot.task == 0) // a due row or a local message
    return;
  if (std::holds_alternative<decision_input>(*input.content))
    return tasks_.complete(input.slot, {status::success, encode(io_.context->now())});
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

void processor::reject(const queued_input& input, const failure& error) {
  measure_requests(input, {request_batch_status::failed});
  actor_response response{error.code, bytes{error.message}};
  if (const auto* backfill = std::get_if<backfill_task>(input.content.get()))
    return indexes_.on_backfilled(backfill->actor, response);
  if (std::holds_alternative<prepare_input>(*input.content))
    return respond_to_prepare(
      input, {error.code == status::disk_full ? vote_kind::rejected : vote_kind::unavailable, response});
  if (std::holds_alternative<request_batch>(*input.content))
    response = {status::success, encode(request_batch_result{request_batch_status::failed, io_.now(), {}, response})};
  else if (std::holds_alternative<resolve_request>(*input.content) || class_of(*input.content) == run_class::repair)
    response = {status::success, encode(response)};
  else if (error.code != status::proposal_queue_full) // the log's `partition_moved` would be retried without backoff
    response.code = status::errored;
  tasks_.complete(input.slot, std::move(response));
}

} // namespace kommander::durable
