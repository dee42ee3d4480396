// Partitions that are created, split, merged and removed while clients write.
#include "tests/support/cluster/keyed_cluster.hpp"
#include "tests/support/sequences.hpp"

#define CAF_SUITE cluster_moves
#include <caf/test/unit_test.hpp>

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id p1{1}, p2{2}, p3{3};

std::string key_of(std::size_t i) {
  return "key" + std::to_string(i) + "/x";
}

void put_many(keyed_cluster& x, std::size_t count, const std::string& suffix = {}) {
  for (std::size_t i = 0; i < count; ++i)
    x.put(key_of(i), "w" + std::to_string(i) + suffix);
}

/// Small parts, so that each copy has several.
void small_parts(raft_config& x) {
  x.snapshot_chunk_bytes = 25;
}

/// Waits until the status of a replica names this cause of a failure.
void await_failure(keyed_cluster& x, std::size_t number, partition_id partition, const std::string& cause) {
  auto failure = [&] {
    return x.await(x.ask<partition_status>(x.node(number), get_partition_status{partition})).failure;
  };
  x.wait_until([&] { return failure().find(cause) != std::string::npos; }, "the status names: " + cause);
}

void restart(keyed_cluster& x, std::size_t number) {
  x.stop(number);
  x.start_all();
}

} // namespace

CAF_TEST(a cluster begins with the map that its first leader wrote) {
  keyed_cluster x{{.partitions = 3, .seed = 1}};
  auto map = x.map();
  CAF_REQUIRE_EQUAL(map.partitions.size(), 3u);
  CAF_CHECK(map.partitions[0].range.first == 0 && map.partitions[2].range.last == key_hash_max);
  for (std::size_t i = 0; i < 3; ++i) {
    CAF_CHECK(map.partitions[i].current == generation{1} && map.partitions[i].state == partition_state::active);
    CAF_CHECK(i == 0 || map.partitions[i].range.first == map.partitions[i - 1].range.last + 1);
  }
  put_many(x, 10);
  x.check();
}

CAF_TEST(a split moves the keys of the upper half with their words) {
  keyed_cluster x{{.partitions = 1, .seed = 2, .adjust = small_parts}};
  put_many(x, 60);
  auto ended = x.change_and_await(split_partition(p1));
  CAF_CHECK_EQUAL(ended.code, status::success);
  CAF_CHECK(ended.partition == p2);
  auto map = x.map();
  CAF_REQUIRE(map.find(p2) != nullptr);
  CAF_CHECK(map.find(p1)->range.last + 1 == map.find(p2)->range.first);
  CAF_CHECK(map.find(p1)->current == generation{3});
  CAF_CHECK(map.find(p2)->current == generation{2});
  x.check();
  CAF_CHECK(!x.disks[0]->states[p1].keys.empty() && !x.disks[0]->states[p2].keys.empty());
  put_many(x, 60, "again");
  x.check();
}

CAF_TEST(a merge brings the keys together again and the source is gone) {
  keyed_cluster x{{.partitions = 1, .seed = 3, .adjust = small_parts}};
  put_many(x, 40);
  CAF_REQUIRE(x.change_and_await(split_partition(p1)).code == status::success);
  put_many(x, 40, "between");
  CAF_CHECK_EQUAL(x.change_and_await(merge_partitions(p1, p2)).code, status::success);
  x.check();
  auto map = x.map();
  CAF_CHECK(map.find(p2)->state == partition_state::removed);
  CAF_CHECK((map.find(p1)->range == hash_range{}));
  put_many(x, 40, "after");
  x.check();
  auto late =
    x.await(x.ask<propose_result>(x.node(1), propose{.partition = p2, .type = "put", .payloads = "a=b", .key = "a"}));
  CAF_CHECK(outcome(late.code) == proposal_outcome::not_applied);
  // The id is not used again.
  auto again = x.change_and_await(split_partition(p1));
  CAF_CHECK(again.code == status::success && again.partition == p3);
  x.check();
}

CAF_TEST(splits and merges only delay writers) {
  for (std::uint64_t seed = 10; seed < 16; ++seed) {
    keyed_cluster x{{.partitions = 1, .seed = seed, .adjust = small_parts}};
    for (auto name : {"a", "b", "c", "d"})
      x.begin_writer(name);
    x.run([] { return false; }, 100ms);
    CAF_REQUIRE(x.change_and_await(split_partition(p1)).code == status::success);
    auto before = x.acknowledged();
    CAF_REQUIRE(x.change_and_await(split_partition(p2)).code == status::success);
    CAF_REQUIRE(x.change_and_await(merge_partitions(p1, p2)).code == status::success);
    CAF_REQUIRE(x.change_and_await(merge_partitions(p3, p1)).code == status::success);
    x.end_writers();
    CAF_CHECK(x.acknowledged() > before);
    x.check();
    CAF_CHECK((x.map().find(p3)->range == hash_range{}));
  }
}

CAF_TEST(a request applied before a split is deduplicated after it) {
  keyed_cluster x{{.partitions = 1, .seed = 4}};
  std::string key = "z/1";
  for (std::size_t i = 0; route_key(key) <= key_hash_max / 2; ++i)
    key = "z" + std::to_string(i) + "/1";
  propose request{p1, "put", bytes::copy(key + "=once")};
  request.key = key;
  request.client = client_id{77};
  request.sequence = kommander::test::sequence_of(1);
  auto first = x.await(x.ask<propose_result>(x.node(x.leader_of(p1)), request));
  CAF_REQUIRE(first.code == status::success);
  CAF_REQUIRE(x.change_and_await(split_partition(p1)).code == status::success);
  auto at_source = x.await(x.ask<propose_result>(x.node(x.leader_of(p1)), request));
  CAF_CHECK_EQUAL(at_source.code, status::success);
  CAF_CHECK(at_source.ticket == first.ticket);
  request.partition = p2;
  auto again = x.await(x.ask<propose_result>(x.node(x.leader_of(p2)), request));
  CAF_CHECK_EQUAL(again.code, status::success);
  CAF_CHECK(again.ticket == first.ticket);
  x.check();
  CAF_CHECK_EQUAL(x.disks[0]->states[p2].keys[key].size(), 1u);
}

CAF_TEST(an undecided proposal moves with its key and is decided in the new partition) {
  keyed_cluster x{{.partitions = 1, .seed = 5}};
  propose request{p1, "put", bytes::copy("t=word")};
  request.key = request_key::of_hash(key_hash_max);
  request.auto_commit = false;
  auto prepared = x.await(x.ask<propose_result>(x.node(x.leader_of(p1)), request));
  CAF_REQUIRE(prepared.code == status::success);
  CAF_REQUIRE(x.change_and_await(split_partition(p1)).code == status::success);
  auto at_source = x.await(x.ask<propose_result>(x.node(x.leader_of(p1)), commit_proposal{p1, prepared.ticket}));
  CAF_CHECK_EQUAL(at_source.code, status::partition_moved);
  auto at_target = x.await(x.ask<propose_result>(x.node(x.leader_of(p2)), commit_proposal{p2, prepared.ticket}));
  CAF_CHECK_EQUAL(at_target.code, status::success);
  CAF_CHECK_EQUAL(x.disks[x.leader_of(p2) - 1]->states[p2].keys["t"].size(), 1u);
}

CAF_TEST(requests with an old generation are rejected from the fence on) {
  keyed_cluster x{{.partitions = 1, .seed = 6}};
  propose request{p1, "put", bytes::copy("a=b")};
  request.key = request_key::of_hash(0); // it stays, so only the generation rejects it
  request.expected_generation = generation{1};
  CAF_CHECK(x.await(x.ask<propose_result>(x.node(x.leader_of(p1)), request)).code == status::success);
  for (auto& watch : x.watches)
    watch->import_time = 1s;
  auto begun = x.change(split_partition(p1));
  CAF_REQUIRE(begun.code == status::success);
  x.wait_until([&] { return x.watches[0]->imports > 0; }, "the copy runs under the fence");
  CAF_CHECK(x.await(x.ask<propose_result>(x.node(x.leader_of(p1)), request)).code == status::partition_moved);
  CAF_CHECK(x.await_end(begun.operation).code == status::success);
  read_barrier stale{p1, read_policy::leader};
  stale.key = request_key::of_hash(key_hash_max);
  CAF_CHECK(x.await(x.ask<read_result>(x.node(x.leader_of(p1)), stale)).code == status::partition_moved);
}

CAF_TEST(invalid operations are rejected with the reason) {
  keyed_cluster x{{.partitions = 2, .seed = 7}};
  auto code = [&](const change_partitions& what) {
    auto response = x.change(what);
    CAF_CHECK(response.code == status::success || !response.reason.empty());
    return response.code;
  };
  CAF_CHECK_EQUAL(code(split_partition(partition_id{9})), status::unknown_partition);
  CAF_CHECK_EQUAL(code(split_partition(p1, key_hash_max)), status::errored);
  CAF_CHECK_EQUAL(code(merge_partitions(p1, p1)), status::invalid_argument);
  CAF_CHECK_EQUAL(code(remove_partition(p1)), status::errored); // its keys would have no partition
  CAF_CHECK_EQUAL(code(create_partition(hash_range{5, 6})), status::errored);
  CAF_CHECK_EQUAL(code(create_partition(hash_range{6, 5})), status::invalid_argument);
  CAF_CHECK(code(remove_partition(partition_id{0})) != status::success);
  CAF_CHECK_EQUAL(code(cancel_operation(operation_id{12345})), status::proposal_not_found);
  auto before = x.map().version;
  CAF_CHECK(x.map().version == before);
}

CAF_TEST(partitions without keys are created by name and removed) {
  keyed_cluster x{{.partitions = 1, .seed = 8}};
  auto made = x.change_and_await(create_partition(partition_id{40}));
  CAF_CHECK(made.code == status::success && made.partition == partition_id{40} && made.current == generation{1});
  auto again = x.change_and_await(create_partition(partition_id{40}));
  CAF_CHECK(again.code == status::success && again.current == generation{1});
  x.propose_with_retry(partition_id{40}, "put", "queue=job");
  CAF_CHECK(x.change_and_await(remove_partition(partition_id{40})).code == status::success);
  CAF_CHECK_EQUAL(x.change(create_partition(partition_id{40})).code, status::errored);
  x.check();
  // A range that lost its owner can be owned again.
  CAF_CHECK(x.change_and_await(remove_partition(p1, true)).code == status::success);
  CAF_CHECK(x.map().route(5) == nullptr);
  auto back = x.change_and_await(create_partition(hash_range{}));
  CAF_CHECK(back.code == status::success && back.partition != p1 && back.partition != partition_id{40});
  put_many(x, 5);
  x.check();
}

CAF_TEST(an operation is cancelled before the point of no return and leaves nothing behind) {
  keyed_cluster x{{.partitions = 1, .seed = 9, .adjust = small_parts}};
  put_many(x, 40);
  auto begun = x.change(split_partition(p1));
  CAF_REQUIRE(begun.code == status::success);
  auto cancelled = x.change(cancel_operation(begun.operation));
  auto ended = x.await_end(begun.operation);
  if (cancelled.code == status::success) {
    CAF_CHECK_EQUAL(ended.code, status::operation_cancelled);
    CAF_CHECK((x.map().find(p1)->range == hash_range{}));
    CAF_CHECK(x.map().find(p2)->state == partition_state::removed);
  }
  CAF_CHECK_EQUAL(x.change(cancel_operation(begun.operation)).code, cancelled.code);
  put_many(x, 40, "after");
  x.check();
}

CAF_TEST(a copy may take longer than its timeout while it advances) {
  auto adjust = [](raft_config& config) {
    small_parts(config);
    config.operation_timeout = 2s;
  };
  keyed_cluster x{{.partitions = 1, .seed = 19, .adjust = adjust}};
  put_many(x, 400);
  x.network->set_faults({.delay_min = 30ms, .delay_max = 30ms});
  auto begun = x.now();
  CAF_CHECK_EQUAL(x.change_and_await(split_partition(p1)).code, status::success);
  CAF_CHECK(x.now() - begun > 2s); // virtual time
  x.check();
}

CAF_TEST(undecided proposals that exceed a part end the split until they are decided) {
  keyed_cluster x{{.partitions = 1, .seed = 18}};
  propose request{p1, "put", bytes{"t=" + std::string(3 << 20, 'w')}};
  request.key = request_key::of_hash(key_hash_max);
  request.auto_commit = false;
  auto ask_leader = [&](const auto& what) {
    auto response = x.await(x.ask<propose_result>(x.node(x.leader_of(p1)), what));
    CAF_REQUIRE_EQUAL(response.code, status::success);
    return response.ticket;
  };
  auto first = ask_leader(request);
  ask_leader(request);
  auto ended = x.change_and_await(split_partition(p1));
  CAF_CHECK_EQUAL(ended.code, status::errored);
  CAF_CHECK(ended.reason.ends_with("but the maximum is 5242880: decide the proposals first"));
  ask_leader(rollback_proposal{p1, first});
  CAF_CHECK_EQUAL(x.change_and_await(split_partition(p1)).code, status::success);
}

CAF_TEST(parts fit into a small proposal queue and a larger record is rejected with the remedy) {
  std::size_t queue_bytes = 2000;
  auto small_queue = [&](raft_config& config) {
    config.payload_bytes_max = 2000;
    config.proposal_queue_bytes_max = queue_bytes;
  };
  keyed_cluster x{{.partitions = 1, .seed = 17, .adjust = small_queue}};
  for (std::size_t i = 0; i < 200; ++i)
    x.propose_with_retry(key_of(i), "put", key_of(i) + "=" + std::string(40, 'w'));
  CAF_CHECK_EQUAL(x.change_and_await(split_partition(p1)).code, status::success);
  auto owner = x.map().route(route_key(key_of(0)))->id;
  for (auto i = 0; i < 3; ++i)
    x.propose_with_retry(key_of(0), "put", key_of(0) + "=" + std::string(1000, 'w'));
  auto ended = x.change_and_await(merge_partitions(owner == p1 ? p2 : p1, owner));
  CAF_CHECK(ended.reason.ends_with("export smaller parts, or raise proposal_queue_bytes_max"));
  queue_bytes = 20'000;
  for (auto number : x.up())
    x.stop(number);
  x.start_all();
  CAF_CHECK_EQUAL(x.change_and_await(merge_partitions(owner == p1 ? p2 : p1, owner)).code, status::success);
}

CAF_TEST(a state machine that rejects moved data leaves the partitions unchanged) {
  for (auto reject_export : {true, false}) {
    keyed_cluster x{{.partitions = 1, .seed = 20, .adjust = small_parts}};
    put_many(x, 20);
    for (auto& watch : x.watches)
      (reject_export ? watch->reject_export : watch->reject_import) = true;
    auto ended = x.change_and_await(split_partition(p1));
    CAF_CHECK_EQUAL(ended.code, status::errored);
    CAF_CHECK(ended.reason.find(reject_export ? "not today" : "no room") != std::string::npos);
    CAF_CHECK(ended.reason.find(reject_export ? "of partition 1 on " : "of partition 2 on ") != std::string::npos);
    put_many(x, 20, "after");
    x.check();
    CAF_CHECK((x.map().find(p1)->range == hash_range{}));
  }
}

CAF_TEST(a merge that fails leaves no trace in the survivor) {
  keyed_cluster x{{.partitions = 2, .seed = 21, .adjust = small_parts}};
  put_many(x, 40);
  x.check(); // all replicas have applied everything
  auto before = x.disks[0]->states[p1].keys;
  for (auto& watch : x.watches)
    watch->reject_import = true;
  CAF_CHECK_EQUAL(x.change_and_await(merge_partitions(p1, p2)).code, status::errored);
  for (auto& watch : x.watches)
    watch->reject_import = false;
  x.check();
  CAF_CHECK(x.disks[0]->states[p1].keys == before);
  CAF_CHECK_EQUAL(x.change_and_await(merge_partitions(p1, p2)).code, status::success);
  x.check();
}

CAF_TEST(a rejection of moved data that comes after the timeout of its proposal still rolls the operation back) {
  for (auto merges : {false, true}) {
    keyed_cluster x{{.partitions = 2, .seed = 23}};
    put_many(x, 20);
    for (auto& watch : x.watches)
      *watch = {.reject_import = true, .import_time = 2 * x.config_of(1).proposal_timeout};
    auto ended = merges ? x.change_and_await(merge_partitions(p1, p2)) : x.change_and_await(split_partition(p1));
    CAF_CHECK_EQUAL(ended.code, status::errored);
    CAF_CHECK(ended.reason.find("no room") != std::string::npos);
    put_many(x, 20, "after");
    x.check();
  }
}

CAF_TEST(a follower that rejects moved data serves nothing until a restart has delivered them) {
  keyed_cluster x{{.partitions = 2, .seed = 24, .adjust = small_parts}};
  put_many(x, 40);
  auto follower = x.leader_of(p1) % 3 + 1;
  x.watches[follower - 1]->reject_import = true;
  CAF_REQUIRE_EQUAL(x.change_and_await(merge_partitions(p1, p2)).code, status::success);
  put_many(x, 40, "after");
  await_failure(x, follower, p1, "no room");
  auto read = x.call(follower, read_barrier{p1, read_policy::local});
  CAF_CHECK_EQUAL(read.error().code, status::errored);
  x.watches[follower - 1]->reject_import = false;
  restart(x, follower);
  x.check();
}

CAF_TEST(a state machine that throws when it deletes moved data stops until a restart has deleted them) {
  keyed_cluster x{{.partitions = 1, .seed = 25}};
  put_many(x, 20);
  auto leader = x.leader_of(p1);
  x.watches[leader - 1]->throw_at_drop = true;
  CAF_REQUIRE_EQUAL(x.change_and_await(split_partition(p1)).code, status::success);
  await_failure(x, leader, p1, "(type \"drop_range\") of partition 1: ⟦cannot delete⟧");
  put_many(x, 20, "after");
  x.watches[leader - 1]->throw_at_drop = false;
  restart(x, leader);
  x.check();
}

CAF_TEST(without a divisible machine nothing is split unless the application copies by itself) {
  keyed_cluster x{{.partitions = 1, .seed = 22}, keyed_cluster::indivisible};
  auto rejected = x.change(split_partition(p1));
  CAF_CHECK_EQUAL(rejected.code, status::snapshot_required);
  CAF_CHECK(rejected.reason.find("application_moves_data") != std::string::npos);
  CAF_CHECK(x.map().find(p2) == nullptr);
  auto own = split_partition(p1);
  own.application_moves_data = true;
  CAF_CHECK_EQUAL(x.change_and_await(own).code, status::success);
  CAF_CHECK(x.map().find(p2)->state == partition_state::active);
}

CAF_TEST(a node that was down during splits and merges reaches the same state) {
  for (std::uint64_t seed = 30; seed < 34; ++seed) {
    keyed_cluster x{{.partitions = 1, .seed = seed, .adjust = small_parts}};
    put_many(x, 20);
    x.crash(3);
    CAF_REQUIRE(x.change_and_await(split_partition(p1)).code == status::success);
    put_many(x, 20, "while");
    CAF_REQUIRE(x.change_and_await(split_partition(p2)).code == status::success);
    CAF_REQUIRE(x.change_and_await(merge_partitions(p2, p3)).code == status::success);
    CAF_REQUIRE(x.start(3).ok());
    put_many(x, 20, "after");
    x.check();
  }
}

CAF_TEST(the log of partition 0 is compacted and a node that needs more of it gets the map) {
  auto often = [](raft_config& config) {
    config.compact_every_operations = 10;
    config.log_tail_bytes_max = 0;
    config.max_entries_per_compaction = 5;
  };
  keyed_cluster x{{.partitions = 1, .seed = 40, .adjust = often}};
  x.crash(3);
  for (std::uint64_t i = 0; i < 20; ++i)
    CAF_REQUIRE(x.change_and_await(create_partition(partition_id{100 + i})).code == status::success);
  for (std::uint64_t i = 0; i < 20; i += 2)
    CAF_REQUIRE(x.change_and_await(remove_partition(partition_id{100 + i})).code == status::success);
  auto status_of = [&](std::size_t number) {
    return x.await(x.ask<node_status>(x.node(number), get_status{{partition_id{0}}})).partitions[0];
  };
  CAF_CHECK(status_of(1).first > log_index{20} && status_of(2).first > log_index{20});
  CAF_REQUIRE(x.start(3).ok());
  x.check();
  CAF_CHECK(status_of(3).first > log_index{20});
  CAF_CHECK(x.map_of(3).find(partition_id{100})->state == partition_state::removed);
  // All nodes start with the persisted map, and removed partitions do not return.
  for (std::size_t i = 1; i <= 3; ++i)
    x.stop(i);
  x.start_all();
  x.leader_of(partition_id{101});
  x.check();
  CAF_CHECK_EQUAL(x.change(create_partition(partition_id{100})).code, status::errored);
}

CAF_TEST(a pending change of partition 0 gets a response when its node stops) {
  keyed_cluster x{{.partitions = 1, .seed = 21}};
  auto leader = x.leader_of(partition_id{0});
  auto other = leader % 3 + 1;
  x.network->cut(raft_id{other}, raft_id{leader}); // it still receives messages of the leader
  x.network->cut(raft_id{other}, raft_id{other % 3 + 1});
  auto response = x.ask<change_result>(x.node(other), create_partition());
  x.scheduler.run_for(50ms);
  CAF_CHECK(!response->done());
  CAF_CHECK(x.stop(other).code == status::success);
  CAF_CHECK_EQUAL(x.await(response).code, status::replication_failed);
}
