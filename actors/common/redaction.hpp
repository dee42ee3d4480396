/// Removes the details of the application's problems, which may name any actor and quote any exception. Both ports apply
/// this to a status or diagnosis on its way out. Pure.
#pragma once

#include <string>

#include "actors/common/application_report.hpp"
#include "kommander/config.hpp"

namespace kommander {

enum class problem_details : std::uint8_t { redacted, shown };

/// A limited credential gets no details, because one text can describe several actors.
inline problem_details problem_details_for(const caller& x) noexcept {
  return x.may_inspect() && !x.is_limited() ? problem_details::shown : problem_details::redacted;
}

inline constexpr auto redacted_remedy = "For the details, read a node's log, or use a credential with the permission "
                                        "administer or the grant inspect without limits.";

inline constexpr auto redacted_restart_reason = "the node needs a restart; the details need the grant inspect";

inline std::string redacted_text(finding_code code) {
  return "The application has a problem: " + std::string{to_string(code)} + ".";
}

/// Copies only what is known to be harmless, so that a new field stays hidden.
inline finding redact(finding x) {
  if (!is_from_application(x.code) && x.code != finding_code::worker_failing)
    return x;
  return {x.code, x.severity, x.node, std::move(x.partitions), redacted_text(x.code), redacted_remedy};
}

inline diagnosis redact(diagnosis x) {
  for (auto& each : x.findings)
    each = redact(std::move(each));
  return x;
}

inline node_status redact(node_status x) {
  for (auto& each : x.application.problems)
    each =
      reported_problem{.subject = {}, .text = redacted_text(each.code), .remedy = redacted_remedy, .code = each.code};
  for (auto& each : x.worker_problems)
    each.text = redacted_text(finding_code::worker_failing);
  if (!x.application.restart_reason.empty())
    x.application.restart_reason = redacted_restart_reason;
  return x;
}

/// Returns as much of a finding, diagnosis or status as `details` allows.
template <class T>
T visible_part(T x, problem_details details) {
  if (details == problem_details::shown)
    return x;
  return redact(std::move(x));
}

} // namespace kommander
