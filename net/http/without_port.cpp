// Stub for the HTTP port in builds with KOMMANDER_HTTP=OFF.
#include "actors/caf/http_port.hpp"

namespace kommander {

namespace {

failure missing_http_port(const raft_config& config) {
  return invalid_argument(
    "http_port is " + std::to_string(config.http_port)
    + ", but the library was built with KOMMANDER_HTTP=OFF: build it with ON, or set http_port to 0");
}

} // namespace

// A node calls this function before it opens its log.
failure_or<done> check_http_routes(const raft_config& config, const std::vector<http_route>&) {
  if (config.http_port != 0)
    return missing_http_port(config);
  return done{};
}

bool encrypts_http(const raft_config&) {
  return false;
}

failure_or<endpoint> open_http_port(caf::actor_system&, const raft_actor&, const raft_config& config,
                                    std::vector<http_route>, bool, const std::string&) {
  return missing_http_port(config);
}

} // namespace kommander
