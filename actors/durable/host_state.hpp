/// Core of a host: schedules each actor's batches and acts on their results. Uses no CAF, threads or timers.
///
/// `on_input` never blocks. `work` reads the store and runs handlers. Calls must not overlap.
#pragma once

#include <bitset>

#include "actors/durable/actor_batch.hpp"

namespace kommander::durable {

struct task_arrived {
  task_id task = 0;
  std::uint32_t key_hash = any_key;
  bytes payload = {};
};

/// Result of proposing a write set.
struct write_set_done {
  durable_id actor;
  failure error; ///< May be `success`.
};

/// Result of the read barrier for `host_output::readers`.
struct barrier_done {
  std::vector<durable_id> actors;
  failure error;
};

struct pull_done {
  pull_request request;
  failure_or<bytes> response = failure{};
  hlc_timestamp time = {}; ///< Copied from `query_result::time`.
};

struct hint_done {
  hint sent;
  failure_or<bytes> response = failure{};
};

/// An effect did not run, or its result did not reach a host. It is retried at its deadline.
struct effect_lost {
  std::string id;
};

/// Completes `host_output::needs_backoff`.
struct backoff_elapsed {};

using host_input =
  std::variant<task_arrived, write_set_done, barrier_done, pull_done, hint_done, effect_lost, backoff_elapsed>;

struct effect_job {
  durable_id actor;
  std::string row;
  effect_row content;
};

/// The caller must report each write set, barrier, pull and hint with its `…_done` input, and each effect with an
/// `effect_result` task or `effect_lost`.
struct host_output {
  std::vector<std::pair<task_id, failure_or<bytes>>> responses;
  std::vector<std::pair<durable_id, bytes>> write_sets;
  std::set<durable_id> removals;   ///< Actors whose write set may use the disk reserve.
  std::vector<durable_id> readers; ///< Actors waiting for a read barrier, which must start now.
  std::vector<pull_request> pulls;
  std::vector<hint> hints;
  std::vector<effect_job> effects;
  bool needs_backoff = false;
};

class host_state {
public:
  explicit host_state(host_context context);
  ~host_state();

  host_state(const host_state&) = delete;
  host_state& operator=(const host_state&) = delete;

  void on_input(host_input input);

  [[nodiscard]] bool has_work() const noexcept;

  /// Does a bounded amount of work.
  void work();

  host_output take_output() {
    return std::exchange(output_, {});
  }

private:
  /// An actor with queued inputs. Its state is not cached: each batch reads the store.
  struct activation {
    std::deque<actor_input> inputs;
    std::optional<batch_outcome> pending; ///< Batch waiting for its commit or read barrier.
    bool is_uncertain = false;            ///< A proposal of the pending write set had an unknown outcome.
    int rejections = 0;                   ///< Consecutive batches that were stale and had to run again.
  };

  struct pending_pull {
    std::vector<task_id> hints = {};
    bool is_receipt_check = false;
  };

  using actor_iterator = std::map<durable_id, activation>::iterator;
  using actor_pair = std::pair<durable_id, durable_id>; ///< Sender and receiver.

  void on(task_arrived& input);
  void on(write_set_done& input);
  void on(barrier_done& input);
  void on(pull_done& input);
  void on(hint_done& input);
  void on(effect_lost& input);
  void on(backoff_elapsed& input);

  void enqueue(const durable_id& actor, actor_input input);
  void on_hint(task_id task, const hint& incoming);
  pending_pull& ensure_pull(const actor_pair& channel);
  void start_pull(const actor_pair& channel);
  void propose_write_set(actor_iterator it);
  void start_batch(actor_iterator it);
  void confirm_read(actor_iterator it);
  void retry_batch(actor_iterator it, const failure& error);
  void finish_batch(actor_iterator it, const std::optional<failure>& error);
  void finish_input(const durable_id& actor, actor_input& input, const std::optional<failure>& error);
  void finish_pull(const actor_pair& channel, const failure_or<bytes>& response);
  void run_post_commit(const durable_id& actor, post_commit_actions& post_commit);
  void adjust_active_count(const durable_id& actor, int delta);

  host_context context_;
  std::map<durable_id, activation> actors_;
  std::deque<actor_iterator> runnable_actors_;    ///< Actors with inputs and no pending batch.
  std::vector<actor_iterator> confirmed_readers_; ///< Actors whose read barrier has passed.
  std::vector<actor_iterator> awaiting_retry_;    ///< Actors whose write set must be proposed again.
  std::size_t pending_bytes_ = 0;                 ///< Total size of pending write sets.
  /// Entries in these three stay until the batch that handles their result has finished.
  std::map<actor_pair, pending_pull> pulls_;
  std::set<actor_pair> outgoing_hints_;
  std::set<std::string> running_effect_ids_; ///< Effect ids.
  std::vector<actor_pair> unsent_pulls_;
  std::size_t pending_receipt_checks_ = 0; ///< Number of `pulls_` with `is_receipt_check`.
  host_output output_;
  std::size_t incoming_hints_ = 0;      ///< Hint tasks waiting in `pulls_`.
  std::bitset<256> unreachable_ranges_; ///< One bit per equal hash range: set if its last hint failed.
};

} // namespace kommander::durable
