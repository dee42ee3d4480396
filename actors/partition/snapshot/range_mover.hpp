/// A partition's role in a split or merge: it proposes the operation's steps, exports outgoing keys, and imports
/// incoming keys into the state machine. Each step is validated against the preceding entries and executed at its log
/// position. In partition 0, the steps are map commands.
#pragma once

#include <functional>
#include <vector>

#include "actors/partition/pending_replies.hpp"
#include "actors/partition/snapshot/export_core.hpp"

namespace kommander {

class range_mover {
public:
  /// `set_timer` must arrange for `continue_exports` to be called after the given delay.
  range_mover(local_replica& replica, machine_driver& machine, pending_replies& callers,
              std::function<void(time_span)> set_timer)
    : replica_{replica},
      machine_{machine},
      replies_{callers},
      set_timer_{std::move(set_timer)} {}

  void handle(const control_proposal& request, responder<control_result> reply_to);
  void handle(const range_export& request, responder<range_part> reply_to);

  /// The ownership as of this leader's last entry, committed or not.
  [[nodiscard]] const ownership& owner() const noexcept;

  /// True while a step or export is in progress, or keys are fenced.
  [[nodiscard]] bool is_moving() const noexcept {
    return pending_ownership_ || export_ || machine_.state().owner().fence();
  }

  /// Clears a pending step that has taken effect or belongs to an earlier term.
  void resolve_pending();
  void on_core_reply(const core_reply& reply) noexcept;

  /// Sends a committed step to the state machine.
  void deliver(const entry& step);

  /// Resumes the state machine if the operation whose part it rejected has been rolled back.
  void check_rejected_import();

  /// Counts committed entries that change exported keys.
  void on_committed(const std::vector<entry>& committed) noexcept;

  /// Call before each delivery. True if the entries must wait because writes are outrunning the export.
  [[nodiscard]] bool throttle_delivery();

  /// True if the last delivery had to wait. The actor then retries on every tick and flush.
  [[nodiscard]] bool is_throttled() const noexcept {
    return throttled_;
  }

  void continue_exports();
  void end_export();

  /// Fails the pending export requests when the partition terminates.
  void fail_all(status code, const std::string& reason);

private:
  /// Ownership after an entry that this leader has appended in `term`, but that is not committed yet.
  struct pending_ownership {
    proposal_id id;
    raft_term term;
    ownership after;
  };

  struct waiting_export {
    responder<range_part> reply_to;
    range_export request;
    log_index index;        ///< The state machine must first handle this entry.
    bool is_fenced = false; ///< True if the fence is at or before `index`.
  };

  struct rejected_part {
    operation_id operation; ///< 0: the operation has finished.
    log_index index;
    std::string reason;
  };

  [[nodiscard]] std::optional<operation_result> check_step(const bytes& payload,
                                                           const std::optional<ownership_change>& change,
                                                           bool needs_machine) const;
  [[nodiscard]] control_result result_of(const core_reply& reply);
  void on_import_rejected(rejected_part part);
  [[nodiscard]] control_result import_rejection() const;
  [[nodiscard]] std::optional<operation_result> check_export(const range_export& request) const;
  [[nodiscard]] bool serve(const waiting_export& next);
  [[nodiscard]] range_part library_part(const moving_state& what) const;
  [[nodiscard]] bool pause_export();
  void request_range(const waiting_export& next);
  void on_exported(const moving_state& what, const state_chunk& chunk);
  [[nodiscard]] std::optional<range_part> check_part_size(const range_part& part) const;
  [[nodiscard]] std::string machine_name() const;
  void close_session();

  local_replica& replica_;
  machine_driver& machine_;
  pending_replies& replies_;
  std::function<void(time_span)> set_timer_;
  time_point timer_at_{};
  std::optional<pending_ownership> pending_ownership_;
  rejected_part rejected_import_; ///< Valid while the state machine is halted on it.
  std::vector<waiting_export> waiting_exports_;
  std::optional<export_core> export_;
  std::uint64_t last_session_ = 0;
  std::uint64_t open_session_ = 0; ///< Export session that is open in the state machine. 0: none.
  bool throttled_ = false;
};

} // namespace kommander
