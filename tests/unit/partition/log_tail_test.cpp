// The entries that a log keeps for followers, and the estimate of their size.
#define CAF_SUITE log_tail
#include <caf/test/unit_test.hpp>

#include <list>

#include "actors/partition/compaction/log_history.hpp"
#include "actors/partition/compaction/log_tail.hpp"

using namespace kommander;

namespace {

constexpr compaction_settings limits{
  .compact_every_bytes = 500, .log_tail_bytes_max = 3000, .node_tail_bytes_max = 5000};

/// A log of 1,000 entries with 10 bytes each, all of them removable.
struct fixture {
  fixture() {
    for (auto i = 0; i < 1000; ++i)
      sizes.add(1, 10);
  }

  /// Returns the first entry that stays. 0: none.
  std::uint64_t first_kept(log_tail& of, std::vector<tail_requirement> needs, bool disk_is_low = false) const {
    auto chosen = of.choose(needs, sizes, log_index{1000}, disk_is_low);
    return chosen ? chosen->after.value() + 1 : 0;
  }

  log_sizes sizes{log_index{}};
  std::shared_ptr<node_budget> budget = std::make_shared<node_budget>(queue_cost{});
  log_tail tail{limits, budget};
};

} // namespace

CAF_TEST(sizes are estimated within a sixteenth of the log) {
  log_sizes sizes{log_index{}};
  std::vector<std::uint64_t> totals{0};
  for (std::uint64_t i = 1; i <= 20'000; ++i) {
    auto size = i / 3000 % 2 == 0 ? 10u : 5000u;
    sizes.add(1, size);
    totals.push_back(totals.back() + size);
  }
  for (std::uint64_t i = 0; i <= 20'000; i += 100) {
    auto exact = totals.back() - totals[i];
    auto estimate = sizes.after(log_index{i});
    CAF_CHECK(std::max(exact, estimate) - std::min(exact, estimate) <= totals.back() / 16);
  }
  auto before = sizes.after(log_index{19'000});
  sizes.forget(log_index{19'000});
  CAF_CHECK_EQUAL(sizes.after(log_index{19'000}), before);
}

CAF_TEST(entries from before the start count with the mean size) {
  log_sizes sizes{log_index{500}};
  CAF_CHECK_EQUAL(sizes.after(log_index{100}), 0u);
  sizes.add(10, 1000);
  CAF_CHECK_EQUAL(sizes.after(log_index{100}), 41'000u);
}

CAF_TEST_FIXTURE_SCOPE(log_tail_tests, fixture)

CAF_TEST(the earliest follower within the limit decides) {
  CAF_CHECK_EQUAL(first_kept(tail, {{log_index{900}}, {log_index{700}}, {log_index{699}}}), 701u);
  CAF_CHECK(tail.retains_entries());
  CAF_CHECK_EQUAL(budget->used().bytes, 3000u);
  CAF_CHECK_EQUAL(first_kept(tail, {{log_index{699}}}), 0u);
  CAF_CHECK(!tail.retains_entries());
  CAF_CHECK_EQUAL(budget->used().bytes, 0u);
}

CAF_TEST(the tails of all partitions stay within the budget of the node) {
  std::vector<std::unique_ptr<log_tail>> all;
  std::size_t kept = 0;
  for (auto i = 0; i < 1000; ++i)
    kept += first_kept(*all.emplace_back(std::make_unique<log_tail>(limits, budget)), {{log_index{900}}}) != 0;
  CAF_CHECK_EQUAL(kept, 5u);
  CAF_CHECK_EQUAL(first_kept(*all.front(), {{log_index{900}}}), 901u); // its own share does not count against it
  all.erase(all.begin());
  CAF_CHECK_EQUAL(first_kept(tail, {{log_index{900}}}), 901u);
}

CAF_TEST(followers that are away leave half of the budget to those that respond) {
  log_tail second{limits, budget};
  CAF_CHECK_EQUAL(first_kept(tail, {{log_index{800}, true}}), 801u);
  CAF_CHECK_EQUAL(first_kept(second, {{log_index{800}, true}}), 0u);
  CAF_CHECK_EQUAL(first_kept(second, {{log_index{800}, false}}), 801u);
}

CAF_TEST(a snapshot allows a tail of its own size more) {
  CAF_CHECK_EQUAL(first_kept(tail, {{log_index{250}, false, 4000}}), 251u);
  CAF_CHECK_EQUAL(first_kept(tail, {{log_index{249}, false, 4000}}), 0u);
}

CAF_TEST(a disk that is nearly full keeps only a little for a snapshot) {
  CAF_CHECK_EQUAL(first_kept(tail, {{log_index{990}}}, true), 0u);
  CAF_CHECK_EQUAL(first_kept(tail, {{log_index{950}, false, 4000}}, true), 951u);
  CAF_CHECK_EQUAL(first_kept(tail, {{log_index{949}, false, 4000}}, true), 0u);
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST(the histories of a node stay within its limit and each partition has some) {
  auto budget = std::make_shared<node_budget>(queue_cost{});
  std::list<log_history> all;
  for (auto i = 0; i < 10; ++i)
    all.emplace_back(compaction_settings{.history_bytes_max = 400, .node_history_bytes_max = 2000}, budget);
  std::vector<std::uint64_t> kept;
  for (auto& each : all)
    kept.push_back(each.choose(1'000'000, false));
  CAF_CHECK((kept == std::vector<std::uint64_t>{400, 400, 400, 200, 100, 100, 100, 100, 100, 100}));
  CAF_CHECK_EQUAL(all.front().choose(1'000'000, true), 0u);
  CAF_CHECK_EQUAL(all.back().choose(1'000'000, false), 400u);
  all.clear();
  CAF_CHECK(budget->used() == queue_cost{});
}
