// The partition actor. It dispatches each message to the responsible component and fixes the order in which they run.
#include "actors/partition/partition_actor.hpp"

#include <algorithm>
#include <utility>

#include "actors/caf/monitor.hpp"
#include "actors/partition/apply/delivery_batcher.hpp"
#include "actors/partition/commit_queue.hpp"
#include "actors/partition/compaction/replica_eraser.hpp"
#include "actors/partition/group_changes.hpp"
#include "actors/partition/machine_recovery.hpp"
#include "actors/partition/read/feed_service.hpp"
#include "actors/partition/read/read_service.hpp"
#include "actors/partition/replica_reporter.hpp"
#include "actors/partition/snapshot/reseeder.hpp"
#include "actors/partition/snapshot/snapshot_transfer.hpp"
#include "actors/partition/write/proposal_admission.hpp"
#include "actors/partition/write/round_pacer.hpp"

namespace kommander {

namespace {

/// Caps the ticket timer, because other partitions may advance the shared ticket clock.
constexpr std::chrono::milliseconds ticket_timer_max{60'000};

class partition_impl : public partition_actor::base, private replica_owner {
public:
  partition_impl(caf::actor_config& cfg, partition_parts parts)
    : partition_actor::base{cfg},
      parts_{std::move(parts)} {}

  const char* name() const override {
    return "kommander.partition";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    cafx::clean_up_before_monitors(this);
    set_down_handler([this](const caf::down_msg& down) {
      if (down.source != parts_.machine.plain.address())
        return compactor_.release_holds(down.source);
      machine_.on_ended(": " + cafx::describe(system(), down.reason));
    });
    cafx::monitor_until_exit(this, parts_.machine.plain);
    replica_.start(std::move(parts_.maintenance));
    machine_.publish_map();
    if (machine_.check_version(machine_.state().machine_version()))
      reseed_.start();
    recovery_.begin();
    flush();
    // CAF tries the handlers in this order.
    return {
      [this](propose& x) { return lead_or_forward(x, cost_of(x)); },
      [this](const flush_output&) { on_flush(); },
      [this](const peer_messages& x) {
        flush_after([&] { replica_.is_running() ? on_messages(x) : on_newer_leader(x); });
      },
      [this](const wal_written& x) { flush_after([&] { on_written(x); }); },
      [this](const batch_tick&) { flush_after([&] { on_batch_tick(); }); },
      [this](const read_barrier& x) { return serve<read_result>(reads_, x); },
      [this](const term_checked_input& x) { flush_after([&] { step_if_running(x); }); },
      [this](const partition_tick&) { on_tick(); },
      [this](const peer_suspected& x) { on_suspected(x); },
      [this](const disk_degraded&) { on_disk_degraded(); },
      [this](const machine_version_raised&) { proposals_.raise_version(); },
      [this](const maintenance_changed& x) { step_if_running(maintenance_input{*x.nodes}); },
      [this](const ticket_timer&) { on_ticket_timer(); },
      [this](wal_read_done& x) { on_read(x); },
      [this](const transfer_leadership& x) { return serve<operation_result>(group_, x); },
      [this](const step_down& x) { return serve<operation_result>(group_, x); },
      [this](const query& x) { return serve<query_result>(reads_, x); },
      [this](propose_batch& x) { return lead_or_forward(x, cost_of(x)); },
      [this](commit_proposal& x) { return lead_or_forward(x, small_request_cost); },
      [this](rollback_proposal& x) { return lead_or_forward(x, small_request_cost); },
      [this](checkpoint& x) { return lead_or_forward(x, small_request_cost); },
      [this](const get_pending_tickets&) { return proposals_.list_tickets(); },
      [this](const get_partition_status&) { return describe(); },
      [this](const control_proposal& x) { return serve<control_result>(moves_, x); },
      [this](const range_export& x) { return serve<range_part>(moves_, x); },
      [this](const group_request& x) { return serve<group_report>(group_, x); },
      [this](const leader_transfer_request& x) { return serve<control_result>(group_, x); },
      [this](const partition_stop& x) { on_stop(x); },
      [this](const retain& x) { return serve<operation_result>(compactor_, x); },
      [this](const release& x) { return serve<operation_result>(compactor_, x); },
      [this](const wal_compacted& x) { compactor_.on_compacted(x); },
      [this](const copy_state& x) { return serve<state_part>(copies_, x); },
      [this](const resume_snapshots&) { replica_.schedule_flush(); }, // each flush continues the exports
      [this](const end_copy& x) { copies_.handle(x); },
      [this](const copy_log& x) { return serve<log_part>(copies_, x); },
      [this](const retain_for_client& x) { return serve<operation_result>(compactor_, x); },
      [this](const read_applied& x) { return serve<applied_page>(feeds_, x); },
      [this](const drain_feeds& x) { return serve<operation_result>(feeds_, x); },
      [this](const feed_timer&) { feeds_.on_timer(); },
      [this](const reseed& x) { return serve<operation_result>(reseed_, x); },
      [this](const erasure_request& x) { return eraser_.poll(x.id, x.pass); },
    };
  }

  /// Responds to all callers, whatever the exit reason, and releases the application's actors.
  void on_exit() override {
    if (!parts_.active)
      return; // already called
    publish_followed_term({});
    fail_callers(status::replication_failed,
                 "the partition has ended on this node; the entries may still be committed");
    end_transfers();
    if (core_.is_leader() && core_.is_quiesced() && !was_removed_)
      prompt_election();
    replica_.begin_stop();
    proposals_.admit_round(); // rejects them
    replica_.sleep();
    replica_.pace_election();
    compactor_.demonitor_owners();
    parts_ = partition_parts{};
  }

private:
  // -- inputs -----------------------------------------------------------------------------------------------------

  /// Handles a message of the write or read path. If no other message waits, none could share the flush, so it follows at once.
  void flush_after(const auto& handle) {
    if (replica_.needs_flush_after(handle))
      cafx::mailbox_is_empty(this) ? on_flush() : replica_.schedule_flush();
  }

  /// Passes a request to a component, which responds now or later.
  template <class Result, class Part, class Request>
  caf::result<Result> serve(Part& part, Request& incoming) {
    auto promise = make_response_promise<caf::typed_response_promise<Result>>();
    if constexpr (std::is_same_v<Request, propose>) {
      flush_after([&] { part.handle(incoming, {*this, std::move(promise)}); });
    } else {
      responder<Result> reply_to{[promise](Result result) mutable { promise.deliver(std::move(result)); }};
      if constexpr (std::is_same_v<Part, read_service>) {
        flush_after([&] { part.handle(incoming, std::move(reply_to)); });
      } else {
        proposals_.admit_round(); // the sender may rely on the order
        part.handle(incoming, std::move(reply_to));
      }
    }
    return caf::delegated<Result>{};
  }

  /// Delegates to the forwarder if this node lost leadership after the request was sent, or if its key is moving.
  template <class Request>
  caf::result<application_response_to<Request>> lead_or_forward(Request& incoming, queue_cost cost) {
    if (proposals_.leads(routing_key(incoming)) || !incoming.forward || !parts_.forwarder || !replica_.is_running())
      return serve<application_response_to<Request>>(proposals_, incoming);
    proposals_.decline(cost);
    return delegate(parts_.forwarder, std::move(incoming));
  }

  template <class Input>
  void step_if_running(Input input) {
    if (replica_.is_running())
      replica_.step(std::move(input));
  }

  void on_suspected(const peer_suspected& suspicion) {
    if (!suspicion.disconnected)
      return step_if_running(peer_suspected_input{suspicion.peer});
    auto leader = core_.leader_id();
    if (!replica_.is_running() || !is_same_node(leader, suspicion.peer))
      return;
    replica_.wake();
    replica_.tick();
    replica_.step(peer_disconnected_input{leader});
  }

  void on_messages(const peer_messages& received) {
    proposals_.admit_round(); // while this node still leads
    replica_.step(write_pressure_input{parts_.writes->budget().exhausted()});
    for (const auto& message : received.messages) {
      auto rejected_before = core_.unknown_senders_rejected();
      if (const auto* vote = std::get_if<vote_reply>(&message.body))
        reporter_.on_vote(message.from, message.term, *vote);
      if (std::holds_alternative<snapshot_reply>(message.body))
        replica_.step(snapshot_time_input{replica_.now()});
      replica_.step(message);
      if (core_.unknown_senders_rejected() != rejected_before) {
        reporter_.log_unknown_sender(message.from);
      } else if (const auto* beat = std::get_if<heartbeat>(&message.body)) {
        monitor_.set_compactable_index(beat->unneeded);
        reporter_.on_heartbeat(*beat);
        reseed_.on_heartbeat(*beat);
      } else if (const auto* chunk = std::get_if<snapshot_chunk>(&message.body)) {
        reseed_.on_chunk(*chunk);
      } else if (const auto* response = std::get_if<snapshot_reply>(&message.body)) {
        if (response->response == snapshot_response::rejected && core_.is_leader()
            && core_.needs_snapshot(message.from))
          monitor_.record_problem(message.from, "it rejected the last snapshot; see its log for the reason");
      } else if (const auto* reply = std::get_if<heartbeat_reply>(&message.body)) {
        machine_.on_heartbeat_reply(message.from, *reply);
        sample_round_trip();
      } else if (const auto* index = std::get_if<read_index_reply>(&message.body)) {
        if (!core_.is_leader() && round_pacer_.sampled_round() != 0 && index->request >= round_pacer_.sampled_round())
          round_pacer_.on_response(replica_.now());
      }
      if (core_.leader_id() == message.from && core_.current_term() == message.term) {
        reads_.on_leader_message(message);
        deliveries_.on_leader_message(message, machine_.time_since_delivery());
      }
    }
  }

  /// Completes the round-trip sample once a quorum has acknowledged its heartbeat round.
  void sample_round_trip() {
    if (round_pacer_.sampled_round() != 0 && core_.is_round_confirmed(round_pacer_.sampled_round()))
      round_pacer_.on_response(replica_.now());
  }

  void on_written(const wal_written& written) {
    auto was_writing = storage_.is_writing();
    storage_.on_written(written);
    if (was_writing && !storage_.is_writing() && core_.is_leader()) // only the start of the last write is known
      round_pacer_.on_write(replica_.now() - replica_.batcher.written_at());
    reseed_.on_written(written);
    if (replica_.is_stopping())
      written.failure.empty() ? continue_stop() : quit();
  }

  void on_read(wal_read_done& found) {
    if (copies_.on_read_done(found) || feeds_.on_read_done(found))
      return;
    if (replica_.is_running() && !found.failure.empty())
      replica_.log.error("{}: entries from {} could not be read: {}", replica_.name(), found.first.value(),
                         found.failure);
    if (found.peer && !found.failure.empty())
      monitor_.record_problem(found.peer, "the leader cannot read the entries from " + to_string(found.first)
                                            + " on: " + found.failure);
    step_if_running(entries_read_input{found.peer, std::move(found.entries)});
  }

  void on_disk_degraded() {
    machine_.check_store();
    machine_.watch_disk(parts_.disk->hangs);
    proposals_.on_disk_degraded();
    compactor_.choose_history(); // a quiesced partition gets no ticks
    compactor_.compact();
  }

  void watch_reads() {
    auto has_hung_query = replica_.id && machine_.hangs() && core_.applied_index() == core_.commit_index();
    monitor_.update_reads(core_.is_leader() && (machine_.has_hung_disk() || has_hung_query), replica_.now());
  }

  void on_batch_tick() {
    replica_.batcher.on_yield_done();
    deliveries_.on_timer(core_.commit_index());
    replica_.schedule_flush();
  }

  void on_tick() {
    proposals_.admit_round();
    if (replica_.is_running() && core_.is_leader() && !core_.is_ready() && machine_.settled() > core_.applied_index())
      after_delivery(); // the leader was waiting for the clock
    replica_.tick();
    if (!replica_.is_running()) {
      if (election_prompted_at_ && replica_.now() - *election_prompted_at_ >= parts_.options.heartbeat_interval)
        prompt_election();
      return;
    }
    auto is_idle = group_.tick();
    proposals_.expire_tickets();
    proposals_.raise_version();
    storage_.watch();
    machine_.watch_disk(parts_.disk->hangs);
    machine_.watch([this] { return replies_.new_id(); }, moves_.is_moving());
    watch_reads();
    proposals_.transfer_if_disk_full();
    compactor_.choose_tail();
    snapshots_.watch_peers();
    compactor_.plan.update(replica_.now());
    compactor_.compact();
    reporter_.report_missing();
    snapshots_.watch_import();
    reseed_.tick();
    if (is_idle)
      release_memory();
    if (core_.has_output() || core_.is_quiesced() || commit_queue_.may_push() || moves_.is_throttled())
      flush(/*may_batch=*/false); // entries wait at most one tick, even if the disk stalls
    try_quiesce();
  }

  // -- output -----------------------------------------------------------------------------------------------------

  void on_flush() {
    proposals_.admit_deferred();
    proposals_.admit_round();
    replica_.clear_flush_pending();
    if (replica_.is_running())
      flush();
  }

  /// Processes the core's output. With `may_batch`, new and committed entries may stay behind to form a larger batch.
  void flush(bool may_batch = true) {
    replica_.flush([&](raft_core& core) {
      if (core.has_deferred_reads() && !should_batch_reads())
        replica_.step(overlap_reads_input{});
      begin_term_check(core);
      process_output(core.take_output(may_batch && should_batch_entries(), may_batch && should_batch_committed()));
      return commit_queue_.may_push(); // callers get their responses before the waiting entries are pushed
    });
    try_quiesce();
    if (auto observer =
          replica_.batcher.request_yield() ? caf::actor_cast<caf::strong_actor_ptr>(parts_.observer) : nullptr)
      send(caf::actor_cast<node_observer>(observer), batch_tick{replica_.id});
  }

  /// Between distant nodes, each partition overlaps its own rounds instead.
  void begin_term_check(raft_core& core) {
    if (core.waiting_reads() == 0 || !parts_.term_checker || round_pacer_.linger_time())
      return;
    auto map = parts_.links->map();
    if (auto check = map && map->format >= term_check_format ? core.begin_term_check() : std::nullopt) {
      round_pacer_.skip(check->round);
      send(parts_.term_checker, *std::move(check));
    }
  }

  void publish_followed_term(raft_term term) {
    if (std::exchange(followed_term_, term) != term)
      parts_.terms->set(replica_.id, term);
  }

  bool should_batch_entries() {
    if (!core_.has_new_entries())
      return false;
    auto now = replica_.now();
    auto time = round_pacer_.entry_linger();
    auto should_wait = replica_.batcher.should_wait(now, storage_.holds_entries(), core_.awaits_apply(),
                                                    time.value_or(append_batcher::linger_max));
    if (should_wait && time && !storage_.holds_entries())
      flush_at(replica_.batcher.written_at() + *time, now);
    return should_wait;
  }

  bool should_batch_reads() {
    auto time = round_pacer_.linger_time();
    if (!time)
      return true;
    auto now = replica_.now();
    auto end = round_pacer_.began_at() + *time;
    if (now < end)
      flush_at(end, now);
    return now < end;
  }

  void flush_at(time_point end, time_point now) {
    if (round_pacer_.arm_timer(end, now))
      delayed_send(this, end - now, flush_output{});
  }

  /// Partition 0 never delays delivery, because other partitions wait for its map.
  bool should_batch_committed() {
    auto is_awaited = core_.is_leader() || core_.waiting_reads() > 0 || core_.waiting_proposals() > 0;
    if (!replica_.id || !deliveries_.should_wait(core_.applied_index(), core_.commit_index(), is_awaited))
      return false;
    auto observer = deliveries_.arm_timer() ? caf::actor_cast<caf::strong_actor_ptr>(parts_.observer) : nullptr;
    if (observer && parts_.active->register_delayed_delivery(replica_.id))
      delayed_send<caf::message_priority::high>(caf::actor_cast<node_observer>(observer), delivery_batcher::linger_time,
                                                delivery_tick{});
    return true;
  }

  /// The rules between the log, the replicated state and the state machine, which no single component can check.
  bool check_invariants() {
    auto state = machine_.state().index();
    auto record = compactor_.plan.record_index();
    return replica_.expect(core_.log().boundary().index <= record, "no state record covers the compacted entries")
           && replica_.expect(record <= state, "the state record is ahead of the replicated state")
           && replica_.expect(state <= std::max(core_.commit_index(), core_.applied_index()),
                              "the replicated state includes an uncommitted entry")
           && replica_.expect(std::max(core_.applied_index(), machine_.delivery.handled()) <= state,
                              "an applied entry has bypassed the replicated state");
  }

  void process_output(raft_output out) {
    publish_followed_term(core_.followed_term());
    if (!core_.has_failed() && !check_invariants())
      return;
    if (out.role_changed)
      round_pacer_ = {}; // round numbers restart
    if (out.acknowledgement)
      complete(*out.acknowledgement);
    storage_.write(out, machine_.delivery.handled());
    reseed_.on_output(out.write, snapshots_.take_rejection());
    send_messages(std::move(out.messages));
    for (const auto& reply : out.replies) {
      moves_.on_core_reply(reply);
      machine_.on_core_reply(reply);
    }
    replies_.respond(out.replies);
    moves_.on_committed(out.apply);
    commit_queue_.add(std::move(out.apply));
    copies_.serve_log();
    if (!commit_queue_.empty()) {
      commit_queue_.push();
      after_delivery();
    }
    if (!core_.configurations().skipped().empty() || moves_.is_throttled())
      after_delivery(); // the decision to skip an entry may be committed now, or an export may have advanced
    feeds_.serve();
    for (const auto& read : out.reads)
      send(parts_.reader, wal_read{replica_.id, read.peer, read.first, read.last, read.bytes_max,
                                   caf::actor_cast<partition_actor>(this)});
    snapshots_.serve(out);
    snapshots_.continue_import(!commit_queue_.empty());
    if (out.compact.index)
      compactor_.write(out.compact);
    auto backlog = core_.backlog();
    parts_.writes->hold({backlog.entries, backlog.bytes});
    if (const auto* end = std::get_if<failed>(&core_.role()))
      replica_.fail(replica_.name() + ": " + end->reason);
    else if (replica_.is_running())
      report();
  }

  /// Sends one batch per link.
  void send_messages(std::vector<raft_message> messages) {
    for (auto& message : messages) {
      complete(message);
      links_.add({parts_.links->find(without_disk(message.to)), std::move(message)});
    }
    links_.send();
  }

  /// Fills in the fields that the core does not know.
  void complete(raft_message& message) {
    if (auto* vote = std::get_if<vote_reply>(&message.body)) {
      vote->clock = replica_.ticket_clock.wall_clock(replica_.now());
    } else if (auto* ack = std::get_if<append_reply>(&message.body)) {
      ack->awaits_commit = feeds_.has_readers();
    } else if (auto* beat = std::get_if<heartbeat>(&message.body)) {
      beat->snapshot_required = core_.needs_snapshot(message.to) && snapshots_.cannot_export();
      beat->unneeded = beat->sleep ? beat->commit.index : monitor_.unneeded();
      if (round_pacer_.sent(beat->round, replica_.now()))
        sample_round_trip(); // a single voter needs no response
    } else if (const auto* index_request = std::get_if<read_index_request>(&message.body)) {
      round_pacer_.sent(index_request->request, replica_.now());
    } else if (auto* reply = std::get_if<heartbeat_reply>(&message.body)) {
      reply->disk_full = parts_.disk->is_full();
      // As a leader, this replica would reject proposals. Partition 0 would still serve the map and the roster.
      reply->machine_hangs = reply->machine_hangs || (replica_.id && (machine_.halted() || !machine_.restored()));
    }
  }

  void report() {
    replica_.pace_election();
    moves_.resolve_pending();
    reporter_.report();
  }

  partition_status describe() {
    watch_reads();
    monitor_.update(core_, std::min(core_.applied_index(), machine_.delivery.handled()), exports_, replica_.now());
    auto result = reporter_.describe(monitor_);
    auto rates = replies_.rates();
    result.load.operations_per_second = rates.operations_per_second;
    result.load.commit_wait_p50 = std::chrono::duration_cast<std::chrono::microseconds>(rates.wait_p50);
    result.load.commit_wait_p99 = std::chrono::duration_cast<std::chrono::microseconds>(rates.wait_p99);
    result.load.disk_stalled = storage_.disk().stalled() || machine_.has_hung_disk();
    compactor_.describe(result);
    if (const auto* self = std::get_if<leader>(&core_.role()))
      for (auto next = result.peers.begin(); const auto& [peer, state] : self->peers)
        snapshots_.describe(peer, *next++);
    return result;
  }

  // -- the state machine ------------------------------------------------------------------------------------------

  void on_applied(const applied& reply) override {
    for (const auto& each : reply.results)
      compactor_.plan.add_result_bytes(sizeof each + each.response.size());
    compactor_.plan.handled(machine_.delivery.handled(), reply.durable_index);
    flush_after([this] { after_delivery(); });
  }

  void on_halt() override {
    snapshots_.on_halt();
    if (machine_.has_lost_state())
      copies_.fail_state_copies(machine_.halt_error());
    report();
    after_delivery();
  }

  /// Reports the handled index to the core, and sends the next entries to the state machine.
  void after_delivery() override {
    if (!machine_.check_version(machine_.state().machine_version()))
      return;
    machine_.report_store_readable();
    machine_.resume_if_entry_skipped();
    moves_.check_rejected_import();
    recovery_.check_joined_cluster();
    if (!replica_.is_running())
      return;
    moves_.resolve_pending();
    snapshots_.continue_exports();
    moves_.continue_exports();
    // A new leader becomes ready with this input, and would then issue tickets with an outdated time.
    auto awaits_clock = core_.is_leader() && !core_.is_ready() && reporter_.awaits_clock();
    if (auto handled = machine_.settled(); !awaits_clock && handled > core_.applied_index()) {
      auto waiting = core_.waiting_proposals();
      replica_.step(applied_input{handled});
      replica_.batcher.expect_proposals(waiting - core_.waiting_proposals());
    }
    recovery_.fast_forward_log();
    replies_.respond_applied();
    if (reporter_.report_restored())
      report();
    snapshots_.continue_import(!commit_queue_.empty());
    if (auto step = moves_.throttle_delivery() ? std::nullopt : machine_.deliver_next()) {
      auto part = decode_restored_part(step->payload);
      part ? snapshots_.deliver_restored(std::move(*part)) : moves_.deliver(*step);
    }
    compactor_.after_delivery();
    replica_.schedule_flush(); // entries may wait, and the node must learn that a halt has ended
  }

  void continue_exports_after(time_span delay) {
    delayed_send(this, std::chrono::ceil<std::chrono::milliseconds>(delay), resume_snapshots{});
  }

  // -- quiescence -------------------------------------------------------------------------------------------------

  /// A failed partition still needs ticks while it prompts its peers to elect a new leader.
  void try_quiesce() {
    if (replica_.is_sleeping() || election_prompted_at_)
      return;
    if (!replica_.is_running()) {
      replica_.sleep();
      return;
    }
    if (!may_quiesce() || storage_.persist_delivered_index(machine_.delivery.handled()) || !replica_.sleep())
      return;
    release_memory();
    arm_ticket_timer();
    auto x = describe();
    if ((x.votes || replica_.core().options().read_only) && x.failure.empty() && !x.snapshot_required
        && x.compaction == compaction_blocker::none && x.counted_sessions < counted_sessions_max / 2)
      parts_.active->mark_quiesced({replica_.id, x.leader.id, x.log_bytes, x.state_bytes, x.machine_version, x.basis});
  }

  bool may_quiesce() {
    return core_.is_quiesced() && !core_.has_output() && core_.applied_index() == core_.commit_index()
           && core_.next_deadline() == time_point::max() && !machine_.hangs() && !machine_.needs_reseed()
           && !machine_.has_hung_disk() && (machine_.halted() ? !core_.is_leader() : !machine_.silent_for())
           && compactor_.is_idle() && !storage_.is_writing() && storage_.disk().is_idle()
           && proposals_.next_expiry() != std::chrono::milliseconds{0} && proposals_.pending_machine_version() == 0;
  }

  /// Queues keep their memory only while entries arrive.
  void release_memory() {
    replica_.shrink();
    proposals_.shrink();
    storage_.disk().shrink();
  }

  /// A quiesced partition gets no ticks, so it needs its own timer for tickets.
  void arm_ticket_timer() {
    if (auto wait = proposals_.next_expiry(); wait && !std::exchange(proposals_.has_ticket_timer, true))
      delayed_send(this, std::min(*wait, ticket_timer_max), ticket_timer{});
  }

  void on_ticket_timer() {
    proposals_.has_ticket_timer = false;
    if (!replica_.is_running() || !replica_.is_sleeping())
      return; // `on_tick` checks the tickets
    if (proposals_.next_expiry() != std::chrono::milliseconds{0})
      return arm_ticket_timer();
    replica_.wake();
    on_tick();
  }

  // -- stop and failure -------------------------------------------------------------------------------------------

  /// A second `partition_stop` is the timeout for the state machine.
  void on_stop(const partition_stop& stop) {
    if (replica_.is_stopping()) {
      if (machine_.is_awaited() && !was_removed_)
        replica_.log.warn(
          "{}: the state machine has not responded before the stop; the next start delivers the entries "
          "from {} on as new ones",
          replica_.name(), machine_.delivery.handled().value() + 1);
      machine_.abandon();
      return continue_stop();
    }
    proposals_.admit_round();
    if (replica_.is_running())
      flush(/*may_batch=*/false); // callers get the responses that the core has already decided
    replica_.begin_stop();
    was_removed_ = stop.removed;
    fail_callers(status::replication_failed,
                 was_removed_
                   ? "the partition was removed before the entries were applied on this node; they may be lost"
                   : "the node stopped before the entries were committed; they may still be committed");
    if (machine_.delivery.is_outstanding() && !was_removed_)
      delayed_send(this, stop.machine_timeout, partition_stop{});
    continue_stop();
  }

  void continue_stop() override {
    if (!replica_.failure().empty())
      return quit();
    auto waits =
      storage_.is_writing()
      || (!was_removed_ && (machine_.is_awaited() || storage_.persist_delivered_index(machine_.delivery.handled())));
    if (!waits)
      quit();
  }

  void on_failure() override {
    fail_callers(status::storage_failed, hide_exceptions(replica_.failure()));
    end_transfers();
    replica_.notify_node(partition_failed{replica_.id, replica_.failure()});
    replica_.pace_election();
    if (!reporter_.was_reported_leader() || parts_.links->get()->empty())
      return try_quiesce();
    replica_.wake(); // ticks retransmit the prompt, which may get lost
    prompt_election();
  }

  void fail_callers(status code, const std::string& reason) {
    reseed_.respond_to_all(code, reason);
    proposals_.fail_deferred(code, reason);
    replies_.fail_all(code, reason);
    reads_.fail_all(reason);
    copies_.fail_all(code, reason);
    feeds_.fail_all(code, reason);
    moves_.fail_all(code, reason);
  }

  void end_transfers() {
    moves_.end_export();
    snapshots_.end_all();
    compactor_.drop_tail();
  }

  /// Quiesced followers do not notice that their leader has failed or stopped. This message makes them look for
  /// another.
  void prompt_election() {
    election_prompted_at_ = replica_.now();
    auto links = parts_.links->get();
    for (const auto& [peer, linked] : *links)
      caf::anon_send(linked.link,
                     link_send{{{replica_.id, parts_.options.self, peer, core_.current_term(), heartbeat_reply{}}}});
  }

  void on_newer_leader(const peer_messages& received) {
    auto has_newer_term = [this](const raft_message& message) {
      const auto* vote = std::get_if<vote_request>(&message.body);
      return message.term > core_.current_term() && !(vote != nullptr && vote->pre_vote);
    };
    if (std::ranges::any_of(received.messages, has_newer_term)) {
      election_prompted_at_.reset();
      try_quiesce();
    }
  }

  partition_parts parts_;
  local_replica replica_{*this, *this, parts_};
  const raft_core& core_ = replica_.core();
  raft_storage storage_{replica_, parts_};
  machine_driver machine_{replica_, *this, parts_};
  pending_replies replies_{replica_, machine_, parts_};
  read_service reads_{replica_, machine_, replies_};
  range_mover moves_{replica_, machine_, replies_, [this](time_span delay) { continue_exports_after(delay); }};
  proposal_admission proposals_{
    replica_, machine_, replies_,
    moves_,   parts_,   [this](std::chrono::milliseconds wait) { delayed_send(this, wait, flush_output{}); }};
  group_changes group_{replica_, replies_, moves_, *parts_.active, [this] { return describe().peers; }};
  reseeder reseed_{replica_, machine_, replies_, parts_};
  replica_monitor monitor_;
  snapshot_export exports_;
  log_compactor compactor_{replica_, machine_, storage_, monitor_, exports_, parts_};
  replica_eraser eraser_{replica_, machine_, compactor_, parts_.observer};
  machine_recovery recovery_{replica_, *this, machine_, compactor_, parts_};
  copy_service copies_{replica_, machine_, exports_, parts_.reader};
  commit_queue commit_queue_{replica_, machine_, compactor_.plan, exports_, copies_};
  snapshot_transfer snapshots_{replica_,   *this,   machine_,
                               compactor_, copies_, exports_,
                               monitor_,   parts_,  [this](time_span delay) { continue_exports_after(delay); }};
  feed_service feeds_{replica_, machine_, compactor_, parts_.reader, *parts_.active, [this](time_span delay) {
                        delayed_send(this, std::chrono::ceil<std::chrono::milliseconds>(delay), feed_timer{});
                      }};
  replica_reporter reporter_{replica_, machine_, parts_};
  delivery_batcher deliveries_{parts_.options.apply_bytes_max, parts_.options.log_cache_bytes_max};
  round_pacer round_pacer_;
  link_batches links_;
  raft_term followed_term_;  ///< As last published.
  bool was_removed_ = false; ///< True if it stops because the partition was removed.
  std::optional<time_point>
    election_prompted_at_; ///< When this failed leader last prompted an election, if it still does.
};

} // namespace

partition_actor spawn_partition(caf::actor_system& system, partition_parts parts) {
  return system.spawn<partition_impl, caf::lazy_init>(std::move(parts));
}

} // namespace kommander
