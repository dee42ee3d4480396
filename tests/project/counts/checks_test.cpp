// The comparisons of caf-test, which tests/support/comparisons_v0_17.hpp corrects.
#define CAF_SUITE checks
#include <caf/test/unit_test.hpp>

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
