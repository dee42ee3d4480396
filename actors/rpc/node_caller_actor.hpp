/// Sends requests to a partition's leader, local or remote, and serves requests from other nodes.
///
/// Each request is sent at most once; retries belong to actors/routing.
///
/// A remote CAF request would never complete after a lost connection, so a call and its response are separate one-way
/// messages, and every request completes in bounded time. If there is no connection to the leader, or to the target of
/// a `status_call`, a third member relays the request.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "actors/rpc/node_calls.hpp"
#include "actors/rpc/node_directory.hpp"
#include "actors/rpc/node_request.hpp"
#include "kommander/messages.hpp"
#include "kommander/transport.hpp"

namespace kommander {

/// Self-message that fires periodically while requests are pending.
struct caller_tick {};

/// Self-message that sends the calls and responses that have gathered before it.
struct caller_flush {};

/// The partition has a new leader. Requests to the former one may be lost.
struct leader_moved {
  partition_id partition;
};

/// The local actor that knows the leaders.
using leader_source = cafx::typed<leader_result(get_leader)>;

/// `bootstrap_request` to node `peer`, or from it.
struct bootstrap_call {
  raft_id peer;
  bootstrap_request what;
};

/// Asks whether a node at `address` may replace member `lost`, which has the same name and another disk.
struct replacement_request {
  raft_id lost;
  endpoint address;
};

/// Granted if the member is dead and the new node listens at its address, so a wrong name cannot evict a live member.
struct replacement_permission {
  bool granted = false;
};

/// Serves requests addressed to the node itself rather than to a partition. It also forwards `leader_moved`.
using node_request_handler =
  cafx::typed<load_report(leader_load_request), progress_report(progress_request), bootstrap_reply(bootstrap_call),
              replacement_permission(replacement_request), status_report(status_request),
              control_result(erasure_request), void(leader_moved)>;

/// Request to node `to`, which passes it to the leader of partition 0.
struct contact_request {
  raft_id to;
  member_request what;
};

/// `leader_load_request` to node `of`.
struct leader_load_call {
  raft_id of;
};

/// `status_request` to node `of`.
struct status_call {
  raft_id of;
  status_request what;
};

/// `erasure_request` to node `of`.
struct erasure_call {
  raft_id of;
  erasure_request what;
};

/// `read_applied` to the replica on node `of`. 0: to the leader.
struct replica_read_call {
  raft_id of;
  read_applied what;
};

/// True if the request had no effect and a retry from this node may succeed. `stopping` may refer to this very node.
inline bool is_transient_failure(status code) noexcept {
  auto how = retry_of(code);
  return how == retry::same_node || how == retry::after_backoff
         || (how == retry::other_node && code != status::stopping);
}

/// A request completes with the response from the partition's leader or the addressed node, or with one of these codes.
/// Unless stated otherwise, it then had no effect:
///  - `node_is_not_leader`: no leader is known, or there is no connection to it.
///  - `unknown_partition`: the partition does not run on the node that should lead it.
///  - `proposal_queue_full`: too many requests are open on this node, or from this node on the other one.
///  - `proposal_timeout`: no response in time, soon after a leader change, or before a disconnect. The effect is unknown.
///  - `restore_in_progress`: this node is not in the other node's roster, which may be stale.
///  - `stopping`: this node is stopping.
///  - `replication_failed`: this node or the partition is stopping. The effect is unknown.
using node_caller_actor =
  cafx::typed<control_result(control_proposal), range_part(range_export), group_report(group_request),
              control_result(contact_request), control_result(leader_transfer_request), load_report(leader_load_call),
              progress_report(progress_request), bootstrap_reply(bootstrap_call), forwarded_reply(forwarded_request),
              status_report(status_call), control_result(erasure_call), applied_page(replica_read_call),
              void(node_calls), void(leader_moved), void(caller_tick), void(caller_flush)>;

/// The requests that a local replica serves for any node.
using replica_handle =
  cafx::typed<control_result(control_proposal), range_part(range_export), group_report(group_request),
              control_result(leader_transfer_request), query_result(query), applied_page(read_applied)>;

struct node_caller_parts {
  raft_id self;
  caf::weak_actor_ptr
    node; ///< `leader_source`, `node_request_handler` and `log_actor`. Weak, because it owns this actor.
  std::shared_ptr<const node_directory> links;
  std::function<replica_handle(partition_id)> find_replica; ///< Returns an invalid handle if there is none here.
  std::chrono::milliseconds timeout{11'000};                ///< Must exceed the partitions' `proposal_timeout`.
  /// Limit on pending requests, and on in-flight calls per peer. Most are application requests;
  /// `forwarder_parts::open_max` is lower to leave capacity for the rest.
  std::size_t open_max = 4096;
  /// Maximum size of a response, in bytes. Links must accept it.
  std::size_t body_bytes_max = response_bytes_max + (std::size_t{64} << 10);
  /// True if this node would bootstrap a cluster without asking anyone, were its disk empty. It then admits no second node.
  bool bootstraps_alone = false;
};

/// An exit message stops the actor, which first responds to all callers.
node_caller_actor spawn_node_caller(caf::actor_system& system, node_caller_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'310, kommander::caller_tick)
KOMMANDER_LOCAL_MESSAGE(20'317, kommander::caller_flush)
KOMMANDER_LOCAL_MESSAGE(20'321, kommander::leader_moved)
KOMMANDER_LOCAL_MESSAGE(20'311, kommander::contact_request)
KOMMANDER_LOCAL_MESSAGE(20'312, kommander::leader_load_call)
KOMMANDER_LOCAL_MESSAGE(20'313, kommander::status_call)
KOMMANDER_LOCAL_MESSAGE(20'314, kommander::bootstrap_call)
KOMMANDER_LOCAL_MESSAGE(20'291, kommander::bootstrap_reply)
KOMMANDER_LOCAL_MESSAGE(20'315, kommander::replacement_request)
KOMMANDER_LOCAL_MESSAGE(20'316, kommander::replacement_permission)
KOMMANDER_LOCAL_MESSAGE(20'747, kommander::replica_read_call)
KOMMANDER_LOCAL_MESSAGE(20'663, kommander::erasure_call)
