/// Starts nodes with the data that release 0.9.0 has written: the key-value store, its backup, and durable actors.
///
/// A failure means that users could not upgrade, so the archives never change. `KOMMANDER_UPDATE=1` writes only missing ones.
#define CAF_SUITE stored_data

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "tests/process/kv/shell.hpp"

using namespace process_test;

namespace {

std::string archive_of(const std::string& name) {
  return KOMMANDER_SOURCE_DIR "/tests/process/upgrade/golden/" + name + "-1.tar.xz";
}

bool must_write(const std::string& name) {
  return std::getenv("KOMMANDER_UPDATE") != nullptr && !std::filesystem::exists(archive_of(name));
}

/// `mode`: "-cJf" packs the directory, and "-xf" unpacks into it.
void run_tar(const std::string& mode, const std::string& name, const std::string& directory) {
  temporary_directory scratch;
  std::filesystem::create_directories(directory);
  auto done = run_program(scratch, {"/bin/tar", mode, archive_of(name), "--no-same-owner", "-C", directory, "."});
  CAF_CHECK_EQUAL(done.output, "");
  CAF_REQUIRE(done.end == ending{});
}

/// The node then applies its whole log again.
void empty_the_store(const std::string& data_dir) {
  CAF_REQUIRE(std::filesystem::remove_all(data_dir + "/store") > 1u);
  std::filesystem::create_directory(data_dir + "/store");
}

// -- the key-value store ---------------------------------------------------------------------------------------------------

void start_and_await(cluster& server) {
  server.start(0);
  await_http_ports(server);
  client{server}.await_ready(0);
}

/// `name`: of the archive. "rocksdb" has its log on RocksDB, and "keys" in segment files.
cluster_options server_for(const std::string& name) {
  auto options = store_servers(1, 2);
  if (name == "rocksdb")
    options.wal_adapter = name;
  return options;
}

void write_keys(const std::string& name) {
  cluster server{server_for(name)};
  start_and_await(server);
  run_script(server, R"(set -e
    kommanderctl put order first --idempotency-key order-1
    kommanderctl put order second
    kommanderctl put users/ann Ann
    kommanderctl txn '{"put": [{"key": "users/bob", "value": "Bob"}], "delete": ["users/ann"]}'
    kommanderctl put users/eve Eve --ttl 1h
    kommanderctl backup create backup)");
  CAF_REQUIRE(server.terminate(0) == ending{});
  run_tar("-cJf", name, server.data_dir(0));
  if (must_write("backup"))
    run_tar("-cJf", "backup", server.scratch() / "backup");
}

void check_keys(cluster& server) {
  start_and_await(server);
  CAF_CHECK_EQUAL(run_script(server, "kommanderctl list users/"), "users/bob\tBob\nusers/eve\tEve\n");
  CAF_CHECK_EQUAL(run_script(server, "kommanderctl get order"), "second");
  CAF_CHECK_EQUAL(run_script(server, "kommanderctl put order third >/dev/null; kommanderctl get order"), "third");
}

// -- durable actors, as the archive has them ---------------------------------------------------------------------------------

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

/// Node with the durable actors in a directory. Without `delivers`, its effects fail and stay open.
struct purse_node {
  purse_node(const std::string& directory, bool delivers, bool adopts = false) {
    auto settings = kommander::raft_config::quick();
    settings.data_dir = directory;
    kommander::durable_options options;
    options.adopt_schema = adopts;
    options.key_retention = std::chrono::years{10}; // the maximum
    options.on_effect<letter>([this, delivers](const letter& news, const kommander::effect_info&) {
      if (!delivers)
        throw std::runtime_error{"the post office is closed"};
      in_letters += news.cents;
    });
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

/// Stops the node before its timer is due.
void write_purses() {
  temporary_directory scratch;
  {
    purse_node node{scratch / "data", false};
    CAF_REQUIRE(node.ask("ann", pay_in{"wage", 500}, kommander::idempotency_key{"wage"}) == 500);
    CAF_REQUIRE(kommander::call(node.purses->actor<purse>("ann"), pay_out{"bob", 30}).ok());
    CAF_REQUIRE(node.ask("ann", count_cents{}) == 470);
  }
  run_tar("-cJf", "actors", scratch / "data");
}

} // namespace

CAF_TEST(a server continues with the keys of release 0 9 from its store and from its log) {
  for (const std::string name : {"keys", "rocksdb"}) {
    if (must_write(name))
      write_keys(name);
    for (bool keeps_store : {true, false}) {
      cluster server{server_for(name)};
      run_tar("-xf", name, server.data_dir(0));
      if (!keeps_store)
        empty_the_store(server.data_dir(0));
      check_keys(server);
    }
  }
}

CAF_TEST(a backup of release 0 9 becomes a cluster) {
  cluster server{store_servers(1, 2)};
  run_tar("-xf", "backup", server.scratch() / "backup");
  run_script(server, "kommanderctl backup check backup && kommanderctl backup restore backup n1@"
                       + to_string(server.raft_address(0)) + " --data-dir " + server.data_dir(0));
  check_keys(server);
}

CAF_TEST(durable actors of release 0 9 keep their tables and keys and messages and timers and effects) {
  if (must_write("actors"))
    write_purses();
  for (bool keeps_store : {true, false}) {
    temporary_directory scratch;
    run_tar("-xf", "actors", scratch / "data");
    if (!keeps_store)
      empty_the_store(scratch / "data");
    if (keeps_store) {
      purse_node waiting{scratch / "data", true};
      CAF_CHECK(eventually([&] {
        auto problems = kommander::call(waiting.purses->node(), kommander::get_status{})->application.problems;
        return std::ranges::any_of(problems,
                                   [](const auto& x) { return x.remedy.find("--adopt-schema") != x.remedy.npos; });
      }));
      CAF_CHECK(waiting.in_letters == 0);
    }
    purse_node node{scratch / "data", true, true};
    CAF_CHECK(eventually([&] { return node.ask("ann", find_receipt{"interest"}) == 1; }));
    CAF_CHECK(eventually([&] { return node.ask("bob", count_cents{}) == 30; }));
    CAF_CHECK(eventually([&] { return node.in_letters == 30; }));
    CAF_CHECK(node.ask("ann", find_receipt{"wage"}) == 500);
    if (std::chrono::system_clock::now()
        < std::chrono::sys_days{std::chrono::year{2036} / 12 / 1}) // the key's retention
      CAF_CHECK(node.ask("ann", pay_in{"wage", 500}, kommander::idempotency_key{"wage"}) == 500);
    CAF_CHECK(node.ask("ann", count_cents{}) == 471);
  }
}

CAF_TEST(a conflict fails the start or without a copy of the schema stops the node) {
  temporary_directory scratch;
  CAF_CHECK(purse_node(scratch / "data", true).ask("ann", count_cents{}) == 0);
  kommander::application_config config;
  caf::actor_system system{config};
  auto settings = kommander::raft_config::quick();
  settings.data_dir = scratch / "data";
  auto is_conflict = [](const auto& result) {
    return !result && result.error().code == kommander::status::schema_conflict;
  };
  CAF_CHECK(is_conflict(kommander::spawn_durable<jar>(system, settings)));
  std::ofstream{scratch / "data/store/cluster-metadata"} << "damaged";
  auto node = kommander::spawn_durable<jar>(system, settings);
  CAF_CHECK(node && is_conflict(node->serve_until_signal()));
}
