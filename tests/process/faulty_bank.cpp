// A release of the example bank with bugs. An account's name selects how it fails when money arrives.
#include <sys/resource.h>

#include <csignal>
#include <iostream>
#include <thread>

#include "examples/durable/bank.hpp"
#include "kommander/service.hpp"

namespace faulty {

using namespace example::bank;

volatile bool is_endless = true;
int* volatile null_pointer = nullptr;

int recurse(const volatile char* caller) {
  volatile char frame[1024] = {*caller};
  return is_endless ? recurse(frame) + frame[0] : 0;
}

void fail(const std::string& name) {
  if (name == "null")
    *null_pointer = 1;
  if (name == "division")
    std::raise(SIGFPE); // not every CPU traps on a division by zero
  if (name == "glutton")
    std::raise(SIGKILL); // as the OOM killer would
  if (name == "overflow")
    recurse("");
  if (name == "exit") {
    // Other threads keep running while `exit` destroys static objects, so one of them may crash.
    std::atexit([] { std::thread{[] { std::abort(); }}.join(); });
    std::exit(0);
  }
  if (name.starts_with("abort"))
    std::abort();
  while (name.starts_with("hang") && is_endless)
    std::this_thread::sleep_for(std::chrono::seconds{1});
}

struct account : example::bank::account {
  using example::bank::account::on;

  /// A destructor has no context, and so no name. Its trigger is far more money than the random load deposits.
  ~account() {
    if (balance == 1'000'000'000)
      std::abort();
  }

  /// The credit is a message here, so that it waits for a suspended receiver.
  std::int64_t on(const transfer& order, kommander::context& here) {
    if (order.cents > balance)
      throw kommander::rejection{"not enough money"};
    here.send<account>(order.to, credit{order.cents});
    return balance -= order.cents;
  }

  void on(const credit& order) = delete;

  void on(const credit& order, kommander::context& here) {
    balance += order.cents;
    fail(here.name());
  }
};
KOMMANDER_FIELDS(account, balance, reservations)
KOMMANDER_DURABLE(account, deposit, transfer, credit, reserve, capture, expire, get_funds)

void run(kommander::service& app) {
  rlimit no_core_dumps{};
  ::setrlimit(RLIMIT_CORE, &no_core_dumps);
  kommander::durable_options options;
  options.handler_timeout = std::chrono::seconds{std::stoi(app.option("handler-seconds"))};
  options.suspension_threshold = 6;
  options.on_effect<mail>([](const mail& news, const kommander::effect_info& about) {
    fail(about.actor.name);
    if (about.actor.name == "slow mail") {
      std::cout << "sending a slow mail" << std::endl;
      std::this_thread::sleep_for(kommander::service_definition{}.stop_timeout + std::chrono::seconds{2});
    }
    std::cout << "mail " + about.id + " to " + about.actor.name + ": " + std::to_string(news.cents) + " cents\n"
              << std::flush;
  });
  app.start_durable<account>(options);
  app.serve();
}

} // namespace faulty

KOMMANDER_MAIN(faulty::run, .options = {{"handler-seconds", "N", "The handler timeout.", "3"}})
