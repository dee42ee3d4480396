/// A single failure detector and its packets.
#define CAF_SUITE swim

#include "actors/swim/swim_core.hpp"

#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <functional>
#include <map>
#include <set>

using namespace kommander;
using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

const raft_id self{1}, b{2}, c{3}, d{4}, e{5}, non_member{9};

struct sent {
  raft_id to;
  swim_message what;
};

/// Core with its time. `look` returns the packets since the last call.
struct stage {
  explicit stage(std::vector<raft_id> members, const std::function<void(swim_options&)>& adjust = {}) {
    options.self = self;
    options.incarnation = 100;
    if (adjust)
      adjust(options);
    core = std::make_unique<swim_core>(options);
    core->set_members(members, now);
    look();
  }

  swim_core* operator->() {
    return core.get();
  }

  std::vector<sent> look() {
    auto out = core->take_output();
    if (out.view)
      view = out.view;
    if (out.roster)
      roster = out.roster;
    std::vector<sent> result;
    for (const auto& x : out.packets) {
      CAF_CHECK(x.to != self);
      result.push_back({x.to, decode_swim_message(x.body).value()});
    }
    return result;
  }

  std::vector<sent> hear(raft_id from, swim_message x) {
    if (x.incarnation == 0)
      x.incarnation = 1;
    core->step(from, encode(x), now);
    return look();
  }

  /// Ticks like the actor, and calls `response` for each packet.
  std::vector<sent> live(time_span time, const std::function<void(stage&, const sent&)>& response = {}) {
    std::vector<sent> all;
    for (auto end = now + time; now < end;) {
      now += options.tick_interval();
      core->tick(now);
      for (auto& x : look()) {
        if (response)
          response(*this, x);
        all.push_back(x);
      }
    }
    return all;
  }

  liveness state(raft_id x) const {
    return view->find(x)->state;
  }

  swim_options options;
  time_point now{};
  std::unique_ptr<swim_core> core;
  liveness_view_ptr view;
  std::optional<gossiped_roster> roster;
};

swim_message message(swim_kind kind, std::uint64_t incarnation = 1, std::vector<gossip_update> updates = {}) {
  swim_message x;
  x.kind = kind;
  x.incarnation = incarnation;
  x.updates = std::move(updates);
  return x;
}

swim_message ping(std::uint64_t number, std::uint64_t incarnation = 1, std::vector<gossip_update> updates = {}) {
  auto x = message(swim_kind::ping, incarnation, std::move(updates));
  x.probe = number;
  return x;
}

swim_message about(swim_kind kind, std::uint64_t number, raft_id subject) {
  auto x = message(kind);
  x.probe = number;
  x.subject = subject;
  return x;
}

/// Responds to all pings with incarnation 1, except those to `silent`.
std::function<void(stage&, const sent&)> all_but(std::set<raft_id> silent, bool helpers_response = true) {
  return [=](stage& at, const sent& x) {
    if (silent.contains(x.to))
      return;
    if (x.what.kind == swim_kind::ping) {
      auto response = message(swim_kind::ack);
      response.probe = x.what.probe;
      at.hear(x.to, response);
    } else if (x.what.kind == swim_kind::ping_request && helpers_response) {
      at.hear(x.to, about(swim_kind::nack, x.what.probe, x.what.subject));
    }
  };
}

std::vector<sent> of_kind(const std::vector<sent>& all, swim_kind kind) {
  std::vector<sent> result;
  std::ranges::copy_if(all, std::back_inserter(result), [kind](const sent& x) { return x.what.kind == kind; });
  return result;
}

bool tells(const sent& x, const gossip_update& y) {
  return std::ranges::find(x.what.updates, y) != x.what.updates.end();
}

gossip_update suspect(raft_id x, std::uint64_t incarnation, raft_id accuser = b) {
  return {x, liveness::suspect, incarnation, accuser};
}

gossip_update dead(raft_id x, std::uint64_t incarnation) {
  return {x, liveness::dead, incarnation, b};
}

void bury(stage& at, raft_id x) {
  at.hear(b, message(swim_kind::gossip, 1, {suspect(x, 1), dead(x, 1)}));
  at.live(seconds{6}, all_but({x}));
  CAF_REQUIRE(at.state(x) == liveness::dead);
}

} // namespace

// -- probes ---------------------------------------------------------------------------------------------------------

CAF_TEST(each ping gets an immediate response even if the sender is not a member) {
  stage at{{self, b}};
  for (auto from : {b, non_member}) {
    auto responses = at.hear(from, ping(77));
    CAF_REQUIRE_EQUAL(responses.size(), 1u);
    CAF_CHECK(responses[0].to == from);
    CAF_CHECK(responses[0].what.kind == swim_kind::ack);
    CAF_CHECK_EQUAL(responses[0].what.probe, 77u);
    CAF_CHECK_EQUAL(responses[0].what.incarnation, 100u);
  }
}

CAF_TEST(two members are pinged per interval and all in turn) {
  stage at{{self, b, c, d, e}};
  auto pings = of_kind(at.live(seconds{30}, all_but({})), swim_kind::ping);
  std::map<raft_id, std::size_t> count;
  for (const auto& x : pings)
    ++count[x.to];
  CAF_CHECK_EQUAL(pings.size(), 60u);
  CAF_CHECK_EQUAL(count[b], 30u); // the one that this node watches
  for (auto x : {c, d, e})
    CAF_CHECK_EQUAL(count[x], 10u);
  CAF_CHECK_EQUAL(at->health_score(), 0u);
}

CAF_TEST(a silent member is pinged again and through helpers and then suspected) {
  stage at{{self, b, c, d}};
  at.live(milliseconds{2900}, all_but({})); // the end of a protocol period
  std::vector<std::pair<swim_kind, time_span>> story;
  auto response = all_but({b});
  std::optional<time_point> first;
  while (at.state(b) == liveness::alive && at.now < time_point{seconds{6}})
    for (const auto& x : at.live(at.options.tick_interval(), response)) {
      auto is_first = x.what.kind == swim_kind::ping && x.to == b && !first;
      if (is_first)
        first = at.now;
      if (first && (x.to == b || x.what.subject == b))
        story.emplace_back(x.what.kind, at.now - *first);
    }
  const std::vector<std::pair<swim_kind, time_span>> expected{
    {swim_kind::ping, milliseconds{0}},           {swim_kind::ping, milliseconds{300}},
    {swim_kind::ping, milliseconds{500}},         {swim_kind::ping_request, milliseconds{500}},
    {swim_kind::ping_request, milliseconds{500}}, {swim_kind::gossip, milliseconds{1000}}};
  CAF_REQUIRE(story.size() >= expected.size());
  story.resize(expected.size());
  CAF_CHECK(story == expected);
  CAF_CHECK(at.state(b) == liveness::suspect);
  CAF_CHECK_EQUAL(at->health_score(), 0u); // the helpers have responded
}

CAF_TEST(a suspect gets the gossip update at once) {
  stage at{{self, b, c, d}};
  auto all = at.live(seconds{3}, all_but({b}));
  CAF_CHECK(at.state(b) == liveness::suspect);
  auto told = std::ranges::find_if(all, [](const sent& x) { return x.to == b && x.what.kind == swim_kind::gossip; });
  CAF_REQUIRE(told != all.end());
  CAF_CHECK(tells(*told, suspect(b, 1, self)) || tells(*told, suspect(b, 0, self)));
}

CAF_TEST(a response through a helper counts and keeps the incarnation) {
  stage at{{self, b, c, d}};
  at.hear(b, message(swim_kind::gossip, 7));
  auto through = [](stage& x, const sent& y) {
    if (y.what.kind == swim_kind::ping_request && y.what.subject == b) {
      auto response = about(swim_kind::indirect_ack, y.what.probe, b);
      response.updates = {{b, liveness::alive, 5, {}}}; // sent before a refutation of b
      x.hear(y.to, response);
    }
    all_but({b})(x, y);
  };
  at.live(seconds{20}, through);
  CAF_CHECK(at.state(b) == liveness::alive);
  CAF_CHECK_EQUAL(at.view->find(b)->incarnation, 7u);
  CAF_CHECK(at->counters().probes > 20);
  CAF_CHECK_EQUAL(at->counters().failed_probes, 0u);
}

CAF_TEST(silent helpers raise the health score and the timeouts) {
  stage at{{self, b, c, d}};
  at.live(milliseconds{1200}, all_but({b, c, d}));
  auto before = at->health_score();
  CAF_CHECK_EQUAL(before, 0u);
  at.live(milliseconds{1500}, all_but({b, c, d}));
  CAF_CHECK(at->health_score() >= 2);
  auto pings = of_kind(at.live(seconds{30}), swim_kind::ping);
  CAF_CHECK(pings.size() < 60);
  CAF_CHECK(at->health_score() <= at.options.health_score_max);
  at.live(seconds{60}, all_but({}));
  CAF_CHECK_EQUAL(at->health_score(), 0u);
}

CAF_TEST(a helper pings for another node and sends a nack without a response) {
  stage at{{self, b, c, d}};
  auto request = about(swim_kind::ping_request, 55, c);
  request.timeout = milliseconds{300};
  auto pinged = of_kind(at.hear(b, request), swim_kind::ping);
  CAF_REQUIRE_EQUAL(pinged.size(), 1u);
  CAF_CHECK(pinged[0].to == c);
  auto nacks = of_kind(at.live(milliseconds{400}, all_but({c})), swim_kind::nack);
  CAF_REQUIRE_EQUAL(nacks.size(), 1u);
  CAF_CHECK(nacks[0].to == b && nacks[0].what.probe == 55 && nacks[0].what.subject == c);
  auto late = message(swim_kind::ack, 8);
  late.probe = pinged[0].what.probe;
  auto responses = at.hear(c, late);
  CAF_REQUIRE_EQUAL(responses.size(), 1u);
  CAF_CHECK(responses[0].to == b && responses[0].what.kind == swim_kind::indirect_ack && responses[0].what.probe == 55);
  CAF_CHECK(responses[0].what.updates.front() == (gossip_update{c, liveness::alive, 8, {}}));
  CAF_CHECK(of_kind(at.hear(c, late), swim_kind::indirect_ack).empty());
}

CAF_TEST(pings for other nodes are limited and further requests get a nack at once) {
  stage at{{self, b, c, d}, [](auto& x) { x.relays_max = 3; }};
  std::size_t pings = 0, nacks = 0;
  for (std::uint64_t i = 1; i <= 10; ++i) {
    auto request = about(swim_kind::ping_request, i, c);
    request.timeout = milliseconds{300};
    for (int twice = 0; twice < 2; ++twice) {
      auto all = at.hear(b, request);
      pings += of_kind(all, swim_kind::ping).size();
      nacks += of_kind(all, swim_kind::nack).size();
    }
  }
  CAF_CHECK_EQUAL(pings, 3u);
  CAF_CHECK_EQUAL(nacks, 14u);
  CAF_CHECK_EQUAL(of_kind(at.hear(b, about(swim_kind::ping_request, 99, non_member)), swim_kind::nack).size(), 1u);
  CAF_CHECK(at.hear(non_member, about(swim_kind::ping_request, 99, c)).empty());
}

// -- refutations ----------------------------------------------------------------------------------------------------

CAF_TEST(a node refutes each gossip update about itself with a higher incarnation) {
  for (auto from : {b, non_member})
    for (auto state : {liveness::suspect, liveness::dead})
      for (std::uint64_t incarnation : {99, 100, 500}) {
        stage at{{self, b, c}};
        auto responses = at.hear(from, ping(1, 1, {{self, state, incarnation, c}}));
        auto expected = incarnation < 100 ? 100 : incarnation + 1;
        CAF_CHECK_EQUAL(at->incarnation(), expected);
        CAF_REQUIRE(!responses.empty());
        CAF_CHECK_EQUAL(std::uint64_t{of_kind(responses, swim_kind::ack).front().what.incarnation}, expected);
        CAF_CHECK_EQUAL(at->counters().refutations, incarnation < 100 ? 0u : 1u);
        CAF_CHECK_EQUAL(at->pending_updates(), incarnation < 100 ? 0u : 1u); // for the other members
      }
}

CAF_TEST(a node that restarts with an earlier clock gets a higher incarnation) {
  stage at{{self, b, c}};
  at.hear(b, message(swim_kind::gossip, 1, {{self, liveness::alive, 5000, {}}}));
  CAF_CHECK_EQUAL(at->incarnation(), 5001u);
  CAF_CHECK_EQUAL(at->counters().refutations, 0u);
  at.hear(b, message(swim_kind::gossip, 1, {{self, liveness::alive, 5001, {}}}));
  CAF_CHECK_EQUAL(at->incarnation(), 5001u);
  at.hear(
    b, message(swim_kind::gossip, 1, {{self, liveness::suspect, incarnation_max, b}})); // the maximum cannot be refuted
  CAF_CHECK_EQUAL(at->incarnation(), 5001u);
}

CAF_TEST(a ping to a dead member contains the gossip update and its response revives it) {
  stage at{{self, b, c}};
  bury(at, c);
  auto pings = at.live(seconds{10}, all_but({c}));
  auto told = std::ranges::find_if(pings, [](const sent& x) { return x.to == c && x.what.kind == swim_kind::ping; });
  CAF_REQUIRE(told != pings.end());
  CAF_REQUIRE(!told->what.updates.empty());
  CAF_CHECK(told->what.updates.front().subject == c && told->what.updates.front().state == liveness::dead);
  auto response = message(swim_kind::ack, told->what.updates.front().incarnation + 1);
  at.hear(c, response);
  CAF_CHECK(at.state(c) == liveness::alive);
}

CAF_TEST(a dead member that sends messages gets the gossip update and needs a higher incarnation) {
  stage at{{self, b, c}};
  bury(at, c);
  auto responses = at.hear(c, message(swim_kind::gossip, 1));
  CAF_REQUIRE(!responses.empty());
  CAF_CHECK(responses[0].to == c && responses[0].what.updates.front() == dead(c, 1));
  CAF_CHECK(of_kind(at.hear(c, message(swim_kind::gossip, 1)), swim_kind::gossip).empty()); // at a limited rate
  CAF_CHECK(at.state(c) == liveness::dead);
  auto ack = of_kind(at.hear(c, ping(3, 1)), swim_kind::ack);
  CAF_CHECK(ack.size() == 1 && ack[0].what.updates.front() == dead(c, 1));
  at.hear(c, ping(4, 2));
  CAF_CHECK(at.state(c) == liveness::alive);
}

CAF_TEST(a failed ping of a dead member asks no helpers and does not change the health score) {
  stage at{{self, b, c, d}};
  bury(at, c);
  auto all = at.live(seconds{30}, all_but({c}, false));
  CAF_CHECK(of_kind(all, swim_kind::ping_request).empty());
  CAF_CHECK(std::ranges::any_of(all, [](const sent& x) { return x.to == c && x.what.kind == swim_kind::ping; }));
  CAF_CHECK_EQUAL(at->health_score(), 0u);
}

// -- time -----------------------------------------------------------------------------------------------------------

CAF_TEST(after a pause of this node unread responses cause no suspicion) {
  stage at{{self, b, c, d}};
  at.live(seconds{5}, all_but({}));
  for (auto pause : {milliseconds{800}, milliseconds{3000}, milliseconds{600'000}}) {
    std::vector<sent> open;
    while (open.empty())
      open = of_kind(at.live(at.options.tick_interval()), swim_kind::ping);
    at.now += pause;
    at->tick(at.now); // first the timer, then the messages from the pause
    for (const auto& x : at.look())
      open.push_back(x);
    for (const auto& x : open)
      all_but({})(at, x);
    at.live(seconds{5}, all_but({}));
    for (auto id : {b, c, d})
      CAF_CHECK(at.state(id) == liveness::alive);
  }
  CAF_CHECK_EQUAL(at->counters().pauses, 3u);
  CAF_CHECK_EQUAL(at->counters().failed_probes, 0u);
}

CAF_TEST(a pause of this node extends a suspicion) {
  stage at{{self, b, c}};
  at.hear(b, message(swim_kind::gossip, 1, {suspect(c, 1)}));
  at.live(seconds{3}, all_but({c}));
  at.now += seconds{100};
  at.live(seconds{1}, all_but({c}));
  CAF_CHECK(at.state(c) == liveness::suspect);
  at.live(seconds{2}, all_but({c}));
  CAF_CHECK(at.state(c) == liveness::dead);
}

CAF_TEST(a clock that goes back does not stop the pings) {
  stage at{{self, b, c}};
  at.live(seconds{5}, all_but({}));
  at->tick(time_point{seconds{1}});
  CAF_CHECK(at.live(seconds{5}, all_but({})).size() >= 8);
}

// -- limits and other nodes -----------------------------------------------------------------------------------------

CAF_TEST(gossip updates from or about a node that is not a member are ignored) {
  stage at{{self, b, c}};
  at.hear(b, message(swim_kind::gossip));
  auto before = at.view->version;
  at.hear(non_member, message(swim_kind::gossip, 9, {suspect(b, 50), dead(c, 50)}));
  at.hear(non_member, message(swim_kind::sync, 9, {suspect(b, 50)}));
  at.hear(b, message(swim_kind::gossip, 1, {suspect(non_member, 3), {non_member, liveness::alive, 3, {}}}));
  CAF_CHECK_EQUAL(at.view->version, before);
  CAF_CHECK_EQUAL(at->pending_updates(), 0u);
}

CAF_TEST(packets and queues stay within their limits) {
  std::vector<raft_id> members;
  for (std::uint64_t i = 1; i <= 500; ++i)
    members.emplace_back(i);
  stage at{members, [](auto& x) { x.sync_bytes_max = 4096; }};
  swim_message all;
  all.kind = swim_kind::sync;
  for (std::uint64_t i = 3; i <= 500; ++i)
    all.updates.push_back(suspect(raft_id{i}, 1));
  at->step(b, encode(all), at.now);
  for (int i = 0; i < 60; ++i) {
    at.now += at.options.tick_interval();
    at->tick(at.now);
    for (const auto& x : at->take_output().packets) {
      auto kind = decode_swim_message(x.body)->kind;
      auto is_state = kind == swim_kind::sync || kind == swim_kind::sync_reply;
      CAF_CHECK_LESS_OR_EQUAL(x.body.size(), at.options.packet_bytes_max + (is_state ? at.options.sync_bytes_max : 0));
    }
  }
  CAF_CHECK(at->pending_updates() <= 499);
}

CAF_TEST(a large state is sent in parts) {
  std::vector<raft_id> members;
  for (std::uint64_t i = 1; i <= 100; ++i)
    members.emplace_back(i);
  stage at{members, [](auto& x) { x.sync_bytes_max = 1000; }};
  std::set<raft_id> told;
  for (int i = 0; i < 8; ++i)
    for (const auto& x : of_kind(at.hear(b, message(swim_kind::sync)), swim_kind::sync_reply))
      for (const auto& y : x.what.updates)
        told.insert(y.subject);
  CAF_CHECK_EQUAL(told.size(), 99u);
}

CAF_TEST(invalid packets are counted and change nothing) {
  stage at{{self, b}};
  for (const auto* x : {"", "\x01", "\x02\x05", "garbage"})
    at->step(b, bytes::copy(x), at.now);
  CAF_CHECK_EQUAL(at->counters().malformed, 4u);
  CAF_CHECK(at.look().empty());
}

// -- rosters --------------------------------------------------------------------------------------------------------

CAF_TEST(a node with an older roster gets the newer one at a limited rate) {
  stage at{{self, b}};
  CAF_CHECK(at->set_roster(7, bytes{"seven"}));
  for (auto from : {b, non_member}) {
    auto first = of_kind(at.hear(from, ping(1)), swim_kind::roster);
    CAF_REQUIRE_EQUAL(first.size(), 1u);
    CAF_CHECK(first[0].to == from);
    CAF_CHECK_EQUAL(first[0].what.roster_version, 7u);
    CAF_CHECK(first[0].what.roster == bytes{"seven"});
    CAF_CHECK(of_kind(at.hear(from, ping(2)), swim_kind::roster).empty());
  }
  at.live(seconds{2}, all_but({}));
  CAF_CHECK_EQUAL(of_kind(at.hear(non_member, ping(3)), swim_kind::roster).size(), 1u);
  auto knows = ping(4);
  knows.roster_version = 7;
  at.live(seconds{2}, all_but({}));
  CAF_CHECK(of_kind(at.hear(b, knows), swim_kind::roster).empty());
}

CAF_TEST(an older roster never replaces a newer one) {
  stage at{{self, b}};
  auto told = [&](std::uint64_t version, const char* content) {
    at.roster.reset();
    auto x = message(swim_kind::roster);
    x.roster_version = version;
    x.roster = bytes::copy(content);
    at.hear(non_member, x);
    return at.roster.has_value();
  };
  at->set_roster(5, bytes{"five"});
  CAF_CHECK(!told(4, "four"));
  CAF_CHECK(!told(5, "other"));
  CAF_CHECK(told(6, "six"));
  CAF_CHECK(at.roster->content == bytes{"six"});
  CAF_CHECK(!told(6, "six"));
  CAF_CHECK(!told(7, ""));
  CAF_CHECK(at->set_roster(5, bytes{"five"}));
  auto shown = of_kind(at.hear(b, ping(1)), swim_kind::roster);
  CAF_REQUIRE_EQUAL(shown.size(), 1u);
  CAF_CHECK(shown[0].what.roster == bytes{"six"});
  CAF_CHECK(!at->set_roster(9, bytes{std::string(at.options.roster_bytes_max + 1, 'x')}));
}
