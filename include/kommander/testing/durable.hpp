/// Test kit for durable actors (include/reference/durable-testing.md): a whole cluster in virtual time, or a single
/// actor on its own. Works with any test framework: a failed check throws `cluster_failure`.
///
///   kommander::testing::durable_cluster<account> bank;
///   bank.call<account>("ann", deposit{5});
///   bank.crash(bank.leader_of<account>("ann"));
///   bank.split(bank.partition_of<account>("ann"));
///   bank.check_replicas();
///
///   kommander::testing::standalone_actor<account> ann{"ann"};
///   auto balance = ann.call(deposit{5});
#pragma once

#ifdef KOMMANDER_WITHOUT_ROCKSDB
#  error "durable actors need RocksDB, but the library was built with KOMMANDER_ROCKSDB=OFF: build it with ON"
#endif

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kommander/durable.hpp"
#include "kommander/testing/cluster.hpp"

namespace kommander::testing {

/// The response type of `T` for a message: the handler's return type, or `done` for `void`.
template <class T, class Message, class Result = detail::handler_result<T, Message>>
using response_to_message = std::conditional_t<std::is_void_v<Result>, done, Result>;

/// Returns the id of the actor of type `T` with this name.
template <class T>
durable_id id_of_actor(std::string name) {
  return {detail::name_of<T>(), std::move(name)};
}

/// Decodes a response, or passes on the error.
template <class Response>
failure_or<Response> decoded_response(const failure_or<bytes>& found) {
  if (!found)
    return found.error();
  if constexpr (std::is_same_v<Response, done>)
    return done{};
  else
    return decode<Response>(*found);
}

// -- a cluster ----------------------------------------------------------------------------------------------------------

/// One release of an application, as passed to `spawn_durable`.
struct durable_release {
  std::vector<detail::durable_type> types; ///< The actor types. Set through `release_of`.
  durable_options options = {};            ///< Effect handlers and other options. The kit ignores `memory_bytes`.
};

/// Builds a release for `install`. Define each release's structs under the same names in a separate namespace.
template <class... Types>
durable_release release_of(durable_options options = {}) {
  return {detail::describe_all<Types...>(), std::move(options)};
}

/// Options of `basic_durable_cluster::call`.
struct call_options {
  std::optional<std::string> key = {}; ///< Idempotency key.
  std::size_t node = 0;                ///< Running node to send from, or 0 for a client that outlives all nodes.
};

/// A `cluster` that hosts durable actors, with each node's store in a temporary directory. Handlers and effects run on
/// the test's thread and must not block. Drop all clients and handles before destroying the cluster.
class basic_durable_cluster : public cluster {
public:
  /// Starts all nodes with this release. Throws if a node cannot start.
  explicit basic_durable_cluster(durable_release code, cluster_options options = {});
  ~basic_durable_cluster() override;

  // -- requests -------------------------------------------------------------------------------------------------------

  using cluster::call;

  /// Sends a message to a durable actor and runs until it responds or fails.
  template <class T, class Message>
  call_result<response_to_message<T, Message>> call(std::string name, const Message& message,
                                                    call_options options = {}) {
    return await(call_async<T>(std::move(name), message, std::move(options)), call_timeout);
  }

  /// Sends a message without waiting; see `await`. Messages from the same `call_options::node` are handled in order.
  template <class T, class Message, class Response = response_to_message<T, Message>>
  pending_ptr<failure_or<Response>> call_async(std::string name, const Message& message, call_options options = {}) {
    auto open = std::make_shared<pending<failure_or<Response>>>();
    if constexpr (detail::check_message<T, Message>())
      call_packed(
        id_of_actor<T>(std::move(name)), detail::pack(message), std::move(options),
        [open](const failure_or<bytes>& found) { open->value.emplace(decoded_response<Response>(found)); },
        detail::handle_of<T>::schema());
    return open;
  }

  /// Sends an already encoded message. `on_response` runs as soon as the response arrives and must not wait.
  void call_packed(durable_id to, detail::packed message, call_options options,
                   std::function<void(failure_or<bytes>)> on_response, detail::client_schema_ptr schema = {});

  /// Returns a client for test actors in `system`: that of node `number`, or for 0 one that outlives all nodes.
  [[nodiscard]] durable_client client(std::size_t number = 0) const;

  // -- time -----------------------------------------------------------------------------------------------------------

  /// Runs the cluster for this much virtual time.
  void run_for(std::chrono::milliseconds time) {
    scheduler.run_for(time);
  }

  /// Runs until all messages between actors are handled and all effects are confirmed, ignoring timers. After `limit`
  /// of virtual time, throws with a list of the problems.
  void wait_until_idle(std::chrono::seconds limit = std::chrono::minutes{2});

  // -- nodes ----------------------------------------------------------------------------------------------------------

  /// Simulates a power failure: the node's store loses all unflushed data, and its log keeps the synced entries.
  void cut_power(node_number number);

  /// Installs a release on a node and restarts it if it is running. Throws unless the cluster accepts the
  /// release. Nodes from `add_node` get the initial release.
  void install(node_number number, durable_release code);

  /// Installs a release on all nodes, one after another: a rolling upgrade, or a rollback.
  void install(const durable_release& code);

  /// Like `install`, but returns the error, such as `schema_conflict`, and restarts the node with its previous release.
  [[nodiscard]] call_result<done> try_install(node_number number, durable_release code);

  // -- partitions -----------------------------------------------------------------------------------------------------

  /// Returns the newest map of the running nodes.
  partition_map map();

  /// Returns the partition that owns an actor.
  partition_id partition_of(const durable_id& actor);

  /// Returns the partition that owns the actor of type `T` with this name.
  template <class T>
  partition_id partition_of(std::string name) {
    return partition_of(id_of_actor<T>(std::move(name)));
  }

  using cluster::leader_of;

  /// Returns the node that runs the handlers of an actor.
  template <class T>
  std::size_t leader_of(std::string name) {
    return leader_of(partition_of<T>(std::move(name)));
  }

  /// Splits a partition at `boundary`, by default the middle, and returns the new one once it serves. Throws on
  /// failure.
  partition_id split(partition_id source, std::uint32_t boundary = any_key);

  /// Splits the partition of an actor so that the actor moves, and returns its new partition.
  template <class T>
  partition_id split_at(std::string name) {
    auto actor = id_of_actor<T>(std::move(name));
    return split(partition_of(actor), key_hash_of(actor));
  }

  /// Moves all actors of `source` to its neighbour `survivor`. Throws if the merge fails.
  void merge(partition_id survivor, partition_id source);

  /// Returns an actor's key hash.
  static std::uint32_t key_hash_of(const durable_id& actor);

  // -- inspection -----------------------------------------------------------------------------------------------------
  // These functions throw if a partition does not respond.

  /// Returns the totals across all actor types.
  type_counts counts();

  /// Returns the problems of all actors.
  std::vector<actor_problem> problems();

  /// Retries a problem immediately. Fails with `not_found` if it is gone.
  call_result<done> retry(const actor_problem& problem);

  /// Deletes the message, timer or effect of a problem.
  call_result<done> discard(const actor_problem& problem);

  /// Repairs an actor, or suspends or resumes a type, as an operator would.
  call_result<repair_result> repair(repair_actor request);

protected:
  /// Returns the store of a running node.
  [[nodiscard]] machine_handle machine_of(node_number number) const;

private:
  struct state;

  static constexpr std::chrono::hours call_timeout{2};

  basic_durable_cluster(std::shared_ptr<state> own, cluster_options options);

  partition_id change(const std::string& what, const change_partitions& request);

  std::shared_ptr<state> state_;
};

/// A cluster that hosts the same types as `spawn_durable<Types...>`.
template <class... Types>
class durable_cluster : public basic_durable_cluster {
public:
  /// Starts all nodes with the `application` options. Throws if a node cannot start.
  explicit durable_cluster(cluster_options options = {}, durable_options application = {})
    : basic_durable_cluster{release_of<Types...>(std::move(application)), std::move(options)} {}
};

// -- a single actor - ----------------------------------------------------------------------------------------------------

/// Message that a handler has sent.
template <class Message>
struct sent_message {
  durable_id to;   ///< Receiver of the message.
  Message message; ///< Content of the message.
};

/// The type-erased base of `standalone_actor`.
class basic_standalone_actor {
public:
  /// Creates an actor of this type with no state yet.
  basic_standalone_actor(detail::durable_type type, std::string name);
  ~basic_standalone_actor();

  basic_standalone_actor(const basic_standalone_actor&) = delete;
  basic_standalone_actor& operator=(const basic_standalone_actor&) = delete;

  /// Returns the time that handlers see. It starts on 1 January 2030 and advances only in `run_for`.
  [[nodiscard]] std::chrono::milliseconds now() const noexcept;

  /// Advances time and fires timers as they come due. If a timer's handler fails, drops that timer and throws.
  void run_for(std::chrono::milliseconds time);

  /// Returns the timers by name, each with the time until it fires.
  [[nodiscard]] std::map<std::string, std::chrono::milliseconds> timers() const;

  /// True if a handler has changed the actor, and none has destroyed it since.
  [[nodiscard]] bool exists() const noexcept;

protected:
  /// Encoded messages or effects, each with its actor.
  using outputs = std::vector<std::pair<durable_id, bytes>>;

  /// Runs a handler and returns its encoded response. `reason` is for `rejected` handlers.
  failure_or<bytes> run(const detail::durable_handler& handler, const bytes& payload, std::optional<durable_id> sender,
                        const detail::rejection_info& reason = {});

  /// Returns the handler for this message type name.
  [[nodiscard]] const detail::durable_handler& handler_of(const char* message) const;

  /// Returns the object with its current state.
  [[nodiscard]] const detail::durable_object& object();

  /// Removes and returns the sent messages with this type name.
  outputs take_sent(const char* message);

  /// Removes and returns the effects with this type name.
  outputs take_effects(const char* effect);

private:
  class implementation;

  std::unique_ptr<implementation> own_;
};

/// A single in-memory durable actor that needs no cluster or actor system. As in a cluster, the state is decoded for
/// each handler, exceptions roll back, and limits apply. It may send to any receiver and emit any effect.
template <class T>
class standalone_actor : public basic_standalone_actor {
public:
  /// Creates an actor with no state yet. `context::name` returns `name`.
  explicit standalone_actor(std::string name = "test")
    : basic_standalone_actor{detail::describe_all<T>().at(0), std::move(name)} {}

  /// Runs a message's handler, with `sender` for `context::sender` and `reply`. Fails as a real handle would.
  template <class Message, class Response = response_to_message<T, Message>>
  call_result<Response> call(const Message& message, std::optional<durable_id> sender = {}) {
    if constexpr (detail::check_message<T, Message>())
      return decoded_response<Response>(
        run(handler_of(detail::name_of<Message>()), encode(message), std::move(sender)));
    else
      return failure_or<Response>{failure{}};
  }

  /// Runs the handler of `rejected<Message>`, as if `receiver` had rejected the message.
  template <class Message>
  call_result<done> reject(durable_id receiver, const Message& message, const std::string& reason,
                           bool is_bug = false) {
    static_assert(detail::handles<T, rejected<Message>>, "the actor has no handler on(const rejected<Message>&)");
    detail::durable_handler handler{detail::name_of<Message>(), true, detail::reads<T, rejected<Message>>,
                                    detail::object_of<T>::template run_rejection<Message>};
    return decoded_response<done>(run(handler, encode(message), std::move(receiver), {reason, is_bug}));
  }

  /// Returns the object, including readable tables. Valid until the next handler runs.
  [[nodiscard]] const T& state() {
    return static_cast<const detail::object_of<T>&>(object()).stored.object;
  }

  /// Removes and returns the sent messages of this type, oldest first.
  template <class Message>
  std::vector<sent_message<Message>> sent() {
    std::vector<sent_message<Message>> found;
    for (auto& [to, payload] : take_sent(detail::name_of<Message>()))
      found.push_back({std::move(to), detail::value_or_throw(decode<Message>(payload))});
    return found;
  }

  /// Removes and returns the effects of this type, oldest first.
  template <class Effect>
  std::vector<Effect> emitted() {
    std::vector<Effect> found;
    for (const auto& each : take_effects(detail::name_of<Effect>()))
      found.push_back(detail::value_or_throw(decode<Effect>(each.second)));
    return found;
  }
};

} // namespace kommander::testing
