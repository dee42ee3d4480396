/// Reports the leader and the state of this replica: to the node, to the log and to the status.
#pragma once

#include "actors/common/voter_clocks.hpp"
#include "actors/partition/machine_driver.hpp"
#include "actors/partition/replica_watch.hpp"

namespace kommander {

class replica_reports {
public:
  replica_reports(const local_replica& replica, const machine_driver& machine, const partition_parts& parts)
    : replica_{replica},
      machine_{machine},
      counters_{*parts.counters},
      disk_{*parts.disk},
      damage_{parts.recovered.damage} {}

  /// Tells the node a change of the leadership.
  void report();

  /// Tells the node the end of the restore, once. True if it has told it now.
  bool report_restored();

  /// Logs the members that do not answer while there is no leader. Call it with each tick.
  void report_missing();

  /// True if the last report has named this node as the leader.
  [[nodiscard]] bool has_led() const noexcept {
    return reported_.leader == replica_.core().options().self;
  }

  /// True if the voters find the log clock behind, but are too few to move it, and the node still polls the others.
  [[nodiscard]] bool awaits_clock() const {
    return replica_.ticket_clock.uncertainty().count() > 0 && replica_.now() < poll_wait_end_;
  }

  void note_vote(raft_id voter, raft_term term, const vote_reply& vote);
  void note_heartbeat(const heartbeat& beat);
  void note_unknown_sender(raft_id sender);

  /// Returns the status, as far as the core, the state machine and `watch` know it.
  [[nodiscard]] partition_status describe(const replica_watch& watch) const;

private:
  void note_clock(raft_id voter, std::uint64_t wall);
  void report_quarantine();
  [[nodiscard]] std::optional<served_keys> keys_for_workers();
  [[nodiscard]] bool is_ready() const noexcept;
  [[nodiscard]] std::string explain_quarantine() const;
  [[nodiscard]] std::string explain_failure() const;

  const local_replica& replica_;
  const machine_driver& machine_;
  node_counters& counters_;
  const disk_state& disk_;
  const std::string& damage_; ///< Finding of this start in the log; may be empty.
  voter_clocks clocks_;
  raft_term clocks_term_; ///< Election in which `clocks_` were read.
  time_point poll_wait_end_{};
  leadership reported_;
  std::optional<served_keys> served_; ///< Keys at the last report as a leader.
  log_index served_from_;             ///< Commit index at their last change.
  bool restored_ = false;             ///< True if the node knows the end of the restore.
  bool quarantined_ = false;          ///< True if the last line about the quarantine has begun one.
  bool campaigned_ = false;           ///< True if the replica campaigned at the last report.
  bool snapshot_required_ = false;    ///< True if the leader's last heartbeat has said so.
  time_point missing_log_due_{};      ///< Next time to log the members that do not answer.
  time_point sender_log_due_{};       ///< Next time to log an unknown sender.
};

} // namespace kommander
