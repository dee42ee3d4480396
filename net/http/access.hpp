/// Rights at the HTTP port, and the protection against web pages of other sites.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "kommander/config.hpp"
#include "net/http/problem.hpp"

namespace kommander::net {

struct access_rules {
  auth_mode mode = auth_mode::disabled;
  client_rights rights = client_rights::administration;
  bool encrypted = false;      ///< True if the port uses TLS.
  std::string token;           ///< Empty: none.
  std::set<std::string> hosts; ///< Names of this node, besides addresses and localhost.
};

/// `name` is in lower case. Empty: the request lacks the header.
std::string header_of(const http_request& request, const std::string& name);

/// Returns the reason to refuse a request; unset: it is allowed. `has_certificate`: true if the client has shown one.
std::optional<problem> refuse_request(const http_request& request, http_right needed, const access_rules& rules,
                                      bool has_certificate);

} // namespace kommander::net
