/// Core of a host: runs the inputs of a partition's actors, and commits their changes in batches (../processor.md). It
/// never blocks, and uses no CAF or threads.
#pragma once

#include "actors/durable/index/index_builder.hpp"
#include "actors/durable/messaging/inbox.hpp"
#include "actors/durable/messaging/outbox.hpp"
#include "actors/durable/processor/activation.hpp"
#include "actors/durable/processor/commit_pipeline.hpp"
#include "actors/durable/processor/running_effects.hpp"
#include "actors/durable/processor/subscriptions.hpp"
#include "actors/durable/storage/salvaged_asks.hpp"

namespace kommander::durable {

/// How long a commit batch waits for the handlers of its local messages.
inline constexpr millis local_delivery_wait{25};

/// After a full disk has failed a batch, only removals join the next ones for this long.
inline constexpr millis disk_full_pause{250};

class processor final : private commit_pipeline::listener {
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
  static bool may_run_ahead(const activation& actor);
  bool awaits_deliveries();
  void penalize_late_types();
  bool accepts_local(const durable_id& receiver, const queued_input& input);
  void deliver_locally(finished_run& run);
  void elide_channel_rows(const queued_input& input, finished_run& receiver);
  void stop_awaiting(queued_input& input);
  void drop_local_inputs(activation& actor);

  // commits.cpp
  [[nodiscard]] bool takes_only_removals() const;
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
  index_builder indexes_{io_, cleanup_,
                         [this](const durable_id& actor, std::uint64_t id) { admit_backfill(actor, id); }};
  outbox outbox_{io_, cleanup_, [this](const staging_area::staged_row& message) { on_unstaged(message); }};
  inbox inbox_{io_, cleanup_, [this](const channel_id& channel) { return has_push(channel); }};
  running_effects effects_{io_};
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
