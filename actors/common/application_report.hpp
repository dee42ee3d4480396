/// Sanitizes the application's report for use in the status and metrics. Pure.
#pragma once

#include <functional>
#include <string>

#include "kommander/diagnosis.hpp"

namespace kommander {

/// Enforces the size limits and validates names and strings. Appends a problem that names the first part dropped.
application_report sanitize_report(const application_report& report);

/// Returns a report without metrics. `what` continues the sentence "The function raft_parts::report".
application_report failed_report(const std::string& what);

/// Turns an exception into a `failed_report`.
application_report call_report(const std::function<application_report()>& report);

std::string metric_name_of(const metric_table& table, const metric_column& column);

} // namespace kommander
