/// Run-time descriptions of application types. JSON, OpenAPI, the schema and trimming all work on a shape and encoded
/// bytes, so their code is compiled once, in actors/durable/, and not for each type.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <string>
#include <type_traits>
#include <typeinfo>
#include <vector>

#include "kommander/encoding.hpp"

namespace kommander {

template <class T>
struct ref;

template <class Key, class Value>
class table;

template <class T>
class promise;

} // namespace kommander

namespace kommander::detail {

template <class T>
struct stored_actor;

struct shape;
struct zero_map;

/// Shapes refer to their parts through such functions, which keeps recursive types finite. Throws if the type's
/// constructor does.
using shape_source = const shape& (*)();

struct shape {
  enum class form : std::uint8_t {
    flag,
    integer,
    real,
    text,
    timestamp,
    table, ///< Its parts are the key and the value, but its bytes are a `table_head`.
    structure,
    pair,
    tuple,
    optional,
    variant,
    array,
    list,
    set,
    map, ///< Its parts are the key and the value.
  };

  struct part {
    const char* name; ///< Null unless it is a field.
    shape_source source;
  };

  struct enumerator {
    const char* name;
    std::uint64_t bits; ///< Sign-extended.
  };

  /// The result is never destroyed, because a handler may still run while the process exits.
  static const shape& make(void (*fill)(shape&));

  void add(const char* field, shape_source source);
  void add_enumerator(const char* text, std::uint64_t bits);
  [[nodiscard]] std::string number_of(const enumerator& x) const;

  form is = form::structure;
  const char* name = "";                        ///< Stored name of a struct, or the name in `KOMMANDER_ENUM`.
  const std::type_info* identity = nullptr;     ///< Of a struct. Those in different namespaces can have the same name.
  const char* renames = "";                     ///< The arguments of `KOMMANDER_RENAMED`.
  const char* target = nullptr;                 ///< For a `ref`: its actor type, or "" if that is only declared.
  const char* order = "";                       ///< For sets and maps whose keys do not ascend.
  std::int64_t min = 0;                         ///< Lowest integer; negative for signed types.
  std::uint64_t max = 0;                        ///< Highest integer.
  std::size_t size = 0;                         ///< Bytes of a number, or elements of an array.
  std::uint64_t element_memory = 0;             ///< The `nominal_size` of a container's element.
  std::intmax_t numerator = 0, denominator = 0; ///< Unit of a duration or time point in seconds; otherwise 0.
  bool is_time_point = false;
  bool is_promise = false;
  shape_source promised = nullptr; ///< The value of a promise. Null for `void`.
  std::vector<part> parts;
  std::vector<enumerator> enumerators;
  /// Decodes and re-encodes a value, so that it has all fields of this release.
  void (*rewrite)(value_reader&, value_writer&) = nullptr;
  mutable const zero_map* defaults = nullptr; ///< Cache of `zero_defaults`, which accesses it atomically.
};

template <class T>
void rewrite_value(value_reader& in, value_writer& out) {
  T value{};
  detail::get_value(in, value);
  if (in.ok())
    detail::put_value(out, value);
}

template <class T>
void fill_shape(shape& to);

template <class T>
const shape& shape_of() {
  static const shape& instance = shape::make(fill_shape<T>);
  return instance;
}

/// Null for `void`.
template <class T>
inline constexpr shape_source response_shape_of = shape_of<T>;

template <>
inline constexpr shape_source response_shape_of<void> = nullptr;

template <template <class...> class Template, class... Ts>
void add_arguments(shape& to, shape::form is, fields_of<Template<Ts...>>) {
  to.is = is;
  (to.add(nullptr, shape_of<Ts>), ...);
}

template <class T>
const char* target_of(fields_of<ref<T>>) {
  if constexpr (requires { kommander_type_name(fields_of<T>{}); })
    return kommander_type_name(fields_of<T>{});
  else
    return "";
}

template <class T>
void fill_struct(shape& to) {
  to.identity = &typeid(T);
  to.name = kommander_type_name(fields_of<T>{});
  to.renames = kommander_renames(fields_of<T>{});
  if constexpr (is_instance<T, ref>)
    to.target = detail::target_of(fields_of<T>{});
  if constexpr (is_instance<T, promise>) {
    to.is_promise = true;
    to.promised = response_shape_of<typename T::value_type>;
  }
  const T sample{};
  auto add = [&to]<class Field>(const char* name, const Field&) { to.add(name, shape_of<Field>); };
  kommander_fields(fields_of<T>{}, sample, add);
}

template <class T>
void fill_container(shape& to) {
  to.element_memory = detail::nominal_size<typename T::value_type>();
  if constexpr (is_map<T>) {
    to.is = shape::form::map;
    to.add("key", shape_of<typename T::key_type>);
    to.add("value", shape_of<typename T::mapped_type>);
  } else {
    to.is = is_sequence<T> ? shape::form::list : shape::form::set;
    to.add(nullptr, shape_of<typename T::value_type>);
  }
  if constexpr (is_unordered<T>) {
    to.order = "unordered";
  } else if constexpr (!is_sequence<T>) {
    using compare = typename T::key_compare;
    to.order = is_instance<compare, std::less>      ? ""
               : is_instance<compare, std::greater> ? "descending"
                                                    : "custom order";
  }
}

template <class T>
void fill_shape(shape& to) {
  using form = shape::form;
  if constexpr (is_instance<T, table>) {
    detail::add_arguments(to, form::table, fields_of<T>{});
  } else if constexpr (!has_encoding<T>) {
    static_cast<void>(check_encoding<T>{});
  } else if constexpr (is_instance<T, stored_actor>) {
    detail::fill_struct<decltype(T::object)>(to);
  } else if constexpr (has_fields<T>) {
    detail::fill_struct<T>(to);
  } else if constexpr (std::is_same_v<T, std::monostate>) {
    to.name = "monostate";
  } else if constexpr (plain_integer<T>) {
    to.is = form::integer;
    to.size = sizeof(T);
    to.min = std::numeric_limits<T>::min();
    to.max = std::numeric_limits<T>::max();
  } else if constexpr (std::is_floating_point_v<T>) {
    to.is = form::real;
    to.size = sizeof(T);
  } else if constexpr (one_of<T, bool, hlc_timestamp, std::string, bytes>) {
    to.is = std::is_same_v<T, bool> ? form::flag : std::is_same_v<T, hlc_timestamp> ? form::timestamp : form::text;
  } else if constexpr (std::is_enum_v<T>) {
    detail::fill_shape<std::underlying_type_t<T>>(to);
    to.renames = kommander_renames(fields_of<T>{});
    if constexpr (declared_enum<T>) {
      to.name = kommander_enum_name(fields_of<T>{});
      kommander_enumerators(fields_of<T>{}, to);
    }
  } else if constexpr (is_instance<T, tagged_number>) {
    detail::fill_shape<std::uint64_t>(to);
  } else if constexpr (is_instance<T, retired>) {
    detail::fill_shape<typename T::value_type>(to);
  } else if constexpr (is_instance<T, std::chrono::duration, std::chrono::time_point>) {
    detail::fill_shape<typename T::rep>(to);
    to.numerator = T::period::num;
    to.denominator = T::period::den;
    to.is_time_point = is_system_time<T>;
  } else if constexpr (is_instance<T, std::pair>) {
    to.is = form::pair;
    to.add("first", shape_of<typename T::first_type>);
    to.add("second", shape_of<typename T::second_type>);
  } else if constexpr (is_instance<T, std::optional>) {
    detail::add_arguments(to, form::optional, fields_of<T>{});
  } else if constexpr (is_instance<T, std::tuple, std::variant>) {
    detail::add_arguments(to, is_instance<T, std::tuple> ? form::tuple : form::variant, fields_of<T>{});
  } else if constexpr (is_std_array<T>) {
    to.is = form::array;
    to.size = std::tuple_size_v<T>;
    to.add(nullptr, shape_of<typename T::value_type>);
  } else {
    detail::fill_container<T>(to);
  }
  if constexpr (has_encoding<T>)
    to.rewrite = rewrite_value<T>;
}

/// Omits the trailing *unused* fields of each struct: those whose value and default are both zero or empty. A release
/// without these fields can then read the data. Returns invalid data unchanged.
bytes trim(shape_source type, const bytes& data);

/// Restores the zeros that `trim` omits. `decode` alone would leave these fields to the constructor, whose defaults can
/// have changed since the schema check. Returns invalid data unchanged.
bytes untrim(shape_source type, const bytes& data);

/// Returns a digest that ignores unused fields, so that it stays the same in a release that appends one.
std::uint64_t trimmed_digest(shape_source type, std::string_view data);

/// The encoding of all application values in the durable layer. `decode_trimmed` reads it.
template <class T>
bytes encode_trimmed(const T& value) {
  return detail::trim(shape_of<T>, kommander::encode(value));
}

template <class T>
failure_or<T> decode_trimmed(const bytes& data) {
  return kommander::decode<T>(detail::untrim(shape_of<T>, data).view());
}

} // namespace kommander::detail
