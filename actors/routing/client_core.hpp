/// The client core: decides when and where each request is sent, and how it completes. Pure.
///
/// A request goes to the partition that owns its key in the client's cached map. If the partition rejects the key, the
/// client refreshes the map. A presumed leader gets one request at a time until it has responded as leader. Each write
/// carries a session sequence number (client_sessions.hpp), so it can be retried until its outcome is known. Reads are
/// always safe to retry.
///
/// A per-partition *window* limits requests in flight. It grows while responses are fast, so that latency does not cap
/// throughput, and shrinks when they are slow, because a request still queued here has a known outcome. Under sustained
/// overload, `overload_gate` sheds new requests. An input visits only the partitions it affects.
///
/// retry.cpp decides whether a request is retried; this core picks the node and the time. It follows leader hints, and
/// asks another node to forward if the hinted leader is unreachable. A worker may be slow or missing, so a worker
/// request does not count against the partition's window and has its own backoff.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actors/routing/client_sessions.hpp"
#include "actors/routing/node_liveness.hpp"
#include "actors/routing/routing_table.hpp"
#include "kommander/detail/overload_gate.hpp"
#include "kommander/partition_map.hpp"
#include "kommander/retry.hpp"
#include "kommander/status.hpp"

namespace kommander {

struct client_core_options {
  client_sessions_options sessions = {};
  std::size_t in_flight_max = 1024;                           ///< Maximum window of a partition.
  std::size_t open_requests_max = 4096;                       ///< Limit on pending requests. Excess is rejected.
  std::size_t open_bytes_max = std::size_t{64} << 20;         ///< Limit on their total size.
  time_span backoff_min = std::chrono::milliseconds{20};      ///< Initial partition backoff. Doubles per failure.
  time_span backoff_max = std::chrono::milliseconds{500};     ///< Maximum partition backoff.
  time_span map_backoff_max = std::chrono::milliseconds{100}; ///< Maximum backoff between map requests.
  time_span attempt_timeout = std::chrono::seconds{5};        ///< After this, a node counts as unresponsive.
  time_span node_avoid_duration = std::chrono::minutes{1};    ///< How long an unresponsive node is avoided.
  std::uint64_t clock_offset = 0; ///< Unix time of `tick`'s epoch in microseconds, modulo 2^64.
  /// Returns a node's name for error messages.
  std::function<std::string(raft_id)> name_of = [](raft_id id) { return "node " + to_string(id); };
  std::size_t initial_window = 64;                           ///< Initial window, and that of a slow partition.
  std::size_t in_flight_bytes_max = std::size_t{8} << 20;    ///< Bytes in flight at which requests queue up.
  time_span latency_target = std::chrono::milliseconds{250}; ///< Latency at which the window shrinks.
};

using request_number = tagged_number<struct request_number_tag>;

/// The parts of a caller's request that affect routing.
struct client_request {
  std::uint32_t key_hash = 0;
  std::size_t bytes = 0;
  bool is_write = true;
  read_policy policy = read_policy::leader;   ///< For reads.
  bool is_for_worker = false;                 ///< True for a `worker_request`, which is not a write.
  std::optional<partition_id> partition = {}; ///< Explicit target. Unset: the key's owner.
  bool fail_fast = false;                     ///< See `worker_request::fail_fast`.
};

struct client_send {
  request_number request;
  std::uint64_t attempt = 0; ///< Returned with the response.
  raft_id node;
  partition_id partition;
  session_number session; ///< For writes.
  bool forwards = false;  ///< True if the node should forward the request to the leader.

  friend bool operator==(const client_send&, const client_send&) = default;
};

/// True if the request has reached the state machine, whatever its result.
inline bool is_machine_result(status code) noexcept {
  return code == status::success || code == status::rejected || code == status::result_lost;
}

/// A node's response to one attempt.
struct attempt_result {
  status code = status::errored;
  raft_id leader;                           ///< Leader hint. 0: unknown.
  std::string reason;                       ///< Explanation for the user.
  std::uint64_t first_sequence = 0;         ///< See `propose_result::first_sequence`.
  std::chrono::milliseconds retry_after{0}; ///< Backoff requested by the node.
  std::size_t response_bytes = 0;           ///< Size of the state machine's response.
};

/// Final result of a request.
struct client_completion {
  request_number request;
  partition_id partition; ///< 0: no partition was found.
  raft_id node;           ///< On success: the responding node.
  status code = status::errored;
  std::string reason;                       ///< Empty on success.
  std::uint64_t attempts = 0;               ///< How often the request was sent.
  std::chrono::milliseconds retry_after{0}; ///< Suggested backoff for the caller.
};

class client_core {
public:
  explicit client_core(client_core_options options);

  // -- inputs -------------------------------------------------------------------------------------------------------

  /// A node is reachable. `local` is true if it runs in this process, so that its state machine can be read.
  void on_connected(raft_id node, bool local);

  /// The connection to a node was lost, along with all in-flight responses.
  void on_disconnected(raft_id node);

  /// Adds a request, which completes by `deadline`. Returns 0 if the client rejects it.
  request_number add(const client_request& request, time_point deadline);

  /// Explains why `add` just rejected this request.
  [[nodiscard]] failure rejection(const client_request& request) const;

  void on_response(request_number number, std::uint64_t attempt, const attempt_result& result);

  /// Handles the response to a check from `take_checks`. `leader` is 0 if the node knows none.
  void on_checked(const liveness_check& check, raft_id leader);

  /// Call `on_feed_attempt_ended` once for each attempt, after its response or its timeout.
  feed_attempt begin_feed_attempt(raft_id node);

  void on_feed_attempt_ended(const feed_attempt& attempt, bool has_response);

  /// Handles the response to the map request from `take_map_refresh_target`. `map` is null if the request failed.
  void on_map_response(raft_id node, const std::shared_ptr<const partition_map>& map);

  /// A node rejected the client's credential, on connect or in response to a map request. Fails the requests waiting
  /// for the map, or all requests if no node is reachable. The map is not refreshed until the next request.
  void on_unauthorized(const std::string& reason);

  /// Advances the monotonic time. Call it before every other input, and every 20 ms unless the core is idle.
  void tick(time_point now);

  // -- outputs ------------------------------------------------------------------------------------------------------

  std::vector<client_send> take_sends() {
    return std::exchange(sends_, {});
  }

  /// Returns the `get_leader` requests to send.
  std::vector<liveness_check> take_checks() {
    return liveness_.take_checks();
  }

  /// Returns the node to fetch the map from, if a refresh is due. At most one refresh is in flight.
  std::optional<raft_id> take_map_refresh_target();

  std::vector<client_completion> take_completions() {
    return std::exchange(completions_, {});
  }

  /// Returns the requests that close the sessions on shutdown.
  std::vector<client_send> session_close_requests();

  /// True if all requests have been at their workers for `margin`, and have that much time left, as long polls do.
  [[nodiscard]] bool only_awaits_workers(time_span margin) const;

  /// True if no request is pending.
  [[nodiscard]] bool is_idle() const noexcept {
    return requests_.empty() && liveness_.feed_attempts().empty();
  }

  /// See node_liveness.hpp.
  [[nodiscard]] bool is_silent(raft_id node) const {
    return liveness_.is_silent(node);
  }

  /// Returns the newest known map; null if there is none yet.
  [[nodiscard]] const std::shared_ptr<const partition_map>& map() const noexcept {
    return map_;
  }

  /// Work counter: visits to partition queues, and to pending requests that had no input.
  [[nodiscard]] std::uint64_t visits() const noexcept {
    return queue_visit_count_;
  }

private:
  struct timed_out_attempt {
    std::uint64_t number = 0; ///< 0: none.
    raft_id node;
    partition_id partition;
    time_point sent_at{};
  };

  struct pending_request {
    client_request spec;
    time_point deadline{};
    std::optional<partition_id> partition; ///< Unset: the request waits for the map.
    session_number session;                ///< Session of a write that was sent.
    retry_tracker tracker;
    raft_id node; ///< Target of the current attempt. 0: none.
    time_point sent_at{};
    timed_out_attempt timed_out; ///< Last attempt that timed out.
    unsigned timeouts = 0;       ///< Number of attempts that timed out.
    /// Partition of the last attempt with an unknown outcome before format 3, when keys could move without sessions.
    std::optional<partition_id> maybe_applied_partition = {};
    attempt_result last_error; ///< Code `success`: none yet.
    time_point added_at{};
    std::uint64_t flow = 0; ///< Key in the overload gate: the request's first partition.
  };

  struct partition_queue {
    raft_id leader;            ///< 0: unknown.
    bool is_confirmed = false; ///< True once the leader has served a request.
    bool forwards = false;     ///< True if the last leader hint named a node that the client cannot use.
    request_number probe;      ///< The single request in flight to an unconfirmed leader. 0: none.
    std::size_t in_flight = 0;
    std::deque<request_number> retries;    ///< Reads, and writes that have a sequence number.
    std::deque<request_number> new_writes; ///< Writes that were never sent.
    unsigned failures = 0;                 ///< Number of consecutive failures.
    time_point not_before{};               ///< End of the backoff.
    time_point throttled_until{};          ///< End of a node's `retry_after`. A success does not clear it.
    std::size_t window = 0;                ///< 0: `initial_window`.
    std::size_t in_flight_bytes = 0;
  };

  /// State of the map refresh.
  struct map_refresh {
    bool is_needed = true;
    raft_id last;         ///< Node queried last.
    raft_id pending_node; ///< Node with an outstanding map request. 0: none.
    time_point requested_at{};
    time_point not_before{};
    time_span backoff{0};
  };

  using request_map = std::map<request_number, pending_request>;

  void route(request_number number, pending_request& request);
  void reroute_all();
  void enqueue(request_number number, const pending_request& request, bool at_front);
  std::optional<raft_id> target(partition_queue& queue, request_number number, const pending_request& request);
  [[nodiscard]] bool is_usable(raft_id node) const;
  [[nodiscard]] bool needs_forwarding(const partition_queue& queue, raft_id node, const attempt_result& result) const;
  [[nodiscard]] time_span timeout_for(const pending_request& request) const;
  [[nodiscard]] std::uint64_t clock() const noexcept;
  raft_id next_node();
  raft_id next_host(partition_id partition, bool may_lead = true);
  raft_id next_local_host(partition_id partition);

  [[nodiscard]] bool is_full_for(const client_request& request) const noexcept;
  [[nodiscard]] std::size_t window_of(const partition_queue& queue) const noexcept;
  void adjust_window(partition_queue& queue, time_span latency, std::size_t response_bytes) const;
  void probe_with_latest_deadline(partition_id id, partition_queue& queue);
  void release_sequence(pending_request& request);

  void dispatch_all_queues();
  void pump();
  void pump(partition_id id, partition_queue& queue);
  bool send(partition_id id, partition_queue& queue, request_number number);
  void drop_completed(std::deque<request_number>& numbers) const;

  void check_awaited_nodes();
  void leave_silent_node(raft_id node);
  void time_out(request_map::iterator at);

  void abandon_attempt(request_map::iterator at, const attempt_result& result);
  void on_attempt_failed(request_map::iterator at, raft_id node, const attempt_result& result);
  void on_not_leader(partition_queue& queue, raft_id node, raft_id hint);
  void forget_leader(partition_queue& queue, raft_id next = {});
  static void confirm_slow_leader(partition_queue& queue, raft_id node);
  void try_next_node(partition_queue& queue, raft_id node);
  void back_off(partition_queue& queue);
  void complete(request_map::iterator at, status code, std::string reason, raft_id node = {});
  void on_deadline(request_map::iterator at);
  void finish_attempt(request_number number, pending_request& request);

  client_core_options options_;
  client_sessions sessions_;
  time_point now_{};
  std::map<raft_id, bool> nodes_;               ///< Reachable nodes. True: runs in this process.
  std::map<raft_id, time_point> avoided_nodes_; ///< Nodes that timed out, and when their `node_avoid_duration` ends.
  raft_id last_node_;                           ///< Last node in the rotation.
  node_liveness liveness_;
  std::shared_ptr<const partition_map> map_;
  routing_table routes_;
  map_refresh refresh_;
  time_point next_timeout_scan_{}; ///< Next scan for timed-out attempts.
  request_map requests_;
  request_number last_request_;
  std::size_t pending_bytes_ = 0;
  std::set<std::pair<time_point, request_number>> deadlines_;
  std::set<request_number> unrouted_requests_;
  std::set<std::pair<time_point, request_number>> worker_backoffs_; ///< Worker requests, by end of backoff.
  std::map<partition_id, partition_queue> queues_;
  std::vector<partition_id> dirty_partitions_; ///< Partitions that may be able to send after this input.
  std::set<std::pair<time_point, partition_id>>
    partition_backoffs_;                ///< Partitions with queued requests, by end of backoff.
  detail::overload_gate overload_gate_; ///< Tracks all but worker requests, which may be slow by design.
  seeded_random jitter_;
  std::uint64_t queue_visit_count_ = 0;
  std::vector<client_send> sends_;
  std::vector<client_completion> completions_;
};

} // namespace kommander
