#include "actors/partition/compaction/log_compactor.hpp"

namespace kommander {

void log_compactor::after_delivery() {
  auto lacks =
    machine_.halted() && machine_.state().missing_up_to(); // the state machine gets no entries after a restart either
  auto final_index = lacks ? machine_.settled() : machine_.delivery.handled();
  plan.handled(final_index, {});
  plan.set_internal_prefix(lacks || !machine_.state().last_delivered() ? final_index : log_index{});
  compact();
}

void log_compactor::on_state_record(const state_snapshot& record) {
  if (replica_.id || machine_.handles.full)
    return;
  auto state = record.index ? replicated_state::decode(record.data) : std::nullopt;
  internal_record_ = state && state->last_delivered() ? std::nullopt : std::optional{record};
}

void log_compactor::save_if_due() {
  if (!replica_.is_running() || !machine_.may_save() || !plan.begin_save(machine_.state_bytes))
    return;
  machine_.save([this](const failure_or<log_index>& durable) { end_save(durable); });
}

void log_compactor::end_save(const failure_or<log_index>& durable) {
  plan.end_save(durable.ok(), replica_.now());
  if (!durable) {
    replica_.log.error("{}: the log cannot be compacted: {}", replica_.name(), durable.error().message);
    return replica_.wake(); // a tick retries the save
  }
  // The state machine never hears of the library's own entries after its last one.
  auto handled = machine_.delivery.handled();
  plan.handled(handled, *durable >= machine_.state().last_delivered() ? handled : *durable);
  compact();
}

void log_compactor::compact() {
  save_if_due();
  plan.freeze_record(record_before_kept_entries() != nullptr);
  if (replica_.is_running() && plan.is_due())
    choose_tail();
  while (auto next = replica_.is_running() ? plan.next() : std::nullopt) {
    pending_state_record_ = std::move(next->record);
    if (pending_state_record_) { // results have arrived since the capture
      pending_state_record_->data =
        machine_.delivery.complete(pending_state_record_->data, pending_state_record_->index);
      on_state_record(*pending_state_record_);
    }
    auto before = replica_.core().log().boundary();
    if (next->up_to)
      replica_.step(compact_input{next->up_to});
    if (replica_.core().log().boundary() != before)
      return; // the core's output has the new boundary
    if (next->is_retry)
      return write(before);
    if (pending_state_record_)
      return write({});
    plan.complete_step(before.index);
  }
}

void log_compactor::on_compacted(const wal_compacted& result) {
  if (!replica_.is_running())
    return;
  if (result.failure.empty()) {
    plan.complete_step(replica_.core().log().boundary().index);
    machine_.results_kept = plan.record_index();
    machine_.delivery.compacted(replica_.core().log().boundary().index);
  } else {
    plan.failed(replica_.now());
    replica_.wake(); // a tick retries the write
  }
  compact();
}

void log_compactor::choose_tail() {
  const auto& core = replica_.core();
  monitor_.update(core, std::min(core.applied_index(), machine_.delivery.handled()), exports_, replica_.now());
  auto is_low = disk_.is_low();
  const auto& needs = monitor_.needs(core, exports_, follower_grace_, replica_.now(), replica_.links.map().get());
  auto chosen = tail_.choose(needs, plan.sizes(), plan.record_index(), is_low);
  plan.set_urgent(is_low);
  choose_history();
  plan.keep_tail(chosen ? std::optional{chosen->after} : std::nullopt);
  charge_client_holds();
  if (core.is_leader())
    monitor_.set_compactable_index(chosen ? chosen->after : core.commit_index());
  for (const auto& need : needs) {
    auto session = need.receiver ? core.snapshots_sent().session_of(need.receiver) : 0;
    if (session == 0 || need.after >= plan.record_index() || (chosen && chosen->after <= need.after))
      continue;
    std::string reason = is_low ? "the leader's disk has no space for the entries after it: free some space"
                                : "the log grows faster than the transfer: raise snapshot_bytes_per_second or "
                                  "log_tail_bytes_max, or write less";
    replica_.log.warn("{}: the snapshot for {} is abandoned, because {}", replica_.name(),
                      replica_.links.short_name(need.receiver), reason);
    monitor_.record_problem(need.receiver, "its last snapshot was abandoned, because " + reason);
    replica_.step(snapshot_unavailable_input{need.receiver, session});
  }
}

void log_compactor::choose_history() {
  history_bytes_ = history_.choose(plan.log_bytes(), !replica_.id || disk_.is_low()); // partition 0 owns no keys
  plan.keep_history(history_bytes_);
}

void log_compactor::install(replicated_state state) {
  pending_state_record_.reset(); // its index is below the new boundary
  state_snapshot record{state.index(), state.encode()};
  on_state_record(record);
  storage_.set_snapshot_state_record(std::move(record));
  plan.installed(state.index(), state.checkpoint());
  machine_.delivery.installed(std::move(state));
}

void log_compactor::describe(partition_status& result) {
  plan.update(replica_.now());
  result.kept = plan.record_index();
  result.holds = hold_owners_.size();
  result.log_bytes = plan.log_bytes();
  result.compaction_stalled_for = plan.stalled_for(replica_.now());
  switch (plan.limit()) {
    case compaction_limit::none: break;
    case compaction_limit::no_durable_index: result.compaction = compaction_blocker::no_durable_index; break;
    case compaction_limit::machine: result.compaction = compaction_blocker::machine_lags; break;
    case compaction_limit::hold: result.compaction = compaction_blocker::hold; break;
    case compaction_limit::failed_write: result.compaction = compaction_blocker::write_failed; break;
    case compaction_limit::tail:
      const auto& core = replica_.core();
      auto is_sending = core.snapshots_sent().lowest_snapshot_index(core.log().last()) < core.log().first();
      result.compaction = is_sending ? compaction_blocker::snapshot : compaction_blocker::follower;
      break;
  }
}

// -- holds --------------------------------------------------------------------------------------------------------

constexpr hold_id feed_hold_id = 0; // actor hold ids start at 1

bool log_compactor::may_hold_for_feed(log_index next) const {
  auto feed_lag_bytes_max = std::uint64_t{keeps_history() ? 256u : 64u} << 20;
  return next >= replica_.core().log().first() && plan.sizes().after(next - 1) <= feed_lag_bytes_max && !disk_.is_low();
}

void log_compactor::hold_for_feeds(log_index next) {
  next ? hold_for({"*feeds and watches"}, feed_hold_id, next)
       : end_hold(feed_hold_id); // feeds share their reads, and therefore one hold
}

bool log_compactor::holds_for_client() const noexcept {
  return client_holds_.size() > client_holds_.count(feed_hold_id);
}

void log_compactor::hold_for(const consumer& client, hold_id id, log_index index) {
  client_holds_.try_emplace(id, admission_, client).first->second.index = index;
  plan.hold(id, index);
}

void log_compactor::end_hold(hold_id id) {
  client_holds_.erase(id);
  plan.release(id);
}

/// A reader that retains too much loses its position, as a slow follower does. Its next read gets `snapshot_required`.
void log_compactor::charge_client_holds() {
  for (auto next = client_holds_.begin(); next != client_holds_.end();) {
    auto& [id, hold] = *next++;
    auto retained = plan.bytes_retained_from(hold.index);
    hold.bytes.resize(retained);
    if (retained == 0)
      continue;
    admission_->set_available_disk_space(disk_.facts().available_bytes);
    if (!hold.bytes.exceeds_share())
      continue;
    replica_.log.warn("{}: a slow reader loses the entries from {} on: {}", replica_.name(), to_string(hold.index),
                      hold.bytes.reject().message);
    if (id == feed_hold_id) // the faster feeds keep their entries
      plan.hold(id, hold.index = hold.index + distance(hold.index, plan.record_index()) / 2 + 1);
    else
      end_hold(id);
  }
}

void log_compactor::handle(const retain_for_client& request, const responder<operation_result>& reply_to) {
  auto first = replica_.core().log().first();
  handle(retain{request.partition, request.index, request.owner}, reply_to);
  auto owner = hold_owners_.find(caf::actor_cast<caf::actor_addr>(request.owner.pointer));
  if (owner != hold_owners_.end() && (!request.index || request.index >= first))
    hold_for(request.client, owner->second, std::max(request.index, first));
}

void log_compactor::handle(const retain& request, const responder<operation_result>& reply_to) {
  if (auto stopped = replica_.check_running())
    return reply_to(std::move(*stopped));
  if (!request.owner.pointer)
    return reply_to({status::invalid_argument, "the owner must not be null"});
  auto first = replica_.core().log().first();
  if (request.index && request.index < first)
    return reply_to({status::snapshot_required, explain_compacted(replica_, request.index)});
  auto [owner, is_new] =
    hold_owners_.try_emplace(caf::actor_cast<caf::actor_addr>(request.owner.pointer), last_hold_id_ + 1);
  if (is_new) {
    ++last_hold_id_;
    replica_.actor.monitor(request.owner.pointer); // if the owner is already dead, its down message arrives at once
  }
  plan.hold(owner->second, request.index ? request.index : first);
  reply_to({status::success, {}});
}

void log_compactor::handle(const release& request, const responder<operation_result>& reply_to) {
  if (!request.owner.pointer)
    return reply_to({status::invalid_argument, "the owner must not be null"});
  auto owner = caf::actor_cast<caf::actor_addr>(request.owner.pointer);
  if (hold_owners_.contains(owner))
    replica_.actor.demonitor(owner);
  release_holds(owner);
  reply_to({status::success, {}});
}

void log_compactor::demonitor_owners() {
  for (const auto& [owner, id] : hold_owners_)
    replica_.actor.demonitor(owner);
}

void log_compactor::release_holds(const caf::actor_addr& owner) {
  auto found = hold_owners_.extract(owner);
  if (found.empty())
    return;
  end_hold(found.mapped());
  compact();
}

} // namespace kommander
