#include "tests/bench/durable.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <caf/io/all.hpp>
#include <cstdio>
#include <filesystem>
#include <future>
#include <random>
#include <thread>

#include "actors/durable/protocol.hpp"
#include "kommander/durable.hpp"
#include "tests/bench/cluster.hpp"
#include "tests/bench/load.hpp"
#include "tests/bench/report.hpp"

namespace kommander::bench::bank {

struct deposit {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(deposit, cents)

struct transfer {
  std::string to;
};
KOMMANDER_FIELDS(transfer, to)

struct remind {};
KOMMANDER_FIELDS(remind)

struct get_credits {};
KOMMANDER_FIELDS(get_credits)

struct account {
  std::int64_t credits = 0;
  std::int64_t debits = 0;

  std::int64_t on(const deposit& order) {
    return credits += order.cents;
  }

  std::int64_t on(const transfer& order, context& here) {
    here.send<account>(order.to, deposit{1});
    return ++debits;
  }

  std::int64_t on(const remind&, context& here) {
    here.send_after("tomorrow", std::chrono::hours{24}, deposit{1});
    return credits;
  }

  std::int64_t on(const get_credits&) const {
    return credits;
  }
};
KOMMANDER_FIELDS(account, credits, debits)
KOMMANDER_DURABLE(account, deposit, transfer, remind, get_credits)

namespace {

using namespace std::chrono_literals;
using std::chrono::steady_clock;

constexpr std::size_t many_in_flight = 256;
constexpr std::uint64_t busy_actors = 10'000, few_actors = 1000;

/// A receipt stays for the timeout of its request, and a partition rests only without receipts.
constexpr auto client_timeout = 3s;

void sleep_seconds(double seconds) {
  std::this_thread::sleep_for(std::chrono::duration<double>{seconds});
}

template <class Condition>
void poll_until(const std::string& what, std::chrono::milliseconds pause, Condition holds) {
  for (auto end = steady_clock::now() + 10min; !holds(); std::this_thread::sleep_for(pause))
    if (steady_clock::now() > end)
      throw std::runtime_error{"ten minutes have passed before " + what};
}

std::string account_name(std::uint64_t number) {
  return "account" + std::to_string(number);
}

// -- requests in flight -----------------------------------------------------------------------------------------------

struct request_figures {
  std::uint64_t answered = 0;
  std::uint64_t failed = 0;
  std::int64_t sum = 0; ///< Of all answers.
  double seconds = 0;
  std::vector<double> microseconds;
};

/// The requests end with the first of the two limits.
struct request_plan {
  std::size_t in_flight = many_in_flight;
  std::uint64_t count = UINT64_MAX;
  double seconds = 1e9;
};

/// Keeps requests in flight from one actor, and repeats those that fail. `make` returns a handle and a message for a number.
template <class Make>
struct requester {
  request_plan plan;
  Make make;
  request_figures figures = {};
  std::promise<void> ended = {};
  steady_clock::time_point begin = steady_clock::now(), last_answer = begin;
  std::uint64_t sent = 0;
  std::size_t open = 0;
  std::string failure_text = {}; ///< Set when no request has succeeded for a minute.

  static void fill(caf::event_based_actor* self, const std::shared_ptr<requester>& own) {
    for (; own->open < own->plan.in_flight && own->sent < own->plan.count && own->failure_text.empty()
           && seconds_since(own->begin) < own->plan.seconds;
         ++own->open)
      send(self, own, own->sent++);
    if (own->open == 0)
      own->ended.set_value();
  }

  static void send(caf::event_based_actor* self, const std::shared_ptr<requester>& own, std::uint64_t number) {
    auto [to, message] = own->make(number);
    auto on_answer = [self, own, sent_at = steady_clock::now()](std::int64_t answer) {
      if (own->plan.count == UINT64_MAX)
        own->figures.microseconds.push_back(seconds_since(sent_at) * 1e6);
      own->last_answer = steady_clock::now();
      own->figures.sum += answer;
      ++own->figures.answered;
      --own->open;
      fill(self, own);
    };
    ask(self, to, std::move(message), on_answer, [self, own, number](const caf::error& why) {
      ++own->figures.failed;
      if (seconds_since(own->last_answer) < 60)
        return send(self, own, number);
      own->failure_text = "no request has succeeded for a minute: " + failure_of(why).message;
      --own->open;
      fill(self, own);
    });
  }
};

template <class Make>
request_figures run_requests(caf::actor_system& system, const request_plan& plan, Make make) {
  std::shared_ptr<requester<Make>> own{new requester<Make>{plan, std::move(make)}};
  auto ended = own->ended.get_future();
  system.spawn([own](caf::event_based_actor* self) { requester<Make>::fill(self, own); });
  ended.wait();
  if (!own->failure_text.empty())
    throw std::runtime_error{own->failure_text};
  own->figures.seconds = seconds_since(own->begin);
  return std::move(own->figures);
}

/// Sends a message to each of the accounts from `first` to before `end`.
template <class Message>
request_figures tell_each(caf::actor_system& system, const durable_client& to, std::uint64_t first, std::uint64_t end,
                          Message message) {
  return run_requests(system, {.in_flight = 4 * many_in_flight, .count = end - first}, [&](std::uint64_t number) {
    return std::pair{to.actor<account>(account_name(first + number)), message};
  });
}

type_counts count_accounts(const durable_client& through) {
  auto found = call(through.inspector(), count_actors{});
  return found.value().types.at(0);
}

// -- nodes ------------------------------------------------------------------------------------------------------------

durable_node start_accounts(caf::actor_system& system, raft_config config, const bench_options& options,
                            std::uint32_t node) {
  config.node_id = 0; // the names in `initial_members` give the ids
  config.data_dir = options.directory + "/node" + std::to_string(node);
  config.enable_leader_balancer = false;
  for (std::size_t i = 0; i < options.ports.size(); ++i)
    config.initial_members +=
      (i > 0 ? ",node" : "node") + std::to_string(i + 1) + "@127.0.0.1:" + std::to_string(options.ports[i]);
  return spawn_durable<account>(system, std::move(config)).value();
}

/// Returns the options for a cluster of its own.
bench_options for_cluster(bench_options options, const std::string& name) {
  options.directory += "/" + name;
  std::filesystem::create_directories(options.directory);
  options.ports = {free_port(), free_port(), free_port()};
  return options;
}

// -- speed ------------------------------------------------------------------------------------------------------------

/// Node 1 is in this process and leads all partitions, as with the plain proposals.
class led_accounts {
public:
  led_accounts(const bench_options& options, std::uint64_t actors) {
    auto partitions = options.partitions.front();
    for (std::uint32_t node = 2; node <= 3; ++node)
      cluster.children.push_back(start_copy(node_arguments(options, node, partitions, false)));
    cluster.config = std::make_unique<node_config>(options, 1);
    cluster.system = std::make_unique<caf::actor_system>(*cluster.config);
    bank = start_accounts(*cluster.system, cluster.config->raft, options, 1);
    cluster.nodes.push_back(bank->node());
    if (!wait_until_leader(*cluster.system, bank->node(), partitions, call(bank->node(), get_status{}).value().self.id))
      throw std::runtime_error{"the measured node does not lead"};
    for (std::uint64_t i = 0; i < actors; ++i)
      handles.push_back(bank->actor<account>(account_name(i)));
  }

  request_figures run_deposits(const request_plan& plan) {
    return run_requests(*cluster.system, plan, [this](std::uint64_t number) {
      return std::pair{handles[number % handles.size()], deposit{1}};
    });
  }

  /// The time ends when all outboxes are empty, so each transfer is credited and acknowledged.
  request_figures run_transfers(const request_plan& plan) {
    auto map = call(bank->node(), get_partition_map{}).value();
    std::vector<const partition_info*> owners;
    for (std::uint64_t i = 0; i < handles.size(); ++i)
      owners.push_back(map.route(durable::hash_of({"account", account_name(i)})));
    if (std::ranges::count(owners, owners.front()) == std::ssize(owners))
      throw std::runtime_error{
        "all accounts are in one partition, but transfers need two; raise --partitions or --actors"};
    auto begin = steady_clock::now();
    auto figures = run_requests(*cluster.system, plan, [&](std::uint64_t number) {
      auto from = number % handles.size(), to = from;
      while (owners[to] == owners[from])
        to = random_() % handles.size();
      return std::pair{handles[from], transfer{account_name(to)}};
    });
    poll_until("all transfers were credited", 5ms, [this] { return count_accounts(*bank).outbox == 0; });
    figures.seconds = seconds_since(begin);
    return figures;
  }

  /// A request that has failed may have taken effect besides its repetition.
  void check_credits(std::uint64_t answered, std::uint64_t failed) {
    auto sum = static_cast<std::uint64_t>(tell_each(*cluster.system, *bank, 0, handles.size(), get_credits{}).sum);
    if (sum < answered || sum > answered + failed)
      throw std::runtime_error{"the accounts have " + std::to_string(sum) + " credits after " + std::to_string(answered)
                               + " answers"};
    if (!cluster.check_complete())
      throw std::runtime_error{"a node has ended"};
  }

  bench_cluster cluster;
  std::optional<durable_node> bank;
  std::vector<durable_handle<account>> handles;

private:
  std::mt19937_64 random_{1};
};

load_figures measure_plain(bench_options options, std::size_t in_flight) {
  options.mode = "processes";
  auto partitions = options.partitions.front();
  auto cluster = start_cluster(options, partitions);
  if (!cluster)
    throw std::runtime_error{"the cluster for plain proposals does not start"};
  load_plan plan{options.payloads.front(), in_flight, partitions, options.warm_up_seconds, options.seconds};
  auto figures = run_load(*cluster->system, cluster->nodes.front(), plan, cluster->processes());
  if (!cluster->check_complete())
    throw std::runtime_error{"a node has ended"};
  return figures;
}

void measure_speed(const bench_options& options, const std::string& name) {
  auto is_single = name == "single", transfers = name == "transfers";
  auto in_flight = is_single ? 1 : many_in_flight;
  auto plain = measure_plain(for_cluster(options, "plain"), in_flight);
  auto actors = is_single || name == "hot" ? 1 : std::min(busy_actors, options.actors);
  led_accounts nodes{for_cluster(options, "durable"), actors};
  auto run_for = [&](double seconds) {
    request_plan plan{.in_flight = in_flight, .seconds = seconds};
    return transfers ? nodes.run_transfers(plan) : nodes.run_deposits(plan);
  };
  auto used_seconds = [&] {
    double sum = 0;
    for (auto each : nodes.cluster.processes())
      sum += cpu_seconds(each);
    return sum;
  };
  auto created = tell_each(*nodes.cluster.system, *nodes.bank, 0, actors, deposit{0});
  auto warm_up = run_for(options.warm_up_seconds);
  auto used_before = used_seconds();
  auto got = run_for(options.seconds);
  auto used = used_seconds() - used_before;
  nodes.check_credits(warm_up.answered + got.answered, warm_up.failed + got.failed);
  auto answered = static_cast<double>(got.answered), committed = static_cast<double>(plain.committed);
  auto time = quantile(got.microseconds, 0.5), plain_time = quantile(plain.microseconds, 0.5);
  json_line line;
  line.add("bench", "durable")
    .add("row", name)
    .add("actors", static_cast<double>(actors))
    .add("in_flight", static_cast<double>(in_flight));
  if (is_single)
    line.add("time_ratio", time / plain_time).add("goal_at_most", 1.5);
  else
    line.add("rate_ratio", answered / got.seconds / (committed / plain.seconds))
      .add("goal_at_least", transfers ? 0.1 : 1.0 / 3);
  line.add("per_second", answered / got.seconds)
    .add("plain_per_second", committed / plain.seconds)
    .add("p50_microseconds", time)
    .add("plain_p50_microseconds", plain_time)
    .add("p99_microseconds", quantile(got.microseconds, 0.99))
    .add("cpu_microseconds_each", used * 1e6 / std::max(answered, 1.0))
    .add("plain_cpu_microseconds_each", plain.cpu_seconds * 1e6 / std::max(committed, 1.0))
    .add("failed", static_cast<double>(created.failed + warm_up.failed + got.failed))
    .print();
}

// -- size and rest ----------------------------------------------------------------------------------------------------

struct client_only_config : caf::actor_system_config {
  explicit client_only_config(const bench_options& options) {
    load<caf::io::middleman>();
    kommander::setup(*this);
    cafx::set_number(*this, "scheduler.max-threads", options.threads);
  }
};

/// Three other processes, and a client in this one.
class remote_accounts {
public:
  explicit remote_accounts(bench_options options) : options_{std::move(options)}, config_{options_} {
    client_config to;
    for (std::size_t i = 0; i < processes.size(); ++i) {
      client_ports_[i] = free_port();
      to.nodes.push_back({.address = {"127.0.0.1", client_ports_[i]}});
      start(i);
    }
    await_rest();
    bank = connect_durable(system, std::move(to), client_timeout).value();
  }

  /// Returns the partitions of a node. Empty: it does not answer yet.
  std::vector<partition_status> partitions_of(std::size_t i) {
    if (!processes[i].alive())
      throw std::runtime_error{"node " + std::to_string(i + 1) + " has ended"};
    if (!handles_[i])
      if (auto connected = connect(system, {"127.0.0.1", client_ports_[i]}, 1s))
        handles_[i] = *connected;
    auto found = call(handles_[i], get_status{}, 5s);
    if (!found)
      handles_[i] = nullptr;
    return found ? found->partitions : std::vector<partition_status>{};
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

  /// Returns the median time from the end of the node with the most leaders until answers of 100 accounts.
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
    auto used = [this] {
      return cpu_seconds(processes[0].pid()) + cpu_seconds(processes[1].pid()) + cpu_seconds(processes[2].pid());
    };
    auto before = used();
    sleep_seconds(options_.seconds);
    return (used() - before) / options_.seconds / 3;
  }

private:
  void start(std::size_t i) {
    auto own = options_;
    own.client_port = client_ports_[i];
    processes[i] = start_copy(node_arguments(own, static_cast<std::uint32_t>(i + 1), own.partitions.front(), true));
    handles_[i] = nullptr;
  }

  void note_peaks() {
    for (const auto& each : processes)
      peak_bytes = std::max(peak_bytes, peak_resident_bytes(each.pid()));
  }

  bench_options options_;
  client_only_config config_;
  std::array<std::uint16_t, 3> client_ports_{};

public:
  std::array<child, 3> processes;
  caf::actor_system system{config_};
  std::optional<durable_client> bank;
  double peak_bytes = 0; ///< Of any node, until the last failover.

private:
  std::array<raft_actor, 3> handles_;
};

void measure_size(const bench_options& options) {
  constexpr double mebibyte = 1 << 20;
  remote_accounts nodes{for_cluster(options, "durable")};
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
    .add("peak_resident_mebibytes", nodes.peak_bytes / mebibyte)
    .add("peak_resident_mebibytes_with_few", peak_with_few / mebibyte)
    .add("memory_setting_mebibytes", static_cast<double>(durable_options{}.memory_bytes) / mebibyte)
    .add("created_per_second", static_cast<double>(fill.answered) / fill.seconds)
    .add("failed", static_cast<double>(fill.failed))
    .add("partitions", static_cast<double>(partitions))
    .print();
}

void measure_idle_actors(const bench_options& options) {
  remote_accounts nodes{for_cluster(options, "durable")};
  auto without_actors = nodes.measure_processor();
  auto actors = std::min(busy_actors, options.actors);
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

} // namespace

} // namespace kommander::bench::bank

namespace kommander::bench {

std::vector<std::string> durable_row_names() {
  return {"single", "spread", "hot", "transfers", "idle", "many"};
}

int run_durable(const bench_options& options) {
  auto names = options.rows.empty() ? durable_row_names() : options.rows;
  if (options.rows.empty())
    std::erase(names, "many"); // it takes minutes
  try {
    for (std::uint32_t run = 0; run < options.runs; ++run)
      for (const auto& name : names) {
        auto own = options;
        own.directory += "/" + name;
        if (name == "many")
          bank::measure_size(own);
        else if (name == "idle")
          bank::measure_idle_actors(own);
        else
          bank::measure_speed(own, name);
        std::filesystem::remove_all(own.directory);
      }
    return 0;
  } catch (const std::exception& why) {
    std::fprintf(stderr, "%s\n", why.what());
    return 1;
  }
}

int run_durable_node(const bench_options& options) {
  node_config config{options, options.node};
  caf::actor_system system{config};
  try {
    for (auto node = bank::start_accounts(system, config.raft, options, options.node);;)
      ::pause();
  } catch (const std::exception& why) {
    std::fprintf(stderr, "cannot start a node: %s\n", why.what());
    return 1;
  }
}

} // namespace kommander::bench
