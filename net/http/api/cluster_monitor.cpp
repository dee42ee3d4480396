#include "net/http/api/cluster_monitor.hpp"

#include <algorithm>
#include <cmath>
#include <set>

#include "net/http/api/risks.hpp"

namespace kommander::net {

namespace {

using namespace std::chrono_literals;

/// Up to this many partitions, members are polled more often and report all their replicas.
constexpr std::size_t small_cluster_max = 256;

/// Maximum number of events per partition.
constexpr std::size_t partition_events_max = 8;

constexpr auto interval_small = 500ms;
constexpr auto interval_watched = 2s;
constexpr auto interval_unsettled = 5s;
constexpr auto interval_unwatched = 30s;
constexpr auto interval_after_error = 300ms;

/// The console counts as closed after this long without a request.
constexpr auto console_idle_timeout = 20s;

/// How long after a membership change elections and findings may still follow.
constexpr auto settle_period = 30s;

/// Metrics of members that respond more slowly are omitted.
constexpr auto member_timeout = 1500ms;

std::uint64_t wall_time() {
  return static_cast<std::uint64_t>(std::chrono::system_clock::now().time_since_epoch() / 1ms);
}

template <class Number>
json or_null(const std::optional<Number>& value) {
  return value ? json(*value) : json();
}

json rounded(const std::optional<double>& value) {
  return value ? json(std::llround(*value)) : json();
}

/// Columnar layout: a tenth of the size of one object per partition.
json columns_of(const cluster_snapshot& snapshot, const std::vector<partition_stats>& stats) {
  std::map<raft_id, int> positions;
  for (const auto& member : snapshot.members.roster.members)
    positions.emplace(member.id, static_cast<int>(positions.size()));
  auto positions_of = [&](const std::vector<raft_id>& nodes) {
    auto result = json::array();
    for (auto node : nodes)
      if (auto found = positions.find(node); found != positions.end())
        result.push_back(found->second);
    return result;
  };
  json result;
  auto column = [&](const char* name, auto value_of) {
    auto& values = result[name] = json::array();
    for (const auto& each : stats)
      values.push_back(value_of(each, *each.diagnosed));
  };
  column("id", [](const auto&, const auto& x) { return x.partition.value(); });
  column("health", [](const auto&, const auto& x) { return static_cast<int>(x.health); });
  column("leader", [&](const auto&, const auto& x) { return positions.contains(x.leader) ? positions[x.leader] : -1; });
  column("replicas", [&](const auto&, const auto& x) { return positions_of(x.voters); });
  column("missing", [&](const auto&, const auto& x) { return positions_of(x.missing); });
  column("tolerates", [](const auto&, const auto& x) { return takes_writes(x.health) ? json(x.tolerates) : json(); });
  column("state_bytes", [](const auto&, const auto& x) { return x.state_bytes; });
  column("log_bytes", [](const auto& x, const auto&) { return x.log_bytes; });
  column("rate", [](const auto& x, const auto&) { return rounded(x.rate); });
  column("p99_us", [](const auto& x, const auto&) {
    return x.rate > 0.0 ? json(x.leader_status->load.commit_wait_p99.count()) : json();
  });
  column("lag", [](const auto& x, const auto&) { return or_null(x.lag); });
  return result;
}

json disk_of(const node_status& from) {
  if (from.disk_bytes == 0)
    return {};
  return {{"bytes", from.disk_bytes},
          {"used_bytes", from.disk_bytes - std::min(from.disk_bytes, from.disk_free_bytes)},
          {"free_bytes", from.disk_free_bytes},
          {"reserve_bytes", std::min(from.disk_reserve_bytes, from.disk_bytes / 10)}, // same cap as disk admission
          {"full", from.disk_full}};
}

/// Adds the fields that only the member itself knows. `from` is null if it did not respond.
void add_node_status(json& to, const member_info& member, const node_status* from) {
  for (const auto* name : {"http_address", "version", "uptime_ms", "disk"})
    to[name] = nullptr;
  if (from == nullptr)
    return;
  if (from->http_port != 0)
    to["http_address"] = to_string(endpoint{member.address.host, from->http_port});
  to["version"] = from->version;
  to["uptime_ms"] = from->uptime.count();
  to["disk"] = disk_of(*from);
}

json members_of(const cluster_snapshot& snapshot, const std::vector<partition_stats>& stats) {
  struct share {
    std::size_t leads = 0, votes = 0;
    double rate = 0;
  };
  std::map<raft_id, share> shares;
  for (const auto& each : stats) {
    auto& leader = shares[each.diagnosed->leader];
    ++leader.leads;
    leader.rate += each.rate.value_or(0);
    for (auto voter : each.diagnosed->voters)
      ++shares[voter].votes;
  }
  auto result = to_json(snapshot.members);
  for (std::size_t i = 0; i < result.size(); ++i) {
    const auto& member = snapshot.members.roster.members[i];
    auto& to = result[i];
    auto diagnosed = std::ranges::find(snapshot.diagnosed.members, member.id, &member_diagnosis::node);
    auto health = diagnosed != snapshot.diagnosed.members.end() ? diagnosed->health : member_health::silent;
    auto worst = std::ranges::find(snapshot.diagnosed.findings, member.id, &finding::node);
    auto status = snapshot.statuses.find(member.id);
    auto has_responded = status != snapshot.statuses.end();
    auto silence = to["silent_for_ms"];
    to["health"] = to_string(health);
    to["severity"] = worst != snapshot.diagnosed.findings.end() ? json(to_string(worst->severity)) : json();
    to["down_since_ms"] =
      health != member_health::up && !silence.is_null() ? json(snapshot.time - silence.get<std::uint64_t>()) : json();
    add_node_status(to, member, has_responded ? &status->second : nullptr);
    to["leads"] = shares[member.id].leads;
    to["replicas"] = shares[member.id].votes;
    to["rate"] = has_responded ? rounded(shares[member.id].rate) : json();
  }
  return result;
}

json summary_of(const cluster_snapshot& snapshot) {
  auto summary = summarize(snapshot.diagnosed);
  auto moves = [](const partition_info& x) {
    return x.state != partition_state::removed && x.placement.phase != placement_phase::settled;
  };
  return {{"state", to_string(summary.state)},
          {"headline", summary.headline},
          {"takes_writes", snapshot.diagnosed.takes_writes()},
          {"tolerates", or_null(summary.tolerates)},
          {"tolerance", summary.tolerance},
          {"members_up", summary.members_up},
          {"members", snapshot.diagnosed.members.size()},
          {"partitions", snapshot.diagnosed.partitions.size()},
          {"unavailable", summary.unavailable},
          {"degraded", summary.degraded},
          {"moving", std::ranges::count_if(snapshot.map.partitions, moves)}};
}

/// Describes a partition's health. Every change of this string is an event.
std::string state_text(const partition_info* info, const partition_diagnosis& partition) {
  std::string text;
  if (partition.health == partition_health::stalled)
    text += " The partition takes no writes.";
  if (partition.health == partition_health::failed)
    text += " A replica has stopped.";
  if (partition.health == partition_health::degraded)
    text += " A voter is missing.";
  if (info != nullptr && info->state != partition_state::active)
    text += " The partition is " + std::string{to_string(info->state)} + ".";
  if (info != nullptr && info->placement.phase != placement_phase::settled)
    text += " Replicas move.";
  return text;
}

std::chrono::milliseconds interval_for(const cluster_snapshot& snapshot) {
  return snapshot.map.partitions.size() > small_cluster_max ? interval_watched : interval_small;
}

} // namespace

json describe_cluster(const cluster_snapshot& snapshot, const timeline& event_log) {
  auto stats = partition_stats_of(snapshot);
  member_names names{snapshot.members.roster};
  auto findings = to_json(snapshot.diagnosed.findings, names);
  for (std::size_t i = 0; i < findings.size(); ++i)
    findings[i]["since_ms"] = event_log.since(snapshot.diagnosed.findings[i]).value_or(snapshot.time);
  auto operations = json::array(), health_names = json::array();
  for (const auto& operation : snapshot.map.operations)
    operations.push_back(to_json(operation));
  for (auto i = 0; i <= static_cast<int>(partition_health::no_majority); ++i)
    health_names.push_back(to_string(static_cast<partition_health>(i)));
  std::vector<metric_table> tables;
  std::set<std::string> versions;
  std::string name;
  for (const auto& [node, status] : snapshot.statuses) {
    merge_metrics(tables, status.application.tables);
    versions.insert(status.version);
    name = status.cluster_id;
  }
  json result{
    {"name", name},
    {"node", snapshot.members.self.name.empty() ? names(snapshot.members.self.id) : json(snapshot.members.self.name)},
    {"time_ms", snapshot.time},
    {"interval_ms", interval_for(snapshot).count()},
    {"replication_factor", snapshot.map.replication_factor},
    {"versions", versions},
    {"summary", summary_of(snapshot)}};
  result["findings"] = std::move(findings);
  result["members"] = members_of(snapshot, stats);
  result["health_names"] = std::move(health_names);
  result["partitions"] = columns_of(snapshot, stats);
  result["operations"] = std::move(operations);
  result["metrics"] = to_json(tables);
  return result;
}

json collect_audit_lines(const node_access& node) {
  auto members = node.ask(get_membership{});
  sort_by_name(members.roster);
  std::vector<raft_id> targets{members.self.id};
  for (const auto& member : members.roster.members)
    if (member.id != members.self.id && std::ranges::count(members.dead, member.id) == 0)
      targets.push_back(member.id);
  auto statuses = node.ask_all(targets, {.partitions = {system_partition}, .with_audit = true}, member_timeout);
  member_names names{members.roster};
  auto lines = json::array(), missing = json::array();
  for (const auto& [line, id] : newest_audit_lines(statuses))
    lines.push_back({{"time_ms", line->time},
                     {"node", names(id)},
                     {"credential", line->credential},
                     {"address", line->address},
                     {"request", line->request},
                     {"result", line->result},
                     {"rejected", line->is_rejection}});
  for (const auto& member : members.roster.members)
    if (!statuses.contains(member.id))
      missing.push_back(names(member.id));
  return {{"lines", std::move(lines)}, {"missing", std::move(missing)}};
}

// -- the thread -------------------------------------------------------------------------------------------------------

void cluster_monitor::run() noexcept {
  clock::time_point unsettled_until{}, checked_at{};
  std::unique_lock lock{mutex_};
  while (!stopping_) {
    lock.unlock();
    std::string last_error;
    try {
      poll();
    } catch (const problem& cause) {
      last_error = cause.reason;
    } catch (const std::exception& e) {
      last_error = e.what();
    }
    lock.lock();
    polled_at_ = clock::now();
    last_error_ = std::move(last_error);
    if (!last_error_.empty())
      history_.add({wall_time()});
    changed_.notify_all();
    auto is_due = [&] {
      std::chrono::milliseconds interval = clock::now() < unsettled_until ? interval_unsettled : interval_unwatched;
      if (clock::now() - watched_at_ < console_idle_timeout)
        interval = last_error_.empty() ? interval_ : interval_after_error;
      return stopping_ || clock::now() - polled_at_ >= interval;
    };
    while (!is_due()) {
      changed_.wait_for(lock, interval_after_error);
      if (stopping_ || clock::now() - checked_at < interval_watched)
        continue;
      checked_at = clock::now();
      lock.unlock();
      if (poll_membership())
        unsettled_until = clock::now() + settle_period;
      lock.lock();
    }
  }
}

/// Returns true if membership has changed, so an outage between two infrequent polls still produces events.
bool cluster_monitor::poll_membership() noexcept try {
  housekeeping_();
  auto before = std::exchange(members_, node_.ask(get_membership{}, 1s));
  return before.roster.version != members_.roster.version || before.suspects != members_.suspects
         || before.dead != members_.dead;
} catch (...) { // the next poll reports the error
  return false;
}

void cluster_monitor::stop() noexcept {
  std::lock_guard guard{mutex_};
  stopping_ = true;
  changed_.notify_all();
}

std::shared_ptr<const std::string> cluster_monitor::latest() {
  std::unique_lock lock{mutex_};
  watched_at_ = clock::now();
  changed_.notify_all();
  auto is_fresh = [this] {
    return stopping_ || (last_error_.empty() && clock::now() - polled_at_ < 2 * interval_watched);
  };
  changed_.wait_for(lock, 2 * interval_watched, is_fresh);
  if (!latest_ || !last_error_.empty())
    throw problem{503, status::restore_in_progress, last_error_};
  return latest_;
}

json cluster_monitor::history(std::uint64_t after) {
  std::lock_guard guard{mutex_};
  watched_at_ = clock::now();
  json result;
  auto column = [&](const char* name, auto cluster_sample::*field) {
    auto& values = result[name] = json::array();
    for (const auto& sample : history_.samples())
      if (sample.time > after)
        values.push_back(or_null(std::optional{sample.*field}));
  };
  column("time_ms", &cluster_sample::time);
  column("rate", &cluster_sample::rate);
  column("p50_us", &cluster_sample::commit_p50);
  column("p99_us", &cluster_sample::commit_p99);
  column("lag", &cluster_sample::lag);
  column("members_up", &cluster_sample::members_up);
  column("unavailable", &cluster_sample::unavailable);
  return result;
}

json cluster_monitor::events(std::uint64_t after) {
  constexpr const char* kinds[] = {"member", "leader", "operation", "finding"};
  constexpr const char* severities[] = {"notice", "warning", "critical", "good"};
  std::lock_guard guard{mutex_};
  watched_at_ = clock::now();
  json result;
  auto& list = result["events"] = json::array();
  for (auto x = timeline_.events().rbegin(); x != timeline_.events().rend() && x->number > after; ++x)
    list.push_back({{"number", x->number},
                    {"time_ms", x->time},
                    {"kind", kinds[static_cast<std::size_t>(x->kind)]},
                    {"severity", severities[static_cast<std::size_t>(x->severity)]},
                    {"node", x->node.empty() ? json() : json(x->node)},
                    {"partition", x->partition ? json(x->partition->value()) : json()},
                    {"text", x->text}});
  return result;
}

json cluster_monitor::events_of(partition_id id) {
  auto result = json::array();
  std::lock_guard guard{mutex_};
  if (auto found = partition_events_.find(id); found != partition_events_.end())
    for (const auto& event : found->second)
      result.push_back({{"time_ms", event.time}, {"text", event.text}});
  return result;
}

cluster_snapshot cluster_monitor::take_snapshot() const {
  cluster_snapshot result;
  result.diagnosed = node_.ask(get_diagnosis{.age_max = interval_small});
  result.map = node_.ask(get_partition_map{}, 5s);
  result.members = node_.ask(get_membership{}, 5s);
  result.time = wall_time();
  sort_by_name(result.members.roster);
  std::vector<raft_id> targets{result.members.self.id};
  for (const auto& member : result.diagnosed.members)
    if (member.health == member_health::up && member.node != result.members.self.id)
      targets.push_back(member.node);
  result.statuses = node_.ask_all(targets, {.brief = result.map.partitions.size() > small_cluster_max}, member_timeout);
  if (!result.statuses.contains(result.members.self.id)) // the cluster name must not vanish under load
    result.statuses.emplace(result.members.self.id, node_.ask(get_status{.brief = true}));
  return result;
}

void cluster_monitor::record_partition_events(const cluster_snapshot& snapshot) {
  decltype(partition_events_) current;
  for (const auto& each : partition_stats_of(snapshot)) {
    auto id = each.diagnosed->partition;
    auto& events = current.emplace_hint(current.end(), id, std::move(partition_events_[id]))->second;
    partition_event now{snapshot.time,
                        each.diagnosed->leader,
                        each.leader_status != nullptr && each.leader_status->role == raft_role::leader
                          ? each.leader_status->term
                          : raft_term{},
                        state_text(snapshot.map.find(id), *each.diagnosed),
                        {}};
    if (!events.empty() && events.front().leader == now.leader && events.front().state == now.state
        && (!now.term || !events.front().term || now.term == events.front().term))
      continue;
    auto term = now.term ? " in term " + to_string(now.term) : "";
    now.text =
      now.leader ? member_text(snapshot.map.roster, now.leader) + " leads" + term + "." : "There is no leader.";
    now.text += now.state;
    events.insert(events.begin(), std::move(now));
    events.resize(std::min(events.size(), partition_events_max));
  }
  partition_events_ = std::move(current);
}

void cluster_monitor::poll() {
  auto snapshot = take_snapshot();
  auto sample = sample_of(snapshot);
  interval_ = interval_for(snapshot);
  {
    std::lock_guard guard{mutex_};
    history_.add(sample);
    timeline_.add(snapshot);
    record_partition_events(snapshot);
  }
  auto text = std::make_shared<const std::string>(text_of(describe_cluster(snapshot, timeline_)));
  std::lock_guard guard{mutex_};
  latest_ = std::move(text);
}

} // namespace kommander::net
