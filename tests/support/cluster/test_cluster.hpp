/// The fixture for whole nodes in one process: the cluster of the test kit, with the steps that many tests share.
///
/// The state machine is a parameter. The derived classes in this directory add only what belongs to their state machine.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kommander/kommander.hpp"
#include "kommander/testing/cluster.hpp"

namespace cluster_test {

using kommander::testing::pending;
using kommander::testing::pending_ptr;

/// All events of a subscriber as text, in order.
using event_log = std::shared_ptr<std::vector<std::string>>;

class test_cluster : public kommander::testing::cluster {
public:
  /// The partition that most tests use.
  static constexpr kommander::partition_id p{1};

  using cluster::cluster;

  // -- requests -----------------------------------------------------------------------------------------------------

  /// Returns the response of a node, even if it is a rejection.
  template <class Request>
  kommander::response_of<Request> respond(std::size_t number, Request request) {
    return await(ask<kommander::response_of<Request>>(node(number), std::move(request)));
  }

  /// Returns the response of the leader of `p`.
  template <class Request>
  kommander::response_of<Request> at_leader(Request request) {
    return respond(leader_of(p), std::move(request));
  }

  /// Sends `copies` of a request. No virtual time passes.
  template <class Request>
  std::vector<pending_ptr<kommander::response_of<Request>>> crowd(std::size_t number, std::size_t copies,
                                                                  const Request& request) {
    std::vector<pending_ptr<kommander::response_of<Request>>> open;
    for (std::size_t i = 0; i < copies; ++i)
      open.push_back(ask<kommander::response_of<Request>>(node(number), request));
    scheduler.settle();
    return open;
  }

  /// Waits for all responses, and counts those with this status.
  template <class Response>
  std::size_t count(const std::vector<pending_ptr<Response>>& open, kommander::status code) {
    std::size_t found = 0;
    for (const auto& each : open)
      found += await(each).code == code ? 1 : 0;
    return found;
  }

  // -- nodes --------------------------------------------------------------------------------------------------------

  kommander::partition_status status_of(std::size_t number, kommander::partition_id partition = p);

  /// Returns the first running node that does not lead `p`.
  std::size_t follower();

  /// Crashes all running nodes, and starts all again.
  void restart_all();

  /// Subscribes to all events of node `number`. Directly after its start, no event is lost.
  event_log listen(std::size_t number);
};

/// Returns node 1 or node 2, but not `number`.
inline std::size_t another(std::size_t number) {
  return number == 1 ? 2 : 1;
}

/// Returns the next of three nodes, in a circle.
inline std::size_t next_node(std::size_t number) {
  return number % 3 + 1;
}

/// Starts a state machine that accepts each entry and keeps nothing.
kommander::machine_handle spawn_idle_machine(caf::actor_system& system, std::size_t number);

} // namespace cluster_test
