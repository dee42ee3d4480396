/// The start of the delivery, after the state machine has named its durable state.
#define CAF_SUITE machine_recovery
#include "actors/partition/machine_recovery.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/unit/partition/copying_replica.hpp"

using namespace kommander;

namespace {

/// A replica of cluster 7, formerly 6, with a log that is compacted up to entry 5.
struct fixture : test::copying_replica {
  explicit fixture(durable_state durable, void (*prepare)(partition_parts&) = compacted)
    : copying_replica{{n1, n2, n3}, prepare} {
    script->durable = std::move(durable);
    run([&] { part.begin(); });
  }

  static void compacted(partition_parts& own) {
    own.cluster = 7;
    own.former_clusters = {6};
    replicated_state state;
    for (log_index i{1}; i.value() <= 5; ++i)
      state.commit({i, raft_term{1}, {i.value(), 1}, entry_kind::command, {}, {}});
    own.recovered.kept = state_snapshot{state.index(), state.encode()};
    own.recovered.boundary = {state.index(), raft_term{1}};
    own.recovered.last = own.recovered.commit = state.index();
    own.recovered.state.current_term = raft_term{1};
  }

  machine_recovery part{replica, *this, machine, compactor, parts};
};

} // namespace

CAF_TEST(delivery begins if the state machine holds the compacted entries) {
  for (std::uint64_t cluster : {6, 7}) {
    fixture x{{log_index{5}, cluster}};
    CAF_CHECK(x.replica.is_running() && x.machine.restored());
  }
}

CAF_TEST(a state machine that lacks compacted entries stops the partition) {
  fixture x{{log_index{4}, 7}};
  CAF_CHECK(x.replica.failure().find("holds entries up to 4") != std::string::npos && !x.machine.is_delivering());
}

CAF_TEST(a state machine of another cluster stops the partition) {
  fixture x{{log_index{5}, 8}};
  CAF_CHECK(x.replica.failure().find("has data of cluster") != std::string::npos && !x.machine.is_delivering());
}

CAF_TEST(a state machine that names no cluster stops the partition even while it is empty) {
  for (auto index : {log_index{}, log_index{5}}) {
    fixture x{{index}, [](partition_parts& own) { own.cluster = 7; }};
    CAF_CHECK(x.replica.failure().find("durable_state::cluster is 0") != std::string::npos);
    CAF_CHECK(!x.machine.is_delivering());
  }
}

CAF_TEST(a node that does not know its cluster yet starts with the data that it has) {
  for (std::uint64_t cluster : {0, 8}) {
    fixture x{{log_index{5}, cluster}, [](partition_parts&) {}};
    CAF_CHECK(x.replica.is_running() && x.machine.is_delivering());
  }
}
