/// Measures a partition's commit rate and latency over a sliding window, in constant memory. Pure.
#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <numbers>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

struct commit_rates {
  double operations_per_second = 0; ///< Committed entries.
  time_span wait_p50{0};            ///< From the proposal to its response, rounded up by a factor of at most √2.
  time_span wait_p99{0};
};

class commit_meter {
public:
  static constexpr std::int64_t window_seconds = 10;

  /// Records a successful proposal of `entries` entries.
  void committed(time_point now, time_span latency, std::uint64_t entries) {
    if (per_second_stats_.empty())
      per_second_stats_.resize(window_seconds);
    auto number = std::max<std::int64_t>(epoch_second(now), 0);
    auto& current = per_second_stats_[static_cast<std::size_t>(number % window_seconds)];
    if (current.number != number)
      current = second{number, 0, {}};
    current.entries += entries;
    ++current.waits[static_cast<std::size_t>(std::lower_bound(bucket_bounds.begin(), bucket_bounds.end() - 1, latency)
                                             - bucket_bounds.begin())];
  }

  [[nodiscard]] commit_rates rates(time_point now) const {
    std::array<std::uint64_t, buckets> waits{};
    std::uint64_t entries = 0, proposals = 0;
    for (const auto& past : per_second_stats_) {
      if (past.number < 0 || past.number <= epoch_second(now) - window_seconds)
        continue;
      entries += past.entries;
      for (std::size_t i = 0; i < buckets; ++i) {
        waits[i] += past.waits[i];
        proposals += past.waits[i];
      }
    }
    auto quantile = [&](double fraction) {
      auto rank = static_cast<std::uint64_t>(std::ceil(fraction * static_cast<double>(proposals)));
      std::uint64_t sum = 0;
      for (std::size_t i = 0; i < buckets; ++i)
        if (sum += waits[i]; sum >= rank && sum > 0)
          return bucket_bounds[i];
      return time_span{0};
    };
    return {static_cast<double>(entries) / window_seconds, quantile(0.5), quantile(0.99)};
  }

private:
  static constexpr std::size_t buckets = 72; ///< Two for each power of two of microseconds.

  struct second {
    std::int64_t number = -1;
    std::uint64_t entries = 0;
    std::array<std::uint32_t, buckets> waits{};
  };

  static std::int64_t epoch_second(time_point time) {
    return std::chrono::duration_cast<std::chrono::seconds>(time.time_since_epoch()).count();
  }

  /// Upper latency bound of each bucket.
  static constexpr auto bucket_bounds = [] {
    std::array<time_span, buckets> result{};
    for (std::size_t i = 0; i < buckets; ++i) {
      auto bound = static_cast<double>(std::uint64_t{1} << i / 2) * (i % 2 == 0 ? 1 : std::numbers::sqrt2);
      result[i] = std::chrono::microseconds{static_cast<std::int64_t>(bound)};
    }
    return result;
  }();

  std::vector<second> per_second_stats_; ///< Ring buffer, allocated lazily because most replicas never lead.
};

} // namespace kommander
