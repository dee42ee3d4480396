// Findings about partitions and their replicas. Each stall names its cause.
#include <spdlog/fmt/fmt.h>

#include "actors/common/unowned_keys.hpp"
#include "actors/diagnosis/finding_list.hpp"

namespace kommander {

namespace {

/// A leader stays while all disks hang. Its own stalled disk confirms the outage, so that is reported sooner.
bool has_stalled(const partition_status& leader) {
  return leader.stalled_for >= (leader.load.disk_stalled ? std::chrono::seconds{10} : stall_threshold);
}

/// Cause of a stall, and its remedy.
struct stall_cause {
  std::string text;
  std::string_view remedy;
};

/// A partition can be given up only while partition 0 works.
std::string lost_disks_remedy(const cluster_view& view) {
  std::string remedy = "If the disks are lost for good, see: kommanderctl backup salvage --help";
  if (view.partitions.front().leader)
    remedy += ". If the data are expendable: kommanderctl partition remove PARTITION --force";
  return remedy;
}

/// Strips the partition id, so that one finding can cover all partitions with the same reason.
std::string strip_partition_id(std::string reason, partition_id id) {
  auto own = "partition " + to_string(id);
  if (reason.starts_with(own + ": "))
    reason.erase(0, own.size() + 2);
  for (const auto* after : {" ", ":"})
    if (auto at = reason.find(" of " + own + after); at != std::string::npos)
      reason.erase(at, own.size() + 4);
  return reason.ends_with('.') ? reason : reason + ".";
}

void report_lost_majority(const cluster_view& view, const partition_view& partition, finding_list& out) {
  std::vector<raft_id> down;
  for (auto voter : partition.all_voters())
    if (view.health_of(voter) == member_health::down)
      down.push_back(voter);
  std::string text = "{has|have} no majority and {accepts|accept} no writes: ";
  if (down.empty())
    return out.add(finding_code::no_majority, {}, partition.id, text + "too many disks are empty.",
                   lost_disks_remedy(view));
  auto is_one = down.size() == 1;
  out.add(
    finding_code::no_majority, {}, partition.id,
    text + view.names_of(down) + (is_one ? " does" : " do") + " not respond.",
    (is_one ? "Start it again, or repair the network to it. " : "Start them again, or repair the network to them. ")
      + lost_disks_remedy(view));
}

void report_missing_leader(const cluster_view& view, const partition_view& partition, finding_list& out) {
  auto can_elect = partition.majority_satisfies([&](raft_id voter) {
    const auto* replica = partition.find(voter);
    const auto* status = replica != nullptr ? replica->status : nullptr;
    return view.unavailable_reason(partition, voter).empty()
           && (status == nullptr || (status->votes && !status->quarantined));
  });
  if (can_elect)
    out.add(finding_code::no_leader, {}, partition.id,
            "{has|have} no leader, although a majority of the voters is running.",
            "Wait: an election takes a few seconds. If it fails, see the other findings and the logs of the nodes.");
  else
    out.add(finding_code::no_leader, {}, partition.id,
            "{has|have} no leader: " + view.describe_unavailable_voters(partition) + ".",
            "Start the missing nodes, and resolve the other findings, but do not wipe any more nodes. If too few "
            "replicas can be repaired, continue from the intact ones: kommanderctl backup salvage --help");
}

bool has_hung_disk(const partition_status& replica) {
  return replica.load.disk_stalled && replica.load.machine_stalled;
}

/// Returns true if writes stall although the partition has a leader.
bool check_stalled_writes(const cluster_view& view, const partition_view& partition, finding_list& out) {
  auto stores = [&](raft_id voter) { return view.unavailable_reason(partition, voter).empty(); };
  const auto* leader_status = partition.leader_status;
  std::string cause;
  if (!stores(partition.leader) || !partition.majority_satisfies(stores))
    cause = view.describe_unavailable_voters(partition);
  else if (leader_status != nullptr && partition.id && !leader_status->failure.empty())
    cause = "the state machine of the leader has stopped";
  else if (leader_status == nullptr || !has_stalled(*leader_status))
    return false;
  else if (has_hung_disk(*leader_status))
    cause = "the leader's disk does not respond, and no other replica has taken over";
  else if (leader_status->applied < leader_status->commit)
    cause = "the leader " + view.name_of(partition.leader) + " is not applying the committed entries";
  else if (partition.id && leader_status->load.machine_stalled)
    cause = "the leader's state machine does not respond, and no other replica has taken over";
  else if (cause = view.describe_unavailable_voters(partition); cause.empty())
    cause = "no majority has stored the entries of the leader " + view.name_of(partition.leader);
  out.add(finding_code::writes_stalled, {}, partition.id, "{accepts|accept} no writes: " + cause + ".",
          "Resolve the other findings for these nodes.");
  return true;
}

/// Returns why a live follower receives no entries.
stall_cause cause_of(const cluster_view& view, const partition_view& partition, const peer_status& peer) {
  const auto* replica = partition.find(peer.peer);
  const auto* status = replica != nullptr ? replica->status : nullptr;
  if (view.are_disconnected(partition.leader, peer.peer))
    return {"it has no connection to the leader " + view.name_of(partition.leader), "Repair the network between them."};
  if (auto reason = view.unavailable_reason(partition, peer.peer); !reason.empty())
    return {"the node " + reason, "Resolve the other findings, and the errors in this node's log."};
  if (status != nullptr && status->quarantined)
    return {"the replica is quarantined", "See the finding about its quarantine."};
  if (!peer.problem.empty())
    return {peer.problem, "Fix the cause. The logs of this node and of the leader have the details."};
  if (peer.state == catch_up_state::saturated || (status != nullptr && status->load.disk_stalled))
    return {"its disk is not completing writes", "Take other load off the disk, or replace it."};
  if (peer.snapshot == snapshot_progress::waiting)
    return {"the leader has not started its snapshot", "Check the leader's state machine."};
  if (peer.snapshot == snapshot_progress::sending)
    return {"its snapshot is making no progress", "Check the state machines of this node and the leader."};
  return {"the entries of the leader " + view.name_of(partition.leader) + " are not arriving",
          "Check whether the network between them loses large packets (MTU), or is overloaded."};
}

const char* describe_lag(const peer_status& peer) {
  switch (peer.snapshot) {
    case snapshot_progress::none: return "{is|are} more than 10 s behind the leader.";
    case snapshot_progress::sending: return "{is|are} behind, and the leader is sending a snapshot.";
    default: return "{is|are} behind, and the leader has not started sending a snapshot.";
  }
}

/// Returns true if a follower stalls or is behind.
bool check_followers(const cluster_view& view, const partition_view& partition, finding_list& out) {
  auto is_lagging = false;
  for (const auto& peer : partition.leader_status->peers) {
    if (!view.is_alive(peer.peer)
        || (peer.votes && std::ranges::count(partition.leader_status->peers, peer.peer, &peer_status::peer) > 1))
      continue; // the member has a finding, or this is its former disk
    if (const auto* own = partition.find(peer.peer);
        own != nullptr && own->status != nullptr && (!own->status->failure.empty() || has_hung_disk(*own->status)))
      continue; // it has stopped, and reports that itself
    auto where = "on " + view.name_of(peer.peer) + " ";
    if (peer.snapshot == snapshot_progress::snapshot_required) {
      out.add(
        finding_code::snapshot_unavailable, peer.peer, partition.id,
        where + "cannot catch up: the log is compacted, and the leader's state machine exports no state.",
        "Use a state machine that exports its state, as full_state_machine does. If it does, see the leader's log.");
    } else if (peer.stalled_for >= stall_threshold) {
      auto cause = cause_of(view, partition, peer);
      out.add(finding_code::replica_stalled, peer.peer, partition.id,
              where + "{has|have} received nothing for 30 s: " + strip_partition_id(cause.text, partition.id),
              cause.remedy);
    } else if (peer.snapshot != snapshot_progress::none || partition.is_behind(peer.peer)) {
      out.add(finding_code::replica_behind, peer.peer, partition.id, where + describe_lag(peer),
              "Wait until it has caught up. If the lag grows, its disk, network or state machine is too slow.");
    } else {
      continue;
    }
    is_lagging = true;
  }
  return is_lagging;
}

/// Compares with the slowest follower: if that one is slow too, another leader may not help.
void check_slow_leader(const cluster_view& view, const partition_view& partition, finding_list& out) {
  constexpr std::uint64_t factor = 5;
  if (partition.leader_status == nullptr || partition.leader_status->load.operations_per_second == 0)
    return; // without writes, the measurements may be stale
  auto own = view.status_of(partition.leader)->wal_write_milliseconds;
  std::uint64_t followers = 0;
  for (auto voter : partition.voters)
    if (const auto* status = view.status_of(voter); status != nullptr && voter != partition.leader)
      followers = std::max(followers, status->wal_write_milliseconds);
  if (own < slow_write_milliseconds || followers == 0 || own < factor * followers)
    return;
  auto name = view.name_of(partition.leader);
  out.add(finding_code::leader_disk_slow, partition.leader, partition.id,
          "{is|are} led by " + name + ", whose disk takes " + std::to_string(own)
            + " ms for a write. The followers take at most " + std::to_string(followers) + " ms.",
          "Take other load off that disk, or replace it. Until then, move the leaders away: kommanderctl member "
          "maintenance on "
            + name);
}

void check_zone_majority(const cluster_view& view, const partition_view& partition, finding_list& out) {
  if (partition.info != nullptr && partition.info->placement.phase != placement_phase::settled)
    return; // a move passes through uneven configurations
  auto zone_of = [&](raft_id voter) {
    const auto* member = view.facts.map.roster.find(voter);
    return member != nullptr ? member->zone : std::string{};
  };
  std::map<std::string, std::size_t> voters;
  for (auto voter : partition.voters)
    ++voters[zone_of(voter)];
  for (const auto& [zone, count] : voters)
    if (!zone.empty() && count > 1 && 2 * count >= partition.voters.size())
      out.add(finding_code::zone_majority, {}, partition.id,
              "{has|have} " + std::to_string(count) + " of " + std::to_string(partition.voters.size())
                + " voters in zone \"" + zone + "\", so an outage of that zone stops writes.",
              "Spread the voters so that each zone has fewer than half of them, which takes at least three zones. If "
              "the cluster need not survive the loss of a zone, remove the setting zone.");
}

stall_cause cause_of(compaction_blocker blocker, partition_id partition) {
  switch (blocker) {
    case compaction_blocker::no_durable_index:
      if (partition == system_partition)
        return {"it has entries of the application, whose state machine exports no state or reports no durable index",
                "Use a full_state_machine that reports its durable index, or write to other partitions. Until then, "
                "the log grows."};
      return {"the state machine reports no durable index, and there is no new checkpoint",
              "Let the state machine report its durable index, or propose checkpoints. Until then, the log grows."};
    case compaction_blocker::machine_lags:
      return {"the durable index of the state machine is not advancing", "Check the state machine and its disk."};
    case compaction_blocker::hold:
      return {"an actor or a reader retains the entries", "Stop that reader or backup, or send release for the hold."};
    case compaction_blocker::write_failed:
      return {"the compaction cannot be written", "Check the disk. The error is in the node's log."};
    default: return {}; // retention for followers has a byte limit, and a stalled follower has its own finding
  }
}

void check_replica(const cluster_view& view, raft_id node, const partition_status& replica, finding_list& out) {
  auto id = replica.partition;
  auto where = "on " + view.name_of(node);
  if (const auto* own = view.status_of(node); !replica.failure.empty() && replica.role != raft_role::failed
                                              && (!own->store_failure.empty() || own->store_rebuilding))
    return; // `store_failed` has the cause and the remedy
  if (replica.reseeding && replica.failure.empty())
    return out.add(finding_code::replica_behind, node, id,
                   where + " {is|are} being reseeded, and {is|are} waiting for the leader's state.",
                   "Wait for it to finish. Restarting this node cancels it, and the replica then keeps its old state.");
  if (!replica.failure.empty())
    return out.add(finding_code::replica_stopped, node, id,
                   "{has|have} stopped " + where + ": " + strip_partition_id(replica.failure, id),
                   view.status_of(node)->disk_full
                     ? "Free space on its disk. It then resumes automatically."
                     : "Unless the error gives another remedy, fix the cause and restart the node. If other replicas "
                       "work, take their state: kommanderctl partition reseed "
                         + view.name_of(node) + " PARTITION");
  auto is_disk_full = view.status_of(node)->disk_full;
  if (has_hung_disk(replica) && !is_disk_full) // the state machine is not at fault
    return out.add(finding_code::disk_slow, node, id,
                   where + ": a disk does not respond, so the node avoids leadership.",
                   "Check the disks of its log and its store. Its log output names the operation that hangs. The node "
                   "recovers automatically once the disk responds.");
  if (replica.load.disk_stalled && !is_disk_full)
    out.add(finding_code::disk_slow, node, id, where + ": the disk is too slow, so the node avoids leadership.",
            "Take other load off the disk, or replace it.");
  if (replica.load.machine_stalled && !is_disk_full)
    out.add(finding_code::machine_stalled, node, id, where + ": the state machine does not respond.",
            "Check its disk, and look for slow or blocking code in its handlers.");
  else if (replica.stalled_for >= stall_threshold && replica.applied < replica.commit)
    out.add(finding_code::replica_stalled, node, id,
            where + " {has|have} applied nothing for 30 s: "
              + (is_disk_full ? "the disk is full." : "the entries cannot be read, or wait for an export or import."),
            "The error is in this node's log.");
  if (replica.quarantined)
    out.add(
      finding_code::replica_quarantined, node, id,
      where + ": the log may lack acknowledged entries, so the replica does not vote"
        + (replica.quarantine_reason.empty() ? "." : ": " + strip_partition_id(replica.quarantine_reason, id)),
      std::ranges::all_of(replica.voters, [&](raft_id x) { return view.facts.map.roster.find(x) != nullptr; })
        ? "Start all other voters, and keep them running until it votes again."
        : "Some voters that it knows have left the cluster. If it waits for them, stop this node, delete its log and "
          "its state, and start it again.");
  if (replica.role == raft_role::leader && is_near_limit(replica.counted_sessions, counted_sessions_max))
    out.add(finding_code::sessions_near_limit, {}, id,
            "{has|have} used 80 % of the " + std::to_string(counted_sessions_max) + " sessions that count from 1.",
            "Use the client, or begin the sequence of a session at the current time in microseconds since 1970. These "
            "sessions end an hour after their last request.");
  if (auto cause = cause_of(replica.compaction, id);
      replica.compaction_stalled_for >= stall_threshold && !cause.text.empty())
    out.add(finding_code::compaction_stalled, node, id, where + " {is|are} not compacted: " + cause.text + ".",
            cause.remedy);
}

} // namespace

/// No partition is unhealthy, so this is an outage of the application. Release 0.11 would reject a code of its own.
void diagnose_key_owners(const partition_map& map, finding_list& out) {
  auto exists = [](const partition_info& x) { return x.state != partition_state::removed; };
  auto is_routed = [&](const partition_info& x) { return exists(x) && x.routed; };
  // An application that has only unrouted partitions, or has not created any yet, uses no keys.
  auto has_removed_all = map.was_removed(partition_id{1}) && std::ranges::none_of(map.partitions, exists);
  auto gaps = unowned_ranges(map);
  if (gaps.empty() || (!has_removed_all && std::ranges::none_of(map.partitions, is_routed)))
    return;
  double hashes = 0;
  for (const auto& gap : gaps)
    hashes += gap.last - gap.first + 1.0;
  out.add(finding_code::application_outage, {},
          fmt::format("{:.3g} % of all keys have no partition, so their requests fail: key hashes {} to {}{}.",
                      100 * hashes / (key_hash_max + 1.0), gaps.front().first, gaps.front().last,
                      gaps.size() > 1 ? fmt::format(", the first of {} ranges", gaps.size()) : ""),
          "Only a backup has the data of a removed partition. To continue without them, create an empty one: "
            + create_command_for(gaps.front()));
}

partition_health diagnose_partition(const cluster_view& view, const partition_view& partition, finding_list& out) {
  auto has_failure = false;
  for (const auto& replica : partition.replicas)
    if (replica.status != nullptr) {
      check_replica(view, replica.node, *replica.status, out);
      has_failure = has_failure || !replica.status->failure.empty();
    }
  if (!partition.has_majority) {
    report_lost_majority(view, partition, out);
    return partition_health::no_majority;
  }
  if (!partition.leader && partition.replicas.empty() && !view.facts.queried_all_members)
    return partition_health::good; // the nodes that host it check it
  if (!partition.leader && partition.is_receiving())
    return partition_health::changing; // every split begins with an election; a stalled split has its own finding
  if (!partition.leader) {
    report_missing_leader(view, partition, out);
    return partition_health::no_leader;
  }
  check_zone_majority(view, partition, out);
  check_slow_leader(view, partition, out);
  auto is_lagging = partition.leader_status != nullptr && check_followers(view, partition, out);
  if (check_stalled_writes(view, partition, out))
    return partition_health::stalled;
  if (has_failure || is_lagging)
    return has_failure ? partition_health::failed : partition_health::lagging;
  if (const auto* info = partition.info;
      info != nullptr && (info->state != partition_state::active || info->placement.phase != placement_phase::settled))
    return partition_health::changing;
  const auto* leader = partition.find(partition.leader);
  auto is_quiesced = leader != nullptr && (leader->status == nullptr || leader->status->quiesced);
  return is_quiesced ? partition_health::idle : partition_health::good;
}

} // namespace kommander
