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
#include "tests/bench/node.hpp"
#include "tests/bench/process.hpp"
#include "tests/bench/report.hpp"
#include "tests/bench/store/sender.hpp"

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

/// A receipt is kept for its request's timeout, and a partition quiesces only when it has no receipts.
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

struct request_stats {
  std::uint64_t responded = 0;
  std::uint64_t failed = 0;
  std::int64_t sum = 0; ///< Of all responses.
  double seconds = 0;
  std::vector<double> microseconds;
  double cpu_seconds = 0; ///< Of the nodes and the client.
};

/// The run stops at whichever limit is reached first.
struct request_plan {
  std::size_t in_flight = many_in_flight;
  std::uint64_t count = UINT64_MAX;
  double seconds = 1e9;
};

/// Keeps requests in flight from one actor, and retries those that fail. `make` returns a handle and a message for a number.
template <class Response, class Make>
struct requester {
  request_plan plan;
  Make make;
  request_stats stats = {};
  std::promise<void> ended = {};
  steady_clock::time_point begin = steady_clock::now(), last_response = begin;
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
    auto on_response = [self, own, sent_at = steady_clock::now()]([[maybe_unused]] const Response& response) {
      if (own->plan.count == UINT64_MAX)
        own->stats.microseconds.push_back(seconds_since(sent_at) * 1e6);
      own->last_response = steady_clock::now();
      if constexpr (std::is_integral_v<Response>)
        own->stats.sum += response;
      ++own->stats.responded;
      --own->open;
      fill(self, own);
    };
    ask(self, to, std::move(message), on_response, [self, own, number](const caf::error& why) {
      ++own->stats.failed;
      if (seconds_since(own->last_response) < 60)
        return send(self, own, number);
      own->failure_text = "no request has succeeded for a minute: " + failure_of(why).message;
      --own->open;
      fill(self, own);
    });
  }
};

template <class Response = std::int64_t, class Make>
request_stats run_requests(caf::actor_system& system, const request_plan& plan, Make make) {
  std::shared_ptr<requester<Response, Make>> own{new requester<Response, Make>{plan, std::move(make)}};
  auto ended = own->ended.get_future();
  system.spawn([own](caf::event_based_actor* self) { requester<Response, Make>::fill(self, own); });
  ended.wait();
  if (!own->failure_text.empty())
    throw std::runtime_error{own->failure_text};
  own->stats.seconds = seconds_since(own->begin);
  return std::move(own->stats);
}

/// Sends a message to each of the accounts from `first` to before `end`.
template <class Message>
request_stats tell_each(caf::actor_system& system, const durable_client& to, std::uint64_t first, std::uint64_t end,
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
  config.enable_leader_balancer = !options.elects_quickly; // a moved leader would wake a partition
  for (std::size_t i = 0; i < options.ports.size(); ++i)
    config.initial_members +=
      (i > 0 ? ",node" : "node") + std::to_string(i + 1) + "@127.0.0.1:" + std::to_string(options.ports[i]);
  return spawn_durable<account>(system, std::move(config), durable_options{}.offer_http<account, deposit>()).value();
}

/// Returns the options for a cluster of its own.
bench_options for_cluster(bench_options options, const std::string& name) {
  options.directory += "/" + name;
  std::filesystem::create_directories(options.directory);
  options.ports = {free_port(), free_port(), free_port()};
  return options;
}

struct client_only_config : caf::actor_system_config {
  client_only_config() {
    load<caf::io::middleman>();
    kommander::setup(*this);
  }
};

/// Three other processes, and the actor system of their client in this one.
class remote_nodes {
public:
  explicit remote_nodes(bench_options options) : options_{std::move(options)} {
    for (std::size_t i = 0; i < processes.size(); ++i) {
      reach.nodes.push_back({.address = {"127.0.0.1", free_port()}});
      start(i);
    }
    for (std::size_t i = 0; i < processes.size(); ++i)
      poll_until("a node had all partitions", 50ms,
                 [&] { return partitions_of(i).size() > options_.partitions.front(); });
  }

  /// Returns the partitions of a node. Empty: it does not respond yet.
  std::vector<partition_status> partitions_of(std::size_t i) {
    if (!processes[i].alive())
      throw std::runtime_error{"node " + std::to_string(i + 1) + " has ended"};
    if (!handles_[i])
      if (auto connected = connect(system, reach.nodes[i].address, 1s))
        handles_[i] = *connected;
    auto found = call(handles_[i], get_status{}, 5s);
    if (!found)
      handles_[i] = nullptr;
    return found ? found->partitions : std::vector<partition_status>{};
  }

  [[nodiscard]] partition_map map() const {
    return call(handles_[0], get_partition_map{}).value();
  }

  /// Returns the CPU time of the three nodes so far. Throws if one has ended.
  [[nodiscard]] double used_seconds() const {
    if (!std::ranges::all_of(processes, &child::alive))
      throw std::runtime_error{"a node has ended"};
    return cpu_seconds(processes[0].pid()) + cpu_seconds(processes[1].pid()) + cpu_seconds(processes[2].pid());
  }

  /// Calls `run` for the warm-up, and then for the counted time. Returns the statistics of both.
  template <class Run>
  std::pair<request_stats, request_stats> measure(std::size_t in_flight, Run run) const {
    auto warm_up = run(request_plan{.in_flight = in_flight, .seconds = options_.warm_up_seconds});
    auto before = used_seconds() + cpu_seconds(::getpid());
    auto got = run(request_plan{.in_flight = in_flight, .seconds = options_.seconds});
    got.cpu_seconds = used_seconds() + cpu_seconds(::getpid()) - before;
    return {std::move(warm_up), std::move(got)};
  }

protected:
  void start(std::size_t i) {
    auto own = options_;
    own.client_port = reach.nodes[i].address.port;
    own.http_port = i == 0 ? options_.http_port : std::uint16_t{0};
    processes[i] = start_copy(node_arguments(own, static_cast<std::uint32_t>(i + 1), own.partitions.front(), true));
    handles_[i] = nullptr;
  }

  bench_options options_;
  client_only_config config_;

public:
  std::array<child, 3> processes;
  caf::actor_system system{config_};
  client_config reach;

private:
  std::array<raft_actor, 3> handles_;
};

// -- speed ------------------------------------------------------------------------------------------------------------

/// Accounts with default settings.
class busy_accounts : public remote_nodes {
public:
  busy_accounts(const bench_options& options, std::uint64_t actors)
    : remote_nodes{options},
      bank_{connect_durable(system, reach).value()} {
    for (std::uint64_t i = 0; i < actors; ++i)
      accounts_.push_back(bank_.actor<account>(account_name(i)));
    tell_each(system, bank_, 0, actors, deposit{0});
  }

  request_stats run_deposits(const request_plan& plan) {
    return run_requests(system, plan, [this](std::uint64_t number) {
      return std::pair{accounts_[number % accounts_.size()], deposit{1}};
    });
  }

  /// All connections lead to the first node.
  request_stats run_http(const request_plan& plan) {
    if (!http_)
      http_ = http_sender({{"127.0.0.1", options_.http_port}, http_dialect::post}, plan.in_flight);
    request_stats stats;
    std::uint64_t sent = 0;
    auto open = [&] { return sent - stats.responded - stats.failed; };
    const auto begin = steady_clock::now();
    std::function<void()> send_next = [&] {
      auto path = "/v1/actors/account/" + account_name(sent++ % accounts_.size()) + "/deposit";
      http_->send({false, path, R"({"cents":1})"}, [&, sent_at = steady_clock::now()](verdict result) {
        if (result != verdict::success)
          return void(++stats.failed);
        ++stats.responded;
        stats.microseconds.push_back(seconds_since(sent_at) * 1e6);
        if (seconds_since(begin) < plan.seconds)
          send_next();
      });
    };
    for (; seconds_since(begin) < plan.seconds || open() > 0; http_->run_until(steady_clock::now() + 2ms))
      for (auto i = open(); i < plan.in_flight && seconds_since(begin) < plan.seconds; ++i)
        send_next();
    stats.seconds = seconds_since(begin);
    return stats;
  }

  /// The time ends when all outboxes are empty, so each transfer is credited and acknowledged.
  request_stats run_transfers(const request_plan& plan) {
    const auto partitions = map();
    std::vector<const partition_info*> owners;
    for (std::uint64_t i = 0; i < accounts_.size(); ++i)
      owners.push_back(partitions.route(durable::hash_of({"account", account_name(i)})));
    if (std::ranges::count(owners, owners.front()) == std::ssize(owners))
      throw std::runtime_error{
        "all accounts are in one partition, but transfers need two; raise --partitions or --actors"};
    auto begin = steady_clock::now();
    auto stats = run_requests(system, plan, [&](std::uint64_t number) {
      auto from = number % accounts_.size(), to = from;
      while (owners[to] == owners[from])
        to = random_() % accounts_.size();
      return std::pair{accounts_[from], transfer{account_name(to)}};
    });
    poll_until("all transfers were credited", 5ms, [this] { return count_accounts(bank_).outbox == 0; });
    stats.seconds = seconds_since(begin);
    return stats;
  }

  /// A failed request may have taken effect in addition to its retry.
  void check_credits(std::uint64_t responded, std::uint64_t failed) {
    auto sum = static_cast<std::uint64_t>(tell_each(system, bank_, 0, accounts_.size(), get_credits{}).sum);
    if (sum < responded || sum > responded + failed)
      throw std::runtime_error{"the accounts have " + std::to_string(sum) + " credits after "
                               + std::to_string(responded) + " answers"};
  }

private:
  durable_client bank_;
  std::vector<durable_handle<account>> accounts_;
  std::unique_ptr<sender> http_;
  std::mt19937_64 random_{1};
};

/// Writes of a client to state machines that only count, with as many keys as the row has actors.
request_stats measure_plain(bench_options options, std::size_t in_flight, std::uint64_t keys) {
  options.mode = "processes";
  remote_nodes nodes{options};
  auto client = spawn_client(nodes.system, nodes.reach).value();
  const std::unique_ptr<client_actor, void (*)(client_actor*)> ends_client{
    &client, [](client_actor* x) { caf::anon_send_exit(*x, caf::exit_reason::user_shutdown); }};
  const bytes payload{std::string(options.payloads.front(), 'p')};
  auto run = [&](const request_plan& plan) {
    return run_requests<client_write_result>(nodes.system, plan, [&](std::uint64_t number) {
      return std::pair{client, client_write{account_name(number % keys), options.type, payload}};
    });
  };
  run({.count = many_in_flight}); // waits for the leaders
  return nodes.measure(in_flight, run).second;
}

void measure_speed(const bench_options& options, const std::string& name) {
  auto is_single = name == "single", transfers = name == "transfers", uses_http = name == "http";
  auto in_flight = is_single ? 1 : many_in_flight;
  auto actors = is_single || name == "hot" ? 1 : std::min(busy_actors, options.actors);
  auto plain = measure_plain(for_cluster(options, "plain"), in_flight, actors);
  auto own = for_cluster(options, "durable");
  own.http_port = uses_http ? free_port() : std::uint16_t{0};
  busy_accounts nodes{own, actors};
  auto [warm_up, got] = nodes.measure(in_flight, [&](const request_plan& plan) {
    return transfers ? nodes.run_transfers(plan) : uses_http ? nodes.run_http(plan) : nodes.run_deposits(plan);
  });
  nodes.check_credits(warm_up.responded + got.responded, warm_up.failed + got.failed);
  auto responded = static_cast<double>(got.responded), committed = static_cast<double>(plain.responded);
  auto time = quantile(got.microseconds, 0.5), plain_time = quantile(plain.microseconds, 0.5);
  json_line line;
  line.add("bench", "durable")
    .add("row", name)
    .add("actors", static_cast<double>(actors))
    .add("in_flight", static_cast<double>(in_flight));
  if (is_single)
    line.add("time_ratio", time / plain_time).add("goal_at_most", 1.5);
  else
    line.add("rate_ratio", responded / got.seconds / (committed / plain.seconds));
  if (!is_single && !uses_http)
    line.add("goal_at_least", transfers ? 0.1 : 1.0 / 3);
  line.add("per_second", responded / got.seconds)
    .add("plain_per_second", committed / plain.seconds)
    .add("p50_microseconds", time)
    .add("plain_p50_microseconds", plain_time)
    .add("p99_microseconds", quantile(got.microseconds, 0.99))
    .add("cpu_microseconds_each", got.cpu_seconds * 1e6 / std::max(responded, 1.0))
    .add("plain_cpu_microseconds_each", plain.cpu_seconds * 1e6 / std::max(committed, 1.0))
    .add("failed", static_cast<double>(warm_up.failed + got.failed))
    .print();
}

// -- size and rest ----------------------------------------------------------------------------------------------------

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
    .add("created_per_second", static_cast<double>(fill.responded) / fill.seconds)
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
  return {"single", "spread", "hot", "transfers", "http", "idle", "many"};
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
