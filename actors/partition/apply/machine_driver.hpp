/// Sends committed entries and requests to the state machine, handles its responses, and tracks why it has halted.
///
/// A state machine halts if it throws on an entry or a snapshot, or rejects moved data. In partition 0 it also halts if it
/// is unresponsive, has terminated, or is missing entries. The partition keeps voting, replicating and committing, so
/// that a decision to skip the entry can still commit. It rejects proposals and reads, and transfers leadership. The
/// leader of partition 0 still serves the map and the roster.
#pragma once

#include <map>
#include <vector>

#include "actors/caf/save_messages.hpp"
#include "actors/common/exception_text.hpp"
#include "actors/partition/apply/delivery_core.hpp"
#include "actors/partition/local_replica.hpp"
#include "actors/raft/apply_stall_detector.hpp"
#include "kommander/call.hpp"
#include "kommander/encoding.hpp"

namespace kommander {

enum class halt_cause : std::uint8_t {
  thrown,          ///< It threw while applying an entry.
  rejected_import, ///< It rejected data moving into this partition.
  broken_import,   ///< It threw while importing a snapshot, or its stored state is wrong for another reason.
  store_failed,    ///< Its store has failed, or lacks the state of this replica.
  silent,          ///< It is unresponsive, but may recover. This and the following causes occur only in partition 0.
  ended,           ///< Its actor has terminated.
  missing_entries, ///< It lacks entries that no log holds.
  untrusted,       ///< It did not report its durable index, or applied a skipped entry.
};

/// Why the state machine receives no more entries although the partition keeps running.
struct machine_halt {
  halt_cause cause = halt_cause::thrown;
  std::string reason;
  log_index entry;      ///< The entry on which it threw; 0: not known exactly.
  hlc_timestamp ticket; ///< That entry's ticket.
  time_point next_transfer{};
  time_span transfer_backoff{0};
  proposal_id transfer = {};      ///< Leadership transfer in progress. 0: none.
  bool has_broken_import = false; ///< Stays set if a later cause replaces `broken_import`.
};

class machine_driver {
public:
  machine_driver(local_replica& replica, replica_owner& owner, const partition_parts& parts);

  // -- requests ---------------------------------------------------------------------------------------------------

  /// Sends a request to one of the `handles`, and later calls one of the two callbacks.
  template <class Response, class Machine, class Request, class OnResponse, class OnError>
  void ask(const Machine& machine, Request request, OnResponse on_response, OnError on_error) {
    static_assert(cafx::accepts<Machine, Request>);
    constexpr std::size_t queries = std::is_same_v<Request, machine_query> ? 1 : 0;
    constexpr auto is_snapshot_work = detail::one_of<Response, state_chunk, import_result, snapshot_saved>;
    auto work = is_snapshot_work ? snapshot_work_.add(handles.plain.id(), replica_.now()) : nullptr;
    queries_.pending += queries;
    send_to_machine(caf::actor_cast<caf::strong_actor_ptr>(machine), caf::make_message(std::move(request)),
                    [=, this](cafx::message_content* content, const caf::error& reason) mutable {
                      work.reset();
                      queries_.pending -= queries;
                      if (content != nullptr && content->match_elements<Response>())
                        on_response(content->get_as<Response>(0));
                      else
                        on_error(content == nullptr ? reason : caf::make_error(caf::sec::unexpected_response));
                    });
  }

  /// Safe to call while the actor terminates. Only a `full_state_machine` needs these messages.
  template <class T>
  void tell(T message) const {
    if (handles.full)
      caf::anon_send(handles.full, std::move(message));
  }

  /// How long requests have been pending without any response. Unset: none is pending.
  [[nodiscard]] std::optional<time_span> silent_for() const;

  /// Describes an error of the state machine. It quotes any exception but a `rejection`; see exception_text.hpp.
  [[nodiscard]] std::string text_of(const caf::error& reason) const;

  /// Returns "the state machine of partition 7".
  [[nodiscard]] std::string name() const {
    return "the state machine of " + replica_.name();
  }

  // -- entries ----------------------------------------------------------------------------------------------------

  /// Call once it is known where delivery starts.
  void begin_delivery() noexcept {
    delivering_ = true;
  }

  [[nodiscard]] bool is_delivering() const noexcept {
    return delivering_;
  }

  [[nodiscard]] bool restored() const noexcept {
    return delivering_ && delivery.restored();
  }

  /// Call before pushing the entries to `delivery`. `weight` is their total weight.
  void on_committed(const std::vector<entry>& committed, std::uint64_t weight);

  /// Sends the next batch, if any. A `control` entry is returned instead: the caller executes it and reports the result
  /// to `on_applied` or `on_apply_error`.
  [[nodiscard]] std::optional<entry> deliver_next();

  void on_applied(const applied& reply);
  void on_apply_error(const caf::error& reason);

  /// Adopts the state size from a response, even if that is "not reported".
  template <class Response>
  void update_size(const Response& reply) noexcept {
    state_bytes = reply.state_bytes;
    middle = reply.middle;
  }

  /// Time since the last batch was sent.
  [[nodiscard]] time_span time_since_delivery() const {
    return replica_.now() - last_batch_.sent_at;
  }

  /// The applied index to report to the core. It runs ahead of the state machine in partition 0, which the cluster
  /// depends on, and during a halt, so that the log can still accept a decision about the failing entry.
  [[nodiscard]] log_index settled() const noexcept;

  /// Returns an error if this replica cannot serve leader requests right now.
  [[nodiscard]] std::optional<operation_result> check_leading() const;

  // -- saves ------------------------------------------------------------------------------------------------------

  /// True for a `class_machine`, which persists nothing until it is asked to.
  [[nodiscard]] bool saves_on_request() const noexcept;

  /// True if the state machine holds all handled entries, and no reseed is about to replace them.
  [[nodiscard]] bool may_save() const noexcept {
    return delivering_ && !halt_ && !replica_.core().wants_snapshot();
  }

  /// Asks for a snapshot file, and passes on the durable index, unless the replica has stopped by then.
  void save(std::function<void(const failure_or<log_index>&)> on_done);

  // -- replicated state -------------------------------------------------------------------------------------------

  [[nodiscard]] const replicated_state& state() const noexcept {
    return delivery.state();
  }

  /// Fails the replica and returns false if the state machine does not support `version`.
  bool check_version(std::uint32_t version);

  /// The version for a `machine_query`. Unset: temporarily unknown.
  [[nodiscard]] std::optional<std::uint32_t> version_for_query() const;

  /// The keys that the partition serves and whose data the state machine holds. Unset: none.
  [[nodiscard]] std::optional<served_keys> readable() const noexcept {
    return state().readable(replica_.id, delivery.handled());
  }

  /// In partition 0, reports a new map to the node.
  void publish_map();

  /// Resumes the steady time and the ticket clock from a state loaded from disk or from a snapshot.
  void sync_clocks_from_state() const;

  /// Advances the ticket clock past all entries in the state.
  void observe_tickets() const;

  /// True if this node can export a snapshot. The state machine is not needed for that if it never received an entry,
  /// and partition 0 can always export the replicated state.
  [[nodiscard]] bool exports() const noexcept {
    return !replica_.id || handles.full || !state().last_delivered();
  }

  /// True if a snapshot would contain only the replicated state, without state machine data.
  [[nodiscard]] bool exports_metadata_only() const noexcept {
    return !replica_.id && (halt_ || is_state_untrusted || !handles.full || !state().last_delivered());
  }

  // -- halts ------------------------------------------------------------------------------------------------------

  [[nodiscard]] const std::optional<machine_halt>& halted() const noexcept {
    return halt_;
  }

  [[nodiscard]] bool halted_by(halt_cause cause) const noexcept {
    return halt_ && halt_->cause == cause;
  }

  void halt(halt_cause cause, std::string reason, log_index at = {});

  /// Halts the state machine of partition 0. Any other partition fails.
  void halt_or_fail(halt_cause cause, std::string reason);

  /// Keeps partition 0 running without its state machine, which is missing compacted entries.
  void halt_for_missing_entries();

  void resume();

  /// Returns the response to requests during a halt.
  [[nodiscard]] operation_result halt_error() const;

  /// The state machine's actor has terminated. `cause` is appended to the error message.
  void on_ended(const std::string& cause);

  /// Resumes the state machine if the entry that halted it is now skipped.
  void resume_if_entry_skipped();

  /// Returns the index of the entry most recently skipped since startup if it has this ticket, otherwise 0.
  [[nodiscard]] log_index skipped(const hlc_timestamp& ticket) const noexcept {
    return ticket.time != 0 && ticket == last_skipped_entry_.ticket ? last_skipped_entry_.index : log_index{};
  }

  /// Reports an unresponsive or hung state machine, and transfers leadership after a halt. Call on every tick.
  /// `moves_keys`: a split or merge is in progress.
  void watch(const std::function<proposal_id()>& new_id, bool moves_keys = false);

  [[nodiscard]] bool hangs() const noexcept {
    return stall_detector_.stalled() || queries_.is_stalled;
  }

  /// Treats a hung disk like a stalled state machine, even if no entry waits. Call on every tick, and after a change.
  void watch_disk(bool disk_hangs);

  [[nodiscard]] bool has_hung_disk() const noexcept {
    return has_hung_disk_;
  }

  /// True if a reseed would wait forever, because the state machine is stuck on earlier messages.
  [[nodiscard]] bool blocks_import() const {
    return is_stuck() || (!delivering_ && silent_for() >= time_span{replica_.core().options().snapshot_step_timeout});
  }

  /// True if this leader has not yet offered its leadership to a replica that may have a working state machine.
  [[nodiscard]] bool seeks_successor() const;

  void on_core_reply(const core_reply& reply) noexcept;
  void on_heartbeat_reply(raft_id peer, const heartbeat_reply& reply);

  /// True while shutdown should wait for a response, so that a restart does not redeliver the same entries as new.
  [[nodiscard]] bool is_awaited() const noexcept {
    return delivery.is_outstanding() && !halt_ && !is_abandoned_;
  }

  void abandon() noexcept {
    is_abandoned_ = true;
  }

  // -- broken imports ---------------------------------------------------------------------------------------------

  /// Halts until an import succeeds, because the state machine may hold any mix of its old state and the snapshot.
  /// `thrown`: the exception's message. Unset: it was thrown before this start.
  void halt_for_broken_import(const std::optional<std::string>& thrown);

  /// Likewise, because the leader's snapshot has interrupted the import of a restored backup.
  void halt_for_skipped_backup();

  /// An import has replaced the whole state.
  void end_broken_import();

  [[nodiscard]] bool has_broken_import() const noexcept {
    return halt_ && halt_->has_broken_import;
  }

  // -- store failures (docs/internals/store.md) ---------------------------------------------------------------------

  /// Halts if the store has failed, and reopens the partition in the replacement database.
  void check_store();

  /// Halts until the leader's state arrives, because the store lacks compacted entries.
  void begin_rebuild();

  /// The store has this replica's state again, unless it has failed meanwhile.
  void end_rebuild();

  /// Notifies the store, once, that its rows may be read.
  void report_store_readable();

  /// True from a store failure until the store is replaced.
  [[nodiscard]] bool has_failed_store() const noexcept {
    return store_.state == stored_state::failed;
  }

  /// True from a store failure until this replica's state has been rebuilt.
  [[nodiscard]] bool awaits_rebuild() const noexcept {
    return has_failed_store() || store_.state == stored_state::missing;
  }

  /// True while only the state of another replica can end the halt.
  [[nodiscard]] bool has_lost_state() const noexcept {
    return awaits_rebuild() || has_broken_import();
  }

  /// True if the replica asks for that state by itself. Partition 0 does not after a broken import, because a reseed
  /// holds back the map, and the import may fail again and again.
  [[nodiscard]] bool needs_reseed() const noexcept {
    return store_.state == stored_state::missing || (replica_.id && has_broken_import() && !has_failed_store());
  }

  /// The status for a request that failed in the state machine. Callers retry elsewhere if the store is at fault.
  [[nodiscard]] status error_status() const;

  const machine_handle& handles;
  delivery_core delivery;
  std::uint64_t state_bytes = 0;   ///< Last reported size. 0: no report since the last control entry or snapshot.
  state_midpoint middle;           ///< Reported together with `state_bytes`.
  bool is_state_untrusted = false; ///< Set from a reseed request until the import. No peer gets this state.
  std::uint32_t importing_machine_version = 0; ///< Version of the snapshot whose last part is being imported. 0: none.
  log_index results_kept;                      ///< Index of the state record on disk. 0: no update.
  bool exports_under_writes = false;           ///< Whether the state machine can export a range before the fence.

private:
  enum class stored_state : std::uint8_t { restoring, complete, failed, missing };

  struct store_watch {
    get_durable_index reopen_request;
    stored_state state = stored_state::restoring;
    std::uint64_t epoch = 0;
  };

  struct sent_batch {
    std::string type; ///< Of its first entry.
    time_point sent_at{};
  };

  struct request_watch {
    std::size_t pending = 0;
    time_point last_response_at{}; ///< Also reset by the first request after an idle period.
  };

  struct query_watch {
    std::size_t pending = 0;
    std::optional<time_point> waiting_since; ///< In running time. Any response of the state machine resets it.
    bool is_stalled = false;
  };

  /// True if it hangs, and no snapshot work explains that.
  [[nodiscard]] bool is_stuck() const noexcept {
    return hangs() && !is_excused();
  }

  [[nodiscard]] bool is_excused() const noexcept {
    return excused_until_ != time_point{};
  }

  void halt_for_removed_entry(log_index index);
  void watch_snapshot_work(bool moves_keys);
  void watch_queries();
  void announce_stall(bool is_stalled, bool has_changed);
  void report_stall();
  void halt_until_import(std::string reason);
  void lose_state(stored_state next, const std::string& cause);
  void send_to_machine(const caf::strong_actor_ptr& machine, caf::message request, cafx::response_handler on_response);
  void on_stopped(const applied& reply);
  void on_thrown(const std::string& thrown);
  void report_rejections(const applied& reply);
  void reset_transfer_backoff();

  local_replica& replica_;
  replica_owner& owner_;
  time_histogram& apply_times_;
  apply_stall_detector stall_detector_;
  request_watch requests_;
  query_watch queries_;
  bool has_hung_disk_ = false;
  bool delivering_ = false;
  bool is_abandoned_ = false;
  std::uint64_t unapplied_bytes_ = 0; ///< Upper bound on the size of the unapplied entries.
  sent_batch last_batch_;
  std::optional<machine_halt> halt_;
  sent_entry last_skipped_entry_;
  map_version published_map_;
  store_watch store_;
  snapshot_work& snapshot_work_;
  time_point excused_until_{}; ///< Until then, slow snapshot work explains a silence. 0: it does not.
};

} // namespace kommander
