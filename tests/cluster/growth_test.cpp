// Whole nodes that split, merge and place partitions by their sizes.
#define CAF_SUITE cluster_growth
#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <map>
#include <set>
#include <sstream>

#include "kommander/testing/memory_wal_faults.hpp"
#include "tests/support/cluster/test_cluster.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr std::uint64_t mib = std::uint64_t{1} << 20;
constexpr std::uint64_t limit = 100 * mib;

/// Data of a partition that take no memory: an entry sets the size of its key hash.
struct sized_data {
  log_index index;
  std::map<std::uint32_t, std::uint64_t> sizes;
  std::string arriving;

  [[nodiscard]] std::uint64_t total() const {
    std::uint64_t sum = 1;
    for (const auto& [hash, size] : sizes)
      sum += size;
    return sum;
  }

  [[nodiscard]] state_midpoint middle() const {
    state_midpoint best{0, 0};
    std::uint64_t below = 0, all = total();
    for (const auto& [hash, size] : sizes) {
      if (std::min(below, all - below) >= std::min(best.bytes_below, all - best.bytes_below))
        best = {hash, below};
      below += size;
    }
    return best;
  }

  [[nodiscard]] state_chunk give(hash_range keys) const {
    std::string text;
    for (const auto& [hash, size] : sizes)
      if (keys.contains(hash))
        text += std::to_string(hash) + " " + std::to_string(size) + " ";
    return {bytes{std::move(text)}, {}, true};
  }

  void replace(hash_range keys, std::string_view text, log_index at) {
    sizes.erase(sizes.lower_bound(keys.first), sizes.upper_bound(keys.last));
    std::istringstream in{std::string{text}};
    for (std::uint32_t hash = 0; in >> hash;)
      in >> sizes[hash];
    index = at;
  }
};

/// Disks of all state machines, and their faults.
struct sized_disks {
  std::map<std::size_t, std::map<partition_id, sized_data>> of;
  bool reports_steps = true; ///< False: the response to `drop_range` has no size.
  bool exports_ranges = true;
  bool balances_leaders = true; ///< Applies from a node's next start.
};

divisible_state_machine::behavior_type sized_machine(divisible_state_machine::pointer self,
                                                     const std::shared_ptr<sized_disks>& disks, std::size_t number) {
  cafx::use_library_handlers(self);
  auto data = [=](partition_id id) -> sized_data& { return disks->of[number][id]; };
  auto respond = [](const sized_data& x) { return applied{x.index, {}, {}, x.total(), x.middle()}; };
  auto imported = [](const sized_data& x) { return import_result{true, {}, x.index, x.total(), x.middle()}; };
  return {
    [=](const apply_entries& committed) {
      auto& own = data(committed.partition);
      for (const auto& next : committed.entries)
        if (next.index > own.index) {
          own.sizes[next.key_hash] = std::stoull(std::string{next.payload.view()});
          own.index = next.index;
        }
      return respond(own);
    },
    [](const machine_query&) { return machine_response{}; },
    [=](const get_durable_index& x) {
      const auto& own = data(x.partition);
      return durable_state{own.index, x.cluster, own.total(), {}, stored_results{}, own.middle()};
    },
    [=](const export_state& x) { return data(x.partition).give({}); },
    [](const end_export&) {},
    [=](const import_state& x) {
      auto& own = data(x.partition);
      own.arriving.resize(x.offset);
      own.arriving += x.data.view();
      if (x.last)
        own.replace({}, own.arriving, x.index);
      return imported(own);
    },
    [](const abort_import&) {},
    [=](const drop_partition& x) { disks->of[number].erase(x.partition); },
    [=](const export_range& x) -> caf::result<state_chunk> {
      if (!disks->exports_ranges)
        return error_of({status::errored, "the export is broken"});
      return data(x.what.source).give(x.what.range);
    },
    [=](const import_range& x) {
      data(x.what.target).replace(x.what.range, x.data.view(), x.index);
      return imported(data(x.what.target));
    },
    [=](const drop_range& x) {
      data(x.partition).replace(x.what.range, {}, x.index);
      return disks->reports_steps ? respond(data(x.partition)) : applied{x.index};
    },
  };
}

class sized_cluster : public cluster_test::test_cluster {
public:
  explicit sized_cluster(std::uint32_t factor = 0, std::uint64_t seed = 1, std::uint64_t split_bytes = limit,
                         std::shared_ptr<sized_disks> shared = std::make_shared<sized_disks>())
    : test_cluster{[=](caf::actor_system& in, std::size_t number) { return in.spawn(sized_machine, shared, number); },
                   {.seed = seed,
                    .adjust =
                      [=](raft_config& x) {
                        x.split_bytes = split_bytes;
                        x.replication_factor = factor;
                        x.enable_leader_balancer = shared->balances_leaders;
                        x.compact_every_operations = 8;
                      }}},
      disks{shared} {
    start_all();
  }

  void put(const std::string& key, std::uint64_t size) {
    propose_with_retry(request_key{key}, "size", std::to_string(size));
    written[route_key(key)] = size;
  }

  void put_keys(int first, int end, std::uint64_t size) {
    for (auto i = first; i < end; ++i)
      put("key" + std::to_string(i), size);
  }

  void pass(std::chrono::seconds time) {
    scheduler.run_until([] { return false; }, time);
  }

  /// Polls once a second, because each poll queries all nodes.
  void await_that(const std::function<bool()>& condition, const std::string& what, std::chrono::seconds most = 3min) {
    for (auto end = now() + most; !condition(); pass(1s))
      require(now() < end, what);
  }

  partition_map map() {
    return respond(leader_of(system_partition), get_partition_map{});
  }

  diagnosis judged() {
    return respond(up().front(), get_diagnosis{});
  }

  std::size_t partitions() {
    return judged().partitions.size() - 1;
  }

  /// Returns the text and the remedy of the finding `resize_blocked`. Empty: there is none.
  std::string blocked() {
    for (const auto& each : judged().findings)
      if (each.code == finding_code::resize_blocked)
        return each.text + " " + each.remedy;
    return {};
  }

  /// True if no partition changes or is too large, and their sizes add up to the written ones.
  bool has_settled() {
    std::uint64_t sum = 0;
    for (const auto& each : judged().partitions) {
      if (each.health > partition_health::idle || each.state_bytes > limit || (each.partition && each.state_bytes == 0))
        return false;
      sum += each.partition ? each.state_bytes - 1 : 0;
    }
    return sum == sized_data{{}, written, {}}.total() - 1;
  }

  void await_settled(std::chrono::seconds most = 3min) {
    await_that([this] { return has_settled(); }, "the partitions reach their sizes", most);
  }

  std::uint64_t bytes_on(std::size_t number) {
    std::uint64_t sum = 0;
    for (const auto& each : respond(number, get_status{}).partitions)
      sum += each.state_bytes;
    return sum;
  }

  std::shared_ptr<sized_disks> disks;
  std::map<std::uint32_t, std::uint64_t> written;
};

} // namespace

CAF_TEST(sizes are known after a restart and a snapshot and asking wakes no partition) {
  sized_cluster x{0, 1, 0};
  x.crash(3);
  x.put_keys(0, 30, 10 * mib);
  x.pass(6min); // the leader keeps no entries for the node any longer
  x.start_all();
  x.await_that([&] { return x.status_of(3).state_bytes == 300 * mib + 1; }, "the snapshot brings its size");
  x.restart_all();
  x.await_that([&] { return x.judged().partitions.at(1).health == partition_health::idle; }, "the partition rests");
  auto seen = x.judged().partitions;
  CAF_REQUIRE_EQUAL(seen.size(), 2u); // split_bytes is 0
  CAF_CHECK_EQUAL(seen[1].state_bytes, 300 * mib + 1);
  CAF_CHECK(seen[1].basis.current == generation{1} && seen[1].basis.divisible);
  CAF_CHECK_EQUAL(seen[1].basis.middle.bytes_below, 150 * mib);
  CAF_CHECK(x.status_of(x.leader_of(x.p)).quiesced);
}

CAF_TEST(a cluster splits while it grows under faults and merges when it shrinks) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    sized_cluster x{seed == 2 ? 2u : 0u, seed};
    for (auto round = 0; round < 6; ++round) {
      x.put_keys(10 * round, 10 * round + 10, 15 * mib);
      auto is_running = [&] {
        return std::ranges::any_of(x.map().operations, [](const auto& each) { return !is_over(each.phase); });
      };
      x.scheduler.run_until(is_running, 15s);
      auto victim = round % 2 == 0 ? x.leader_of(system_partition) : 1 + seed % 3;
      round % 3 == 0 ? x.isolate(victim) : x.crash(victim);
      x.pass(3s);
      x.heal();
      x.start_all();
    }
    x.await_settled();
    x.check_replicas();
    CAF_CHECK(x.partitions() >= 9 && x.partitions() <= 20);
    x.put_keys(0, 60, 1000);
    x.pass(90s);
    CAF_CHECK(x.partitions() >= 6 && x.partitions() <= 12); // enough to spread load over three nodes
    x.disks->balances_leaders = false;
    for (auto number : x.up())
      x.stop(number);
    x.start_all();
    x.await_that([&] { return x.partitions() == 1; }, "the small partitions are merged");
    x.await_settled();
    x.check_replicas();
  }
}

CAF_TEST(splits follow each other promptly and then the leaders spread and the cluster quiesces) {
  sized_cluster x;
  CAF_CHECK(x.respond(2, pause_resizing()).code == status::success);
  x.put_keys(0, 64, 20 * mib);
  x.pass(resizing_pause / 2);
  CAF_CHECK_EQUAL(x.partitions(), 1u);
  CAF_CHECK(x.blocked().find("pause_resizing") != std::string::npos);
  x.await_settled(60s);
  CAF_CHECK_EQUAL(x.partitions(), 16u);
  x.pass(90s);
  auto version = x.map().version;
  std::map<raft_id, int> leads;
  for (const auto& each : x.judged().partitions)
    leads[each.leader] += each.partition ? 1 : 0;
  for (std::uint64_t node : {1, 2, 3})
    CAF_CHECK_GREATER_OR_EQUAL(leads[raft_id{node}], 4);
  for (auto i = 0; i < 60; ++i, x.pass(1s))
    for (const auto& each : x.judged().partitions)
      CAF_REQUIRE(each.health == partition_health::idle);
  CAF_CHECK(x.map().version == version && x.judged().findings.empty());
}

CAF_TEST(a size from before a split causes no second one) {
  sized_cluster x;
  x.disks->reports_steps = false;
  x.put_keys(0, 1, 60 * mib);
  x.put_keys(1, 2, 60 * mib);
  x.pass(2min);
  CAF_CHECK_EQUAL(x.map().operations.size(), 1u);
  CAF_CHECK_EQUAL(x.status_of(1).state_bytes, 0u);
  CAF_CHECK_EQUAL(x.blocked(), "");
}

CAF_TEST(one huge key has a finding until it shrinks) {
  sized_cluster x;
  x.put_keys(0, 5, mib);
  x.put("huge", 5 * limit);
  x.pass(1min);
  CAF_CHECK(x.blocked().starts_with("Partition 1 is larger than split_bytes, and not split: one key hash has nearly"));
  CAF_CHECK(x.map().operations.empty());
  x.put("huge", mib);
  x.await_that([&] { return x.blocked().empty(); }, "the finding ends");
}

CAF_TEST(a split waits for a member that is down) {
  sized_cluster x;
  x.crash(3);
  x.put_keys(0, 12, 20 * mib);
  x.pass(1min);
  CAF_CHECK(x.map().operations.empty());
  CAF_CHECK(x.blocked().find("the finding member_down") != std::string::npos);
  x.start_all();
  x.await_settled();
  x.check_replicas();
}

CAF_TEST(failing splits back off and raise a finding) {
  sized_cluster x;
  x.disks->exports_ranges = false;
  x.put_keys(0, 6, 20 * mib);
  x.pass(3min);
  auto attempts = x.map().operations.size();
  CAF_CHECK(attempts >= 3 && attempts <= 5);
  CAF_CHECK(x.blocked().find("the export is broken") != std::string::npos);
  x.disks->exports_ranges = true;
  x.await_settled(6min);
  x.await_that([&] { return x.blocked().empty(); }, "the finding ends");
}

CAF_TEST(new nodes join and get their share while the splits continue and a member leaves) {
  sized_cluster x{3};
  x.put_keys(0, 40, 20 * mib);
  for (auto i = 0; i < 2; ++i)
    CAF_REQUIRE(x.start(x.add_node()).ok());
  for (auto round = 4; round < 14; ++round, x.pass(6s)) // the map is never idle for replica_balancer_interval
    x.put_keys(10 * round, 10 * round + 10, 10 * mib);
  CAF_CHECK_EQUAL(x.map().roster.in_role(member_role::voter).size(), 5u);
  for (std::size_t node : {4, 5}) // of 1,080 MiB
    CAF_CHECK_GREATER(x.bytes_on(node), 800 * mib);
  x.put_keys(140, 160, 30 * mib);
  CAF_CHECK_EQUAL(x.respond(1, remove_member(raft_id{2})).reason, "");
  x.crash(2);
  x.await_settled();
  x.pass(2min);
  auto version = x.map().version;
  for (std::size_t node : {1, 3, 4, 5}) // of 1,800 MiB
    CAF_CHECK(x.bytes_on(node) > 1650 * mib && x.bytes_on(node) < 1950 * mib);
  x.pass(2min);
  CAF_CHECK(x.map().version == version);
  x.check_replicas();
}

CAF_TEST(a node with little free space gives replicas away and gets no new one) {
  sized_cluster x{2};
  auto disk = make_memory_wal_store();
  set_space(*disk, 100'000 * mib, 50'000 * mib);
  auto added = x.add_node();
  x.set_log(added, memory_wal(disk));
  CAF_REQUIRE(x.start(added).ok());
  x.put_keys(0, 30, 20 * mib);
  x.await_that([&] { return x.has_settled() && x.bytes_on(added) > 150 * mib; }, "the node gets its share");
  set_space(*disk, 100'000 * mib, 2 * x.config_of(added).disk_reserve_bytes + limit / 2);
  x.await_that([&] { return x.bytes_on(added) < mib; }, "the node gives its replicas away");
  x.put_keys(30, 50, 20 * mib);
  x.await_settled();
  CAF_CHECK_LESS(x.bytes_on(added), mib);
  x.check_replicas();
}
