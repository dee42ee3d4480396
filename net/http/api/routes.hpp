/// The library's built-in HTTP routes.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kommander/config.hpp"
#include "net/http/api/cluster_monitor.hpp"
#include "net/http/api/json.hpp"
#include "net/http/api/node_access.hpp"
#include "net/http/server/access.hpp"
#include "net/http/server/route_table.hpp"

namespace kommander::net {

/// Caches probe results: probes need no token, so they must be cheap. Each of the three kinds has one thread.
class probe_cache {
public:
  /// Returns a recent diagnosis. With `checks_stop`, it includes whether this node can stop. Throws `problem`.
  std::shared_ptr<const diagnosis> recent_diagnosis(const node_access& node, bool checks_stop);

  /// Returns why the node needs a restart, or an empty string. Throws `problem` if the node has stopped.
  std::string restart_reason(const node_access& node);

private:
  using clock = std::chrono::steady_clock;

  struct cached_diagnosis {
    std::shared_ptr<const diagnosis> found;
    std::optional<http_failure> failed;
    clock::time_point next_refresh{};
  };

  cached_diagnosis readiness_cache_, can_stop_cache_;
  std::string restart_reason_;
  clock::time_point next_liveness_check_at_{};
};

/// Thread pools for blocking handlers, keyed by client. A connection has at most one live job, which bounds the queues.
struct http_pools {
  blocking_pool liveness, readiness, can_stop;
  blocking_pool views{{.threads_max = 4, .serial_by_key = false}};
  blocking_pool changes{{.threads_max = 16, .queued_weight_max = 256, .serial_by_key = false}};
  blocking_pool copies{
    {.threads_max = admission_control::copies_max, .queued_weight_max = 256, .serial_by_key = false}};
  blocking_pool copy_chunks{{.threads_max = admission_control::copies_max, .serial_by_key = false}};

  void finish();
};

class archive_lease;

/// The port's active copies and holds. Thread-safe.
struct copy_registry {
  admission_ptr admission;
  std::mutex mutex; ///< Guards `holds` and `archives`.
  /// Actors that retain entries between a client's copies, by hold number.
  std::map<std::uint64_t, caf::actor> holds;
  /// By credential and name. Each is owned by its actor, and so ends with its lease.
  std::map<std::pair<std::string, std::string>, std::weak_ptr<archive_lease>> archives;
};

struct http_services {
  const node_access& node;
  probe_cache& probes;
  cluster_monitor& monitor;
  copy_registry& copies;
  http_pools& pools;
  const route_table& routes;
  const raft_config& config;
};

/// A parsed and validated request.
struct api_request {
  std::map<std::string, std::string> query;
  std::vector<std::string> path; ///< Values of the placeholders.
  request_body body;
  std::shared_ptr<http_reply> reply; ///< For a handler that returns `deferred_response`.
  caller sender;

  /// Returns the partition in the path. Throws `problem`.
  [[nodiscard]] partition_id partition() const {
    return partition_id{parse_id(path.at(0))};
  }
};

/// Status of an `api_response` whose handler responds later through `api_request::reply`.
inline constexpr int deferred_response = 0;

struct api_response {
  int status = 200;
  std::string content = {};
  std::string type = "application/json";
  std::vector<std::pair<std::string, std::string>> headers = {};
  /// For a streamed body: returns the next chunk, which may be empty, or nothing at the end. If it throws, the client
  /// sees a truncated body.
  std::function<std::optional<std::string>()> next = {};
};

/// All kinds except the first block, and run on their own thread pool.
enum class handler_kind : std::uint8_t { nonblocking, liveness, readiness, view, change, copy };

/// Short form of an `http_route`.
struct builtin_route {
  std::string_view id; ///< The OpenAPI `operationId`, which names the function in a generated client.
  std::string_view method;
  std::string_view path;
  access_level permission;
  handler_kind kind;
  api_response (*handler)(const http_services& services, const api_request& request); ///< Throws `problem`.
  std::string_view fields; ///< Body fields, or query parameters for GET, in the notation of schemas.hpp.
  std::string_view result; ///< JSON response type in the same notation, or another media type.
  std::string_view summary;
  bool allows_backup = false; ///< See `http_route::allows_backup`.
  bool is_periodic = false;   ///< True if an archive calls it every second, so that audit lines would drown all others.
};

std::span<const builtin_route> status_routes();
std::span<const builtin_route> data_routes();
std::span<const builtin_route> admin_routes();
std::span<const builtin_route> backup_routes();

/// Serves a file of the console.
api_response show_console(const http_services& services, const api_request& request);

/// Streams the node's events, starting with its current state.
api_response send_events(const http_services& services, const api_request& request);

/// Returns the built-in routes plus `added`. `services` may be null if the table will not serve requests.
failure_or<route_table> all_routes(const http_services* services, const raft_config& config,
                                   std::vector<http_route> added, bool has_private_log = false);

/// Returns the schemas of the status routes' responses, by name.
json status_schemas();

} // namespace kommander::net
