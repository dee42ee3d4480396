/// Disks that are lost or copied, and servers that do not belong to the cluster. Must be included after caf-test.
#pragma once

#include "tests/process/harness/test.hpp"

#include <signal.h>

#include <filesystem>

namespace process_test {

/// Waits until a server has led each partition, because only a voter with all acknowledged entries can lead.
inline void await_vote(cluster& servers, client& user, std::size_t node, const std::set<std::size_t>& voters) {
  auto votes = user.await_voters(node, voters);
  for (std::uint32_t p = 0; votes && p <= servers.options().partitions; ++p)
    votes = eventually([&] { return user.lead(node, p); });
  if (!votes)
    throw test_failure{cluster::name_of(node) + " does not vote\n" + servers.describe()};
}

/// Replaces the disk of a server by an empty one. Returns when it votes again.
inline void replace_disk(cluster& servers, client& user, std::size_t node,
                         const std::set<std::size_t>& voters = {0, 1, 2}) {
  servers.kill(node);
  std::filesystem::remove_all(servers.data_dir(node));
  servers.start(node);
  await_vote(servers, user, node, voters);
}

/// Copies a directory, which replaces `to`.
inline void copy_disk(const std::string& from, const std::string& to) {
  std::filesystem::remove_all(to);
  std::filesystem::copy(from, to, std::filesystem::copy_options::recursive);
}

/// Returns the name and the address of a node, as the list of initial members has it.
inline std::string member_of(const cluster& servers, std::size_t node) {
  return cluster::name_of(node) + "@" + to_string(servers.raft_address(node));
}

/// Server outside of the cluster, with the settings of one of its nodes, but with ports and files of its own.
class outsider {
public:
  outsider(const cluster& servers, std::size_t settings, std::string name)
    : name_{std::move(name)},
      output_{servers.scratch() / (name_ + "-outside")},
      where_{own_address(), next_port()},
      line_{with(servers.command_line(settings), {{"--raft-nodename", name_},
                                                  {"--raft-port", std::to_string(where_.port)},
                                                  {"--client-port", std::to_string(next_port())},
                                                  {"--data-dir", data_dir()},
                                                  {"--apply-log", output_ + "-applied"}})} {
    // nop
  }

  [[nodiscard]] std::string data_dir() const {
    return output_ + "-data";
  }

  [[nodiscard]] const kommander::endpoint& address() const {
    return where_;
  }

  /// Returns its name and address, as the list of initial members has it.
  [[nodiscard]] std::string member() const {
    return name_ + "@" + to_string(where_);
  }

  /// `others`: the other members in its list, as name@host:port.
  void start(const std::vector<std::string>& others) {
    auto members = member();
    for (const auto& other : others)
      members += "," + other;
    process_ = child{{with(line_, {{"--initial-cluster", members}}), output_, false}};
  }

  [[nodiscard]] bool says(const std::string& words) const {
    return read_file(output_).find(words) != std::string::npos;
  }

  [[nodiscard]] bool runs() const {
    return process_.alive();
  }

  /// True if it has applied an entry.
  [[nodiscard]] bool has_data() const {
    std::error_code ignored;
    return !std::filesystem::is_empty(output_ + "-applied", ignored) && !ignored;
  }

  std::optional<ending> terminate() {
    process_.signal(SIGTERM);
    return process_.await_end(timeout);
  }

private:
  /// Returns a command line with other values of its options.
  static std::vector<std::string> with(std::vector<std::string> line,
                                       const std::map<std::string, std::string>& options) {
    for (auto& argument : line)
      for (const auto& [name, value] : options)
        if (argument.starts_with(name + "="))
          argument = name + "=" + value;
    return line;
  }

  std::string name_;
  std::string output_;
  kommander::endpoint where_;
  std::vector<std::string> line_;
  child process_;
};

} // namespace process_test
