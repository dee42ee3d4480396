/// Random crashes, cuts, lost disks and lost snapshots under retried writes. KOMMANDER_CLASS_SEEDS="FIRST COUNT" runs others.
#define CAF_SUITE class_seeds
#include <caf/test/unit_test.hpp>

#include <random>
#include <sstream>

#include "tests/cluster/class_machine/notebook.hpp"
#include "tests/support/seeds.hpp"

using namespace class_test;
using namespace std::chrono_literals;

namespace {

/// Strikes one node after a few steps of the scheduler, so perhaps in the middle of a save or an import.
void strike(class_cluster& x, std::mt19937_64& random) {
  for (auto steps = random() % 60; steps > 0; --steps)
    x.scheduler.step();
  std::size_t victim = 1 + random() % 3;
  x.heal();
  x.start_all();
  switch (random() % 8) {
    case 0: return x.restart_all();
    case 1: return x.isolate(victim);
    case 2: return static_cast<void>(x.stop(victim));
    case 3:
      x.check_replicas(); // or the victim might have the last copy
      x.lose_disk(victim);
      return x.check_replicas();
    case 4:
      x.check_replicas();
      x.crash(victim);
      std::filesystem::remove(x.file_of(victim));
      x.start_all();
      x.read(victim, "");
      return;
    default: return x.crash(victim);
  }
}

void run_seed(std::uint64_t seed) {
  class_cluster x{seed % 2 == 0 ? class_cluster::with_fields : class_cluster::observed<bound_leaves>, {.seed = seed}};
  std::mt19937_64 random{seed};
  std::map<std::string, std::string> expected;
  auto sequence = static_cast<std::uint64_t>(std::chrono::microseconds{x.time().time_since_epoch()}.count());
  for (auto i = 0; i < 120; ++i) {
    auto page = "page" + std::to_string(random() % 8);
    auto request = writing(page, std::to_string(i) + ",");
    request.client = client_id{1};
    request.sequence = ++sequence;
    expected[page] += std::to_string(i) + ",";
    if (random() % 12 == 0) {
      x.ask<propose_result>(x.node(x.up().front()), request);
      strike(x, random);
    }
    x.wait_until(
      [&] {
        auto written = x.call(x.leader_of(one), request);
        x.require(!written || written->response.view() == expected[page],
                  "write " + std::to_string(i) + " counts once");
        x.require(written || written.error().code != status::result_lost, "no result is lost");
        return written.ok();
      },
      "write " + std::to_string(i) + " succeeds");
  }
  x.heal();
  x.restart_all();
  for (std::size_t node : {1U, 2U, 3U})
    for (const auto& [page, text] : expected)
      x.require(x.read(node, page) == text, "each node has all writes");
  x.check_replicas();
}

} // namespace

CAF_TEST(every acknowledged write counts once) {
  std::uint64_t first = 1;
  auto count = test::seeds_of(20);
  if (const auto* range = std::getenv("KOMMANDER_CLASS_SEEDS")) // NOLINT(concurrency-mt-unsafe): no thread runs yet
    std::istringstream{range} >> first >> count;
  std::string failures;
  for (auto seed = first; seed < first + count; ++seed) {
    try {
      run_seed(seed);
    } catch (const testing::cluster_failure& error) {
      failures += "seed " + std::to_string(seed) + ": " + error.what() + "\n";
    }
  }
  CAF_CHECK_EQUAL(failures, "");
}
