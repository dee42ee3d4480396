/// The CAF 0.17 half of caf_compat.hpp.
#pragma once

#include <chrono>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <caf/all.hpp>

#include "kommander/detail/caf/guarded_handlers.hpp"
#include "kommander/detail/caf/inspect.hpp"
#include "kommander/detail/caf/messages_v0_17.hpp"
#include "kommander/detail/caf/spawn_v0_17.hpp"
#include "kommander/types.hpp"

namespace kommander::cafx {

/// Major version of CAF.
inline constexpr int major_version = 0;

/// Prefix of CAF's own setting names.
inline constexpr std::string_view setting_prefix = "";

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

using caf::detail::type_list;

/// Scheduler of the thread that runs an actor.
using execution_context = caf::execution_unit;

/// Buffer of CAF's sockets and serializers.
using byte_buffer = std::vector<char>;

/// Content of a received message.
using message_content = caf::type_erased_tuple;

/// Moves the only element out of a message. Returns nothing on a type mismatch.
template <class T>
std::optional<T> take(message_content& received) {
  return received.match_elements<T>() ? std::optional<T>{received.move_if_unshared<T>(0)} : std::nullopt;
}

/// Returns the state of a stateful actor.
template <class Self>
auto& state(Self* self) {
  return self->state;
}

/// Converts `limit` to a request timeout.
inline caf::duration timeout(std::chrono::milliseconds limit) {
  return caf::duration{limit};
}

/// Registers a block of type ids. Call it in the constructor of the configuration.
template <class Block>
void add_types(caf::actor_system_config& config) {
  config.add_message_types<Block>();
}

/// Converts a configuration value. Returns nothing if it has the wrong type or is out of range.
template <class T>
std::optional<T> value_as(const caf::config_value& value) {
  auto found = caf::get_if<T>(&value);
  return found ? std::optional<T>{*found} : std::nullopt;
}

/// Base of objects that a configuration owns. CAF calls their `init` when the actor system starts.
class start_hook : public caf::thread_hook {
  void thread_started() final {}
  void thread_terminates() final {}
};

// -- inspection -----------------------------------------------------------------------------------------------------

template <class Inspector>
inline constexpr bool is_loading = Inspector::writes_state;

/// Result of `inspect`.
template <class Inspector>
using inspect_result = typename Inspector::result_type;

/// Inspects `fields`. After loading them, it returns the result of `then`.
template <class Inspector, class Then, class... Fields>
inspect_result<Inspector> inspect_then(Inspector& f, [[maybe_unused]] Then then, Fields&... fields) {
  if constexpr (is_loading<Inspector>) {
    auto failed = f(fields...);
    return failed ? failed : then();
  } else {
    return f(fields...);
  }
}

/// Converts a validity check after loading into an `inspect` result.
inline caf::error loaded(bool is_valid) {
  return is_valid ? caf::error{} : caf::error{caf::sec::invalid_argument};
}

/// Serializes `values` in CAF's binary format, or returns an empty string if one is not serializable. Only whole
/// messages and handles need `system`.
template <class... Ts>
std::string save(caf::actor_system* system, Ts... values) {
  byte_buffer buffer;
  caf::binary_serializer out{system != nullptr ? system->dummy_execution_unit() : nullptr, buffer};
  return out(values...) ? std::string{} : std::string{buffer.begin(), buffer.end()};
}

/// The inverse of `save`. Returns false if `from` does not start with such values.
template <class... Ts>
bool load(caf::actor_system* system, std::span<const char> from, Ts&... values) {
  caf::binary_deserializer in{system != nullptr ? system->dummy_execution_unit() : nullptr, from.data(), from.size()};
  return !in(values...);
}

// CAF allocates a message, and then a mailbox element for it. These two allocate both at once, as `send` does.

/// Does what `self.delegate` does.
template <class Handle, class Request>
void pass_on(caf::scheduled_actor& self, const Handle& receiver, Request request) {
  auto& current = *self.current_mailbox_element();
  if (!receiver || current.mid.is_answered() || !current.stages.empty())
    return void(self.delegate(receiver, std::move(request)));
  caf::actor_cast<caf::abstract_actor*>(receiver)->enqueue(
    caf::make_mailbox_element(current.sender, current.mid, {}, std::move(request)), self.context());
  current.mid.mark_as_answered();
}

/// Does what `promise.deliver` does. `self` has made the promise.
template <class Response>
void deliver(caf::scheduled_actor& self, caf::typed_response_promise<Response>&& promise, Response response) {
  caf::response_promise& open = promise;
  if (!open.source() || !open.id().is_request() || !open.stages().empty())
    return open.deliver(std::move(response));
  open.source()->enqueue(caf::make_mailbox_element(self.ctrl(), open.id().response_id(), {}, std::move(response)),
                         self.context());
}

} // namespace kommander::cafx

namespace kommander {

/// Serializes `bytes` like a string: length, then content. Loading checks the length before allocating.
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

/// CAF 0.17 does not support `std::optional`.
template <class Inspector, class Tag>
typename Inspector::result_type inspect(Inspector& f, std::optional<tagged_number<Tag>>& x) {
  auto is_set = x.has_value();
  auto value = x.value_or(tagged_number<Tag>{});
  auto take = [&] {
    x = is_set ? std::optional{value} : std::nullopt;
    return caf::error{};
  };
  return cafx::inspect_then(f, take, is_set, value);
}

} // namespace kommander

namespace caf {

/// CAF calls each handler through an `lfinvoker`. The actor's exception handler would be too late, because CAF always
/// terminates the actor after it.
#define KOMMANDER_GUARD_HANDLERS(is_void)                                                                              \
  template <class F>                                                                                                   \
  requires kommander::cafx::guarded_handler<F>                                                                         \
  class lfinvoker<is_void, F> {                                                                                        \
  public:                                                                                                              \
    explicit lfinvoker(F& handler) : handler_{handler} {}                                                              \
                                                                                                                       \
    template <class... Ts>                                                                                             \
    auto operator()(Ts&&... values) {                                                                                  \
      return kommander::cafx::call_guarded([&] { return handler_(std::forward<Ts>(values)...); });                     \
    }                                                                                                                  \
                                                                                                                       \
  private:                                                                                                             \
    F& handler_;                                                                                                       \
  };

KOMMANDER_GUARD_HANDLERS(true)
KOMMANDER_GUARD_HANDLERS(false)
#undef KOMMANDER_GUARD_HANDLERS

} // namespace caf

/// Expands `what(inspector, type)` for each inspector that CAF uses for messages.
#define KOMMANDER_EACH_INSPECTOR(what, type)                                                                           \
  what(caf::serializer, type) what(caf::deserializer, type) what(caf::detail::stringification_inspector, type)

/// Declares a process-local message, which needs neither `inspect` nor registration. Use it at global scope, with a
/// type `id` that is unique in the program.
#define KOMMANDER_LOCAL_MESSAGE(id, type)                                                                              \
  CAF_ALLOW_UNSAFE_MESSAGE_TYPE(type)                                                                                  \
  template <>                                                                                                          \
  inline constexpr const char* kommander::cafx::local_name<type> = #type;
