/// The commands of the handbook's "Backups" and "Disaster recovery", on real processes.
#define CAF_SUITE process_disaster

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <atomic>
#include <csignal>
#include <filesystem>
#include <future>
#include <random>
#include <regex>

#include "examples/durable/bank.hpp"
#include "tests/process/kv/shell.hpp"
#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"

using namespace process_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

namespace bank = example::bank;
namespace fs = std::filesystem;

constexpr int bank_accounts = 20;
constexpr std::int64_t opening_cents = 1000;

/// A salvage copies and verifies the whole logs, which is slow under a sanitizer once the bank has been busy for minutes.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
constexpr auto bank_salvage_timeout = 3 * timeout;
#else
constexpr auto bank_salvage_timeout = timeout;
#endif

/// Returns the commands in the block with this name.
std::string handbook_block(const std::string& name) {
  std::string page = name.starts_with("backup-") ? "docs/operations/backup.md" : "docs/operations/disaster-recovery.md";
  auto text = read_file(KOMMANDER_SOURCE_DIR "/" + page);
  auto begin = text.find("sh " + name + "\n");
  if (begin == std::string::npos)
    throw test_failure{page + " has no block " + name};
  begin = text.find('\n', begin) + 1;
  return text.substr(begin, text.find("```", begin) - begin);
}

/// Returns the variables that the handbook's commands use for one node.
std::string variables_of(cluster& servers, std::size_t node) {
  std::string members;
  for (std::size_t i = 0; i < servers.size(); ++i)
    members += (i > 0 ? "," : "") + cluster::name_of(i) + "@" + to_string(servers.raft_address(i));
  return "set -e; node=" + cluster::name_of(node) + " members=" + members + " data=" + servers.data_dir(node) + "\n";
}

/// Runs a block on each node, with further variables.
void restore_each(cluster& servers, const std::string& block, const std::string& variables) {
  for (std::size_t i = 0; i < servers.size(); ++i)
    run_script(servers, variables_of(servers, i) + variables + "\n" + handbook_block(block));
}

std::uint64_t unix_ms() {
  return static_cast<std::uint64_t>(std::chrono::system_clock::now().time_since_epoch() / 1ms);
}

// -- the bank ---------------------------------------------------------------------------------------------------------

cluster_options bank_nodes(std::size_t count, const std::string& compaction = "1000000") {
  return {.nodes = count,
          .partitions = 5,
          .arguments = {"--kommander.replication-factor=3", "--kommander.disk-stall-timeout=30s",
                        "--kommander.compact-every-operations=" + compaction},
          .serves_http = true,
          .application = KOMMANDER_BANK};
}

class teller {
public:
  explicit teller(const cluster& servers) : bank_{connect_to(servers)} {}

  ~teller() {
    stop_transfers();
  }

  void open_accounts() {
    for (auto i = 0; i < bank_accounts; ++i) {
      auto handle = bank_.actor<bank::account>(std::to_string(i), idempotency_key{"open"});
      CAF_REQUIRE(eventually([&] { return call(handle, bank::deposit{opening_cents}).ok(); }));
    }
  }

  void start_transfers() {
    for (std::uint64_t seed = 0; seed < 3; ++seed)
      threads_.push_back(std::async(std::launch::async, [this, seed] {
        for (std::mt19937_64 random{seed}; !stops_; std::this_thread::sleep_for(2ms)) {
          if (transfers_ >= transfers_max_)
            continue;
          auto from = bank_.actor<bank::account>(std::to_string(random() % bank_accounts));
          bank::transfer order{std::to_string(random() % bank_accounts), static_cast<std::int64_t>(1 + random() % 9)};
          auto id = std::to_string(++reservations_);
          if (seed > 0)
            transfers_ += call(from, order) ? 1 : 0;
          else if (call(from, bank::reserve{id, order.cents, 1h})) // the cuts must also meet messages
            transfers_ += call(from, bank::capture{id, order.to}) ? 1 : 0;
        }
      }));
  }

  /// Pauses the load after this many further transfers, until `await_transfers`.
  void pause_after(std::uint64_t transfers) {
    transfers_max_ = transfers_ + transfers;
  }

  void await_transfers() {
    transfers_max_ = UINT64_MAX;
    CAF_REQUIRE(eventually([&, wanted = transfers_ + 60] { return transfers_ >= wanted; }));
  }

  void stop_transfers() {
    stops_ = true;
    threads_.clear();
  }

  /// Returns the sum of all accounts once no message is in flight.
  std::int64_t total() {
    CAF_REQUIRE(eventually([&] {
      auto counts = call(bank_.inspector(), count_actors{});
      return counts && counts->types.at(0).outbox == 0;
    }));
    std::int64_t sum = 0;
    for (auto i = 0; i < bank_accounts; ++i)
      CAF_REQUIRE(eventually([&] {
        auto funds = call(bank_.actor<bank::account>(std::to_string(i)), bank::get_funds{});
        sum += funds ? funds->available + funds->reserved : 0;
        return funds.ok();
      }));
    return sum;
  }

private:
  durable_client connect_to(const cluster& servers) {
    client_config settings{.nodes = {}, .security = {{}, servers.options().cluster_id, {}}};
    for (std::size_t i = 0; i < servers.size(); ++i)
      settings.nodes.push_back({.address = servers.client_address(i)});
    return connect_durable(system_, settings, 500ms).value();
  }

  application_config config_;
  caf::actor_system system_{config_};
  durable_client bank_;
  std::atomic<bool> stops_{false};
  std::atomic<std::uint64_t> transfers_{0};
  std::atomic<std::uint64_t> transfers_max_{UINT64_MAX};
  std::atomic<std::uint64_t> reservations_{0};
  std::vector<std::future<void>> threads_;
};

/// Retries a command while the nodes start, or elect their leaders.
void await_command(const cluster& servers, const std::string& command, std::size_t asked = 0) {
  std::string output;
  auto succeeds = [&] {
    script attempt{servers, command, asked};
    auto end = attempt.process.await_end(timeout);
    output = attempt.output();
    return end == ending{};
  };
  if (!eventually(succeeds))
    throw test_failure{command + " fails: " + output + servers.describe()};
}

/// Restores the bank, checks that it waits, resumes it, and returns its total.
std::int64_t restored_total(std::size_t nodes, const std::string& block, const std::string& variables) {
  cluster restored{bank_nodes(nodes)};
  restore_each(restored, block, variables);
  restored.start_all();
  await_command(restored, "kommanderctl actor types && kommanderctl health | grep restore_paused");
  for (std::size_t i = 0; i < nodes; ++i)
    CAF_CHECK(!contains(restored.output_of(i), "\nmail "));
  run_script(restored, "kommanderctl() { command kommanderctl --yes \"$@\"; }\n" + handbook_block("recovery-resume"));
  return teller{restored}.total();
}

// -- the store --------------------------------------------------------------------------------------------------------

cluster_options store_nodes(std::size_t count, std::vector<std::string> arguments = {}) {
  arguments.emplace_back("--disk-stall-timeout=30000ms");
  return {.nodes = count, .arguments = std::move(arguments), .serves_store = true, .serves_http = true};
}

/// Writes keys whose names begin with `prefix`, to all partitions.
void put_keys(const cluster& servers, const std::string& prefix, int count, std::size_t asked = 0) {
  await_command(servers,
                "curl -sSf -X PUT -d value 'http://" + to_string(servers.http_address(asked)) + "/v1/kv/" + prefix
                  + "[1-" + std::to_string(count) + "]/key' --fail-early >/dev/null",
                asked);
}

void await_keys(const cluster& servers, const std::string& prefix, int count, std::size_t asked = 0) {
  await_command(servers,
                "set -o pipefail; kommanderctl list " + prefix + " --keys-only | wc -l | tee /dev/stderr | grep -x "
                  + std::to_string(count),
                asked);
}

template <class Test>
void with_ready_cluster(const cluster_options& options, Test test) {
  with_cluster(options, [&](cluster& servers, client& user) {
    await_http_ports(servers);
    await_client_ports(user, 0);
    test(servers, user);
  });
}

} // namespace

CAF_TEST(the bank has its exact total at ten random times of an archive) {
  with_ready_cluster(bank_nodes(5, "200"), [](cluster& servers, client&) {
    teller load{servers};
    load.open_accounts();
    load.start_transfers();
    auto archive = servers.scratch() / "archive";
    auto follow = "archive=" + archive + "; exec " + handbook_block("backup-follow");
    std::optional<script> archiver{std::in_place, servers, follow};
    await_archive(archive, *archiver);
    CAF_CHECK(contains(run_script(servers, follow, 1), "another process is writing"));
    for (const auto* change : {"split 1 --into 6", "merge 2 3", "split 4 --into 7"}) {
      await_command(servers, std::string{"kommanderctl --yes partition "} + change);
      load.await_transfers();
    }
    for (std::size_t victim : {0u, 3u}) {
      servers.kill(victim);
      load.await_transfers();
      await_archive(archive, *archiver);
      servers.start(victim);
      await_command(servers, "kommanderctl member can-stop n4", victim);
    }
    archiver->process.signal(SIGKILL);
    archiver->status();
    for (auto i = 0; i < 20; ++i) // more than the logs would keep by themselves
      load.await_transfers();
    archiver.emplace(servers, follow);
    await_archive(archive, *archiver);
    load.stop_transfers();
    archiver.reset();
    for (auto node : servers.running())
      servers.kill(node);

    auto backups = list_backups(archive).value();
    CAF_REQUIRE_EQUAL(backups.size(), 1u); // no gap
    std::mt19937_64 random{unix_ms()};
    for (std::size_t i = 0; i < 10; ++i) {
      auto time = backups[0].first + random() % (backups[0].last - backups[0].first);
      CAF_CHECK_EQUAL(
        restored_total(1 + i % 5, "recovery-until", "archive=" + archive + " time=" + std::to_string(time)),
        bank_accounts * opening_cents);
    }
  });
}

CAF_TEST(a salvage has the exact total after each pair of lost disks) {
  with_ready_cluster(bank_nodes(5), [](cluster& servers, client&) {
    teller load{servers};
    load.open_accounts();
    load.start_transfers();
    for (std::size_t one = 0; one < 5; ++one)
      for (auto other = one + 1; other < 5; ++other) {
        load.await_transfers();
        servers.kill(one);
        servers.kill(other);
        load.pause_after(200); // otherwise a slow round lengthens the logs, which slows down the next one
        auto backup = "backup=" + servers.scratch() / ("salvage-" + std::to_string(10 * one + other));
        script salvage{servers, backup + "\nkommanderctl backup salvage $backup --consistent", other_than(one, other)};
        CAF_REQUIRE_EQUAL(salvage.status(bank_salvage_timeout), 0);
        CAF_CHECK(contains(salvage.output(), "Consistent backup"));
        servers.start(one);
        servers.start(other);
        CAF_CHECK_EQUAL(restored_total(1 + other % 2, "recovery-restore", backup), bank_accounts * opening_cents);
        await_command(servers, "kommanderctl member can-stop n1 && kommanderctl member can-stop n2");
      }
  });
}

CAF_TEST(a salvage asks before it drops writes that have survived) {
  auto options = store_nodes(3);
  options.partitions = 2;
  with_ready_cluster(options, [](cluster& servers, client&) {
    put_keys(servers, "early", 20);
    await_command(servers, "for i in $(seq 30); do kommanderctl put late/key $i; done"); // one partition stays idle
    await_command(servers, "kommanderctl check");
    servers.kill(0);
    servers.kill(1);
    auto backup = "backup=" + servers.scratch() / "salvage";
    auto question = run_script(servers, backup + "\n" + handbook_block("recovery-salvage"), 1, 2);
    CAF_CHECK(contains(question, "--latest") && contains(question, "--consistent"));
    std::smatch count;
    CAF_REQUIRE(std::regex_search(question, count, std::regex{R"(drops ((\d+) surviving writes))"}));
    CAF_CHECK(std::stoi(count[2]) >= 30);
    CAF_CHECK(fs::is_empty(servers.scratch() / "salvage"));
    run_script(servers, "kommanderctl backup salvage cut --consistent --latest", 2, 2);
    CAF_CHECK(contains(run_script(servers, "kommanderctl backup salvage cut --consistent", 0, 2), count[1].str()));
    run_script(servers, "kommanderctl backup salvage salvage --latest", 0, 2);
    cluster restored{store_nodes(1)};
    restore_each(restored, "recovery-restore", backup);
    restored.start_all();
    await_keys(restored, "early", 20);
    CAF_CHECK_EQUAL(run_script(restored, "kommanderctl get late/key"), "30");
  });
}

CAF_TEST(a salvage without a common cut keeps every key and says that it is inconsistent) {
  auto options = store_nodes(5, {"--replication-factor=3", "--compact-every-operations=10", "--history-bytes-max=0"});
  options.partitions = 10;
  with_ready_cluster(options, [](cluster& servers, client& user) {
    put_keys(servers, "k", 400);
    await_command(servers, "kommanderctl check");
    CAF_REQUIRE(eventually([&] {
      return std::ranges::all_of(user.status(2).partitions,
                                 [](const auto& x) { return !x.partition || x.first.value() > 1; });
    }));
    servers.kill(0);
    servers.kill(1);
    auto backup = "backup=" + servers.scratch() / "salvage";
    CAF_CHECK(contains(run_script(servers, "kommanderctl backup salvage salvage --consistent", 1, 2), "--latest"));
    CAF_CHECK(contains(run_script(servers, backup + "\n" + handbook_block("recovery-salvage"), 0, 2), "INCONSISTENT"));
    CAF_CHECK(contains(run_script(servers, "kommanderctl backup check salvage"), "INCONSISTENT"));
    cluster restored{store_nodes(3)};
    restore_each(restored, "recovery-restore", backup);
    restored.start_all();
    await_keys(restored, "k", 400);
  });
}

CAF_TEST(a salvage does not step back to before a merge whose source is gone) {
  auto options = store_nodes(3);
  options.partitions = 3;
  with_ready_cluster(options, [](cluster& servers, client&) {
    put_keys(servers, "k", 100);
    await_command(servers, "kommanderctl --yes partition merge 1 2 && kommanderctl check"); // partition 3 stays idle
    servers.kill(0);
    servers.kill(1);
    auto backup = "backup=" + servers.scratch() / "salvage";
    run_script(servers, backup + "\n" + handbook_block("recovery-salvage"), 0, 2);
    cluster restored{store_nodes(1)};
    restore_each(restored, "recovery-restore", backup);
    restored.start_all();
    await_keys(restored, "k", 100);
  });
}

CAF_TEST(a salvage uses a survivor that the first node does not know) {
  with_ready_cluster(store_nodes(3), [](cluster& servers, client&) {
    put_keys(servers, "k", 20);
    await_command(servers, "kommanderctl check");
    CAF_REQUIRE(servers.terminate(2) == ending{});
    servers.start(servers.add_node());
    await_command(servers, "kommanderctl member list | grep 'n4 *up *voter'");
    put_keys(servers, "new", 20);
    await_command(servers, "curl -sSf http://" + to_string(servers.http_address(3)) + "/readyz");
    servers.kill(0);
    servers.kill(1);
    servers.start(2);
    await_command(servers, "kommanderctl member list | grep n3", 2);
    run_script(servers,
               "kommanderctl backup salvage both --latest --node " + to_string(servers.client_address(2)) + ","
                 + to_string(servers.client_address(3)),
               0, 2);
    cluster restored{store_nodes(1)};
    restore_each(restored, "recovery-restore", "backup=" + servers.scratch() / "both");
    restored.start_all();
    await_keys(restored, "new", 20);
  });
}

CAF_TEST(a salvage gives up a partition without a replica only by force) {
  with_ready_cluster(store_nodes(3, {"--replication-factor=3"}), [](cluster& servers, client& user) {
    put_keys(servers, "k", 50);
    await_command(servers, "kommanderctl partition create --id 9 --replicas 1 && kommanderctl check");
    std::size_t host = 0;
    while (std::ranges::count(user.status(host).partitions, partition_id{9}, &partition_status::partition) == 0)
      ++host;
    auto second = other_than(host, host);
    auto survivor = other_than(host, second);
    servers.kill(host);
    servers.kill(second);
    CAF_CHECK(contains(run_script(servers, "kommanderctl backup salvage rest", 1, survivor), "--force"));
    CAF_CHECK(contains(run_script(servers, "kommanderctl backup salvage rest --force", 0, survivor), "INCONSISTENT"));
    cluster restored{store_nodes(1)};
    restore_each(restored, "recovery-restore", "backup=" + servers.scratch() / "rest");
    restored.start_all();
    await_keys(restored, "k", 50);
  });
}

CAF_TEST(an archive has the time before a removal) {
  with_ready_cluster(store_nodes(1), [](cluster& servers, client&) {
    script archiver{servers, "exec kommanderctl backup follow archive"};
    auto archive = servers.scratch() / "archive";
    await_archive(archive, archiver);
    put_keys(servers, "k", 50);
    auto before = unix_ms() + 1;
    await_command(servers, "kommanderctl check && kommanderctl --yes partition remove 2 --allow-unowned-keys");
    await_archive(archive, archiver);
    CAF_CHECK(!contains(archiver.output(), "GAP"));
    cluster restored{store_nodes(1)};
    restore_each(restored, "recovery-until", "archive=" + archive + " time=" + std::to_string(before));
    restored.start_all();
    await_keys(restored, "k", 50);
  });
}

CAF_TEST(clients ignore a drill at the address of a dead member) {
  with_ready_cluster(store_nodes(3), [](cluster& servers, client&) {
    await_command(servers, "kommanderctl put a/k old && kommanderctl backup create night && kommanderctl put a/k new");
    servers.kill(1);
    fs::remove_all(servers.data_dir(1));
    auto only_itself = "--initial-members=n2@" + to_string(servers.raft_address(1));
    run_script(servers, "kommanderctl backup restore night --node-name n2 --data-dir " + servers.data_dir(1) + " "
                          + only_itself);
    auto line = servers.command_line(1);
    std::ranges::replace_if(
      line, [](const std::string& word) { return word.starts_with("--initial-cluster="); }, only_itself);
    servers.process(1) = child{{line, servers.scratch() / "drill"}};
    await_command(servers, "kommanderctl get a/k | grep old", 1);
    await_command(servers, "kommanderctl get a/k | grep new");
    run_script(servers,
               "set -e; for i in $(seq 30); do kommanderctl put w$i/k v; kommanderctl get a/k | grep new; done");
    await_keys(servers, "w", 30);
    await_keys(servers, "w", 0, 1);
  });
}

CAF_TEST(no node starts after a restore that was killed before its first write) {
  cluster servers{store_nodes(1)};
  script restore{servers, variables_of(servers, 0) + "backup=-; mkfifo input; exec <>input; exec "
                            + handbook_block("recovery-restore")};
  CAF_REQUIRE(eventually([&] { return fs::exists(servers.data_dir(0) + "/restoring"); }));
  restore.process.signal(SIGKILL);
  restore.status();
  CAF_CHECK(run_program(servers.scratch(), servers.command_line(0)).says("was interrupted"));
}

CAF_TEST(a survivor that predates a split gives up the moved keys) {
  auto options = store_nodes(3);
  options.partitions = 1;
  with_ready_cluster(options, [](cluster& servers, client&) {
    put_keys(servers, "k", 100);
    await_command(servers, "kommanderctl --yes partition split 1 --into 2 && kommanderctl check");
    put_keys(servers, "new", 20);
    run_script(servers, "kommanderctl check && kommanderctl backup create complete");
    // As a salvage would find it: partition 1 ends before its fence.
    auto directory = servers.scratch() / "salvage";
    fs::create_directory(directory);
    backup_writer writer{directory, "kv"};
    for (std::uint64_t id : {0, 1, 2}) {
      std::istringstream lines{run_script(servers, "curl -sSf 'http://" + to_string(servers.http_address(0))
                                                     + "/v1/partitions/" + std::to_string(id) + "/log?follow=0'")};
      for (std::string line; std::getline(lines, line) && (id != 1 || !contains(line, "\"control\""));)
        CAF_REQUIRE(writer.append(partition_id{id}, line).ok());
    }
    CAF_REQUIRE(
      writer.seal_salvage(unix_ms() + 1000, {{partition_id{1}, writer.last_time(partition_id{1})}}, true).ok());
    CAF_CHECK(writer.report().doubt);
    cluster restored{store_nodes(1)};
    restore_each(restored, "recovery-restore", "backup=" + directory);
    restored.start_all();
    await_keys(restored, "k", 100);
    put_keys(restored, "later", 20);
    await_command(restored, "kommanderctl --yes partition merge 1 2");
    await_keys(restored, "k", 100);
  });
}

CAF_TEST(nodes that restored different backups reject each other and an empty disk only joins) {
  with_ready_cluster(store_nodes(1), [](cluster& source, client&) {
    put_keys(source, "k", 30);
    run_script(source, "kommanderctl backup create first && kommanderctl backup create second");
    cluster servers{store_nodes(3)};
    auto restore = [&](std::size_t node, const std::string& name) {
      fs::remove_all(servers.data_dir(node));
      run_script(servers, variables_of(servers, node) + "backup=" + source.scratch() / name + "\n"
                            + handbook_block("recovery-restore"));
    };
    auto await_log = [&](std::size_t node, const std::string& words) {
      if (!eventually([&] { return contains(servers.output_of(node), words); }))
        throw test_failure{"no node says: " + words + "\n" + servers.describe()};
    };
    restore(0, "first");
    restore(1, "first");
    servers.start_all();
    await_log(0, "it has restored no backup, but this node has restored backup");
    servers.kill(2);
    restore(2, "second");
    servers.start(2);
    await_log(0, "it has restored backup");
    CAF_CHECK(contains(run_script(servers, "kommanderctl status", 1), "Run the same restore command"));
    servers.kill(2);
    restore(2, "first");
    auto alone = run_program(servers.scratch(), {server_path(), "--node-name=n3", "--data-dir=" + servers.data_dir(2),
                                                 "--port=" + std::to_string(next_port())});
    CAF_CHECK(alone.says("the log was restored for node n3 with the initial members"));
    servers.start(2);
    await_keys(servers, "k", 30);
    put_keys(servers, "new", 30);

    // A second restore must not return as the member that has acknowledged those writes.
    servers.kill(0);
    restore(0, "first");
    servers.start(0);
    await_log(0, "it already belongs to cluster");
    servers.kill(0);
    fs::remove_all(servers.data_dir(0));
    servers.start(0);
    await_command(servers, "kommanderctl member can-stop n2 && kommanderctl check", 1);
    await_keys(servers, "new", 30, 0);
  });
}

CAF_TEST(one node grows to three only with a list that survives the loss of its disk) {
  with_ready_cluster(store_nodes(1), [](cluster& servers, client&) {
    put_keys(servers, "k", 3);
    servers.start(servers.add_node());
    auto list = "n1@" + to_string(servers.raft_address(0)) + ",n2@" + to_string(servers.raft_address(1));
    for (auto node : {0u, 1u})
      CAF_REQUIRE(eventually([&] { return contains(servers.output_of(node), "initial-members = " + list); }));
    CAF_CHECK(!contains(run_script(servers, "kommanderctl member list"), "n2"));
    servers.admit_joiners();
    servers.start(servers.add_node());
    await_command(servers, "test $(kommanderctl member list | grep -c 'up *voter') = 3 && kommanderctl check");
    await_command(servers, "kommanderctl member can-stop n1");
    servers.kill(0);
    fs::remove_all(servers.data_dir(0));
    servers.start(0);
    await_keys(servers, "k", 3, 0);
  });
}

CAF_TEST(a list without a voter is a finding and critical if it has one node) {
  with_ready_cluster(store_nodes(1), [](cluster& servers, client&) {
    CAF_CHECK(!contains(run_script(servers, "kommanderctl health"), "unsafe_member_list"));
    auto restart = [&](std::vector<std::string> line) {
      CAF_REQUIRE(servers.terminate(0) == ending{});
      servers.process(0) = child{{std::move(line), servers.scratch() / "restarted"}};
    };
    auto await_finding = [&](const std::string& text, const std::string& severity) {
      await_command(servers, "kommanderctl health | tr -s '\\n ' ' ' | grep '" + text + "'");
      await_command(servers, "curl -sS http://" + to_string(servers.http_address(0))
                               + "/metrics | grep 'unsafe_member_list.,severity=." + severity + ".} 1'");
    };
    auto alone = servers.command_line(0);
    servers.start(servers.add_node());
    servers.admit_joiners();
    await_command(servers, "kommanderctl member list | grep 'n2 *up *voter'");
    servers.start(servers.add_node());
    await_finding("n1 could start a second cluster.*lacks n3", "warning");
    restart(alone); // as in a cluster that has grown under release 0.11
    await_finding("n1 would start a second cluster at once.*initial-members = .*n3@", "critical");
    alone.push_back("--join=n2@" + to_string(servers.raft_address(1)));
    restart(alone);
    await_command(servers, "kommanderctl health >found && ! grep unsafe_member_list found");
  });
}

CAF_TEST(a nightly job pipes a backup past a dead node and a truncated one is rejected) {
  for (const auto* program : {"zstd", "age", "rclone"})
    if (test::skipped(test::missing_program(program)))
      return;
  with_ready_cluster(store_nodes(3, {"--replication-factor=3"}), [](cluster& servers, client&) {
    put_keys(servers, "k", 100);
    servers.pause(2);
    auto variables = "cd " + servers.scratch() / "" + "; remote=night.tar.zst.age identity=key\n";
    run_script(servers,
               variables + "age-keygen -o key; recipient=$(age-keygen -y key)\n" + handbook_block("backup-nightly"));
    await_command(servers, "curl -sSf http://" + to_string(servers.http_address(0))
                             + "/metrics | grep '^kommander_last_backup_timestamp_seconds.* 1'");
    run_script(servers,
               "age -d -i key night.tar.zst.age | zstd -d >night.tar && kommanderctl backup check - <night.tar");
    run_script(servers, "mkdir files && tar xf night.tar -C files && tar c -C files . | kommanderctl backup check -");
    auto size = fs::file_size(servers.scratch() / "night.tar");
    for (auto end : {size - 1, size - 1024, size / 2, std::uintmax_t{512}, std::uintmax_t{0}})
      CAF_CHECK(
        contains(run_script(servers, "head -c " + std::to_string(end) + " night.tar | kommanderctl backup check -", 1),
                 "truncated"));
    CAF_CHECK(contains(run_script(servers, "zstd <night.tar | kommanderctl backup check -", 1), "not a tar file"));

    cluster restored{store_nodes(5)};
    restore_each(restored, "backup-fetch", variables);
    restored.start_all();
    await_keys(restored, "k", 100);
    client user{restored};
    for (std::size_t i = 0; i < restored.size(); ++i)
      CAF_CHECK(user.status(i).partitions.size() <= 4u); // partition 0, and its share of twelve replicas
  });
}

CAF_TEST(a piped backup that loses a partition to a merge says what to do) {
  auto options = store_nodes(1, {"--history-bytes-max=0"}); // so the source of a merge is deleted at once
  options.partitions = 3;
  with_ready_cluster(options, [](cluster& servers, client&) {
    run_script(servers,
               "head -c 100000 /dev/zero >value; for i in $(seq 30); do kommanderctl put k$i --file value; done");
    // The full pipe holds the backup at partition 1 until the merge is over.
    auto output = run_script(servers, R"(kommanderctl backup create - | {
      head -c 1 >/dev/null
      kommanderctl --yes partition merge 2 3
      until ! curl -sf "http://)" + to_string(servers.http_address(0))
                                        + R"(/metrics" | grep -q 'partition="3"'; do sleep 0.1; done
      cat >/dev/null
    } || true)");
    CAF_CHECK(contains(output, "merged or removed") && contains(output, "Run the command again"));
    run_script(servers, "kommanderctl backup create - | kommanderctl backup check -");
  });
}

CAF_TEST(an interrupted or killed piped backup or check leaves no plain files behind) {
  with_ready_cluster(store_nodes(1), [](cluster& servers, client&) {
    run_script(servers,
               "head -c 100000 /dev/zero >value; for i in $(seq 30); do kommanderctl put k$i --file value; done");
    // Nobody reads the one pipe, and the other stalls within its first file, so neither command can finish.
    run_script(servers, R"sh(set -e
      kommanderctl backup create - >whole.tar
      interrupt() {
        until find staging -type l | grep partition >/dev/null; do sleep 0.1; done
        kill -"$signal" "$1"
        code=0
        wait "$1" || code=$?
        test "$code" = $((128 + signal))
        if [ "$signal" = 9 ]; then
          test -z "$(find staging -type f -size +0)"
          rm -r staging/*
        fi
        rmdir staging
      }
      for signal in 15 9; do
        mkfifo unread$signal stalled$signal
        exec 3<>unread$signal 4<>stalled$signal
        mkdir staging
        TMPDIR="$PWD/staging" kommanderctl backup create - >unread$signal &
        interrupt $!
        mkdir staging
        head -c 513 whole.tar >stalled$signal
        TMPDIR="$PWD/staging" kommanderctl backup check - <stalled$signal &
        interrupt $!
      done)sh");
  });
}

CAF_TEST(the empty cluster that follows a loss of all disks displaces no backup) {
  with_ready_cluster(store_nodes(1), [](cluster& servers, client&) {
    put_keys(servers, "k", 20);
    run_script(servers, "kommanderctl backup create nights/monday");
    script archiver{servers, "exec kommanderctl backup follow archive"};
    await_archive(servers.scratch() / "archive", archiver);
    servers.kill(0);
    fs::remove_all(servers.data_dir(0));
    servers.start(0);
    CAF_CHECK(archiver.comes_to_say("a different cluster than the archive"));
    CAF_CHECK_EQUAL(archiver.status(), 1);
    await_command(servers, "kommanderctl backup create nights/tuesday");
    auto refusal = run_script(servers, "kommanderctl backup follow archive", 1);
    CAF_CHECK(contains(refusal, "a different cluster"));
    CAF_CHECK(!contains(refusal, "Continuing"));
    CAF_CHECK(
      contains(run_script(servers, "kommanderctl backup check nights"), "tuesday belongs to a different cluster"));

    cluster restored{store_nodes(1)};
    auto from_nights = variables_of(restored, 0) + "backup=nights\n" + handbook_block("recovery-restore");
    CAF_CHECK(contains(run_script(servers, from_nights, 1), "different clusters"));
    restore_each(restored, "recovery-restore", "backup=" + servers.scratch() / "archive");
    restored.start_all();
    await_keys(restored, "k", 20);
  });
}

CAF_TEST(an archive reports a gap and deletes old backups) {
  with_ready_cluster(store_nodes(1, {"--compact-every-operations=10", "--history-bytes-max=0"}), [](cluster& servers,
                                                                                                    client& user) {
    put_keys(servers, "k", 20);
    auto archive = servers.scratch() / "archive";
    std::optional<script> archiver{std::in_place, servers, "exec kommanderctl backup follow archive"};
    await_archive(archive, *archiver);
    archiver.reset();
    auto archived = user.status(0).partitions.at(1).last;
    servers.kill(0); // the node forgets the archive
    servers.start(0);
    CAF_REQUIRE(eventually([&] {
      put_keys(servers, "lost", 100); // a compaction needs new entries after the store's next sync
      return user.status(0).partitions.at(1).first > archived + 1;
    }));
    auto in_gap = unix_ms();
    archiver.emplace(servers, "exec kommanderctl backup follow archive");
    await_archive(archive, *archiver);
    CAF_CHECK(contains(archiver->output(), "GAP"));
    archiver.reset();
    CAF_CHECK(contains(run_script(servers, "kommanderctl backup check archive"), "There is a gap"));
    CAF_CHECK(contains(run_script(servers, "kommanderctl backup check archive --until " + std::to_string(in_gap), 1),
                       "no backup covers"));
    CAF_CHECK(contains(run_script(servers, "kommanderctl backup check archive --until '2027-01-04 11:30'", 2), "zone"));
    archiver.emplace(servers, "exec kommanderctl backup follow archive");
    CAF_REQUIRE(eventually([&] {
      auto all = list_backups(archive).value();
      return all.back().last > all.front().last + 1000;
    }));
    archiver.reset();
    archiver.emplace(servers, "exec kommanderctl backup follow archive --keep 1s");
    CAF_CHECK(archiver->comes_to_say("Deleted"));
    CAF_CHECK_EQUAL(list_backups(archive).value().size(), 1u);
  });
}
