/// Clusters beyond their limits, and the tables that a long uptime would fill.
#define CAF_SUITE limits
#include <caf/test/unit_test.hpp>

#include "actors/replicated/map_state.hpp"
#include "actors/rpc/call_table.hpp"
#include "actors/rpc/leader_cache.hpp"
#include "tests/cluster/limits/support.hpp"
#include "tests/unit/replicated/rosters.hpp"

using namespace limits_test;

namespace {

/// A map with one partition, without the checks of `map_story`, which copy it for each command.
struct plain_map {
  map_state state;
  log_index index;

  plain_map() {
    commit(map_initialize{1, test::first_members(1)});
  }

  map_outcome commit(const map_command& command) {
    return state.apply(++index, command);
  }

  map_outcome create(partition_id id) {
    return commit(map_create{id, false, {}});
  }

  map_outcome remove(partition_id id) {
    map_begin_operation removal;
    removal.kind = operation_kind::remove;
    removal.source = id;
    removal.force = true;
    return commit(removal);
  }

  [[nodiscard]] bool survives_its_encoding() const {
    std::string data;
    byte_writer out{data};
    state.encode(out);
    byte_reader in{bytes::copy(data)};
    return map_state::decode(in) == state;
  }
};

} // namespace

CAF_TEST(the settings allow as many initial partitions as the map) {
  raft_config config;
  config.initial_partitions = map_state::partitions_max;
  CAF_CHECK(config.validate().ok());
  ++config.initial_partitions;
  CAF_REQUIRE(!config.validate().ok());
  CAF_CHECK(config.validate().error().message == "initial_partitions is 65537, but must be 1 to 65536");
}

CAF_TEST(the map forgets removed partitions but not that their ids are used) {
  plain_map x;
  for (auto i = 0; i < 1000; ++i)
    CAF_REQUIRE(x.remove(x.create({}).partition).changed);
  const auto& map = x.state.map();
  CAF_CHECK_EQUAL(map.partitions.size(), 1 + map_state::ended_operations_max / 2);
  CAF_CHECK(x.survives_its_encoding());
  constexpr partition_id old{2};
  CAF_CHECK(map.find(old) == nullptr && map.was_removed(old));
  CAF_CHECK(!map.was_removed(system_partition) && !map.was_removed(p) && !map.was_removed(map.next_id));
  CAF_CHECK(says(x.create(old), status::errored, "partition 2 was removed, and its id cannot be used again"));
  CAF_CHECK(says(x.commit(map_replication{old, 1}), status::unknown_partition, "partition 2 was removed"));
  CAF_CHECK(x.remove(old).code == status::success); // a late retry
  CAF_CHECK(x.create({}).partition == partition_id{1002});
}

CAF_TEST(after 10000 removals with chosen ids the cluster selects the ids) {
  plain_map x;
  constexpr partition_id lowest{3};
  for (std::uint64_t i = 0; i < map_state::tombstones_max; ++i)
    CAF_REQUIRE(x.remove(x.create(lowest + i).partition).changed);
  constexpr partition_id chosen{1'000'000};
  CAF_CHECK(says(x.create(chosen), status::errored, "the maximum is 10000: omit the id"));
  CAF_CHECK(x.survives_its_encoding());
  CAF_CHECK(x.create({}).partition == partition_id{2}); // closes the gap, so the map can forget the others
  CAF_CHECK(x.state.map().partitions.size() < map_state::ended_operations_max);
  CAF_CHECK(x.state.map().was_removed(lowest));
  CAF_CHECK(x.create(chosen).changed);
}

CAF_TEST(a node drops a partition that the map has forgotten while the node was away) {
  for (auto restarts : {false, true}) {
    running_cluster x{3, [](raft_config& config) {
                        config.compact_every_operations = 10;
                        config.log_tail_bytes_max = 0; // so the node skips all map versions in between
                      }};
    auto stays = x.leader_of(system_partition);
    auto away = stays % 3 + 1;
    auto created = x.respond(stays, create_partition{});
    auto gone = created.partition;
    auto hosts = [&] { return x.call(away, get_partition_status{gone}).ok(); };
    x.wait_until(hosts, "the node has the partition");
    x.leader_of(gone);
    restarts ? x.crash(away) : x.isolate(away);
    CAF_REQUIRE(x.call(stays, remove_partition{gone}).ok());
    for (std::size_t i = 0; i < map_state::ended_operations_max / 2; ++i)
      CAF_REQUIRE(x.call(stays, remove_lost(x.respond(stays, create_partition{}).partition)).ok());
    CAF_REQUIRE(x.respond(stays, get_partition_map{}).find(gone) == nullptr);
    auto map_log = [&] { return x.respond(stays, get_partition_status{system_partition}); };
    auto forgotten_at = map_log().last;
    for (auto i = 0; i < 30; ++i) // entries without effect
      CAF_REQUIRE(x.call(stays, clear_preference()).ok());
    CAF_REQUIRE(map_log().first > forgotten_at);
    CAF_CHECK(says(x.respond(stays, await_operation(created.operation)), status::proposal_not_found, "long ago"));
    x.heal();
    x.start_all();
    x.wait_until([&] { return !hosts(); }, "the node drops the partition");
    CAF_CHECK(says(x.respond(away, propose{gone, "t", bytes{"x"}}), status::unknown_partition, "was removed"));
    CAF_CHECK(x.call(away, wait_for_join{}).ok()); // waits for each partition that the node knows
    CAF_CHECK(x.call(away, transfer_leadership{system_partition, raft_id{away}}).ok());
    CAF_CHECK(x.call(away, create_partition{}).ok());
  }
}

CAF_TEST(a leader that cannot transfer leadership stops and its next start continues) {
  running_cluster x{3};
  x.isolate(x.leader);
  CAF_CHECK(x.stop(x.leader).code == status::success);
  x.heal();
  x.start_all();
  x.propose_with_retry(p, "second");
  x.check_replicas();
  CAF_CHECK_EQUAL(x.journal_of(x.leader).size(p), 2u);
}

CAF_TEST(nodes beyond the limit on joining peers join in turn) {
  auto machines = [](caf::actor_system& system, std::size_t) {
    return cluster_test::spawn_machine(system, std::make_shared<cluster_test::journal>());
  };
  testing::cluster x{machines, {.nodes = 1}};
  x.start_all();
  std::vector<std::size_t> added;
  for (auto i = 0; i < 17; ++i)
    added.push_back(x.add_node());
  x.lose<node_call>(); // the requests to join
  for (auto number : added)
    CAF_REQUIRE(x.start(number).ok());
  x.scheduler.run_for(3s);
  auto metrics = x.call(1, get_metrics{})->text;
  std::size_t links = 0;
  for (auto at = metrics.find("\nkommander_link_connected"); at != std::string::npos; ++links)
    at = metrics.find("\nkommander_link_connected", at + 1);
  CAF_CHECK_EQUAL(links, 16u);
  x.lose<>();
  // Each node asks all nodes that it knows in turn, with pauses, and at first only one of them is a member.
  auto members = [&] { return x.call(1, get_membership{})->roster.members.size(); };
  x.wait_until([&] { return members() == 18; }, "all nodes are members", 5min);
  CAF_MESSAGE("all are members after " << x.now().count() << " ms");
}

CAF_TEST(a node forgets the calls of the peer that was silent for longest) {
  using enum call_table::admission;
  call_table calls{{.timeout = 10s, .peers_max = 2}};
  constexpr call_id call{1};
  constexpr raft_id former{1}, member{2}, newcomer{3};
  time_point start{};
  CAF_CHECK(calls.admit(member, call, start) == admitted);
  CAF_CHECK(calls.admit(former, call, start + 1s) == admitted);
  CAF_CHECK(calls.admit(member, call, start + 2s) == duplicate);
  CAF_CHECK(calls.admit(newcomer, call, start + 3s) == admitted);
  CAF_CHECK(calls.admit(member, call, start + 4s) == duplicate);
  CAF_CHECK(calls.admit(former, call, start + 5s) == admitted);
}

CAF_TEST(a node forgets the leaders of other partitions when their table is full) {
  leader_cache leaders;
  constexpr raft_id other{2};
  auto deny = [&](std::uint64_t id) { leaders.record_response(partition_id{id}, other, status::not_hosted, {}); };
  for (std::uint64_t id = 1; id <= leader_cache::known_max; ++id)
    deny(id);
  CAF_CHECK(leaders.has_denied_leadership(p, other));
  deny(leader_cache::known_max + 1);
  CAF_CHECK(!leaders.has_denied_leadership(p, other));
  deny(p.value());
  CAF_CHECK(leaders.has_denied_leadership(p, other));
}
