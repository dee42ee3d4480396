/// The CAF 1.x half of caf_compat.hpp. The names are documented in v0_17.hpp.
#pragma once

#include <chrono>
#include <optional>
#include <span>
#include <string>

#include <caf/all.hpp>
#include <caf/scheduler.hpp>

#include "kommander/detail/caf/guarded_handlers.hpp"
#include "kommander/detail/caf/inspect.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander::cafx {

inline constexpr int major_version = 1;

inline constexpr std::string_view setting_prefix = "caf.";

template <class>
struct signature;

template <class R, class... As>
struct signature<R(As...)> {
  using type = caf::result<R>(As...);
};

using caf::type_list;

using execution_context = caf::scheduler;

using byte_buffer = caf::byte_buffer;

using message_content = caf::message;

template <class T>
std::optional<T> take(message_content& received) {
  return received.match_elements<T>() ? std::optional<T>{std::move(received.get_mutable_as<T>(0))} : std::nullopt;
}

template <class Self>
auto& state(Self* self) {
  return self->state();
}

inline caf::timespan timeout(std::chrono::milliseconds limit) {
  return limit;
}

/// Registers CAF's own types and sizes its type table for all of the library's ids. Growing the table later would
/// reallocate it under running actors.
void prepare_type_table();

template <class Block>
void add_types(caf::actor_system_config&) {
  prepare_type_table();
  caf::init_global_meta_objects<Block>();
}

template <class T>
std::optional<T> value_as(const caf::config_value& value) {
  // CAF would convert anything to a string, and a number to a bool.
  if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, bool>)
    if (!caf::holds_alternative<T>(value))
      return std::nullopt;
  auto found = caf::get_as<T>(value);
  return found ? std::optional<T>{std::move(*found)} : std::nullopt;
}

class start_hook : public caf::thread_hook {
  void thread_started(caf::thread_owner) final {}
  void thread_terminates() final {}
};

// -- inspection -----------------------------------------------------------------------------------------------------

template <class Inspector>
inline constexpr bool is_loading = Inspector::is_loading;

template <class Inspector>
using inspect_result = bool;

template <class Inspector, class Then, class... Fields>
bool inspect_then(Inspector& f, [[maybe_unused]] Then then, Fields&... fields) {
  if constexpr (is_loading<Inspector>)
    return inspect_each(f, fields...) && then();
  else
    return inspect_each(f, fields...);
}

inline bool loaded(bool is_valid) {
  return is_valid;
}

template <class... Ts>
std::string save(caf::actor_system* system, Ts... values) {
  byte_buffer buffer;
  auto out = system != nullptr ? caf::binary_serializer{*system, buffer} : caf::binary_serializer{buffer};
  if (!(out.apply(values) && ...))
    return {};
  return {reinterpret_cast<const char*>(buffer.data()), buffer.size()};
}

template <class... Ts>
bool load(caf::actor_system* system, std::span<const char> from, Ts&... values) {
  auto in = system != nullptr ? caf::binary_deserializer{*system, from.data(), from.size()}
                              : caf::binary_deserializer{from.data(), from.size()};
  return (in.apply(values) && ...);
}

// -- messages that never leave the process ----------------------------------------------------------------------------

/// Registers `type` with serialization functions that always fail. Returns true.
bool add_local_type(caf::type_id_t id, caf::detail::meta_object type);

/// Returns the functions that create, copy and destroy a `T`.
template <class T>
caf::detail::meta_object operations_of(std::string_view name) {
  caf::detail::meta_object type{};
  type.type_name = name;
  type.simple_size = sizeof(T);
  type.padded_size = caf::detail::padded_size_v<T>;
  type.destroy = caf::detail::default_function::destroy<T>;
  type.default_construct = caf::detail::default_function::default_construct<T>;
  type.copy_construct = caf::detail::default_function::copy_construct<T>;
  type.move_construct = caf::detail::default_function::move_construct<T>;
  return type;
}

template <class T>
bool add_local_type() {
  auto type = operations_of<T>(caf::type_name_v<T>);
  type.stringify = caf::detail::default_function::stringify<T>;
  return add_local_type(caf::type_id_v<T>, type);
}

/// `KOMMANDER_LOCAL_MESSAGE` initializes it, and so registers the type before `main`.
template <class T>
inline const bool is_local_type = false;

template <class Handle, class Request>
void pass_on(caf::scheduled_actor& self, const Handle& receiver, Request request) {
  self.make_response_promise().delegate(receiver, std::move(request));
}

template <class Response>
void deliver(caf::scheduled_actor&, caf::typed_response_promise<Response>&& promise, Response response) {
  promise.deliver(std::move(response));
}

} // namespace kommander::cafx

namespace kommander {

template <class Inspector>
bool inspect(Inspector& f, bytes& x) {
  if constexpr (Inspector::is_loading) {
    std::string content;
    if (!f.value(content))
      return false;
    x = bytes{std::move(content)};
    return true;
  } else if constexpr (std::is_same_v<Inspector, caf::detail::stringification_inspector>) {
    return f.value(x.size()); // payloads stay out of logs
  } else {
    return f.value(x.view());
  }
}

/// The library's enums are serialized as integers, as in CAF 0.17.
template <class Inspector, class Enum>
requires std::is_enum_v<Enum>
bool inspect(Inspector& f, Enum& x) {
  auto number = std::to_underlying(x);
  if (!f.apply(number))
    return false;
  if constexpr (Inspector::is_loading)
    x = static_cast<Enum>(number);
  return true;
}

} // namespace kommander

CAF_BEGIN_TYPE_ID_BLOCK(kommander_errors, 20'999)
CAF_ADD_TYPE_ID(kommander_errors, (kommander::status))
CAF_END_TYPE_ID_BLOCK(kommander_errors)

CAF_ERROR_CODE_ENUM(kommander::status)

namespace caf::detail {

/// CAF calls each handler through this function, and prefers the constrained overload.
template <class Fn, class FnArgs, long... Is, class Tuple>
requires kommander::cafx::guarded_handler<Fn>
auto apply_args_auto_move(Fn& handler, FnArgs, int_list<Is...>, Tuple& values) {
  return kommander::cafx::call_guarded([&] { return handler(auto_move<tl_at_t<FnArgs, Is>>(get<Is>(values))...); });
}

} // namespace caf::detail

#define KOMMANDER_EACH_INSPECTOR(what, type)                                                                           \
  what(caf::serializer, type) what(caf::deserializer, type) what(caf::binary_serializer, type)                         \
    what(caf::binary_deserializer, type) what(caf::detail::stringification_inspector, type)

#define KOMMANDER_LOCAL_MESSAGE(id, type)                                                                              \
  CAF_ALLOW_UNSAFE_MESSAGE_TYPE(type)                                                                                  \
  template <>                                                                                                          \
  struct caf::type_id<type> {                                                                                          \
    static constexpr caf::type_id_t value = id;                                                                        \
  };                                                                                                                   \
  template <>                                                                                                          \
  struct caf::type_name<type> {                                                                                        \
    static constexpr std::string_view value = #type;                                                                   \
  };                                                                                                                   \
  template <>                                                                                                          \
  inline const bool kommander::cafx::is_local_type<type> = kommander::cafx::add_local_type<type>();
