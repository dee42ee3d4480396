/// Storage faults that remove synced data: a bit changes, or a disk lied about its syncs.
///
/// A core cannot detect such a lie by itself. So it stays unnoticed only if the group can tolerate it: each committed entry
/// remains on a majority without this disk, and no lost vote can have an effect when it is cast again. Other lies and
/// changed bits are detected. They may occur at any time, as long as a majority of the disks has never been affected. The quarantine of
/// the core must handle them.
#pragma once

#include <memory>
#include <vector>

#include "tests/sim/node.hpp"

namespace kommander::sim {

class data_losses {
public:
  data_losses(node_context context, const std::vector<std::unique_ptr<sim_node>>& nodes);

  /// Causes faults according to the plan.
  void strike(std::uint64_t tick);

  /// Returns true if a bit on a disk of `node` has changed, so other nodes cannot rely on it.
  [[nodiscard]] bool is_damaged(raft_id node) const {
    return damaged_[node.value()];
  }

  [[nodiscard]] std::uint64_t damaged_count() const noexcept;

  /// Returns all configurations of the partition that are in effect on a node or may become so: the committed one and
  /// later ones.
  [[nodiscard]] std::vector<group_configuration> configurations(partition_id partition) const;

private:
  void flip_bit(std::uint64_t tick);
  void cut_power(std::uint64_t tick);
  void lose_syncs();
  sim_node& any_node();
  [[nodiscard]] bool can_strike(raft_id victim) const;
  [[nodiscard]] bool can_do_without(raft_id victim, partition_id partition, const disk_image& left) const;
  [[nodiscard]] bool keeps_entries(raft_id victim, partition_id partition, const disk_image& left) const;
  [[nodiscard]] bool keeps_votes(raft_id victim, partition_id partition, const disk_image& left) const;
  void replace(sim_node& victim, partition_id partition, disk_image left);

  node_context context_;
  const std::vector<std::unique_ptr<sim_node>>& nodes_;
  random_source random_;
  std::vector<bool> damaged_; ///< True for nodes with damage, from node 1.
};

} // namespace kommander::sim
