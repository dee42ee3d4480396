// The limits for the snapshots of a node.
#define CAF_SUITE snapshot_limiter
#include <caf/test/unit_test.hpp>

#include "actors/partition/snapshot/snapshot_limiter.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr raft_id peer{2};
constexpr snapshot_read first_read{peer, 1, 0, 4000};

/// Four partitions of a node that sends two snapshots at a time, with 1,000 bytes per second.
struct fixture {
  fixture() {
    for (auto i = 0; i < 4; ++i) {
      all.push_back(std::make_unique<snapshot_scheduler>(gate, false, [this, i] { woken.push_back(i); }));
      all.back()->enqueue(first_read);
      begun.push_back(!all.back()->take_reads().empty());
    }
  }

  std::shared_ptr<snapshot_limiter> gate = std::make_shared<snapshot_limiter>(2, 1000);
  std::vector<int> woken;
  std::vector<bool> begun;
  std::vector<std::unique_ptr<snapshot_scheduler>> all;
};

snapshot_chunk_input part_of(std::size_t size) {
  return {peer, 1, log_index{9}, 0, bytes{std::string(size, 'x')}, false};
}

} // namespace

CAF_TEST_FIXTURE_SCOPE(snapshot_gate_tests, fixture)

CAF_TEST(read only members have their own slots) {
  snapshot_limiter one{1, 0};
  auto slow = one.enter([] {}, true);
  auto next = one.enter([] {}, true);
  auto voter = one.enter([] {});
  CAF_CHECK(one.has_slot(slow) && !one.has_slot(next) && one.has_slot(voter));
  one.leave(voter);
  CAF_CHECK(!one.has_slot(next));
  one.leave(slow);
  CAF_CHECK(one.has_slot(next));
}

CAF_TEST(transfers get their slots in order) {
  CAF_CHECK((begun == std::vector<bool>{true, true, false, false}));
  CAF_CHECK(all[2]->waits(peer));
  all[0]->close(peer, 7); // another session
  CAF_CHECK(woken.empty());
  all[0]->close(peer, 1);
  CAF_CHECK((woken == std::vector<int>{2}));
  CAF_CHECK(all[3]->take_reads().empty());
  CAF_CHECK_EQUAL(all[2]->take_reads().size(), 1u);
  CAF_CHECK(!all[2]->waits(peer));
}

CAF_TEST(a partition that ends gives up its slot or its wait) {
  all[2].reset();
  all[1].reset();
  CAF_CHECK((woken == std::vector<int>{3}));
}

CAF_TEST(a peer that does not respond loses its slot and later waits for a new one) {
  all[0]->set_responsive(peer, false);
  all[3]->set_responsive(peer, false);
  CAF_CHECK((woken == std::vector<int>{2}));
  all[0]->enqueue({peer, 1, 500, 4000});
  CAF_CHECK(all[0]->take_reads().empty());
  all[1]->close(peer, 1);
  CAF_CHECK_EQUAL(all[0]->take_reads().size(), 1u);
}

CAF_TEST(an urgent transfer needs no slot) {
  snapshot_scheduler map{gate, true, {}};
  map.enqueue(first_read);
  auto reads = map.take_reads();
  CAF_REQUIRE_EQUAL(reads.size(), 1u);
  CAF_CHECK_EQUAL(reads.front().bytes_max, 500u); // each transfer advances once a second
}

CAF_TEST(all partitions share the rate and an idle time saves nothing) {
  time_point now{1h};
  CAF_CHECK(all[0]->offer(part_of(500), now) == 0s);
  CAF_CHECK(all[1]->offer(part_of(250), now) == 500ms);
  CAF_CHECK_EQUAL(all[0]->take_parts(now).size(), 1u);
  CAF_CHECK(all[0]->offer(part_of(500), now) == 750ms);
  CAF_CHECK(all[1]->take_parts(now + 499ms).empty());
  CAF_CHECK_EQUAL(all[1]->take_parts(now + 500ms).size(), 1u);
}

CAF_TEST_FIXTURE_SCOPE_END()
