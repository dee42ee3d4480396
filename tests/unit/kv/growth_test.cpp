// The store reports sizes with which the cluster splits and merges by itself.
#define CAF_SUITE kv_growth
#include <caf/test/unit_test.hpp>

#include <algorithm>

#include "tests/unit/kv/store_cluster.hpp"

using namespace kv_test;
using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t size_limit = 64 * 1024;

struct growing_cluster : store_cluster {
  growing_cluster() : store_cluster{{.adjust = [](raft_config& x) { x.split_bytes = size_limit; }}} {}

  diagnosis judged() {
    return respond(up().front(), get_diagnosis{});
  }

  /// Polls once a second, because each poll contacts all nodes.
  void await_that(const std::function<bool(const diagnosis&)>& condition, const std::string& what) {
    for (auto end = now() + 3min; !condition(judged()); scheduler.run_until([] { return false; }, 1s))
      require(now() < end, what);
  }
};

bool all_fit(const diagnosis& seen) {
  return std::ranges::all_of(seen.partitions, [](const partition_diagnosis& x) {
    return x.health <= partition_health::idle && x.state_bytes <= size_limit && (!x.partition || x.state_bytes != 0);
  });
}

std::string key_of(int number) {
  return "users/" + std::to_string(number) + "/name";
}

std::string value_of(int number) {
  return std::to_string(number) + std::string(2000, 'x');
}

} // namespace

CAF_TEST(the store splits by itself through a power failure and merges after its keys are deleted) {
  constexpr int keys = 200;
  growing_cluster x;
  for (auto i = 0; i < keys; ++i) {
    must(x.put(key_of(i), value_of(i)));
    if (i != keys / 2)
      continue;
    x.wait_until([&] { return !x.respond(1, get_partition_map{}).operations.empty(); }, "a split begins");
    auto leader = x.leader_of(system_partition);
    x.cut_power(leader);
    x.start_for_client(leader);
  }
  x.await_that(all_fit, "no partition is too large");
  auto partitions = x.judged().partitions.size() - 1;
  CAF_CHECK(partitions >= 7 && partitions <= 16);
  x.check_replicas();
  for (auto i = 0; i < keys; ++i) {
    CAF_CHECK(must(x.get(key_of(i))).value == value_of(i));
    if (i > 0)
      must(x.remove(key_of(i)));
  }
  x.await_that([](const diagnosis& seen) { return seen.partitions.size() == 2 && all_fit(seen); }, "all are merged");
  CAF_CHECK(must(x.get(key_of(0))).value == value_of(0));
  x.check_replicas();
}

CAF_TEST(one large key group has a finding and is not split) {
  growing_cluster x;
  for (auto i = 0; i < 60; ++i)
    must(x.put("one/" + std::to_string(i), value_of(i)));
  x.await_that([](const diagnosis& seen) { return !seen.findings.empty(); }, "there is a finding");
  auto found = x.judged().findings.front();
  CAF_CHECK(found.code == finding_code::resize_blocked && found.text.find("one key hash") != std::string::npos);
  CAF_CHECK(x.respond(1, get_partition_map{}).operations.empty());
}
