/// A server's data directory: its log and store, its state machine, and the commands for a stopped node.
#define CAF_SUITE process_data_dir

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <filesystem>

#include "tests/process/harness/program.hpp"
#include "tests/process/harness/test.hpp"

using namespace process_test;

namespace {

namespace fs = std::filesystem;

cluster_options serving(bool store, std::size_t nodes = 1) {
  return {.nodes = nodes, .partitions = 1, .serves_store = store, .serves_http = true};
}

bool tool_succeeds(const cluster& servers, const std::vector<std::string>& words, std::size_t node = 0) {
  auto result = run_ctl(servers, {node}, words);
  CAF_MESSAGE(result.output);
  return result.end == ending{};
}

bool has_ann(cluster& servers, std::size_t node = 0) {
  return eventually([&] { return run_ctl(servers, {node}, {"get", "users/ann"}).says("Ann Smith"); });
}

void start_with_ann(cluster& servers) {
  servers.start_all();
  CAF_REQUIRE(eventually([&] { return tool_succeeds(servers, {"put", "users/ann", "Ann Smith"}); }));
}

/// Returns the command line of a node with another value of an option.
std::vector<std::string> line_with(const cluster& servers, const std::string& option, const std::string& value,
                                   std::size_t node = 0) {
  auto line = servers.command_line(node);
  std::erase_if(line, [&](const auto& x) { return x.starts_with(option + "="); });
  line.push_back(option + "=" + value);
  return line;
}

/// Returns the command line of a node with the program of the store or that of the ledger.
std::vector<std::string> line_serving(const cluster& servers, bool store, std::size_t node = 0) {
  auto line = servers.command_line(node);
  std::erase_if(line, [](const auto& x) { return x.starts_with("--apply-log="); });
  line.front() = cluster{serving(store)}.program(0);
  return line;
}

/// True if a start and `--check` both exit with status 1, and with all `words` in their output.
bool is_rejected(const cluster& servers, std::vector<std::string> line, const std::vector<std::string>& words) {
  auto good = true;
  for (auto round = 0; round < 2; ++round) {
    auto result = run_program(servers.scratch(), line);
    CAF_MESSAGE(result.output);
    good = good && result.end == ending{1, 0} && std::ranges::all_of(words, [&](auto& x) { return result.says(x); });
    line.emplace_back("--check");
  }
  return good;
}

} // namespace

CAF_TEST(a directory in use or with another layout or without its log or store is rejected) {
  cluster one{serving(true)};
  start_with_ann(one);
  auto line = one.command_line(0);
  CAF_CHECK(is_rejected(one, line, {one.data_dir(0), "locked by another process"}));
  CAF_CHECK(run_ctl(one, {}, {"disk", "copy", "--data-dir", one.data_dir(0)}).says("locked by another process"));
  CAF_REQUIRE(one.terminate(0) == ending{});
  for (const auto& half : {one.wal_path(0), one.store_path(0)})
    CAF_CHECK(is_rejected(one, line_with(one, "--data-dir", half), {half, "the directory above"}));

  auto aside = one.scratch() / "aside";
  for (const auto& [half, words] : {std::pair{one.wal_path(0), "it has a store, but no log"},
                                    std::pair{one.store_path(0), "it has a log, but no directory"}}) {
    fs::rename(half, aside);
    CAF_CHECK(is_rejected(one, line, {half, words}));
    CAF_CHECK(!fs::exists(half));
    fs::create_directory_symlink(one.scratch() / "unmounted", half);
    CAF_CHECK(is_rejected(one, line, {one.data_dir(0)}));
    fs::remove(half);
    fs::rename(aside, half);
  }
  one.start(0);
  CAF_CHECK(has_ann(one));
}

CAF_TEST(an empty directory for a lost store is filled again) {
  cluster one{serving(true)};
  start_with_ann(one);
  one.kill(0);
  fs::remove_all(one.store_path(0));
  fs::create_directory(one.store_path(0));
  one.start(0);
  CAF_CHECK(has_ann(one));
}

CAF_TEST(a first start that fails leaves a directory that starts with each machine) {
  for (auto store : {true, false}) {
    cluster one{serving(store)};
    auto line = line_serving(one, !store);
    std::erase_if(line,
                  [](const auto& x) { return x.starts_with("--raft-host=") || x.starts_with("--initial-cluster="); });
    line.insert(line.end(), {"--raft-host=192.0.2.1", "--allow-unauthenticated-cluster"});
    CAF_CHECK(run_program(one.scratch(), line).says("192.0.2.1"));
    one.start(0);
    CAF_CHECK(eventually([&] { return tool_succeeds(one, {"status"}); }));
  }
}

CAF_TEST(a log on another disk stays there when it changes its adapter) {
  cluster one{serving(true)};
  auto far = one.scratch() / "disk/log";
  fs::create_directories(far);
  fs::create_directories(one.data_dir(0));
  fs::create_directory_symlink(far, one.wal_path(0));
  start_with_ann(one);
  CAF_REQUIRE(one.terminate(0) == ending{});
  const std::vector<std::string> copy{"disk", "copy", "--data-dir", one.data_dir(0), "--to-adapter", "sqlite"};
  fs::create_directory(far + ".new");
  CAF_CHECK(run_ctl(one, {}, copy).says("left over from an interrupted copy"));
  fs::remove(far + ".new");
  CAF_CHECK(tool_succeeds(one, copy));
  CAF_CHECK(fs::is_symlink(one.wal_path(0)) && fs::exists(far + "/shard-0.sqlite"));
  CAF_CHECK(!fs::exists(far + "/segment-log") && !fs::exists(far + ".new"));
  one.start(0);
  CAF_CHECK(has_ann(one));
  CAF_CHECK(tool_succeeds(one, {"put", "users/bob", "Bob"}));
}

CAF_TEST(a log and its restored backup start only with their own state machine) {
  for (auto store : {true, false}) {
    cluster one{serving(store)};
    cluster restored{serving(store)};
    if (store)
      start_with_ann(one);
    else
      one.start(0);
    client{one}.await_ready(0);
    auto backup = one.scratch() / "backup";
    CAF_REQUIRE(tool_succeeds(one, {"backup", "create", backup}));
    CAF_REQUIRE(one.terminate(0) == ending{});
    auto first = "n1@" + to_string(restored.raft_address(0));
    CAF_REQUIRE(tool_succeeds(one, {"backup", "restore", backup, "--node-name=n1", "--initial-members=" + first,
                                    "--data-dir", restored.data_dir(0)}));
    for (auto* each : {&one, &restored}) {
      CAF_CHECK(is_rejected(*each, line_serving(*each, !store), {"\"kv\"", "\"ledger\"", "its former program"}));
      CAF_CHECK(store || !fs::exists(each->store_path(0) + "/CURRENT"));
      each->start(0);
      client{*each}.await_ready(0);
      CAF_CHECK(!store || has_ann(*each));
    }
  }
}

CAF_TEST(a recovered survivor starts with its store) {
  cluster two{serving(true, 2)};
  start_with_ann(two);
  two.kill(0);
  two.kill(1);
  auto members = "--members=n1@" + to_string(two.raft_address(0)) + ",n2@" + to_string(two.raft_address(1));
  std::vector<std::string> command{"disk",          "recover", "n1",         "--yes",
                                   "--reason=test", members,   "--data-dir", two.data_dir(0)};
  CAF_CHECK(run_ctl(two, {}, command).says("backup salvage"));
  command.emplace_back("--force");
  CAF_REQUIRE(tool_succeeds(two, command));
  two.start(0);
  CAF_CHECK(has_ann(two));
  fs::remove_all(two.data_dir(1));
  two.start(1);
  CAF_CHECK(client{two}.await_voters(1, {0, 1}));
}

CAF_TEST(a ledger that joins a store is rejected and both log the two machines) {
  cluster servers{serving(true)};
  start_with_ann(servers);
  auto added = servers.add_node();
  servers.admit_joiners();
  auto output = servers.scratch() / "ledger";
  auto tells = [](const std::string& text) {
    return text.find("serves the state machine \"ledger\", not the state machine \"kv\"") != std::string::npos;
  };
  {
    child ledger{{line_serving(servers, false, added), output}};
    CAF_CHECK(eventually([&] { return tells(read_file(output)) && tells(servers.output_of(0)); }));
  }
  servers.start(added);
  CAF_CHECK(client{servers}.await_voters(added, {0, added}));
}
