/// Closed and open loops of puts and gets, and their statistics. Free of CAF.
#pragma once

#include <array>

#include "tests/bench/store/systems.hpp"

namespace kommander::bench {

struct traffic_plan {
  std::size_t value_bytes = 128;
  std::size_t callers = 64;       ///< Operations in flight, in a closed loop.
  double rate = 0;                ///< Operations per second, in an open loop. 0: a closed loop.
  std::uint64_t written_keys = 0; ///< Above 0: the operations are gets of these keys of `fill`. 0: puts of new keys.
  double warm_up_seconds = 0;
  double seconds = 0;
};

/// Resource usage of a process.
struct process_use {
  double cpu_seconds = 0;
  double disk_bytes = 0;
};

struct traffic_stats {
  double seconds = 0;
  std::uint64_t in_time = 0;               ///< Successes within `seconds`.
  std::array<std::uint64_t, 6> verdicts{}; ///< Number of each `verdict` after the warm-up, also of the late ones.
  std::vector<double> success_milliseconds, rejection_milliseconds; ///< In an open loop, from the scheduled time.
  std::size_t new_connections = 0;                                  ///< Those after the first operation of each caller.
  std::size_t read_back = 0;                                        ///< Acknowledged puts that a get has confirmed.
  process_use client, leader, followers;

  [[nodiscard]] double count(verdict kind) const {
    return static_cast<double>(verdicts.at(static_cast<std::size_t>(kind)));
  }
};

/// Writes the first `keys` keys, and retries failed puts. Throws `std::runtime_error` if that does not end.
void fill(sender& to, std::uint64_t keys, std::size_t value_bytes, std::size_t callers);

/// Prints `label` when the counted time begins. Throws `std::runtime_error` if an acknowledged put is lost.
traffic_stats run_traffic(store_system& system, sender& to, const traffic_plan& plan, const std::string& label);

} // namespace kommander::bench
