/// Sends committed entries and questions to the state machine, takes its answers, and knows why it has stopped.
///
/// A state machine stops if it throws at an entry, or refuses moving data. In partition 0, it also stops if it does not
/// answer, has ended, or lacks entries. The partition continues to vote, replicate and commit, so that its log can take the
/// decision to skip the entry. It refuses proposals and reads, and transfers leadership. The leader of partition 0 still
/// serves the map and the roster.
#pragma once

#include <map>
#include <vector>

#include "actors/partition/delivery_core.hpp"
#include "actors/partition/local_replica.hpp"
#include "actors/raft/machine_watch.hpp"
#include "kommander/call.hpp"

namespace kommander {

enum class halt_cause : std::uint8_t {
  thrown,         ///< It has thrown at an entry.
  refused_import, ///< It has refused data that move here.
  store_failed,   ///< Its store has failed, or lacks the state of this replica.
  silent,  ///< It does not answer, but may continue. This cause and the following ones occur in partition 0 only.
  ended,   ///< Its actor has ended.
  lacking, ///< It lacks entries that no log holds.
  doubted, ///< It has not reported its durable index, or has applied a removed entry.
};

/// Why the state machine gets no further entries, while the partition continues.
struct machine_halt {
  halt_cause cause = halt_cause::thrown;
  std::string reason;
  log_index entry;      ///< Entry at which it has thrown; 0: not known exactly.
  hlc_timestamp ticket; ///< Of this entry.
  time_point next_handover{};
  time_span handover_pause{0};
  proposal_id handover = {}; ///< Transfer of leadership that is in progress. 0: none.
};

class machine_driver {
public:
  machine_driver(local_replica& replica, replica_owner& owner, const partition_parts& parts);

  // -- questions --------------------------------------------------------------------------------------------------

  /// Sends a question to one of the `handles`, and passes the answer to one of the functions.
  template <class Answer, class Machine, class Question, class OnAnswer, class OnError>
  void ask(const Machine& machine, Question question, OnAnswer answered, OnError refused) {
    static_assert(cafx::accepts<Machine, Question>);
    send_question(caf::actor_cast<caf::strong_actor_ptr>(machine), caf::make_message(std::move(question)),
                  [=](cafx::message_content* content, const caf::error& reason) mutable {
                    if (content != nullptr && content->match_elements<Answer>())
                      answered(content->get_as<Answer>(0));
                    else
                      refused(content == nullptr ? reason : caf::make_error(caf::sec::unexpected_response));
                  });
  }

  /// Works also while the actor ends. Only a `full_state_machine` needs these messages.
  template <class T>
  void tell(T news) const {
    if (handles.full)
      caf::anon_send(handles.full, std::move(news));
  }

  /// Returns the time for which a question has waited without any answer. Unset: no question is open.
  [[nodiscard]] std::optional<time_span> silent_for() const;

  [[nodiscard]] std::string text_of(const caf::error& reason) const;

  /// Returns "the state machine of partition 7".
  [[nodiscard]] std::string name() const {
    return "the state machine of " + replica_.name();
  }

  // -- entries ----------------------------------------------------------------------------------------------------

  /// The start of the delivery is known.
  void begin_delivery() noexcept {
    delivers_ = true;
  }

  [[nodiscard]] bool delivers() const noexcept {
    return delivers_;
  }

  [[nodiscard]] bool restored() const noexcept {
    return delivers_ && delivery.restored();
  }

  /// Notes committed entries of this weight, before they go to `delivery`.
  void note_committed(const std::vector<entry>& committed, std::uint64_t weight);

  /// Sends the next entries, if any. Returns a `control` entry instead: the caller carries it out, and reports the result
  /// to `on_applied` or `on_apply_error`.
  [[nodiscard]] std::optional<entry> deliver_next();

  void on_applied(const applied& reply);
  void on_apply_error(const caf::error& reason);

  /// Replaces the size by that of an answer, also by "not reported".
  template <class Answer>
  void take_size(const Answer& reply) noexcept {
    state_bytes = reply.state_bytes;
    middle = reply.middle;
  }

  /// Returns the time since the last message with entries.
  [[nodiscard]] time_span since_delivery() const {
    return replica_.now() - delivered_at_;
  }

  /// Applied index for the core. It does not wait for the state machine in partition 0, which serves the cluster, or if
  /// the state machine has stopped: the log can then still accept a decision about the entry.
  [[nodiscard]] log_index settled() const noexcept;

  /// Returns why this replica takes no request for its leader now. Empty: it takes them.
  [[nodiscard]] std::optional<operation_result> refuse_now() const;

  // -- the library's state ----------------------------------------------------------------------------------------

  [[nodiscard]] const replicated_state& state() const noexcept {
    return delivery.state();
  }

  /// Fails the replica, and returns false, if the state machine lacks this version.
  bool check_version(std::uint32_t version);

  /// Returns the version for a `machine_query`. Unset: not known for a moment.
  [[nodiscard]] std::optional<std::uint32_t> version_for_query() const;

  /// Returns the keys that the partition serves, and of which the state machine has the data. Unset: none.
  [[nodiscard]] std::optional<served_keys> readable() const noexcept {
    return state().readable(replica_.id, delivery.handled());
  }

  /// Reports a new map of partition 0 to the node.
  void publish_map();

  /// Continues both clocks from a state that has come from the disk or from a snapshot.
  void observe_state() const;

  /// Makes the node's next tickets later than all entries of the state.
  void observe_tickets() const;

  /// True if this node can export a snapshot. That needs no state machine if it has received no entry. Partition 0 can
  /// always export the library's state.
  [[nodiscard]] bool exports() const noexcept {
    return !replica_.id || handles.full || !state().last_delivered();
  }

  /// True if a snapshot of this partition has only the library's state.
  [[nodiscard]] bool exports_alone() const noexcept {
    return !replica_.id && (halt_ || is_distrusted || !handles.full || !state().last_delivered());
  }

  // -- a state machine that stops ---------------------------------------------------------------------------------

  [[nodiscard]] const std::optional<machine_halt>& halted() const noexcept {
    return halt_;
  }

  [[nodiscard]] bool halted_by(halt_cause cause) const noexcept {
    return halt_ && halt_->cause == cause;
  }

  void halt(halt_cause cause, std::string reason, log_index at = {});

  /// Halts the state machine of partition 0. Any other partition fails.
  void halt_or_fail(halt_cause cause, std::string reason);

  /// Continues partition 0 without its state machine, which lacks compacted entries.
  void halt_for_lack();

  void resume() noexcept {
    if (!has_lost_state())
      halt_.reset();
  }

  /// Returns the response to requests during a halt.
  [[nodiscard]] operation_result halt_error() const;

  /// The actor of the state machine has ended. `why` is the end of the sentence.
  void on_ended(const std::string& why);

  /// Continues the state machine if the entry at which it has stopped is now skipped.
  void check_skips();

  /// Returns the entry with this ticket, if it is the last one that was skipped since the start. Otherwise 0.
  [[nodiscard]] log_index skipped(const hlc_timestamp& ticket) const noexcept {
    return ticket.time != 0 && ticket == last_skip_.ticket ? last_skip_.index : log_index{};
  }

  /// Reports a state machine that is silent or hangs, and offers the leadership after a halt. Call it with each tick.
  void watch(const std::function<proposal_id()>& new_id);

  [[nodiscard]] bool hangs() const noexcept {
    return watch_.hangs();
  }

  /// True if a reseed would wait without end, because the state machine does not answer earlier messages.
  [[nodiscard]] bool blocks_import() const {
    return hangs() || (!delivers_ && silent_for() >= time_span{replica_.core().options().snapshot_step_timeout});
  }

  /// True if this leader has not yet offered its leadership to a replica that may have a working state machine.
  [[nodiscard]] bool seeks_successor() const;

  void note_reply(const core_reply& reply) noexcept;
  void note_working_voter(raft_id peer, const heartbeat_reply& reply);

  /// True while a stop should wait for an answer, so that a restart does not deliver the same entries as new.
  [[nodiscard]] bool is_awaited() const noexcept {
    return delivery.is_outstanding() && !halt_ && !is_abandoned_;
  }

  void abandon() noexcept {
    is_abandoned_ = true;
  }

  // -- a store that fails (actors/store/failures.md) ---------------------------------------------------------------

  /// Halts if the store has failed, and opens the partition again in the database that has replaced it.
  void check_store();

  /// Halts until the leader's state arrives, because the store lacks compacted entries.
  void begin_rebuild();

  /// The store has this replica's state again, unless it has failed meanwhile.
  void end_rebuild();

  /// Tells the store once that its rows may be read.
  void report_complete();

  /// True from a failure of the store until it has this replica's state again.
  [[nodiscard]] bool has_lost_state() const noexcept {
    return stored_ == stored_state::failed || needs_reseed();
  }

  [[nodiscard]] bool needs_reseed() const noexcept {
    return stored_ == stored_state::missing;
  }

  /// Returns the status for a request that the state machine has failed. Callers retry elsewhere if the store is at fault.
  [[nodiscard]] status error_status() const;

  const machine_handle& handles;
  delivery_core delivery;
  std::uint64_t state_bytes = 0;      ///< Last report of the state machine. 0: none since its last step or snapshot.
  state_middle middle;                ///< Belongs to `state_bytes`.
  bool is_distrusted = false;         ///< True from the request of a reseed until an import. No peer gets this state.
  std::uint32_t imported_version = 0; ///< Version of a snapshot while the state machine has its last part. 0: none.
  log_index results_kept;             ///< Index of the kept state on the disk. 0: no news.
  bool exports_under_writes = false;  ///< As in `durable_state`.

private:
  enum class stored_state : std::uint8_t { restoring, complete, failed, missing };

  void lose_state(stored_state next, const std::string& why);
  void send_question(const caf::strong_actor_ptr& machine, caf::message question, cafx::answer_handler answered);
  void on_stopped(const applied& reply);
  void on_thrown(const std::string& thrown);
  void report_refusals(const applied& reply);
  void note_successor();

  local_replica& replica_;
  replica_owner& owner_;
  time_histogram& apply_times_;
  machine_watch watch_;
  std::size_t open_questions_ = 0;
  time_point answered_at_{}; ///< Last answer, or first open question after a pause.
  bool delivers_ = false;
  bool is_abandoned_ = false;
  std::uint64_t ahead_bytes_ = 0; ///< Upper bound for the size of the entries that are not applied.
  std::string outstanding_type_;  ///< Type of the first entry in the last message to the state machine …
  time_point delivered_at_{};     ///< … and the time of the message.
  std::optional<machine_halt> halt_;
  sent_entry last_skip_;
  map_version published_map_;
  get_durable_index reopen_;
  stored_state stored_ = stored_state::restoring;
  std::uint64_t store_epoch_ = 0;
};

} // namespace kommander
