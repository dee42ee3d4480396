/// The partition's actor. Its functions are in partition_actor.cpp (life, inputs, answers, failure), proposals.cpp,
/// requests.cpp, members.cpp, output.cpp, quiescence.cpp, delivery.cpp, machine.cpp, control.cpp, snapshots.cpp,
/// copies.cpp and compaction.cpp.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/common/log.hpp"
#include "actors/common/times.hpp"
#include "actors/partition/awake_partitions.hpp"
#include "actors/partition/callers.hpp"
#include "actors/partition/append_batcher.hpp"
#include "actors/partition/commit_meter.hpp"
#include "actors/partition/delivery_batcher.hpp"
#include "actors/partition/delivery_core.hpp"
#include "actors/partition/machine_halt.hpp"
#include "actors/partition/partition_actor.hpp"
#include "actors/partition/replica_freshness.hpp"
#include "actors/partition/replica_watch.hpp"
#include "actors/partition/room_rule.hpp"
#include "actors/partition/snapshot_stream.hpp"
#include "actors/partition/stale_goal_filter.hpp"
#include "actors/partition/voter_clocks.hpp"
#include "actors/raft/disk_watch.hpp"
#include "actors/raft/machine_watch.hpp"
#include "actors/replicated/restored_part.hpp"
#include "kommander/call.hpp"
#include "kommander/detail/turn.hpp"

namespace kommander {

/// Entry that the state machine has received.
struct outstanding_entry {
  log_index index;
  hlc_timestamp ticket;
};

class partition_impl : public detail::prompt_actor<partition_actor::base> {
public:
  partition_impl(caf::actor_config& cfg, partition_parts parts);

  const char* name() const override {
    return "kommander.partition";
  }

  behavior_type make_behavior() override;

  resume_result resume(cafx::execution_context* context, std::size_t messages_max) override;

  using prompt_actor::enqueue;

  cafx::enqueue_result enqueue(caf::mailbox_element_ptr message, cafx::execution_context*) override {
    return prompt_actor::enqueue(std::move(message), runs_.get());
  }

  /// Answers all callers, whatever the reason of the end.
  void on_exit() override;

private:
  bool take_frequent(cafx::next_message& next) override;

  // -- requests ---------------------------------------------------------------------------------------------------

  caf::delegated<propose_result> on_propose(propose& request);
  caf::result<propose_batch_result> on_batch(propose_batch& request);
  void submit(propose& request, caller&& to);
  proposal_id step_proposal(propose_input input, caller&& to, open_charge charge);
  propose_result not_proposed(propose_result result);
  caf::result<propose_result> on_decision(const hlc_timestamp& ticket, std::uint32_t key_hash, verdict decision);
  caf::result<propose_result> on_checkpoint();
  void expire_tickets();
  [[nodiscard]] bool is_overdue(const ticket_table::undecided& open);
  void roll_back_overdue(const std::vector<hlc_timestamp>& tickets);
  pending_tickets list_tickets() const;

  std::optional<propose_result> answer_early(const propose& request) const;
  std::optional<propose_result> answer_decision_early(const hlc_timestamp& ticket, std::uint32_t key_hash,
                                                      verdict decision) const;
  bool is_applied(log_index index) const noexcept;
  std::optional<propose_result> refuse_content(const propose& request) const;
  std::optional<propose_result> refuse_now() const;
  std::optional<propose_result> refuse_payloads(const propose& request) const;
  std::optional<propose_result> refuse_undecided() const;
  propose_result refusal(status code, std::string reason) const;
  /// Returns the reason for a failed proposal, with the members that do not answer.
  [[nodiscard]] std::string explain_now(status code) const;
  [[nodiscard]] std::string hint_for(status code) const;
  [[nodiscard]] std::string explain_moved(const std::string& reason, std::uint32_t key_hash) const;
  /// Returns the error of a partition that is stopping or has failed; empty while it works.
  std::optional<operation_result> refuse_stopped() const;

  template <class Step>
  caf::result<operation_result> on_operation(Step step) {
    if (auto stopped = refuse_stopped())
      return std::move(*stopped);
    auto promise = make_response_promise<operator_promise>();
    step(callers_.add(promise));
    stepped();
    return promise;
  }

  /// True if this node stopped leading after the request was sent. The forwarder also takes a request with only a key
  /// while the key moves.
  template <class Request>
  bool must_forward(const Request& request) {
    auto leads = core_.is_leader() && !core_.is_handing_over() && restored() && !seeks_successor();
    auto has_moved = routing_key(request) != any_key && !owner().accepts(routing_key(request), {});
    return (!leads || has_moved) && request.forward && parts_.forwarder && works();
  }

  /// Carries out a request, or passes it to the forwarder.
  template <class Request, class Handle>
  caf::result<application_answer_to<Request>> leads_or_forwards(Request& request, queue_cost cost, Handle handle) {
    if (!must_forward(request))
      return handle();
    suspect_leader();
    parts_.proposals->give_back(cost);
    stepped(0);
    return delegate(parts_.forwarder, std::move(request));
  }

  caf::result<read_result> on_read_barrier(const read_barrier& request);
  caf::result<query_result> on_query(query& request);
  void begin_read(read_promise to, read_policy policy);
  void deliver_read(read_promise& read, read_result barrier);
  /// Returns the time for which this replica may be behind its leader.
  std::chrono::milliseconds contact_age();
  partition_status describe();
  partition_load describe_load();
  /// Returns the leader for the library's own replies. 0: unknown.
  node_id known_leader() const;
  /// The same for applications.
  node_info leader_info() const;

  // -- inputs -----------------------------------------------------------------------------------------------------

  /// Handles a message that is one input of the core.
  template <class Input>
  void on_input(Input&& input) {
    if (!works())
      return;
    step(std::forward<Input>(input));
    stepped();
  }

  void on_messages(const peer_messages& received);
  void on_tick();
  void on_batch_tick();
  void on_written(const wal_written& written);
  void on_read(wal_read_done& found);
  void on_stop(const partition_stop& request);
  void continue_stop();
  void pace_election();
  void watch_disk();
  void watch_for_hang();
  bool works() const noexcept {
    return failure_.empty() && !stopping_;
  }

  bool restored() const noexcept {
    return delivers_ && delivery_.restored();
  }

  time_point now() {
    return local_time(message_time());
  }

  // -- quiescence -------------------------------------------------------------------------------------------------

  /// Passes an input to the core. A quiesced core must first learn the time.
  template <class Input>
  void step(Input&& input) {
    unquiesce();
    core_.step(std::forward<Input>(input));
  }

  void unquiesce();
  void try_quiesce();
  void release_memory();
  [[nodiscard]] bool may_quiesce();
  [[nodiscard]] std::vector<node_id> relied_on() const;
  [[nodiscard]] std::uint64_t next_ticket_end() const;
  [[nodiscard]] bool next_ticket_end_is_due();
  void set_ticket_alarm();
  void on_ticket_alarm();
  void suspect_leader();
  void call_successor();
  void begin_calls();
  void on_newer_leader(const peer_messages& received);

  // -- output -----------------------------------------------------------------------------------------------------

  /// Ends every handler, even one without an input, because earlier inputs may wait. The actor takes the core's output
  /// when its mailbox is empty, after many inputs, or with a very large round of proposals.
  void stepped(std::size_t inputs = 1);

  /// Passes an input to the core while a handler or `flush` runs, which then takes the output.
  template <class Input>
  void step_within(Input&& input) {
    step(std::forward<Input>(input));
    ++inputs_;
  }

  /// Carries out the core's output. With `may_gather`, new entries may stay in the core until the current write ends.
  void flush(bool may_gather = true);
  void carry_out(raft_output out);
  void write(raft_output& out);
  void send_messages(std::vector<raft_message>& messages);
  /// Reports a change of the leadership to the node.
  void report();
  void report_quarantine();
  [[nodiscard]] std::string explain_quarantine() const;
  void report_missing();

  template <class T>
  void tell(T news) {
    if (auto node = caf::actor_cast<caf::strong_actor_ptr>(parts_.observer))
      send<caf::message_priority::high>(caf::actor_cast<node_observer>(node), std::move(news));
  }

  // -- the state machine ------------------------------------------------------------------------------------------

  /// Works also while this actor ends. Only a `full_state_machine` needs these messages.
  template <class T>
  void tell_machine(T news) {
    if (parts_.machine.full)
      caf::anon_send(parts_.machine.full, std::move(news));
  }

  /// Sends a question to the state machine, and passes the answer to one of the functions.
  template <class Answer, class Machine, class Question, class OnAnswer, class OnError>
  void ask(const Machine& machine, Question question, OnAnswer on_answer, OnError on_error) {
    static_assert(cafx::accepts<Machine, Question>);
    note_question();
    detail::send_request(*this, caf::actor_cast<caf::strong_actor_ptr>(machine), caf::make_message(std::move(question)),
                         machine_handler<Answer>(std::move(on_answer), std::move(on_error)));
  }

  template <class Answer, class OnAnswer, class OnError>
  cafx::answer_handler machine_handler(OnAnswer on_answer, OnError on_error) {
    return [=, this](cafx::message_content* content, const caf::error& reason) mutable {
      on_machine_answer([&] {
        if (content != nullptr && content->match_elements<Answer>())
          on_answer(content->get_as<Answer>(0));
        else
          on_error(content == nullptr ? reason : caf::make_error(caf::sec::unexpected_response));
      });
    };
  }

  template <class Handle>
  void on_machine_answer(Handle handle) {
    auto is_back = machine_answered();
    handle();
    if (is_back) // entries have waited, whatever the question was
      after_delivery();
  }

  void note_question() {
    if (open_questions_++ == 0)
      machine_answered_at_ = now();
  }

  /// True if the state machine had stopped because of its silence, and continues now.
  [[nodiscard]] bool machine_answered();
  void deliver(std::vector<entry> committed);
  void take_committed(std::vector<entry> committed);
  void push_committed();
  [[nodiscard]] bool gathers_committed() noexcept;
  void await_delivery_tick();
  [[nodiscard]] bool may_push() const noexcept;
  /// Reports the handled index to the core, and sends the next entries to the state machine.
  void after_delivery();
  void deliver_batch(delivery_batch batch);
  void ask_to_apply(apply_entries request);
  void deliver_step(const entry& step_entry);
  void on_applied(const applied& reply);
  void on_stopped(const applied& reply);
  void note_refusals(const applied& reply);
  /// Adds the reason to a success if the state machine has refused the proposal.
  [[nodiscard]] propose_result with_refusal(propose_result&& result) const;
  void on_apply_error(const caf::error& reason);

  // -- a state machine that stops ---------------------------------------------------------------------------------

  /// An answer that waits until the state machine has applied the entry.
  struct late_answer {
    caller to;
    core_reply reply;
    propose_result result; ///< Only for a proposal.
  };

  /// Applied index for the core. It does not wait for the state machine in partition 0, which serves the cluster, or if
  /// the state machine has stopped: the log can then still accept a decision about the entry.
  [[nodiscard]] log_index settled() const noexcept;
  void halt_machine(halt_cause cause, std::string reason, log_index entry = {});
  void machine_ended(const std::string& why);
  void on_thrown(const std::string& thrown);
  [[nodiscard]] std::string text_of(const caf::error& reason) const;
  void watch_machine();
  [[nodiscard]] bool seeks_successor();
  void note_successor();
  void note_working_voter(node_id peer, const heartbeat_reply& reply);
  void check_skips();
  std::optional<caf::result<propose_result>> skip(const hlc_timestamp& ticket);
  /// Answers now, or after the state machine has applied the entry.
  void answer_applied(caller&& to, const core_reply& reply);
  /// False if the answer must still wait.
  bool try_answer(late_answer& late);

  // -- keys that move ---------------------------------------------------------------------------------------------

  /// Ownership after an entry that this leader has appended in `term`, but that is not committed yet.
  struct pending_ownership {
    proposal_id id;
    raft_term term;
    ownership after;
  };

  struct waiting_export {
    range_promise promise;
    range_export request;
    log_index index; ///< The state machine must first handle this entry.
  };

  struct running_export {
    std::uint64_t attempt = 0;
    std::uint64_t session = 0;
  };

  struct refused_import {
    operation_id operation; ///< 0: it has ended.
    std::string reason;
  };

  /// True while the state machine has stopped at a part that it has refused.
  [[nodiscard]] bool lacks_import() const noexcept {
    return halt_ && halt_->cause == halt_cause::refused_import;
  }

  [[nodiscard]] const ownership& owner() const noexcept;
  void settle_pending();
  void publish_map();
  caf::result<control_result> on_control(const control_proposal& request);
  std::optional<control_result> refuse_control(const control_proposal& request);
  control_result control_result_of(const core_reply& reply);
  void deliver_import(log_index at, ownership_change change);
  void on_import_refused(operation_id operation, const std::string& why);
  [[nodiscard]] control_result import_refusal() const;
  void check_refused_import();
  caf::result<range_part> on_range_export(const range_export& request);
  void continue_range_exports();
  [[nodiscard]] std::optional<range_part> refuse_part(const range_part& part) const;
  [[nodiscard]] std::string machine_name() const;
  std::optional<range_part> begin_export(const waiting_export& waiting);
  void ask_range(const waiting_export& waiting);
  void end_range_export();

  // -- members ----------------------------------------------------------------------------------------------------

  caf::result<group_report> on_group(const group_request& request);
  caf::result<control_result> on_handover(const handover_request& request);
  [[nodiscard]] std::string refuse_target(node_id target) const;
  caf::result<operation_result> on_transfer(const transfer_leadership& request);
  [[nodiscard]] std::optional<control_result> refuse_handover(const handover_request& request) const;
  group_report describe_group(status code) const;
  [[nodiscard]] bool is_known(const leader& self, const progress& peer) const;
  group_report group_refusal(status code, std::string reason) const;

  // -- snapshots --------------------------------------------------------------------------------------------------

  /// True if this node can export a snapshot. That needs no state machine if it has received no entry. Partition 0 can
  /// always export the library's state.
  [[nodiscard]] bool exports() const noexcept {
    return !partition_ || parts_.machine.full || !delivery_.state().last_delivered();
  }

  /// True if a peer waits in vain for a snapshot. After an exception, another replica may still take over and export.
  [[nodiscard]] bool withholds_snapshots() {
    return !exports() || export_failed_
           || (partition_ && halt_ && halt_->cause == halt_cause::thrown && !seeks_successor());
  }

  /// True if a snapshot of this partition has only the library's state.
  [[nodiscard]] bool exports_alone() const noexcept {
    return !partition_ && (halt_ || !parts_.machine.full || !delivery_.state().last_delivered());
  }

  node_clock& ticket_clock() noexcept {
    return *parts_.clock;
  }

  /// Asks a `full_state_machine` for its durable index. Delivery waits for the answer.
  void start_delivery();
  void jump_to_machine();
  void on_durable_state(const durable_state& reply, log_index delivered);
  [[nodiscard]] bool is_foreign(std::uint64_t cluster) const;
  void serve_snapshots(raft_output& out);
  void continue_exports();
  void ask_machine(const snapshot_export::question& question);

  /// A part of a snapshot that the state machine is importing.
  struct given_part {
    snapshot_session session = 0;
    std::uint64_t end = 0;
    bool last = false;
  };

  void continue_import();
  void pass_on(snapshot_import::part part, std::uint64_t end);
  void on_import_result(const import_result& reply);
  void finish_import();
  void machine_lacks();
  void refuse_import(snapshot_session session, const std::string& why);
  void close_snapshots(const std::vector<snapshot_close>& closed);
  void abort_import();
  void note_heartbeat(const heartbeat& beat);
  void note_snapshot_reply(node_id peer, const snapshot_reply& reply);
  void log_unknown_sender(node_id sender);
  void describe_snapshot(node_id peer, peer_status& result);
  void watch_snapshots();
  void end_transfers();

  // -- copies and restored logs -------------------------------------------------------------------------------------

  using state_promise = caf::typed_response_promise<state_part>;
  using log_promise = caf::typed_response_promise<log_part>;

  /// Copy of the state for the HTTP port.
  struct running_copy {
    snapshot_session session = 0;
    log_index at;      ///< Wanted entry. 0: the present one.
    bool waits = true; ///< True until the state machine has applied this entry.
    std::size_t bytes_max = 0;
    std::uint64_t milliseconds = 0;       ///< Time of the state. 0: the copy has not begun.
    std::optional<state_promise> promise; ///< Unset: no request is open.
  };

  struct log_wait {
    log_promise promise;
    copy_log wanted;
  };

  caf::result<state_part> on_copy_state(const copy_state& request);
  std::optional<state_part> refuse_copy(const copy_state& request) const;
  void pass_copies(log_index index);
  [[nodiscard]] bool awaits_copy() const noexcept;
  void keep_back(std::vector<entry>& all);
  void begin_copies(log_index index);
  void note_begun_copies(std::uint64_t milliseconds);
  void give_part(snapshot_chunk_input chunk);
  void fail_copy(snapshot_session session);
  void on_end_copy(const end_copy& request);
  caf::result<log_part> on_copy_log(const copy_log& request);
  void serve_log_copies();
  bool is_for_copy(wal_read_done& found);
  void end_copies(status code, const std::string& reason);
  void deliver_restored(restored_part part);
  void refuse_restored(const std::string& why);

  // -- full disks -------------------------------------------------------------------------------------------------

  [[nodiscard]] room_verdict judge_room() const;
  [[nodiscard]] std::optional<propose_result> refuse_without_room() const;
  void on_disk_worsened();
  void wake_without_room();
  void watch_room();
  [[nodiscard]] std::string explain_waiting_machine();

  // -- compaction -------------------------------------------------------------------------------------------------

  /// Writes the delivered index if the log does not have it. True while this write runs.
  bool store_progress();
  /// Returns an empty result if the state is invalid.
  [[nodiscard]] static std::optional<replicated_state> decode_state(const state_snapshot& stored);
  void observe_state();
  void compact();
  void choose_tail();
  void describe_progress(partition_status& result);
  void send_compaction(log_position boundary);
  void on_compacted(const wal_compacted& done);
  caf::result<operation_result> on_retain(const retain& request);
  caf::result<operation_result> on_release(const release& request);
  void release_holds(const caf::actor_addr& owner);

  // -- answers and failure ----------------------------------------------------------------------------------------

  void answer(caller&& to, const core_reply& reply);
  propose_result result_of(const core_reply& reply);
  read_result read_result_of(const core_reply& reply, const read_promise& to) const;
  /// Gives the charges of answered proposals back to the node's budget, and counts them for the metrics.
  void settle(const std::vector<core_reply>& replies);
  void answer_all(status code, const std::string& reason);
  /// Stops this partition. The process and the other partitions continue (design rule 11).
  void fail(std::string reason);

  partition_id partition_;
  const caf::intrusive_ptr<run_queue> runs_; ///< Senders read it, also after `on_exit` has emptied `parts_`.
  partition_parts parts_;
  std::shared_ptr<crowd_log> log_;
  partition_pace pace_{partition_, parts_.pace, parts_.options.heartbeat_interval, parts_.options.election_timeout_min};
  raft_core core_;
  delivery_core delivery_;
  compaction_core compaction_;
  snapshot_export export_;
  snapshot_import import_;
  snapshot_turns turns_;
  log_tail tail_;
  replica_watch watch_;
  append_batcher batcher_; ///< First of the fields that each round uses: see `resume`.
  delivery_batcher deliveries_;
  caller_queue callers_;
  commit_meter meter_;
  disk_watch disk_;
  machine_watch machine_;
  voter_clocks clocks_;
  stale_goal_filter goals_;
  std::string failure_; ///< Why this partition has failed; empty while it works.
  bool stopping_ = false;
  bool stops_now_ = false;   ///< True if the stop does not wait for the state machine's last answer.
  bool was_removed_ = false; ///< True if it stops because the partition was removed.

  std::size_t inputs_ = 0; ///< Inputs since the last output.
  bool flushing_ = false;
  write_sequence last_written_; ///< Last write sent to the writer.
  write_sequence last_durable_;
  log_index commit_hint_; ///< Last commit index in the log.
  bool storing_ = false;  ///< True while `store_progress` writes.

  time_point last_tick_{};
  time_point room_handover_{};    ///< Earliest time of a transfer because of a full disk.
  std::uint64_t state_bytes_ = 0; ///< Last report of the state machine.

  leadership reported_;
  bool quarantined_ = false;
  bool campaigned_ = false; ///< True if it campaigned at the last output.
  replica_freshness freshness_;
  time_point missing_log_due_{}; ///< Next time to log the members that do not answer.
  time_point unknown_sender_logged_at_{};
  log_index last_at_tick_;        ///< End of the log at the last tick …
  log_index last_at_tick_before_; ///< … and at the one before.

  bool quiesced_ = false; ///< True while this partition gets no ticks.
  tick_flag tick_pending_ = std::make_shared<std::atomic<bool>>(false);
  bool alarm_is_set_ = false;
  bool expiring_ = false;        ///< True while a proposal rolls back expired tickets.
  bool calls_successor_ = false; ///< True if this leader has failed, and no new leader is known.
  time_point called_at_{};

  bool delivers_ = false; ///< True if the start of the delivery is known.
  bool restore_published_ = false;
  std::vector<entry> undelivered_;                ///< Committed entries that are not in the library's state yet.
  std::uint64_t ahead_bytes_ = 0;                 ///< Upper bound for the size of the entries that are not applied.
  std::vector<outstanding_entry> outstanding_;    ///< Entries for which the state machine has not answered.
  time_point delivered_at_{};                     ///< Time of the message with these entries.
  caf::message_id apply_request_;                 ///< Id of the last `apply_entries`.
  caf::behavior apply_handler_;                   ///< Takes the answers to all of them.
  std::string outstanding_type_;                  ///< Type of the first outstanding entry …
  hlc_timestamp outstanding_ticket_;              ///< … and its ticket.
  std::pair<hlc_timestamp, log_index> last_skip_; ///< Last entry that was skipped since the start.
  std::optional<machine_halt> halt_;
  std::vector<late_answer> late_;
  std::map<hlc_timestamp, std::string> refusals_; ///< Reasons of the state machine for the last refusals, by ticket.
  std::size_t open_questions_ = 0;                ///< Messages that the state machine has not answered.
  time_point machine_answered_at_{};              ///< Last answer, or first open question after a pause.

  std::optional<snapshot_write> import_part_;      ///< Waits for the state machine.
  std::optional<given_part> given_part_;           ///< The state machine imports it.
  bool imports_alone_ = false;                     ///< True if the import has only the library's state.
  std::optional<state_snapshot> installed_state_;  ///< For the write that installs the snapshot.
  std::optional<state_snapshot> compaction_state_; ///< For the next compaction.
  bool export_failed_ = false;     ///< True if the state machine has refused the last export for a peer.
  bool snapshot_required_ = false; ///< Last report of the leader.

  std::map<copy_number, running_copy> copies_;
  std::uint64_t last_copy_ = 0;
  std::map<copy_number, log_wait> log_waits_; ///< Copies of the log that wait for entries.
  std::deque<log_promise> log_reads_;         ///< Copies of the log for which the reader reads, in order.
  std::uint64_t restored_bytes_ = 0;          ///< Bytes of the restored state that the state machine has imported.

  std::map<caf::actor_addr, hold_id> hold_owners_;
  hold_id last_hold_ = 0;
  std::optional<pending_ownership> pending_, next_pending_;
  refused_import refused_import_; ///< Valid while `lacks_import`.
  std::vector<waiting_export> waiting_exports_;
  std::optional<running_export> range_export_;
  std::uint64_t last_range_session_ = 0;
  map_version published_map_;
};

} // namespace kommander
