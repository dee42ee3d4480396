/// What a restored log begins and ends with: parts of an exported state, and the map of a new cluster.
#define CAF_SUITE restored

#include "actors/replicated/replicated_state.hpp"
#include "actors/replicated/restored_part.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

member_info member(std::uint64_t id) {
  member_info result;
  result.id = raft_id{id};
  result.address = {"10.0.0." + std::to_string(id), 4000};
  result.name = "n" + std::to_string(id);
  return result;
}

entry control(std::uint64_t index, const bytes& payload) {
  return {log_index{index}, raft_term{1}, {}, entry_kind::control, {}, payload};
}

map_state three_members(std::uint32_t replication_factor) {
  map_state map;
  map.apply(log_index{1}, map_initialize{4, {member(1), member(2), member(3)}, replication_factor, 77});
  return map;
}

} // namespace

CAF_TEST(a part of an exported state survives its encoding and is no other step) {
  restored_part part{log_index{900}, 300, bytes::copy("content"), true};
  CAF_CHECK(decode_restored_part(encode(part)) == part);
  CAF_CHECK(is_restored_part(encode(part)));
  CAF_CHECK(!decode_map_command(encode(part)));
  CAF_CHECK(!decode_ownership_change(encode(part)));
  CAF_CHECK(!is_restored_part(encode(map_command{map_set_cluster_id{7}})));
  CAF_CHECK(!is_restored_part(encode(ownership_change{})));
  auto text = encode(part);
  CAF_CHECK(!decode_restored_part(text.slice(0, text.size() - 1)));
}

CAF_TEST(parts go to the state machine in each partition) {
  partition_info birth;
  birth.id = partition_id{1};
  for (const auto& each : {partition_info{}, birth}) {
    replicated_state state{{}, each};
    auto effect = state.commit(control(1, encode(restored_part{log_index{1}, 0, {}, true})));
    CAF_CHECK(effect.deliver.has_value());
    CAF_CHECK(!effect.outcome);
    CAF_CHECK_EQUAL(state.last_delivered(), log_index{1});
  }
}

CAF_TEST(a restored log keeps the sessions and begins without deliveries) {
  replicated_state state;
  entry first{log_index{5}, raft_term{1},     {std::uint64_t{50} << 22, 1}, entry_kind::command, "t",
              {},           {client_id{8}, 1}};
  CAF_CHECK(state.commit(first).deliver.has_value());
  state.begin_restored_log(log_index{1000});
  CAF_CHECK_EQUAL(state.index(), log_index{1000});
  CAF_CHECK_EQUAL(state.last_delivered(), log_index{});
  first.index = log_index{1001};
  first.time.time += 1; // each proposal has its own ticket
  auto retry = state.commit(first);
  CAF_CHECK(!retry.deliver);
  CAF_CHECK(retry.outcome && retry.outcome->code == status::success);
}

CAF_TEST(a restored map has one member with all partitions) {
  for (std::uint32_t factor : {0u, 2u}) {
    auto map = three_members(factor);
    auto before = map.map();
    map_restore bootstrap{member(9), 5};
    CAF_REQUIRE(map.apply(log_index{}, bootstrap).code == status::success);
    const auto& after = map.map();
    CAF_CHECK(after.version > before.version);
    CAF_CHECK_EQUAL(after.cluster, 5u);
    CAF_REQUIRE_EQUAL(after.roster.members.size(), 1u);
    CAF_CHECK(after.roster.members.front().role == member_role::voter);
    CAF_CHECK(after.roster.version > before.roster.version);
    CAF_REQUIRE_EQUAL(after.partitions.size(), before.partitions.size());
    for (std::size_t i = 0; i < after.partitions.size(); ++i) {
      const auto& partition = after.partitions[i];
      CAF_CHECK(partition.range == before.partitions[i].range);
      CAF_CHECK(partition.current == before.partitions[i].current);
      CAF_CHECK(partition.initial_voters == std::vector{raft_id{9}});
      CAF_CHECK(partition.placement.hosts(raft_id{9}));
      CAF_CHECK_EQUAL(partition.placement.is_placed(), factor != 0);
    }
    std::string text;
    byte_writer out{text};
    map.encode(out);
    bytes stored{std::move(text)};
    byte_reader in{stored};
    CAF_CHECK(map_state::decode(in) == map);
    CAF_CHECK(in.complete());
  }
}

CAF_TEST(a restored map spreads its replicas regardless of the disks) {
  auto restore_on = [](std::vector<std::uint64_t> disks) {
    std::vector<member_info> members;
    for (std::uint64_t number = 1; auto disk : disks)
      members.push_back(member(disk << 32 | number++));
    std::ranges::sort(members, {}, &member_info::id);
    auto map = three_members(2);
    CAF_REQUIRE(
      map.apply(log_index{}, map_restore{members.front(), 5, {members.begin() + 1, members.end()}, 3}).changed);
    std::vector<std::vector<raft_id>> placements;
    for (const auto& partition : map.map().partitions)
      placements.push_back(without_disks(partition.placement.replicas));
    return placements;
  };
  auto placements = restore_on({0, 0, 0, 0});
  CAF_CHECK(placements == restore_on({9, 2, 7, 1}));
  CAF_CHECK((placements.at(0) == std::vector{raft_id{1}, raft_id{2}}));
  CAF_CHECK((placements.at(1) == std::vector{raft_id{3}, raft_id{4}}));
}

CAF_TEST(a map with an operation in progress is not restored) {
  auto map = three_members(0);
  CAF_REQUIRE(map.apply(log_index{2}, map_begin_operation{operation_kind::split, partition_id{1}, {}, true}).code
              == status::success);
  auto before = map;
  CAF_CHECK(map.apply(log_index{}, map_restore{member(9), 5}).code == status::active_proposal);
  CAF_CHECK(map == before);
  CAF_CHECK(map_state{}.apply(log_index{}, map_restore{member(9), 5}).code == status::restore_in_progress);
}
