/// The Raft protocol for one group member. Pure: no CAF, threads, clocks, random sources, files or sockets. Inputs are
/// values, time is a number, and the resulting work is returned as a `raft_output`.
///
/// The owner calls `step` and `tick` any number of times, then takes the output and carries it out:
///  1. If `output.needs_write()`: write `state`, `truncate_from` and `append` atomically, in the order of the write
///     sequences. When they are durable, send `acknowledgement`, and step with `write_durable_input{write}`.
///  2. Send `messages` at once, without waiting for the write. The core holds votes and acknowledgements back until the
///     write that they depend on is durable.
///  3. Send `apply` to the state machine. Step with `applied_input{index}` after its response.
///  4. Read the entries in `reads` from the log, and step with `entries_read_input`.
///  5. Respond to the callers in `replies`.
///  6. Release the sessions in `snapshot_closed`, and serve `snapshot_reads` and `snapshot_writes`; see snapshots.hpp.
///  7. If `compact` is set: compact the log on disk up to that entry, at any time after the earlier writes.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "actors/common/seeded_random.hpp"
#include "actors/raft/configuration.hpp"
#include "actors/raft/pending_proposals.hpp"
#include "actors/raft/quorum.hpp"
#include "actors/raft/raft_log.hpp"
#include "actors/raft/read_queue.hpp"
#include "actors/raft/roles.hpp"
#include "actors/raft/snapshot_receiver.hpp"
#include "actors/raft/snapshot_sender.hpp"
#include "actors/raft/vote_restrictions.hpp"
#include "kommander/detail/raft_message.hpp"
#include "kommander/status.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// Settings of one core. With `enable_quiescence`, the owner must step with `peer_suspected_input`.
struct raft_core_options : protocol_settings {
  partition_id partition;
  raft_id self;
  group_configuration group; ///< Used if the log has no configuration. If empty, the node waits for its group.
  bool paced = false;        ///< True if an election after a pre-vote waits for `election_permit_input`.
  std::size_t waiting_reads_max = 2048; ///< Limit on pending reads; further ones are rejected.
};

// -- inputs -------------------------------------------------------------------------------------------------------

/// One entry of a proposal. The core assigns its index and term.
struct proposed_entry {
  hlc_timestamp time; ///< Ticket, common to all entries of a proposal and unique to it.
  entry_kind kind = entry_kind::command;
  std::string type;
  bytes payload;
  entry_origin origin = {};
  std::uint32_t key_hash = any_key;
  bool begins_proposal = false; ///< True if the entry before it belongs to another proposal.
};

/// A round of atomic client proposals. Each is appended or rejected by itself, and gets a response in `output.replies`.
struct propose_input {
  proposal_id id; ///< Of the first proposal. The others have the next ids.
  std::vector<proposed_entry> entries;
  time_span steady_time = {}; ///< Copied to `entry::steady_time`.
};

/// All writes up to this one are durable.
struct write_durable_input {
  write_sequence write;
};

/// A write has failed, and may or may not have reached the disk. The core stops.
struct storage_failed_input {
  std::string reason;
};

/// The state machine has applied everything up to `index`.
struct applied_input {
  log_index index;
};

/// Response to a `log_read`, made up of whole proposals. If it is empty, the read failed and may be retried.
struct entries_read_input {
  raft_id peer; ///< Echoes `log_read::peer`.
  std::vector<entry> entries;
};

/// The disk has stalled or recovered; see disk_stall_detector.hpp.
struct disk_stall_input {
  bool stalled = false;
  time_span latency = std::chrono::seconds{1}; ///< Of the write that has stalled, so far.
  time_span timeout{}; ///< The latency at which any disk counts as stalled. With 0, every stall counts as a hang.
};

/// Allows a core that `awaits_permit` to start its election.
struct election_permit_input {};

/// Requests a no-op write, to measure a stalled disk.
struct disk_probe_input {};

/// The state machine has stalled or recovered; see apply_stall_detector.hpp.
struct apply_stall_input {
  bool stalled = false;
};

/// Sorted list of the members in maintenance, possibly including this node. They vote, but should not lead.
struct maintenance_input {
  std::vector<raft_id> nodes;
};

/// Reports whether the node-wide write queue limit has been reached.
struct write_pressure_input {
  bool full = false;
};

/// The owner suspects that `peer` is dead or unreachable, or knows that it has restarted and may no longer be the
/// leader. Only a quiesced core needs this, because it receives no heartbeats: once when the suspicion starts, and
/// again whenever the core quiesces while it lasts. False positives are allowed. The owner must call `tick` first.
struct peer_suspected_input {
  raft_id peer;
};

/// The process of `peer` has probably ended: its connection was closed, and it has not reconnected. If a majority
/// reports this about the leader, the election starts without a timeout. False positives are allowed. The owner must
/// call `tick` first.
struct peer_disconnected_input {
  raft_id peer;
};

/// Transfers leadership to `target` or, if that is 0, to the most up-to-date voter that responds to the next heartbeat.
/// The leader keeps accepting requests until that voter is chosen.
struct leader_transfer_input {
  proposal_id id;
  raft_id target;
};

struct step_down_input {
  proposal_id id;
};

/// Changes the group's membership to these lists. `success` means that the change is committed, including the exit from
/// a joint configuration. After `proposal_timeout` or `replication_failed`, it may still take effect. Any other error
/// means that nothing changed, for example because the leader is not ready or another change is in progress.
struct change_configuration_input {
  proposal_id id;
  std::vector<raft_id> voters;
  std::vector<raft_id> learners;
  map_version placed = {}; ///< Placement version that calls for this membership.
};

/// Skips the committed entry `index`, so that no state machine receives it. The decision is stored as a `config` entry
/// with unchanged membership, because such entries take effect when appended and are the first to be found after a
/// restart. The responses are those of `change_configuration_input`.
struct skip_entry_input {
  proposal_id id;
  log_index index;
};

/// Requests a read index, which makes a local read linearizable (design rule 10). On `success`, everything up to that
/// index is applied here, and it covers every entry that was committed anywhere when the request arrived.
/// `read_policy::local` returns the applied index without any confirmation.
///
/// Errors: `node_is_not_leader` and `transfer_in_progress` (with `read_policy::leader`), `proposal_queue_full` (too
/// many pending reads), `proposal_timeout` (not confirmed in time). A failed read is always safe to retry.
struct read_input {
  proposal_id id;
  read_policy policy = read_policy::leader;
};

/// Starts a read-index attempt for deferred reads (`has_deferred_reads`) while another is outstanding. Always safe.
struct overlap_reads_input {};

/// The outcome of a `term_check`. If its followers are no quorum, the leader asks the replicas with heartbeats.
struct term_checked_input {
  raft_term term;
  std::uint64_t round = 0;
  std::vector<raft_id> followers; ///< Voters whose `followed_term()` was `term` at some time after the check began.
};

// -- outputs ------------------------------------------------------------------------------------------------------

/// A heartbeat round for reads that the owner carries out, together with those of other groups.
struct term_check {
  partition_id partition;
  raft_term term;
  std::uint64_t round = 0;
  std::vector<raft_id> voters; ///< Without the leader.
  std::size_t needed = 0;      ///< So many of them make a quorum with the leader.
};

/// Entries that are needed, but are no longer in memory.
struct log_read {
  raft_id peer; ///< Peer that needs them. 0: this node, to apply them.
  log_index first, last;
  std::size_t bytes_max = 0;

  friend bool operator==(const log_read&, const log_read&) = default;
};

/// Appended entries that are not known to be durable.
struct write_backlog {
  std::size_t entries = 0;
  std::size_t bytes = 0;
};

/// Response to a proposal, read, transfer or step-down.
struct core_reply {
  proposal_id id;
  status code = status::errored;
  log_index index;      ///< Proposal: index of its last entry, if appended. Read: confirmed index.
  hlc_timestamp ticket; ///< Proposal: its ticket, if appended.

  friend bool operator==(const core_reply&, const core_reply&) = default;
};

/// Work for the owner, in the order given at the top of this file.
struct raft_output {
  write_sequence write; ///< Sequence number of this write. 0: nothing to write.
  std::optional<hard_state> state;
  std::optional<snapshot_boundary> install; ///< Part of the write; applied before the truncation.
  log_index truncate_from;                  ///< First entry to remove. 0: none.
  std::vector<entry> append;
  /// A follower's response to the entries of this write. It may leave only once the write is durable, and then without
  /// waiting for the core.
  std::optional<raft_message> acknowledgement;
  log_index commit;                   ///< Current commit index; a hint for the next write.
  std::vector<raft_message> messages; ///< Can be sent immediately.
  std::vector<entry> apply;           ///< Committed entries of all kinds, contiguous with the last batch.
  std::vector<log_read> reads;
  std::vector<core_reply> replies;
  std::vector<snapshot_close> snapshot_closed;
  std::vector<snapshot_read> snapshot_reads;
  std::vector<snapshot_write> snapshot_writes;
  log_position compact; ///< Index 0: nothing to compact.
  bool role_changed = false;
  bool leader_changed = false; ///< True if the leader or its readiness has changed.

  [[nodiscard]] bool needs_write() const noexcept {
    return static_cast<bool>(write);
  }
};

/// Initial state of a core: the recovered log, and the progress of the state machine.
struct raft_core_start {
  recovered_partition recovered;
  /// Delivery begins after this index. After a crash between the import of a snapshot and the following write, it may
  /// be above the end of the log. The core raises it to the boundary of the log.
  log_index applied;
  time_point now{};
  std::uint64_t seed = 1;  ///< Seed of the random election timeouts.
  bool incomplete = false; ///< True if the log may lack acknowledged entries, even if recovery found no damage.
  bool verify = false;     ///< True if the node asks the first leader whether this log lacks acknowledged entries.
  /// Base for read-index request ids. Must be far above the value used at any earlier start of this replica (the wall
  /// clock in microseconds will do), or a late response could match a new request.
  std::uint64_t read_request_base = 0;
  bool awaits_machine =
    false; ///< True if the replica votes only after a `machine_index_input` or a `apply_stall_input`.
};

/// The class has many fields, because the rules of Raft all read and update the same state.
class raft_core {
public:
  raft_core(raft_core_options options, raft_core_start start);

  void step(const raft_message& message);
  void step(propose_input input);
  void step(const write_durable_input& input);
  void step(const storage_failed_input& input);
  void step(const applied_input& input);
  void step(entries_read_input input);
  void step(const leader_transfer_input& input);
  void step(const step_down_input& input);
  void step(change_configuration_input input);
  void step(const skip_entry_input& input);
  void step(const read_input& input);
  void step(const overlap_reads_input& input);
  void step(const term_checked_input& input);
  void step(const peer_suspected_input& input);
  void step(const peer_disconnected_input& input);
  void step(const election_permit_input& input);
  void step(const disk_stall_input& input);
  void step(const disk_probe_input& input);
  void step(const apply_stall_input& input);
  void step(maintenance_input input);
  void step(const write_pressure_input& input);
  void step(snapshot_chunk_input input);
  void step(const snapshot_time_input& input);
  void step(const snapshot_unavailable_input& input);
  void step(const snapshot_stored_input& input);
  void step(const snapshot_imported_input& input);
  void step(const machine_index_input& input);
  void step(const fast_forward_input& input);
  void step(const compact_input& input);
  void step(const reseed_input& input);

  /// Advances the time, which never goes backwards. A gap longer than an election timeout is treated as a process
  /// pause: timers restart, and a leader that may have been replaced steps down. `behind` is the part of the gap that
  /// the core spent queued behind other work on its node. Peer messages were queued too, so it is not held against any
  /// peer.
  void tick(time_point now, time_span behind = {});

  /// Returns the work accumulated since the last call.
  ///
  /// With `hold_entries`, new entries stay in the core until a call without it, unless urgent work depends on them. By
  /// holding them while a write is in flight, the owner batches many small writes and messages into a few large ones.
  /// Terms, votes, heartbeats, commits and responses are never held. `hold_apply` does the same for committed entries.
  raft_output take_output(bool hold_entries = false, bool hold_apply = false);

  /// If `take_output` would send heartbeats only to confirm local reads, returns a check that replaces them.
  std::optional<term_check> begin_term_check();

  /// True on a leader whose written entries are all committed, if its write queue has room. It then need not hold new
  /// entries for its own disk (design rule 8).
  [[nodiscard]] bool may_outrun_own_disk() const noexcept;

  /// True if `hold_entries` would have an effect.
  [[nodiscard]] bool has_new_entries() const noexcept;

  /// Releases unused queue memory. The owner calls it when the group is idle.
  void shrink();

  /// True if `take_output` would return work.
  [[nodiscard]] bool has_output() const noexcept;

  // -- observers --------------------------------------------------------------------------------------------------

  [[nodiscard]] const role_state& role() const noexcept;
  [[nodiscard]] raft_term current_term() const noexcept;
  [[nodiscard]] raft_id voted_for() const noexcept;
  [[nodiscard]] raft_id leader_id() const noexcept; ///< 0: unknown.
  [[nodiscard]] bool is_leader() const noexcept;
  /// Returns the term whose leader this replica follows. 0: none.
  [[nodiscard]] raft_term followed_term() const noexcept;
  /// True for this node, and for peers that respond to this leader's heartbeats.
  [[nodiscard]] bool reaches(raft_id node) const;
  /// True if this node leads, its no-op is committed, and everything before it is applied (design rule 4).
  [[nodiscard]] bool is_ready() const noexcept;
  /// True during a leadership transfer. The leader accepts no requests until it succeeds or fails.
  [[nodiscard]] bool is_transferring_leadership() const noexcept;
  [[nodiscard]] bool has_failed() const noexcept;
  /// True if this replica is quarantined, because its log may lack acknowledged entries. It neither votes nor
  /// campaigns.
  [[nodiscard]] bool is_quarantined() const noexcept;
  [[nodiscard]] bool is_unconfirmed() const noexcept; ///< See `hard_state::unconfirmed`.
  [[nodiscard]] const vote_restrictions& restrictions() const noexcept;
  /// True if the node is in maintenance, as far as this core knows.
  [[nodiscard]] bool is_in_maintenance(raft_id node) const noexcept;
  [[nodiscard]] bool awaits_permit() const noexcept; ///< True if it has won a pre-vote, and is `paced`.
  /// Voters that have not yet responded to this candidate.
  [[nodiscard]] std::vector<raft_id> pending_voters() const;
  /// See raft_core_quiescence.cpp.
  [[nodiscard]] bool is_quiesced() const noexcept;
  [[nodiscard]] log_index commit_index() const noexcept;
  [[nodiscard]] log_index applied_index() const noexcept;
  [[nodiscard]] log_index durable_index() const noexcept;
  [[nodiscard]] const raft_log& log() const noexcept;
  /// `current()` is the configuration in effect. It is committed if `index()` is at most the commit index.
  [[nodiscard]] const configuration_history& configurations() const noexcept;
  [[nodiscard]] const raft_core_options& options() const noexcept;
  [[nodiscard]] std::size_t waiting_proposals() const noexcept;
  /// True on a leader whose submitted entries are not all applied yet.
  [[nodiscard]] bool awaits_apply() const noexcept;
  [[nodiscard]] std::size_t waiting_reads() const noexcept;
  /// True if local or forwarded reads are waiting for an earlier read-index attempt to finish.
  [[nodiscard]] bool has_deferred_reads() const noexcept;
  /// True on a leader if a quorum has acknowledged this heartbeat round or a later one.
  [[nodiscard]] bool is_round_confirmed(std::uint64_t round) const;
  [[nodiscard]] std::size_t uncommitted_bytes() const noexcept;          ///< Leader: bytes of its own term.
  [[nodiscard]] write_backlog backlog() const noexcept;                  ///< Entries queued for the local disk.
  [[nodiscard]] std::uint64_t unknown_senders_rejected() const noexcept; ///< Ignored leader and vote messages.
  [[nodiscard]] bool wants_snapshot() const noexcept; ///< True from a `reseed_input` until the import.
  /// True on a leader if `peer` is waiting for or receiving a snapshot, due to compaction or a reseed.
  [[nodiscard]] bool needs_snapshot(raft_id peer) const noexcept;
  [[nodiscard]] const snapshot_sender& snapshots_sent() const noexcept;
  [[nodiscard]] snapshot_session incoming_snapshot_session() const noexcept; ///< Incoming session. 0: none.
  [[nodiscard]] time_point next_deadline() const noexcept;                   ///< Latest time for the next `tick`.

private:
  /// A write that was submitted to the owner, but not yet reported as durable.
  struct pending_write {
    write_sequence sequence;
    log_index last; ///< Last index on disk after this write; lowered if a later write truncates the log.
  };

  /// Message that must wait until a write is durable.
  struct held_message {
    write_sequence after;
    raft_message message;
  };

  /// A leadership transfer whose caller is waiting.
  struct pending_transfer {
    proposal_id id;
    raft_id target; ///< 0 until a voter has responded.
    time_point deadline{};
  };

  /// Health of the local disk and state machine; see raft_core_stalls.cpp.
  struct local_health {
    bool stalled = false;
    time_span stall_timeout{}; ///< See `disk_stall_input::timeout`.
    bool machine_hangs = false;
    time_point apply_stall_changed_at{}; ///< Time of the last change of `machine_hangs`.
    bool node_queue_full = false;
    bool rejected = false;            ///< Set when an append is rejected, until half of the queue is free.
    time_point last_leader_contact{}; ///< When a leader was last known, or when the stall began.
    bool wants_snapshot = false;      ///< True while applying is suspended to wait for a snapshot.

    [[nodiscard]] bool is_apply_blocked() const noexcept {
      return machine_hangs || wants_snapshot;
    }

    /// True if this node should not lead.
    [[nodiscard]] bool is_impaired() const noexcept {
      return stalled || is_apply_blocked();
    }
  };

  /// A configuration change whose caller is waiting.
  struct pending_config_change {
    proposal_id id;
    time_point deadline{};
  };

  /// The volatile state last reported to the owner, used to detect changes.
  struct soft_state {
    std::size_t role = 0;
    raft_term term;
    raft_id leader;
    bool ready = false;
    bool transferring = false;

    friend bool operator==(const soft_state&, const soft_state&) = default;
  };

  // -- raft_core.cpp: writes, output, applying, callers -----------------------------------------------------------

  void fail(std::string reason);
  bool expect(bool condition, const char* invariant);
  void check_invariants();
  [[nodiscard]] bool may_apply() const noexcept;
  void save_hard_state(raft_term term, raft_id vote);
  [[nodiscard]] bool state_is_durable() const noexcept;
  void send(raft_id to, raft_term term, raft_message_body body);
  void send(raft_id to, raft_message_body body);
  void propose(proposal_id id, std::span<proposed_entry> entries, time_span steady_time);
  void append_entry(entry&& added);
  void truncate_log(log_index from);
  void advance_commit(log_index index);
  void collect_entries_to_apply();
  void evict_entries();
  void emit_entries_to_apply(std::vector<entry> entries);
  void respond(proposal_id id, status code);
  void complete_applied_proposals();
  void expire_requests();
  void fail_proposals(status code, log_index above);
  [[nodiscard]] status not_leader_status() const noexcept;
  void choose_transferee(leader& self);
  void begin_transfer(leader& self, raft_id target);
  void maybe_finish_transfer();
  [[nodiscard]] soft_state current_soft_state() const noexcept;

  // -- raft_core_election.cpp -------------------------------------------------------------------------------------

  bool adopt_higher_term(const raft_message& message);
  void reject_stale_term(const raft_message& message);
  [[nodiscard]] bool has_active_leader(bool pre_vote) const noexcept;
  [[nodiscard]] time_span randomized_timeout();
  [[nodiscard]] time_span follower_timeout();
  [[nodiscard]] time_span effective_election_timeout(const follower& self) const noexcept;
  [[nodiscard]] time_span initial_election_timeout();
  [[nodiscard]] bool is_new_group() const noexcept;
  bool wait_for_campaign_turn();
  void yield_early_campaign(raft_id rival, log_position rival_last);
  void maybe_resend_vote_request(const raft_message& message);
  void heartbeat_new_replica(const raft_message& message);
  [[nodiscard]] time_point role_deadline() const noexcept;
  void become_follower(raft_term term, raft_id leader);
  void become_leader();
  void campaign();
  bool retry_vote_requests();
  void request_vote(raft_id voter);
  void campaign_as_transferee();
  void start_pre_vote();
  void start_election(bool transfer);
  void count_votes();
  void record_leader_contact(raft_id from);
  void on(const raft_message& message, const vote_request& request);
  void on(const raft_message& message, const vote_reply& reply);
  void on(const raft_message& message, const timeout_now& request);
  void tick_leader(leader& self);
  void on_process_pause();
  void delay_timers(time_span behind);

  // -- raft_core_quarantine.cpp -----------------------------------------------------------------------------------

  void init_quarantine(const raft_core_start& start);
  void begin_quarantine();
  void end_quarantine();
  void tick_quarantine();
  [[nodiscard]] static bool is_catch_up_message(const raft_message& message) noexcept;
  static void on(const raft_message&, const node_call&) noexcept {}
  static void on(const raft_message&, const node_response&) noexcept {}
  static void on(const raft_message&, const node_gossip&) noexcept {}
  static void on(const raft_message&, const term_claims&) noexcept {}
  void on(const raft_message& message, const catch_up_request& request);
  void on(const raft_message& message, const catch_up_reply& reply);
  void maybe_end_quarantine();
  void maybe_confirm_log();

  // -- raft_core_replication.cpp ----------------------------------------------------------------------------------

  void on(const raft_message& message, const append_request& request);
  void on(const raft_message& message, const append_reply& reply);
  void on(const raft_message& message, const heartbeat& beat);
  void on(const raft_message& message, const heartbeat_reply& reply);
  [[nodiscard]] static bool is_well_formed(const raft_message& message, const append_request& request);
  void append_from_leader(const append_request& request);
  void acknowledge(bool resend);
  void acknowledge_with_write();
  [[nodiscard]] log_index next_probe_index(const append_reply& reply) const noexcept;
  void maybe_commit();
  void replicate(raft_id peer, progress& state);
  void send_entries(raft_id peer, progress& state, std::vector<entry> entries);
  void send_heartbeats(leader& self);
  void begin_heartbeat_round(leader& self);
  void send_commit_notices(leader& self, bool to_all = true);
  void send_heartbeat(const leader& self, raft_id peer, progress& state);
  [[nodiscard]] log_index commit_index_to_send(const progress& peer) const noexcept;
  void maybe_send_timeout_now(leader& self);

  // -- raft_core_configuration.cpp --------------------------------------------------------------------------------

  [[nodiscard]] const group_configuration& group() const noexcept;
  [[nodiscard]] bool is_relevant(const raft_message& message) const;
  [[nodiscard]] static bool is_from_leader(const raft_message& message) noexcept;
  [[nodiscard]] bool is_known_node(raft_id node) const;
  [[nodiscard]] bool may_act_on(const raft_message& message) const;
  [[nodiscard]] bool may_campaign() const noexcept;
  [[nodiscard]] time_point fallback_campaign_deadline() const noexcept;
  [[nodiscard]] raft_id best_transferee(const leader& self) const;
  [[nodiscard]] status check_config_change_allowed();
  void append_configuration(const group_configuration& next);
  void update_peers(leader& self, log_index next);
  void configuration_committed();
  void finish_config_change(status code);

  // -- raft_core_reads.cpp ----------------------------------------------------------------------------------------

  void on(const raft_message& message, const read_index_request& request);
  void on(const raft_message& message, const read_index_reply& reply);
  [[nodiscard]] bool needs_read_attempt() const noexcept;
  [[nodiscard]] bool can_start_read_attempt() const noexcept;
  void request_read_index();
  [[nodiscard]] time_point read_retry_deadline() const noexcept;
  [[nodiscard]] bool has_quorum_ack(const leader& self, std::uint64_t round) const;
  void confirm_reads();
  void serve_reads();

  // -- raft_core_quiescence.cpp -----------------------------------------------------------------------------------

  void wake();
  void maybe_wake(const raft_message& message);
  void wake_follower(follower& self);
  [[nodiscard]] bool leader_can_quiesce(const leader& self) const;
  [[nodiscard]] bool try_quiesce(leader& self);
  void quiesce_if_all_agree(leader& self);
  [[nodiscard]] bool follower_can_quiesce(const heartbeat& beat) const noexcept;
  [[nodiscard]] bool should_seek_leader() const noexcept;
  void seek_leader();

  // -- raft_core_stalls.cpp -----------------------------------------------------------------------------------------

  [[nodiscard]] bool avoids_leadership() const noexcept;
  void abort_transfer(leader& self);
  [[nodiscard]] bool is_disk_hung(const leader& self) const;
  [[nodiscard]] bool has_faster_voter(const leader& self) const;
  void sample_write_latencies(leader& self);
  bool transfer_if_stalled(leader& self);
  [[nodiscard]] bool should_yield_leadership(const leader& self) const;
  [[nodiscard]] bool has_better_leader(const leader& self) const;
  [[nodiscard]] bool is_write_queue_saturated(std::size_t divisor) const noexcept;

  // -- raft_core_snapshots.cpp ------------------------------------------------------------------------------------

  void on(const raft_message& message, const snapshot_chunk& chunk);
  void on(const raft_message& message, const snapshot_reply& reply);
  void continue_snapshot_transfer(raft_id id, progress& peer);
  void send_chunks(raft_id peer);
  [[nodiscard]] time_point snapshot_time() const noexcept;
  void tick_snapshots();
  void emit_closed_sessions();
  void receive_chunk(raft_id from, const snapshot_chunk& chunk);
  void send_snapshot_reply(const snapshot_reply& reply);
  void commit_to_machine_index();
  [[nodiscard]] bool accepts_for_reseed(log_index index) const noexcept;
  void install(snapshot_boundary boundary);
  [[nodiscard]] static bool is_well_formed(const raft_message& message, const snapshot_chunk& chunk);

  raft_core_options options_;
  raft_log log_;
  configuration_history configurations_;
  hard_state state_;
  hard_state submitted_state_ = state_; ///< As of the last output.
  role_state role_;
  seeded_random jitter_;
  time_point now_{};

  log_index commit_index_;
  log_index reported_commit_index_; ///< As of the last output.
  log_index applied_index_;         ///< Last entry applied by the state machine.
  log_index delivered_index_;       ///< Last entry sent to the state machine.
  bool apply_read_pending_ = false;
  bool apply_read_failed_ = false;

  write_sequence last_write_;       ///< Last write submitted to the owner.
  write_sequence durable_write_;    ///< Last write reported as durable.
  write_sequence hard_state_write_; ///< Last write with a hard state.
  log_index durable_index_;         ///< Last durable entry.
  log_index submitted_index_;       ///< Last entry submitted to the owner for writing.
  ring_queue<pending_write> pending_writes_;
  std::list<held_message> held_messages_;

  quarantine_state quarantine_;
  vote_restrictions restrictions_;
  local_health health_;
  std::vector<raft_id> maintenance_nodes_; ///< Members in maintenance, ascending.
  std::uint64_t unknown_sender_count_ = 0; ///< Number of rejected messages.

  log_index match_index_; ///< Follower: last entry known to match the leader's log.
  log_index acked_index_; ///< Follower: last entry acknowledged to the leader.

  bool replicate_pending_ = false;
  std::map<raft_id, std::uint64_t> inflight_log_reads_; ///< By peer, including those from earlier terms.
  std::size_t uncommitted_bytes_ = 0;                   ///< Leader: uncommitted bytes of its own term.
  proposal_queue proposals_;
  std::optional<pending_transfer> transfer_;
  std::optional<pending_config_change> config_change_;

  read_queue reads_;
  std::uint64_t last_read_request_id_ = 0; ///< Id of the last read-index request.
  time_point read_requested_at_{};         ///< Time of that request.

  snapshot_sender snapshot_sender_;
  snapshot_receiver snapshot_receiver_;
  std::optional<snapshot_reply> pending_install_reply_; ///< Sent when the installed snapshot is durable.
  time_point snapshot_clock_time_{};                    ///< Last `snapshot_time_input`.

  soft_state prev_soft_state_;
  raft_output out_;
};

} // namespace kommander
