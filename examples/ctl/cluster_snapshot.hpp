/// Point-in-time view of the cluster: one node's diagnosis plus the status of every member.
#pragma once

#include "cluster_connection.hpp"
#include "output.hpp"

#include <string>
#include <vector>

namespace ctl {

/// Returns the diagnosis of the best-connected member, because the first node may be the isolated one.
kommander::diagnosis diagnose(cluster_connection& cluster, const kommander::get_diagnosis& request = {});

/// Prints each finding with its code. Consecutive findings with the same remedy share it.
void write_findings(screen& out, const std::vector<kommander::finding>& findings);

value findings_json(cluster_connection& cluster, const std::vector<kommander::finding>& findings);

/// A member and the status it reported.
struct node_view {
  kommander::member_info member;
  kommander::member_health state = kommander::member_health::down;
  kommander::node_status status; ///< Empty if the member did not respond.
};

/// A replica on a node that responded.
struct replica_view {
  kommander::raft_id node;
  const kommander::partition_status* status = nullptr; ///< Points into the snapshot.
};

/// Partition 0, or any partition in the map that has not been removed.
struct partition_view : kommander::partition_diagnosis {
  const kommander::partition_info* info = nullptr; ///< Points into the snapshot. Null for partition 0.
  std::vector<replica_view> replicas = {};

  /// Returns the status reported by the leader, or null.
  [[nodiscard]] const kommander::partition_status* leader_status() const noexcept;
};

struct cluster_snapshot {
  cluster_snapshot() = default;
  cluster_snapshot(cluster_snapshot&&) = default; // not copyable, because the views point into it

  std::string cluster_id;
  kommander::partition_map map;
  std::vector<node_view> nodes; ///< Sorted by name.
  std::vector<partition_view> partitions;
  std::vector<kommander::finding> findings;

  [[nodiscard]] std::string name_of(kommander::raft_id id) const;
  /// Returns the names in ascending order.
  [[nodiscard]] std::vector<std::string> names_of(const std::vector<kommander::raft_id>& ids) const;
};

cluster_snapshot take_snapshot(cluster_connection& cluster);

} // namespace ctl
