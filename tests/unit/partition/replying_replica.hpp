/// A `lone_replica` that leads, with the parts that most requests need.
#pragma once

#include "actors/partition/snapshot/range_mover.hpp"
#include "tests/unit/partition/lone_replica.hpp"

namespace kommander::test {

struct replying_replica : lone_replica {
  explicit replying_replica(const std::function<void(partition_parts&)>& adjust = {}) : lone_replica{{n1}, adjust} {
    start();
  }

  void on_output(raft_output& out) override {
    for (const auto& reply : out.replies)
      moves.on_core_reply(reply);
    callers.respond(out.replies);
  }

  void on_delivery() override {
    moves.check_rejected_import();
    moves.continue_exports();
    callers.respond_applied();
  }

  void on_step(const entry& step) override {
    moves.deliver(step);
  }

  /// Returns a step of an operation that moves the upper half of the keys.
  static control_proposal step_of(ownership_step step, partition_id source = p, partition_id target = partition_id{2}) {
    ownership_change change;
    change.step = step;
    change.what = {operation_id{1}, source, target, true, {key_hash_max / 2 + 1, key_hash_max}};
    change.current = generation{2};
    change.attempt = 1;
    return {p, encode(change)};
  }

  pending_replies callers{replica, machine, parts};
  range_mover moves{replica, machine, callers, [](time_span) {}};
};

} // namespace kommander::test
