/// Durable actors: named objects that cannot lose their state (docs/reference/durable-actors.md).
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

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "kommander/call.hpp"
#include "kommander/client.hpp"
#include "kommander/detail/durable_handle.hpp"
#include "kommander/detail/durable_index.hpp"
#include "kommander/detail/durable_type.hpp"
#include "kommander/detail/effect_handler.hpp"
#include "kommander/detail/needs_rocksdb.hpp"
#include "kommander/encoding.hpp"
#include "kommander/raft.hpp"

/// Declares a struct with `KOMMANDER_FIELDS` as a durable actor and lists its messages, including timer messages. Place
/// it after the struct, in the same namespace. The type names in `KOMMANDER_FIELDS` are stored, so keep them stable.
///
/// Each message needs a public `on(const Message&)` or `on(const Message&, kommander::context&)`, which returns the
/// response. A `const` handler with no context or a `const` one is a *read* and appends no entry. To reject a message,
/// `throw rejection{reason}`. Any exception rolls the actor back. Handlers for an `outcome_of`
/// are found without being listed.
///
/// Actors run in parallel. A handler may run several times for a message, so use `context::emit` for side effects.
#define KOMMANDER_DURABLE(type, ...)                                                                                   \
  [[maybe_unused]] inline ::kommander::detail::message_list<__VA_ARGS__> kommander_durable_messages(                   \
    ::kommander::detail::fields_of<type>) noexcept {                                                                   \
    ::kommander::detail::find_outcome_handlers<type>();                                                                \
    ::kommander::detail::report_definition<type __VA_OPT__(, ) __VA_ARGS__>();                                         \
    return {};                                                                                                         \
  }

/// Declares a secondary index over fields of a durable actor, as an `actor_index` with this name
/// (docs/reference/durable-indexes.md). Place it after `KOMMANDER_DURABLE`:
///
///   KOMMANDER_INDEX(article, by_tag, tags, created)
///
/// A field is an integer, `bool`, enum, duration, time point, `std::string` or `ref`, and may be nested, as in
/// `address.city`. A vector, array, set or optional of these gives one entry for each element.
#define KOMMANDER_INDEX(type, name, ...) KOMMANDER_DECLARE_INDEX(false, type, name, __VA_ARGS__)

/// Declares an index in which no two actors may have the same values, as a `unique_key` with this name
/// (docs/reference/durable-unique-keys.md):
///
///   KOMMANDER_UNIQUE(user, by_email, email)
///
/// A write that takes another actor's values is rejected, which `has_code(error, by_email)` tells from other rejections.
/// An empty optional is exempt, and so is a key whose strings are all empty.
#define KOMMANDER_UNIQUE(type, name, ...) KOMMANDER_DECLARE_INDEX(true, type, name, __VA_ARGS__)

namespace kommander {

// Not settings, because all nodes must agree on them. A message that exceeds one fails with the size in its error.
/// Maximum length of an actor name, timer name, idempotency key or table key.
inline constexpr std::size_t durable_name_bytes_max = 512;
/// Maximum length of the type name of an actor, message or effect.
inline constexpr std::size_t durable_type_name_bytes_max = 128;
/// Limit on pending requests per `durable_client`. Further ones fail with `proposal_queue_full`.
inline constexpr std::size_t durable_requests_max = 65'536;
/// Limit on the total size of those requests.
inline constexpr std::size_t durable_request_bytes_max = std::size_t{64} << 20;
/// Limit on the waits and watches of a `durable_client`. Their reads may take another `durable_request_bytes_max`.
inline constexpr std::size_t durable_waits_max = 32'768;
/// Maximum encoded size of a message, response, effect or table value.
inline constexpr std::size_t durable_message_bytes_max = std::size_t{512} << 10;
/// Maximum encoded size of an actor, excluding its table rows.
inline constexpr std::size_t durable_state_bytes_max = std::size_t{1} << 20;
/// Maximum size of all rows, messages, timers and effects that one handler writes.
inline constexpr std::size_t durable_outcome_bytes_max = std::size_t{3} << 19;
/// Once an actor has this many undelivered messages, its mutating requests fail with `proposal_queue_full`.
inline constexpr std::size_t outbox_messages_max = 10'000;
/// The corresponding limit on the total size of an actor's undelivered messages.
inline constexpr std::size_t outbox_bytes_max = std::size_t{64} << 20;
/// Limit on an actor's pending promises. A request that would exceed it fails with `proposal_queue_full`, and a message
/// or timer waits.
inline constexpr std::size_t pending_promises_max = 4096;
/// Maximum number of indexes of an actor type.
inline constexpr std::size_t indexes_max = 16;
/// Maximum size of the values in one index entry. A number takes 8 bytes, and a string 2 more than its length.
inline constexpr std::size_t index_value_bytes_max = 1024;
/// Maximum number of entries that one actor has in one index.
inline constexpr std::size_t index_entries_max = 256;
/// The same for a unique key.
inline constexpr std::size_t unique_entries_max = 32;
/// Maximum total size of those entries. Each also holds the actor's type and name, and takes 44 further bytes.
inline constexpr std::size_t index_entries_bytes_max = std::size_t{32} << 10;
/// Maximum number of actors in a transaction or a snapshot read, including the one that starts it.
inline constexpr std::size_t transaction_actors_max = 32;
/// Maximum size of a transaction: its enlisted messages, and the states and all output of the actors that it changes.
inline constexpr std::size_t transaction_bytes_max = std::size_t{3} << 19;

// -- within a handler -------------------------------------------------------------------------------------------------

/// A reference to a durable actor of type `T`, for use in state and messages.
template <class T>
struct ref {
  std::string name; ///< Name of the actor; see `is_valid`.

  /// True if the name has 1 to `durable_name_bytes_max` bytes and no NUL. `send` throws for an invalid name.
  [[nodiscard]] bool is_valid() const noexcept {
    return !name.empty() && name.size() <= durable_name_bytes_max && !name.contains('\0');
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

/// How an ask or an effect has ended: with a value, with a rejection, or unknown (docs/reference/durable-workflows.md).
/// A message from `context::send` has an outcome only if it is rejected. `Value` is the return type of the receiver's
/// handler or of the effect's function. Omit it if there is none, or if the actor does not need it.
///
/// The handler must check the outcome: with `ok` or `is_rejected`, and an unknown one with `is_unknown`. Otherwise it
/// fails. If a handler fails or is missing, or if its actor has been destroyed, the outcome becomes a dead letter.
template <class Message, class Value>
class outcome_of : public detail::outcome_base {
public:
  Message message; ///< The original message or effect.

  /// True if the call has succeeded.
  [[nodiscard]] bool ok() const noexcept {
    return check_for(detail::handler_kind::completed);
  }

  /// True if the call has succeeded.
  explicit operator bool() const noexcept {
    return ok();
  }

  /// True if the call has failed for certain: the receiver has thrown, its workflow has failed, or the effect's function
  /// has thrown a `rejection`.
  [[nodiscard]] bool is_rejected() const noexcept {
    return check_for(detail::handler_kind::rejected);
  }

  /// True if the call may or may not have taken effect: an effect was cancelled or has used up its attempts, a promise
  /// was broken, or an operator has purged the call.
  [[nodiscard]] bool is_unknown() const noexcept {
    return check_for(detail::handler_kind::unknown);
  }

  /// Returns what the call has returned. Throws `std::logic_error` if it has failed.
  decltype(auto) value() const {
    require_success();
    if constexpr (!std::is_void_v<Value>)
      return std::as_const(*value_);
  }

  /// Returns why the call has failed, in up to 1,024 bytes. Empty after a success.
  [[nodiscard]] const std::string& reason() const noexcept {
    return content_.reason;
  }

  /// True if the receiver's handler has failed unexpectedly, rather than throwing a `rejection`.
  [[nodiscard]] bool is_bug() const noexcept {
    return content_.is_bug;
  }

  /// True if the call has succeeded, or if it has started a workflow that failed only later. In contrast to a handler
  /// that throws, such a workflow has not been rolled back.
  [[nodiscard]] bool is_applied() const noexcept {
    return content_.is_applied || content_.kind == detail::handler_kind::completed;
  }

  /// Returns the `effect_info::id` of all attempts, by which to look them up or undo them. Empty for a message.
  [[nodiscard]] const std::string& id() const noexcept {
    return content_.id;
  }

  /// States that the handler does the same however the call has ended.
  void ignore() const noexcept {
    is_checked_ = true;
  }

private:
  template <class>
  friend class detail::object_of;

  outcome_of(Message original, const detail::call_outcome& content)
    : outcome_base{content},
      message{std::move(original)} {}

  std::optional<std::conditional_t<std::is_void_v<Value>, std::monostate, Value>> value_;
};

/// The response to a request that a later handler delivers (docs/reference/durable-workflows.md). A handler gets one from
/// `context::make_promise`, keeps a copy in the actor's state, and returns it. Its caller, and every retry with the
/// same idempotency key, then gets the result, even after `destroy`.
///
/// The first result counts: the functions that settle a promise do nothing unless it is pending. They work only within a
/// handler that is not `const`. A promise that is overwritten, erased or destroyed while it is pending is *broken*.
template <class T = void>
class promise : public detail::promise_base {
public:
  using value_type = T; ///< What the caller receives.

  /// `pending()` is true from `context::make_promise` until this promise or a copy of it is settled.
  using promise_base::pending;

  /// `reject(reason)` ends the request with `status::workflow_failed`. The actor's changes stay.
  using promise_base::reject;

  /// Like `reject(reason)`, with a code that callers test with `has_code`; see `rejection`.
  template <class Code>
  requires(std::is_enum_v<Code>) void reject(Code code, const std::string& reason) {
    reject(rejection{code, reason}.what());
  }

  /// `abandon(reason)` ends the request with `status::broken_promise`, for a workflow that does not know its result.
  using promise_base::abandon;

  /// Responds with a value of up to `durable_message_bytes_max` bytes.
  void deliver(const std::conditional_t<std::is_void_v<T>, std::monostate, T>& value) requires(!std::is_void_v<T>) {
    settle(status::success, detail::encode_trimmed(value));
  }

  /// Responds without a value.
  void deliver() requires std::is_void_v<T> {
    settle(status::success, {});
  }

  /// Passes on how a call has ended, like `deliver`, `reject` or `abandon`. If the promise is pending, this counts as a
  /// check of the outcome.
  template <class Message, class Value>
  void deliver(const outcome_of<Message, Value>& result) {
    constexpr bool fits = std::is_void_v<T> || std::is_convertible_v<Value, T>;
    static_assert(fits, "the outcome's Value is not that of the promise: check the outcome, and then call "
                        "deliver(value) or reject(reason)");
    if (!pending())
      return;
    result.ignore();
    if (result.is_rejected()) // the code keeps the text of an exception from callers without the grant `inspect`
      reject(result.is_bug() ? "handler_failed: " + result.reason() : result.reason());
    else if (result.is_unknown())
      abandon("the outcome of " + std::string{detail::name_of<Message>()} + " is unknown: " + result.reason());
    else if constexpr (std::is_void_v<T>)
      deliver();
    else if constexpr (fits)
      deliver(result.value());
  }

  friend constexpr const char* kommander_type_name(detail::fields_of<promise>) noexcept {
    return "promise";
  }

  template <class Self, class Visit>
  friend void kommander_fields(detail::fields_of<promise>, Self& self, Visit& visit) {
    visit("number", number_field(self));
  }

private:
  friend class context;

  static auto& number_field(auto& self) noexcept {
    return self.number_;
  }
};

/// Makes a request safe to retry from any process: the actor handles it once, and duplicates get the first response.
/// Keys are scoped to one actor. Reusing a key with a different message or credential fails with `key_conflict`. For an
/// effect, it is the id by which the external service deduplicates.
struct idempotency_key {
  std::string text; ///< The key, 1 to `durable_name_bytes_max` bytes.
};

/// Throw this in a read to make the caller wait. The read runs again after the actor has changed. In any other handler it
/// is a bug.
struct not_yet {};

/// Everything a handler can do besides changing its object. These actions commit atomically with the state change.
/// Invalid arguments throw. Once the handler has returned, every function throws `std::logic_error`.
class context {
public:
  context(const context&) = delete;
  context& operator=(const context&) = delete;

  /// Returns the name of this actor.
  [[nodiscard]] const std::string& name() const {
    return current().self().name;
  }

  /// Returns the log clock, as time since 1970. It is never earlier than anything that caused this message.
  [[nodiscard]] std::chrono::milliseconds now() const {
    return current().now();
  }

  /// Returns `now()` as a time point, for `send_at` and calendar arithmetic.
  [[nodiscard]] std::chrono::sys_time<std::chrono::milliseconds> time() const {
    return std::chrono::sys_time<std::chrono::milliseconds>{now()};
  }

  /// Returns the durable actor that sent this message or outcome. Unset for an external request, a timer or an effect.
  [[nodiscard]] const std::optional<durable_id>& sender() const {
    return current().sender();
  }

  /// Sends a message to an actor in any partition. Delivery is exactly once, and in order per sender and receiver. The
  /// handler's result is discarded, so use `ask` to receive it. `T` must be listed in `spawn_durable`.
  template <class T, class Message>
  void send(std::string_view name, const Message& message) {
    if constexpr (detail::check_message<T, Message>())
      current().send({detail::name_of<T>(), std::string{name}}, detail::pack(message));
  }

  /// Sends a message to the referenced actor, exactly once and in order.
  template <class T, class Message>
  void send(const ref<T>& to, const Message& message) {
    send<T>(to.name, message);
  }

  /// Like `send`, but this actor later receives exactly one `outcome_of<Message, Value>`, with the handler's result or its
  /// failure. If it is destroyed first, a read is cancelled, and any other outcome becomes a dead letter.
  template <class T, class Message>
  void ask(std::string_view name, const Message& message) {
    if constexpr (detail::check_message<T, Message>()) {
      detail::report_ask<Message, detail::handler_result<T, Message>>();
      current().ask({detail::name_of<T>(), std::string{name}}, detail::pack(message));
    }
  }

  /// Asks the referenced actor.
  template <class T, class Message>
  void ask(const ref<T>& to, const Message& message) {
    ask<T>(to.name, message);
  }

  /// Enlists a message in a transaction with this handler (docs/reference/durable-transactions.md). After this handler
  /// has returned, the receiver's runs, and both commit or neither does. If it throws, this handler fails with its error.
  /// Its result is discarded, and a `const` one is a condition. Throws within an enlisted handler, for this actor itself,
  /// and beyond `transaction_actors_max` or `transaction_bytes_max`.
  template <class T, class Message>
  void transact(std::string_view name, const Message& message) {
    if constexpr (detail::check_message<T, Message>())
      current().transact({detail::name_of<T>(), std::string{name}}, detail::pack(message));
  }

  /// Enlists a message to the referenced actor.
  template <class T, class Message>
  void transact(const ref<T>& to, const Message& message) {
    transact<T>(to.name, message);
  }

  /// Lets this handler deal with a rejection of its own transaction, by a participant or a unique key. It is unset at
  /// first. If the transaction is then rejected, the handler is rolled back and runs again, and now gets the error:
  ///
  ///   if (const auto& error = here.transaction_rejection())
  ///     return refund(error->message, here);
  ///   here.transact<stock>(item, take{});
  ///
  /// A handler that does not call this fails with that error. So does one whose second transaction is rejected too.
  [[nodiscard]] const std::optional<failure>& transaction_rejection() {
    return current().transaction_rejection();
  }

  /// Creates the promise for the current request. The handler must return it, and either settle it or keep it in the
  /// actor's state. Throws for a second one.
  template <class T = void>
  [[nodiscard]] promise<T> make_promise() {
    promise<T> made;
    made.number_ = current().make_promise();
    return made;
  }

  /// Sends a message to `sender()`. Throws if there is none, or if its type has no handler for the message.
  template <class Message>
  void reply(const Message& message) {
    current().reply(detail::pack(message), typeid(Message));
  }

  /// Sets a timer, replacing any with the same name. This actor receives `message` exactly once, after at least
  /// `delay`. The message must be listed in its `KOMMANDER_DURABLE`. Any duration converts to `delay` without overflow,
  /// and is capped at 10,000 years. If the handler throws, the timer stays until it is cancelled, replaced or retried.
  template <class Message>
  void send_after(std::string_view timer, std::chrono::duration<double, std::milli> delay, const Message& message) {
    set_timer(timer, detail::timer_schedule::form::delay, delay, message);
  }

  /// Like `send_after`, but fires once the log clock has reached `date`, any `system_clock` time point. A past one fires at once.
  template <class Message>
  void send_at(std::string_view timer, std::chrono::sys_time<std::chrono::duration<double, std::milli>> date,
               const Message& message) {
    set_timer(timer, detail::timer_schedule::form::date, date.time_since_epoch(), message);
  }

  /// Like `send_after`, but fires at each multiple of `period` from now, until it is cancelled or replaced. `period` is at
  /// least 10 ms. Ticks that are missed, as in an outage, merge into one. A failing handler does not stop the timer.
  template <class Message>
  void send_every(std::string_view timer, std::chrono::duration<double, std::milli> period, const Message& message) {
    set_timer(timer, detail::timer_schedule::form::period, period, message);
  }

  /// Cancels the timer or pending effect with this name, if there is one. A timer's message will not arrive, even if it is
  /// already due. An effect starts no further attempt, and its outcome follows this handler, as unknown.
  void cancel(std::string_view name) {
    current().cancel(name);
  }

  /// Schedules an external call, such as a payment, which the handler from `durable_options::on_effect` makes after the
  /// commit. It ends in one `outcome_of<Effect, Value>`. Throws if this node has no such handler, or if that returns a
  /// value and this actor does not handle the outcome.
  ///
  /// `key`, such as an order number, replaces the `effect_info::id`. It stays the same however a handler runs again after a
  /// restore. Only the service deduplicates by it: each `emit` is a call of its own.
  template <class Effect>
  void emit(const Effect& effect, const std::optional<idempotency_key>& key = {}) {
    emit_effect(std::nullopt, effect, key);
  }

  /// Emits an effect with a name for `cancel`. Throws if a timer or a pending effect has that name, or if the effect is ordered.
  template <class Effect>
  void emit(std::string_view name, const Effect& effect, const std::optional<idempotency_key>& key = {}) {
    emit_effect(name, effect, key);
  }

  /// Deletes the state, tables and timers when the handler returns. The next message finds a default-constructed
  /// object. Sent messages, effects, idempotency keys and results are kept, and pending promises are broken. A later timer, `ask` or `table::put` throws.
  void destroy() {
    current().destroy();
  }

private:
  friend class detail::context_lease;

  constexpr context() noexcept = default;

  /// Throws if the handler has returned.
  [[nodiscard]] detail::invocation& current() const;

  template <class Message>
  void set_timer(std::string_view name, detail::timer_schedule::form is, std::chrono::duration<double, std::milli> when,
                 const Message& message) {
    current().set_timer(name, {is, detail::bounded_delay(when)}, detail::pack(message), typeid(Message));
  }

  template <class Effect>
  void emit_effect(std::optional<std::string_view> name, const Effect& effect,
                   const std::optional<idempotency_key>& key) {
    current().emit(name, key ? std::optional<std::string_view>{key->text} : std::nullopt, detail::pack(effect),
                   typeid(Effect));
  }

  std::atomic<detail::invocation*> invocation_ = nullptr;
};

/// The result of `table::list`: a `std::vector` that can also be piped into a view, as in `list(10) | std::views::keys`.
template <class Element>
struct row_list : std::vector<Element> {
  using std::vector<Element>::vector;
  using std::vector<Element>::operator=;

  /// `list` returns a constant, so that changing a copy does not compile. A standard view cannot own a constant.
  template <class Adaptor>
  friend auto operator|(const row_list&& rows, Adaptor&& adaptor) {
    return std::views::as_const(std::vector<Element>(rows)) | std::forward<Adaptor>(adaptor);
  }
};

/// An ordered map for large state, stored and loaded row by row. It must be a direct member of a durable actor and
/// works only inside a handler. `Key` is an integer, enum, duration, time point, `std::string`, or a pair or tuple of these. `Value`
/// is any encodable type. Accessors return read-only copies: assign one to a variable, change it and `put` it back.
///
/// `size()`, `empty()` and `clear()` work as in the standard containers and take constant time.
template <class Key, class Value>
class table : public detail::table_base {
public:
  /// Key and value of one row.
  using element = std::pair<Key, Value>;

  /// Returns the value for a key, if present.
  [[nodiscard]] const std::optional<Value> get(const Key& key) const {
    auto found = get_row(detail::ordered(key));
    return found ? std::optional<Value>{detail::unpack<Value>(*found, in())} : std::nullopt;
  }

  /// True if the table has an element with this key.
  [[nodiscard]] bool contains(const Key& key) const {
    return get_row(detail::ordered(key)).has_value();
  }

  /// Creates or replaces an element.
  void put(const Key& key, const Value& value) {
    detail::require_listed_key(key);
    put_row(detail::ordered(key), detail::encode_trimmed(value), detail::shape_of<Value>);
  }

  /// Removes an element. Returns false if there was none.
  bool erase(const Key& key) {
    return erase_row(detail::ordered(key), detail::shape_of<Value>);
  }

  /// Returns the element with the lowest key, or nothing if the table is empty.
  [[nodiscard]] const std::optional<element> first() const {
    auto found = list(1);
    return found.empty() ? std::nullopt : std::optional<element>{std::move(found.front())};
  }

  /// The argument of `list`.
  struct range {
    std::optional<Key> from = {};  ///< The lowest key, inclusive. Unset for no bound.
    std::optional<Key> until = {}; ///< The end of the keys, exclusive. Unset for no bound.
    std::size_t limit = SIZE_MAX;  ///< Maximum number of elements. By default, all in the range.
    bool reverse = false;          ///< Whether to begin at the highest key of the range.
  };

  /// Returns the elements in a range of keys: `list({.until = now, .limit = 20, .reverse = true})`.
  [[nodiscard]] const row_list<element> list(const range& keys) const {
    detail::table_scan scan{.limit = keys.limit, .reverse = keys.reverse};
    if (keys.from)
      scan.first = detail::ordered(*keys.from);
    if (keys.until)
      scan.end = detail::ordered(*keys.until);
    row_list<element> found;
    for (const auto& [key, value] : list_rows(std::move(scan)))
      found.emplace_back(detail::from_ordered<Key>(key, in()), detail::unpack<Value>(value, in()));
    return found;
  }

  /// Returns up to `limit` elements in key order, starting at `from` if it is set.
  [[nodiscard]] const row_list<element> list(std::size_t limit, const std::optional<Key>& from = {}) const {
    return list(range{.from = from, .limit = limit});
  }

  using table_base::clear;
  using table_base::empty;
  using table_base::size;
};

// -- JSON -------------------------------------------------------------------------------------------------------------

/// Converts any encodable value to JSON, as the HTTP port does (docs/reference/encoding.md). Throws like `encode`.
template <class T>
[[nodiscard]] KOMMANDER_NEEDS_ROCKSDB std::string encode_json(const T& value) {
  return detail::value_or_throw(detail::encode_json(detail::shape_of<T>, encode(value)));
}

/// Returns "null" for the result of a handler that returns nothing.
[[nodiscard]] inline std::string encode_json(done) {
  return "null";
}

/// Parses a JSON document. Omitted fields get their defaults. Safe on untrusted input. Fails with `invalid_argument`,
/// which names the field, or with `payload_too_large` if the value would take more than 64 MiB.
template <class T>
[[nodiscard]] KOMMANDER_NEEDS_ROCKSDB failure_or<T> decode_json(std::string_view text) {
  return detail::decode_query_result<T>(detail::decode_json(detail::shape_of<T>, text));
}

// -- queries ----------------------------------------------------------------------------------------------------------

/// A condition on an index of the actor type `T`, for `durable_client::find`. `Key` is the type of the first field that
/// has no value yet, or `void` if all have one.
template <class T, class Key>
class index_condition {
public:
  /// For library use only; call an `actor_index`.
  explicit index_condition(detail::index_range range) : range_{std::move(range)} {}

  /// Returns a copy in which the next field must be at least `value`.
  template <class Value>
  [[nodiscard]] index_condition from(const Value& value) const {
    return with_bound(&detail::index_range::from, value);
  }

  /// Returns a copy in which the next field must be less than `value`.
  template <class Value>
  [[nodiscard]] index_condition until(const Value& value) const {
    return with_bound(&detail::index_range::until, value);
  }

private:
  friend class durable_client;

  template <class Value>
  index_condition with_bound(std::optional<std::string> detail::index_range::*bound, const Value& value) const {
    static_assert(!std::is_void_v<Key>, "each field of the index already has a value: leave out the last one");
    auto copy = *this;
    if constexpr (!std::is_void_v<Key>)
      copy.range_.*bound = detail::encode_index_value<Key>(value, copy.range_.error);
    return copy;
  }

  detail::index_range range_;
};

/// An index of the actor type `T`, as `KOMMANDER_INDEX` declares it. `Keys` are the types of its fields or their elements.
template <class T, class... Keys>
class actor_index {
public:
  /// For library use only; write `KOMMANDER_INDEX`.
  explicit actor_index(const detail::index_declaration& declared) noexcept : declared_{&declared} {}

  /// Returns the condition that the leading fields have these values. Without values, every entry matches.
  template <class... Values>
  [[nodiscard]] auto operator()(const Values&... values) const {
    static_assert(sizeof...(Values) <= sizeof...(Keys), "there are more values than the index has fields");
    return match(std::index_sequence_for<Values...>{}, values...);
  }

protected:
  const detail::index_declaration* declared_; ///< Is never destroyed.

private:
  friend struct durable_options;

  template <std::size_t Position>
  using key_at = std::tuple_element_t<std::min(Position, sizeof...(Keys)), std::tuple<Keys..., void>>;

  template <std::size_t... Positions, class... Values>
  auto match(std::index_sequence<Positions...>, const Values&... values) const {
    detail::index_range range{.index = declared_, .has_all_fields = sizeof...(Values) == sizeof...(Keys)};
    if constexpr (sizeof...(Values) <= sizeof...(Keys))
      ((range.equal += detail::encode_index_value<key_at<Positions>>(values, range.error)), ...);
    return index_condition<T, key_at<sizeof...(Values)>>{std::move(range)};
  }
};

/// An index of the actor type `T`, as `KOMMANDER_UNIQUE` declares it. `durable_client::lookup` finds the owner of a value.
template <class T, class... Keys>
class unique_key : public actor_index<T, Keys...> {
public:
  using actor_index<T, Keys...>::actor_index;

  /// Returns the condition that an actor shares its values with another. Only data that predate the key can.
  [[nodiscard]] index_condition<T, void> duplicates() const {
    return index_condition<T, void>{{.index = this->declared_, .only_duplicates = true}};
  }

  /// True if `reason` is the rejection of a write because another actor has its value of this key.
  friend bool has_code(std::string_view reason, const unique_key& key) {
    return reason.starts_with(std::string{key.declared_->type} + '.' + key.declared_->name + ": ");
  }
};

/// Selects one page of the entries that match a condition. They are sorted by their values, and then by actor name.
struct page_options {
  std::size_t limit = 100; ///< Page size, 1 to `inspection_page_max`.
  bool reverse = false;    ///< Whether to begin with the highest values.
  std::string after = {};  ///< The `next` of the previous page of this query. Empty for the first page.
};

/// The result of a read at one of several actors.
template <class Value>
struct actor_result {
  std::string name;         ///< Name of the actor.
  failure_or<Value> result; ///< What its handler has returned, or why it has not, such as a suspension.
};

/// One page of the actors that match a condition, each with the result of a read.
template <class Value>
struct result_page {
  /// In the order of the index. It ends at 8 MiB, and omits the actors that no longer match, so it can be short or empty.
  std::vector<actor_result<Value>> actors;
  std::optional<std::string> next = {}; ///< Pass as `after` to get the next page. Unset on the last page.
};

/// A query that has not started yet. Each call of `get` or `then` runs it. It keeps its `durable_client` alive.
template <class Value>
class [[nodiscard]] durable_query {
public:
  /// Runs the query, and blocks until it has ended. The thread rules of `call` apply.
  call_result<Value> get() const {
    return convert(convert_, detail::await_query(start_));
  }

  /// Starts the query, and returns at once. `on_done` is called once, usually on a shared actor thread, and must not block.
  void then(std::function<void(failure_or<Value>)> on_done) const {
    start_([converter = convert_, on_done = std::move(on_done)](failure_or<detail::query_rows> found) {
      on_done(convert(converter, std::move(found)));
    });
  }

private:
  friend class durable_client;

  using converter_type = Value (*)(detail::query_rows&);

  durable_query(detail::query_starter start, converter_type converter)
    : start_{std::move(start)},
      convert_{converter} {}

  static failure_or<Value> convert(converter_type converter, failure_or<detail::query_rows> found) {
    return found ? failure_or<Value>{converter(*found)} : failure_or<Value>{found.error()};
  }

  detail::query_starter start_;
  converter_type convert_;
};

// -- inspection -------------------------------------------------------------------------------------------------------

/// Maximum page size of a listing. Pages also end after about 1 MiB, so check `next` to see whether more follow.
inline constexpr std::size_t inspection_page_max = 1000;

/// Lists the actors of a type that have state, sorted bytewise by name. An actor that exists throughout the listing
/// appears exactly once. Fails with `invalid_argument` for an unknown type, and `lock_conflict` if a stalled lock may hide one.
struct list_actors {
  std::string type;        ///< The actor type's name in `KOMMANDER_FIELDS`.
  std::string after = {};  ///< The previous page's `next`, or any name. Empty starts at the first actor.
  std::size_t limit = 100; ///< Page size, 1 to `inspection_page_max`.
};

/// Response to `list_actors`, and result of `durable_client::find`.
struct actor_page {
  std::vector<std::string> names;       ///< Actor names, sorted bytewise or in the order of the index.
  std::optional<std::string> next = {}; ///< Pass as `after` to get the next page. Unset on the last page.
};

/// Returns an actor's latest acknowledged state, pending work, history and table rows, without running a handler
/// (docs/reference/durable-operations.md). Fails with `not_found` if it has no state, suspension, pending work or dead
/// letter, and with `invalid_argument` for an unknown type or section.
struct show_actor {
  durable_id actor;         ///< Type and name of the actor.
  std::string section = {}; ///< An `actor_section::name`. Empty returns the first page of each.
  std::string after = {};   ///< That section's previous `next`. Empty starts at its first item.
  std::uint64_t limit = 20; ///< Page size of each section, 1 to `inspection_page_max`.
};

/// A message, timer or effect that a handler has started.
struct actor_output {
  std::string kind;                    ///< "send", "ask", "timer", "effect" or "transact".
  std::string message;                 ///< Type name of the message or effect.
  std::optional<durable_id> peer = {}; ///< The receiver of a message.
};

/// One element of an `actor_section`. Fields that do not apply are empty or 0. Times are log times since 1970.
struct actor_item {
  std::string name =
    {}; ///< Name of a timer or effect, number of a promise, scope of a suspension, or source of an input.
  std::string key = {};                ///< The key of a table row as JSON.
  std::optional<durable_id> peer = {}; ///< The other actor: a receiver, an asker or, in the history, a sender.
  std::string message = {};            ///< Type name of the message or effect, such as `take` or `rejected<take>`.
  std::string content = {};            ///< The message, effect or table value as JSON.
  std::string content_error = {};      ///< Why `content` is missing: it is too large, or the leader cannot decode it.
  std::string status = {};             ///< The phase of an effect or waiting ask, or the result of a history entry.
  std::string error = {};              ///< The last error or the reason, or why the row is unreadable.
  std::uint64_t attempts = 0;          ///< Failed attempts, or the number of runs that share a history entry.
  std::chrono::milliseconds time{0};   ///< When it began or happened.
  std::chrono::milliseconds due{0};    ///< When a timer fires, or the next attempt starts.
  std::chrono::milliseconds period{0}; ///< The interval of a periodic timer.
  std::string id = {};                 ///< The `effect_info::id`, or the trace id of a history entry.
  std::string problem = {};            ///< If it is a problem, the id for `retry_problem` and `delete_problem`.
  std::vector<actor_output> outputs = {}; ///< The first outputs of a history entry.
  std::uint64_t outputs_total = 0;        ///< The number of all its outputs.
};

/// A page of one kind of item.
struct actor_section {
  /// "suspensions", "locks", "dead_letters", "effects", "asks", "promises", "waiting_asks", "outbox", "timers", "history", or
  /// "table:" and a field name. The section "messages" has the default value of each message, and is returned only on request.
  std::string name;
  std::vector<actor_item> items = {};   ///< The history starts with its newest entry, and a table with its lowest key.
  std::optional<std::string> next = {}; ///< Pass as `after` to get the next page. Unset on the last page.
};

/// Response to `show_actor`.
struct actor_details {
  std::string state;             ///< The state as JSON, without table rows. `null` if it is absent or unreadable.
  std::uint64_t state_bytes = 0; ///< Encoded size, which counts against `durable_state_bytes_max`.
  std::uint64_t outbox = 0;      ///< Unacknowledged messages. Counting stops at `outbox_messages_max` or after 8 MiB.
  std::uint64_t timers = 0;      ///< Pending timers. Counting stops at `inspection_page_max` or after 8 MiB.
  std::uint64_t version = 0;     ///< Changes with the state, in no order; 0 without one. For `repair_actor::version`.
  std::optional<std::string> suspension = {}; ///< The reason, if the actor or its whole type is suspended.
  std::string state_error = {};               ///< Why the state is unreadable, or may be outdated because of a lock.
  std::uint64_t history_max = 0;              ///< The size given to `keep_history`; 0 if the type keeps no history.
  std::vector<actor_section> sections = {};   ///< The requested sections, including empty ones.
  std::chrono::milliseconds changed_at{0};    ///< See `actor_summary::changed_at`.
};

/// Returns the states of several actors without running a handler, with two requests for each partition.
struct show_states {
  std::string type;               ///< The actor type's name in `KOMMANDER_FIELDS`.
  std::vector<std::string> names; ///< Up to `inspection_page_max`.
};

/// One actor in an `actor_summaries`.
struct actor_summary {
  std::string name;             ///< Name of the actor.
  std::string state = {};       ///< As JSON, without table rows. Empty if it is unreadable, or larger than 2 KiB.
  std::string state_error = {}; ///< Why `state` is empty.
  /// When a handler or an operator last saved the state, as log time since 1970. 0 if that was with Kommander 0.10.
  std::chrono::milliseconds changed_at{0};
};

/// Response to `show_states`.
struct actor_summaries {
  std::vector<actor_summary> actors; ///< In the order of the names. Those without a state are omitted.
};

/// Compares a part of all indexes with the states of their actors, on the leaders. Repeat it until `next` is unset.
struct check_indexes {
  std::string after = {}; ///< The previous response's `next`. Empty starts a new check.
};

/// A difference between an index and a state.
struct index_mismatch {
  durable_id actor;   ///< The actor that the entry or the state belongs to.
  std::string index;  ///< Name of the index.
  std::string reason; ///< Whether an entry is missing or stale, or why the state cannot be compared.
};

/// Response to `check_indexes`.
struct index_check {
  std::uint64_t actors = 0;  ///< States that were compared with their entries. Unfinished backfills are left out.
  std::uint64_t entries = 0; ///< Entries that were compared with their states.
  std::vector<index_mismatch> mismatches = {}; ///< What this part has found.
  std::optional<std::string> next = {};        ///< Pass as `after` to continue. Unset at the end.
  std::uint64_t skipped = 0; ///< States that only a newer release of the application can read. Not counted in `actors`.
};

/// Kind of an `actor_problem`.
enum class problem_kind : std::uint8_t {
  dead_letter,     ///< A message or outcome failed permanently. Kept until `retry_problem` or `delete_problem`.
  failing_effect,  ///< An effect's handler throws or is missing. The leader keeps retrying.
  waiting_message, ///< The receiver cannot process this sender's next message, which blocks the later ones.
  waiting_timer,   ///< A timer's handler has failed, or the leader does not know its message or actor type.
  suspended_actor, ///< The actor is suspended. `retry_problem` resumes it.
};

/// Returns the enumerator's name, or "invalid" for an unknown number.
std::string_view to_string(problem_kind x) noexcept;

/// Lists problems, sorted by kind, type and actor.
struct list_problems {
  std::string type = {};                 ///< Filter on the type of `actor_problem::actor`. Empty matches all.
  std::optional<problem_kind> kind = {}; ///< Filter on the kind. Unset matches all.
  std::string after = {};                ///< The previous page's `next`. Empty starts at the first problem.
  std::size_t limit = 100;               ///< Page size, 1 to `inspection_page_max`.
};

/// A message, timer or effect that has failed or is stuck, or a suspended actor.
struct actor_problem {
  std::string id; ///< Hexadecimal id. Stable while the problem lasts, and never reused for a later message.
  problem_kind kind = problem_kind::dead_letter; ///< The kind of problem.
  durable_id actor;                              ///< Sender of the message, or owner of the timer or the effect.
  durable_id receiver;                           ///< Receiver of the message. Equals `actor` for a timer or effect.
  std::string message;                           ///< Type name of the message or effect, if there is one.
  /// The message or effect as JSON. Empty if the leader cannot decode it or the JSON exceeds 64 KiB.
  std::string content;
  std::string reason;         ///< The last error message.
  std::uint64_t attempts = 0; ///< Failures of an effect, or retries of a message or timer. 0 for a dead letter.
  /// Log time since 1970 when the message failed or was sent, the effect was emitted or the timer was last due.
  std::chrono::milliseconds time{0};
};

/// Response to `list_problems`.
struct problem_page {
  std::vector<actor_problem> problems;  ///< Sorted by kind, type and actor.
  std::optional<std::string> next = {}; ///< Pass as `after` to get the next page. Unset on the last page.
};

/// Redelivers a dead letter, or retries an effect, message or timer immediately. Fails with `not_found` once the
/// problem is gone, so the request is safe to retry after any error. Success means that the retry has started. Only an
/// outcome is redelivered within the request, which fails with `handler_failed` if it becomes a dead letter again.
struct retry_problem {
  std::string id; ///< The `actor_problem::id` from a listing.
};

/// Permanently deletes a dead letter, effect, message or timer. Fails with `not_found` if the problem is gone.
struct delete_problem {
  std::string id; ///< The `actor_problem::id` from a listing.
};

/// What a `repair_actor` does.
enum class repair_kind : std::uint8_t {
  suspend, ///< Starts no more handlers or effects. Requests fail with `suspended`; messages, timers and effects wait.
  resume,  ///< Ends a suspension. For a type, it also resumes the type's handlers, but not single actors.
  set,     ///< Overwrites the fields of the state that `content` names.
  send,    ///< Runs the handler of `message` ahead of the actor's queue, even if its outbox is full.
  destroy, ///< Deletes the state, tables and timers, like `context::destroy`.
  purge,   ///< Discards outgoing messages, the oldest to each receiver first. Their asks end as unknown.
  /// Discards pending effects. They start no further attempt, and end as unknown if the actor awaits their outcome.
  purge_effects,
  purge_timers, ///< Cancels timers.
  /// Ends the pause after a restore (docs/operations/disaster-recovery.md), and does nothing otherwise. It ignores `actor`.
  resume_cluster,
};

/// Returns the enumerator's name, or "invalid" for an unknown number.
std::string_view to_string(repair_kind x) noexcept;

/// An audited repair (docs/reference/durable-supervision.md). It fences any running handler of the actor: that run commits
/// nothing, and its message is handled again afterwards. Only `resume` ends a suspension.
struct repair_actor {
  durable_id actor;                        ///< For `suspend` and `resume`, an empty name selects the whole type.
  repair_kind kind = repair_kind::suspend; ///< The operation. It ignores the fields that do not name it.
  std::string reason = {};                 ///< `suspend`: shown to operators and in findings; up to 1,024 bytes.
  std::string message = {}; ///< `send`: the type name of the message. For effects and timers, a filter on that name.
  std::string content = {}; ///< `set`, `send`: a JSON object.
  /// `set` (required), `destroy`: the expected `actor_details::version`, or 0 for an actor without a state. A mismatch
  /// fails with `version_conflict`.
  std::optional<std::uint64_t> version = {};
  std::string key = {};                      ///< `send`: the idempotency key. Required.
  bool force = false;                        ///< `send`: even if suspended. `resume_cluster`: even if outdated.
  std::optional<durable_id> receiver = {};   ///< `purge`: only the messages to this actor.
  std::uint64_t limit = inspection_page_max; ///< Any purge: the maximum number of items, 1 to `inspection_page_max`.
  std::string after =
    {}; ///< `purge_effects`, `purge_timers`: the previous `repair_result::next`. Empty starts at the first.
  std::uint64_t key_owner = 0; ///< `send`: the `caller::key_owner`. The node's port sets it.
};

/// A discarded message. It is *possibly delivered*: its receiver may have handled it, or may still do so.
struct purged_message {
  durable_id receiver; ///< The actor to which it was sent.
  std::string message; ///< Type name of the message.
  std::string content; ///< The message as JSON. Empty if the leader cannot decode it or the JSON exceeds 64 KiB.
};

/// A discarded effect or timer. An attempt of the effect may have reached its service, or may still do so.
struct purged_work {
  std::string name;    ///< Of the timer or the effect, if it has one.
  std::string message; ///< Type name of the effect, or of the timer's message.
  std::string content; ///< That as JSON. Empty if the leader cannot decode it or the JSON exceeds 64 KiB.
  std::string id;      ///< The `effect_info::id`. Empty for a timer.
};

/// Response to `repair_actor`.
struct repair_result {
  std::string response = {};               ///< `send`: the handler's result as JSON.
  std::vector<purged_message> purged = {}; ///< `purge`: the discarded messages.
  bool has_more = false;                   ///< Any purge: true if further items may match.
  std::vector<purged_work> discarded = {}; ///< `purge_effects`, `purge_timers`: what they have discarded.
  std::string next = {}; ///< With `has_more`, these two continue if you pass it as `repair_actor::after`.
};

/// Returns cluster-wide counts. Costs one request per partition, regardless of the number of actors, and more while
/// it waits for locks. Actors that are moving in a split or merge may be counted twice.
struct count_actors {};

/// An ask without an outcome, or a pending promise.
struct open_wait {
  std::string actor;                   ///< Name of the actor that has asked, or that has made the promise.
  std::string message;                 ///< Type name of the message.
  std::optional<durable_id> peer = {}; ///< The other actor: the receiver of the ask, or the asker of the promise.
  std::chrono::milliseconds time{0};   ///< When it began, as log time since 1970.
};

/// Cluster-wide state of one index.
struct index_status {
  std::string name;                     ///< The name in `KOMMANDER_INDEX` or `KOMMANDER_UNIQUE`.
  std::uint64_t entries = 0;            ///< Its entries, whose number shows the progress of a backfill.
  std::uint64_t partitions = 0;         ///< All partitions with actors.
  std::uint64_t ready_partitions = 0;   ///< Those whose backfill is complete. Queries fail until all are.
  std::vector<std::string> fields = {}; ///< As declared. Empty if no leader's release declares the index.
  bool is_unique = false;               ///< True for a `KOMMANDER_UNIQUE`.
  std::uint64_t duplicates = 0;         ///< Entries of a unique key whose values another actor has too.
};

/// Cluster-wide statistics for one actor type.
struct type_counts {
  std::string type;                   ///< The type's name in `KOMMANDER_FIELDS`.
  std::uint64_t actors = 0;           ///< Actors that have state.
  std::uint64_t outbox = 0;           ///< Sent messages that are not acknowledged yet.
  std::uint64_t waiting_messages = 0; ///< Problems of the kind `waiting_message`: at most one for each pair of actors.
  std::uint64_t timers = 0;           ///< Pending timers, including waiting ones.
  std::uint64_t waiting_timers = 0;   ///< Problems of the kind `waiting_timer`.
  std::uint64_t effects = 0;          ///< Unconfirmed effects, including failing ones.
  std::uint64_t failing_effects = 0;  ///< Problems of the kind `failing_effect`.
  std::uint64_t dead_letters = 0;     ///< Problems of the kind `dead_letter`.
  std::uint64_t suspended = 0;        ///< Problems of the kind `suspended_actor`.
  /// Why handlers are suspended for all actors, by message or effect name. The empty name stands for the whole type.
  std::map<std::string, std::string> suspended_handlers = {};
  std::uint64_t asks = 0;     ///< Asks of these actors that have no outcome yet, except for those of Kommander 0.10.
  std::uint64_t promises = 0; ///< Pending promises.
  /// The oldest of those asks, as of a few seconds ago. Unset without one, or without the grant `inspect` for all actors.
  std::optional<open_wait> oldest_ask = {};
  std::optional<open_wait> oldest_promise = {}; ///< Likewise, the oldest of those promises.
  /// Timers that were due a few seconds ago, and had not fired. Counting stops at about 100,000 per partition.
  std::uint64_t due_timers = 0;
  std::vector<index_status> indexes = {}; ///< The indexes that the cluster maintains, sorted by name.
};

/// Response to `count_actors`.
struct actor_counts {
  std::vector<type_counts> types; ///< Every type that some leader knows or stores, sorted.
  /// Set while the cluster is paused: the time of the restored backup, or of the recovery, since 1970.
  std::optional<std::chrono::milliseconds> paused_backup_time = {};
  bool is_backup_inconsistent = false; ///< True during that pause after an inconsistent salvage, or a recovery.
};

// For `call` and `ask`; see kommander/call.hpp.
actor_page response_to(const list_actors&);
actor_details response_to(const show_actor&);
problem_page response_to(const list_problems&);
operation_result response_to(const retry_problem&);
operation_result response_to(const delete_problem&);
actor_counts response_to(const count_actors&);
repair_result response_to(const repair_actor&);
actor_summaries response_to(const show_states&);
index_check response_to(const check_indexes&);

/// A local actor that queries all partition leaders (docs/reference/durable-operations.md). It reports failures as
/// CAF errors, and terminates when its last handle is dropped.
///
///   auto accounts = kommander::call(bank->inspector(), kommander::list_actors{"account"});
using durable_inspector =
  cafx::typed<actor_page(list_actors), actor_details(show_actor), problem_page(list_problems),
              operation_result(retry_problem), operation_result(delete_problem), actor_counts(count_actors),
              repair_result(repair_actor), actor_summaries(show_states), index_check(check_indexes)>;

// -- tracing ----------------------------------------------------------------------------------------------------------

/// What a `trace_span` covers.
enum class span_kind : std::uint8_t {
  request, ///< The handler of a request from outside.
  message, ///< The handler of another actor's message, or of the outcome of an ask or effect.
  timer,   ///< The handler of a timer.
  effect,  ///< One attempt of an effect.
};

/// One handler run until its commit, or one attempt of an effect (docs/reference/durable-tracing.md). It has no
/// payloads and no error messages.
struct trace_span {
  std::string trace_id = {};           ///< 32 hex digits.
  std::string span_id = {};            ///< 16 hex digits.
  std::string parent_id = {};          ///< The `span_id` of its cause, or the caller's from the `traceparent`.
  span_kind kind = span_kind::request; ///< What has run.
  std::string node = {};               ///< Name of the node that has run it.
  durable_id actor = {};               ///< The actor that has handled the message, or emitted the effect.
  std::string message = {};            ///< Type of the message or effect, such as "take" or "rejected<take>".
  /// The name of a `status`, such as "success" or "rejected". Without a commit, "not_applied" or "unknown".
  std::string outcome = {};
  bool is_truncated = false; ///< True if the trace has reached its depth limit, and omits the following handlers.
  std::chrono::system_clock::time_point start = {}; ///< On the node's wall clock.
  std::chrono::system_clock::time_point end = {};   ///< Never before `start`.
};

/// Receives up to 512 finished spans at a time, on a thread of its own for each node. It may block or throw, which
/// loses only spans. A stopping node waits 2 s for it, and then abandons the call.
using span_sink = std::function<void(const std::vector<trace_span>&)>;

/// Returns a sink that sends spans over OTLP/HTTP, as the standard `OTEL_*` environment variables say. It is defined in
/// the optional CMake target `kommander::opentelemetry`, which needs opentelemetry-cpp.
span_sink opentelemetry_sink();

// -- nodes and clients ------------------------------------------------------------------------------------------------

/// Options of `spawn_durable`, in addition to the node settings.
struct durable_options {
  /// Memory budget for caches and unflushed changes, independent of the number of actors. At least 8 MiB.
  std::size_t memory_bytes = std::size_t{256} << 20;
  /// How long an actor remembers an idempotency key at least, 1 s to 10 years. Measured in steady time, so clock
  /// changes cannot shorten it and downtime does not count.
  std::chrono::milliseconds key_retention = std::chrono::hours{24};
  /// Overall timeout of a request through a handle, 10 ms to 1 h.
  std::chrono::milliseconds timeout{30'000};
  std::vector<http_route> http_routes = {};   ///< Application routes for the HTTP port.
  std::vector<event_listener> listeners = {}; ///< Subscribed before the node starts, so they miss no event.
  /// Effect handlers by type name. Set through `on_effect`.
  std::map<std::string, detail::effect_handler, std::less<>> effects = {};
  std::vector<detail::http_offer> offers = {};     ///< Messages open to clients. Set through `offer` or `offer_http`.
  std::function<application_report()> report = {}; ///< Extends the library's report; see `raft_parts::report`.
  /// A handler that runs longer suspends its actor, 100 ms to 25 s. Time in a paused process does not count.
  std::chrono::milliseconds handler_timeout{20'000};
  /// If one handler hangs or crashes in this many actors within an hour, it is suspended for their whole type. 1 to 100.
  std::size_t suspension_threshold = 3;
  /// Name of this release in the status. Default: `service_definition::version`, or else a hash of the schema.
  std::string release = {};
  /// If the cluster's schema has this version, replaces it unchecked (docs/reference/durable-releases.md).
  std::uint64_t replace_schema = 0;
  /// Actor types ("coupon"), messages ("account.close"), indexes ("account.by_owner") and effects ("mail") that this
  /// release drops on purpose.
  std::set<std::string> retired = {};
  /// History entries per actor, by type name. Set through `keep_history`.
  std::map<std::string, std::size_t, std::less<>> history_sizes = {};
  /// Receives the spans of traced requests; usually `opentelemetry_sink()`. Without it, a node only passes traces on.
  span_sink on_spans = {};
  /// How long a stopping node waits for its running effects, 0 to 1 h. It then signals their `effect_info::stop_token`, and
  /// waits 2 s more. A service manager must allow this time plus 12 s before it kills the process.
  std::chrono::milliseconds stop_grace_period{15'000};
  std::vector<detail::index_offer> index_offers = {}; ///< Indexes open to clients. Set through `offer` or `offer_http`.

  /// Records the last `entries` inputs of each actor of `T` with their time, sender, content and outcome
  /// (docs/reference/durable-operations.md). 0 to 1,000, or `spawn_durable` fails. By default, a type keeps no history.
  template <class T>
  durable_options& keep_history(std::size_t entries = 32) {
    history_sizes[detail::name_of<T>()] = entries;
    return *this;
  }

  /// Registers the handler of an effect (docs/reference/durable-effects.md): a thread-safe function, which may block, or a
  /// typed CAF actor. Either takes `(const Effect&, const effect_info&)`, and its result reaches the emitter as an `outcome_of`.
  /// A `rejection` (from an actor: the error `status::rejected`) asserts that no attempt with this id has succeeded, and
  /// ends the effect. Any other exception or error is retried as `policy` says.
  template <class Effect, class Handler>
  durable_options& on_effect(Handler handler, const effect_policy& policy = {}) {
    auto [slot, is_new] =
      effects.try_emplace(detail::name_of<Effect>(), detail::make_effect_handler<Effect>(std::move(handler), policy));
    if (!is_new)
      slot->second.start = nullptr; // `spawn_durable` reports it
    return *this;
  }

  /// Lets client processes send these messages to `T`. A `const` handler requires the `read` permission, any other
  /// `write`. Messages that are not offered fail with `unauthorized`, except for administrators and nodes.
  template <class T, class... Messages>
  durable_options& offer() {
    static_assert(sizeof...(Messages) > 0, "name each message that callers may send: offer<account, deposit>()");
    if constexpr ((detail::check_message<T, Messages>() && ...))
      (offers.push_back({detail::name_of<T>(), detail::name_of<Messages>(), detail::reads<T, Messages>}), ...);
    return *this;
  }

  /// Like `offer`, but also accepts the messages as JSON over HTTP: `POST /v1/actors/<type>/<name>/<message>`.
  template <class T, class... Messages>
  durable_options& offer_http() {
    static_assert(sizeof...(Messages) > 0, "name each message that callers may send: offer_http<account, deposit>()");
    if constexpr ((detail::check_message<T, Messages>() && ...))
      (offers.push_back({detail::name_of<T>(), detail::name_of<Messages>(), detail::reads<T, Messages>,
                         detail::shape_of<Messages>, detail::response_shape_of<detail::handler_result<T, Messages>>}),
       ...);
    return *this;
  }

  /// Lets client processes with the `read` permission query an index. They find only the actors that they may use. A
  /// query that also reads these actors needs an offer of that message too.
  template <class T, class... Keys>
  durable_options& offer(const actor_index<T, Keys...>& index) {
    index_offers.push_back({index.declared_, false});
    return *this;
  }

  /// Like `offer`, but also accepts queries as JSON over HTTP: `POST /v1/actor-queries/<type>/<index>`.
  template <class T, class... Keys>
  durable_options& offer_http(const actor_index<T, Keys...>& index) {
    index_offers.push_back({index.declared_, true});
    return *this;
  }
};

/// A typed CAF handle that accepts each message of `T` and responds with the handler's result. Use it with `request`,
/// `send`, `ask` or `call`. Each sender's messages are handled in order. After an error, `outcome` tells whether the
/// message took effect; a failed one-way `send` is only logged. The handle is process-local and terminates with its
/// last reference or its node; later requests fail with `stopping`. See docs/reference/durable-actors.md.
template <class T>
using durable_handle = typename detail::handle_of<T>::type;

/// A running watch. Destroying the last copy cancels it, and waits for a listener call on another thread to return.
using durable_watch = std::shared_ptr<void>;

/// Thread-safe client for a cluster's durable actors. Copies share their state. Unlike actor handles, they keep the
/// underlying node or client alive.
class durable_client {
public:
  /// `to` is a local `raft_actor` or a `client_actor`; null throws `std::invalid_argument`. The request `timeout` is
  /// clamped to between 10 ms and 1 h. `seed` is for tests in virtual time, like `client_config::seed`.
  durable_client(const feed_source& to, std::chrono::milliseconds timeout, std::uint64_t seed = 0);

  /// Returns a handle without contacting the cluster. The first message to a name finds a default-constructed object.
  /// Requests fail with `invalid_argument` unless the name has 1 to `durable_name_bytes_max` bytes and no NUL.
  template <class T>
  [[nodiscard]] durable_handle<T> actor(std::string_view name, std::optional<idempotency_key> key = {}) const {
    return detail::handle_of<T>::spawn(batcher_, name, key ? std::optional{std::move(key->text)} : std::nullopt);
  }

  /// Returns a handle for the referenced actor.
  template <class T>
  [[nodiscard]] durable_handle<T> actor(const ref<T>& to, std::optional<idempotency_key> key = {}) const {
    return actor<T>(to.name, std::move(key));
  }

  /// Returns a copy whose handles wait up to `limit` for a read that throws `not_yet` or for a workflow, counted from the
  /// request. It is clamped to between 0, which does not wait, and 24 h. The default is the request timeout.
  [[nodiscard]] durable_client with_wait(std::chrono::milliseconds limit) const;

  /// Returns a copy whose handles add their requests to a trace (docs/reference/durable-tracing.md). `traceparent` is
  /// the value of that W3C header. If it is empty or malformed, the requests are not traced.
  [[nodiscard]] durable_client with_trace(std::string_view traceparent) const;

  /// Passes the current result of `read` to `listener`, and then each changed one (docs/reference/durable-workflows.md). A
  /// watch may skip or repeat results, never goes backwards, and outlasts outages. An error ends it. Does not block.
  ///
  /// The listener takes a `failure_or<Result>`, runs on a shared actor thread and must not block. If it also takes a
  /// `std::function<void()> more`, the next result comes only after it has called that, from any thread.
  template <class T, class Read, class Listener>
  [[nodiscard]] durable_watch watch(std::string_view name, const Read& read, Listener listener) const {
    if constexpr (detail::check_message<T, Read>()) {
      using value = detail::handler_result<T, Read>;
      constexpr bool fits = detail::reads<T, Read> && !detail::defers<T, Read> && !std::is_void_v<value>;
      static_assert(fits, "watch takes a read with a result: give this message a const handler that returns a value");
      if constexpr (fits)
        return detail::watch_packed(batcher_, {detail::name_of<T>(), std::string{name}}, detail::pack(read),
                                    detail::decoding_listener<value>(std::move(listener)),
                                    {.schema = detail::handle_of<T>::schema()});
    }
    return {};
  }

  /// Returns the query for one page of the names that match a condition (docs/reference/durable-indexes.md):
  /// `blog.find(by_tag("dragons"), {.limit = 20}).get()`. It sees all writes that were acknowledged before it began, and
  /// fails rather than leave out a partition. While the index is being built, it fails with `index_not_ready`.
  template <class T, class Key>
  durable_query<actor_page> find(const index_condition<T, Key>& condition, page_options page = {}) const {
    auto convert = [](detail::query_rows& found) { return actor_page{std::move(found.names), std::move(found.next)}; };
    return {prepare(plan_of(condition.range_, std::move(page))), convert};
  }

  /// Like the above, but also sends `read` to each actor on the page, and omits those that no longer match then.
  template <class T, class Key, detail::has_fields Read, class Value = detail::query_value<T, Read>>
  durable_query<result_page<Value>> find(const index_condition<T, Key>& condition, const Read& read,
                                         page_options page = {}) const {
    auto convert = [](detail::query_rows& found) {
      return result_page<Value>{results_of<Value>(found), std::move(found.next)};
    };
    return {prepare(with_read<T>(plan_of(condition.range_, std::move(page)), read)), convert};
  }

  /// Returns the query for the number of entries that match a condition. Its cost grows with that number.
  template <class T, class Key>
  durable_query<std::uint64_t> count(const index_condition<T, Key>& condition) const {
    auto plan = plan_of(condition.range_, {});
    plan.only_counts = true;
    return {prepare(std::move(plan)), [](detail::query_rows& found) { return found.count; }};
  }

  /// Returns the query for the name of the actor that has these values, one for each field of the key. The result is unset
  /// if none has: `users.lookup(by_email, "ann@example.org").get()`. It is linearizable, and asks one partition. Fails with
  /// `index_not_ready` while the key is being built, and with `errored` if several actors had these values before it existed.
  template <class T, class... Keys, class... Values>
  durable_query<std::optional<std::string>> lookup(const unique_key<T, Keys...>& key, const Values&... values) const {
    static_assert(sizeof...(Values) >= sizeof...(Keys), "a lookup needs a value for each field of the unique key");
    auto plan = plan_of(key(values...).range_, {.limit = 1});
    plan.is_lookup = true;
    auto convert = [](detail::query_rows& found) {
      return found.names.empty() ? std::nullopt : std::optional{std::move(found.names.front())};
    };
    return {prepare(std::move(plan)), convert};
  }

  /// Only explains the mistake.
  template <class T, class... Keys, class... Values>
  durable_query<std::optional<std::string>> lookup(const actor_index<T, Keys...>&, const Values&...) const {
    static_assert(std::is_void_v<T>, "a lookup needs a KOMMANDER_UNIQUE: query any other index with find");
    return {{}, nullptr};
  }

  /// Returns the query that sends `read` to up to `inspection_page_max` actors. Its results are in the order of `names`, and
  /// above 64 MiB it fails with `payload_too_large`. Each read is linearizable, but together they are not a snapshot.
  template <class T, class Read, class Value = detail::query_value<T, Read>>
  durable_query<std::vector<actor_result<Value>>> read_all(std::vector<std::string> names, const Read& read) const {
    detail::query_plan plan{.type = detail::name_of<T>(), .names = std::move(names)};
    return {prepare(with_read<T>(std::move(plan), read)), results_of<Value>};
  }

  /// Like `read_all`, but all results are from one instant, so they show each transaction wholly or not at all. It takes up to
  /// `transaction_actors_max` distinct names, and briefly locks their actors. The query fails if any read does.
  template <class T, class Read, class Value = detail::query_value<T, Read>>
  durable_query<std::vector<actor_result<Value>>> read_snapshot(std::vector<std::string> names,
                                                                const Read& read) const {
    detail::query_plan plan{.type = detail::name_of<T>(), .names = std::move(names), .is_snapshot = true};
    return {prepare(with_read<T>(std::move(plan), read)), results_of<Value>};
  }

  /// Returns the actor that serves `list_actors`, `list_problems` and other admin requests, each within the timeout.
  [[nodiscard]] durable_inspector inspector() const;

protected:
  detail::batcher_ptr batcher_; ///< Sends the requests of all handles.

private:
  static detail::query_plan plan_of(const detail::index_range& range, page_options page);

  template <class T, class Read>
  static detail::query_plan with_read(detail::query_plan plan, const Read& read) {
    if constexpr (detail::check_query_read<T, Read>()) {
      plan.read = detail::pack(read);
      plan.schema = detail::handle_of<T>::schema();
    }
    return plan;
  }

  template <class Value>
  static std::vector<actor_result<Value>> results_of(detail::query_rows& found) {
    std::vector<actor_result<Value>> all;
    for (std::size_t i = 0; i < found.names.size(); ++i)
      all.push_back({std::move(found.names[i]), detail::decode_query_result<Value>(found.results[i])});
    return all;
  }

  [[nodiscard]] detail::query_starter prepare(detail::query_plan plan) const;

  feed_source source_;
  std::chrono::milliseconds timeout_;
};

/// A node that hosts durable actors. It stops like one from `spawn_raft`; copies of this object count as handles.
class durable_node : public durable_client {
public:
  /// Bundles a node with its client. Called by `spawn_durable`.
  durable_node(raft_actor node, durable_client client) : durable_client{std::move(client)}, node_{std::move(node)} {}

  /// Returns the raft actor, for `stop`, status requests, splits and membership changes.
  [[nodiscard]] const raft_actor& node() const noexcept {
    return node_;
  }

  /// Blocks until SIGTERM or SIGINT and then stops the node gracefully; see `kommander::serve_until_signal`.
  call_result<done> serve_until_signal() const;

private:
  raft_actor node_;
};

/// What `check_schema` does with its file.
enum class schema_file {
  check,  ///< Only reads it. Fails with `not_found` if it is missing.
  update, ///< Also creates it, or adds this release if it is compatible.
};

/// Result of `check_schema` for a compatible release.
struct schema_report {
  std::vector<std::string> warnings = {}; ///< Changes that can prevent a rollback, or that the check cannot verify.
  bool is_outdated = false; ///< True if the file lacks changes of this release, and so cannot protect them yet.
};

namespace detail {

failure_or<schema_report> check_schema(const std::vector<durable_type>& types, const std::string& path,
                                       const durable_options& options, schema_file mode);

failure_or<schema_report> check_value_schema(const std::vector<shape::part>& structs, const std::string& path,
                                             schema_file mode);

/// Overrides for the test kit and for disk and transport tests.
struct durable_setup {
  std::string directory = {};    ///< Directory of the store.
  bool dedicated_threads = true; ///< If false, the store, handlers and effects run on CAF's scheduler.
  std::uint64_t seed = 0;        ///< Seed for all random ids; must be unique per start. 0 picks a random one.
  std::string node_name = {};    ///< For spans.
};

/// The components of a durable node after its store has opened and before its raft actor starts.
class durable_parts {
public:
  virtual ~durable_parts() = default;

  [[nodiscard]] virtual machine_handle machine() const = 0;

  /// Returns a function that tells why the release may not run, or nothing once it may.
  [[nodiscard]] virtual std::function<std::optional<failure>()> release_blocker() const = 0;

  /// Adds routes, listeners and reports.
  virtual void complete(raft_parts& parts) const = 0;

  /// Starts the hosts on `node`, which must use `machine()`. Release this object afterwards: it keeps the store open.
  virtual failure_or<durable_node> serve(const raft_actor& node) = 0;
};

failure_or<std::unique_ptr<durable_parts>> open_durable(caf::actor_system& system, std::vector<durable_type> types,
                                                        durable_options options, const durable_setup& setup);

failure_or<durable_node> spawn_durable(caf::actor_system& system, raft_config config, std::vector<durable_type> types,
                                       durable_options options);

} // namespace detail

/// A `failure_or` that gives a clear compiler error for a forgotten `->`.
template <class Client>
class [[nodiscard]] durable_result : public failure_or<Client> {
public:
  using failure_or<Client>::failure_or;

  /// Wraps a client or an error.
  durable_result(failure_or<Client> from) : failure_or<Client>{std::move(from)} {} // NOLINT: implicit on purpose

  /// Never compiles; the error message explains the fix.
  template <class T, class... Arguments>
  durable_handle<T> actor(const Arguments&...) const {
    static_assert(sizeof(T) == 0, "this is a failure_or: check it, and write bank->actor<...>(name)");
    return {};
  }
};

/// Starts a node that hosts these actor types, with its log and store in `config.data_dir`. All nodes need the same
/// types, except during an upgrade. A `split_bytes` of 0 becomes 1 GiB, and `payload_bytes_max` must be at least 4
/// MiB. Blocks. An error names the offending setting, directory or port.
///
/// Fails with `schema_conflict` if the types conflict with the node's copy of the cluster's schema. It does not wait for a
/// quorum, so a node may learn of a conflict later. It then stops with that error, which `serve_until_signal` returns.
template <class... Types>
KOMMANDER_NEEDS_ROCKSDB durable_result<durable_node> spawn_durable(caf::actor_system& system, raft_config config,
                                                                   durable_options options = {}) {
  return detail::spawn_durable(system, std::move(config), detail::describe_all<Types...>(), std::move(options));
}

/// Checks a release against a schema file, as a cluster would at its start (docs/reference/durable-releases.md). Pass the
/// types and options of `spawn_durable`. Fails with `schema_conflict`, naming the field, both types and the remedy.
template <class... Types>
[[nodiscard]] KOMMANDER_NEEDS_ROCKSDB failure_or<schema_report> check_schema(const std::string& path,
                                                                             const durable_options& options = {},
                                                                             schema_file mode = schema_file::check) {
  return detail::check_schema(detail::describe_all<Types...>(), path, options, mode);
}

/// Like `check_schema`, for the structs that a state machine or client passes to `encode`, and all types within them
/// (docs/reference/encoding.md). Fails with `schema_conflict` if this release would misread the bytes of an earlier one.
template <detail::has_fields... Structs>
[[nodiscard]] failure_or<schema_report> check_value_schema(const std::string& path,
                                                           schema_file mode = schema_file::check) {
  static_assert(sizeof...(Structs) > 0, "list the structs: check_value_schema<transfer, receipt>(path)");
  return detail::check_value_schema(
    {detail::shape::part{kommander_type_name(detail::fields_of<Structs>{}), detail::shape_of<Structs>}...}, path, mode);
}

/// Makes a crash in a handler or effect suspend its actor at the next start (docs/reference/durable-supervision.md).
/// Installs process-wide handlers for SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP and SIGABRT, which record the actor and
/// then pass the signal to the previous handler. `service::start_durable` calls it; further calls do nothing.
KOMMANDER_NEEDS_ROCKSDB void install_crash_handler();

/// Connects a process without a node to the cluster's durable actors through the client ports. `timeout` applies to
/// each request, 10 ms to 1 h. Fails if a setting is invalid.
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
KOMMANDER_LOCAL_MESSAGE(20'870, kommander::repair_actor)
KOMMANDER_LOCAL_MESSAGE(20'871, kommander::repair_result)
KOMMANDER_LOCAL_MESSAGE(20'872, kommander::show_states)
KOMMANDER_LOCAL_MESSAGE(20'873, kommander::actor_summaries)
KOMMANDER_LOCAL_MESSAGE(20'874, kommander::check_indexes)
KOMMANDER_LOCAL_MESSAGE(20'875, kommander::index_check)
