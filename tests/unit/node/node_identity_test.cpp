/// Identities of peers at the beginning of connections.
#define CAF_SUITE node_identity
#include <caf/test/unit_test.hpp>

#include "actors/common/peer_rejection.hpp"
#include "actors/node/node_identity.hpp"

using namespace kommander;

namespace {

constexpr std::uint64_t own_cluster = 0xa1;
const endpoint first_address{"first", 7001};
const endpoint second_address{"second", 7002};

constexpr raft_id id(std::uint64_t number, std::uint64_t disk = 1) {
  return raft_id{disk << 32 | number};
}

/// Identity of node 2 with its first disk.
peer_identity identity(std::uint64_t start, std::uint64_t value = 7) {
  return {id(2), own_cluster, start, {value}};
}

node_identity first_node(std::uint64_t cluster = own_cluster) {
  return node_identity{peer_identity{id(1), cluster, 1, {1}}};
}

/// Returns a map with nodes 1 and 2 as members, with their first disks.
partition_map two_members(member_role role = member_role::voter) {
  partition_map map;
  map.version = map_version{1};
  map.roster.version = roster_version{1};
  map.roster.members.resize(2);
  map.roster.members[0].id = id(1);
  map.roster.members[0].address = first_address;
  map.roster.members[0].role = member_role::voter;
  map.roster.members[1].id = id(2);
  map.roster.members[1].address = second_address;
  map.roster.members[1].role = role;
  return map;
}

bool says(const std::string& objection, const std::string& words) {
  return objection.find(words) != std::string::npos;
}

} // namespace

CAF_TEST(a node that is two releases behind is rejected even if the cluster has its format) {
  auto self = first_node();
  auto map = two_members();
  auto peer = identity(5);
  peer.format = map.format = 2;
  CAF_CHECK(says(self.check_peer(peer, second_address, &map), "upgrade all members to Kommander 0.11 first"));
  CAF_CHECK(says(self.check_peer(peer, second_address, nullptr), "reads formats up to 2"));
  peer.format = 3;
  CAF_CHECK_EQUAL(self.check_peer(peer, second_address, &map), "");
}

CAF_TEST(a node of another cluster is rejected and told both clusters) {
  auto self = first_node();
  auto foreign_peer = identity(5);
  foreign_peer.cluster = 0xb2;
  auto objection = self.check_peer(foreign_peer, second_address, nullptr);
  CAF_CHECK(says(objection, "00000000000000a1"));
  CAF_CHECK(says(objection, "00000000000000b2"));
  CAF_CHECK_EQUAL(self.check_peer(identity(1), second_address, nullptr),
                  ""); // the start of the foreign node does not count
}

CAF_TEST(a node without a cluster accepts each one and is accepted) {
  auto newcomer = first_node(0);
  CAF_CHECK_EQUAL(newcomer.check_peer(identity(1), second_address, nullptr), "");
  newcomer.set_cluster(0xb2);
  CAF_CHECK_EQUAL(newcomer.identity().cluster, 0xb2u);
  CAF_CHECK(!newcomer.check_peer(identity(2), second_address, nullptr).empty());
  auto without = identity(2);
  without.cluster = 0;
  CAF_CHECK_EQUAL(newcomer.check_peer(without, second_address, nullptr), "");
}

CAF_TEST(a process on a stale copy of a disk is rejected) {
  auto self = first_node();
  CAF_CHECK_EQUAL(self.check_peer(identity(5), second_address, nullptr), "");
  CAF_CHECK_EQUAL(self.check_peer(identity(5), second_address, nullptr), ""); // another connection
  CAF_CHECK(says(self.check_peer(identity(4), second_address, nullptr), "start 5"));
  CAF_CHECK(!self.check_peer(identity(5, 8), second_address, nullptr).empty()); // another process with the same start
  CAF_CHECK_EQUAL(self.check_peer(identity(6, 8), second_address, nullptr), "");
  CAF_CHECK(!self.check_peer(identity(5), second_address, nullptr).empty());
  auto unknown = identity(0);
  CAF_CHECK_EQUAL(self.check_peer(unknown, second_address, nullptr), "");
  auto other_disk = identity(1);
  other_disk.node = id(2, 2);
  CAF_CHECK_EQUAL(self.check_peer(other_disk, second_address, nullptr), ""); // its starts are counted separately
}

CAF_TEST(a stale copy of a disk stays rejected after further starts) {
  auto self = first_node();
  auto disk = identity(2);
  disk.start_values = {12, 11};
  CAF_CHECK_EQUAL(self.check_peer(disk, second_address, nullptr), "");
  auto copy = disk; // of start 1
  copy.start_values = {22, 11};
  for (std::uint64_t start = 2; start < 20; ++start) {
    copy.start = start;
    CAF_CHECK(says(self.check_peer(copy, second_address, nullptr), "old copy"));
    copy.start_values.insert(copy.start_values.begin(), 100 + start);
  }
  disk.start = 4; // after a start that this node has not seen
  disk.start_values = {14, 13, 12, 11};
  CAF_CHECK_EQUAL(self.check_peer(disk, second_address, nullptr), "");
}

CAF_TEST(a copy of a running disk is rejected after a renewal) {
  auto self = first_node();
  auto disk = identity(2);
  disk.start_values = {12, 11};
  disk.renewals = {3, 9};
  CAF_CHECK_EQUAL(self.check_peer(disk, second_address, nullptr), "");
  disk.renewals = {4, 9};
  CAF_CHECK_EQUAL(self.check_peer(disk, second_address, nullptr), "");
  auto next = identity(3);
  next.start_values = {13, 12, 11};
  next.renewals = {0, 3, 9}; // copied before the last renewal
  CAF_CHECK(says(self.check_peer(next, second_address, nullptr), "old copy"));
  next.renewals = {0, 5, 9}; // the process ended before it announced the last renewal
  CAF_CHECK_EQUAL(self.check_peer(next, second_address, nullptr), "");
}

CAF_TEST(messages of a peer count when its start is on the disk) {
  auto self = first_node();
  std::vector<std::string> written;
  self.set_recorder([&](std::string value) { written.push_back(std::move(value)); });
  CAF_CHECK(written.empty());
  CAF_CHECK_EQUAL(self.check_peer(identity(5), second_address, nullptr), "");
  CAF_CHECK(!self.accepts_messages_from(id(2)));
  CAF_REQUIRE_EQUAL(written.size(), 1u);
  self.on_recorded(false);
  CAF_CHECK(!self.accepts_messages_from(id(2))); // tries again
  CAF_REQUIRE_EQUAL(written.size(), 2u);
  self.on_recorded(true);
  CAF_CHECK(self.accepts_messages_from(id(2)));
  auto known = parse_known_starts(written.back());
  CAF_REQUIRE(known);
  node_identity restarted{peer_identity{id(1), own_cluster, 2, {2}}, *known};
  CAF_CHECK(says(restarted.check_peer(identity(5, 8), second_address, nullptr), "old copy"));
  CAF_CHECK_EQUAL(restarted.check_peer(identity(5), second_address, nullptr), "");
}

CAF_TEST(unreadable records of starts are rejected) {
  CAF_CHECK(parse_known_starts("")->empty());
  for (const auto* text : {"1", "x", "\x01\x02", "\x01\x02\x03\x04\x05\x06"})
    CAF_CHECK(!parse_known_starts(text));
}

CAF_TEST(a process that is rejected as a stale copy takes no messages) {
  auto self = first_node();
  CAF_CHECK(!self.on_rejected("it belongs to another cluster"));
  CAF_CHECK(self.accepts_messages_from(id(2)));
  auto objection = [&] {
    auto other = first_node();
    other.check_peer(identity(5), second_address, nullptr);
    return other.check_peer(identity(4), second_address, nullptr);
  }();
  CAF_CHECK(self.on_rejected(objection));
  CAF_CHECK(!self.on_rejected(objection)); // reported once
  CAF_CHECK(!self.accepts_messages_from(id(2)));
}

CAF_TEST(initial members are accepted only at their addresses) {
  auto self = first_node(0);
  self.set_initial_members({{id(1, 0), {"10.0.0.1", 7001}}, {id(2, 0), {"10.0.0.2", 7001}}});
  auto other = identity(1);
  other.cluster = 0;
  CAF_CHECK(says(self.check_peer(other, {"10.0.0.3", 7001}, nullptr), "10.0.0.2:7001"));
  CAF_CHECK(!self.check_peer(other, {"10.0.0.2", 7002}, nullptr).empty());
  CAF_CHECK_EQUAL(self.check_peer(other, {"10.0.0.2", 7001}, nullptr), "");
  CAF_CHECK_EQUAL(self.check_peer(other, {"second.example", 7001}, nullptr), ""); // may be the same
  CAF_CHECK_EQUAL(self.check_peer(other, {"0.0.0.0", 7001}, nullptr), "");
}

CAF_TEST(a name in use by a member is rejected at another address and accepted at the same one) {
  auto self = first_node();
  const auto map = two_members();
  auto other_disk = identity(1);
  other_disk.node = id(2, 2);
  CAF_CHECK(says(self.check_peer(other_disk, {"third", 7003}, &map), to_string(second_address)));
  CAF_CHECK_EQUAL(self.check_peer(other_disk, second_address, &map), "");
}

CAF_TEST(the members in the log count until the roster is restored) {
  auto self = first_node();
  self.set_stored_members(group_configuration::of({id(1)}, {id(2, 2)}));
  CAF_CHECK(self.is_member(id(2, 2), nullptr));
  CAF_CHECK(!self.is_member(id(2), nullptr));
  const auto map = two_members();
  CAF_CHECK(self.is_member(id(2), &map));
  CAF_CHECK(!self.is_member(id(2, 2), &map));
  const auto leaves = two_members(member_role::leaving);
  CAF_CHECK(!self.is_member(id(2), &leaves));
}

CAF_TEST(a member that moves with its disk is accepted) {
  auto self = first_node();
  const auto map = two_members();
  CAF_CHECK_EQUAL(self.check_peer(identity(2), {"third", 7003}, &map), "");
}

CAF_TEST(the name of a leaving member and new names are free) {
  auto self = first_node();
  const auto map = two_members(member_role::leaving);
  auto other_disk = identity(1);
  other_disk.node = id(2, 2);
  CAF_CHECK_EQUAL(self.check_peer(other_disk, {"third", 7003}, &map), "");
  auto newcomer = identity(1);
  newcomer.node = id(3);
  CAF_CHECK_EQUAL(self.check_peer(newcomer, {"third", 7003}, &map), "");
}

namespace {

/// Identity of node 3, which knows this start of a node.
peer_identity telling(raft_id of, known_start start) {
  peer_identity teller{id(3), own_cluster, 1, {3}};
  teller.known[of] = start;
  return teller;
}

} // namespace

CAF_TEST(a connected process is superseded as soon as a member reports a later start) {
  auto self = first_node();
  CAF_CHECK_EQUAL(self.check_peer(identity(5), second_address, nullptr), "");
  CAF_CHECK(self.identity().known.at(id(2)) == (known_start{5, 7, 0}));
  CAF_CHECK_EQUAL(self.check_peer(telling(id(2), {5, 7, 3}), {"third", 7003}, nullptr), ""); // only a renewal
  CAF_CHECK(self.accepts_messages_from(id(2)));
  CAF_CHECK_EQUAL(self.check_peer(telling(id(2), {6, 8, 0}), {"third", 7003}, nullptr), "");
  CAF_CHECK(self.is_superseded(id(2)) && !self.accepts_messages_from(id(2)));
  CAF_CHECK(says(self.check_peer(identity(5), second_address, nullptr), "old copy"));
  auto successor = identity(6);
  successor.start_values = {8, 7};
  CAF_CHECK_EQUAL(self.check_peer(successor, second_address, nullptr), "");
  CAF_CHECK(!self.is_superseded(id(2)) && self.accepts_messages_from(id(2)));
}

CAF_TEST(a process stops participating when a member reports another start of its disk) {
  auto self = first_node();
  self.check_peer(telling(id(1), {1, 1, 0}), {"third", 7003}, nullptr);
  auto foreign_peer = telling(id(1), {2, 9, 0});
  foreign_peer.cluster = 0;
  self.check_peer(foreign_peer, {"third", 7003}, nullptr);
  CAF_CHECK(!self.is_replaced());
  self.check_peer(telling(id(1), {2, 9, 0}), {"third", 7003}, nullptr);
  CAF_CHECK(self.is_replaced());
}

CAF_TEST(peer rejections keep the wire encoding of the first release) {
  for (auto [code, text] : {std::pair{peer_rejection::not_a_member, "X is not a member"},
                            {peer_rejection::stale_copy, "it runs on an old copy of its diskX"},
                            {peer_rejection::machine_mismatch, "it serves X"},
                            {peer_rejection::other, "X"}}) {
    CAF_CHECK_EQUAL(encode_peer_rejection(code, "X"), text);
    CAF_CHECK(decode_peer_rejection(text) == code);
  }
}
