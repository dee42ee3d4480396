/// Chapter 4: the service for the actors of tickets.hpp. It prints its mails.
#include "tickets.hpp"

#include <kommander/service.hpp>

#include <iostream>

using namespace tickets;

void print_ticket(const mail& ticket, const kommander::effect_info& info) {
  auto line = "mail to " + ticket.customer + ": " + info.actor.name + ", seat "
              + std::to_string(ticket.seat) + "\n";
  std::cout << line << std::flush; // one write, because effects run on several threads
}

void run(kommander::service& app) {
  kommander::durable_options options;
  options.offer_http<concert, reserve, pay, get_seat, await_seat>();
  options.offer_http<wallet, deposit, get_balance>();
  options.on_effect<mail>(print_ticket);
  app.start_durable<concert, wallet>(options);
  app.serve();
}

KOMMANDER_MAIN(run)
