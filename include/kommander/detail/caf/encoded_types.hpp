/// Makes every encodable type (kommander/encoding.hpp) usable as a CAF message without boilerplate. An application's
/// own `inspect` or type id takes precedence.
#pragma once

#include <stdexcept>
#include <string>
#include <type_traits>
#include <typeinfo>

#include "kommander/detail/caf_compat.hpp"
#include "kommander/encoding.hpp"

namespace kommander::cafx {

/// Returns the type name that CAF prints.
template <class T>
const char* printable_type_name() noexcept {
  if constexpr (detail::has_fields<T>)
    return kommander_type_name(detail::fields_of<T>{});
  else
    return typeid(T).name();
}

/// The input type of a typed actor signature, or `void` if it has several.
template <class Signature>
struct input_of {
  using type = void;
};

} // namespace kommander::cafx

#ifdef CAF_VERSION_MAJOR

namespace kommander::cafx {

template <class Out, class In>
struct input_of<Out(In)> {
  using type = In;
};

/// Excludes integers, which already have CAF type ids.
template <class T>
concept gets_free_id = detail::has_encoding<T> && !detail::plain_integer<T> && std::is_copy_constructible_v<T>;

/// Registers a local type with the highest free id below those of the library, and returns that id.
caf::type_id_t add_with_free_id(caf::detail::meta_object type);

/// A type id assigned at process startup. CAF needs a constant only for types that it serializes. Hashing the name
/// instead would cause a collision in one in ten programs with a hundred types.
template <class T>
struct free_id {
  operator caf::type_id_t() const { // NOLINT: implicit on purpose
    static_cast<void>(is_registered);
    static const auto id = [] {
      auto type = operations_of<T>(printable_type_name<T>());
      type.stringify = [](std::string& text, const void*) { text += printable_type_name<T>(); };
      return add_with_free_id(type);
    }();
    return id;
  }

  /// Registers the type before `main`, while no thread reads CAF's table.
  static const bool is_registered;
};

template <class T>
const bool free_id<T>::is_registered = free_id<T>{} != caf::invalid_type_id;

template <class T>
concept has_free_id = std::is_same_v<decltype(caf::type_id<T>::value), const free_id<T>>;

} // namespace kommander::cafx

namespace caf {

template <kommander::cafx::gets_free_id T>
struct type_id<T> {
  static constexpr kommander::cafx::free_id<T> value{};
};

template <kommander::cafx::has_free_id T>
constexpr kommander::cafx::free_id<T> type_id_v<T>{};

template <kommander::detail::has_fields T>
struct type_name<T> {
  static constexpr std::string_view value = kommander_type_name(kommander::detail::fields_of<T>{});
};

} // namespace caf

#else

namespace kommander::cafx {

template <class In, class Out>
struct input_of<caf::typed_mpi<type_list<In>, Out>> {
  using type = In;
};

/// CAF already supports the other encodable types and empty structs.
template <class T>
concept gets_inspect = (detail::has_fields<T> && !std::is_empty_v<T>)
                       || detail::is_instance<T, std::optional> || detail::is_instance<T, std::variant>;

template <class Inspector>
concept real_inspector = !std::is_same_v<Inspector, inspect_probe&>;

} // namespace kommander::cafx

namespace caf {

/// Found by ADL on the inspector. The `&&` makes every other `inspect` overload more specialized.
template <kommander::cafx::real_inspector Inspector, kommander::cafx::gets_inspect T>
typename std::decay_t<Inspector>::result_type inspect(Inspector&& f, T& x) {
  if constexpr (std::is_same_v<Inspector, detail::stringification_inspector&>) {
    return f(meta::type_name(kommander::cafx::printable_type_name<T>())); // contents stay out of logs
  } else if constexpr (kommander::cafx::is_loading<std::decay_t<Inspector>>) {
    std::string data;
    if (auto failed = f(data))
      return failed;
    x = T{};
    return kommander::cafx::loaded(!kommander::detail::decode_into(data, x));
  } else {
    try {
      auto data = kommander::encode(x);
      return f(data);
    } catch (const std::logic_error&) { // it would terminate the broker, and with it all connections
      return error{sec::invalid_argument};
    }
  }
}

} // namespace caf

#endif
