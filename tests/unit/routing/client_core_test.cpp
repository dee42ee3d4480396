#define CAF_SUITE client_core

#include <caf/test/unit_test.hpp>

#include "tests/unit/routing/client_stage.hpp"

using namespace client_test;

// -- routes ---------------------------------------------------------------------------------------------------------

CAF_TEST(a result of the state machine ends a write and confirms the leader) {
  for (auto code : {status::rejected, status::result_lost}) {
    auto x = client::ready();
    x.write(5);
    auto first = x.next();
    x.respond(first, status::replication_failed);
    x.respond(x.next(), code);
    CAF_CHECK(x.end().code == code); // not unknown, although the first attempt was
    x.write(5);
    x.write(5);
    CAF_CHECK_EQUAL(x.sends().size(), 2u);
  }
}

CAF_TEST(steady requests succeed again after an outage that outlasts their timeout) {
  for (auto is_write : {true, false}) {
    auto x = client::ready();
    auto outage_end = x.now + 13s;
    std::deque<std::pair<time_point, client_send>> responses;
    std::size_t successes = 0;
    while (x.now < outage_end + 20s) {
      std::ignore = is_write ? x.write(5) : x.read(5, read_policy::leader);
      x.pass(20ms);
      for (const auto& sent : x.sends())
        responses.emplace_back(x.now + 100ms, sent);
      for (; !responses.empty() && responses.front().first <= x.now; responses.pop_front())
        x.respond(responses.front().second, x.now < outage_end ? status::node_is_not_leader : status::success);
      for (const auto& ended : x.core.take_completions())
        successes += ended.code == status::success && x.now > outage_end + 10s ? 1 : 0;
    }
    CAF_CHECK_GREATER_OR_EQUAL(successes, 495u);
  }
}

CAF_TEST(requests wait for the map and then go to the owners of their keys) {
  client x;
  auto low = x.write(5);
  auto high = x.write(500);
  CAF_CHECK(!x.core.take_map_refresh_target()); // there is no node
  x.core.on_connected(a, false);
  CAF_CHECK(x.sends().empty());
  x.refresh(two_partitions());
  auto sent = x.sends();
  CAF_REQUIRE_EQUAL(sent.size(), 2u);
  CAF_CHECK(sent[0].request == low && sent[0].partition == p);
  CAF_CHECK(sent[1].request == high && sent[1].partition == q);
  CAF_CHECK(sent[0].session.client != sent[1].session.client);
  x.respond(sent[1], status::success);
  auto end = x.end();
  CAF_CHECK(end.request == high && end.partition == q && end.node == a && end.code == status::success);
}

CAF_TEST(the client looks for new nodes after an unknown leader or a lost connection) {
  auto x = client::ready();
  x.write(5);
  x.respond(x.next(), status::node_is_not_leader, raft_id{4});
  x.refresh(two_partitions(2));
  CAF_CHECK(!x.core.take_map_refresh_target());
  x.core.on_disconnected(c);
  CAF_CHECK(x.core.take_map_refresh_target());
}

CAF_TEST(a read that times out names the silent node instead of an earlier rejection) {
  auto x = client::ready({.attempt_timeout = 1min, .name_of = [](raft_id id) { return "n" + to_string(id); }});
  x.read(5, read_policy::leader);
  x.respond(x.next(), status::node_is_not_leader);
  auto silent = x.next().node;
  x.pass(10s);
  CAF_CHECK_EQUAL(x.end().reason, "n" + to_string(silent) + " has not responded in time");
}

CAF_TEST(one node at a time is asked for the map) {
  client x;
  for (auto node : {a, b, c})
    x.core.on_connected(node, false);
  std::set<raft_id> asked;
  for (auto i = 0; i < 3; ++i) {
    x.pass(1s);
    auto node = x.core.take_map_refresh_target();
    CAF_REQUIRE(node);
    CAF_CHECK(!x.core.take_map_refresh_target());
    asked.insert(*node);
    x.core.on_map_response(*node, std::make_shared<const partition_map>()); // it does not know the map yet
    CAF_CHECK(!x.core.take_map_refresh_target());
  }
  CAF_CHECK_EQUAL(asked.size(), 3u);
  x.pass(1s);
  x.refresh(two_partitions());
  x.pass(1min);
  CAF_CHECK(!x.core.take_map_refresh_target());
}

CAF_TEST(a node that does not respond with the map is replaced by the next one) {
  client x;
  x.core.on_connected(a, false);
  x.core.on_connected(b, false);
  auto first = x.core.take_map_refresh_target();
  x.pass(6s);
  auto second = x.core.take_map_refresh_target();
  CAF_REQUIRE(first && second);
  CAF_CHECK(*first != *second);
  x.core.on_map_response(*first, two_partitions(7)); // too late
  CAF_CHECK(x.core.map() == nullptr);
  x.core.on_map_response(*second, two_partitions(7));
  CAF_CHECK(x.core.map() != nullptr);
}

CAF_TEST(a rejected credential ends the waiting requests and only a further request asks for the map again) {
  client x;
  x.core.on_connected(a, false);
  x.write(5);
  x.core.on_map_response(x.core.take_map_refresh_target().value(), nullptr);
  x.core.on_unauthorized("the token is wrong");
  auto end = x.end();
  CAF_CHECK(end.code == status::unauthorized && end.reason == "the token is wrong");
  x.pass(1min);
  CAF_CHECK(!x.core.take_map_refresh_target());
  x.write(5);
  x.refresh(two_partitions());
  x.next();
  x.core.on_unauthorized("another node lacks the line");
  CAF_CHECK(x.core.take_completions().empty()); // the write has its own response
  x.core.on_disconnected(a);
  x.core.on_unauthorized("the token is revoked");
  end = x.end();
  CAF_CHECK(outcome(end.code) == proposal_outcome::unknown && end.reason.ends_with("the token is revoked"));
}

CAF_TEST(a rejected write gets a new number at the new partition of its key) {
  auto x = client::ready();
  x.establish(5);
  x.establish(500);
  auto id = x.write(50);
  auto sent = x.next();
  CAF_CHECK(sent.partition == p);
  x.respond(sent, status::partition_moved);
  x.refresh(two_partitions(2, 40));
  auto again = x.next();
  CAF_CHECK(again.request == id && again.partition == q);
  CAF_CHECK(again.session.client != sent.session.client);
}

CAF_TEST(writes to a moving key do not block other writes) {
  auto x = client::ready();
  x.establish(5);
  for (auto i = 0; i < 200; ++i) {
    x.write(50);
    for (const auto& sent : x.sends())
      x.respond(sent, status::partition_moved);
  }
  x.write(5);
  auto sent = x.next();
  CAF_CHECK(sent.partition == p);
  x.respond(sent, status::success);
  CAF_CHECK(x.end().code == status::success);
}

CAF_TEST(a write that may be applied keeps its number when its key moves) {
  auto x = client::ready();
  x.establish(5);
  x.establish(500);
  auto id = x.write(50);
  auto sent = x.next();
  CAF_CHECK(sent.partition == p);
  x.respond(sent, status::proposal_timeout);
  x.pass(1s);
  auto second = x.next();
  CAF_CHECK(second.session == sent.session);
  x.respond(second, status::partition_moved);
  x.refresh(two_partitions(2, 40));
  auto again = x.next();
  CAF_CHECK(again.request == id && again.partition == q);
  CAF_CHECK(again.session == sent.session);
  // New writes to the same key use the session of their partition.
  x.write(51);
  auto other = x.next();
  CAF_CHECK(other.partition == q);
  CAF_CHECK(other.session.client != sent.session.client);
}

CAF_TEST(a write to a moving key is retried with backoff) {
  auto x = client::ready();
  x.establish(5);
  x.write(5);
  auto rejections = 0;
  for (auto end = x.now + 5s; x.now < end;) {
    for (const auto& sent : x.sends()) {
      x.respond(sent, status::partition_moved);
      ++rejections;
    }
    if (auto asked = x.core.take_map_refresh_target())
      x.core.on_map_response(*asked, two_partitions(1));
    x.pass(20ms);
  }
  CAF_CHECK(rejections >= 8);
  CAF_CHECK(rejections <= 60);
}

CAF_TEST(a key without an owner is rejected) {
  auto x = client::ready();
  auto map = std::make_shared<partition_map>(*two_partitions(2));
  map->partitions[0].state = partition_state::removed;
  x.write(5);
  x.respond(x.next(), status::unknown_partition);
  x.refresh(map);
  CAF_CHECK(x.end().code == status::unknown_partition);
  x.write(6);
  x.pass(1s);
  x.refresh(map);
  CAF_CHECK(x.end().code == status::unknown_partition);
  x.pass(1s);
  CAF_CHECK(!x.core.take_map_refresh_target());
}

CAF_TEST(waiting requests follow their keys to another partition) {
  auto x = client::ready({.in_flight_max = 1});
  x.establish(5);
  x.write(5);
  x.write(6);
  x.write(7);
  x.respond(x.next(), status::partition_moved);
  auto under_way = x.next(); // the third one waits
  x.refresh(one_partition(2));
  for (auto i = 0; i < 2; ++i) {
    auto sent = x.next();
    CAF_CHECK(sent.partition == q);
    x.respond(sent, status::success);
    CAF_CHECK(x.end().code == status::success);
  }
  x.respond(under_way, status::unknown_partition);
  x.pass(1s);
  x.refresh(one_partition(2));
  auto last = x.next();
  CAF_CHECK(last.partition == q);
  x.respond(last, status::success);
  CAF_CHECK(x.end().code == status::success);
  CAF_CHECK(x.core.is_idle());
}

// -- leaders --------------------------------------------------------------------------------------------------------

CAF_TEST(a node that is not known to lead gets one request at a time) {
  auto x = client::ready();
  x.establish(5);
  auto leader = x.establish(5);
  x.core.on_disconnected(leader);
  for (auto i = 0; i < 5; ++i)
    x.write(5);
  auto probe = x.next();
  x.pass(1s);
  CAF_CHECK(x.sends().empty());
  x.respond(probe, status::success);
  CAF_CHECK_EQUAL(x.sends().size(), 4u);
}

CAF_TEST(a redirect to the leader is followed at once) {
  auto x = client::ready();
  x.write(5);
  auto first = x.next();
  auto other = first.node == a ? b : a;
  x.respond(first, status::node_is_not_leader, other);
  auto sent = x.sends();
  CAF_REQUIRE_EQUAL(sent.size(), 1u);
  CAF_CHECK(sent[0].node == other);
  CAF_CHECK(sent[0].session == first.session);
  CAF_CHECK(sent[0].attempt > first.attempt);
}

CAF_TEST(a redirect loop is followed with backoff) {
  auto x = client::ready();
  x.write(5);
  auto asked = 0;
  for (auto end = x.now + 3s; x.now < end; x.pass(20ms))
    for (auto sent = x.sends(); !sent.empty(); sent = x.sends()) {
      ++asked;
      x.respond(sent[0], status::node_is_not_leader, sent[0].node == a ? b : a);
      CAF_REQUIRE(asked < 100);
    }
  CAF_CHECK(asked >= 5);
  CAF_CHECK(asked <= 20);
}

CAF_TEST(while there is no leader the client tries all nodes in turn) {
  auto x = client::ready();
  x.write(5);
  std::set<raft_id> asked;
  for (auto i = 0; i < 6; ++i) {
    auto sent = x.next();
    asked.insert(sent.node);
    x.respond(sent, i % 2 == 0 ? status::node_is_not_leader : status::restore_in_progress);
  }
  CAF_CHECK_EQUAL(asked.size(), 3u);
}

CAF_TEST(a leader with a full queue is retried) {
  for (auto code : {status::proposal_queue_full, status::follower_wal_saturated}) {
    auto x = client::ready();
    auto leader = x.establish(5);
    x.write(5);
    x.respond(x.next(), code);
    CAF_CHECK(x.sends().empty());
    CAF_CHECK(x.next().node == leader);
  }
}

CAF_TEST(during a transfer the old leader is asked often and the new one at once) {
  auto x = client::ready();
  auto leader = x.establish(5);
  x.write(5);
  x.write(6);
  auto sent = x.sends();
  for (const auto& each : sent)
    x.respond(each, status::transfer_in_progress);
  for (auto i = 0; i < 50; ++i) { // one request at a time, and no growing backoff
    CAF_CHECK(x.sends().empty());
    x.pass(20ms);
    sent = x.sends();
    CAF_REQUIRE_EQUAL(sent.size(), 1u);
    CAF_CHECK(sent[0].node == leader);
    x.respond(sent[0], status::transfer_in_progress);
  }
  x.pass(20ms);
  x.respond(x.sends().at(0), status::node_is_not_leader, leader == a ? b : a);
  CAF_CHECK(x.sends().at(0).node == (leader == a ? b : a));
}

CAF_TEST(a node that names itself but rejects requests is replaced after some attempts) {
  auto x = client::ready();
  x.write(5);
  std::vector<raft_id> asked;
  for (auto i = 0; i < 10; ++i) {
    asked.push_back(x.next().node);
    x.core.on_response(request_number{1}, asked.size(), {status::node_is_not_leader, asked.back(), {}});
  }
  CAF_CHECK(asked[1] == asked[0]);
  CAF_CHECK_EQUAL(std::set(asked.begin(), asked.end()).size(), 3u);
}

CAF_TEST(writes at a lost leader are retried with their numbers at the next one) {
  auto x = client::ready();
  auto leader = x.establish(5);
  x.write(5);
  x.write(6);
  auto lost = x.sends();
  CAF_REQUIRE_EQUAL(lost.size(), 2u);
  x.core.on_disconnected(leader);
  auto first = x.next();
  CAF_CHECK(first.node != leader);
  x.respond(first, status::success);
  auto second = x.next();
  CAF_CHECK(second.node == first.node);
  CAF_CHECK((first.session == lost[0].session && second.session == lost[1].session)
            || (first.session == lost[1].session && second.session == lost[0].session));
}

CAF_TEST(a silent node is replaced and its late success counts) {
  auto x = client::ready();
  auto leader = x.establish(5);
  auto id = x.write(5);
  auto silent = x.next();
  x.pass(6s);
  auto again = x.next();
  CAF_CHECK(again.node != leader);
  CAF_CHECK(again.session == silent.session);
  x.respond(silent, status::node_is_not_leader); // a late rejection is ignored
  CAF_CHECK(x.core.take_completions().empty());
  x.respond(silent, status::success);
  CAF_CHECK(x.end().request == id);
  x.respond(again, status::success);
  CAF_CHECK(x.core.take_completions().empty());
  CAF_CHECK(x.core.is_idle());
}

CAF_TEST(another node forwards the requests while the client has no connection to the leader) {
  auto x = client::ready();
  auto leader = x.establish(5);
  x.core.on_disconnected(leader);
  x.write(5);
  x.respond(x.next(), status::node_is_not_leader, leader);
  for (auto is_back : {false, true}) {
    auto sent = x.next();
    CAF_CHECK(sent.forwards && sent.node != leader);
    if (is_back)
      x.core.on_connected(leader, false);
    x.respond(sent, status::success, leader);
    x.write(5);
  }
  CAF_CHECK(!x.next().forwards);
}

CAF_TEST(requests go around a leader that accepts connections and loses requests) {
  for (auto reconnects : {false, true}) {
    auto x = client::ready();
    auto leader = x.establish(5);
    x.write(5, 30s);
    x.next();
    x.pass(reconnects ? 4s : 6s);
    if (reconnects) {
      x.core.on_disconnected(leader);
      x.core.on_connected(leader, false);
    }
    x.respond(x.next(), status::node_is_not_leader, leader);
    auto sent = x.next();
    CAF_CHECK(sent.forwards && sent.node != leader);
    x.respond(sent, status::success, leader);
    x.pass(61s);
    x.write(5);
    x.respond(x.next(), status::success, leader);
    x.write(5);
    x.respond(x.next(), status::node_is_not_leader, leader);
    CAF_CHECK(x.next().node == leader);
  }
}

CAF_TEST(a large write and a retried read get more time on a slow link) {
  auto x = client::ready();
  x.core.add({.key_hash = 5, .bytes = 1'200'000}, x.now + 1min);
  auto write = x.next();
  x.pass(12s);
  CAF_CHECK(x.sends().empty());
  x.respond(write, status::success);
  x.core.add({.key_hash = 5, .is_write = false}, x.now + 1min);
  x.next();
  x.pass(6s);
  x.next();
  x.pass(8s);
  CAF_CHECK(x.sends().empty());
}

// -- outcomes -------------------------------------------------------------------------------------------------------

CAF_TEST(a write with an unknown outcome is retried with its number) {
  for (auto code : {status::proposal_timeout, status::replication_failed, status::storage_failed}) {
    auto x = client::ready();
    x.establish(5);
    x.write(5);
    auto sent = x.next();
    x.respond(sent, code);
    auto again = x.next();
    CAF_CHECK(again.session == sent.session);
    x.respond(again, status::success);
    auto end = x.end();
    CAF_CHECK(end.code == status::success);
    CAF_CHECK_EQUAL(end.attempts, 2u);
  }
}

CAF_TEST(invalid requests fail at once) {
  for (auto code : {status::invalid_argument, status::payload_too_large, status::unauthorized}) {
    auto x = client::ready();
    x.write(5);
    x.respond(x.next(), code);
    auto end = x.end();
    CAF_CHECK(end.code == code);
    CAF_CHECK(!end.reason.empty());
  }
}

CAF_TEST(an expired session is replaced for a write that was sent once) {
  auto x = client::ready();
  x.establish(5);
  x.write(5);
  auto sent = x.next();
  x.respond(sent, status::session_expired);
  auto again = x.next();
  CAF_CHECK(again.session.client != sent.session.client);
  x.respond(again, status::success);
  CAF_CHECK(x.end().code == status::success);
}

CAF_TEST(an expired session fails a write that may be applied) {
  auto x = client::ready();
  x.establish(5);
  x.write(5);
  x.respond(x.next(), status::replication_failed);
  x.respond(x.next(), status::session_expired);
  CAF_CHECK(x.end().code == status::session_expired);
  CAF_CHECK(x.core.is_idle());
}

CAF_TEST(only one write is in flight until a partition has responded once) {
  auto x = client::ready();
  for (auto i = 0; i < 10; ++i)
    x.write(5);
  auto first = x.next();
  x.respond(first, status::replication_failed);
  auto again = x.next();
  CAF_CHECK(again.session == first.session);
  x.respond(again, status::success);
  auto others = x.sends();
  CAF_REQUIRE_EQUAL(others.size(), 9u);
  for (std::size_t i = 0; i < 9; ++i)
    CAF_CHECK(others[i].session == (session_number{first.session.client, first.session.sequence + 1 + i}));
}

CAF_TEST(the number of pending writes is limited by the window of a session) {
  auto x = client::ready({.sessions = {.sessions_max = 1}, .in_flight_max = 64});
  x.establish(5);
  for (auto i = 0; i < 200; ++i)
    x.write(5);
  auto sent = x.sends();
  CAF_CHECK_EQUAL(sent.size(), 64u);
  for (std::size_t i = 1; i < 64; ++i)
    x.respond(sent[i], status::success);
  CAF_CHECK(x.sends().empty()); // the oldest one must not be forgotten
  x.respond(sent[0], status::success);
  CAF_CHECK_EQUAL(x.sends().size(), 64u);
}

namespace {

/// Responds to the sent requests after `time`, and returns the next ones.
std::vector<client_send> round_trip(client& x, const std::vector<client_send>& sent, time_span time) {
  x.pass(time);
  for (const auto& each : sent)
    x.respond(each, status::success);
  return x.sends();
}

} // namespace

CAF_TEST(the window grows with quick responses and shrinks with slow ones) {
  for (auto is_write : {true, false}) {
    auto x = client::ready({.open_requests_max = 10'000});
    x.establish(5);
    for (auto i = 0; i < 10'000; ++i)
      x.core.add({.key_hash = 5, .is_write = is_write}, x.now + 10s);
    auto sent = x.sends();
    for (std::size_t expected : {64, 128, 256, 512, 1024, 1024}) {
      CAF_CHECK_EQUAL(sent.size(), expected);
      sent = round_trip(x, sent, 100ms);
    }
    CAF_CHECK_EQUAL(round_trip(x, sent, 300ms).size(), 64u);
    auto session_close_requests = x.core.session_close_requests().size();
    CAF_CHECK(is_write ? session_close_requests >= 16 && session_close_requests <= 17 : session_close_requests == 1);
  }
}

CAF_TEST(large responses and a lost connection end a large window) {
  for (auto is_lost : {false, true}) {
    auto x = client::ready();
    x.establish(5);
    for (auto i = 0; i < 4000; ++i)
      x.core.add({.key_hash = 5, .is_write = false}, x.now + 10s);
    auto sent = x.sends();
    for (auto i = 0; i < 3; ++i)
      sent = round_trip(x, sent, 10ms);
    CAF_REQUIRE_EQUAL(sent.size(), 512u);
    if (is_lost) {
      for (auto node : {a, b, c})
        x.core.on_disconnected(node);
      x.core.on_connected(a, false);
      x.pass(1s);
      sent = round_trip(x, x.sends(), 300ms);
    } else {
      for (const auto& each : sent)
        x.core.on_response(each.request, each.attempt, {status::success, {}, {}, 0, 0ms, 512 << 10});
      sent = x.sends();
    }
    CAF_CHECK_EQUAL(sent.size(), 64u);
  }
}

CAF_TEST(a slow write blocks only its own session) {
  auto x = client::ready();
  x.establish(5);
  x.write(5);
  auto slow = x.next();
  for (auto i = 0; i < 500; ++i) {
    x.write(5);
    auto sent = x.next();
    CAF_REQUIRE(sent.session.client != slow.session.client || sent.session.sequence < slow.session.sequence + 64);
    x.respond(sent, status::success);
  }
  CAF_CHECK_EQUAL(x.core.session_close_requests().size(), 2u);
}

CAF_TEST(large writes wait in the client) {
  auto x = client::ready();
  x.establish(5);
  for (auto i = 0; i < 60; ++i)
    x.core.add({.key_hash = 5, .bytes = 1 << 20}, x.now + 10s);
  auto sent = x.sends();
  CAF_CHECK_EQUAL(sent.size(), 8u);
  CAF_CHECK_EQUAL(round_trip(x, sent, 20ms).size(), 8u);
}

CAF_TEST(a client honors the retry delay of a rejection and then sends less) {
  std::set<time_span> pauses;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    auto x = client::ready({.sessions = {.seed = seed}});
    x.establish(5);
    for (auto i = 0; i < 64; ++i)
      x.write(5);
    auto sent = x.sends();
    for (std::size_t i = 10; i < 64; ++i)
      x.core.on_response(sent[i].request, 1, {status::proposal_queue_full, {}, {}, 0, 400ms});
    sent.resize(10);
    auto rejected_at = x.now;
    for (sent = round_trip(x, sent, 20ms); sent.empty() && x.now < rejected_at + 1s; sent = x.sends())
      x.pass(1ms);
    CAF_CHECK_EQUAL(sent.size(), 10u);
    CAF_CHECK(x.now >= rejected_at + 400ms && x.now <= rejected_at + 600ms);
    pauses.insert(x.now - rejected_at);
  }
  CAF_CHECK(pauses.size() >= 8);
}

CAF_TEST(the cost of a request is independent of the number of partitions and pending requests) {
  auto visits_with = [](std::uint32_t partitions) {
    auto map = std::make_shared<partition_map>();
    map->version = map_version{1};
    for (std::uint32_t i = 0; i < partitions; ++i) {
      auto& added = map->partitions.emplace_back();
      added.id = partition_id{i + 1};
      added.routed = true;
      added.range = {i, i};
    }
    client x;
    x.core.on_connected(a, false);
    x.refresh(map);
    for (std::uint32_t i = 0; i < 3 * partitions; ++i)
      x.write(i % partitions);
    for (const auto& sent : x.sends()) // all partitions but the first one back off, with waiting requests
      x.respond(sent, sent.partition == p ? status::success : status::proposal_queue_full);
    x.sends();
    auto before = x.core.visits();
    for (auto i = 0; i < 100; ++i) {
      x.pass(50us);
      x.write(0);
      x.pass(50us);
      x.respond(x.next(), status::success);
    }
    return x.core.visits() - before;
  };
  CAF_CHECK_EQUAL(visits_with(1000), visits_with(1));
  CAF_CHECK(visits_with(1) <= 300);
}

CAF_TEST(the number and the size of pending requests are limited) {
  auto x = client::ready({.open_requests_max = 3, .open_bytes_max = 25});
  CAF_CHECK(x.write(5));
  CAF_CHECK(x.write(5));
  CAF_CHECK(!x.write(5)); // thirty bytes
  CAF_CHECK(x.read(5, read_policy::leader));
  CAF_CHECK(!x.read(5, read_policy::leader));
  for (const auto& sent : x.sends())
    x.respond(sent, status::success);
  CAF_CHECK(x.write(5));
}

CAF_TEST(the result after the deadline shows what is known) {
  client alone;
  alone.write(5, 1s);
  alone.pass(1s);
  CAF_CHECK(alone.end().code == status::errored); // not applied

  auto rejected = client::ready();
  rejected.write(5, 1s);
  for (auto end = rejected.now + 1s; rejected.now < end; rejected.pass(20ms))
    for (const auto& sent : rejected.sends())
      rejected.respond(sent, status::node_is_not_leader);
  CAF_CHECK(rejected.end().code == status::node_is_not_leader);

  auto unknown = client::ready();
  unknown.write(5, 1s);
  unknown.respond(unknown.next(), status::replication_failed);
  for (auto end = unknown.now + 1s; unknown.now < end; unknown.pass(20ms))
    for (const auto& sent : unknown.sends())
      unknown.respond(sent, status::node_is_not_leader);
  CAF_CHECK(unknown.end().code == status::proposal_timeout);

  auto waiting = client::ready();
  waiting.write(5, 1s);
  auto sent = waiting.next();
  waiting.pass(1s);
  CAF_CHECK(waiting.end().code == status::proposal_timeout);
  waiting.respond(sent, status::success);
  CAF_CHECK(waiting.core.take_completions().empty());
  CAF_CHECK(waiting.core.is_idle());
}

CAF_TEST(a write after its deadline does not block later writes) {
  auto x = client::ready();
  x.write(5, 1s);
  x.write(5, 30s);
  auto first = x.next();
  x.pass(1s);
  x.end();
  auto second = x.next();
  CAF_CHECK(second.session.sequence > first.session.sequence);
}

// -- reads ----------------------------------------------------------------------------------------------------------

CAF_TEST(reads have no number and go to the leader or to a node in this process) {
  auto x = client::ready();
  auto leader = x.establish(5);
  x.read(5, read_policy::leader);
  auto at_leader = x.next();
  CAF_CHECK(at_leader.node == leader);
  CAF_CHECK(!at_leader.session.client);
  for (auto policy : {read_policy::follower, read_policy::local}) {
    x.read(5, policy);
    auto sent = x.next();
    CAF_CHECK(sent.node == b);
    x.respond(sent, status::success);
    auto end = x.end();
    CAF_CHECK(end.node == b && end.partition == p);
  }
}

CAF_TEST(a read is retried until it gets a response) {
  auto x = client::ready();
  x.read(5, read_policy::leader);
  x.respond(x.next(), status::proposal_timeout);
  x.respond(x.next(), status::node_is_not_leader, c);
  auto sent = x.next();
  x.respond(sent, status::success);
  CAF_CHECK(x.end().code == status::success);
  x.read(5, read_policy::follower);
  for (auto i = 0; i < 5; ++i)
    x.respond(x.next(), status::proposal_timeout);
  x.respond(x.next(), status::success);
  CAF_CHECK(x.end().code == status::success);
}

CAF_TEST(a late response completes a read and names the node that served it) {
  auto x = client::ready();
  x.read(5, read_policy::leader);
  auto first = x.next();
  x.pass(6s);
  auto second = x.next();
  CAF_REQUIRE(second.node != first.node);
  x.respond(first, status::success);
  CAF_CHECK(x.end().node == first.node);
  x.respond(second, status::success);
  CAF_CHECK(x.core.take_completions().empty());
}

CAF_TEST(a late response confirms a slow leader so that requests no longer go one at a time) {
  for (bool writes : {false, true}) {
    auto x = client::ready();
    if (writes)
      x.write(5);
    else
      x.read(5, read_policy::leader);
    auto first = x.next();
    x.pass(6s);
    x.next();
    x.respond(first, status::success);
    x.read(5, read_policy::leader);
    x.read(6, read_policy::leader);
    auto sent = x.sends();
    CAF_REQUIRE_EQUAL(sent.size(), 2u);
    CAF_CHECK(sent[0].node == first.node && sent[1].node == first.node);
  }
}

CAF_TEST(a late response to a read is ignored after its key has moved) {
  auto x = client::ready();
  x.read(50, read_policy::leader);
  auto first = x.next();
  x.pass(6s);
  x.respond(x.next(), status::partition_moved);
  x.refresh(two_partitions(2, 40));
  x.respond(first, status::success);
  CAF_CHECK(x.core.take_completions().empty());
  x.respond(x.next(), status::success);
  CAF_CHECK(x.end().partition == q);
}

CAF_TEST(a write that may be applied is not retried where its key has moved without sessions) {
  auto x = client::ready();
  x.write(50);
  x.respond(x.next(), status::proposal_timeout);
  x.respond(x.next(), status::partition_moved);
  auto map = std::make_shared<partition_map>(*two_partitions(2, 40));
  map->operations.emplace_back().target = q;
  map->operations.back().application_moves_data = true;
  map->format = 3; // raised after the move
  x.refresh(map);
  CAF_CHECK(x.sends().empty() && x.end().code == status::session_expired);
}

CAF_TEST(a rejection after an attempt without a response has an unknown outcome) {
  auto x = client::ready();
  x.write(5);
  x.respond(x.next(), status::replication_failed);
  x.pass(1s);
  x.respond(x.next(), status::payload_too_large);
  CAF_CHECK(outcome(x.end().code) == proposal_outcome::unknown);
}

CAF_TEST(a full disk ends a write at once unless an earlier attempt may be applied) {
  auto x = client::ready();
  x.write(5);
  x.respond(x.next(), status::disk_full);
  CAF_CHECK(x.end().code == status::disk_full);
  x.write(5);
  x.respond(x.next(), status::replication_failed);
  x.pass(1s);
  x.respond(x.next(), status::disk_full);
  x.pass(10min);
  CAF_CHECK(outcome(x.end().code) == proposal_outcome::unknown);
}

// -- requests to workers --------------------------------------------------------------------------------------------

namespace {

constexpr client_request for_worker{.key_hash = 5, .is_write = false, .is_for_worker = true};

} // namespace

CAF_TEST(a request to a worker is not retried after a silent or lost node or an unknown outcome) {
  for (auto way = 0; way < 3; ++way) {
    auto x = client::ready();
    x.core.add(for_worker, x.now + 1min);
    x.respond(x.next(), status::node_is_not_leader);
    auto sent = x.next();
    if (way == 1)
      x.core.on_disconnected(sent.node);
    if (way == 2)
      x.respond(sent, status::proposal_timeout);
    x.pass(way == 0 ? 1min : 20ms);
    CAF_CHECK(x.sends().empty());
    CAF_CHECK(outcome(x.end().code) == proposal_outcome::unknown);
  }
}

CAF_TEST(a slow or missing worker delays no write) {
  auto x = client::ready({.in_flight_max = 1});
  x.core.add(for_worker, x.now + 1min);
  x.next(); // it gets no response
  x.core.add(for_worker, x.now + 1s);
  x.respond(x.next(), status::no_worker);
  x.write(5);
  CAF_CHECK_EQUAL(x.sends().size(), 1u);
}

CAF_TEST(a client reaches a silent leader through another node and returns when it responds) {
  auto x = client::remote();
  auto leader = x.establish(5);
  x.write(5);
  auto first = x.next();
  auto held = x.pass_without(leader, leader, 1600ms);
  auto retries = x.sends();
  CAF_REQUIRE(held.size() == 1 && retries.size() == 1);
  x.respond(retries[0], status::node_is_not_leader, leader);
  auto forwarded = x.next();
  CAF_CHECK(forwarded.node != leader && forwarded.forwards && forwarded.session == first.session);
  x.core.on_checked(held[0], leader);
  x.respond(forwarded, status::success, leader);
  CAF_CHECK(x.end().code == status::success);
  x.write(5);
  x.respond(x.next(), status::node_is_not_leader, leader);
  CAF_CHECK(x.next().node == leader);
}

CAF_TEST(a write that has left a silent node keeps its unknown outcome) {
  auto x = client::remote();
  x.write(5);
  x.pass_without(x.next().node, {}, 1600ms);
  x.respond(x.next(), status::unauthorized);
  CAF_CHECK(outcome(x.end().code) == proposal_outcome::unknown);
}

CAF_TEST(a slow leader that responds to checks gets no early retry) {
  auto x = client::remote();
  auto leader = x.establish(5);
  x.write(5);
  x.next();
  x.pass_without({}, leader, 4900ms);
  CAF_CHECK(x.sends().empty());
}

CAF_TEST(a node is not silent without a witness or behind a large request) {
  auto alone = client::remote();
  alone.write(5);
  alone.next();
  alone.pass(4900ms);
  CAF_CHECK(alone.sends().empty() && alone.core.take_checks().size() == 3);
  auto x = client::remote();
  x.core.add({.key_hash = 5, .bytes = 1 << 20}, x.now + 1min);
  x.pass_without(x.next().node, {}, 8s);
  CAF_CHECK(x.sends().empty());
}

CAF_TEST(a node whose checks are slow too causes only one early retry) {
  auto x = client::remote();
  auto leader = x.establish(5);
  for (auto round = 0; round < 4; ++round) {
    x.write(5);
    auto sent = x.next();
    auto held = x.pass_without(leader, leader, 3s);
    CAF_CHECK_EQUAL(x.sends().size(), round == 0 ? 1u : 0u);
    x.respond(sent, status::success);
    x.core.on_checked(held.at(0), leader);
    CAF_CHECK(sent.node == leader && x.end().code == status::success);
  }
}

CAF_TEST(a worker request waits for a silent node until another one leads) {
  auto x = client::remote();
  auto leader = x.establish(5);
  x.core.add({.key_hash = 5, .is_write = false, .is_for_worker = true}, x.now + 1min);
  x.next();
  x.pass_without(leader, leader, 3s);
  x.pass_without(leader, {}, 3s);
  auto stale = leader == a ? b : a;
  x.pass(200ms);
  for (const auto& check : x.core.take_checks())
    x.core.on_checked(check, check.node == stale ? stale : leader);
  CAF_CHECK(x.core.take_completions().empty());
  x.pass_without(leader, stale, 200ms);
  CAF_CHECK(outcome(x.end().code) == proposal_outcome::unknown && x.sends().empty());
}

CAF_TEST(the second attempt of a durable call does not follow a hint to the silent node) {
  auto x = client::remote();
  auto leader = x.establish(5);
  client_request call{.key_hash = 5, .is_write = false, .is_for_worker = true};
  x.core.add(call, x.now + 2s);
  x.next();
  x.pass_without(leader, leader, 2s);
  CAF_CHECK(x.end().code == status::proposal_timeout);
  x.core.add(call, x.now + 4s);
  x.respond(x.next(), status::node_is_not_leader, leader);
  auto forwarded = x.next();
  CAF_CHECK(forwarded.node != leader && forwarded.forwards);
}

CAF_TEST(a silent node is not asked for the map) {
  client x;
  x.core.on_connected(a, false);
  x.core.on_connected(b, false);
  CAF_CHECK(x.core.take_map_refresh_target() == a);
  for (auto i = 0; i < 2; ++i) {
    x.pass_without(a, {}, 1600ms);
    CAF_CHECK(x.core.take_map_refresh_target() == b);
    x.core.on_map_response(b, nullptr);
  }
}

CAF_TEST(a long poll fails fast at a silent node that still leads) {
  auto x = client::remote();
  auto leader = x.establish(5);
  x.core.add({.key_hash = 5, .is_write = false, .is_for_worker = true, .fail_fast = true}, x.now + 1min);
  x.next();
  x.pass_without({}, leader, 3s);
  CAF_CHECK(x.core.take_completions().empty());
  x.pass_without(leader, leader, 2300ms);
  CAF_CHECK(outcome(x.end().code) == proposal_outcome::unknown && x.sends().empty());
}

CAF_TEST(a feed read finds out that its node is silent) {
  auto x = client::remote();
  auto first = x.core.begin_feed_attempt(a);
  auto second = x.core.begin_feed_attempt(a);
  x.core.begin_feed_attempt(b);
  x.pass_without(a, {}, 1600ms);
  x.core.on_feed_attempt_ended(first, false);
  CAF_CHECK(x.core.is_silent(a) && !x.core.is_silent(b));
  x.core.on_feed_attempt_ended(second, true);
  CAF_CHECK(!x.core.is_silent(a) && !x.core.is_idle());
  x.core.on_disconnected(b);
  CAF_CHECK(x.core.is_idle());
}
