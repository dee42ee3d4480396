/// Sessions and tickets belong to a credential. The tests bind each request as the ports do.
#define CAF_SUITE cluster_owners

#include "net/security/ownership.hpp"
#include "tests/support/cluster/keyed_cluster.hpp"
#include "tests/support/cluster/word_list.hpp"
#include "tests/support/sequences.hpp"

#include <caf/test/unit_test.hpp>

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

const caller owner_shop{"shop", "10.0.0.1", access_level::write};
const caller owner_rival{"rival", "10.0.0.1", access_level::write};
const caller owner_admin{"admin", "10.0.0.1", access_level::administer};

template <class Request>
Request sent_by(const caller& sender, Request request) {
  net::bind_to(sender, request);
  return request;
}

propose undecided_word(const std::string& key, const std::string& word) {
  return {.type = key, .payloads = word, .auto_commit = false, .key = key};
}

propose word_in_session(const std::string& word) {
  auto request = add_word("a", word);
  request.client = client_id{7};
  request.sequence = kommander::test::sequence_of(1);
  return request;
}

std::string owned_words(word_cluster& x) {
  return std::string{x.at_leader(query{word_cluster::p, bytes::copy("a")}).response.view()};
}

/// Checks that each running node rejects both decisions of the rival, and tells nothing of an earlier decision.
void check_rival_is_rejected(test_cluster& x, const std::string& key, const hlc_timestamp& ticket) {
  for (auto number : x.up())
    for (const auto& response :
         {x.respond(number, sent_by(owner_rival, commit_proposal{.ticket = ticket, .key = key})),
          x.respond(number, sent_by(owner_rival, rollback_proposal{.ticket = ticket, .key = key}))}) {
      CAF_CHECK_EQUAL(response.code, status::unauthorized);
      CAF_CHECK(!response.index && response.response.empty());
      CAF_CHECK(response.reason.find("does not belong to this credential") != std::string::npos);
    }
}

} // namespace

CAF_TEST(a port overwrites the owner that a client has set) {
  auto own = sent_by(owner_rival, undecided_word("a", "x")).owner;
  auto other = sent_by(owner_shop, undecided_word("a", "x")).owner;
  CAF_CHECK(own != 0 && other != 0 && own != other);
  for (auto forged : {std::uint64_t{0}, other}) {
    CAF_CHECK(sent_by(owner_rival, propose{.payloads = {}, .owner = forged}).owner == own);
    CAF_CHECK(sent_by(owner_rival, propose_batch{.entries = {}, .owner = forged}).owner == own);
    CAF_CHECK(sent_by(owner_rival, commit_proposal{.ticket = {}, .owner = forged}).owner == own);
    CAF_CHECK(sent_by(owner_rival, rollback_proposal{.ticket = {}, .owner = forged}).owner == own);
    CAF_CHECK(sent_by(owner_admin, commit_proposal{.ticket = {}, .owner = forged}).owner == 0);
  }
}

CAF_TEST(the id of a session depends on the name and on nothing else of the caller) {
  auto id_of = [](const caller& sender) { return sent_by(sender, word_in_session("x")).client; };
  CAF_CHECK(id_of(owner_shop) == id_of({"shop", "10.9.9.9", access_level::administer}));
  CAF_CHECK(id_of(owner_shop) != id_of(owner_rival));
  CAF_CHECK(sent_by(owner_shop, propose_batch{.entries = {}, .client = client_id{7}}).client == id_of(owner_shop));
  CAF_CHECK(id_of({"*anonymous", "", access_level::administer}) == client_id{7});
  CAF_CHECK(id_of({"*anonymous", "", access_level::write}) != client_id{7});
  CAF_CHECK(!sent_by(owner_shop, add_word("a", "x")).client);
}

CAF_TEST(two credentials with the same numbers have separate sessions) {
  word_cluster x;
  auto first = x.respond(1, sent_by(owner_shop, word_in_session("shop")));
  CAF_REQUIRE_EQUAL(first.code, status::success);
  CAF_CHECK(x.respond(2, sent_by(owner_rival, word_in_session("rival"))).index > first.index);
  auto stolen = word_in_session("thief"); // a reader of the log sees the derived id
  stolen.client = sent_by(owner_shop, word_in_session("shop")).client;
  CAF_CHECK(x.respond(2, sent_by(owner_rival, stolen)).index > first.index);
  for (auto id : {client_id{7}, stolen.client})
    CAF_CHECK(x.respond(3, sent_by(owner_rival, close_session(x.p, id, kommander::test::sequence_of(2)))).code
              == status::success);
  x.crash(x.leader_of(x.p));
  CAF_CHECK(x.at_leader(sent_by(owner_shop, word_in_session("shop"))).index == first.index);
  CAF_CHECK_EQUAL(owned_words(x), "shop rival thief ");
  CAF_CHECK(x.at_leader(sent_by(owner_shop, close_session(x.p, client_id{7}, kommander::test::sequence_of(2)))).code
            == status::success);
  CAF_CHECK(x.at_leader(sent_by(owner_shop, word_in_session("shop"))).code == status::session_expired);
}

CAF_TEST(only the owner and administrators decide a proposal at any node and under any leader) {
  word_cluster x;
  auto single = x.respond(x.follower(), sent_by(owner_shop, undecided_word("a", "one"))).ticket;
  auto entry = word_entry("a", "two");
  entry.auto_commit = false;
  auto batched = x.respond(x.follower(), sent_by(owner_shop, propose_batch{x.p, {entry}})).results.at(0).ticket;
  auto in_process = x.respond(1, undecided_word("a", "three")).ticket;
  auto check_all = [&] {
    for (const auto& ticket : {single, batched, in_process})
      check_rival_is_rejected(x, "a", ticket);
  };
  check_all();
  x.crash(x.leader_of(x.p));
  x.leader_of(x.p);
  check_all();
  x.restart_all();
  check_all();
  CAF_CHECK_EQUAL(owned_words(x), "");
  auto commit = sent_by(owner_shop, commit_proposal{x.p, single});
  auto first = x.respond(x.follower(), commit);
  CAF_CHECK_EQUAL(first.code, status::success);
  CAF_CHECK(x.respond(x.follower(), sent_by(owner_admin, rollback_proposal{x.p, batched})).code == status::success);
  CAF_CHECK(x.respond(x.follower(), commit_proposal{x.p, in_process}).code == status::success);
  check_all(); // decided tickets keep their owner
  CAF_CHECK(x.respond(1, commit).index == first.index);
  CAF_CHECK_EQUAL(owned_words(x), "one three ");
}

CAF_TEST(the owner of a ticket survives a split and a merge) {
  keyed_cluster x{{.partitions = 1, .seed = 3}};
  std::map<std::string, hlc_timestamp> tickets;
  for (const auto* key : {"a", "b", "c", "d", "e", "f"}) {
    propose request{.type = "t", .payloads = std::string{key} + "=word", .auto_commit = false, .key = key};
    tickets[key] = x.respond(1, sent_by(owner_shop, request)).ticket;
  }
  auto split = x.change_and_await(split_partition{x.p});
  CAF_REQUIRE_EQUAL(split.code, status::success);
  CAF_CHECK(!x.at_leader(get_pending_tickets{split.partition}).tickets.empty());
  for (const auto& [key, ticket] : tickets)
    check_rival_is_rejected(x, key, ticket);
  CAF_REQUIRE_EQUAL(x.change_and_await(merge_partitions{split.partition, x.p}).code, status::success);
  for (const auto& [key, ticket] : tickets) {
    check_rival_is_rejected(x, key, ticket);
    CAF_CHECK(x.respond(2, sent_by(owner_shop, rollback_proposal{.ticket = ticket, .key = key})).code
              == status::success);
  }
}

CAF_TEST(only an administrator removes the entry at which the state machines throw) {
  word_cluster x;
  auto poison = x.at_leader(sent_by(owner_shop, add_word("a", "poison")));
  auto ends_with = [&](const caller& sender, status code) {
    for (auto tries = 0; tries < 200; ++tries, x.scheduler.run_for(50ms)) { // the leaders still transfer leadership
      auto found = x.respond(1, sent_by(sender, rollback_proposal{x.p, poison.ticket})).code;
      if (found == status::success || found == status::unauthorized)
        return found == code;
    }
    return false;
  };
  CAF_CHECK(ends_with(owner_shop, status::unauthorized));
  CAF_CHECK(ends_with(owner_admin, status::success));
}
