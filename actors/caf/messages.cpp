#include "kommander/messages.hpp"
#include "kommander/call.hpp"

#include "actors/caf/caf_generation.hpp"
#include "actors/common/node_clock.hpp"
#include "actors/common/times.hpp"

#include <algorithm>

namespace kommander {

hlc_timestamp hybrid_clock::now() const noexcept {
  return shared_ ? shared_->issue(local_time(steady_->now())) : hlc_timestamp{};
}

failure_or<done> hybrid_clock::advance(const hlc_timestamp& seen) const {
  if (!shared_)
    return invalid_argument("this hybrid_clock does not belong to a node; obtain one with get_clock");
  auto at = local_time(steady_->now());
  return shared_->push(seen, shared_->wall_clock(at), at);
}

std::chrono::milliseconds hybrid_clock::uncertainty() const noexcept {
  return shared_ ? shared_->possible_jump() : std::chrono::milliseconds{0};
}

failure_or<done> detail::follow_peer_clock(const hybrid_clock& clock, const hlc_timestamp& seen) {
  auto at = local_time(clock.steady_->now());
  return clock.shared_->follow(seen, clock.shared_->wall_clock(at), at);
}

time_point detail::steady_now(const hybrid_clock& clock) {
  return clock.shared_->steady_now(local_time(clock.steady_->now()));
}

std::string_view to_string(raft_role role) noexcept {
  switch (role) {
    case raft_role::follower: return "follower";
    case raft_role::pre_candidate: return "pre_candidate";
    case raft_role::candidate: return "candidate";
    case raft_role::leader: return "leader";
    case raft_role::failed: return "failed";
  }
  return "invalid";
}

std::string_view to_string(catch_up_state state) noexcept {
  switch (state) {
    case catch_up_state::probing: return "probing";
    case catch_up_state::replicating: return "replicating";
    case catch_up_state::snapshot: return "snapshot";
    case catch_up_state::saturated: return "saturated";
  }
  return "invalid";
}

std::string_view to_string(compaction_blocker blocker) noexcept {
  switch (blocker) {
    case compaction_blocker::none: return "none";
    case compaction_blocker::no_durable_index: return "no_durable_index";
    case compaction_blocker::machine_lags: return "machine_lags";
    case compaction_blocker::hold: return "hold";
    case compaction_blocker::follower: return "follower";
    case compaction_blocker::snapshot: return "snapshot";
    case compaction_blocker::write_failed: return "write_failed";
  }
  return "invalid";
}

std::string_view to_string(snapshot_progress progress) noexcept {
  switch (progress) {
    case snapshot_progress::none: return "none";
    case snapshot_progress::waiting: return "waiting";
    case snapshot_progress::sending: return "sending";
    case snapshot_progress::snapshot_required: return "snapshot_required";
  }
  return "invalid";
}

namespace {

change_partitions change_of(map_change what, partition_id partition = {}) {
  change_partitions result;
  result.what = what;
  result.partition = partition;
  return result;
}

} // namespace

create_partition::operator change_partitions() const {
  auto result = change_of(map_change::create, partition);
  result.routed = routed;
  result.range = range;
  result.replication_factor = replication_factor;
  result.timeout = timeout;
  return result;
}

remove_partition::operator change_partitions() const {
  auto result = change_of(map_change::remove, partition);
  result.allow_unowned_range = allow_unowned_range;
  result.timeout = timeout;
  return result;
}

change_partitions remove_lost(partition_id id, bool allow_unowned_range) {
  change_partitions result = remove_partition{id, allow_unowned_range};
  result.force = true;
  return result;
}

split_partition::operator change_partitions() const {
  auto result = split_unrouted(source, target);
  result.routed = true;
  result.boundary = boundary;
  result.application_moves_data = application_moves_data;
  result.timeout = timeout;
  return result;
}

change_partitions split_unrouted(partition_id source, partition_id target) {
  auto result = change_of(map_change::split, source);
  result.other = target;
  return result;
}

merge_partitions::operator change_partitions() const {
  auto result = change_of(map_change::merge, survivor);
  result.other = source;
  result.application_moves_data = application_moves_data;
  result.timeout = timeout;
  return result;
}

change_partitions cancel_operation(operation_id id) {
  auto result = change_of(map_change::cancel);
  result.operation = id;
  return result;
}

change_partitions set_replication_factor(std::uint32_t factor, partition_id id) {
  auto result = change_of(map_change::replicate, id);
  result.replication_factor = factor;
  return result;
}

change_partitions prefer_leader(raft_id node, partition_id id) {
  auto result = clear_preference(id);
  result.preferred.node = node;
  return result;
}

change_partitions prefer_zone(std::string zone, partition_id id) {
  auto result = clear_preference(id);
  result.preferred.zone = std::move(zone);
  return result;
}

change_partitions clear_preference(partition_id id) {
  return change_of(map_change::prefer, id);
}

change_partitions pause_resizing() {
  return change_of(map_change::pause);
}

change_partitions finalize_upgrade() {
  return change_of(map_change::finalize);
}

change_partitions await_operation(operation_id id, std::chrono::milliseconds timeout) {
  auto result = change_of(map_change::await);
  result.operation = id;
  result.timeout = timeout;
  return result;
}

change_membership leave_cluster(std::chrono::milliseconds timeout) {
  change_membership result;
  result.timeout = timeout;
  return result;
}

change_membership remove_member(raft_id node, std::chrono::milliseconds timeout) {
  auto result = leave_cluster(timeout);
  result.what = membership_change::remove;
  result.node = node;
  return result;
}

change_membership admit_member(raft_id node, std::chrono::milliseconds timeout) {
  auto result = remove_member(node, timeout);
  result.what = membership_change::admit;
  return result;
}

change_membership begin_maintenance(raft_id node, std::chrono::milliseconds timeout) {
  auto result = remove_member(node, timeout);
  result.what = membership_change::begin_maintenance;
  return result;
}

change_membership end_maintenance(raft_id node, std::chrono::milliseconds timeout) {
  auto result = remove_member(node, timeout);
  result.what = membership_change::end_maintenance;
  return result;
}

caf::error error_of(const failure& error) {
  if (error.retry_after.count() > 0)
    return cafx::status_error_with(error.code,
                                   caf::make_message(error.message, std::int64_t{error.retry_after.count()}));
  return cafx::status_error(error.code, error.message);
}

failure failure_of(const caf::error& error) {
  if (error == caf::sec::request_timeout)
    return {status::proposal_timeout, "the node did not respond in time; the outcome is unknown"};
  if (error == caf::sec::unexpected_message)
    return {status::unauthorized, "the node does not accept this request from another process: "
                                  "docs/operations/permissions.md lists the requests of clients"};
  if (!cafx::is_status_error(error))
    return {status::replication_failed, "the node is not running or its connection is closed, for example after a "
                                        "request that exceeded the limit of its client port"};
  const auto& reason = error.context();
  if (reason.match_elements<std::string, std::int64_t>())
    return {static_cast<status>(error.code()), reason.get_as<std::string>(0),
            std::chrono::milliseconds{reason.get_as<std::int64_t>(1)}};
  return {static_cast<status>(error.code()),
          reason.match_elements<std::string>()
            ? reason.get_as<std::string>(0)
            : "the request failed on the node: " + std::string{to_string(static_cast<status>(error.code()))}};
}

/// Ranks the statuses in a batch. The worst one becomes the status of the batch.
static int severity_rank(status code) noexcept {
  if (code == status::result_lost)
    return 2;
  switch (outcome(code)) {
    case proposal_outcome::applied: return 0;
    case proposal_outcome::rejected: return 1;
    case proposal_outcome::not_applied: return 3;
    case proposal_outcome::unknown: break;
  }
  return 4;
}

failure failure_of(const propose_batch_result& batch) {
  const auto& all = batch.results;
  auto worst = std::ranges::max_element(all, {}, [](const propose_result& each) { return severity_rank(each.code); });
  if (worst == all.end() || worst->code == status::success)
    return {status::success, {}};
  failure error{worst->code, worst->reason.empty() ? std::string{to_string(worst->code)} : worst->reason,
                worst->retry_after};
  if (std::ranges::all_of(all, [&](const propose_result& each) { return each.code == error.code; }))
    return error;
  auto is_not_applied = [](const propose_result& each) { return outcome(each.code) == proposal_outcome::not_applied; };
  if (is_not_applied(*worst) && !std::ranges::all_of(all, is_not_applied))
    error.code = status::partly_applied; // retrying the whole batch would apply the others twice
  error.message += " (entry " + std::to_string(worst - all.begin() + 1) + " of " + std::to_string(all.size()) + "; "
                   + std::to_string(std::ranges::count(all, status::success, &propose_result::code))
                   + " of them succeeded, and call_unchecked returns the result of each)";
  return error;
}

proposal_outcome outcome(const caf::error& error) noexcept {
  return cafx::is_status_error(error) ? outcome(static_cast<status>(error.code())) : proposal_outcome::unknown;
}

} // namespace kommander
