// The comparisons of caf-test, which tests/support/comparisons_v0_17.hpp corrects.
#define CAF_SUITE checks
#include <caf/test/unit_test.hpp>

#include <filesystem>
#include <string>

#include "tests/support/shell.hpp"

namespace {

/// Stands for a result whose accessor returns a reference. The value is elsewhere, so it can be read afterwards.
struct temporary {
  ~temporary() {
    is_alive = false;
  }

  [[nodiscard]] const bool& value() const {
    return is_alive = true;
  }

  static inline bool is_alive = false;
};

} // namespace

CAF_TEST(the temporaries of an operand outlive its comparison) {
  CAF_CHECK_EQUAL(temporary{}.value(), true);
  CAF_CHECK_EQUAL(true, temporary{}.value());
  CAF_REQUIRE_EQUAL(temporary{}.value(), true);
  CAF_CHECK(!temporary::is_alive);
}

// Only the next test runs this sample, by its name. A value appears in the output only if its comparison fails.
CAF_TEST_DISABLED(sample with false comparisons) {
  CAF_CHECK_EQUAL(std::string(3, 'a'), std::string(3, 'b'));
  CAF_REQUIRE_EQUAL(std::string(3, 'c'), std::string(3, 'd'));
  CAF_CHECK_EQUAL(std::string(3, 'e'), std::string(3, 'f'));
}

CAF_TEST(a false check fails its test and a false requirement ends it) {
  auto program = std::filesystem::read_symlink("/proc/self/exe").string();
  auto result = kommander::test::run_shell("'" + program + "' -n -v 4 -t 'sample with false comparisons'");
  CAF_CHECK(result.status != 0);
  CAF_CHECK(result.says("aaa") && result.says("bbb"));
  CAF_CHECK(result.says("ccc") && result.says("ddd"));
  CAF_CHECK(!result.says("eee"));
}
