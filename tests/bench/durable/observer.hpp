/// Watches a loaded cluster: rates, backlog, timer lateness, CPU time and memory.
#pragma once

#include "tests/bench/durable/callers.hpp"
#include "tests/bench/durable/nodes.hpp"
#include "tests/bench/report.hpp"

namespace kommander::bench::bank {

struct observation {
  get_delays period;
  call_stats calls = {};
  double backlog_before = 0, backlog = 0, backlog_max = 0; ///< Unacknowledged messages between accounts.
  double node_cpu_seconds = 0, client_cpu_seconds = 0;

  [[nodiscard]] double seconds() const {
    return static_cast<double>(period.to - period.from) / 1e6;
  }

  /// Accepted requests, less the transfers that have only been added to the backlog.
  [[nodiscard]] double finished() const {
    return std::max(0.0, static_cast<double>(calls.accepted.size()) - (backlog - backlog_before));
  }

  [[nodiscard]] double per_second() const {
    return finished() / seconds();
  }

  /// Appends the period that follows.
  void extend(const observation& next);
};

class observer {
public:
  /// Starts the timers of the probes.
  explicit observer(remote_nodes& nodes);

  /// Starts a period. `take` returns the results of the load since its last call.
  void begin(std::function<call_stats()> take);

  /// Ends the period once it has lasted `seconds`, and starts the next.
  observation watch(double seconds);

  /// Adds the fields that all rows share.
  void describe(observation& seen, json_line& line);

  /// Returns the delays in microseconds that these probes have recorded.
  std::vector<double> delays_of(const std::vector<std::string>& probes, get_delays period);

  /// Waits until all transfers are credited, and returns the seconds that it took.
  double await_empty_outboxes();

  std::size_t active_partitions();

  /// Separate from that of the load, so that its requests do not wait in the same queue.
  const durable_client client;

private:
  remote_nodes& nodes_;
  std::vector<std::string> tickers_;
  std::function<call_stats()> take_;
  std::int64_t since_ = 0;
  double backlog_ = 0, node_cpu_seconds_ = 0, client_cpu_seconds_ = 0;
};

} // namespace kommander::bench::bank
