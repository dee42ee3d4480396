/// One run of an actor: it turns queued inputs into changes. It reads the store and runs handlers, but writes nothing.
#pragma once

#include "actors/durable/handler/handler_invoker.hpp"
#include "actors/durable/storage/receipts.hpp"
#include "actors/durable/transaction/lock_table.hpp"

namespace kommander::durable {

struct inbox_input {
  push content;
  bool is_fresh = false; ///< False if the push may be older than a removed receipt.
};

/// What one run has sent to one actor of its own partition, while no earlier message was open.
struct local_messages {
  durable_id sender;
  std::vector<envelope> envelopes = {};
};

/// A timer, effect or garbage row that may be due.
struct due_row {
  std::string name;
};

/// Adds the entries that the actor lacks in an index. The result is an `actor_response`.
struct backfill_task {
  std::uint64_t index = 0; ///< An id in `batch_job::indexes`.
  durable_id actor = {};
};

struct prepare_input {
  prepare_request content;
  bool is_local = false; ///< True if this processor coordinates the attempt. The changes then wait in memory.
};

struct decision_input {
  decision content;
  bool is_in_doubt = false; ///< True for an abort that is only presumed, although a salvage may have lost a commit.
};

using actor_input = std::variant<request_batch, inbox_input, local_messages, due_row, effect_result, resolve_request,
                                 repair_actor, incident, backfill_task, prepare_input, decision_input>;
using input_result = std::variant<std::monostate, request_batch_result, push_result, actor_response, vote>;

inline bool is_repair(const actor_input& input, repair_kind kind) {
  return std::holds_alternative<repair_actor>(input) && std::get<repair_actor>(input).kind == kind;
}

struct cached_record {
  actor_record record = {}; ///< The default if there is none.
  /// Size of the row after all proposed batches, or 0 without one. Unset if it has no state, because a cleanup may then
  /// remove it at any time.
  std::optional<std::size_t> stored_bytes = 0;
};

struct job_input {
  std::shared_ptr<const actor_input> content;
  receipt_lookup known = {}; ///< For a request batch.
};

/// What a handler has asked for. Its run commits only if all participants are prepared.
struct transaction_request {
  std::vector<enlistment> enlisted;
  transaction_origin origin = {};
  bytes subject = {};  ///< Identifies the handler's input; see `transaction_verdict`.
  bytes response = {}; ///< For a snapshot read, the coordinator's own result.
  trace_context trace = {};
  std::optional<actor_response> delay = {}; ///< Set if it must wait for a unique key.
  std::uint64_t incomplete_key = 0;         ///< The id of that key, if it waits for a backfill.
  bool has_stored_message = false;          ///< True if the outbox had an earlier message for a participant.
  std::optional<actor_response> blocked =
    {};                           ///< Set if such a message is blocked, so that a retry would not help soon.
  bool handles_rejection = false; ///< True if the handler has asked for `context::transaction_rejection`.
};

/// The result of a transaction that has not committed, or of a snapshot read. When its input runs again, this takes the place
/// of the handler, and so becomes a response, a bounce or a failed timer in the usual way.
struct transaction_verdict {
  bytes subject;
  actor_response response;
  bool is_for_handler = false; ///< If true, the handler does run again, and gets this as its `transaction_rejection`.
};

/// Everything that a batch needs from its host's state, as of its start.
struct batch_job {
  durable_id actor;
  std::vector<job_input> inputs;
  std::optional<cached_record> cached; ///< Unset if the run must read the record.
  /// Overrides the store: the uncommitted changes of the actor's earlier runs, and what is known of the pushes' receipts.
  change_map overlay;
  std::vector<receipt> uncommitted_receipts;
  outbox_usage staged;        ///< The actor's staged messages, which a scan of its outbox may miss.
  std::uint64_t spills = 0;   ///< How many messages the processor has spilled.
  millis committed_time = {}; ///< The partition has a committed entry at or after this time.
  std::shared_ptr<const backlog> admission;
  index_catalog_ptr indexes;
  std::vector<std::uint64_t> incomplete_keys; ///< The unique keys that may have entries without a claim.
  std::optional<transaction_verdict> verdict; ///< For the first input.
  std::set<durable_id> closed_channels;       ///< For a prepare: the receivers to which it must not send.
  millis host_started_at = {};
  std::set<std::string> running_effects; ///< The `due_row` inputs whose attempt is still with the executor.
  bool follows_fence = false;            ///< True if a fenced batch of this actor may still be running.
  std::atomic<bool> is_fenced = false;   ///< Set by the host, which then ignores the outcome.
  mutable std::atomic<bool> has_run_handler = false;
};

struct batch_outcome {
  std::vector<input_result> results = {};   ///< One for each handled input. Empty if the run was deferred.
  std::optional<cached_record> loaded = {}; ///< The record before the run, unless it was cached.
  std::optional<actor_record> record = {};  ///< Set if it or any other row has changed.
  change_map changes = {};                  ///< Without the record.
  std::vector<receipt> receipts = {};
  std::vector<std::pair<durable_id, local_messages>> local = {}; ///< By receiver. They are also among the changes.
  std::size_t size = 0;         ///< Upper bound on what the run adds to a commit batch, in bytes.
  std::size_t memory_bytes = 0; ///< Estimate of what it holds until it is complete, even if it has changed nothing.
  millis duration = {};
  bool needs_read_barrier = false; ///< Results must wait for the commit or, without changes, for a read barrier.
  earliest_deadlines deadlines = {};
  post_commit_actions post_commit = {};
  /// `batch_job::spills`, if the run sends messages and the actor had no stored one.
  std::optional<std::uint64_t> none_stored_at = {};
  bool is_removal = false;                         ///< True if the changes may use the disk reserve.
  std::uint64_t stamp_before = 0, stamp_after = 0; ///< They differ if the batch may have changed the result of a read.
  bool is_suspended = false;                       ///< Of the actor, after this batch.
  std::vector<span_ptr> spans = {}; ///< They stay open until the host knows whether the batch has committed.
  std::shared_ptr<transaction_request> transaction = {}; ///< Set if its only handler has started one.
  std::shared_ptr<actor_lock> lock = {};                 ///< Set if it stores an intent.
  bool unlocks = false;                                  ///< True if it removes one.
  std::uint64_t refusing_key = 0; ///< The id of an incomplete unique key that has made a participant decline.

  [[nodiscard]] bool has_changes() const noexcept {
    return record || !receipts.empty();
  }

  [[nodiscard]] bool needs_space() const noexcept {
    return has_changes() && !is_removal;
  }
};

/// Handles inputs from the front until the changes are large. Throws on a disk error.
batch_outcome run_batch(const host_context& context, const batch_job& job);

/// Where a run must end. A transaction must be the first handler of the first input, so a later one throws this, and the run
/// starts over.
struct run_limit {
  std::size_t inputs = SIZE_MAX;
  std::size_t handlers = SIZE_MAX;
};

/// Implements `run_batch`, with one source file per kind of input.
class actor_batch {
public:
  actor_batch(const host_context& context, actor_rows& rows, const batch_job& job, actor_record record,
              run_limit limit = {});

  batch_outcome run();

private:
  /// Maximum number of rows that one input removes as garbage.
  static constexpr std::size_t erased_rows_max = 1024;

  [[nodiscard]] millis now() const;
  [[nodiscard]] bool is_full(std::size_t more = 0) const noexcept;
  actor_response run_handler(history_source source, const packed& message, std::optional<durable_id> sender = {},
                             const call_outcome& outcome = {}, const backlog* admission = nullptr);
  span_ptr begin_span(history_source source, const std::string& message, handler_kind kind);
  void keep_span(span_ptr span, const actor_response& result);
  [[nodiscard]] bool is_removal(const std::optional<bytes>& state_before) const;
  [[nodiscard]] bool is_from_this_incarnation(std::uint64_t message_number) const;
  void collect_changes(const actor_record& before);

  // requests.cpp
  input_result handle(const request_batch& batch);
  [[nodiscard]] std::optional<request_batch_result> find_earlier_result(const request_batch& batch,
                                                                        const receipt_lookup& known) const;
  void put_receipt_row(const request_batch& batch, request_receipt next);
  void add_receipt(receipt added);
  [[nodiscard]] bool is_read(const actor_request& request) const;
  std::vector<actor_response> run_requests(const request_batch& batch);
  [[nodiscard]] std::uint64_t incarnation_id() const;
  [[nodiscard]] std::string superseded_workflow_reason() const;
  actor_response reread(const actor_request& request, const subscription_request& wait);
  actor_response try_continuation(actor_response response);
  actor_response deduplicate_and_run(const actor_request& request);
  /// Returns the response for a request that must wait until the outbox has space. Unset if it has.
  std::optional<actor_response> check_outbox();
  actor_response admit(const actor_request& request);

  // inbox_dedup.cpp
  input_result handle(const inbox_input& input);
  input_result handle(const local_messages& input);
  push_result deliver_all(const durable_id& sender, const std::vector<envelope>& envelopes, std::uint64_t handled,
                          std::optional<millis> check_at);
  void collect_local_messages(const actor_record& before);
  void post(const durable_id& to, envelope content);
  std::string deliver(const durable_id& sender, const envelope& next);
  std::string deliver_returned(const durable_id& callee, const envelope& next);
  void add_bounced_message(const durable_id& callee, const envelope& bounce, std::string_view remark = {});

  // asks.cpp
  std::string serve_ask(const durable_id& asker, const envelope& next);
  void recheck_asks();
  void continue_recheck(const std::string& first);
  void recheck_ask(const std::string& name);
  void remove_waiting_ask(const std::string& name);
  std::optional<std::string> cancel_asks(const garbage_row& names);
  [[nodiscard]] bool has_promised(const durable_id& asker, std::uint64_t ask) const;
  void probe_asks(const std::string& first);
  std::string end_lost_ask(const durable_id& callee, envelope response);
  void end_purged_ask(const durable_id& receiver, envelope purged);
  void deliver_purged_ask(const std::string& name, const bytes& value);
  [[nodiscard]] bool has_outcome_handler(const packed& message) const;
  /// Runs the outcome's handler. Adds a dead letter if that is missing or fails, or if `incarnation`, which made the call, is
  /// destroyed. `callee` is unset for an effect. Returns why the outcome must wait, or an empty string.
  std::string deliver_outcome(const std::optional<durable_id>& callee, const packed& message,
                              const call_outcome& outcome, std::optional<std::uint64_t> incarnation);

  // promises.cpp
  actor_response poll_promise(const packed& request);
  /// Returns `not_yet`, or `handler_failed` to end the wait. Either names any failure that may block a promise.
  [[nodiscard]] actor_response find_blocker(millis since) const;

  // timers.cpp
  input_result handle(const due_row& input);
  void on_due(const row_name& parts, const std::string& name, const bytes& value);
  void fire_timer(const std::string& name, timer_row timer);

  // effects.cpp
  void retry_effect(const std::string& name, effect_row effect);
  actor_response renew_lease(const effect_result& heartbeat);
  input_result handle(const effect_result& input);
  void deliver_effect(const std::string& name, effect_row effect);
  void deliver_purged_successors(std::string name);
  [[nodiscard]] call_outcome outcome_of_discard(const effect_row& effect) const;
  void discard_effect(const std::string& name, effect_row effect);
  bool try_emit_again(const dead_letter& dead);

  // dead_letters.cpp
  void add_dead_letter(dead_letter content);
  actor_response retry_dead_letter(const std::string& name, dead_letter dead);
  input_result handle(const resolve_request& input);

  // indexes.cpp
  input_result handle(const backfill_task& input);
  /// The actor must have a state.
  [[nodiscard]] failure_or<std::vector<std::string>> current_entries(const index_definition& index) const;
  /// Returns the response to a query's read that must not run. Unset if the actor still has the entry.
  [[nodiscard]] std::optional<actor_response> check_index_entry(const index_entry_id& entry) const;

  // transactions.cpp
  actor_response read_snapshot(const actor_request& request);
  [[nodiscard]] bytes subject_of(const packed& message) const;
  /// Null unless the transaction of this handler has ended without a commit.
  [[nodiscard]] const transaction_verdict* find_verdict(const packed& message) const;
  /// Starts a transaction if the handler that has just succeeded needs one. A repair or a backfill has no message.
  void begin_transaction(transaction_origin origin, const packed& message = {},
                         const std::optional<durable_id>& sender = {}, const actor_response& result = {});
  void check_earlier_messages(transaction_request& started, const std::optional<durable_id>& sender) const;
  input_result handle(const prepare_input& input);
  vote run_enlisted(const prepare_request& request);
  void store_intent(const prepare_request& request, const actor_record& before, vote& cast);
  input_result handle(const decision_input& input);
  void commit_intent(intent_row intent);
  void list_intent_in_doubt(intent_row intent);

  // claims.cpp
  vote change_claims(const prepare_request& request);
  /// Returns false if another actor has the values, unless `allows_duplicate`.
  bool add_claim(const std::string& name, bool allows_duplicate);
  void remove_claim(const std::string& name);
  /// Returns up to two claims to the same values as this one.
  [[nodiscard]] std::vector<std::string> find_claims(const std::string& name) const;

  // history.cpp
  void record_input(history_source source, const packed& message, const std::optional<durable_id>& sender,
                    const call_outcome& outcome, const actor_response& result);
  void append_history(history_entry entry);
  bool merge_with_last(history_entry& entry) const;

  // repairs.cpp
  [[nodiscard]] std::optional<std::string> find_suspension(const std::string& handler) const;
  /// Returns the response for an input that must wait until the cluster is resumed. Unset if it is not paused.
  [[nodiscard]] std::optional<actor_response> find_pause() const;
  void suspend(const incident& cause);
  void resume();
  void overrule_incidents();
  input_result handle(const incident& input);
  input_result handle(const repair_actor& input);
  failure_or<repair_result> repair(const repair_actor& input);
  failure_or<repair_result> replace_state(const detail::durable_type& type, const repair_actor& input);
  failure_or<repair_result> send_as_operator(const detail::durable_type& type, const repair_actor& input);
  failure_or<repair_result> purge(const repair_actor& input);
  failure_or<repair_result> purge_work(const repair_actor& input);
  std::optional<purged_work> purge_effect(const row_change& stored, const std::string& type);
  std::optional<purged_work> purge_timer(const row_change& stored, const std::string& type);

  const host_context& context_;
  const batch_job& job_;
  millis started_at_ = now();
  actor_rows& rows_;
  batch_outcome outcome_;
  actor_record record_;
  handler_invoker handlers_;
  run_limit limit_;
  std::size_t handler_runs_ = 0;
  const repair_actor* repair_ = nullptr;
  const std::vector<std::string>* snapshot_with_ = nullptr; ///< Set during a snapshot read.
  std::optional<actor_response> prepare_delay_;             ///< Set if an enlisted handler must wait for a unique key.
  bool is_serving_ask_ = false;
  bool is_outbox_counted_ = false;
  std::optional<std::string> last_dead_letter_reason_; ///< Tells a retry that it has failed again.
};

} // namespace kommander::durable
