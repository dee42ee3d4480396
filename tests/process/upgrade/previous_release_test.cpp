/// Follows docs/operations/upgrade.md, with the programs of release 0.11.0. CTest does not run this
/// suite: from_previous.sh does. The shell functions are in operator.sh.
#define CAF_SUITE previous_release

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <functional>

#include "kommander/detail/formats.hpp"
#include "tests/process/kv/shell.hpp"

using namespace process_test;
namespace fs = std::filesystem;

namespace {

std::string old_program(const std::string& name) {
  const auto* directory = std::getenv("KOMMANDER_PREVIOUS");
  if (directory == nullptr)
    CAF_FAIL("KOMMANDER_PREVIOUS is not set: run this suite with tests/process/upgrade/from_previous.sh");
  return fs::path{directory} / name;
}

std::string new_program(const std::string& name) {
  return fs::path{server_path()}.replace_filename(name);
}

constexpr int previous_format = 3;

/// Only a new format ends the option of rolling back.
bool has_new_format() {
  return kommander::format_max() > previous_format;
}

/// A cluster, and a shell for its operator.
struct deployment : cluster {
  /// Without an application, the nodes are key-value servers.
  explicit deployment(const std::string& application = "", std::size_t count = 3, std::vector<std::string> more = {})
    : cluster{{.nodes = count,
               .election_min = std::chrono::seconds{1},
               .election_max = std::chrono::seconds{2},
               .cluster_id = "default",
               .arguments = std::move(more),
               .serves_store = true,
               .serves_http = true,
               .application = application}} {}

  /// True if the nodes run with the files and ports of `kommanderctl init`.
  [[nodiscard]] bool is_secure() const {
    return fs::exists(scratch() / "trial");
  }

  [[nodiscard]] std::string client_ports() const {
    std::string all;
    for (std::size_t i = 0; i < size(); ++i)
      all += (i > 0 ? "," : "") + to_string(client_address(i));
    return all;
  }

  [[nodiscard]] script background(const std::string& commands) const {
    auto text = is_secure() ? "unset KOMMANDER_NODES" : "KOMMANDER_NODES=" + client_ports();
    for (std::size_t i = 0; i < size(); ++i)
      text += "; urls+=("
              + (is_secure() ? "https://" + own_address() + ":808" + std::to_string(i) : to_string(http_address(i)))
              + ")";
    return {*this, text + "; . '" KOMMANDER_SOURCE_DIR "/tests/process/upgrade/operator.sh'\n" + commands};
  }

  void await_success(script& commands) const {
    if (commands.process.await_end(3 * timeout) != ending{})
      CAF_FAIL(commands.output() << describe());
  }

  void run(const std::string& commands) const {
    CAF_MESSAGE(commands);
    auto shell = background(commands);
    await_success(shell);
  }

  [[nodiscard]] std::string config_of(std::size_t node) const {
    return scratch() / "trial/nodes/" + name_of(node) + "/server.conf";
  }

  [[nodiscard]] std::vector<std::string> line_of(std::size_t node, const std::string& path,
                                                 const std::string& option = "") const {
    auto line = is_secure() ? std::vector{path, "--config=" + config_of(node)} : command_line(node);
    line.front() = path;
    if (!option.empty())
      line.push_back(option);
    return line;
  }

  void launch(std::size_t node, const std::string& path) {
    process(node) = child{{line_of(node, path), scratch() / name_of(node) + "/output"}};
  }

  void launch_all(const std::string& path) {
    for (std::size_t i = 0; i < size(); ++i)
      launch(i, path);
    await_ready();
  }

  void await_ready() const {
    run("for node in ${!urls[@]}; do await http /readyz; done");
  }

  void stop(std::size_t node) {
    if (terminate(node) != ending{})
      CAF_FAIL(name_of(node) << " has not stopped cleanly\n" << describe());
  }

  void stop_all() {
    for (auto node : running())
      stop(node);
  }

  void check_rejected(std::size_t node, const std::string& path, const std::string& reason) const {
    auto attempt = run_program(scratch(), line_of(node, path));
    CAF_MESSAGE(attempt.output);
    CAF_CHECK(attempt.end && attempt.end->code != 0 && attempt.says(reason));
  }

  /// Turns the backup of `source` into this cluster's only node, and lets two more join.
  void restore(const deployment& source) {
    run("find '" + source.scratch().path()
        + "' -mindepth 1 -maxdepth 1 -regex '.*/[a-z]*' -exec cp -r -t . {} +\n"
          "new backup check backup; new backup restore backup --node-name n1 --initial-members n1@"
        + to_string(raft_address(0)) + " --data-dir " + data_dir(0));
    launch_all(program(0));
    start(add_node());
    start(add_node());
    admit_joiners();
    await_ready();
  }
};

/// Until an operator finalizes the upgrade, the cluster keeps the previous format.
void finalize(const deployment& nodes) {
  nodes.run("await has_format " + std::to_string(previous_format));
  if (has_new_format())
    nodes.run("await reports upgrade_not_finalized");
  nodes.run("await new upgrade finalize --yes; await has_format " + std::to_string(kommander::format_max()));
}

/// Restarts a node of a finalized cluster, and tries the previous release on it in between.
void try_late_rollback(deployment& nodes, std::size_t node, const std::string& name) {
  nodes.stop(node);
  if (has_new_format()) {
    nodes.check_rejected(node, old_program(name), "the log has format " + std::to_string(kommander::format_max()));
  } else {
    nodes.launch(node, old_program(name));
    nodes.await_ready();
    nodes.stop(node);
  }
  nodes.launch(node, new_program(name));
  nodes.await_ready();
}

/// One step of a rolling restart. The node then leads the `partitions`, so that each release replicates to the other.
void change_release(deployment& nodes, std::size_t node, const std::string& path, const std::string& partitions) {
  auto name = cluster::name_of(node);
  nodes.run("await old member can-stop --wait " + name + "; await old member drain " + name);
  nodes.stop(node);
  CAF_CHECK(run_program(nodes.scratch(), nodes.line_of(node, path, "--check")).end == ending{});
  nodes.launch(node, path);
  nodes.await_ready();
  nodes.run("for p in " + partitions + "; do await new partition transfer $p " + name + "; done");
}

/// Upgrades durable actors node by node, with one step back. `check` runs after each step. Each node takes over only half
/// of the partitions, so that messages and transactions pass between the releases in both directions.
void upgrade_actors(deployment& nodes, const std::string& name, const std::function<void()>& check) {
  auto step = [&](std::size_t node, const std::string& path, const char* other) {
    change_release(nodes, node, path, "0 1 3");
    nodes.run(std::string{"for p in 2 4; do await old partition transfer $p "} + other + "; done");
    check();
  };
  check();
  step(0, new_program(name), "n3");
  step(1, new_program(name), "n3");
  step(0, old_program(name), "n2");
  step(0, new_program(name), "n3");
  step(2, new_program(name), "n1");
  finalize(nodes);
  check();
}

} // namespace

CAF_TEST(a secure store upgrades node by node under load and can roll back until the last node) {
  deployment store;
  store.run("init_secure_cluster " + own_address());
  store.launch_all(old_program("kommander-server"));
  store.run("old partition split 1; fill_store; old check; old backup create backup");
  auto old_watch = store.background("watch old old.events"), new_watch = store.background("watch new new.events");
  store.run("await test -s old.events -a -s new.events");
  auto lock =
    store.background("old lock locks/a --ttl 30s -- sh -c 'touch locked; while [ -e locked ]; do sleep 1; done'");
  auto old_load = store.background("load old put_once old"), new_load = store.background("load new put_once new");
  store.run("await test -e locked; await_progress old new");

  auto step = [&](std::size_t node, const std::string& path) {
    change_release(store, node, path, "0 1");
    store.run("await_progress old new");
  };
  const auto old_server = old_program("kommander-server"), new_server = new_program("kommander-server");
  step(0, new_server);
  if (has_new_format())
    store.run("await reports upgrade_in_progress");
  store.run("new partition reseed n3 1 --yes"); // a snapshot from new to old
  step(1, new_server);
  store.run("for node in 0 2; do await http '/v1/status?node=n2'; done");
  store.run("new backup create mixed; new backup check mixed; old backup check mixed");
  step(0, old_server);
  store.run("new partition reseed n2 1 --yes"); // and from old to new
  step(0, new_server);
  step(2, new_server);
  finalize(store);
  store.run("new partition split 1; await_progress old new; touch stop; rm locked");
  for (auto* each : {&old_load, &new_load, &lock})
    store.await_success(*each);

  try_late_rollback(store, 2, "kommander-server");

  auto resumed = store.background("watch new resumed.events --position $(head -n 1 old.events | jq -er .position)");
  store.run(
    "new list load --json >keys; for file in keys {old,new,resumed}.events; do await has_each_key_once $file; done");
  store.run("check_store; new backup create second; new backup check second");
}

CAF_TEST(a store keeps its keys and leases through a full stop and in a backup) {
  deployment store;
  store.launch_all(old_program("kommander-server"));
  store.run("fill_store; old check; old backup create backup; old put leased/short x --ttl 15s");
  store.run("open_session");
  store.stop_all();
  store.launch_all(server_path());
  finalize(store);
  store.run("check_store; check_session; await prints '' new list leased/");
  store.launch(store.add_node(), old_program("kommander-server"));
  if (has_new_format())
    store.run("await grep format n4/output; new status --json | prints 3 jq '.members | length'");
  else
    store.await_ready();
  store.kill(3);
  store.stop_all();

  deployment restored{"", 1};
  restored.restore(store);
  restored.run("check_store");
}

CAF_TEST(a bank keeps each cent while it upgrades node by node under load) {
  deployment bank{old_program("bank")};
  bank.launch_all(bank.program(0));
  bank.run("open_accounts");
  auto transfers = bank.background("exec '" + old_program("bank") + "' --load=" + bank.client_ports());
  auto deposits = bank.background("load deposits deposit_once"), payments = bank.background("load payments pay_once");
  upgrade_actors(bank, "bank", [&] {
    bank.run("await_progress deposits payments; check_old_tool");
    auto seen = transfers.output().size();
    if (!eventually([&] { return contains(transfers.output().substr(seen), "00 transfers"); }))
      CAF_FAIL(transfers.output() << bank.describe());
  });
  bank.run("touch stop");
  bank.await_success(deposits);
  bank.await_success(payments);
  transfers.process.signal(SIGTERM);
  bank.await_success(transfers);
  CAF_CHECK(contains(transfers.output(), "after: 5000000 cents"));
  try_late_rollback(bank, 0, "bank");
  bank.run("check_books; check_mails");
}

CAF_TEST(a bank finishes its open work after a crash of all nodes and from a backup) {
  deployment bank{old_program("bank")};
  bank.launch_all(bank.program(0));
  bank.run("open_accounts");
  auto transfers = bank.background("exec '" + old_program("bank") + "' --load=" + bank.client_ports());
  bank.run("for i in 1 2 3; do await deposit_once $i; await pay_once $i; done");
  bank.run("seq 3 | tee deposits.acknowledged >payments.acknowledged");
  CAF_REQUIRE(transfers.comes_to_say("00 transfers"));
  bank.run("old backup create backup");
  for (auto node : bank.running()) // interrupts transactions at any step
    bank.kill(node);
  bank.launch_all(new_program("bank"));
  transfers.process.signal(SIGTERM);
  bank.await_success(transfers);
  bank.run("check_books");
  bank.stop_all();

  deployment restored{new_program("bank"), 1};
  restored.restore(bank);
  restored.run("cp '" + bank.scratch().path() + "'/*.acknowledged .; new backup resume --yes; check_books");
}

CAF_TEST(a shop finishes each workflow once while it upgrades node by node under load) {
  auto provider_address = own_address() + ":" + std::to_string(next_port());
  deployment shop{old_program("shop"), 3, {"--payments=" + provider_address}};
  auto provider = shop.background("exec '" + old_program("shop") + "' --serve-payments --payments=" + provider_address);
  shop.launch_all(shop.program(0));
  shop.run("open_shop");
  auto orders = shop.background("load orders order_once");
  upgrade_actors(shop, "shop", [&] { shop.run("await_progress orders; check_old_queries"); });
  shop.run("touch stop");
  shop.await_success(orders);
  shop.run("check_orders " + provider_address);
}
