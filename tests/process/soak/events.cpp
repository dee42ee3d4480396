// The events of a run. Each ends its fault; `life::go_through` then waits until the cluster is healthy.
#include "tests/process/soak/life.hpp"

#include "tests/process/soak/greedy_client.hpp"

#include <spdlog/fmt/fmt.h>

#include <filesystem>
#include <thread>

namespace soak {

using namespace std::chrono_literals;
using kommander::finding_code;

namespace {

std::size_t after(std::size_t node, std::size_t steps = 1) {
  return (node + steps) % site::size;
}

/// Flips one bit in a random table or blob file, and returns its path. Empty: no file could be changed.
std::filesystem::path flip_bit(const std::string& directory, std::mt19937_64& random) {
  std::vector<std::filesystem::path> files;
  for (const auto& file : std::filesystem::directory_iterator{directory})
    if (file.path().extension() == ".sst" || file.path().extension() == ".blob")
      files.push_back(file.path());
  if (files.empty())
    return {};
  const auto& path = files[random() % files.size()];
  std::fstream file{path, std::ios::in | std::ios::out | std::ios::binary | std::ios::ate};
  std::streamoff size = file.tellg();
  if (size <= 0)
    return {};
  auto position = static_cast<std::streamoff>(random() % static_cast<std::uint64_t>(size));
  auto byte = file.seekg(position).get();
  return file.seekp(position).put(static_cast<char>(byte ^ 1)).flush() ? path : std::filesystem::path{};
}

} // namespace

// -- processes --------------------------------------------------------------------------------------------------------

void life::restart_all() {
  auto first = any_node();
  for (auto node : {first, after(first), after(first, 2)}) {
    auto name = cluster::name_of(node);
    step("maintenance and restart of " + name);
    steps_.await_status(0, {"member", "maintenance", "on", name});
    steps_.await_status(0, {"member", "can-stop", "--wait", name});
    steps_.stop(node);
    steps_.start(node);
    steps_.await_ready(node);
    steps_.await_status(0, {"member", "maintenance", "off", name});
  }
}

void life::kill_one() {
  auto node = any_node();
  step("SIGKILL for " + cluster::name_of(node));
  watch_.expect({finding_code::member_down});
  place_.nodes().kill(node);
  steps_.await_finding(after(node), finding_code::member_down, node);
  steps_.await_status(1, {"member", "can-stop", cluster::name_of(after(node))});
  steps_.await_writes();
  hold();
  if (run_.is_long() && ++kills_ % 2 == 0) {
    step("it stays down beyond dead_member_eviction_grace");
    watch_.pass(std::chrono::ceil<std::chrono::seconds>(kommander::raft_config{}.dead_member_eviction_grace) - 30s);
    steps_.await_finding(after(node), finding_code::member_down, node); // it is still a member
  }
  step("start of " + cluster::name_of(node));
  steps_.start(node);
}

void life::kill_majority() {
  auto survivor = any_node();
  step("SIGKILL for all but " + cluster::name_of(survivor));
  watch_.expect({finding_code::no_majority, finding_code::member_down});
  for (auto node : {after(survivor), after(survivor, 2)})
    place_.nodes().kill(node);
  steps_.await_finding(survivor, finding_code::no_majority);
  steps_.await_status(1, {"health"});
  hold();
  step("start of both");
  for (auto node : {after(survivor), after(survivor, 2)})
    steps_.start(node);
}

void life::kill_all() {
  for (std::size_t node = 0; node < site::size; ++node)
    place_.nodes().kill(node);
  for (std::size_t node = 0; node < site::size; ++node)
    steps_.start(node);
}

// -- disks ------------------------------------------------------------------------------------------------------------

/// A long run replaces the next disk as soon as `can-stop` allows it.
void life::replace_disks() {
  auto& nodes = place_.nodes();
  auto first = any_node();
  for (std::size_t i = 0; i < (run_.is_long() ? 2u : 1u); ++i) {
    auto node = after(first, i);
    steps_.await_status(0, {"member", "can-stop", "--wait", cluster::name_of(node)});
    step("empty disk for " + cluster::name_of(node));
    steps_.stop(node);
    std::filesystem::remove_all(nodes.data_dir(node));
    steps_.start(node);
    steps_.await_status(0, {"member", "can-stop", "--wait", cluster::name_of(after(node))});
  }
}

void life::fill_disks() {
  constexpr auto little = 64 * mebibyte; // less than the reserve of a node
  auto first = any_node();
  step("another program takes all space of " + cluster::name_of(first));
  watch_.expect({finding_code::disk_full});
  place_.disk(first).fill(0);
  steps_.await_finding(after(first), finding_code::disk_full, first);
  hold();
  step("it leaves 64 MiB to each node");
  place_.disk(first).release();
  auto fill_all = [this] {
    for (std::size_t node = 0; node < site::size; ++node)
      place_.disk(node).fill(little);
  };
  fill_all();
  // A node frees space at any time, for example the files that RocksDB had reserved. The other program takes that, too.
  auto other_program = std::jthread{[&](const std::stop_token& end) {
    for (; !end.stop_requested(); std::this_thread::sleep_for(100ms))
      fill_all();
  }};
  for (std::size_t node = 0; node < site::size; ++node)
    steps_.await_finding(after(node), finding_code::disk_full, node);
  watch_.await("a write is rejected with disk_full", [&, before = clients_.count().rejected_for_space] {
    return clients_.count().rejected_for_space > before;
  });
  steps_.await_status(1, {"health"});
  watch_.await("a read succeeds", [&] { return clients_.store().get(clients_.files().prefix() + "0").ok(); });
  hold();
  step("it deletes its files");
  other_program = {};
  for (std::size_t node = 0; node < site::size; ++node)
    place_.disk(node).release();
}

/// Nobody repairs this fault: a read, a compaction or the scrub must find it, and the node must rebuild its store.
void life::damage_store() {
  auto node = any_node();
  auto name = cluster::name_of(node);
  auto directory = place_.nodes().store_path(node);
  steps_.await_status(0, {"partition", "transfer", to_string(clients_.files().partition()), name});
  std::filesystem::remove(directory + "/rebuilds"); // a run of hours would reach the daily limit
  watch_.expect({finding_code::store_failed});
  std::optional<std::uint64_t> rebuilds;
  std::filesystem::path damaged;
  watch_.await(name + " has rebuilt its store", [&] {
    auto is_gone = !std::filesystem::exists(damaged); // a compaction may drop the file without reading that bit
    auto status = watch_.status_of(node);
    if (!status || !status->store_failure.empty() || status->store_rebuilding)
      return false;
    rebuilds = rebuilds.value_or(status->store_rebuilds);
    if (status->store_rebuilds > *rebuilds)
      return true;
    if (is_gone && !(damaged = flip_bit(directory, random_)).empty())
      step("a flipped bit in " + damaged.filename().string() + " of " + name);
    return false;
  });
  step(name + " has rebuilt its store");
  steps_.compare(place_.nodes(), node, clients_.files(), clients_.files().count().latest);
}

// -- clients ----------------------------------------------------------------------------------------------------------

void life::run_greedy_client() {
  const std::string key = "greedy/value";
  watch_.await("the large value is stored", [&] { return clients_.store().put(key, std::string(mebibyte, 'x')).ok(); });
  watch_.await("HTTP serves it", [&] { return place_.nodes().http_status(0, "/v1/kv/" + key) == 200; });
  greedy_client greedy{place_.nodes(), key};
  watch_.await("the greedy client gets responses", [&] { return greedy.completed() > 0; });
  hold();
  steps_.await_writes();
  steps_.await_status(0, {"health"});
  step(fmt::format("it ends after {} reads", greedy.completed()));
}

// -- links ------------------------------------------------------------------------------------------------------------

/// At 2 Mbit/s, the files arrive faster than a link carries them.
void life::slow_links() {
  auto node = any_node();
  std::uint64_t megabits = run_.is_long() ? 2u << random_() % 3 : 8;
  step(fmt::format("{} Mbit/s and 20 ms for the links of {}, and a large value", megabits, cluster::name_of(node)));
  for (auto other : {after(node), after(node, 2)}) {
    place_.net().slow(node, other, 20ms);
    place_.net().narrow(node, other, megabits * 1'000'000 / 8);
  }
  clients_.wants_large = true;
  watch_.await("a node accepts the large value", [&] { return !clients_.wants_large; });
  steps_.await_catch_up(node);
  hold();
  steps_.await_writes();
  step("fast links");
  place_.net().heal();
}

void life::cut_link() {
  auto node = any_node();
  step("no packets between " + cluster::name_of(node) + " and " + cluster::name_of(after(node)));
  watch_.expect({finding_code::link_down});
  place_.net().cut(node, after(node));
  steps_.await_finding(after(node, 2), finding_code::link_down);
  hold();
  steps_.await_writes();
  step("repair of the link");
  place_.net().heal();
}

// -- backups ----------------------------------------------------------------------------------------------------------

void life::back_up() {
  auto directory = place_.nodes().scratch() / "backup";
  std::vector<kv::revision> acknowledged;
  for (const auto& each : clients_.writers())
    acknowledged.push_back(each.count().latest);
  steps_.require({"backup", "create", directory});
  steps_.require({"backup", "check", directory});
  step(fmt::format("the backup of {} MiB is complete", bytes_on_disk(directory) / mebibyte));
  restore(directory, acknowledged);
  step("a new cluster from the backup has all earlier writes");
  std::filesystem::remove_all(directory);
}

void life::restore(const std::string& backup, const std::vector<kv::revision>& acknowledged) {
  auto restored = make_servers(run_, 1, nullptr);
  try {
    auto member = cluster::name_of(0) + "@" + to_string(restored->raft_address(0));
    steps_.require({"backup", "restore", backup, "--node-name=" + cluster::name_of(0), "--initial-members=" + member,
                    "--data-dir", restored->data_dir(0)});
    restored->start(0);
    watch_.await("the restored node is ready", [&] {
      if (!restored->process(0).alive())
        throw process_test::test_failure{"the restored node has ended"};
      watch_.bound_memory("the restored node", restored->process(0));
      return restored->http_status(0, "/readyz") == 200;
    });
    for (std::size_t i = 0; i < acknowledged.size(); ++i)
      steps_.compare(*restored, 0, clients_.writers()[i], acknowledged[i]);
  } catch (...) {
    restored->keep_files();
    throw;
  }
}

} // namespace soak
