/// bank: a node that hosts the accounts in bank.hpp. With `--load`, a client that moves
/// money and checks the total.
#include "bank.hpp"

#include <kommander/service.hpp>

#include <atomic>
#include <iostream>
#include <random>
#include <sstream>
#include <thread>

using namespace example::bank;
using namespace std::chrono_literals;
using kommander::call;
using kommander::or_throw;

namespace {

constexpr unsigned accounts = 50, load_threads = 8;

/// Writes the line in one piece, because several threads print.
void print_line(const std::string& line) {
  std::cout << line + "\n" << std::flush;
}

void serve(kommander::service& app) {
  kommander::durable_options options;
  options.offer_http<account, deposit, transfer, reserve, capture, get_funds>();
  options.on_effect<mail>([](const mail& message, const kommander::effect_info& info) {
    print_line("mail " + info.id + " to " + info.actor.name + ": "
               + std::to_string(message.cents) + " cents have arrived");
  });
  app.start_durable<account>(options);
  print_line("the bank is up");
  app.serve();
}

std::string name_of(std::uint64_t number) {
  return "customer-" + std::to_string(number % accounts);
}

std::int64_t total_balance(const kommander::durable_client& bank) {
  std::int64_t sum = 0;
  for (unsigned i = 0; i < accounts; ++i) {
    auto balance = or_throw(call(bank.actor<account>(name_of(i)), get_funds{}));
    sum += balance.available + balance.reserved;
  }
  return sum;
}

void transfer_until_signal(kommander::service& app,
                           const kommander::durable_client& bank) {
  std::atomic<std::uint64_t> transfers = 0;
  auto work = [&](std::stop_token end, unsigned seed) {
    for (std::mt19937_64 random{seed}; !end.stop_requested();) {
      auto from = random() % accounts;
      auto to = from + 1 + random() % (accounts - 1);
      transfer order{name_of(to), static_cast<std::int64_t>(1 + random() % 100)};
      // The total holds whatever the outcome.
      if (auto sent = call(bank.actor<account>(name_of(from)), order); !sent)
        print_line("a transfer has failed: " + sent.error().message);
      else if (auto count = ++transfers; count % 500 == 0)
        print_line(std::to_string(count) + " transfers");
    }
  };
  std::vector<std::jthread> threads;
  for (unsigned i = 0; i < load_threads; ++i)
    threads.emplace_back(work, i);
  app.serve();
}

void generate_load(kommander::service& app, const std::string& addresses) {
  kommander::client_config config;
  std::istringstream list{addresses};
  for (std::string each; std::getline(list, each, ',');)
    config.nodes.push_back({.address = or_throw(kommander::parse_endpoint(each))});
  auto bank = or_throw(kommander::connect_durable(app.system(), config));
  for (unsigned i = 0; i < accounts; ++i)
    or_throw(call(bank.actor<account>(name_of(i)), deposit{100'000}));
  auto before = total_balance(bank);
  print_line("before: " + std::to_string(before) + " cents in " + std::to_string(accounts)
             + " accounts");
  transfer_until_signal(app, bank);
  auto after = total_balance(bank);
  // A transfer that has timed out may commit between two of the reads.
  for (auto tries = 0; after != before && tries < 600; ++tries) {
    std::this_thread::sleep_for(100ms);
    after = total_balance(bank);
  }
  print_line("after: " + std::to_string(after) + " cents in " + std::to_string(accounts)
             + " accounts");
  if (after != before)
    throw std::runtime_error{"the sum of money has changed"};
}

void run(kommander::service& app) {
  if (app.option("load").empty())
    serve(app);
  else
    generate_load(app, app.option("load"));
}

} // namespace

KOMMANDER_MAIN(run,
               .options = {{"load", "HOST:PORT,...",
                            "Run no node, but send transfers to these client ports."}})
