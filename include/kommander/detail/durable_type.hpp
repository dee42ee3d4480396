/// The templates behind kommander/durable.hpp, which check the application's structs and erase their types.
#pragma once

#include <chrono>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "kommander/detail/outcome_handlers.hpp"
#include "kommander/detail/shape.hpp"

namespace kommander {

/// Identifies a durable actor.
struct durable_id {
  std::string type; ///< The actor type's name in `KOMMANDER_FIELDS`.
  std::string name; ///< Name of the actor within its type; 1 to `durable_name_bytes_max` bytes.

  friend auto operator<=>(const durable_id&, const durable_id&) = default;
};
KOMMANDER_FIELDS(durable_id, type, name)

} // namespace kommander

namespace kommander::detail {

/// An encoded message or effect.
struct packed {
  std::string type; ///< Stable type name.
  bytes payload;
};
KOMMANDER_FIELDS(packed, type, payload)

using table_rows = std::vector<std::pair<std::string, bytes>>;

/// Selects up to `limit` rows of a table by their encoded keys.
struct table_scan {
  std::string first = {};
  std::optional<std::string> end = {};
  std::size_t limit = 0;
  bool reverse = false;
};

/// Rounds up and clamps the delay to between 0 and 10,000 years.
std::chrono::milliseconds bounded_delay(std::chrono::duration<double, std::milli> delay) noexcept;

struct timer_schedule {
  enum class form : std::uint8_t { delay, date, period };

  form is;
  std::chrono::milliseconds time; ///< For a date, the time since 1970.
};

/// The runtime's side of one handler invocation. Invalid arguments throw.
class invocation {
public:
  [[nodiscard]] virtual const durable_id& self() const noexcept = 0;
  [[nodiscard]] virtual const std::optional<durable_id>& sender() const noexcept = 0;
  virtual std::chrono::milliseconds now() = 0;
  virtual void send(durable_id to, packed message) = 0;
  virtual void ask(durable_id to, packed message) = 0;
  virtual void transact(durable_id to, packed message) = 0;
  virtual const std::optional<failure>& transaction_rejection() = 0;
  virtual void reply(packed message, const std::type_info& identity) = 0;
  virtual void set_timer(std::string_view name, timer_schedule schedule, packed message,
                         const std::type_info& identity) = 0;
  virtual void cancel(std::string_view name) = 0;
  virtual void emit(std::optional<std::string_view> name, std::optional<std::string_view> key, packed effect,
                    const std::type_info& identity) = 0;
  virtual void destroy() = 0;

  /// Returns the number of a new promise; never 0.
  virtual std::uint64_t make_promise() = 0;
  [[nodiscard]] virtual bool is_pending(std::uint64_t promise) const = 0;
  /// `result` is the encoded value for `success`, and otherwise the reason. Does nothing unless it is pending.
  virtual void settle_promise(std::uint64_t promise, status code, bytes result) = 0;

  /// Allocates the number of a new, empty table; never 0.
  virtual std::uint64_t new_table() = 0;
  virtual void drop_table(std::uint64_t table) = 0;
  virtual std::optional<bytes> get_row(std::uint64_t table, std::string_view key) = 0;
  virtual table_rows list_rows(std::uint64_t table, const table_scan& scan) = 0;
  /// An unset `value` deletes the row.
  virtual void set_row(std::uint64_t table, std::string_view key, std::optional<bytes> value) = 0;

  /// Makes the invocation fail after a `decode` error, even if the handler catches the exception.
  virtual void record_decode_error(const failure& error) = 0;

protected:
  ~invocation() = default;
};

/// Binds a context to one invocation. The context outlives the lease, so that a later use fails instead of reaching
/// another actor.
class context_lease {
public:
  explicit context_lease(invocation& in) noexcept;
  ~context_lease();

  context_lease(const context_lease&) = delete;
  context_lease& operator=(const context_lease&) = delete;

  [[nodiscard]] context& get() const noexcept {
    return *context_;
  }

private:
  context* context_ = nullptr;
  invocation* outer_ = nullptr; ///< Of this thread, if a handler uses a `standalone_actor`.
};

/// A type-erased promise. It can be anywhere in the state, so it finds its invocation through the thread.
class promise_base {
public:
  [[nodiscard]] bool pending() const;
  void reject(std::string_view reason);
  void abandon(std::string_view reason);

  static std::uint64_t number_of(const promise_base& x) noexcept {
    return x.number_;
  }

protected:
  /// Throws outside a handler.
  void settle(status code, bytes result);

  std::uint64_t number_ = 0;
};

template <class T>
const char* name_of() noexcept {
  static_assert(has_fields<T>,
                "an actor, a message or an effect is a struct with KOMMANDER_FIELDS(type, members...) after it");
  if constexpr (has_fields<T>)
    return kommander_type_name(fields_of<T>{});
  else
    return "";
}

template <class Message>
packed pack(const Message& message) {
  if constexpr (has_fields<Message>)
    return {name_of<Message>(), detail::encode_trimmed(message)};
  else
    return {name_of<Message>(), {}};
}

template <class T>
T value_or_throw(failure_or<T> found) {
  if (!found)
    throw std::runtime_error{found.error().message};
  return std::move(found).value();
}

template <class T>
T unpack(const bytes& data, invocation& in) {
  T value{};
  if (auto error = detail::decode_into(untrim(shape_of<T>, data).view(), value)) {
    in.record_decode_error(*error);
    throw std::runtime_error{error->message};
  }
  return value;
}

// -- tables ---------------------------------------------------------------------------------------------------------

void put_ordered_number(std::string& out, std::uint64_t number);
void put_ordered_text(std::string& out, std::string_view text);
std::uint64_t take_ordered_number(std::string_view& in);
std::string take_ordered_text(std::string_view& in);

inline constexpr std::uint64_t sign_bit = std::uint64_t{1} << 63;

/// Appends an order-preserving key encoding. All integers take eight bytes, so a later release can widen them.
template <class Key>
void put_ordered(std::string& out, const Key& key) {
  if constexpr (plain_integer<Key>) {
    put_ordered_number(out, static_cast<std::uint64_t>(key) ^ (std::is_signed_v<Key> ? sign_bit : 0));
  } else if constexpr (fixed_enum<Key>) {
    detail::put_ordered(out, std::to_underlying(key));
  } else if constexpr (is_instance<Key, std::chrono::duration>) {
    detail::put_ordered(out, key.count());
  } else if constexpr (is_system_time<Key>) {
    detail::put_ordered(out, key.time_since_epoch());
  } else if constexpr (is_tuple<Key>) {
    std::apply([&out](const auto&... parts) { (detail::put_ordered(out, parts), ...); }, key);
  } else {
    static_assert(std::is_same_v<Key, std::string>,
                  "the key of a table is an integer, enumeration, duration, system_clock time point, std::string, or a "
                  "std::pair or std::tuple of these");
    if constexpr (std::is_same_v<Key, std::string>)
      put_ordered_text(out, key);
  }
}

template <class Key>
Key take_ordered(std::string_view& in) {
  if constexpr (plain_integer<Key>)
    return static_cast<Key>(take_ordered_number(in) ^ (std::is_signed_v<Key> ? sign_bit : 0));
  else if constexpr (fixed_enum<Key>)
    return Key{detail::take_ordered<std::underlying_type_t<Key>>(in)};
  else if constexpr (is_instance<Key, std::chrono::duration>)
    return Key{detail::take_ordered<typename Key::rep>(in)};
  else if constexpr (is_system_time<Key>)
    return Key{detail::take_ordered<typename Key::duration>(in)};
  else if constexpr (is_tuple<Key>)
    return std::apply([&in]<class... Parts>(const Parts&...) { return Key{detail::take_ordered<Parts>(in)...}; },
                      Key{});
  else if constexpr (std::is_same_v<Key, std::string>)
    return take_ordered_text(in);
  else
    return Key{};
}

template <class Key>
std::string ordered(const Key& key) {
  std::string out;
  detail::put_ordered(out, key);
  return out;
}

/// Only a stored key must consist of listed enumerators. The start of a range need not.
template <class Key>
void require_listed_key([[maybe_unused]] const Key& key) {
  if constexpr (fixed_enum<Key>)
    detail::require_listed(key);
  else if constexpr (is_tuple<Key>)
    std::apply([](const auto&... parts) { (detail::require_listed_key(parts), ...); }, key);
}

[[noreturn]] void reject_wider_key(invocation& in);

/// Fails the invocation if a newer release has stored an integer that `Key` would truncate, or a new enumerator.
template <class Key>
Key from_ordered(std::string_view stored, invocation& in) {
  auto rest = stored;
  auto key = detail::take_ordered<Key>(rest);
  if (detail::ordered(key) != stored)
    reject_wider_key(in);
  try {
    detail::require_listed_key(key);
  } catch (const std::out_of_range&) {
    reject_wider_key(in);
  }
  return key;
}

/// The table metadata stored with its actor.
struct table_head {
  std::uint64_t number = 0; ///< 0 if the table has no rows.
  std::uint64_t size = 0;
  std::string floor = {}; ///< Lower bound of all keys, so a queue never rescans its deleted rows.
};
KOMMANDER_FIELDS(table_head, number, size, floor)

/// A type-erased table. Not copyable or assignable, because its rows would end up with two owners or none.
class table_base {
public:
  table_base() = default;
  table_base(const table_base&) = delete;
  table_base& operator=(const table_base&) = delete;

  [[nodiscard]] std::uint64_t size() const noexcept {
    return head_.size;
  }

  [[nodiscard]] bool empty() const noexcept {
    return head_.size == 0;
  }

  void clear();

  /// Returns what the actor's encoding stores for a field.
  template <class Field>
  static auto& stored_part(Field& field) {
    if constexpr (std::is_base_of_v<table_base, Field>)
      return static_cast<const table_base&>(field).head_;
    else
      return field;
  }

  /// If the field is a table, binds it to the invocation that provides its rows.
  template <class Field>
  static void attach([[maybe_unused]] Field& field, [[maybe_unused]] invocation& to) {
    if constexpr (std::is_base_of_v<table_base, Field>)
      static_cast<table_base&>(field).invocation_ = &to;
  }

protected:
  /// Throws unless the table is a member of an actor whose handler is running.
  [[nodiscard]] invocation& in() const;
  [[nodiscard]] std::optional<bytes> get_row(const std::string& key) const;
  [[nodiscard]] table_rows list_rows(table_scan scan) const;
  /// These two fail the invocation if the old row has data of a newer release.
  void put_row(const std::string& key, bytes value, shape_source type);
  bool erase_row(const std::string& key, shape_source type);

private:
  mutable table_head head_;
  invocation* invocation_ = nullptr;
};

template <class T>
requires std::is_base_of_v<table_base, T>
struct check_encoding<T> {
  static_assert(has_encoding<T>, "a table must be a direct member of a durable actor: use a std::map in other places");
};

/// The stored form of an actor, in which each table is reduced to its head.
template <class T>
struct stored_actor {
  T object{};

  friend const char* kommander_type_name(fields_of<stored_actor>) noexcept {
    return name_of<T>();
  }

  template <class Self, class Visit>
  friend void kommander_fields(fields_of<stored_actor>, Self& self, Visit& visit) {
    for_each_field(self.object, [&](const char* name, auto& field) { visit(name, table_base::stored_part(field)); });
  }
};

// -- handlers -------------------------------------------------------------------------------------------------------

template <class... Messages>
struct message_list {
  template <class Message>
  static constexpr bool has = one_of<Message, Messages...>;
};

template <class T>
concept durable_struct = requires {
  kommander_durable_messages(fields_of<T>{});
};

template <class T>
using messages_of = decltype(kommander_durable_messages(fields_of<T>{}));

template <class T, class Message>
concept handles_without_context = requires(T& object, const Message& message) {
  object.on(message);
};

template <class T, class Message, class Context = context>
concept handles_with_context = requires(T& object, const Message& message, Context& ctx) {
  object.on(message, ctx);
};

template <class T, class Message>
concept handles = handles_without_context<T, Message> || handles_with_context<T, Message>;

template <class T, class Message>
concept reads = handles_without_context<const T, Message> || handles_with_context<const T, Message, const context>;

/// Calls the handler. Reads get a const object.
template <class T, class Message, class Context>
auto call_handler(T& object, const Message& message, Context& ctx) {
  auto& target = static_cast<std::conditional_t<reads<T, Message>, const T&, T&>>(object);
  if constexpr (handles_without_context<T, Message>)
    return target.on(message);
  else if constexpr (handles_with_context<T, Message>)
    return target.on(message, static_cast<std::conditional_t<reads<T, Message>, const Context&, Context&>>(ctx));
}

template <class T, class Message>
using returned_by =
  decltype(detail::call_handler(std::declval<T&>(), std::declval<const Message&>(), std::declval<context&>()));

/// True if the handler returns a promise.
template <class T, class Message>
concept defers = is_instance<returned_by<T, Message>, promise>;

template <class Returned>
struct promised_value : std::type_identity<Returned> {};

template <class Value>
struct promised_value<promise<Value>> : std::type_identity<Value> {};

/// What the caller receives; may be `void`.
template <class T, class Message>
using handler_result = typename promised_value<returned_by<T, Message>>::type;

/// The first error in a message or its handler. Later ones may be mere consequences.
enum class handler_error { none, no_fields, has_table, no_handler, two_handlers, wrong_response };

template <class T, class Message>
constexpr handler_error handler_error_of() {
  if constexpr (!has_fields<Message>)
    return handler_error::no_fields;
  else if constexpr (!std::is_copy_constructible_v<Message>)
    return handler_error::has_table;
  else if constexpr (!handles<T, Message>)
    return handler_error::no_handler;
  else if constexpr (handles_without_context<T, Message> && handles_with_context<T, Message>)
    return handler_error::two_handlers;
  else if constexpr (!std::is_void_v<handler_result<T, Message>> && !has_encoding<handler_result<T, Message>>)
    return handler_error::wrong_response;
  else
    return handler_error::none;
}

// Only the `report_…` functions assert. No type or constant depends on them, so a failure causes no follow-up errors.
// Those that return `auto` are instantiated at once, so that their error precedes any in the calling function.
template <class T, class Message, handler_error Found = handler_error_of<T, Message>()>
auto report_handler() {
  static_assert(Found != handler_error::no_fields,
                "this message needs KOMMANDER_FIELDS(type, members...) before KOMMANDER_DURABLE");
  static_assert(Found != handler_error::has_table,
                "this message cannot be copied: a table must be a direct member of a durable actor");
  static_assert(Found != handler_error::no_handler, "this message needs a public handler: on(const Message&), or "
                                                    "on(const Message&, kommander::context&)");
  static_assert(Found != handler_error::two_handlers,
                "this message has a handler with a context and one without: remove one");
  static_assert(
    Found != handler_error::wrong_response,
    "the response to this message has no encoding: return void, a struct with KOMMANDER_FIELDS, or a type of "
    "docs/reference/encoding.md");
}

template <class T, class Argument>
concept accepts_argument = requires(T& object) {
  object.on(std::declval<Argument>());
}
|| requires(T& object, context& ctx) {
  object.on(std::declval<Argument>(), ctx);
};

/// Converts to `Message`, but not to its base classes or any other type.
template <class Message>
struct exactly {
  template <one_of<Message, const Message> Target>
  operator Target() const { // NOLINT: implicit on purpose
    return {};
  }
};

/// A message without a handler would silently run that of another one, if it converts to it.
template <class T, class Message, class... Listed>
void report_conversion() {
  if constexpr (handles<
                  T, Message> && ((!std::is_same_v<Message, Listed> && std::is_convertible_v<Message, Listed>) || ...))
    static_assert(accepts_argument<T, exactly<Message>>,
                  "this message converts to another one, whose handler would run: add on(const Message&) for it");
}

template <class T, class Message>
void report_promise() {
  static_assert(!defers<T, Message> || !reads<T, Message>,
                "a const handler cannot return a promise: to make its caller wait, throw kommander::not_yet");
}

template <class T, class Outcome>
void report_outcome(std::type_identity<Outcome>) {
  static_assert(handles<T, Outcome>,
                "the handler of an outcome is public and takes a const reference, and then optionally the context: "
                "on(const kommander::outcome_of<Message, Value>&, kommander::context&). One in a base class "
                "needs `using base::on;`");
  static_assert(!handles_without_context<T, Outcome> || !handles_with_context<T, Outcome>,
                "this outcome has a handler with a context and one without: remove one");
}

template <class T, class Message>
concept has_template_handler = requires(T& object, const Message& message) {
  object.template on<>(message);
}
|| requires(T& object, const Message& message, context& ctx) {
  object.template on<>(message, ctx);
};

/// A context does not know its actor's type, so this checks that some actor has the handler. The rest is checked at run time.
template <class Message, class Value>
void report_ask() {
  static_assert(is_filled<type_slot<outcome_of<Message, Value>>> || is_filled<type_slot<outcome_of<Message>>>,
                "ask needs on(const kommander::outcome_of<Message, Value>&) in the asking actor, where Value is the "
                "receiver's return type; or use send");
}

template <class T, class... Messages>
auto report_definition() {
  static_assert(has_fields<T>, "this actor needs KOMMANDER_FIELDS(type, members...) before KOMMANDER_DURABLE");
  static_assert(std::is_default_constructible_v<T>,
                "this actor needs a default constructor: the first message to a name finds a default object");
  static_assert(sizeof...(Messages) > 0, "list the messages of the actor: KOMMANDER_DURABLE(account, deposit, ...)");
  (report_handler<T, Messages>(), ...);
  (report_conversion<T, Messages, Messages...>(), ...);
  (report_promise<T, Messages>(), ...);
  // A handler that deduces, but takes none of the messages, can only be meant for outcomes.
  static_assert(
    !handles<T, outcome_of<packed>> && (!has_deducing_handler<T> || (has_template_handler<T, Messages> || ...)),
    "a template cannot handle outcomes: write on(const kommander::outcome_of<Message, Value>&) for each "
    "message, and exclude outcomes from any template for messages");
  for_each_outcome<T>([](auto outcome) { detail::report_outcome<T>(outcome); });
}

template <class T>
auto report_actor() {
  static_assert(durable_struct<T>,
                "this type is not a durable actor: write KOMMANDER_DURABLE(type, messages...) after it");
}

template <class Receiver, class Message, bool IsListed>
auto report_message() {
  static_assert(IsListed, "the actor does not take this message: add a handler, and list it in KOMMANDER_DURABLE");
}

template <class T, class... Messages>
constexpr bool is_well_defined(message_list<Messages...>) {
  return has_fields<T> && std::is_default_constructible_v<T> && sizeof...(Messages) > 0
         && ((handler_error_of<T, Messages>() == handler_error::none) && ...);
}

/// False after an error that is reported elsewhere. The caller then skips code that would add follow-up errors.
template <class T>
constexpr bool check_actor() {
  if constexpr (durable_struct<T>)
    return is_well_defined<T>(messages_of<T>{});
  else
    return static_cast<void>(&report_actor<T>), false;
}

template <class T, class Message>
constexpr bool check_message() {
  if constexpr (!check_actor<T>())
    return false;
  else if constexpr (messages_of<T>::template has<Message>)
    return true;
  else
    return static_cast<void>(&report_message<T, Message, false>), false;
}

// -- descriptions ---------------------------------------------------------------------------------------------------

/// A type-erased application object.
class durable_object {
public:
  virtual ~durable_object() = default;
  [[nodiscard]] virtual bytes save() const = 0;
};

KOMMANDER_OPEN_ENUM(handler_kind)

/// The parts of an `outcome_of` besides its message.
struct call_outcome {
  handler_kind kind = handler_kind::message; ///< The default stands for an ordinary message.
  std::string reason = {};
  bool is_bug = false;
  bytes value = {};
  std::string id = {};
  std::int64_t sequence = 0; ///< Of an effect, so that the retry of its dead letter can keep it.
  bool is_applied = false;   ///< True for a failure that has followed the commit of the receiver's handler.
};

/// A type-erased outcome, which records whether its handler has looked at it.
class outcome_base {
public:
  explicit outcome_base(const call_outcome& content) noexcept : content_{content} {}

  outcome_base(const outcome_base&) = delete;
  outcome_base& operator=(const outcome_base&) = delete;

  /// Throws unless the handler has checked for the way in which the call has ended.
  static void require_checked(const outcome_base& x);

protected:
  /// Returns whether the call has ended in this way.
  [[nodiscard]] bool check_for(handler_kind kind) const noexcept;

  /// Throws if the call has failed.
  void require_success() const;

  const call_outcome& content_;
  mutable bool is_checked_ = false;
};

struct durable_handler {
  std::string message;     ///< Stable type name.
  bool is_outcome = false; ///< True if it takes the outcomes of the message.
  bool is_read = false;
  /// Runs the handler and returns its encoded response, empty for `void`, or the encoded number of its promise.
  bytes (*run)(durable_object& object, const bytes& payload, const call_outcome& outcome, invocation& in) = nullptr;
  shape_source message_shape = nullptr;
  shape_source response_shape = nullptr; ///< Of `handler_result`, or of `outcome_of::value`. Null for `void`.
  const std::type_info* response_type = &typeid(void); ///< The type of that shape.
  bool returns_promise = false;
};

/// One `KOMMANDER_INDEX` or `KOMMANDER_UNIQUE`.
struct index_declaration {
  std::string type; ///< Stable name of the actor type.
  std::string name;
  std::string fields; ///< As written: "tags, author.name".
  shape_source state_shape = nullptr;
  bool is_unique = false;
};

/// The indexes of `T`, which add themselves before `main` begins. A type cannot list them, since they follow it.
template <class T>
std::list<index_declaration>& declared_indexes() {
  static auto& all = *new std::list<index_declaration>; // a query may outlast the static objects
  return all;
}

struct durable_type {
  std::string name;
  /// Decodes the object, or default-constructs it, and binds its tables to `in`. Throws if decoding fails.
  std::unique_ptr<durable_object> (*load)(const std::optional<bytes>& state, invocation& in) = nullptr;
  shape_source state_shape = nullptr;
  std::vector<durable_handler> handlers = {};
  std::vector<const index_declaration*> indexes = {}; ///< They are never destroyed.

  /// Returns null if there is no such handler. All kinds of outcomes have the same one.
  [[nodiscard]] const durable_handler* find(std::string_view message,
                                            handler_kind kind = handler_kind::message) const noexcept;

  [[nodiscard]] const durable_handler* find_outcome(std::string_view message) const noexcept {
    return find(message, handler_kind::completed);
  }
};

/// A message that is offered to clients.
struct http_offer {
  std::string type = {};    ///< Stable name of the actor type.
  std::string message = {}; ///< Stable name of the message type.
  bool is_read = false;
  shape_source message_shape = nullptr;  ///< Null if offered only on the client port.
  shape_source response_shape = nullptr; ///< Null if the handler returns nothing.
};

template <class T>
class object_of final : public durable_object {
public:
  [[nodiscard]] bytes save() const override {
    return detail::encode_trimmed(stored);
  }

  static std::unique_ptr<durable_object> load(const std::optional<bytes>& state, invocation& in) {
    auto instance = std::make_unique<object_of>();
    if (state) {
      auto data = untrim(shape_of<stored_actor<T>>, *state);
      value_reader from{data.view()};
      detail::get_value(from, instance->stored);
      if (auto error = from.finish()) {
        in.record_decode_error(*error);
        throw std::runtime_error{error->message};
      }
    }
    for_each_field(instance->stored.object, [&](const char*, auto& field) { table_base::attach(field, in); });
    for_each_field(std::as_const(instance->stored.object), []<class Field>(const char*, Field&) {
      static_assert(std::is_const_v<Field>,
                    "this actor has a mutable member, but a const handler stores nothing: remove `mutable`");
    });
    return instance;
  }

  template <class Message>
  static bytes run(durable_object& object, const bytes& payload, const call_outcome&, invocation& in) {
    context_lease lease{in};
    auto& ctx = lease.get();
    auto& own = static_cast<object_of&>(object).stored.object;
    if constexpr (defers<T, Message>) {
      return encode(promise_base::number_of(detail::call_handler(own, unpack<Message>(payload, in), ctx)));
    } else if constexpr (std::is_void_v<handler_result<T, Message>>) {
      detail::call_handler(own, unpack<Message>(payload, in), ctx);
      return {};
    } else {
      return detail::encode_trimmed(detail::call_handler(own, unpack<Message>(payload, in), ctx));
    }
  }

  template <class Outcome>
  static bytes run_outcome(durable_object& object, const bytes& payload, const call_outcome& outcome, invocation& in) {
    using parts = outcome_traits<Outcome>;
    Outcome received{unpack<typename parts::message>(payload, in), outcome};
    if constexpr (!std::is_void_v<typename parts::value>)
      if (outcome.kind == handler_kind::completed)
        received.value_ = unpack<typename parts::value>(outcome.value, in);
    context_lease lease{in};
    detail::call_handler(static_cast<object_of&>(object).stored.object, std::as_const(received), lease.get());
    outcome_base::require_checked(received);
    return {};
  }

  stored_actor<T> stored;
};

template <class T, class... Messages>
durable_type describe(message_list<Messages...>) {
  durable_type type{name_of<T>(), object_of<T>::load, shape_of<stored_actor<T>>};
  (type.handlers.push_back({name_of<Messages>(), false, reads<T, Messages>, object_of<T>::template run<Messages>,
                            shape_of<Messages>, response_shape_of<handler_result<T, Messages>>,
                            &typeid(handler_result<T, Messages>), defers<T, Messages>}),
   ...);
  for_each_outcome<T>([&]<class Outcome>(std::type_identity<Outcome>) {
    using parts = outcome_traits<Outcome>;
    type.handlers.push_back({name_of<typename parts::message>(), true, reads<T, Outcome>,
                             object_of<T>::template run_outcome<Outcome>, shape_of<typename parts::message>,
                             response_shape_of<typename parts::value>, &typeid(typename parts::value)});
  });
  for (const auto& index : declared_indexes<T>())
    type.indexes.push_back(&index);
  return type;
}

template <class... Types>
std::vector<durable_type> describe_all() {
  static_assert(sizeof...(Types) > 0, "name the types of the durable actors: spawn_durable<account>(...)");
  if constexpr ((check_actor<Types>() && ...))
    return {detail::describe<Types>(messages_of<Types>{})...};
  else
    return {};
}

} // namespace kommander::detail
