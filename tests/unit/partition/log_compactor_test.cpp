/// Steps of a compaction, and actors that retain entries.
#define CAF_SUITE log_compactor
#include "tests/unit/partition/copying_replica.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

struct fixture : test::copying_replica {
  fixture() : copying_replica{{n1}, [](partition_parts& own) { own.compact_every_operations = 4; }} {
    start();
  }

  /// Writes entries that the state machine holds durably, and lets a compaction begin.
  void fill() {
    for (auto i = 0; i < 8; ++i) {
      script->response.durable_index = core.log().last() + 1;
      write("a");
    }
    run([&] { compactor.after_delivery(); });
  }
};

} // namespace

CAF_TEST(a compaction writes the state that covers its boundary) {
  fixture x;
  x.fill();
  CAF_REQUIRE(x.compactions.size() == 1 && x.compactions[0].kept);
  const auto& step = x.compactions[0];
  CAF_CHECK(step.boundary.index && step.boundary.index <= step.kept->index && step.commit >= step.kept->index);
  x.run([&] { x.compactor.on_compacted({x.p, "the disk is full"}); });
  CAF_CHECK(!x.compactor.is_idle()); // a tick must retry the write
}

CAF_TEST(retained entries stay until their release) {
  fixture x;
  test::response_slot<operation_result> held, released, late;
  x.submit(x.compactor, retain{x.p, log_index{2}, x.stand_in}, held);
  x.fill();
  x.run([&] { x.compactor.on_compacted({x.p, {}}); });
  CAF_CHECK(held.is(status::success) && x.core.log().first() == log_index{2});
  x.submit(x.compactor, release{x.p, x.stand_in}, released);
  CAF_CHECK(x.core.log().first() > log_index{2});
  x.submit(x.compactor, retain{x.p, log_index{2}, x.stand_in}, late);
  CAF_CHECK(late.is(status::snapshot_required));
}
