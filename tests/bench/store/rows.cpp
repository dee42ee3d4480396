#include "tests/bench/store/rows.hpp"

#include <sys/resource.h>

#include <algorithm>
#include <csignal>
#include <cstdio>

#include "tests/bench/report.hpp"
#include "tests/bench/store/traffic.hpp"

namespace kommander::bench {

namespace {

using namespace std::chrono_literals;

enum class row_kind : std::uint8_t { put, get, snapshot };

struct store_row {
  std::string name;
  std::string goal = {};
  row_kind kind = row_kind::put;
  way access = way::library;
  std::size_t callers = 64;
  std::size_t value_bytes = 128;
  std::uint32_t partitions = 1; ///< Above 1: the row compares with one partition, not with etcd.
  std::chrono::milliseconds round_trip{0};
  bool has_one_client = false; ///< True if all callers share a client. Otherwise 64 of them do.
  double share_of_top = 0;     ///< Rate of an open loop, relative to that of the closed one. 0: a closed loop.
  double seconds = 5;
};

const std::vector<store_row> store_rows{
  {.name = "put-1", .callers = 1},
  {.name = "put-64", .goal = "ratio 3"},
  {.name = "put-256", .goal = "ratio 3", .callers = 256},
  {.name = "get-64", .goal = "ratio 3", .kind = row_kind::get},
  {.name = "http-put-256", .goal = "ratio 1.5", .access = way::http, .callers = 256},
  {.name = "https-put-64", .goal = "ratio 1.5", .access = way::https},
  {.name = "http-get-64", .kind = row_kind::get, .access = way::http},
  {.name = "put-64k", .goal = "ratio 1.2", .callers = 16, .value_bytes = 64 << 10},
  {.name = "put-1m", .goal = "ratio 1.2", .callers = 16, .value_bytes = 1 << 20},
  {.name = "partitions-1000", .goal = "ratio 0.6", .callers = 256, .partitions = 1000},
  {.name = "far-16", .goal = "p50_round_trips 1.15", .callers = 16, .round_trip = 20ms},
  {.name = "far-256", .goal = "ratio 1.5", .callers = 256, .round_trip = 20ms, .has_one_client = true},
  {.name = "far-snapshot",
   .goal = "the rate of the link",
   .kind = row_kind::snapshot,
   .value_bytes = 64 << 10,
   .round_trip = 20ms},
  {.name = "steady", .goal = "p99 below that of etcd", .callers = 256, .share_of_top = 0.7, .seconds = 60},
  {.name = "steady-1k",
   .goal = "p99 below that of etcd",
   .callers = 256,
   .value_bytes = 1024,
   .share_of_top = 0.7,
   .seconds = 60},
  {.name = "overload",
   .goal = "share_of_top 1, and early rejections",
   .callers = 256,
   .share_of_top = 2,
   .seconds = 10},
  {.name = "http-overload",
   .goal = "share_of_top 1, and early rejections with Retry-After",
   .access = way::http,
   .callers = 256,
   .share_of_top = 2,
   .seconds = 10},
};

/// Above 7,168 connections, the HTTP port would close idle ones.
constexpr std::size_t open_loop_connections_max = 7000;

/// Statistics of one turn, in the order of the output. The first one is the rate.
using named_stats = std::vector<std::pair<std::string, double>>;

/// System in a comparison.
struct contender {
  std::string prefix; ///< Beginning of the names of its statistics.
  bool is_etcd = false;
  std::uint32_t partitions = 1;
  std::vector<named_stats> turns = {};
};

double quotient(double a, double b) {
  return b > 0 ? a / b : 0;
}

named_stats name_stats(const store_row& row, traffic_stats got) {
  auto done = static_cast<double>(got.in_time);
  auto rejected = got.count(verdict::rejected) + got.count(verdict::rejected_with_time);
  named_stats all{
    {"per_second", done / got.seconds},
    {"p50_milliseconds", quantile(got.success_milliseconds, 0.5)},
    {"p99_milliseconds", quantile(got.success_milliseconds, 0.99)},
    {"successes", got.count(verdict::success)},
    {"rejections", rejected},
    {"failures", got.count(verdict::failed)},
    {"read_back", static_cast<double>(got.read_back)},
    {"client_cpu_microseconds", quotient(got.client.cpu_seconds * 1e6, done)},
    {"leader_cpu_microseconds", quotient(got.leader.cpu_seconds * 1e6, done)},
    {"follower_cpu_microseconds", quotient(got.followers.cpu_seconds * 1e6 / 2, done)},
    {"node_disk_bytes", quotient((got.leader.disk_bytes + got.followers.disk_bytes) / 3, done)},
  };
  if (row.access != way::library)
    all.emplace_back("new_connections", static_cast<double>(got.new_connections));
  if (row.round_trip > 0ms)
    all.emplace_back("p50_round_trips", all[1].second / static_cast<double>(row.round_trip.count()));
  if (row.share_of_top > 0)
    all.insert(all.end(), {{"unsent", got.count(verdict::unsent)},
                           {"rejection_p50_milliseconds", quantile(got.rejection_milliseconds, 0.5)},
                           {"rejection_p99_milliseconds", quantile(got.rejection_milliseconds, 0.99)}});
  if (row.share_of_top > 0 && row.access != way::library)
    all.emplace_back("share_with_retry_after", quotient(got.count(verdict::rejected_with_time), rejected));
  return all;
}

/// The amount of data follows from `seconds`, and stays below the size at which a partition splits.
named_stats measure_snapshot(store_system& system, sender& to, const store_row& row, double seconds,
                             const std::string& label) {
  auto keys = 1 + static_cast<std::uint64_t>(std::min(seconds, 5.0) * 32e6) / row.value_bytes;
  auto megabytes = static_cast<double>(keys * row.value_bytes) / 1e6;
  fill(to, keys, row.value_bytes, row.callers);
  std::fprintf(stderr, "%s: the counted time begins\n", label.c_str());
  auto begin = instant::clock::now();
  system.reseed_follower();
  return {{"megabytes_per_second", megabytes / seconds_since(begin)}, {"megabytes", megabytes}};
}

/// Starts a new cluster. `rate`: that of an open loop, or 0.
named_stats measure_once(const bench_options& options, const store_row& row, const contender& tested, double seconds,
                         double rate) {
  system_plan cluster{tested.is_etcd ? find_etcd() : options.server, options.directory + "/cluster", row.access,
                      row.round_trip, tested.partitions};
  auto system = tested.is_etcd ? start_etcd(cluster) : start_servers(cluster);
  auto clients = row.has_one_client ? 1 : (row.callers + 63) / 64;
  auto to = system->connect(row.access == way::library ? clients : rate > 0 ? open_loop_connections_max : row.callers);
  auto label = tested.prefix + row.name + (rate == 0 && row.share_of_top > 0 ? " (top rate)" : "");
  if (row.kind == row_kind::snapshot)
    return measure_snapshot(*system, *to, row, seconds, label);
  traffic_plan plan{row.value_bytes, row.callers, rate, 0, std::min(options.warm_up_seconds, seconds), seconds};
  if (row.kind == row_kind::get)
    plan.written_keys = 1 + static_cast<std::uint64_t>(std::min(seconds, 2.0) * 10'000);
  // Puts also begin with a few keys: then the clients have their connections, and their sessions in most partitions.
  fill(*to, std::max<std::uint64_t>(plan.written_keys, 2 * clients * tested.partitions), row.value_bytes, row.callers);
  return name_stats(row, run_traffic(*system, *to, plan, label));
}

named_stats measure_turn(const bench_options& options, const store_row& row, const contender& tested) {
  auto seconds = options.seconds > 0 ? options.seconds : row.seconds;
  if (row.share_of_top == 0)
    return measure_once(options, row, tested, seconds, 0);
  auto top = measure_once(options, row, tested, std::min(seconds, store_row{}.seconds), 0).front().second;
  auto all = measure_once(options, row, tested, seconds, std::max(top * row.share_of_top, 1.0));
  all.insert(all.end(), {{"top_per_second", top}, {"share_of_top", quotient(all.front().second, top)}});
  return all;
}

void print_store_row(const store_row& row, const std::vector<contender>& all) {
  const auto& own = all.front().turns;
  auto median = [&](const auto& of_turn) {
    std::vector<double> values;
    for (std::size_t turn = 0; turn < own.size(); ++turn)
      values.push_back(of_turn(turn));
    return quantile(values, 0.5);
  };
  json_line line;
  line.add("bench", "store").add("row", row.name).add("turns", static_cast<double>(own.size()));
  if (all.size() > 1)
    line.add("ratio", median([&](auto turn) { return quotient(own[turn][0].second, all[1].turns[turn][0].second); }));
  if (!row.goal.empty())
    line.add("goal", row.goal);
  for (const auto& tested : all)
    for (std::size_t i = 0; i < own[0].size(); ++i)
      line.add(tested.prefix + own[0][i].first, median([&](auto turn) { return tested.turns[turn][i].second; }));
  line.print();
}

void run_store_row(const bench_options& options, const store_row& row) {
  std::vector<contender> all{{"", false, row.partitions}};
  if (row.partitions > 1)
    all.push_back({"one_partition_"});
  else if (row.kind != row_kind::snapshot && options.with_etcd && !find_etcd().empty())
    all.push_back({"etcd_", true});
  for (std::uint32_t turn = 0; turn < options.runs; ++turn)
    for (auto& tested : all)
      tested.turns.push_back(measure_turn(options, row, tested));
  print_store_row(row, all);
}

} // namespace

std::vector<std::string> store_row_names() {
  std::vector<std::string> names;
  for (const auto& row : store_rows)
    names.push_back(row.name);
  return names;
}

int run_store_rows(const bench_options& options) {
  std::signal(SIGPIPE, SIG_IGN); // OpenSSL writes to closed sockets
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  try {
    for (const auto& row : store_rows)
      if (options.rows.empty() || std::ranges::count(options.rows, row.name) > 0)
        run_store_row(options, row);
    return 0;
  } catch (const std::exception& why) {
    std::fprintf(stderr, "%s\n", why.what());
    return 1;
  }
}

} // namespace kommander::bench
