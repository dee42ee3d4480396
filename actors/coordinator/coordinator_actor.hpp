/// Actor of each node that accepts changes of the partition map. On the node that leads partition 0, it also sends the
/// requests of the duties: split_merge_driver, growth_core, roster_manager, balance_core and placement_core.
#pragma once

#include <optional>

#include "actors/coordinator/members/roster_manager.hpp"
#include "actors/coordinator/placement/balance_core.hpp"
#include "actors/coordinator/placement/placement_core.hpp"
#include "actors/coordinator/split_merge/driver.hpp"
#include "actors/coordinator/split_merge/growth_core.hpp"
#include "actors/partition/partition_actor.hpp"
#include "actors/peers/node_caller_actor.hpp"
#include "actors/swim/liveness_message.hpp"
#include "kommander/messages.hpp"

namespace kommander {

/// Term in which this node leads partition 0 and is ready. Unset: it does not lead.
struct system_leadership {
  std::optional<raft_term> term;
  std::uint32_t first_machine_version = 1; ///< Version of the state machine for the first map, if there is none yet.
  std::uint8_t first_format = 1;           ///< Format of that map.
};

/// Sent to itself while a duty or a caller needs the time.
struct coordinator_tick {};

/// Sent to itself for the next measurement, or the next planned move of leaders or replicas.
struct move_alarm {
  std::uint64_t number = 0; ///< Only the last alarm has an effect.
};

/// Requests the work without progress, for `node_status::stalled` and `node_status::blocked_resizes`.
struct stall_question {};

struct stall_list {
  std::vector<stalled_work> work;
  std::vector<blocked_resize> resizes;
};

/// The answer to `change_partitions` comes when the operation has ended, or after the time-out. Without `wait`, it comes
/// when partition 0 has answered.
using coordinator_actor = cafx::typed<change_result(change_partitions), progress_report(progress_request),
                                      void(map_update), void(system_leadership), void(liveness_changed),
                                      void(coordinator_tick), void(move_alarm), stall_list(stall_question)>;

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

/// The actor ends with an exit message, and answers all callers before.
coordinator_actor spawn_coordinator(caf::actor_system& system, coordinator_parts parts);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'280, kommander::system_leadership)
KOMMANDER_LOCAL_MESSAGE(20'281, kommander::coordinator_tick)
KOMMANDER_LOCAL_MESSAGE(20'282, kommander::move_alarm)
KOMMANDER_LOCAL_MESSAGE(20'283, kommander::stall_question)
KOMMANDER_LOCAL_MESSAGE(20'284, kommander::stall_list)
