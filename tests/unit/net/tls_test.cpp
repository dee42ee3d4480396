// Peers that TLS accepts, and peers that it rejects.
#define CAF_SUITE net_tls
#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <deque>

#include "tests/unit/net/tls_fixture.hpp"

using namespace kommander;
using namespace kommander::net;
using namespace kommander::test;
using namespace std::chrono_literals;

namespace {

struct fixture : tls_fixture {
  /// Opens a pair. True if the dialing side has rejected with the reason `why`, and has not sent this reason.
  bool dialing_rejects(const std::string& why) {
    auto x = pair();
    auto opened = x.open();
    CAF_MESSAGE(x.errors());
    return !opened && !x.dialing.layer->is_open() && x.dialing.out.empty() && contains(x.dialing.error, why);
  }

  bool accepting_rejects(const std::string& why) {
    auto x = pair();
    auto opened = x.open();
    CAF_MESSAGE(x.errors());
    return !opened && !x.accepting.layer->is_open() && x.accepting.out.empty() && contains(x.accepting.error, why);
  }

  bool opens() {
    auto x = pair();
    auto opened = x.open();
    CAF_MESSAGE(x.errors());
    return opened;
  }

  std::string rejection_of(const tls_party& x, const security_config& settings) {
    auto made = tls_factory::load(settings, x.demands);
    auto message = made ? std::string{} : made.error().message;
    CAF_MESSAGE(message);
    return message;
  }

  /// Pins the certificate of the accepting side, in the form that `write` gives it.
  template <class Write>
  layer_pair pinned_pair(Write write) {
    accepting.signs_itself = true;
    auto own = issue_for(accepting);
    auto to = load(accepting, settings_of(accepting, "accepting", own));
    dialing.settings.pinned_certificates = {write(own.pin())};
    auto from = load(dialing, settings_of(dialing, "dialing"));
    return pair(*from, *to);
  }
};

std::string as_it_is(std::string x) {
  return x;
}

} // namespace

CAF_TEST_FIXTURE_SCOPE(tls_tests, fixture)

CAF_TEST(two nodes with certificates learn the id of each other) {
  auto x = pair();
  CAF_REQUIRE(x.open());
  CAF_CHECK(x.accepting.layer->peer().authenticated);
  CAF_CHECK_EQUAL(x.accepting.layer->peer().node, raft_id{1});
  CAF_CHECK(!x.accepting.layer->peer().client);
  CAF_CHECK_EQUAL(x.accepting.layer->peer().name, "CN=node 1");
  CAF_CHECK(x.dialing.layer->peer().authenticated);
  CAF_CHECK_EQUAL(x.dialing.layer->peer().node, raft_id{2});
  x.dialing.say("good day");
  x.accepting.say("to you too");
  x.run();
  CAF_CHECK_EQUAL(text_of(x.accepting.plain), "good day");
  CAF_CHECK_EQUAL(text_of(x.dialing.plain), "to you too");
}

CAF_TEST(the peer is unknown before the connection is open) {
  auto x = pair();
  x.start();
  CAF_CHECK(!x.dialing.layer->peer().authenticated);
  CAF_CHECK(!x.accepting.layer->peer().authenticated);
  CAF_CHECK(x.dialing.layer->binding().empty());
  x.dialing.say("too early");
  CAF_CHECK(contains(x.dialing.error, "before the connection is open"));
}

CAF_TEST(only both ends know the same binding) {
  auto x = pair();
  auto y = pair();
  CAF_REQUIRE(x.open() && y.open());
  CAF_CHECK_EQUAL(x.dialing.layer->binding().size(), 32u);
  CAF_CHECK_EQUAL(x.dialing.layer->binding(), x.accepting.layer->binding());
  CAF_CHECK_NOT_EQUAL(x.dialing.layer->binding(), y.dialing.layer->binding());
}

CAF_TEST(a layer describes its protection) {
  auto from = load(dialing, settings_of(dialing, "dialing"));
  CAF_CHECK(contains(from->describe(), "TLS 1.3 with certificates of both sides, signed by a CA in "));
  CAF_CHECK_EQUAL(from->own_name().node, raft_id{1});
  CAF_CHECK_EQUAL(from->warning(), "");
}

// -- validity ---------------------------------------------------------------------------------------------------------

CAF_TEST(a server with an expired certificate is rejected) {
  accepting.request.begin = -48h;
  accepting.request.end = -1h;
  CAF_CHECK(dialing_rejects("expired"));
}

CAF_TEST(a node that dials with an expired certificate is rejected) {
  dialing.request.begin = -48h;
  dialing.request.end = -1h;
  CAF_CHECK(accepting_rejects("\"CN=node 1\" expired"));
}

CAF_TEST(a certificate that is not valid yet is rejected on either side) {
  accepting.request.begin = 1h;
  CAF_CHECK(dialing_rejects("is not valid before"));
  accepting.request.begin = -1h;
  dialing.request.begin = 1h;
  CAF_CHECK(accepting_rejects("is not valid before"));
}

CAF_TEST(certificates of an expired CA are rejected) {
  certificate_request old;
  old.test_ca = true;
  old.names.clear();
  old.begin = -48h;
  old.end = -1h;
  test_ca = issue(old);
  CAF_CHECK(dialing_rejects("expired"));
}

CAF_TEST(an expiring or expired certificate causes a warning) {
  dialing.request.end = 24h * 13;
  CAF_CHECK(contains(load(dialing, settings_of(dialing, "dialing"))->warning(), "expires soon"));
  dialing.request.begin = -48h;
  dialing.request.end = -1h;
  CAF_CHECK(contains(load(dialing, settings_of(dialing, "dialing"))->warning(), "expired"));
  dialing.request.end = 24h * 15;
  CAF_CHECK_EQUAL(load(dialing, settings_of(dialing, "dialing"))->warning(), "");
}

// -- chain and host ---------------------------------------------------------------------------------------------------

CAF_TEST(a certificate of another CA is rejected on either side) {
  accepting.signed_by = &other_ca;
  CAF_CHECK(dialing_rejects("is not accepted"));
  accepting.signed_by = nullptr;
  dialing.signed_by = &other_ca;
  CAF_CHECK(accepting_rejects("is not accepted"));
}

CAF_TEST(a self signed certificate is rejected) {
  dialing.signs_itself = true;
  CAF_CHECK(accepting_rejects("is not accepted"));
}

CAF_TEST(a node cannot vouch for others with its own certificate) {
  auto node = issue(node_request(3), &test_ca);
  dialing.signed_by = &node;
  auto own = issue_for(dialing);
  auto settings = settings_of(dialing, "dialing", own);
  write_text(settings.certificate_file, own.certificate_text() + node.certificate_text());
  auto x = pair(*load(dialing, settings), *load(accepting, settings_of(accepting, "accepting")));
  CAF_CHECK(!x.open());
  CAF_CHECK(contains(x.accepting.error, "is not accepted"));
}

CAF_TEST(a chain through an intermediate CA is followed) {
  certificate_request between;
  between.subject = "between";
  between.test_ca = true;
  between.names.clear();
  auto middle = issue(between, &test_ca);
  dialing.signed_by = &middle;
  auto own = issue_for(dialing);
  auto settings = settings_of(dialing, "dialing", own);
  auto to = load(accepting, settings_of(accepting, "accepting"));
  auto alone = pair(*load(dialing, settings), *to);
  CAF_CHECK(!alone.open());
  write_text(settings.certificate_file, own.certificate_text() + middle.certificate_text());
  auto together = pair(*load(dialing, settings), *to);
  CAF_CHECK(together.open());
}

CAF_TEST(a chain of nine certificates is rejected and one of eight is followed) {
  auto to = load(accepting, settings_of(accepting, "accepting"));
  for (auto steps : {8, 7}) {
    certificate_request between;
    between.test_ca = true;
    between.names.clear();
    std::deque<decltype(issue(between, &test_ca))> chain;
    std::string text;
    for (auto i = 0; i < steps; ++i) {
      between.subject = "between " + std::to_string(i);
      chain.push_back(issue(between, chain.empty() ? &test_ca : &chain.back()));
      text = chain.back().certificate_text() + text;
    }
    dialing.signed_by = &chain.back();
    auto own = issue_for(dialing);
    auto settings = settings_of(dialing, "dialing", own);
    write_text(settings.certificate_file, own.certificate_text() + text);
    auto from = tls_factory::load(settings, dialing.demands, dialing.admits_clients);
    if (steps == 8)
      CAF_CHECK(!from && contains(from.error().message, "a chain of more than 8 certificates"));
    else
      CAF_CHECK(from && pair(**from, *to).open());
  }
}

CAF_TEST(a server with a certificate for another address is rejected) {
  accepting.request.names = {"IP:127.0.0.2", "DNS:127.0.0.1", "URI:kommander:node:2"};
  CAF_CHECK(dialing_rejects("is not accepted: IP address mismatch"));
}

CAF_TEST(a server is found by its name and not by the subject of its certificate) {
  auto with_host = [this](const std::string& name) {
    auto from = load(dialing, settings_of(dialing, "dialing"));
    auto to = load(accepting, settings_of(accepting, "accepting"));
    layer_pair x;
    x.dialing.layer = from->make(layer_side::dialing, expected, name);
    x.accepting.layer = to->make(layer_side::accepting, raft_id{}, "");
    x.open();
    return x.dialing.error;
  };
  accepting.request.subject = "b.example";
  accepting.request.names = {"DNS:a.example", "DNS:*.c.example", "URI:kommander:node:2"};
  CAF_CHECK_EQUAL(with_host("a.example"), "");
  CAF_CHECK_EQUAL(with_host("A.Example"), "");
  CAF_CHECK_EQUAL(with_host("x.c.example"), "");
  CAF_CHECK(contains(with_host("b.example"), "is not accepted: hostname mismatch"));
  CAF_CHECK(contains(with_host("x.a.example"), "hostname mismatch"));
  CAF_CHECK(contains(with_host(""), "no name to check"));
  CAF_CHECK(contains(with_host(std::string{"a.example\0.evil", 15}), "no name to check"));
}

CAF_TEST(a certificate for other purposes is rejected) {
  accepting.request.usage = "clientAuth";
  CAF_CHECK(dialing_rejects("is not accepted"));
  accepting.request.usage = "";
  dialing.request.usage = "serverAuth";
  CAF_CHECK(accepting_rejects("is not accepted"));
  dialing.request.usage = "serverAuth,clientAuth";
  CAF_CHECK(opens());
}

// -- names ------------------------------------------------------------------------------------------------------------

CAF_TEST(another node than the one that was dialed is rejected) {
  accepting.request = node_request(3);
  CAF_CHECK(dialing_rejects("belongs to node 3, but node 2 was dialed"));
}

CAF_TEST(any node is accepted if it is dialed without an id) {
  expected = raft_id{};
  auto x = pair();
  CAF_REQUIRE(x.open());
  CAF_CHECK_EQUAL(x.dialing.layer->peer().node, raft_id{2});
}

CAF_TEST(a certificate that names no node is rejected on either side) {
  auto both = settings_of(dialing, "named");
  dialing.settings = settings_of(dialing, "dialing", issue(certificate_request{}, &test_ca));
  CAF_CHECK(contains(rejection_of(dialing, dialing.settings), "names no node"));
  // Other programs may not check their own certificate.
  tls_party foreign_peer = dialing;
  foreign_peer.demands = false;
  auto from = load(foreign_peer, settings_of(foreign_peer, "dialing", issue(certificate_request{}, &test_ca)));
  auto to = load(accepting, settings_of(accepting, "accepting"));
  auto x = pair(*from, *to);
  CAF_CHECK(!x.open());
  CAF_CHECK(contains(x.accepting.error, "names no node"));
  auto node = load(dialing, both);
  foreign_peer.settings = {};
  auto server = load(foreign_peer, settings_of(foreign_peer, "server", issue(certificate_request{}, &test_ca)));
  auto y = pair(*node, *server);
  CAF_CHECK(!y.open());
  CAF_CHECK(contains(y.dialing.error, "names no node"));
}

CAF_TEST(names that are not exactly ours are rejected) {
  for (const auto* bad :
       {"kommander:node:0", "kommander:node:01", "kommander:node:", "kommander:node:-1", "kommander:node:1%20",
        "kommander:node:18446744073709551616", "kommander:node:1x", "kommander:clients",
        "kommander:", "kommander:node:0x1", "kommander:name:", "kommander:name:n%31"}) {
    auto request = node_request(1);
    request.names.back() = std::string{"URI:"} + bad;
    auto name = read_name(*issue(request).certificate);
    CAF_CHECK(!name);
    CAF_CHECK(!name && contains(name.error().message, "kommander:node:<id>"));
  }
  auto request = node_request(1);
  request.names.back() = "URI:kommander:node:18446744073709551615";
  auto name = read_name(*issue(request).certificate);
  CAF_REQUIRE(name);
  CAF_CHECK_EQUAL(name->node, raft_id{~std::uint64_t{0}});
}

CAF_TEST(a certificate has the name of a node) {
  auto request = node_request(1);
  request.names.back() = "URI:kommander:name:ledger-2.example";
  auto name = read_name(*issue(request).certificate);
  CAF_REQUIRE(name);
  CAF_CHECK_EQUAL(name->node, derive_node_id("ledger-2.example"));
  CAF_CHECK_EQUAL(name->label, "ledger-2.example");
}

CAF_TEST(a certificate with two node names is rejected) {
  for (const auto* second : {"URI:kommander:node:1", "URI:kommander:node:2", "URI:kommander:client"}) {
    auto request = node_request(1);
    request.names.push_back(second);
    auto name = read_name(*issue(request).certificate);
    CAF_CHECK(!name && contains(name.error().message, "more than one"));
  }
}

CAF_TEST(only a URI can name a node) {
  auto request = node_request(1);
  request.subject = "kommander:node:5";
  request.names = {"DNS:kommander:node:6", "email:kommander:node:7", "URI:https://example/kommander:node:8"};
  auto name = read_name(*issue(request).certificate);
  CAF_REQUIRE(name);
  CAF_CHECK(!name->node);
  CAF_CHECK(!name->client);
}

CAF_TEST(clients are let in only where they are expected and never dialed) {
  dialing.request.names = {"URI:kommander:client"};
  CAF_CHECK(accepting_rejects("belongs to a client"));
  accepting.admits_clients = true;
  auto x = pair();
  CAF_REQUIRE(x.open());
  CAF_CHECK(x.accepting.layer->peer().client);
  CAF_CHECK(!x.accepting.layer->peer().node);
  accepting.request.names.back() = "URI:kommander:client";
  CAF_CHECK(dialing_rejects("a server uses it"));
}

// -- certificates of one side ---------------------------------------------------------------------------------------

CAF_TEST(a peer without a certificate is rejected where one is required) {
  dialing.demands = false;
  auto without = settings_of(dialing, "dialing");
  without.certificate_file.clear();
  without.private_key_file.clear();
  auto x = pair(*load(dialing, without), *load(accepting, settings_of(accepting, "accepting")));
  CAF_CHECK(!x.open());
  CAF_CHECK(!x.accepting.layer->is_open());
  CAF_CHECK(contains(x.accepting.error, "peer did not return a certificate"));
}

CAF_TEST(with the certificate of the server only the client stays unknown) {
  dialing.demands = accepting.demands = false;
  accepting.request.names = {"IP:127.0.0.1"};
  auto without = settings_of(dialing, "dialing");
  without.certificate_file.clear();
  without.private_key_file.clear();
  auto from = load(dialing, without);
  auto x = pair(*from, *load(accepting, settings_of(accepting, "accepting")));
  CAF_REQUIRE(x.open());
  CAF_CHECK(!x.accepting.layer->peer().authenticated);
  CAF_CHECK(x.dialing.layer->peer().authenticated);
  CAF_CHECK(!x.dialing.layer->peer().node);
  // A certificate that names a node must still be the right one.
  accepting.request = node_request(3);
  auto y = pair(*from, *load(accepting, settings_of(accepting, "accepting")));
  CAF_CHECK(!y.open());
  CAF_CHECK(contains(y.dialing.error, "belongs to node 3"));
  // Without a certificate, the node cannot accept connections.
  auto z = pair(*from, *from);
  CAF_CHECK(!z.open());
  CAF_CHECK(contains(z.accepting.error, "certificate_file is not set"));
}

CAF_TEST(insecure validation accepts any server and proves nothing) {
  dialing.demands = accepting.demands = false;
  dialing.settings.allow_insecure_certificate_validation = true;
  accepting.signs_itself = true;
  accepting.request.end = -1h;
  accepting.request.begin = -2h;
  accepting.request.names = {"URI:kommander:node:9"};
  auto x = pair();
  CAF_REQUIRE(x.open());
  CAF_CHECK(!x.dialing.layer->peer().authenticated);
  CAF_CHECK(!x.dialing.layer->peer().node);
  CAF_CHECK(!x.accepting.layer->peer().authenticated);
}

CAF_TEST(insecure validation never goes with mutual TLS) {
  auto settings = settings_of(dialing, "dialing");
  settings.allow_insecure_certificate_validation = true;
  CAF_CHECK(contains(rejection_of(dialing, settings), "allow_insecure_certificate_validation"));
  dialing.demands = false; // as a client of a cluster might try
  CAF_CHECK(contains(rejection_of(dialing, settings), "allow_insecure_certificate_validation"));
}

// -- pins -------------------------------------------------------------------------------------------------------------

CAF_TEST(a pinned certificate needs no chain and no host) {
  accepting.request.names = {"URI:kommander:node:2"};
  auto x = pinned_pair(as_it_is);
  CAF_CHECK(x.open());
  // So far only one side has pins. Now both.
  dialing.signs_itself = true;
  auto mine = issue_for(dialing);
  auto its = issue_for(accepting);
  dialing.settings.pinned_certificates = {its.pin()};
  accepting.settings.pinned_certificates = {mine.pin()};
  auto y = pair(*load(dialing, settings_of(dialing, "dialing", mine)),
                *load(accepting, settings_of(accepting, "accepting", its)));
  CAF_CHECK(y.open());
  CAF_CHECK_EQUAL(y.accepting.layer->peer().node, raft_id{1});
}

CAF_TEST(pins are read in any usual form) {
  auto lower = [](std::string x) {
    std::transform(x.begin(), x.end(), x.begin(), [](unsigned char c) { return std::tolower(c); });
    return x;
  };
  auto bare = [](std::string x) {
    x.erase(std::remove(x.begin(), x.end(), ':'), x.end());
    return x;
  };
  auto blanks = [](std::string x) {
    std::replace(x.begin(), x.end(), ':', ' ');
    return " " + x + " ";
  };
  CAF_CHECK(pinned_pair(as_it_is).open());
  CAF_CHECK(pinned_pair(lower).open());
  CAF_CHECK(pinned_pair(bare).open());
  CAF_CHECK(pinned_pair([&](const std::string& x) { return lower(bare(x)); }).open());
  CAF_CHECK(pinned_pair(blanks).open());
}

CAF_TEST(a certificate that is not pinned is rejected although a CA has signed it) {
  dialing.settings.pinned_certificates = {issue(node_request(2), &test_ca).pin()};
  CAF_CHECK(dialing_rejects("not a pinned one"));
}

CAF_TEST(pins instead of a CA also limit the dialing nodes) {
  accepting.settings.pinned_certificates = {issue(node_request(1), &test_ca).pin()};
  CAF_CHECK(accepting_rejects("not a pinned one"));
}

CAF_TEST(a pinned certificate is rejected when it has expired or is not valid yet) {
  accepting.request.begin = -2h;
  accepting.request.end = -1h;
  auto x = pinned_pair(as_it_is);
  CAF_CHECK(!x.open());
  CAF_CHECK(contains(x.dialing.error, "expired"));
  accepting.request.begin = 1h;
  accepting.request.end = 2h;
  auto y = pinned_pair(as_it_is);
  CAF_CHECK(!y.open());
  CAF_CHECK(contains(y.dialing.error, "is not valid before"));
}

CAF_TEST(a pinned certificate must name the right node) {
  accepting.request = node_request(3);
  auto x = pinned_pair(as_it_is);
  CAF_CHECK(!x.open());
  CAF_CHECK(contains(x.dialing.error, "node 2 was dialed"));
}

CAF_TEST(an invalid pin is an error that names it) {
  auto good = issue(node_request(1)).pin();
  for (const auto& bad : {std::string{}, std::string{"12:34"}, good + "0", good.substr(1), good + ":00", "sha1:" + good,
                          std::string(64, 'g')}) {
    auto settings = settings_of(dialing, "dialing");
    settings.pinned_certificates = {good, bad};
    auto why = rejection_of(dialing, settings);
    CAF_CHECK(contains(why, "pinned_certificates: \"" + bad.substr(0, 64)));
    CAF_CHECK(contains(why, "64 hexadecimal digits"));
  }
}

CAF_TEST_FIXTURE_SCOPE_END()
