// kommander-bench: measures the library's cost and speed. Prints JSON lines; a slow result is never a failure.
#include <CLI/CLI.hpp>
#include <caf/io/all.hpp>
#include <cstdio>
#include <filesystem>

#include "tests/bench/cases.hpp"
#include "tests/bench/cluster.hpp"
#include "tests/bench/disk.hpp"
#include "tests/bench/durable/rows.hpp"
#include "tests/bench/failover.hpp"
#include "tests/bench/idle.hpp"
#include "tests/bench/large_class.hpp"
#include "tests/bench/load.hpp"
#include "tests/bench/node.hpp"
#include "tests/bench/report.hpp"
#include "tests/bench/restore.hpp"
#include "tests/bench/store/rows.hpp"
#include "tests/process/growth/runs.hpp"
#include "tests/support/temporary_directory.hpp"

namespace kommander::bench {

namespace {

void print_load(const bench_options& options, const load_plan& plan, load_stats& got, const disk_stats& disk,
                const bench_cluster& cluster) {
  auto commits = static_cast<double>(std::max<std::uint64_t>(got.committed, 1));
  json_line{}
    .add("bench", options.mode)
    .add("partitions", plan.partitions)
    .add("payload_bytes", static_cast<double>(plan.payload_bytes))
    .add("payloads_per_proposal", static_cast<double>(plan.batch))
    .add("compacts", options.compacts ? 1 : 0)
    .add("security", security_of(options))
    .add("forwards", options.forwards ? 1 : 0)
    .add("in_flight", static_cast<double>(plan.in_flight))
    .add("committed_per_second", static_cast<double>(got.committed) / got.seconds)
    .add("p50_microseconds", quantile(got.microseconds, 0.5))
    .add("p99_microseconds", quantile(got.microseconds, 0.99))
    .add("syncs_per_commit", static_cast<double>(got.syncs) / commits)
    .add("syncs_per_group_write",
         static_cast<double>(got.syncs) / static_cast<double>(std::max<std::uint64_t>(got.group_writes, 1)))
    .add("commits_per_write", commits / static_cast<double>(std::max<std::uint64_t>(got.writes, 1)))
    .add("cpu_microseconds_per_commit", got.cpu_seconds * 1e6 / commits)
    .add("largest_resident_mebibytes", cluster.largest_resident_bytes() / (1 << 20))
    .add("rejected", static_cast<double>(got.rejected))
    .add("disk_p50_microseconds", disk.p50_microseconds)
    .add("disk_p99_microseconds", disk.p99_microseconds)
    .add("disk_syncs_per_second", disk.syncs_per_second)
    .print();
}

int run_loads(const bench_options& options) {
  for (auto partitions : options.partitions) {
    for (std::uint32_t run = 0; run < options.runs; ++run) {
      auto local = options;
      local.directory = options.directory + "/p" + std::to_string(partitions) + "-run" + std::to_string(run);
      std::filesystem::create_directories(local.directory);
      auto cluster = start_cluster(local, partitions);
      if (!cluster)
        return 1;
      for (auto payload : options.payloads) {
        auto disk = options.with_disk_baseline ? measure_disk(local.directory, payload, 1) : disk_stats{};
        for (auto batch : options.batches) {
          for (auto in_flight : options.in_flight) {
            load_plan plan{payload,         in_flight, partitions,  options.warm_up_seconds,
                           options.seconds, batch,     options.type};
            auto got = run_load(*cluster->system, cluster->node, plan, cluster->processes());
            if (!cluster->check_complete())
              return 1;
            print_load(options, plan, got, disk, *cluster);
          }
        }
      }
      cluster.reset();
      std::filesystem::remove_all(local.directory);
    }
  }
  return 0;
}

void print_step(const std::string& mode, const growth::step& done) {
  constexpr double mebibyte = 1 << 20;
  json_line{}
    .add("bench", mode)
    .add("step", done.name)
    .add("seconds", done.seconds)
    .add("writes", static_cast<double>(done.writes))
    .add("failed_writes", static_cast<double>(done.failed_writes))
    .add("longest_write_seconds", done.longest_write_seconds)
    .add("partitions", static_cast<double>(done.partitions))
    .add("least_node_mebibytes", static_cast<double>(std::ranges::min(done.node_bytes)) / mebibyte)
    .add("most_node_mebibytes", static_cast<double>(std::ranges::max(done.node_bytes)) / mebibyte)
    .add("peak_resident_mebibytes", static_cast<double>(done.peak_bytes) / mebibyte)
    .print();
  if (done.failed_writes > 0)
    std::fprintf(stderr, "last failed write: %s\n", done.last_failure.c_str());
}

/// Runs real servers with the store. Fails if a step fails or data differ.
int run_growth(const bench_options& options) {
  auto grows = options.mode == "growth";
  auto megabytes = options.megabytes > 0 ? options.megabytes : grows ? 5000 : 500;
  growth::plan plan{.directory = options.directory,
                    .bytes = megabytes * 1'000'000,
                    .value_bytes = options.payloads.front(),
                    .replication_factor = options.replication_factor};
  try {
    (grows ? growth::grow : growth::move)(plan, [&](const growth::step& done) { print_step(options.mode, done); });
    return 0;
  } catch (const std::exception& why) {
    std::fprintf(stderr, "%s\n", why.what());
    return 1;
  }
}

void declare(CLI::App& app, bench_options& options) {
  app.add_option("--mode", options.mode, "what to measure; see docs/internals/running-benchmarks.md")
    ->check(CLI::IsMember(
      {"processes", "cases", "store", "durable", "idle", "failover", "restore", "growth", "move", "class"}))
    ->capture_default_str();
  app.add_option("--directory", options.directory, "where the logs go; a fresh temporary directory by default");
  app.add_option("--log", options.log, "rocksdb, sqlite or segment, with idle also memory")
    ->check(CLI::IsMember({"rocksdb", "sqlite", "segment", "memory"}));
  app.add_option("--case", options.cases, "with cases: only these")->check(CLI::IsMember(case_names()));
  app.add_option("--baseline", options.baseline, "with cases: the output of an earlier run")->check(CLI::ExistingFile);
  app.add_option("--payload", options.payloads, "bytes of a payload")->check(CLI::PositiveNumber);
  app.add_option("--type", options.type, "Type of the entries, in the mode processes");
  app.add_option("--batch", options.batches, "payloads of one proposal")->check(CLI::PositiveNumber);
  app.add_option("--in-flight", options.in_flight, "open proposals of all partitions together")
    ->check(CLI::PositiveNumber);
  app.add_option("--partitions", options.partitions, "partitions")->check(CLI::PositiveNumber);
  app.add_option("--seconds", options.seconds, "counted seconds of each figure")->check(CLI::PositiveNumber);
  app.add_option("--warm-up", options.warm_up_seconds, "seconds before counting")->check(CLI::NonNegativeNumber);
  app.add_option("--runs", options.runs, "repetitions; with cases at least 3")->check(CLI::PositiveNumber);
  app.add_option("--trials", options.trials, "failovers")->check(CLI::PositiveNumber);
  app.add_option("--entries", options.entries, "of the log that is restored")->check(CLI::PositiveNumber);
  app.add_option("--megabytes", options.megabytes, "with growth, move and class: size of all values")
    ->check(CLI::PositiveNumber);
  app.add_option("--row", options.rows, "with store and durable: only these");
  app.add_option("--server", options.server, "with store: another kommander-server")->check(CLI::ExistingFile);
  app.add_flag("!--no-etcd", options.with_etcd, "with store: leave etcd out");
  app.add_option("--postgres", options.postgres, "with durable: whether PostgreSQL runs too")
    ->check(CLI::IsMember({"beside", "skip", "only"}))
    ->capture_default_str();
  app.add_option("--actors", options.actors, "with durable: at most this many actors")->check(CLI::PositiveNumber);
  app.add_option("--stories", options.stories)->group(""); // for the nodes of a row
  app.add_option("--history", options.history, "with durable: history entries per account");
  app.add_option("--replication-factor", options.replication_factor, "with growth: replicas of each partition");
  app.add_option("--threads", options.threads, "scheduler threads of each node; by default those of setup")
    ->check(CLI::PositiveNumber);
  app.add_option("--writers", options.wal_writers, "writers of each node's log")->check(CLI::PositiveNumber);
  app.add_flag("--compact", options.compacts, "state machines hold what they are given, so that logs are compacted");
  app.add_flag("--forward", options.forwards, "with processes: another node leads, and the loaded one forwards");
  app.add_flag("--secret", options.secret, "with processes: nodes share a secret and sign all that they say");
  app.add_flag("--tls", options.tls,
               "with processes: nodes speak TLS, with certificates of both sides; with --secret that within it");
  app.add_flag("!--no-quiescence", options.quiescence, "with idle: partitions never sleep");
  app.add_flag("!--no-disk", options.with_disk_baseline, "leave the plain append and fdatasync out");
  app.add_option("--node", options.node)->group("");
  app.add_flag("--elects-quickly", options.elects_quickly)->group("");
  app.add_flag("--relayed", options.relayed)->group("");
  app.add_option("--certificates", options.certificates)->group("");
  app.add_option("--ports", options.ports)->group("");
  app.add_option("--client-port", options.client_port)->group("");
  app.add_option("--http-port", options.http_port)->group("");
  app.add_option("--may-lead", options.may_lead)->group("");
}

bool grows_or_moves(const bench_options& options) {
  return options.mode == "growth" || options.mode == "move";
}

void check_rows(const bench_options& options) {
  if (!options.rows.empty() && options.mode != "store" && options.mode != "durable")
    throw CLI::ValidationError{"--row", "only two modes have rows; add --mode store or --mode durable"};
  const CLI::IsMember is_row{options.mode == "store" ? store_row_names() : durable_row_names()};
  for (const auto& row : options.rows)
    if (auto complaint = is_row(row); !complaint.empty())
      throw CLI::ValidationError{"--row", complaint};
}

/// Rejects options of a load that this mode would ignore.
void check_mode(const CLI::App& app, bench_options& options) {
  if (grows_or_moves(options) && app.count("--payload") == 0)
    options.payloads = {growth::plan{}.value_bytes};
  if (options.mode == "durable" && app.count("--partitions") == 0)
    options.partitions.clear(); // each row has its own
  if (options.mode == "durable" && app.count("--warm-up") == 0)
    options.warm_up_seconds = -1;
  if ((options.mode == "store" || options.mode == "durable") && app.count("--seconds") == 0)
    options.seconds = 0;
  for (const auto* name : {"--actors", "--postgres"})
    if (app.count(name) > 0 && options.mode != "durable")
      throw CLI::ValidationError{name, "only durable actors use it; add --mode durable"};
  for (const auto* name : {"--server", "--no-etcd"})
    if (app.count(name) > 0 && options.mode != "store")
      throw CLI::ValidationError{name, "only the rows of the store use it; add --mode store"};
  for (const auto* name : {"--partitions", "--in-flight", "--payload", "--batch", "--log", "--forward", "--secret",
                           "--tls", "--threads", "--writers"})
    if (app.count(name) > 0 && options.mode == "store")
      throw CLI::ValidationError{name,
                                 "each row has its own load, and default settings; remove this option or --mode store"};
  check_rows(options);
  for (const auto* name : {"--in-flight", "--batch", "--log", "--forward", "--secret", "--tls"})
    if (app.count(name) > 0 && options.mode == "durable" && options.node == 0)
      throw CLI::ValidationError{name, "each row has its own load and settings; remove this option or --mode durable"};
  for (const auto* name : {"--case", "--baseline"})
    if (app.count(name) > 0 && options.mode != "cases")
      throw CLI::ValidationError{name, "only the named cases use it; add --mode cases"};
  for (const auto* name : {"--partitions", "--in-flight", "--payload", "--batch"})
    if (app.count(name) > 0 && options.mode == "cases")
      throw CLI::ValidationError{name, "each named case has its own load; remove this option or --mode cases"};
}

int run(bench_options options) {
  if (options.node != 0 && options.mode == "class")
    return run_class_node(options);
  if (options.node != 0)
    return options.mode == "durable" ? run_durable_node(options) : run_node(options);
  auto own_directory = options.directory.empty();
  if (own_directory)
    options.directory = test::make_directory("kommander-bench");
  if (options.tls)
    make_certificates(options);
  auto code = options.mode == "failover"  ? run_failover(options)
              : options.mode == "store"   ? run_store_rows(options)
              : options.mode == "cases"   ? run_cases(options)
              : options.mode == "durable" ? run_durable(options)
              : options.mode == "idle"    ? run_idle(options)
              : options.mode == "restore" ? run_restore(options)
              : options.mode == "class"   ? run_large_class(options)
              : grows_or_moves(options)   ? run_growth(options)
                                          : run_loads(options);
  if (own_directory)
    std::filesystem::remove_all(options.directory);
  return code;
}

} // namespace

} // namespace kommander::bench

int main(int argc, char** argv) {
  kommander::bench::bench_options options;
  CLI::App app{"Measures a cluster of three nodes; prints JSON lines"};
  kommander::bench::declare(app, options);
  app.callback([&] { kommander::bench::check_mode(app, options); });
  CLI11_PARSE(app, argc, argv);
#ifndef __OPTIMIZE__
  std::fputs("warning: this build is not optimized; measure with the preset `release`\n", stderr);
#endif
  return kommander::bench::run(std::move(options));
}
