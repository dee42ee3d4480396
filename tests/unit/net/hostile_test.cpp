/// Attacks over a TCP connection without authentication. Most of them end a plain CAF node or exhaust its memory.
#define CAF_SUITE net_hostile

#include "net/codec/frame.hpp"
#include "net/middleman/system_module.hpp"
#include "tests/support/this_process.hpp"
#include "tests/unit/net/basp.hpp"
#include "tests/unit/net/support.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::test;

namespace {

constexpr std::size_t connections_max = 32;

/// Two nodes that exchange messages, and an attacker that knows CAF's wire protocol.
struct fixture {
  fixture() : one{node_1}, two{node_2, 0, "test", adjust}, writer{attacker}, before{resident_bytes()} {
    CAF_REQUIRE(join_nodes(one, two));
  }

  ~fixture() {
    check_all_is_well();
  }

  static void adjust(transport_context& x) {
    x.handshake_timeout = std::chrono::milliseconds{500};
    x.connections_max = connections_max;
  }

  void check_all_is_well() {
    ++sent;
    one.send(node_2, {make_heartbeat(sent)});
    two.send(node_1, {make_heartbeat(sent)});
    CAF_CHECK_EQUAL(two.in().await(node_1, sent).size(), sent);
    CAF_CHECK_EQUAL(one.in().await(node_2, sent).size(), sent);
    CAF_CHECK_EQUAL(two.status(node_1).connects, 1u);
    CAF_CHECK_LESS(resident_bytes(), before + (std::size_t{200} << 20));
  }

  const endpoint& target() {
    return two.self().address;
  }

  net::socket_counters& counters() {
    return net::state_of(two.system())->counters;
  }

  basp_client connect() {
    return {attacker, target(), net::make_unique_node_id("")};
  }

  /// Sends `packet` on a fresh connection, and waits until it is closed.
  bool is_cut(const std::string& packet) {
    raw_socket socket{target()};
    socket.send(packet);
    return socket.await_close();
  }

  /// Sends `packet` after a handshake, and waits until the connection is closed.
  bool is_cut_after_handshake(const std::string& packet) {
    auto client = connect();
    CAF_REQUIRE(client.accepted());
    client.socket().send(packet);
    return client.socket().await_close();
  }

  /// Sends `packet` after a handshake, and waits until it is dropped while the connection stays.
  bool is_dropped(const std::function<std::string(basp_client&)>& packet) {
    auto client = connect();
    CAF_REQUIRE(client.accepted());
    auto dropped = counters().dropped_packets.load();
    client.socket().send(packet(client));
    return eventually([&] { return counters().dropped_packets > dropped; });
  }

  /// Checks that the port has never exceeded its limit. The open connections at the end do not show that, because the
  /// node closes silent ones.
  void check_no_more_than_allowed() {
    CAF_CHECK(eventually([&] { return counters().open <= connections_max + 2; }));
    CAF_CHECK_LESS_OR_EQUAL(counters().peak_accepted.load(), connections_max);
  }

  /// The same for a message to the gateway.
  bool message_is_dropped(const std::string& content) {
    return is_dropped([&](basp_client& x) { return writer.message(x.published(), content); });
  }

  test_node one;
  test_node two;
  network_config attacker_config;
  caf::actor_system attacker{attacker_config};
  basp_writer writer;
  std::size_t before;
  std::size_t sent = 0;
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(hostile_tests, fixture)

CAF_TEST(an empty handshake closes the connection) {
  CAF_CHECK(is_cut(writer.header(basp_type::client_handshake, 0)));
  CAF_CHECK(is_cut(writer.header(basp_type::server_handshake, 0)));
  CAF_CHECK(is_cut_after_handshake(writer.header(basp_type::client_handshake, 0)));
}

CAF_TEST(a length of gigabytes closes the connection before memory is allocated) {
  for (auto type :
       {basp_type::client_handshake, basp_type::server_handshake, basp_type::direct_message, basp_type::routed_message,
        basp_type::monitor_message, basp_type::down_message, basp_type::heartbeat}) {
    CAF_CHECK(is_cut(writer.header(type, 0xF0000000)));
    CAF_CHECK(is_cut_after_handshake(writer.header(type, 0xF0000000, basp_writer::normal)));
  }
}

CAF_TEST(messages before the handshake close the connection) {
  for (auto type : {basp_type::direct_message, basp_type::monitor_message, basp_type::down_message,
                    basp_type::heartbeat, basp_type::routed_message})
    CAF_CHECK(is_cut(writer.packet(type, std::string(64, '\0'), basp_writer::normal, 0, 1)));
}

CAF_TEST(more than the two handshakes that CAF sends close the connection) {
  auto once = writer.packet(basp_type::client_handshake, writer.bytes_of(net::make_unique_node_id("")));
  auto other = writer.packet(basp_type::client_handshake, writer.bytes_of(net::make_unique_node_id("")));
  CAF_CHECK(is_cut(once + other)); // two nodes on one connection
  auto client = connect();
  auto same = writer.packet(basp_type::client_handshake, writer.bytes_of(client.self()));
  client.socket().send(same + same);
  CAF_CHECK(client.socket().await_close());
}

CAF_TEST(messages of types that are not ours are dropped) {
  std::string nested;
  auto level = '\0' + writer.head_of<std::string, caf::message>();
  for (auto i = 0; i < 40'000; ++i)
    nested += level;
  CAF_CHECK(message_is_dropped(writer.content_of<std::string, caf::message>(nested)));
  std::string four_gibibytes{"\xff\xff\xff\xff\x0f", 5};
  CAF_CHECK(message_is_dropped(writer.content_of<cafx::byte_buffer>(four_gibibytes)));
  CAF_CHECK(message_is_dropped(writer.content_of<std::vector<caf::actor>>(four_gibibytes)));
  CAF_CHECK(message_is_dropped(writer.content_of<std::string, frame>(four_gibibytes)));
  CAF_CHECK(message_is_dropped(writer.content({})));
  CAF_CHECK(message_is_dropped(writer.content_of<stop>("")));
  CAF_CHECK(
    is_cut_after_handshake(writer.header(basp_type::direct_message, std::uint32_t{3} << 20, basp_writer::normal)));
}

CAF_TEST(exit messages and errors are dropped for every receiver) {
  caf::exit_msg order{caf::actor_addr{}, caf::exit_reason::kill};
  for (std::uint64_t id = 0; id < 20; ++id)
    CAF_CHECK(is_dropped([&](basp_client& x) {
      return writer.message(id == 0 ? x.published() : id, writer.content(caf::make_message(order)));
    }));
  CAF_CHECK(is_dropped([&](basp_client& x) {
    return writer.message(x.published(), writer.content(caf::make_message(caf::make_error(caf::sec::runtime_error))));
  }));
}

CAF_TEST(frames to any other actor are dropped) {
  auto content = writer.content(caf::make_message(frame{}));
  for (std::uint64_t id = 1; id < 30; ++id)
    CAF_CHECK(is_dropped([&](basp_client& x) { return writer.message(id == x.published() ? 1000 : id, content); }));
}

CAF_TEST(messages to actors by their name are dropped) {
  // "ConfigServ" and "SpawnServ" are numbers in CAF 1.x, and packed letters in CAF 0.17.
  for (std::uint64_t destination : {1ull, 2ull, 0xf374cebbac76adfbull, 0x3ddd66f3376adfbull}) {
    auto content = writer.content(caf::make_message(caf::get_atom_v, std::string{"*"}));
    CAF_CHECK(is_dropped([&](basp_client&) {
      return writer.packet(basp_type::direct_message, content, basp_writer::normal, 0, destination,
                           caf::io::basp::header::named_receiver_flag);
    }));
  }
}

CAF_TEST(message ids of streams and of completed requests close the connection) {
  auto content = writer.content({});
  for (auto bit : {61, 62})
    CAF_CHECK(is_cut_after_handshake(
      writer.packet(basp_type::direct_message, content, (std::uint64_t{1} << bit) | basp_writer::normal, 0, 1)));
}

CAF_TEST(responses without a request are dropped) {
  auto content = writer.content(caf::make_message(frame{}));
  CAF_CHECK(is_dropped([&](basp_client& x) {
    return writer.packet(basp_type::direct_message, content, (std::uint64_t{1} << 63) | basp_writer::normal | 1, 0,
                         x.published());
  }));
}

CAF_TEST(messages for other nodes close the connection) {
  auto client = connect();
  auto payload = writer.bytes_of(client.self(), one.system().node()) + writer.content(caf::make_message(frame{}));
  client.socket().send(writer.packet(basp_type::routed_message, payload, basp_writer::normal, 0, 1));
  CAF_CHECK(client.socket().await_close());
}

CAF_TEST(the identity of a connected node cannot be hijacked) {
  for (auto flags : {std::uint8_t{0}, net::basp::dialect.replacing_flag}) {
    auto claim = writer.packet(basp_type::client_handshake, writer.bytes_of(one.system().node()), 0, 0, 0, flags);
    CAF_CHECK(is_cut(claim));
  }
  auto itself = writer.packet(basp_type::client_handshake, writer.bytes_of(two.system().node()));
  CAF_CHECK(is_cut(itself));
  check_all_is_well();
}

// This happens if two nodes dial each other at the same time. CAF would pass messages on without their sender.
CAF_TEST(a connection that begins while the broker still knows the previous one is closed and not ignored) {
  auto id = net::make_unique_node_id("");
  auto dropped = counters().dropped_packets.load();
  auto previous = std::make_unique<basp_client>(attacker, target(), id);
  previous->socket().send(writer.message(previous->published() + 1, writer.content(caf::make_message(frame{}))));
  CAF_REQUIRE(eventually([&] { return counters().dropped_packets == dropped + 1; })); // after its handshake
  basp_client next{attacker, target(), id};
  CAF_REQUIRE(eventually([&] { return counters().dropped_packets == dropped + 2; }));
  std::promise<void> held;
  std::promise<void> sent_all;
  two.system().middleman().backend().post([&held, resume = sent_all.get_future().share()] {
    held.set_value();
    resume.wait(); // the event loop then sees both connections in one turn
  });
  held.get_future().wait();
  previous.reset();
  next.socket().send(
    writer.packet(basp_type::client_handshake, writer.bytes_of(id), 0, 0, 0, net::basp::dialect.replacing_flag)
    + writer.header(basp_type::heartbeat, 0));
  sent_all.set_value();
  CAF_CHECK(next.socket().await_close());
  CAF_CHECK_EQUAL(counters().idle_timeouts.load(), 0u);
}

// CAF ends the handles of the previous connection, and removes them by their number in the next turn of its loop.
CAF_TEST(the end of a connection does not take the handles of the next one) {
  frame hello;
  hello.cluster = "test";
  hello.sender = node_3;
  hello.receiver = node_2;
  hello.kind = net::frame_kind::hello;
  hello.body = bytes{net::encode_introduction({"127.0.0.1", 4000})};
  auto has_response = [&](raw_socket& socket) {
    for (caf::io::basp::header head; cafx::load(&attacker, socket.receive(caf::io::basp::header_size), head);) {
      socket.receive(head.payload_len);
      if (head.operation == basp_type::direct_message && head.dest_actor == 77)
        return true;
    }
    return false;
  };
  for (auto round = 0; round < 10; ++round) {
    auto id = net::make_unique_node_id("");
    auto previous = std::make_unique<basp_client>(attacker, target(), id);
    auto greeting = writer.packet(basp_type::direct_message, writer.content(caf::make_message(hello)),
                                  basp_writer::normal, 77, previous->published());
    previous->socket().send(greeting);
    CAF_REQUIRE(has_response(previous->socket()));
    auto accepted = counters().accepted.load();
    raw_socket next{target()};
    CAF_REQUIRE(eventually([&] { return counters().accepted > accepted; }));
    auto& loop = two.system().middleman().backend();
    std::promise<void> sent_all;
    loop.post([&] {
      loop.post([&] { // the loop sees the end after this task, and the new bytes after the broker's turn
        previous.reset();
        loop.post([&] {
          next.send(writer.packet(basp_type::client_handshake, writer.bytes_of(id)) + greeting);
          sent_all.set_value();
        });
      });
    });
    sent_all.get_future().wait();
    CAF_CHECK(has_response(next));
  }
}

CAF_TEST(a hello from another process does not take a link over) {
  auto client = connect();
  frame hello;
  hello.cluster = "test";
  hello.sender = node_1;
  hello.receiver = node_2;
  hello.epoch = 99;
  hello.sequence = 1;
  hello.kind = net::frame_kind::hello;
  hello.body = bytes{net::encode_introduction({"127.0.0.1", 4000})};
  auto rejected = two.status(node_1).frames_rejected;
  client.socket().send(writer.packet(basp_type::direct_message, writer.content(caf::make_message(hello)),
                                     basp_writer::normal, 77, client.published()));
  CAF_CHECK(two.await(node_1, [=](const link_status& x) { return x.frames_rejected == rejected + 1; }));
}

CAF_TEST(frames with wrong numbers are rejected and the link goes on) {
  auto client = connect();
  auto rejected = two.status(node_1).frames_rejected;
  frame x;
  x.cluster = "test";
  x.sender = node_1;
  x.receiver = node_2;
  x.epoch = 1;
  x.sequence = 1;
  client.socket().send(writer.message(client.published(), writer.content(caf::make_message(x))));
  CAF_CHECK(two.await(node_1, [=](const link_status& s) { return s.frames_rejected == rejected + 1; }));
}

CAF_TEST(frames without a sender that cannot be read do no harm) {
  auto client = connect();
  auto rejected = two.status(node_1).frames_rejected;
  frame valid;
  valid.cluster = "test";
  valid.sender = node_1;
  valid.receiver = node_2;
  auto whole = writer.content(caf::make_message(valid));
  for (const auto& content : {whole.substr(0, whole.size() - 9), writer.content(caf::make_message(frame{})), whole})
    client.socket().send(writer.message(client.published(), content));
  CAF_CHECK(two.await(node_1, [=](const link_status& link) { return link.frames_rejected == rejected + 1; }));
}

CAF_TEST(an error of any category can be printed) {
  auto head = writer.error_head();
  std::size_t printed = 0;
  for (auto category = 0; category < 256; ++category) {
    head.back() = static_cast<char>(category);
    printed += cafx::describe(attacker, net::basp::read_bare_error(head).value()).empty() ? 0 : 1;
  }
  CAF_CHECK_EQUAL(printed, 256u);
}

CAF_TEST(watching an actor that is not offered and errors with content do no harm) {
  CAF_CHECK(is_dropped([&](basp_client& x) {
    return writer.packet(basp_type::monitor_message, writer.bytes_of(x.self(), x.server()), 0, 0, 3);
  }));
  CAF_CHECK(is_cut_after_handshake(
    writer.packet(basp_type::monitor_message, writer.bytes_of(one.system().node(), two.system().node()), 0, 0, 3)));
  // An error may carry a message of any type: it must not be read.
  auto client = connect();
  auto payload = writer.bytes_of(client.self(), client.server()) + writer.error_head()
                 + writer.head_of<cafx::byte_buffer>() + std::string{"\xff\xff\xff\xff\x0f", 5};
  client.socket().send(writer.packet(basp_type::down_message, payload, 0, 77, 0));
  auto same = writer.packet(basp_type::client_handshake, writer.bytes_of(client.self()));
  client.socket().send(
    same + same); // a second handshake closes the connection, after the node has read everything before it
  CAF_CHECK(client.socket().await_close());
}

CAF_TEST(connections that say nothing are closed) {
  std::vector<std::unique_ptr<raw_socket>> silent;
  for (auto i = 0; i < 20; ++i)
    silent.push_back(std::make_unique<raw_socket>(target()));
  for (auto& x : silent)
    CAF_CHECK(x->await_close());
  CAF_CHECK_GREATER_OR_EQUAL(counters().handshake_timeouts.load(), 20u);
}

CAF_TEST(silent connections cannot keep others out) {
  std::vector<std::unique_ptr<raw_socket>> silent;
  for (auto i = 0; i < 100; ++i)
    silent.push_back(std::make_unique<raw_socket>(target()));
  test_node three{node_3};
  CAF_CHECK(join_nodes(two, three));
  check_no_more_than_allowed();
}

CAF_TEST(the number of connections is limited) {
  std::vector<std::unique_ptr<basp_client>> clients;
  for (auto i = 0; i < 60; ++i)
    clients.push_back(std::make_unique<basp_client>(attacker, target(), net::make_unique_node_id("")));
  check_no_more_than_allowed();
  CAF_CHECK_GREATER(counters().rejected_full.load(), 0u);
}

CAF_TEST(random bytes close the connection) {
  std::mt19937_64 random{7};
  for (auto i = 0; i < 300; ++i) {
    std::string noise(32 + random() % 500, '\0');
    for (auto& c : noise)
      c = static_cast<char>(random());
    noise[0] = static_cast<char>(random() % 9);
    raw_socket socket{target()};
    socket.send(noise);
  }
  check_all_is_well();
}

CAF_TEST(mutated packets after a good handshake do no harm) {
  std::mt19937_64 random{11};
  message_generator generator{12};
  for (auto connection = 0; connection < 200; ++connection) {
    auto client = connect();
    if (!client.accepted())
      continue;
    frame x;
    x.cluster = "test";
    x.sender = node_1;
    x.receiver = node_2;
    x.kind = net::frame_kind::data;
    x.body = bytes{std::string(40, 'b')};
    std::string all;
    for (auto i = 0; i < 20; ++i) {
      auto packet = writer.message(client.published(), writer.content(caf::make_message(x)));
      for (auto n = random() % 4; n > 0; --n)
        packet[random() % packet.size()] = static_cast<char>(random());
      all += packet;
    }
    client.socket().send(all);
  }
  check_all_is_well();
}

CAF_TEST_FIXTURE_SCOPE_END()
