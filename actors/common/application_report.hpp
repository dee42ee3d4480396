/// Makes the report of an application safe for the status and the metrics. Pure.
#pragma once

#include <string>

#include "kommander/diagnosis.hpp"

namespace kommander {

/// Returns the report within its limits, with valid names and texts. A last problem names the first part that is left out.
application_report checked_report(const application_report& given);

/// Returns a report without figures. `what` continues the sentence "The function raft_parts::report".
application_report failed_report(const std::string& what);

std::string metric_name_of(const figure_table& table, const figure_column& column);

} // namespace kommander
