/// Determines where delivery resumes after startup, from the log and the state machine's durable state.
#pragma once

#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/common/log_metadata.hpp"
#include "actors/partition/compaction/log_compactor.hpp"
#include "actors/partition/quarantine_checks.hpp"

namespace kommander {

class machine_recovery {
public:
  machine_recovery(local_replica& replica, replica_owner& owner, machine_driver& machine, log_compactor& compactor,
                   const partition_parts& parts)
    : replica_{replica},
      owner_{owner},
      machine_{machine},
      compactor_{compactor},
      disk_{*parts.disk},
      recovered_configs_{parts.recovered.configs},
      cluster_id_{parts.cluster},
      former_clusters_{parts.former_clusters},
      had_broken_import_{parts.had_broken_import},
      restarts_for_reseed_{!parts.previous_failure.empty()} {}

  /// Asks a `full_state_machine` for its durable index. Delivery waits for the response.
  void begin() {
    if (!machine_.handles.full) {
      machine_.begin_delivery();
      replica_.notify_node(restore_started{replica_.id, machine_.delivery.handled()});
      return machine_.state().missing_up_to() ? machine_.halt_for_missing_entries() : owner_.after_delivery();
    }
    // An only voter can get no snapshot. It is the survivor of an offline recovery, whose operator has chosen its data.
    const auto& core = replica_.core();
    if (had_broken_import_ && !core.configurations().current().is_only_voter(core.options().self))
      machine_.halt_for_broken_import(std::nullopt);
    // Entries that commit before the response arrives are still in the log.
    auto on_response = [this, delivered = machine_.state().last_delivered()](const durable_state& reply) {
      if (replica_.is_running())
        on_durable_state(reply, delivered);
    };
    auto on_error = [this](const caf::error& reason) {
      if (replica_.is_running() && replica_.id && restarts_for_reseed_)
        on_durable_state({.index = {}, .cluster = cluster_id_}, {}); // the import may replace damaged data
      else if (replica_.is_running() && (replica_.id || !machine_.halted()))
        machine_.halt_or_fail(halt_cause::untrusted,
                              machine_.name() + " did not report its durable index: " + machine_.text_of(reason));
    };
    machine_.ask<durable_state>(machine_.handles.full, get_durable_index{replica_.id, cluster_id_, disk_.reserve_bytes},
                                on_response, on_error);
  }

  /// After an offline recovery, moves the log past the state machine's index as if a snapshot had been installed. Later
  /// replicas then get those entries by snapshot, and the state machine misses no new entry.
  void fast_forward_log() {
    const auto& core = replica_.core();
    auto at = core.restrictions().machine_index();
    auto last = core.log().last();
    if (at <= last || core.applied_index() != last || core.is_quarantined() || core.is_leader()
        || !core.configurations().current().is_only_voter(core.options().self))
      return;
    replica_.log.warn("{}: the log has lost the entries after {}. It continues after {} with the state machine's data",
                      replica_.name(), last.value(), at.value());
    auto state = machine_.state();
    state.commit({at, {}, {}, entry_kind::noop, {}, {}});
    compactor_.install(std::move(state));
    replica_.step(fast_forward_input{});
  }

  /// A joining node starts partition 0 before it knows its cluster, so it checks the state machine's data only now.
  void check_joined_cluster() {
    if (unverified_cluster_ == 0 || !replica_.is_running())
      return;
    const auto& map = machine_.state().map().map();
    // A map from before this node's admission may predate a recovery, which changes the id.
    if (!std::ranges::contains(map.roster.members, replica_.core().options().self, &member_info::id))
      return;
    if (auto stored = std::exchange(unverified_cluster_, 0); stored != map.cluster)
      replica_.fail(foreign_data_error(stored, map.cluster));
  }

private:
  /// `delivered`: the last entry that the state machine received before the restart, according to the log.
  void on_durable_state(const durable_state& reply, log_index delivered) {
    const auto& core = replica_.core();
    if (machine_.awaits_rebuild())
      return;
    if (auto mismatch = check_cluster(reply))
      return replica_.fail(*std::move(mismatch));
    if (reply.index && cluster_id_ == 0)
      unverified_cluster_ = reply.cluster;
    machine_.update_size(reply);
    machine_.exports_under_writes = reply.exports_under_writes;
    if (!reply.directory.empty())
      disk_.watch(reply.directory);
    if (machine_.has_broken_import()) // its index says nothing about its data
      return machine_.begin_delivery();
    auto durable = reply.index;
    auto jumps = follows_offline_recovery(core, recovered_configs_, durable);
    if (auto reason = unrecoverable_loss(core, durable); !reason.empty() && !jumps)
      return replica_.fail(std::move(reason));
    auto record_index = compactor_.plan.record_index();
    auto needed = std::min(record_index, delivered);
    if (durable < needed && machine_.handles.store && !machine_.state().missing_up_to()
        && !core.configurations().current().is_only_voter(core.options().self))
      return machine_.begin_rebuild();
    if (!replica_.id && durable < std::max(machine_.state().missing_up_to(), needed))
      return machine_.halt_for_missing_entries();
    if (durable < needed && !restarts_for_reseed_)
      return replica_.fail(
        machine_.name() + " holds entries up to " + to_string(durable) + ", but this node's log begins after "
        + to_string(record_index)
        + " and may lack the entries in between; give the state machine its data back, or take the leader's state"
        + reseed_advice(replica_));
    compactor_.plan.set_durable_index(durable);
    machine_.delivery.skip_until(durable, reply.results);
    replica_.step(machine_index_input{jumps ? std::max(durable, core.log().last() + 1) : durable});
    if (jumps && core.applied_index() < core.log().last())
      replica_.step(fast_forward_input{});
    machine_.begin_delivery();
    replica_.notify_node(restore_started{replica_.id, std::max(durable, record_index)});
    owner_.after_delivery();
  }

  /// With another cluster's data, the state machine would skip entries. The id is required even for an empty state, so
  /// that its absence shows at the first start, and not at a restart in production.
  [[nodiscard]] std::optional<std::string> check_cluster(const durable_state& reply) const {
    if (reply.cluster == cluster_id_)
      return std::nullopt;
    if (reply.cluster == 0)
      return fmt::format("durable_state::cluster is 0 for {}, but must tell whose data the state machine has; return "
                         "the stored id, or without one, store and return get_durable_index::cluster",
                         replica_.name());
    if (!reply.index || cluster_id_ == 0 || std::ranges::contains(former_clusters_, reply.cluster))
      return std::nullopt;
    return foreign_data_error(reply.cluster, cluster_id_);
  }

  [[nodiscard]] std::string foreign_data_error(std::uint64_t stored, std::uint64_t own) const {
    return fmt::format("the state machine has data of cluster {} for {}, but this node belongs to cluster {}; start it "
                       "with the data of this cluster, or with an empty directory",
                       format_cluster_id(stored), replica_.name(), format_cluster_id(own));
  }

  local_replica& replica_;
  replica_owner& owner_;
  machine_driver& machine_;
  log_compactor& compactor_;
  disk_state& disk_;
  const std::vector<entry>& recovered_configs_; ///< Configuration entries in the log at startup.
  std::uint64_t cluster_id_;
  std::uint64_t unverified_cluster_ = 0; ///< Of the state machine's data, until `check_joined_cluster` has compared it.
  const std::vector<std::uint64_t>& former_clusters_;
  bool had_broken_import_;
  bool
    restarts_for_reseed_; ///< The replica applies nothing to its old state, and fails again unless it gets a new one.
};

} // namespace kommander
