/// Lets state machine and worker handlers throw. The version-specific headers route CAF's calls through `call_guarded`.
#pragma once

#include <exception>
#include <optional>
#include <string>
#include <type_traits>

#include <caf/all.hpp>

namespace kommander::cafx {

/// True for messages whose handlers may throw. The exception becomes the response and the actor survives. Otherwise CAF
/// would terminate the actor, and with it all partitions that it serves.
template <class Message>
inline constexpr bool survives_exceptions = false;

/// Converts a handler's exception into its error response.
caf::error exception_response(const std::exception_ptr& what);

/// Returns the exception's message if `response` comes from `exception_response`.
std::optional<std::string> exception_message(const caf::error& response);

/// True if that exception was a `kommander::rejection`.
bool is_thrown_rejection(const caf::error& response);

/// Logs an exception from a one-way handler.
void log_thrown(const std::exception_ptr& what);

/// True if the first parameter of the handler `F` is a message with `survives_exceptions`.
template <class F>
concept guarded_handler = survives_exceptions<
  std::decay_t<caf::detail::tl_head_t<typename caf::detail::get_callable_trait<F>::type::arg_types>>>;

/// A handler's result type, widened to hold an error.
template <class T>
struct with_error {
  using type = caf::result<T>;
};

template <class... Ts>
struct with_error<caf::result<Ts...>> {
  using type = caf::result<Ts...>;
};

template <class... Ts>
struct with_error<caf::delegated<Ts...>> {
  using type = caf::result<Ts...>;
};

template <class... Ts>
struct with_error<caf::typed_response_promise<Ts...>> {
  using type = caf::result<Ts...>;
};

template <class T>
struct with_error<caf::expected<T>> {
  using type = caf::result<T>;
};

/// Returns the result of `handler`, or its exception as an error.
template <class Handler>
auto call_guarded(Handler handler) {
  using response = std::decay_t<decltype(handler())>;
  if constexpr (std::is_void_v<response>) {
    try {
      handler();
    } catch (...) {
      log_thrown(std::current_exception());
    }
    return caf::unit;
  } else {
    using response_or_error = typename with_error<response>::type;
    try {
      return response_or_error(handler());
    } catch (...) {
      return response_or_error(exception_response(std::current_exception()));
    }
  }
}

} // namespace kommander::cafx
