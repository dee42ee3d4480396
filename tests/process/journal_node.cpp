// Node with the actors of journals.hpp.
#include <sys/resource.h>

#include "kommander/service.hpp"
#include "tests/process/journals.hpp"

void run(kommander::service& app) {
  rlimit no_core_dumps{};
  ::setrlimit(RLIMIT_CORE, &no_core_dumps);
  kommander::durable_options options;
  options.handler_timeout = std::chrono::seconds{std::stoi(app.option("handler-seconds"))};
  app.start_durable<process_test::journals::journal>(options);
  app.serve();
}

KOMMANDER_MAIN(run, .options = {{"handler-seconds", "N", "The handler timeout.", "25"}})
