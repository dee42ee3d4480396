/// Serializes application types for payloads, responses and stored data, independent of compiler, CPU and CAF version.
/// docs/reference/encoding.md lists the supported types, the format and the evolution rules. Free of CAF.
///
///   struct transfer { std::string to; std::int64_t cents = 0; };
///   KOMMANDER_FIELDS(transfer, to, cents)
///
///   kommander::bytes payload = kommander::encode(transfer{"bob", 500});
///   kommander::failure_or<transfer> found = kommander::decode<transfer>(payload);
#pragma once

#include <string_view>
#include <type_traits>

#include "kommander/detail/enum_switch.hpp"
#include "kommander/detail/value_encoding.hpp"
#include "kommander/entry.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

/// Makes a struct encodable. Place it after the struct, in the same namespace, and list every member; omitting one is a
/// compiler error. Fields are encoded in the listed order, so append new ones; a node does not start if one has moved.
/// The struct must be default-constructible and have at most 64 members, all public.
#define KOMMANDER_FIELDS(type, ...) KOMMANDER_FIELDS_AS(type, #type, __VA_ARGS__)

/// `KOMMANDER_FIELDS` for a renamed struct, which keeps its first name in stored data, the schema and HTTP paths:
/// `KOMMANDER_FIELDS_AS(savings_account, "account", balance)`.
#define KOMMANDER_FIELDS_AS(type, stored_name, ...)                                                                    \
  [[maybe_unused]] constexpr const char* kommander_type_name(::kommander::detail::fields_of<type>) noexcept {          \
    return "" stored_name;                                                                                             \
  }                                                                                                                    \
  [[maybe_unused]] constexpr const char* kommander_field_names(::kommander::detail::fields_of<type>) noexcept {        \
    return #__VA_ARGS__;                                                                                               \
  }                                                                                                                    \
  [[maybe_unused]] inline void kommander_fields_must_name_each_member([[maybe_unused]] const type& kommander_self) {   \
    __VA_OPT__([[maybe_unused]] const auto& [KOMMANDER_EACH(KOMMANDER_BIND_FIELD, __VA_ARGS__)] = kommander_self;)     \
    static_assert(__VA_OPT__(true ||) std::is_empty_v<type>, "KOMMANDER_FIELDS must name each member of " #type);      \
  }                                                                                                                    \
  template <class KommanderSelf, class KommanderVisit>                                                                 \
  void kommander_fields(::kommander::detail::fields_of<type>, [[maybe_unused]] KommanderSelf& kommander_self,          \
                        [[maybe_unused]] KommanderVisit& kommander_visit) {                                            \
    __VA_OPT__((KOMMANDER_EACH(KOMMANDER_VISIT_FIELD, __VA_ARGS__));)                                                  \
  }

// clang-format off
/// Makes an enum encodable. Place it directly after the enum, in the same namespace: `KOMMANDER_ENUM(color, red, green)`.
/// List one name for each value, up to 256; omitting one is a compiler error, except with `-w`. A number that is not
/// listed can be neither encoded nor decoded. JSON and the schema check of durable actors use the names.
#define KOMMANDER_ENUM(type, ...)                                                                                      \
  _Pragma("GCC diagnostic push") _Pragma("GCC diagnostic error \"-Wswitch\"")                                          \
  [[maybe_unused]] constexpr bool kommander_is_listed(::kommander::detail::fields_of<type>, type kommander_value) {    \
    using kommander_enum = type;                                                                                       \
    KOMMANDER_ENUM_MUST_LIST_EACH_ENUMERATOR(kommander_value) {                                                        \
      KOMMANDER_SCAN_256(KOMMANDER_CASES(__VA_ARGS__)) return true;                                                    \
    }                                                                                                                  \
    return false;                                                                                                      \
  }                                                                                                                    \
  _Pragma("GCC diagnostic pop")                                                                                        \
  [[maybe_unused]] constexpr const char* kommander_enum_name(::kommander::detail::fields_of<type>) noexcept {          \
    return #type;                                                                                                      \
  }                                                                                                                    \
  template <class KommanderShape>                                                                                      \
  void kommander_enumerators(::kommander::detail::fields_of<type>, KommanderShape& kommander_shape) {                  \
    using kommander_enum = type;                                                                                       \
    (KOMMANDER_SCAN_256(KOMMANDER_EACH_NEXT(KOMMANDER_ADD_ENUMERATOR, __VA_ARGS__)));                                  \
  }
// clang-format on

/// Tells the schema check the first names of renamed fields or enumerators. Place it directly after the type's other
/// macro, and keep it: `KOMMANDER_RENAMED(account, cents was balance, owner was holder)`.
#define KOMMANDER_RENAMED(type, ...)                                                                                   \
  [[maybe_unused]] constexpr const char* kommander_renames(::kommander::detail::fields_of<type>) noexcept {            \
    return #__VA_ARGS__;                                                                                               \
  }

namespace kommander {

/// Holds the place of a field of type `T` that is no longer used. Keep its name, and any default: `retired<int> limit{5};`.
template <class T>
struct retired {
  using value_type = T; ///< The field's former type.

  T retired_value{}; ///< Preserved for a rollback, until you assign `{}` to the field.

  friend auto operator<=>(const retired&, const retired&) = default;
};

/// Maximum struct nesting depth in a value of a recursive type.
inline constexpr std::size_t encoding_depth_max = detail::depth_max;

/// Encodes `value`. Equal values give equal bytes, except for 0.0 and -0.0. Throws `std::length_error` if `decode`
/// would reject the result: for nesting beyond `encoding_depth_max`, or for very many large but empty elements.
/// Throws `std::out_of_range` for an enum whose number `KOMMANDER_ENUM` does not list.
template <detail::has_encoding T>
bytes encode(const T& value) {
  detail::value_writer out;
  detail::put_value(out, value);
  return out.finish();
}

/// Produces a single, clear compiler error for any other type.
template <class = void>
bytes encode(detail::without_encoding) {
  return {};
}

/// Decodes a value that shares no memory with `data`. Safe on untrusted input. Fields missing from older data keep
/// their defaults. Errors name the field and the offset:
///  - `unknown_fields`: a newer release of the application wrote the data, with a new field, alternative or enumerator.
///  - `invalid_argument`: the data is corrupt or of a different type.
template <class T>
failure_or<T> decode(std::string_view data) {
  T value{};
  if (auto error = detail::decode_into(data, value))
    return std::move(*error);
  return value;
}

/// Decodes a payload. Fails with `unknown_fields` or `invalid_argument`, like the overload above.
template <class T>
failure_or<T> decode(const bytes& data) {
  return decode<T>(data.view());
}

/// Calls `visit(name, member)` for each member, in `KOMMANDER_FIELDS` order. `name` is a string literal. Useful for
/// custom representations such as JSON.
template <class T, class Visit>
requires detail::has_fields<std::remove_const_t<T>>
void for_each_field(T& value, Visit visit) {
  kommander_fields(detail::fields_of<std::remove_const_t<T>>{}, value, visit);
}

KOMMANDER_OPEN_ENUM(status)

// A state machine stores these with its data.
KOMMANDER_FIELDS(entry_result, index, response, rejected)
KOMMANDER_FIELDS(stored_results, after, results)

} // namespace kommander
