/// Load shedding: decides when a queue rejects requests, to keep its latency low under sustained overload. Pure.
///
/// A long queue alone is not overload: bursts, stalls and a fixed set of callers cause one too. Overload means that it
/// *keeps growing while being served*. The gate then admits only what the measured rate can serve within the allowed
/// wait (Little's law), and reopens after a second without rejections. See docs/reference/overload.md.
///
/// A *flow* is a share of the load, such as a partition. Flows below their fair share of the limit are never shed.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "kommander/types.hpp"

namespace kommander::detail {

/// Requests with at least this timeout wait instead of being shed.
inline constexpr std::chrono::milliseconds shedding_exempt_timeout{60'000};

/// The backoff for a full queue whose wait is unknown.
inline constexpr std::chrono::milliseconds default_retry_after{10};

/// Maps a request whose partition is unknown to one of 64 flows.
constexpr std::uint64_t flow_of_key(std::uint32_t key_hash) noexcept {
  return key_hash / (key_hash_max / 64 + 1);
}

class overload_gate {
public:
  /// True if a new request must be rejected.
  [[nodiscard]] bool rejects(time_point now, std::uint64_t flow = 0);

  /// Records a request that hit the queue's size limit, which counts as growth.
  void overflowed(time_point now) noexcept;

  /// Records a request entering the queue.
  void entered(time_point now, std::uint64_t flow = 0);

  /// Records a request leaving the queue with a response.
  void served(time_point now, time_span latency, std::uint64_t flow = 0);

  /// Records a request leaving the queue with an error.
  void dropped(std::uint64_t flow = 0);

  /// Returns the backoff for rejected callers: half the queue wait, so that the queue does not run dry.
  [[nodiscard]] std::chrono::milliseconds retry_after() const noexcept;

  /// Returns the rejection message. `subject` names the queue's owner, for example "partition 7".
  [[nodiscard]] std::string explain(const std::string& subject) const;

private:
  /// A measurement window. It ends on a response, so a stall or a large batch falls into a single period.
  struct period {
    time_point begin{};
    time_point last_response{};
    std::size_t served = 0;
    std::size_t overflows = 0;
    std::size_t peak = 0; ///< Peak number of pending requests.
    time_span waits{0};   ///< Total wait of the served requests.
  };

  void advance(time_point now);
  void evaluate(const period& past);
  [[nodiscard]] time_span allowed_wait() const noexcept;

  period current_;
  std::map<std::uint64_t, std::size_t> flows_; ///< Pending requests per non-empty flow.
  std::size_t open_ = 0;
  double rate_ = 0;                        ///< Served requests per second.
  std::optional<time_span> wait_;          ///< Mean wait in the last period; unset before the first.
  std::optional<time_span> baseline_wait_; ///< Mean wait without queueing, from network and syncs.
  std::size_t peak_ = 0;                   ///< Highest peak since the wait was last short.
  unsigned growth_periods_ = 0;            ///< Recent periods in which the queue has grown.
  unsigned calm_periods_ = 0;              ///< Periods since the last of these.
  std::size_t limit_ = 0;                  ///< Limit on pending requests, or 0 if not overloaded.
  time_point rejected_at_{};
};

} // namespace kommander::detail
