/// Inputs of the core, the flushes that they ask for, and the lifecycle of a replica.
#define CAF_SUITE local_replica
#include "tests/unit/partition/lone_replica.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;

CAF_TEST(the inputs of one handler share one flush) {
  test::lone_replica x;
  x.start();
  auto before = x.flushes;
  x.run([&] {
    for (auto i = 0; i < 10; ++i)
      x.replica.step(write_pressure_input{});
  });
  CAF_CHECK_EQUAL(x.flushes, before + 1);
  x.run([] {});
  CAF_CHECK_EQUAL(x.flushes, before + 1);
}

CAF_TEST(a flush continues while it steps the core) {
  test::lone_replica x;
  x.start();
  x.script->holds = true;
  auto before = x.flushes;
  x.write("a"); // the stand-in makes the entry durable within the flush
  CAF_CHECK(x.script->heard == test::script_lines{"apply a"});
  CAF_CHECK_EQUAL(x.flushes, before + 1);
}

CAF_TEST(after many inputs the flush overtakes the waiting requests) {
  struct watched : test::lone_replica {
    void on_output(raft_output&) override {
      if (!overtook)
        overtook = reads.empty();
    }

    std::optional<bool> overtook;
  };
  for (auto inputs : {local_replica::inputs_per_flush_max - 1, local_replica::inputs_per_flush_max}) {
    watched x;
    x.start();
    x.overtook.reset();
    x.run([&] {
      caf::anon_send(x.parts.reader, wal_read{}); // stands for a request in the mailbox
      for (std::size_t i = 0; i < inputs; ++i)
        x.replica.step(write_pressure_input{});
    });
    CAF_CHECK(x.overtook == (inputs == local_replica::inputs_per_flush_max));
  }
}

CAF_TEST(an input wakes a quiesced replica) {
  test::lone_replica x;
  x.start();
  CAF_CHECK(x.replica.sleep() && !x.parts.active->is_active(x.p));
  x.write("a");
  CAF_CHECK(!x.replica.is_sleeping() && x.parts.active->is_active(x.p));
}

CAF_TEST(a replica keeps its first failure and carries out nothing further) {
  test::lone_replica x;
  x.start();
  x.replica.fail("first");
  x.replica.fail("second");
  x.write("a");
  CAF_CHECK_EQUAL(x.failures, 1u);
  CAF_CHECK(x.replica.check_running()->reason == "first" && !x.replica.known_leader());
  CAF_CHECK(x.script->heard.empty());
}
