/// Copies of a partition's state and log.
#define CAF_SUITE copy_service
#include "tests/unit/partition/copying_replica.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;

CAF_TEST(a copy has the state after the wanted entry and ends its export) {
  test::copying_replica x;
  x.start();
  auto wanted = x.write("a") + 1;
  test::response_slot<state_part> part, late;
  x.submit(x.copies, copy_state{x.p, 1, 0, 4096, wanted}, part);
  CAF_CHECK(!part);
  x.write("b");
  x.write("c");
  CAF_CHECK(part.is(status::success) && part->index == wanted && part->data.view().ends_with("state"));
  x.run([&] { x.copies.handle(end_copy{x.p, 1}); });
  CAF_CHECK((x.script->heard
             == test::script_lines{"apply a", "apply b", "export at " + to_string(wanted), "apply c", "end export"}));
  x.submit(x.copies, copy_state{x.p, 2, 0, 4096, wanted}, late);
  CAF_CHECK(late.is(status::errored));
}

CAF_TEST(a copy of the log waits for a committed entry) {
  test::copying_replica x;
  x.start();
  auto next = x.core.log().last() + 1;
  test::response_slot<log_part> part;
  x.submit(x.copies, copy_log{x.p, 1, next, 4096}, part);
  CAF_CHECK(x.reads.empty());
  x.write("a");
  CAF_REQUIRE(x.reads.size() == 1 && x.reads[0].first == next && x.reads[0].last == next);
  wal_read_done for_peer{x.p, x.n2, next, {}, {}};
  CAF_CHECK(!x.copies.on_read_done(for_peer) && !part);
  wal_read_done found{x.p, x.reads[0].peer, next, {*x.core.log().find(next)}, {}};
  CAF_CHECK(x.copies.on_read_done(found) && part.is(status::success) && part->entries.size() == 1);
}

CAF_TEST(copies are limited and end with their partition) {
  test::copying_replica x;
  x.start();
  std::vector<test::response_slot<state_part>> parts(copy_service::copies_max + 1);
  for (std::size_t i = 0; i < parts.size(); ++i)
    x.submit(x.copies, copy_state{x.p, i, 0, 4096, log_index{1000}}, parts[i]);
  CAF_CHECK(parts.back().is(status::proposal_queue_full) && !parts.front());
  x.copies.fail_all(status::replication_failed, "the end");
  CAF_CHECK(parts.front().is(status::replication_failed));
}
