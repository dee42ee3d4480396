/// A partition's steady time, as measured by one replica. The leader stamps it on every proposal. Pure.
///
/// Between any two entries of a log, it advances by at most the real time:
///  - Within a term, the leader only adds the time of its steady clock.
///  - Every other replica sets it to the reading of the last committed entry. The entry is older than this moment, so the
///    replica is never ahead. A new leader proposes only after it has committed all inherited entries.
///
/// No wall clock, ticket or other partition can advance it. Followers measure it too, so an idle partition keeps
/// its time across a leader change.
#pragma once

#include <algorithm>
#include <optional>

#include "kommander/entry.hpp"

namespace kommander {

class stopwatch {
public:
  /// In all functions, `now` comes from `node_clock::steady_now`.
  [[nodiscard]] time_span read(time_point now) const noexcept {
    return std::min(elapsed_ + (running_since_ ? std::max(now - *running_since_, time_span{}) : time_span{}),
                    steady_time_max);
  }

  /// Resumes from the reading in a committed entry that was proposed under another leadership. Ignores 0 (no reading).
  void set(time_span reading, time_point now) noexcept {
    if (reading == time_span{})
      return;
    elapsed_ = reading;
    if (running_since_)
      running_since_ = now;
  }

  [[nodiscard]] bool is_running() const noexcept {
    return running_since_.has_value();
  }

  /// Starts or stops. It runs while the replica knows a leader, because only then can a lease holder renew its lease.
  void run(bool running, time_point now) noexcept {
    elapsed_ = read(now);
    running_since_ = running ? std::optional{now} : std::nullopt;
  }

private:
  time_span elapsed_{1};
  std::optional<time_point> running_since_; ///< Time of `elapsed_`. Unset: stopped.
};

} // namespace kommander
