/// All code that depends on the version of CAF: interfaces, inspection, registration, priorities. Every file that uses
/// CAF includes this header, so a newer CAF requires changes only here.
#pragma once

#include <caf/all.hpp>

#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "kommander/bytes.hpp"

#if CAF_VERSION < 1706 || CAF_VERSION >= 1800
#  error "Kommander is written for CAF 0.17.6; port include/kommander/detail/caf_compat.hpp to use another version"
#endif

namespace kommander::cafx {

template <class>
struct signature;

template <class R, class... As>
struct signature<R(As...)> {
  using type = typename caf::replies_to<As...>::template with<R>;
};

template <class... As>
struct signature<void(As...)> {
  using type = typename caf::reacts_to<As...>;
};

/// Typed actor handle, written like functions: `typed<answer(request), void(one_way)>`.
template <class... Fs>
using typed = caf::typed_actor<typename signature<Fs>::type...>;

/// True if a `Handle` can be used as a `Wanted`: it accepts the same messages with the same answers.
template <class Wanted, class Handle>
inline constexpr bool understands =
  caf::detail::tl_subset_of<typename Wanted::signatures, typename Handle::signatures>::value;

/// True if a `Handle` accepts a `Request` as its only argument.
template <class Handle, class Request>
inline constexpr bool accepts =
  caf::response_type_unbox<caf::signatures_of_t<Handle>, caf::detail::type_list<Request>>::valid;

/// Content of a received message.
using message_content = caf::type_erased_tuple;

/// Moves the only element out of a message. Unset: the message has another type.
template <class T>
std::optional<T> take(message_content& received) {
  return received.match_elements<T>() ? std::optional<T>{received.move_if_unshared<T>(0)} : std::nullopt;
}

/// Sends a message with high priority, so that elections and heartbeats do not wait behind proposals.
template <class Self, class Handle, class T>
void send_urgent(Self* self, const Handle& to, T&& x) {
  self->template send<caf::message_priority::high>(to, std::forward<T>(x));
}

/// True if no message waits for `self` after the current one. Only for handlers of `self`: a handler that collects work
/// then carries it out; otherwise the handler of the next message does.
template <class Self>
bool mailbox_is_empty(Self* self) {
  return self->mailbox().empty();
}

/// Applies settings against two problems of CAF: processor use when idle, and busy actors that delay others.
void apply_recommended_settings(caf::actor_system_config& config);

/// Lets CAF show the errors of kommander/call.hpp as text.
void add_error_texts(caf::actor_system_config& config);

/// Replaces CAF's four default handlers, which write to standard output and end actors, by handlers that log. Call it
/// first in every actor.
template <class Self>
void use_library_handlers(Self* self);

/// Used by `use_library_handlers` only.
void log_unexpected_message(const caf::scheduled_actor& self, const caf::message_view& what);
void log_unhandled_down(caf::scheduled_actor& self, const caf::down_msg& what);
void log_unhandled_error(caf::scheduled_actor& self, const caf::error& what);
caf::error log_exception(const caf::scheduled_actor& self, const std::exception_ptr& what);

template <class Self>
void use_library_handlers(Self* self) {
  self->set_default_handler([](caf::scheduled_actor* me, caf::message_view& x) -> caf::result<caf::message> {
    log_unexpected_message(*me, x);
    return caf::sec::unexpected_message;
  });
  self->set_down_handler([](caf::scheduled_actor* me, caf::down_msg& x) { log_unhandled_down(*me, x); });
  self->set_error_handler([](caf::scheduled_actor* me, caf::error& x) { log_unhandled_error(*me, x); });
  self->set_exception_handler(
    [](caf::scheduled_actor* me, std::exception_ptr& x) -> caf::error { return log_exception(*me, x); });
}

} // namespace kommander::cafx

namespace kommander {

/// Format of `bytes` on the wire: length and raw bytes, like a string. Loading checks the length before allocation.
template <class Inspector>
typename Inspector::result_type inspect(Inspector& f, bytes& x) {
  if constexpr (std::is_same_v<Inspector, caf::serializer>) {
    auto n = x.size();
    if (auto err = f.begin_sequence(n))
      return err;
    if (n > 0)
      if (auto err = f.apply_raw(n, const_cast<char*>(x.data())))
        return err;
    return f.end_sequence();
  } else if constexpr (std::is_same_v<Inspector, caf::deserializer>) {
    std::string content;
    if (auto err = f(content))
      return err;
    x = bytes{std::move(content)};
    return caf::none;
  } else {
    auto n = x.size();
    return f(caf::meta::type_name("bytes"), n);
  }
}

} // namespace kommander

namespace kommander::cafx {

/// Passes the fields of a message to CAF's inspector. Those that a later release has added follow as one text. So an older
/// program skips them, and a newer one keeps their defaults if they are missing.
template <class Inspector, class... Added, class... Ts>
typename Inspector::result_type inspect_fields(Inspector& f, std::tuple<Added&...> added, Ts&&... fields) {
  std::string packed;
  if constexpr (std::is_same_v<Inspector, caf::serializer>) {
    if constexpr (sizeof...(Added) > 0) {
      std::vector<char> buffer;
      caf::binary_serializer out{f.context(), buffer};
      if (auto err = std::apply(out, added))
        return err;
      packed.assign(buffer.begin(), buffer.end());
    }
    return f(std::forward<Ts>(fields)..., packed);
  } else if constexpr (std::is_same_v<Inspector, caf::deserializer>) {
    if (auto err = f(std::forward<Ts>(fields)..., packed))
      return err;
    if constexpr (sizeof...(Added) > 0) {
      caf::binary_deserializer in{f.context(), packed.data(), packed.size()};
      return packed.empty() ? caf::error{} : std::apply(in, added);
    }
    return caf::none;
  } else {
    return std::apply([&](auto&... xs) { return f(std::forward<Ts>(fields)..., xs...); }, added);
  }
}

} // namespace kommander::cafx

/// Declares `inspect` for a message type, in the namespace of the type. CAF needs it for each message, so only one file
/// compiles the fields.
#define KOMMANDER_INSPECTED(type_name_)                                                                                \
  caf::error inspect(caf::serializer& f, type_name_& x);                                                               \
  caf::error inspect(caf::deserializer& f, type_name_& x);                                                             \
  void inspect(caf::detail::stringification_inspector& f, type_name_& x);

/// Defines it in a source file, for example `KOMMANDER_INSPECT(propose, x.partition, x.type)`; `x` is the message.
#define KOMMANDER_INSPECT(type_name_, ...) KOMMANDER_INSPECT_WITH(type_name_, () __VA_OPT__(, ) __VA_ARGS__)

/// The same with the fields that later releases have added: `KOMMANDER_INSPECT_WITH(propose, (x.more), x.partition)`.
#define KOMMANDER_INSPECT_WITH(type_name_, added_, ...)                                                                \
  template <class Inspector>                                                                                           \
  static typename Inspector::result_type inspect_fields(Inspector& f, [[maybe_unused]] type_name_& x) {                \
    return ::kommander::cafx::inspect_fields(f, std::tie added_,                                                       \
                                             caf::meta::type_name(#type_name_) __VA_OPT__(, ) __VA_ARGS__);            \
  }                                                                                                                    \
  caf::error inspect(caf::serializer& f, type_name_& x) {                                                              \
    return inspect_fields(f, x);                                                                                       \
  }                                                                                                                    \
  caf::error inspect(caf::deserializer& f, type_name_& x) {                                                            \
    return inspect_fields(f, x);                                                                                       \
  }                                                                                                                    \
  void inspect(caf::detail::stringification_inspector& f, type_name_& x) {                                             \
    inspect_fields(f, x);                                                                                              \
  }
