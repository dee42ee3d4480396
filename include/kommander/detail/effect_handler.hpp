/// The policy of an effect type, and the type-erased form of what `durable_options::on_effect` registers.
#pragma once

#include <stop_token>

#include "kommander/detail/durable_handle.hpp"

namespace kommander {

/// Describes one attempt to an effect handler.
struct effect_info {
  /// The same for all attempts: the key given to `emit`, or else 32 hex digits. Pass it to the service for deduplication.
  /// The digits are derived from what has caused the effect, so they usually survive a restore.
  std::string id;
  durable_id actor;           ///< The actor that emitted the effect.
  std::uint64_t failures = 0; ///< Number of recorded failures so far. Even with 0, an earlier attempt may have run.
  /// Rises, with gaps, from each effect of an actor to its next, also across `destroy`. All attempts share it, so a
  /// receiver can drop stale ones. Positive, except that it is 0 for an effect from Kommander 0.9.
  std::int64_t sequence = 0;
  std::chrono::milliseconds timeout = {}; ///< The policy's timeout. Give the external call a shorter one.
  std::string traceparent = {}; ///< The W3C header for the external call. Empty unless a traced request led here.
  /// Requests a stop once the effect is cancelled, the attempt has timed out, or the grace period of a stopping node is
  /// over. To give up, throw. It is not encoded, so an actor in another process gets an empty token.
  std::stop_token stop_token = {};

  friend constexpr const char* kommander_type_name(detail::fields_of<effect_info>) noexcept {
    return "effect_info";
  }

  template <class Self, class Visit>
  friend void kommander_fields(detail::fields_of<effect_info>, Self& self, Visit& visit) {
    visit("id", self.id);
    visit("actor", self.actor);
    visit("failures", self.failures);
    visit("sequence", self.sequence);
    visit("timeout", self.timeout);
    visit("traceparent", self.traceparent);
  }
};

/// How the effects of one type run (docs/reference/durable-effects.md). `spawn_durable` fails for an invalid value.
struct effect_policy {
  /// An attempt fails after this time, and its later result is ignored. 1 ms to 24 h; time in the queue does not count.
  std::chrono::milliseconds timeout{30'000};
  std::uint64_t attempts = 0; ///< After this many attempts the outcome is unknown. 0 means unlimited.
  /// Longest delay after the first failure, which then doubles. Jitter shortens each delay by up to half. 1 ms to 24 h.
  std::chrono::milliseconds backoff{500};
  std::chrono::milliseconds backoff_max{300'000}; ///< Limit on that delay, from `backoff` to 24 h.
  /// Attempts in flight on one node: 1 to 1,024 for a function, which takes a thread each, or to 65,536 for an actor.
  std::size_t concurrency = 64;
  /// If true, an effect starts only after its actor's previous one of this type has completed or been rejected. Such
  /// effects have unlimited attempts and no name, because an unknown outcome would not end them for certain.
  bool ordered = false;
  /// Attempts that start per second on one node, evenly spaced: 0.001 to 1,000,000, or 0 for no limit. Any node may lead
  /// partitions, so divide a service's limit by the number of nodes.
  double rate = 0;
};

} // namespace kommander

namespace kommander::detail {

/// Ends an attempt with its encoded result, a `rejected` failure, or any other failure, which is retried. Any thread may
/// call it at any time.
using effect_callback = std::function<void(failure_or<bytes>)>;

struct effect_handler {
  shape_source shape = nullptr;
  shape_source result_shape = nullptr; ///< Null for `void`.
  const std::type_info* result_type = &typeid(void);
  effect_policy policy = {};
  bool blocks = false; ///< If true, `start` gets a thread and no `self`. Otherwise it runs in the actor `self`.
  /// Starts an attempt. It may throw instead of calling back.
  std::function<void(caf::scheduled_actor* self, const bytes& payload, const effect_info&, effect_callback)> start = {};
};

template <class Effect, class Result>
effect_handler describe_effect(const effect_policy& policy = {}) {
  return {shape_of<Effect>, response_shape_of<Result>, &typeid(Result), policy};
}

/// Sends an attempt to the actor that serves it. `encoded` is null if the response has no value.
void request_effect(caf::scheduled_actor& executor, const caf::strong_actor_ptr& server, caf::message request,
                    std::chrono::milliseconds timeout, decltype(handle_message::encoded) encoded,
                    effect_callback on_done);

template <class Effect, class Function>
effect_handler make_effect_handler(Function function, const effect_policy& policy) {
  constexpr bool fits = std::is_invocable_v<const Function&, const Effect&, const effect_info&>;
  static_assert(fits,
                "the handler of an effect takes (const Effect&, const kommander::effect_info&), and is not mutable");
  effect_handler handler;
  if constexpr (fits) {
    using value = std::decay_t<std::invoke_result_t<const Function&, const Effect&, const effect_info&>>;
    constexpr bool is_storable = std::is_void_v<value> || has_encoding<value>;
    static_assert(is_storable, "the result of this effect has no encoding: return void or a type of "
                               "docs/reference/encoding.md, and report a failure by throwing");
    if constexpr (is_storable) {
      handler = describe_effect<Effect, value>(policy);
      handler.blocks = true;
      handler.start = [function](caf::scheduled_actor*, const bytes& payload, const effect_info& info,
                                 const effect_callback& on_done) {
        const auto effect = detail::value_or_throw(decode_trimmed<Effect>(payload));
        if constexpr (std::is_void_v<value>) {
          function(effect, info);
          on_done(bytes{});
        } else {
          on_done(detail::encode_trimmed(function(effect, info)));
        }
      };
    }
  }
  return handler;
}

template <class Effect, class... Signatures>
effect_handler make_effect_handler(caf::typed_actor<Signatures...> server, const effect_policy& policy) {
  using match = caf::response_type_unbox<typename decltype(server)::signatures, cafx::type_list<Effect, effect_info>>;
  static_assert(match::valid, "an actor that serves an effect takes (Effect, kommander::effect_info)");
  effect_handler handler;
  if constexpr (match::valid) {
    using response = decltype(detail::only_response(typename match::type{}));
    using value = std::conditional_t<std::is_same_v<response, done>, void, response>;
    decltype(handle_message::encoded) encoded = nullptr;
    if constexpr (!std::is_void_v<value>)
      encoded = encoded_content<value>;
    handler = describe_effect<Effect, value>(policy);
    handler.start =
      [encoded, to = caf::actor_cast<caf::strong_actor_ptr>(server)](caf::scheduled_actor* self, const bytes& payload,
                                                                     const effect_info& info, effect_callback on_done) {
        request_effect(*self, to, caf::make_message(detail::value_or_throw(decode_trimmed<Effect>(payload)), info),
                       info.timeout, encoded, std::move(on_done));
      };
  }
  return handler;
}

} // namespace kommander::detail
