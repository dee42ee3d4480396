/// bank: a node that hosts the accounts in bank.hpp. With `--load`, a client that moves money and checks the total.
#include "bank.hpp"

#include <kommander/kommander.hpp>

#include <atomic>
#include <csignal>
#include <iostream>
#include <random>
#include <sstream>
#include <thread>

using namespace example::bank;
using namespace std::chrono_literals;
using kommander::call;

namespace {

constexpr unsigned accounts = 50, load_threads = 8;

struct bank_config : kommander::application_config {
  bank_config() {
    opt_group{custom_options_, "global"}.add(ports, "load", "generate load against these client ports: host:port,...");
  }

  std::string ports;
};

sigset_t stop_signals;
int exit_status = EXIT_SUCCESS; // CAF 0.17 ignores the result of `run`

void await_stop_signal() {
  auto signal = 0;
  sigwait(&stop_signals, &signal);
}

/// Writes the line in one piece, because several threads print.
void print_line(const std::string& line) {
  std::cout << line + "\n" << std::flush;
}

template <class T>
T unwrap(kommander::failure_or<T> found) {
  if (!found)
    throw std::runtime_error{found.error().message};
  return std::move(found).value();
}

void serve(caf::actor_system& system, const kommander::raft_config& config) {
  kommander::durable_options options;
  options.offer_http<account, deposit, transfer, reserve, capture, get_funds>();
  options.on_effect<mail>([](const mail& message, const kommander::effect_info& info) {
    print_line("mail " + info.id + " to " + info.actor.name + ": " + std::to_string(message.cents)
               + " cents have arrived");
  });
  auto bank = unwrap(kommander::spawn_durable<account>(system, config, options));
  print_line("the bank is up");
  await_stop_signal();
  unwrap(call(bank.node(), kommander::stop{}));
}

std::string name_of(std::uint64_t number) {
  return "customer-" + std::to_string(number % accounts);
}

std::int64_t total_balance(const kommander::durable_client& bank) {
  std::int64_t sum = 0;
  for (unsigned i = 0; i < accounts; ++i) {
    auto balance = unwrap(call(bank.actor<account>(name_of(i)), get_funds{}));
    sum += balance.available + balance.reserved;
  }
  return sum;
}

void transfer_until_signal(const kommander::durable_client& bank) {
  std::atomic<std::uint64_t> transfers = 0;
  auto work = [&](std::stop_token end, unsigned seed) {
    for (std::mt19937_64 random{seed}; !end.stop_requested();) {
      transfer order{name_of(random()), static_cast<std::int64_t>(1 + random() % 100)};
      if (auto sent = call(bank.actor<account>(name_of(random())), order); !sent)
        print_line("a transfer has failed: " + sent.error().message); // the total holds whatever the outcome
      else if (auto count = ++transfers; count % 500 == 0)
        print_line(std::to_string(count) + " transfers");
    }
  };
  std::vector<std::jthread> threads;
  for (unsigned i = 0; i < load_threads; ++i)
    threads.emplace_back(work, i);
  await_stop_signal();
}

void generate_load(caf::actor_system& system, const std::string& addresses) {
  kommander::client_config config;
  std::istringstream list{addresses};
  for (std::string each; std::getline(list, each, ',');)
    config.nodes.push_back({.address = unwrap(kommander::parse_endpoint(each))});
  auto bank = unwrap(kommander::connect_durable(system, config));
  for (unsigned i = 0; i < accounts; ++i)
    unwrap(call(bank.actor<account>(name_of(i)), deposit{100'000}));
  auto before = total_balance(bank);
  print_line("before: " + std::to_string(before) + " cents in " + std::to_string(accounts) + " accounts");
  transfer_until_signal(bank);
  auto after = total_balance(bank);
  for (auto tries = 0; after < before && tries < 600; ++tries, after = total_balance(bank))
    std::this_thread::sleep_for(100ms); // a credit in flight is in neither account
  print_line("after: " + std::to_string(after) + " cents in " + std::to_string(accounts) + " accounts");
  if (after != before)
    throw std::runtime_error{"the sum of money has changed"};
}

void run(caf::actor_system& system, const bank_config& config) try {
  if (config.ports.empty())
    serve(system, config.raft);
  else
    generate_load(system, config.ports);
} catch (const std::exception& error) {
  std::cerr << error.what() << std::endl;
  exit_status = EXIT_FAILURE;
}

} // namespace

int main(int argc, char** argv) {
  sigemptyset(&stop_signals);
  sigaddset(&stop_signals, SIGTERM);
  sigaddset(&stop_signals, SIGINT);
  pthread_sigmask(SIG_BLOCK, &stop_signals, nullptr); // before CAF starts its threads
  return caf::exec_main(run, argc, argv) == EXIT_SUCCESS ? exit_status : EXIT_FAILURE;
}
