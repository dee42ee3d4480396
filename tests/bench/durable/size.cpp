#include "tests/bench/durable/size.hpp"

#include "tests/bench/durable/callers.hpp"
#include "tests/bench/durable/nodes.hpp"
#include "tests/bench/report.hpp"

namespace kommander::bench::bank {

namespace {

constexpr std::uint64_t few_actors = 1000;

/// Short, so that receipts expire soon.
constexpr auto client_timeout = 3s;

struct sweep {
  std::uint64_t failed;
  double seconds;
};

/// Sends a message to each of the accounts from `first` to before `end`.
template <class Message>
sweep tell_each(caf::actor_system& system, const durable_client& to, std::uint64_t first, std::uint64_t end,
                Message message) {
  const auto start = steady_clock::now();
  auto tell = [&](caf::event_based_actor* self, std::uint64_t number, const completion& finish) {
    ask_then(self, to.actor<account>(account_name(first + number)), message, finish);
  };
  callers load{system, {.in_flight = 1024, .count = end - first}, tell};
  return {load.await_all(), seconds_since(start)};
}

bench_options with_quick_elections(bench_options options) {
  options.elects_quickly = true;
  return options;
}

/// Accounts with short timeouts.
class remote_accounts : public remote_nodes {
public:
  explicit remote_accounts(const bench_options& options) : remote_nodes{with_quick_elections(options)} {
    await_rest();
    bank = connect_durable(system, reach, client_timeout).value();
  }

  void await_rest() {
    for (std::size_t i = 0; i < processes.size(); ++i)
      poll_until("all partitions were quiescent", 100ms, [&] {
        auto all = partitions_of(i);
        return all.size() > options_.partitions.front() && std::ranges::all_of(all, &partition_status::quiesced);
      });
  }

  /// A receipt outlasts the timeout of its request by 5 s, and its removal wakes the partition.
  void await_end_of_receipts() {
    sleep_seconds(std::chrono::duration<double>{client_timeout + 6s}.count());
    await_rest();
  }

  /// Returns the median time from killing the node with the most leaders until 100 accounts have responded.
  double measure_failovers() {
    auto touch = [this] {
      return tell_each(system, *bank, 0, std::min<std::uint64_t>(100, options_.actors), deposit{1}).seconds;
    };
    std::vector<double> seconds;
    for (std::uint32_t trial = 0; trial < options_.trials; ++trial) {
      await_rest();
      touch();
      std::vector<std::ptrdiff_t> leaders;
      for (std::size_t i = 0; i < processes.size(); ++i)
        leaders.push_back(std::ranges::count_if(
          partitions_of(i), [](const auto& x) { return x.ready && x.partition != partition_id{0}; }));
      auto busiest = static_cast<std::size_t>(std::ranges::max_element(leaders) - leaders.begin());
      note_peaks();
      processes[busiest].kill();
      seconds.push_back(touch());
      start(busiest);
    }
    note_peaks();
    return quantile(seconds, 0.5);
  }

  /// Returns the share of a core that each node uses.
  double measure_processor() {
    auto before = used_seconds();
    sleep_seconds(options_.seconds);
    return (used_seconds() - before) / options_.seconds / 3;
  }

  std::optional<durable_client> bank;
  double peak_bytes = 0; ///< Of any node, until the last failover.

private:
  void note_peaks() {
    for (const auto& each : processes)
      peak_bytes = std::max(peak_bytes, peak_resident_bytes(each.pid()));
  }
};

} // namespace

void measure_size(const bench_options& options) {
  remote_accounts nodes{options};
  auto few = std::min(few_actors, options.actors);
  tell_each(nodes.system, *nodes.bank, 0, few, deposit{1});
  auto failover_with_few = nodes.measure_failovers();
  auto peak_with_few = nodes.peak_bytes;
  nodes.await_rest();
  auto fill = tell_each(nodes.system, *nodes.bank, few, options.actors, deposit{1});
  nodes.await_end_of_receipts();
  if (auto counted = count_accounts(*nodes.bank).actors; counted != options.actors)
    throw std::runtime_error{"the cluster counts " + std::to_string(counted) + " of " + std::to_string(options.actors)
                             + " actors"};
  auto partitions = nodes.partitions_of(0).size() - 1;
  auto failover = nodes.measure_failovers();
  json_line{}
    .add("bench", "durable")
    .add("row", "many")
    .add("actors", static_cast<double>(options.actors))
    .add("failover_ratio", failover / failover_with_few)
    .add("goal_at_most", 1)
    .add("failover_milliseconds", failover * 1000)
    .add("failover_milliseconds_with_few", failover_with_few * 1000)
    .add("peak_resident_mebibytes", nodes.peak_bytes / bytes_per_mebibyte)
    .add("peak_resident_mebibytes_with_few", peak_with_few / bytes_per_mebibyte)
    .add("memory_setting_mebibytes", static_cast<double>(durable_options{}.memory_bytes) / bytes_per_mebibyte)
    .add("created_per_second", static_cast<double>(options.actors - few) / fill.seconds)
    .add("failed", static_cast<double>(fill.failed))
    .add("partitions", static_cast<double>(partitions))
    .print();
}

void measure_idle_actors(const bench_options& options) {
  remote_accounts nodes{options};
  auto without_actors = nodes.measure_processor();
  auto actors = options.actors;
  tell_each(nodes.system, *nodes.bank, 0, actors, remind{});
  auto timers = count_accounts(*nodes.bank).timers;
  nodes.await_end_of_receipts();
  auto before = nodes.partitions_of(0);
  auto with_actors = nodes.measure_processor();
  auto after = nodes.partitions_of(0);
  if (after.size() != before.size())
    throw std::runtime_error{"node 1 does not tell its status"};
  double woken = 0;
  for (std::size_t i = 0; i < after.size(); ++i)
    woken += !after[i].quiesced || after[i].last != before[i].last ? 1 : 0;
  json_line{}
    .add("bench", "durable")
    .add("row", "idle")
    .add("actors", static_cast<double>(actors))
    .add("timers", static_cast<double>(timers))
    .add("woken_partitions", woken)
    .add("goal_at_most", 0)
    .add("cpu_percent_per_node", 100 * with_actors)
    .add("cpu_percent_per_node_without_actors", 100 * without_actors)
    .print();
}

} // namespace kommander::bench::bank
