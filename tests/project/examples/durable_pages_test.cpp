/// The code of the pages on durable actors in docs/reference, on three nodes with a failover.
#define CAF_SUITE durable_pages
#include <caf/test/unit_test.hpp>

#include <kommander/kommander.hpp>
#include <kommander/service.hpp>
#include <kommander/testing/durable.hpp>

#include <csignal>
#include <iostream>
#include <sstream>

#include "tests/support/temporary_directory.hpp"

using namespace std::chrono_literals;
using kommander::status;
using kommander::testing::durable_cluster;

// The headers of the pages are already included, and `main` is an ordinary function here.
namespace first_page {
#include "durable_pages.inc"
} // namespace first_page

namespace messages_page {
#include "durable_messages_page.inc"
} // namespace messages_page

namespace workflows_page {
#include "durable_workflows_page.inc"
} // namespace workflows_page

namespace releases_page {
#include "durable_releases_page.inc"
} // namespace releases_page

namespace transactions_page {
#include "durable_transactions_page.inc"
} // namespace transactions_page

namespace unique_keys_page {
#include "durable_unique-keys_page.inc"
} // namespace unique_keys_page

namespace {

template <class Response>
Response response_in(const kommander::failure_or<Response>& found) {
  if (!found)
    CAF_FAIL(found.error().message);
  return *found;
}

template <class Response>
bool ends_with(status code, const kommander::failure_or<Response>& found) {
  return !found && found.error().code == code;
}

struct full_bank {
  using account = messages_page::account;

  template <class Message>
  auto ann(const Message& message) {
    return nodes.call<account>("ann", message);
  }

  /// The page has no read, so this adds a cent.
  std::int64_t balance_after_a_cent(const std::string& name) {
    return response_in(nodes.call<account>(name, messages_page::deposit{1}));
  }

  void replace_leader() {
    auto leader = nodes.leader_of<account>("ann");
    nodes.crash(leader);
    nodes.run_for(5s);
    CAF_REQUIRE(nodes.start(leader).ok());
  }

  std::ostringstream mails;
  durable_cluster<account> nodes{{.partitions = 2}, messages_page::with_mails(mails)};
};

} // namespace

CAF_TEST(the first account keeps its deposits through a failover and rejects a wrong one) {
  using namespace first_page;
  durable_cluster<account> bank;
  CAF_CHECK_EQUAL(response_in(bank.call<account>("ann", deposit{500})), 500);
  bank.crash(bank.leader_of<account>("ann"));
  CAF_CHECK(ends_with(status::rejected, bank.call<account>("ann", deposit{0})));
  CAF_CHECK_EQUAL(response_in(bank.call<account>("ann", get_balance{})), 500);
  CAF_CHECK_EQUAL(response_in(bank.call<account>("bob", get_balance{})), 0);
}

// `book` blocks, so it needs real threads.
CAF_TEST(a payment is booked once) {
  using namespace first_page;
  kommander::test::temporary_directory dir;
  kommander::application_config config;
  caf::actor_system system{config};
  auto settings = kommander::raft_config::quick();
  settings.data_dir = dir / "data";
  auto bank = kommander::spawn_durable<account>(system, settings);
  CAF_REQUIRE(bank.ok());
  CAF_CHECK(book(*bank, "first", 5));
  CAF_CHECK(book(*bank, "first", 5));
  CAF_CHECK(!book(*bank, "first", 6));
  CAF_CHECK(book(*bank, "second", 10));
  CAF_CHECK_EQUAL(response_in(kommander::call(bank->actor<account>("ann"), get_balance{})), 15);
  CAF_CHECK(kommander::call(bank->node(), kommander::stop{}).ok());
}

CAF_TEST(the second release reads the old accounts and an old leader keeps its new field) {
  namespace next = releases_page;
  durable_cluster<first_page::account> bank;
  auto lead = [&](std::size_t node) { bank.move_leader(bank.partition_of<next::account>("ann"), node); };
  auto upgrade = [&](std::size_t node) { bank.install(node, kommander::testing::release_of<next::account>()); };
  CAF_CHECK_EQUAL(response_in(bank.call<first_page::account>("ann", first_page::deposit{500})), 500);
  upgrade(1);
  lead(1);
  CAF_CHECK_EQUAL(response_in(bank.call<next::account>("ann", next::get_note{})), "");
  CAF_CHECK_EQUAL(response_in(bank.call<next::account>("ann", next::deposit{20, "rent"})), 520);
  lead(2);
  CAF_CHECK(ends_with(status::unknown_fields, bank.call<first_page::account>("ann", first_page::deposit{1})));
  upgrade(2);
  upgrade(3);
  CAF_CHECK_EQUAL(response_in(bank.call<first_page::account>("ann", first_page::deposit{1})), 521);
  CAF_CHECK_EQUAL(response_in(bank.call<next::account>("ann", next::get_note{})), "rent");
  bank.check_replicas();
}

CAF_TEST(the caller of a payment learns that the account has rejected it) {
  using namespace workflows_page;
  durable_cluster<account, payment> bank{{.partitions = 2}};
  CAF_CHECK_EQUAL(response_in(bank.call<payment>("1", pay{"bob", 5})), 5);
  auto second = bank.call<payment>("2", pay{"bob", 0});
  CAF_REQUIRE(ends_with(status::workflow_failed, second));
  CAF_CHECK_EQUAL(second.error().message, "a credit needs at least one cent");
}

CAF_TEST_FIXTURE_SCOPE(messages_page_tests, full_bank)

CAF_TEST(a transfer arrives through a failover and a rejected one returns) {
  using namespace messages_page;
  CAF_CHECK(ann(deposit{50'000}).ok());
  nodes.wait_until_idle();
  CAF_CHECK(ann(transfer{"bob", 300}).ok());
  CAF_CHECK(ann(transfer{"bob", 20'000}).ok());
  replace_leader();
  nodes.wait_until_idle();
  CAF_CHECK(mails.str().substr(32) == " to ann: 50000 cents\n");
  CAF_CHECK_EQUAL(balance_after_a_cent("ann"), 49'701);
  CAF_CHECK_EQUAL(balance_after_a_cent("bob"), 301);
  CAF_CHECK(nodes.problems().empty());
}

CAF_TEST(a reservation expires after a failover unless it is captured) {
  using namespace messages_page;
  CAF_CHECK(ann(deposit{100}).ok());
  CAF_CHECK(ann(reserve{"hotel", 60}).ok());
  CAF_CHECK(ann(reserve{"car", 30}).ok());
  CAF_CHECK(ends_with(status::rejected, ann(reserve{"boat", 30})));
  CAF_CHECK(ann(capture{"car"}).ok());
  replace_leader();
  nodes.run_for(14min);
  CAF_CHECK_EQUAL(balance_after_a_cent("ann"), 11);
  nodes.run_for(2min);
  CAF_CHECK(ends_with(status::rejected, ann(capture{"hotel"})));
  CAF_CHECK_EQUAL(balance_after_a_cent("ann"), 72);
  CAF_CHECK(nodes.problems().empty());
}

CAF_TEST(an account closes after the reply to its last transfer) {
  using namespace messages_page;
  CAF_CHECK(ann(deposit{100}).ok());
  CAF_CHECK(ends_with(status::rejected, ann(close_account{})));
  CAF_CHECK(ann(transfer{"bob", 100}).ok());
  nodes.wait_until_idle();
  CAF_CHECK(ann(close_account{}).ok());
  CAF_CHECK_EQUAL(nodes.counts().actors, 1u);
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST(the auction is awaited and watched) {
  using namespace workflows_page;
  std::ostringstream out;
  durable_cluster<auction> house;
  auto watch = show_bids(house.client(), "vase", out);
  auto bids = house.call_async<auction>("vase", bids_from{});
  CAF_CHECK(house.call<auction>("vase", bid{"ann"}).ok());
  CAF_CHECK_EQUAL(response_in(house.await(bids)).size(), 1U);
  house.run_for(1s);
  CAF_CHECK_EQUAL(out.str(), "0 bids\n1 bids\n");
}

CAF_TEST(a transfer that its receiver rejects leaves both accounts unchanged) {
  using namespace transactions_page;
  durable_cluster<account> bank{{.partitions = 4}};
  response_in(bank.call<account>("ann", credit{5000}));
  response_in(bank.call<account>("bob", credit{9000}));
  response_in(bank.call<account>("ann", transfer{"bob", 600}));
  CAF_CHECK(ends_with(status::rejected, bank.call<account>("ann", transfer{"bob", 600})));
  auto both = response_in(bank.run(read_both(bank.client())));
  CAF_CHECK(*both.at(0).result == 4400 && sum_of(both) == 14'000);
}

CAF_TEST(an address belongs to one user) {
  using namespace unique_keys_page;
  durable_cluster<user> users{{.partitions = 4}};
  response_in(users.call<user>("1", sign_up{"ann@example.org", "ann"}));
  CAF_CHECK(ends_with(status::rejected, users.call<user>("2", sign_up{"ann@example.org", "eve"})));
  CAF_CHECK(response_in(users.run(find_user(users.client(), "ann@example.org"))) == "1");
}
