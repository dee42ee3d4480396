/// Connection of kommanderctl to a cluster. It begins at any node, and finds the others through the roster.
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
  refused = 1,         ///< The request certainly had no effect.
  wrong_usage = 2,     ///< Wrong command line.
  outcome_unknown = 3, ///< The request may have had an effect, or its operation is still in progress.
  unreachable = 4,     ///< No node answers.
};

/// End of the program with a message for standard error. Thrown by commands.
struct ending {
  exit_status status = exit_status::done;
  std::string message;    ///< Empty: the command has written its result.
  bool is_denial = false; ///< True if the credential is unknown, or lacks a right.
};

/// Returns the end for a request that the credential does not allow. `reason` names the credential and the right.
ending denied(const std::string& reason);

/// Returns the exit status for the status of a request.
exit_status exit_status_of(kommander::status code) noexcept;

/// Client ports to begin with, and credentials.
struct access {
  std::vector<kommander::endpoint> nodes;
  kommander::client_security security;
  std::string advice = {}; ///< Sentence about the configuration file, for the case that no node answers.
};

/// Maximum time for a connection, and for an answer that a node has at once.
inline constexpr std::chrono::milliseconds patience{2000};

/// Pause before a request is repeated.
inline constexpr std::chrono::milliseconds pause_between_tries{200};

/// Connections to the nodes of a cluster. Its functions may be called from several threads.
class session {
public:
  explicit session(access where);

  // -- nodes ----------------------------------------------------------------------------------------------------------

  /// Returns a node that answers, preferably the last one, and a member. Throws `ending` if no node answers.
  kommander::raft_actor any_node();

  /// Returns a member through its client port. If the roster lacks the port of a member that is not dead, the session
  /// waits for it, up to 10 s for all members together.
  kommander::failure_or<kommander::raft_actor> node(kommander::raft_id id);

  /// Like `node`, but does not wait for the port.
  kommander::failure_or<kommander::raft_actor> node_if_known(kommander::raft_id id);

  /// True if the node's replica of partition 0 has stopped, so that it no longer sees changes of the cluster.
  bool has_failed(const kommander::raft_actor& node);

  /// Forgets a node without an answer, so that the next request opens a new connection, or goes to another node.
  void forget(const kommander::raft_actor& node);

  // -- members --------------------------------------------------------------------------------------------------------

  /// Returns the members as the node of `any_node` knows them.
  kommander::membership members();

  /// Returns the member with this name or number. Throws `ending` if there is none.
  kommander::member_info find_member(const std::string& text);

  /// Returns the name of a member, or its number if the name is not known.
  std::string name_of(kommander::raft_id id);

  // -- requests -------------------------------------------------------------------------------------------------------

  /// Sends a request to one node. The error is `replication_failed` if the connection is lost, and `proposal_timeout`
  /// without an answer in time. Throws `ending` if the credential does not allow the request.
  template <class Request>
  kommander::failure_or<kommander::answer_of<Request>> ask(const kommander::raft_actor& node, Request request,
                                                           std::chrono::milliseconds timeout = patience);

  /// Sends a request without effects to any node. If there is no answer, the next node gets it.
  template <class Request>
  kommander::answer_of<Request> read(const Request& request, std::chrono::milliseconds timeout = patience);

  // -- keys -----------------------------------------------------------------------------------------------------------

  /// Starts a client for all known client ports. It needs an exit message before the end of this object. Throws `ending`.
  kommander::client_actor start_client();

  caf::actor_system& actors() noexcept {
    return system_;
  }

private:
  struct config : caf::actor_system_config {
    config();
  };

  kommander::failure_or<kommander::raft_actor> connect_to(const kommander::endpoint& where);
  kommander::endpoint client_port_of(kommander::raft_id id); ///< Port 0: not known.
  bool awaits_port_of(kommander::raft_id id);
  bool is_stale(const kommander::endpoint& where, const kommander::raft_actor& node);
  std::optional<kommander::endpoint> next_besides(const std::set<kommander::endpoint>& tried);
  void learn(const kommander::membership& seen);
  std::size_t attempts_max(); ///< Returns one more than the number of nodes, because a connection may be old.

  access access_;
  config config_;
  caf::actor_system system_{config_};
  std::once_flag warned_;
  std::mutex guard_; ///< Protects the members below.
  std::map<kommander::endpoint, kommander::raft_actor> connections_;
  std::vector<kommander::endpoint> known_;    ///< Client ports, the preferred one first.
  std::map<kommander::endpoint, bool> stale_; ///< Results of `is_stale`.
  /// Client ports that have answered. The roster has them only some time after the start of a node.
  std::map<kommander::raft_id, kommander::endpoint> reached_;
  std::optional<std::chrono::steady_clock::time_point> ports_awaited_until_; ///< Unset: no port was awaited yet.
  kommander::membership members_;
};

// -- implementation ---------------------------------------------------------------------------------------------------

template <class Request>
kommander::failure_or<kommander::answer_of<Request>> session::ask(const kommander::raft_actor& node, Request request,
                                                                  std::chrono::milliseconds timeout) {
  auto answer = kommander::call_unchecked(node, std::move(request), timeout);
  auto why = answer ? kommander::failure_of(*answer) : answer.error();
  if (why.code == kommander::status::unauthorized)
    throw denied(why.message);
  return answer;
}

template <class Request>
kommander::answer_of<Request> session::read(const Request& request, std::chrono::milliseconds timeout) {
  kommander::failure why;
  for (auto attempts = attempts_max(); attempts > 0; --attempts) {
    auto node = any_node();
    auto answer = ask(node, request, timeout);
    if (answer.ok())
      return *std::move(answer);
    why = answer.error();
    forget(node);
  }
  throw ending{exit_status::unreachable, "no node answers the request: " + why.message};
}

} // namespace ctl
