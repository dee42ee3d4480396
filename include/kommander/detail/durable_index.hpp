/// The templates behind `KOMMANDER_INDEX`, `KOMMANDER_UNIQUE` and the queries of a `durable_client`.
#pragma once

#include <functional>
#include <tuple>

#include "kommander/detail/durable_handle.hpp"

#define KOMMANDER_INDEXED_FIELD(path) kommander_self.path

#define KOMMANDER_DECLARE_INDEX(is_unique, type, name, ...)                                                            \
  [[maybe_unused]] inline const auto name = ::kommander::detail::declare_index<type, is_unique>(                       \
    #name, #__VA_ARGS__,                                                                                               \
    +[](const type& kommander_self) { return std::tie(KOMMANDER_EACH(KOMMANDER_INDEXED_FIELD, __VA_ARGS__)); });

namespace kommander {

template <class T, class... Keys>
class actor_index;

template <class T, class... Keys>
class unique_key;

} // namespace kommander

namespace kommander::detail {

/// A field of these types has one index entry for each of its elements.
template <class Field>
concept has_index_elements =
  is_sequence<Field> || is_std_array<Field> || is_instance<Field, std::optional, std::set, std::unordered_set>;

template <class Field>
struct index_key : std::type_identity<Field> {};

template <has_index_elements Field>
struct index_key<Field> : std::type_identity<typename Field::value_type> {};

template <class Key>
inline constexpr bool is_index_number = plain_integer<Key> || fixed_enum<Key> || std::is_same_v<Key, bool>;

template <class Rep, class Period>
inline constexpr bool is_index_number<std::chrono::duration<Rep, Period>> = plain_integer<Rep>;

template <class Duration>
inline constexpr bool is_index_number<std::chrono::sys_time<Duration>> = is_index_number<Duration>;

template <class Key>
concept indexable = is_index_number<Key> || std::is_same_v<Key, std::string> || is_instance<Key, ref>;

template <class T, bool IsUnique, class... Fields>
auto declare_index(const char* name, const char* fields, std::tuple<const Fields&...> (*)(const T&)) {
  static_assert((indexable<typename index_key<Fields>::type> && ...),
                "an indexed field is an integer, bool, enumeration, duration, time point, std::string or ref, or else "
                "a std::optional, vector, array or set of one of these");
  auto& added = declared_indexes<T>().emplace_back(
    index_declaration{name_of<T>(), name, fields, shape_of<stored_actor<T>>, IsUnique});
  if constexpr (IsUnique)
    return unique_key<T, typename index_key<Fields>::type...>{added};
  else
    return actor_index<T, typename index_key<Fields>::type...>{added};
}

/// The entries with given leading fields, and with the next field in [`from`, `until`). All are encoded like table keys.
struct index_range {
  const index_declaration* index = nullptr;
  std::string equal = {};
  std::optional<std::string> from = {};
  std::optional<std::string> until = {};
  std::string error = {};      ///< Set if a value does not fit its field.
  bool has_all_fields = false; ///< True if `equal` has a value for each field.
  bool only_duplicates = false;
};

template <class Key, class Value>
concept compares_with_index_key =
  (std::is_same_v<Key, std::string> && std::is_convertible_v<const Value&, std::string_view>)
  || (plain_integer<Key> && plain_integer<Value>)
  || std::is_same_v<
    Key,
    Value> || (is_instance<Key, std::chrono::duration, std::chrono::time_point> && std::is_convertible_v<const Value&, Key>);

/// Encodes the value that a query compares a field with. An integer is never narrowed, so 300 does not match 44.
template <class Key, class Value>
std::string encode_index_value(const Value& value, std::string& error) {
  static_assert(compares_with_index_key<Key, Value>,
                "this value does not have the type of the indexed field: check their order in the declaration. A time "
                "may need std::chrono::floor");
  std::string encoded;
  if constexpr (!compares_with_index_key<Key, Value>) {
    return encoded;
  } else if constexpr (std::is_same_v<Key, std::string>) {
    put_ordered_text(encoded, value);
  } else if constexpr (plain_integer<Key>) {
    using wide = std::conditional_t<std::is_signed_v<Key>, std::int64_t, std::uint64_t>;
    if (!std::in_range<wide>(value))
      error = "the value " + std::to_string(value) + " is outside the range of its field";
    detail::put_ordered(encoded, static_cast<wide>(value));
  } else if constexpr (std::is_same_v<Key, bool>) {
    put_ordered_number(encoded, value ? 1 : 0);
  } else if constexpr (is_instance<Key, ref>) {
    put_ordered_text(encoded, value.name);
  } else {
    detail::put_ordered(encoded, Key{value});
  }
  return encoded;
}

/// An index that clients may query.
struct index_offer {
  const index_declaration* index = nullptr;
  bool is_http = false;
};

/// A type-erased query: find actors by `range`, or take `names`, and then optionally send each of them `read`.
struct query_plan {
  std::string type;
  std::optional<index_range> range = {};
  std::size_t limit = 0;
  bool reverse = false;
  std::string after = {};
  bool only_counts = false;
  std::vector<std::string> names = {};
  std::optional<packed> read = {};
  client_schema_ptr schema = {};
  bool is_snapshot = false; ///< True if all of `names` are read at one instant.
  bool is_lookup = false;   ///< True if more than one match is an error.
};

struct query_rows {
  std::vector<std::string> names = {};
  std::vector<failure_or<bytes>> results = {}; ///< One for each name, if the plan has a read.
  std::optional<std::string> next = {};
  std::uint64_t count = 0;
};

using query_callback = std::function<void(failure_or<query_rows>)>;

/// Starts a query, and calls the callback exactly once.
using query_starter = std::function<void(query_callback)>;

failure_or<query_rows> await_query(const query_starter& start);

template <class T, class Read>
constexpr bool check_query_read() {
  if constexpr (check_message<T, Read>()) {
    constexpr bool fits = reads<T, Read> && !defers<T, Read> && !std::is_void_v<handler_result<T, Read>>;
    static_assert(fits, "a query takes a read with a result: give this message a const handler that returns a value");
    return fits;
  } else {
    return false;
  }
}

/// A placeholder instead of `void`, so that the error above is the only one.
template <class T, class Read>
using query_value =
  std::conditional_t<std::is_void_v<handler_result<T, Read>>, std::monostate, handler_result<T, Read>>;

template <class Value>
failure_or<Value> decode_query_result(const failure_or<bytes>& found) {
  return found ? decode_trimmed<Value>(*found) : failure_or<Value>{found.error()};
}

failure_or<std::string> encode_json(shape_source type, const bytes& data);
failure_or<bytes> decode_json(shape_source type, std::string_view text);

} // namespace kommander::detail
