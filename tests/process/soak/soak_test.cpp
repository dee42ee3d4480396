/// Three store servers go through growth, client bursts, backups and faults. docs/internals/soak.md describes a run.
#define CAF_SUITE soak

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/process/soak/life.hpp"

namespace {

/// caf-test ends a case after 30 s, unless `-r` gives another limit. This one only ends a run that hangs.
[[maybe_unused]] const bool has_time = [] {
  const auto* seconds = std::getenv("KOMMANDER_SOAK_SECONDS");
  caf::test::engine::max_runtime((seconds != nullptr ? std::atoi(seconds) : 0) + 3600);
  return true;
}();

} // namespace

CAF_TEST(a cluster keeps every write and reports every stall during a soak run) {
  try {
    soak::life cluster{soak::plan::from_environment()};
    CAF_CHECK_EQUAL(cluster.live().size(), 0u);
  } catch (const std::exception& x) {
    CAF_ERROR(x.what());
  }
}
