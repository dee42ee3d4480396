/// The counters behind a node's metrics, shared by all of its actors. An update costs a few relaxed atomic operations.
/// Free of CAF.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "kommander/detail/overload_counter.hpp"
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

  void record(std::chrono::nanoseconds duration) noexcept {
    auto micros = static_cast<std::uint64_t>(std::max<std::int64_t>(duration.count(), 0)) / 1000;
    bucket_counts_[static_cast<std::size_t>(std::ranges::lower_bound(bounds, micros) - bounds.begin())].add();
    total_micros_.add(micros);
  }

  /// Returns a bucket's count, which is not cumulative. The last bucket holds the durations above all bounds.
  [[nodiscard]] std::uint64_t count(std::size_t bucket) const noexcept {
    return bucket_counts_[bucket].value();
  }

  /// Sum of all durations, in µs.
  [[nodiscard]] std::uint64_t sum() const noexcept {
    return total_micros_.value();
  }

private:
  std::array<event_counter, bounds.size() + 1> bucket_counts_;
  event_counter total_micros_;
};

/// The last 32 durations of an operation. Their median ignores a single stall, but tracks a sustained change quickly.
class recent_durations {
public:
  void record(std::chrono::nanoseconds duration) noexcept {
    ring_[next_slot_++ % size] =
      static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(duration).count());
  }

  /// Returns 0 until the window is half full.
  [[nodiscard]] std::uint64_t median_milliseconds() const noexcept {
    std::array<std::uint64_t, size> sorted{};
    std::copy(ring_.begin(), ring_.end(), sorted.begin());
    std::ranges::sort(sorted);
    return sorted[size / 2];
  }

private:
  static constexpr std::size_t size = 32;

  std::array<std::atomic<std::uint64_t>, size> ring_{};
  std::atomic<std::size_t> next_slot_{0};
};

/// How long RocksDB has delayed writes. Per process, because a database is opened before its node exists.
inline event_counter log_stall_micros, store_stall_micros;

struct http_counters {
  std::array<event_counter, 600> responses;     ///< By status code.
  std::atomic<std::uint64_t> last_backup_ms{0}; ///< Latest time that a client has reported as backed up. 0: none.
};

struct node_counters {
  std::array<event_counter, 4> proposals; ///< Entries by `proposal_outcome`.
  time_histogram commits;                 ///< From the proposal to the response.
  time_histogram applies;                 ///< State machine latency per message.
  event_counter elections;                ///< Campaigns started for lack of a leader.
  event_counter leader_changes;           ///< New leaders that this node has observed.
  event_counter unanswered_forwards;      ///< Forwarded requests that got no response from their partition.
  event_counter snapshots_sent;
  event_counter snapshots_installed;
  event_counter missed_pings;        ///< Failure detector pings that got no response at all.
  event_counter leader_moves;        ///< Leaders that the balancer on this node has moved.
  event_counter replica_moves;       ///< Replica moves that this node has seen start.
  detail::overload_counter overload; ///< Requests that this node has shed due to overload.
  /// Requests shed by the clients in its actor system.
  std::shared_ptr<detail::overload_counter> client_overload = std::make_shared<detail::overload_counter>();

  void count_proposal(status code, std::uint64_t entries) noexcept {
    proposals[static_cast<std::size_t>(outcome(code))].add(entries);
  }
};

} // namespace kommander
