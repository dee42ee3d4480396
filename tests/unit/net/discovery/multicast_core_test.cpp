/// Announcements of nodes, and the nodes that they know, with time as a number.
#define CAF_SUITE discovery_core

#include "net/discovery/multicast_core.hpp"

#include <caf/test/unit_test.hpp>

#include <set>

using namespace kommander;
using namespace kommander::net;
using namespace std::chrono_literals;

namespace {

constexpr time_span interval = 1s;

multicast_core make_core(std::uint64_t id, std::size_t known_max = 8, std::uint32_t seed = 1) {
  return {
    {raft_id{id}, {"10.0.0." + std::to_string(id), 7000}}, id * 100, {interval, 4, known_max}, seeded_random{seed}};
}

announcement from(std::uint64_t id, bool wants_announcements = false) {
  return {raft_id{id}, id * 100, {"10.0.0." + std::to_string(id), 7000}, wants_announcements};
}

/// Advances `now` to the next due time, and returns the packets of this time.
announcement next_sent(multicast_core& core, time_point& now) {
  now = std::max(now, core.due());
  core.tick(now);
  auto output = core.take_output();
  CAF_REQUIRE(output.send);
  return *output.send;
}

} // namespace

CAF_TEST(a node asks at first and then only announces itself about once in an interval) {
  auto core = make_core(1);
  time_point now{5s};
  CAF_CHECK(next_sent(core, now) == from(1, true));
  std::set<time_span> gaps;
  for (auto i = 0; i < 200; ++i) {
    auto before = now;
    CAF_CHECK(next_sent(core, now) == from(1));
    gaps.insert(now - before);
  }
  CAF_CHECK(*gaps.begin() >= interval * 3 / 4);
  CAF_CHECK(*gaps.rbegin() <= interval * 5 / 4);
  CAF_CHECK(gaps.size() > 100); // jitter
}

CAF_TEST(nothing is sent before it is due) {
  auto core = make_core(1);
  time_point now{};
  next_sent(core, now);
  core.tick(core.due() - 1us);
  CAF_CHECK(!core.take_output().send);
}

CAF_TEST(a request gets a prompt response and many requests share one) {
  auto core = make_core(1);
  time_point now{};
  next_sent(core, now);
  now += 200ms;
  for (std::uint64_t id = 2; id < 8; ++id)
    core.on_announcement(from(id, true), "10.0.0.9", now);
  CAF_CHECK(core.due() <= now + interval / 4);
  auto asked = now;
  next_sent(core, now);
  CAF_CHECK(now <= asked + interval / 4);
  CAF_CHECK(core.due() >= now + interval * 3 / 4);
  // The number of responses is limited, whatever the number of requests.
  auto responses = 0;
  for (auto end = now + interval; now < end; now += 1ms) {
    core.on_announcement(from(2, true), "10.0.0.2", now);
    core.tick(now);
    responses += core.take_output().send ? 1 : 0;
  }
  CAF_CHECK(responses <= 11);
  CAF_CHECK(responses > 0);
}

CAF_TEST(a node is known until it has been silent for too long) {
  auto core = make_core(1);
  time_point now{};
  core.on_announcement(from(3), "10.0.0.3", now);
  core.on_announcement(from(2), "10.0.0.2", now);
  CAF_CHECK(core.take_output().changed);
  CAF_CHECK(core.known()
            == (std::vector<node_info>{{raft_id{2}, {"10.0.0.2", 7000}}, {raft_id{3}, {"10.0.0.3", 7000}}}));
  core.on_announcement(from(2), "10.0.0.2", now + interval);
  CAF_CHECK(!core.take_output().changed);
  core.tick(now + 4 * interval);
  CAF_CHECK(!core.take_output().changed);
  core.tick(now + 4 * interval + 1us);
  CAF_CHECK(core.take_output().changed);
  CAF_REQUIRE_EQUAL(core.known().size(), 1u);
  CAF_CHECK_EQUAL(core.known()[0].id.value(), 2u);
}

CAF_TEST(a node that has moved is known at its new address) {
  auto core = make_core(1);
  core.on_announcement(from(2), "10.0.0.2", time_point{});
  core.take_output();
  auto moved = from(2);
  moved.address = {"10.0.0.77", 7001};
  core.on_announcement(moved, "10.0.0.2", time_point{time_span{1}});
  CAF_CHECK(core.take_output().changed);
  CAF_CHECK(core.known()[0].address == (endpoint{"10.0.0.77", 7001}));
}

CAF_TEST(a node that announces no host is known by its source address) {
  auto core = make_core(1);
  auto anywhere = from(2);
  anywhere.address.host.clear();
  core.on_announcement(anywhere, "192.0.2.5", time_point{});
  CAF_CHECK(core.known()[0].address == (endpoint{"192.0.2.5", 7000}));
}

CAF_TEST(a node ignores its own packets but not those of a duplicate node) {
  auto core = make_core(1);
  core.on_announcement(from(1), "10.0.0.1", time_point{});
  auto output = core.take_output();
  CAF_CHECK(!output.changed && !output.duplicate_node);
  auto duplicate_node = from(1);
  duplicate_node.instance = 5;
  core.on_announcement(duplicate_node, "10.0.0.66", time_point{});
  output = core.take_output();
  CAF_CHECK(!output.changed);
  CAF_CHECK(output.duplicate_node == "10.0.0.66");
  CAF_CHECK(core.known().empty());
}

CAF_TEST(the number of known nodes is limited and the first ones stay) {
  auto core = make_core(1, 3);
  for (std::uint64_t id = 9; id >= 2; --id)
    core.on_announcement(from(id), "10.0.0.9", time_point{});
  auto known = core.known();
  CAF_REQUIRE_EQUAL(known.size(), 3u);
  CAF_CHECK_EQUAL(known[0].id.value(), 7u);
  CAF_CHECK_EQUAL(known[2].id.value(), 9u);
}

CAF_TEST(nodes that start at once all know each other after a request and its responses) {
  std::vector<multicast_core> cores;
  for (std::uint64_t id = 1; id <= 5; ++id)
    cores.push_back(make_core(id, 8, static_cast<std::uint32_t>(id)));
  for (time_point now{}; now < time_point{interval / 2}; now += 1ms) {
    for (auto& sender : cores) {
      sender.tick(now);
      if (auto output = sender.take_output(); output.send)
        for (auto& receiver : cores)
          receiver.on_announcement(*output.send, "10.0.0.1", now);
    }
  }
  for (auto& core : cores)
    CAF_CHECK_EQUAL(core.known().size(), 4u);
}
