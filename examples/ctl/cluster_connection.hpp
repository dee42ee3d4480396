/// Cluster connection of kommanderctl. Starts from any node and discovers the others through the roster.
#pragma once

#include <kommander/kommander.hpp>

#include <caf/io/all.hpp>

#include <chrono>
#include <future>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace ctl {

enum class exit_status {
  done = 0,
  rejected = 1,        ///< The request certainly had no effect.
  wrong_usage = 2,     ///< Invalid command line.
  outcome_unknown = 3, ///< The request may have had an effect, or its operation is still in progress.
  unreachable = 4,     ///< No node responds.
};

/// Thrown by a command to exit the program with a message on standard error.
struct command_exit {
  exit_status status = exit_status::done;
  std::string message;           ///< Empty if the command has already printed its result.
  bool is_access_denied = false; ///< True if the credential is unknown or lacks permission.
  bool is_other_cluster = false; ///< True if the only responding nodes belong to a different cluster than before.
};

inline command_exit rejection(std::string message) {
  return {exit_status::rejected, std::move(message)};
}

inline command_exit wrong_usage(std::string message) {
  return {exit_status::wrong_usage, std::move(message)};
}

/// Returns the value, or throws the error's message as a `command_exit`.
template <class T>
T value_or_exit(kommander::failure_or<T> found, exit_status on_error = exit_status::rejected) {
  if (!found)
    throw command_exit{on_error, found.error().message};
  return std::move(*found);
}

/// Returns the error for an unauthorized request. `reason` names the credential and the missing permission.
command_exit access_denied(const std::string& reason);

/// Maps a request status to an exit status.
exit_status exit_status_of(kommander::status code) noexcept;

/// Returns the printable reason of an error, with the retry delay that an overloaded node has asked for.
std::string reason_of(const kommander::failure& cause);

/// Seed client ports and credentials.
struct connection_options {
  std::vector<kommander::endpoint> nodes;
  kommander::client_security security;
  std::string advice = {}; ///< Hint about the configuration file, shown if no node responds.
};

/// Timeout for connecting, and for requests that a node can serve immediately.
inline constexpr std::chrono::milliseconds rpc_timeout{2000};

/// Delay before a request is retried.
inline constexpr std::chrono::milliseconds retry_delay{200};

/// Connections to the nodes of a cluster. Thread-safe.
class cluster_connection {
public:
  explicit cluster_connection(connection_options connection);

  // -- nodes ----------------------------------------------------------------------------------------------------------

  /// Returns a reachable node, preferring members and the last one used. Throws `command_exit` if there is none.
  kommander::raft_actor any_node();

  /// Connects to a member's client port. If the roster does not list the port yet and the member is not dead, waits for
  /// it, up to 10 s in total for all members.
  kommander::failure_or<kommander::raft_actor> node(kommander::raft_id id);

  /// Like `node`, but does not wait for the port.
  kommander::failure_or<kommander::raft_actor> node_if_known(kommander::raft_id id);

  /// Returns the existing connection to a member, or a null handle.
  kommander::raft_actor connected_node(kommander::raft_id id);

  /// Connects to a client port, or returns the existing connection.
  kommander::failure_or<kommander::raft_actor> connect_to(const kommander::endpoint& address);

  /// True if the node's replica of partition 0 has stopped, so it no longer sees cluster changes.
  bool has_failed(const kommander::raft_actor& node);

  /// Drops an unresponsive node's connection, so the next request reconnects or goes to another node.
  void forget(const kommander::raft_actor& node);

  // -- members --------------------------------------------------------------------------------------------------------

  /// Returns the membership as seen by `any_node`.
  kommander::membership members();

  /// Asks all nodes that it can find, and makes `any_node` prefer the one with the newest roster. Without a majority, a
  /// node that was down cannot catch up.
  void prefer_newest_roster();

  /// Returns the member with this name or number. Throws `command_exit` if there is none.
  kommander::member_info find_member(const std::string& text);

  /// Returns the name of a member, or its number if the name is not known.
  std::string name_of(kommander::raft_id id);

  // -- requests -------------------------------------------------------------------------------------------------------

  /// Sends a request to one node. Fails with `replication_failed` if the connection is lost, and with
  /// `proposal_timeout` on a timeout. Throws `command_exit` if the request is unauthorized.
  template <class Request>
  kommander::failure_or<kommander::response_of<Request>> ask(const kommander::raft_actor& node, Request request,
                                                             std::chrono::milliseconds timeout = rpc_timeout);

  /// Sends a side-effect-free request to any node, failing over to the next one if there is no response.
  template <class Request>
  kommander::response_of<Request> read(const Request& request, std::chrono::milliseconds timeout = rpc_timeout);

  // -- keys -----------------------------------------------------------------------------------------------------------

  /// Spawns a client for all known client ports. Send it an exit message before the connection ends. Throws
  /// `command_exit`.
  kommander::client_actor start_client();

  caf::actor_system& actors() noexcept {
    return system_;
  }

private:
  struct config : caf::actor_system_config {
    config();
  };

  kommander::failure_or<kommander::raft_actor> connect_within_cluster(const kommander::endpoint& address);
  kommander::endpoint client_port_of(kommander::raft_id id); ///< The port is 0 if unknown.
  bool awaits_port_of(kommander::raft_id id);
  bool is_stale(const kommander::endpoint& address, const kommander::raft_actor& node);
  std::optional<kommander::endpoint> next_untried(const std::set<kommander::endpoint>& tried);
  void update_members(const kommander::membership& view);
  std::size_t attempts_max(); ///< One more than the number of nodes, because a cached connection may be stale.

  connection_options options_;
  config config_;
  caf::actor_system system_{config_};
  std::once_flag warned_;
  std::mutex mutex_; ///< Protects the members below.
  std::map<kommander::endpoint, kommander::raft_actor> connections_;
  std::vector<kommander::endpoint> known_;    ///< Client ports, the preferred one first.
  std::map<kommander::endpoint, bool> stale_; ///< Cached results of `is_stale`.
  /// Client ports that have responded. The roster lists a port only some time after its node starts.
  std::map<kommander::raft_id, kommander::endpoint> reached_;
  std::optional<std::chrono::steady_clock::time_point> port_deadline_; ///< Unset until the first wait for a port.
  kommander::membership members_;
  std::string cluster_id_;                 ///< Random id of the first cluster that has responded. Empty: none yet.
  std::set<kommander::endpoint> verified_; ///< Connections that lead to that cluster.
};

// -- implementation ---------------------------------------------------------------------------------------------------

template <class Request>
kommander::failure_or<kommander::response_of<Request>> cluster_connection::ask(const kommander::raft_actor& node,
                                                                               Request request,
                                                                               std::chrono::milliseconds timeout) {
  auto response = kommander::call_unchecked(node, std::move(request), timeout);
  auto cause = response ? kommander::failure_of(*response) : response.error();
  if (cause.code == kommander::status::unauthorized)
    throw access_denied(cause.message);
  return response;
}

template <class Request>
kommander::response_of<Request> cluster_connection::read(const Request& request, std::chrono::milliseconds timeout) {
  kommander::failure cause;
  for (auto attempts = attempts_max(); attempts > 0; --attempts) {
    auto node = any_node();
    auto response = ask(node, request, timeout);
    if (response.ok())
      return *std::move(response);
    cause = response.error();
    forget(node);
  }
  throw command_exit{exit_status::unreachable, "no node responded to the request: " + cause.message};
}

} // namespace ctl
