/// Sanitizes the application's report for use in the status and metrics. Pure.
#pragma once

#include <string>

#include "kommander/diagnosis.hpp"

namespace kommander {

/// True for the codes that come from application reports.
constexpr bool is_from_application(finding_code x) noexcept {
  return x == finding_code::application_problem
         || (x >= finding_code::application_outage && x <= finding_code::restore_paused);
}

/// Enforces the size limits and validates names and strings. Appends a problem that names the first part dropped.
application_report sanitize_report(const application_report& report);

/// Returns the stand-in for a missing report. It keeps the outages of the `last` one, because nothing shows that they are
/// over. `what` continues the sentence "The function raft_parts::report".
application_report failed_report(const std::string& what, const application_report& last);

/// Concatenates the tables and problems. The first restart reason and the first release win.
application_report combine_reports(const std::vector<application_report>& parts);

std::string metric_name_of(const metric_table& table, const metric_column& column);

} // namespace kommander
