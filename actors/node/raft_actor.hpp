/// The node's actor: serves the application, starts and stops the node's components, and forwards partition events.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "actors/coordinator/bootstrap/bootstrap_actor.hpp"
#include "actors/coordinator/members/member_actor.hpp"
#include "actors/node/broken_imports.hpp"
#include "actors/node/field_orders.hpp"
#include "actors/node/hosted_record.hpp"
#include "actors/node/node_identity.hpp"
#include "actors/node/restore_plan.hpp"
#include "actors/node/ticker_actor.hpp"
#include "actors/node/worker_manager_actor.hpp"
#include "actors/partition/partition_actor.hpp"
#include "actors/partition/partition_routes.hpp"
#include "actors/swim/swim_actor.hpp"
#include "kommander/config.hpp"
#include "kommander/messages.hpp"
#include "kommander/raft.hpp"
#include "kommander/state_machine.hpp"
#include "kommander/transport.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// Requests the node's view of the other nodes. For the library and its tests.
struct get_liveness {};

using liveness_source = cafx::typed<liveness_changed(get_liveness)>;

/// The full current contact list from discovery.
struct contacts_found {
  std::vector<contact> contacts;
};

using contacts_receiver = cafx::typed<void(contacts_found)>;

/// Complete interface of a node's actor. Applications use `raft_actor`.
using node_actor =
  cafx::extended<raft_actor::extend_with<node_observer>::extend_with<wal_recover_client>::extend_with<wal_drop_client>::
                   extend_with<wal_metadata_client>::extend_with<swim_observer>::extend_with<liveness_source>::
                     extend_with<introduction_receiver>::extend_with<node_request_handler>::extend_with<join_observer>::
                       extend_with<bootstrap_observer>::extend_with<contacts_receiver>::extend_with<copy_source>,
                 void(node_tick), void(wal_compacted), void(registration_change)>;

/// State that all components of a node may read.
struct node_environment {
  raft_config config;
  node_info self;                             ///< This node with its actual port.
  std::vector<node_info> initial_members;     ///< Empty if this node is not an initial member.
  std::vector<node_info> bootstrap_members;   ///< All initial members while the cluster bootstraps; otherwise empty.
  std::vector<node_info> contacts;            ///< The other configured members, without disk numbers.
  std::vector<std::uint64_t> former_clusters; ///< Cluster ids from before recoveries.
  std::vector<raft_id> bootstraps_with;       ///< See `node_status::bootstraps_with`.
  std::optional<restore_plan> restore;        ///< Set while a restored log waits for the bootstrap.
  std::uint64_t seed = 1;                     ///< Seed of the election timeouts.
  std::shared_ptr<node_identity> identity;
  std::shared_ptr<disk_state> disk = std::make_shared<disk_state>();
  std::shared_ptr<partition_routes> routes = std::make_shared<partition_routes>();
  std::shared_ptr<node_directory> links = std::make_shared<node_directory>();
  std::uint32_t machine_version = 1; ///< Version of this node's state machines.
  std::string machine_name;          ///< Their name.
  field_orders own_fields;           ///< Empty without `raft_parts::checks_field_orders`.
  bool http_encrypted = false;       ///< True if the HTTP port uses TLS.
};

/// A node that is ready to start: its log is open and checked, and its port is open. Each field moves to one component.
struct node_parts : node_environment {
  clock_source clocks;
  std::uint8_t format = 1;                ///< Newest format in the log.
  std::uint32_t used_machine_version = 1; ///< The cluster's state machine version, according to the log.
  bool has_tried_restart = false;         ///< See `restart_key`.
  broken_imports broken;                  ///< Record from the log.
  std::vector<event_listener> listeners;
  discovery_ptr discovery; ///< Sends `contacts_found`; stopped by the node. May be null.
  std::vector<std::function<application_report()>> reports;
  decltype(raft_parts::drain) drain;
  std::chrono::milliseconds drain_timeout{0};
  std::shared_ptr<wal> log;
  std::shared_ptr<disk_gauge> gauge;                     ///< Measures the disks for `disk`.
  transport_ptr net;                                     ///< Running transport.
  hosted_record hosted;                                  ///< Record from the log.
  std::map<partition_id, recovered_partition> recovered; ///< Partition 0 and the recorded partitions to start.
  std::map<partition_id, machine_handle> machines;       ///< State machines of these partitions.
  state_machine_factory factory;                         ///< For partitions that are added later.
};

/// Returns a lower bound on the cluster size. A node that relies on discovery joins at least one other node.
inline std::size_t known_nodes(const node_parts& node) {
  return node.contacts.size() + (node.discovery && node.contacts.empty() && node.initial_members.empty() ? 2 : 1);
}

/// Returns an error if a state machine's name or version differs from the node's. Empty: they match.
inline std::string machine_mismatch_error(partition_id id, const machine_handle& machine,
                                          const node_environment& node) {
  auto begin = "the state machine of partition " + to_string(id) + " has ";
  if (machine.name != node.machine_name)
    return begin + "the name \"" + machine.name + "\", but that of partition 0 has the name \"" + node.machine_name
           + "\": let the factory give all machines of a node the same name";
  if (machine.version != node.machine_version)
    return begin + "version " + std::to_string(machine.version) + ", but that of partition 0 has version "
           + std::to_string(node.machine_version) + ": let the factory give all machines of a node the same version";
  return {};
}

/// Spawns a node's actors. They exit with the returned actor, which also exits when the last external handle to it is
/// released.
node_actor spawn_node(caf::actor_system& system, node_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'330, kommander::get_liveness)
KOMMANDER_LOCAL_MESSAGE(20'331, kommander::contacts_found)
