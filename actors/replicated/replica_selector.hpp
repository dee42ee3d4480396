/// Selects the nodes for a partition's replicas. Pure. The rules that ignore sizes run when partition 0's log is
/// applied, where every replica must select the same nodes. Changing them requires a new log format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "kommander/partition_map.hpp"

namespace kommander {

/// Partition sizes and free disk space, known only to the leader of partition 0. Without sizes, all replicas weigh the
/// same.
struct replica_sizes {
  std::map<partition_id, std::uint64_t> bytes = {};      ///< Only reported sizes.
  std::map<raft_id, std::uint64_t> available_bytes = {}; ///< From `node_status`. A missing node has enough.
  /// Size of a full partition. A node with less space sheds replicas. An empty replica weighs a sixteenth of this.
  std::uint64_t full_partition_bytes = std::uint64_t{256} << 20;
  map_version version = {}; ///< Map version before the measurement.

  /// Returns 0 for a size that is not reported.
  [[nodiscard]] std::uint64_t of(partition_id id) const;

  /// True if the node has space for a copy of this size, which passes through its log into its state machine.
  [[nodiscard]] bool fits(raft_id id, std::uint64_t size) const;
};

/// Spreads replicas across zones, and then evenly across nodes. A node without a zone counts as its own zone. Nodes in
/// maintenance rank last because they do not lead, as do nodes that are short of space.
///
/// In all functions, `size` is the partition's size in bytes.
class replica_selector {
public:
  /// Counts the replicas of all placed partitions. Only the `candidates`, which must be sorted, receive more.
  replica_selector(const partition_map& map, std::vector<raft_id> candidates, replica_sizes sizes = {});

  /// Returns `count` nodes, or all if there are fewer, ascending. Includes as many nodes of `keep` as possible.
  [[nodiscard]] std::vector<raft_id> choose(std::size_t count, std::vector<raft_id> keep, std::uint64_t size = 0) const;

  /// Updates the node loads for a partition that moves from `before` to `after`.
  void place(const std::vector<raft_id>& before, const std::vector<raft_id>& after, std::uint64_t size = 0);

  /// Moves one replica out of an overrepresented zone, off a node that is low on space, or off the most loaded node.
  /// Returns the new list, or an empty one if no move is a clear improvement.
  [[nodiscard]] std::vector<raft_id> improve(const std::vector<raft_id>& replicas, std::uint64_t size = 0) const;

private:
  struct node_load {
    std::uint64_t replicas = 0;
    std::uint64_t bytes = 0;
  };

  [[nodiscard]] std::size_t replicas_in_zone(const std::vector<raft_id>& replicas, raft_id id) const;
  [[nodiscard]] node_load load_of(raft_id id) const;
  [[nodiscard]] std::uint64_t weight(const node_load& load) const;
  [[nodiscard]] bool is_low_on_space(raft_id id) const;
  [[nodiscard]] bool can_host(raft_id id, std::uint64_t size) const;

  std::vector<raft_id> candidates_;
  std::vector<raft_id> maintenance_nodes_; ///< Nodes in maintenance, ascending.
  std::map<raft_id, std::string> zones_;   ///< Zones of the nodes that have one.
  std::map<raft_id, node_load> loads_;
  replica_sizes sizes_; ///< `place` keeps the available space up to date.
};

} // namespace kommander
