/// Servers with their default settings, reached only as an operator reaches them: by HTTP and kommanderctl. Free of CAF.
#pragma once

#include <httplib.h>
#include <nlohmann/json.hpp>

#include <array>
#include <atomic>
#include <functional>

#include "tests/process/harness/basics.hpp"

namespace growth {

using namespace std::chrono_literals;
using clock = std::chrono::steady_clock;

/// Differences from the usual servers.
struct variation {
  std::string program = {};         ///< Path of the server. Empty: that of this build.
  std::string advertised_host = {}; ///< Address at which the nodes reach each other. Empty: the one where they listen.
  std::string http_token = {};      ///< If set: the HTTP ports need TLS and this token.
};

/// All functions throw `std::runtime_error` if a step fails, a server has ended by itself, or `timeout` has passed.
class servers {
public:
  static constexpr std::size_t size_max = 5;

  struct member {
    std::uint16_t raft_port = process_test::next_port();
    std::uint16_t client_port = process_test::next_port();
    std::uint16_t http_port = process_test::next_port();
    std::string members = {}; ///< Option that names the other nodes.
    process_test::child process = {};
  };

  /// `prefix`: beginning of the nodes' names. `arguments`: further options of each server.
  servers(std::string directory, std::string prefix, std::vector<std::string> arguments, std::chrono::seconds timeout,
          variation other = {});

  /// Starts the next nodes as the initial members, and waits until they are ready.
  void found(std::size_t count);

  /// Starts the next node, and waits until it votes and is ready.
  void join();

  /// Kills a node, starts it with an empty directory, and waits until it has its data again.
  void replace_disk(std::size_t node);

  /// Writes the first node's directory from a backup.
  void restore(const std::string& backup);

  /// Ends all servers, and deletes their data.
  void remove();

  /// Returns the number of nodes that take requests. For any thread.
  [[nodiscard]] std::size_t size() const noexcept {
    return size_;
  }

  [[nodiscard]] const member& at(std::size_t node) const {
    return nodes_.at(node);
  }

  /// Returns a connection to the HTTP port. For any thread.
  [[nodiscard]] httplib::Client connect(std::size_t node) const;

  /// Returns the response of a node. Null: it has given none with the status 200.
  [[nodiscard]] nlohmann::json get(std::size_t node, const std::string& path) const;

  /// Runs kommanderctl, which must succeed, and returns its output.
  std::string ctl(const std::vector<std::string>& words);

  /// Returns the number of active partitions. 0: an operation runs, or the first node does not respond.
  [[nodiscard]] std::size_t settled_partitions() const;

  /// Returns the `state_bytes` of each replica on a node.
  [[nodiscard]] std::vector<std::uint64_t> replica_sizes(std::size_t node) const;

  /// Returns the highest resident memory of any server or command so far, in bytes.
  std::size_t peak_bytes();

  void await(const std::string& what, const std::function<bool()>& condition);

private:
  [[nodiscard]] std::string name_of(std::size_t node) const;
  [[nodiscard]] std::string data_of(std::size_t node) const;
  [[nodiscard]] std::string list_of(std::size_t count) const;
  void start(std::size_t node);
  void await_ready(std::size_t node);
  void note_peak(const process_test::child& process);

  const std::string directory_, prefix_;
  const std::vector<std::string> arguments_;
  const std::chrono::seconds timeout_;
  const variation other_;
  std::array<member, size_max> nodes_;
  std::atomic<std::size_t> size_{0};
  std::size_t peak_bytes_ = 0;
};

} // namespace growth
