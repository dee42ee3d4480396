/// The actors that a processor has in memory: those with work, and as many recently used ones as fit into its cache.
#pragma once

#include <atomic>
#include <list>
#include <unordered_map>

#include "actors/durable/handler/actor_batch.hpp"
#include "actors/durable/processor/pending_tasks.hpp"

namespace kommander::durable {

struct activation;
struct finished_run;

/// In order of urgency. An actor runs in the class of its most urgent input.
enum class run_class : std::uint8_t {
  repair,
  local,       ///< A message from this partition, whose commit batch waits for it.
  transaction, ///< A prepare or a decision, for which other actors wait.
  accepted,    ///< Any other message, a due row or the result of an effect.
  request,
};

run_class class_of(const actor_input& input);

struct run_queue {
  std::list<activation*> waiting;
  std::size_t running = 0;   ///< Runs on the pool.
  std::size_t in_flight = 0; ///< Those, and the ones that wait for the log.
  /// Sum of `batch_outcome::memory_bytes` over them. Jobs add to it, because only they learn the size of a state.
  std::shared_ptr<std::atomic<std::size_t>> memory_bytes = std::make_shared<std::atomic<std::size_t>>(0);
};

/// Each actor type has its own queues, so that a slow one cannot fill those of the others.
struct type_queues {
  std::string_view name; ///< Empty for all types that this release does not know.
  std::array<run_queue, 5> by_class = {};
  std::chrono::microseconds mean_run_time = {}; ///< A moving average.
  std::size_t due_rows = 0;                     ///< Sum over its actors.

  run_queue& of(run_class kind) {
    return by_class[static_cast<std::size_t>(kind)];
  }
};

/// Where a local message comes from.
struct local_origin {
  std::uint64_t batch = 0;        ///< See `pending_commit::number`.
  finished_run* sender = nullptr; ///< Valid only while that batch is open.
  unsigned hops = 0;              ///< Length of the chain of local messages that ends with this one.
};

/// What an input keeps between the attempts of its transaction.
struct transaction_history {
  std::uint64_t started_at = 0; ///< See `transaction_id`.
  std::uint64_t conflicts = 0;
  std::optional<transaction_verdict> verdict = {};
  // Once it has had to wait for earlier messages:
  std::set<durable_id> awaited = {}; ///< Its participants.
  std::uint64_t cutoff = started_at; ///< Only older work may overtake it, or send them further messages.
  bool has_yielded = false;          ///< True if inputs have overtaken it since its last backoff.
};

struct queued_input {
  std::shared_ptr<const actor_input> content;
  task_slot slot = {};
  std::size_t size = 0;
  local_origin origin = {};
  std::chrono::steady_clock::time_point arrived_at = std::chrono::steady_clock::now(); ///< Only for metrics.
  std::shared_ptr<transaction_history> transaction = {}; ///< Null unless its handler has started one.
};

using input_list = std::list<queued_input>;

/// A run whose results wait for a commit, a read barrier, or the other actors of its transaction.
struct finished_run {
  activation& actor;
  run_class kind;
  input_list inputs = {};
  batch_outcome outcome = {};
  std::optional<failure> verdict =
    {}; ///< Unset while it waits. Any code but `success` means that it has had no effect.
  std::optional<transaction_id> held_for = {}; ///< Set until it joins a batch with the other runs of this attempt.
  std::uint64_t coordinates = 0;               ///< The attempt that it has started, or 0.
};

namespace phase {

/// Has no work, and may be evicted.
struct idle {
  std::list<activation*>::iterator position;
  std::size_t size = 0;
};

struct queued {
  run_class kind;
  std::list<activation*>::iterator position;
};

struct running {
  run_class kind;
  std::shared_ptr<batch_job> job;
  input_list inputs = {}; ///< Empty if the run is discarded, because it may have seen a batch that has failed.
  std::set<durable_id> spilled_to = {}; ///< Receivers of the open messages that have reached the store since its start.
};

/// Waits for its finished runs, so that a busy actor writes its state once for many inputs.
struct blocked {};

} // namespace phase

struct activation {
  const durable_id* id = nullptr;
  type_queues* queues = nullptr;
  std::variant<phase::blocked, phase::idle, phase::queued, phase::running> state = {};
  input_list inputs = {};
  input_list repairs = {};                  ///< They run first, and one at a time.
  input_list transaction_inputs = {};       ///< Decisions, and then prepares from the oldest on. One at a time.
  std::list<finished_run> finished = {};    ///< Oldest first, which is the order in which they complete.
  std::optional<cached_record> cached = {}; ///< Includes the changes of `finished`.
  bool is_dirty = false;                    ///< True if the open batch has yet to write the record.
  std::vector<std::weak_ptr<batch_job>> fenced = {};
  std::set<std::string> due_rows = {}; ///< Names of the `due_row` inputs.
  std::size_t input_bytes = 0;
  std::size_t reserved_bytes = 0; ///< What its record takes of the cache while it is queued or running.
  millis started_at = {};         ///< Of the latest run.
  bool is_backing_off = false; ///< True while its first input waits for another attempt. Only prepares run meanwhile.
  bool prefers_inputs = false; ///< Prepares and the other inputs take turns, so that neither can starve the other.

  input_list& queue_for(run_class kind) noexcept {
    if (kind == run_class::transaction)
      return transaction_inputs;
    return kind == run_class::repair ? repairs : inputs;
  }

  template <class Phase>
  [[nodiscard]] bool is() const noexcept {
    return std::holds_alternative<Phase>(state);
  }

  /// Visits every input that has no response yet, apart from waiting repairs.
  template <class Visitor>
  void for_each_input(Visitor visit) {
    for (auto& run : finished)
      std::ranges::for_each(run.inputs, visit);
    if (auto* run = std::get_if<phase::running>(&state))
      std::ranges::for_each(run->inputs, visit);
    std::ranges::for_each(inputs, visit);
    std::ranges::for_each(transaction_inputs, visit);
  }
};

class activation_cache {
public:
  explicit activation_cache(const host_context& context);
  ~activation_cache();

  /// Null if the actor is not in memory.
  activation* find(const durable_id& id);

  /// Null if the actor has no work.
  activation* find_active(const durable_id& id);

  /// Returns the actors with work.
  std::vector<activation*> all_active();

  /// Returns the actor, which is no longer idle.
  activation& activate(const durable_id& id);

  /// Makes a blocked actor without work idle, or removes it. Either way, references to it stay valid until `trim`.
  void deactivate(activation& actor);

  /// Charges the record of an actor that waits for a run to the cache, or drops it if it does not fit.
  void reserve(activation& actor);
  void unreserve(activation& actor);

  /// Evicts the least recently used actors beyond `host_context::cache_bytes`.
  void trim();

  type_queues& queues_of(std::string_view type);

  std::vector<type_queues>& types() noexcept {
    return types_;
  }

private:
  struct id_hash {
    std::size_t operator()(const durable_id& id) const;
  };

  using actor_map = std::unordered_map<durable_id, activation, id_hash>;

  const host_context& context_;
  std::vector<type_queues> types_;
  actor_map actors_;
  std::vector<actor_map::node_type> removed_; ///< Since the last `trim`. Callers up the stack may still look at them.
  std::list<activation*> idle_;               ///< Least recently used first.
  std::size_t idle_bytes_ = 0;
  std::size_t reserved_bytes_ = 0;
  std::size_t limit_ = context_.cache_bytes(); ///< As of the last `trim`.
};

} // namespace kommander::durable
