/// Runs the key-value store on three nodes in one process. Clients increment counters with compare-and-set while
/// partitions split and merge. At the end, every counter on every node must match its acknowledged increments.
#include <kommander/kv.hpp>

#include <kommander/testing/in_process_network.hpp>

#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <iostream>
#include <map>
#include <thread>

using namespace kommander;

namespace {

constexpr std::uint64_t keys = 200;
constexpr std::uint64_t clients = 4;

struct app_config : caf::actor_system_config {
  app_config() {
    setup(*this);
  }
};

struct node {
  std::string name;
  raft_actor raft;
};

/// Returns no nodes if one of them cannot start.
std::vector<node> start_nodes(caf::actor_system& system, const std::filesystem::path& directory) {
  auto network = in_process_network::make();
  static_discovery members;
  std::vector<node> nodes{{"ada", {}}, {"bob", {}}, {"eve", {}}};
  for (const auto& each : nodes)
    members.members.push_back({derive_node_id(each.name), {"127.0.0.1", 0}});
  for (auto& each : nodes) {
    auto config = raft_config::quick();
    config.node_name = each.name;
    config.log_level = "warn";
    auto started =
      kv::spawn_node(system, config, {memory_wal(), in_process_transport(network), members}, {directory / each.name});
    if (!started) {
      std::cerr << started.error().message << '\n';
      return {};
    }
    each.raft = *started;
  }
  return nodes;
}

// -- clients ----------------------------------------------------------------------------------------------------------

struct tally {
  std::map<std::string, std::uint64_t> acknowledged;
  std::uint64_t failed = 0;
  std::chrono::milliseconds longest_wait{0};
};

/// Adds 1 to a counter, retrying if another client gets there first.
bool increment(const kv::store& store, const std::string& key) {
  for (;;) {
    auto found = store.get(key);
    if (!found && kv::rejection_of(found.error()) != kv::rejection_code::missing)
      return false;
    auto before = found ? *found : kv::item{key, "0"};
    auto next = std::to_string(std::stoull(before.value) + 1);
    auto written = store.commit(kv::transaction{}.expect(key, before.mod_revision).put(key, next));
    if (written || kv::rejection_of(written.error()) != kv::rejection_code::changed)
      return written.ok();
  }
}

/// Increments all keys in turn until `stopping` is set and each key has had its turn.
tally increment_all(const kv::store& store, std::uint64_t begin, const std::atomic<bool>& stopping) {
  tally result;
  for (std::uint64_t i = 0; i < keys || !stopping; ++i) {
    auto key = "user" + std::to_string((begin + i) % keys) + "/visits";
    auto before = std::chrono::steady_clock::now();
    increment(store, key) ? ++result.acknowledged[key] : ++result.failed;
    auto waited = std::chrono::steady_clock::now() - before;
    result.longest_wait = std::max(result.longest_wait, std::chrono::duration_cast<std::chrono::milliseconds>(waited));
  }
  return result;
}

/// Returns the number of counters, over all nodes, that differ from the acknowledged counts.
std::size_t count_mismatches(caf::actor_system& system, const std::vector<node>& nodes, const tally& expected) {
  std::size_t mismatches = 0;
  for (const auto& each : nodes) {
    auto client = spawn_client(system, {.nodes = {{.name = each.name, .local = each.raft}}}).value();
    kv::store store{system, client};
    for (const auto& [key, number] : expected.acknowledged) {
      auto found = store.get(key);
      mismatches += found && found->value == std::to_string(number) ? 0 : 1;
    }
    caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
  }
  return mismatches;
}

// -- partitions -------------------------------------------------------------------------------------------------------

/// Requests a change and waits for it to complete.
bool change(const node& at, const std::string& name, const change_partitions& request) {
  auto changed = call(at.raft, request);
  std::cout << name << ": " << (changed ? "success" : changed.error().message) << std::endl;
  return changed.ok();
}

int run(caf::actor_system& system, const std::vector<node>& nodes) {
  client_config client_settings;
  for (const auto& each : nodes)
    client_settings.nodes.push_back({.name = each.name, .local = each.raft});
  auto client = spawn_client(system, client_settings);
  if (!client || !call(nodes[0].raft, wait_for_join{}))
    return EXIT_FAILURE;
  kv::store store{system, *client};
  std::atomic<bool> stopping{false};
  std::vector<tally> tallies(clients);
  std::vector<std::thread> threads;
  for (std::uint64_t i = 0; i < clients; ++i)
    threads.emplace_back([&, i] { tallies[i] = increment_all(store, i * keys / clients, stopping); });
  constexpr partition_id one{1}, two{2};
  auto ok = change(nodes[0], "split partition 1 into 1 and 2", split_partition(one));
  ok = change(nodes[1], "split partition 2 into 2 and 3", split_partition(two)) && ok;
  ok = change(nodes[2], "merge partition 2 into 1", merge_partitions(one, two)) && ok;
  stopping = true;
  tally sum;
  std::uint64_t counted = 0;
  for (std::uint64_t i = 0; i < clients; ++i) {
    threads[i].join();
    for (const auto& [key, number] : tallies[i].acknowledged)
      counted += number, sum.acknowledged[key] += number;
    sum.failed += tallies[i].failed;
    sum.longest_wait = std::max(sum.longest_wait, tallies[i].longest_wait);
  }
  auto mismatches = count_mismatches(system, nodes, sum);
  std::cout << counted << " counted, " << sum.failed << " not; longest wait of a client " << sum.longest_wait.count()
            << " ms; " << mismatches << " of " << sum.acknowledged.size() * nodes.size() << " counters wrong\n";
  caf::anon_send_exit(*client, caf::exit_reason::user_shutdown);
  return ok && mismatches == 0 && sum.failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

} // namespace

int main() {
  auto directory = std::filesystem::temp_directory_path() / ("kommander-kv-" + std::to_string(getpid()));
  auto status = EXIT_FAILURE;
  {
    app_config config;
    caf::actor_system system{config};
    auto nodes = start_nodes(system, directory);
    if (!nodes.empty())
      status = run(system, nodes);
    for (const auto& each : nodes)
      (void)call(each.raft, stop{});
  }
  std::filesystem::remove_all(directory);
  return status;
}
