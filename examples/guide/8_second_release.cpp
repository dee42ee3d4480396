/// Chapter 8: a second release of the wallet, and a test of the rolling upgrade.
#include "tickets.hpp"

#include <kommander/testing/durable.hpp>

#include <iostream>

using namespace tickets;
namespace testing = kommander::testing;

namespace second {

struct get_points {};
KOMMANDER_FIELDS(get_points)

struct wallet {
  std::int64_t balance = 0;
  std::int64_t points = 0; // new; existing wallets start with this value

  std::int64_t on(const deposit& order) {
    require(order.cents > 0, "a deposit needs at least one cent");
    return balance += order.cents;
  }

  void on(const charge& order) {
    require(order.cents <= balance, "not enough money");
    balance -= order.cents;
    points += order.cents / 100;
  }

  std::int64_t on(const get_balance&) const {
    return balance;
  }

  std::int64_t on(const get_points&) const {
    return points;
  }
};
KOMMANDER_FIELDS(wallet, balance, points)
KOMMANDER_DURABLE(wallet, deposit, charge, get_balance, get_points)

} // namespace second

namespace third {

struct money {
  std::int64_t cents = 0;
  std::string currency = {};
};
KOMMANDER_FIELDS(money, cents, currency)

struct wallet {
  std::int64_t balance = 0; // only for wallets that have no `funds` yet
  std::int64_t points = 0;
  std::optional<money> funds = {};

  money& migrated() {
    if (!funds)
      funds = money{std::exchange(balance, 0), "EUR"};
    return *funds;
  }

  std::int64_t on(const deposit& order) {
    require(order.cents > 0, "a deposit needs at least one cent");
    return migrated().cents += order.cents;
  }

  std::int64_t on(const get_balance&) const {
    return funds ? funds->cents : balance;
  }

  void on(const charge& order) {
    require(order.cents <= migrated().cents, "not enough money");
    funds->cents -= order.cents;
    points += order.cents / 100;
  }

  std::int64_t on(const second::get_points&) const {
    return points;
  }
};
KOMMANDER_FIELDS(wallet, balance, points, funds)
KOMMANDER_DURABLE(wallet, deposit, charge, get_balance, second::get_points)

} // namespace third

/// Prints the response or the status, and throws unless it is the expected one.
void expect(const std::string& step, const auto& response, const std::string& expected) {
  auto found =
    response ? std::to_string(*response) : std::string{to_string(response.error().code)};
  std::cout << step << ": " << found << std::endl;
  testing::cluster::require(found == expected, "expected " + expected);
}

int main() try {
  kommander::durable_options options;
  options.on_effect<mail>([](const mail&, const kommander::effect_info&) {});
  testing::durable_cluster<concert, wallet> shop{{}, options};
  auto ann = [&](const auto& message) {
    return shop.call<second::wallet>("ann", message);
  };
  expect("first release", ann(deposit{2000}), "2000");
  shop.install(1, testing::release_of<concert, second::wallet>(options));
  shop.move_leader(shop.partition_of<wallet>("ann"), 1);
  expect("one node upgraded", ann(deposit{500}), "2500");
  shop.install(1, testing::release_of<concert, wallet>(options));
  expect("rolled back", ann(deposit{500}), "3000");
  shop.install(testing::release_of<concert, second::wallet>(options));
  expect("all nodes upgraded", ann(second::get_points{}), "0");

  shop.call<concert>("jazz", reserve{7, "ann"});
  shop.call<concert>("jazz", pay{7});
  shop.wait_until_idle();
  shop.install(testing::release_of<concert, wallet>(options));
  expect("rolled back with points", ann(get_balance{}), "unknown_fields");
  shop.install(testing::release_of<concert, third::wallet>(options));
  expect("third release", ann(deposit{1}), "501");
  auto without_wallets = shop.try_install(1, testing::release_of<concert>(options));
  testing::cluster::require(!without_wallets,
                            "a release that would orphan the wallets is rejected");
  shop.check_replicas();
} catch (const std::exception& why) {
  std::cout << "failed: " << why.what() << std::endl;
  return EXIT_FAILURE;
}
