#include "kommander/status.hpp"

namespace kommander {

namespace {

struct status_row {
  std::string_view name;
  retry policy;
};

/// The switch has no default, so that the compiler flags a new status without a row.
status_row row_of(status code) noexcept {
  switch (code) {
    case status::success: return {"success", retry::never};
    case status::errored: return {"errored", retry::see_reason};
    case status::node_is_not_leader: return {"node_is_not_leader", retry::other_node};
    case status::leader_in_old_term: return {"leader_in_old_term", retry::other_node};
    case status::leader_already_elected: return {"leader_already_elected", retry::other_node};
    case status::logs_from_another_leader: return {"logs_from_another_leader", retry::other_node};
    case status::active_proposal: return {"active_proposal", retry::after_change};
    case status::proposal_not_found: return {"proposal_not_found", retry::after_change};
    case status::proposal_timeout: return {"proposal_timeout", retry::only_with_session};
    case status::replication_failed: return {"replication_failed", retry::only_with_session};
    case status::pending: return {"pending", retry::only_with_session};
    case status::proposal_queue_full: return {"proposal_queue_full", retry::after_backoff};
    case status::restore_in_progress: return {"restore_in_progress", retry::other_node};
    case status::partition_moved: return {"partition_moved", retry::after_new_map};
    case status::stale_membership: return {"stale_membership", retry::after_change};
    case status::concurrent_membership_change: return {"concurrent_membership_change", retry::after_change};
    case status::insufficient_voters: return {"insufficient_voters", retry::after_change};
    case status::log_mismatch: return {"log_mismatch", retry::after_change};
    case status::snapshot_required: return {"snapshot_required", retry::after_change};
    case status::operation_cancelled: return {"operation_cancelled", retry::only_with_session};
    case status::follower_wal_saturated: return {"follower_wal_saturated", retry::after_backoff};
    case status::member_not_found: return {"member_not_found", retry::after_change};
    case status::drain_in_progress: return {"drain_in_progress", retry::after_change};
    case status::not_hosted: return {"not_hosted", retry::other_node};
    case status::payload_too_large: return {"payload_too_large", retry::never};
    case status::unknown_partition: return {"unknown_partition", retry::after_new_map};
    case status::stopping: return {"stopping", retry::other_node};
    case status::storage_failed: return {"storage_failed", retry::only_with_session};
    case status::invalid_argument: return {"invalid_argument", retry::never};
    case status::unauthorized: return {"unauthorized", retry::never};
    case status::session_expired: return {"session_expired", retry::new_session};
    case status::transfer_in_progress: return {"transfer_in_progress", retry::same_node};
    case status::disk_full: return {"disk_full", retry::after_change};
    case status::rejected: return {"rejected", retry::never};
    case status::result_lost: return {"result_lost", retry::never};
    case status::no_worker: return {"no_worker", retry::same_node};
    case status::worker_failed: return {"worker_failed", retry::never};
    case status::term_changed: return {"term_changed", retry::never};
    case status::partly_applied: return {"partly_applied", retry::only_with_session};
    case status::unknown_fields: return {"unknown_fields", retry::see_reason};
    case status::not_found: return {"not_found", retry::never};
    case status::handler_failed: return {"handler_failed", retry::never};
    case status::suspended: return {"suspended", retry::after_change};
    case status::key_conflict: return {"key_conflict", retry::never};
    case status::schema_conflict: return {"schema_conflict", retry::never};
    case status::version_conflict: return {"version_conflict", retry::never};
    case status::accepted: return {"accepted", retry::never};
    case status::not_yet: return {"not_yet", retry::after_change};
    case status::workflow_failed: return {"workflow_failed", retry::never};
    case status::broken_promise: return {"broken_promise", retry::never};
    case status::lock_conflict: return {"lock_conflict", retry::after_backoff};
    case status::index_not_ready: return {"index_not_ready", retry::after_change};
  }
  return {"invalid", retry::only_with_session};
}

class missing_value : public std::bad_variant_access {
public:
  explicit missing_value(std::string message) : message_{std::move(message)} {
    // nop
  }

  const char* what() const noexcept override {
    return message_.c_str();
  }

private:
  std::string message_;
};

} // namespace

void detail::throw_missing_value(const failure& reason) {
  throw missing_value{"the result has no value, but the error " + std::string{to_string(reason.code)} + ": "
                      + reason.message + ". Check ok() before using the value"};
}

std::string_view to_string(status code) noexcept {
  return row_of(code).name;
}

bool is_valid(status code) noexcept {
  return to_string(code) != "invalid";
}

retry retry_of(status code) noexcept {
  return row_of(code).policy;
}

proposal_outcome outcome(status code) noexcept {
  if (code == status::success || code == status::accepted || code == status::workflow_failed
      || code == status::broken_promise)
    return proposal_outcome::applied;
  if (code == status::rejected)
    return proposal_outcome::rejected;
  auto is_unknown = code == status::result_lost || code == status::worker_failed || code == status::key_conflict
                    || retry_of(code) == retry::only_with_session || retry_of(code) == retry::new_session;
  return is_unknown ? proposal_outcome::unknown : proposal_outcome::not_applied;
}

} // namespace kommander
