/// Derives the id of an effect from what has caused it. If a restore makes a handler run again for the same input, its
/// effects get the same ids, and the external service can deduplicate them.
///
/// Two different effects must never share an id, or the service drops a real payment. So a cause is something that occurs
/// once in the life of a cluster, and an input without one gives random ids.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "actors/durable/request_batch.hpp"

namespace kommander::durable {

/// Refers to the input, which must outlive it. The numbers are part of the hash, and must not change.
struct effect_cause {
  enum class source : std::uint8_t { none = 0, message = 1, timer = 2, outcome = 3, request = 4 };

  source from = source::none;
  std::uint64_t id = 0;       ///< The stored random id of a message or a timer. For a request, the retention of keys.
  std::uint64_t period = 0;   ///< The due time of a timer's tick, or the retention period in which a request ran.
  std::string_view name = {}; ///< The id of the effect with the outcome, or a request's idempotency key.
  const packed* request = nullptr; ///< A restored cluster has forgotten the key, so another request may now use it.
  std::uint64_t emitted = 0;       ///< Effects so far.

  /// Each of these has no cause if its input predates the id.
  static effect_cause of_message(std::uint64_t id) noexcept {
    return {id != 0 ? source::message : source::none, id};
  }

  static effect_cause of_tick(std::uint64_t timer_id, millis due) noexcept {
    return {timer_id != 0 ? source::timer : source::none, timer_id, static_cast<std::uint64_t>(due.count())};
  }

  static effect_cause of_outcome(std::string_view effect_id) noexcept {
    return {.from = source::outcome, .name = effect_id};
  }

  /// A key lives for at least `retention`, so its next use is in a later period.
  static effect_cause of_request(std::string_view key, const packed& message, millis now, millis retention) noexcept {
    return {source::request, static_cast<std::uint64_t>(retention.count()), static_cast<std::uint64_t>(now / retention),
            key, &message};
  }
};

/// Returns 32 hex digits, and counts the effect in `cause`.
std::string next_effect_id(effect_cause& cause, const durable_id& actor, const packed& effect,
                           const std::function<std::uint64_t()>& random);

/// Sets the cause while one input is handled.
class cause_scope {
public:
  cause_scope(effect_cause& current, const effect_cause& input)
    : current_{current},
      outer_{std::exchange(current, input)} {}

  cause_scope(const cause_scope&) = delete;
  cause_scope& operator=(const cause_scope&) = delete;

  ~cause_scope() {
    current_ = outer_;
  }

private:
  effect_cause& current_;
  effect_cause outer_;
};

} // namespace kommander::durable
