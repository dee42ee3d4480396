/// Starts nodes with the data that the releases have written. Every later release must open all of them.
///
/// The archives that end in -3 are from 0.11.0, those in -2 from 0.10.0, and those in -1 from 0.9.0. An upgrade converts no
/// log entry, row or table file, so a cluster can still have all of these. Open work of durable actors is in
/// stored_actors_test.cpp and stored_transactions_test.cpp.
#define CAF_SUITE stored_data

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <atomic>
#include <chrono>
#include <fstream>

#include "actors/common/entry_line.hpp"
#include "tests/process/upgrade/stored_node.hpp"

using namespace process_test;

namespace {

// -- the key-value store ---------------------------------------------------------------------------------------------------

void start_and_await(cluster& server) {
  server.start(0);
  await_http_ports(server);
  client{server}.await_ready(0);
}

/// `name`: of the archive. "rocksdb" has its log on RocksDB, and "keys" in segment files.
cluster_options server_for(const std::string& name) {
  auto options = store_servers(1, 2);
  if (name.starts_with("rocksdb"))
    options.wal_adapter = "rocksdb";
  return options;
}

void write_keys(const std::string& name) {
  cluster server{server_for(name)};
  start_and_await(server);
  CAF_REQUIRE(eventually([&] { return contains(run_script(server, "kommanderctl status --json"), R"("format":3)"); }));
  script archiver{server, "exec kommanderctl backup follow archive"};
  await_archive(server.scratch() / "archive", archiver); // so the keys are in its appended entries
  run_script(server, R"(set -e
    kommanderctl put order first --idempotency-key order-1
    kommanderctl put order second
    kommanderctl put users/ann Ann
    kommanderctl txn '{"put": [{"key": "users/bob", "value": "Bob"}], "delete": ["users/ann"]}'
    kommanderctl put users/eve Eve --ttl 1h
    kommanderctl backup create backup)");
  await_archive(server.scratch() / "archive", archiver);
  archiver.process.kill();
  CAF_REQUIRE(server.terminate(0) == ending{});
  pack_archive(name, server.data_dir(0));
  if (must_write("backup-3"))
    pack_archive("backup-3", server.scratch() / "backup");
  if (must_write("continuous-3"))
    pack_archive("continuous-3", server.scratch() / "archive");
}

void check_keys(cluster& server) {
  start_and_await(server);
  CAF_CHECK_EQUAL(run_script(server, "kommanderctl list users/"), "users/bob\tBob\nusers/eve\tEve\n");
  CAF_CHECK_EQUAL(run_script(server, "kommanderctl get order"), "second");
  CAF_CHECK_EQUAL(run_script(server, "kommanderctl put order third >/dev/null; kommanderctl get order"), "third");
}

// -- durable actors, as release 0.9.0 wrote them ------------------------------------------------------------------------------

struct pay_in {
  std::string receipt;
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(pay_in, receipt, cents)

struct pay_out {
  std::string to;
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(pay_out, to, cents)

struct find_receipt {
  std::string receipt;
};
KOMMANDER_FIELDS(find_receipt, receipt)

struct count_cents {};
KOMMANDER_FIELDS(count_cents)

struct letter {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(letter, cents)

struct purse {
  std::int64_t cents = 0;
  kommander::table<std::string, std::int64_t> receipts;

  std::int64_t on(const pay_in& order) {
    receipts.put(order.receipt, order.cents);
    return cents += order.cents;
  }

  void on(const pay_out& order, kommander::context& here);

  std::int64_t on(const find_receipt& question) const {
    return receipts.get(question.receipt).value_or(0);
  }

  std::int64_t on(const count_cents&) const {
    return cents;
  }
};
KOMMANDER_FIELDS(purse, cents, receipts)
KOMMANDER_DURABLE(purse, pay_in, pay_out, find_receipt, count_cents)

void purse::on(const pay_out& order, kommander::context& here) {
  cents -= order.cents;
  here.send<purse>(order.to, pay_in{"gift", order.cents});
  here.send_after("interest", std::chrono::seconds{10}, pay_in{"interest", 1});
  here.emit(letter{order.cents});
}

/// A release that would orphan the purses.
struct jar {
  void on(const count_cents&) const {}
};
KOMMANDER_FIELDS(jar)
KOMMANDER_DURABLE(jar, count_cents)

/// The archived logs belong to this name.
constexpr auto purse_node_name = "vm";

kommander::raft_config purse_settings(const std::string& directory) {
  auto settings = kommander::raft_config::quick();
  settings.node_name = purse_node_name;
  settings.data_dir = directory;
  return settings;
}

/// Holds the cluster at rules version 2, as a member does that has not started since release 0.10.
kommander::failure_or<kommander::durable_node> spawn_held_back(caf::actor_system& system,
                                                               kommander::raft_config settings,
                                                               const kommander::durable_options& options) {
  auto opened = kommander::detail::open_durable(system, kommander::detail::describe_all<purse>(), options,
                                                {.directory = settings.data_dir + "/store"})
                  .value();
  auto parts = kommander::default_parts(settings).value();
  opened->complete(parts);
  kommander::machine_handle machine{opened->machine(), 2};
  return opened->serve(kommander::spawn_raft(system, settings, std::move(parts), machine).value());
}

enum class purse_start { normal, held_back };

/// Node with the durable actors in a directory.
struct purse_node {
  explicit purse_node(const std::string& directory, purse_start how = purse_start::normal) {
    auto settings = purse_settings(directory);
    kommander::durable_options options;
    options.key_retention = std::chrono::years{10}; // the maximum
    options.on_effect<letter>([this](const letter& news, const kommander::effect_info&) { in_letters += news.cents; });
    if (how == purse_start::held_back) {
      purses.emplace(spawn_held_back(system, settings, options).value());
      return;
    }
    auto started = kommander::spawn_durable<purse>(system, settings, options);
    if (!started)
      CAF_FAIL(started.error().message);
    purses.emplace(*started);
  }

  ~purse_node() {
    CAF_CHECK(kommander::call(purses->node(), kommander::stop{}).ok());
  }

  /// Returns -1 for an error.
  template <class Message, class... Key>
  std::int64_t ask(const std::string& name, const Message& message, Key... key) {
    auto response = kommander::call(purses->actor<purse>(name, key...), message);
    return response ? *response : -1;
  }

  std::atomic<std::int64_t> in_letters = 0;
  kommander::application_config config;
  caf::actor_system system{config};
  std::optional<kommander::durable_node> purses;
};

bool reports_unfinished_upgrade(const purse_node& node) {
  auto found = kommander::call(node.purses->node(), kommander::get_diagnosis{});
  return found && std::ranges::any_of(found->findings, [](const kommander::finding& each) {
           return each.code == kommander::finding_code::actors_unavailable
                  && contains(each.remedy, "Start the new release on all members");
         });
}

/// Checks that the open message, timer and effect of the purses complete once, and that their idempotency key holds.
void check_purses(purse_node& node) {
  CAF_CHECK(eventually([&] { return node.ask("ann", find_receipt{"interest"}) == 1; }));
  CAF_CHECK(eventually([&] { return node.ask("bob", count_cents{}) == 30; }));
  CAF_CHECK(eventually([&] { return node.in_letters == 30; }));
  CAF_CHECK(node.ask("ann", find_receipt{"wage"}) == 500);
  CAF_CHECK(node.ask("ann", pay_in{"wage", 500}, kommander::idempotency_key{"wage"}) == 500);
  CAF_CHECK(node.ask("ann", count_cents{}) == 471);
}

void resume_paused(purse_node& node) {
  CAF_CHECK(eventually([&] { return node.ask("ann", count_cents{}) == 470; }));
  CAF_CHECK(
    required(kommander::call(node.purses->inspector(), kommander::count_actors{})).paused_backup_time.has_value());
  CAF_CHECK(node.in_letters == 0);
  required(
    kommander::call(node.purses->inspector(), kommander::repair_actor{{}, kommander::repair_kind::resume_cluster}));
}

/// Copies the whole logs in a stopped node's directory, so that the backup has only what that release has written.
void back_up_logs(const std::string& data, const std::string& backup) {
  using namespace kommander;
  auto log = required(wal_by_name("auto", data + "/log")());
  std::filesystem::create_directory(backup);
  backup_writer writer{backup, "durable"};
  std::uint64_t time = 0;
  auto copy = [&](partition_id id) {
    for (const auto& each : required(log->read(id, log_index{1}, required(log->recover(id)).last, SIZE_MAX))) {
      auto line = to_line(each);
      line.pop_back();
      required(writer.append(id, line));
    }
    time = std::max(time, writer.last_time(id));
  };
  copy(system_partition);
  std::ranges::for_each(writer.open_partitions(), copy);
  required(writer.seal(time));
  CAF_REQUIRE(writer.report().map.format == 1);
}

} // namespace

CAF_TEST(a server continues with stored keys from its store and from its log) {
  for (const std::string name : {"keys-3", "rocksdb-3"})
    if (must_write(name))
      write_keys(name);
  for (const std::string name : {"keys-1", "rocksdb-1", "keys-2", "rocksdb-2", "keys-3", "rocksdb-3"}) {
    for (bool keeps_store : {true, false}) {
      cluster server{server_for(name)};
      unpack_archive(name, server.data_dir(0));
      if (!keeps_store)
        empty_the_store(server.data_dir(0));
      check_keys(server);
    }
  }
}

CAF_TEST(a stored backup becomes a cluster) {
  for (const std::string name : {"backup-1", "backup-2", "backup-3", "continuous-3"}) {
    cluster server{store_servers(1, 2)};
    unpack_archive(name, server.scratch() / "backup");
    run_script(
      server,
      "kommanderctl backup check backup && kommanderctl backup restore backup --node-name n1 --initial-members n1@"
        + to_string(server.raft_address(0)) + " --data-dir " + server.data_dir(0));
    check_keys(server);
  }
}

// adopted-2 is actors-1 after a run of 0.10.0 with `adopt_schema`, in which no handler or effect has returned.
CAF_TEST(durable actors of release 0 9 continue with their old rows) {
  for (const std::string name : {"actors-1", "adopted-2"})
    for (bool keeps_store : {true, false}) {
      temporary_directory scratch;
      unpack_archive(name, scratch / "data");
      if (!keeps_store)
        empty_the_store(scratch / "data");
      {
        purse_node node{scratch / "data"};
        check_purses(node);
      }
      kommander::application_config config;
      caf::actor_system system{config};
      auto other = kommander::spawn_durable<jar>(system, purse_settings(scratch / "data"));
      CAF_CHECK(!other && other.error().code == kommander::status::schema_conflict); // the schema is stored now
    }
}

CAF_TEST(durable actors of release 0 9 are paused after a restore) {
  temporary_directory scratch;
  unpack_archive("actors-1", scratch / "old");
  back_up_logs(scratch / "old", scratch / "backup");
  run_to_success({ctl_path(), "backup", "restore", scratch / "backup", "--node-name", purse_node_name,
                  fmt::format("--initial-members={}@{}:{}", purse_node_name, own_address(), next_port()), "--data-dir",
                  scratch / "data"});
  purse_node node{scratch / "data"};
  resume_paused(node);
  check_purses(node);
}

CAF_TEST(durable actors of release 0 9 are paused after a recovery) {
  temporary_directory scratch;
  unpack_archive("actors-1", scratch / "data");
  run_to_success({ctl_path(), "disk", "recover", purse_node_name, "--yes", "--force", "--reason=a test", "--data-dir",
                  scratch / "data"});
  purse_node node{scratch / "data"};
  resume_paused(node);
  check_purses(node);
}

CAF_TEST(durable actors report an outage until all members are upgraded) {
  temporary_directory scratch;
  unpack_archive("adopted-2", scratch / "data");
  {
    purse_node node{scratch / "data", purse_start::held_back};
    CAF_CHECK(eventually([&] { return reports_unfinished_upgrade(node); }));
    CAF_CHECK(node.in_letters == 0);
  }
  purse_node node{scratch / "data"};
  CAF_CHECK(eventually([&] { // the first start has raised the format, so this upgrade waits for an operator
    return kommander::call(node.purses->node(), kommander::finalize_upgrade()).ok() && node.in_letters == 30;
  }));
  CAF_CHECK(eventually([&] { return !reports_unfinished_upgrade(node); }));
}

CAF_TEST(a conflict fails the start or without a copy of the schema stops the node) {
  temporary_directory scratch;
  CAF_CHECK(purse_node(scratch / "data").ask("ann", count_cents{}) == 0);
  kommander::application_config config;
  caf::actor_system system{config};
  auto settings = purse_settings(scratch / "data");
  auto is_conflict = [](const auto& result) {
    return !result && result.error().code == kommander::status::schema_conflict;
  };
  CAF_CHECK(is_conflict(kommander::spawn_durable<jar>(system, settings)));
  std::ofstream{scratch / "data/store/cluster-metadata"} << "damaged";
  auto node = kommander::spawn_durable<jar>(system, settings);
  CAF_CHECK(node && is_conflict(node->serve_until_signal()));
}
