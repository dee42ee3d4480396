#include "kommander/diagnosis.hpp"
#include "actors/common/strings.hpp"

#include <algorithm>
#include <iterator>

namespace kommander {

namespace {

constexpr std::string_view finding_names[] = {
  "no_cluster",
  "connection_refused",
  "no_majority",
  "no_leader",
  "writes_stalled",
  "replica_stopped",
  "log_failed",
  "disk_full",
  "disk_slow",
  "machine_stalled",
  "snapshot_unavailable",
  "member_superseded",
  "member_unknown",
  "link_down",
  "member_down",
  "member_silent",
  "member_empty",
  "few_voters",
  "replica_quarantined",
  "replica_stalled",
  "replica_behind",
  "operation_stalled",
  "compaction_stalled",
  "worker_failing",
  "application_problem",
  "resize_blocked",
  "overloaded",
  "disk_near_limit",
  "sessions_near_limit",
  "descriptors_near_limit",
  "certificate_expiring",
  "certificate_not_loaded",
  "cluster_near_limit",
  "credentials_rejected",
  "credentials_differ",
  "member_joining",
  "member_in_maintenance",
  "upgrade_in_progress",
  "store_failed",
  "clock_skew",
  "client_limit",
  "zone_majority",
  "leader_disk_slow",
  "application_outage",
  "type_suspended",
  "actors_unavailable",
  "handlers_stopped",
  "node_killed",
  "actor_suspended",
  "handler_failing",
  "handler_slow",
  "threads_abandoned",
  "dead_letters",
  "effect_failing",
  "effect_hung",
  "messages_waiting",
  "timers_waiting",
  "message_backlog",
  "timer_backlog",
  "effect_backlog",
  "release_outdated",
  "report_incomplete",
  "index_blocked",
  "transaction_stalled",
  "duplicate_keys",
  "restore_paused",
  "unsafe_member_list",
  "upgrade_not_finalized",
};
static_assert(std::size(finding_names) == finding_codes);

template <class Enum, std::size_t Size>
std::string_view name_at(Enum value, const std::string_view (&names)[Size]) noexcept {
  return static_cast<std::size_t>(value) < Size ? names[static_cast<std::size_t>(value)] : "invalid";
}

} // namespace

std::string_view to_string(finding_code x) noexcept {
  return name_at(x, finding_names);
}

std::string_view to_string(finding_severity x) noexcept {
  return name_at(x, {"notice", "warning", "critical"});
}

std::string_view to_string(member_health x) noexcept {
  return name_at(x, {"up", "silent", "empty", "down"});
}

std::string_view to_string(partition_health x) noexcept {
  return name_at(x,
                 {"good", "idle", "changing", "lagging", "degraded", "failed", "stalled", "no_leader", "no_majority"});
}

std::string_view to_string(cluster_state x) noexcept {
  return name_at(x, {"healthy", "degraded", "partly_down", "down", "no_cluster"});
}

/// The codes of format 1 are ordered by severity. Later ones follow them, because the values are on the wire.
finding_severity severity_of(finding_code x) noexcept {
  if (x < finding_code::link_down || x == finding_code::store_failed || x == finding_code::restore_paused)
    return finding_severity::critical;
  if (x >= finding_code::application_outage && x <= finding_code::node_killed)
    return finding_severity::critical;
  auto is_planned = (x >= finding_code::member_joining && x <= finding_code::upgrade_in_progress)
                    || x == finding_code::upgrade_not_finalized;
  return is_planned ? finding_severity::notice : finding_severity::warning;
}

bool diagnosis::is_ready() const noexcept {
  return blocker.empty() && !partitions.empty()
         && std::ranges::all_of(partitions, &std::string::empty, &partition_diagnosis::blocker);
}

bool diagnosis::takes_writes() const noexcept {
  return !partitions.empty() && std::ranges::all_of(partitions, kommander::takes_writes, &partition_diagnosis::health);
}

bool diagnosis::has_application_outage() const noexcept {
  return std::ranges::any_of(findings, [](const finding& x) {
    return x.code == finding_code::application_outage || x.code == finding_code::type_suspended
           || x.code == finding_code::restore_paused || x.code == finding_code::actors_unavailable;
  });
}

static std::string tolerance_text(std::uint32_t failures) {
  if (failures == 0)
    return "One more node failure can stop writes.";
  return failures == 1 ? "Any one node may fail." : "Any " + std::to_string(failures) + " nodes may fail.";
}

cluster_summary summarize(const diagnosis& judged) {
  cluster_summary result;
  result.members_up =
    static_cast<std::size_t>(std::ranges::count(judged.members, member_health::up, &member_diagnosis::health));
  std::vector<partition_id> stopped;
  auto serves_application = false;
  std::uint32_t tolerates = UINT32_MAX;
  for (const auto& each : judged.partitions) {
    if (!takes_writes(each.health)) {
      stopped.push_back(each.partition);
      continue;
    }
    serves_application = serves_application || each.partition != system_partition;
    result.degraded += each.health >= partition_health::lagging ? 1 : 0;
    // The new partition of a split lacks voters while they are starting. No request needs it yet.
    if (each.health != partition_health::changing || (each.leader && each.missing.empty()))
      tolerates = std::min(tolerates, each.tolerates);
  }
  result.unavailable = stopped.size();
  auto is_problem = [](const finding& x) { return x.severity != finding_severity::notice; };
  if (judged.partitions.empty()) {
    result.headline = "This node is not part of a running cluster.";
    result.tolerance = "The node does not know its members yet.";
  } else if (!stopped.empty()) {
    result.state = serves_application ? cluster_state::partly_down : cluster_state::down;
    result.headline = serves_application ? "P" + partitions_text(stopped).substr(1)
                                             + (stopped.size() == 1 ? " accepts no writes." : " accept no writes.")
                                         : "The cluster is not accepting writes.";
    result.tolerance = "Writes fail already.";
  } else {
    auto is_well = result.degraded == 0 && std::ranges::none_of(judged.findings, is_problem);
    result.state = is_well ? cluster_state::healthy : cluster_state::degraded;
    result.headline = is_well ? "The cluster works." : "The cluster works, but needs attention.";
    if (judged.has_application_outage()) {
      result.state = cluster_state::partly_down;
      result.headline = "The application has an outage.";
    }
    result.tolerates = tolerates != UINT32_MAX ? tolerates : 0;
    result.tolerance = tolerance_text(*result.tolerates);
  }
  return result;
}

std::string partitions_text(const std::vector<partition_id>& ids) {
  constexpr std::size_t ranges_max = 8;
  std::vector<std::string> ranges;
  std::size_t next = 0;
  while (next < ids.size() && ranges.size() < ranges_max) {
    auto last = next;
    while (last + 1 < ids.size() && ids[last + 1] == ids[last] + 1)
      ++last;
    auto is_range = last > next + 1;
    ranges.push_back(to_string(ids[next]) + (is_range ? " to " + to_string(ids[last]) : ""));
    next = is_range ? last + 1 : next + 1;
  }
  if (next < ids.size())
    ranges.push_back(std::to_string(ids.size() - next) + " more");
  return (ids.size() == 1 ? "partition " : "partitions ") + join_as_prose(ranges, " and ");
}

} // namespace kommander
