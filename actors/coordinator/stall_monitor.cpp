#include "actors/coordinator/stall_monitor.hpp"

#include "actors/replicated/roster_steps.hpp"

namespace kommander {

// -- one learner ----------------------------------------------------------------------------------------------------

bool catch_up_meter::record(const group_peer& peer) {
  auto before = std::exchange(last_peer_report_, peer).snapshot_bytes;
  if (peer.snapshot_bytes == 0 || peer.snapshot_bytes == before)
    return peer.lag < std::exchange(min_lag_, std::min(min_lag_, peer.lag));
  snapshot_count_ += before == 0 || peer.snapshot_bytes < before ? 1 : 0;
  if (snapshot_count_ > snapshots_max)
    return false;
  min_lag_ = UINT64_MAX; // the log grows during the transfer
  return true;
}

std::string catch_up_meter::blocker() const {
  if (snapshot_count_ > snapshots_max)
    return "has begun " + std::to_string(snapshot_count_) + " snapshots without catching up"
           + (last_peer_report_.blocker.empty() ? "" : ", and now " + last_peer_report_.blocker);
  if (!last_peer_report_.blocker.empty())
    return last_peer_report_.blocker;
  if (last_peer_report_.lag > min_lag_)
    return "lacks " + std::to_string(last_peer_report_.lag)
           + " entries, and the log grows faster than it receives them";
  return "lacks " + std::to_string(last_peer_report_.lag) + " entries: check its link, its disk and its state machine";
}

// -- inputs ---------------------------------------------------------------------------------------------------------

void stall_monitor::reset_state() {
  groups_.clear();
  watched_groups_.clear();
  roles_.clear();
  roles_have_changed_ = false;
}

void stall_monitor::on_map_changed() {
  if (!is_active())
    return;
  auto is_first = roles_.empty();
  std::erase_if(roles_, [this](const auto& entry) { return map_->roster.find(entry.first) == nullptr; });
  for (const auto& member : map_->roster.members) {
    auto known = roles_.find(member.id);
    if (known != roles_.end() && known->second.first == member.role)
      continue;
    roles_[member.id] = {member.role, now_};
    roles_have_changed_ = !is_first;
  }
  auto watches = std::ranges::any_of(map_->roster.members, is_joining_read_only);
  std::erase_if(watched_groups_, [&](const auto& entry) { return !watches || map_->was_removed(entry.first); });
  std::erase_if(groups_, [this](const auto& entry) {
    const auto* partition = map_->find(entry.first);
    if (partition == nullptr || partition->state == partition_state::removed)
      return entry.first != system_partition;
    auto has_settled = partition->placement.is_placed() && partition->placement.phase == placement_phase::settled;
    last_move_finished_at_ = has_settled ? now_ : last_move_finished_at_;
    return has_settled;
  });
  for (const auto& partition : map_->partitions) {
    if (partition.state == partition_state::removed || partition.placement.phase == placement_phase::settled)
      continue;
    auto& moving = groups_[partition.id];
    if (auto version = partition.placement.version.value(); !moving.is_placed || moving.target != version)
      moving = {true, version, now_};
  }
}

void stall_monitor::on_group_report(const group_request& target, const group_report& report) {
  const auto* partition = is_active() ? map_->find(target.partition) : nullptr;
  auto is_placed = partition != nullptr && partition->placement.is_placed();
  auto exists = partition != nullptr ? partition->state != partition_state::removed : is_active() && !target.partition;
  if (exists && is_placed && !target.has_target) {
    auto& watched = watched_groups_[target.partition];
    watched.last_error = report.code == status::success ? "" : reason_or_status(report);
    return update_learners(watched, report.learners, report);
  }
  if (!exists || (is_placed && (!groups_.contains(target.partition) || target.placed != partition->placement.version)))
    return;
  auto [found, is_new] = groups_.try_emplace(target.partition);
  auto& tracked = found->second;
  if (!is_placed && (is_new || target.version.value() > tracked.target))
    tracked = {false, target.version.value(), now_};
  tracked.has_leader = report.code == status::success;
  tracked.last_error.clear();
  if (!tracked.has_leader)
    tracked.last_error = reason_or_status(report);
  else if (target.has_target && report.voters != target.voters)
    tracked.last_error = "its leader does not reach a majority of the new voters";
  else if (target.has_target && (!report.settled || report.learners != target.learners))
    tracked.last_error = "its leader has not committed the change";
  if (!tracked.last_error.empty() || !target.has_target)
    return;
  if (!std::exchange(tracked.has_reached_target, true))
    tracked.last_progress = now_;
  update_learners(tracked, target.learners, report);
}

void stall_monitor::update_learners(group& tracked, const std::vector<raft_id>& learners, const group_report& report) {
  for (const auto& peer : report.peers) {
    if (!std::ranges::binary_search(learners, peer.node))
      continue;
    auto& node = tracked.learners[peer.node];
    node.last_progress = node.meter.record(peer) ? now_ : node.last_progress;
    node.is_caught_up = has_caught_up(report, peer.node, promotion_lag_);
  }
}

// -- causes ---------------------------------------------------------------------------------------------------------

void stall_monitor::stall::add(const stall& other) {
  auto latest = std::max(since, other.since);
  if (cause.empty())
    *this = other;
  since = latest;
}

stall_monitor::stall stall_monitor::group_stall(partition_id id, const group& tracked, raft_id only) const {
  stall result{tracked.last_progress, id};
  auto where = "partition " + to_string(id);
  if (!tracked.last_error.empty())
    result.cause = where + " does not change its members: " + tracked.last_error;
  for (const auto& [node, state] : tracked.learners) {
    if (only ? node != only
             : !tracked.is_placed || map_->roster.is_read_only(node)) // only a move waits for its learners
      continue;
    stall blocked{state.last_progress, id, node};
    if (!state.is_caught_up)
      blocked.cause = "in " + where + ", " + member_name(map_->roster, node) + " "
                      + (suspects(view_, node) ? "does not respond" : state.meter.blocker());
    result.add(blocked);
  }
  return result;
}

stall_monitor::stall stall_monitor::learner_stall(const member_info& member) const {
  stall result{roles_.at(member.id).second};
  if (suspects(view_, member.id))
    result.cause = "the node is not responding. Start it, or remove it";
  for (const auto& [id, tracked] : groups_)
    if (!tracked.is_placed)
      result.add(group_stall(id, tracked, member.id));
  if (member.read_only)
    for (const auto& [id, tracked] : watched_groups_)
      result.add(group_stall(id, tracked, member.id));
  result.add({{}, {}, {}, "it must stay within learner_promotion_lag for learner_promotion_stable_window"});
  return result;
}

stall_monitor::stall stall_monitor::replica_stall(const member_info& member) const {
  stall result{std::max(roles_.at(member.id).second, last_move_finished_at_)};
  for (const auto& [id, tracked] : groups_)
    if (!tracked.is_placed || map_->find(id)->placement.hosts(member.id))
      result.add(group_stall(id, tracked, {}));
  for (const auto& [id, tracked] : groups_) // only a few replicas move at a time
    if (tracked.is_placed)
      result.add(group_stall(id, tracked, {}));
  for (const auto& partition : map_->partitions) {
    if (!result.cause.empty() || partition.state == partition_state::removed || !partition.placement.is_placed())
      continue;
    auto is_former = [&](raft_id id) {
      return is_same_node(id, member.id) && roles_.contains(id) && roles_.at(id).first == member_role::leaving;
    };
    if (std::ranges::none_of(partition.placement.replicas, is_former))
      continue;
    const auto* operation = map_->running_at(partition.id);
    auto reason = operation != nullptr ? "operation " + to_string(operation->id) + " must finish first"
                                       : "a majority of its replicas and another voter must be running";
    result.add(
      {{}, partition.id, {}, "the replica of partition " + to_string(partition.id) + " cannot move: " + reason});
  }
  result.add({{}, {}, {}, "the last change of its partitions is not complete"});
  return result;
}

stalled_work stall_monitor::describe(work_kind kind, const std::string& subject, const stall& blocked) const {
  return {kind,
          {},
          blocked.partition,
          without_disk(blocked.node),
          std::chrono::duration_cast<std::chrono::milliseconds>(now_ - blocked.since),
          subject + " waits: " + blocked.cause};
}

std::optional<stalled_work> stall_monitor::work_of(raft_id node) const {
  const auto* member = is_active() ? map_->roster.find(node) : nullptr;
  if (member == nullptr)
    return std::nullopt;
  auto blocked = member->role == member_role::learner ? learner_stall(*member) : replica_stall(*member);
  blocked.node = node;
  auto leaves = member->role == member_role::leaving;
  return describe(leaves ? work_kind::leave : work_kind::join,
                  (leaves ? "the leave of " : "the join of ") + member_name(map_->roster, node), blocked);
}

std::vector<stalled_work> stall_monitor::work_in_progress() const {
  std::vector<stalled_work> result;
  for (const auto& [id, role] : roles_)
    if (role.first == member_role::learner || role.first == member_role::leaving)
      result.push_back(*work_of(id));
  auto only_voters = result.empty();
  for (const auto& [id, tracked] : groups_) {
    // A new leader checks every group once, so a leaderless group does not by itself imply a pending change.
    auto follows_roster = only_voters && !tracked.last_error.empty() && (tracked.has_leader || roles_have_changed_);
    if (!tracked.is_placed && !follows_roster)
      continue;
    auto blocked = group_stall(id, tracked, {});
    blocked.add({{}, id, {}, "partition 0 has not committed its next step"});
    result.push_back(
      describe(work_kind::replica_move, "the change of the replicas of partition " + to_string(id), blocked));
  }
  return result;
}

} // namespace kommander
