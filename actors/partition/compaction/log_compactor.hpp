/// Persists the state record and compacts the log, retaining the entries that followers or actors still need.
#pragma once

#include <map>

#include "actors/partition/apply/machine_driver.hpp"
#include "actors/partition/compaction/compaction_core.hpp"
#include "actors/partition/compaction/log_history.hpp"
#include "actors/partition/raft_storage.hpp"
#include "actors/partition/replica_monitor.hpp"

namespace kommander {

class log_compactor {
public:
  log_compactor(local_replica& replica, machine_driver& machine, raft_storage& writes, replica_monitor& watch,
                const snapshot_export& exports, const partition_parts& parts)
    : plan{parts,
           {parts.recovered.boundary.index,
            state_record_index(parts.recovered),
            machine.state().checkpoint(),
            {},
            machine.saves_on_request()}},
      replica_{replica},
      machine_{machine},
      storage_{writes},
      monitor_{watch},
      exports_{exports},
      disk_{*parts.disk},
      tail_{parts, parts.tails},
      history_{parts, parts.history},
      follower_grace_{parts.log_tail_grace},
      admission_{parts.admission} {
    on_state_record(parts.recovered.kept.value_or(state_snapshot{}));
  }

  void handle(const retain& request, const responder<operation_result>& reply_to);
  void handle(const retain_for_client& request, const responder<operation_result>& reply_to);
  void handle(const release& request, const responder<operation_result>& reply_to);
  void release_holds(const caf::actor_addr& owner);

  /// Call at exit, or the owners of holds pin the memory of the actor until they terminate.
  void demonitor_owners();

  /// True if the log still has the entries from `next` on, and they are small enough to retain for a feed.
  [[nodiscard]] bool may_hold_for_feed(log_index next) const;

  /// Keeps the entries from `next` on for all feeds. 0: none.
  void hold_for_feeds(log_index next);

  /// True if a backup or another reader of the HTTP port retains entries.
  [[nodiscard]] bool holds_for_client() const noexcept;

  /// Picks up the state machine's progress and compacts if due.
  void after_delivery();

  /// Starts the next compaction step, if one is due.
  void compact();

  /// Takes the result of `machine_driver::save`.
  void end_save(const failure_or<log_index>& durable);

  /// Writes the current step. Index 0 leaves the boundary unchanged.
  void write(log_position boundary) {
    storage_.compact(std::exchange(pending_state_record_, std::nullopt), boundary);
  }

  void on_compacted(const wal_compacted& result);

  /// Decides which entries to retain for followers. Aborts a snapshot transfer if the entries after it must go.
  void choose_tail();

  /// Decides how much history to retain for feeds that reconnect.
  void choose_history();

  /// True if the log currently retains history.
  [[nodiscard]] bool keeps_history() const noexcept {
    return history_bytes_ > 0;
  }

  /// Releases this partition's share of the node's tail budget.
  void drop_tail() {
    tail_.choose({}, plan.sizes(), {}, /*disk_is_low=*/false);
  }

  /// Replaces the replicated state. The log continues after its index.
  void install(replicated_state state);

  /// Partition 0 sends its snapshots even if the state machine exports nothing, because every node needs the map. The
  /// application's entries can then reach a new replica only through the log. So the log keeps them, and a snapshot is
  /// the last state record before them, which this returns. Null in all other cases.
  [[nodiscard]] const state_snapshot* record_before_kept_entries() const noexcept {
    return internal_record_ && machine_.state().last_delivered() ? &*internal_record_ : nullptr;
  }

  /// True if compaction needs no ticks.
  [[nodiscard]] bool is_idle() const noexcept {
    return !tail_.retains_entries() && plan.limit() != compaction_limit::failed_write && !plan.has_failed_save();
  }

  void describe(partition_status& result);

  compaction_core plan;

private:
  struct client_hold {
    client_hold(const admission_ptr& control, const consumer& client)
      : bytes{control, client_resource::retained_bytes, client} {}

    log_index index;
    admission_control::claim bytes;
  };

  void hold_for(const consumer& client, hold_id id, log_index index);
  void end_hold(hold_id id);
  void charge_client_holds();
  void save_if_due();
  void on_state_record(const state_snapshot& record);

  local_replica& replica_;
  machine_driver& machine_;
  raft_storage& storage_;
  replica_monitor& monitor_;
  const snapshot_export& exports_;
  const disk_state& disk_;
  log_tail tail_;
  log_history history_;
  std::uint64_t history_bytes_ = 0; ///< Last choice of `history_`.
  time_span follower_grace_;        ///< No entries are retained for a follower that is silent this long.
  std::optional<state_snapshot> pending_state_record_; ///< State record that the current step writes.
  /// The latest state record of partition 0, if it covers no entry of a state machine that cannot export. Index 0: the
  /// log has no record yet.
  std::optional<state_snapshot> internal_record_;
  std::map<caf::actor_addr, hold_id> hold_owners_;
  hold_id last_hold_id_ = 0;
  admission_ptr admission_;
  std::map<hold_id, client_hold> client_holds_;
};

/// The error message for a request for a compacted entry.
inline std::string explain_compacted(const local_replica& replica, log_index requested) {
  return "the log of " + replica.name() + " begins at " + to_string(replica.core().log().first()) + "; entry "
         + to_string(requested) + " has been compacted";
}

} // namespace kommander
