// Decides whether a replica can serve and whether a node can safely stop. Used by the probes, `kommanderctl`, the
// console and member removal.
#include "actors/diagnosis/cluster_view.hpp"

namespace kommander {

namespace {

/// Partition 0's state machine may stop while its replica keeps storing entries and voting.
bool is_log_only(const partition_status& replica) noexcept {
  return !replica.partition && replica.role != raft_role::failed && !replica.failure.empty();
}

/// Returns why a replica's log does not count towards a quorum. Empty: it counts once it has the entries.
std::string replica_log_problem(const cluster_view& view, const partition_view& partition,
                                const replica_view& replica) {
  if (partition.leader_status != nullptr) {
    const auto& peers = partition.leader_status->peers;
    if (std::ranges::count(peers, replica.node, &peer_status::peer) > 1)
      return "has not replaced its former disk yet";
    auto peer = std::ranges::find(peers, replica.node, &peer_status::peer);
    if (peer != peers.end() && peer->snapshot != snapshot_progress::none)
      return peer->snapshot == snapshot_progress::sending ? "receives a snapshot" : "waits for a snapshot";
  }
  if (replica.status == nullptr)
    return {};
  if (replica.status->quarantined)
    return "may lack acknowledged entries, and does not vote";
  return replica.status->votes || view.facts.map.roster.is_read_only(replica.node) ? "" : "does not vote yet";
}

/// Returns why a voter does not count towards a caught-up majority. Empty: it counts.
std::string quorum_blocker(const cluster_view& view, const partition_view& partition, raft_id node) {
  if (auto reason = view.unavailable_reason(partition, node); !reason.empty())
    return reason;
  if (const auto* own = view.status_of(node); own != nullptr && own->is_stopping)
    return "is stopping";
  const auto* replica = partition.find(node);
  if (replica == nullptr)
    return "does not respond";
  const auto* status = replica->status;
  if (status != nullptr && !status->failure.empty() && !is_log_only(*status))
    return "has a stopped state machine";
  if (auto reason = replica_log_problem(view, partition, *replica); !reason.empty())
    return reason;
  if (!partition.leader || replica->leader != partition.leader)
    return "follows no leader";
  if (status == nullptr || partition.leader_status == nullptr)
    return view.status_of(partition.leader) != nullptr ? "" : "follows a leader that does not respond";
  if (status->load.disk_stalled)
    return "has a stalled disk";
  auto mark = view.facts.previous_commits.find(partition.id);
  auto target = mark != view.facts.previous_commits.end() ? mark->second : partition.leader_status->commit;
  return (is_log_only(*status) ? status->commit : status->applied) < target ? "has not caught up" : "";
}

enum class voter_health : std::uint8_t { counts, behind, absent };

/// Unlike `quorum_blocker`, tolerates a few seconds of lag, so it needs no second round and is stable across elections.
voter_health voter_health_of(const cluster_view& view, const partition_view& partition, raft_id node) {
  if (!view.unavailable_reason(partition, node).empty())
    return voter_health::absent;
  const auto* replica = partition.find(node);
  if (replica == nullptr)
    return view.facts.queried_all_members ? voter_health::absent : voter_health::counts;
  const auto* status = replica->status;
  if (status != nullptr
      && ((!status->failure.empty() && !is_log_only(*status)) || status->quarantined || status->load.disk_stalled))
    return voter_health::absent;
  auto is_behind = partition.is_behind(node) && (status == nullptr || !is_log_only(*status));
  return is_behind || !replica_log_problem(view, partition, *replica).empty() ? voter_health::behind
                                                                              : voter_health::counts;
}

class stop_checker {
public:
  stop_checker(const cluster_view& view, const get_diagnosis& request)
    : view_{view},
      is_removal_{request.departs},
      excluded_nodes_{without_disks(request.without)} {}

  stop_verdict evaluate() {
    stop_verdict result;
    for (const auto& partition : view_.partitions) {
      // Removing a member often repairs an unhealthy partition, so only the groups that the removal changes count.
      auto is_affected =
        !is_removal_ || std::ranges::any_of(excluded_nodes_, [&](raft_id node) { return partition.votes(node); });
      auto has_quorum = !is_affected || (partition.is_receiving() && !partition.leader)
                        || (keeps_majority(partition, partition.voters)
                            && (partition.former_voters.empty() || keeps_majority(partition, partition.former_voters)));
      if (!has_quorum)
        result.partitions.push_back(partition.id);
    }
    result.safe = result.partitions.empty() && !view_.partitions.empty();
    if (view_.partitions.empty())
      result.reason = view_.name_of(view_.self()) + " does not know its cluster yet";
    else if (!result.safe)
      result.reason = partitions_text(result.partitions) + " would have no majority that has caught up: " + causes();
    return result;
  }

private:
  [[nodiscard]] bool is_excluded(raft_id node) const {
    const auto* member = view_.facts.map.roster.find(node);
    return std::ranges::contains(excluded_nodes_, node) || (member != nullptr && member->role == member_role::leaving);
  }

  /// Returns the number of members that can take over a placed replica.
  [[nodiscard]] std::size_t spare_members(const partition_view& partition) const {
    if (partition.info == nullptr || !partition.info->placement.is_placed())
      return 0;
    auto is_spare = [&](raft_id node) {
      const auto* status = view_.status_of(node);
      return status != nullptr && !status->disk_full && !is_excluded(node) && !partition.votes(node);
    };
    return static_cast<std::size_t>(
      std::ranges::count_if(view_.facts.map.roster.in_role(member_role::voter), is_spare));
  }

  bool keeps_majority(const partition_view& partition, const std::vector<raft_id>& voters) {
    std::vector<raft_id> available;
    std::size_t moved = 0;
    std::size_t size = voters.size();
    auto spare = is_removal_ ? spare_members(partition) : 0;
    std::map<raft_id, std::string> missing;
    for (auto voter : voters) {
      if (is_excluded(voter) && is_removal_ && spare > 0) { // its replica is moved before it leaves
        --spare;
        ++moved;
      } else if (is_excluded(voter)) {
        size -= is_removal_ ? 1 : 0;
        if (!std::ranges::contains(excluded_nodes_, voter))
          missing[voter] = "leaves the cluster";
      } else if (auto reason = quorum_blocker(view_, partition, voter); !reason.empty()) {
        missing[voter] = std::move(reason);
      } else {
        available.push_back(voter);
      }
    }
    auto has_quorum = 2 * (max_reachable_voters(available, missing) + moved) > size;
    if (!has_quorum)
      unavailable_voters_.merge(missing);
    return has_quorum;
  }

  /// Returns the most voters that any one of them could reach as leader. Records broken links in `missing`.
  std::size_t max_reachable_voters(const std::vector<raft_id>& voters, std::map<raft_id, std::string>& missing) const {
    std::size_t most = 0;
    for (auto leader : voters) {
      std::size_t reached = 0;
      for (auto voter : voters)
        if (!view_.are_disconnected(leader, voter))
          ++reached;
        else if (leader < voter)
          missing[leader] = "has no connection to " + view_.name_of(voter);
      most = std::max(most, reached);
    }
    return most;
  }

  [[nodiscard]] std::string causes() const {
    std::string text;
    for (const auto& [node, reason] : unavailable_voters_)
      text += (text.empty() ? "" : ", ") + view_.name_of(node) + " " + reason;
    return text.empty() ? "too few voters would remain" : text;
  }

  const cluster_view& view_;
  bool is_removal_;
  std::vector<raft_id> excluded_nodes_;
  std::map<raft_id, std::string> unavailable_voters_; ///< First reason found for each unavailable voter.
};

/// True if the replica is moving to or from the node, whose readiness then does not depend on it.
bool is_replica_moving(const partition_view& partition, raft_id node) {
  if (partition.info == nullptr || !partition.info->placement.is_placed())
    return false;
  const auto& placement = partition.info->placement;
  if (std::ranges::contains(placement.read_only, node))
    return false;
  return !std::ranges::contains(placement.replicas, node)
         || (placement.phase != placement_phase::settled && !std::ranges::contains(placement.former, node));
}

} // namespace

std::string readiness_blocker(const cluster_view& view, const partition_view& partition, raft_id node) {
  const auto* replica = partition.find(node);
  if (is_replica_moving(partition, node) || partition.is_receiving())
    return {};
  if (replica == nullptr)
    return "has not started on this node yet";
  const auto* status = replica->status;
  if (status != nullptr && !status->failure.empty())
    return "has stopped: " + status->failure;
  if (status != nullptr && status->load.disk_stalled && status->load.machine_stalled)
    return "is waiting for an unresponsive disk";
  if (!partition.leader)
    return "has no leader: a majority of its replicas must be running";
  if (!replica->leader)
    return "is not hearing from its leader " + view.name_of(partition.leader);
  if (status != nullptr && !status->leader.id)
    return "is not accepting proposals: this node is transferring its leadership, or has just been elected";
  if (status != nullptr && !status->restored)
    return "is replaying the entries from before this node started";
  if (auto reason = replica_log_problem(view, partition, *replica); !reason.empty())
    return reason;
  return partition.is_behind(node) ? "lacks " + std::to_string(partition.lag_of(node)) + " entries" : "";
}

voter_count count_voters(const cluster_view& view, const partition_view& partition) {
  voter_count result;
  for (auto voter : partition.all_voters())
    if (auto found = voter_health_of(view, partition, voter); found != voter_health::counts) {
      result.missing.push_back(voter);
      result.is_degraded = result.is_degraded || found == voter_health::absent;
    }
  auto counts = [&](raft_id node) { return partition.votes(node) && !std::ranges::contains(result.missing, node); };
  for (auto [one, other] : view.broken_links) // without a third voter, these two cannot form a majority
    if (counts(one) && counts(other)) {
      result.missing.push_back(other == partition.leader ? one : other);
      result.is_degraded = true;
    }
  std::ranges::sort(result.missing);
  auto spare_in = [&](const std::vector<raft_id>& voters) {
    return std::ranges::count_if(voters, counts) - (std::ssize(voters) / 2 + 1);
  };
  auto spare = spare_in(partition.voters);
  if (!partition.former_voters.empty())
    spare = std::min(spare, spare_in(partition.former_voters));
  result.tolerates = spare > 0 ? static_cast<std::uint32_t>(spare) : 0;
  return result;
}

stop_verdict check_can_stop(const cluster_view& view, const get_diagnosis& request) {
  return stop_checker{view, request}.evaluate();
}

} // namespace kommander
