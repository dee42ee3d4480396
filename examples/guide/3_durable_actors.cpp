/// Chapter 3: a concert that sells each seat once. It shows rejections, reads, a table
/// and idempotency keys.
#include <kommander/service.hpp>

#include <iostream>
#include <optional>
#include <string>

struct buy {
  int seat = 0;
  std::string customer;
};
KOMMANDER_FIELDS(buy, seat, customer)

struct get_owner {
  int seat = 0;
};
KOMMANDER_FIELDS(get_owner, seat)

struct concert {
  int seats = 100;
  kommander::table<int, std::string> owners;

  /// Returns the number of free seats.
  int on(const buy& order) {
    if (order.seat < 1 || order.seat > seats)
      throw kommander::rejection{"seats are numbered 1 to " + std::to_string(seats)};
    if (owners.contains(order.seat))
      throw kommander::rejection{"the seat is taken"};
    owners.put(order.seat, order.customer);
    return seats - static_cast<int>(owners.size());
  }

  std::optional<std::string> on(const get_owner& request) const {
    return owners.get(request.seat);
  }
};
KOMMANDER_FIELDS(concert, seats, owners)
KOMMANDER_DURABLE(concert, buy, get_owner)

void sell(const kommander::durable_client& shop, const std::string& order_id,
          const buy& order) {
  auto jazz = shop.actor<concert>("jazz", kommander::idempotency_key{order_id});
  auto rest = kommander::call(jazz, order);
  std::cout << order_id << ", seat " << order.seat << " for " << order.customer << ": ";
  if (rest)
    std::cout << "sold, " << *rest << " are free" << std::endl;
  else if (kommander::outcome(rest.error().code) == kommander::proposal_outcome::unknown)
    std::cout << "perhaps sold, so retry the order" << std::endl;
  else
    std::cout << "not sold, " << rest.error().message << std::endl;
}

void run(kommander::service& app) {
  auto shop = app.start_durable<concert>();
  sell(shop, "order 1", buy{7, "ann"});
  sell(shop, "order 2", buy{7, "bob"});
  sell(shop, "order 3", buy{8, "bob"});
  sell(shop, "order 1", buy{7, "ann"}); // as if the first response was lost
  for (const auto* name : {"jazz", "opera"}) {
    auto owner = kommander::call(shop.actor<concert>(name), get_owner{7});
    auto status = owner ? owner->value_or("free") : owner.error().message;
    std::cout << name << ", seat 7: " << status << std::endl;
  }
}

KOMMANDER_MAIN(run)
