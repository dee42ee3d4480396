/// Chapter 5: tests of the actors of tickets.hpp, in virtual time.
#include "tickets.hpp"

#include <kommander/testing/durable.hpp>

#include <iostream>
#include <set>

using namespace tickets;
using namespace std::chrono_literals;
namespace testing = kommander::testing;

constexpr auto check = testing::cluster::require; // throws if the condition is false

void a_reservation_expires() {
  testing::standalone_actor<concert> jazz{"jazz"};
  check(jazz.call(reserve{7, "ann"}).ok(), "ann reserves the seat");
  jazz.run_for(9min);
  check(!jazz.call(reserve{7, "bob"}), "the seat is taken after 9 minutes");
  jazz.run_for(1min);
  check(jazz.call(reserve{7, "bob"}).ok(), "the seat is free after 10 minutes");
  jazz.call(pay{7});
  check(jazz.sent<charge>().at(0).to.name == "bob", "bob gets the bill");
  jazz.reject<charge>("not enough money");
  check(*jazz.call(get_seat{7}) == "free", "an unpaid seat is released");
  std::cout << "a reservation expires" << std::endl;
}

void a_sale_survives_a_crash(std::uint64_t seed) {
  std::set<std::string> mails;
  kommander::durable_options options;
  options.on_effect<mail>(
    [&](const mail&, const kommander::effect_info& info) { mails.insert(info.id); });
  testing::durable_cluster<concert, wallet> shop{{.seed = seed}, options};
  shop.network->set_faults({.loss = 0.05, .duplication = 0.05, .delay_max = 20ms});
  shop.call<wallet>("ann", deposit{3000});
  shop.call<concert>("jazz", reserve{7, "ann"});

  auto leader = shop.leader_of<concert>("jazz");
  auto payment = shop.call_async<concert>("jazz", pay{7});
  shop.run_for(seed * 10ms); // each seed crashes at a different point in the sale
  shop.crash(leader);
  check(shop.await(payment).ok(), "the payment ends");
  shop.start_all();
  shop.wait_until_idle();

  check(*shop.call<concert>("jazz", get_seat{7}) == "sold: ann", "ann has the seat");
  check(*shop.call<wallet>("ann", get_balance{}) == 500, "ann has paid once");
  check(mails.size() == 1, "all mails have the same id");
  shop.check_replicas();
}

void a_mail_is_retried() {
  kommander::durable_options options;
  options.on_effect<mail>([](const mail&, const kommander::effect_info&) {},
                          {.timeout = 5s});
  testing::durable_cluster<concert, wallet> shop{{}, options};
  auto mailer = shop.script<mail>();
  mailer.fail("502").hang().complete();
  shop.call<wallet>("ann", deposit{3000});
  shop.call<concert>("jazz", reserve{7, "ann"});
  shop.call<concert>("jazz", pay{7});
  shop.wait_until_idle();
  check(mailer.attempts().size() == 3, "the third attempt succeeds");
}

int main() try {
  a_reservation_expires();
  a_mail_is_retried();
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    std::cout << "seed " << seed << (seed < 10 ? ", " : ": ") << std::flush;
    a_sale_survives_a_crash(seed);
  }
  std::cout << "a sale survives a crash" << std::endl;
} catch (const std::exception& why) {
  std::cout << "failed: " << why.what() << std::endl;
  return EXIT_FAILURE;
}
