/// Chapter 7: a client process. It deposits single cents into 100 wallets, and adds the
/// wallets up.
#include "tickets.hpp"

#include <kommander/service.hpp>

#include <iostream>

using namespace tickets;

void run(kommander::service& app) {
  kommander::client_config config;
  auto address = kommander::or_throw(kommander::parse_endpoint(app.option("node")));
  config.nodes.push_back({.address = address});
  config.security = {app.config().security, app.config().cluster_id}; // for chapter 9
  auto shop = kommander::or_throw(kommander::connect_durable(app.system(), config));
  auto wallet_of = [&](int number) {
    return shop.actor<wallet>("customer-" + std::to_string(number % 100));
  };
  for (auto i = 0; i < std::stoi(app.option("deposits")); ++i)
    kommander::or_throw(kommander::call(wallet_of(i), deposit{1}));
  std::int64_t sum = 0;
  for (auto i = 0; i < 100; ++i)
    sum += kommander::or_throw(kommander::call(wallet_of(i), get_balance{}));
  std::cout << "100 wallets have " << sum << " cents" << std::endl;
}

KOMMANDER_MAIN(run, .options = {{"node", "HOST:PORT", "Client port of any node."},
                                {"deposits", "NUMBER", "Cents to deposit.", "0"}})
