#include "tests/bench/durable/rows.hpp"

#include <cstdio>
#include <filesystem>
#include <future>

#include <spdlog/fmt/fmt.h>

#include "tests/bench/durable/faults.hpp"
#include "tests/bench/durable/observer.hpp"
#include "tests/bench/durable/postgres.hpp"
#include "tests/bench/durable/size.hpp"
#include "tests/bench/durable/smallbank.hpp"
#include "tests/bench/durable/stories.hpp"
#include "tests/bench/durable/workload.hpp"

namespace kommander::bench::bank {

namespace {

/// Idempotency keys expire after 10 s here, and a busy store flushes as often.
constexpr double past_expiry_seconds = 15;

struct durable_row;

/// Adds its results to the line. Returns the rate.
using row_function = double(const bench_options&, const durable_row&, json_line&);
row_function measure_requests, measure_http, measure_hops, measure_split, measure_overload;

row_function measure_indexed_inserts, measure_indexed_pages, measure_transactions;

struct durable_row {
  std::string name;
  const char* script = nullptr; ///< The same load for PostgreSQL, if there is one.
  double goal = 0;              ///< For the ratio of the two rates, or 0.
  row_function* measure = measure_requests;
  load_kind load = load_kind::deposits;
  std::uint64_t actors = 10'000;
  std::size_t in_flight = 256;
  std::size_t requests_per_statement = 1;
  std::uint32_t partitions = 1;
  double warm_up_seconds = past_expiry_seconds;
  double seconds = 10;
  bool by_default = true;
  void (*print)(const bench_options&) = nullptr; ///< Replaces `measure` in a row with fields of its own.
};

durable_row story_row(const char* name, row_function* measure, const char* script, double goal,
                      std::uint32_t partitions) {
  return {.name = name,
          .script = script,
          .goal = goal,
          .measure = measure,
          .actors = 1'000'000,
          .in_flight = measure == measure_indexed_pages ? std::size_t{32} : 256,
          .partitions = partitions,
          // The compactions that the fill has deferred would otherwise count against the queries.
          .warm_up_seconds = measure == measure_indexed_pages ? 45 : past_expiry_seconds,
          .by_default = partitions == 1};
}

std::vector<durable_row> index_rows() {
  return {
    story_row("inserts", measure_indexed_inserts, sql::insert_story, 1, 1),
    story_row("pages", measure_indexed_pages, sql::read_page, 0.5, 1),
    story_row("pages-8", measure_indexed_pages, sql::read_page, 0, 8),
    story_row("pages-64", measure_indexed_pages, sql::read_page, 0, 64),
    {.name = "backfill", .actors = 1'000'000, .warm_up_seconds = 1, .by_default = false, .print = measure_backfill}};
}

std::vector<durable_row> transaction_rows() {
  auto row = [](const char* name, const char* script, double goal, std::uint32_t partitions) {
    return durable_row{
      .name = name, .script = script, .goal = goal, .measure = measure_transactions, .partitions = partitions};
  };
  return {row("smallbank", sql::smallbank, 1.5, 1), row("smallbank-3", sql::smallbank, 0.7, 3),
          row("smallbank-hot", sql::skewed_smallbank, 1.5, 1), row("smallbank-hot-3", sql::skewed_smallbank, 0.7, 3)};
}

std::vector<durable_row> account_rows() {
  using enum load_kind;
  return {
    {.name = "spread", .script = sql::update, .goal = 3},
    {.name = "wide", .script = sql::upsert, .goal = 1.2, .actors = 2'000'000, .seconds = 90 - past_expiry_seconds},
    {.name = "keys", .script = sql::keyed_update, .goal = 2, .load = keyed_deposits},
    {.name = "transfers", .script = sql::transfer, .goal = 2.5, .load = transfers},
    {.name = "spread-3", .script = sql::update, .goal = 2, .partitions = 3},
    {.name = "transfers-3", .script = sql::transfer, .goal = 1.3, .load = transfers, .partitions = 3},
    {.name = "reads", .script = sql::read, .goal = 1.5, .load = reads, .warm_up_seconds = 1},
    {.name = "single", .script = sql::update, .goal = 0.5, .actors = 1, .in_flight = 1},
    {.name = "single-transfer",
     .script = sql::transfer,
     .goal = 0.5,
     .load = awaited_transfers,
     .actors = 100,
     .in_flight = 1},
    {.name = "single-read", .script = sql::read, .load = reads, .actors = 1, .in_flight = 1, .warm_up_seconds = 1},
    {.name = "hop", .measure = measure_hops, .actors = 3, .in_flight = 1, .partitions = 4, .warm_up_seconds = 1},
    {.name = "slow", .script = sql::slow_update, .load = slow_deposits, .actors = 200, .in_flight = 200},
    {.name = "hot", .script = sql::update, .actors = 1},
    {.name = "batched", .script = sql::update_64, .requests_per_statement = 64},
    {.name = "spread-8", .script = sql::update, .partitions = 8},
    {.name = "transfers-8", .script = sql::transfer, .load = transfers, .partitions = 8},
    {.name = "spread-64", .script = sql::update, .partitions = 64},
    {.name = "transfers-64", .script = sql::transfer, .load = transfers, .partitions = 64},
    {.name = "http", .measure = measure_http},
    {.name = "split",
     .measure = measure_split,
     .load = mixed,
     .actors = 2'000'000,
     .warm_up_seconds = 30,
     .seconds = 5,
     .by_default = false},
    {.name = "faults", .partitions = 2, .seconds = 120, .by_default = false, .print = measure_faults},
    {.name = "overload",
     .measure = measure_overload,
     .load = mixed,
     .actors = 2'000'000,
     .in_flight = 1024,
     .seconds = 600,
     .by_default = false},
    {.name = "idle", .partitions = 4, .seconds = 3, .by_default = false, .print = measure_idle_actors},
    {.name = "many", .actors = UINT64_MAX, .partitions = 4, .by_default = false, .print = measure_size},
    {.name = "waits", .partitions = 4, .seconds = 30, .by_default = false, .print = measure_waits},
    {.name = "effects",
     .actors = lookup_concurrency,
     .warm_up_seconds = 3,
     .by_default = false,
     .print = measure_effects},
  };
}

std::vector<durable_row> durable_rows() {
  auto all = account_rows();
  std::ranges::move(index_rows(), std::back_inserter(all));
  std::ranges::move(transaction_rows(), std::back_inserter(all));
  return all;
}

/// Fills in what the command line leaves to the row.
bench_options options_for(const durable_row& row, bench_options options) {
  options.directory += "/" + row.name;
  options.actors = std::min(options.actors, row.actors);
  if (options.partitions.empty())
    options.partitions = {row.partitions};
  if (options.seconds <= 0)
    options.seconds = row.seconds;
  if (options.warm_up_seconds < 0)
    options.warm_up_seconds = row.warm_up_seconds;
  options.relayed = row.measure == measure_hops;
  options.http_port = row.measure == measure_http ? free_port() : std::uint16_t{0};
  return options;
}

struct loaded_bank {
  const bench_options& options;
  remote_nodes nodes{options};
  workload accounts{nodes, options.actors};
  observer watcher{nodes};

  observation watch_after(double warm_up, double seconds, std::function<call_stats()> take) {
    sleep_seconds(warm_up);
    watcher.begin(std::move(take));
    auto seen = watcher.watch(seconds);
    while (seen.calls.accepted.empty() && seen.seconds() < 60) // a very short run on a busy machine
      seen.extend(watcher.watch(seconds));
    return seen;
  }

  observation run_closed_loop(load_kind kind, std::size_t in_flight, double warm_up, double seconds) {
    callers load{nodes.system, {.in_flight = in_flight}, accounts.requests(kind)};
    return watch_after(warm_up, seconds, [&] { return load.take(); });
  }

  /// Call it when the load has stopped. Returns the rate.
  double conclude(observation& seen, json_line& line, std::uint64_t audited = prepared_accounts_max) {
    auto drain_seconds = watcher.await_empty_outboxes();
    watcher.describe(seen, line);
    line.add("drain_seconds", drain_seconds)
      .add("stored_actors", static_cast<double>(count_accounts(watcher.client).actors));
    accounts.audit(audited);
    return seen.per_second();
  }
};

double measure_requests(const bench_options& options, const durable_row& row, json_line& line) {
  loaded_bank cluster{options};
  auto seen = cluster.run_closed_loop(row.load, row.in_flight, options.warm_up_seconds, options.seconds);
  return cluster.conclude(seen, line);
}

double measure_indexed_inserts(const bench_options& options, const durable_row& row, json_line& line) {
  return measure_inserts(options, row.in_flight, line);
}

double measure_indexed_pages(const bench_options& options, const durable_row& row, json_line& line) {
  return measure_pages(options, row.in_flight, line);
}

double measure_transactions(const bench_options& options, const durable_row& row, json_line& line) {
  return measure_smallbank(options, row.in_flight, row.script == sql::skewed_smallbank, line);
}

double measure_http(const bench_options& options, const durable_row& row, json_line& line) {
  loaded_bank cluster{options};
  std::mutex mutex;
  call_stats stats;
  std::jthread load{[&](const std::stop_token& token) {
    cluster.accounts.send_http(options.http_port, row.in_flight, token, [&](std::optional<double> microseconds) {
      std::lock_guard guard{mutex};
      microseconds ? stats.accepted.push_back(*microseconds) : void(++stats.unknown);
    });
  }};
  auto seen = cluster.watch_after(options.warm_up_seconds, options.seconds, [&] {
    std::lock_guard guard{mutex};
    return std::exchange(stats, {});
  });
  load = {};
  return cluster.conclude(seen, line);
}

/// Returns a probe in each of three partitions, and gives these different leaders.
std::vector<std::string> ring_across_nodes(remote_nodes& nodes) {
  const auto map = nodes.map();
  if (map.partitions.size() < 3)
    throw std::runtime_error{"the row hop needs a partition for each of three nodes; raise --partitions"};
  std::vector<std::string> ring;
  for (int i = 0; ring.size() < 3; ++i) {
    const auto& owner = map.partitions[ring.size()];
    auto name = "runner" + std::to_string(i);
    if (owner_of(map, {"probe", name}) != owner.id)
      continue;
    const auto wanted = owner.initial_voters.at(ring.size());
    poll_until("a leader had moved", 50ms, [&] {
      if (auto found = call(nodes.handles[0], get_leader{owner.id}); found && found->leader.id == wanted)
        return true;
      for (const auto& node : nodes.handles)
        call(node, transfer_leadership{owner.id, wanted});
      return false;
    });
    ring.push_back(name);
  }
  return ring;
}

double measure_hops(const bench_options& options, const durable_row&, json_line& line) {
  loaded_bank cluster{options};
  const auto ring = ring_across_nodes(cluster.nodes);
  call(cluster.watcher.client.actor<probe>(ring.front()), baton{ring}).value();
  sleep_seconds(options.warm_up_seconds);
  cluster.watcher.begin([] { return call_stats{}; });
  auto seen = cluster.watcher.watch(options.seconds);
  poll_until("a hop had ended", 20ms, [&] {
    seen.calls.accepted = cluster.watcher.delays_of(ring, seen.period);
    if (seen.calls.accepted.empty())
      seen.extend(cluster.watcher.watch(0));
    return !seen.calls.accepted.empty();
  });
  line.add("round_trips", quantile(seen.calls.accepted, 0.5) / double{relayed_round_trip / 1us});
  return cluster.conclude(seen, line);
}

/// Compares the slowest interval of a split, and of the cleanup after it, with the rate before it.
double measure_split(const bench_options& options, const durable_row& row, json_line& line) {
  constexpr int intervals_before = 3, intervals_after = 4;
  loaded_bank cluster{options};
  std::optional<callers> load;
  load.emplace(cluster.nodes.system, call_plan{.in_flight = row.in_flight}, cluster.accounts.requests(row.load));
  auto before =
    cluster.watch_after(options.warm_up_seconds, intervals_before * options.seconds, [&] { return load->take(); });
  auto split = std::async(std::launch::async, [&] {
    const auto start = steady_clock::now();
    const change_partitions request = split_partition{.source = partition_id{1}, .timeout = 5min};
    call(cluster.nodes.handles[0], request).value();
    return seconds_since(start);
  });
  auto total = cluster.watcher.watch(options.seconds);
  auto slowest = total.per_second();
  for (auto remaining = intervals_after; remaining > 0;) {
    if (split.wait_for(0s) == std::future_status::ready)
      --remaining;
    auto seen = cluster.watcher.watch(options.seconds);
    slowest = std::min(slowest, seen.per_second());
    total.extend(seen);
  }
  load.reset();
  line.add("split_seconds", split.get())
    .add("before_per_second", before.per_second())
    .add("slowest_per_second", slowest);
  return cluster.conclude(total, line);
}

/// Prints a line for each interval. The load lasts until a split has ended, but at most five minutes longer for that.
observation watch_overload(loaded_bank& cluster, const durable_row& row, double per_second) {
  const auto seconds = cluster.options.seconds;
  const auto intervals = std::max(3.0, std::round(seconds / 30));
  const auto partitions = cluster.watcher.active_partitions();
  callers load{cluster.nodes.system, {.per_second = per_second}, cluster.accounts.requests(row.load)};
  cluster.watcher.begin([&] { return load.take(); });
  auto total = cluster.watcher.watch(0);
  std::string response;
  for (auto has_split = false; total.seconds() < seconds || !has_split;) {
    auto seen = cluster.watcher.watch(std::max(seconds / intervals, 0.5));
    total.extend(seen);
    json_line line;
    line.add("bench", "durable").add("row", "overload-interval").add("until_second", std::round(total.seconds()));
    cluster.watcher.describe(seen, line);
    has_split = has_split || cluster.watcher.active_partitions() > partitions;
    if (!has_split && total.seconds() > seconds + 300)
      throw std::runtime_error{"no split has ended under this load; the last response was: " + response};
    if (!has_split && total.seconds() >= seconds / 3) {
      const change_partitions split = split_partition{.source = partition_id{1}, .timeout = 1s};
      auto result = call(cluster.nodes.handles[0], split);
      line.add("split_request", response = result ? "success" : result.error().message);
    }
    line.print();
  }
  return total;
}

double measure_overload(const bench_options& options, const durable_row& row, json_line& line) {
  loaded_bank cluster{options};
  auto rate_with = [&](std::size_t in_flight, double warm_up) {
    auto seen = cluster.run_closed_loop(row.load, in_flight, warm_up, std::min(options.seconds, 10.0));
    return std::max(seen.finished(), 1.0) / seen.seconds();
  };
  // A longer warm-up would measure a larger store, and understate the top rate.
  auto top_rate = rate_with(row.in_flight / 4, std::min(options.warm_up_seconds, 2.0));
  top_rate = std::max(top_rate, rate_with(row.in_flight, std::min(options.warm_up_seconds, 2.0)));
  line.add("top_per_second", top_rate).add("offered_per_second", 2 * top_rate);
  cluster.watcher.await_empty_outboxes();
  auto seen = watch_overload(cluster, row, 2 * top_rate);
  return cluster.conclude(seen, line, options.actors);
}

/// Its run is short, because nothing expires in it.
double add_postgres(const bench_options& options, const durable_row& row, json_line& line) {
  if (row.requests_per_statement > 1 && options.actors < row.actors)
    throw std::runtime_error{fmt::format("the row {} needs {} accounts; leave out --actors", row.name, row.actors)};
  std::filesystem::remove_all(options.directory);
  auto got =
    measure_postgres({.directory = options.directory,
                      .script = row.script,
                      .accounts = options.actors,
                      .prefilled = options.actors <= prepared_accounts_max,
                      .has_stories = row.measure == measure_indexed_inserts || row.measure == measure_indexed_pages,
                      .has_customers = row.measure == measure_transactions,
                      .connections_max = row.in_flight / row.requests_per_statement,
                      .seconds = std::min(options.seconds, 10.0)});
  got.per_second *= static_cast<double>(row.requests_per_statement);
  line.add("postgres_version", got.version)
    .add("postgres_connections", static_cast<double>(got.connections))
    .add("postgres_per_second", got.per_second);
  return got.per_second;
}

void run_row(const durable_row& row, const bench_options& options) {
  const auto with_own = options.postgres != "only";
  const auto with_postgres = options.postgres != "skip" && row.script != nullptr && !find_postgres().empty();
  if (!with_own && !with_postgres)
    return;
  if (row.print != nullptr)
    return row.print(options);
  json_line line;
  line.add("bench", "durable")
    .add("row", row.name)
    .add("actors", static_cast<double>(options.actors))
    .add("in_flight", static_cast<double>(row.in_flight));
  const auto rate = with_own ? row.measure(options, row, line.add("warm_up_seconds", options.warm_up_seconds)) : 0;
  const auto postgres_rate = with_postgres ? add_postgres(options, row, line) : 0;
  if (with_own && postgres_rate > 0)
    line.add("ratio", rate / postgres_rate);
  if (row.goal > 0)
    line.add("goal_ratio", row.goal);
  line.print();
}

} // namespace

} // namespace kommander::bench::bank

namespace kommander::bench {

std::vector<std::string> durable_row_names() {
  std::vector<std::string> names;
  for (const auto& row : bank::durable_rows())
    names.push_back(row.name);
  return names;
}

int run_durable(const bench_options& options) {
  try {
    if (options.postgres == "only" && bank::find_postgres().empty())
      throw std::runtime_error{"/usr/lib/postgresql has no PostgreSQL 15 or later; install the package postgresql"};
    for (std::uint32_t run = 0; run < options.runs; ++run)
      for (const auto& row : bank::durable_rows())
        if (options.rows.empty() ? row.by_default : std::ranges::count(options.rows, row.name) > 0) {
          const auto own = bank::options_for(row, options);
          bank::run_row(row, own);
          std::filesystem::remove_all(own.directory);
        }
    return 0;
  } catch (const std::exception& why) {
    std::fprintf(stderr, "%s\n", why.what());
    return 1;
  }
}

} // namespace kommander::bench
