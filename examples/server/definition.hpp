/// How kommander-server differs from any other service.
#pragma once

#include <kommander/service.hpp>

inline const kommander::service_machine kv_machine{.name = "kv", .has_store = true};

inline kommander::service_definition server_definition() {
  kommander::raft_config defaults;
  defaults.split_bytes = std::uint64_t{256} << 20;
  defaults.history_bytes_max = std::uint64_t{64} << 20;   // watches resume from these entries
  defaults.node_queue_bytes_max = std::size_t{128} << 20; // see docs/operations/sizing.md
  return {.description = "A node of a replicated key-value store.\n"
                         "Without options, it is a single node at 127.0.0.1, with port 7101 for kommanderctl and port "
                         "7201 for HTTP.",
          .version = KOMMANDER_VERSION,
          .defaults = defaults,
          .machine = kv_machine,
          .opens_local_ports = true,
          .logs_to_stdout = true};
}
