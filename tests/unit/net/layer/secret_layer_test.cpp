/// The handshake of the shared secret, and attacks on it.
#define CAF_SUITE net_secret_layer

#include "net/security/greeting.hpp"
#include "net/security/records.hpp"
#include "tests/unit/net/layer/secret_ends.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::net;
using namespace kommander::test;

namespace {

constexpr auto not_known = "it does not know the secret of this cluster";

/// Two open ends, and the messages of their handshake.
struct open_pair {
  layer_end dialing = dialing_end(settings_of(1));
  layer_end accepting = accepting_end(settings_of(2));
  std::vector<std::string> said; ///< Four messages.

  open_pair() {
    said.push_back(dialing.take());
    accepting.hear(said.back());
    said.push_back(accepting.take());
    dialing.hear(said.back());
    said.push_back(dialing.take());
    accepting.hear(said.back());
    said.push_back(accepting.take());
    dialing.hear(said.back());
  }
};

/// Returns the error of the dialing end or else of the accepting one; "none" if the layer opens.
std::string obstacle(layer_end dialing, layer_end accepting) {
  talk(dialing, accepting);
  if (!accepting.error.empty() || !dialing.error.empty())
    return accepting.error.empty() ? dialing.error : accepting.error;
  return dialing.is_open() && accepting.is_open() ? "none" : "silence";
}

} // namespace

CAF_TEST(two nodes with the same secret authenticate each other) {
  auto dialing = dialing_end(settings_of(1));
  auto accepting = accepting_end(settings_of(2));
  CAF_CHECK(!dialing.say("too early"));
  CAF_CHECK(!accepting.say("too early"));
  CAF_REQUIRE(talk(dialing, accepting));
  CAF_REQUIRE(dialing.is_open() && accepting.is_open());
  CAF_CHECK(dialing.layer->peer().authenticated && !dialing.layer->peer().client);
  CAF_CHECK(dialing.layer->peer().node == raft_id{2});
  CAF_CHECK(accepting.layer->peer().node == raft_id{1});
  CAF_CHECK(dialing.say("hello"));
  CAF_CHECK(accepting.say("and welcome"));
  CAF_CHECK(talk(dialing, accepting));
  CAF_CHECK_EQUAL(text_of(accepting.plain), "hello");
  CAF_CHECK_EQUAL(text_of(dialing.plain), "and welcome");
}

CAF_TEST(bytes may come one by one or all at once) {
  open_pair whole;
  auto dialing = dialing_end(settings_of(1));
  auto accepting = accepting_end(settings_of(2));
  auto drip = [](layer_end& from, layer_end& to) {
    for (auto c : from.take())
      CAF_REQUIRE(to.hear({&c, 1}));
  };
  for (auto i = 0; i < 2; ++i) {
    drip(dialing, accepting);
    drip(accepting, dialing);
  }
  CAF_REQUIRE(dialing.is_open() && accepting.is_open());
  dialing.say(std::string(70'000, 'x'));
  dialing.say("end");
  drip(dialing, accepting);
  CAF_CHECK_EQUAL(accepting.plain.size(), 70'003u);
  // The last message of the handshake and the first record may arrive together.
  auto early = dialing_end(settings_of(1));
  auto late = accepting_end(settings_of(2));
  late.hear(early.take());
  early.hear(late.take());
  late.hear(early.take());
  late.say("at once");
  CAF_REQUIRE(early.hear(late.take()));
  CAF_CHECK_EQUAL(text_of(early.plain), "at once");
}

CAF_TEST(the accepting side rejects another secret) {
  auto dialing = dialing_end(settings_of(1, other_secret));
  auto accepting = accepting_end(settings_of(2));
  CAF_CHECK(!talk(dialing, accepting));
  CAF_CHECK_EQUAL(accepting.error, not_known);
  CAF_CHECK(!accepting.is_open() && !dialing.is_open());
  CAF_CHECK(accepting.take().empty()); // a peer without the secret gets no proof
}

CAF_TEST(the accepting side proves its identity as well) {
  auto dialing = dialing_end(settings_of(1));
  auto impostor = accepting_end(settings_of(2, other_secret));
  impostor.hear(dialing.take());
  dialing.hear(impostor.take());
  impostor.hear(dialing.take());
  CAF_CHECK(!dialing.hear(std::string(key_bytes, 'x')));
  CAF_CHECK_EQUAL(dialing.error, not_known);
  CAF_CHECK(!dialing.is_open());
}

CAF_TEST(a changed byte anywhere in the handshake is noticed) {
  open_pair example;
  for (std::size_t message = 0; message < example.said.size(); ++message)
    for (std::size_t at = 0; at < example.said[message].size(); ++at) {
      auto dialing = dialing_end(settings_of(1));
      auto accepting = accepting_end(settings_of(2));
      auto rejected = false;
      for (std::size_t i = 0; i <= message; ++i) {
        auto& from = i % 2 == 0 ? dialing : accepting;
        auto& to = i % 2 == 0 ? accepting : dialing;
        auto wire = from.take();
        if (i == message)
          wire[at] = static_cast<char>(wire[at] ^ 0x40);
        rejected = !to.hear(wire);
      }
      // A changed greeting may still be valid. Then the proofs differ.
      rejected = rejected || !talk(dialing, accepting);
      auto both = dialing.is_open() && accepting.is_open();
      if (both || (message < 3 && accepting.is_open()) || (message == 3 && dialing.is_open()))
        CAF_ERROR("message " << message << ", byte " << at << " was changed, and neither side noticed");
      // If the length was changed, one side waits for more bytes until its time ends.
      if (!rejected && (at != greeting_magic.size() + 1))
        CAF_ERROR("message " << message << ", byte " << at << " was changed, and neither side reported an error");
    }
}

CAF_TEST(a recorded handshake cannot be replayed) {
  open_pair recorded;
  CAF_REQUIRE(recorded.dialing.is_open());
  auto accepting = accepting_end(settings_of(2));
  CAF_CHECK(accepting.hear(recorded.said[0]));
  CAF_CHECK(!accepting.hear(recorded.said[2]));
  CAF_CHECK_EQUAL(accepting.error, not_known);
  auto dialing = dialing_end(settings_of(1));
  CAF_CHECK(dialing.hear(recorded.said[1]));
  CAF_CHECK(!dialing.hear(recorded.said[3]));
}

CAF_TEST(a reflected handshake message is rejected) {
  auto dialing = dialing_end(settings_of(1), 0);
  auto own = dialing.take();
  CAF_CHECK(!dialing.hear(own));
  CAF_CHECK_EQUAL(dialing.error, "it returns this node's own greeting");
  // A greeting that returns to its sender is rejected, even if it claims the other side: its number is the same.
  auto again = dialing_end(settings_of(1), 0);
  auto dressed = *decode_greeting(std::string_view{again.take()}.substr(greeting_head_bytes));
  dressed.side = layer_side::accepting;
  dressed.from = raft_id{2};
  dressed.to = raft_id{1};
  CAF_CHECK(!again.hear(encode_greeting(dressed)));
  CAF_CHECK_EQUAL(again.error, "it returns this node's own greeting");
  // The proof of one side is not valid for the other side.
  auto victim = dialing_end(settings_of(1));
  auto accepting = accepting_end(settings_of(2));
  accepting.hear(victim.take());
  victim.hear(accepting.take());
  CAF_CHECK(!victim.hear(victim.take()));
}

CAF_TEST(two connections to one node cannot be played against each other) {
  // An attacker opens two connections, and lets the victim respond to its own challenge.
  auto first = accepting_end(settings_of(2));
  auto victim = dialing_end(settings_of(1));
  auto second = accepting_end(settings_of(2));
  auto greeting = victim.take();
  first.hear(greeting);
  second.hear(greeting);
  victim.hear(first.take());
  auto proof = victim.take();
  CAF_CHECK(!second.hear(proof));
  CAF_CHECK(first.hear(proof));
}

CAF_TEST(a node of another cluster with the same secret is rejected) {
  auto other = settings_of(1);
  other.cluster = "other";
  CAF_CHECK_EQUAL(obstacle(dialing_end(other), accepting_end(settings_of(2))), "it belongs to another cluster");
  // If an attacker changes the mark, the connection is rejected later.
  auto dialing = dialing_end(other);
  auto accepting = accepting_end(settings_of(2));
  auto forge = [](std::string wire, const std::string& cluster) {
    auto x = *decode_greeting(std::string_view{wire}.substr(greeting_head_bytes));
    x.cluster_hash = hash_cluster_id(cluster);
    return encode_greeting(x);
  };
  CAF_CHECK(accepting.hear(forge(dialing.take(), "test")));
  CAF_CHECK(dialing.hear(forge(accepting.take(), "other")));
  CAF_CHECK(!accepting.hear(dialing.take()));
  CAF_CHECK_EQUAL(accepting.error, not_known);
}

CAF_TEST(each node must be the dialed one and never this node) {
  CAF_CHECK_EQUAL(obstacle(dialing_end(settings_of(1), 3), accepting_end(settings_of(2))),
                  "it expects node 3, but this is node 2");
  CAF_CHECK_EQUAL(obstacle(dialing_end(settings_of(1), 0), accepting_end(settings_of(2))), "none");
  CAF_CHECK_EQUAL(obstacle(dialing_end(settings_of(2), 0), accepting_end(settings_of(2))),
                  "it claims to be this node, 2");
  CAF_CHECK_EQUAL(obstacle(dialing_end(settings_of(0)), accepting_end(settings_of(2))), "it did not send its node id");
  // A member responds in the name of another one.
  auto dialing = dialing_end(settings_of(1), 2);
  auto liar = accepting_end(settings_of(3));
  auto greeting = dialing.take();
  auto x = *decode_greeting(std::string_view{greeting}.substr(greeting_head_bytes));
  x.to = raft_id{3};
  liar.hear(encode_greeting(x));
  CAF_CHECK(!dialing.hear(liar.take()));
  CAF_CHECK_EQUAL(dialing.error, "it is node 3, but node 2 was dialed");
}

CAF_TEST(clients and nodes have ports of their own) {
  auto client = settings_of(0);
  client.purpose = layer_purpose::clients;
  auto port = settings_of(2);
  port.purpose = layer_purpose::clients;
  auto dialing = dialing_end(client, 0);
  auto accepting = accepting_end(port);
  CAF_REQUIRE(talk(dialing, accepting));
  CAF_CHECK(accepting.layer->peer().authenticated && accepting.layer->peer().client);
  CAF_CHECK(!accepting.layer->peer().node);
  CAF_CHECK(dialing.layer->peer().node == raft_id{2} && !dialing.layer->peer().client);
  CAF_CHECK_EQUAL(obstacle(dialing_end(client, 0), accepting_end(settings_of(2))),
                  "clients and nodes use different ports: this one is for nodes");
  CAF_CHECK_EQUAL(obstacle(dialing_end(settings_of(1), 0), accepting_end(port)),
                  "clients and nodes use different ports: this one is for clients");
}

CAF_TEST(both ends must have the same channel binding or none) {
  CAF_CHECK_EQUAL(obstacle(dialing_end(settings_of(1), 2, "tls"), accepting_end(settings_of(2), "tls")), "none");
  CAF_CHECK_EQUAL(obstacle(dialing_end(settings_of(1), 2, "tls"), accepting_end(settings_of(2), "other")), not_known);
  CAF_CHECK_EQUAL(obstacle(dialing_end(settings_of(1), 2), accepting_end(settings_of(2), "tls")), not_known);
}

CAF_TEST(a secret is rotated without losing connectivity) {
  struct stage {
    std::string secret, accepted;
  };
  const std::vector<stage> stages{
    {"old", ""}, {"old", "new"}, {"new", "old"}, {"new", ""}}; // the steps of a rotation, node by node
  for (std::size_t i = 0; i < stages.size(); ++i)
    for (auto j = i > 0 ? i - 1 : 0; j <= std::min(i + 1, stages.size() - 1); ++j)
      CAF_CHECK_EQUAL(obstacle(dialing_end(settings_of(1, stages[i].secret, stages[i].accepted)),
                               accepting_end(settings_of(2, stages[j].secret, stages[j].accepted))),
                      "none");
  CAF_CHECK_EQUAL(obstacle(dialing_end(settings_of(1, "old")), accepting_end(settings_of(2, "new"))), not_known);
  CAF_CHECK_EQUAL(obstacle(dialing_end(settings_of(1, "new")), accepting_end(settings_of(2, "old"))), not_known);
  // "No accepted secret" differs from an empty one.
  CAF_CHECK_EQUAL(obstacle(dialing_end(settings_of(1, "")), accepting_end(settings_of(2, "new"))), not_known);
}

CAF_TEST(another protocol is rejected at its first byte) {
  auto plain = accepting_end(settings_of(2));
  CAF_CHECK(!plain.hear(std::string(1, '\x02')));
  CAF_CHECK_EQUAL(plain.error, "it does not begin with a greeting: check that it uses a shared secret");
  CAF_CHECK(!plain.hear("KmS1")); // a failed layer accepts no further input
  auto tls = accepting_end(settings_of(2));
  CAF_CHECK(!tls.hear("\x16\x03\x01"));
  CAF_CHECK_EQUAL(tls.error, "it begins with TLS, but this node expects a shared secret without TLS");
  for (std::string_view head : {"KmS1\xff\xff", "KmS1\x00\x10"}) {
    auto lying = accepting_end(settings_of(2));
    CAF_CHECK(!lying.hear({head.data(), 6}));
  }
}

CAF_TEST(another version of the handshake is named) {
  auto dialing = dialing_end(settings_of(1));
  auto accepting = accepting_end(settings_of(2));
  auto x = *decode_greeting(std::string_view{dialing.take()}.substr(greeting_head_bytes));
  x.version = 9;
  CAF_CHECK(!accepting.hear(encode_greeting(x)));
  CAF_CHECK_EQUAL(accepting.error, "its handshake has version 9, but this node uses version 1");
}

CAF_TEST(the keys differ from connection to connection and from side to side) {
  open_pair one;
  open_pair two;
  one.dialing.say("same");
  two.dialing.say("same");
  auto first = one.dialing.take();
  CAF_CHECK(first != two.dialing.take());
  CAF_CHECK(!two.accepting.hear(first)); // replayed on another connection
  CAF_CHECK(!one.dialing.hear(first));   // reflected to its sender
  CAF_CHECK(one.accepting.hear(first));
  CAF_CHECK(!one.accepting.hear(first)); // replayed on the same connection
}

CAF_TEST(the same random numbers give the same bytes and nothing else does) {
  auto run = [](const std::string& secret) {
    auto dialing = dialing_end(settings_of(1, secret), 2, {}, counting(1));
    auto accepting = accepting_end(settings_of(2, secret), {}, counting(101));
    talk(dialing, accepting);
    dialing.say("x");
    return dialing.take();
  };
  CAF_CHECK_EQUAL(run(long_secret), run(long_secret));
  CAF_CHECK(run(long_secret) != run(other_secret));
}

CAF_TEST(a handshake does not start without random numbers) {
  auto dialing = dialing_end(settings_of(1), 2, {}, [](std::span<unsigned char>) { return false; });
  CAF_CHECK_EQUAL(dialing.error, "the system has no random numbers");
  CAF_CHECK(dialing.take().empty());
}
