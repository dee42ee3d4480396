/// Stores the library's state beside the log and compacts the log, except for the entries that followers or actors need.
#pragma once

#include <map>

#include "actors/partition/compaction_core.hpp"
#include "actors/partition/durable_vote_and_log.hpp"
#include "actors/partition/log_history.hpp"
#include "actors/partition/machine_driver.hpp"
#include "actors/partition/replica_watch.hpp"

namespace kommander {

class log_compactor {
public:
  log_compactor(local_replica& replica, machine_driver& machine, durable_vote_and_log& writes, replica_watch& watch,
                const snapshot_export& exports, const partition_parts& parts)
    : plan{parts, {parts.recovered.boundary.index, kept_index(parts.recovered), machine.state().checkpoint(), {}}},
      replica_{replica},
      machine_{machine},
      writes_{writes},
      watch_{watch},
      exports_{exports},
      disk_{*parts.disk},
      tail_{parts, parts.tails},
      history_{parts, parts.history},
      grace_{parts.log_tail_grace},
      admission_{parts.admission} {}

  void handle(const retain& request, const responder<operation_result>& to);
  void handle(const retain_for_client& request, const responder<operation_result>& to);
  void handle(const release& request, const responder<operation_result>& to);
  void release_holds(const caf::actor_addr& owner);

  /// True if the log has the entries from `next` on, and they are few enough to stay for a feed.
  [[nodiscard]] bool may_hold_for_feed(log_index next) const;

  /// Keeps the entries from `next` on for all feeds. 0: none.
  void hold_for_feeds(log_index next);

  /// Takes the progress of the state machine, and compacts if that is due.
  void after_delivery();

  /// Begins the next step, if one is due.
  void compact();

  /// Writes the present step. Index 0: the boundary stays.
  void write(log_position boundary) {
    writes_.compact(std::exchange(state_, std::nullopt), boundary);
  }

  void on_compacted(const wal_compacted& result);

  /// Decides which entries stay for followers. A transfer ends if the entries after its snapshot cannot stay.
  void choose_tail();

  /// Decides how many recent entries stay for feeds that return.
  void choose_history();

  /// True if the log keeps such entries now.
  [[nodiscard]] bool keeps_history() const noexcept {
    return history_bytes_ > 0;
  }

  /// Gives the share in the node's limit for tails back.
  void drop_tail() {
    tail_.choose({}, plan.sizes(), {}, false);
  }

  /// Replaces the library's state, because the log continues after it.
  void install(replicated_state state);

  /// True if the log needs no ticks.
  [[nodiscard]] bool rests() const noexcept {
    return !tail_.holds() && plan.limit() != compaction_limit::failed_write;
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

  local_replica& replica_;
  machine_driver& machine_;
  durable_vote_and_log& writes_;
  replica_watch& watch_;
  const snapshot_export& exports_;
  const disk_state& disk_;
  log_tail tail_;
  log_history history_;
  std::uint64_t history_bytes_ = 0;     ///< Last choice of `history_`.
  time_span grace_;                     ///< Silence of a follower after which it keeps no entries.
  std::optional<state_snapshot> state_; ///< State that the present step keeps.
  std::map<caf::actor_addr, hold_id> hold_owners_;
  hold_id last_hold_ = 0;
  admission_ptr admission_;
  std::map<hold_id, client_hold> client_holds_;
};

/// Returns the error for a request of the compacted entry `wanted`.
inline std::string explain_compacted(const local_replica& replica, log_index wanted) {
  return "the log of " + replica.name() + " begins at " + to_string(replica.core().log().first()) + "; entry "
         + to_string(wanted) + " is compacted away";
}

} // namespace kommander
