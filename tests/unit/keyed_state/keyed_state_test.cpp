/// Data by keys: the conformance cases, restarts, and partitions that are divided.
#define CAF_SUITE keyed_state

#include "kommander/keyed_state.hpp"

#include <set>

#include <caf/test/unit_test.hpp>

#include "actors/keyed_state/pair_list.hpp"
#include "kommander/kommander.hpp"
#include "kommander/testing/cluster.hpp"
#include "kommander/testing/machine_conformance.hpp"
#include "tests/support/cluster/word_list.hpp"
#include "tests/support/system_config.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander;
using cluster_test::word_list;

namespace {

constexpr partition_id one{1};

struct forgets_all : word_list {
  void forget(const key_set&) override {
    values.clear();
  }
};

struct saves_all : word_list {
  void save(const key_set&, const writer& put) const override {
    word_list::save({}, put);
  }
};

/// Returns the errors of all conformance cases.
template <class State>
std::string violations_of() {
  test::temporary_directory directory;
  test::plain_config config;
  caf::actor_system system{config};
  testing::machine_conformance_fixture with;
  with.system = &system;
  with.start = [&](caf::actor_system& home, std::size_t number) {
    return spawn_keyed_state<State>(home, {.folder = directory / std::to_string(number), .save_every = 10});
  };
  with.clear = [&] {
    for (const auto* number : {"1", "2"})
      std::filesystem::remove_all(directory / number);
  };
  with.make_entry = [](std::uint64_t number) {
    entry made;
    made.type = "key" + std::to_string(number % 7);
    made.key_hash = route_key(made.type);
    made.payload = bytes{(number % 9 == 0 ? "forbidden " : "") + std::to_string(number)};
    return made;
  };
  for (auto key = 0; key < 7; ++key)
    with.questions.emplace_back("key" + std::to_string(key));
  std::string errors;
  for (const auto& each : testing::machine_conformance_cases())
    errors += each.run(with);
  return errors;
}

} // namespace

CAF_TEST(it passes the conformance cases for state machines) {
  CAF_CHECK_EQUAL(violations_of<word_list>(), "");
}

CAF_TEST(only a single pair exceeds the size of a part) {
  word_list state;
  state.load("a", "small");
  state.load("b", std::string(100, 'x'));
  state.load("c", "small");
  bytes pairs{pairs_of(state, {})};
  std::vector<std::size_t> ends;
  for (pair_part part; !part.last; ends.push_back(part.end))
    part = next_part(pairs, part.end, 50);
  CAF_CHECK_EQUAL(ends, (std::vector<std::size_t>{8, 111, 119}));
}

CAF_TEST(the conformance cases find a state that ignores its set of keys) {
  CAF_CHECK_EQUAL(violations_of<forgets_all>(),
                  "`forget` or `drop_range` deletes keys outside of the range that has moved");
  CAF_CHECK(
    violations_of<saves_all>().starts_with("`save` or `export_range` copies keys outside of the range that moves"));
}

CAF_TEST(logs are compacted and new nodes get the data) {
  test::temporary_directory directory;
  testing::cluster_options options;
  options.adjust = [](raft_config& config) { config.compact_every_operations = 20, config.log_tail_bytes_max = 0; };
  testing::cluster nodes{[&](caf::actor_system& system, std::size_t number) {
                           return spawn_keyed_state<word_list>(
                             system,
                             {.folder = directory / std::to_string(number), .save_every = 10, .detached = false});
                         },
                         options};
  nodes.start_all();
  for (auto i = 0; i < 100; ++i)
    nodes.propose_surely("key" + std::to_string(i % 5), "key" + std::to_string(i % 5), std::to_string(i));
  nodes.check_replicas();
  auto state = nodes.await(nodes.ask<partition_status>(nodes.node(1), get_partition_status{one}));
  CAF_CHECK(state.first > log_index{50});
  auto fourth = nodes.add_node();
  CAF_REQUIRE(nodes.start(fourth).ok());
  CAF_REQUIRE(nodes.await(nodes.ask<operation_result>(nodes.node(fourth), join{})).code == status::success);
  nodes.propose_surely("key0", "key0", "last");
  nodes.check_replicas();
  auto answer = nodes.await(nodes.ask<query_result>(nodes.node(fourth), query{one, bytes{"key0"}, read_policy::local}));
  CAF_CHECK_EQUAL(answer.answer.view(), "0 5 10 15 20 25 30 35 40 45 50 55 60 65 70 75 80 85 90 95 last ");
}

CAF_TEST(a full disk only delays the file) {
  test::temporary_directory directory;
  testing::cluster nodes{[&](caf::actor_system& system, std::size_t) {
                           return spawn_keyed_state<word_list>(
                             system, {.folder = directory.path(), .save_every = 1, .detached = false});
                         },
                         {.nodes = 1}};
  nodes.start_all();
  std::filesystem::create_symlink("/dev/full", directory / "partition-1.new"); // until the failed attempt removes it
  CAF_CHECK(nodes.call(nodes.leader_of(one), cluster_test::add_word("key", "first")).ok());
  CAF_CHECK(!std::filesystem::exists(directory / "partition-1"));
  CAF_CHECK(nodes.call(1, cluster_test::add_word("key", "second")).ok());
  CAF_CHECK(std::filesystem::exists(directory / "partition-1"));
  CAF_CHECK(nodes.call(1, get_partition_status{one})->state_bytes > 0);
}

CAF_TEST(a split moves the data with their keys) {
  cluster_test::word_cluster x;
  auto write = [&](const std::string& key, const std::string& word, partition_id where) {
    propose made{where, key, word};
    made.key = key;
    return x.answer(1, made).code;
  };
  for (auto i = 0; i < 50; ++i)
    CAF_REQUIRE(write("key" + std::to_string(i), "first", one) == status::success);
  auto done = x.answer(2, split_partition(one));
  CAF_REQUIRE_EQUAL(done.reason, "");
  CAF_CHECK(done.code == status::success && done.phase == operation_phase::done);
  auto map = x.answer(1, get_partition_map{});
  auto moved = 0;
  for (auto i = 0; i < 50; ++i) {
    auto key = "key" + std::to_string(i);
    auto owner = map.route(route_key(key))->id;
    moved += owner == one ? 0 : 1;
    CAF_CHECK(write(key, "second", owner) == status::success);
    CAF_CHECK(x.answer(3, query{owner, bytes{key}}).answer.view() == "first second ");
    auto other = owner == one ? done.partition : one;
    CAF_CHECK(x.answer(3, query{other, bytes{key}}).answer.view() == "");
  }
  CAF_CHECK(moved > 5 && moved < 45);
}

CAF_TEST(a merge leaves no data of the ended partition) {
  test::temporary_directory directory;
  testing::cluster nodes{[&](caf::actor_system& system, std::size_t number) {
                           return spawn_keyed_state<word_list>(
                             system,
                             {.folder = directory / std::to_string(number), .save_every = 1, .detached = false});
                         },
                         {.partitions = 2, .adjust = {}, .setup = {}, .log = {}}};
  nodes.start_all();
  constexpr partition_id two{2};
  std::set<partition_id> owners;
  for (auto i = 0; owners.size() < 2; ++i) {
    auto key = "key" + std::to_string(i);
    nodes.propose_surely(key, key, "word");
    owners.insert(nodes.call(1, get_partition_map{})->route(route_key(key))->id);
  }
  nodes.check_replicas();
  auto file_of = [&](std::size_t number) { return directory / std::to_string(number) + "/partition-2"; };
  for (auto number : nodes.up())
    CAF_REQUIRE(std::filesystem::exists(file_of(number)));
  CAF_REQUIRE_EQUAL(nodes.await(nodes.ask<change_result>(nodes.node(1), merge_partitions(one, two))).reason, "");
  nodes.wait_until(
    [&] {
      return std::ranges::none_of(nodes.up(), [&](auto number) { return std::filesystem::exists(file_of(number)); });
    },
    "a node keeps data of the ended partition");
}

CAF_TEST(a new cluster refuses the data of another one) {
  test::temporary_directory directory;
  auto machines = [&](caf::actor_system& system, std::size_t number) {
    return spawn_keyed_state<word_list>(
      system, {.folder = directory / std::to_string(number), .save_every = 1, .detached = false});
  };
  testing::cluster_options options;
  options.nodes = 1; // its cluster has a random id
  {
    testing::cluster old{machines, options};
    old.start_all();
    old.propose_surely("key", "key", "old");
  }
  testing::cluster fresh{machines, options};
  fresh.start_all();
  std::string failure;
  fresh.wait_until(
    [&] {
      failure = fresh.await(fresh.ask<partition_status>(fresh.node(1), get_partition_status{one})).failure;
      return !failure.empty();
    },
    "the partition has started with the data of another cluster");
  CAF_CHECK(failure.find("the state machine has data of cluster") != std::string::npos);
  auto refused = fresh.call(1, cluster_test::add_word("key", "new"));
  CAF_CHECK(!refused && refused.error().message.find("data of cluster") != std::string::npos);
}
