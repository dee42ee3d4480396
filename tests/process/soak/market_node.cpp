// Node with the actors of market.hpp.
#include "kommander/service.hpp"
#include "tests/process/soak/market.hpp"

void run(kommander::service& app) {
  using namespace soak::market;
  kommander::durable_options options;
  // Caches and stored keys reach their steady size within minutes, so that any later growth is a leak.
  options.memory_bytes = std::size_t{32} << 20;
  options.key_retention = std::chrono::minutes{3};
  options.on_effect<ship>([](const ship&, const kommander::effect_info&) {});
  app.start_durable<trader, purchase>(options);
  app.serve();
}

KOMMANDER_MAIN(run)
