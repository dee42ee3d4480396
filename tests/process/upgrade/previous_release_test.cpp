/// Follows "Upgrade to the next release" in the handbook, with the programs of release 0.10.0. CTest does not run this
/// suite: from_previous.sh does. The shell functions are in operator.sh.
#define CAF_SUITE previous_release

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <csignal>
#include <cstdlib>
#include <filesystem>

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

/// A cluster, and a shell for its operator.
struct deployment : cluster {
  /// Without an application, the nodes are key-value servers.
  explicit deployment(const std::string& application = "", std::size_t count = 3)
    : cluster{{.nodes = count,
               .election_min = std::chrono::seconds{1},
               .election_max = std::chrono::seconds{2},
               .cluster_id = "default",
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
    await_ready();
  }
};

constexpr int previous_format = 2;

/// Only a new format ends the option of rolling back.
bool has_new_format() {
  return kommander::format_max() > previous_format;
}

void await_format(const deployment& nodes, int format) {
  nodes.run("await has_format " + std::to_string(format));
}

/// Restarts a node of a completely upgraded cluster, and tries the previous release on it in between.
void try_late_rollback(deployment& nodes, std::size_t node, const std::string& name) {
  await_format(nodes, kommander::format_max());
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

/// One step of a rolling restart. The node then leads, so that each release replicates to the other.
void change_release(deployment& store, std::size_t node, bool upgrades) {
  auto name = cluster::name_of(node);
  auto path = (upgrades ? new_program : old_program)("kommander-server");
  store.run("await old member can-stop --wait " + name + "; await old member drain " + name);
  store.stop(node);
  CAF_CHECK(run_program(store.scratch(), store.line_of(node, path, "--check")).end == ending{});
  store.launch(node, path);
  store.await_ready();
  store.run("for p in 0 1; do await new partition transfer $p " + name + "; done; await_progress old new");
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

  change_release(store, 0, true);
  if (has_new_format())
    store.run("await reports upgrade_in_progress");
  store.run("new partition reseed n3 1 --yes"); // a snapshot from new to old
  change_release(store, 1, true);
  // Upgraded nodes already exchange all status fields, and the old one still reads their status.
  store.run("await http '/v1/status?node=n2' | grep 'random_cluster_id\": *\"[0-9a-f]'");
  store.run("node=2; await http '/v1/status?node=n2'; await reports 'runs release 0.10'");
  store.run("new backup create mixed; new backup check mixed; old backup check mixed");
  change_release(store, 0, false);
  await_format(store, previous_format);
  store.run("new partition reseed n2 1 --yes"); // and from old to new
  change_release(store, 0, true);
  change_release(store, 2, true);
  await_format(store, kommander::format_max());
  store.run("new partition split 1; await_progress old new; touch stop; rm locked");
  for (auto* each : {&old_load, &new_load, &lock})
    store.await_success(*each);

  try_late_rollback(store, 2, "kommander-server");

  auto resumed = store.background("watch new resumed.events --position $(head -n 1 old.events | jq -er .position)");
  store.run(
    "new list load --json >keys; for file in keys {old,new,resumed}.events; do await has_each_key_once $file; done");
  store.run("check_store; check_old_backup_fails; new backup create second; new backup check second");
}

CAF_TEST(a store keeps its keys and leases through a full stop and in a backup) {
  deployment store;
  store.launch_all(old_program("kommander-server"));
  store.run("fill_store; old check; old backup create backup; old put leased/short x --ttl 15s");
  store.run("index_of_counted 7 1 >counted");
  store.stop_all();
  store.launch_all(server_path());
  await_format(store, kommander::format_max());
  store.run("check_store; check_counted_session; await prints '' new list leased/");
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

CAF_TEST(a bank finishes its open messages and timers and effects after a full stop and from a backup) {
  deployment bank{old_program("stalled-bank")};
  bank.launch_all(bank.program(0));
  bank.run("send_orders; check_orders_are_open; old check; old backup create backup; check_orders_are_open");
  bank.stop_all();
  bank.launch_all(new_program("bank"));
  bank.run("check_orders_are_done; new backup create second; new backup check second");
  try_late_rollback(bank, 0, "bank");
  bank.stop_all();

  deployment restored{new_program("bank"), 1};
  restored.restore(bank);
  restored.run("new backup resume --yes; check_orders_are_done");
}

CAF_TEST(a bank keeps each cent of its old clients through an abandoned upgrade and a complete one) {
  deployment bank{old_program("bank")};
  bank.launch_all(bank.program(0));
  auto transfers = bank.background("exec '" + old_program("bank") + "' --load=" + bank.client_ports());
  auto deposits = bank.background("load saver deposit_once");
  auto await_progress = [&] {
    bank.run("await_progress saver");
    auto seen = transfers.output().size();
    if (!eventually([&] { return contains(transfers.output().substr(seen), "00 transfers"); }))
      CAF_FAIL(transfers.output() << bank.describe());
  };
  await_progress();

  for (std::size_t node : {0u, 1u}) {
    bank.stop(node);
    bank.launch(node, new_program("bank"));
    bank.await_ready();
  }
  bank.run("for p in 0 1; do await new partition transfer $p n1; done");
  bank.run("await reports 'Unfinished upgrade'; fails new health | says upgrade_in_progress");
  bank.stop_all();
  bank.launch_all(old_program("bank"));
  await_progress();

  for (auto node : bank.running()) // interrupts messages at any step of their delivery
    bank.kill(node);
  bank.launch_all(new_program("bank"));
  await_progress();

  bank.run("touch stop");
  bank.await_success(deposits);
  transfers.process.signal(SIGTERM);
  bank.await_success(transfers);
  CAF_CHECK(contains(transfers.output(), "after: 5000000 cents"));
  bank.run("check_books");
}
