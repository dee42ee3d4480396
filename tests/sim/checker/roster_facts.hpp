/// Rules for changing members and moving replicas. They are derived from the committed maps, the configurations of
/// leaders, and the disks:
///
///  - A group has only members of the cluster, and no read-only member is ever its voter.
///  - A promoted member had nearly all entries that were committed when it joined, in each partition that follows the
///    roster. A partition changes its replicas only when each new one has nearly all entries that were committed when
///    it was named.
///  - If the map says that the replicas are settled, the group has committed exactly these voters.
///  - A leaving member stays in partition 0 while it votes in a placed partition. With an outdated roster, it would
///    reject the requests that move its replica.
///  - A node starts a partition only if the map has named it, with the initial voters of the map. It drops a partition
///    only if the map has placed it on other nodes.
///
/// tests/unit/replicated/map_checker.hpp checks that rosters and placements change by one step at a time. The general
/// checker checks the quorums of each group.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "tests/sim/checker/checker.hpp"

namespace kommander::sim {

class roster_facts {
public:
  roster_facts(const plan& settings, checker& groups, dose& counts);

  // -- events; each call may throw a violation ----------------------------------------------------------------------

  /// Checks a committed version of the map.
  void follow(const partition_map& before, const partition_map& next);

  /// Checks a configuration of a leader.
  void configured(partition_id partition, const group_configuration& made) const;

  /// Checks that a node may start the partition with these initial voters.
  void starts(raft_id node, partition_id partition, const group_configuration& first) const;

  /// Checks that a node may stop the partition or drop its log.
  void lets_go(raft_id node, partition_id partition) const;

private:
  using replica_key = std::pair<partition_id, raft_id>;

  void follow_roster(const cluster_roster& before, const partition_map& next);
  void joins(raft_id node, const partition_map& map);
  void check_promotion(raft_id node, const partition_map& map) const;
  void check_leaving(raft_id node, const partition_map& map) const;
  void follow_placement(const partition_info& before, const partition_info& next);
  void check_switch(const partition_info& before, const partition_info& next) const;
  void check_settled(const partition_info& x) const;
  void check_voters(partition_id partition, const group_configuration& group) const;
  void note_hosts(const partition_info& x);
  void mark(replica_key x);
  [[nodiscard]] bool is_near(replica_key x) const;

  const plan& plan_;
  checker& groups_;
  dose& dose_;
  std::set<raft_id> ever_members_;
  std::map<partition_id, group_configuration> births_;
  std::set<partition_id> everywhere_; ///< Partitions that each member may have.
  std::set<partition_id> removed_;
  std::set<replica_key> hosts_, elsewhere_;
  std::map<replica_key, log_index> marks_; ///< Last committed entry when the replica was requested.
};

} // namespace kommander::sim
