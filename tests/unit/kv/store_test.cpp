/// The store on clusters: its functions and limits, clients with one node, lists, and data that move.
#define CAF_SUITE kv

#include "tests/support/system_config.hpp"
#include "tests/unit/kv/store_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include <future>

#include "actors/kv/messages.hpp"
#include "kommander/testing/in_process_network.hpp"
#include "tests/support/eventually.hpp"

using namespace kv_test;
using namespace std::chrono_literals;

namespace {

constexpr partition_id one{1};

template <class T>
status code_of(const failure_or<T>& x) {
  return x ? status::success : x.error().code;
}

/// Uses each function of a `kv::store` or of the fixture.
template <class Store>
void use_all(Store& store) {
  must(store.put("users/ann", "Ann"));
  auto ann = must(store.get("users/ann"));
  CAF_CHECK_EQUAL(ann.value, "Ann");
  auto swap = kv::transaction{}.expect("users/ann", ann.mod_revision).put("users/ann", "Anna");
  auto swapped = must(store.commit(swap));
  CAF_CHECK(must(store.get("users/ann")).mod_revision == swapped.mod_revision
            && swapped.mod_revision > ann.mod_revision);
  CAF_CHECK(rejection_in(store.commit(swap)) == kv::rejection_code::changed);
  auto create = kv::transaction{.idempotency_key = "first"}.expect("users/bob", {}).put("users/bob", "Bob");
  auto created = must(store.commit(create));
  must(store.commit(
    kv::transaction{}.expect("users/bob", created.mod_revision).remove("users/bob").put("users/rob", "Bob")));
  auto again = must(store.commit(create));
  CAF_CHECK(again.duplicate && !created.duplicate && again.mod_revision == created.mod_revision && again.lease.empty());
  CAF_CHECK(rejection_in(store.get("users/bob")) == kv::rejection_code::missing);
  auto first = must(store.list({.prefix = "users/", .limit = 1}));
  CAF_CHECK(first.items.size() == 1 && first.items[0].value == "Anna");
  auto second = must(store.list({"users/", first.next.value()}));
  CAF_CHECK(second.items.size() == 1 && second.items[0].key == "users/rob" && !second.next);
  must(store.remove("users/rob"));
  CAF_CHECK(rejection_in(store.remove("users/rob")) == kv::rejection_code::missing);

  auto lease = must(store.grant("workers/", 1h)).id;
  must(store.commit(kv::transaction{}.put("workers/1", "x", lease)));
  CAF_CHECK(must(store.renew(lease)).ttl == 1h);
  CAF_CHECK(must(store.inspect(lease)).keys == std::vector<std::string>{"workers/1"});
  must(store.revoke(lease));
  CAF_CHECK(rejection_in(store.get("workers/1")) == kv::rejection_code::missing);
  for (const auto& gone : {lease, kv::lease_id{"not a lease id"}})
    for (auto why :
         {rejection_in(store.renew(gone)), rejection_in(store.inspect(gone)), rejection_in(store.revoke(gone))})
      CAF_CHECK(why == kv::rejection_code::no_lease);
}

std::vector<std::string> all_keys(store_cluster& x, std::size_t limit) {
  std::vector<std::string> keys;
  for (std::optional<std::string> after{""}; after;) {
    auto page = must(x.list({.after = *after, .limit = limit}));
    for (const auto& each : page.items)
      keys.push_back(each.key);
    after = page.next;
  }
  return keys;
}

std::size_t without_replica(store_cluster& x) {
  auto placement = x.call(1, get_partition_map{})->find(one)->placement;
  std::size_t number = 1;
  while (placement.hosts(raft_id{number}))
    ++number;
  return number;
}

} // namespace

CAF_TEST(a client uses all functions of the store) {
  store_cluster x{{.partitions = 3}};
  use_all(x);
  x.check_replicas();
}

CAF_TEST(the client rejects a request beyond a limit without an entry) {
  store_cluster x;
  auto before = x.status_of(x.leader_of(one)).last;
  const std::string full(kv::value_bytes_max, 'v');
  for (auto code : {code_of(x.commit(kv::transaction{}.put("users/eve", "Eve").put("pets/eve", "Eve"))),
                    code_of(x.commit({})), code_of(x.put("users/eve", "Eve", -1ms)), code_of(x.put("", "x")),
                    code_of(x.get("a\n")), code_of(x.get(std::string(kv::key_bytes_max + 1, 'k'))),
                    code_of(x.grant("a/", kv::ttl_max + 1ms)), code_of(x.list({.limit = 0})),
                    code_of(x.list({.limit = kv::page_items_max + 1})), code_of(x.list({.prefix = "\xff"}))})
    CAF_CHECK_EQUAL(code, status::invalid_argument);
  CAF_CHECK_EQUAL(code_of(x.put("a/1", full + "v")), status::payload_too_large);
  CAF_CHECK_EQUAL(code_of(x.commit(kv::transaction{}.put("a/1", full).put("a/2", full))), status::payload_too_large);
  CAF_CHECK(x.status_of(x.leader_of(one)).last == before);
}

CAF_TEST(the largest writes block no list and no split) {
  store_cluster x;
  auto directory = directory_in({key_hash_max / 2 + 1, key_hash_max}, std::string(1000, 'f'));
  auto lease = must(x.grant(directory, 1h)).id;
  kv::transaction many;
  for (std::size_t i = 0; i < kv::transaction_keys_max; ++i)
    many.put(directory + std::to_string(i), std::string(7000, 'v'), lease);
  must(x.commit(many));
  must(x.put(directory + "large", std::string(kv::value_bytes_max, 'v')));
  must(x.put(directory + "larger", std::string(kv::value_bytes_max, 'v')));
  must(x.call(1, split_partition(one)));
  CAF_CHECK_EQUAL(all_keys(x, 1000).size(), kv::transaction_keys_max + 2);
  must(x.revoke(lease));
  CAF_CHECK_EQUAL(all_keys(x, 1000).size(), 2u);
  x.check_replicas();
}

CAF_TEST(a raw proposal that breaks a rule is rejected) {
  store_cluster x;
  auto put = encode(kv::wire::command{kv::transaction{}.put("a/1", "x")});
  auto written = x.call(1, propose{.type = kv::wire::entry_type, .payloads = put, .key = "b/1"});
  CAF_CHECK(rejection_in(written) == kv::rejection_code::invalid && !x.has("a/1"));
  written = x.call(1, propose{.payloads = "Ann", .key = "a/1"});
  CAF_CHECK(rejection_in(written) == kv::rejection_code::invalid
            && written.error().message.find("/v1/kv") != std::string::npos);
  CAF_CHECK(x.call(1, query{.payload = bytes{"Ann"}, .key = "a/1"}).error().message.find("/v1/kv")
            != std::string::npos);
  must(x.put("a/1", "x"));
}

CAF_TEST(a manual proposal and a second payload cannot lower a revision even after a split) {
  store_cluster x;
  auto key = directory_in({key_hash_max / 2 + 1, key_hash_max}) + "x";
  auto put = encode(kv::wire::command{kv::transaction{}.put(key, "raw")});
  auto manual =
    must(x.call(1, propose{.type = kv::wire::entry_type, .payloads = put, .auto_commit = false, .key = key}));
  must(x.put(key, "x"));
  must(x.remove(key));
  must(x.call(1, split_partition(one)));
  CAF_CHECK_EQUAL(code_of(x.call(1, commit_proposal{.ticket = manual.ticket, .key = key})), status::rejected);
  CAF_CHECK(!x.has(key));
  auto both = x.respond(1, propose{.type = kv::wire::entry_type, .payloads = {put, put}, .key = key});
  CAF_CHECK(both.results.size() == 2 && !both.results[0].rejected && both.results[1].rejected);
}

CAF_TEST(one node of the process is enough to use the store) {
  test::temporary_directory directory;
  test::plain_config config;
  caf::actor_system system{config};
  auto settings = raft_config::quick();
  settings.node_name = "n1";
  auto rows = must(open_store(system, {.directory = directory / "store"}, kv::rules()));
  auto node =
    must(spawn_raft(system, settings, {memory_wal(), in_process_transport(in_process_network::make()), {}}, rows));
  must(rows.serve_deadlines(node));
  must(call(node, wait_for_join{}));
  auto client = must(spawn_client(system, {.nodes = {{.name = "n1", .local = node}}}));
  kv::store store{system, client, 2min};
  use_all(store);
  must(store.commit(kv::transaction{.ttl = 50ms}.put("workers/1", "alive")));
  CAF_CHECK(test::eventually([&] { return rejection_in(store.get("workers/1")) == kv::rejection_code::missing; }));
  std::promise<status> nested;
  store.get("users/ann", [&](const failure_or<kv::item>&) { nested.set_value(code_of(store.get("users/ann"))); });
  CAF_CHECK_EQUAL(nested.get_future().get(), status::invalid_argument); // it would block a thread of CAF
  CAF_CHECK(call(node, stop{}));
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
  CAF_CHECK(!store.put("users/ann", "late"));
}

CAF_TEST(a client of one node writes exactly once through failovers even without a replica there) {
  for (auto has_replica : {true, false}) {
    store_cluster x{{.nodes = 4, .adjust = [](raft_config& config) { config.replication_factor = 3; }}};
    auto own = without_replica(x);
    if (has_replica)
      for (own = 1; own == without_replica(x) || own == x.leader_of(one);)
        ++own;
    x.store() = kv::store{*x.system, x.client_of({own})};
    use_all(x);
    x.network->set_faults({0, 0, 0, 2ms, 2ms});
    for (auto round = 0; round < 10; ++round) {
      auto key = "once/" + std::to_string(round);
      auto victim = x.leader_of(one);
      awaited<kv::committed> written;
      x.store().commit(kv::transaction{}.expect(key, {}).put(key, "x"), written); // a second effect is a rejection
      x.scheduler.run_for(1ms * round);
      if (victim != own)
        x.cut_power(victim);
      auto made = must(x.wait(written));
      CAF_CHECK(must(x.get(key)).mod_revision == made.mod_revision);
      if (victim != own)
        x.start_for_client(victim);
      x.scheduler.run_for(2s);
    }
  }
}

CAF_TEST(a callback that throws ends no other operation) {
  store_cluster x;
  must(x.put("a/0", "x"));
  std::vector<awaited<kv::committed>> writes(10);
  for (std::size_t i = 0; i < writes.size(); ++i) {
    x.store().get("a/0", [](auto) { throw std::runtime_error{"a fault of the application"}; });
    x.store().commit(kv::transaction{}.put("a/" + std::to_string(i), "y"), writes[i]);
  }
  for (const auto& each : writes)
    CAF_CHECK_EQUAL(code_of(x.wait(each)), status::success);
  CAF_CHECK_EQUAL(must(x.get("a/0")).value, "y");
}

CAF_TEST(pending operations share one actor that ends with the last response) {
  store_cluster x;
  must(x.put("a/0", "x"));
  x.scheduler.run_for(1s);
  auto before = x.system->registry().running();
  std::vector<awaited<kv::item>> reads(100);
  for (const auto& each : reads)
    x.store().get("a/0", each);
  CAF_CHECK(x.system->registry().running() == before + 1);
  for (const auto& each : reads)
    CAF_CHECK_EQUAL(code_of(x.wait(each)), status::success);
  x.scheduler.settle();
  CAF_CHECK(x.system->registry().running() == before);
}

CAF_TEST(requests above the limits of a client are rejected as not applied) {
  store_cluster x;
  client_config reach{.nodes = {{.id = raft_id{1}, .local = x.node(1)}}, .open_requests_max = 4, .seed = 99};
  auto small = must(spawn_client(*x.system, reach));
  x.network->set_faults({0, 0, 0, 5ms, 5ms});
  std::vector<awaited<kv::committed>> writes(10);
  for (std::size_t i = 0; i < writes.size(); ++i)
    kv::store{*x.system, small}.commit(kv::transaction{}.put("a/" + std::to_string(i), "x"), writes[i]);
  std::size_t rejections = 0;
  for (std::size_t i = 0; i < writes.size(); ++i) {
    auto code = code_of(x.wait(writes[i]));
    rejections += code == status::proposal_queue_full ? 1 : 0;
    CAF_CHECK_EQUAL(x.has("a/" + std::to_string(i)), code == status::success);
  }
  CAF_CHECK_EQUAL(rejections, 6u);
  caf::anon_send_exit(small, caf::exit_reason::user_shutdown);
  std::vector<awaited<kv::page>> lists(kv::open_lists_max + 1);
  for (const auto& each : lists)
    x.store().list({}, each);
  for (const auto& each : lists)
    CAF_CHECK_EQUAL(code_of(x.wait(each)), &each == &lists.back() ? status::proposal_queue_full : status::success);
  must(x.list({}));
}

CAF_TEST(a write at a node without a leader fails as not applied) {
  store_cluster x;
  x.store() = kv::store{*x.system, x.client_of({1})};
  must(x.put("a/1", "x"));
  x.crash(2);
  x.crash(3);
  x.scheduler.run_for(30s);
  CAF_CHECK(!x.get("a/1") && !x.list({}));
  CAF_CHECK(outcome(code_of(x.put("a/1", "y"))) == proposal_outcome::not_applied);
}

CAF_TEST(logs are compacted and a new node receives the store) {
  testing::cluster_options options;
  options.adjust = [](raft_config& config) {
    config.compact_every_operations = 20;
    config.log_tail_bytes_max = 0;
    config.snapshot_chunk_bytes = 1000; // parts end within records
  };
  store_cluster x{options};
  for (auto i = 0; i < 200; ++i) {
    must(x.put("folder" + std::to_string(i % 5) + "/x", std::to_string(i)));
    x.scheduler.run_for(10ms);
  }
  CAF_CHECK(x.call(1, get_partition_status{one})->first > log_index{50});
  auto fourth = x.add_node();
  x.start_for_client(fourth);
  must(x.call(fourth, wait_for_join{}));
  x.check_replicas();
  query asked{one, encode(kv::wire::read_query{kv::wire::read_key{"folder4/x"}}), read_policy::local};
  asked.forward = false;
  auto found = must(decode<std::optional<kv::item>>(must(x.call(fourth, asked)).response));
  CAF_CHECK_EQUAL(found.value().value, "199");
}

CAF_TEST(a value that fills a part moves without the values before it) {
  testing::cluster_options options;
  options.adjust = [](raft_config& config) {
    config.payload_bytes_max = 20'000;
    config.proposal_queue_bytes_max = 20'000;
  };
  store_cluster x{options};
  auto directory = directory_in({key_hash_max / 2 + 1, key_hash_max});
  must(x.put(directory + "a", std::string(4000, 'a')));
  must(x.put(directory + "b", std::string(18'000, 'b')));
  must(x.call(1, split_partition(one)));
  CAF_CHECK_EQUAL(must(x.get(directory + "b")).value.size(), 18'000u);
}

CAF_TEST(a list has each key once and no write fails while partitions split and merge) {
  testing::cluster_options options;
  options.adjust = [](raft_config& config) { config.snapshot_chunk_bytes = 500; };
  store_cluster x{options};
  std::vector<std::string> keys;
  for (auto i = 100; i < 160; ++i)
    must(x.put(keys.emplace_back("folder" + std::to_string(i / 2) + "/" + std::to_string(i)), std::string(100, 'x')));
  x.network->set_faults({0, 0, 0, 0ms, 4ms});
  x.store() = kv::store{*x.system, x.client_of({2})};
  std::size_t rounds = 0;
  constexpr partition_id two{2}, three{3};
  for (const auto& request : std::vector<change_partitions>{
         split_partition(one), split_partition(two), merge_partitions(three, two), merge_partitions(one, three)}) {
    auto ended = x.ask<change_result>(x.node(1), request);
    for (; !ended->done(); ++rounds) {
      CAF_REQUIRE(all_keys(x, 25) == keys);
      must(x.put(keys[rounds * 7 % keys.size()], "y"));
    }
    CAF_REQUIRE_EQUAL(x.await(ended).reason, "");
  }
  CAF_CHECK(rounds >= 4);
  x.check_replicas();
}

CAF_TEST(keys carry their time to a partition on another node) {
  store_cluster x{{.partitions = 2, .adjust = [](raft_config& config) { config.replication_factor = 1; }}};
  partition_id source{x.leader_of(one) != x.leader_of(system_partition) ? 1u : 2u};
  partition_id target{3 - source.value()};
  auto map = must(x.call(1, get_partition_map{}));
  auto key = directory_in(map.find(source)->range) + "a";
  auto clock = x.call(x.leader_of(source), get_clock{}).value();
  must(clock.advance({clock.now().time + (std::uint64_t{3'000'000} << hlc_timestamp::counter_bits), 0}));
  must(x.put(key, "x"));
  auto before = must(x.remove(key)).mod_revision;
  CAF_CHECK(x.call(x.leader_of(target), get_clock{})->now().time < before.value());
  // So partition 0 cannot carry the time.
  CAF_CHECK(x.call(x.leader_of(system_partition), get_clock{})->now().time < before.value());
  x.network->set_faults({0, 0, 0, 2ms, 2ms});
  auto ended = x.ask<change_result>(x.node(1), change_partitions(merge_partitions(target, source)));
  for (auto own = directory_in(map.find(target)->range) + "a"; !ended->done(); x.scheduler.run_for(1ms))
    must(x.put(own, "the time of the arriving keys rejects no write"));
  CAF_REQUIRE_EQUAL(x.await(ended).reason, "");
  CAF_CHECK(must(x.put(key, "y")).mod_revision > before);
}
