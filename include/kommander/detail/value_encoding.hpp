/// Templates and macros behind kommander/encoding.hpp. docs/reference/encoding.md defines the frozen format.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <iosfwd>
#include <limits>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <typeinfo>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <variant>
#include <vector>

#include "kommander/status.hpp"
#include "kommander/types.hpp"

// KOMMANDER_EACH(f, a, b) expands to f(a), f(b). Each preprocessor rescan consumes one argument.
#define KOMMANDER_EACH(macro, ...) KOMMANDER_SCAN_64(KOMMANDER_EACH_NEXT(macro, __VA_ARGS__))
#define KOMMANDER_EACH_NEXT(macro, first, ...)                                                                         \
  macro(first) __VA_OPT__(, KOMMANDER_EACH_LATER KOMMANDER_CALL(macro, __VA_ARGS__))
#define KOMMANDER_EACH_LATER() KOMMANDER_EACH_NEXT
#define KOMMANDER_CALL ()
#define KOMMANDER_SCAN_256(...) KOMMANDER_SCAN_64(KOMMANDER_SCAN_64(KOMMANDER_SCAN_64(KOMMANDER_SCAN_64(__VA_ARGS__))))
#define KOMMANDER_SCAN_64(...) KOMMANDER_SCAN_16(KOMMANDER_SCAN_16(KOMMANDER_SCAN_16(KOMMANDER_SCAN_16(__VA_ARGS__))))
#define KOMMANDER_SCAN_16(...) KOMMANDER_SCAN_4(KOMMANDER_SCAN_4(KOMMANDER_SCAN_4(KOMMANDER_SCAN_4(__VA_ARGS__))))
#define KOMMANDER_SCAN_4(...) KOMMANDER_SCAN(KOMMANDER_SCAN(KOMMANDER_SCAN(KOMMANDER_SCAN(__VA_ARGS__))))
#define KOMMANDER_SCAN(...) __VA_ARGS__
#define KOMMANDER_BIND_FIELD(name) kommander_member_##name
#define KOMMANDER_VISIT_FIELD(name) static_cast<void>(kommander_visit(#name, kommander_self.name))
#define KOMMANDER_CASES(first, ...)                                                                                    \
  case kommander_enum::first:                                                                                          \
    __VA_OPT__(KOMMANDER_CASES_LATER KOMMANDER_CALL(__VA_ARGS__))
#define KOMMANDER_CASES_LATER() KOMMANDER_CASES
#define KOMMANDER_ADD_ENUMERATOR(name)                                                                                 \
  kommander_shape.add_enumerator(#name, static_cast<std::uint64_t>(kommander_enum::name))

// Makes one of the library's own enums encodable with any number. Its readers expect those of later releases, and a
// replica must not reject an entry that another release applies.
#define KOMMANDER_OPEN_ENUM(type)                                                                                      \
  [[maybe_unused]] constexpr void kommander_open_enum(::kommander::detail::fields_of<type>) noexcept {}

namespace kommander {

template <class T>
struct retired;

template <class Element>
struct row_list;

} // namespace kommander

namespace kommander::detail {

inline constexpr std::size_t depth_max = 64;

// -- types with an encoding -----------------------------------------------------------------------------------------

/// ADL tag that finds the functions of `KOMMANDER_FIELDS` in the namespace of `T`.
template <class T>
struct fields_of {};

template <class T>
concept has_fields = requires {
  kommander_type_name(fields_of<T>{});
};

/// The fallback for types without `KOMMANDER_RENAMED`.
template <class T>
const char* kommander_renames(fields_of<T>) noexcept {
  return "";
}

/// A struct that the program encodes or decodes. All are listed before `main`, so that a starting node can compare their
/// fields with those of earlier releases.
struct encoded_struct {
  encoded_struct(const std::type_info& type, const char* stored_name, const char* field_names,
                 const char* renamed) noexcept;

  /// Returns the head of the list.
  static const encoded_struct* first() noexcept;

  const std::type_info& identity;
  const char* name;
  const char* fields;  ///< The arguments of `KOMMANDER_FIELDS`.
  const char* renames; ///< The arguments of `KOMMANDER_RENAMED`.
  const encoded_struct* next;
};

template <class T>
inline const encoded_struct encoded_struct_of{typeid(T), kommander_type_name(fields_of<T>{}),
                                              kommander_field_names(fields_of<T>{}), kommander_renames(fields_of<T>{})};

/// Does nothing at run time. Its instantiation puts `T` on the list.
template <class T>
void list_encoded_struct() noexcept {
  if constexpr (requires { kommander_field_names(fields_of<T>{}); })
    static_cast<void>(&encoded_struct_of<T>);
}

template <class T, template <class...> class Template>
inline constexpr bool instantiates = false;

template <template <class...> class Template, class... Arguments>
inline constexpr bool instantiates<Template<Arguments...>, Template> = true;

template <class T, template <class...> class... Templates>
concept is_instance = (instantiates<T, Templates> || ...);

template <class T, class... Types>
concept one_of = (std::is_same_v<T, Types> || ...);

/// Excludes `char`, whose signedness depends on the platform.
template <class T>
concept plain_integer = one_of<T, signed char, unsigned char, short, unsigned short, int, unsigned, long, unsigned long,
                               long long, unsigned long long>;

/// Only an enum with a fixed underlying type can hold every value of that type.
template <class T>
concept fixed_enum = std::is_enum_v<T> && requires {
  T{std::underlying_type_t<T>{}};
};

template <class T>
inline constexpr bool is_std_array = false;

template <class T, std::size_t Size>
inline constexpr bool is_std_array<std::array<T, Size>> = true;

template <class T>
inline constexpr bool is_system_time = false;

template <class Duration>
inline constexpr bool is_system_time<std::chrono::sys_time<Duration>> = true;

template <class T>
concept is_sequence = is_instance<T, std::vector, std::deque, std::list, row_list>;

template <class T>
concept is_map = is_instance<T, std::map, std::unordered_map>;

template <class T>
concept is_unordered = is_instance<T, std::unordered_set, std::unordered_map>;

/// Excludes the empty tuple, because a reader relies on each value taking a byte.
template <class T>
concept is_tuple = is_instance<T, std::pair, std::tuple> && !std::is_same_v<T, std::tuple<>>;

// clang-format off
/// True if `T` has an encoding, provided that its parts have one.
template <class T>
concept has_encoding =
  plain_integer<T> || fixed_enum<T> || has_fields<T>
  || one_of<T, bool, float, double, std::string, bytes, hlc_timestamp, std::monostate>
  || is_instance<T, tagged_number, retired, std::chrono::duration, std::optional, std::variant, std::set, std::map>
  || is_sequence<T> || is_unordered<T> || is_tuple<T> || is_std_array<T> || is_system_time<T>;
// clang-format on

/// A class, so that the compiler reports each type once.
template <class T>
struct check_encoding {
  static_assert(has_encoding<T>, "this type has no encoding: write KOMMANDER_FIELDS(type, members...) after a struct, "
                                 "in its namespace; docs/reference/encoding.md lists the other types");
};

template <class Clock, class Duration>
struct check_encoding<std::chrono::time_point<Clock, Duration>> {
  static_assert(sizeof(Clock) == 0, "this time point has no encoding, because its clock may mean nothing on another "
                                    "node or after a restart: use std::chrono::system_clock");
};

template <class T>
concept declared_enum = requires {
  kommander_enum_name(fields_of<T>{});
};

template <class T>
concept open_enum = std::is_same_v<T, std::byte> || requires {
  kommander_open_enum(fields_of<T>{});
};

/// Separate from `has_encoding`, so that the error is the same wherever the enum is used.
template <class T>
struct check_undeclared_enum {
  static_assert(open_enum<T>, "this enum needs KOMMANDER_ENUM(type, enumerators...) after it, in its namespace; store "
                              "bit flags and other arbitrary numbers as integers");
};

struct without_encoding {
  template <class T>
  without_encoding(const T&) { // NOLINT: implicit on purpose
    static_cast<void>(check_encoding<T>{});
  }
};

template <class T>
std::size_t count_fields(const T& value) {
  std::size_t count = 0;
  auto add = [&count](const char*, const auto&) { ++count; };
  kommander_fields(fields_of<T>{}, value, add);
  return count;
}

// -- memory ---------------------------------------------------------------------------------------------------------

template <class T>
std::uint64_t nominal_size();

template <class... Ts>
std::uint64_t largest_nominal_size(std::type_identity<std::variant<Ts...>>) {
  return std::max({detail::nominal_size<std::remove_const_t<Ts>>()...});
}

template <template <class...> class Template, class... Ts>
std::uint64_t total_nominal_size(std::type_identity<Template<Ts...>>) {
  return (std::uint64_t{0} + ... + detail::nominal_size<std::remove_const_t<Ts>>());
}

/// Approximates `sizeof(T)` independently of the compiler, so that all replicas reject the same data.
template <class T>
std::uint64_t nominal_size() {
  if constexpr (has_fields<T>) {
    static const auto size = [] {
      std::uint64_t sum = 0;
      auto add = [&sum]<class Field>(const char*, const Field&) { sum += detail::nominal_size<Field>(); };
      const T sample{};
      kommander_fields(fields_of<T>{}, sample, add);
      return sum;
    }();
    return size;
  } else if constexpr (is_instance<T, std::optional>) {
    return 8 + detail::nominal_size<typename T::value_type>();
  } else if constexpr (is_instance<T, std::pair, std::tuple, retired>) {
    return detail::total_nominal_size(std::type_identity<T>{});
  } else if constexpr (is_std_array<T>) {
    return std::tuple_size_v<T> * detail::nominal_size<typename T::value_type>();
  } else if constexpr (is_instance<T, std::variant>) {
    return 8 + detail::largest_nominal_size(std::type_identity<T>{});
  } else {
    return requires(const T& value) {
      value.size();
    }
    ? 32 : 8;
  }
}

// -- writing --------------------------------------------------------------------------------------------------------

[[noreturn]] void throw_unlisted_number(const char* type, const std::string& number);

/// Throws `std::out_of_range` unless `KOMMANDER_ENUM` lists the value.
template <class T>
void require_listed([[maybe_unused]] T value) {
  if constexpr (!declared_enum<T>)
    static_cast<void>(check_undeclared_enum<T>{});
  else if (!kommander_is_listed(fields_of<T>{}, value))
    throw_unlisted_number(kommander_enum_name(fields_of<T>{}), std::to_string(+std::to_underlying(value)));
}

class value_writer {
public:
  value_writer() = default;

  /// Passes a large value to `overflow` in pieces. `finish` then returns only the rest.
  explicit value_writer(std::ostream& overflow) noexcept : overflow_{&overflow} {}

  void put_unsigned(std::uint64_t value);
  void put_signed(std::int64_t value);
  void put_fixed(std::uint64_t value, std::size_t size = 8);
  void put_text(std::string_view value);
  void begin_struct(const char* type, std::size_t fields);

  void end_struct() noexcept {
    --depth_;
  }

  /// Writes a container's element count. `size` is the `nominal_size` of an element.
  void put_count(std::size_t count, std::uint64_t size);

  [[nodiscard]] std::size_t position() const noexcept {
    return out_.size();
  }

  /// Keeps all bytes from here on in memory, until the matching `sort_elements`.
  void begin_unsorted() noexcept {
    ++unsorted_;
  }

  /// Sorts the last elements, which begin at these positions, by their bytes.
  void sort_elements(const std::vector<std::size_t>& starts);

  /// Throws if the elements would exceed a reader's memory limit.
  bytes finish();

  bool takes_any_number = false; ///< True to describe defaults, where an enum may be 0 without such an enumerator.

private:
  void make_room(std::size_t size);

  std::string out_;
  std::ostream* overflow_ = nullptr;
  std::uint64_t overflowed_ = 0; ///< Bytes that `overflow_` has received.
  std::size_t unsorted_ = 0;     ///< Open unordered containers.
  std::uint64_t memory_ = 0;     ///< Nominal size of all elements.
  std::size_t depth_ = 0;
};

template <class T>
void put_value(value_writer& out, const T& value) {
  if constexpr (!has_encoding<T>) {
    static_cast<void>(check_encoding<T>{});
  } else if constexpr (has_fields<T>) {
    detail::list_encoded_struct<T>();
    out.begin_struct(kommander_type_name(fields_of<T>{}), detail::count_fields(value));
    auto put_field = [&out](const char*, const auto& field) { detail::put_value(out, field); };
    kommander_fields(fields_of<T>{}, value, put_field);
    out.end_struct();
  } else if constexpr (std::is_same_v<T, double>) {
    out.put_fixed(std::bit_cast<std::uint64_t>(value));
  } else if constexpr (std::is_same_v<T, float>) {
    out.put_fixed(std::bit_cast<std::uint32_t>(value), sizeof value);
  } else if constexpr (std::is_unsigned_v<T>) {
    out.put_unsigned(value);
  } else if constexpr (std::is_signed_v<T>) {
    out.put_signed(value);
  } else if constexpr (std::is_enum_v<T>) {
    if (!out.takes_any_number)
      detail::require_listed(value);
    detail::put_value(out, std::to_underlying(value));
  } else if constexpr (std::is_same_v<T, std::string>) {
    out.put_text(value);
  } else if constexpr (std::is_same_v<T, bytes>) {
    out.put_text(value.view());
  } else if constexpr (std::is_same_v<T, hlc_timestamp>) {
    out.put_fixed(value.time);
    out.put_unsigned(value.node);
  } else if constexpr (std::is_same_v<T, std::monostate>) {
    out.put_unsigned(0);
  } else if constexpr (is_instance<T, tagged_number>) {
    out.put_unsigned(value.value());
  } else if constexpr (is_instance<T, std::chrono::duration>) {
    detail::put_value(out, value.count());
  } else if constexpr (is_system_time<T>) {
    detail::put_value(out, value.time_since_epoch());
  } else if constexpr (is_instance<T, retired>) {
    detail::put_value(out, value.retired_value);
  } else if constexpr (is_instance<T, std::optional>) {
    out.put_unsigned(value.has_value() ? 1 : 0);
    if (value.has_value())
      detail::put_value(out, *value);
  } else if constexpr (is_instance<T, std::pair>) {
    detail::put_value(out, value.first);
    detail::put_value(out, value.second);
  } else if constexpr (is_tuple<T>) {
    std::apply([&out](const auto&... parts) { (detail::put_value(out, parts), ...); }, value);
  } else if constexpr (is_instance<T, std::variant>) {
    out.put_unsigned(value.index());
    std::visit([&out](const auto& content) { detail::put_value(out, content); }, value);
  } else if constexpr (is_unordered<T>) {
    out.put_count(value.size(), detail::nominal_size<typename T::value_type>());
    out.begin_unsorted();
    std::vector<std::size_t> starts;
    for (const auto& element : value) {
      starts.push_back(out.position());
      detail::put_value(out, element);
    }
    out.sort_elements(starts);
  } else {
    out.put_count(value.size(), is_std_array<T> ? 0 : detail::nominal_size<typename T::value_type>());
    for (const auto& element : value)
      detail::put_value<typename T::value_type>(out, element);
  }
}

// -- reading --------------------------------------------------------------------------------------------------------

/// Keeps the first error. After it, all values are 0 or empty.
class value_reader {
public:
  /// Location for error messages. The pointers are null outside a struct or field.
  struct place {
    const char* type = nullptr;
    const char* field = nullptr;
    std::size_t depth = 0;
  };

  explicit value_reader(std::string_view data) noexcept : rest_{data}, size_{data.size()} {}

  std::uint64_t get_unsigned(std::uint64_t max = std::numeric_limits<std::uint64_t>::max());
  std::int64_t get_signed(std::int64_t min, std::int64_t max);
  std::uint64_t get_fixed(std::size_t size = 8);
  std::string_view get_text();

  /// Reads a count of elements, fields or bytes, each of which needs at least one byte of the remaining data.
  std::size_t get_count();

  /// Reads an element count and checks it against the memory limit. `size` is the `nominal_size` of an element.
  std::size_t get_count(std::uint64_t size);

  /// Returns the number of fields in the data, and changes `at`.
  std::size_t begin_struct(const char* type);

  void fail(const std::string& what);

  /// Fails with `unknown_fields`, unless `found <= known` or no data remain for the unknown part.
  void expect_known(const char* what, std::uint64_t found, std::size_t known);

  /// Fails with `unknown_fields`.
  void fail_unlisted_number(const char* type, const std::string& number);

  /// Returns the error, if any. Trailing data is an error.
  std::optional<failure> finish();

  [[nodiscard]] bool ok() const noexcept {
    return !error_;
  }

  [[nodiscard]] std::string_view rest() const noexcept {
    return rest_;
  }

  place at;
  bool takes_any_order = false; ///< True for bytes from JSON, whose sets and maps are not sorted yet.

private:
  void fail(status code, const std::string& what, const char* meaning);

  std::string_view rest_;
  std::size_t size_;
  std::uint64_t memory_ = 0; ///< Nominal size of all elements.
  std::optional<failure> error_;
};

template <class T>
void get_value(value_reader& in, T& value);

template <class T>
void get_struct(value_reader& in, T& value) {
  auto outer = in.at;
  auto found = in.begin_struct(kommander_type_name(fields_of<T>{}));
  std::size_t known = 0;
  auto get_field = [&](const char* name, auto& field) {
    in.at.field = name;
    if (++known <= found && in.ok())
      detail::get_value(in, field);
  };
  kommander_fields(fields_of<T>{}, value, get_field);
  in.at.field = nullptr;
  in.expect_known("field", found, known);
  in.at = outer;
}

template <class T, std::size_t... Indexes>
void get_variant(value_reader& in, T& value, std::index_sequence<Indexes...>) {
  auto index = in.get_unsigned(std::numeric_limits<std::uint32_t>::max());
  in.expect_known("alternative", index + 1, sizeof...(Indexes));
  ((in.ok() && index == Indexes ? detail::get_value(in, value.template emplace<Indexes>()) : void()), ...);
}

/// Reserves no memory, because the count is untrusted. The keys of an ordered container must be sorted.
template <class T>
void get_elements(value_reader& in, T& value) {
  value.clear();
  for (auto count = in.get_count(detail::nominal_size<typename T::value_type>()); count > 0 && in.ok(); --count) {
    if constexpr (std::is_same_v<typename T::value_type, bool> && is_instance<T, std::vector>) {
      value.push_back(in.get_unsigned(1) != 0);
    } else if constexpr (is_sequence<T>) {
      detail::get_value(in, value.emplace_back());
    } else {
      typename T::key_type key{};
      detail::get_value(in, key);
      if constexpr (!is_unordered<T>)
        if (!in.takes_any_order && value.lower_bound(key) != value.end())
          in.fail("the keys do not ascend");
      auto size = value.size();
      if constexpr (is_map<T>)
        detail::get_value(in, value.try_emplace(value.end(), std::move(key))->second);
      else
        value.insert(value.end(), std::move(key));
      if (value.size() == size && !in.takes_any_order)
        in.fail("a key occurs twice");
    }
  }
}

template <class T, std::size_t Size>
void get_elements(value_reader& in, std::array<T, Size>& value) {
  if (in.get_count() != Size)
    in.fail("the array has another size");
  for (auto& element : value)
    detail::get_value(in, element = T{}); // as in other containers, an element has the defaults of its type
}

template <class T>
void get_value(value_reader& in, T& value) {
  if constexpr (!has_encoding<T>) {
    static_cast<void>(check_encoding<T>{});
  } else if constexpr (has_fields<T>) {
    detail::list_encoded_struct<T>();
    detail::get_struct(in, value);
  } else if constexpr (std::is_same_v<T, double>) {
    value = std::bit_cast<double>(in.get_fixed());
  } else if constexpr (std::is_same_v<T, float>) {
    value = std::bit_cast<float>(static_cast<std::uint32_t>(in.get_fixed(sizeof value)));
  } else if constexpr (std::is_unsigned_v<T>) {
    value = static_cast<T>(in.get_unsigned(std::numeric_limits<T>::max()));
  } else if constexpr (std::is_signed_v<T>) {
    value = static_cast<T>(in.get_signed(std::numeric_limits<T>::min(), std::numeric_limits<T>::max()));
  } else if constexpr (std::is_enum_v<T>) {
    std::underlying_type_t<T> number{};
    detail::get_value(in, number);
    value = T{number};
    if constexpr (!declared_enum<T>)
      static_cast<void>(check_undeclared_enum<T>{});
    else if (!kommander_is_listed(fields_of<T>{}, value))
      in.fail_unlisted_number(kommander_enum_name(fields_of<T>{}), std::to_string(+number));
  } else if constexpr (std::is_same_v<T, std::string>) {
    value = in.get_text();
  } else if constexpr (std::is_same_v<T, bytes>) {
    value = bytes::copy(in.get_text());
  } else if constexpr (std::is_same_v<T, hlc_timestamp>) {
    value = {in.get_fixed(), in.get_unsigned()};
  } else if constexpr (std::is_same_v<T, std::monostate>) {
    in.expect_known("field", in.get_count(), 0);
  } else if constexpr (is_instance<T, tagged_number>) {
    value = T{in.get_unsigned()};
  } else if constexpr (is_instance<T, std::chrono::duration>) {
    typename T::rep count{};
    detail::get_value(in, count);
    value = T{count};
  } else if constexpr (is_system_time<T>) {
    typename T::duration since_epoch{};
    detail::get_value(in, since_epoch);
    value = T{since_epoch};
  } else if constexpr (is_instance<T, retired>) {
    detail::get_value(in, value.retired_value);
  } else if constexpr (is_instance<T, std::optional>) {
    value.reset();
    if (in.get_unsigned(1) != 0)
      detail::get_value(in, value.emplace());
  } else if constexpr (is_instance<T, std::pair>) {
    detail::get_value(in, value.first);
    detail::get_value(in, value.second);
  } else if constexpr (is_tuple<T>) {
    std::apply([&in](auto&... parts) { (detail::get_value(in, parts), ...); }, value);
  } else if constexpr (is_instance<T, std::variant>) {
    detail::get_variant(in, value, std::make_index_sequence<std::variant_size_v<T>>{});
  } else {
    detail::get_elements(in, value);
  }
}

/// `decode` without a `failure_or<T>`, which is slow to compile for each message type. `value` must have its defaults.
template <class T>
std::optional<failure> decode_into(std::string_view data, T& value) {
  value_reader in{data};
  detail::get_value(in, value);
  return in.finish();
}

} // namespace kommander::detail
