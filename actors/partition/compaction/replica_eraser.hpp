/// A replica's share of an erasure: it removes deleted data from the rows and the log (actors/node/erasure.md).
#pragma once

#include "actors/caf/erasure_messages.hpp"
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

  /// Advances the erasure with this id. Returns `pending` and the blocker until it is complete, and then
  /// `success` with the rows that survive it.
  operation_result poll(std::uint64_t id) {
    if (!replica_.is_running() || machine_.halted())
      return {status::errored, replica_.is_running() ? machine_.halt_error().reason : replica_.check_running()->reason};
    auto has_imported = stage_ > stage::capture && machine_.handles.full && !compactor_.plan.erasure_index();
    if (!is_waiting_ && (std::exchange(id_, id) != id || has_imported))
      stage_ = stage::barrier;
    if (id == id_ && stage_ == stage::done)
      return {status::success, survivors_};
    if (!is_waiting_)
      advance();
    return {status::pending, survivors_.empty() ? blocker_ : blocker_ + "; it also has " + survivors_};
  }

private:
  enum class stage : std::uint8_t { barrier, rows, capture, log, results, done };

  void advance() {
    replica_.wake();
    if (stage_ == stage::barrier)
      return await_barrier();
    if (stage_ == stage::rows && machine_.delivery.handled() >= barrier_)
      ask_store({}, stage::capture);
    if (stage_ == stage::capture)
      capture();
    if (stage_ == stage::log)
      compact();
    if (stage_ == stage::results)
      ask_store(machine_.results_kept, stage::done);
  }

  void await_barrier() {
    survivors_.clear();
    is_waiting_ = true;
    blocker_ = "it has no leader, or has not caught up with it";
    auto on_result = [this](const read_result& result) {
      is_waiting_ = false;
      barrier_ = result.index;
      stage_ = stage::rows;
    };
    ask(&replica_.actor, caf::actor_cast<partition_actor>(replica_.actor.address()),
        read_barrier{replica_.id, read_policy::follower}, on_result,
        [this](const caf::error&) { is_waiting_ = false; });
  }

  void capture() {
    const auto& state = machine_.state();
    blocker_ = "its state machine has not persisted entry " + to_string(state.index())
               + ": it must report a durable index, or the application must propose a checkpoint";
    // Without snapshots, a compacted log could never serve a new replica. Only the application may accept that.
    if (!machine_.handles.full && !state.last_delivered() && !state.checkpoint())
      return void(stage_ = state.tickets() == ticket_table{} ? stage::done : stage::capture);
    if (machine_.delivery.is_ahead() || replica_.core().log().splits_proposal(state.index()))
      return;
    machine_.delivery.trim_results();
    compactor_.plan.begin_erasure({state.index(), state.encode()}, state.last_delivered());
    stage_ = stage::log;
  }

  void compact() {
    auto& plan = compactor_.plan;
    if (plan.continue_erasure())
      return void(stage_ = stage::results);
    compactor_.after_delivery();
    if (plan.record_index() < plan.erasure_index())
      return ask_store({}, stage::log);
    switch (plan.limit()) {
      case compaction_limit::hold: blocker_ = "a retention hold, a backup or a slow feed keeps its entries"; break;
      case compaction_limit::tail: blocker_ = "a follower still needs its entries"; break;
      default: blocker_ = "the compaction of its log is not on disk yet";
    }
  }

  void ask_store(log_index results_kept, stage next) {
    if (!machine_.handles.store)
      return void(stage_ = next);
    is_waiting_ = true;
    auto on_response = [this, next, erasure = compactor_.plan.erasure_index()](const erasure_readiness& reply) {
      is_waiting_ = false;
      // A survivor that disappears may live on as a message that the scan has missed, or in the log.
      if (stage_ == stage::rows && !reply.survivors.empty())
        survivors_ = reply.survivors;
      propose_redactions(reply.redactions);
      if (!reply.blocker.empty())
        return void(blocker_ = reply.blocker);
      stage_ = next;
      if (next == stage::log && erasure == compactor_.plan.erasure_index()
          && !machine_.halted()) // it is the same state
        compactor_.plan.handled(machine_.delivery.handled(), reply.durable_index);
    };
    auto store = caf::actor_cast<erasable_store>(std::any_cast<caf::actor_addr>(machine_.handles.store->address));
    machine_.ask<erasure_readiness>(store, prepare_erasure{replica_.id, id_, results_kept}, on_response,
                                    [=, this](const caf::error& reason) {
                                      on_response({{}, "its store has failed: " + machine_.text_of(reason)});
                                    });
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
  stage stage_ = stage::barrier;
  bool is_waiting_ = false; ///< True while a request is pending.
  log_index barrier_;
  std::string blocker_;
  std::string survivors_;
  std::size_t redactions_in_flight_ = 0;
};

} // namespace kommander
