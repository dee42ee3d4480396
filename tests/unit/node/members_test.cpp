// The links that a node keeps to members, contacts and joining peers.
#define CAF_SUITE node_parts
#include <caf/test/unit_test.hpp>

#include "actors/node/member_links.hpp"
#include "actors/replicated/map_fields.hpp"
#include "tests/unit/node/node_stage.hpp"

using namespace node_test;

CAF_TEST(the link to a former member stays for thirty seconds) {
  stage x;
  x.run([&] { x.members.start(true); });
  CAF_CHECK((x.take_notes() == texts{"open 2", "open 3"}));
  x.run([&] { CAF_CHECK(x.members.apply_roster(roster_of(2, {n1, n2}))); });
  x.run([&] { CAF_CHECK(!x.members.apply_roster(roster_of(1, {n1, n2, n3}))); });
  CAF_CHECK(!x.node.links->is_member(n3));
  x.pass(29s);
  x.run([&] { x.members.close_expired_links(); });
  CAF_CHECK(static_cast<bool>(x.node.links->find(n3)));
  x.pass(1s);
  x.run([&] { x.members.close_expired_links(); });
  CAF_CHECK(x.node.links->find(n2) && !x.node.links->find(n3));
}

CAF_TEST(a node keeps links to sixteen joining peers at most) {
  stage x;
  x.run([&] {
    x.members.start(true);
    for (std::uint64_t id = 10; id < 30; ++id)
      x.members.on_introduced({raft_id{id}, address_of(raft_id{id})});
  });
  CAF_CHECK(x.members.links().size() == 2 + 16);
}

CAF_TEST(a contact moves the link to a member only while partition 0 has no leader) {
  stage x;
  x.run([&] { x.members.apply_roster(roster_of(1, {n1, n2})); });
  x.take_notes();
  contacts_found found{{{n2, {"other", 9}}, {n3, address_of(n3)}}};
  x.run([&] { x.members.on_contacts(found, false); });
  CAF_CHECK(x.take_notes().empty());
  x.run([&] { x.members.on_contacts(found, true); });
  CAF_CHECK(x.take_notes() == texts{"move 2 to other:9"});
}

CAF_TEST(a gossiped roster provides only addresses and notifies a removed node) {
  stage x;
  auto lacks_self = [&](const cluster_roster& roster) {
    std::string content;
    byte_writer{content}.formatted(roster);
    auto result = false;
    x.run([&] { result = x.members.on_roster_gossip({roster.version.value(), bytes{content}}); });
    return result;
  };
  x.run([&] { x.members.apply_roster(roster_of(2, {n1, n2})); });
  CAF_CHECK(!lacks_self(roster_of(1, {n2})));
  CAF_CHECK(!lacks_self(roster_of(3, {n1, n2, n3})));
  CAF_CHECK(x.node.links->find(n3) && !x.node.links->is_member(n3));
  CAF_CHECK(lacks_self(roster_of(4, {n2, n3})));
  CAF_CHECK(x.members.roster().version == roster_version{2});
}
