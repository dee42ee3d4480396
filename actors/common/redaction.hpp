/// Removes the details of the application's problems, which may name any actor and quote any exception. Both ports apply
/// this to a status, a diagnosis or the result of a query on its way out.
#pragma once

#include <string>

#include "actors/common/application_report.hpp"
#include "actors/common/exception_text.hpp"
#include "kommander/config.hpp"
#include "kommander/proposals.hpp"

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
  if (!is_from_application(x.code) && x.code != finding_code::worker_failing) {
    x.text = hide_exceptions(std::move(x.text));
    return x;
  }
  return {x.code, x.severity, x.node, std::move(x.partitions), redacted_text(x.code), redacted_remedy};
}

inline diagnosis redact(diagnosis x) {
  for (auto& each : x.findings)
    each = redact(std::move(each));
  for (auto& each : x.partitions)
    each.blocker = hide_exceptions(std::move(each.blocker));
  x.blocker = hide_exceptions(std::move(x.blocker));
  x.without.reason = hide_exceptions(std::move(x.without.reason));
  return x;
}

inline partition_status redact(partition_status x) {
  x.failure = hide_exceptions(std::move(x.failure));
  for (auto& each : x.peers)
    each.problem = hide_exceptions(std::move(each.problem));
  return x;
}

inline query_result redact(query_result x) {
  x.reason = move_exceptions_to_log(x.reason);
  return x;
}

inline std::string redact(std::string text) {
  return hide_exceptions(std::move(text));
}

inline node_status redact(node_status x) {
  for (auto& each : x.partitions)
    each = redact(std::move(each));
  for (auto& each : x.application.problems)
    each =
      reported_problem{.subject = {}, .text = redacted_text(each.code), .remedy = redacted_remedy, .code = each.code};
  for (auto& each : x.worker_problems)
    each.text = redacted_text(finding_code::worker_failing);
  if (!x.application.restart_reason.empty())
    x.application.restart_reason = redacted_restart_reason;
  return x;
}

/// Returns as much of a finding, diagnosis, status, result or message as `details` allows.
template <class T>
T visible_part(T x, problem_details details) {
  if (details == problem_details::shown)
    return x;
  return redact(std::move(x));
}

} // namespace kommander
