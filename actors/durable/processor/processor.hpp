/// Core of a host: runs the inputs of a partition's actors, and commits their changes in batches (docs/internals/durable-processor.md). It
/// never blocks, and uses no CAF or threads.
#pragma once

#include "actors/durable/admin/queries.hpp"
#include "actors/durable/index/index_builder.hpp"
#include "actors/durable/messaging/inbox.hpp"
#include "actors/durable/messaging/outbox.hpp"
#include "actors/durable/processor/activation.hpp"
#include "actors/durable/processor/attempt_table.hpp"
#include "actors/durable/processor/commit_pipeline.hpp"
#include "actors/durable/processor/running_effects.hpp"
#include "actors/durable/processor/subscriptions.hpp"
#include "actors/durable/storage/salvaged_asks.hpp"
#include "actors/durable/transaction/decision_table.hpp"

namespace kommander::durable {

/// How long a commit batch waits for the handlers of its local messages.
inline constexpr millis local_delivery_wait{25};

/// After a full disk has failed a batch, only removals join the next ones for this long.
inline constexpr millis disk_full_pause{250};

class processor final : private commit_pipeline::listener, private lock_table::listener {
public:
  explicit processor(host_context context);
  ~processor();

  processor(const processor&) = delete;
  processor& operator=(const processor&) = delete;

  /// The processor rejects all tasks until the partition has `rules_version`.
  void set_rules_version(std::uint32_t version);

  void on_task(task_id task, const bytes& payload);

  /// An effect did not run, or its result did not reach a host. It is retried at its deadline.
  void on_effect_lost(const std::string& row, const std::string& id, std::uint64_t attempt);

  /// Call it last. Returns the attempts that may be committed, but have not reached the executor. It must give them back,
  /// or the next host would count them as lost.
  std::vector<effect_job> abandon_effects();

  /// Starts all work that is ready. Call it after any task or completion, and at `host_output::wakeup`.
  host_output take_output();

private:
  /// What a queued input counts beyond its content.
  static constexpr std::size_t input_overhead_bytes = 1024;

  enum class startup : std::uint8_t { disabled, opening, loading_shared_rows, spilling, complete };

  /// A local message is late once the batch of its sender is no longer open.
  enum class local_inputs : std::uint8_t { all, late };

  /// A commit batch, from its first run until its outcome is known. It is *open* until it is proposed.
  struct pending_commit {
    std::uint64_t number = 1; ///< Counts this processor's batches.
    std::vector<finished_run*> runs = {};
    std::size_t size = 0;
    std::size_t awaited_deliveries = 0; ///< Local messages whose handlers have not finished.
    millis awaits_since = {};
    millis sealed_at = {};
    receipt_table::update receipts = {};
    staging_area::update staged_messages = {};
    staging_area::update staged_receipts = {};
    std::size_t cleanup_items = 0;
    bool needs_space = false;
  };

  struct full_disk {
    failure error;
    millis probe_at = {};
  };

  // processor.cpp
  using inherited_rows = std::vector<receipt_table::inherited_staging_row>;
  void load_shared_rows(const row_storage::deadline_cursor& first, inherited_rows found);
  void load_transactions(const row_storage::deadline_cursor& first, inherited_rows staging_rows);
  void spill_inherited(inherited_rows rows);
  void finish_startup();
  void poll_due_rows();
  void rewind_to_skipped_rows();
  [[nodiscard]] bool would_skip_again(due_queue queue) const;
  [[nodiscard]] std::size_t due_rows_limit(due_queue queue) const;
  void admit_due_row(due_queue queue, const std::string& name, millis deadline, bool is_retry);
  void admit_salvaged_ask(const std::string& name);
  void admit_backfill(const durable_id& actor, std::uint64_t index);
  void on_due(due_queue queue, due_work& work);

  // inputs.cpp
  void on_item(task_slot slot, failure_or<host_task> task, std::size_t size, bool is_bundled);
  std::optional<failure> check_request(const request_batch& batch);
  std::optional<failure> check_capacity(const activation* actor, const queued_input& input);
  bool has_push(const channel_id& channel);
  activation& enqueue(const durable_id& id, queued_input input);
  void enqueue_repair(const durable_id& id, queued_input input);
  void respond(const queued_input& input, input_result& result);
  void reject(const queued_input& input, const failure& error);
  void release(activation& actor, const queued_input& input);
  void measure_requests(const queued_input& input, const request_batch_result& result);
  void on_unavailable(const failure& error) override;

  // runs.cpp
  bool awaits_spill(const activation& actor);
  std::optional<run_class> next_class(const activation& actor);
  void schedule(activation& actor);
  void start_runs();
  void start_run(activation& actor);
  std::shared_ptr<batch_job> make_job(const activation& actor, const input_list& inputs) const;
  finished_run& end_run(activation& actor);
  void on_run_finished(activation& actor, failure_or<batch_outcome>& result);
  void defer(finished_run& run);
  void requeue(finished_run& run, std::size_t kept = 0);
  void decide(finished_run& run, const failure& verdict);
  void complete(finished_run& run);
  void finish_spans(batch_outcome& outcome, proposal_outcome commit);

  // local_delivery.cpp
  bool may_run_ahead(const activation& actor);
  bool awaits_deliveries();
  void penalize_late_types();
  bool accepts_local(const durable_id& receiver, const queued_input& input);
  void deliver_locally(finished_run& run);
  void elide_channel_rows(const queued_input& input, finished_run& receiver);
  void stop_awaiting(queued_input& input);
  /// Leaves them to their channels. Returns false if there was none.
  bool drop_local_inputs(activation& actor, local_inputs which = local_inputs::all);

  // coordinator.cpp
  transaction_history& history_of(queued_input& input);
  void begin_attempt(finished_run& run, const std::set<durable_id>& spilled_to);
  [[nodiscard]] bool follows_open_message(const finished_run& run, const std::set<durable_id>& spilled_to) const;
  bool prepare_claims(open_attempt& attempt);
  void send_prepare(prepare_request request);
  void send_remote_prepare(const std::shared_ptr<const prepare_request>& request);
  void hold_participant(finished_run& run);
  void poll_attempts();
  void conclude_attempt(std::uint64_t id, const vote& result);
  void commit_attempt(std::uint64_t id, open_attempt& attempt);
  finished_run& abort_attempt(std::uint64_t id);
  void abort_at(const durable_id& participant, std::uint64_t attempt);
  void retry_transaction(finished_run& run, const actor_response& conflict);
  void await_earlier_messages(finished_run& run);
  void fail_transaction(finished_run& run, const failure& error, millis backoff = {});
  void rerun_with_verdict(finished_run& run, actor_response response);
  void on_attempt_completed(const finished_run& run);
  void count_attempt(const finished_run& run, type_metrics ending);
  void serve_abort_query(task_slot slot, const abort_query& query);

  // participant.cpp
  void serve_transaction_input(const durable_id& id, queued_input input);
  std::optional<vote> check_prepare(const durable_id& id, const transaction_id& transaction);
  void serve_prepare(const durable_id& id, queued_input input);
  void serve_decision(const durable_id& id, queued_input input);
  void decline_prepares(activation& actor, const std::function<bool(const transaction_id&)>& selects, const vote& cast);
  void on_locked(activation& actor, const transaction_id& holder);
  void respond_to_prepare(const queued_input& input, vote cast);
  void on_aborted(const durable_id& actor, const actor_lock& lock) override;
  void on_stalled(const durable_id& actor, const actor_lock& lock) override;

  // commits.cpp
  [[nodiscard]] bool takes_only_removals() const;
  void make_space(std::size_t size);
  void add_to_batch(finished_run& run);
  void join_batch(finished_run& run);
  bool awaits_more_runs();
  void poll_batch();
  void seal_batch();
  void write_changes(finished_run& run, commit_batch& to);
  void on_unstaged(const staging_area::staged_row& message);
  void on_committed() override;
  void on_discarded(const failure& error) override;

  host_io io_;
  startup startup_ = startup::disabled;
  pending_tasks tasks_{io_};
  subscriptions subscriptions_{io_};
  due_scanner scanner_{io_, [this](due_queue queue, due_work& work) { on_due(queue, work); }};
  salvaged_asks salvaged_asks_{io_, [this](const std::string& name) { admit_salvaged_ask(name); }};
  cleanup_queue cleanup_{io_, scanner_};
  index_builder indexes_{
    io_, cleanup_, [this](const durable_id& actor, std::uint64_t id) { admit_backfill(actor, id); }, encode_inspection};
  outbox outbox_{io_, cleanup_, [this](const staging_area::staged_row& message) { on_unstaged(message); }};
  inbox inbox_{io_, cleanup_, [this](const channel_id& channel) { return has_push(channel); }};
  running_effects effects_{io_};
  peer_calls peers_{io_};
  lock_table locks_{io_, peers_, *this};
  decision_table decisions_{io_, peers_, cleanup_};
  attempt_table attempts_{io_};
  receipt_table receipts_{io_};
  commit_pipeline pipeline_{io_, *this};
  activation_cache actors_{*io_.context};
  pending_commit open_;
  std::deque<pending_commit> in_flight_;
  std::optional<full_disk> disk_full_; ///< Until a batch that needs space has succeeded.
  std::shared_ptr<const type_suspensions> suspended_types_;
  std::size_t input_bytes_ = 0;
  std::size_t uncommitted_bytes_ = 0;
  /// Deadline of the first due row that did not fit into the queue of its actor, or of its type if the name is empty.
  /// Later ones are skipped too, to keep their order. Unset while a retry pass fetches them.
  std::map<std::pair<durable_id, due_queue>, std::optional<millis>> skipped_;
};

} // namespace kommander::durable
