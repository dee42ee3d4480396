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
  std::int64_t points = 10; // new; existing wallets start with this value

  std::int64_t on(const deposit& order) {
    require(order.cents > 0, "a deposit needs at least one cent");
    return balance += order.cents;
  }

  void on(const charge& order, kommander::context& ctx) {
    require(order.cents <= balance, "not enough money");
    balance -= order.cents;
    points += order.cents / 100;
    ctx.reply(charged{order.seat});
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

/// Prints the response or the status, and throws unless it is the expected one.
void expect(const std::string& step, const auto& response, const std::string& expected) {
  auto found = response ? std::to_string(*response) : std::string{to_string(response.error().code)};
  std::cout << step << ": " << found << std::endl;
  testing::cluster::require(found == expected, "expected " + expected);
}

int main() try {
  kommander::durable_options options;
  options.on_effect<mail>([](const mail&, const kommander::effect_info&) {});
  testing::durable_cluster<concert, wallet> shop{{}, options};
  auto upgrade = [&](std::size_t node) { shop.install(node, testing::release_of<concert, second::wallet>(options)); };
  auto lead = [&](std::size_t node) { shop.move_leader(shop.partition_of<wallet>("ann"), node); };
  auto ann = [&](const auto& message) { return shop.call<second::wallet>("ann", message); };
  expect("first release, deposit", ann(deposit{3000}), "3000");

  upgrade(1);
  lead(2);
  expect("old leader, new message", ann(second::get_points{}), "unknown_fields");
  lead(1);
  expect("new leader, old wallet", ann(second::get_points{}), "10");
  shop.call<concert>("jazz", reserve{7, "ann"});
  shop.call<concert>("jazz", pay{7});
  shop.wait_until_idle();
  lead(2);
  expect("old leader, new wallet", ann(deposit{1}), "unknown_fields");

  upgrade(2);
  upgrade(3);
  expect("second release, balance", ann(get_balance{}), "500");
  expect("second release, points", ann(second::get_points{}), "35");
  shop.check_replicas();
} catch (const std::exception& why) {
  std::cout << "failed: " << why.what() << std::endl;
  return EXIT_FAILURE;
}
