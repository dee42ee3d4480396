/// Carries `lock_conflict` and `index_not_ready` from a host to its caller. Free of CAF.
///
/// Nodes and clients of release 0.11 reject a status that they do not know, and a host cannot tell which release a client
/// runs. So both travel as an older status, with their name as the code of the reason: "lock_conflict: …". That form is frozen.
#pragma once

#include <string>
#include <string_view>

#include "kommander/status.hpp"

namespace kommander::durable {

/// Returns the reason for a `no_worker` or `proposal_queue_full` that stands for `cause`.
inline std::string with_cause(status cause, std::string_view reason) {
  return std::string{to_string(cause)}.append(": ").append(reason);
}

/// Reverses `with_cause`. Other statuses stay as they are, because an application can write their reasons.
inline failure reveal_cause(failure error) {
  if (error.code != status::no_worker && error.code != status::proposal_queue_full)
    return error;
  for (auto cause : {status::lock_conflict, status::index_not_ready})
    if (auto code = with_cause(cause, ""); error.message.starts_with(code))
      return {cause, error.message.substr(code.size()), error.retry_after};
  return error;
}

} // namespace kommander::durable
