#include "actors/coordinator/placement/placement_planner.hpp"

#include "actors/common/node_sets.hpp"
#include "actors/replicated/placement_steps.hpp"

namespace kommander {

namespace {

class planner {
public:
  planner(const partition_map& map, const std::vector<raft_id>& alive, const placement_limits& limits,
          const replica_sizes& sizes)
    : map_{map},
      live_members_{alive},
      limits_{limits},
      sizes_{sizes},
      voters_{map.roster.in_role(member_role::voter)},
      replica_selector_{map, intersection_of(alive, voters_), sizes} {
    for (const auto& partition : map_.partitions) {
      auto is_settled = partition.placement.phase == placement_phase::settled;
      moving_partition_count_ +=
        partition.state != partition_state::removed && !is_settled && can_commit(partition) ? 1 : 0;
    }
  }

  std::vector<map_place_replicas> run() {
    auto is_complete = true;
    for (auto urgent : {true, false})
      for (const auto& partition : map_.partitions)
        is_complete = !repair(partition, urgent) && is_complete;
    if (is_complete && limits_.balance && moving_partition_count_ == 0)
      for (const auto* partition : largest_first())
        improve(*partition);
    return std::move(plan_);
  }

private:
  /// Moving a few large partitions achieves as much as moving many small ones.
  [[nodiscard]] std::vector<const partition_info*> largest_first() const {
    std::vector<const partition_info*> all;
    for (const auto& partition : map_.partitions)
      all.push_back(&partition);
    std::ranges::stable_sort(all, std::ranges::greater{}, [this](const auto* x) { return sizes_.of(x->id); });
    return all;
  }

  [[nodiscard]] bool may_move(const partition_info& partition) const {
    return partition.state != partition_state::removed && partition.placement.phase != placement_phase::switching
           && map_.running_at(partition.id) == nullptr;
  }

  [[nodiscard]] bool have_majority(const std::vector<raft_id>& group) const {
    return group.empty() || 2 * intersection_of(group, live_members_).size() > group.size();
  }

  /// True if the partition's group can commit the next step.
  [[nodiscard]] bool can_commit(const partition_info& partition) const {
    const auto& placement = partition.placement;
    return (placement.phase == placement_phase::adding || have_majority(placement.replicas))
           && have_majority(placement.former);
  }

  /// True if the new voters of a switch have lost their majority. The group does not switch to them; see
  /// `next_members`.
  [[nodiscard]] bool must_revert(const partition_placement& placement) const {
    return placement.phase == placement_phase::switching && !have_majority(placement.replicas)
           && have_majority(placement.former);
  }

  /// Moves a partition that has the wrong replica count or, if `urgent`, replicas on non-voters. Returns true if it
  /// must move, now or later.
  bool repair(const partition_info& partition, bool urgent) {
    const auto& placement = partition.placement;
    auto target_count = target_replica_count(map_, placement, voters_.size());
    if (partition.state == partition_state::removed || target_count == 0)
      return false;
    const auto& current = placement.is_placed() ? placement.replicas : voters_;
    auto keep = intersection_of(current, voters_);
    if ((keep.size() < current.size()) != urgent)
      return false;
    if (keep.size() == target_count && keep.size() == current.size() && placement.is_placed())
      return false;
    if (urgent && must_revert(placement))
      move(partition, placement.former);
    if (!may_move(partition))
      return true;
    if (!can_commit(partition))
      return false; // until its nodes return
    auto next = replica_selector_.choose(target_count, keep, sizes_.of(partition.id));
    if (next.empty() || next == placement.replicas)
      return false; // there are no other nodes
    move(partition, next);
    return true;
  }

  void improve(const partition_info& partition) {
    const auto& placement = partition.placement;
    if (!may_move(partition) || !placement.is_placed() || !has_capacity(partition) || !can_commit(partition))
      return;
    if (auto next = replica_selector_.improve(placement.replicas, sizes_.of(partition.id)); !next.empty())
      move(partition, next);
  }

  [[nodiscard]] bool has_capacity(const partition_info& partition) const {
    return partition.placement.phase != placement_phase::settled || moving_partition_count_ < limits_.moves_max;
  }

  void move(const partition_info& partition, const std::vector<raft_id>& next) {
    if (!has_capacity(partition))
      return;
    const auto& placement = partition.placement;
    replica_selector_.place(placement.replicas, next, sizes_.of(partition.id));
    moving_partition_count_ += placement.phase == placement_phase::settled ? 1 : 0;
    plan_.push_back({partition.id, placement.version, placement_phase::adding, next});
  }

  const partition_map& map_;
  std::vector<raft_id> live_members_;
  placement_limits limits_;
  const replica_sizes& sizes_;
  std::vector<raft_id> voters_;
  replica_selector replica_selector_;
  std::size_t moving_partition_count_ = 0; ///< Number of partitions whose replicas are moving.
  std::vector<map_place_replicas> plan_;
};

} // namespace

std::vector<map_place_replicas> plan_placement(const partition_map& map, const std::vector<raft_id>& alive,
                                               const placement_limits& limits, const replica_sizes& sizes) {
  return planner{map, alive, limits, sizes}.run();
}

} // namespace kommander
