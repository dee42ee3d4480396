/// Turns proposals, decisions and checkpoints into entries, or refuses them with the reason. The leader also rolls back the
/// proposals that were not decided in time, and hands over if its disk is full.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "actors/partition/range_mover.hpp"
#include "actors/partition/room_rule.hpp"

namespace kommander {

class proposal_admission {
public:
  /// `set_timer` must cause a call of `admit_deferred` after the given time.
  proposal_admission(local_replica& replica, machine_driver& machine, replies& callers, const range_mover& moves,
                     const partition_parts& parts, std::function<void(std::chrono::milliseconds)> set_timer)
    : replica_{replica},
      machine_{machine},
      replies_{callers},
      moves_{moves},
      limits_{parts},
      budget_{*parts.proposals},
      counters_{*parts.counters},
      disk_{*parts.disk},
      set_timer_{std::move(set_timer)} {}

  void handle(propose& request, responder<propose_result> to);
  void handle(propose_batch& request, responder<propose_batch_result> to);
  void handle(const commit_proposal& request, responder<propose_result> to);
  void handle(const rollback_proposal& request, responder<propose_result> to);
  void handle(const checkpoint& request, responder<propose_result> to);

  /// False if this node has stopped leading, or if the key has moved. The forwarder can then find the right leader.
  [[nodiscard]] bool leads(std::uint32_t key_hash) const;

  /// Returns the charge of a request that this replica does not propose.
  void decline(queue_cost cost);

  /// Admits the deferred proposals once their `not_before` has passed.
  void admit_deferred();
  void fail_deferred(status code, const std::string& reason);

  [[nodiscard]] pending_tickets list_tickets() const;

  /// Rolls back the proposals that were not decided in time. Call it with each tick.
  void expire_tickets();

  /// Returns the time until this leader must roll back a ticket; 0: it is due, or the rollback runs. Unset: no such ticket.
  [[nodiscard]] std::optional<std::chrono::milliseconds> next_expiry() const;

  /// Appends the entry that gives this partition the map's version of the state machine. Call it with each tick.
  void raise_version();

  /// Returns the version to which this leader must raise its partition. 0: none.
  [[nodiscard]] std::uint32_t due_version() const;

  /// Hands over to a voter with room if the disk is full. Call it with each tick.
  void watch_room();
  void on_disk_worsened();

private:
  struct deferred_proposal {
    propose request;
    responder<propose_result> to;
  };

  /// `may_refuse`: true if overload may refuse the proposal.
  void admit(propose& request, responder<propose_result> to, bool may_refuse);
  void defer(propose& request, responder<propose_result> to);
  void append(std::vector<proposed_entry> entries, replies::caller to, queue_cost cost);
  void decide(const commit_proposal& request, verdict decision, responder<propose_result> to);
  void roll_back_overdue(const std::vector<hlc_timestamp>& tickets);
  [[nodiscard]] bool is_overdue(const ticket_table::undecided& open) const;
  [[nodiscard]] std::chrono::milliseconds time_left(std::uint64_t deadline) const;
  [[nodiscard]] std::chrono::milliseconds wait_for(const hlc_timestamp& not_before) const;
  [[nodiscard]] std::optional<failure> refuse_time(const hlc_timestamp& time) const;
  [[nodiscard]] hlc_timestamp issue_ticket() const;
  [[nodiscard]] std::optional<propose_result> answer_early(const propose& request, bool may_refuse) const;
  [[nodiscard]] std::optional<propose_result> answer_early(const commit_proposal& request, verdict decision) const;
  [[nodiscard]] propose_result repeat(const hlc_timestamp& ticket, log_index index,
                                      std::optional<entry_origin> result_of) const;
  [[nodiscard]] bool is_applied(log_index index) const noexcept;
  [[nodiscard]] std::optional<propose_result> refuse_content(const propose& request) const;
  [[nodiscard]] std::optional<propose_result> refuse_payloads(const propose& request) const;
  [[nodiscard]] std::optional<propose_result> refuse_undecided() const;
  [[nodiscard]] std::optional<propose_result> refuse_without_room(const propose& request) const;
  [[nodiscard]] propose_result refusal(status code, std::string reason) const;
  [[nodiscard]] room_verdict judge_room() const;
  void wake_without_room();

  local_replica& replica_;
  machine_driver& machine_;
  replies& replies_;
  const range_mover& moves_;
  const partition_settings& limits_;
  budget_share& budget_;
  node_counters& counters_;
  const disk_state& disk_;
  std::function<void(std::chrono::milliseconds)> set_timer_;
  std::multimap<hlc_timestamp, deferred_proposal> deferred_; ///< By `not_before`.
  bool expiring_ = false;                                    ///< True while a proposal rolls back expired tickets.
  bool raising_ = false;                                     ///< True while a proposal raises the version.
  time_point last_tick_{};
  time_point room_handover_{}; ///< Earliest time of a transfer because of a full disk.
};

} // namespace kommander
