/// Handlers of state machines and workers that may throw. The header of each generation makes CAF call them with `call_guarded`.
#pragma once

#include <exception>
#include <optional>
#include <string>
#include <type_traits>

#include <caf/all.hpp>

namespace kommander::cafx {

/// True for messages with handlers that may throw. The exception becomes the answer, and the actor continues. Without
/// this, CAF ends the actor and all partitions that it serves.
template <class Message>
inline constexpr bool survives_exceptions = false;

/// Returns the answer of a handler that has thrown `what`.
caf::error exception_answer(const std::exception_ptr& what);

/// Returns the text of the exception if `answer` comes from `exception_answer`.
std::optional<std::string> thrown_text(const caf::error& answer);

/// True if that exception is a `kommander::refused`.
bool is_thrown_refusal(const caf::error& answer);

/// Logs an exception of a handler without an answer.
void log_thrown(const std::exception_ptr& what);

/// True if the first parameter of the handler `F` is a message with `survives_exceptions`.
template <class F>
concept guarded_handler = survives_exceptions<
  std::decay_t<caf::detail::tl_head_t<typename caf::detail::get_callable_trait<F>::type::arg_types>>>;

/// Result type of a handler, extended by an error.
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
  using answer = std::decay_t<decltype(handler())>;
  if constexpr (std::is_void_v<answer>) {
    try {
      handler();
    } catch (...) {
      log_thrown(std::current_exception());
    }
    return caf::unit;
  } else {
    using answer_or_error = typename with_error<answer>::type;
    try {
      return answer_or_error(handler());
    } catch (...) {
      return answer_or_error(exception_answer(std::current_exception()));
    }
  }
}

} // namespace kommander::cafx
