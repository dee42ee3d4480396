/// The partition's side of a split or a merge: proposes the steps of an operation, exports the keys that leave, and gives
/// the keys that arrive to the state machine. A step is checked against the entries before it, and carried out at its position
/// in the log. In partition 0, the steps are commands for the map.
#pragma once

#include <vector>

#include "actors/partition/export_core.hpp"
#include "actors/partition/replies.hpp"

namespace kommander {

class range_mover {
public:
  range_mover(local_replica& replica, machine_driver& machine, replies& callers)
    : replica_{replica},
      machine_{machine},
      replies_{callers} {}

  void handle(const control_proposal& request, responder<control_result> to);
  void handle(const range_export& request, responder<range_part> to);

  /// Returns the ownership after the last entry of this leader, committed or not.
  [[nodiscard]] const ownership& owner() const noexcept;

  /// True while a step or an export is under way, or keys are fenced.
  [[nodiscard]] bool is_moving() const noexcept {
    return pending_ || export_ || machine_.state().owner().fence();
  }

  /// Forgets a pending step that is in effect, or that belongs to an earlier leadership.
  void settle_pending();
  void note_reply(const core_reply& reply) noexcept;

  /// Gives a committed step to the state machine.
  void deliver(const entry& step);

  /// Lets the state machine continue if the operation with the refused part is rolled back.
  void check_refused_import();

  /// Counts committed entries that change exported keys.
  void note_committed(const std::vector<entry>& committed) noexcept;

  /// Call this before each delivery. True if the entries must wait, because writes outrun the export.
  [[nodiscard]] bool holds_delivery();

  /// True if the last delivery had to wait. The actor then tries again with each tick and each flush.
  [[nodiscard]] bool has_held() const noexcept {
    return has_held_;
  }

  void continue_exports();
  void end_export();

  /// Answers the waiting exports of a partition that ends.
  void fail_all(status code, const std::string& reason);

private:
  /// Ownership after an entry that this leader has appended in `term`, but that is not committed yet.
  struct pending_ownership {
    proposal_id id;
    raft_term term;
    ownership after;
  };

  struct waiting_export {
    responder<range_part> to;
    range_export request;
    log_index index;        ///< The state machine must first handle this entry.
    bool is_fenced = false; ///< True if the fence is at or before `index`.
  };

  struct refused_part {
    operation_id operation; ///< 0: it has ended.
    log_index index;
    std::string reason;
  };

  [[nodiscard]] std::optional<operation_result> refuse_step(const bytes& payload,
                                                            const std::optional<ownership_change>& change,
                                                            bool needs_machine) const;
  [[nodiscard]] control_result result_of(const core_reply& reply);
  void on_import_refused(refused_part part);
  [[nodiscard]] control_result import_refusal() const;
  [[nodiscard]] std::optional<operation_result> refuse_export(const range_export& request) const;
  [[nodiscard]] bool serve(const waiting_export& next);
  void ask_range(const waiting_export& next);
  void on_exported(const moving_state& what, const state_chunk& chunk);
  [[nodiscard]] std::optional<range_part> refuse_size(const range_part& part) const;
  [[nodiscard]] std::string machine_name() const;
  void close_session();

  local_replica& replica_;
  machine_driver& machine_;
  replies& replies_;
  std::optional<pending_ownership> pending_;
  refused_part refused_; ///< Valid while the state machine has stopped at it.
  std::vector<waiting_export> waiting_;
  std::optional<export_core> export_;
  std::uint64_t last_session_ = 0;
  std::uint64_t open_session_ = 0; ///< Session that the state machine keeps. 0: none.
  bool has_held_ = false;
};

} // namespace kommander
