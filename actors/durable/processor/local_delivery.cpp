// Handles a message within the partition in its sender's commit batch.
//
// Both runs write what they would for any message: an outbox row and an inbox receipt. If they meet in one batch, the
// two rows are elided. Otherwise the channel takes over, so a local delivery may be dropped at any point.
//
// A run takes a local message only while its sender's batch is open. No push can have carried the message by then, so
// the run needs no receipt, in whatever order the inputs have waited. Any later push finds the receipt that this run writes.
#include <climits>

#include "actors/durable/processor/processor.hpp"

namespace kommander::durable {

namespace {

/// Limits for one commit batch, which actors that keep each other busy must not hold open.
constexpr unsigned local_hops_max = 32;
constexpr millis local_chain_time_max{5};
constexpr std::size_t awaited_deliveries_max = 1024;

/// A batch does not wait for a type whose runs take longer on average.
constexpr millis local_run_time_max{2};

/// Each run that is ahead of the log gets a copy of its actor's uncommitted rows.
constexpr std::size_t uncommitted_rows_max = 1024;

} // namespace

/// False if the actor must wait for the verdicts of its finished runs, or for a transaction.
bool processor::may_run_ahead(const activation& actor) {
  if (actor.is_backing_off || locks_.find(*actor.id) != nullptr)
    return false;
  if (!actor.inputs.empty() && actor.inputs.front().transaction) // it cannot start in a run with a local message
    return false;
  std::size_t rows = 0;
  for (const auto& run : actor.finished) {
    if (!run.outcome.post_commit.effects.empty()) // the next run could not revoke their attempts
      return false;
    if (run.held_for || run.outcome.lock)
      return false;
    rows += 1 + run.outcome.changes.size();
  }
  return actor.repairs.empty() && rows <= uncommitted_rows_max;
}

bool processor::awaits_deliveries() {
  return open_.awaited_deliveries > 0 && !io_.is_due(open_.awaits_since + local_delivery_wait);
}

/// Handlers that hang, or wait for a thread, report no run time. A few expired waits in a row stand in for it.
void processor::penalize_late_types() {
  for (auto& type : actors_.types())
    if (type.of(run_class::local).running > 0)
      type.mean_run_time += local_run_time_max / 2;
}

bool processor::accepts_local(const durable_id& receiver, const queued_input& input) {
  if (input.origin.hops > local_hops_max || open_.awaited_deliveries >= awaited_deliveries_max)
    return false;
  if (input.origin.hops > 1 && io_.now() > open_.awaits_since + local_chain_time_max)
    return false;
  if (disk_full_) // the receiver's changes must not fail a removal
    return false;
  if (actors_.queues_of(receiver.type).mean_run_time > local_run_time_max)
    return false;
  const auto* actor = actors_.find_active(receiver);
  if (actor != nullptr && actor->is<phase::running>() && io_.now() >= actor->started_at + local_delivery_wait)
    return false;
  return !check_capacity(actor, input);
}

/// Takes a run that has just joined the open batch: settles the local messages that it has handled, and queues its own.
void processor::deliver_locally(finished_run& run) {
  auto hops = UINT_MAX; // of the shortest chain, so that a request starts a new one
  auto result = run.outcome.results.begin();
  for (const auto& input : run.inputs) {
    hops = std::min(hops, input.origin.hops);
    if (input.origin.batch == open_.number) {
      auto last = std::get<local_messages>(*input.content).envelopes.back().position.number;
      if (std::get<push_result>(*result).handled == last)
        elide_channel_rows(input, run);
    }
    ++result;
  }
  for (auto& [receiver, messages] : std::exchange(run.outcome.local, {})) {
    queued_input input{.content = nullptr, .size = input_overhead_bytes, .origin = {open_.number, &run, hops + 1}};
    for (const auto& each : messages.envelopes)
      input.size += each.message.payload.size();
    input.content = std::make_shared<actor_input>(std::move(messages));
    if (!accepts_local(receiver, input))
      continue;
    if (open_.awaited_deliveries++ == 0)
      open_.awaits_since = io_.now();
    enqueue(receiver, std::move(input));
  }
  for (auto& input : run.inputs) // only now, so that a chain of messages does not extend the wait
    stop_awaiting(input);
}

void processor::elide_channel_rows(const queued_input& input, finished_run& receiver) {
  auto& sender = *input.origin.sender;
  require_invariant(sender.actor.is_dirty, "the sender of an elided message is in the open batch");
  auto& record = sender.actor.cached->record;
  auto& changes = sender.outcome.changes;
  auto prefix = name_of(row_kind::outbox, *sender.actor.id, encode_id(*receiver.actor.id));
  auto next = changes.lower_bound(prefix);
  while (next != changes.end() && next->first.starts_with(prefix)) {
    record.uncount_message(next->second.value.value().size());
    next = changes.erase(next);
  }
  sender.outcome.post_commit.receivers.erase(*receiver.actor.id);
  receiver.outcome.changes.erase(name_of(row_kind::inbox, *receiver.actor.id, encode_id(*sender.actor.id)));
}

void processor::stop_awaiting(queued_input& input) {
  if (std::exchange(input.origin, {}).batch == open_.number)
    --open_.awaited_deliveries;
}

bool processor::drop_local_inputs(activation& actor, local_inputs which) {
  auto dropped = actor.inputs.remove_if([&](queued_input& each) {
    if (class_of(*each.content) != run_class::local
        || (which == local_inputs::late && each.origin.batch == open_.number))
      return false;
    stop_awaiting(each);
    release(actor, each);
    return true;
  });
  return dropped > 0;
}

} // namespace kommander::durable
