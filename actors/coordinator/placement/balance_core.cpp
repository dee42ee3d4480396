#include "actors/coordinator/placement/balance_core.hpp"

namespace kommander {

void balance_core::on_response(std::uint64_t number, const load_report& report) {
  auto request = requests_.take(number);
  if (!request)
    return;
  if (report.code != status::success)
    return end_round();
  reports_[request->from] = report;
  if (requests_.size() == 0)
    plan();
}

void balance_core::on_response(std::uint64_t number, const control_result& result) {
  auto move = requests_.take(number);
  if (!move)
    return;
  if (result.code == status::success) {
    ++counters_.moved;
    avoided_nodes_.erase(move->to);
  } else {
    ++counters_.rejected;
    // These codes mean that the leader tried and the target failed to take over. Others concern only the group.
    if (result.code == status::proposal_timeout || result.code == status::replication_failed) {
      auto& target = avoided_nodes_[move->to];
      target.until = now_
                     + exponential_backoff(options_.leader_balancer_cooldown, 32 * options_.leader_balancer_cooldown,
                                           target.failures++);
    }
  }
  start_transfers();
}

std::optional<time_point> balance_core::due() const noexcept {
  return stable_since_ && requests_.size() == 0 ? std::optional{next_round_at_} : std::nullopt;
}

void balance_core::reset_state() {
  stable_since_.reset();
  cooldowns_.clear();
  avoided_nodes_.clear();
  end_round();
  requests_.clear();
}

/// Starts a round when one is due, and abandons it if the cluster becomes unstable.
void balance_core::pump() {
  auto is_settled = [](const partition_info& partition) {
    return partition.placement.phase == placement_phase::settled;
  };
  if (!options_.enable_leader_balancer || !is_active() || map_->roster.members.size() < 2 || !is_stable()
      || !std::ranges::all_of(map_->partitions, is_settled)) {
    stable_since_.reset();
    return end_round();
  }
  if (!stable_since_ || version_ != map_->roster.version) {
    end_round();
    version_ = map_->roster.version;
    stable_since_ = now_;
  }
  if (now_ < next_round_at_ || requests_.size() > 0 || !moves_.empty())
    return;
  next_round_at_ = now_ + options_.leader_balancer_interval;
  is_polling_load_ = true;
  for (const auto& member : map_->roster.members)
    if (!member.maintenance && !member.read_only)
      requests_.send({{}, member.id, {}}, leader_load_request{}, member.id);
}

/// Transfers already in flight continue.
void balance_core::end_round() {
  if (std::exchange(is_polling_load_, false))
    requests_.clear();
  reports_.clear();
  moves_.clear();
  next_round_at_ = now_ + options_.leader_balancer_interval;
}

/// Only excludes nodes that must not lead. The leaders themselves check that a successor has caught up.
void balance_core::plan() {
  is_polling_load_ = false;
  std::vector<raft_id> nodes, successors;
  for (const auto& [id, report] : reports_) {
    nodes.push_back(id);
    if (!report.reluctant && !is_avoided(id))
      successors.push_back(id);
  }
  leaders_view view;
  for (const auto& [id, report] : reports_) {
    auto& led = view[id];
    for (const auto& load : report.led) {
      auto led_for = static_cast<std::int64_t>(std::min<std::uint64_t>(load.led_for_seconds, 86'400));
      led.push_back(
        {load.partition, static_cast<double>(load.operations_per_second), std::chrono::seconds{led_for}, successors});
      const auto* partition = map_->find(load.partition);
      std::erase_if(led.back().successors, [&, leader = id](raft_id to) {
        return to == leader || (partition != nullptr && !partition->placement.votes(to));
      });
      if (partition != nullptr)
        apply_preference(led.back(), id, map_->preference_of(*partition));
      if (partition != nullptr && map_->running_at(load.partition) != nullptr) // a new leader would restart the copy
        led.back().successors.clear();
    }
  }
  std::erase_if(cooldowns_, [this](const auto& entry) { return entry.second <= now_; });
  std::set<partition_id> cooling_down;
  for (const auto& [id, until] : cooldowns_)
    cooling_down.insert(id);
  moves_ = plan_balance(nodes, view, cooling_down, {.moves_max = options_.leader_balancer_moves_max});
  std::ranges::reverse(moves_);
  counters_.planned += moves_.size();
  loads_ = std::exchange(reports_, {});
  start_transfers();
}

/// Restricts the successors to preferred nodes. If none of them can lead now, the partition moves like any other.
void balance_core::apply_preference(led_partition& led, raft_id leader, const leader_preference& preferred) const {
  auto is_preferred = [&](raft_id id) {
    const auto* member = map_->roster.find(id);
    return preferred.node ? is_same_node(id, preferred.node) : member != nullptr && member->zone == preferred.zone;
  };
  if (!preferred.is_set())
    return;
  auto has_preferred_leader = is_preferred(leader);
  if (!has_preferred_leader && std::ranges::none_of(led.successors, is_preferred))
    return;
  std::erase_if(led.successors, [&](raft_id id) { return !is_preferred(id); });
  led.misplaced = !has_preferred_leader;
}

void balance_core::start_transfers() {
  while (!moves_.empty() && requests_.size() < options_.transfers_max) {
    auto move = moves_.back();
    moves_.pop_back();
    if (is_avoided(move.to))
      continue;
    cooldowns_[move.partition] = now_ + options_.leader_balancer_cooldown;
    requests_.send(move, leader_transfer_request{move.partition, move.to});
  }
  if (moves_.empty() && requests_.size() == 0)
    next_round_at_ = now_ + options_.leader_balancer_interval;
}

bool balance_core::is_avoided(raft_id id) const {
  auto found = avoided_nodes_.find(id);
  return found != avoided_nodes_.end() && found->second.until > now_;
}

} // namespace kommander
