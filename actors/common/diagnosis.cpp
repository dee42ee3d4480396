#include "kommander/diagnosis.hpp"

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
  "disk_near_limit",
  "sessions_near_limit",
  "descriptors_near_limit",
  "certificate_near_end",
  "cluster_near_limit",
  "member_joining",
  "member_in_maintenance",
  "upgrade_in_progress",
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
  return name_at(x, {"good", "idle", "changing", "lagging", "failed", "stalled", "no_leader", "no_majority"});
}

/// The codes are ordered by severity.
finding_severity severity_of(finding_code x) noexcept {
  if (x < finding_code::link_down)
    return finding_severity::critical;
  return x < finding_code::member_joining ? finding_severity::warning : finding_severity::notice;
}

bool diagnosis::is_ready() const noexcept {
  return obstacle.empty() && !partitions.empty()
         && std::ranges::all_of(partitions, &std::string::empty, &partition_diagnosis::obstacle);
}

bool diagnosis::takes_writes() const noexcept {
  return !partitions.empty() && std::ranges::all_of(partitions, kommander::takes_writes, &partition_diagnosis::health);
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
  std::string text = ids.size() == 1 ? "partition " : "partitions ";
  for (std::size_t i = 0; i < ranges.size(); ++i)
    text += (i == 0 ? "" : i + 1 == ranges.size() ? " and " : ", ") + ranges[i];
  return text;
}

} // namespace kommander
