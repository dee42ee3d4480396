#include "actors/coordinator/members/roster_manager.hpp"

#include "actors/common/node_sets.hpp"
#include "actors/coordinator/members/eviction.hpp"

namespace kommander {

namespace {

/// How long a failed probe justifies an eviction before the node must be probed again.
constexpr time_span failed_probe_ttl = std::chrono::seconds{10};

} // namespace

// -- responses ------------------------------------------------------------------------------------------------------

void roster_manager::on_response(std::uint64_t request_id, const group_report& report) {
  finish(request_id, status::errored, status::errored, report);
}

void roster_manager::on_response(std::uint64_t request_id, const control_result& result) {
  finish(request_id, result.code, status::errored, {});
}

void roster_manager::on_response(std::uint64_t request_id, const load_report& report) {
  finish(request_id, status::errored, report.code, {});
}

/// Has one outcome parameter per request kind, so that a response of the wrong kind counts as an error.
void roster_manager::finish(std::uint64_t request_id, status change, status probe, const group_report& report) {
  auto request = requests_.take(request_id);
  if (!request)
    return;
  if (request->what == request_kind::change)
    on_change_result(change);
  else if (request->what == request_kind::probe)
    on_probe_result(probe);
  else
    on_group_report(*request, report);
  pump();
}

bool roster_manager::is_busy() const noexcept {
  if (!is_active())
    return false;
  if (unsettled_group_count_ > 0 || !learners_.empty() || !leaving_nodes_.empty() || requests_.size() > 0)
    return true;
  auto is_suspect = [this](const member_info& member) { return suspects(view_, member.id); };
  return view_ && options_.dead_member_eviction_grace > time_span{0}
         && std::ranges::any_of(map_->roster.members, is_suspect);
}

std::vector<learner_progress> roster_manager::progress() const {
  std::vector<learner_progress> result;
  for (const auto& [id, node] : learners_)
    result.push_back({id, node.caught_up, group_count(node)});
  return result;
}

// -- the map --------------------------------------------------------------------------------------------------------

void roster_manager::reset_state() {
  target_ = {};
  version_ = {};
  leaving_nodes_.clear();
  groups_.clear();
  groups_by_due_time_.clear();
  unsettled_group_count_ = 0;
  watched_group_count_ = 0;
  others_may_change_ = false;
  only_system_group_pending_ = false;
  system_config_.reset();
  learners_.clear();
  change_ = {};
  probe_ = {};
  last_contact_.clear();
  requests_.clear();
}

void roster_manager::on_map_changed() {
  if (!is_active())
    return;
  sync_partitions();
  sync_roster();
  for (auto& [id, node] : learners_) // the number of groups may have changed
    update_streak(node);
  maybe_finish_system_group();
}

/// A new partition's voters may stem from an older roster, so its group is reconciled too.
void roster_manager::sync_partitions() {
  auto add = [this](partition_id id, bool is_watched) {
    if (auto found = groups_.find(id); found != groups_.end() && found->second.is_watched != is_watched)
      drop_group(id);
    auto [added, is_new] = groups_.try_emplace(id);
    if (!is_new)
      return;
    added->second.is_watched = added->second.is_settled = is_watched;
    ++(is_watched ? watched_group_count_ : unsettled_group_count_);
    set_due(id, added->second, now_);
  };
  add(system_partition, /*is_watched=*/false);
  auto watches = std::ranges::any_of(map_->roster.members, is_joining_read_only);
  for (auto next = groups_.begin(); next != groups_.end();)
    if (auto id = (next++)->first; map_->was_removed(id)) // the map may have pruned it
      drop_group(id);
  for (const auto& partition : map_->partitions) {
    if (partition.state == partition_state::removed || (partition.placement.is_placed() && !watches))
      drop_group(partition.id);
    else
      add(partition.id, partition.placement.is_placed());
  }
}

void roster_manager::drop_group(partition_id id) {
  auto found = groups_.find(id);
  if (found == groups_.end())
    return;
  auto& dropped = found->second;
  clear_caught_up(dropped);
  set_settled(dropped, /*is_settled=*/true);
  set_due(id, dropped, std::nullopt);
  requests_.drop(dropped.request_id);
  watched_group_count_ -= dropped.is_watched ? 1 : 0;
  groups_.erase(found);
}

void roster_manager::sync_roster() {
  const auto& roster = map_->roster;
  leaving_nodes_ = roster.in_role(member_role::leaving);
  auto is_new = roster.version != version_;
  version_ = roster.version;
  if (is_new) { // the in-flight change has either been applied or will be rejected
    requests_.drop(change_.request_id);
    change_ = {};
  }
  auto joining = roster.in_role(member_role::learner);
  target_config target{target_.version + 1, roster.in_role(member_role::voter),
                       union_of(joining, roster.in_role(member_role::read_only)), joining};
  if (target.voters != target_.voters || target.learners != target_.learners || target.joining != target_.joining)
    return set_target(std::move(target));
  // A delayed request from an earlier leader could still add a leaving member back to partition 0's group. The group
  // rejects such requests once it has seen the roster version from which that member is removed.
  auto& system = groups_.at(system_partition);
  if (!is_new || leaving_nodes_.empty() || !system.is_settled)
    return;
  set_settled(system, /*is_settled=*/false);
  if (system.request_id == 0)
    set_due(system_partition, system, now_);
}

/// A group with a request in flight gets the new target after it responds.
void roster_manager::set_target(target_config target) {
  std::erase_if(learners_, [&](const auto& entry) { return !std::ranges::binary_search(target.joining, entry.first); });
  for (auto id : target.joining)
    learners_[id].read_only = map_->roster.is_read_only(id);
  target_ = std::move(target);
  others_may_change_ = false;
  only_system_group_pending_ = false;
  system_config_.reset();
  for (auto& [id, each] : groups_) {
    std::erase_if(each.caught_up, [this](const auto& entry) { return !learners_.contains(entry.first); });
    set_settled(each, each.is_watched);
    each.failures = 0;
    if (each.request_id == 0)
      set_due(id, each, now_);
  }
}

// -- groups ---------------------------------------------------------------------------------------------------------

void roster_manager::pump() {
  if (!is_active() || target_.voters.empty()) // a group without voters could not commit anything
    return;
  drive_roster_change();
  if (!others_may_change_) {
    auto& system = groups_.at(system_partition);
    if (system.due && *system.due <= now_ && has_request_capacity())
      send_group_request(system_partition, system);
    return;
  }
  while (!groups_by_due_time_.empty() && groups_by_due_time_.begin()->first <= now_ && has_request_capacity()) {
    auto id = groups_by_due_time_.begin()->second;
    send_group_request(id, groups_.at(id));
  }
}

void roster_manager::send_group_request(partition_id id, group& state) {
  set_due(id, state, std::nullopt);
  auto what = request_kind::reconfigure;
  group_request request{id, true, target_.voters, target_.learners, version_};
  if (id == system_partition && !leaving_nodes_.empty() && !only_system_group_pending_) {
    if (system_config_) {
      auto first = interim_target();
      what = request_kind::interim;
      // This step precedes the current roster, so a group that has reached that roster rejects it if it arrives late.
      request.version = roster_version{version_.value() - 1};
      request.voters = std::move(first.voters);
      request.learners = std::move(first.learners);
    } else {
      what = request_kind::inspect;
      request = {id, false, {}, {}, {}};
    }
  } else if (state.is_watched) {
    request = {id, false, {}, {}, {}};
  }
  state.request_id = requests_.send({what, id, target_.version, version_}, std::move(request));
}

/// Returns the target plus the leaving nodes that are still in partition 0's group.
roster_manager::target_config roster_manager::interim_target() const {
  return {target_.version, union_of(target_.voters, intersection_of(leaving_nodes_, system_config_->voters)),
          union_of(target_.learners, intersection_of(leaving_nodes_, system_config_->learners))};
}

void roster_manager::on_group_report(const request_context& request, const group_report& report) {
  auto& reporter = groups_.at(request.partition);
  reporter.request_id = 0;
  if (request.target != target_.version) // the target has changed since
    return set_due(request.partition, reporter, now_);
  if (reporter.is_watched)
    return on_watched_report(request.partition, reporter, report);
  auto matches = [&](const target_config& target) {
    return report.voters == target.voters && report.learners == target.learners;
  };
  auto is_as_requested = request.what == request_kind::inspect
                         || matches(request.what == request_kind::interim ? interim_target() : target_);
  if (report.code != status::success || !report.settled || !is_as_requested) {
    if (report.code == status::success && request.what == request_kind::reconfigure)
      set_settled(reporter, /*is_settled=*/false);
    clear_caught_up(reporter);
    set_due(request.partition, reporter,
            now_ + exponential_backoff(options_.backoff_min, options_.backoff_max, reporter.failures++));
    // Another leader may have sent the final target, so the interim one must not hold up the other groups. But the
    // cause may also be a newer roster, so the leaving nodes still leave partition 0 last.
    if (report.code == status::stale_membership && request.what == request_kind::interim) {
      others_may_change_ = true;
      maybe_finish_system_group();
    }
    return;
  }
  update_learners(request.partition, reporter, report);
  if (request.what == request_kind::inspect) {
    system_config_ = {target_.version, report.voters, report.learners};
    others_may_change_ = matches(interim_target());
    if (!others_may_change_)
      set_due(system_partition, reporter, now_);
  } else {
    others_may_change_ = true; // partition 0's group always goes first
    if (request.what == request_kind::reconfigure) {
      if (request.partition != system_partition || leaving_nodes_.empty() || request.version == version_)
        set_settled(reporter, /*is_settled=*/true);
      else
        set_due(system_partition, reporter, now_); // see `sync_roster`
    } else if (only_system_group_pending_) {
      set_due(system_partition, reporter, now_); // the others have settled while this request was in flight
    }
  }
  maybe_finish_system_group();
}

void roster_manager::set_settled(group& updated, bool is_settled) {
  unsettled_group_count_ += updated.is_settled ? 1 : 0;
  unsettled_group_count_ -= is_settled ? 1 : 0;
  updated.is_settled = is_settled;
}

/// Once all other groups have settled, partition 0's group removes the leaving nodes.
void roster_manager::maybe_finish_system_group() {
  auto& system = groups_.at(system_partition);
  if (unsettled_group_count_ != 1 || system.is_settled || !others_may_change_ || only_system_group_pending_
      || std::ranges::any_of(leaving_nodes_, [this](raft_id id) { return has_replicas(id); }))
    return;
  only_system_group_pending_ = true;
  if (system.request_id == 0)
    set_due(system_partition, system, now_);
}

void roster_manager::set_due(partition_id id, group& updated, std::optional<time_point> when) {
  if (updated.due)
    groups_by_due_time_.erase({*updated.due, id});
  updated.due = when;
  if (when)
    groups_by_due_time_.emplace(*when, id);
}

// -- learners -------------------------------------------------------------------------------------------------------

std::size_t roster_manager::group_count(const learner& node) const {
  return groups_.size() - (node.read_only ? 0 : watched_group_count_);
}

void roster_manager::on_watched_report(partition_id id, group& reporter, const group_report& report) {
  if (report.code == status::success)
    return update_learners(id, reporter, report);
  clear_caught_up(reporter);
  set_due(id, reporter, now_ + exponential_backoff(options_.backoff_min, options_.backoff_max, reporter.failures++));
}

void roster_manager::update_learners(partition_id id, group& reporter, const group_report& report) {
  reporter.failures = 0;
  for (const auto& [member, node] : learners_)
    if (node.read_only || !reporter.is_watched)
      set_caught_up(reporter, member, has_caught_up(report, member, options_.learner_promotion_lag));
  if (learners_.empty())
    return;
  auto rounds = static_cast<std::int64_t>(groups_.size() / options_.requests_max);
  set_due(id, reporter, now_ + std::max(options_.poll_interval, options_.backoff_min * rounds));
}

/// The learners' lag is unknown until the group responds again.
void roster_manager::clear_caught_up(group& state) {
  while (!state.caught_up.empty())
    set_caught_up(state, state.caught_up.begin()->first, /*is_caught_up=*/false);
}

void roster_manager::set_caught_up(group& reporter, raft_id id, bool is_caught_up) {
  auto& node = learners_.at(id);
  auto known = reporter.caught_up.find(id);
  if (is_caught_up && known == reporter.caught_up.end()) {
    reporter.caught_up.emplace(id, 0);
    ++node.caught_up;
  } else if (is_caught_up && node.streak_since && known->second != node.streak
             && now_ - *node.streak_since >= options_.learner_promotion_stable_window) {
    known->second = node.streak;
    ++node.confirmed;
  } else if (!is_caught_up && known != reporter.caught_up.end()) {
    if (node.streak_since && known->second == node.streak)
      --node.confirmed;
    reporter.caught_up.erase(known);
    --node.caught_up;
  }
  update_streak(node);
}

void roster_manager::update_streak(learner& node) {
  if (node.caught_up < group_count(node)) {
    node.streak_since.reset();
  } else if (!node.streak_since) {
    node.streak_since = now_;
    node.streak = ++last_streak_id_;
    node.confirmed = 0;
  }
}

// -- the roster -----------------------------------------------------------------------------------------------------

/// Each change is conditional on the current roster version, because its reasons may not hold in a later one.
void roster_manager::drive_roster_change() {
  if (probe_.request_id != 0 && now_ - probe_.sent_at >= options_.probe_timeout) {
    requests_.drop(probe_.request_id);
    on_probe_result(status::proposal_timeout);
  }
  if (change_.request_id != 0 || change_.not_before > now_ || !has_request_capacity())
    return;
  auto change = next_change();
  if (!change)
    return;
  auto is_probed = probe_.node == change->node;
  auto probe_failed = is_probed && probe_.timed_out && now_ - probe_.sent_at < failed_probe_ttl;
  if (change->evicted && !probe_failed) {
    if (probe_.request_id != 0 && is_probed)
      return;
    requests_.drop(probe_.request_id);
    auto request_id = requests_.send({request_kind::probe, {}, 0, {}}, leader_load_request{}, change->node);
    probe_ = {change->node, request_id, now_, false};
    return;
  }
  change->expected = version_;
  change_.what = *change;
  change_.request_id = requests_.send({}, control_proposal{system_partition, encode(map_command{*change})});
}

std::optional<member_change> roster_manager::next_change() const {
  auto has_left = [this](raft_id id) { return unsettled_group_count_ == 0 && !has_replicas(id); };
  auto may_promote = [this](const auto& entry) {
    const auto& [id, node] = entry;
    return node.streak_since && node.confirmed == group_count(node) && !suspects(view_, id);
  };
  member_change result;
  if (auto gone = std::ranges::find_if(leaving_nodes_, has_left); gone != leaving_nodes_.end()) {
    result.what = member_step::remove;
    result.node = *gone;
  } else if (auto ready = std::ranges::find_if(learners_, may_promote); ready != learners_.end()) {
    result.what = member_step::promote;
    result.node = ready->first;
  } else if (auto dead = next_eviction()) {
    result.what = member_step::leave;
    result.node = *dead;
    result.evicted = true;
  }
  return result.node ? std::optional{result} : std::nullopt;
}

/// Only for partitions with their own placement. placement_core moves their replicas.
bool roster_manager::has_replicas(raft_id id) const {
  return std::ranges::any_of(map_->partitions, [id](const partition_info& partition) {
    return partition.state != partition_state::removed && partition.placement.is_placed()
           && partition.placement.hosts(id);
  });
}

std::optional<raft_id> roster_manager::next_eviction() const {
  if (!view_)
    return std::nullopt;
  return eviction_candidate(
    map_->roster, *view_,
    {self_, options_.dead_member_eviction_grace, leader_since_, last_contact_, options_.eviction_voters_min}, now_);
}

std::optional<raft_id> roster_manager::blocked_eviction() const {
  if (!is_active() || !view_ || next_eviction())
    return std::nullopt;
  return eviction_candidate(map_->roster, *view_,
                            {self_, options_.dead_member_eviction_grace, leader_since_, last_contact_, 1}, now_);
}

/// The map will show the change. If it does not, the entry had no effect.
void roster_manager::on_change_result(status code) {
  change_.request_id = 0;
  auto delay = exponential_backoff(options_.backoff_min, options_.backoff_max, change_.failures++);
  change_.not_before = now_ + (code == status::success ? options_.backoff_max : delay);
}

void roster_manager::on_probe_result(status code) {
  auto is_reachable = code == status::success || code == status::restore_in_progress; // its roster is stale
  probe_.request_id = 0;
  if (is_reachable)
    last_contact_[probe_.node] = now_;
  probe_.timed_out = !is_reachable && code != status::proposal_queue_full; // queue full: the probe was never sent
}

/// Cancels the eviction of a node that turns out to be alive.
void roster_manager::on_liveness_changed() {
  if (probe_.node && next_eviction() != probe_.node) {
    requests_.drop(probe_.request_id);
    probe_ = {};
  }
  if (change_.request_id == 0 || change_.what.what != member_step::leave || next_eviction() == change_.what.node)
    return;
  requests_.drop(change_.request_id);
  change_ = {};
}

} // namespace kommander
