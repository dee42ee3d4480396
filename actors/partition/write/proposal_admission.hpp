/// Turns proposals, decisions and checkpoints into entries, or rejects them with a reason. On the leader, it also rolls
/// back proposals that were not decided in time and transfers leadership when the disk is full.
///
/// A proposal first joins a list. `admit_round` then checks the partition, reads the clocks and feeds the core once for all
/// of them. The clocks are read after the last arrival, so no ticket and no lease begins before its request.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "actors/partition/snapshot/range_mover.hpp"
#include "actors/partition/write/disk_admission.hpp"

namespace kommander {

/// Returns the `entry_origin::fingerprint`, which is never 0. Stored sessions depend on it, so it must never change.
std::uint32_t fingerprint_of(const propose& request);

class proposal_admission {
public:
  /// `set_timer` must arrange for `admit_deferred` to be called after the given delay.
  proposal_admission(local_replica& replica, machine_driver& machine, pending_replies& callers,
                     const range_mover& moves, const partition_parts& parts,
                     std::function<void(std::chrono::milliseconds)> set_timer)
    : replica_{replica},
      machine_{machine},
      replies_{callers},
      moves_{moves},
      limits_{parts},
      budget_{*parts.proposals},
      counters_{*parts.counters},
      disk_{*parts.disk},
      set_timer_{std::move(set_timer)} {}

  /// Adds the proposal to the next round, and schedules the flush that admits it.
  void handle(propose& request, proposal_caller reply_to);

  /// Admits the waiting proposals. Call it before each flush, and before any input that could overtake them.
  void admit_round();

  /// Releases the memory of the list.
  void shrink() {
    waiting_.shrink_to_fit();
  }

  void handle(propose_batch& request, responder<propose_batch_result> reply_to);
  void handle(const commit_proposal& request, responder<propose_result> reply_to);
  void handle(const rollback_proposal& request, responder<propose_result> reply_to);
  void handle(const checkpoint& request, responder<propose_result> reply_to);

  /// False if this node has stopped leading, or if the key has moved. The forwarder can then find the right leader.
  [[nodiscard]] bool leads(std::uint32_t key_hash) const;

  /// Refunds the budget for a request that this replica does not propose.
  void decline(queue_cost cost);

  /// Admits the deferred proposals once their `not_before` has passed.
  void admit_deferred();
  void fail_deferred(status code, const std::string& reason);

  [[nodiscard]] pending_tickets list_tickets() const;

  /// Rolls back proposals that were not decided in time. Call on every tick.
  void expire_tickets();

  /// Time until this leader must roll back a ticket. 0: due or in progress. Unset: no ticket has a deadline.
  [[nodiscard]] std::optional<std::chrono::milliseconds> next_expiry() const;

  /// Appends an entry that raises this partition to the map's state machine version, if due. Call on every tick.
  void raise_version();

  /// Returns the version to which this leader must raise its partition. 0: none.
  [[nodiscard]] std::uint32_t pending_machine_version() const;

  /// Transfers leadership to a voter with free space. Call on every tick.
  void transfer_if_disk_full();
  void on_disk_degraded();

  bool has_ticket_timer = false; ///< True while a `ticket_timer` is pending.

private:
  struct waiting_proposal {
    propose request;
    proposal_caller reply_to;
  };

  /// The state of the partition when an admission began, and the proposals that it has accepted so far.
  struct round {
    time_point now;
    std::optional<operation_result> refusal; ///< Why this replica takes no proposals.
    disk_verdict disks;
    bool has_fingerprints = false;
    std::vector<proposed_entry> entries = {}; ///< Still without their tickets.
    std::vector<pending_replies::proposer> callers = {};
  };

  [[nodiscard]] round begin_round(std::size_t size) const;

  /// `may_reject`: whether the proposal is subject to load shedding.
  void admit(round& into, propose& request, proposal_caller reply_to, bool may_reject);
  void end_round(round& admitted);
  void defer(propose& request, proposal_caller reply_to);
  void append(std::vector<proposed_entry> entries, responder<propose_result> reply_to);
  void append(std::vector<proposed_entry> entries, pending_replies::requester waiting);
  void decide(const commit_proposal& request, verdict decision, responder<propose_result> reply_to);
  void roll_back_overdue(const std::vector<hlc_timestamp>& tickets);
  [[nodiscard]] bool is_overdue(const ticket_table::undecided& open) const;
  [[nodiscard]] std::chrono::milliseconds time_left(std::uint64_t deadline) const;
  [[nodiscard]] std::chrono::milliseconds wait_for(const hlc_timestamp& not_before) const;
  [[nodiscard]] std::optional<failure> check_not_before(const hlc_timestamp& time) const;
  [[nodiscard]] hlc_timestamp issue_ticket() const;
  [[nodiscard]] std::optional<propose_result> early_result(const round& current, const propose& request,
                                                           const entry_origin& origin, bool may_reject) const;
  [[nodiscard]] std::optional<propose_result> early_result(const commit_proposal& request, verdict decision) const;
  [[nodiscard]] propose_result duplicate_result(const hlc_timestamp& ticket, log_index index,
                                                std::optional<entry_origin> result_of) const;
  [[nodiscard]] propose_result reject_counter_session(session_table::request_state known) const;
  [[nodiscard]] bool is_applied(log_index index) const noexcept;
  [[nodiscard]] std::optional<propose_result> validate_content(const propose& request) const;
  [[nodiscard]] std::optional<propose_result> validate_payloads(const propose& request) const;
  [[nodiscard]] std::optional<propose_result> check_undecided_limit() const;
  [[nodiscard]] std::optional<propose_result> check_disk_space(const disk_verdict& found, const propose& request) const;
  [[nodiscard]] propose_result rejection(status code, std::string reason) const;
  [[nodiscard]] disk_verdict evaluate_disks() const;
  void wake_if_disk_full();

  local_replica& replica_;
  machine_driver& machine_;
  pending_replies& replies_;
  const range_mover& moves_;
  const partition_settings& limits_;
  budget_share& budget_;
  node_counters& counters_;
  const disk_state& disk_;
  std::function<void(std::chrono::milliseconds)> set_timer_;
  std::vector<waiting_proposal> waiting_;                   ///< For the next round.
  std::multimap<hlc_timestamp, waiting_proposal> deferred_; ///< By `not_before`.
  time_point recheck_at_{};       ///< When the last timer that `admit_deferred` has set fires.
  bool expiring_tickets_ = false; ///< True while a proposal rolls back expired tickets.
  bool raising_version_ = false;  ///< True while a proposal raises the version.
  time_point last_tick_{};
  time_point next_disk_transfer_{}; ///< Earliest time for a leadership transfer due to a full disk.
};

} // namespace kommander
