/// An application that runs a node, and an actor with messages of its own.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "kommander/types.hpp"

/// The application, with an actor system of its own.
class host {
public:
  /// Starts a cluster or, with a `contact`, waits until the node is a voter of the contact's cluster.
  explicit host(const std::string& name, const kommander::node_info& contact = {});
  ~host();

  /// The node and its Raft port. Id 0: it has not started, or not joined.
  [[nodiscard]] const kommander::node_info& self() const;

  /// Where clients of the node connect. Port 0: the node has not started.
  [[nodiscard]] const kommander::endpoint& clients() const;

  /// Where CAF has published the actor that responds to greetings. 0: it has not.
  [[nodiscard]] std::uint16_t greeter() const;

  /// Connects to a greeter with plain CAF and returns its response to a greeting, or an error.
  std::string greet(std::uint16_t greeter);

  /// Connects to a client port and returns the id of the node there; 0 without a response.
  kommander::raft_id ask_as_client(const kommander::endpoint& clients);

  /// True if the cluster commits a proposal that this node makes as the leader.
  bool replicate();

private:
  struct state;
  std::unique_ptr<state> state_;
};
