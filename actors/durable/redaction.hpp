/// Keeps internal texts from callers without the grant `inspect`: exceptions, the errors of effects, an operator's reasons,
/// and the names of other actors. Such a caller gets the status, and a reference under which this node logs the text.
#pragma once

#include "kommander/proposals.hpp"

namespace kommander::durable {

/// Returns the error itself if it is the application's rejection, or concerns only the caller's own request.
failure redact_error(failure error);

/// Does the same for each error in the result of a client's `host_task`.
void redact_task_result(const worker_request& request, worker_result& result);

} // namespace kommander::durable
