/// Finds an actor's handlers for `outcome_of` at compile time.
///
/// If the application had to list them, a forgotten one would silently never run. So `KOMMANDER_DURABLE` resolves a call
/// of `on` with a probe that converts to any outcome. Each overload deduces that conversion, which records its type by
/// defining a friend function (the technique of C++ core issue 2118).
#pragma once

#include <type_traits>
#include <utility>

namespace kommander {

class context;

template <class Message, class Value = void>
class outcome_of;

} // namespace kommander

namespace kommander::detail {

/// Whether an input is a message, or how its call has ended. Stored.
enum class handler_kind : unsigned char { message, completed, rejected, unknown };

template <class Message, class Value>
struct outcome_parts {
  using message = Message;
  using value = Value;
};

template <class Message, class Value>
outcome_parts<Message, Value> parts_of_outcome(std::type_identity<outcome_of<Message, Value>>);

template <class Outcome>
using outcome_traits = decltype(detail::parts_of_outcome(std::type_identity<std::remove_const_t<Outcome>>{}));

#pragma GCC diagnostic push
#ifndef __clang__
#  pragma GCC diagnostic ignored "-Wnon-template-friend"
#  pragma GCC diagnostic ignored "-Wunused-function"
#  pragma GCC diagnostic ignored "-Wsfinae-incomplete" // a slot is tested before it is filled, by design
#endif

/// Holds an actor's outcome number `Index`. The slot of an outcome itself is filled if any actor handles it.
template <class Owner, int Index = 0>
struct type_slot {
  friend auto slot_content(type_slot);
};

template <class Slot, class Content>
struct fill_slot {
  friend auto slot_content(Slot) {
    return std::type_identity<Content>{};
  }
};

#pragma GCC diagnostic pop

/// The compiler caches each result, so each place that asks passes its own `Observer`.
template <class Slot, class... Observer>
inline constexpr bool is_filled = requires(Slot slot) {
  slot_content(slot);
};

template <class T, class Outcome, int Index = 0>
auto record_outcome() {
  if constexpr (is_filled<type_slot<T, Index>, Outcome>)
    return record_outcome<T, Outcome, Index + 1>();
  else
    return sizeof(fill_slot<type_slot<T, Index>, Outcome>) + sizeof(fill_slot<type_slot<Outcome>, void>);
}

template <class T>
struct outcome_probe {
  template <class Outcome, class = outcome_traits<Outcome>,
            class = decltype(record_outcome<T, std::remove_const_t<Outcome>>())>
  operator Outcome&() const; // NOLINT: implicit on purpose
};

struct any_argument {
  template <class Parameter>
  operator Parameter&() const; // NOLINT: implicit on purpose
};

template <class T, class... Arguments>
inline constexpr bool accepts_arguments = requires(T& object) {
  object.on(Arguments{}...);
};

template <class T, class... Arguments>
inline constexpr bool is_initialized_by = requires {
  T{Arguments{}...};
};

/// The slot of an actor whose `deduction_probe` has been instantiated.
template <class T>
using deduction_slot = type_slot<T, -1>;

/// To deduce the arguments of `outcome_of<Message>` from this class, the compiler must look at its bases, and so
/// instantiates it. That happens before any constraint is checked.
template <class T>
struct deduction_probe {
  static_assert(sizeof(fill_slot<deduction_slot<T>, void>) > 0);
};

template <class T, class Part>
struct base_probe;

/// Records the outcomes in the parameters of `Part`, which is `T` or one of its bases. Only its instantiation matters. With
/// several handlers, the calls are ambiguous. It also finds handlers that cannot be called, so that they are reported.
template <class T, class Part>
auto find_outcome_parameters() {
  using probe = outcome_probe<T>;
  using any = any_argument;
  using base = base_probe<T, Part>;
  [[maybe_unused]] constexpr bool results[] = {
    accepts_arguments<Part, probe>,           accepts_arguments<Part, probe, any>,
    accepts_arguments<Part, any, probe>,      accepts_arguments<Part, probe, any, any>,
    accepts_arguments<Part, any, probe, any>, is_initialized_by<Part, base>,
    is_initialized_by<Part, base, base>};
}

/// Converts to each base of an aggregate, whose handlers the actor's own may hide.
template <class T, class Part>
struct base_probe {
  template <class Base,
            class = std::enable_if_t<std::is_base_of_v<Base, Part> && !std::is_same_v<std::remove_const_t<Base>, Part>>,
            class = decltype(find_outcome_parameters<T, Base>())>
  operator Base() const; // NOLINT: implicit on purpose
};

template <class T>
auto find_outcome_handlers() {
  find_outcome_parameters<T, T>();
  [[maybe_unused]] constexpr bool without_context = requires(T & object, deduction_probe<T> & argument) {
    object.template on<>(argument);
  };
  [[maybe_unused]] constexpr bool with_context = requires(T & object, deduction_probe<T> & argument, context & ctx) {
    object.template on<>(argument, ctx);
  };
}

/// True if a handler deduces the arguments of a class template.
template <class T>
inline constexpr bool has_deducing_handler = is_filled<deduction_slot<T>>;

/// Calls `visit` with the `std::type_identity` of each outcome that `T` handles.
template <class T, int Index = 0, class Visit>
void for_each_outcome([[maybe_unused]] Visit visit) {
  if constexpr (is_filled<type_slot<T, Index>>) {
    visit(slot_content(type_slot<T, Index>{}));
    for_each_outcome<T, Index + 1>(visit);
  }
}

} // namespace kommander::detail
