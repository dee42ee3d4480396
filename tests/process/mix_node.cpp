// Node with the actors of the mixed workload.
#include "kommander/service.hpp"
#include "tests/support/mix/actors.hpp"

void run(kommander::service& app) {
  app.start_durable<kommander::mix::player>();
  app.serve();
}

KOMMANDER_MAIN(run)
