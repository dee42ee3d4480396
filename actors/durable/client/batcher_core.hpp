/// Pure core of a `durable_client`: groups requests into batches, retries them, and decides what callers are told.
///
/// Each actor has one outstanding batch, which keeps its requests in order. A batch becomes *uncertain* once an attempt
/// has an unknown outcome. Only a batch that is neither uncertain nor in flight may be broken up, and only then can a
/// request fail as "not applied".
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "actors/durable/request_batch.hpp"
#include "kommander/detail/overload_gate.hpp"
#include "kommander/retry.hpp"

namespace kommander::durable {

struct batcher_options {
  std::uint64_t id = 1;
  millis timeout{30'000};
  std::size_t requests_max = 65'536;
  std::size_t bytes_max = std::size_t{64} << 20;
  time_span clock_offset = {}; ///< Initial estimate of log time minus local time.
};

/// Called once with the encoded response or the error. Must not call back into the core.
using request_callback = std::function<void(failure_or<bytes>)>;

/// One item to send in a `bundle`.
struct batch_attempt {
  durable_id actor;
  std::uint64_t id = 0; ///< 0 for an attempt of the `wait_core`.
  bytes payload = {};   ///< A `host_task` with the batch.
  millis timeout = {};
  bool is_retry = false;      ///< True if an earlier attempt may have reached the actor.
  std::uint32_t key_hash = 0; ///< `hash_of(actor)`.
};

class batcher_core {
public:
  explicit batcher_core(batcher_options options);
  batcher_core(const batcher_core&) = delete;
  batcher_core& operator=(const batcher_core&) = delete;

  /// Queues a request. Above a limit or under sustained overload, fails it at once and returns false.
  bool add(const durable_id& actor, actor_request request, request_callback callback, time_point now,
           detail::client_schema_ptr schema = {});

  /// Handles the result of an attempt: the `worker_result` payload or an error.
  void on_response(const durable_id& actor, std::uint64_t attempt, const failure_or<bytes>& reply, time_point now);

  /// Fails expired requests and returns the attempts that are due.
  std::vector<batch_attempt> take_attempts(time_point now);

  /// When to call `take_attempts` next. Unset if no request is pending; the core then holds no per-actor state.
  [[nodiscard]] std::optional<time_point> next_due() const;

  /// Fails all pending requests.
  void stop();

private:
  struct pending_request {
    actor_request request;
    request_callback callback;
    time_point expires; ///< No attempt starts later. One in flight gets `response_grace_period_` more to respond.
    std::size_t size = 0;
    std::uint64_t gate_key = 0;            ///< Identifies its flow in the overload gate.
    detail::client_schema_ptr schema = {}; ///< The same for all requests of a batch.
  };

  struct sealed_batch {
    bytes payload;
    millis deadline;
    std::uint32_t slot = 0;
    std::size_t pending = 0; ///< Requests not yet completed. They are at the front of the queue.
    std::size_t expired = 0; ///< Abandoned requests, which precede them in the batch.
    retry_tracker tracker = {};
    bool has_schema = false;
  };

  struct actor_queue;

  /// Queues with equal times stay in insertion order, so nothing depends on addresses.
  using queues_by_time = std::multimap<time_point, actor_queue*>;

  /// Pending requests to one actor.
  struct actor_queue {
    const durable_id* actor = nullptr; ///< Its key in `queues_`.
    std::uint32_t key_hash = 0;
    std::list<pending_request> requests; ///< Usually one, for which a deque would allocate a whole block.
    std::optional<sealed_batch> sealed;
    std::uint64_t attempt = 0; ///< Attempt in flight, or 0.
    unsigned failures = 0;     ///< Attempts since the last progress.
    unsigned timeouts = 0;     ///< How many of those timed out.
    std::size_t unbatched = 0; ///< This many leading requests must each be sent alone.
    std::optional<failure> cause;
    time_point retry_at{};
    time_point attempt_deadline{};
    std::optional<queues_by_time::iterator> parked; ///< In `parked_`.
    queues_by_time::iterator due;                   ///< In `queues_by_due_time_`.
  };

  struct seeded_hash {
    std::uint64_t seed = 0; ///< Keeps callers from choosing names that share a bucket.

    std::size_t operator()(const durable_id& actor) const {
      return (hash64(actor.name) + 31 * hash64(actor.type)) ^ seed;
    }
  };

  std::uint32_t acquire_slot();
  void seal(actor_queue& queue, time_point now);
  /// Removes the queue's batch, which is never retried afterwards, and frees its slot.
  sealed_batch unseal(actor_queue& queue);
  void unpark(actor_queue& queue);
  batch_attempt begin_attempt(actor_queue& queue, time_point now);
  void on_result(actor_queue& queue, request_batch_result& result, time_point now);
  void on_batch_handled(actor_queue& queue, std::vector<actor_response>& responses, time_point now);
  void on_failure(actor_queue& queue, failure error, bool is_final, time_point now);
  void expire(actor_queue& queue, time_point now);
  /// Fails the batch's first request with an unknown outcome.
  void abandon_first_request(actor_queue& queue, const failure& error);
  /// `served_at` is when the actor responded, if it did.
  void complete_first_request(actor_queue& queue, failure_or<bytes> outcome, std::optional<time_point> served_at = {});
  /// Must follow every change to a queue. Removes the queue if it is empty.
  void schedule(actor_queue& queue);

  batcher_options options_;
  time_span response_grace_period_;
  std::unordered_map<durable_id, actor_queue, seeded_hash> queues_;
  queues_by_time queues_by_due_time_;
  /// Actors whose last attempt met a full queue, by the expiry of their first request. Each response releases one.
  queues_by_time parked_;
  std::size_t pending_request_count_ = 0, pending_request_bytes_ = 0;
  std::uint64_t last_batch_number_ = 0, last_attempt_ = 0;
  std::uint32_t last_slot_ = 0;
  std::vector<std::uint32_t> free_slots_; ///< A stack, so that few slots stay in use after a burst.
  millis unknown_until_{0};
  std::set<std::uint64_t> sent_schemas_; ///< By digest.
  bool has_clock_sample_ = false;        ///< True once a host has reported its time.
  time_point clock_decayed_at_{};
  detail::overload_gate overload_gate_;
};

} // namespace kommander::durable
