// Node with the accounts of next_bank.hpp. It has the options and the output of the example's node, and ends with SIGKILL.
#include "tests/process/next_bank.hpp"

#include <iostream>

#include "kommander/service.hpp"

using example::bank::mail;

void run(kommander::service& app) {
  kommander::durable_options options;
  options.retired = {"account.reserve", "account.capture", "account.expire"};
  options.on_effect<mail>([](const mail& news, const kommander::effect_info& about) {
    std::cout << "mail " + about.id + " to " + about.actor.name + ": " + std::to_string(news.cents) + " cents\n"
              << std::flush;
  });
  app.start_durable<process_test::next_bank::account>(options);
  app.serve();
}
KOMMANDER_MAIN(run)
