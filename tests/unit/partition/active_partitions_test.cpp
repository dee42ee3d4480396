/// Ticks of active and quiesced partitions.
#define CAF_SUITE active_partitions

#include "actors/partition/active_partitions.hpp"

#include <caf/test/unit_test.hpp>

#include "kommander/testing/virtual_scheduler.hpp"

using namespace kommander;

namespace {

constexpr partition_id p{1};

caf::actor_system_config& with_virtual_time(caf::actor_system_config& x) {
  testing::use_virtual_time(x);
  return x;
}

/// An active partition that counts its ticks.
struct fixture {
  fixture() : system{with_virtual_time(config)}, scheduler{system, 1} {
    auto count = [this] {
      ++ticks;
      told->store(false);
    };
    actor = system.spawn([count]() -> caf::behavior { return {[count](const partition_tick&) { count(); }}; });
    board.wake(p, caf::actor_cast<caf::weak_actor_ptr>(actor), told);
  }

  caf::actor_system_config config;
  caf::actor_system system;
  testing::virtual_scheduler scheduler;
  tick_flag told = std::make_shared<std::atomic<bool>>(false);
  active_partitions board;
  caf::actor actor;
  int ticks = 0;
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(awake_partitions_tests, fixture)

CAF_TEST(a partition with a pending tick gets no further tick) {
  for (int i = 0; i < 5; ++i)
    board.tick();
  scheduler.settle();
  CAF_CHECK_EQUAL(ticks, 1);
  for (int i = 0; i < 3; ++i) {
    board.tick();
    scheduler.settle();
  }
  CAF_CHECK_EQUAL(ticks, 4);
}

CAF_TEST(a quiesced partition gets no ticks until it wakes) {
  board.tick(); // this tick is in flight when the partition quiesces
  CAF_CHECK(board.sleep(p, {}));
  board.tick();
  scheduler.settle();
  CAF_CHECK_EQUAL(ticks, 1);
  board.wake(p, caf::actor_cast<caf::weak_actor_ptr>(actor), told);
  board.tick();
  scheduler.settle();
  CAF_CHECK_EQUAL(ticks, 2);
}

CAF_TEST_FIXTURE_SCOPE_END()
