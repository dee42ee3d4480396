#include "actors/coordinator/members/join_tracker.hpp"

#include <algorithm>

#include "actors/replicated/placement_steps.hpp"

namespace kommander {

bool is_current_voter(const partition_placement& placement, raft_id node) {
  return placement.votes(node)
         && (placement.phase == placement_phase::settled || std::ranges::binary_search(placement.former, node));
}

bool has_assigned_replicas(const partition_map& map, raft_id node) {
  auto is_unfinished = [node](const member_info& member) {
    return is_same_node(member.id, node) && (member.id != node || !has_joined(member.role));
  };
  if (map.roster.find(node) == nullptr || std::ranges::any_of(map.roster.members, is_unfinished))
    return false;
  if (map.roster.is_read_only(node)) // its promotion already waited for all partitions
    return true;
  auto voters = map.roster.in_role(member_role::voter).size();
  return std::ranges::none_of(map.partitions, [&](const partition_info& partition) {
    const auto& placement = partition.placement;
    auto is_due = placement.votes(node) || target_replica_count(map, placement, voters) == voters;
    return partition.state != partition_state::removed && placement.is_placed() && is_due
           && !is_current_voter(placement, node);
  });
}

void join_tracker::set_role(std::optional<member_role> member, bool is_complete) {
  if (member == member_role::leaving) // it will be removed, or become a learner again
    return;
  auto is_done =
    member && has_joined(*member) && (is_complete || !is_joining_node_ || progress_.phase == join_phase::joined);
  auto phase = !member ? join_phase::requesting : is_done ? join_phase::joined : join_phase::catching_up;
  if (phase == progress_.phase)
    return;
  is_joining_node_ = is_joining_node_ || phase != join_phase::joined;
  progress_ = {phase, 0, 0, {}};
}

void join_tracker::set_last_error(const std::string& error) {
  if (progress_.phase == join_phase::requesting)
    progress_.last_error = error;
}

void join_tracker::on_response(const progress_report& report) {
  is_poll_in_flight_ = false;
  if (progress_.phase != join_phase::catching_up)
    return;
  progress_.last_error = report.code != status::success ? report.reason : report.idle >= idle_max ? report.blocker : "";
  if (report.code != status::success || report.partitions == 0) // a roster voter keeps its last counts
    return;
  progress_.caught_up = report.caught_up;
  progress_.partitions = report.partitions;
}

bool join_tracker::start_poll(time_point now) {
  if (!is_busy() || is_poll_in_flight_ || now < next_poll_)
    return false;
  is_poll_in_flight_ = true;
  next_poll_ = now + poll_interval;
  return true;
}

std::optional<join_progress> join_tracker::take_update() {
  auto update = progress_;
  if (!blocker_.empty() && update.phase != join_phase::joined)
    update.last_error = blocker_;
  if (!is_joining_node_ || last_reported_progress_ == update)
    return std::nullopt;
  last_reported_progress_ = std::move(update);
  is_joining_node_ = is_joining_node_ && progress_.phase != join_phase::joined;
  return last_reported_progress_;
}

} // namespace kommander
