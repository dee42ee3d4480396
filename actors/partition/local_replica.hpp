/// A partition's Raft core on this node, and its lifecycle: running, quiesced, stopping or failed.
///
/// Every core input goes through `step`, which schedules a flush, so handlers need not deal with the output.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "actors/common/times.hpp"
#include "actors/partition/active_partitions.hpp"
#include "actors/partition/stopwatch.hpp"
#include "actors/partition/write/append_batcher.hpp"

namespace kommander {

/// Completes a request. Call exactly once.
template <class Result>
using responder = std::function<void(Result)>;

/// Events in one component that affect the others. The actor dispatches them.
class replica_owner {
public:
  virtual void on_failure() = 0;
  virtual void on_halt() = 0;                        ///< The state machine has halted.
  virtual void on_applied(const applied& reply) = 0; ///< It has applied entries.
  virtual void after_delivery() = 0;                 ///< Delivery may continue for another reason.
  virtual void continue_stop() = 0;                  ///< Something that shutdown was waiting for has completed.

protected:
  ~replica_owner() = default;
};

class local_replica {
public:
  /// After this many inputs, the flush overtakes the requests in the mailbox.
  static constexpr std::size_t inputs_per_flush_max = 512;

  local_replica(caf::scheduled_actor& self, replica_owner& owner, const partition_parts& parts);

  [[nodiscard]] const raft_core& core() const noexcept {
    return core_;
  }

  [[nodiscard]] time_point now() const {
    return local_time(actor.clock().now());
  }

  /// Reads a clock that excludes the time during which a busy node starved this partition.
  [[nodiscard]] time_point running_time() const {
    return pacer_.running_time(now());
  }

  /// Reads the clock that drives the stopwatch.
  [[nodiscard]] time_point steady_now() const {
    return ticket_clock.steady_now(now());
  }

  /// The current value for `entry::steady_time`.
  [[nodiscard]] time_span steady_time() const {
    return steady.read(steady_now());
  }

  // -- inputs and output ------------------------------------------------------------------------------------------

  template <class Input>
  void step(Input&& input) {
    wake();
    core_.step(std::forward<Input>(input));
    count_inputs(1);
  }

  /// Returns false if the core has rejected all proposals.
  bool propose(propose_input input);

  /// Sends `flush_output` unless one is pending. It queues behind the waiting requests, so they share one flush.
  void schedule_flush();

  /// Runs `handle`, and returns true if it needs a flush that is not scheduled. The caller must flush or schedule one.
  [[nodiscard]] bool needs_flush_after(const auto& handle) {
    if (flushing_ || flush_pending_ || is_flush_deferred_)
      return handle(), false;
    is_flush_deferred_ = true;
    handle();
    is_flush_deferred_ = false;
    return std::exchange(flush_pending_, false);
  }

  /// Call when `flush_output` arrives.
  void clear_flush_pending() noexcept {
    flush_pending_ = false;
  }

  /// Calls `round` until it returns false without having fed an input. Only `round` may take the core's output.
  void flush(const std::function<bool(raft_core&)>& round);

  // -- time -------------------------------------------------------------------------------------------------------

  /// Starts ticking.
  void start(std::vector<raft_id> maintenance);

  /// Advances the core's time if the partition is running.
  void tick();

  /// Acquires or releases one of the node's election slots.
  void pace_election();

  /// Leaves quiescence and brings the core's time up to date before its next input.
  void wake();

  /// Stops ticking. Returns false if the replica is running and one of its watched peers is suspected.
  bool sleep();

  [[nodiscard]] bool is_sleeping() const noexcept {
    return sleeping_;
  }

  /// The nodes whose failure a quiesced replica would not notice by itself.
  [[nodiscard]] std::vector<raft_id> watched_peers() const;

  /// Call when a quiesced follower gets a request meant for the leader: the caller may know that the leader is down.
  void suspect_leader();

  void shrink() {
    core_.shrink();
  }

  // -- lifecycle --------------------------------------------------------------------------------------------------

  [[nodiscard]] bool is_running() const noexcept {
    return failure_.empty() && !stopping_;
  }

  [[nodiscard]] bool is_stopping() const noexcept {
    return stopping_;
  }

  /// Returns why this partition has failed. Empty: it has not.
  [[nodiscard]] const std::string& failure() const noexcept {
    return failure_;
  }

  void begin_stop() noexcept {
    stopping_ = true;
  }

  /// Stops this partition. The process and the other partitions continue (design rule 11).
  void fail(std::string reason);

  /// Fails the partition unless `condition` holds, and returns it. A failure responds to all callers, so do not call
  /// this while iterating over them.
  bool expect(bool condition, const char* invariant) {
    if (!condition)
      fail(name() + ": broken invariant: " + invariant);
    return condition;
  }

  template <class T>
  void notify_node(T event) const {
    if (auto node = caf::actor_cast<caf::strong_actor_ptr>(observer_))
      caf::anon_send<caf::message_priority::high>(caf::actor_cast<node_observer>(node), std::move(event));
  }

  // -- responses --------------------------------------------------------------------------------------------------

  /// Returns "partition 7".
  [[nodiscard]] std::string name() const {
    return "partition " + to_string(id);
  }

  /// The leader hint for internal replies. 0: unknown.
  [[nodiscard]] raft_id known_leader() const;

  /// The leader hint for applications.
  [[nodiscard]] node_info leader_info() const;

  /// Returns an error if the partition is stopping or has failed.
  [[nodiscard]] std::optional<operation_result> check_running() const;

  /// Returns an error unless `expected` is the current term, or 0 for any term.
  [[nodiscard]] std::optional<operation_result> check_term(raft_term expected) const;

  /// Responds with an error and a leader hint.
  template <class Result>
  void reject(const responder<Result>& reply_to, operation_result error) const {
    Result result;
    result.code = error.code;
    result.reason = std::move(error.reason);
    if constexpr (requires { result.leader.address; })
      result.leader = leader_info();
    else
      result.leader = known_leader();
    reply_to(std::move(result));
  }

  /// Returns the error message for a status; empty for success.
  [[nodiscard]] std::string explain(status code) const;

  /// Returns an error suffix that names the leader and, if they may be the cause, the unresponsive members.
  [[nodiscard]] std::string error_hint_for(status code) const;

  /// Adds the key's current owner to `reason`, if the local map knows it.
  [[nodiscard]] std::string explain_moved(const std::string& reason, std::uint32_t key_hash) const;

  caf::scheduled_actor& actor;
  const partition_id id;
  const node_directory& links;
  throttled_logger& log;
  curable_stops& stops;
  node_clock& ticket_clock;
  append_batcher batcher;
  stopwatch steady;

private:
  void count_inputs(std::size_t count);

  replica_owner& owner_;
  const caf::weak_actor_ptr& observer_;
  active_partitions& active_;
  election_pacer pacer_;
  raft_core core_;
  std::string failure_;
  bool stopping_ = false;
  bool sleeping_ = true; ///< True while this partition gets no ticks.
  tick_flag tick_pending_ = std::make_shared<std::atomic<bool>>(false);
  std::size_t inputs_since_flush_ = 0; ///< Inputs since the last output.
  bool flush_pending_ = false;
  bool flushing_ = false;
  bool is_flush_deferred_ = false; ///< True within `needs_flush_after`.
};

/// Returns an error suffix such as ": kommanderctl partition reseed n1 7".
inline std::string reseed_advice(const local_replica& replica) {
  auto self = replica.core().options().self;
  auto name = replica.links.known_name(self);
  return ": kommanderctl partition reseed " + (name.empty() ? "NODE" : name) + " " + to_string(replica.id);
}

/// The state machine holds everything up to this index, and delivery starts after it.
inline log_index state_record_index(const recovered_partition& recovered) noexcept {
  return recovered.kept ? recovered.kept->index : log_index{};
}

} // namespace kommander
