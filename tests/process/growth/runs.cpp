#include "tests/process/growth/runs.hpp"

#include <numeric>

#include "tests/process/growth/writers.hpp"

namespace growth {

namespace {

constexpr std::uint64_t default_split_bytes = std::uint64_t{256} << 20;

std::vector<std::string> arguments_of(const plan& run) {
  auto all = run.arguments;
  if (run.split_bytes > 0)
    all.push_back("--split-bytes=" + std::to_string(run.split_bytes));
  if (run.replication_factor > 0)
    all.push_back("--replication-factor=" + std::to_string(run.replication_factor));
  return all;
}

std::uint64_t bytes_on(const servers& cluster, std::size_t node) {
  auto sizes = cluster.replica_sizes(node);
  return std::accumulate(sizes.begin(), sizes.end(), std::uint64_t{0});
}

/// Runs one step, and reports it.
void measure(const std::string& name, servers& cluster, writers& load, const step_listener& report,
             const std::function<void()>& work) {
  auto begun = clock::now();
  work();
  auto seconds = [](clock::duration x) { return std::chrono::duration<double>{x}.count(); };
  auto took = seconds(clock::now() - begun);
  auto wrote = load.take_stats();
  std::vector<std::uint64_t> sizes;
  for (std::size_t node = 0; node < cluster.size(); ++node)
    sizes.push_back(bytes_on(cluster, node));
  report({name, took, wrote.acknowledged, wrote.failed, wrote.last_failure, seconds(wrote.longest),
          cluster.settled_partitions(), sizes, cluster.peak_bytes()});
}

void await_splits(const plan& run, servers& cluster) {
  auto limit = run.split_bytes > 0 ? run.split_bytes : default_split_bytes;
  cluster.await("each partition is below split_bytes", [&] {
    for (std::size_t node = 0; node < cluster.size(); ++node)
      if (auto sizes = cluster.replica_sizes(node); sizes.empty() || std::ranges::max(sizes) > limit)
        return false;
    return cluster.settled_partitions() > 0;
  });
}

/// Waits until each node has at least two thirds of an even share.
void await_shares(const plan& run, servers& cluster) {
  auto replicas = run.replication_factor > 0 ? run.replication_factor : cluster.size();
  auto share = run.bytes * std::min<std::size_t>(replicas, cluster.size()) / cluster.size();
  cluster.await("each node has its share of the data", [&] {
    for (std::size_t node = 0; node < cluster.size(); ++node)
      if (bytes_on(cluster, node) < share * 2 / 3)
        return false;
    return cluster.settled_partitions() > 0;
  });
}

/// Ends the load, and compares the store with the acknowledged writes, and the replicas with each other.
void compare_all(servers& cluster, writers& load) {
  load.finish();
  cluster.await("the last writes are acknowledged", [&] { return load.has_ended(); });
  load.compare(cluster, load.acknowledged(), load.acknowledged());
  cluster.ctl({"check"});
}

} // namespace

void grow(const plan& run, const step_listener& report) {
  servers cluster{run.directory, "n", arguments_of(run), run.timeout};
  cluster.found(3);
  writers load{cluster, run.bytes / run.value_bytes, run.value_bytes};
  auto take = [&](const std::string& name, const std::function<void()>& work) {
    measure(name, cluster, load, report, work);
  };
  take("fill", [&] { cluster.await("each key has a value", [&] { return load.has_filled(); }); });
  take("last splits", [&] { await_splits(run, cluster); });
  for (const auto* name : {"fourth node", "fifth node"})
    take(name, [&] {
      cluster.join();
      await_shares(run, cluster);
    });
  take("replaced disk", [&] {
    cluster.replace_disk(1);
    await_shares(run, cluster);
  });
  auto backup = run.directory + "/backup";
  auto before = load.acknowledged();
  take("backup", [&] { cluster.ctl({"backup", "create", backup}); });
  auto after = load.acknowledged();
  for (auto& version : after)
    ++version; // each key may have an open write
  take("comparison", [&] { compare_all(cluster, load); });
  cluster.remove();

  servers restored{run.directory, "r", arguments_of(run), run.timeout};
  measure("restore", restored, load, report, [&] {
    restored.restore(backup);
    restored.found(1);
    load.compare(restored, before, after);
  });
  restored.remove();
  std::filesystem::remove_all(backup);
}

void move(const plan& run, const step_listener& report) {
  auto arguments = run.arguments;
  arguments.emplace_back("--split-bytes=0");
  servers cluster{run.directory, "n", arguments, run.timeout};
  cluster.found(3);
  writers load{cluster, run.bytes / run.value_bytes, run.value_bytes};
  auto take = [&](const std::string& name, const std::function<void()>& work) {
    measure(name, cluster, load, report, work);
  };
  take("fill", [&] { cluster.await("each key has a value", [&] { return load.has_filled(); }); });
  take("split", [&] { cluster.ctl({"partition", "split", "1"}); });
  take("merge", [&] { cluster.ctl({"partition", "merge", "1", "2"}); });
  take("comparison", [&] { compare_all(cluster, load); });
  cluster.remove();
}

} // namespace growth
