/// Common application mistakes. Each fails with a remedy, and none succeeds with wrong data.
#define CAF_SUITE cluster_traps

#include <caf/test/unit_test.hpp>

#include <atomic>
#include <filesystem>

#include "kommander/testing/machine_conformance.hpp"
#include "tests/support/cluster/test_cluster.hpp"
#include "tests/support/map_machine.hpp"
#include "tests/support/sequences.hpp"
#include "tests/support/system_config.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

using namespace kommander;
using cluster_test::test_cluster;
using kommander::test::contains;

namespace {

constexpr partition_id one{1};

/// The entry type is an article, and the payload a change of its stock. Responds with the remaining stock.
struct stock : test::map_rules {
  bytes apply(const entry& next) override {
    auto has = values.contains(next.type) ? std::stoi(values[next.type]) : 0;
    auto rest = has + std::stoi(std::string{next.payload.view()});
    if (rest < 0)
      throw rejection{"there are only " + std::to_string(has) + " pieces"};
    return bytes{values[next.type] = std::to_string(rest)};
  }
};

/// Stands for a clock or a random number: no two calls in the process return the same.
std::string unique_text() {
  static std::atomic<int> calls;
  return std::to_string(++calls);
}

struct random_data : test::map_rules {
  bytes apply(const entry& next) override {
    values[next.type] = unique_text();
    return {};
  }
};

struct random_responses : stock {
  bytes apply(const entry& next) override {
    stock::apply(next);
    return bytes{unique_text()};
  }
};

/// Stores an order number for the whole partition, under a key of its own.
struct numbered_orders : stock {
  bytes apply(const entry& next) override {
    values["last-order"] += "+";
    return stock::apply(next);
  }
};

/// Correct, but exports its keys in a different order on each node.
struct any_order : stock {
  explicit any_order(bool reversed) : is_reversed{reversed} {}

  test::text_pairs pairs_in(hash_range keys) const override {
    auto all = stock::pairs_in(keys);
    if (is_reversed)
      std::ranges::reverse(all);
    return all;
  }

  bool is_reversed;
};

struct forgets_all : stock {
  void forget(hash_range) override {
    values.clear();
  }
};

struct exports_all : stock {
  test::text_pairs pairs_in(hash_range) const override {
    return stock::pairs_in({});
  }
};

/// Stores its count and skips the entries in it, although it is no `full_state_machine`.
state_machine::behavior_type skipping(std::shared_ptr<log_index> stored) {
  auto apply = [=](const entry& next) {
    if (std::exchange(*stored, std::max(*stored, next.index)) < next.index)
      throw rejection{"sold out"};
  };
  return {[=](const apply_entries& committed) { return apply_each(committed, apply); },
          [=](const machine_query&) { return machine_response{bytes{to_string(*stored)}}; }};
}

propose change_of(const std::string& article, int pieces) {
  return {.type = article, .payloads = std::to_string(pieces), .key = article};
}

/// Returns a key that moves in the first split, or one that stays.
std::string key_that(bool moves, std::string key) {
  while ((route_key(key) > key_hash_max / 2) != moves)
    key += "x";
  return key;
}

template <class State>
struct shop : test_cluster {
  /// `directory` empty: the data are only in memory.
  explicit shop(const std::string& directory = {})
    : test_cluster{[directory](caf::actor_system& home, std::size_t number) {
        auto own = directory.empty() ? directory : directory + "/" + std::to_string(number);
        return test::spawn_map<State>(home, {.directory = own, .save_every = 10, .detached = false});
      }} {
    start_all();
  }

  std::string pieces_of(const std::string& article) {
    return std::string{call(1, query{.payload = bytes{article}, .key = article})->response.view()};
  }
};

/// Returns state machines that write their files after each entry.
testing::machine_factory saving_stock(const test::temporary_directory& directory) {
  return [&directory](caf::actor_system& system, std::size_t number) {
    return test::spawn_map<stock>(
      system, {.directory = directory / std::to_string(number), .save_every = 1, .detached = false});
  };
}

/// Returns the test kit's error.
std::string complaint_of(testing::cluster& nodes) {
  try {
    nodes.check_replicas();
  } catch (const testing::cluster_failure& why) {
    CAF_MESSAGE(why.what());
    return why.what();
  }
  return {};
}

/// Returns the errors of the conformance cases.
std::string violations_of(const std::function<machine_handle(caf::actor_system&, std::size_t)>& start,
                          const std::function<void()>& clear, bool has_keys = true) {
  test::plain_config config;
  caf::actor_system system{config};
  auto make_entry = [=](std::uint64_t number) {
    entry next;
    next.type = "article" + std::to_string(number % 7);
    next.payload = bytes{number % 3 == 0 ? "-4" : "1"};
    next.key_hash = has_keys ? route_key(next.type) : any_key;
    return next;
  };
  std::string errors;
  for (const auto& each : testing::machine_conformance_cases())
    errors += each.run({&system, start, clear, make_entry, {bytes{"article1"}, bytes{"article2"}}});
  return errors;
}

template <class State>
std::string violations_of(bool has_keys = true) {
  test::temporary_directory directory{true};
  auto start = [&](caf::actor_system& home, std::size_t number) {
    return test::spawn_map<State>(home,
                                  {.directory = directory / ("data/" + std::to_string(number)), .save_every = 10});
  };
  return violations_of(
    start, [&] { std::filesystem::remove_all(directory / "data"); }, has_keys);
}

} // namespace

// -- rejections -------------------------------------------------------------------------------------------------------

CAF_TEST(the commit of a manual proposal fails if the state machine rejects it) {
  shop<stock> x;
  CAF_REQUIRE(x.call(1, change_of("apples", 3)));
  auto order = change_of("apples", -3);
  order.auto_commit = false;
  std::vector<commit_proposal> commits;
  for (auto i = 0; i < 5; ++i)
    commits.push_back({.ticket = x.call(2, order)->ticket, .key = order.key});
  for (auto attempt = 0; attempt < 2; ++attempt) {
    std::string seen;
    for (const auto& commit : commits) {
      auto sold = x.call(x.follower(), commit);
      seen += sold ? "rest " + std::string{sold->response.view()} : " " + std::string{to_string(sold.error().code)};
    }
    CAF_CHECK_EQUAL(seen, "rest 0 rejected rejected rejected rejected");
    x.restart_all();
  }
}

CAF_TEST(a retried request gets its rejection after a restart of all nodes) {
  test::temporary_directory directory{true};
  shop<stock> x{directory.path()};
  auto order = change_of("apples", -1);
  order.client = client_id{7};
  order.sequence = kommander::test::sequence_of(1);
  auto is_rejected = [&] {
    auto response = x.call(1, order);
    return !response && response.error().code == status::rejected
           && response.error().message == "there are only 0 pieces";
  };
  CAF_CHECK(is_rejected());
  for (auto i = 0; i < 20; ++i) // the files then include the rejected entry
    CAF_REQUIRE(x.call(1, change_of("apples", 1)));
  x.restart_all();
  CAF_CHECK(is_rejected());
  for (std::size_t number = 1; number <= 3; ++number) {
    x.stop(number);
    x.start_all();
  }
  CAF_CHECK(is_rejected());
  CAF_CHECK_EQUAL(x.pieces_of("apples"), "20");
}

CAF_TEST(a proposal with a rejected payload fails and shows the result of each payload) {
  shop<stock> x;
  propose both{.type = "apples", .payloads = {bytes{"-100"}, bytes{"7"}}, .key = "apples"};
  auto response = x.respond(x.follower(), both);
  CAF_CHECK(!checked(response));
  CAF_CHECK(response.code == status::rejected);
  std::vector<payload_result> expected{{bytes{"there are only 0 pieces"}, true}, {bytes{"7"}, false}};
  CAF_CHECK(response.results == expected);
  CAF_CHECK_EQUAL(x.pieces_of("apples"), "7");
}

CAF_TEST(a state machine that does not store its cluster id is found) {
  test::temporary_directory directory{true};
  auto start = [&](caf::actor_system& home, std::size_t number) {
    auto path = directory / ("data/" + std::to_string(number));
    if (auto saved = test::saved_map::read(path + "/partition-1")) {
      saved->cluster = 0;
      saved->write(path + "/partition-1");
    }
    return test::spawn_map<stock>(home, {.directory = path, .save_every = 10});
  };
  auto clear = [&] { std::filesystem::remove_all(directory / "data"); };
  CAF_CHECK(contains(violations_of(start, clear), "durable_state::cluster is 8"));
}

CAF_TEST(the kit stops a state machine that returns no cluster id as a real node does) {
  auto without_id = []() -> full_state_machine::behavior_type {
    return {[](const apply_entries&) { return applied{}; },
            no_queries,
            [](const get_durable_index&) { return durable_state{}; },
            [](const export_state&) { return state_chunk{}; },
            [](const end_export&) {},
            [](const import_state&) { return import_result{}; },
            [](const abort_import&) {},
            [](const drop_partition&) {}};
  };
  test_cluster x{[&](caf::actor_system& system, std::size_t) -> machine_handle { return system.spawn(without_id); }};
  x.start_all();
  auto replica = x.respond(1, get_partition_status{system_partition});
  CAF_CHECK(contains(replica.failure, "durable_state::cluster is 0"));
}

CAF_TEST(a plain state machine that skips its stored entries is found) {
  std::map<std::size_t, std::shared_ptr<log_index>> stored;
  auto start = [&](caf::actor_system& system, std::size_t number) -> machine_handle {
    return system.spawn(skipping, stored.try_emplace(number, std::make_shared<log_index>()).first->second);
  };
  CAF_CHECK(contains(violations_of(start, [&] { stored.clear(); }), "must be a full_state_machine"));
  stored.clear();
  test_cluster x{start};
  x.start_all();
  CAF_CHECK(x.respond(1, change_of("apples", -1)).code == status::rejected);
  CAF_CHECK_EQUAL(complaint_of(x), "");
  x.restart_all();
  x.leader_of(one);
  CAF_CHECK(contains(complaint_of(x), "has got the rejection \"sold out\", and after a restart an empty response"));
}

// -- keys -----------------------------------------------------------------------------------------------------------

CAF_TEST(a request without a key and a partition is rejected) {
  shop<stock> x;
  auto put = x.respond(1, propose{.type = "apples", .payloads = "42"});
  CAF_CHECK(put.code == status::invalid_argument && contains(put.reason, "key"));
  CAF_CHECK(x.respond(1, query{.payload = bytes{"apples"}}).code == status::invalid_argument);
  CAF_CHECK(x.respond(1, query{partition_id{}, bytes{"apples"}}).response.empty());
}

CAF_TEST(a named partition takes no entry of a key that has moved) {
  shop<stock> x;
  auto key = key_that(true, "apples");
  CAF_CHECK(x.respond(1, propose{one, key, "10"}).code == status::invalid_argument);
  auto named = change_of(key, 10);
  named.partition = one;
  CAF_CHECK(x.call(1, named));
  CAF_REQUIRE(x.call(1, split_partition{.source = one}));
  CAF_CHECK(x.respond(1, propose{one, key, "5"}).code == status::invalid_argument);
  CAF_CHECK(x.respond(1, named).code == status::partition_moved);
  CAF_CHECK_EQUAL(x.pieces_of(key), "10");
  CAF_CHECK_EQUAL(complaint_of(x), "");
}

CAF_TEST(an entry that changes another key is found) {
  CAF_CHECK_EQUAL(violations_of<stock>(), "");
  CAF_CHECK(contains(violations_of<stock>(false), "has no key"));
  CAF_CHECK(contains(violations_of<numbered_orders>(), "changes the data of another key"));
  shop<numbered_orders> x;
  CAF_REQUIRE(x.call(1, split_partition{.source = one}));
  for (auto moves : {false, true})
    CAF_REQUIRE(x.call(1, change_of(key_that(moves, "apples"), 1)));
  CAF_CHECK(contains(complaint_of(x), "An entry may change only the data of its own key"));
}

CAF_TEST(the conformance cases find a state machine that ignores the range of keys) {
  CAF_CHECK_EQUAL(violations_of<forgets_all>(), "`drop_range` deletes keys outside of the range that has moved");
  CAF_CHECK(violations_of<exports_all>().starts_with("`export_range` copies keys outside of the range that moves"));
}

// -- old data -------------------------------------------------------------------------------------------------------

CAF_TEST(a merge leaves no data of the ended partition) {
  test::temporary_directory directory{true};
  test_cluster x{saving_stock(directory), {.partitions = 2}};
  x.start_all();
  for (auto upper : {false, true}) {
    auto key = key_that(upper, "apples");
    x.propose_with_retry(key, key, "1");
  }
  x.check_replicas();
  auto has_file = [&](std::size_t number) {
    return std::filesystem::exists(directory / std::to_string(number) + "/partition-2");
  };
  CAF_REQUIRE(std::ranges::all_of(x.up(), has_file));
  CAF_REQUIRE(x.call(1, merge_partitions{one, partition_id{2}}));
  x.wait_until([&] { return std::ranges::none_of(x.up(), has_file); }, "no node keeps data of the ended partition");
}

CAF_TEST(a new cluster rejects the data of another one) {
  test::temporary_directory directory{true};
  testing::cluster_options options{.nodes = 1}; // its cluster has a random id
  {
    testing::cluster old{saving_stock(directory), options};
    old.start_all();
    old.propose_with_retry("apples", "apples", "1");
  }
  testing::cluster fresh{saving_stock(directory), options};
  fresh.start_all();
  std::string why;
  fresh.wait_until(
    [&] {
      why = fresh.await(fresh.ask<partition_status>(fresh.node(1), get_partition_status{one})).failure;
      return !why.empty();
    },
    "the partition rejects the data");
  CAF_CHECK(contains(why, "the state machine has data of cluster"));
  auto sold = fresh.call(1, change_of("apples", 1));
  CAF_CHECK(!sold && contains(sold.error().message, "data of cluster"));
}

CAF_TEST(a node with a new log keeps its data in partition 0 only if they belong to the cluster that it joins) {
  for (auto is_foreign : {false, true}) {
    test::temporary_directory directory{true};
    testing::cluster x{saving_stock(directory)};
    x.start_all();
    CAF_REQUIRE(x.call(1, propose{.partition = system_partition, .type = "apples", .payloads = "1"}));
    auto path = directory / "3/partition-0";
    x.wait_until([&] { return test::saved_map::read(path).has_value(); }, "node 3 has saved the entry");
    x.crash(3);
    x.replace_disk(3);
    if (is_foreign) {
      auto saved = test::saved_map::read(path).value();
      ++saved.cluster;
      saved.write(path);
    }
    CAF_REQUIRE(x.start(3));
    auto error = [&] {
      return x.await(x.ask<partition_status>(x.node(3), get_partition_status{system_partition})).failure;
    };
    x.wait_until([&] { return !error().empty() || x.call(3, get_membership{})->has_joined(); }, "the join ends");
    CAF_CHECK(is_foreign ? contains(error(), "has data of cluster") : error().empty());
  }
}

// -- replicas that differ -------------------------------------------------------------------------------------------

CAF_TEST(replicas with different states are found) {
  test::temporary_directory directory{true};
  for (const auto& data_path : {std::string{}, directory.path()}) {
    shop<random_data> x{data_path};
    CAF_REQUIRE(x.call(1, change_of("apples", 1)));
    CAF_CHECK(contains(complaint_of(x), "have different states of partition 1"));
  }
}

CAF_TEST(replicas with different responses are found) {
  CAF_CHECK(contains(violations_of<random_responses>(), "two nodes give different results"));
  shop<random_responses> x;
  CAF_REQUIRE(x.call(1, change_of("apples", 1)));
  CAF_CHECK(contains(complaint_of(x), "of partition 1 has got the response"));
}

CAF_TEST(equal states are equal in any order of their export) {
  test::temporary_directory directory{true};
  test_cluster x{[&](caf::actor_system& system, std::size_t number) {
    auto make = [=](partition_id) { return std::make_unique<any_order>(number == 2); };
    return test::spawn_map(system, make, {.directory = directory / std::to_string(number), .detached = false});
  }};
  x.start_all();
  for (const auto* article : {"apples", "pears"})
    CAF_REQUIRE(x.call(1, change_of(article, 1)));
  CAF_CHECK_EQUAL(complaint_of(x), "");
}

CAF_TEST(the test kit rejects a detached state machine) {
  test_cluster x{[](caf::actor_system& system, std::size_t) { return test::spawn_map<stock>(system); }};
  auto started = x.start(1);
  CAF_REQUIRE(!started);
  CAF_CHECK(contains(started.error().message, "without caf::detached"));
}
