#include "actors/durable/host_state.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// Limits for one `work` call, because results and new tasks wait until it returns.
constexpr std::size_t work_batches_max = 128;
constexpr millis work_time_max{50};

/// New batches wait while the pending write sets reach this size.
constexpr std::size_t pending_write_bytes_max = std::size_t{16} << 20;

/// Limits on outstanding hints and receipt checks. Any excess is retried at its row's deadline.
constexpr std::size_t outgoing_hints_max = 1024, receipt_checks_max = 256;

/// Limit on pending outbox hints. It is below the worker's queue limit, so hints cannot starve requests and timers.
constexpr std::size_t incoming_hints_max = 768;

constexpr int batch_retries_max = 3;

/// Index into `unreachable_ranges_`. A partition owns a contiguous hash range, so its actors get adjacent indexes.
std::size_t hash_range_index(const durable_id& actor) {
  return hash_of(actor) / (key_hash_max / 256 + 1);
}

std::optional<failure> check_id(const durable_id& actor) {
  auto error = check_name("the name of the type", actor.type);
  return error ? error : check_name("the name of the actor", actor.name);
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
failure_or<durable_id> actor_of(const host_task& task) {
  auto owner = [](const std::string& name) { return parse_name(name).value_or(row_name{}).actor; };
  durable_id actor;
  std::optional<failure> error;
  if (const auto* batch = std::get_if<request_batch>(&task)) {
    actor = batch->actor;
    error = check_requests(batch->requests);
  } else if (const auto* incoming = std::get_if<hint>(&task)) {
    actor = incoming->receiver;
    error = check_id(incoming->sender);
  } else if (const auto* resolution = std::get_if<resolve_request>(&task)) {
    actor = owner(resolution->row);
  } else if (const auto* effect = std::get_if<effect_result>(&task)) {
    actor = owner(effect->row);
  } else if (const auto& due = std::get<due_rows>(task).rows; !due.empty()) {
    actor = owner(due.front());
    if (!std::ranges::all_of(due, [&](const auto& each) { return owner(each) == actor; }))
      error = invalid_argument("the due rows belong to several actors");
  }
  if (error = error ? error : check_id(actor); error)
    return *error;
  return actor;
}

/// Runs a function that reads the store. An exception fails only one actor's inputs, and their senders retry.
template <class Reader>
std::optional<failure> try_store_read(Reader reader) {
  try {
    reader();
    return std::nullopt;
  } catch (const std::exception& error) {
    return failure{status::errored, std::string{"the leader's store cannot be read: "} + error.what()};
  }
}

} // namespace

host_state::host_state(host_context context) : context_{std::move(context)} {}

host_state::~host_state() {
  for (const auto& each : actors_)
    adjust_active_count(each.first, -1);
}

void host_state::adjust_active_count(const durable_id& actor, int delta) {
  if (context_.app->find(actor.type) != nullptr)
    context_.counters->add_active(actor.type, delta);
}

// -- inputs -----------------------------------------------------------------------------------------------------------

void host_state::on_input(host_input input) {
  std::visit([this](auto& each) { on(each); }, input);
}

void host_state::enqueue(const durable_id& actor, actor_input input) {
  auto [it, is_new] = actors_.try_emplace(actor);
  it->second.inputs.push_back(std::move(input));
  if (is_new) {
    adjust_active_count(actor, 1);
    runnable_actors_.push_back(it);
  }
}

void host_state::on(task_arrived& input) {
  auto task = decode<host_task>(input.payload);
  auto actor = task ? actor_of(*task) : failure_or<durable_id>{task.error()};
  if (actor && hash_of(*actor) != input.key_hash)
    actor = invalid_argument("the request key does not match " + describe_actor(*actor));
  if (!actor)
    output_.responses.emplace_back(input.task, failure{status::rejected, actor.error().message});
  else if (auto* batch = std::get_if<request_batch>(&*task))
    enqueue(*actor, request_input{input.task, std::move(*batch)});
  else if (auto* incoming = std::get_if<hint>(&*task))
    on_hint(input.task, *incoming);
  else if (auto* due = std::get_if<due_rows>(&*task))
    enqueue(*actor, due_rows_input{input.task, std::move(*due)});
  else if (auto* effect = std::get_if<effect_result>(&*task))
    enqueue(*actor, effect_input{input.task, std::move(*effect)});
  else
    enqueue(*actor, resolve_problem_input{input.task, std::get<resolve_request>(std::move(*task))});
}

void host_state::on_hint(task_id task, const hint& incoming) {
  if (incoming_hints_ == incoming_hints_max) {
    output_.responses.emplace_back(task, failure{status::rejected, "too many hints are pending; retry later"});
    return;
  }
  ++incoming_hints_;
  ensure_pull({incoming.sender, incoming.receiver}).hints.push_back(task);
}

/// A write set with an unknown outcome is retried unchanged, so an actor never has two different ones in flight.
void host_state::on(write_set_done& input) {
  auto it = actors_.find(input.actor);
  auto code = input.error.code;
  if (code == status::success)
    return finish_batch(it, std::nullopt);
  if (code == status::rejected)
    return retry_batch(it, input.error);
  it->second.is_uncertain |= outcome(code) != proposal_outcome::not_applied;
  if (!it->second.is_uncertain && code != status::proposal_queue_full && code != status::transfer_in_progress)
    return finish_batch(it, input.error);
  output_.needs_backoff |= awaiting_retry_.empty();
  awaiting_retry_.push_back(it);
}

void host_state::on(backoff_elapsed&) {
  for (auto it : std::exchange(awaiting_retry_, {}))
    propose_write_set(it);
}

void host_state::on(barrier_done& input) {
  for (const auto& actor : input.actors) {
    if (input.error.code == status::success)
      confirmed_readers_.push_back(actors_.find(actor));
    else
      finish_batch(actors_.find(actor), input.error);
  }
}

/// Advances the clock, so the receiver's write set is later than the sender's: no backup has a message without its
/// cause.
void host_state::on(pull_done& input) {
  const auto& [sender, receiver, handled] = input.request;
  auto found =
    input.response ? decode<pull_response>(*input.response) : failure_or<pull_response>{input.response.error()};
  if (auto advanced = found ? context_.advance(input.time) : done{}; !advanced)
    found = advanced.error();
  enqueue(receiver, inbox_input{sender, handled, std::move(found), pulls_.at({sender, receiver}).is_receipt_check});
}

void host_state::on(hint_done& input) {
  const auto& [sender, receiver] = input.sent;
  auto ack =
    input.response ? decode<acknowledgement>(*input.response) : failure_or<acknowledgement>{input.response.error()};
  unreachable_ranges_[hash_range_index(receiver)] = !ack;
  if (ack && context_.advance(ack->time))
    enqueue(sender, acknowledgement_input{receiver, *std::move(ack)});
  else
    outgoing_hints_.erase({sender, receiver});
}

void host_state::on(effect_lost& input) {
  running_effect_ids_.erase(input.id);
}

host_state::pending_pull& host_state::ensure_pull(const actor_pair& channel) {
  auto [it, is_new] = pulls_.try_emplace(channel);
  if (is_new)
    unsent_pulls_.push_back(channel);
  return it->second;
}

// -- work -------------------------------------------------------------------------------------------------------------

bool host_state::has_work() const noexcept {
  return !confirmed_readers_.empty() || !unsent_pulls_.empty()
         || (!runnable_actors_.empty() && pending_bytes_ < pending_write_bytes_max);
}

void host_state::work() {
  for (auto it : std::exchange(confirmed_readers_, {}))
    confirm_read(it);
  auto end = time_of(context_.now()) + work_time_max;
  for (auto batches = std::min(runnable_actors_.size(), work_batches_max);
       batches > 0 && pending_bytes_ < pending_write_bytes_max; --batches) {
    auto it = runnable_actors_.front();
    runnable_actors_.pop_front();
    start_batch(it);
    if (time_of(context_.now()) > end)
      break;
  }
  for (const auto& channel : std::exchange(unsent_pulls_, {}))
    start_pull(channel);
}

void host_state::start_pull(const actor_pair& channel) {
  pull_request request{channel.first, channel.second};
  if (auto failed = try_store_read([&] { request.handled = read_receipt(context_, request.receiver, request.sender); }))
    finish_pull(channel, *failed);
  else
    output_.pulls.push_back(std::move(request));
}

void host_state::start_batch(actor_iterator it) {
  auto& [actor, state] = *it;
  auto& pending = state.pending.emplace(batch_outcome{state.inputs.size()});
  state.is_uncertain = false;
  if (auto failed = try_store_read([&] { pending = run_batch(context_, it->first, it->second.inputs); }))
    return finish_batch(it, failed);
  pending_bytes_ += pending.payload.size();
  if (!pending.payload.empty())
    propose_write_set(it);
  else if (pending.needs_read_barrier)
    output_.readers.push_back(actor);
  else
    finish_batch(it, std::nullopt);
}

void host_state::propose_write_set(actor_iterator it) {
  output_.write_sets.emplace_back(it->first, it->second.pending->payload);
  if (it->second.pending->is_removal)
    output_.removals.insert(it->first);
}

/// A host that crashed in this term may have left a write set in flight, which changes the actor behind our back.
void host_state::confirm_read(actor_iterator it) {
  std::uint64_t version = 0;
  if (auto failed = try_store_read([&] { version = read_version(context_, it->first); }))
    finish_batch(it, failed);
  else if (version != it->second.pending->version)
    retry_batch(it, {status::errored, "another write set has changed the actor"});
  else
    finish_batch(it, std::nullopt);
}

// -- finishing a batch -----------------------------------------------------------------------------------------------

void host_state::retry_batch(actor_iterator it, const failure& error) {
  auto& state = it->second;
  if (++state.rejections > batch_retries_max)
    return finish_batch(it, failure{status::errored, error.message});
  pending_bytes_ -= std::exchange(state.pending, std::nullopt)->payload.size();
  runnable_actors_.push_back(it);
}

/// If `error` is set, the batch has had no effect and never will.
void host_state::finish_batch(actor_iterator it, const std::optional<failure>& error) {
  auto& [actor, state] = *it;
  auto finished = *std::exchange(state.pending, std::nullopt);
  pending_bytes_ -= finished.payload.size();
  state.rejections = 0;
  for (; finished.inputs_handled > 0; --finished.inputs_handled) {
    finish_input(actor, state.inputs.front(), error);
    state.inputs.pop_front();
  }
  if (!error) {
    context_.committed_time = std::max(context_.committed_time, finished.time);
    run_post_commit(actor, finished.post_commit);
  }
  if (!state.inputs.empty())
    return runnable_actors_.push_back(it);
  adjust_active_count(actor, -1);
  actors_.erase(it);
}

void host_state::finish_input(const durable_id& actor, actor_input& input, const std::optional<failure>& error) {
  auto empty_response = [&] { return error ? failure_or<bytes>{failure{status::rejected, error->message}} : bytes{}; };
  auto rejection = [&] { return actor_response{error->code, bytes{error->message}}; };
  if (auto* batch = std::get_if<request_input>(&input)) {
    if (error)
      batch->result = {request_batch_status::failed, time_of(context_.now()), {}, rejection()};
    output_.responses.emplace_back(batch->task, encode(batch->result));
  } else if (auto* inbox = std::get_if<inbox_input>(&input)) {
    inbox->result.time = context_.now();
    auto failed = error || inbox->found ? error : inbox->found.error();
    finish_pull({inbox->sender, actor}, failed ? failure_or<bytes>{*failed} : encode(inbox->result));
  } else if (auto* ack = std::get_if<acknowledgement_input>(&input)) {
    outgoing_hints_.erase({actor, ack->receiver});
  } else if (auto* due = std::get_if<due_rows_input>(&input)) {
    output_.responses.emplace_back(due->task, empty_response());
  } else if (auto* effect = std::get_if<effect_input>(&input)) {
    running_effect_ids_.erase(effect->content.id);
    output_.responses.emplace_back(effect->task, empty_response());
  } else {
    const auto& resolution = std::get<resolve_problem_input>(input);
    output_.responses.emplace_back(resolution.task, encode(error ? rejection() : resolution.result));
  }
}

void host_state::finish_pull(const actor_pair& channel, const failure_or<bytes>& response) {
  auto finished = pulls_.extract(channel);
  pending_receipt_checks_ -= finished.mapped().is_receipt_check ? 1 : 0;
  incoming_hints_ -= finished.mapped().hints.size();
  for (auto task : finished.mapped().hints)
    output_.responses.emplace_back(task, response ? response : failure{status::rejected, response.error().message});
}

void host_state::run_post_commit(const durable_id& actor, post_commit_actions& post_commit) {
  for (const auto& receiver : post_commit.hints) {
    // Hints to a partition that is down stay pending until they time out. They must not crowd out other partitions.
    auto limit = unreachable_ranges_[hash_range_index(receiver)] ? outgoing_hints_max / 2 : outgoing_hints_max;
    if (outgoing_hints_.size() < limit && outgoing_hints_.emplace(actor, receiver).second)
      output_.hints.push_back({actor, receiver});
  }
  for (const auto& sender : post_commit.receipt_checks)
    if (pending_receipt_checks_ < receipt_checks_max
        && !std::exchange(ensure_pull({sender, actor}).is_receipt_check, true))
      ++pending_receipt_checks_;
  for (auto& [name, effect] : post_commit.effects)
    if (running_effect_ids_.insert(effect.id).second)
      output_.effects.push_back({actor, name, std::move(effect)});
}

} // namespace kommander::durable
