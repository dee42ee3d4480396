/// A replica's share of an erasure: it removes deleted data from the rows and the log (docs/internals/erasure.md).
#pragma once

#include <spdlog/fmt/fmt.h>

#include "actors/caf/erasure_messages.hpp"
#include "actors/common/strings.hpp"
#include "actors/partition/compaction/log_compactor.hpp"
#include "kommander/detail/store_health.hpp"

namespace kommander {

class replica_eraser {
public:
  replica_eraser(local_replica& replica, machine_driver& machine, log_compactor& compactor, caf::weak_actor_ptr node)
    : replica_{replica},
      machine_{machine},
      compactor_{compactor},
      node_{std::move(node)} {}

  /// Advances the pass with this id. Returns `pending` and the blocker until it is complete, and then
  /// `success` with a line for each kind of survivor.
  operation_result poll(std::uint64_t id, erasure_pass pass) {
    if (!replica_.is_running() || machine_.halted())
      return {status::errored, replica_.is_running() ? machine_.halt_error().reason : replica_.check_running()->reason};
    auto has_imported = stage_ > stage::capture && machine_.handles.full && !compactor_.plan.erasure_index();
    auto is_covered = id == id_ && pass <= pass_; // concurrent erasures share an id
    if (!is_waiting_ && (!is_covered || has_imported)) {
      id_ = id;
      pass_ = pass;
      stage_ = stage::barrier;
    }
    if (is_covered && (stage_ == stage::settled || stage_ == stage::done))
      return {status::success, join_with(survivors(pass), "\n")};
    if (!is_waiting_)
      advance();
    return {status::pending, stuck_rows_.empty() ? blocker_ : blocker_ + "; it also has " + stuck_rows_};
  }

private:
  /// `erasure_pass::settle` ends at `settled`, which the other passes skip.
  enum class stage : std::uint8_t { barrier, catch_up, decisions, rows, settled, capture, log, results, done };

  [[nodiscard]] std::set<std::string> survivors(erasure_pass pass) const {
    std::set<std::string> all;
    if (pass == erasure_pass::keep_results) // an erasure that is still settling may drop them later
      all = kept_results_;
    if (!stuck_rows_.empty())
      all.insert(stuck_rows_);
    return all;
  }

  void advance() {
    replica_.wake();
    if (stage_ == stage::barrier)
      return await_barrier();
    if (stage_ == stage::catch_up && machine_.delivery.handled() >= barrier_) {
      erasable_ = {.until_ms = machine_.state().milliseconds()};
      stage_ = stage::decisions;
    }
    if (stage_ == stage::decisions)
      await_decisions();
    if (stage_ == stage::rows && machine_.delivery.handled() >= barrier_)
      ask_store({}, pass_ == erasure_pass::settle ? stage::settled : stage::capture);
    if (stage_ == stage::capture)
      capture();
    if (stage_ == stage::log)
      compact();
    if (stage_ == stage::results)
      machine_.saves_on_request() ? save_without_results() : ask_store(machine_.results_kept, stage::done);
  }

  void await_barrier() {
    stuck_rows_.clear();
    kept_results_.clear();
    is_waiting_ = true;
    blocker_ = "it has no leader, or has not caught up with it";
    auto on_result = [this](const read_result& result) {
      is_waiting_ = false;
      barrier_ = result.index;
      stage_ = stage::catch_up;
    };
    ask(&replica_.actor, caf::actor_cast<partition_actor>(replica_.actor.address()),
        read_barrier{replica_.id, read_policy::follower}, on_result,
        [this](const caf::error&) { is_waiting_ = false; });
  }

  /// Later proposals do not count, so a busy partition passes too.
  void await_decisions() {
    const auto& open = machine_.state().tickets().open();
    if (!open.empty() && open.begin()->first.milliseconds() <= erasable_.until_ms) {
      blocker_ = fmt::format("the manual proposal {} keeps its payload until it is committed or rolled back",
                             to_string(open.begin()->first));
      return;
    }
    blocker_ = "its state machine has yet to apply the committed entries";
    barrier_ = machine_.state().index(); // the decisions have results too
    grace_ends_at_ = replica_.now() + erasure_grace_period;
    stage_ = stage::rows;
  }

  /// Reports or drops the results that the state record would keep. Returns false during their grace period.
  bool resolve_results() {
    machine_.delivery.trim_results();
    if (!machine_.state().results().has_any(erasable_))
      return true;
    if (pass_ != erasure_pass::drop_results) {
      kept_results_.insert("results of sessions or manual proposals");
      return true;
    }
    if (replica_.now() < grace_ends_at_) {
      blocker_ = "it keeps its results for a minute, so that callers can finish their retries";
      return false;
    }
    machine_.delivery.drop_results(erasable_);
    return true;
  }

  void capture() {
    const auto& state = machine_.state();
    blocker_ = "its state machine has not persisted entry " + to_string(state.index())
               + ": it must report a durable index, or the application must propose a checkpoint";
    // Without snapshots, a compacted log could never serve a new replica. Only the application may accept that.
    if (!machine_.handles.full && !state.last_delivered() && !state.checkpoint()) {
      stage_ = state.tickets() == ticket_table{} ? stage::done : stage::capture;
      return;
    }
    if (machine_.delivery.is_ahead() || replica_.core().log().splits_proposal(state.index()))
      return;
    if (!resolve_results())
      return;
    compactor_.plan.begin_erasure({state.index(), state.encode()}, state.last_delivered());
    stage_ = stage::log;
  }

  void compact() {
    auto& plan = compactor_.plan;
    if (plan.continue_erasure()) {
      stage_ = stage::results;
      return;
    }
    compactor_.after_delivery();
    if (plan.record_index() < plan.erasure_index())
      return machine_.saves_on_request() ? note_failed_save() : ask_store({}, stage::log);
    switch (plan.limit()) {
      case compaction_limit::hold: blocker_ = "a retention hold, a backup or a slow feed keeps its entries"; break;
      case compaction_limit::tail: blocker_ = "a follower still needs its entries"; break;
      default: blocker_ = "the compaction of its log is not on disk yet";
    }
  }

  void note_failed_save() {
    blocker_ = compactor_.plan.has_failed_save() ? "its state machine cannot save; the cause is in that node's log"
                                                 : "its state machine has not saved yet";
  }

  /// The snapshot that allowed the compaction still has the results of the removed entries.
  void save_without_results() {
    note_failed_save();
    if (!compactor_.plan.begin_extra_save())
      return;
    is_waiting_ = true;
    machine_.save([this](const failure_or<log_index>& saved) {
      is_waiting_ = false;
      if (saved)
        stage_ = stage::done;
      compactor_.end_save(saved);
    });
  }

  void ask_store(log_index results_kept, stage next) {
    if (!machine_.handles.store || machine_.saves_on_request()) {
      stage_ = next;
      return;
    }
    is_waiting_ = true;
    auto on_response = [this, next, erasure = compactor_.plan.erasure_index()](const erasure_readiness& reply) {
      is_waiting_ = false;
      if (stage_ == stage::rows)
        note_survivors(reply);
      propose_redactions(reply.redactions);
      if (!reply.blocker.empty()) {
        blocker_ = reply.blocker;
        return;
      }
      stage_ = next;
      if (next == stage::log && erasure == compactor_.plan.erasure_index()
          && !machine_.halted()) // it is the same state
        compactor_.plan.handled(machine_.delivery.handled(), reply.durable_index);
    };
    auto store = caf::actor_cast<erasable_store>(std::any_cast<caf::actor_addr>(machine_.handles.store->address));
    machine_.ask<erasure_readiness>(store, prepare_erasure{replica_.id, id_, results_kept, pass_, replica_.now()},
                                    on_response, [=, this](const caf::error& reason) {
                                      on_response({{}, "its store has failed: " + machine_.text_of(reason)});
                                    });
  }

  void note_survivors(const erasure_readiness& reply) {
    // A stuck row that disappears may live on as a message that the scan has missed, or in the log.
    if (!reply.stuck_rows.empty())
      stuck_rows_ = reply.stuck_rows;
    kept_results_ = reply.kept_results;
    erasable_.only_rejections = !reply.responses_hold_data;
  }

  /// Followers propose too, because their scan may have found rows that the leader's has not. The next poll retries failures.
  void propose_redactions(const std::vector<propose>& redactions) {
    auto node = caf::actor_cast<caf::strong_actor_ptr>(node_);
    if (!node || redactions_in_flight_ > 0)
      return;
    redactions_in_flight_ = redactions.size();
    for (const auto& each : redactions)
      ask(
        &replica_.actor, caf::actor_cast<log_actor>(node), each,
        [this](const propose_result&) { --redactions_in_flight_; },
        [this](const caf::error&) { --redactions_in_flight_; });
  }

  local_replica& replica_;
  machine_driver& machine_;
  log_compactor& compactor_;
  caf::weak_actor_ptr node_;
  std::uint64_t id_ = 0;
  erasure_pass pass_ = erasure_pass::settle;
  stage stage_ = stage::barrier;
  bool is_waiting_ = false; ///< True while a request is pending.
  log_index barrier_;
  std::string blocker_;
  erasable_results erasable_;
  time_point grace_ends_at_;
  std::string stuck_rows_;
  std::set<std::string> kept_results_;
  std::size_t redactions_in_flight_ = 0;
};

} // namespace kommander
