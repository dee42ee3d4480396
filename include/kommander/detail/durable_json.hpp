/// JSON mapping of application types, for the HTTP port and kommanderctl (include/reference/durable-json.md). These
/// templates only describe a type; actors/durable/ converts between encoded bytes and JSON.
#pragma once

#include <cstdint>
#include <limits>
#include <string>
#include <type_traits>
#include <vector>

#include "kommander/detail/durable_type.hpp"

namespace kommander::detail {

struct shape;

/// Fills in a type's shape. Shapes refer to their parts through such functions, which keeps recursive types finite.
using shape_source = void (*)(shape&);

/// Decodes and re-encodes a value, so that it has all fields of this release.
using rewriter = void (*)(value_reader&, value_writer&);

struct shape {
  enum class form : std::uint8_t {
    flag,
    integer,
    real,
    text,
    timestamp,
    table,
    structure,
    pair,
    optional,
    variant,
    list,
    set,
    map, ///< Its parts are the key and the value.
  };

  struct part {
    const char* name; ///< Null unless it is a field.
    shape_source source;
  };

  void add(const char* field, shape_source source);

  form is = form::structure;
  const char* name = "";                        ///< Name of a struct.
  std::int64_t min = 0;                         ///< Lowest integer; negative for signed types.
  std::uint64_t max = 0;                        ///< Highest integer.
  std::intmax_t numerator = 0, denominator = 0; ///< A duration's unit in seconds; 0 for other types.
  std::vector<part> parts;
  rewriter rewrite = nullptr; ///< For structs with fields: supplies their defaults.
  /// For sets and maps: reads elements in any order, writes the sorted container and returns its size.
  std::size_t (*sort)(value_reader&, std::size_t count, value_writer&) = nullptr;
};

template <class T>
void rewrite_value(value_reader& in, value_writer& out) {
  T value{};
  detail::get_value(in, value);
  if (in.ok())
    detail::put_value(out, value);
}

template <class T>
std::size_t sort_elements(value_reader& in, std::size_t count, value_writer& out) {
  T all;
  for (; count > 0 && in.ok(); --count) {
    typename T::key_type key{};
    detail::get_value(in, key);
    if constexpr (is_instance<T, std::set>)
      all.insert(all.end(), std::move(key));
    else
      detail::get_value(in, all.try_emplace(all.end(), std::move(key))->second);
  }
  detail::put_value(out, all);
  return all.size();
}

template <class T>
void shape_of(shape& to);

template <class... Ts>
void add_parts(shape& to, shape::form is) {
  to.is = is;
  (to.add(nullptr, shape_of<Ts>), ...);
}

template <class... Ts>
void add_alternatives(shape& to, std::type_identity<std::variant<Ts...>>) {
  detail::add_parts<Ts...>(to, shape::form::variant);
}

template <class T>
void shape_of(shape& to) {
  using form = shape::form;
  if constexpr (!has_encoding<T>) {
    static_cast<void>(check_encoding<T>{});
  } else if constexpr (std::is_same_v<T, table_head>) {
    to.is = form::table;
  } else if constexpr (has_fields<T>) {
    to.name = kommander_type_name(fields_of<T>{});
    to.rewrite = rewrite_value<T>;
    const T sample{};
    auto add = [&to]<class Field>(const char* name, const Field&) { to.add(name, shape_of<Field>); };
    kommander_fields(fields_of<T>{}, sample, add);
  } else if constexpr (std::is_same_v<T, std::monostate>) {
    to.name = "monostate";
  } else if constexpr (plain_integer<T>) {
    to.is = form::integer;
    to.min = std::numeric_limits<T>::min();
    to.max = std::numeric_limits<T>::max();
  } else if constexpr (one_of<T, bool, double, hlc_timestamp>) {
    to.is = std::is_same_v<T, bool> ? form::flag : std::is_same_v<T, double> ? form::real : form::timestamp;
  } else if constexpr (one_of<T, std::string, bytes>) {
    to.is = form::text;
  } else if constexpr (std::is_enum_v<T>) {
    detail::shape_of<std::underlying_type_t<T>>(to);
  } else if constexpr (is_instance<T, tagged_number>) {
    detail::shape_of<std::uint64_t>(to);
  } else if constexpr (is_instance<T, std::chrono::duration>) {
    detail::shape_of<typename T::rep>(to);
    to.numerator = T::period::num;
    to.denominator = T::period::den;
  } else if constexpr (is_instance<T, std::pair>) {
    to.is = form::pair;
    to.add("first", shape_of<typename T::first_type>);
    to.add("second", shape_of<typename T::second_type>);
  } else if constexpr (is_instance<T, std::variant>) {
    detail::add_alternatives(to, std::type_identity<T>{});
  } else if constexpr (is_instance<T, std::map>) {
    to.is = form::map;
    to.add("key", shape_of<typename T::key_type>);
    to.add("value", shape_of<typename T::mapped_type>);
    to.sort = sort_elements<T>;
  } else if constexpr (is_instance<T, std::set>) {
    detail::add_parts<typename T::value_type>(to, form::set);
    to.sort = sort_elements<T>;
  } else {
    detail::add_parts<typename T::value_type>(to, is_instance<T, std::vector> ? form::list : form::optional);
  }
}

/// Converts encoded data to JSON. Fails like `decode`.
failure_or<std::string> json_of_shape(shape_source type, rewriter rewrite, const bytes& data);

template <class T>
failure_or<std::string> json_of_encoded(const bytes& data) {
  return detail::json_of_shape(shape_of<T>, rewrite_value<T>, data);
}

/// A durable actor message that is offered to clients.
struct http_offer {
  std::string type = {};    ///< Stable name of the actor type.
  std::string message = {}; ///< Stable name of the message type.
  bool is_read = false;
  shape_source message_shape = nullptr;  ///< Null if offered only on the client port.
  shape_source response_shape = nullptr; ///< Null if the handler returns nothing.
  failure_or<std::string> (*response_json)(const bytes&) = nullptr;
};

template <class T, class Message>
http_offer offer_of() {
  if constexpr (!check_message<T, Message>())
    return {};
  else if constexpr (std::is_void_v<handler_result<T, Message>>)
    return {name_of<T>(), name_of<Message>(), reads<T, Message>, shape_of<Message>};
  else
    return {name_of<T>(),
            name_of<Message>(),
            reads<T, Message>,
            shape_of<Message>,
            shape_of<handler_result<T, Message>>,
            json_of_encoded<handler_result<T, Message>>};
}

} // namespace kommander::detail
