/// Membership changes and leadership transfers, requested by operators or by the leader of partition 0.
#pragma once

#include <vector>

#include "actors/partition/snapshot/range_mover.hpp"
#include "actors/partition/stale_target_filter.hpp"

namespace kommander {

class group_changes {
public:
  /// `peers` returns the status of all peers of a leader.
  group_changes(local_replica& replica, pending_replies& callers, const range_mover& moves,
                const active_partitions& liveness, std::function<std::vector<peer_status>()> peers)
    : replica_{replica},
      replies_{callers},
      range_mover_{moves},
      liveness_{liveness},
      peers_{std::move(peers)} {}

  void handle(const group_request& request, const responder<group_report>& reply_to);
  void handle(const leader_transfer_request& request, responder<control_result> reply_to);
  void handle(const transfer_leadership& request, responder<operation_result> reply_to);
  void handle(const step_down& request, responder<operation_result> reply_to);

  /// Samples the last log index. True if it has not changed since the previous tick.
  bool tick();

private:
  struct log_sample {
    time_point due; ///< From this time on, a learner that lacks these entries lags.
    log_index last;
  };

  [[nodiscard]] std::vector<log_sample>::const_iterator due_sample() const;
  [[nodiscard]] group_report describe(status code) const;
  [[nodiscard]] std::string check_transfer_target(raft_id target) const;
  [[nodiscard]] std::optional<operation_result> check_transfer(raft_id target) const;
  [[nodiscard]] std::string explain_transfer(status code) const;
  [[nodiscard]] proposal_id add_admin_request(responder<operation_result> reply_to);

  local_replica& replica_;
  pending_replies& replies_;
  const range_mover& range_mover_;
  const active_partitions& liveness_;
  std::function<std::vector<peer_status>()> peers_;
  stale_target_filter target_filter_;
  log_index last_index_at_tick_;          ///< Last log index at the latest tick …
  log_index last_index_at_previous_tick_; ///< … and at the one before.
  std::vector<log_sample> samples_; ///< Of recent ticks, oldest first. Empty unless this is a leader with learners.
};

} // namespace kommander
