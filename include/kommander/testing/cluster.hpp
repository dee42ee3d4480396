/// An in-process cluster for application tests: real nodes with your state machine, a fault-injecting network and
/// virtual time. The seed determines the whole run, so it is reproducible. Works with any test framework: a failed
/// check throws `cluster_failure`.
///
///   kommander::testing::cluster cluster{[](caf::actor_system& system, std::size_t) { return spawn_bank(system); }};
///   cluster.start_all();
///   auto sent = cluster.call(1, kommander::propose{.type = "deposit", .payloads = "ann 5", .key = "ann"});
///   cluster.crash(cluster.leader_of(kommander::partition_id{1}));
///   cluster.check_replicas();
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "kommander/call.hpp"
#include "kommander/class_machine.hpp"
#include "kommander/raft.hpp"
#include "kommander/testing/in_process_network.hpp"
#include "kommander/testing/virtual_scheduler.hpp"
#include "kommander/wal.hpp"

namespace kommander::testing {

/// Thrown when a check fails.
struct cluster_failure : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Size, seed and settings of a `cluster`.
struct cluster_options {
  std::size_t nodes = 3;        ///< Number of initial members.
  std::uint32_t partitions = 1; ///< Number of initial partitions besides partition 0.
  std::uint64_t seed = 1;       ///< Determines the order of events, election timeouts and network faults.
  /// Optionally adjusts the node settings. The test defaults are 100 ms heartbeats, election timeouts of 400 to 800 ms,
  /// and no leader balancer.
  std::function<void(raft_config&)> adjust = {};
  /// Adds the application's message types and modules. Optional.
  std::function<void(caf::actor_system_config&)> setup = {};
  /// Returns the log that node `number` keeps across restarts. Defaults to an in-memory log.
  std::function<wal_factory(std::size_t number)> log = {};
  /// Called after each start of node `number`, for example to call `spawn_on_leader`. Optional.
  std::function<void(const raft_actor& node, std::size_t number)> started = {};
  /// Optionally adjusts a node's parts on each start, after its state machine is spawned, for example to add listeners.
  std::function<void(raft_parts& parts, std::size_t number)> complete = {};
};

/// Spawns the state machine of node `number`. Called on every start, because a crash destroys the state machine. The
/// actor must not be detached.
using machine_factory = std::function<machine_handle(caf::actor_system& system, std::size_t number)>;

/// A response that may not have arrived yet.
template <class T>
struct pending {
  std::optional<T> value;          ///< The response, once it has arrived.
  std::optional<caf::error> error; ///< The CAF error, if the node is not running.

  /// True if the response or an error has arrived.
  [[nodiscard]] bool done() const noexcept {
    return value || error;
  }
};

/// The result of an asynchronous request; pass it to `cluster::await`.
template <class T>
using pending_ptr = std::shared_ptr<pending<T>>;

/// Identifies a test node by its number, or by an id from a response or event.
class node_number {
public:
  /// Converts from a node number, starting at 1.
  node_number(std::size_t number) noexcept : number_{number} {} // NOLINT: implicit on purpose

  /// Converts from a node id.
  node_number(raft_id id) noexcept : number_{without_disk(id).value()} {} // NOLINT: implicit on purpose

  /// Returns the number.
  operator std::size_t() const noexcept { // NOLINT: implicit on purpose
    return number_;
  }

private:
  std::size_t number_;
};

/// A cluster that runs in one process, in virtual time.
///
/// Nodes are numbered from 1, and node `n` has the id `raft_id{n}`. Unknown numbers throw `cluster_failure`.
///
/// Virtual time advances while a function waits. Before destroying the cluster, stop your own actors in `system` and
/// drop all node handles, because the actor system waits for them.
class cluster {
public:
  /// Prepares the nodes without starting them; see `start` and `start_all`.
  explicit cluster(machine_factory machines, cluster_options options = {});

  /// Prepares nodes with a plain class: `cluster nodes{machine_of<stock>()}`. Their snapshots are temporary files.
  explicit cluster(const class_machine& machine, cluster_options options = {});

  virtual ~cluster();

  cluster(const cluster&) = delete;
  cluster& operator=(const cluster&) = delete;

  // -- nodes --------------------------------------------------------------------------------------------------------

  /// Starts all stopped nodes that have not left the cluster. Returns when they know the partition map and the leaders
  /// of their partitions, or after 30 s if the cluster has no majority. Throws if a node cannot start.
  void start_all();

  /// Starts a stopped node with its previous log.
  failure_or<raft_actor> start(node_number number);

  /// Adds a stopped node with an empty log and returns its number. Once started, it joins through the running nodes.
  std::size_t add_node();

  /// Adds a read-only member and starts it. Returns its number when it has caught up, and throws if it cannot join.
  std::size_t join_read_only_node();

  /// Stops a running node gracefully.
  operation_result stop(node_number number);

  /// Kills a node as if its process had crashed. Synced data survives.
  void crash(node_number number);

  /// True if the node is running.
  [[nodiscard]] bool is_up(node_number number) const;

  /// Returns the numbers of the running nodes, ascending.
  [[nodiscard]] std::vector<std::size_t> up() const;

  /// Returns a node's handle, or a null handle if it is not running.
  [[nodiscard]] raft_actor node(node_number number) const;

  /// Replaces the log for the next start of a node. It must have the same content.
  void set_log(node_number number, wal_factory log);

  /// Gives a stopped node an empty disk. The node then rejoins, and replaces the member with its name once that member
  /// is considered dead.
  void replace_disk(node_number number, wal_factory log = memory_wal());

  /// Returns the settings of a node, for tests that start nodes themselves.
  [[nodiscard]] raft_config config_of(node_number number) const;

  /// Returns the parts of a node, for tests that start nodes themselves.
  [[nodiscard]] raft_parts parts_of(node_number number) const;

  // -- the network --------------------------------------------------------------------------------------------------
  // `network` offers more faults, and identifies node `n` as `raft_id{n}`.

  /// Blocks traffic from one node to another, in that direction only.
  void cut(node_number from, node_number to) {
    network->cut(id_of(from), id_of(to));
  }

  /// Blocks all traffic to and from a node.
  void isolate(node_number number) {
    network->isolate(id_of(number));
  }

  /// Blocks a node's outgoing traffic.
  void silence(node_number number) {
    network->silence(id_of(number));
  }

  /// Drops all messages of these kinds until the next call: `lose<vote_request, heartbeat>()`. `lose<>()` drops none.
  /// Elections: `vote_request`, `vote_reply`, `timeout_now`. Entries: `append_request`, `append_reply`, `heartbeat`,
  /// `heartbeat_reply`. Reads: `read_index_request`, `read_index_reply`. Snapshots: `snapshot_chunk`, `snapshot_reply`.
  /// Forwarded requests: `node_call`, `node_response`. Failure detector: `node_gossip`.
  template <class... Kinds>
  void lose() {
    network->lose([]([[maybe_unused]] const raft_message& message) {
      if (const auto* shared = std::get_if<term_claims>(&message.body)) // the heartbeats for reads, of many partitions
        return shared->is_response ? (std::is_same_v<Kinds, heartbeat_reply> || ...)
                                   : (std::is_same_v<Kinds, heartbeat> || ...);
      return (std::holds_alternative<Kinds>(message.body) || ...);
    });
  }

  /// Restores all cut connections.
  void heal() {
    network->heal();
  }

  // -- requests -----------------------------------------------------------------------------------------------------

  /// Sends a request to a node and runs until the response arrives. Throws if the node is not running.
  template <class Request>
  call_result<kommander::detail::reply_type<Request>> call(node_number number, Request request) {
    if constexpr (!kommander::detail::is_sendable<raft_actor, Request>) {
      return failure_or<kommander::detail::reply_type<Request>>{
        kommander::detail::report_misuse<raft_actor, Request>()};
    } else {
      auto open = ask<response_of<Request>>(node(number), std::move(request));
      scheduler.run_until([&] { return open->done(); }, std::chrono::minutes{10});
      if (open->error && cafx::is_status_error(*open->error))
        return failure_or<response_of<Request>>{failure_of(*open->error)}; // the request failed on the node
      return checked(await(open));
    }
  }

  /// Runs until `condition` holds; it may send requests itself. Throws `what` after `limit` of virtual time.
  void wait_until(const std::function<bool()>& condition, const std::string& what,
                  std::chrono::seconds limit = std::chrono::minutes{1});

  /// Returns the virtual time since the start of the cluster.
  [[nodiscard]] std::chrono::milliseconds now() {
    return scheduler.now();
  }

  /// Returns the date on the nodes' wall clocks, which handlers see. It starts at the real date, and then follows `now`.
  [[nodiscard]] std::chrono::sys_time<std::chrono::milliseconds> time();

  /// Sends a request to an actor without waiting.
  template <class Response, class Handle, class Request>
  pending_ptr<Response> ask(const Handle& to, Request request) {
    static_assert(cafx::accepts<Handle, Request>, "the receiver does not accept this request");
    auto response = std::make_shared<pending<Response>>();
    send_async(caf::actor_cast<caf::strong_actor_ptr>(to), caf::make_message(std::move(request)),
               [response](cafx::message_content* received, const caf::error& error) {
                 if (received != nullptr)
                   response->value = cafx::take<Response>(*received);
                 if (!response->value)
                   response->error = received != nullptr ? caf::make_error(caf::sec::unexpected_response) : error;
               });
    return response;
  }

  /// Runs until the response arrives. Throws after `limit` of virtual time, or if CAF reports that the node is not
  /// running. The default limit exceeds all default request timeouts, so those fire first. Raise it for requests with a
  /// timeout of ten minutes or more.
  template <class T>
  T await(const pending_ptr<T>& x, std::chrono::seconds limit = std::chrono::minutes{10}) {
    if (!scheduler.run_until([&] { return x->done(); }, limit))
      throw cluster_failure{"a request got no response within " + std::to_string(limit.count()) + " s of virtual time"};
    if (!x->value)
      throw cluster_failure{"a request failed with the error " + cafx::describe(*system, *x->error)
                            + ": the receiving node or actor is not running"};
    return *x->value;
  }

  /// Sends a proposal without forwarding or waiting. If it is acknowledged, `check_replicas` expects its entry on every
  /// node. The optional `on_response` runs as soon as the response arrives.
  pending_ptr<propose_result> propose_async(node_number number, partition_id partition, std::string type,
                                            std::string payload,
                                            std::function<void(const propose_result&)> on_response = {},
                                            request_key key = {});

  /// Waits for a leader of `partition` that accepts proposals and is recognized by a majority, and returns it. Throws
  /// after a minute.
  std::size_t leader_of(partition_id partition);

  /// Makes node `to` the leader of `partition` and returns once it accepts proposals. Uses a regular leadership
  /// transfer, so no entry is lost. Waits for any election, and for the node to join or catch up.
  ///
  /// Throws immediately if the node is down or read-only, or the partition does not exist. Throws after a minute if the
  /// partition has no majority, or the node has no replica, is isolated or is in maintenance.
  void move_leader(partition_id partition, node_number to);

  /// Retries a proposal on the current leader every 50 ms until it is acknowledged, and returns that result. It also
  /// retries unknown outcomes, so the entry may be committed more than once. Throws after 1,000 attempts, or
  /// immediately if the proposal is invalid or rejected.
  propose_result propose_with_retry(partition_id partition, const std::string& type, const std::string& payload,
                                    request_key key = {});

  /// Like the overload above, but routes by `key`, which a `divisible_state_machine` requires.
  propose_result propose_with_retry(request_key key, const std::string& type, const std::string& payload);

  // -- checks -------------------------------------------------------------------------------------------------------

  /// Waits until all running members have applied the same entries, and throws unless in every partition:
  ///  - The state machines have applied the same entries in the same order, each once, including every acknowledged one.
  ///    For a `full_state_machine`, the comparison starts after its initial or last imported state.
  ///  - Each entry has the same `entry_result` on all nodes, and after each restart.
  ///  - The state machines that export have the same state: the same bytes, or the same `state_chunk::digest`.
  ///  - A `divisible_state_machine` has no data for keys that its partition does not own.
  virtual void check_replicas();

  /// Throws `what` unless `condition` holds.
  static void require(bool condition, const std::string& what);

protected:
  /// Shuts down all nodes and the actor system. For derived classes whose members the nodes use.
  void end();

private:
  caf::actor_system_config config_;

public:
  std::unique_ptr<caf::actor_system> system;   ///< Uses the `testing` scheduler: its actors must not be detached.
  std::shared_ptr<in_process_network> network; ///< Cuts links, and drops, delays and duplicates messages.

private:
  struct apply_history;
  struct slot;
  struct acknowledgement {
    partition_id partition;
    log_index index;
    std::string payload;
  };

  [[nodiscard]] const slot& slot_of(std::size_t number) const;
  [[nodiscard]] slot& slot_of(std::size_t number);
  [[nodiscard]] raft_id id_of(std::size_t number) const;
  void send_async(caf::strong_actor_ptr receiver, caf::message request, cafx::response_handler on_response);
  void refresh_map();
  [[nodiscard]] bool has_left(std::size_t number) const;
  [[nodiscard]] std::string numbers_up() const;
  [[nodiscard]] std::vector<partition_id> live_partitions();
  [[nodiscard]] std::size_t replicas_of(partition_id partition);
  [[nodiscard]] std::vector<std::size_t> hosts_of(partition_id partition) const;
  [[nodiscard]] std::string difference();
  [[nodiscard]] std::string entry_difference(partition_id partition);
  [[nodiscard]] std::string result_difference(partition_id partition) const;
  [[nodiscard]] std::string state_difference(partition_id partition);
  [[nodiscard]] std::string foreign_keys(partition_id partition);

  machine_factory machines_;
  cluster_options options_;
  std::vector<std::unique_ptr<slot>> slots_;
  std::vector<acknowledgement> acknowledged_;
  partition_map map_;     ///< Newest known version.
  cluster_roster roster_; ///< Newest known version.
  caf::actor client_;
  time_span wall_clock_offset_{}; ///< From the actor clock.

public:
  virtual_scheduler scheduler; ///< Controls the virtual time.
};

} // namespace kommander::testing
