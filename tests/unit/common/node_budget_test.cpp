/// Limits for the open entries and bytes of a node.
#define CAF_SUITE node_budget

#include "actors/common/node_budget.hpp"

#include <caf/test/unit_test.hpp>

#include <thread>
#include <vector>

using namespace kommander;

namespace {

struct fixture {
  std::shared_ptr<node_budget> budget = std::make_shared<node_budget>(queue_cost{10, 1000});
  budget_share a{budget}, b{budget};
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(node_budget_tests, fixture)

CAF_TEST(all partitions share one budget of entries and of bytes) {
  CAF_CHECK(a.try_acquire({6, 10}));
  CAF_CHECK(b.try_acquire({4, 10}));
  CAF_CHECK(!b.try_acquire({1, 10}));
  a.release({6, 10});
  CAF_CHECK(b.try_acquire({1, 980}));
  CAF_CHECK(!a.try_acquire({1, 11}));
  CAF_CHECK(a.try_acquire({1, 10}));
}

CAF_TEST(a rejected request takes nothing) {
  CAF_CHECK(a.try_acquire({9, 100}));
  CAF_CHECK(!a.try_acquire({2, 100}));
  CAF_CHECK(!a.try_acquire({1, 901}));
  CAF_CHECK(budget->used() == (queue_cost{9, 100}));
}

CAF_TEST(a request above the whole budget takes the whole budget) {
  CAF_CHECK(a.try_acquire({1, 1}));
  CAF_CHECK(!b.try_acquire({20, 5000}));
  a.release({1, 1});
  CAF_CHECK(b.try_acquire({20, 5000}));
  CAF_CHECK(budget->exhausted());
  b.release({20, 5000});
  CAF_CHECK(budget->used() == queue_cost{});
}

CAF_TEST(a closed share returns everything) {
  CAF_CHECK(a.try_acquire({5, 500}));
  CAF_CHECK(b.try_acquire({1, 1}));
  a.close();
  CAF_CHECK(budget->used() == (queue_cost{1, 1}));
}

CAF_TEST(a share that is held may go beyond the budget and exhausts it) {
  a.hold({11, 5});
  CAF_CHECK(budget->exhausted());
  CAF_CHECK(budget->used() == (queue_cost{11, 5}));
  a.hold({1, 999});
  CAF_CHECK(!budget->exhausted());
  b.hold({1, 1});
  CAF_CHECK(budget->exhausted());
}

CAF_TEST(threads never take more than there is and lose nothing) {
  std::atomic<std::uint64_t> most{0};
  std::vector<std::thread> threads;
  for (auto t = 0; t < 4; ++t)
    threads.emplace_back([&] {
      budget_share mine{budget};
      for (auto i = 0; i < 20'000; ++i)
        if (mine.try_acquire({3, 1})) {
          static std::atomic<std::uint64_t> held{0};
          auto now = held.fetch_add(3) + 3;
          for (auto seen = most.load(); now > seen && !most.compare_exchange_weak(seen, now);)
            ;
          held.fetch_sub(3);
          mine.release({3, 1});
        }
    });
  for (auto& x : threads)
    x.join();
  CAF_CHECK(most.load() <= 9u);
  CAF_CHECK(budget->used() == queue_cost{});
}

CAF_TEST_FIXTURE_SCOPE_END()
