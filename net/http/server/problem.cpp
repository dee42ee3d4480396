#include "net/http/server/problem.hpp"

#include <algorithm>

#include <nlohmann/json.hpp>

namespace kommander::net {

static int http_status_of(status code) noexcept {
  switch (code) {
    case status::success: return 200;
    case status::accepted: return 202;
    case status::invalid_argument: return 400;
    case status::unauthorized: return 403;
    case status::unknown_partition:
    case status::member_not_found:
    case status::not_found:
    case status::proposal_not_found: return 404;
    case status::broken_promise:
    case status::result_lost: return 410;
    case status::payload_too_large: return 413;
    case status::workflow_failed:
    case status::rejected: return 422;
    case status::suspended: return 423; // not 503, or a load balancer would eject the node
    case status::errored:               // a rejection that depends on the state
    case status::active_proposal:
    case status::partition_moved:
    case status::stale_membership:
    case status::concurrent_membership_change:
    case status::insufficient_voters:
    case status::snapshot_required:
    case status::operation_cancelled:
    case status::session_expired:
    case status::term_changed:
    case status::partly_applied:
    case status::unknown_fields:
    case status::key_conflict:
    case status::schema_conflict:
    case status::version_conflict:
    case status::not_yet: // not 504, which proxies count as a fault, nor 408, which browsers retry silently
    case status::drain_in_progress: return 409;
    case status::node_is_not_leader:
    case status::leader_in_old_term:
    case status::transfer_in_progress:
    case status::not_hosted:
    case status::no_worker:
    case status::restore_in_progress:
    case status::proposal_queue_full:
    case status::lock_conflict:
    case status::index_not_ready:
    case status::stopping: return 503;
    case status::proposal_timeout:
    case status::pending: return 504;
    case status::disk_full: return 507;
    default: return 500;
  }
}

http_failure problem_of(const failure& cause) {
  return {http_status_of(cause.code), cause.code, cause.message, 0, {}, cause.retry_after};
}

http_failure bad_input(std::string reason, int http) {
  return {http, http == 401 || http == 403 ? status::unauthorized : status::invalid_argument, std::move(reason)};
}

std::string_view to_string(proposal_outcome x) noexcept {
  constexpr std::string_view names[] = {"applied", "not_applied", "unknown", "rejected"};
  return names[static_cast<std::size_t>(x)];
}

static std::string problem_text(const http_failure& cause) {
  nlohmann::ordered_json result{{"status", cause.http},
                                {"code", kommander::to_string(cause.code)},
                                {"outcome", to_string(outcome(cause.code))},
                                {"reason", cause.reason}};
  if (cause.first_index != 0)
    result["first_index"] = cause.first_index;
  if (cause.retry_after.count() > 0)
    result["retry_after_ms"] = cause.retry_after.count();
  return result.dump(-1, ' ', /*ensure_ascii=*/false, nlohmann::ordered_json::error_handler_t::replace) + "\n";
}

http_response problem_response(const http_failure& cause) {
  http_response result{cause.http, problem_text(cause), "application/problem+json"};
  if (cause.http == 401)
    result.headers.emplace_back("WWW-Authenticate", "Bearer");
  if (cause.http == 503)
    result.headers.emplace_back(
      "Retry-After",
      std::to_string(
        std::max(std::chrono::ceil<std::chrono::seconds>(cause.retry_after), std::chrono::seconds{1}).count()));
  if (!cause.allowed.empty())
    result.headers.emplace_back("Allow", cause.allowed);
  return result;
}

} // namespace kommander::net

namespace kommander {

http_response http_error(const failure& cause, int status) {
  auto chosen = status != 0 ? status : net::http_status_of(cause.code);
  auto is_valid = chosen >= 400 || (chosen == 202 && cause.code == kommander::status::accepted);
  return net::problem_response({is_valid ? chosen : 500, cause.code, cause.message, 0, {}, cause.retry_after});
}

} // namespace kommander
