/// Typed CAF handles for durable actors. Each is a local relay that passes encoded messages to its `durable_client`.
#pragma once

#include <array>
#include <span>

#include "kommander/call.hpp"
#include "kommander/detail/caf/encoded_types.hpp"
#include "kommander/detail/durable_type.hpp"

namespace kommander::detail {

class request_batcher;
using batcher_ptr = std::shared_ptr<request_batcher>;

struct client_schema;
using client_schema_ptr = std::shared_ptr<const client_schema>;

struct wait_options {
  /// How long a request may wait, from now; 0 does not wait. Default: the client's. A watch ignores it.
  std::optional<std::chrono::milliseconds> limit = {};
  std::string caller = {};       ///< Callers that share a client each get only a part of its capacity for waits.
  client_schema_ptr schema = {}; ///< For the leader to check, unless it is null.
  std::function<void()> on_waiting = {}; ///< Called once, if a wait or a watch starts without a result.
};

/// Sends a request to a durable actor from any thread. `on_response` is called exactly once, possibly synchronously, with
/// the encoded response or an error. It must not block or throw. Dropping the result ends the wait, but not the request.
[[nodiscard]] std::shared_ptr<void> send_and_await(const batcher_ptr& through, durable_id to, packed message,
                                                   std::optional<std::string> key,
                                                   std::function<void(failure_or<bytes>)> on_response,
                                                   wait_options options);

using packed_listener = std::function<void(failure_or<bytes> next, std::function<void()> more)>;

/// Implements `durable_client::watch`. If the listener throws, it is called once more, with the error that ends the watch.
[[nodiscard]] std::shared_ptr<void> watch_packed(const batcher_ptr& through, durable_id to, packed read,
                                                 packed_listener listener, wait_options options = {});

/// Type-erased codec for one message of a handle.
struct handle_message {
  const char* (*name)() noexcept;
  std::optional<bytes> (*encoded)(cafx::message_content& content); ///< Returns nothing on a type mismatch.
  failure_or<caf::message> (*response)(const bytes& data);
  shape_source message_shape;
  shape_source response_shape; ///< Null for `void`.
  bool is_workflow = false;
};

template <class Message>
std::optional<bytes> encoded_content(cafx::message_content& content) {
  if (!content.match_elements<Message>())
    return std::nullopt;
  return detail::encode_trimmed(content.get_as<Message>(0));
}

template <class Response>
failure_or<caf::message> decoded_response([[maybe_unused]] const bytes& data) {
  if constexpr (std::is_void_v<Response>) {
    return caf::message{};
  } else {
    auto found = decode_trimmed<Response>(data);
    if (!found)
      return found.error();
    return caf::make_message(std::move(found).value());
  }
}

/// `messages` must outlive the handle.
caf::strong_actor_ptr spawn_handle(const batcher_ptr& through, durable_id to, std::optional<std::string> key,
                                   std::span<const handle_message> messages, client_schema_ptr schema = {});

client_schema_ptr make_client_schema(const char* type, std::span<const handle_message> messages);

/// Message of the placeholder handle used after a compiler error, to suppress follow-up errors.
struct error_placeholder {};
KOMMANDER_FIELDS(error_placeholder)

template <class T>
auto usable_messages() {
  if constexpr (check_actor<T>())
    return messages_of<T>{};
  else
    return error_placeholder{};
}

template <class T, class Messages = decltype(usable_messages<T>())>
struct handle_of {
  using type = cafx::typed<void(error_placeholder)>;

  static type spawn(const batcher_ptr&, std::string_view, std::optional<std::string>) {
    return {};
  }
};

template <class T, class... Messages>
struct handle_of<T, message_list<Messages...>> {
  using type = cafx::typed<handler_result<T, Messages>(Messages)...>;

  static constexpr std::array<handle_message, sizeof...(Messages)> messages{
    handle_message{name_of<Messages>, encoded_content<Messages>, decoded_response<handler_result<T, Messages>>,
                   shape_of<Messages>, response_shape_of<handler_result<T, Messages>>, defers<T, Messages>}...};

  static const client_schema_ptr& schema() {
    static const auto once = make_client_schema(name_of<T>(), messages);
    return once;
  }

  static type spawn(const batcher_ptr& through, std::string_view name, std::optional<std::string> key) {
    return caf::actor_cast<type>(
      spawn_handle(through, {name_of<T>(), std::string{name}}, std::move(key), messages, schema()));
  }
};

template <class Value, class Listener>
packed_listener decoding_listener(Listener listener) {
  return [listener = std::move(listener)](const failure_or<bytes>& next, std::function<void()> more) mutable {
    auto value =
      next ? failure_or<Value>{value_or_throw(decode_trimmed<Value>(*next))} : failure_or<Value>{next.error()};
    if constexpr (std::is_invocable_v<Listener&, failure_or<Value>>) {
      listener(std::move(value));
      more();
    } else {
      listener(std::move(value), std::move(more));
    }
  };
}

// -- call and ask ---------------------------------------------------------------------------------------------------

template <class Message>
concept application_message = has_fields<Message> && !requires {
  typename response_of<Message>;
};

/// True for durable actor handles, and for any application actor with such an interface.
template <class Handle>
inline constexpr bool is_durable_handle = false;

template <class... Signatures>
inline constexpr bool is_durable_handle<caf::typed_actor<Signatures...>> =
  (application_message<typename cafx::input_of<Signatures>::type> && ...);

template <class Response>
std::conditional_t<std::is_void_v<Response>, done, Response> only_response(cafx::type_list<Response>);

template <class Handle, class Message>
auto handle_response_type() {
  if constexpr (!is_durable_handle<Handle>) { // Clang also instantiates the overload that it will not choose
    return std::type_identity<done>{};
  } else if constexpr (cafx::accepts<Handle, Message>) {
    return std::type_identity<decltype(detail::only_response(
      typename caf::response_type_unbox<typename Handle::signatures, cafx::type_list<Message>>::type{}))>{};
  } else {
    report_message<Handle, Message, cafx::accepts<Handle, error_placeholder>>();
    return std::type_identity<done>{};
  }
}

/// Result of the handler, or `done`.
template <class Handle, class Message>
using handle_response = typename decltype(handle_response_type<Handle, Message>())::type;

/// Returns nothing on a type mismatch.
template <class Response>
std::optional<Response> take_response(cafx::message_content& content) {
  if constexpr (std::is_same_v<Response, done>)
    return done{};
  else
    return cafx::take<Response>(content);
}

} // namespace kommander::detail

namespace kommander {

/// Sends a message to a durable actor and blocks for the handler's result, or `done` for `void`. After an error,
/// `outcome` tells whether it took effect. The thread rules and `limit` of the general `call` apply.
template <class Handle, class Request>
requires detail::is_durable_handle<Handle> call_result<detail::handle_response<Handle, Request>> call(
  const Handle& receiver, Request request, std::chrono::milliseconds limit = {}) {
  using response = detail::handle_response<Handle, Request>;
  failure_or<response> received{failure{status::result_lost, "the receiver sent a response of the wrong type"}};
  if constexpr (cafx::accepts<Handle, Request>) {
    auto receive = [&](cafx::message_content& content) {
      if (auto found = detail::take_response<response>(content))
        received = failure_or<response>{*std::move(found)};
    };
    auto error = detail::send_and_wait(caf::actor_cast<caf::strong_actor_ptr>(receiver),
                                       caf::make_message(std::move(request)), limit, {}, receive);
    if (error.code != status::success)
      received = std::move(error);
  }
  return received;
}

/// Sends a message to a durable actor from an actor. `on_success` receives the handler's result, or no argument for
/// `void`. `on_error` receives a `caf::error`; see `outcome`.
template <class Self, class Handle, class Request, class OnSuccess, class OnError>
requires detail::is_durable_handle<Handle>
void ask(Self* self, const Handle& receiver, Request request, OnSuccess on_success, OnError on_error) {
  using response = detail::handle_response<Handle, Request>;
  if constexpr (cafx::accepts<Handle, Request>)
    detail::send_request(*self, caf::actor_cast<caf::strong_actor_ptr>(receiver), caf::make_message(std::move(request)),
                         [=](cafx::message_content* received, const caf::error& error) mutable {
                           auto found = received != nullptr ? detail::take_response<response>(*received) : std::nullopt;
                           auto reason = received != nullptr ? caf::make_error(caf::sec::unexpected_response) : error;
                           if (!found)
                             on_error(reason);
                           else if constexpr (std::is_same_v<response, done>)
                             on_success();
                           else
                             on_success(*found);
                         });
}

} // namespace kommander
