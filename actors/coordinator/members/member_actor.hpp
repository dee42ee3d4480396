/// Actor of each node for its own membership, and for requests here to change other members.
#pragma once

#include <memory>

#include "actors/coordinator/members/join_tracker.hpp"
#include "actors/coordinator/members/own_membership.hpp"
#include "actors/partition/partition_actor.hpp"
#include "actors/peers/node_caller_actor.hpp"
#include "actors/swim/liveness_message.hpp"
#include "actors/wal_scheduler/wal_writer_actor.hpp"

namespace kommander {

struct system_leader_known {
  bool known = false;       ///< True if this node knows a leader of partition 0.
  std::string failure = {}; ///< Why this node's replica of partition 0 has stopped. Empty: it runs.
};

/// Answered when this node is a voter in the cluster and in its partitions, or after this time without progress.
struct await_voter {
  std::chrono::milliseconds timeout{60'000};
};

struct join_hindered {
  partition_id partition;
  bool hindered = false; ///< True if the partition needs a snapshot that its leader's state machine cannot export.
};

/// Sent to itself while a caller waits or a request is necessary.
struct member_tick {};

using join_observer = cafx::typed<void(join_progress)>;

/// The answer to `change_membership` comes when the roster has the change, or after the time-out.
using member_actor = cafx::typed<membership_result(change_membership), membership_result(await_voter), void(map_update),
                                 void(system_leader_known), void(join_hindered), void(liveness_changed),
                                 void(own_votes), void(wal_metadata_set), void(member_tick)>;

/// Key in the log of a node that has left its cluster, and must not start again with this log.
inline constexpr const char* left_cluster_key = "left_cluster";

struct member_parts {
  member_options options;
  node_caller_actor caller;
  std::shared_ptr<const node_directory> links;
  wal_writer writer;            ///< Stores `left_cluster_key`.
  caf::weak_actor_ptr observer; ///< A `join_observer` and `status_actor`. Weak, because it owns this actor.
};

/// The actor ends with an exit message, and answers all callers before.
member_actor spawn_member(caf::actor_system& system, member_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'300, kommander::system_leader_known)
KOMMANDER_LOCAL_MESSAGE(20'301, kommander::await_voter)
KOMMANDER_LOCAL_MESSAGE(20'302, kommander::join_hindered)
KOMMANDER_LOCAL_MESSAGE(20'303, kommander::member_tick)
KOMMANDER_LOCAL_MESSAGE(20'304, kommander::own_votes)
