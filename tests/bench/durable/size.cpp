#include "tests/bench/durable/size.hpp"

#include <unistd.h>

#include <atomic>
#include <filesystem>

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
template <class Actor = account, class Message>
sweep tell_each(caf::actor_system& system, const durable_client& to, std::uint64_t first, std::uint64_t end,
                Message message) {
  const auto start = steady_clock::now();
  auto tell = [&](caf::event_based_actor* self, std::uint64_t number, const completion& finish) {
    ask_then(self, to.actor<Actor>(account_name(first + number)), message, finish);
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

  /// Returns the sum of the last log indexes.
  double count_entries() {
    double sum = 0;
    for (const auto& each : partitions_of(0))
      sum += static_cast<double>(each.last.value());
    return sum > 0 ? sum : throw std::runtime_error{"node 1 does not tell its status"};
  }

  /// Returns the highest number of threads of any node.
  [[nodiscard]] double count_threads() const {
    std::ptrdiff_t most = 0;
    for (const auto& each : processes)
      most = std::max(
        most, std::distance(std::filesystem::directory_iterator{"/proc/" + std::to_string(each.pid()) + "/task"}, {}));
    return static_cast<double>(most);
  }

  std::optional<durable_client> bank;
  double peak_bytes = 0; ///< Of any node, until the last failover.

private:
  void note_peaks() {
    for (const auto& each : processes)
      peak_bytes = std::max(peak_bytes, peak_resident_bytes(each.pid()));
  }
};

/// Sends reads below the handles, which do not tell when a read has begun to wait.
class waiting_reads : private durable_client {
public:
  struct progress {
    std::atomic<std::uint64_t> waiting = 0, woken = 0, failed = 0;
    std::once_flag has_error;
    failure first_error; ///< Valid once `failed` is positive.
  };

  explicit waiting_reads(remote_nodes& nodes) : durable_client{connect_durable(nodes.system, nodes.reach).value()} {}

  /// Adds `count` reads, or fewer if one fails. They take turns among the accounts from `first` to before `end`.
  void add(std::uint64_t count, std::uint64_t first, std::uint64_t end) {
    auto on_response = [to = seen](const failure_or<bytes>& result) {
      if (!result)
        std::call_once(to->has_error, [&] { to->first_error = result.error(); });
      ++(result ? to->woken : to->failed);
    };
    for (std::uint64_t i = 0; i < count && seen->failed == 0;) {
      for (auto burst_end = std::min(count, i + 256); i < burst_end; ++i)
        waits_.push_back(detail::send_and_await(batcher_, {"account", account_name(first + i % (end - first))},
                                                detail::pack(await_deposit{}), {}, on_response,
                                                {.limit = 1h, .on_waiting = [to = seen] { ++to->waiting; }}));
      poll_until("the reads were waiting", 1ms, [this] { return seen->waiting + seen->failed >= waits_.size(); });
    }
  }

  const std::shared_ptr<progress> seen = std::make_shared<progress>();

private:
  std::vector<std::shared_ptr<void>> waits_;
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

void measure_waits(const bench_options& options) {
  remote_accounts nodes{options};
  waiting_reads reads{nodes};
  const auto& seen = *reads.seen;
  json_line line;
  line.add("bench", "durable")
    .add("row", "waits")
    .add("actors", static_cast<double>(options.actors))
    .add("seconds", options.seconds);
  auto measure_rest = [&](const std::string& suffix) {
    nodes.await_rest();
    auto client_before = cpu_seconds(::getpid());
    line.add("cpu_percent_per_node" + suffix, 100 * nodes.measure_processor());
    line.add("client_cpu_percent" + suffix, 100 * (cpu_seconds(::getpid()) - client_before) / options.seconds);
  };
  measure_rest("_without_waits");
  auto entries_before = nodes.count_entries();
  reads.add(options.actors, 0, options.actors);
  measure_rest("");
  line.add("entries", nodes.count_entries() - entries_before);
  const auto start = steady_clock::now();
  line.add("write_all_seconds", tell_each(nodes.system, *nodes.bank, 0, options.actors, deposit{1}).seconds);
  poll_until("all reads had ended", 1ms, [&] { return seen.woken + seen.failed == options.actors; });
  if (seen.failed > 0)
    throw std::runtime_error{"a waiting read has failed: " + seen.first_error.message};
  line.add("wake_all_seconds", seconds_since(start)).add("woken", static_cast<double>(seen.woken));
  reads.add(10 * options.actors, options.actors, 2 * options.actors);
  if (seen.failed > 0)
    line.add("limit", static_cast<double>(seen.waiting - options.actors))
      .add("status_beyond_limit", to_string(seen.first_error.code))
      .add("error_beyond_limit", seen.first_error.message);
  line.print();
}

void measure_effects(const bench_options& options) {
  remote_accounts nodes{options};
  const auto idle_threads = nodes.count_threads();
  auto in = [now = now_microseconds()](double seconds) { return now + static_cast<std::int64_t>(seconds * 1e6); };
  const lookup period{in(options.warm_up_seconds), in(options.warm_up_seconds + options.seconds)};
  auto start = tell_each<crawler>(nodes.system, *nodes.bank, 0, options.actors, period);
  auto threads = nodes.count_threads();
  for (; now_microseconds() < period.to; sleep_seconds(0.1))
    threads = std::max(threads, nodes.count_threads());
  lookup_totals sum;
  for (std::uint64_t i = 0; i < options.actors; ++i) {
    auto own = call_with_retries(nodes.bank->actor<crawler>(account_name(i)), await_lookups{});
    sum.counted += own.counted;
    sum.peak = std::max(sum.peak, own.peak);
  }
  json_line{}
    .add("bench", "durable")
    .add("row", "effects")
    .add("actors", static_cast<double>(options.actors))
    .add("peak_in_flight", static_cast<double>(sum.peak))
    .add("goal_at_least", static_cast<double>(lookup_concurrency))
    .add("per_second", static_cast<double>(sum.counted) / options.seconds)
    .add("threads", threads)
    .add("threads_without_effects", idle_threads)
    .add("start_seconds", start.seconds)
    .add("failed_starts", static_cast<double>(start.failed))
    .add("partitions", static_cast<double>(nodes.partitions_of(0).size()) - 1)
    .print();
}

} // namespace kommander::bench::bank
