/// The library's own routes at the HTTP port.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kommander/config.hpp"
#include "net/http/access.hpp"
#include "net/http/cluster_view.hpp"
#include "net/http/copying.hpp"
#include "net/http/node_access.hpp"
#include "net/http/route_table.hpp"
#include "net/http/values.hpp"

namespace kommander::net {

/// Answers to the probes, which need no token and must therefore cost little. Each of the three kinds has one thread.
class readiness {
public:
  /// Returns a recent diagnosis. With `asks_stop`, it tells whether this node can stop. Throws `problem`.
  std::shared_ptr<const diagnosis> look(const node_access& node, bool asks_stop);

  /// Returns `node_status::log_failure`. Throws `problem` if the node has ended.
  std::string log_failure(const node_access& node);

private:
  using clock = std::chrono::steady_clock;

  struct answer {
    std::shared_ptr<const diagnosis> found;
    std::optional<problem> failed;
    clock::time_point next_look{};
  };

  answer plain_, with_stop_;
  std::string log_failure_;
  clock::time_point next_liveness_{};
};

/// Threads for handlers that block.
struct http_lanes {
  work_lane liveness, readiness, can_stop;
  work_lane views{4};
  work_lane changes{16, 256};
  work_lane copies{admission_control::copies_max, 256};
  work_lane copy_pieces{admission_control::copies_max};

  void finish();
};

struct http_services {
  const node_access& node;
  readiness& ready;
  cluster_watch& watch;
  port_copies& copies;
  http_lanes& lanes;
  const route_table& routes;
  const raft_config& config;
};

/// A request with its checked parts.
struct http_question {
  std::map<std::string, std::string> query;
  std::vector<std::string> path; ///< Values of the placeholders.
  request_body body;
  std::shared_ptr<http_reply> reply; ///< For a handler that returns `answered_later`.
  caller sender;

  /// Returns the partition in the path. Throws `problem`.
  [[nodiscard]] partition_id partition() const {
    return partition_id{id_in_path(path.at(0))};
  }
};

/// Status of an `http_answer` if the handler has passed the reply on.
inline constexpr int answered_later = 0;

struct http_answer {
  int status = 200;
  std::string content = {};
  std::string type = "application/json";
  std::vector<std::pair<std::string, std::string>> headers = {};
  /// Returns the next piece of a body that has no known length; it may be empty. Unset: the body is complete. After an
  /// exception, the visitor sees that the body is incomplete.
  std::function<std::optional<std::string>()> next = {};
};

/// Kind of a handler. All but the first one block, and have a lane.
enum class http_work : std::uint8_t { instant, liveness, readiness, view, change, copy };

/// Short form of an `http_route`.
struct own_route {
  std::string_view method;
  std::string_view path;
  access_right right;
  http_work work;
  http_answer (*answer)(const http_services& services, const http_question& question); ///< Throws `problem`.
  std::string_view fields; ///< Of the body, or with GET of the query, in the notation of schemas.hpp.
  std::string_view result; ///< Type of the JSON answer in this notation, or another media type.
  std::string_view summary;
};

std::span<const own_route> reading_routes();
std::span<const own_route> changing_routes();
std::span<const own_route> copying_routes();

/// Streams the events of the node, first its present state.
http_answer send_events(const http_services& services, const http_question& question);

/// Returns the library's routes, and the `added` ones. `services` may be null if the table serves no request.
failure_or<route_table> all_routes(const http_services* services, const raft_config& config,
                                   std::vector<http_route> added, bool has_private_log = false);

} // namespace kommander::net
