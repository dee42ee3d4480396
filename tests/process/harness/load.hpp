/// Clients under load. They send many proposals to all partitions of a cluster, follow the leaders, and record the
/// responses.
#pragma once

#include "kommander/kommander.hpp"
#include "tests/process/harness/history.hpp"

#include <map>
#include <vector>

namespace process_test {

/// Load of each partition.
struct load_plan {
  bool running = true;
  std::size_t in_flight_max = 16; ///< Maximum number of proposals in flight per partition, to the known leader.
  std::size_t padding = 100;      ///< Bytes of padding in each entry.
};

/// Number of proposals of one partition, by result.
struct counts {
  std::size_t acknowledged = 0;
  std::size_t rejected = 0;
  std::size_t unknown = 0;
  std::size_t in_flight = 0;
};

/// Counts by partition.
using totals = std::map<std::uint64_t, counts>;

/// Completes when each partition has acknowledged this many more proposals.
struct await_progress {
  std::size_t proposals;
};

/// Stops the load. Completes when no proposal is in flight.
struct drain {};

/// Proposes one more entry in each partition until it is acknowledged. Returns the indexes.
struct set_marks {};

using marks = std::map<std::uint64_t, std::uint64_t>;

/// Sends proposals to a node, even if it is not the leader. Returns the number of the first one in the partition's ledger, or an error if the client is not connected to the node.
struct send_to {
  std::size_t node;
  std::uint64_t partition;
  std::size_t proposals;
};

/// Completes at once.
struct get_totals {};
struct get_ledger {};

/// Proposals of each partition, in the order in which they were sent.
using ledger = std::map<std::uint64_t, std::vector<proposal>>;

/// Returns the node's handle once it is connected.
struct get_handle {
  std::size_t node;
};

/// Ends the connection to a node, and connects to its new address.
struct client_port_moved {
  std::size_t node;
  kommander::endpoint where;
};

/// Messages to and from the actor that connects to a node on a separate thread.
struct connect_now {
  kommander::endpoint where;
};

struct connected {
  std::size_t node;
  kommander::raft_actor handle;
};

struct pulse {};

using load_actor =
  kommander::cafx::typed<void(load_plan), totals(await_progress), totals(drain), marks(set_marks),
                         std::uint64_t(send_to), totals(get_totals), ledger(get_ledger),
                         kommander::raft_actor(get_handle), void(client_port_moved), void(connected), void(pulse)>;

// For `call_unchecked`; only declared.
totals response_to(const await_progress&);
totals response_to(const drain&);
totals response_to(const get_totals&);
marks response_to(const set_marks&);
std::uint64_t response_to(const send_to&);
ledger response_to(const get_ledger&);
kommander::raft_actor response_to(const get_handle&);

/// Node with its address for clients.
struct target {
  kommander::raft_id id;
  kommander::endpoint where;
};

/// `security`: identity of the client for each node.
load_actor spawn_load(caf::actor_system& system, const std::vector<target>& nodes, std::uint32_t partitions,
                      const kommander::client_security& security);

} // namespace process_test

KOMMANDER_LOCAL_MESSAGE(1160, process_test::load_plan)
KOMMANDER_LOCAL_MESSAGE(1161, process_test::totals)
KOMMANDER_LOCAL_MESSAGE(1162, process_test::await_progress)
KOMMANDER_LOCAL_MESSAGE(1163, process_test::drain)
KOMMANDER_LOCAL_MESSAGE(1164, process_test::set_marks)
KOMMANDER_LOCAL_MESSAGE(1165, process_test::marks)
KOMMANDER_LOCAL_MESSAGE(1166, process_test::send_to)
KOMMANDER_LOCAL_MESSAGE(1167, process_test::get_totals)
KOMMANDER_LOCAL_MESSAGE(1168, process_test::get_ledger)
KOMMANDER_LOCAL_MESSAGE(1169, process_test::ledger)
KOMMANDER_LOCAL_MESSAGE(1170, process_test::get_handle)
KOMMANDER_LOCAL_MESSAGE(1171, process_test::client_port_moved)
KOMMANDER_LOCAL_MESSAGE(1172, process_test::connect_now)
KOMMANDER_LOCAL_MESSAGE(1173, process_test::connected)
KOMMANDER_LOCAL_MESSAGE(1174, process_test::pulse)
