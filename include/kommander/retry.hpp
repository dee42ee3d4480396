/// The retry rules that clients, forwarding nodes, durable handles and kommanderctl share. Free of CAF.
///
/// Two rules hold for every sequence of attempts. Once an attempt may have been applied, the caller never gets a status
/// whose outcome is `not_applied`, and the request is sent again only if its receiver deduplicates it.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// What happens if a request arrives twice.
enum class idempotence : std::uint8_t {
  none,         ///< It may be applied twice: a write without a session, or a worker request.
  deduplicated, ///< It is applied at most once, for example because it carries a session and a sequence number.
  read_only,    ///< It has no effect.
};

/// The failures that a sender retries.
enum class retry_scope : std::uint8_t {
  all,     ///< Every failure that may pass. For the origin of a request.
  routing, ///< Only failures to reach the leader. For intermediaries, so that backpressure reaches the origin.
};

/// Tracks the attempts of one request, and decides whether to retry it and what to report. The sender keeps the deadline.
class retry_tracker {
public:
  /// Records that the request is being sent, and returns the attempt's number, starting at 1. An attempt that is still
  /// in flight counts as lost. Requires `may_resend()`.
  std::uint64_t begin_attempt(idempotence kind) noexcept;

  /// Records the status of the latest attempt, and returns a safe way to retry. After `retry::never`, call `report`.
  /// `retry::new_session` is returned only if none of the tracked attempts was applied.
  retry on_result(status code, retry_scope scope = retry_scope::all) noexcept;

  /// Returns the result for the caller when the request ends with `last`, for whatever reason. A `not_applied` status
  /// becomes `replication_failed` if an attempt may have been applied. `proposal_queue_full` always has a `retry_after`.
  [[nodiscard]] failure report(failure last) const;

  /// Returns the number of attempts so far.
  [[nodiscard]] std::uint64_t attempts() const noexcept {
    return attempts_;
  }

  /// True if the latest attempt has no result yet.
  [[nodiscard]] bool is_in_flight() const noexcept {
    return is_in_flight_;
  }

  /// True if an attempt is in flight, or may have been executed.
  [[nodiscard]] bool is_uncertain() const noexcept {
    return is_in_flight_ || may_have_run_;
  }

  /// True if the request is a write that may have been applied, or may still be.
  [[nodiscard]] bool may_be_applied() const noexcept {
    return is_uncertain() && kind_ != idempotence::read_only;
  }

  /// True if sending the unchanged request now cannot apply it twice.
  [[nodiscard]] bool may_resend() const noexcept {
    return !is_uncertain() || kind_ != idempotence::none;
  }

private:
  std::uint64_t attempts_ = 0;
  idempotence kind_ = idempotence::none;
  bool is_in_flight_ = false;
  bool may_have_run_ = false; ///< Never reset: a later error says nothing about an earlier attempt.
};

/// Returns `min`, doubled for each of up to 16 earlier consecutive failures and capped at `max`.
inline time_span exponential_backoff(time_span min, time_span max, std::uint64_t failures) noexcept {
  return std::min(min * (1 << std::min<std::uint64_t>(failures, 16)), max);
}

/// Returns 1 to 1.5 times `retry_after`, chosen by the random number `random`, so that senders that were rejected together
/// do not retry together. A `retry_after` above 5 s counts as 5 s.
time_span with_jitter(std::chrono::milliseconds retry_after, std::uint64_t random) noexcept;

/// Returns the timeout for one attempt with a request of `size` bytes: `base`, plus the transfer time at 128 bytes per
/// millisecond. On a slow link, an earlier retry would only queue behind the original.
time_span attempt_timeout_for(time_span base, std::size_t size) noexcept;

} // namespace kommander
