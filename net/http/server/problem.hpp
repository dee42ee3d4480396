/// HTTP errors as `application/problem+json` (RFC 9457).
#pragma once

#include <string>

#include "kommander/http.hpp"
#include "kommander/status.hpp"

namespace kommander::net {

/// An error response. Handlers throw it, and the server catches it.
struct http_failure {
  int http = 500; ///< HTTP status.
  status code = status::errored;
  std::string reason;                       ///< Names the value, the rule and the remedy.
  std::uint64_t first_index = 0;            ///< First index still in the log, or 0 if not relevant.
  std::string allowed = {};                 ///< For 405: the allowed methods.
  std::chrono::milliseconds retry_after{0}; ///< Suggested delay before a retry, or 0 if there is none.
};

http_failure problem_of(const failure& cause);

/// Returns the error for invalid input.
http_failure bad_input(std::string reason, int http = 400);

std::string_view to_string(proposal_outcome x) noexcept;

http_response problem_response(const http_failure& cause);

} // namespace kommander::net
