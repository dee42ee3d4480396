#include "service.hpp"

#include <dlfcn.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>

namespace server {

using namespace kommander;

namespace {

/// Time between two looks at the node until it is ready.
constexpr std::chrono::milliseconds look_interval{200};

using notify_function = int (*)(int unsets_environment, const char* state);

/// Returns `sd_notify`, or null. Only a service loads libsystemd, because it takes memory with the libraries that it needs.
notify_function load_notify() {
  if (std::getenv("NOTIFY_SOCKET") == nullptr)
    return nullptr;
  auto* library = dlopen("libsystemd.so.0", RTLD_LAZY);
  auto* found = library != nullptr ? dlsym(library, "sd_notify") : nullptr;
  if (found == nullptr)
    std::cerr << "systemd cannot learn that this node is ready: " << dlerror() << "; install libsystemd0\n";
  return reinterpret_cast<notify_function>(found);
}

/// Returns false if this process is no service.
bool notify(const std::string& state) {
  static const auto send = load_notify();
  if (send != nullptr)
    send(0, state.c_str());
  return send != nullptr;
}

bool can_serve(const partition_status& partition) {
  return partition.failure.empty() && partition.leader.id && partition.restored;
}

status_listener::behavior_type await_readiness(status_listener::pointer self) {
  return {[self](const status_changed& now) {
    const auto& all = now.status.partitions;
    auto serving = std::ranges::count_if(all, can_serve);
    if (!all.empty() && serving == std::ssize(all)) {
      notify("READY=1\nSTATUS=All partitions on this node have a leader");
      self->quit();
    } else {
      notify("STATUS=" + std::to_string(serving) + " of " + std::to_string(all.size())
             + " partitions on this node can serve; the log names the reason");
    }
    return status_seen{};
  }};
}

} // namespace

void report_readiness(caf::actor_system& system, const raft_actor& node) {
  if (notify("STATUS=The node starts"))
    caf::anon_send(node, subscribe_status{system.spawn(await_readiness), look_interval});
}

void report_stop() {
  notify("STOPPING=1\nSTATUS=The node hands over its leaderships");
}

} // namespace server
