/// Copies examples/starter out of the checkout, and follows its README.md with the installed library.
#define CAF_SUITE starter
#include <caf/test/unit_test.hpp>

#include "tests/project/install/copied_example.hpp"
#include "tests/support/skip.hpp"

using namespace kommander::test;

CAF_TEST(the starter builds and rejects an incompatible change and gets a second release and a rollback) {
  if (skipped(missing_program("curl-config") + missing_program("python3")))
    return;
  copied_example starter{"starter", "examples/starter/README.md"};
  CAF_REQUIRE(starter.run("cp copy/billing.schema first.schema"));
  starter.follow_page();
  // An incomplete schema file would pass its own check.
  CAF_CHECK(starter.run("grep -v note: copy/billing.schema | diff first.schema -"));
}
