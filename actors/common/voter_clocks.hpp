/// The voters' wall clock readings from one election or poll. Pure.
///
/// Never mix readings from different rounds: clocks that were wrong at different times could form a majority.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

/// Interval that contains the real time if only a minority of the clocks is wrong. Milliseconds since 1970.
struct wall_clock_bounds {
  std::uint64_t earliest = 0; ///< A majority of the clocks has reached this time.
  std::uint64_t latest = 0;   ///< A majority of the clocks has not passed this time.
};

class voter_clocks {
public:
  /// Age at which a reading is discarded. A paused voter may respond hours after the others.
  static constexpr std::chrono::seconds age_max{15};

  /// Records `voter`'s wall clock, in milliseconds since 1970, at local time `now`. Ignores 0, which means unknown.
  void record(raft_id voter, std::uint64_t milliseconds, time_point now) {
    if (milliseconds != 0)
      clocks_.insert_or_assign(voter, reading{std::min(milliseconds, hlc_timestamp::milliseconds_max + 1), now});
  }

  /// Returns nothing unless a majority of `voters` has a fresh reading.
  [[nodiscard]] std::optional<wall_clock_bounds> bounds(const std::vector<raft_id>& voters, time_point now) const {
    std::vector<std::uint64_t> times;
    for (auto voter : voters)
      if (auto found = clocks_.find(voter); found != clocks_.end() && now - found->second.at < age_max)
        times.push_back(found->second.milliseconds
                        + static_cast<std::uint64_t>((now - found->second.at) / std::chrono::milliseconds{1}));
    auto majority = voters.size() / 2 + 1;
    if (times.size() < majority)
      return std::nullopt;
    std::ranges::sort(times);
    return wall_clock_bounds{times[times.size() - majority], times[majority - 1]};
  }

private:
  struct reading {
    std::uint64_t milliseconds;
    time_point at;
  };

  std::map<raft_id, reading> clocks_;
};

} // namespace kommander
