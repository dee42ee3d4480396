/// Test kit for durable actors (docs/reference/durable-testing.md): a whole cluster in virtual time, or a single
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
#include <deque>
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
    return detail::decode_trimmed<Response>(*found);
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
  /// How long a read or workflow may wait for its result; see `durable_client::with_wait`. Default: the request timeout.
  std::optional<std::chrono::milliseconds> wait = {};
};

/// Scripts the attempts of one effect type, across all actors and nodes. Each attempt takes the next step, and the last step
/// repeats until more are added. Without a step, attempts hang. Delays are in virtual time. Copies share their state.
template <class Effect, class Value = done>
class effect_script {
public:
  /// A call that the effect's handler would have received.
  struct attempt {
    Effect effect;                  ///< What the actor has emitted.
    effect_info info;               ///< Its id, actor and failures so far.
    std::chrono::milliseconds time; ///< The cluster's `now()` when the attempt started.
  };

  /// Adds a step that returns `value`. With a `delay` beyond the policy's timeout, it is a late response.
  effect_script& complete(const Value& value = {}, std::chrono::milliseconds delay = {}) {
    if constexpr (std::is_same_v<Value, done>)
      return static_cast<void>(value), add({bytes{}, delay});
    else
      return add({detail::encode_trimmed(value), delay});
  }

  /// Adds a step that throws a `rejection`.
  effect_script& reject(std::string reason, std::chrono::milliseconds delay = {}) {
    return add({failure{status::rejected, std::move(reason)}, delay});
  }

  /// Adds a step that throws another exception, so that the policy decides whether to retry.
  effect_script& fail(std::string reason, std::chrono::milliseconds delay = {}) {
    return add({failure{status::errored, std::move(reason)}, delay});
  }

  /// Adds a step that never responds.
  effect_script& hang() {
    return add({});
  }

  /// Returns all attempts so far, oldest first.
  [[nodiscard]] const std::vector<attempt>& attempts() const noexcept {
    return state_->attempts;
  }

private:
  friend class basic_durable_cluster;

  struct step {
    std::optional<failure_or<bytes>> result;
    std::chrono::milliseconds delay;
  };

  struct state {
    std::vector<attempt> attempts;
    std::deque<step> steps;
    step current = {};
  };

  effect_script() = default;

  effect_script& add(step next) {
    state_->steps.push_back(std::move(next));
    return *this;
  }

  step take_step(attempt next) const {
    state_->attempts.push_back(std::move(next));
    if (!state_->steps.empty()) {
      state_->current = std::move(state_->steps.front());
      state_->steps.pop_front();
    }
    return state_->current;
  }

  std::shared_ptr<state> state_ = std::make_shared<state>();
};

/// What a watch has received so far.
template <class Value>
struct watched {
  std::vector<Value> values;    ///< The results, oldest first.
  std::optional<failure> error; ///< Why the watch has ended, if it has.
  durable_watch handle;         ///< Reset it to cancel the watch.
};

/// A `cluster` that hosts durable actors, with each node's store in a temporary directory. Handlers and effects run on
/// the test's thread and must not block. Drop all clients, handles and watches before destroying the cluster.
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

  /// Runs the cluster until a query has ended: `blog.run(blog.client().find(by_tag("dragons")))`.
  template <class Value>
  call_result<Value> run(const durable_query<Value>& query) {
    return await(run_async(query), call_timeout);
  }

  /// Starts a query without waiting; see `await`.
  template <class Value>
  pending_ptr<failure_or<Value>> run_async(const durable_query<Value>& query) {
    auto open = std::make_shared<pending<failure_or<Value>>>();
    query.then([open](failure_or<Value> found) { open->value.emplace(std::move(found)); });
    return open;
  }

  /// Watches a read through `client(number)`, and records its results while the cluster runs.
  template <class T, class Read, class Value = response_to_message<T, Read>>
  [[nodiscard]] std::shared_ptr<watched<Value>> watch(std::string_view name, const Read& read, std::size_t number = 0) {
    auto seen = std::make_shared<watched<Value>>();
    seen->handle = client(number).template watch<T>(name, read, [to = seen.get()](failure_or<Value> next) {
      if (next)
        to->values.push_back(std::move(next).value());
      else
        to->error = next.error();
    });
    return seen;
  }

  // -- effects --------------------------------------------------------------------------------------------------------

  /// Replaces the application's handler of `Effect` by a script, but keeps its policy. `Value` is the handler's return type.
  /// Throws if no release has such a handler.
  template <class Effect, class Value = done>
  effect_script<Effect, Value> script() {
    effect_script<Effect, Value> steps;
    serve_packed(
      detail::name_of<Effect>(), std::is_same_v<Value, done> ? typeid(void) : typeid(Value),
      [this, steps](const bytes& payload, const effect_info& info, detail::effect_callback respond) {
        auto next = steps.take_step({detail::value_or_throw(detail::decode_trimmed<Effect>(payload)), info, now()});
        if (next.result)
          run_after(next.delay, [respond, next] { respond(*next.result); });
      });
    return steps;
  }

  /// Receives an encoded effect, and calls `respond` now, later or never.
  using effect_server =
    std::function<void(const bytes& payload, const effect_info& info, detail::effect_callback respond)>;

  /// Like `script`, but passes each attempt of the effect with this type name to `server`.
  void serve_packed(const std::string& effect, const std::type_info& result, effect_server server);

  // -- time -----------------------------------------------------------------------------------------------------------

  /// Runs the cluster for this much virtual time.
  void run_for(std::chrono::milliseconds time) {
    scheduler.run_for(time);
  }

  /// Calls `action` once the cluster has run for `delay`. It may use `call_async`, but must not wait or throw.
  void run_after(std::chrono::milliseconds delay, std::function<void()> action);

  /// Runs until all requests have been handled, all messages and outcomes delivered, and all effects have ended. It ignores
  /// timers, and whatever waits for a read or a promise. After `limit` of virtual time, throws with a list of the problems.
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

  static constexpr std::chrono::hours call_timeout{26}; // beyond the longest wait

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

/// An ask or effect that has no outcome yet.
template <class Message>
struct pending_call {
  std::string name; ///< Name of the asked actor, or of the effect if it has one.
  Message message;  ///< The message or effect.
  std::string id;   ///< The `effect_info::id`. Empty for an ask.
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

  /// Advances time and fires timers as they come due. If a timer's handler fails, drops that tick and throws.
  void run_for(std::chrono::milliseconds time);

  /// Returns the timers by name, each with the time until it fires.
  [[nodiscard]] std::map<std::string, std::chrono::milliseconds> timers() const;

  /// True if a handler has changed the actor, and none has destroyed it since.
  [[nodiscard]] bool exists() const noexcept;

protected:
  /// Encoded messages or effects, each with its actor.
  using outputs = std::vector<std::pair<durable_id, bytes>>;

  /// Runs a handler and returns its encoded response.
  failure_or<bytes> run(const detail::durable_handler& handler, const bytes& payload, std::optional<durable_id> sender);

  /// Runs a handler, and calls `on_response` at once, or else when its promise is settled.
  void run_async(const detail::durable_handler& handler, const bytes& payload,
                 std::function<void(const failure_or<bytes>&)> on_response);

  /// Runs the handler for the outcome of a sent message that `receiver` has rejected.
  failure_or<done> bounce(durable_id receiver, const detail::packed& message, const detail::call_outcome& outcome);

  /// Returns the handler for this message type name.
  [[nodiscard]] const detail::durable_handler& handler_of(const char* message) const;

  /// Returns the pending asks and effects with this type name.
  [[nodiscard]] std::vector<pending_call<bytes>> calls_of(const char* message) const;

  /// Ends the oldest of these, or the oldest with this `name`, and runs the outcome's handler.
  failure_or<done> end_call(const char* message, std::string_view name, detail::call_outcome outcome);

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

  /// Runs a message's handler, with `sender` for `context::sender` and `reply`. Fails as a real handle would, but never
  /// waits: a read without a result gives `not_yet`, and an unfinished workflow `accepted`. An effect that a handler cancels ends
  /// as unknown right after it; if that would leave a dead letter, this throws.
  template <class Message, class Response = response_to_message<T, Message>>
  call_result<Response> call(const Message& message, std::optional<durable_id> sender = {}) {
    if constexpr (detail::check_message<T, Message>())
      return decoded_response<Response>(
        run(handler_of(detail::name_of<Message>()), encode(message), std::move(sender)));
    else
      return failure_or<Response>{failure{}};
  }

  /// Like `call`, but for a workflow. The result gets its `value` when a later handler settles the promise.
  template <class Message, class Response = response_to_message<T, Message>>
  pending_ptr<failure_or<Response>> call_async(const Message& message) {
    auto open = std::make_shared<pending<failure_or<Response>>>();
    if constexpr (detail::check_message<T, Message>())
      run_async(handler_of(detail::name_of<Message>()), encode(message),
                [open](const failure_or<bytes>& found) { open->value.emplace(decoded_response<Response>(found)); });
    return open;
  }

  /// Runs the handler of `outcome_of<Message>`, as if `receiver` had rejected a message from `context::send`. Fails if a
  /// cluster would store a dead letter.
  template <class Message>
  call_result<done> reject(durable_id receiver, const Message& message, const std::string& reason,
                           bool is_bug = false) {
    return bounce(std::move(receiver), detail::pack(message), {detail::handler_kind::rejected, reason, is_bug});
  }

  /// Returns the asks and effects of this type that have no outcome yet, oldest first.
  template <class Message>
  [[nodiscard]] std::vector<pending_call<Message>> pending_calls() const {
    std::vector<pending_call<Message>> found;
    for (const auto& each : calls_of(detail::name_of<Message>()))
      found.push_back({each.name, detail::value_or_throw(detail::decode_trimmed<Message>(each.message)), each.id});
    return found;
  }

  /// Ends the oldest pending call of this type, or the oldest with this `pending_call::name`, with a value. Throws if
  /// there is none. Fails if a cluster would store a dead letter, for example because the outcome's handler throws.
  template <class Message, class Value = done>
  call_result<done> complete(const Value& value = {}, std::string_view name = {}) {
    detail::call_outcome outcome{detail::handler_kind::completed};
    detail::for_each_outcome<T>([&]<class Outcome>(std::type_identity<Outcome>) {
      using expected = typename detail::outcome_traits<Outcome>::value;
      if constexpr (std::is_same_v<Outcome, outcome_of<Message, expected>> && !std::is_void_v<expected>) {
        static_assert(std::is_convertible_v<const Value&, expected>,
                      "pass the Value that the actor's on(const outcome_of<Message, Value>&) takes");
        outcome.value = detail::encode_trimmed(static_cast<expected>(value));
      }
    });
    return end_call(detail::name_of<Message>(), name, std::move(outcome));
  }

  /// Like `complete`, but ends the call with a rejection.
  template <class Message>
  call_result<done> reject(std::string reason, std::string_view name = {}) {
    return end_call(detail::name_of<Message>(), name, {detail::handler_kind::rejected, std::move(reason)});
  }

  /// Like `complete`, but ends the call as unknown, as if an effect had used up its attempts.
  template <class Message>
  call_result<done> give_up(std::string_view name = {}) {
    return end_call(detail::name_of<Message>(), name, {detail::handler_kind::unknown, "the test has given up"});
  }

  /// Returns the object, including readable tables. Valid until the next handler runs.
  [[nodiscard]] const T& state() {
    return static_cast<const detail::object_of<T>&>(object()).stored.object;
  }

  /// Removes and returns the sent and asked messages of this type, oldest first.
  template <class Message>
  std::vector<sent_message<Message>> sent() {
    std::vector<sent_message<Message>> found;
    for (auto& [to, payload] : take_sent(detail::name_of<Message>()))
      found.push_back({std::move(to), detail::value_or_throw(detail::decode_trimmed<Message>(payload))});
    return found;
  }

  /// Removes and returns the effects of this type, oldest first. They remain in `pending_calls`.
  template <class Effect>
  std::vector<Effect> emitted() {
    std::vector<Effect> found;
    for (const auto& each : take_effects(detail::name_of<Effect>()))
      found.push_back(detail::value_or_throw(detail::decode_trimmed<Effect>(each.second)));
    return found;
  }
};

} // namespace kommander::testing
