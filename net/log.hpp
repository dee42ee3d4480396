/// Logger of the network.
#pragma once

#include <chrono>
#include <cstdint>

#include "actors/common/log.hpp"
#include "kommander/types.hpp"

namespace kommander::net {

/// Returns the logger `kommander.net`. Store it for frequent lines, because the look-up takes a lock.
std::shared_ptr<spdlog::logger> network_log();

/// Notes the name of a node for `node_label`. Ids follow from names, so one table serves the whole process.
void remember_node_name(const std::string& name);

/// Returns "node n1" for errors of a handshake, which only carries ids. Unknown name: "node 7".
std::string node_label(node_id id);

/// Admits one log line in five seconds.
class log_limiter {
public:
  /// Returns the number of lines suppressed since the last admitted one, or -1 if this line must be suppressed, too.
  std::int64_t admit();

private:
  std::chrono::steady_clock::time_point next_{};
  std::int64_t held_back_ = 0;
};

} // namespace kommander::net
