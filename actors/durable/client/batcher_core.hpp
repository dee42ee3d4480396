/// Pure core of a `durable_client`: groups requests into batches, retries them, and decides what callers are told.
///
/// Each actor has one outstanding batch, which keeps its requests in order. A batch becomes *uncertain* once an attempt
/// has an unknown outcome. Only a batch that is neither uncertain nor in flight may be broken up, and only then can a
/// request fail as "not applied".
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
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
  bool is_retry = false; ///< True if an earlier attempt may have reached the actor.
};

class batcher_core {
public:
  explicit batcher_core(batcher_options options);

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
    std::size_t pending = 0; ///< Requests not yet completed. They are at the front of the queue.
    std::size_t expired = 0; ///< Abandoned requests, which precede them in the batch.
    retry_tracker tracker = {};
    bool has_schema = false;
  };

  /// Pending requests to one actor.
  struct actor_queue {
    std::deque<pending_request> requests;
    std::optional<sealed_batch> sealed;
    std::uint64_t attempt = 0; ///< Attempt in flight, or 0.
    unsigned failures = 0;     ///< Attempts since the last progress.
    unsigned timeouts = 0;     ///< How many of those timed out.
    std::size_t unbatched = 0; ///< This many leading requests must each be sent alone.
    std::optional<failure> cause;
    time_point retry_at{};
    time_point parked_as{}; ///< Key in `parked_`, if it is there.
    time_point due{};       ///< Key in `queues_by_due_time_`.
  };

  using queue_map = std::map<durable_id, actor_queue>;

  void seal(const durable_id& actor, actor_queue& queue, time_point now);
  batch_attempt begin_attempt(const durable_id& actor, actor_queue& queue, time_point now);
  void on_result(actor_queue& queue, request_batch_result& result, time_point now);
  void on_batch_handled(actor_queue& queue, std::vector<actor_response>& responses, time_point now);
  void on_failure(actor_queue& queue, failure error, bool is_final, time_point now);
  void expire(actor_queue& queue, time_point now);
  /// Fails the batch's first request with an unknown outcome.
  void abandon_first_request(actor_queue& queue, const failure& error);
  /// `served_at` is when the actor responded, if it did.
  void complete_first_request(actor_queue& queue, failure_or<bytes> outcome, std::optional<time_point> served_at = {});
  /// Must follow every change to a queue. Removes the queue if it is empty.
  void schedule(queue_map::iterator it);

  batcher_options options_;
  time_span response_grace_period_;
  queue_map queues_;
  std::set<std::pair<time_point, durable_id>> queues_by_due_time_;
  /// Actors whose last attempt met a full queue, by the expiry of their first request. Each response releases one.
  std::set<std::pair<time_point, durable_id>> parked_;
  std::size_t pending_request_count_ = 0, pending_request_bytes_ = 0;
  std::uint64_t last_batch_number_ = 0, last_attempt_ = 0;
  millis unknown_until_{0};
  std::set<std::uint64_t> sent_schemas_; ///< By digest.
  bool has_clock_sample_ = false;        ///< True once a host has reported its time.
  time_point clock_decayed_at_{};
  detail::overload_gate overload_gate_;
};

} // namespace kommander::durable
