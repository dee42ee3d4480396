/// Core of a host: schedules each actor's batches and acts on their results. It never blocks, and uses no CAF or threads.
#pragma once

#include <list>

#include "actors/durable/handler/actor_batch.hpp"
#include "actors/durable/messaging/inbox.hpp"
#include "actors/durable/messaging/outbox.hpp"
#include "actors/durable/processor/pending_tasks.hpp"
#include "actors/durable/processor/subscriptions.hpp"

namespace kommander::durable {

class host_state {
public:
  explicit host_state(host_context context);
  ~host_state();

  host_state(const host_state&) = delete;
  host_state& operator=(const host_state&) = delete;

  /// The host rejects all tasks until the partition has `rules_version`.
  void set_rules_version(std::uint32_t version);

  void on_task(task_id task, const bytes& payload);

  /// An effect did not run, or its result did not reach a host. It is retried at its deadline.
  void on_effect_lost(const std::string& row, const std::string& id, std::uint64_t attempt);

  /// Starts all work that is ready. Call it after any task or completion, and at `host_output::wakeup`.
  host_output take_output();

private:
  struct queued_input {
    std::shared_ptr<const actor_input> content;
    task_slot slot = {};
    std::size_t size = 0;
    std::chrono::steady_clock::time_point arrived_at = std::chrono::steady_clock::now(); ///< Only for metrics.
  };

  struct activation;
  using actor_ptr = std::pair<const durable_id, activation>*;

  /// An actor with queued inputs. Its state is not cached: each batch reads the store.
  struct activation {
    std::list<queued_input> inputs;
    std::list<queued_input> repairs;    ///< Each moves to the front of `inputs` when its batch starts.
    std::shared_ptr<batch_job> running; ///< Set while the batch is on the pool.
    std::vector<std::weak_ptr<batch_job>> fenced;
    std::size_t input_bytes = 0;
    millis started_at = {};                                 ///< Of the current batch.
    std::set<std::string> due_rows;                         ///< Names of the `due_row` inputs.
    job_kind kind = job_kind::request;                      ///< Its most urgent input decides. A repair is `internal`.
    std::optional<std::list<actor_ptr>::iterator> position; ///< In its run queue. Unset during a batch.
    batch_outcome pending;                                  ///< Batch waiting for its commit or read barrier.
    bool is_uncertain = false; ///< A proposal of the pending write set had an unknown outcome.
    int rejections = 0;        ///< Consecutive batches that were stale and had to run again.
  };

  struct running_effect {
    std::string id; ///< Row names recur after a record has expired.
    std::uint64_t attempt = 0;
    std::shared_ptr<std::atomic<bool>> is_claimed = std::make_shared<std::atomic<bool>>(false);
  };

  struct run_queue {
    std::list<actor_ptr> waiting;
    std::size_t running = 0;   ///< Batches on the pool.
    std::size_t in_flight = 0; ///< Those, and the ones that wait for the log.
  };

  run_queue& queue_for(job_kind kind);
  void on_item(task_slot slot, failure_or<host_task> task, std::size_t size, bool is_bundled);
  [[nodiscard]] std::optional<failure> check_capacity(actor_ptr actor, const queued_input& input) const;
  [[nodiscard]] bool has_push(const channel_id& channel) const;
  void on_due(due_queue queue, due_work& work);
  void poll_due_rows();
  activation& enqueue(const durable_id& actor, queued_input input);
  void enqueue_repair(const durable_id& actor, queued_input input);
  void make_runnable(actor_ptr it);
  void start_batch(actor_ptr it);
  void propose_write_set(actor_ptr it);
  void on_write_set_result(actor_ptr it, const failure& result);
  void confirm_read(actor_ptr it, const failure& barrier);
  void finish_spans(activation& state, proposal_outcome commit);
  batch_outcome release_batch(actor_ptr it);
  void retry_batch(actor_ptr it, const failure& error);
  void finish_batch(actor_ptr it, const std::optional<failure>& error);
  void respond(const queued_input& input, input_result& result);
  void reject(const queued_input& input, const failure& error);
  void revoke_settled_effects(const batch_outcome& batch);
  void start_effects(const durable_id& actor, batch_outcome& batch);
  void measure_requests(const queued_input& input, const request_batch_result& result);

  host_io io_;
  pending_tasks tasks_{io_};
  subscriptions subscriptions_{io_};
  due_scanner scanner_{io_, [this](due_queue queue, due_work& work) { on_due(queue, work); }};
  cleanup_queue cleanup_{io_, scanner_};
  outbox outbox_{io_, cleanup_};
  inbox inbox_{io_, cleanup_, [this](const channel_id& channel) { return has_push(channel); }};
  bool is_enabled_ = false;
  std::map<durable_id, activation> actors_;
  run_queue requests_, accepted_, repairs_;
  std::shared_ptr<const type_suspensions> suspended_types_;
  std::deque<std::pair<millis, actor_ptr>> awaiting_retry_; ///< Write sets to propose again, and when.
  std::size_t input_bytes_ = 0, due_row_count_ = 0;
  std::size_t pending_bytes_ = 0; ///< Total size of pending write sets.
  /// Deadline of the first due row that did not fit into its actor's queue. Later ones are skipped too, to keep their order.
  /// Unset while a retry pass fetches them.
  std::map<std::pair<durable_id, due_queue>, std::optional<millis>> skipped_;
  /// By row name. An attempt stays until the batch that handles its result has finished.
  std::map<std::string, running_effect> running_effects_;
};

} // namespace kommander::durable
