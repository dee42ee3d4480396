/// A node with durable actors in the test's process, and a shell that has kommanderctl for it. Must be included after caf-test.
#pragma once

#include "examples/durable/bank.hpp"
#include "kommander/kommander.hpp"
#include "tests/process/harness/program.hpp"
#include "tests/support/console_page.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/shell.hpp"

#include <spdlog/fmt/fmt.h>

#include <filesystem>

namespace process_test {

class durable_test_node {
public:
  durable_test_node() {
    settings_.host = own_address();
    settings_.data_dir = directory / "data";
    settings_.initial_partitions = 4;
  }

  ~durable_test_node() {
    stop_node();
  }

  /// Starts the node, or restarts it with other types.
  template <class... Types>
  void start(const kommander::durable_options& options = {}) {
    stop_node();
    settings_.client_port = next_port();
    settings_.http_port = next_port();
    auto started = kommander::spawn_durable<Types...>(system_, settings_, options);
    if (!started)
      CAF_FAIL(started.error().message);
    actors = *started;
    CAF_REQUIRE(kommander::test::eventually([&] { return shell("kommanderctl actor types").status == 0; }));
  }

  void stop_node() {
    if (actors)
      std::ignore = kommander::call(actors->node(), kommander::stop{});
    actors.reset();
  }

  void start_bank() {
    kommander::durable_options options;
    options.on_effect<example::bank::mail>([](const example::bank::mail&, const kommander::effect_info&) {});
    start<example::bank::account>(options);
  }

  template <class T, class Message>
  auto send(const std::string& name, const Message& message) {
    auto response = kommander::call(actors->actor<T>(name), message);
    if (!response)
      CAF_FAIL(name << ": " << response.error().message);
    return *response;
  }

  /// Returns the commands that make `command` run in `directory`, with kommanderctl.
  [[nodiscard]] std::string script_of(const std::string& command) const {
    return fmt::format("cd '{}'; PATH='{}':$PATH; export KOMMANDER_NODES={}:{}\n{}", directory.path(),
                       std::filesystem::absolute(ctl_path()).parent_path().string(), settings_.host,
                       settings_.client_port, command);
  }

  /// The result has the exit status itself.
  kommander::test::shell_result shell(const std::string& command) const {
    auto result = kommander::test::run_shell("{ " + script_of(command) + "\n} < /dev/null");
    CAF_MESSAGE(command << ": " << result.output.substr(0, 2000));
    result.status = WEXITSTATUS(result.status);
    return result;
  }

  /// Returns the output of a command that must succeed, without the last newline.
  std::string output_of(const std::string& command) const {
    auto result = shell(command);
    if (result.status != 0)
      CAF_FAIL(command << " fails: " << result.output);
    return result.output.substr(0, result.output.find_last_not_of('\n') + 1);
  }

  std::string select(const std::string& database, const std::string& sql) const {
    return output_of(fmt::format("sqlite3 -nullvalue null {} <<'END'\n{}\nEND", database, sql));
  }

  bool ends(int status, const std::string& words, const std::string& command) const {
    auto result = shell(command);
    return result.status == status && result.says(words);
  }

  void run_commands_of(const std::string& page, const std::string& section) const {
    auto commands = kommander::test::commands_in(KOMMANDER_SOURCE_DIR "/" + page, section);
    CAF_CHECK(commands.size() > 3);
    for (const auto& each : commands)
      if (auto result = shell(each.command); result.status != 0 || !kommander::test::fits(each.output, result.output))
        CAF_FAIL(each.command << " prints " << result.output << " instead of " << each.output);
  }

  temporary_directory directory{true};

private:
  kommander::raft_config settings_ = kommander::raft_config::quick();
  kommander::application_config config_;
  caf::actor_system system_{config_};

public:
  std::optional<kommander::durable_node> actors;
};

} // namespace process_test
