/// A time daemon corrects a wall clock by running it faster, and the kernel's monotonic clock follows.
#define CAF_SUITE process_slew

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include "actors/common/node_clock.hpp"
#include "actors/common/times.hpp"
#include "tests/process/harness/test.hpp"

using namespace process_test;

CAF_TEST(the time daemon of the leader does not advance the log clock) {
  auto options = long_timeout_options(1);
  options.slewed_node = 0;
  with_cluster(options, [](cluster&, client& user) {
    CAF_REQUIRE(user.lead(0, 1));
    user.run();
    constexpr auto tolerance = static_cast<std::uint64_t>(kommander::node_clock::tolerance.count());
    auto error_at_start = user.status(0).wall_clock - kommander::wall_milliseconds();
    std::uint64_t lead_max = 0;
    CAF_CHECK(eventually([&] {
      auto status = user.status(0);
      auto real = kommander::wall_milliseconds();
      lead_max = std::max(lead_max, std::max(status.clock.milliseconds(), real) - real);
      return status.wall_clock > real + error_at_start + 4 * tolerance;
    }));
    CAF_CHECK_LESS_OR_EQUAL(lead_max, tolerance);
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}
