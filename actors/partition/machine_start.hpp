/// Finds the entry at which delivery begins after a start, from the log and the durable state of the state machine.
#pragma once

#include <algorithm>

#include "actors/common/log_metadata.hpp"
#include "actors/partition/log_compactor.hpp"
#include "actors/partition/quarantine_text.hpp"

namespace kommander {

class machine_start {
public:
  machine_start(local_replica& replica, replica_owner& owner, machine_driver& machine, log_compactor& compactor,
                const partition_parts& parts)
    : replica_{replica},
      owner_{owner},
      machine_{machine},
      compactor_{compactor},
      disk_{*parts.disk},
      configs_{parts.recovered.configs},
      cluster_{parts.cluster},
      former_clusters_{parts.former_clusters},
      restarts_for_reseed_{!parts.former_failure.empty()} {}

  /// Asks a `full_state_machine` for its durable index. Delivery waits for the answer.
  void begin() {
    if (!machine_.handles.full) {
      machine_.begin_delivery();
      replica_.tell(restore_started{replica_.id, machine_.delivery.handled()});
      return machine_.state().lacks() ? machine_.halt_for_lack() : owner_.after_delivery();
    }
    // Entries that are committed until the answer arrives are in the log.
    auto told = [this, delivered = machine_.state().last_delivered()](const durable_state& reply) {
      if (replica_.works())
        on_durable_state(reply, delivered);
    };
    auto refused = [this](const caf::error& why) {
      if (replica_.works() && replica_.id && restarts_for_reseed_)
        on_durable_state({}, {}); // the import may replace damaged data
      else if (replica_.works() && (replica_.id || !machine_.halted()))
        machine_.halt_or_fail(halt_cause::doubted,
                              machine_.name() + " did not report its durable index: " + machine_.text_of(why));
    };
    machine_.ask<durable_state>(machine_.handles.full, get_durable_index{replica_.id, cluster_, disk_.reserve_bytes},
                                told, refused);
  }

  /// After a recovery, the log continues behind the state machine's entries, as after a snapshot. So later replicas get these
  /// entries with a snapshot, and the state machine misses no new one.
  void jump_to_machine() {
    const auto& core = replica_.core();
    auto at = core.doubts().machine_index();
    auto last = core.log().last();
    if (at <= last || core.applied_index() != last || core.is_quarantined() || core.is_leader()
        || !core.configurations().current().is_only_voter(core.options().self))
      return;
    replica_.log.warn("{}: the log has lost the entries after {}. It continues after {} with the state machine's data",
                      replica_.name(), last.value(), at.value());
    auto state = machine_.state();
    state.commit({at, {}, {}, entry_kind::noop, {}, {}});
    compactor_.install(std::move(state));
    replica_.step(jump_input{});
  }

private:
  /// `delivered`: last entry that the state machine had received before the start, as far as the log shows.
  void on_durable_state(const durable_state& reply, log_index delivered) {
    const auto& core = replica_.core();
    if (machine_.has_lost_state())
      return;
    if (reply.index && is_foreign(reply.cluster))
      return replica_.fail("the state machine has data of cluster " + cluster_text(reply.cluster) + " for "
                           + replica_.name() + ", but this node belongs to cluster " + cluster_text(cluster_)
                           + "; start it with the data of this cluster, or with an empty directory");
    machine_.take_size(reply);
    machine_.exports_under_writes = reply.exports_under_writes;
    if (!reply.directory.empty())
      disk_.watch(reply.directory);
    auto durable = reply.index;
    auto jumps = follows_recovery(core, configs_, durable);
    if (auto reason = lost_for_good(core, durable); !reason.empty() && !jumps)
      return replica_.fail(std::move(reason));
    auto kept = compactor_.plan.kept();
    auto needed = std::min(kept, delivered);
    if (durable < needed && machine_.handles.store && !machine_.state().lacks()
        && !core.configurations().current().is_only_voter(core.options().self))
      return machine_.begin_rebuild();
    if (!replica_.id && durable < std::max(machine_.state().lacks(), needed))
      return machine_.halt_for_lack();
    if (durable < needed && !restarts_for_reseed_)
      return replica_.fail(
        machine_.name() + " holds entries up to " + to_string(durable) + ", but this node's log begins after "
        + to_string(kept)
        + " and may lack the entries in between; give the state machine its data back, or take the leader's state"
        + reseed_advice(replica_));
    compactor_.plan.machine_holds(durable);
    machine_.delivery.skip_until(durable, reply.results);
    replica_.step(machine_holds_input{jumps ? std::max(durable, core.log().last() + 1) : durable});
    if (jumps && core.applied_index() < core.log().last())
      replica_.step(jump_input{});
    machine_.begin_delivery();
    replica_.tell(restore_started{replica_.id, std::max(durable, kept)});
    owner_.after_delivery();
  }

  /// True for another cluster than that of this node, and of its log before a recovery.
  [[nodiscard]] bool is_foreign(std::uint64_t cluster) const {
    return cluster != 0 && cluster_ != 0 && cluster != cluster_ && std::ranges::count(former_clusters_, cluster) == 0;
  }

  local_replica& replica_;
  replica_owner& owner_;
  machine_driver& machine_;
  log_compactor& compactor_;
  disk_state& disk_;
  const std::vector<entry>& configs_; ///< Configurations in the log at the start.
  std::uint64_t cluster_;
  const std::vector<std::uint64_t>& former_clusters_;
  bool
    restarts_for_reseed_; ///< True if the replica applies nothing to the old state, and fails again without a new one.
};

} // namespace kommander
