#include "net/http/api/timeline.hpp"

#include <algorithm>
#include <cmath>

#include "actors/common/member_text.hpp"
#include "actors/common/redaction.hpp"

namespace kommander::net {

namespace {

bool has_health(const diagnosis& diagnosed, raft_id node, member_health at_worst) {
  auto found = std::ranges::lower_bound(diagnosed.members, node, {}, &member_diagnosis::node);
  return found != diagnosed.members.end() && found->node == node && found->health <= at_worst;
}

void update_maximum(std::optional<std::uint64_t>& highest, std::uint64_t value) {
  highest = std::max(highest.value_or(0), value);
}

/// Returns for example "The split of partition 3".
std::string operation_subject(const operation_info& x) {
  auto source = "partition " + to_string(x.source);
  switch (x.kind) {
    case operation_kind::create: return "The creation of " + source;
    case operation_kind::remove: return "The removal of " + source;
    case operation_kind::split: return (x.automatic ? "The automatic split of " : "The split of ") + source;
    default:
      return (x.automatic ? "The automatic merge of " : "The merge of ") + source + " into " + to_string(x.target);
  }
}

std::optional<partition_id> sole_partition(const std::vector<partition_id>& ids) {
  return ids.size() == 1 ? std::optional{ids.front()} : std::nullopt;
}

} // namespace

// -- metrics ----------------------------------------------------------------------------------------------------------

std::vector<partition_stats> partition_stats_of(const cluster_snapshot& snapshot) {
  std::vector<partition_stats> result;
  result.reserve(snapshot.diagnosed.partitions.size());
  for (const auto& each : snapshot.diagnosed.partitions)
    result.push_back({&each});
  auto add = [&](raft_id node, partition_id id, std::uint64_t log_bytes, const partition_status* active) {
    auto at = std::ranges::lower_bound(result, id, {}, [](const auto& x) { return x.diagnosed->partition; });
    if (at == result.end() || at->diagnosed->partition != id)
      return;
    at->log_bytes = std::max(at->log_bytes, log_bytes);
    if (at->diagnosed->leader != node)
      return;
    at->leader_status = active;
    at->rate = active != nullptr ? active->load.operations_per_second : 0;
    at->lag = 0;
    if (active != nullptr)
      for (const auto& peer : active->peers)
        if (has_health(snapshot.diagnosed, peer.peer, member_health::silent))
          update_maximum(at->lag, peer.lag);
  };
  for (const auto& [node, status] : snapshot.statuses) {
    for (const auto& replica : status.partitions)
      add(node, replica.partition, replica.log_bytes, &replica);
    for (const auto& replica : status.quiesced)
      add(node, replica.partition, replica.log_bytes, nullptr);
  }
  return result;
}

cluster_sample sample_of(const cluster_snapshot& snapshot) {
  cluster_sample result{snapshot.time};
  auto summary = summarize(snapshot.diagnosed);
  if (summary.state == cluster_state::no_cluster)
    return result;
  result.members_up = summary.members_up;
  result.unavailable = summary.unavailable;
  if (summary.state == cluster_state::down)
    return result;
  auto stats = partition_stats_of(snapshot);
  std::erase_if(stats, [](const auto& x) { return !x.rate || !takes_writes(x.diagnosed->health); });
  double rate = 0;
  for (const auto& each : stats)
    rate += *each.rate;
  std::optional<std::uint64_t> any_p50;
  for (const auto& each : stats) {
    result.rate = static_cast<std::uint64_t>(std::llround(rate));
    update_maximum(result.lag, *each.lag);
    if (*each.rate <= 0)
      continue;
    auto p50 = static_cast<std::uint64_t>(each.leader_status->load.commit_wait_p50.count());
    update_maximum(result.commit_p99, static_cast<std::uint64_t>(each.leader_status->load.commit_wait_p99.count()));
    update_maximum(*each.rate * 10 >= rate ? result.commit_p50 : any_p50, p50);
  }
  if (!result.commit_p50)
    result.commit_p50 = any_p50;
  return result;
}

void sample_history::add(const cluster_sample& sample) {
  while (!samples_.empty() && samples_.back().time > sample.time) // the clock was set back
    samples_.pop_back();
  if (!samples_.empty() && sample.time - samples_.back().time < step)
    return;
  if (!samples_.empty() && sample.time - samples_.back().time > gap_threshold)
    samples_.push_back({samples_.back().time + step});
  samples_.push_back(sample);
  while (samples_.front().time + retention < sample.time)
    samples_.pop_front();
}

// -- events -----------------------------------------------------------------------------------------------------------

void timeline::add(const cluster_snapshot& snapshot) {
  now_ = snapshot.time;
  if (snapshot.map.roster.version && !snapshot.diagnosed.partitions.empty()) {
    record_members(snapshot);
    record_operations(snapshot);
    record_leaders(snapshot);
    is_first_snapshot_ = false;
  }
  record_findings(snapshot);
}

std::optional<std::uint64_t> timeline::since(const finding& x) const {
  auto found = findings_.since(x);
  if (!found)
    return std::nullopt;
  return static_cast<std::uint64_t>(found->time_since_epoch() / std::chrono::milliseconds{1});
}

void timeline::record(event_kind kind, event_severity severity, std::string text, std::string node,
                      std::optional<partition_id> partition) {
  if (std::ranges::count(events_, kind, &cluster_event::kind) >= std::ptrdiff_t{events_max})
    events_.erase(std::ranges::find(events_, kind, &cluster_event::kind));
  events_.push_back({++last_event_number_, now_, kind, severity, std::move(node), partition, std::move(text)});
}

void timeline::record_member(const known_member& before, const known_member& now, bool has_restarted) {
  auto emit = [&](event_severity severity, const char* text) {
    record(event_kind::member, severity, now.name + text, now.name);
  };
  if (now.is_down && !before.is_down)
    emit(now.maintenance ? event_severity::notice : event_severity::warning, " is down.");
  else if (before.is_down && !now.is_down)
    emit(event_severity::good, " is up again.");
  else if (has_restarted)
    emit(event_severity::notice, " has restarted.");
  if (now.maintenance != before.maintenance)
    emit(event_severity::notice, now.maintenance ? " is in maintenance." : " has ended its maintenance.");
}

void timeline::record_members(const cluster_snapshot& snapshot) {
  std::map<raft_id, known_member> current;
  for (const auto& member : snapshot.map.roster.members) {
    auto name = member_text(snapshot.map.roster, member.id);
    auto known = members_.find(member.id);
    auto before = known != members_.end() ? known->second : known_member{name};
    auto now = before;
    now.name = name;
    now.maintenance = member.maintenance;
    // A silent member keeps its state. A new one may be missing from the diagnosis, which is slightly older.
    auto diagnosed = std::ranges::find(snapshot.diagnosed.members, member.id, &member_diagnosis::node);
    if (diagnosed != snapshot.diagnosed.members.end() && diagnosed->health != member_health::silent)
      now.is_down = diagnosed->health != member_health::up;
    if (auto status = snapshot.statuses.find(member.id); status != snapshot.statuses.end())
      now.uptime = status->second.uptime;
    if (is_first_snapshot_ && member.id == snapshot.members.self.id)
      record(event_kind::member, event_severity::notice, name + " has started. This list begins here.", name);
    else if (!is_first_snapshot_ && known == members_.end())
      record(event_kind::member, event_severity::notice, name + " has joined the cluster.", name);
    record_member(before, now, before.uptime && now.uptime < before.uptime);
    current.emplace(member.id, std::move(now));
  }
  for (const auto& [id, former] : members_)
    if (!current.contains(id))
      record(event_kind::member, event_severity::notice, former.name + " has left the cluster.", former.name);
  members_ = std::move(current);
}

void timeline::record_leaders(const cluster_snapshot& snapshot) {
  std::map<partition_id, raft_id> current, changed;
  for (const auto& each : snapshot.diagnosed.partitions) {
    auto known = leaders_.find(each.partition);
    auto before = known != leaders_.end() ? known->second : raft_id{};
    current.emplace_hint(current.end(), each.partition, each.leader ? each.leader : before);
    if (before && each.leader && each.leader != before)
      changed.emplace_hint(changed.end(), each.partition, each.leader);
  }
  leaders_ = std::move(current);
  if (changed.empty())
    return;
  if (!events_.empty() && events_.back().kind == event_kind::leader && now_ - new_leaders_since_ < leader_window) {
    events_.pop_back();
    changed.merge(new_leaders_);
  } else {
    new_leaders_since_ = now_;
  }
  new_leaders_ = std::move(changed);
  std::vector<partition_id> ids;
  std::map<std::string, std::size_t> counts;
  for (const auto& [id, leader] : new_leaders_) {
    ids.push_back(id);
    ++counts[member_text(snapshot.map.roster, leader)];
  }
  if (const auto& name = counts.begin()->first; counts.size() == 1)
    return record(event_kind::leader, event_severity::notice, name + " now leads " + partitions_text(ids) + ".", name,
                  sole_partition(ids));
  std::string text;
  for (const auto& [name, count] : counts)
    text += (text.empty() ? "" : ", ") + std::to_string(count) + " on " + name;
  record(event_kind::leader, event_severity::notice,
         std::to_string(ids.size()) + " partitions have new leaders: " + text + ".");
}

void timeline::record_operations(const cluster_snapshot& snapshot) {
  std::map<operation_id, bool> current;
  for (const auto& each : snapshot.map.operations) {
    auto known = operation_finished_.find(each.id);
    current.emplace(each.id, is_over(each.phase));
    auto emit = [&](event_severity severity, const std::string& text) {
      record(event_kind::operation, severity, operation_subject(each) + text, {}, each.source);
    };
    if (known != operation_finished_.end() ? known->second == is_over(each.phase)
                                           : is_first_snapshot_ && is_over(each.phase))
      continue;
    if (each.phase == operation_phase::done)
      emit(event_severity::good, " is done.");
    else if (each.phase == operation_phase::cancelled)
      emit(event_severity::notice, " was cancelled.");
    else if (each.phase == operation_phase::failed)
      emit(event_severity::warning, " has failed: " + each.reason + (each.reason.ends_with('.') ? "" : "."));
    else
      emit(event_severity::notice, " has begun, as operation " + to_string(each.id) + ".");
  }
  operation_finished_ = std::move(current);
}

void timeline::record_findings(const cluster_snapshot& snapshot) {
  auto changes = findings_.update(snapshot.diagnosed.findings, time_point{std::chrono::milliseconds{now_}});
  auto emit = [&](const finding& x, event_severity severity, const std::string& prefix) {
    if (x.code == finding_code::member_down || x.code == finding_code::member_in_maintenance) // see member events
      return;
    record(event_kind::finding, severity, prefix + x.text, x.node ? member_text(snapshot.map.roster, x.node) : "",
           sole_partition(x.partitions));
    events_.back().redacted = prefix + redact(x).text;
  };
  for (const auto& each : changes.ended)
    emit(each, event_severity::good, "Ended: ");
  for (const auto& each : changes.begun)
    emit(each, static_cast<event_severity>(each.severity), "");
}

// -- audit lines ------------------------------------------------------------------------------------------------------

std::vector<std::pair<const audit_line*, raft_id>> newest_audit_lines(const std::map<raft_id, node_status>& statuses) {
  std::vector<std::pair<const audit_line*, raft_id>> all, result;
  for (const auto& [id, status] : statuses)
    for (auto line = status.audit.rbegin(); line != status.audit.rend(); ++line)
      all.emplace_back(&*line, id);
  std::ranges::stable_sort(all, std::greater{}, [](const auto& x) { return x.first->time; });
  std::size_t changes = 0, rejections = 0;
  for (const auto& each : all)
    if (++(each.first->is_rejection ? rejections : changes) <= audit_lines_max)
      result.push_back(each);
  return result;
}

} // namespace kommander::net
