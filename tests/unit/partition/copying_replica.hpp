/// A `lone_replica` with the parts that store, export and import its state.
#pragma once

#include "actors/partition/commit_queue.hpp"
#include "actors/partition/snapshot/snapshot_transfer.hpp"
#include "tests/unit/partition/lone_replica.hpp"

namespace kommander::test {

struct copying_replica : lone_replica {
  using lone_replica::lone_replica;

  void on_output(raft_output& out) override {
    snapshots.serve(out);
    if (out.compact.index)
      compactor.write(out.compact);
  }

  void commit(std::vector<entry> committed) override {
    queue.add(std::move(committed));
    copies.serve_log();
    queue.push();
  }

  void on_applied(const applied& reply) override {
    compactor.plan.handled(machine.delivery.handled(), reply.durable_index);
    after_delivery();
    replica.schedule_flush();
  }

  void on_delivery() override {
    snapshots.continue_exports();
    snapshots.continue_import(!queue.empty());
  }

  raft_storage durability{replica, parts};
  replica_monitor watch;
  snapshot_export exports;
  log_compactor compactor{replica, machine, durability, watch, exports, parts};
  copy_service copies{replica, machine, exports, parts.reader};
  commit_queue queue{replica, machine, compactor.plan, exports, copies};
  snapshot_transfer snapshots{replica, *this, machine, compactor, copies, exports, watch, parts, [](time_span) {}};
};

} // namespace kommander::test
