/// The store on clusters: its functions, leases, and watches while nodes fail and partitions are divided.
#define CAF_SUITE kv

#include "tests/support/system_config.hpp"
#include "tests/unit/kv/store_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "kommander/testing/in_process_network.hpp"

using namespace kv_test;
using namespace std::chrono_literals;

namespace {

constexpr partition_id one{1};

/// Uses each function once.
void use_all(const kv::store& store) {
  CAF_REQUIRE(store.put("users/ann", "Ann"));
  auto ann = store.get("users/ann");
  CAF_REQUIRE(ann && ann->exists);
  CAF_CHECK_EQUAL(ann->value, "Ann");
  auto swapped = store.compare_and_set("users/ann", ann->changed, "Anna");
  CAF_REQUIRE(swapped && swapped->applied);
  CAF_CHECK(store.get("users/ann")->changed == swapped->changed);
  auto refused = store.compare_and_set("users/ann", ann->changed, "Anne");
  CAF_CHECK(refused && !refused->applied);
  auto created = store.compare_and_set("users/bob", {}, "Bob");
  CAF_REQUIRE(created && created->applied);
  auto moved =
    store.commit(kv::transaction{}.expect("users/bob", created->changed).remove("users/bob").put("users/rob", "Bob"));
  CAF_CHECK(moved && moved->applied);
  CAF_CHECK(!store.commit(kv::transaction{}.put("users/eve", "Eve").put("pets/eve", "Eve")));
  CAF_CHECK(!store.put("users/eve", "Eve", -1ms));
  auto all = store.scan("users/", {}, 1);
  CAF_REQUIRE(all && all->items.size() == 1);
  CAF_CHECK_EQUAL(all->items[0].value, "Anna");
  all = store.scan("users/", "users/ann");
  CAF_REQUIRE(all && all->items.size() == 1);
  CAF_CHECK_EQUAL(all->items[0].key, "users/rob");
  CAF_REQUIRE(store.remove("users/rob"));
  auto news = store.changes("users/", all->latest);
  CAF_REQUIRE(news && news->items.size() == 1);
  CAF_CHECK(news->items[0].key == "users/rob" && !news->items[0].exists);
}

template <class T>
void check(const result<T>& x) {
  if (!x)
    CAF_FAIL(to_string(x.error().code) << ": " << x.error().message);
}

/// Reads the changes of a folder in which the values of one key count from 1.
class watcher {
public:
  watcher(const kv::store& store, std::string folder) : store_{store}, folder_{std::move(folder)} {}

  void poll() {
    auto news = store_.changes(folder_, since_, 20);
    check(news);
    since_ = news->latest;
    for (const auto& each : news->items)
      CAF_REQUIRE_EQUAL(each.value, std::to_string(++seen));
  }

  std::uint64_t seen = 0;

private:
  const kv::store& store_;
  std::string folder_;
  kv::revision since_;
};

} // namespace

CAF_TEST(a client uses all functions of the store) {
  store_cluster x;
  use_all(x.store());
}

CAF_TEST(a transaction with the key of another folder is refused) {
  store_cluster x;
  auto written = x.call(
    1, propose{.type = kv::transaction_type, .payloads = encode(kv::transaction{}.put("a/1", "x")), .key = "b/1"});
  CAF_CHECK(!written && written.error().code == status::refused);
  CAF_CHECK(!x.store().get("a/1")->exists);
}

CAF_TEST(one node of the process is enough to use the store) {
  test::temporary_directory directory;
  test::plain_config config;
  caf::actor_system system{config};
  auto settings = raft_config::quick();
  settings.node_name = "n1";
  auto machine = kv::spawn_machine(system, directory / "store");
  CAF_REQUIRE(machine.ok());
  auto node =
    spawn_raft(system, settings, {memory_wal(), in_process_transport(in_process_network::make()), {}}, *machine);
  CAF_REQUIRE(node.ok() && call(*node, join{}));
  kv::store store{*node};
  use_all(store);
  CAF_REQUIRE(store.put("workers/1", "alive", 50ms)); // ends without another write
  std::string story;
  CAF_CHECK(store.watch("workers/", {}, [&, rounds = 0](const kv::answer& news) mutable {
    for (const auto& each : news.items)
      story += each.exists ? "put " : "removed";
    return !story.ends_with("removed") && ++rounds < 1000;
  }));
  CAF_CHECK_EQUAL(story, "put removed");
  store.replicas = read_policy::local;
  CAF_CHECK(store.get("users/ann")->value == "Anna");
  CAF_CHECK(call(*node, stop{}));
}

CAF_TEST(logs are compacted and a new node receives the store) {
  testing::cluster_options options;
  options.adjust = [](raft_config& config) {
    config.compact_every_operations = 20;
    config.log_tail_bytes_max = 0;
    config.snapshot_chunk_bytes = 1000; // parts end within records
  };
  store_cluster x{options};
  auto store = x.store();
  for (auto i = 0; i < 200; ++i) {
    check(store.put("folder" + std::to_string(i % 5) + "/x", std::to_string(i)));
    x.scheduler.run_for(10ms);
  }
  CAF_CHECK(x.call(1, get_partition_status{one})->first > log_index{50});
  auto fourth = x.add_node();
  x.start_for_client(fourth);
  check(x.call(fourth, join{}));
  x.check_replicas();
  query asked{one, encode(kv::question{kv::topic::item, "folder4/x", {}, {}, 1}), read_policy::local};
  asked.forward = false;
  auto found = decode<kv::answer>(x.call(fourth, asked)->answer);
  CAF_REQUIRE(found && found->items.size() == 1);
  CAF_CHECK_EQUAL(found->items[0].value, "199");
}

CAF_TEST(a value that fills a part moves without the values before it) {
  testing::cluster_options options;
  options.adjust = [](raft_config& config) {
    config.payload_bytes_max = 20'000;
    config.proposal_queue_bytes_max = 20'000;
  };
  store_cluster x{options};
  auto store = x.store();
  std::string folder = "f";
  while (route_key(folder + "/a") <= key_hash_max / 2)
    folder += "f";
  check(store.put(folder + "/a", std::string(4000, 'a')));
  check(store.put(folder + "/b", std::string(18'000, 'b')));
  check(x.call(1, split_partition(one)));
  CAF_CHECK_EQUAL(store.get(folder + "/b")->value.size(), 18'000u);
}

CAF_TEST(a watch has each change once while leaders fail and keys move) {
  store_cluster x;
  auto store = x.store();
  std::vector<std::string> folders;
  for (auto i = 0; i < 8; ++i)
    folders.push_back("folder" + std::to_string(i) + "/");
  std::vector<watcher> watchers;
  for (const auto& folder : folders)
    watchers.emplace_back(store, folder);
  std::uint64_t written = 0;
  auto write_and_watch = [&](std::size_t times) {
    for (std::size_t i = 0; i < times; ++i) {
      ++written;
      for (const auto& folder : folders)
        check(store.put(folder + "x", std::to_string(written)));
      watchers[written % watchers.size()].poll();
    }
  };
  auto change = [&](const change_partitions& request) {
    auto ended = x.ask<change_result>(x.node(x.up().front()), request);
    for (; !ended->done(); x.scheduler.run_for(20ms))
      write_and_watch(1);
    CAF_REQUIRE_EQUAL(x.await(ended).reason, "");
    return x.await(ended).partition;
  };
  write_and_watch(10);
  auto victim = x.leader_of(one);
  x.cut_power(victim);
  write_and_watch(10);
  x.start_for_client(victim);
  auto other = change(split_partition(one));
  write_and_watch(10);
  victim = x.leader_of(other);
  x.cut_power(victim);
  write_and_watch(10);
  x.start_for_client(victim);
  change(merge_partitions(one, other));
  write_and_watch(10);
  for (auto& each : watchers) {
    while (each.seen < written)
      each.poll();
    each.poll();
    CAF_CHECK_EQUAL(each.seen, written);
  }
  x.check_replicas();
}

CAF_TEST(a lock is free only after its lease although leaders fail and keys move and clocks jump) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    testing::cluster_options options;
    options.seed = seed;
    store_cluster x{options};
    auto store = x.store();
    std::size_t victim = 0;
    const std::vector<std::function<void()>> troubles{
      [] {}, [&] { x.cut_power(victim = x.leader_of(one)); },
      [&] {
        x.start_for_client(victim);
        CAF_REQUIRE(x.call(victim, split_partition(one, route_key("locks/door"))).ok());
      }};
    for (const auto& make_trouble : troubles) {
      auto before = x.now();
      auto taken = store.compare_and_set("locks/door", {}, "ann", 3s);
      CAF_REQUIRE(taken && taken->applied);
      make_trouble();
      for (auto number : x.up()) {
        auto clock = x.call(number, get_clock{}).value();
        CAF_REQUIRE(clock.advance({clock.now().time + (std::uint64_t{60'000} << hlc_timestamp::counter_bits), 0}));
      }
      for (auto is_free = false; !is_free; x.scheduler.run_for(50ms)) {
        auto next = store.compare_and_set("locks/door", {}, "bob");
        check(next);
        is_free = next->applied;
      }
      auto held = x.now() - before;
      CAF_CHECK(held > 3s && held < 15s);
      CAF_REQUIRE(store.remove("locks/door"));
    }
  }
}

CAF_TEST(a lock keeps its time in a merge of an old and a young partition) {
  for (auto is_source_older : {false, true}) {
    store_cluster x;
    auto store = x.store();
    x.scheduler.run_for(10min);
    auto young = x.call(1, split_partition(one)).value().partition;
    std::vector<std::string> keys{"f", "f"};
    while (route_key(keys[0] + "/lock") > key_hash_max / 2)
      keys[0] += "f";
    while (route_key(keys[1] + "/lock") <= key_hash_max / 2 + 1)
      keys[1] += "f";
    for (const auto& folder : keys)
      check(store.put(folder + "/lock", "ann", 60s));
    auto taken = x.now();
    x.scheduler.run_for(30s);
    check(x.call(1, is_source_older ? merge_partitions(young, one) : merge_partitions(one, young)));
    for (auto [at, exists] : {std::pair{59s, true}, std::pair{65s, false}}) {
      x.scheduler.run_for(taken + at - x.now());
      for (const auto& folder : keys)
        CAF_CHECK(store.get(folder + "/lock").value().exists == exists);
    }
  }
}

CAF_TEST(keys carry their time to a partition on another node) {
  store_cluster x{{.partitions = 2, .adjust = [](raft_config& config) { config.replication_factor = 1; }}};
  partition_id source{x.leader_of(one) != x.leader_of(system_partition) ? 1u : 2u};
  partition_id target{3 - source.value()};
  std::string key = "f/a";
  for (auto map = x.call(1, get_partition_map{}).value(); map.route(route_key(key))->id != source;)
    key.insert(0, "f");
  auto write = [&] {
    auto work = encode(kv::transaction{}.put(key, "x"));
    return x.call(1, propose{.type = kv::transaction_type, .payloads = work, .key = key}).value().ticket;
  };
  auto clock = x.call(x.leader_of(source), get_clock{}).value();
  check(clock.advance({clock.now().time + (std::uint64_t{3'000'000} << hlc_timestamp::counter_bits), 0}));
  auto before = write();
  CAF_CHECK(x.call(x.leader_of(target), get_clock{})->now() < before);
  CAF_CHECK(x.call(x.leader_of(system_partition), get_clock{})->now() < before); // so partition 0 cannot carry the time
  check(x.call(1, merge_partitions(target, source)));
  CAF_CHECK(write() > before);
}
