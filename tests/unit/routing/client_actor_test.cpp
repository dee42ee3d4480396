/// Clients of clusters in virtual time, while partitions split and merge and nodes restart.
#include "tests/support/cluster/keyed_cluster.hpp"

#include <algorithm>
#include <random>

#include "kommander/client.hpp"

#define CAF_SUITE client_actor
#include <caf/test/unit_test.hpp>

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id p1{1}, p2{2};

using write_response = pending_ptr<client_write_result>;

/// A cluster, and a client in the same process.
class client_of_cluster {
public:
  explicit client_of_cluster(testing::cluster_options how, client_config config = {}) : x{std::move(how)} {
    for (std::size_t i = 1; i <= 3; ++i)
      config.nodes.push_back(node(i));
    config.seed = 7;
    auto started = spawn_client(*x.system, config);
    CAF_REQUIRE(started.ok());
    client = *started;
  }

  ~client_of_cluster() {
    caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
    x.scheduler.settle();
  }

  [[nodiscard]] client_node node(std::size_t number) const {
    client_node result;
    result.id = raft_id{number};
    result.local = x.node(number);
    return result;
  }

  /// Starts a stopped node, and gives its handle to the client.
  void start(std::size_t number) {
    CAF_REQUIRE(x.start(number).ok());
    caf::anon_send(client, node(number));
  }

  write_response write_later(const std::string& key, const std::string& word, std::chrono::milliseconds timeout = 30s) {
    client_write what{key, "put", bytes::copy(key + "=" + word)};
    what.timeout = timeout;
    return x.ask<client_write_result>(client, what);
  }

  client_write_result write(const std::string& key, const std::string& word) {
    return x.await(write_later(key, word));
  }

  client_read_result read(const std::string& key, read_policy policy) {
    return x.await(x.ask<client_read_result>(client, client_read{key, policy}));
  }

  /// Returns how many times `word` was written to `key`, in all partitions.
  std::size_t times(const std::string& key, const std::string& word) {
    auto known = x.map();
    std::ptrdiff_t sum = 0;
    for (const auto& [partition, state] : x.disks[x.up().front() - 1]->states) {
      const auto* info = known.find(partition);
      if (info == nullptr || info->state == partition_state::removed)
        continue;
      if (auto found = state.keys.find(key); found != state.keys.end())
        sum += std::ranges::count(found->second, word);
    }
    return static_cast<std::size_t>(sum);
  }

  keyed_cluster x;
  client_actor client;
};

std::string key_of(std::size_t i) {
  return "key" + std::to_string(i) + "/x";
}

} // namespace

CAF_TEST(a client writes each key to its partition) {
  client_of_cluster all{{.partitions = 4, .seed = 1}};
  auto map = all.x.map();
  for (std::size_t i = 0; i < 40; ++i) {
    auto response = all.write(key_of(i), "w");
    CAF_REQUIRE_EQUAL(response.result.code, status::success);
    CAF_CHECK(response.partition == map.route(route_key(key_of(i)))->id);
    CAF_CHECK(response.result.index && response.result.leader.id);
    CAF_CHECK(response.result.reason.empty());
  }
  all.x.check();
  for (std::size_t i = 0; i < 40; ++i)
    CAF_CHECK_EQUAL(all.times(key_of(i), "w"), 1u);
  auto known = all.x.await(all.x.ask<partition_map>(all.client, get_partition_map{}));
  CAF_CHECK(known == map);
}

CAF_TEST(a client reads each key from its partition) {
  client_of_cluster all{{.partitions = 2, .seed = 2}};
  for (std::size_t i = 0; i < 10; ++i) {
    CAF_REQUIRE(all.write(key_of(i), "w").result.code == status::success);
    auto owner = all.x.map().route(route_key(key_of(i)))->id;
    for (auto policy : {read_policy::leader, read_policy::follower}) {
      auto response = all.read(key_of(i), policy);
      CAF_REQUIRE(response.result.code == status::success);
      CAF_CHECK(response.partition == owner);
      auto& keys = all.x.disks.at(response.node.value() - 1)->states[owner].keys;
      CAF_CHECK(keys[key_of(i)] == std::vector<std::string>{"w"});
      if (policy == read_policy::leader)
        CAF_CHECK_EQUAL(response.node.value(), all.x.leader_of(owner));
    }
  }
}

CAF_TEST(many writes at once are each applied once) {
  client_of_cluster all{{.partitions = 2, .seed = 3}};
  std::vector<write_response> responses;
  for (std::size_t i = 0; i < 1000; ++i)
    responses.push_back(all.write_later(key_of(i % 50), std::to_string(i)));
  for (const auto& y : responses)
    CAF_REQUIRE(all.x.await(y).result.code == status::success);
  all.x.check();
  for (std::size_t i = 0; i < 1000; ++i)
    CAF_REQUIRE_EQUAL(all.times(key_of(i % 50), std::to_string(i)), 1u);
}

CAF_TEST(a client follows keys that move) {
  client_of_cluster all{{.partitions = 1, .seed = 4}};
  for (std::size_t i = 0; i < 20; ++i)
    CAF_REQUIRE(all.write(key_of(i), "before").result.code == status::success);
  CAF_CHECK(all.x.change_and_await(split_partition(p1)).code == status::success);
  std::set<partition_id> written;
  for (std::size_t i = 0; i < 20; ++i) {
    auto response = all.write(key_of(i), "split");
    CAF_REQUIRE(response.result.code == status::success);
    written.insert(response.partition);
  }
  CAF_CHECK_EQUAL(written.size(), 2u);
  CAF_CHECK(all.x.change_and_await(merge_partitions(p1, p2)).code == status::success);
  for (std::size_t i = 0; i < 20; ++i) {
    auto response = all.write(key_of(i), "merged");
    CAF_REQUIRE(response.result.code == status::success);
    CAF_CHECK(response.partition == p1);
  }
  all.x.check();
  for (std::size_t i = 0; i < 20; ++i)
    for (const auto* word : {"before", "split", "merged"})
      CAF_CHECK_EQUAL(all.times(key_of(i), word), 1u);
}

CAF_TEST(a client continues after the loss of a leader) {
  client_of_cluster all{{.partitions = 1, .seed = 5}};
  CAF_REQUIRE(all.write("a/x", "0").result.code == status::success);
  for (std::size_t i = 1; i <= 6; ++i) {
    auto leader = all.x.leader_of(p1);
    auto response = all.write_later("a/x", std::to_string(i));
    all.x.scheduler.run_for(std::chrono::milliseconds{i % 3});
    all.x.crash(leader);
    CAF_REQUIRE(all.x.await(response).result.code == status::success);
    all.start(leader);
  }
  all.x.check();
  for (std::size_t i = 0; i <= 6; ++i)
    CAF_CHECK_EQUAL(all.times("a/x", std::to_string(i)), 1u);
}

CAF_TEST(a client continues after the isolation of a leader) {
  client_of_cluster all{{.partitions = 1, .seed = 6}};
  CAF_REQUIRE(all.write("a/x", "0").result.code == status::success);
  auto leader = all.x.leader_of(p1);
  all.x.network->isolate(raft_id{leader});
  std::vector<write_response> responses;
  for (std::size_t i = 1; i <= 20; ++i)
    responses.push_back(all.write_later("a/x", std::to_string(i)));
  for (const auto& y : responses)
    CAF_CHECK(all.x.await(y).result.code == status::success);
  all.x.network->heal();
  all.x.check();
  for (std::size_t i = 1; i <= 20; ++i)
    CAF_CHECK_EQUAL(all.times("a/x", std::to_string(i)), 1u);
}

CAF_TEST(writes apply at most once during splits and merges and restarts) {
  std::size_t acknowledged = 0;
  for (std::uint64_t seed = 1; seed <= 15; ++seed) {
    std::mt19937_64 random{seed};
    client_of_cluster all{{.partitions = 2, .seed = seed}};
    std::vector<std::tuple<std::string, std::string, write_response>> writes;
    std::size_t down = 0;
    for (auto i = 0; i < 40; ++i) {
      for (auto n = random() % 20; n > 0; --n) {
        auto key = key_of(random() % 30);
        auto word = std::to_string(writes.size());
        writes.emplace_back(key, word, all.write_later(key, word));
      }
      all.x.scheduler.run_for(std::chrono::milliseconds{random() % 100});
      auto map = all.x.map();
      switch (random() % 6) {
        case 0: all.x.ask<change_result>(all.x.node(all.x.up()[0]), split_partition(p1)); break;
        case 1: {
          const auto* first = map.route(0);
          const auto* second = first == nullptr ? nullptr : map.route(first->range.last + 1);
          if (second != nullptr)
            all.x.ask<change_result>(all.x.node(all.x.up()[0]), merge_partitions(second->id, first->id));
          break;
        }
        case 2:
          if (down == 0) {
            down = 1 + random() % 3;
            all.x.crash(down);
          }
          break;
        case 3: all.x.network->set_faults({.loss = 0.05, .delay_max = 20ms}); break;
        default:
          if (down != 0)
            all.start(std::exchange(down, 0));
          break;
      }
    }
    all.x.network->set_faults({});
    if (down != 0)
      all.start(down);
    std::vector<client_write_result> results;
    for (const auto& [key, word, response] : writes)
      results.push_back(all.x.await(response));
    all.x.check();
    for (std::size_t i = 0; i < writes.size(); ++i) {
      const auto& [key, word, response] = writes[i];
      auto count = all.times(key, word);
      if (results[i].result.code == status::success) {
        ++acknowledged;
        CAF_REQUIRE_EQUAL(count, 1u);
      } else {
        CAF_REQUIRE(count <= 1);
        CAF_REQUIRE(count == 0 || outcome(results[i].result.code) == proposal_outcome::unknown);
      }
    }
  }
  CAF_CHECK(acknowledged >= 3000);
}

CAF_TEST(without a node every request ends at its deadline) {
  client_of_cluster all{{.partitions = 1, .seed = 8}};
  CAF_REQUIRE(all.write("a/x", "1").result.code == status::success);
  for (std::size_t i = 1; i <= 3; ++i)
    all.x.crash(i);
  auto response = all.write_later("a/x", "2", 3s);
  all.x.scheduler.run_for(2900ms);
  CAF_CHECK(!response->done());
  auto result = all.x.await(response).result;
  CAF_CHECK(outcome(result.code) == proposal_outcome::not_applied);
  CAF_CHECK(!result.reason.empty());
  // An idle client without a node has no timer.
  all.x.scheduler.run_for(1s);
  auto before = all.x.scheduler.steps();
  all.x.scheduler.run_for(1min);
  CAF_CHECK_EQUAL(all.x.scheduler.steps(), before);
  all.start(1);
  all.start(2);
  CAF_CHECK(all.write("a/x", "3").result.code == status::success);
  all.start(3);
  all.x.check();
  CAF_CHECK_EQUAL(all.times("a/x", "2"), 0u);
  CAF_CHECK_EQUAL(all.times("a/x", "3"), 1u);
}

CAF_TEST(a client responds to its callers when it exits) {
  client_of_cluster all{{.partitions = 1, .seed = 9}};
  CAF_REQUIRE(all.write("a/x", "1").result.code == status::success);
  auto leader = all.x.leader_of(p1);
  for (std::size_t i = 1; i <= 3; ++i)
    if (i != leader)
      all.x.crash(i);
  auto sent = all.write_later("a/x", "2");
  auto read = all.x.ask<client_read_result>(all.client, client_read{"a/x"});
  all.x.scheduler.run_for(10ms);
  CAF_CHECK(!sent->done());
  caf::anon_send_exit(all.client, caf::exit_reason::user_shutdown);
  CAF_CHECK(all.x.await(sent).result.code == status::replication_failed);
  CAF_CHECK(all.x.await(read).result.code == status::stopping);
}

CAF_TEST(a client limits its pending requests) {
  client_config config;
  config.open_requests_max = 10;
  client_of_cluster all{{.partitions = 1, .seed = 10}, config};
  std::vector<write_response> responses;
  for (std::size_t i = 0; i < 30; ++i)
    responses.push_back(all.write_later("a/x", std::to_string(i)));
  std::size_t rejected = 0;
  for (const auto& y : responses)
    rejected += all.x.await(y).result.code == status::proposal_queue_full ? 1 : 0;
  auto names_limit = [](const auto& y) {
    return y->value->result.reason.find("open_requests_max is 10") != std::string::npos;
  };
  CAF_CHECK(std::ranges::any_of(responses, names_limit));
  CAF_CHECK(rejected >= 1);
  CAF_CHECK(rejected <= 20);
  CAF_CHECK(all.write("a/x", "later").result.code == status::success);
}

CAF_TEST(invalid settings are rejected by name) {
  caf::actor_system_config config;
  setup(config);
  caf::actor_system system{config};
  auto rejected = [&](const client_config& x, const std::string& word) {
    auto started = spawn_client(system, x);
    CAF_REQUIRE(!started.ok());
    CAF_CHECK(started.error().code == status::invalid_argument);
    CAF_CHECK_NOT_EQUAL(started.error().message.find(word), std::string::npos);
  };
  client_node good;
  good.name = "n1";
  good.address = {"127.0.0.1", 7101};
  client_config x;
  rejected(x, "nodes");
  x.nodes = {good, good};
  rejected(x, "twice");
  x.nodes = {client_node{}};
  rejected(x, "neither an id nor a name");
  x.nodes = {good};
  x.nodes[0].address.port = 0;
  rejected(x, "\"n1\"");
  x.nodes = {good};
  x.in_flight_max = 2049;
  rejected(x, "in_flight_max");
  x.in_flight_max = 64;
  x.open_requests_max = 0;
  rejected(x, "open_requests_max");
  x.open_requests_max = 1;
  x.reconnect_delay = 0ms;
  rejected(x, "reconnect_delay");
}

CAF_TEST(a client reaches a leader without a client port through another node) {
  client_of_cluster all{{.partitions = 1, .seed = 3}};
  client_config config;
  config.nodes = {all.node(all.x.leader_of(p1) % 3 + 1)};
  caf::anon_send_exit(all.client, caf::exit_reason::user_shutdown);
  all.client = *spawn_client(*all.x.system, config);
  for (const auto* word : {"a", "b"})
    CAF_CHECK_EQUAL(all.write(key_of(1), word).result.code, status::success);
  all.x.check();
  CAF_CHECK_EQUAL(all.times(key_of(1), "a"), 1u);
}

CAF_TEST(a request without a key is rejected) {
  client_of_cluster all{{.partitions = 1, .seed = 3}};
  auto response = all.x.await(all.x.ask<client_query_result>(all.client, client_query{}));
  CAF_CHECK_EQUAL(response.result.code, status::invalid_argument);
}

CAF_TEST(a client with only nodes of its process connects to no client port) {
  keyed_cluster x{{.partitions = 1, .seed = 3}};
  auto map = x.map();
  for (auto& each : map.roster.members)
    each.client = {"127.0.0.1", 1};
  auto node = x.system->spawn([map]() -> caf::behavior {
    return {[map](const get_partition_map&) { return map; },
            [map](const get_membership&) {
              return membership{{}, map.roster, {}, {}};
            },
            [](const query&) { return query_result{status::node_is_not_leader, {}, {}, {}, {}, "no leader"}; }};
  });
  auto client = *spawn_client(*x.system, {.nodes = {{.id = raft_id{1}, .local = caf::actor_cast<raft_actor>(node)}}});
  auto response = x.await(x.ask<client_query_result>(client, client_query{"a", {}}));
  CAF_CHECK_EQUAL(response.result.reason, "no leader"); // it would name each connection that has failed
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
  caf::anon_send_exit(node, caf::exit_reason::user_shutdown);
  x.scheduler.settle();
}
