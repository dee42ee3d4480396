#include "actors/service/systemd.hpp"

#include <dlfcn.h>
#include <unistd.h>

#include <condition_variable>
#include <cstdlib>
#include <iostream>

namespace kommander::server {

namespace {

/// How often the node is polled until it is ready.
constexpr std::chrono::milliseconds poll_interval{200};

using notify_function = int (*)(int unsets_environment, const char* state);

/// Returns `sd_notify`, or null. libsystemd and its dependencies cost memory, so only a service loads them.
notify_function load_notify() {
  if (std::getenv("NOTIFY_SOCKET") == nullptr)
    return nullptr;
  auto* library = dlopen("libsystemd.so.0", RTLD_LAZY);
  auto* found = library != nullptr ? dlsym(library, "sd_notify") : nullptr;
  if (found == nullptr)
    std::cerr << "systemd cannot learn that this node is ready: " << dlerror() << "; install libsystemd0\n";
  return reinterpret_cast<notify_function>(found);
}

/// Returns false if this process does not run as a service.
bool notify(const std::string& state) {
  static const auto send = load_notify();
  if (send != nullptr)
    send(0, state.c_str());
  return send != nullptr;
}

/// Returns why the node is not ready.
std::string blocker_in(const diagnosis& found) {
  for (const auto& partition : found.partitions)
    if (found.blocker.empty() && !partition.blocker.empty())
      return "partition " + to_string(partition.partition) + " " + partition.blocker;
  return found.blocker;
}

/// Status updates only trigger the check. The weak reference lets the node terminate.
status_listener::behavior_type await_readiness(status_listener::pointer self, caf::weak_actor_ptr node) {
  return {[=](const status_changed&) {
    auto seen = self->make_response_promise<status_seen>();
    auto on_diagnosis = [=](const diagnosis& found) mutable {
      seen.deliver(status_seen{});
      if (!found.is_ready()) {
        notify("STATUS=Not ready: " + escaped(blocker_in(found)));
        return;
      }
      notify("READY=1\nSTATUS=The node has joined, and its replicas have caught up");
      self->quit();
    };
    ask(self, caf::actor_cast<raft_actor>(caf::actor_cast<caf::strong_actor_ptr>(node)), get_diagnosis{}, on_diagnosis,
        [=](const caf::error&) mutable { seen.deliver(status_seen{}); });
    return seen;
  }};
}

/// Returns how long systemd waits for a keepalive before it kills this process. 0: no watchdog.
std::chrono::milliseconds watchdog_timeout() {
  const auto* time = std::getenv("WATCHDOG_USEC");
  const auto* process = std::getenv("WATCHDOG_PID");
  if (time == nullptr || (process != nullptr && process != std::to_string(::getpid())))
    return {};
  return std::chrono::milliseconds{std::strtoll(time, nullptr, 10) / 1000};
}

} // namespace

std::jthread feed_watchdog(const raft_actor& node) {
  auto interval = watchdog_timeout() / 4;
  if (interval.count() <= 0)
    return {};
  return std::jthread{[node, interval](const std::stop_token& stopping) {
    std::mutex mutex;
    std::unique_lock lock{mutex};
    std::condition_variable_any wakeup;
    for (auto was_silent = false; !stopping.stop_requested();) {
      auto due = std::chrono::steady_clock::now() + interval;
      auto response = call(node, get_membership{}, interval);
      if (response)
        notify(was_silent ? "WATCHDOG=1\nSTATUS=The node responds again" : "WATCHDOG=1");
      else if (!stopping.stop_requested())
        notify("STATUS=The node does not respond: " + escaped(response.error().message));
      was_silent = !response;
      wakeup.wait_until(lock, stopping, due, [] { return false; });
    }
  }};
}

void report_readiness(caf::actor_system& system, const raft_actor& node) {
  if (notify("STATUS=The node starts"))
    caf::anon_send(
      node, subscribe_status{system.spawn(await_readiness, caf::actor_cast<caf::weak_actor_ptr>(node)), poll_interval});
}

void report_stop() {
  notify("STOPPING=1\nSTATUS=The node is transferring leadership");
}

} // namespace kommander::server
