/// Pure core of a client's waiting reads, workflows and watches. It takes over after a request's first response, and repeats
/// the read whenever the host reports a change. docs/internals/durable-waits.md has the protocol.
#pragma once

#include "actors/durable/client/batcher_core.hpp"

namespace kommander::durable {

struct wait_request {
  durable_id actor;
  actor_request content;
  request_callback callback; ///< A watch calls it for each result, and then pauses until `resume`.
  detail::client_schema_ptr schema = {};
  std::optional<millis> limit = {}; ///< Unset for a watch.
  std::string caller = {};
  std::function<void()> on_waiting = {};
  std::function<bool()> is_abandoned = {}; ///< Lets a full client reclaim the waits of terminated actors.
};

struct poll_attempt {
  std::uint32_t key_hash = 0;
  change_poll content;
};

class wait_core {
public:
  /// Uses the id and the limits. The id must differ from that of the `batcher_core`.
  explicit wait_core(batcher_options options) : options_{options} {}

  /// Completes a request with its `first` response and returns 0, or returns the id of its wait.
  std::uint64_t add(wait_request request, failure_or<bytes> first, time_point started_at, time_point now);

  /// These two ignore a wait that has ended.
  void resume(std::uint64_t id);
  void cancel(std::uint64_t id);

  /// Ends expired waits and returns the reads that are due. Each attempt and each poll must get one response.
  std::vector<batch_attempt> take_attempts(time_point now);
  std::vector<poll_attempt> take_polls(time_point now);
  void on_response(const durable_id& actor, const failure_or<bytes>& reply, time_point now);
  void on_poll_response(const change_poll& sent, const failure_or<bytes>& reply, time_point now);

  [[nodiscard]] std::optional<time_point> next_due() const;

  /// Fails all waits.
  void stop();

private:
  struct waiter : wait_request {
    time_point deadline = time_point::max();
    std::uint64_t incarnation = 0; ///< From its `continuation`, like the next two.
    bool is_promise = false;
    std::string remark = {};
    std::optional<std::uint64_t> last_result = {}; ///< The hash of what a watch has last delivered.
    bool is_paused = false;
    bool is_behind = false; ///< True if it has missed a round while paused.

    [[nodiscard]] std::size_t size() const;
    /// Returns the error for a wait that has reached its limit.
    [[nodiscard]] failure timeout_error(const std::string& last_error = {}) const;
    void fail(failure cause) const;
    void emit(const bytes& result, std::uint64_t hash);
  };

  /// The reads of an actor run in *rounds*. A change only affects the next round, so frequent ones starve no read.
  struct watched_actor {
    std::size_t waiters = 0;
    std::set<std::uint64_t> due, fresh, parked; ///< To read in this round, in the next one, and after a change.
    bool is_changed = false;                    ///< Since this round has begun.
    std::optional<request_batch> batch;
    detail::client_schema_ptr schema;
    std::vector<std::vector<std::uint64_t>> readers; ///< For each read in `batch`.
    bool is_in_flight = false;
    std::uint64_t token = 0; ///< Of its subscriber, or 0.
    unsigned failures = 0;
    std::string last_error;
    time_point ready_at{}; ///< Key in `ready_`, if it is there.
  };

  struct subscriber {
    std::uint32_t key_hash = 0;
    std::set<durable_id> actors, cancelled;
    std::uint64_t received = 0;
    unsigned failures = 0;
    std::string last_error;
  };

  struct usage {
    std::size_t count = 0, size = 0;
  };

  using actor_map = std::map<durable_id, watched_actor>;

  std::optional<failure> check_capacity(const waiter& next, time_point now);
  void seal(const durable_id& actor, watched_actor& state);
  void on_handled(actor_map::iterator it, std::vector<actor_response> responses);
  void join_subscriber(actor_map::iterator it, std::uint64_t token);
  void on_change(const durable_id& actor);
  void finish(std::uint64_t id, failure_or<bytes> result);
  /// Must follow every change to an actor. Removes it if nothing waits for it.
  void schedule(actor_map::iterator it);

  batcher_options options_;
  std::map<std::uint64_t, waiter> waiters_;
  actor_map actors_;
  std::map<std::uint64_t, subscriber> subscribers_; ///< By token.
  std::set<std::pair<time_point, durable_id>> ready_;
  std::set<std::pair<time_point, std::uint64_t>> deadlines_, polls_;
  std::map<std::string, usage> usage_; ///< By caller.
  std::size_t size_ = 0, window_used_ = 0;
  std::uint64_t last_id_ = 0;
  time_point window_end_{}, sweep_at_{};
};

} // namespace kommander::durable
