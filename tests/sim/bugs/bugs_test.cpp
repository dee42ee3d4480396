// The simulator must find each seeded bug within a number of seeds, and must report nothing without a bug.
#define CAF_SUITE sim_bugs

#include <caf/test/unit_test.hpp>
#include <cstdlib>
#include <fstream>
#include <string_view>

#include "tests/sim/bugs/active_bug.hpp"
#include "tests/sim/bugs/seeded_bugs.hpp"
#include "tests/sim/minimise.hpp"
#include "tests/support/seeds.hpp"

using kommander::test::seeds_of;
using namespace kommander::sim;

namespace {

constexpr std::uint64_t seeds_max = 2000;
constexpr std::uint64_t ticks = 10'000;

std::uint64_t first_seed_of(const std::string& bug) {
  std::ifstream file{KOMMANDER_SOURCE_DIR "/tests/sim/bugs/first_seeds.txt"};
  for (std::string line; std::getline(file, line);)
    if (line.starts_with(bug + " "))
      return std::stoull(line.substr(bug.size()));
  return 1;
}

/// With KOMMANDER_FEW_SEEDS, only every fifth bug is hunted.
void find_all(const std::vector<seeded_bug>& bugs, const plan_overrides& overrides) {
  const auto* only = std::getenv("KOMMANDER_SIM_BUG"); // name of a single bug
  std::uint64_t number = 0;
  for (const auto& bug : bugs) {
    if (only != nullptr ? std::string_view{only} != bug.name : number++ % 5 >= seeds_of(5))
      continue;
    auto found = hunt(bug, seeds_max, ticks, overrides, first_seed_of(bug.name));
    auto name = std::string{bug.name};
    name.resize(std::max<std::size_t>(name.size(), 40), ' ');
    if (found.seeds == 0)
      CAF_ERROR("not found: " << bug.name << ": " << bug.what);
    else
      CAF_MESSAGE(name << " seed " << found.seeds << ", tick " << found.tick << ": " << found.violation);
  }
}
} // namespace

CAF_TEST(there are at least thirty seeded bugs) {
  CAF_CHECK(seeded_bugs().size() >= 30);
}

CAF_TEST(the same build finds no error without a bug) {
  CAF_CHECK_EQUAL(hunt({"", "none"}, seeds_of(20), ticks).violation, "");
}

CAF_TEST(each seeded bug is found within two thousand seeds) {
  find_all(seeded_bugs(), {});
}

CAF_TEST(each seeded bug of moving partitions is found within two thousand seeds) {
  plan_overrides elastic;
  elastic.elastic = true;
  CAF_CHECK(seeded_map_bugs().size() >= 17);
  CAF_CHECK_EQUAL(hunt({"", "none"}, seeds_of(20), ticks, elastic).violation, "");
  find_all(seeded_map_bugs(), elastic);
}

CAF_TEST(a failing run is reduced and fails in the same way in a replay) {
  active_bug = "commits-old-term";
  small_failure start;
  // Chooses a bug that is found before the faults stop. A failure after that cannot be reduced much, and seed 1 needs
  // half of its faults.
  auto is_found_early = [&] { return !start.result.ok() && start.result.tick < ticks / 2; };
  for (std::uint64_t seed = 2; seed <= seeds_max && !is_found_early(); ++seed)
    if (auto settings = draw_plan(seed, ticks); settings.partitions > 1)
      start = {seed, ticks, {}, run_plan(settings)};
  CAF_REQUIRE(is_found_early());
  auto small = minimise(start);
  auto before = draw_plan(start.seed, start.ticks);
  auto after = draw_plan(small.seed, small.ticks, small.overrides);
  auto again = run_plan(after);
  active_bug = {};
  CAF_MESSAGE("from " << to_text(before));
  CAF_MESSAGE("to   " << replay_arguments(small) << ": " << small.result.violation);
  CAF_CHECK(!again.ok());
  CAF_CHECK_EQUAL(again.violation, small.result.violation);
  CAF_CHECK(after.ticks < before.ticks);
  CAF_CHECK(after.partitions < before.partitions);
  CAF_CHECK(after.faults.count() < before.faults.count() / 2);
}
