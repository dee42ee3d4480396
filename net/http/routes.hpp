/// The requests that the HTTP port answers.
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
#include "net/http/values.hpp"

namespace kommander::net {

/// Answers to the probes, which need no token and must therefore cost little.
class readiness {
public:
  /// Returns a recent diagnosis. With `asks_stop`, it tells whether this node can stop. Throws `problem`.
  std::shared_ptr<const diagnosis> look(const node_access& node, bool asks_stop);

  /// Returns `node_status::log_failure`. Throws `problem` if the node has ended.
  std::string log_failure(const node_access& node);

private:
  using clock = std::chrono::steady_clock;

  struct answer {
    std::mutex mutex; ///< Protects the fields below, and is locked while the node is asked.
    std::shared_ptr<const diagnosis> found;
    clock::time_point next_look{};

    std::shared_ptr<const diagnosis> keep(diagnosis latest);
  };

  answer plain_, with_stop_;
  std::mutex liveness_mutex_; ///< Protects the fields below.
  std::string log_failure_;
  clock::time_point next_liveness_{};
};

struct http_services {
  const node_access& node;
  readiness& ready;
  cluster_watch& watch;
  port_copies& copies;
  const raft_config& config;
};

/// A request with its checked parts.
struct http_question {
  const httplib::Request& request;
  std::vector<std::string> path; ///< Parts of the path that stand for {} in the route.
  request_body body;

  /// Returns the partition in the path. Throws `problem`.
  [[nodiscard]] partition_id partition() const {
    return partition_id{id_in_path(path.at(0))};
  }
};

struct http_answer {
  int status = 200;
  std::string content;
  std::string type = "application/json";
  std::vector<std::pair<std::string, std::string>> headers = {};
  /// Returns the next piece of a body that has no known length; it may be empty. Unset: the body is complete. After an
  /// exception, the visitor sees that the body is incomplete.
  std::function<std::optional<std::string>()> next = {};
};

struct http_route {
  std::string_view method; ///< "GET" includes "HEAD".
  std::string_view path;   ///< {} stands for one part.
  http_right right;
  std::string_view fields; ///< Names of the fields in the body.
  /// Throws `problem`. Null: the connection becomes an event stream.
  http_answer (*answer)(const http_services& services, const http_question& question);
};

std::span<const http_route> reading_routes();
std::span<const http_route> changing_routes();
std::span<const http_route> copying_routes();

struct found_route {
  const http_route* route = nullptr;
  std::vector<std::string> path;
};

/// Throws `problem`: there is no such path, or it needs another method.
found_route find_route(const std::string& method, const std::string& path);

} // namespace kommander::net
