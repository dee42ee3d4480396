/// Notifies replicas, which may be quiesced, of maintenance, new versions, suspected nodes and disk problems.
#pragma once

#include "actors/node/hosted_replicas.hpp"
#include "actors/node/storage_watchdog.hpp"

namespace kommander {

/// Limit on concurrent leadership transfers for shutdown and maintenance. A partition accepts no proposals during its
/// transfer.
inline constexpr std::size_t concurrent_transfers_max = 64;

class replica_notifier {
public:
  replica_notifier(const node_context& node, const replica_table& running, replica_resources& shares,
                   const leadership_core& leaders)
    : node_{node},
      partitions_{running},
      shared_{shares},
      leadership_{leaders} {}

  /// Notifies all partitions of the members that must not lead.
  void update_maintenance(const cluster_roster& roster) {
    auto nodes = roster.in_maintenance();
    if (nodes == *shared_.maintenance)
      return;
    for (const auto& member : roster.members)
      if (auto was = std::ranges::binary_search(*shared_.maintenance, member.id); was != member.maintenance)
        node_.logger->info("{} {}", node_.links->short_name(member.id),
                           member.maintenance && member.read_only ? "is in maintenance"
                           : member.maintenance                   ? "is in maintenance: it votes, but does not lead"
                                                                  : "has ended its maintenance");
    shared_.maintenance = std::make_shared<const std::vector<raft_id>>(std::move(nodes));
    to_drain_.clear();
    for (const auto& [id, partition] : partitions_)
      if (is_in_maintenance() && leadership_.leads(id))
        to_drain_.push_back(id);
      else
        node_.send(partition.actor, maintenance_changed{shared_.maintenance});
    drain_leaders();
  }

  /// Drains one batch per tick, because a partition accepts no proposals during its transfer. Partition 0 goes last.
  void drain_leaders() {
    for (auto i = std::size_t{0}; i < concurrent_transfers_max && !to_drain_.empty(); ++i) {
      auto found = partitions_.find(to_drain_.back());
      to_drain_.pop_back();
      if (found != partitions_.end())
        node_.send(found->second.actor, maintenance_changed{shared_.maintenance});
    }
  }

  [[nodiscard]] bool is_in_maintenance() const noexcept {
    return std::ranges::binary_search(*shared_.maintenance, node_.self.id);
  }

  /// True if this node is in maintenance, and all its replicas know it.
  [[nodiscard]] bool is_drained() const noexcept {
    return is_in_maintenance() && to_drain_.empty();
  }

  /// Notifies all partitions when the map's state machine version rises. Only leaders wake up.
  void update_machine_version(std::uint32_t version) {
    if (version > std::exchange(machine_version_, version))
      for (const auto& [id, partition] : partitions_)
        node_.send(partition.actor, machine_version_raised{});
  }

  /// Quiesced partitions get no ticks, so they need a message to compact their logs or transfer leadership.
  void watch_disks() {
    auto has_hang_changed = storage_watchdog_.update();
    if (node_.disk->take_level_increase() || has_hang_changed)
      for (const auto& [id, partition] : partitions_)
        node_.send(partition.actor, disk_degraded{});
  }

  /// A suspicion wakes exactly the quiesced partitions that rely on the node. It never changes a vote.
  void update_liveness(const liveness_view_ptr& view) {
    for (auto peer : shared_.active->set_liveness(view)) {
      node_.logger->info("{} is suspected or has restarted: the partitions that rely on it wake up",
                         node_.links->short_name(peer));
      for (const auto& [id, partition] : partitions_)
        if (const auto* known = leadership_.find(id);
            known != nullptr && relies_on(*known, peer) && !shared_.active->is_active(id))
          node_.send(partition.actor, peer_suspected{peer});
    }
  }

  /// A report sent before the partition quiesced may arrive only now.
  void wake_if_suspected(partition_id partition, const leadership& report, const liveness_view& view) {
    auto found = partitions_.find(partition);
    if (found == partitions_.end() || shared_.active->is_active(partition))
      return;
    for (const auto& peer : view.nodes)
      if (relies_on(report, peer.node) && shared_.active->suspects(peer.node))
        node_.send(found->second.actor, peer_suspected{peer.node});
  }

  /// Members still acknowledge a removed node's pings, so its quiesced partition 0 would never suspect them.
  void wake_after_removal(const cluster_roster& former) {
    auto zero = partitions_.find(system_partition);
    if (zero != partitions_.end() && !shared_.active->is_active(system_partition))
      for (const auto& member : former.members)
        node_.send(zero->second.actor, peer_suspected{member.id});
  }

private:
  /// A leader may rely on any node. Its partition knows the members of its group.
  bool relies_on(const leadership& report, raft_id peer) const noexcept {
    return report.leader == peer || (report.leader == node_.self.id && peer != node_.self.id);
  }

  const node_context& node_;
  const replica_table& partitions_;
  replica_resources& shared_;
  const leadership_core& leadership_;
  storage_watchdog storage_watchdog_{node_};
  std::uint32_t machine_version_ = 1;
  std::vector<partition_id> to_drain_; ///< Partitions led here that have not been notified of the maintenance yet.
};

} // namespace kommander
