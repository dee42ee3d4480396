/// Leases and locks on clusters: they end on time and never early, while leaders fail and keys move.
#define CAF_SUITE kv_leases

#include "actors/kv/messages.hpp"
#include "tests/support/cluster/shrinking_disks.hpp"
#include "tests/unit/kv/store_cluster.hpp"

#include <caf/test/unit_test.hpp>

using namespace kv_test;
using namespace std::chrono_literals;

namespace {

constexpr partition_id one{1};

kv::transaction lock(const std::string& holder, std::chrono::milliseconds ttl) {
  return kv::transaction{.ttl = ttl}.expect("locks/door", {}).put("locks/door", holder);
}

} // namespace

CAF_TEST(a lease ends on time without a reader and a renewal delays that) {
  store_cluster x;
  auto lease = must(x.grant("workers/", 20s)).id;
  must(
    x.commit(kv::transaction{}.put("workers/1", "x", lease).put("workers/2", "x", lease).put("workers/3", "x", lease)));
  must(x.put("workers/3", "stays"));
  x.scheduler.run_for(15s);
  auto renewed = x.now();
  must(x.renew(lease));
  auto last = x.status_of(1).last;
  x.scheduler.run_for(renewed + 19'900ms - x.now());
  CAF_CHECK(x.status_of(1).last == last);
  x.scheduler.run_for(600ms);
  CAF_CHECK(x.status_of(1).last == last + 1);
  CAF_CHECK(!x.has("workers/1") && !x.has("workers/2") && x.has("workers/3"));
  x.check_replicas();
}

CAF_TEST(a thousand leases of one key group and of many end together) {
  store_cluster x;
  std::vector<awaited<kv::committed>> writes(1000);
  for (std::size_t i = 0; i < writes.size(); ++i) {
    auto key = (i % 2 == 0 ? "one/" : "many") + std::to_string(i);
    x.store().commit(kv::transaction{.ttl = 10s}.put(key, "x"), writes[i]);
  }
  for (const auto& each : writes)
    must(x.wait(each));
  CAF_CHECK_EQUAL(must(x.list({})).items.size(), writes.size());
  x.scheduler.run_for(12s);
  CAF_CHECK_EQUAL(must(x.list({})).items.size(), 0u);
}

CAF_TEST(time without a leader does not count against a lease) {
  store_cluster x;
  auto held = must(x.commit(lock("ann", 20s)));
  x.network->lose([](const raft_message&) { return true; });
  x.scheduler.run_for(1min);
  x.lose<>();
  x.leader_of(one);
  CAF_CHECK(rejection_in(x.commit(lock("bob", 20s))) == kv::rejection_code::changed);
  must(x.renew(held.lease));
  for (auto number : x.up())
    x.cut_power(number);
  x.scheduler.run_for(1min);
  for (std::size_t number = 1; number <= 3; ++number)
    x.start_for_client(number);
  x.leader_of(one);
  x.scheduler.run_for(15s);
  CAF_CHECK(x.has("locks/door"));
  x.scheduler.run_for(7s);
  CAF_CHECK(!x.has("locks/door"));
}

CAF_TEST(a revocation succeeds while writers add and remove keys) {
  store_cluster x;
  x.network->set_faults({0, 0, 0, 1ms, 3ms});
  auto lease = must(x.grant("a/", 1h)).id;
  for (auto i = 0; i < 20; ++i)
    must(x.commit(kv::transaction{}.put("a/old" + std::to_string(i), "x", lease)));
  awaited<done> revoked;
  x.store().revoke(lease, revoked);
  for (auto i = 0; !revoked.done(); ++i) {
    x.store().commit(kv::transaction{}.put("a/new" + std::to_string(i), "x", lease), awaited<kv::committed>{});
    x.store().commit(kv::transaction{}.put("a/old" + std::to_string(i % 10), "stays"), awaited<kv::committed>{});
    x.scheduler.run_for(2ms);
  }
  must(x.wait(revoked));
  x.scheduler.run_for(1s);
  auto rest = must(x.list({})).items;
  CAF_CHECK(!rest.empty() && std::ranges::all_of(rest, [](const auto& each) { return each.value == "stays"; }));
}

CAF_TEST(a lock is free only after its lease although leaders fail and keys move and clocks jump) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    store_cluster x{{.seed = seed}};
    std::size_t victim = 0;
    kv::revision token;
    const std::vector<std::function<void()>> troubles{
      [] {}, [&] { x.cut_power(victim = x.leader_of(one)); },
      [&] {
        x.start_for_client(victim);
        must(x.call(victim, split_partition(one, route_key("locks/door"))));
      },
      [&] { must(x.call(victim, merge_partitions(one, partition_id{2}))); }};
    for (const auto& inject_fault : troubles) {
      auto before = x.now();
      auto taken = must(x.commit(lock("ann", 3s)));
      CAF_CHECK(taken.mod_revision > token);
      inject_fault();
      for (auto number : x.up()) {
        auto clock = x.call(number, get_clock{}).value();
        must(clock.advance({clock.now().time + (std::uint64_t{60'000} << hlc_timestamp::counter_bits), 0}));
      }
      auto next = x.commit(lock("bob", 1h));
      for (; rejection_in(next) == kv::rejection_code::changed && x.now() - before < 15s;
           next = x.commit(lock("bob", 1h)))
        x.scheduler.run_for(50ms);
      token = must(next).mod_revision;
      CAF_CHECK(x.now() - before >= 3s && token > taken.mod_revision);
      CAF_CHECK(rejection_in(x.renew(taken.lease)) == kv::rejection_code::no_lease);
      must(x.remove("locks/door"));
    }
  }
}

CAF_TEST(a lock keeps its time in a merge of an old and a young partition) {
  for (auto is_source_older : {false, true}) {
    store_cluster x;
    x.scheduler.run_for(10min);
    auto young = must(x.call(1, split_partition(one))).partition;
    const std::vector prefixes{directory_in({0, key_hash_max / 2}), directory_in({key_hash_max / 2 + 2, key_hash_max})};
    auto taken = x.now();
    for (const auto& directory : prefixes)
      must(x.put(directory + "lock", "ann", 60s));
    x.scheduler.run_for(30s);
    must(x.call(1, is_source_older ? merge_partitions(young, one) : merge_partitions(one, young)));
    for (auto [at, exists] : {std::pair{59s, true}, std::pair{65s, false}}) {
      x.scheduler.run_for(taken + at - x.now());
      for (const auto& directory : prefixes)
        CAF_CHECK(x.has(directory + "lock") == exists);
    }
  }
}

CAF_TEST(on full disks keys can be deleted and leases are renewed and revoked and expire) {
  cluster_test::shrinking_disks disks;
  store_cluster x{disks.options()};
  must(x.commit(kv::transaction{}.put("a/1", "x").put("a/2", "x").put("a/3", "x").put("a/4", "x")));
  must(x.put("a/expires", "x", 20s));
  auto renewed = must(x.put("a/renewed", "x", 20s)).lease, revoked = must(x.put("a/revoked", "x", 1h)).lease;
  disks.set_full(x, true);
  x.store() = kv::store{*x.system, x.client_of(x.up())}; // it needs a new session
  CAF_CHECK(x.put("a/5", "x").error().code == status::disk_full);
  must(x.remove("a/1"));
  must(x.commit(kv::transaction{}.remove("a/2").remove("a/3")));
  must(x.commit(kv::transaction{.idempotency_key = "once"}.expect("a/4", kv::any_revision).remove("a/4")));
  must(x.revoke(revoked));
  for (auto i = 0; i < 3; ++i, x.scheduler.run_for(10s))
    must(x.renew(renewed));
  CAF_CHECK(must(x.list({"a/"})).items.size() == 1 && x.has("a/renewed"));
  disks.set_full(x, false);
  must(x.put("a/5", "x"));
  x.check_replicas();
}

CAF_TEST(no write gets into the disk reserve together with a removal) {
  cluster_test::shrinking_disks disks;
  store_cluster x{disks.options()};
  disks.set_full(x, true);
  auto payload = [](const kv::wire::command& what) { return encode(what); };
  auto is_rejected = [&](propose request) {
    request.key = "a/";
    auto result = x.call(1, request);
    return !result && result.error().code == status::disk_full;
  };
  auto removal = payload(kv::transaction{}.remove("a/1"));
  CAF_CHECK(!is_rejected({.type = "kv", .payloads = removal}));
  CAF_CHECK(is_rejected({.type = "kv", .payloads = removal, .auto_commit = false}));
  CAF_CHECK(is_rejected({.type = "removal", .payloads = removal}));
  for (const auto& other : {payload(kv::transaction{}.remove("a/1").put("a/2", "x")),
                            payload(kv::transaction{.idempotency_key = "stays"}.expect("a/1", {}).remove("a/1")),
                            payload(kv::wire::grant_lease{"a/", 1s}), bytes{"junk"}}) {
    propose both{.type = "kv", .payloads = removal};
    both.payloads.push_back(other);
    CAF_CHECK(is_rejected(both));
  }
}
