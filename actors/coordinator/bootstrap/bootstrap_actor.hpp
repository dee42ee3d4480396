/// Bootstraps a new cluster with the other initial members before partition 0 starts; see bootstrap_core.hpp.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "actors/coordinator/bootstrap/bootstrap_core.hpp"
#include "actors/rpc/node_caller_actor.hpp"
#include "actors/wal_scheduler/wal_writer_actor.hpp"

namespace kommander {

/// The initial members have agreed on a cluster, or one already exists.
struct cluster_identified {
  cluster_record record; ///< Durable on this node. If it has no members, the node must join this cluster.
};

/// The set of initial members that reject the bootstrap has changed.
struct bootstrap_rejected {
  std::map<raft_id, std::string> rejections; ///< A user-facing message per rejecting member.
};

using bootstrap_observer = cafx::typed<void(cluster_identified), void(bootstrap_rejected)>;

/// Timer message, sent until the cluster is bootstrapped.
struct bootstrap_tick {};

using bootstrap_actor = cafx::typed<bootstrap_reply(bootstrap_call), void(wal_metadata_set), void(bootstrap_tick)>;

struct bootstrap_parts {
  bootstrap_options options;
  node_caller_actor caller;
  std::shared_ptr<const node_directory> links;
  wal_writer writer;            ///< Stores the record.
  caf::weak_actor_ptr observer; ///< A `bootstrap_observer`. Weak, because it owns this actor.
};

/// The actor quits once the cluster is identified, or on an exit message.
bootstrap_actor spawn_bootstrap(caf::actor_system& system, bootstrap_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'290, kommander::cluster_identified)
KOMMANDER_LOCAL_MESSAGE(20'292, kommander::bootstrap_tick)
KOMMANDER_LOCAL_MESSAGE(20'293, kommander::bootstrap_rejected)
