// Collects finished runs into commit batches, and acts on the outcomes of those.
#include "actors/durable/processor/processor.hpp"

namespace kommander::durable {

namespace {

/// A larger run gets a batch of its own. This keeps the receipts within a row, and the batch within a payload.
constexpr std::size_t commit_bytes_max = std::size_t{1} << 20;

/// A run writes these rows only where there is none: a message has a new number, and a key has just been looked up.
bool is_insert(const row_change& change) {
  return change.value && (kind_of(change.name) == row_kind::outbox || kind_of(change.name) == row_kind::key);
}

void write_record(const durable_id& actor, cached_record& cached, millis now, commit_batch& to) {
  auto name = name_of(row_kind::record, actor);
  auto value = encode(cached.record);
  if (!cached.record.state) {
    cached.stored_bytes.reset();
    to.changes.push_back(
      {.name = std::move(name), .value = std::move(value), .deadline = std::max(cached.record.keep_until, now)});
  } else if (auto replaced = std::exchange(cached.stored_bytes, value.size())) {
    to.records.push_back({std::move(name), std::move(value), *replaced});
  } else {
    to.changes.push_back({.name = std::move(name), .value = std::move(value), .listed = true});
  }
}

/// False if the run may succeed without the others of its batch, or a little later.
bool shares_blame(const finished_run& run, const failure& error) {
  return !is_transient(error) && (error.code != status::disk_full || run.outcome.needs_space());
}

} // namespace

bool processor::takes_only_removals() const {
  return disk_full_ && io_.now() < disk_full_->probe_at;
}

void processor::join_batch(finished_run& run) {
  auto& outcome = run.outcome;
  if (!open_.runs.empty() && open_.size + outcome.size > commit_bytes_max)
    seal_batch();
  if (outcome.record) {
    run.actor.cached->record = *outcome.record;
    run.actor.is_dirty = true;
  }
  open_.runs.push_back(&run);
  open_.size += outcome.size;
  uncommitted_bytes_ += outcome.size;
  effects_.revoke_settled(outcome);
  deliver_locally(run);
}

void processor::poll_batch() {
  auto has_removals = receipts_.poll();
  if (!pipeline_.has_capacity() || awaits_deliveries())
    return;
  if (open_.awaited_deliveries > 0)
    penalize_late_types();
  if (!open_.runs.empty() || has_removals || cleanup_.is_due())
    seal_batch();
}

void processor::seal_batch() {
  commit_batch batch;
  std::vector<receipt> receipts;
  auto now = io_.now();
  for (auto* run : open_.runs) {
    auto& outcome = run->outcome;
    open_.needs_space |= outcome.needs_space();
    if (std::exchange(run->actor.is_dirty, false))
      write_record(*run->actor.id, *run->actor.cached, now, batch);
    for (const auto& [name, change] : outcome.changes) {
      (is_insert(change) ? batch.inserts : batch.changes).push_back(change);
      outcome.deadlines.add(change);
    }
    std::ranges::copy(outcome.receipts, std::back_inserter(receipts));
  }
  open_.receipts = receipts_.write(std::move(receipts), batch);
  open_.has_cleanup = open_.size <= commit_bytes_max && cleanup_.take(batch.cleanup);
  in_flight_.push_back(std::exchange(open_, {.number = open_.number + 1}));
  pipeline_.submit(std::move(batch), in_flight_.back().needs_space ? batch_type : removal_batch_type);
}

void processor::on_committed() {
  auto committed = std::move(in_flight_.front());
  in_flight_.pop_front();
  uncommitted_bytes_ -= committed.size;
  receipts_.on_committed(committed.receipts);
  if (committed.needs_space)
    disk_full_.reset();
  if (committed.has_cleanup)
    cleanup_.on_committed();
  for (auto* run : committed.runs)
    decide(*run, {status::success, {}});
}

/// Undoes every uncommitted run, and whatever may have seen one. The other actors keep their cache and their handlers.
void processor::on_discarded(const failure& error) {
  if (error.code == status::disk_full)
    disk_full_ = {error, io_.now() + disk_full_pause};
  in_flight_.push_back(std::exchange(open_, {.number = open_.number + 1}));
  uncommitted_bytes_ = 0;
  cleanup_.on_discarded();
  // Such a run keeps its actor until it returns, or each retry of a handler that hangs would take another thread.
  for (auto* actor : actors_.all_active())
    if (auto* run = std::get_if<phase::running>(&actor->state); run != nullptr && run->kind == run_class::local)
      actor->inputs.splice(actor->inputs.begin(), run->inputs);
  // Newest first, so that the inputs return to their queues in order.
  for (; !in_flight_.empty(); in_flight_.pop_back()) {
    auto& failed = in_flight_.back();
    receipts_.on_discarded(std::move(failed.receipts));
    for (; !failed.runs.empty(); failed.runs.pop_back()) {
      auto& run = *failed.runs.back();
      const auto* successor = std::get_if<phase::running>(&run.actor.state);
      require_invariant(successor == nullptr || successor->inputs.empty(), "no run builds on discarded changes");
      run.actor.cached.reset();
      run.actor.is_dirty = false;
      if (in_flight_.size() > 1 || !shares_blame(run, error))
        requeue(run);
      decide(run, error);
    }
  }
  for (auto* actor : actors_.all_active()) {
    drop_local_inputs(*actor);
    if (const auto* queued = std::get_if<phase::queued>(&actor->state); queued && queued->kind == run_class::local)
      schedule(*actor);
  }
}

} // namespace kommander::durable
