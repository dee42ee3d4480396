// The partition's life: start, inputs, answers, stop and failure.
#include "actors/partition/partition_actor.hpp"

#include <utility>

#include "actors/common/log.hpp"
#include "actors/partition/partition_impl.hpp"

namespace kommander {

namespace {

/// Minimum time between two log lines about unknown senders.
constexpr duration unknown_sender_log_interval = std::chrono::minutes{1};

/// Returns the index of the kept state. The state machine holds everything up to it, and delivery begins after it.
log_index kept_index(const recovered_partition& recovered) noexcept {
  return recovered.kept ? recovered.kept->index : log_index{};
}

/// The recovery has already checked that the kept state is valid.
replicated_state kept_state_of(const partition_parts& parts) {
  const auto& kept = parts.recovered.kept;
  auto found = kept ? replicated_state::decode(kept->data) : std::nullopt;
  if (found)
    return std::move(*found);
  auto birth = parts.birth;
  birth.id = parts.options.partition; // the birth is empty if no keys lead to the partition
  return replicated_state{{}, birth};
}

/// Asks the processor to load memory. The range may exceed its object, because a prefetch never faults.
/// Without `always_inline`, GCC may remove the call, because it has no effect.
[[gnu::always_inline]] inline void prefetch(const void* begin, std::size_t size) noexcept {
  constexpr std::size_t cache_line_bytes = 64;
  for (std::size_t offset = 0; offset < size; offset += cache_line_bytes)
    __builtin_prefetch(reinterpret_cast<const void*>(reinterpret_cast<std::uintptr_t>(begin) + offset), 0, 2);
}

} // namespace

partition_impl::partition_impl(caf::actor_config& cfg, partition_parts parts)
  : prompt_actor{cfg},
    partition_{parts.options.partition},
    runs_{parts.runs},
    parts_{std::move(parts)},
    log_{parts_.lines ? parts_.lines : std::make_shared<crowd_log>(component_logger("partition"))},
    core_{parts_.options, raft_core_start{.recovered = parts_.recovered,
                                          .applied = kept_index(parts_.recovered),
                                          .now = now(),
                                          .seed = parts_.seed,
                                          .incomplete = parts_.incomplete,
                                          .verify = true,
                                          .question_base = wall_milliseconds() * 1000,
                                          .awaits_machine = static_cast<bool>(parts_.machine.full)}},
    delivery_{kept_state_of(parts_), parts_.recovered.commit, parts_.recovered.last},
    compaction_{parts_.compaction,
                {parts_.recovered.boundary.index, kept_index(parts_.recovered), delivery_.state().checkpoint(), {}}},
    turns_{parts_.snapshots, !partition_, // all other partitions wait for the map
           [self = caf::weak_actor_ptr{ctrl()}] {
             if (auto alive = caf::actor_cast<caf::strong_actor_ptr>(self))
               caf::anon_send(caf::actor_cast<partition_actor>(alive), snapshot_turn{});
           }},
    tail_{parts_.tail, parts_.tails},
    batcher_{parts_.options.append_bytes_max},
    deliveries_{parts_.options.apply_bytes_max, parts_.options.log_cache_bytes_max},
    disk_{parts_.disk_stall_timeout},
    machine_{parts_.machine_stall_timeout, now()},
    commit_hint_{parts_.recovered.commit} {
  if (!parts_.clock)
    parts_.clock = std::make_shared<node_clock>(parts_.options.self);
  if (!parts_.counters)
    parts_.counters = std::make_shared<node_counters>();
  if (!parts_.sleep)
    parts_.sleep = std::make_shared<awake_partitions>();
  observe_state();
}

partition_impl::behavior_type partition_impl::make_behavior() {
  cafx::use_library_handlers(this);
  cafx::clean_up_before_monitors(this);
  set_down_handler([this](const caf::down_msg& down) {
    if (down.source != parts_.machine.plain.address())
      return release_holds(down.source);
    machine_ended(": " + cafx::describe(system(), down.reason));
  });
  monitor(parts_.machine.plain);
  parts_.sleep->wake(partition_, caf::weak_actor_ptr{ctrl()}, tick_pending_);
  core_.step(maintenance_input{std::move(parts_.maintenance)});
  pace_.wake(now());
  core_.tick(now());
  publish_map();
  start_delivery();
  flush();
  // CAF tries the handlers in this order.
  return {
    [this](propose& x) { return leads_or_forwards(x, cost_of(x), [&] { return on_propose(x); }); },
    [this](const peer_messages& x) { on_messages(x); },
    [this](const wal_written& x) { on_written(x); },
    [this](const batch_tick&) { on_batch_tick(); },
    [this](const partition_tick&) { on_tick(); },
    [this](const peer_suspected& x) { on_input(peer_suspected_input{x.peer}); },
    [this](const disk_worsened&) { on_disk_worsened(); },
    [this](const maintenance_changed& x) { on_input(maintenance_input{*x.nodes}); },
    [this](const ticket_alarm&) { on_ticket_alarm(); },
    [this](wal_read_done& x) { on_read(x); },
    [this](const transfer_leadership& x) { return on_transfer(x); },
    [this](const step_down&) { return on_operation([&](proposal_id id) { step(step_down_input{id}); }); },
    [this](const read_barrier& x) { return on_read_barrier(x); },
    [this](query& x) { return on_query(x); },
    [this](propose_batch& x) { return leads_or_forwards(x, cost_of(x), [&] { return on_batch(x); }); },
    [this](commit_proposal& x) {
      return leads_or_forwards(x, small_request, [&] { return on_decision(x.ticket, x.key_hash, verdict::commit); });
    },
    [this](rollback_proposal& x) {
      return leads_or_forwards(x, small_request, [&] { return on_decision(x.ticket, x.key_hash, verdict::rollback); });
    },
    [this](checkpoint& x) { return leads_or_forwards(x, small_request, [&] { return on_checkpoint(); }); },
    [this](const get_pending_tickets&) {
      stepped(0);
      return list_tickets();
    },
    [this](const get_partition_status&) {
      stepped(0);
      return describe();
    },
    [this](const control_proposal& x) { return on_control(x); },
    [this](const range_export& x) { return on_range_export(x); },
    [this](const group_request& x) { return on_group(x); },
    [this](const handover_request& x) { return on_handover(x); },
    [this](const partition_stop& x) { on_stop(x); },
    [this](const retain& x) { return on_retain(x); },
    [this](const release& x) { return on_release(x); },
    [this](const wal_compacted& x) { on_compacted(x); },
    [this](const copy_state& x) { return on_copy_state(x); },
    [this](const snapshot_turn&) {
      if (works())
        continue_exports();
      stepped(may_push() ? 1 : 0);
    },
    [this](const end_copy& x) { on_end_copy(x); },
    [this](const copy_log& x) { return on_copy_log(x); },
  };
}

/// The other partitions have pushed this one out of the processor's cache. Loading the parts that each round uses together is
/// faster than one miss after the other.
caf::resumable::resume_result partition_impl::resume(cafx::execution_context* context, std::size_t messages_max) {
  constexpr std::size_t round_entries = 4;
  constexpr std::size_t round_fields_bytes = 768; // about the fields from `batcher_` to `halt_`
  prefetch(&core_, sizeof core_);
  prefetch(&batcher_, round_fields_bytes);
  prefetch(parts_.writes.get(), 1);
  const auto& log = core_.log();
  prefetch(log.terms().data(), 1);
  if (const auto* recent = log.find(log.last() + 1 - round_entries)) // the places of the next round follow it
    prefetch(recent, 2 * round_entries * sizeof(entry));
  if (const auto* own = std::get_if<leader>(&core_.role()))
    for (const auto& peer : own->peers)
      prefetch(&peer, sizeof peer);
  return prompt_actor::resume(context, messages_max);
}

bool partition_impl::take_frequent(cafx::next_message& next) {
  if (auto* proposal = next.request<propose>(); proposal != nullptr && !must_forward(*proposal))
    on_propose(*proposal);
  else if (const auto* received = next.notice<peer_messages>())
    on_messages(*received);
  else if (const auto* written = next.notice<wal_written>())
    on_written(*written);
  else if (const auto* reply = next.take_answer<applied>(*this, apply_request_))
    on_machine_answer([&] { on_applied(*reply); });
  else if (next.notice<batch_tick>())
    on_batch_tick();
  else
    return false;
  return true;
}

void partition_impl::on_exit() {
  if (!parts_.sleep)
    return; // the second call
  answer_all(status::replication_failed, "the partition has ended on this node; the entries may still be committed");
  end_transfers();
  if (core_.is_leader() && core_.is_quiesced() && !was_removed_)
    call_successor();
  parts_.sends->flush(); // the node may end its links next
  parts_.sleep->remove(partition_);
  if (auto next = pace_.follow(election_stage::none, now()).next)
    parts_.sleep->tick(*next);
  parts_ = partition_parts{};
}

// -- inputs -------------------------------------------------------------------------------------------------------

void partition_impl::on_messages(const peer_messages& received) {
  if (!works())
    return on_newer_leader(received);
  step(write_pressure_input{parts_.writes->budget().exhausted()});
  for (const auto& message : received.messages) {
    auto rejected = core_.unknown_senders_rejected();
    if (const auto* vote = std::get_if<vote_reply>(&message.body); vote != nullptr && vote->clock != 0)
      clocks_.heard(message.from, vote->clock, now());
    step(message);
    if (core_.unknown_senders_rejected() != rejected)
      log_unknown_sender(message.from);
    else if (const auto* beat = std::get_if<heartbeat>(&message.body))
      note_heartbeat(*beat);
    else if (const auto* answer = std::get_if<snapshot_reply>(&message.body); answer != nullptr && core_.is_leader())
      note_snapshot_reply(message.from, *answer);
    else if (const auto* reply = std::get_if<heartbeat_reply>(&message.body); reply != nullptr && halt_)
      note_working_voter(message.from, *reply);
    if (core_.leader_id() == message.from && core_.current_term() == message.term) {
      auto at = now();
      freshness_.heard(message, at, delivery_.handled(), core_.log());
      deliveries_.heard(message, at - delivered_at_);
    }
  }
  stepped(received.messages.size());
}

/// This is no error: the sender may be a newer leader, and its configuration may still be on its way.
void partition_impl::log_unknown_sender(node_id from) {
  if (unknown_sender_logged_at_ != time_point{} && now() - unknown_sender_logged_at_ < unknown_sender_log_interval)
    return;
  unknown_sender_logged_at_ = now();
  log_->info("partition {}: ignored a leader message from {}, which is not in any known configuration ({} in total)",
             partition_.value(), parts_.links->short_name(from), core_.unknown_senders_rejected());
}

void partition_impl::on_tick() {
  tick_pending_->store(false);
  if (!works()) {
    if (calls_successor_ && now() - called_at_ >= parts_.options.heartbeat_interval)
      call_successor();
    return;
  }
  core_.tick(now(), pace_.tick(now()));
  pace_election();
  last_at_tick_before_ = std::exchange(last_at_tick_, core_.log().last());
  if (core_.is_quiesced())
    for (auto peer : relied_on())
      if (parts_.sleep->suspects(peer))
        core_.step(peer_suspected_input{peer});
  expire_tickets();
  watch_disk();
  if (disk_.ask_for_probe())
    step(disk_probe_input{});
  watch_machine();
  watch_for_hang();
  watch_room();
  choose_tail();
  watch_snapshots();
  compaction_.look(now());
  compact();
  report_missing();
  if (last_at_tick_ == last_at_tick_before_)
    release_memory();
  if (core_.has_output() || core_.is_quiesced() || may_push())
    flush(false); // entries wait at most one tick, even if the disk stalls or the mailbox is never empty
  try_quiesce();
}

void partition_impl::on_batch_tick() {
  batcher_.turn_came();
  deliveries_.timer_came(core_.commit_index());
  stepped(0);
}

void partition_impl::on_written(const wal_written& written) {
  if (written.failure.empty())
    last_durable_ = written.sequence;
  if (auto took = disk_.ended(written.sequence, pace_.own_time(now())))
    batcher_.write_took(*took);
  storing_ = false;
  if (stopping_)
    return written.failure.empty() ? continue_stop() : quit();
  if (written.failure.empty())
    on_input(durable_input{written.sequence});
  else
    on_input(storage_failed_input{written.failure});
}

void partition_impl::watch_disk() {
  if (!disk_.look(pace_.own_time(now())))
    return;
  auto took = std::chrono::duration_cast<std::chrono::milliseconds>(disk_.slowest(pace_.own_time(now())));
  if (!disk_.stalled())
    log_->info("partition {}: the disk is fast enough again", partition_.value());
  else if (core_.is_leader())
    log_->warn("partition {}: a write takes {} ms; transferring leadership", partition_.value(), took.count());
  else
    log_->warn("partition {}: a write takes {} ms", partition_.value(), took.count());
  if (disk_.stalled())
    tell(disk_stalled{partition_, took});
  step(disk_input{disk_.stalled()});
}

void partition_impl::watch_for_hang() {
  if (!machine_.look(core_.applied_index(), core_.commit_index(), pace_.own_time(now())))
    return;
  if (machine_.hangs()) {
    auto waits = std::chrono::duration_cast<std::chrono::milliseconds>(machine_.waits(pace_.own_time(now())));
    auto reason = "the state machine has not answered for " + std::to_string(waits.count())
                  + " ms; this node does not lead while the state machine of another node answers";
    log_->warn("partition {}: {}", partition_.value(), reason);
    tell(replication_error{partition_, core_.applied_index() + 1, std::move(reason)});
  } else {
    log_->info("partition {}: the state machine answers again", partition_.value());
  }
  step(machine_input{machine_.hangs()});
}

void partition_impl::on_read(wal_read_done& found) {
  if (is_for_copy(found))
    return;
  if (works() && !found.failure.empty())
    log_->error("partition {}: entries from {} could not be read: {}", partition_.value(), found.first.value(),
                found.failure);
  if (found.peer && !found.failure.empty())
    watch_.note_problem(found.peer,
                        "the leader cannot read the entries from " + to_string(found.first) + " on: " + found.failure);
  on_input(entries_read_input{found.peer, std::move(found.entries)});
}

void partition_impl::on_stop(const partition_stop& request) {
  if (stopping_) {
    if (!std::exchange(stops_now_, true) && delivery_.is_outstanding() && !halt_ && !was_removed_)
      log_->warn(
        "partition {}: the state machine has not answered before the stop; the next start delivers the entries "
        "from {} on as new ones",
        partition_.value(), delivery_.handled().value() + 1);
    return continue_stop();
  }
  if (works())
    flush(false); // callers get the answers that the core has already decided
  stopping_ = true;
  was_removed_ = request.removed;
  answer_all(status::replication_failed,
             was_removed_ ? "the partition was removed before the entries were applied on this node; they may be lost"
                          : "the node stopped before the entries were committed; they may still be committed");
  if (delivery_.is_outstanding() && !was_removed_)
    delayed_send(this, request.machine_time, partition_stop{});
  continue_stop();
}

/// Waits for the state machine's answer, so that a restart does not deliver the same entries as new.
void partition_impl::continue_stop() {
  auto is_needed = failure_.empty() && !was_removed_;
  auto waits = is_needed && delivery_.is_outstanding() && !halt_ && !stops_now_;
  auto writes = failure_.empty() && last_durable_ < last_written_;
  if (!waits && !writes && !(is_needed && store_progress()))
    quit();
}

// -- answers and failure ------------------------------------------------------------------------------------------

void partition_impl::answer(caller&& to, const core_reply& reply) {
  if (pending_ && pending_->id == reply.id && reply.code != status::proposal_timeout)
    pending_.reset(); // the change is in effect, or has failed for certain
  if (halt_ && halt_->handover == reply.id)
    halt_->handover = {};
  if (std::holds_alternative<propose_promise>(to) || std::holds_alternative<batch_slot>(to)
      || std::holds_alternative<read_promise>(to))
    return answer_applied(std::move(to), reply);
  if (auto* operation = std::get_if<operator_promise>(&to))
    operation->deliver(operation_result{reply.code, explain_transfer(reply.code, partition_) + hint_for(reply.code)});
  else if (auto* control = std::get_if<control_promise>(&to))
    control->deliver(control_result_of(reply));
  else if (auto* group = std::get_if<group_promise>(&to))
    group->deliver(describe_group(reply.code));
  else if (auto* handover = std::get_if<transfer_promise>(&to))
    handover->promise.deliver(control_result{
      reply.code, {}, leader_info().id, explain_transfer(reply.code, partition_) + hint_for(reply.code)});
  else if (auto* skips = std::get_if<skipper>(&to))
    skips->promise.deliver(
      propose_result{reply.code, skips->ticket, skips->index, leader_info(), explain(reply.code, partition_)});
  else if (std::holds_alternative<ticket_expiry>(to))
    expiring_ = false;
}

/// The keys may have moved since the request, and another partition may have written them already.
read_result partition_impl::read_result_of(const core_reply& reply, const read_promise& to) const {
  auto has_keys = to.key_hash != any_key || to.expected;
  auto moved = reply.code == status::success && has_keys ? delivery_.state().owner().refusal(to.key_hash, to.expected)
                                                         : std::nullopt;
  if (moved)
    return {status::partition_moved, {}, leader_info(), explain_moved(*moved, to.key_hash)};
  auto waits_for_machine = reply.code == status::proposal_timeout && core_.applied_index() < core_.commit_index();
  return {reply.code, reply.index, leader_info(),
          waits_for_machine
            ? "the state machine of partition " + to_string(partition_)
                + " has not applied the entries before this read in time; repeat the read"
            : explain_read(reply.code, partition_, parts_.options.waiting_reads_max) + hint_for(reply.code)};
}

/// Returns the end of an error: the leader to ask, and the members that do not answer, if they may be the cause.
std::string partition_impl::hint_for(status code) const {
  if (code == status::node_is_not_leader && parts_.links && known_leader() && !core_.is_leader())
    return "; " + parts_.links->short_name(known_leader()) + " leads it" + parts_.links->silent_text();
  auto may_be_cause =
    code == status::proposal_timeout || code == status::replication_failed || code == status::node_is_not_leader;
  return may_be_cause && parts_.links ? parts_.links->silent_text() : std::string{};
}

std::string partition_impl::explain_now(status code) const {
  if (code == status::proposal_queue_full)
    return explain(code, partition_) + " (proposal_queue_entries_max is "
           + std::to_string(parts_.options.proposal_queue_entries_max) + ", proposal_queue_bytes_max is "
           + std::to_string(parts_.options.proposal_queue_bytes_max) + ")";
  return code == status::success ? std::string{} : explain(code, partition_) + hint_for(code);
}

/// A committed entry can still be refused when it is applied. Its outcome then replaces the core's reply.
propose_result partition_impl::result_of(const core_reply& reply) {
  if (reply.code == status::success && reply.index <= delivery_.taken_over())
    return {status::replication_failed, reply.ticket, reply.index, leader_info(),
            "committed, but this replica has installed a snapshot since; the outcome of the request is unknown"};
  auto outcome = reply.code == status::success ? delivery_.take_outcome(reply.index) : std::nullopt;
  if (reply.code == status::proposal_timeout && reply.index <= core_.commit_index())
    return {reply.code, reply.ticket, reply.index, leader_info(),
            "the entry is committed in partition " + to_string(partition_)
              + ", but the state machine of this node has not applied it in time"};
  if (!outcome)
    return {reply.code, reply.ticket, reply.index, leader_info(), explain_now(reply.code)};
  return {outcome->code,          outcome->ticket, outcome->index, leader_info(), std::move(outcome->reason),
          outcome->first_sequence};
}

/// Comes before the answers, because their callers may propose again at once.
void partition_impl::settle(const std::vector<core_reply>& replies) {
  auto at = now();
  queue_cost sum;
  std::uint64_t committed = 0;
  time_histogram::series waits{parts_.counters->commits};
  for (const auto& reply : replies) {
    auto charge = callers_.take_charge(reply.id);
    if (!charge)
      continue;
    auto counted = parts_.proposals->budget().limited(charge->cost);
    sum = {sum.entries + counted.entries, sum.bytes + counted.bytes};
    if (reply.code != status::success) {
      parts_.counters->count_proposal(reply.code, charge->cost.entries);
      continue;
    }
    committed += charge->cost.entries;
    waits.note(at - charge->since);
    meter_.committed(at, at - charge->since, charge->cost.entries);
    parts_.slow_commits->note(at - charge->since);
  }
  parts_.proposals->give_back_sum(sum);
  parts_.counters->count_proposal(status::success, committed);
}

void partition_impl::answer_all(status code, const std::string& reason) {
  propose_result lost;
  lost.code = code;
  lost.reason = reason;
  std::vector<caller> all;
  for (auto queue = callers_.take_all(); !queue.empty(); queue.pop_front()) {
    auto& waiting = queue[0];
    if (waiting.charge)
      parts_.proposals->give_back(waiting.charge->cost);
    all.push_back(std::move(waiting.to));
  }
  for (auto& late : std::exchange(late_, {}))
    all.push_back(std::move(late.to));
  for (auto& to : all) {
    deliver_to(*this, to, propose_result{lost});
    if (auto* operation = std::get_if<operator_promise>(&to))
      operation->deliver(operation_result{code, reason});
    else if (auto* read = std::get_if<read_promise>(&to))
      deliver_read(*read,
                   {stopping_ ? status::stopping : status::errored, {}, {}, "the partition has ended on this node"});
    else if (auto* control = std::get_if<control_promise>(&to))
      control->deliver(control_result{code, {}, {}, reason});
    else if (auto* group = std::get_if<group_promise>(&to))
      group->deliver(group_refusal(code, reason));
    else if (auto* handover = std::get_if<transfer_promise>(&to))
      handover->promise.deliver(control_result{code, {}, {}, reason});
    else if (auto* skips = std::get_if<skipper>(&to))
      skips->promise.deliver(lost);
  }
  end_copies(code, reason);
  for (auto& waiting : std::exchange(waiting_exports_, {}))
    waiting.promise.deliver(range_part{code, {}, reason, {}, {}, {}, false});
}

void partition_impl::fail(std::string reason) {
  if (!failure_.empty())
    return;
  failure_ = std::move(reason);
  answer_all(status::storage_failed, failure_);
  end_transfers();
  tell(partition_failed{partition_, failure_});
  pace_election();
  begin_calls();
}

partition_actor spawn_partition(caf::actor_system& system, partition_parts parts) {
  return system.spawn<partition_impl, caf::lazy_init>(std::move(parts));
}

} // namespace kommander
