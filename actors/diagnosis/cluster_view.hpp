/// Cluster facts, indexed by member and partition: which members are up, and which replicas lead and vote. Pure.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "actors/diagnosis/diagnose.hpp"

namespace kommander {

/// A replica on a member that responded.
struct replica_view {
  raft_id node;
  raft_id leader;                           ///< The leader it follows, or itself. 0: none.
  const partition_status* status = nullptr; ///< Points into the facts. Null: quiesced and healthy.
  std::uint64_t state_bytes = 0;            ///< See `partition_status::state_bytes`.
  split_basis basis = {};                   ///< See `partition_status::basis`.
};

struct partition_view {
  partition_id id;
  const partition_info* info = nullptr; ///< Points into the facts. Null: partition 0.
  std::vector<replica_view> replicas;
  std::vector<raft_id> voters;
  std::vector<raft_id> former_voters;              ///< Outgoing voters of a joint configuration, if any.
  raft_id leader;                                  ///< 0: none.
  const partition_status* leader_status = nullptr; ///< Null if the leader is quiesced or did not respond.
  bool has_majority = true;                        ///< True if a majority of the voters is alive.

  [[nodiscard]] const replica_view* find(raft_id node) const noexcept;

  /// True while a split fills the partition. No request needs it yet, and the split is rolled back if it fails.
  [[nodiscard]] bool is_receiving() const noexcept {
    return info != nullptr && info->state == partition_state::receiving;
  }

  /// True if the node is in either voter set.
  [[nodiscard]] bool votes(raft_id node) const noexcept;

  /// Returns the sorted union of both voter sets.
  [[nodiscard]] std::vector<raft_id> all_voters() const;

  /// True if `counts` holds for a majority of each voter set.
  template <class Predicate>
  [[nodiscard]] bool majority_satisfies(Predicate counts) const {
    auto holds = [&](const std::vector<raft_id>& all) {
      return 2 * std::ranges::count_if(all, counts) > std::ssize(all);
    };
    return holds(voters) && (former_voters.empty() || holds(former_voters));
  }

  /// Returns how many committed entries a replica has not applied or, if it did not respond, has not stored.
  [[nodiscard]] std::uint64_t lag_of(raft_id node) const noexcept;

  /// True if the replica lacks more entries than the partition has committed in the last 10 s.
  [[nodiscard]] bool is_behind(raft_id node) const noexcept;
};

class cluster_view {
public:
  /// `from` must outlive this object.
  explicit cluster_view(const cluster_facts& from);

  const cluster_facts& facts;
  std::vector<partition_view> partitions;                ///< Ascending, without removed ones.
  std::vector<std::pair<raft_id, raft_id>> broken_links; ///< Pairs of running members without a connection.

  [[nodiscard]] raft_id self() const noexcept {
    return facts.members.self.id;
  }

  /// A node outside the roster is down.
  [[nodiscard]] member_health health_of(raft_id node) const noexcept;

  [[nodiscard]] bool is_alive(raft_id node) const noexcept {
    return health_of(node) <= member_health::silent;
  }

  /// Returns null if the node did not respond.
  [[nodiscard]] const node_status* status_of(raft_id node) const noexcept;

  /// True if either node reports that it is disconnected from the other.
  [[nodiscard]] bool are_disconnected(raft_id one, raft_id other) const noexcept;

  [[nodiscard]] std::string name_of(raft_id node) const;

  /// Returns for example "n1, n2 and n3".
  [[nodiscard]] std::string names_of(const std::vector<raft_id>& nodes) const;

  /// Returns why a voter cannot store new entries, for example "is down". Empty: no known reason.
  [[nodiscard]] std::string unavailable_reason(const partition_view& partition, raft_id node) const;

  /// Lists the unavailable voters with reasons, for example "n2 is down, n3 has a full disk".
  [[nodiscard]] std::string describe_unavailable_voters(const partition_view& partition) const;

private:
  [[nodiscard]] member_health evaluate_health(raft_id member) const;
  void add_replicas();
  void add_leader(partition_view& to) const;
  void add_voters(partition_view& to) const;

  std::map<raft_id, member_health> health_;
};

/// Returns why the replica on `node` cannot serve, for example "waits for a snapshot". Empty: it can.
std::string readiness_blocker(const cluster_view& view, const partition_view& partition, raft_id node);

/// How many voters of a partition can be relied on for a quorum.
struct voter_count {
  std::vector<raft_id> missing; ///< Voters that do not count towards a quorum.
  std::uint32_t tolerates = 0;  ///< Number of further voter failures that the partition survives.
  bool is_degraded = false;     ///< True if a voter is missing for a reason other than lag.
};

voter_count count_voters(const cluster_view& view, const partition_view& partition);

/// Checks that every partition keeps a caught-up majority without the nodes named in the request.
stop_verdict check_can_stop(const cluster_view& view, const get_diagnosis& request);

} // namespace kommander
