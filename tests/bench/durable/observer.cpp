#include "tests/bench/durable/observer.hpp"

#include <unistd.h>

#include <future>

namespace kommander::bench::bank {

void observation::extend(const observation& next) {
  period.to = next.period.to;
  calls.accepted.insert(calls.accepted.end(), next.calls.accepted.begin(), next.calls.accepted.end());
  calls.rejected.insert(calls.rejected.end(), next.calls.rejected.begin(), next.calls.rejected.end());
  calls.unknown += next.calls.unknown;
  backlog = next.backlog;
  backlog_max = std::max(backlog_max, next.backlog_max);
  node_cpu_seconds += next.node_cpu_seconds;
  client_cpu_seconds += next.client_cpu_seconds;
}

observer::observer(remote_nodes& nodes)
  : client{connect_durable(nodes.observer_system, nodes.reach).value()},
    nodes_{nodes} {
  constexpr int tickers = 16;
  count_accounts(client); // waits for all leaders
  for (int i = 0; i < tickers; ++i) {
    tickers_.push_back("ticker" + std::to_string(i));
    call_with_retries(client.actor<probe>(tickers_.back()), start_ticks{tick_microseconds * i / tickers});
  }
}

void observer::begin(std::function<call_stats()> take) {
  take_ = std::move(take);
  watch(0);
}

observation observer::watch(double seconds) {
  observation seen{.period = {since_, 0}, .backlog_before = backlog_};
  auto left = [&] { return seconds - static_cast<double>(now_microseconds() - since_) / 1e6; };
  do {
    sleep_seconds(std::clamp(left(), 0.0, 1.0));
    seen.backlog = backlog_ = static_cast<double>(count_accounts(client).outbox);
    seen.backlog_max = std::max(seen.backlog_max, backlog_);
  } while (left() > 0);
  seen.calls = take_();
  seen.period.to = since_ = now_microseconds();
  auto growth = [](double& last, double now) { return now - std::exchange(last, now); };
  seen.node_cpu_seconds = growth(node_cpu_seconds_, nodes_.used_seconds());
  seen.client_cpu_seconds = growth(client_cpu_seconds_, cpu_seconds(::getpid()));
  return seen;
}

void observer::describe(observation& seen, json_line& line) {
  double resident = 0;
  for (const auto& each : nodes_.processes)
    resident = std::max(resident, resident_bytes(each.pid()));
  auto lateness = delays_of(tickers_, seen.period);
  auto each = 1e6 / std::max(seen.finished(), 1.0);
  line.add("seconds", seen.seconds())
    .add("per_second", seen.per_second())
    .add("accepted_per_second", static_cast<double>(seen.calls.accepted.size()) / seen.seconds())
    .add("p50_microseconds", quantile(seen.calls.accepted, 0.5))
    .add("p99_microseconds", quantile(seen.calls.accepted, 0.99))
    .add("rejected_per_second", static_cast<double>(seen.calls.rejected.size()) / seen.seconds());
  if (!seen.calls.rejected.empty())
    line.add("rejected_p50_microseconds", quantile(seen.calls.rejected, 0.5))
      .add("rejected_p99_microseconds", quantile(seen.calls.rejected, 0.99));
  line.add("unknown_outcomes", static_cast<double>(seen.calls.unknown))
    .add("timer_late_p50_milliseconds", quantile(lateness, 0.5) / 1000)
    .add("timer_late_p99_milliseconds", quantile(lateness, 0.99) / 1000)
    .add("timer_late_max_milliseconds", quantile(lateness, 1) / 1000)
    .add("backlog", seen.backlog)
    .add("backlog_max", seen.backlog_max)
    .add("cpu_microseconds_each", (seen.node_cpu_seconds + seen.client_cpu_seconds) * each)
    .add("client_cpu_microseconds_each", seen.client_cpu_seconds * each)
    .add("largest_resident_mebibytes", resident / bytes_per_mebibyte)
    .add("partitions", static_cast<double>(active_partitions()));
}

std::vector<double> observer::delays_of(const std::vector<std::string>& probes, get_delays period) {
  std::vector<std::future<delays>> reads; // in parallel, because each can take seconds under overload
  for (const auto& name : probes)
    reads.push_back(
      std::async(std::launch::async, [&] { return call_with_retries(client.actor<probe>(name), period); }));
  std::vector<double> all;
  for (auto& read : reads)
    for (auto found = read.get(); auto delay : found.microseconds)
      all.push_back(static_cast<double>(delay));
  return all;
}

double observer::await_empty_outboxes() {
  const auto start = steady_clock::now();
  poll_until("all transfers were credited", 20ms, [this] { return count_accounts(client).outbox == 0; });
  return seconds_since(start);
}

std::size_t observer::active_partitions() {
  const auto map = nodes_.map();
  return static_cast<std::size_t>(std::ranges::count_if(map.partitions, [&](const partition_info& x) {
    return x.state != partition_state::receiving && x.state != partition_state::removed;
  }));
}

} // namespace kommander::bench::bank
