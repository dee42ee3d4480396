/// Checks and operator messages for a replica that may lack acknowledged entries. Pure.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "actors/raft/raft_core.hpp"

namespace kommander {

/// Explains why the replica is quarantined and what ends the quarantine. Empty: it votes normally. `damage`: the
/// corruption found at startup, if any.
inline std::string quarantine_reason(const raft_core& core, const std::string& damage,
                                     const std::function<std::string(raft_id)>& name_of) {
  const auto& doubts = core.restrictions();
  if (!core.is_quarantined() && !core.is_unconfirmed() && doubts.machine_index() <= core.log().last())
    return {};
  std::string cause = !core.is_quarantined() ? "the log has moved, or is a copy"
                      : !damage.empty()      ? damage
                                             : "the log is damaged or older, or the replica was on other nodes";
  if (doubts.is_polling_voters()) {
    std::string names;
    for (auto voter : doubts.pending_voters(core.configurations().current(), core.options().self))
      names += (names.empty() ? "" : ", ") + name_of(voter);
    return cause + ". The replica takes no part until more voters have responded: " + names + ". Start them. "
           + (core.is_quarantined() ? "If they have left the cluster, start this node with empty directories"
                                    : "If they are lost, and the old process has ended, and this is its newest disk, "
                                      "start this node once with trust_moved_log");
  }
  if (core.is_quarantined())
    return cause + ". The replica votes again when it has caught up with a leader, which the other voters must elect";
  if (core.is_unconfirmed())
    return cause + ". Until it has caught up, the replica votes only for a log with all entries of the other voters";
  return "the state machine holds entries up to " + to_string(doubts.machine_index()) + ", but the log ends at "
         + to_string(core.log().last())
         + ". Until it has caught up, the replica votes only for a log with these entries";
}

/// Returns an error if the state machine holds entries up to `machine_index` that no other replica can restore to this
/// log. It would then miss new entries that reuse those indexes. Empty: the replica may continue.
inline std::string unrecoverable_loss(const raft_core& core, log_index machine_index) {
  const auto* leads = std::get_if<leader>(&core.role());
  auto last = leads != nullptr ? leads->term_start_index - 1 : core.log().last();
  auto is_alone = core.configurations().current().is_only_voter(core.options().self) && !core.is_quarantined();
  if (machine_index <= last || (leads == nullptr && !is_alone))
    return {};
  return "the state machine of partition " + to_string(core.options().partition) + " holds entries up to "
         + to_string(machine_index) + ", but the log ends at " + to_string(last)
         + ", and no other voter has brought the lost entries. Restore a backup. A node without peers can also go on "
           "with the state machine's data: stop it, and use kommanderctl disk recover --force (recover_offline)";
}

/// True on the first start after `recover_offline` if the state machine holds entries that the log had lost. `configs`:
/// the configuration entries in the recovered log.
inline bool follows_offline_recovery(const raft_core& core, const std::vector<entry>& configs,
                                     log_index machine_index) {
  return !configs.empty() && configs.back().type == recovery_entry_type && machine_index >= configs.back().index
         && configs.back().term == core.log().last_position().term && !core.is_leader() && !core.is_quarantined();
}

} // namespace kommander
