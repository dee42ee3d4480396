/// Servers with the store, and a shell that has kommanderctl for them. Must be included after caf-test.
#pragma once

#include "kommander/backup.hpp"
#include "tests/process/harness/program.hpp"
#include "tests/process/harness/test.hpp"

#include <filesystem>
#include <utility>

namespace process_test {

inline cluster_options store_servers(std::size_t nodes, std::uint32_t partitions) {
  cluster_options options{.nodes = nodes, .partitions = partitions};
  options.serves_store = true;
  options.serves_http = true;
  return options;
}

/// Bash script that runs in the cluster's scratch directory, beside the test.
class script {
public:
  /// `asked`: the only node address that kommanderctl is given.
  script(const cluster& servers, const std::string& text, std::size_t asked = 0) {
    static int count = 0;
    output_ = servers.scratch() / ("script-" + std::to_string(++count));
    auto prepare = "cd '" + servers.scratch() / "" + "'; PATH='"
                   + std::filesystem::absolute(ctl_path()).parent_path().string()
                   + "':$PATH; export KOMMANDER_NODES=" + to_string(servers.client_address(asked)) + "\n";
    process = child{{{"/bin/bash", "-c", prepare + text}, output_}};
  }

  [[nodiscard]] std::string output() const {
    return read_file(output_);
  }

  [[nodiscard]] bool comes_to_say(const std::string& words) const {
    return eventually([&] { return contains(output(), words); });
  }

  /// Waits for the end, and returns the exit status. -1: the script has not ended by itself.
  int status(std::chrono::seconds limit = timeout) {
    auto end = process.await_end(limit);
    CAF_MESSAGE(output().substr(0, 2000));
    return end && end->signal == 0 ? end->code : -1;
  }

  child process;

private:
  std::string output_;
};

/// Runs a script, checks its exit status, and returns both outputs.
inline std::string run_script(const cluster& servers, const std::string& text, int wanted = 0, std::size_t asked = 0) {
  script running{servers, text, asked};
  if (auto status = running.status(); status != wanted)
    CAF_ERROR(text << " ends with " << status << " instead of " << wanted << ": " << running.output().substr(0, 2000));
  return running.output();
}

/// Waits until a continuous archive covers the present.
inline void await_archive(const std::string& directory, const script& archiver) {
  auto now = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds{1};
  auto is_restorable = [&] {
    auto all = kommander::list_backups(directory);
    return all && std::cmp_greater(all->back().last, now);
  };
  if (!eventually(is_restorable))
    throw test_failure{"the archive does not advance\n" + archiver.output()};
}

/// The HTTP port of a server opens after its client port.
inline void await_http_ports(const cluster& servers) {
  for (auto node : servers.running())
    CAF_REQUIRE(eventually([&] { return contains(servers.output_of(node), " is up (process"); }));
}

/// Waits until a node can name the client ports of all others.
inline void await_client_ports(client& user, std::size_t node) {
  CAF_REQUIRE(eventually([&] {
    return std::ranges::none_of(user.members(node).roster.members, [](const auto& x) { return x.client.port == 0; });
  }));
}

} // namespace process_test
