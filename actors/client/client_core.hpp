/// Core of the client: decides when each request goes to which node, and how it ends. Pure.
///
/// A request belongs to the partition that owns its key in the client's copy of the map. If a partition refuses the
/// key, the client asks for the map again. Until a node has answered as the leader of a partition, it gets one request
/// at a time. A write has a number in a session (client_sessions.hpp), so it can be repeated until its outcome is
/// known. Reads can always be repeated.
///
/// Reactions to the answers of a node:
///  - The node does not lead or host the partition (`node_is_not_leader`, `leader_in_old_term`, `not_hosted`,
///    `restore_in_progress`): try the node in the answer, or the next one.
///  - The partition does not own the key (`partition_moved`, `unknown_partition`): wait for the next map.
///  - `transfer_in_progress`: ask the same node again soon. It then leads again or names the new leader.
///  - The node is busy (`proposal_queue_full`, `follower_wal_saturated`, …): repeat after a pause.
///  - The outcome is unknown (`proposal_timeout`, `replication_failed`, `storage_failed`, a lost node): repeat at the
///    next node.
///  - The node names a leader without a connection, or one that was silent: ask another node to forward the requests.
///  - The node has no working replica, and the client has only nodes of its process: the same.
///  - `session_expired`: use a new session if no earlier attempt may have been applied. Otherwise the request fails.
///  - The request is invalid (`invalid_argument`, `payload_too_large`, `unauthorized`): it fails.
///
/// A request to a worker is never repeated after an unknown outcome. The worker may be slow or missing, so the request
/// takes no place of the partition's other requests, and pauses by itself.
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

#include "actors/client/client_sessions.hpp"
#include "actors/client/routing_table.hpp"
#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"

namespace kommander {

struct client_core_options {
  client_sessions_options sessions = {};
  std::size_t in_flight_max = 64;                        ///< Maximum number of sent requests per partition.
  std::size_t open_requests_max = 4096;                  ///< Maximum number of unanswered requests. Others are refused.
  std::size_t open_bytes_max = std::size_t{64} << 20;    ///< The same in bytes.
  duration backoff_min = std::chrono::milliseconds{20};  ///< First pause of a partition. It doubles with each failure.
  duration backoff_max = std::chrono::milliseconds{500}; ///< Maximum pause of a partition.
  duration map_backoff_max = std::chrono::milliseconds{100}; ///< Maximum pause between two requests for the map.
  duration attempt_timeout = std::chrono::seconds{5};        ///< Time after which a node counts as silent.
  std::size_t bytes_per_second_min = std::size_t{128} << 10; ///< Rate at which a request's size adds to that time.
  duration avoid_time = std::chrono::minutes{1};             ///< Time in which requests go around a silent node.
  std::uint64_t clock_offset = 0; ///< Microseconds from 1970 to the time 0 of `tick`, modulo 2^64.
  /// Returns the name of a node for errors.
  std::function<std::string(node_id)> name_of = [](node_id id) { return "node " + to_string(id); };
};

using request_number = tagged_number<struct request_number_tag>;

/// Request of a caller.
struct client_request {
  std::uint32_t key_hash = 0;
  std::size_t bytes = 0;
  bool is_write = true;
  read_policy policy = read_policy::leader;   ///< For reads.
  bool is_for_worker = false;                 ///< True for a `worker_request`, which is no write.
  std::optional<partition_id> partition = {}; ///< Partition that it names. Unset: the owner of the key.
};

struct client_send {
  request_number request;
  std::uint64_t attempt = 0; ///< Returned with the answer.
  node_id node;
  partition_id partition;
  session_number session; ///< For writes.
  bool forwards = false;  ///< True if the node should pass the request on to the leader.

  friend bool operator==(const client_send&, const client_send&) = default;
};

/// True if the request has reached the state machine, whatever its result.
inline bool is_machine_result(status code) noexcept {
  return code == status::success || code == status::refused || code == status::result_lost;
}

/// Answer of a node.
struct node_verdict {
  status code = status::errored;
  node_id leader;                   ///< Leader that the node knows. 0: unknown.
  std::string reason;               ///< Explanation for the user.
  std::uint64_t first_sequence = 0; ///< As in `propose_result`.
};

/// Result of a request.
struct client_end {
  request_number request;
  partition_id partition; ///< 0: no partition was found.
  node_id node;           ///< On success: node that has answered.
  status code = status::errored;
  std::string reason;         ///< Empty on success.
  std::uint64_t attempts = 0; ///< Number of times that the request was sent.
};

class client_core {
public:
  explicit client_core(client_core_options options);

  // -- inputs -------------------------------------------------------------------------------------------------------

  /// A node is reachable. `local` is true if it runs in this process, so that its state machine can be read.
  void connected(node_id node, bool local);

  /// The connection to a node is lost, with all answers on their way.
  void disconnected(node_id node);

  /// Adds a request, which ends at `deadline` at the latest. Returns 0 if too many requests are open.
  request_number add(const client_request& request, time_point deadline);

  void answered(request_number number, std::uint64_t attempt, const node_verdict& verdict);

  /// `node` has answered the request from `take_refresh`. `map` is null if the node has failed.
  void map_answered(node_id node, const std::shared_ptr<const partition_map>& map);

  /// Sets the time, which never decreases. Must be called before each other input, and every 20 ms unless the core is
  /// idle.
  void tick(time_point now);

  // -- outputs ------------------------------------------------------------------------------------------------------

  std::vector<client_send> take_sends() {
    return std::exchange(sends_, {});
  }

  /// Returns the node to ask for the map, if the client needs it. There is one such request at a time.
  std::optional<node_id> take_refresh();

  std::vector<client_end> take_ends() {
    return std::exchange(ends_, {});
  }

  /// Returns the requests that close the sessions, for the end of the client.
  std::vector<client_send> closings();

  /// True if no request is open.
  [[nodiscard]] bool is_idle() const noexcept {
    return requests_.empty();
  }

  /// Returns the newest known map; null if there is none yet.
  [[nodiscard]] const std::shared_ptr<const partition_map>& map() const noexcept {
    return map_;
  }

private:
  struct open_request {
    client_request what;
    time_point deadline{};
    std::optional<partition_id> partition; ///< Unset: the request waits for the map.
    session_number session;                ///< Session of a write that was sent.
    std::uint64_t attempt = 0;
    node_id node; ///< Node of the running attempt. 0: none.
    time_point sent{};
    node_id silent;                              ///< Last node that has not answered in time. 0: none.
    unsigned silences = 0;                       ///< Number of attempts without an answer in time.
    bool is_unknown = false;                     ///< True if an earlier attempt may have been applied.
    std::optional<partition_id> unknown_at = {}; ///< Partition of the last such attempt.
    node_verdict trouble;                        ///< Last failure. `success`: none.
  };

  struct partition_queue {
    node_id leader;            ///< 0: unknown.
    bool is_confirmed = false; ///< True if the leader has carried out a request.
    bool forwards = false;     ///< True if the last answer has named a leader that the client cannot use.
    request_number probe;      ///< The only request at an unconfirmed leader. 0: none.
    std::size_t in_flight = 0;
    std::deque<request_number> again; ///< Reads, and writes with a number.
    std::deque<request_number> fresh; ///< Writes that were never sent.
    unsigned failures = 0;            ///< Number of consecutive failures.
    time_point not_before{};          ///< End of the pause.
  };

  using request_map = std::map<request_number, open_request>;

  void route(request_number number, open_request& request);
  void route_again();
  void enqueue(request_number number, const open_request& request, bool in_front);
  std::optional<node_id> target(partition_queue& queue, request_number number, const open_request& request);
  [[nodiscard]] bool is_usable(node_id node) const;
  [[nodiscard]] bool needs_forwarding(const partition_queue& queue, node_id node, const node_verdict& verdict) const;
  [[nodiscard]] duration patience_for(const open_request& request) const;
  [[nodiscard]] std::uint64_t clock() const noexcept;
  node_id next_node();
  node_id next_host(partition_id partition, bool may_lead = true);
  node_id next_local_host(partition_id partition);

  void pump();
  void pump(partition_id id, partition_queue& queue);
  bool send(partition_id id, partition_queue& queue, request_number number);
  void drop_ended(std::deque<request_number>& numbers) const;

  void abandon(request_number number, open_request& request, const node_verdict& verdict);
  void failed(request_number number, open_request& request, node_id node, const node_verdict& verdict);
  void not_leading(partition_queue& queue, node_id node, node_id hint);
  void forget_leader(partition_queue& queue, node_id next = {});
  void leave(partition_queue& queue, node_id node);
  void back_off(partition_queue& queue);
  bool holds_back(request_number number, open_request& request);
  void expired(request_map::iterator at);
  void end(request_map::iterator at, status code, std::string reason, node_id node = {});
  void end_late(request_map::iterator at);
  void end_attempt(request_number number, open_request& request);

  client_core_options options_;
  client_sessions sessions_;
  time_point now_{};
  std::map<node_id, bool> nodes_;         ///< Reachable nodes. True: runs in this process.
  std::map<node_id, time_point> avoided_; ///< Nodes that were silent, with the end of their `avoid_time`.
  node_id last_node_;                     ///< Last node in the rotation.
  node_id map_node_;                      ///< Node that was last asked for the map.
  std::shared_ptr<const partition_map> map_;
  routing_table routes_;
  bool wants_map_ = true;
  node_id map_asked_; ///< Node that was asked for the map. 0: none.
  time_point map_asked_at_{};
  time_point map_not_before_{};
  duration map_backoff_{0};
  time_point next_look_{}; ///< Next search for silent nodes.
  request_map requests_;
  request_number last_request_;
  std::size_t open_bytes_ = 0;
  std::set<std::pair<time_point, request_number>> deadlines_;
  std::set<request_number> unrouted_;
  std::set<std::pair<time_point, request_number>> paused_; ///< Requests to workers, with the ends of their pauses.
  std::map<partition_id, partition_queue> queues_;
  std::vector<client_send> sends_;
  std::vector<client_end> ends_;
};

} // namespace kommander
