/// Chapter 1: a cluster of one node. Each start sells two more seats.
#include <kommander/service.hpp>

#include <iostream>

struct buy {
  int seats = 0;
};
KOMMANDER_FIELDS(buy, seats)

struct concert {
  int sold = 0;

  int on(const buy& order) {
    return sold += order.seats;
  }
};
KOMMANDER_FIELDS(concert, sold)
KOMMANDER_DURABLE(concert, buy)

void run(kommander::service& app) {
  auto shop = app.start_durable<concert>();
  auto sold = kommander::or_throw(kommander::call(shop.actor<concert>("jazz"), buy{2}));
  std::cout << "jazz has sold " << sold << " seats" << std::endl;
}

KOMMANDER_MAIN(run)
