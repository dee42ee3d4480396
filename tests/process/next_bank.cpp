// Node with the accounts of next_bank.hpp. It has the options and the output of the example's node, and ends with SIGKILL.
#include "tests/process/next_bank.hpp"

#include <iostream>

#include "kommander/kommander.hpp"

using example::bank::mail;

void caf_main(caf::actor_system& system, const kommander::application_config& config) {
  kommander::durable_options options;
  options.on_effect<mail>([](const mail& news, const kommander::effect_info& about) {
    std::cout << "mail " + about.id + " to " + about.actor.name + ": " + std::to_string(news.cents) + " cents\n"
              << std::flush;
  });
  if (auto bank = kommander::spawn_durable<process_test::next_bank::account>(system, config.raft, options))
    system.await_all_actors_done();
  else
    std::cerr << bank.error().message << std::endl;
}
CAF_MAIN()
