#include "actors/coordinator/placement/placement_core.hpp"

#include <iterator>

#include "actors/common/node_sets.hpp"
#include "actors/coordinator/placement/placement_planner.hpp"

namespace kommander {

// -- responses ------------------------------------------------------------------------------------------------------

void placement_core::on_response(std::uint64_t request_id, const group_report& report) {
  if (auto id = take(request_id))
    on_group_report(*map_->find(*id), moves_.at(*id), report);
  pump();
}

/// The map will show the step. If it does not, the step is proposed again.
void placement_core::on_response(std::uint64_t request_id, const control_result& result) {
  if (auto id = take(request_id)) {
    auto& progress = moves_.at(*id);
    if (result.code == status::success) {
      set_due(*id, progress, now_ + options_.backoff_max);
    } else {
      proposed_moves_.erase(*id);
      plan_is_stale_ = true;
      schedule_retry(*id, progress);
    }
  }
  pump();
}

void placement_core::set_sizes(replica_sizes sizes) {
  sizes_ = std::move(sizes);
  pump();
}

std::optional<time_point> placement_core::due() const noexcept {
  if (!is_active())
    return std::nullopt;
  std::optional<time_point> result;
  auto consider = [&](time_point when) { result = std::min(result.value_or(when), when); };
  if (!moves_by_due_time_.empty() && requests_.size() < options_.requests_max)
    consider(moves_by_due_time_.begin()->first);
  if (plan_is_stale_)
    consider(plan_not_before_);
  if (auto balance = next_rebalance_time())
    consider(std::max(*balance, plan_not_before_));
  return result;
}

// -- the map --------------------------------------------------------------------------------------------------------

void placement_core::reset_state() {
  moves_.clear();
  moves_by_due_time_.clear();
  confirmed_.clear();
  requests_.clear();
  proposed_moves_.clear();
  stable_since_.reset();
  sizes_ = {};
  plan_is_stale_ = false;
}

void placement_core::on_map_changed() {
  if (!is_active())
    return;
  plan_is_stale_ = true;
  if (std::exchange(last_roster_version_, map_->roster.version) != last_roster_version_ || sizes_.bytes.empty())
    stable_since_.reset();
  std::erase_if(proposed_moves_, [this](const auto& entry) {
    const auto* partition = map_->find(entry.first);
    return partition == nullptr || partition->placement.version != entry.second;
  });
  for (auto next = confirmed_.begin(); next != confirmed_.end();)
    if (auto id = (next++)->first; map_->was_removed(id)) // the map may have pruned it
      drop(id);
  for (const auto& partition : map_->partitions)
    track_partition(partition);
}

void placement_core::on_liveness_changed() {
  plan_is_stale_ = true;
}

void placement_core::track_partition(const partition_info& partition) {
  const auto& placement = partition.placement;
  if (partition.state == partition_state::removed
      || (!placement.is_placed() && !proposed_moves_.contains(partition.id)))
    return drop(partition.id);
  if (!placement.is_placed())
    return; // until the planned step is applied
  auto is_new = confirmed_[partition.id] != placement.version;
  auto found = moves_.find(partition.id);
  if (found == moves_.end()) {
    // Every leader verifies each settled placement once: read-only members change it, and so may an earlier leader's
    // delayed requests. Skip the check if a replica is on a non-voter. The partition will move anyway, and the request
    // could leave the group waiting for lost nodes.
    auto is_on_voter = [this](raft_id id) {
      const auto* member = map_->roster.find(id);
      return member != nullptr && member->role == member_role::voter;
    };
    if (placement.phase == placement_phase::settled
        && (!is_new || !std::ranges::all_of(placement.replicas, is_on_voter)))
      return;
    found = moves_.emplace(partition.id, move_state{}).first;
  }
  auto& progress = found->second;
  if (progress.version == placement.version)
    return;
  progress.version = placement.version;
  progress.phase_complete = false;
  progress.failures = 0;
  requests_.drop(std::exchange(progress.request_id, 0));
  set_due(partition.id, progress, now_);
}

void placement_core::drop(partition_id id) {
  confirmed_.erase(id);
  auto found = moves_.find(id);
  if (found == moves_.end())
    return;
  requests_.drop(found->second.request_id);
  set_due(id, found->second, std::nullopt);
  moves_.erase(found);
}

void placement_core::set_due(partition_id id, move_state& progress, std::optional<time_point> when) {
  if (progress.due)
    moves_by_due_time_.erase({*progress.due, id});
  progress.due = when;
  if (when)
    moves_by_due_time_.emplace(*when, id);
}

// -- groups ---------------------------------------------------------------------------------------------------------

void placement_core::pump() {
  if (!is_active())
    return;
  plan();
  while (!moves_by_due_time_.empty() && moves_by_due_time_.begin()->first <= now_
         && requests_.size() < options_.requests_max) {
    auto id = moves_by_due_time_.begin()->second;
    drive(id, moves_.at(id));
  }
}

void placement_core::drive(partition_id id, move_state& progress) {
  const auto& partition = *map_->find(id);
  if (!partition.placement.is_placed()) { // the planned step had no effect
    proposed_moves_.erase(id);
    plan_is_stale_ = true;
    return drop(id);
  }
  if (!progress.phase_complete)
    return send(id, progress, target_of(partition));
  auto is_adding = partition.placement.phase == placement_phase::adding;
  propose(progress,
          {id, partition.placement.version, is_adding ? placement_phase::switching : placement_phase::settled, {}});
}

group_request placement_core::target_of(const partition_info& partition) {
  const auto& placement = partition.placement;
  group_request result{partition.id, true, placement.replicas, placement.read_only, {}, placement.version};
  if (placement.phase != placement_phase::adding)
    return result;
  result.voters = placement.former;
  std::vector<raft_id> added;
  std::ranges::set_difference(placement.replicas, placement.former, std::back_inserter(added));
  result.learners = union_of(added, placement.read_only);
  return result;
}

void placement_core::on_group_report(const partition_info& partition, move_state& progress,
                                     const group_report& report) {
  auto target = target_of(partition);
  if (report.code != status::success || !report.settled || report.voters != target.voters
      || report.learners != target.learners)
    return schedule_retry(partition.id, progress);
  progress.failures = 0;
  if (partition.placement.phase == placement_phase::settled) {
    confirmed_[partition.id] = partition.placement.version;
    moves_.erase(partition.id);
    return;
  }
  // Only `adding` waits for learners. In `switching`, the new voters are enough.
  auto is_caught_up = [&](raft_id id) {
    return map_->roster.is_read_only(id) || has_caught_up(report, id, options_.learner_promotion_lag);
  };
  progress.phase_complete = std::ranges::all_of(target.learners, is_caught_up);
  set_due(partition.id, progress, progress.phase_complete ? now_ : now_ + options_.poll_interval);
}

// -- plans ----------------------------------------------------------------------------------------------------------

/// Waits for fresh sizes: a measurement that predates the last move or split would trigger a redundant move.
std::optional<time_point> placement_core::next_rebalance_time() const noexcept {
  if (!stable_since_ || !moves_.empty() || (!sizes_.bytes.empty() && sizes_.version != map_->version))
    return std::nullopt;
  return std::max(*stable_since_ + options_.replica_balancer_interval, paused_until_);
}

void placement_core::plan() {
  auto is_voter_in_maintenance = [](const member_info& member) { return member.maintenance && !member.read_only; };
  if (!options_.enable_replica_balancer || confirmed_.empty() || (!moves_.empty() && sizes_.bytes.empty())
      || !is_stable() || std::ranges::any_of(map_->roster.members, is_voter_in_maintenance)) {
    stable_since_.reset();
  } else {
    stable_since_ = stable_since_.value_or(now_);
  }
  auto should_balance = next_rebalance_time().value_or(time_point::max()) <= now_;
  if ((!plan_is_stale_ && !should_balance) || now_ < plan_not_before_)
    return;
  plan_is_stale_ = false;
  plan_not_before_ = now_ + options_.backoff_min;
  std::vector<raft_id> alive;
  for (const auto& member : map_->roster.members)
    if (is_alive(member.id))
      alive.push_back(member.id);
  auto steps = plan_placement(*map_, alive, {options_.replica_moves_max, should_balance}, sizes_);
  if (should_balance && (steps.empty() || sizes_.bytes.empty()))
    stable_since_ = now_; // the next interval begins
  for (auto& step : steps) {
    if (proposed_moves_.contains(step.partition))
      continue;
    auto& progress = moves_[step.partition];
    if (progress.request_id != 0) {
      plan_is_stale_ = true; // replan after the response
      continue;
    }
    progress.version = step.expected;
    confirmed_.try_emplace(step.partition);
    proposed_moves_.emplace(step.partition, step.expected);
    propose(progress, std::move(step));
  }
}

// -- requests -------------------------------------------------------------------------------------------------------

void placement_core::propose(move_state& progress, map_place_replicas step) {
  send(step.partition, progress, control_proposal{system_partition, encode(map_command{std::move(step)})});
}

void placement_core::send(partition_id id, move_state& progress, node_request what) {
  set_due(id, progress, std::nullopt);
  progress.request_id = requests_.send(id, std::move(what));
}

std::optional<partition_id> placement_core::take(std::uint64_t request_id) {
  auto id = requests_.take(request_id);
  if (id)
    moves_.at(*id).request_id = 0;
  return id;
}

void placement_core::schedule_retry(partition_id id, move_state& progress) {
  progress.phase_complete = false;
  set_due(id, progress, now_ + exponential_backoff(options_.backoff_min, options_.backoff_max, progress.failures++));
}

} // namespace kommander
