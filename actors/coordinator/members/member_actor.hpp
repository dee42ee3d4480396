/// Per-node actor that manages the node's own membership and handles local requests to change other members.
#pragma once

#include <memory>

#include "actors/coordinator/members/join_tracker.hpp"
#include "actors/coordinator/members/local_membership.hpp"
#include "actors/partition/partition_actor.hpp"
#include "actors/rpc/node_caller_actor.hpp"
#include "actors/swim/liveness_message.hpp"
#include "actors/wal_scheduler/wal_writer_actor.hpp"

namespace kommander {

struct system_leader_known {
  bool known = false;       ///< True if this node knows a leader of partition 0.
  std::string failure = {}; ///< Why the local replica of partition 0 has stopped. Empty while it runs.
};

/// Completes when this node votes in the cluster and in its partitions, or after `timeout` without progress.
struct await_voter {
  std::chrono::milliseconds timeout{60'000};
};

struct join_blocked {
  partition_id partition;
  bool blocked = false; ///< True if the partition needs a snapshot that its leader's state machine cannot export.
};

/// Timer message, sent while a caller is waiting or a request is needed.
struct member_tick {};

using join_observer = cafx::typed<void(join_progress)>;

/// Responds to `change_membership` when the roster reflects the change or the request times out.
using member_actor = cafx::typed<membership_result(change_membership), membership_result(await_voter), void(map_update),
                                 void(system_leader_known), void(join_blocked), void(liveness_changed),
                                 void(local_voting_state), void(wal_metadata_set), void(member_tick)>;

/// Metadata key that marks the log of a node that has left its cluster. The node must not restart from that log.
inline constexpr const char* left_cluster_key = "left_cluster";

struct member_parts {
  member_options options;
  node_caller_actor caller;
  std::shared_ptr<const node_directory> links;
  wal_writer writer;            ///< Stores `left_cluster_key`.
  caf::weak_actor_ptr observer; ///< A `join_observer` and `status_actor`. Weak, because it owns this actor.
};

/// On an exit message, the actor responds to all waiting callers and quits.
member_actor spawn_member(caf::actor_system& system, member_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'300, kommander::system_leader_known)
KOMMANDER_LOCAL_MESSAGE(20'301, kommander::await_voter)
KOMMANDER_LOCAL_MESSAGE(20'302, kommander::join_blocked)
KOMMANDER_LOCAL_MESSAGE(20'303, kommander::member_tick)
KOMMANDER_LOCAL_MESSAGE(20'304, kommander::local_voting_state)
