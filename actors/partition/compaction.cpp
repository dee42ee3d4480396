// Stores the library's state beside the log, compacts the log, and manages the actors that retain entries.
#include <utility>

#include "actors/partition/partition_impl.hpp"

namespace kommander {

/// After this write, a restart does not deliver the applied entries as new.
bool partition_impl::store_progress() {
  auto delivered = std::min(core_.commit_index(), delivery_.handled());
  if (storing_ || delivered <= commit_hint_)
    return storing_;
  storing_ = true;
  commit_hint_ = delivered;
  partition_write work;
  work.partition = partition_;
  work.commit = delivered;
  // All earlier writes are durable, so the answer with their sequence changes nothing in the core.
  send(parts_.writer, wal_write{std::move(work), last_written_, caf::actor_cast<partition_actor>(this)});
  return true;
}

std::optional<replicated_state> partition_impl::decode_state(const state_snapshot& stored) {
  auto found = replicated_state::decode(stored.data);
  if (found && found->index() != stored.index)
    found.reset();
  return found;
}

/// Raises the clock for tickets above all times in the state.
void partition_impl::observe_state() {
  ticket_clock().observe({(delivery_.state().milliseconds() + 1) << hlc_timestamp::counter_bits, 0}, now());
}

/// Decides which entries stay for followers. A transfer ends if the entries after its snapshot cannot stay.
void partition_impl::choose_tail() {
  watch_.look(core_, std::min(core_.applied_index(), delivery_.handled()), export_, now());
  auto is_low = parts_.disk->is_low();
  const auto& needs = watch_.needs(core_, export_, parts_.tail.grace, now());
  auto chosen = tail_.choose(needs, compaction_.sizes(), compaction_.kept(), is_low);
  compaction_.hurry(is_low);
  compaction_.keep_tail(chosen ? std::optional{chosen->after} : std::nullopt);
  if (core_.is_leader())
    watch_.note_unneeded(chosen ? chosen->after : core_.commit_index());
  for (const auto& need : needs) {
    auto session = need.receiver ? core_.snapshots_sent().session_of(need.receiver) : 0;
    if (session == 0 || need.after >= compaction_.kept() || (chosen && chosen->after <= need.after))
      continue;
    std::string why = is_low ? "the leader's disk has no room for the entries after it: free some space"
                             : "the log grows faster than the transfer: raise snapshot_bytes_per_second or "
                               "log_tail_bytes_max, or write less";
    log_->warn("partition {}: the snapshot for {} is abandoned, because {}", partition_.value(),
               parts_.links->short_name(need.receiver), why);
    watch_.note_problem(need.receiver, "its last snapshot was abandoned, because " + why);
    step_within(snapshot_unavailable_input{need.receiver, session});
  }
}

void partition_impl::compact() {
  if (works() && compaction_.is_due())
    choose_tail();
  while (auto next = works() ? compaction_.next() : std::nullopt) {
    compaction_state_ = std::move(next->keep);
    auto before = core_.log().boundary();
    if (next->up_to)
      step(compact_input{next->up_to});
    if (core_.log().boundary() != before) {
      ++inputs_; // the core's output has the new boundary
      return;
    }
    if (next->repeats)
      return send_compaction(before);
    if (compaction_state_)
      return send_compaction({});
    compaction_.ended(before.index);
  }
}

void partition_impl::send_compaction(log_position boundary) {
  wal_compact work;
  work.partition = partition_;
  work.kept = std::exchange(compaction_state_, std::nullopt);
  if (work.kept)
    work.commit = commit_hint_ = std::max(commit_hint_, work.kept->index);
  work.boundary = boundary;
  work.client = caf::actor_cast<partition_actor>(this);
  send(parts_.writer, std::move(work));
}

void partition_impl::on_compacted(const wal_compacted& result) {
  if (!works())
    return;
  if (result.failure.empty()) {
    compaction_.ended(core_.log().boundary().index);
  } else {
    compaction_.failed(now());
    unquiesce(); // a tick repeats the write
  }
  compact();
  stepped(0);
}

void partition_impl::describe_progress(partition_status& result) {
  watch_.look(core_, result.applied, export_, now());
  compaction_.look(now());
  result.stalled_for = watch_.stalled_for(now());
  result.compaction_stalled_for = compaction_.stalled_for(now());
  switch (compaction_.limit()) {
    case compaction_limit::none: break;
    case compaction_limit::no_durable_index: result.compaction = compaction_obstacle::no_durable_index; break;
    case compaction_limit::machine: result.compaction = compaction_obstacle::machine_lags; break;
    case compaction_limit::hold: result.compaction = compaction_obstacle::hold; break;
    case compaction_limit::failed_write: result.compaction = compaction_obstacle::write_failed; break;
    case compaction_limit::tail:
      auto is_sending = core_.snapshots_sent().lowest_position(result.last) < result.first;
      result.compaction = is_sending ? compaction_obstacle::snapshot : compaction_obstacle::follower;
      break;
  }
}

// -- holds --------------------------------------------------------------------------------------------------------

caf::result<operation_result> partition_impl::on_retain(const retain& request) {
  stepped(0);
  if (auto stopped = refuse_stopped())
    return std::move(*stopped);
  if (!request.owner.pointer)
    return operation_result{status::invalid_argument, "the owner must not be null"};
  auto first = core_.log().first();
  if (request.index && request.index < first)
    return operation_result{status::snapshot_required, "the log of partition " + to_string(partition_) + " begins at "
                                                         + to_string(first) + "; entry " + to_string(request.index)
                                                         + " is compacted away"};
  auto [owner, is_new] =
    hold_owners_.try_emplace(caf::actor_cast<caf::actor_addr>(request.owner.pointer), last_hold_ + 1);
  if (is_new) {
    ++last_hold_;
    monitor(request.owner.pointer); // if the owner has already ended, its down message arrives at once
  }
  compaction_.hold(owner->second, request.index ? request.index : first);
  return operation_result{status::success, {}};
}

caf::result<operation_result> partition_impl::on_release(const release& request) {
  stepped(0);
  if (!request.owner.pointer)
    return operation_result{status::invalid_argument, "the owner must not be null"};
  auto owner = caf::actor_cast<caf::actor_addr>(request.owner.pointer);
  if (hold_owners_.contains(owner))
    demonitor(owner);
  release_holds(owner);
  return operation_result{status::success, {}};
}

void partition_impl::release_holds(const caf::actor_addr& owner) {
  auto found = hold_owners_.extract(owner);
  if (found.empty())
    return;
  compaction_.release(found.mapped());
  compact();
  stepped(0);
}

} // namespace kommander
