/// Routing table for built-in and application routes. Matches requests and generates the OpenAPI document.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "net/http/server/access.hpp"
#include "net/http/server/port.hpp"

namespace kommander::net {

struct served_route {
  http_route route;
  /// Selects the thread pool for a request. Unset or null if the handler does not block.
  std::function<blocking_pool*(const http_request&)> pool = {};
  bool needs_json =
    false; ///< True if a request must have `Content-Type: application/json`. Its audit line shows the body.
};

class route_table {
public:
  /// Errors name the route, the rule and the remedy. `schemas` is the JSON that route descriptions refer to.
  static failure_or<route_table> make(std::vector<served_route> routes, const std::string& schemas);

  /// Checks a request before its body is read, and adds its path, query and sender. Throws `problem`.
  admission admit(request_head& head, const access_rules& rules, presented_credentials proof) const;

  /// Returns the content of `/openapi.json`.
  [[nodiscard]] const std::string& document() const noexcept {
    return document_;
  }

private:
  struct row {
    served_route served;
    std::vector<std::string> parts;         ///< Path segments. "{}" matches one segment, "{...}" the rest.
    std::map<std::string, bool> parameters; ///< Query parameters. True for an array, which may appear several times.
    std::vector<std::string> refused_headers;
  };

  const row& find(request_head& head) const;

  std::vector<row> rows_; ///< Literal segments sort before placeholders.
  std::string document_;
};

} // namespace kommander::net
