/// Reports of a replica to its node, and its status.
#define CAF_SUITE replica_reports
#include "actors/partition/replica_reports.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/unit/partition/lone_replica.hpp"

using namespace kommander;

CAF_TEST(the node learns each change once) {
  test::lone_replica x;
  replica_reports part{x.replica, x.machine, x.parts};
  CAF_CHECK(!part.report_restored());
  x.start();
  CAF_CHECK(part.report_restored() && !part.report_restored());
  for (auto i = 0; i < 2; ++i)
    x.run([&] { part.report(); });
  CAF_REQUIRE_EQUAL(x.leaderships.size(), 1u);
  CAF_CHECK(x.leaderships[0].leader == x.n1 && x.leaderships[0].ready && part.has_led());
}

CAF_TEST(a leader with a halted state machine is not ready and names the reason) {
  test::lone_replica x;
  replica_reports part{x.replica, x.machine, x.parts};
  x.start();
  auto poison = x.write("poison");
  x.run([&] { part.report(); });
  CAF_CHECK(!x.leaderships.at(0).ready && x.leaderships[0].halted == x.machine.halted()->reason);
  auto shown = part.describe({});
  CAF_CHECK(!shown.ready && shown.failure == x.machine.halted()->reason && shown.applied < poison);
}
