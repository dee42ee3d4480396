/// Decides whether the next round of entries or reads may wait for the responses to the previous one. Pure.
///
/// Between nearby nodes it waits, because one large round is cheaper than several small ones. Between distant nodes,
/// waiting would cost a second round trip: 40 ms instead of 21 per write, with 20 ms between the nodes. There a round
/// lingers for only a fraction of the round trip, bounded by a timer. Nearby nodes need no timer.
///
/// The round trip is sampled from a leader's heartbeats to its quorum, or from a follower's `read_index_request`.
/// Neither touches a disk, and the recent minimum is used.
///
/// A busy CPU inflates even that minimum, and 64 busy partitions on nearby nodes would lose half their throughput by
/// overlapping rounds. Load shows as most round trips far exceeding the minimum, or as slow writes on the leader.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "actors/partition/write/append_batcher.hpp"

namespace kommander {

class round_pacer {
public:
  /// Nodes count as distant from this round-trip time on.
  static constexpr time_span wan_round_trip_min = std::chrono::milliseconds{1};

  /// Rounds started per round trip between distant nodes.
  static constexpr int rounds_per_trip = 16;

  /// A sample stays valid for one to two periods.
  static constexpr time_span period = std::chrono::seconds{5};

  /// Call for each message sent in `round`. True for the first one.
  bool sent(std::uint64_t round, time_point now) noexcept {
    if (round <= round_)
      return false;
    round_ = round;
    round_started_at_ = now;
    if (sampled_round_ == 0) {
      sampled_round_ = round;
      sampled_at_ = now;
    }
    return true;
  }

  /// `round` is a term check, which is no sample: it may wait for those of other partitions.
  void skip(std::uint64_t round) noexcept {
    round_ = round;
  }

  /// Returns the round that is being measured. 0: none.
  [[nodiscard]] std::uint64_t sampled_round() const noexcept {
    return sampled_round_;
  }

  /// The sampled round has been acknowledged.
  void on_response(time_point now) noexcept {
    if (now >= period_end_) {
      previous_min_round_trip_ = min_round_trip_;
      min_round_trip_ = time_span::max();
      period_end_ = now + period;
    }
    min_round_trip_ = std::min(min_round_trip_, now - sampled_at_);
    auto is_slow = 2 * (now - sampled_at_) > 3 * shortest();
    slow_round_trips_ = std::clamp(slow_round_trips_ + (is_slow ? 1 : -1), 0, 2 * slow_round_trips_max);
    sampled_round_ = 0;
  }

  /// How long after a round's start the next one stops waiting. Unset: the nodes are nearby or busy.
  [[nodiscard]] std::optional<time_span> linger_time() const noexcept {
    auto trip = shortest();
    if (trip < wan_round_trip_min || trip == time_span::max() || slow_round_trips_ > slow_round_trips_max)
      return std::nullopt;
    return std::min(trip / rounds_per_trip, append_batcher::linger_max);
  }

  /// Records the duration of a local write.
  void on_write(time_span took) noexcept {
    mean_write_latency_ += (took - mean_write_latency_) / 8;
  }

  /// `linger_time()` for entries. Also unset if the bottleneck is the disk or CPU rather than the distance.
  [[nodiscard]] std::optional<time_span> entry_linger() const noexcept {
    return shortest() > 2 * mean_write_latency_ ? linger_time() : std::nullopt;
  }

  /// Returns the start of the last round.
  [[nodiscard]] time_point began_at() const noexcept {
    return round_started_at_;
  }

  /// Call while a round waits until `end`. True if the owner must set a timer for it; only one runs at a time.
  bool arm_timer(time_point end, time_point now) noexcept {
    if (now < timer_end_)
      return false;
    timer_end_ = end;
    return true;
  }

private:
  static constexpr int slow_round_trips_max = 4;

  [[nodiscard]] time_span shortest() const noexcept {
    return std::min(previous_min_round_trip_, min_round_trip_);
  }

  std::uint64_t round_ = 0;
  time_point round_started_at_{};
  std::uint64_t sampled_round_ = 0;
  time_point sampled_at_{};
  time_span min_round_trip_ = time_span::max();          ///< Shortest round trip in this period.
  time_span previous_min_round_trip_ = time_span::max(); ///< Shortest round trip in the previous period.
  time_point period_end_{};
  time_point timer_end_{};
  time_span mean_write_latency_{0}; ///< Moving average.
  int slow_round_trips_ = 0;        ///< Recent round trips above 1.5 times the minimum, minus those below.
};

} // namespace kommander
