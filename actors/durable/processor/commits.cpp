// Collects finished runs into commit batches, and acts on the outcomes of those.
#include "actors/durable/processor/processor.hpp"

namespace kommander::durable {

namespace {

/// A larger run gets a batch of its own. This keeps the receipts within a row, and the batch within a payload.
constexpr std::size_t commit_bytes_max = std::size_t{1} << 20;

/// How long a small batch waits for a larger one in flight, counted from the proposal of that one.
constexpr millis small_batch_wait{10};

/// A run writes these rows only where there is none: a message has a new number, and a key has just been looked up.
bool is_insert(const row_change& change) {
  return change.value && (kind_of(change.name) == row_kind::outbox || kind_of(change.name) == row_kind::key);
}

/// True for a message to another partition, and for the receipt of one from there.
bool is_staged(const row_change& change, std::size_t id_bytes, hash_range keys) {
  auto kind = kind_of(change.name);
  if (!change.value || (kind != row_kind::outbox && kind != row_kind::inbox))
    return false;
  auto suffix = std::string_view{change.name}.substr(1 + id_bytes);
  return !keys.contains(hash_of(consume_id(suffix).value()));
}

void write_record(const durable_id& actor, cached_record& cached, millis now, commit_batch& to) {
  auto name = name_of(row_kind::record, actor);
  auto value = encode(cached.record);
  if (!cached.record.state) {
    cached.stored_bytes.reset();
    to.changes.push_back(
      {.name = std::move(name), .value = std::move(value), .deadline = std::max(cached.record.keep_until, now)});
  } else if (auto replaced = std::exchange(cached.stored_bytes, value.size())) {
    to.records.push_back({std::move(name), value.size(), *replaced});
    to.record_values += value.view();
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

void processor::make_space(std::size_t size) {
  if (!open_.runs.empty() && open_.size + size > commit_bytes_max)
    seal_batch();
  // An oversized batch has no space for cleanup, which a series of them would otherwise starve.
  if (size > commit_bytes_max && cleanup_.can_take())
    seal_batch();
}

void processor::add_to_batch(finished_run& run) {
  auto& outcome = run.outcome;
  if (outcome.record) {
    run.actor.cached->record = *outcome.record;
    run.actor.is_dirty = true;
  }
  open_.runs.push_back(&run);
  open_.size += outcome.size;
  uncommitted_bytes_ += outcome.size;
  effects_.revoke_settled(outcome);
}

void processor::join_batch(finished_run& run) {
  make_space(run.outcome.size);
  add_to_batch(run);
  deliver_locally(run);
}

/// Each entry has a fixed cost on every replica, which a trickle of small batches would pay many times.
bool processor::awaits_more_runs() {
  if (in_flight_.empty() || open_.runs.empty())
    return false;
  const auto& previous = in_flight_.back();
  return open_.runs.size() < previous.runs.size() && !io_.is_due(previous.sealed_at + small_batch_wait);
}

void processor::poll_batch() {
  outbox_.staged().poll();
  inbox_.staged().poll();
  auto has_removals = receipts_.poll();
  if (!pipeline_.has_capacity() || awaits_deliveries())
    return;
  if (open_.awaited_deliveries > 0)
    penalize_late_types();
  else if (awaits_more_runs())
    return;
  if (!open_.runs.empty() || has_removals || cleanup_.is_due())
    seal_batch();
}

void processor::seal_batch() {
  commit_batch batch;
  std::vector<receipt> receipts;
  auto now = io_.now();
  open_.sealed_at = now;
  for (auto* run : open_.runs) {
    auto& outcome = run->outcome;
    open_.needs_space |= outcome.needs_space();
    if (std::exchange(run->actor.is_dirty, false))
      write_record(*run->actor.id, *run->actor.cached, now, batch);
    write_changes(*run, batch);
    std::ranges::copy(outcome.receipts, std::back_inserter(receipts));
  }
  open_.receipts = receipts_.write(std::move(receipts), batch);
  if (open_.size <= commit_bytes_max)
    open_.cleanup_items = cleanup_.take(batch);
  outbox_.staged().write(open_.staged_messages, batch);
  inbox_.staged().write(open_.staged_receipts, batch);
  in_flight_.push_back(std::exchange(open_, {.number = open_.number + 1}));
  pipeline_.submit(std::move(batch), in_flight_.back().needs_space ? batch_type : removal_batch_type);
}

void processor::write_changes(finished_run& run, commit_batch& to) {
  const auto& actor = *run.actor.id;
  for (const auto& [name, change] : run.outcome.changes) {
    if (!is_staged(change, encode_id(actor).size(), io_.context->keys)) {
      (is_insert(change) ? to.inserts : to.changes).push_back(change);
      run.outcome.deadlines.add(change);
    } else if (kind_of(name) == row_kind::inbox) {
      inbox_.staged().stage(std::string(1, static_cast<char>(row_kind::staged_receipts)), {change},
                            open_.staged_receipts);
    } else {
      auto prefix = static_cast<char>(row_kind::staged_messages) + actor.type + '\0'; // counts belong to a type
      outbox_.staged().stage(prefix, {change, run.outcome.none_stored_at}, open_.staged_messages);
    }
  }
}

void processor::on_unstaged(const staging_area::staged_row& message) {
  auto id = std::string_view{message.change.name}.substr(1);
  auto* sender = actors_.find(consume_id(id).value());
  if (sender == nullptr)
    return;
  if (!message.is_spilled && sender->cached) { // saves its next run a scan of the outbox
    require_invariant(sender->cached->record.outbox_messages > 0, "a record counts its staged messages");
    sender->cached->record.uncount_message(message.change.value->size());
  }
  if (auto* run = std::get_if<phase::running>(&sender->state); run != nullptr && !message.is_obsolete)
    run->spilled_to.insert(consume_id(id).value());
  if (!sender->repairs.empty() && sender->is<phase::blocked>())
    schedule(*sender);
}

void processor::on_committed() {
  auto committed = std::move(in_flight_.front());
  in_flight_.pop_front();
  uncommitted_bytes_ -= committed.size;
  receipts_.on_committed(committed.receipts);
  if (committed.needs_space)
    disk_full_.reset();
  outbox_.staged().on_committed(std::move(committed.staged_messages));
  inbox_.staged().on_committed(std::move(committed.staged_receipts));
  cleanup_.on_committed(committed.cleanup_items);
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
    outbox_.staged().on_discarded(failed.staged_messages);
    inbox_.staged().on_discarded(failed.staged_receipts);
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
}

} // namespace kommander::durable
