/// Checks a history of the mixed workload against the guarantees in docs/reference/durable-actors.md.
#pragma once

#include "tests/support/mix/history.hpp"

namespace kommander::mix {

/// One sentence for each.
using complaints = std::vector<std::string>;

/// Returns the messages, outcomes and timers that these journals still owe. An ask owes nothing while it rightly waits for
/// a version or a promise.
complaints find_unfinished(const std::vector<journal>& journals);

/// Returns the violations in the history of a run that has ended.
complaints find_violations(const history& given);

} // namespace kommander::mix
