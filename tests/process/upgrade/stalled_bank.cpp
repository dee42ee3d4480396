/// A bank that accepts work but finishes none, so that a test knows exactly what is open when it stops. from_previous.sh
/// compiles it in the tree of release 0.10.0.
#include "examples/durable/bank.hpp"

#include <kommander/kommander.hpp>

#include <unistd.h>

#include <csignal>
#include <iostream>

namespace bank = example::bank;

namespace stalled {

namespace detail = kommander::detail;

struct no_fields {};
KOMMANDER_FIELDS(no_fields)

/// Fails like a release that lacks the message's fields, so the message waits for one that knows them.
kommander::bytes stall(detail::durable_object&, const kommander::bytes& payload, const detail::call_outcome&,
                       detail::invocation& in) {
  detail::unpack<no_fields>(payload, in);
  return {};
}

/// Returns the real bank's types, and so its schema, with handlers that leave credits and timers open.
std::vector<detail::durable_type> stalled_types() {
  auto types = detail::describe_all<bank::account>();
  for (auto& handler : types.front().handlers)
    if (handler.message == "credit" || handler.message == "expire")
      handler.run = stall;
  return types;
}

sigset_t stop_signals;

void run(caf::actor_system& system, const kommander::application_config& config) {
  kommander::durable_options options;
  options.offer_http<bank::account, bank::deposit, bank::transfer, bank::reserve, bank::get_funds>();
  options.on_effect<bank::mail>([](const bank::mail&, const kommander::effect_info& info) {
    std::cout << "attempt " + info.id + " to " + info.actor.name + ":\n" << std::flush;
    while (info.actor.name == "hanging")
      pause();
    throw std::runtime_error{"the mail server is down"};
  });
  auto node = detail::spawn_durable(system, config.raft, stalled_types(), options).value();
  auto signal = 0;
  sigwait(&stop_signals, &signal);
  std::_Exit(kommander::call(node.node(), kommander::stop{}) ? EXIT_SUCCESS : EXIT_FAILURE); // cannot join the effect
}

} // namespace stalled

int main(int argc, char** argv) {
  sigemptyset(&stalled::stop_signals);
  sigaddset(&stalled::stop_signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &stalled::stop_signals, nullptr);
  return caf::exec_main(stalled::run, argc, argv);
}
