/// A workflow whose later step is a transaction, and the codes by which a program tells its failures apart.
#define CAF_SUITE durable_rejected_steps

#include "tests/unit/durable/inspected_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "actors/common/strings.hpp"

namespace rejected_steps_test {

using namespace durable_test;

enum class sale_error : std::uint8_t { sold_out, declined };

std::string_view to_string(sale_error code) {
  return code == sale_error::sold_out ? "sold_out" : "declined";
}

struct restock {};
KOMMANDER_FIELDS(restock)

struct take_one {};
KOMMANDER_FIELDS(take_one)

struct shelf {
  std::int64_t left = 0;

  std::int64_t on(const restock&) {
    return ++left;
  }

  void on(const take_one&, context& here) {
    if (here.name() == "broken")
      throw std::out_of_range{"a bug"};
    if (left-- == 0)
      throw rejection{sale_error::sold_out, here.name() + " is empty"};
  }
};
KOMMANDER_FIELDS(shelf, left)
KOMMANDER_DURABLE(shelf, restock, take_one)

struct charge_card {
  std::string card;
};
KOMMANDER_FIELDS(charge_card, card)

struct refund_card {
  std::string card;
};
KOMMANDER_FIELDS(refund_card, card)

struct purchase {
  std::string card;
  std::string from;
  std::string coupon = {};
  std::string fallback = {}; ///< Another shelf to try.
  bool listens = true;
};
KOMMANDER_FIELDS(purchase, card, from, coupon, fallback, listens)

struct sale {
  purchase wanted;
  std::string coupon;
  promise<std::string> receipt;

  auto on(const purchase& request, context& here) {
    wanted = request;
    here.emit(charge_card{request.card});
    return receipt = here.make_promise<std::string>();
  }

  void on(const outcome_of<charge_card>& charged, context& here) {
    if (!charged.ok())
      return receipt.reject(sale_error::declined, charged.reason());
    auto error = wanted.listens ? here.transaction_rejection() : std::nullopt;
    if (error && wanted.fallback.empty()) {
      here.emit(refund_card{wanted.card});
      return receipt.reject(error->message);
    }
    const auto& from = error ? wanted.fallback : wanted.from;
    coupon = wanted.coupon;
    here.transact<shelf>(from, take_one{});
    receipt.deliver("from " + from);
  }
};
KOMMANDER_FIELDS(sale, wanted, coupon, receipt)
KOMMANDER_DURABLE(sale, purchase)
KOMMANDER_UNIQUE(sale, by_coupon, coupon)
KOMMANDER_UNIQUE(sale, by_card, wanted.card)

struct market {
  std::vector<std::string> refunds;
  inspected_cluster x{testing::release_of<sale, shelf>(effects()), {.partitions = 3}};

  durable_options effects() {
    return durable_options{}
      .on_effect<charge_card>([](const charge_card& order, const effect_info&) {
        if (order.card == "stolen")
          throw rejection{"the card is blocked"};
      })
      .on_effect<refund_card>([this](const refund_card& order, const effect_info&) { refunds.push_back(order.card); });
  }

  /// Each sale is named after its card.
  failure_or<std::string> buy(const purchase& order) {
    auto result = x.call<sale>(order.card, order);
    x.wait_until_idle();
    return result;
  }
};

} // namespace rejected_steps_test

CAF_TEST_FIXTURE_SCOPE(rejected_step_tests, rejected_steps_test::market)

using rejected_steps_test::purchase;
using rejected_steps_test::restock;
using rejected_steps_test::sale_error;
using rejected_steps_test::shelf;
using namespace durable_test;

CAF_TEST(a workflow refunds when a participant rejects its next step) {
  must(x.call<shelf>("hats", restock{}));
  CAF_CHECK_EQUAL(must(buy({"a", "hats"})), "from hats");
  auto sold_out = buy({"b", "hats"});
  CAF_REQUIRE(code_of(sold_out) == status::workflow_failed);
  CAF_CHECK(has_code(sold_out.error(), sale_error::sold_out) && !has_code(sold_out.error(), sale_error::declined));
  CAF_CHECK(says(buy({"c", "broken"}), "a bug"));
  CAF_CHECK_EQUAL(join_with(refunds, " "), "b c");
  CAF_CHECK(x.problems().empty());
}

CAF_TEST(a workflow refunds when a unique key rejects its next step) {
  for (auto i = 0; i < 2; ++i)
    must(x.call<shelf>("hats", restock{}));
  must(buy({"a", "hats", "spring"}));
  auto used = buy({"b", "hats", "spring"});
  CAF_REQUIRE(code_of(used) == status::workflow_failed);
  CAF_CHECK(has_code(used.error(), rejected_steps_test::by_coupon));
  CAF_CHECK(!has_code(used.error(), rejected_steps_test::by_card));
  CAF_CHECK_EQUAL(join_with(refunds, " "), "b");
  CAF_CHECK_EQUAL(must(x.call<shelf>("hats", restock{})), 2); // the second hat is still there
}

CAF_TEST(a caller can tell which unique key has rejected its request) {
  must(x.call<shelf>("hats", restock{}));
  must(buy({"a", "hats"}));
  auto second = x.call<rejected_steps_test::sale>("other", purchase{"a", "hats"});
  CAF_REQUIRE(code_of(second) == status::rejected);
  CAF_CHECK(has_code(second.error(), rejected_steps_test::by_card));
  CAF_CHECK(!has_code(second.error(), rejected_steps_test::by_coupon));
}

CAF_TEST(a promise is rejected with a code) {
  auto declined = buy({"stolen", "hats"});
  CAF_REQUIRE(code_of(declined) == status::workflow_failed);
  CAF_CHECK(has_code(declined.error(), sale_error::declined) && says(declined, "the card is blocked"));
  CAF_CHECK(!has_code(failure{status::errored, declined.error().message}, sale_error::declined));
}

CAF_TEST(a handler hears only its first rejection and only if it asks) {
  must(x.call<shelf>("caps", restock{}));
  CAF_CHECK_EQUAL(must(buy({.card = "a", .from = "hats", .fallback = "caps"})), "from caps");
  CAF_CHECK(code_of(buy({.card = "b", .from = "hats", .fallback = "caps"})) == status::accepted);
  CAF_CHECK(code_of(buy({.card = "c", .from = "hats", .listens = false})) == status::accepted);
  CAF_CHECK_EQUAL(x.problems().size(), 2U);
  CAF_CHECK(refunds.empty());
}

CAF_TEST(a suspended participant delays a step instead of rejecting it) {
  must(x.call<shelf>("hats", restock{}));
  must(x.repair({{"shelf", "hats"}, repair_kind::suspend}));
  auto open = x.call_async<rejected_steps_test::sale>("a", purchase{"a", "hats"});
  x.run_for(8s);
  must(x.repair({{"shelf", "hats"}, repair_kind::resume}));
  CAF_CHECK_EQUAL(must(x.await(open)), "from hats");
  CAF_CHECK(refunds.empty());
}

CAF_TEST_FIXTURE_SCOPE_END()
