/// Per-node actor that accepts partition map changes. On the leader of partition 0, it also runs the coordinator tasks:
/// split_merge_driver, growth_core, roster_manager, balance_core and placement_core.
#pragma once

#include <optional>

#include "actors/coordinator/members/roster_manager.hpp"
#include "actors/coordinator/placement/balance_core.hpp"
#include "actors/coordinator/placement/placement_core.hpp"
#include "actors/coordinator/split_merge/driver.hpp"
#include "actors/coordinator/split_merge/growth_core.hpp"
#include "actors/partition/partition_actor.hpp"
#include "actors/rpc/node_caller_actor.hpp"
#include "actors/swim/liveness_message.hpp"
#include "kommander/messages.hpp"

namespace kommander {

/// The term in which this node is the ready leader of partition 0, if it is.
struct system_leadership {
  std::optional<raft_term> term;
  std::uint32_t initial_machine_version = 1; ///< State machine version for the initial map, if there is none yet.
  std::uint8_t initial_format = 1;           ///< Format of that map.
};

/// Timer message, sent while a task or a caller has a deadline.
struct coordinator_tick {};

/// Timer message for the next size measurement, leader transfer or replica move.
struct planning_timer {
  std::uint64_t number = 0; ///< Only the most recent timer has an effect.
};

/// Requests the data for `node_status::stalled` and `node_status::blocked_resizes`.
struct stall_request {};

struct stall_list {
  std::vector<stalled_work> work;
  std::vector<blocked_resize> resizes;
};

/// Responds to `change_partitions` when the operation finishes or the request times out. Without `wait`, it responds as
/// soon as partition 0 has.
using coordinator_actor = cafx::typed<change_result(change_partitions), progress_report(progress_request),
                                      void(map_update), void(system_leadership), void(liveness_changed),
                                      void(coordinator_tick), void(planning_timer), stall_list(stall_request)>;

struct coordinator_parts {
  coordinator_options options;
  membership_options members;
  balancer_options balancer;
  placement_options placement;
  node_caller_actor caller;
  std::shared_ptr<node_counters> counters = std::make_shared<node_counters>();
  growth_options growth = {};
  caf::weak_actor_ptr node = {}; ///< The raft actor, for its diagnosis.
};

/// On an exit message, the actor responds to all waiting callers and quits.
coordinator_actor spawn_coordinator(caf::actor_system& system, coordinator_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'280, kommander::system_leadership)
KOMMANDER_LOCAL_MESSAGE(20'281, kommander::coordinator_tick)
KOMMANDER_LOCAL_MESSAGE(20'282, kommander::planning_timer)
KOMMANDER_LOCAL_MESSAGE(20'283, kommander::stall_request)
KOMMANDER_LOCAL_MESSAGE(20'284, kommander::stall_list)
