// When a writer yields the processor before it writes a group.
#define CAF_SUITE wal_scheduler
#include <caf/test/unit_test.hpp>

#include "actors/wal_scheduler/group_gatherer.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

group_gatherer after_groups_of(std::size_t writes) {
  group_gatherer gatherer{64};
  for (auto i = 0; i < 20; ++i)
    gatherer.wrote(writes);
  return gatherer;
}

} // namespace

CAF_TEST(a writer yields only while its groups have the writes of many partitions) {
  CAF_CHECK(!after_groups_of(0).yields(1, {}));
  CAF_CHECK(!after_groups_of(3).yields(1, {}));
  auto gatherer = after_groups_of(16);
  gatherer.wrote(1);
  CAF_CHECK(gatherer.yields(1, {}));
  for (auto i = 0; i < 5; ++i)
    gatherer.wrote(1);
  CAF_CHECK(!gatherer.yields(1, {}));
}

CAF_TEST(a full group does not wait) {
  CAF_CHECK(after_groups_of(16).yields(63, {}));
  CAF_CHECK(!after_groups_of(16).yields(64, {}));
}

CAF_TEST(each group waits for a limited number of yields) {
  auto gatherer = after_groups_of(16);
  for (auto group = 0; group < 2; ++group) {
    unsigned yields = 0;
    for (; yields < 100 && gatherer.yields(1, {}); ++yields)
      gatherer.yielded({}, {});
    CAF_CHECK_EQUAL(yields, 16u);
    gatherer.wrote(16);
  }
}

CAF_TEST(a writer pauses its yields if another program keeps the processor) {
  auto gatherer = after_groups_of(16);
  gatherer.yielded(time_point{0ms}, time_point{1ms});
  CAF_CHECK(gatherer.yields(1, time_point{1ms}));
  gatherer.yielded(time_point{1ms}, time_point{5ms});
  CAF_CHECK(!gatherer.yields(1, time_point{400ms}));
  CAF_CHECK(gatherer.yields(1, time_point{405ms}));
}
