/// Chapter 2: the concert of chapter 1 as a service. The options decide how many nodes
/// the cluster has.
#include <kommander/service.hpp>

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
  kommander::durable_options options;
  options.offer_http<concert, buy>(); // POST /v1/actors/concert/<name>/buy
  app.start_durable<concert>(options);
  app.serve(); // SIGTERM or Ctrl-C
}

KOMMANDER_MAIN(run)
