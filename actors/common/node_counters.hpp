/// Counters of a node for its metrics. All actors of the node add to them. An addition costs a few relaxed atomic
/// operations. Free of CAF.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "kommander/detail/overload_record.hpp"
#include "kommander/status.hpp"

namespace kommander {

class event_counter {
public:
  void add(std::uint64_t number = 1) noexcept {
    value_.fetch_add(number, std::memory_order_relaxed);
  }

  [[nodiscard]] std::uint64_t value() const noexcept {
    return value_.load(std::memory_order_relaxed);
  }

private:
  std::atomic<std::uint64_t> value_{0};
};

/// Distribution of durations, from 100 µs to 10 s.
class time_histogram {
public:
  static constexpr std::array<std::uint64_t, 16> bounds{100,       250,       500,       1000,      2500,    5000,
                                                        10'000,    25'000,    50'000,    100'000,   250'000, 500'000,
                                                        1'000'000, 2'500'000, 5'000'000, 10'000'000}; ///< In µs.

  void note(std::chrono::nanoseconds took) noexcept {
    auto micros = static_cast<std::uint64_t>(std::max<std::int64_t>(took.count(), 0)) / 1000;
    counts_[static_cast<std::size_t>(std::ranges::lower_bound(bounds, micros) - bounds.begin())].add();
    sum_.add(micros);
  }

  /// Number of durations up to the bound, and above the one before. The last one counts those above all bounds.
  [[nodiscard]] std::uint64_t count(std::size_t bucket) const noexcept {
    return counts_[bucket].value();
  }

  /// Sum of all durations, in µs.
  [[nodiscard]] std::uint64_t sum() const noexcept {
    return sum_.value();
  }

private:
  std::array<event_counter, bounds.size() + 1> counts_;
  event_counter sum_;
};

/// The last 32 durations of an operation. Their median ignores a single stall, and follows a lasting change quickly.
class recent_durations {
public:
  void note(std::chrono::nanoseconds took) noexcept {
    ring_[next_++ % size] = static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(took).count());
  }

  /// Returns 0 until half of the durations are known.
  [[nodiscard]] std::uint64_t median_milliseconds() const noexcept {
    std::array<std::uint64_t, size> sorted{};
    std::copy(ring_.begin(), ring_.end(), sorted.begin());
    std::ranges::sort(sorted);
    return sorted[size / 2];
  }

private:
  static constexpr std::size_t size = 32;

  std::array<std::atomic<std::uint64_t>, size> ring_{};
  std::atomic<std::size_t> next_{0};
};

struct node_counters {
  std::array<event_counter, 4> proposals; ///< Entries by `proposal_outcome`.
  time_histogram commits;                 ///< From the proposal to the answer.
  time_histogram applies;                 ///< From a message to the state machine to its answer.
  event_counter elections;                ///< Campaigns of this node, because it heard no leader.
  event_counter leader_changes;           ///< New leaders that this node has learned.
  event_counter unanswered_forwards;      ///< Forwarded requests that have ended without an answer of their partition.
  event_counter snapshots_sent;
  event_counter snapshots_installed;
  event_counter missed_pings;       ///< Pings of the failure detector without any answer.
  event_counter leader_moves;       ///< Leaders that the balancer on this node has moved.
  event_counter replica_moves;      ///< Changes of the replicas of a partition that this node has seen begin.
  detail::overload_record overload; ///< Requests that this node has refused because of load.
  /// The same for the clients in its actor system.
  std::shared_ptr<detail::overload_record> of_clients = std::make_shared<detail::overload_record>();

  void count_proposal(status code, std::uint64_t entries) noexcept {
    proposals[static_cast<std::size_t>(outcome(code))].add(entries);
  }
};

} // namespace kommander
