#define CAF_SUITE net_link

#include "net/codec/message_codec.hpp"
#include "net/link/link_protocol.hpp"
#include "net/link/send_queue.hpp"
#include "tests/unit/net/messages.hpp"

#include <deque>

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::net;
using namespace kommander::test;

namespace {

std::vector<std::uint64_t> numbers(const std::vector<raft_message>& messages) {
  std::vector<std::uint64_t> result;
  for (const auto& x : messages)
    result.push_back(number_of(x));
  return result;
}

std::vector<std::uint64_t> numbers_in(const std::optional<outgoing_body>& x) {
  if (!x)
    return {};
  auto messages = decode_messages(bytes{x->content}, node_1, node_2);
  CAF_REQUIRE(messages.ok());
  return numbers(*messages);
}

using list = std::vector<std::uint64_t>;

/// Two ends of one link.
struct protocol_pair {
  explicit protocol_pair(const link_protocol_limits& limits = {})
    : one{"c", node_1, node_2, limits},
      two{"c", node_2, node_1, limits} {
    one.begin(5);
    two.begin(5);
  }

  frame data(const raft_message& x) {
    std::string body;
    encode_message(body, x);
    return one.make_frame(frame_kind::data, {std::move(body), 0, 0});
  }

  frame_verdict receive(const frame& x) {
    return two.receive(x, taken);
  }

  link_protocol one;
  link_protocol two;
  std::vector<raft_message> taken;
};

} // namespace

// -- send_queue ---------------------------------------------------------------------------------------------------------

CAF_TEST(messages leave in one body and in the order in which they came) {
  send_queue box{{}};
  box.push(make_append(1, "a"));
  box.push(make_heartbeat(2));
  box.push(make_append(3, "b"));
  CAF_CHECK(numbers_in(box.next(true, true)) == (list{1, 2, 3}));
  CAF_CHECK(box.empty());
  CAF_CHECK_EQUAL(box.queued_bytes(), 0u);
}

CAF_TEST(control messages go ahead of entries that the window holds back) {
  send_queue box{{}};
  box.push(make_append(1, "a"));
  box.push(make_heartbeat(2));
  CAF_CHECK(numbers_in(box.next(false, true)) == list{2});
  CAF_CHECK(!box.next(false, true));
  CAF_CHECK(numbers_in(box.next(true, true)) == list{1});
}

CAF_TEST(control messages go ahead of entries that fill more than one body) {
  send_queue_limits limits;
  limits.frame_bytes_max = 1000;
  send_queue box{limits};
  for (std::uint64_t i = 1; i <= 4; ++i)
    box.push(make_append(i, std::string(500, 'x')));
  box.push(make_heartbeat(5));
  CAF_CHECK(numbers_in(box.next(true, true)) == (list{5, 1}));
  CAF_CHECK(numbers_in(box.next(true, true)) == list{2});
}

CAF_TEST(a flood of large responses shares the link with entries and small responses) {
  send_queue box{{.frame_bytes_max = 150'000, .queue_bytes_max = 400'000}};
  auto respond = [&](std::uint64_t id, std::size_t size) {
    box.push({partition_id{1}, node_1, node_2, {}, node_response{id, bytes{std::string(size, 'x')}}});
  };
  for (std::uint64_t id = 1; id <= 5; ++id)
    respond(id, 100'000);
  respond(10, 5);
  for (std::uint64_t number = 11; number <= 14; ++number)
    box.push(make_append(number, std::string(60'000, 'x')));
  CAF_CHECK_EQUAL(box.dropped(), 1u);
  list sent;
  while (auto body = box.next(true, true)) {
    auto messages = decode_messages(bytes{body->content}, node_1, node_2).value();
    for (const auto& each : messages) {
      const auto* response = std::get_if<node_response>(&each.body);
      sent.push_back(response != nullptr ? response->id : number_of(each));
    }
  }
  CAF_CHECK_EQUAL(sent, (list{1, 10, 11, 12, 2, 13, 14, 3, 4}));
  CAF_CHECK(box.empty() && box.queued_bytes() == 0);
}

CAF_TEST(gossip goes ahead of entries and calls that the window holds back) {
  send_queue box{{}};
  box.push(make_append(1, "a"));
  box.push({partition_id{}, node_1, node_2, {}, node_call{2, bytes{"call"}}});
  box.push({partition_id{}, node_1, node_2, {}, node_gossip{bytes{"ping"}}});
  auto first = box.next(false, true);
  CAF_REQUIRE(first);
  auto messages = decode_messages(bytes{std::move(first->content)}, node_1, node_2);
  CAF_REQUIRE(messages);
  CAF_REQUIRE_EQUAL(messages->size(), 1u);
  CAF_CHECK(messages->front().body == raft_message_body{node_gossip{bytes{"ping"}}});
  CAF_CHECK(!box.next(false, true));
}

CAF_TEST(nothing is sent while both flows are blocked) {
  send_queue box{{}};
  box.push(make_heartbeat(1));
  CAF_CHECK(!box.next(false, false));
  CAF_CHECK(!box.next(true, false));
  CAF_CHECK(numbers_in(box.next(false, true)) == list{1});
}

CAF_TEST(a full queue drops and counts messages) {
  send_queue_limits limits;
  limits.queue_bytes_max = 800;
  limits.control_bytes_max = 190;
  send_queue box{limits};
  for (std::uint64_t i = 1; i <= 3; ++i)
    box.push(make_append(i, std::string(300, 'x')));
  CAF_CHECK_EQUAL(box.dropped(), 1u);
  for (std::uint64_t i = 4; i <= 7; ++i)
    box.push(make_heartbeat(i));
  CAF_CHECK_EQUAL(box.dropped(), 2u);
  CAF_CHECK_LESS_OR_EQUAL(box.queued_bytes(), 1200u);
  CAF_CHECK(numbers_in(box.next(true, true)) == (list{1, 2, 4, 5, 6}));
}

CAF_TEST(the largest proposal passes the limits of each link) {
  const transport_context any;
  auto largest = make_append(1, std::string(proposal_bytes_max, 'x'));
  send_queue box{{any.frame_bytes_max, any.message_bytes_max, any.link_queue_bytes}};
  protocol_pair link{{any.frame_bytes_max, any.message_bytes_max, 1}};
  box.push(raft_message{largest});
  while (auto body = box.next(true, true))
    CAF_REQUIRE(link.receive(link.one.make_frame(frame_kind::fragment, std::move(*body))) == frame_verdict::accepted);
  CAF_CHECK(link.taken == std::vector{largest});
}

CAF_TEST(an append without entries stays behind the entries that it names) {
  send_queue box{{}};
  box.push(make_append(1, "a"));
  box.push({partition_id{1}, node_1, node_2, raft_term{7}, append_request{{log_index{1}, raft_term{7}}, {}, {}}});
  CAF_CHECK(!box.next(false, true));
  CAF_CHECK(numbers_in(box.next(true, true)) == (list{1, 0}));
}

CAF_TEST(a large message is not retransmitted until it has arrived) {
  snapshot_chunk part;
  part.session = 1;
  part.data = bytes{std::string(100'000, 'x')};
  for (const auto& large :
       {make_append(1, std::string(100'000, 'x')), raft_message{partition_id{1}, node_1, node_2, {}, part}}) {
    send_queue box{{}};
    auto is_taken = [&] {
      auto before = box.dropped();
      box.push(raft_message{large});
      return box.dropped() == before;
    };
    CAF_CHECK(is_taken() && !is_taken());
    auto size = box.next(true, true).value().content.size();
    for (auto unacked : {size, size, size / 2, std::size_t{0}}) {
      box.tick(unacked);
      CAF_CHECK(!is_taken());
    }
    box.tick(0);
    CAF_CHECK(is_taken());
    box.clear(); // the connection is lost
    CAF_CHECK(is_taken());
  }
}

CAF_TEST(a pipeline of large appends that the follower has rejected is sent again without a gap) {
  send_queue box{{}};
  auto send_from = [&](std::uint64_t first, std::uint64_t last) {
    for (auto index = first; index <= last; ++index)
      box.push(make_append(index, std::string(20'000, 'x')));
    return numbers_in(box.next(true, true));
  };
  CAF_CHECK(send_from(1, 4) == (list{1, 2, 3, 4}));
  CAF_CHECK(send_from(2, 2) == (list{2})); // the probe
  CAF_CHECK(send_from(2, 2).empty());      // its retransmission
  CAF_CHECK(send_from(3, 6) == (list{3, 4, 5, 6}));
}

CAF_TEST(a message larger than all its frames may be is dropped and counted) {
  send_queue_limits limits;
  limits.message_bytes_max = 1000;
  send_queue box{limits};
  box.push(make_append(1, std::string(1000, 'x')));
  CAF_CHECK_EQUAL(box.dropped(), 1u);
  CAF_CHECK(box.empty());
}

CAF_TEST(a message larger than a frame leaves in parts and control messages go between them) {
  send_queue_limits limits;
  limits.frame_bytes_max = 1000;
  send_queue box{limits};
  box.push(make_append(1, std::string(2500, 'x')));
  box.push(make_append(2, "after"));
  auto first = box.next(true, true);
  CAF_REQUIRE(first);
  CAF_CHECK_EQUAL(first->content.size(), 1000u);
  CAF_CHECK_EQUAL(first->fragment_offset, 0u);
  box.push(make_heartbeat(3));
  auto between = box.next(true, true);
  CAF_REQUIRE(between);
  CAF_CHECK_EQUAL(between->fragment_total, 0u);
  CAF_CHECK(numbers_in(between) == list{3});
  auto second = box.next(true, true);
  auto third = box.next(true, true);
  CAF_REQUIRE(second && third);
  CAF_CHECK_EQUAL(second->fragment_offset, 1000u);
  CAF_CHECK_EQUAL(third->fragment_offset, 2000u);
  CAF_CHECK_EQUAL(third->fragment_total, 2000 + third->content.size());
  CAF_CHECK(numbers_in(outgoing_body{first->content + second->content + third->content, 0, 0}) == list{1});
  CAF_CHECK(numbers_in(box.next(true, true)) == list{2});
}

CAF_TEST(a body contains at most the messages that a receiver accepts) {
  send_queue box{{}};
  for (std::uint64_t i = 1; i <= messages_per_body_max + 1; ++i)
    box.push({partition_id{1}, node_1, node_2, raft_term{1}, timeout_now{}});
  CAF_CHECK_EQUAL(numbers_in(box.next(true, true)).size(), messages_per_body_max);
  CAF_CHECK_EQUAL(numbers_in(box.next(true, true)).size(), 1u);
}

CAF_TEST(clearing discards a partly sent message and counts the queued ones) {
  send_queue_limits limits;
  limits.frame_bytes_max = 1000;
  send_queue box{limits};
  box.push(make_append(1, std::string(2500, 'x')));
  box.push(make_heartbeat(2));
  CAF_CHECK(numbers_in(box.next(true, true)) == list{2});
  CAF_REQUIRE(box.next(true, true));
  box.push(make_append(3, "x"));
  box.clear();
  CAF_CHECK(box.empty());
  CAF_CHECK_EQUAL(box.dropped(), 2u);
  CAF_CHECK(!box.next(true, true));
}

// -- pace -----------------------------------------------------------------------------------------------------------

namespace {

struct journey {
  time_span large{0};     ///< Time until the large message has arrived.
  time_span heartbeat{0}; ///< Longest time of a heartbeat.
};

/// Sends a large append over a wire with this speed and delay, and a heartbeat and the append again each 100 ms.
journey travel(std::size_t size, std::size_t bytes_per_second, time_span delay) {
  using std::chrono::milliseconds;
  const transport_context any;
  protocol_pair link{{any.frame_bytes_max, any.message_bytes_max}};
  send_queue box{{any.frame_bytes_max, any.message_bytes_max}};
  send_window pace;
  auto large = make_append(1, std::string(size, 'x'));
  std::deque<std::pair<time_point, frame>> forth, back;
  const time_point start{std::chrono::hours{1}};
  auto wire_free = start;
  journey result;
  for (std::uint64_t step = 0; result.large == time_span{0}; ++step) {
    CAF_REQUIRE(step < 100'000);
    auto now = start + milliseconds{step};
    if (step % 100 == 0) {
      box.push(make_heartbeat(step));
      box.push(raft_message{large});
      box.tick(link.one.unacked());
    }
    for (std::vector<raft_message> none; !back.empty() && back.front().first <= now; back.pop_front()) {
      link.one.receive(back.front().second, none);
      pace.on_acked(link.one.acked(), now);
    }
    while (auto body = box.next(link.one.unacked() < pace.window(now), true, pace.body_bytes(now))) {
      wire_free = std::max(wire_free, now) + time_span{body->content.size() * 1'000'000 / bytes_per_second};
      auto kind = body->fragment_total == 0 ? frame_kind::data : frame_kind::fragment;
      forth.emplace_back(wire_free + delay, link.one.make_frame(kind, std::move(*body)));
      pace.on_sent(link.one.acked() + link.one.unacked(), now);
    }
    for (; !forth.empty() && forth.front().first <= now; forth.pop_front()) {
      link.receive(forth.front().second);
      if (link.two.ack_is_urgent() || !link.taken.empty())
        back.emplace_back(now + delay, link.two.make_frame(frame_kind::ack));
      for (const auto& each : std::exchange(link.taken, {}))
        if (each.is_control())
          result.heartbeat = std::max<time_span>(result.heartbeat, now - start - milliseconds{number_of(each)});
        else
          result.large = now - start;
    }
  }
  CAF_CHECK(box.queued_bytes() < size); // no copy waits
  return result;
}

} // namespace

CAF_TEST(heartbeats pass a large message on a slow wire and the message uses its whole speed) {
  auto slow = travel(1'200'000, 100'000, std::chrono::milliseconds{1});
  CAF_CHECK(slow.heartbeat < std::chrono::milliseconds{600});
  CAF_CHECK(slow.large < std::chrono::milliseconds{12'500});
}

CAF_TEST(the window grows to fill a fast and long wire) {
  auto far = travel(30'000'000, 10'000'000, std::chrono::milliseconds{150});
  CAF_CHECK(far.heartbeat < std::chrono::milliseconds{900});
  CAF_CHECK(far.large < std::chrono::seconds{6});
}

// -- protocol -------------------------------------------------------------------------------------------------------

CAF_TEST(frames are accepted in order and once) {
  protocol_pair link;
  auto first = link.data(make_append(1, "a"));
  auto second = link.data(make_append(2, "b"));
  CAF_CHECK(link.receive(first) == frame_verdict::accepted);
  CAF_CHECK(link.receive(first) == frame_verdict::ignored);
  CAF_CHECK(link.receive(second) == frame_verdict::accepted);
  CAF_CHECK(numbers(link.taken) == (list{1, 2}));
}

CAF_TEST(a frame that is missing breaks the connection) {
  protocol_pair link;
  link.data(make_append(1, "a"));
  CAF_CHECK(link.receive(link.data(make_append(2, "b"))) == frame_verdict::violation);
  CAF_CHECK(!link.two.violation().empty());
  CAF_CHECK(link.taken.empty());
}

CAF_TEST(received messages have the ids of the connected disks) {
  protocol_pair link;
  const raft_id from{(5ull << 32) + 1};
  const raft_id to{(6ull << 32) + 2};
  link.two.set_message_ids(from, to);
  CAF_CHECK(link.receive(link.data(make_append(1, "a"))) == frame_verdict::accepted);
  CAF_CHECK(link.taken == std::vector{make_append(1, "a", from, to)});
}

CAF_TEST(frames of an earlier connection are ignored) {
  protocol_pair link;
  auto old = link.data(make_append(1, "a"));
  link.two.begin(6);
  CAF_CHECK(link.receive(old) == frame_verdict::ignored);
  CAF_CHECK(link.taken.empty());
}

CAF_TEST(unacknowledged data close the window and an acknowledgement opens it) {
  link_protocol_limits limits;
  limits.window_bytes = 1000;
  limits.control_bytes = 1000;
  protocol_pair link{limits};
  std::vector<frame> frames;
  while (link.one.can_send_entries())
    frames.push_back(link.data(make_append(1, std::string(300, 'x'))));
  CAF_CHECK(link.one.can_send_control());
  CAF_CHECK_GREATER_OR_EQUAL(link.one.unacked(), 1000u);
  for (const auto& x : frames)
    CAF_CHECK(link.receive(x) == frame_verdict::accepted);
  CAF_CHECK(link.two.ack_is_urgent());
  std::vector<raft_message> none;
  CAF_CHECK(link.one.receive(link.two.make_frame(frame_kind::ack), none) == frame_verdict::accepted);
  CAF_CHECK(link.one.can_send_entries());
  CAF_CHECK_EQUAL(link.one.unacked(), 0u);
  CAF_CHECK(!link.two.ack_is_pending());
}

CAF_TEST(a confirmation of more than was sent breaks the connection) {
  protocol_pair link;
  auto x = link.two.make_frame(frame_kind::ack);
  x.acked = 1;
  std::vector<raft_message> none;
  CAF_CHECK(link.one.receive(x, none) == frame_verdict::violation);
}

CAF_TEST(parts of a large message are reassembled) {
  link_protocol_limits limits;
  limits.frame_bytes_max = 1000;
  protocol_pair link{limits};
  send_queue_limits box_limits;
  box_limits.frame_bytes_max = 1000;
  send_queue box{box_limits};
  box.push(make_append(1, std::string(5000, 'x')));
  auto frames = 0;
  while (auto body = box.next(true, true)) {
    CAF_CHECK(link.taken.empty());
    CAF_CHECK(link.receive(link.one.make_frame(frame_kind::fragment, std::move(*body))) == frame_verdict::accepted);
    ++frames;
  }
  CAF_CHECK_EQUAL(frames, 6);
  CAF_REQUIRE_EQUAL(link.taken.size(), 1u);
  CAF_CHECK(link.taken.front() == make_append(1, std::string(5000, 'x')));
}

CAF_TEST(a part of a message that is too large breaks the connection) {
  link_protocol_limits limits;
  limits.message_bytes_max = 5000;
  protocol_pair link{limits};
  CAF_CHECK(link.receive(link.one.make_frame(frame_kind::fragment, {"x", 0, 5001})) == frame_verdict::violation);
}

CAF_TEST(a part at the wrong offset breaks the connection) {
  protocol_pair link;
  CAF_CHECK(link.receive(link.one.make_frame(frame_kind::fragment, {"x", 0, 3})) == frame_verdict::accepted);
  CAF_CHECK(link.receive(link.one.make_frame(frame_kind::fragment, {"x", 2, 3})) == frame_verdict::violation);
}

CAF_TEST(a body that is larger than a frame breaks the connection) {
  link_protocol_limits limits;
  limits.frame_bytes_max = 100;
  protocol_pair link{limits};
  CAF_CHECK(link.receive(link.data(make_append(1, std::string(200, 'x')))) == frame_verdict::violation);
}

CAF_TEST(a body that cannot be read breaks the connection) {
  protocol_pair link;
  CAF_CHECK(link.receive(link.one.make_frame(frame_kind::data, {"\x01\x63", 0, 0})) == frame_verdict::violation);
  CAF_CHECK_NOT_EQUAL(link.two.violation().find("kind 99"), std::string::npos);
}
