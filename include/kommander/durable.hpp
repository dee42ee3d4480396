/// Durable actors: objects with a name that cannot lose their state (include/reference/durable-actors.md).
///
///   struct deposit { std::int64_t cents = 0; };
///   KOMMANDER_FIELDS(deposit, cents)
///
///   struct account {
///     std::int64_t balance = 0;
///     std::int64_t on(const deposit& order) { return balance += order.cents; }
///   };
///   KOMMANDER_FIELDS(account, balance)
///   KOMMANDER_DURABLE(account, deposit)
///
///   auto bank = kommander::spawn_durable<account>(system, config.raft);
///   auto balance = kommander::call(bank->actor<account>("ann"), deposit{500});
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "kommander/call.hpp"
#include "kommander/client.hpp"
#include "kommander/detail/durable_handle.hpp"
#include "kommander/detail/durable_json.hpp"
#include "kommander/detail/durable_type.hpp"
#include "kommander/detail/needs_rocksdb.hpp"
#include "kommander/encoding.hpp"
#include "kommander/raft.hpp"

/// Makes a struct with `KOMMANDER_FIELDS` a durable actor, and lists its messages, also those of its timers. Write it after
/// the struct, in the same namespace. The names in `KOMMANDER_FIELDS` are the lasting names of the actor's type and of its messages.
///
/// Each message needs a public `on(const Message&)` or `on(const Message&, kommander::context&)`. Its result is the answer. A
/// `const` handler without a context, or with a `const` one, is a *read*, and appends no entry. A handler refuses its message
/// with `throw refused{reason}`. After each exception, the actor is as before.
///
/// A handler can run more than once for a message, and only one run counts. So it must not act on the outside: see `context::emit`.
#define KOMMANDER_DURABLE(type, ...)                                                                                   \
  [[maybe_unused]] inline ::kommander::detail::message_list<__VA_ARGS__> kommander_durable_messages(                   \
    ::kommander::detail::fields_of<type>) noexcept {                                                                   \
    ::kommander::detail::report_definition<type __VA_OPT__(, ) __VA_ARGS__>();                                         \
    return {};                                                                                                         \
  }

namespace kommander {

// All nodes must use the same values, so these are not settings. Above them, the message fails, and the error names the size.
/// Maximum length of the name of an actor or a timer, of an idempotency key, and of the key in a table.
inline constexpr std::size_t durable_name_bytes_max = 512;
/// Maximum length of the lasting name of an actor's type, a message or an effect.
inline constexpr std::size_t durable_type_name_bytes_max = 128;
/// Maximum number of the unanswered requests of one `durable_client`. Further ones get `proposal_queue_full`.
inline constexpr std::size_t durable_requests_max = 65'536;
/// Maximum bytes of these requests.
inline constexpr std::size_t durable_request_bytes_max = std::size_t{64} << 20;
/// Maximum encoded size of a message, an answer, an effect, and a value in a table.
inline constexpr std::size_t durable_message_bytes_max = std::size_t{512} << 10;
/// Maximum encoded size of an actor, without the rows of its tables.
inline constexpr std::size_t durable_state_bytes_max = std::size_t{1} << 20;
/// Maximum size of all rows, messages, timers and effects that one handler writes.
inline constexpr std::size_t durable_outcome_bytes_max = std::size_t{3} << 19;
/// Number of an actor's undelivered messages from which it refuses changing requests with `proposal_queue_full`.
inline constexpr std::size_t outbox_messages_max = 10'000;
/// The same limit in bytes.
inline constexpr std::size_t outbox_bytes_max = std::size_t{64} << 20;

// -- within a handler -------------------------------------------------------------------------------------------------

/// Name of a durable actor of type `T`, for states and messages.
template <class T>
struct ref {
  std::string name; ///< Name of the actor; see `is_valid`.

  /// True if an actor can have this name: 1 to `durable_name_bytes_max` bytes, and no zero byte. Otherwise `send` throws.
  [[nodiscard]] bool is_valid() const noexcept {
    return !name.empty() && name.size() <= durable_name_bytes_max && name.find('\0') == std::string::npos;
  }

  friend auto operator<=>(const ref&, const ref&) = default;

  friend constexpr const char* kommander_type_name(detail::fields_of<ref>) noexcept {
    return "ref";
  }

  template <class Self, class Visit>
  friend void kommander_fields(detail::fields_of<ref>, Self& self, Visit& visit) {
    visit("name", self.name);
  }
};

/// A message of this actor that its receiver has refused, or that has thrown there. `context::sender` names that receiver.
/// A handler `on(const rejected<Message>&)` needs no place in `KOMMANDER_DURABLE`. Without one, the message becomes a dead letter.
template <class Message>
struct rejected {
  Message message;    ///< Message as this actor has sent it.
  std::string reason; ///< Text of the exception, up to 1,024 bytes.
};

/// All that a handler can do besides changing its object. It takes effect together with these changes, or not at all. A wrong
/// argument throws. The context is valid until the handler returns.
class context {
public:
  /// Only the library makes a context.
  explicit context(detail::turn& now) noexcept : turn_{now} {}

  context(const context&) = delete;
  context& operator=(const context&) = delete;

  /// Returns the name of this actor.
  [[nodiscard]] const std::string& name() const noexcept {
    return turn_.self().name;
  }

  /// Returns the time of the log, since 1970. It is never before the time of a cause of this message.
  [[nodiscard]] std::chrono::milliseconds now() const {
    return turn_.now();
  }

  /// Returns the durable actor that has sent this message. Unset: it is a request from outside, or a timer.
  [[nodiscard]] const std::optional<durable_id>& sender() const noexcept {
    return turn_.sender();
  }

  /// Sends a message to an actor in any partition. It arrives exactly once, and after this actor's earlier messages to that
  /// one. The answer is dropped, so the receiver uses `reply`. `T` must be among the types of `spawn_durable`.
  template <class T, class Message>
  void send(std::string_view name, const Message& message) {
    if constexpr (detail::check_message<T, Message>())
      turn_.send({detail::name_of<T>(), std::string{name}}, detail::pack(message));
  }

  /// Sends a message to the actor that `to` names, as the other `send` does.
  template <class T, class Message>
  void send(const ref<T>& to, const Message& message) {
    send<T>(to.name, message);
  }

  /// Sends a message to `sender()`. Throws if there is none, or if its type has no handler for the message.
  template <class Message>
  void reply(const Message& message) {
    turn_.reply(detail::pack(message));
  }

  /// Sets a timer: this actor receives `message` exactly once, and not before `delay` has passed. It replaces a timer with
  /// the same name. The message must be in the actor's `KOMMANDER_DURABLE`. Each duration converts to `delay` without an overflow;
  /// one above 10,000 years counts as that.
  template <class Message>
  void send_after(std::string_view timer, std::chrono::duration<double, std::milli> delay, const Message& message) {
    turn_.set_timer(timer, detail::bounded_delay(delay), detail::pack(message));
  }

  /// Removes a timer, if it exists. Its message then never arrives, even if it is due.
  void cancel(std::string_view timer) {
    turn_.cancel_timer(timer);
  }

  /// Orders an action on the outside, such as a mail. Its handler in `durable_options::on_effect` gets it at least once, after
  /// the commit. Throws if this node has no such handler.
  template <class Effect>
  void emit(const Effect& effect) {
    turn_.emit(detail::pack(effect));
  }

  /// Removes the state, the tables and the timers when the handler returns. The next message finds a default object. Sent
  /// messages, effects and idempotency keys remain.
  void destroy() {
    turn_.destroy();
  }

private:
  detail::turn& turn_;
};

/// Ordered map for state that is large: it is stored and loaded row by row. It must be a direct member of a durable actor, and
/// works only within a handler. `Key`: an integer, enumeration, duration, `std::string`, or a `std::pair` of these. `Value`:
/// each type with an encoding. Functions return copies, so `put` a changed value.
///
/// `size()` returns the number of elements, `empty()` is true without any, and `clear()` removes all. Each takes constant time.
template <class Key, class Value>
class table : public detail::table_base {
public:
  /// Key and value of one row.
  using element = std::pair<Key, Value>;

  /// Returns the value of a key. Unset: the table has no such element.
  [[nodiscard]] std::optional<Value> get(const Key& key) const {
    auto found = get_row(detail::ordered(key));
    return found ? std::optional<Value>{detail::unpack<Value>(*found, in())} : std::nullopt;
  }

  /// True if the table has an element with this key.
  [[nodiscard]] bool contains(const Key& key) const {
    return get_row(detail::ordered(key)).has_value();
  }

  /// Creates or replaces an element.
  void put(const Key& key, const Value& value) {
    put_row(detail::ordered(key), encode(value));
  }

  /// Removes an element. Returns false if there was none.
  bool erase(const Key& key) {
    return erase_row(detail::ordered(key));
  }

  /// Returns the element with the lowest key. Unset: the table is empty.
  [[nodiscard]] std::optional<element> first() const {
    auto found = list(1);
    return found.empty() ? std::nullopt : std::optional<element>{std::move(found.front())};
  }

  /// Returns up to `limit` elements in the order of their keys, beginning at the first one or at `from`.
  [[nodiscard]] std::vector<element> list(std::size_t limit, const std::optional<Key>& from = {}) const {
    std::vector<element> found;
    for (const auto& [key, value] : list_rows(from ? detail::ordered(*from) : std::string{}, limit))
      found.emplace_back(detail::from_ordered<Key>(key), detail::unpack<Value>(value, in()));
    return found;
  }

  using table_base::clear;
  using table_base::empty;
  using table_base::size;
};

// -- inspection -------------------------------------------------------------------------------------------------------

/// Maximum `limit` of a list. A page also ends after about 1 MiB, and only `next` tells whether another one follows.
inline constexpr std::size_t inspection_page_max = 1000;

/// Lists the actors of a type that have a state, in the order of their names' bytes. The pages show each actor once that
/// exists all the time. `invalid_argument`: no leader knows the type.
struct list_actors {
  std::string type;        ///< Name of the actors' struct in its `KOMMANDER_FIELDS`.
  std::string after = {};  ///< `next` of the previous page, or any name. Empty: from the first actor.
  std::size_t limit = 100; ///< 1 to `inspection_page_max`.
};

/// Answer to `list_actors`.
struct actor_page {
  std::vector<std::string> names;       ///< Names of the actors, ascending by their bytes.
  std::optional<std::string> next = {}; ///< Value of `after` for the next page. Unset: this is the last one.
};

/// Shows an actor with all its acknowledged changes, and runs no handler. `not_found`: it has no state. `invalid_argument`: its
/// leader does not know the type. `unknown_fields`: a newer release has written the state.
struct show_actor {
  durable_id actor; ///< Type and name of the actor.
};

/// Answer to `show_actor`.
struct actor_details {
  std::string state;             ///< As JSON. A table shows no rows.
  std::uint64_t state_bytes = 0; ///< Encoded size, for `durable_state_bytes_max`.
  std::uint64_t outbox = 0;      ///< Messages that the actor has sent, and that no receiver has acknowledged yet.
  std::uint64_t timers = 0;      ///< Timers that are set. The count stops at `inspection_page_max`, or after 8 MiB.
};

/// Kind of an `actor_problem`.
enum class problem_kind : std::uint8_t {
  dead_letter,    ///< A message or timer has failed for good. It stays until `retry_problem` or `delete_problem`.
  failing_effect, ///< The handler of an effect throws, or is missing. The leader repeats it.
  waiting_message, ///< The receiver cannot take its next message of this sender. The later ones of the pair wait behind it.
  waiting_timer, ///< A timer is due, and the leader does not know its message or its actor.
};

/// Returns the name of the value, or "invalid" for an unknown number.
std::string_view to_string(problem_kind x) noexcept;

/// Lists problems in the order of their kinds, types and actors.
struct list_problems {
  std::string type = {};                 ///< Type of `actor_problem::actor`. Empty: all types.
  std::optional<problem_kind> kind = {}; ///< Unset: all kinds.
  std::string after = {};                ///< `next` of the previous page. Empty: from the first problem.
  std::size_t limit = 100;               ///< 1 to `inspection_page_max`.
};

/// Message, timer or effect that has failed, or that cannot continue.
struct actor_problem {
  std::string id; ///< Hexadecimal digits. It stays the same while the problem lasts, and names no later message.
  problem_kind kind = problem_kind::dead_letter; ///< Kind of the problem.
  durable_id actor;                              ///< Sender of the message, or owner of the timer or the effect.
  durable_id receiver;                           ///< Receiver of the message. For a timer or an effect: `actor`.
  std::string message;                           ///< Lasting name of the message or the effect.
  /// The message or effect as JSON. Empty: the leader cannot read it, or the JSON has more than 64 KiB.
  std::string content;
  std::string reason;         ///< Text of the last failure.
  std::uint64_t attempts = 0; ///< Failures of an effect, or repetitions of a message or timer. 0 for a dead letter.
  /// Time of the log since 1970 at which the message has failed, the effect was emitted, or the timer was due. 0: a waiting message.
  std::chrono::milliseconds time{0};
};

/// Answer to `list_problems`.
struct problem_page {
  std::vector<actor_problem> problems;  ///< In the order of their kinds, types and actors.
  std::optional<std::string> next = {}; ///< Value of `after` for the next page. Unset: this is the last one.
};

/// Sends a dead letter to its receiver again, or repeats an effect, message or timer now. `not_found`: the problem has ended.
/// So the request can be repeated after any error.
struct retry_problem {
  std::string id; ///< `actor_problem::id`.
};

/// Removes the dead letter, effect, message or timer for good. Errors: as for `retry_problem`.
struct delete_problem {
  std::string id; ///< `actor_problem::id`.
};

/// Counts in the whole cluster. It asks each partition once, and takes no longer with more actors. During a split or a merge,
/// actors that move may count twice.
struct count_actors {};

/// Figures of one type of durable actors in the whole cluster.
struct type_counts {
  std::string type;                   ///< Name of the struct in its `KOMMANDER_FIELDS`.
  std::uint64_t actors = 0;           ///< Actors that have a state.
  std::uint64_t outbox = 0;           ///< Messages of these actors that no receiver has acknowledged yet.
  std::uint64_t waiting_messages = 0; ///< Problems of the kind `waiting_message`: at most one for each pair of actors.
  std::uint64_t timers = 0;           ///< Timers that are set, with the waiting ones.
  std::uint64_t waiting_timers = 0;   ///< Problems of the kind `waiting_timer`.
  std::uint64_t effects = 0;          ///< Effects without a confirmation, with the failing ones.
  std::uint64_t failing_effects = 0;  ///< Problems of the kind `failing_effect`.
  std::uint64_t dead_letters = 0;     ///< Problems of the kind `dead_letter`.
};

/// Answer to `count_actors`.
struct actor_counts {
  std::vector<type_counts> types; ///< Each type that a leader knows or stores, ascending.
};

// For `call` and `ask`; see kommander/call.hpp.
actor_page answer_to(const list_actors&);
actor_details answer_to(const show_actor&);
problem_page answer_to(const list_problems&);
operation_result answer_to(const retry_problem&);
operation_result answer_to(const delete_problem&);
actor_counts answer_to(const count_actors&);

/// Local actor that asks the leaders of all partitions (include/reference/durable-operations.md). It answers each failure with an
/// error, and ends with its last reference.
///
///   auto accounts = kommander::call(bank->inspector(), kommander::list_actors{"account"});
using durable_inspector =
  cafx::typed<actor_page(list_actors), actor_details(show_actor), problem_page(list_problems),
              operation_result(retry_problem), operation_result(delete_problem), actor_counts(count_actors)>;

// -- nodes and clients ------------------------------------------------------------------------------------------------

/// Circumstances of an effect at its handler.
struct effect_info {
  std::string id;   ///< Lasting id, 32 hexadecimal digits. Give it to the other service, which can then drop a repeat.
  durable_id actor; ///< Actor that has emitted the effect.
  std::uint64_t failures = 0; ///< Number of recorded failures so far.
};

namespace detail {
using effect_view = failure_or<std::string> (*)(const bytes&);
} // namespace detail

/// Options of `spawn_durable` besides the settings of the node.
struct durable_options {
  /// Memory for all caches and unwritten changes, whatever the number of actors. At least 8 MiB.
  std::size_t memory_bytes = std::size_t{256} << 20;
  /// Minimum time for which an actor remembers an idempotency key; 1 s to 10 years. It is steady time, so no clock
  /// shortens it, and downtime does not count.
  std::chrono::milliseconds key_retention = std::chrono::hours{24};
  std::chrono::milliseconds timeout{
    30'000}; ///< Time after which a request through a handle ends in any case; 10 ms to 1 h.
  std::vector<http_route> http_routes = {};   ///< Routes of the application, as in `raft_parts`.
  std::vector<event_listener> listeners = {}; ///< As in `raft_parts`.
  /// By the name of the effect. Use `on_effect`.
  std::map<std::string, std::function<void(const bytes&, const effect_info&)>, std::less<>> effects = {};
  std::vector<detail::http_offer> offers = {}; ///< Use `offer` or `offer_http`.
  /// Shows an effect as JSON. Use `on_effect`.
  std::map<std::string, detail::effect_view, std::less<>> effect_views = {};
  std::function<application_report()> report = {}; ///< As in `raft_parts`. Its result follows that of the library.

  /// Sets the handler of an effect: `on_effect<mail>([](const mail&, const effect_info&) { … })`. Its return confirms the effect. After an
  /// exception it runs again, with pauses from 0.5 s to 5 min. It may block, and runs on up to 8 threads at a time.
  template <class Effect, class Handler>
  durable_options& on_effect(Handler handler) {
    constexpr bool fits = std::is_invocable_v<const Handler&, const Effect&, const effect_info&>;
    static_assert(fits,
                  "the handler of an effect takes (const Effect&, const kommander::effect_info&), and is not mutable");
    if constexpr (fits) {
      static_assert(std::is_void_v<std::invoke_result_t<const Handler&, const Effect&, const effect_info&>>,
                    "the handler of an effect returns nothing: it reports a failure by an exception");
      effect_views[detail::name_of<Effect>()] = detail::json_of_encoded<Effect>;
      effects[detail::name_of<Effect>()] = [handler](const bytes& payload, const effect_info& about) {
        handler(detail::value_or_throw(decode<Effect>(payload)), about);
      };
    }
    return *this;
  }

  /// Offers these messages of `T` to client processes. A `const` handler then needs the permission `read`, and any other
  /// one `write`. A message that is not offered gets `unauthorized`, unless an administrator or a node sends it.
  template <class T, class... Messages>
  durable_options& offer() {
    static_assert(sizeof...(Messages) > 0, "name each message that callers may send: offer<account, deposit>()");
    if constexpr ((detail::check_message<T, Messages>() && ...))
      (offers.push_back({detail::name_of<T>(), detail::name_of<Messages>(), detail::reads<T, Messages>}), ...);
    return *this;
  }

  /// Offers these messages of `T` as `offer` does, and also at the HTTP port, as JSON: `POST /v1/actors/<type>/<name>/<message>`.
  template <class T, class... Messages>
  durable_options& offer_http() {
    static_assert(sizeof...(Messages) > 0, "name each message that callers may send: offer_http<account, deposit>()");
    (offers.push_back(detail::offer_of<T, Messages>()), ...);
    return *this;
  }
};

/// Typed CAF handle of a durable actor: it takes each message of `T`, and answers with the handler's result. Use `request`, `send`,
/// `ask` or `call`. Messages of one sender are handled in their order. For an error, `outcome` tells whether the message has taken effect.
/// The handle is local to its process, and ends with its last reference or its node. Later requests get `stopping`. The error of a
/// one-way `send` becomes a line in the log. See include/reference/durable-handles.md.
template <class T>
using durable_handle = typename detail::handle_of<T>::type;

/// Lets the application repeat a request, from any process: the actor handles it once, and each repetition gets the first
/// answer. The key belongs to one actor. Its use with another message gets `invalid_argument`.
struct idempotency_key {
  std::string text; ///< 1 to `durable_name_bytes_max` bytes.
};

/// Way to the durable actors of a cluster. Copies share it, and any thread may use it. They keep their node or client alive, and
/// handles do not.
class durable_client {
public:
  /// `to`: a `raft_actor` of this process, or a `client_actor`. Null throws `std::invalid_argument`. `timeout`: as in
  /// `durable_options`; it is moved into that range. `seed`: as in `client_config`.
  durable_client(const feed_source& to, std::chrono::milliseconds timeout, std::uint64_t seed = 0);

  /// Returns a handle, without a message to the cluster. The first message to a name finds a default object. A name has 1 to
  /// `durable_name_bytes_max` bytes, and no zero byte; with another one, each request gets `invalid_argument`.
  template <class T>
  [[nodiscard]] durable_handle<T> actor(std::string_view name, std::optional<idempotency_key> key = {}) const {
    return detail::handle_of<T>::spawn(gateway_, name, key ? std::optional{std::move(key->text)} : std::nullopt);
  }

  /// Returns the handle of the actor that `to` names.
  template <class T>
  [[nodiscard]] durable_handle<T> actor(const ref<T>& to, std::optional<idempotency_key> key = {}) const {
    return actor<T>(to.name, std::move(key));
  }

  /// Returns the receiver of `list_actors`, `list_problems` and the other requests of operators. Each ends within the timeout.
  [[nodiscard]] durable_inspector inspector() const;

protected:
  detail::gateway_ptr gateway_; ///< Sends the requests of all handles.

private:
  feed_source source_;
  std::chrono::milliseconds timeout_;
};

/// Node with durable actors. It stops as a node of `spawn_raft` does; copies of this object count as its handles.
class durable_node : public durable_client {
public:
  /// Combines a node with the way to its actors. `spawn_durable` calls it.
  durable_node(raft_actor node, durable_client client) : durable_client{std::move(client)}, node_{std::move(node)} {}

  /// Returns the raft actor, for `stop`, the status, splits and members.
  [[nodiscard]] const raft_actor& node() const noexcept {
    return node_;
  }

  /// Blocks until SIGTERM or SIGINT, and then stops the node in order: see `kommander::serve_until_signal`.
  call_result<done> serve_until_signal() const;

private:
  raft_actor node_;
};

namespace detail {

/// Replacements for the test kit, and for tests of disks and transports.
struct durable_setup {
  std::string folder = {}; ///< Folder of the store.
  bool own_threads = true; ///< As in `store_options`; also for handlers and effects.
  std::uint64_t seed = 0;  ///< Seed of all random ids; must be unique among all starts. 0: from the operating system.
};

/// Parts of a node with durable actors, between the opening of the store and the start of the raft actor.
class durable_parts {
public:
  virtual ~durable_parts() = default;

  [[nodiscard]] virtual machine_handle machine() const = 0;

  /// Adds routes, listeners and reports.
  virtual void complete(raft_parts& parts) const = 0;

  /// Starts the hosts of `node`, which has got `machine()`. Release this object afterwards, because it keeps the store open.
  virtual failure_or<durable_node> serve(const raft_actor& node) = 0;
};

failure_or<std::unique_ptr<durable_parts>> open_durable(caf::actor_system& system, std::vector<durable_type> types,
                                                        durable_options options, const durable_setup& setup);

failure_or<durable_node> spawn_durable(caf::actor_system& system, raft_config config, std::vector<durable_type> types,
                                       durable_options options);

} // namespace detail

/// `failure_or` of a start. It explains a missing `->`.
template <class Client>
class [[nodiscard]] durable_result : public failure_or<Client> {
public:
  using failure_or<Client>::failure_or;

  /// Takes the client or the error.
  durable_result(failure_or<Client> from) : failure_or<Client>{std::move(from)} {} // NOLINT: implicit on purpose

  /// Gives one compiler error, which names the remedy.
  template <class T, class... Arguments>
  durable_handle<T> actor(const Arguments&...) const {
    static_assert(sizeof(T) == 0, "this is a failure_or: check it, and write bank->actor<...>(name)");
    return {};
  }
};

/// Starts a node that hosts durable actors of these types, with its log and its store in `config.data_dir`. Give all nodes the same
/// types, except during an upgrade. `split_bytes` 0 becomes 256 MiB, and `payload_bytes_max` must be at least 4 MiB. It blocks, and an error names the setting, folder or port.
template <class... Types>
KOMMANDER_NEEDS_ROCKSDB durable_result<durable_node> spawn_durable(caf::actor_system& system, raft_config config,
                                                                   durable_options options = {}) {
  return detail::spawn_durable(system, std::move(config), detail::describe_all<Types...>(), std::move(options));
}

/// Returns the way to the durable actors for a process without a node, through the client ports. `timeout`: as in `durable_options`.
/// An error names the invalid setting.
KOMMANDER_NEEDS_ROCKSDB
durable_result<durable_client> connect_durable(caf::actor_system& system, client_config config,
                                               std::chrono::milliseconds timeout = std::chrono::seconds{30});

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'860, kommander::list_actors)
KOMMANDER_LOCAL_MESSAGE(20'861, kommander::actor_page)
KOMMANDER_LOCAL_MESSAGE(20'862, kommander::show_actor)
KOMMANDER_LOCAL_MESSAGE(20'863, kommander::actor_details)
KOMMANDER_LOCAL_MESSAGE(20'864, kommander::list_problems)
KOMMANDER_LOCAL_MESSAGE(20'865, kommander::problem_page)
KOMMANDER_LOCAL_MESSAGE(20'866, kommander::retry_problem)
KOMMANDER_LOCAL_MESSAGE(20'867, kommander::delete_problem)
KOMMANDER_LOCAL_MESSAGE(20'868, kommander::count_actors)
KOMMANDER_LOCAL_MESSAGE(20'869, kommander::actor_counts)
