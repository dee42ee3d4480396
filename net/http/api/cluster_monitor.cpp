#include "net/http/api/cluster_monitor.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <set>

#include "actors/common/member_text.hpp"
#include "actors/common/times.hpp"
#include "net/http/api/json_object.hpp"

namespace kommander::net {

namespace {

using namespace std::chrono_literals;

/// Up to this many partitions, members are polled more often and report all their replicas.
constexpr std::size_t small_cluster_partitions_max = 256;

/// Maximum number of events per partition.
constexpr std::size_t partition_events_max = 8;

constexpr auto small_cluster_poll_interval = 500ms;
constexpr auto console_poll_interval = 2s;
constexpr auto unsettled_poll_interval = 5s;
constexpr auto background_poll_interval = 30s;
constexpr auto poll_retry_interval = 300ms;

/// The console counts as closed after this long without a request.
constexpr auto console_idle_timeout = 20s;

/// How long after a membership change elections and findings may still follow.
constexpr auto settle_period = 30s;

/// Metrics of members that respond more slowly are omitted.
constexpr auto member_timeout = 1500ms;

/// Columnar layout: a tenth of the size of one object per partition.
void describe_columns(json_object& out, const cluster_snapshot& snapshot, const std::vector<partition_stats>& stats) {
  std::map<raft_id, int> positions;
  for (const auto& member : snapshot.members.roster.members)
    positions.emplace(member.id, static_cast<int>(positions.size()));
  auto positions_of = [&](const std::vector<raft_id>& nodes) {
    std::vector<int> result;
    for (auto node : nodes)
      if (auto found = positions.find(node); found != positions.end())
        result.push_back(found->second);
    return result;
  };
  auto column = [&](const char* name, const auto& rows, auto value_of) {
    out.add(named(name, mapped{rows, value_of}));
  };
  const auto& all = snapshot.diagnosed.partitions;
  out.set_schema("Columns");
  column("id", all, &partition_diagnosis::partition);
  column("health", all, [](const auto& x) { return static_cast<int>(x.health); });
  column("leader", all, [&](const auto& x) { return positions.contains(x.leader) ? positions[x.leader] : -1; });
  column("replicas", all, [&](const auto& x) { return positions_of(x.voters); });
  column("missing", all, [&](const auto& x) { return positions_of(x.missing); });
  column("tolerates", all, [](const auto& x) { return only_if(takes_writes(x.health), x.tolerates); });
  column("state_bytes", all, &partition_diagnosis::state_bytes);
  column("log_bytes", stats, &partition_stats::log_bytes);
  column("rate", stats, [](const auto& x) { return only_if(x.rate.has_value(), std::llround(x.rate.value_or(0))); });
  column("p99_us", stats, [](const auto& x) {
    return x.rate > 0.0 ? std::optional{x.leader_status->load.commit_wait_p99} : std::nullopt;
  });
  column("lag", stats, &partition_stats::lag);
}

void describe_disk(json_object& out, const node_status& x) {
  auto used_bytes = x.disk_bytes - std::min(x.disk_bytes, x.disk_free_bytes);
  auto reserve_bytes = std::min(x.disk_reserve_bytes, x.disk_bytes / 10); // same cap as disk admission
  KOMMANDER_JSON(out, "Disk", named("bytes", x.disk_bytes), used_bytes, named("free_bytes", x.disk_free_bytes),
                 reserve_bytes, named("full", x.disk_full));
  out.null_if(x.disk_bytes == 0);
}

/// A member's share of the cluster's work.
struct member_workload {
  std::size_t leads = 0, replicas = 0;
  double rate = 0;
};

void describe_node(json_object& out, const cluster_snapshot& snapshot, const member_info& member,
                   member_workload share) {
  auto diagnosed = std::ranges::find(snapshot.diagnosed.members, member.id, &member_diagnosis::node);
  auto health = diagnosed != snapshot.diagnosed.members.end() ? diagnosed->health : member_health::silent;
  auto worst = std::ranges::find(snapshot.diagnosed.findings, member.id, &finding::node);
  auto severity = worst != snapshot.diagnosed.findings.end() ? std::optional{worst->severity} : std::nullopt;
  auto silence = silence_of(snapshot.members, member.id);
  auto down_since_ms = only_if(health != member_health::up && silence, snapshot.time - silence.value_or(0));
  auto responded = snapshot.statuses.contains(member.id);
  const node_status unknown{};
  const auto& reported = responded ? snapshot.statuses.at(member.id) : unknown;
  auto http_address = only_if(reported.http_port != 0, endpoint{member.address.host, reported.http_port});
  auto disk = [&](json_object& to) { describe_disk(to, reported); };
  describe(out, member, snapshot.members, to_string(health));
  KOMMANDER_JSON(out, "Node", severity, down_since_ms, http_address,
                 named("version", only_if(responded, reported.version)),
                 named("release", only_if(!reported.application.release.empty(), reported.application.release)),
                 named("uptime_ms", only_if(responded, reported.uptime)), disk, share.leads, share.replicas,
                 named("rate", only_if(responded, std::llround(share.rate))));
}

void describe_summary(json_object& out, const cluster_snapshot& snapshot) {
  const auto& diagnosed = snapshot.diagnosed;
  auto x = summarize(diagnosed);
  auto moving = std::ranges::count_if(snapshot.map.partitions, [](const partition_info& each) {
    return each.state != partition_state::removed && each.placement.phase != placement_phase::settled;
  });
  KOMMANDER_JSON(out, "Summary", x.state, x.headline, diagnosed.takes_writes(), x.tolerates, x.tolerance, x.members_up,
                 named("members", diagnosed.members.size()), named("partitions", diagnosed.partitions.size()),
                 x.unavailable, x.degraded, moving);
}

/// Describes a partition's health. Every change of this string is an event.
std::string partition_health_text(const partition_info* info, const partition_diagnosis& partition) {
  std::string text;
  if (partition.health == partition_health::stalled)
    text += " The partition is not accepting writes.";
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

std::chrono::milliseconds poll_interval_for(const cluster_snapshot& snapshot) {
  return snapshot.map.partitions.size() > small_cluster_partitions_max ? console_poll_interval
                                                                       : small_cluster_poll_interval;
}

/// The response to `GET /v1/cluster`. `snapshot` must already have been added to `event_log`.
void describe_cluster(json_object& out, const cluster_snapshot& snapshot, const timeline& event_log,
                      problem_details details) {
  auto stats = partition_stats_of(snapshot);
  std::map<raft_id, member_workload> shares;
  for (const auto& each : stats) {
    ++shares[each.diagnosed->leader].leads;
    shares[each.diagnosed->leader].rate += each.rate.value_or(0);
    for (auto voter : each.diagnosed->voters)
      ++shares[voter].replicas;
  }
  std::vector<partition_health> health_names;
  for (auto i = 0; i <= static_cast<int>(partition_health::no_majority); ++i)
    health_names.push_back(static_cast<partition_health>(i));
  std::vector<metric_table> tables;
  std::set<std::string> versions;
  std::string name;
  for (const auto& [id, status] : snapshot.statuses) {
    merge_metrics(tables, status.application.tables);
    versions.insert(status.version);
    name = status.cluster_id;
  }
  auto summary = [&](json_object& to) { describe_summary(to, snapshot); };
  auto partitions = [&](json_object& to) { describe_columns(to, snapshot, stats); };
  auto members = objects(snapshot.members.roster.members,
                         [&](json_object& to, const member_info& x) { describe_node(to, snapshot, x, shares[x.id]); });
  auto findings = objects(snapshot.diagnosed.findings, [&](json_object& to, const finding& x) {
    describe(to, visible_part(x, details));
    to.add_if(true, "since_ms", event_log.since(x).value_or(snapshot.time)); // `/v1/diagnosis` lacks it
  });
  KOMMANDER_JSON(out, "Cluster", name, named("node", snapshot.members.self), named("time_ms", snapshot.time),
                 named("interval", poll_interval_for(snapshot)), snapshot.map.replication_factor, versions, summary,
                 findings, members, health_names, partitions, snapshot.map.operations, named("metrics", tables));
}

void describe_audit(json_object& out, const cluster_roster& roster, const std::map<raft_id, node_status>& statuses) {
  auto newest = newest_audit_lines(statuses);
  auto lines = objects(newest, [](json_object& to, const auto& x) {
    to.add(named("node", x.second));
    describe(to, x.first != nullptr ? *x.first : audit_line{});
  });
  std::vector<raft_id> missing;
  for (const auto& member : roster.members)
    if (!statuses.contains(member.id))
      missing.push_back(member.id);
  KOMMANDER_JSON(out, "Audit", lines, missing);
}

void describe_history(json_object& out, const sample_history& history, std::uint64_t after) {
  auto samples = history.samples();
  std::erase_if(samples, [&](const cluster_sample& x) { return x.time <= after; });
  auto column = [&](const char* name, auto field) { out.add(named(name, mapped{samples, field})); };
  out.set_schema("History");
  column("time_ms", &cluster_sample::time);
  column("rate", &cluster_sample::rate);
  column("p50_us", &cluster_sample::commit_p50);
  column("p99_us", &cluster_sample::commit_p99);
  column("lag", &cluster_sample::lag);
  column("members_up", &cluster_sample::members_up);
  column("unavailable", &cluster_sample::unavailable);
}

void describe_timeline(json_object& out, const timeline& event_log, std::uint64_t after, problem_details details) {
  std::vector<cluster_event> newest;
  for (auto x = event_log.events().rbegin(); x != event_log.events().rend() && x->number > after; ++x)
    newest.push_back(*x);
  auto events = objects(newest, [details](json_object& to, const cluster_event& x) {
    auto text = details == problem_details::shown ? x.text : x.redacted.value_or(x.text);
    const auto* kind = std::array{"member", "leader", "operation", "finding"}[static_cast<std::size_t>(x.kind)];
    const auto* severity = std::array{"notice", "warning", "critical", "good"}[static_cast<std::size_t>(x.severity)];
    KOMMANDER_JSON(to, "ClusterEvent", x.number, named("time_ms", x.time), kind, severity,
                   named("node", only_if(!x.node.empty(), x.node)), x.partition, text);
  });
  KOMMANDER_JSON(out, "Timeline", events);
}

} // namespace

void describe(json_object& out, const cluster_monitor::partition_event& x) {
  KOMMANDER_JSON(out, "Event", named("time_ms", x.time), x.text);
}

json cluster_monitor::schemas() {
  json result;
  add_schemas(
    result, partition_event{}, [](json_object& out) { describe_cluster(out, {}, {}, problem_details::shown); },
    [](json_object& out) { describe_audit(out, {}, {}); }, [](json_object& out) { describe_history(out, {}, 0); },
    [](json_object& out) { describe_timeline(out, {}, 0, problem_details::shown); });
  return result;
}

json collect_audit_lines(const node_access& node) {
  auto members = node.ask(get_membership{});
  sort_by_name(members.roster);
  std::vector<raft_id> targets{members.self.id};
  for (const auto& member : members.roster.members)
    if (member.id != members.self.id && !std::ranges::contains(members.dead, member.id))
      targets.push_back(member.id);
  auto statuses = node.ask_all(targets, {.partitions = {system_partition}, .with_audit = true}, member_timeout);
  return json_of([&](json_object& out) { describe_audit(out, members.roster, statuses); },
                 member_names{members.roster});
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
    } catch (const http_failure& cause) {
      last_error = cause.reason;
    } catch (const std::exception& e) {
      last_error = e.what();
    }
    lock.lock();
    polled_at_ = clock::now();
    last_error_ = std::move(last_error);
    if (!last_error_.empty())
      history_.add({wall_milliseconds()});
    changed_.notify_all();
    auto is_due = [&] {
      std::chrono::milliseconds interval =
        clock::now() < unsettled_until ? unsettled_poll_interval : background_poll_interval;
      if (clock::now() - last_console_request_at_ < console_idle_timeout)
        interval = last_error_.empty() ? poll_interval_ : poll_retry_interval;
      return stopping_ || clock::now() - polled_at_ >= interval;
    };
    while (!is_due()) {
      changed_.wait_for(lock, poll_retry_interval);
      if (stopping_ || clock::now() - checked_at < console_poll_interval)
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

std::shared_ptr<const std::string> cluster_monitor::latest(problem_details details) {
  std::unique_lock lock{mutex_};
  last_console_request_at_ = clock::now();
  changed_.notify_all();
  auto is_fresh = [this] {
    return stopping_ || (last_error_.empty() && clock::now() - polled_at_ < 2 * console_poll_interval);
  };
  changed_.wait_for(lock, 2 * console_poll_interval, is_fresh);
  if (!latest_json_.contains(details) || !last_error_.empty())
    throw http_failure{503, status::restore_in_progress, last_error_};
  return latest_json_.at(details);
}

json cluster_monitor::history(std::uint64_t after) {
  std::lock_guard guard{mutex_};
  last_console_request_at_ = clock::now();
  return json_of([&](json_object& out) { describe_history(out, history_, after); });
}

json cluster_monitor::events(std::uint64_t after, problem_details details) {
  std::lock_guard guard{mutex_};
  last_console_request_at_ = clock::now();
  return json_of([&](json_object& out) { describe_timeline(out, timeline_, after, details); });
}

json cluster_monitor::events_of(partition_id id) {
  std::lock_guard guard{mutex_};
  return partition_events_.contains(id) ? json_of(partition_events_.at(id)) : json::array();
}

cluster_snapshot cluster_monitor::take_snapshot() const {
  cluster_snapshot result;
  result.diagnosed = node_.ask(get_diagnosis{.age_max = small_cluster_poll_interval});
  result.map = node_.ask(get_partition_map{}, 5s);
  result.members = node_.ask(get_membership{}, 5s);
  result.time = wall_milliseconds();
  sort_by_name(result.members.roster);
  std::vector<raft_id> targets{result.members.self.id};
  for (const auto& member : result.diagnosed.members)
    if (member.health == member_health::up && member.node != result.members.self.id)
      targets.push_back(member.node);
  result.statuses =
    node_.ask_all(targets, {.brief = result.map.partitions.size() > small_cluster_partitions_max}, member_timeout);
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
                        partition_health_text(snapshot.map.find(id), *each.diagnosed),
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
  poll_interval_ = poll_interval_for(snapshot);
  {
    std::lock_guard guard{mutex_};
    history_.add(sample);
    timeline_.add(snapshot);
    record_partition_events(snapshot);
  }
  for (auto details : {problem_details::redacted, problem_details::shown}) {
    auto cluster = [&](json_object& out) { describe_cluster(out, snapshot, timeline_, details); };
    auto text = std::make_shared<const std::string>(text_of(json_of(cluster, member_names{snapshot.members.roster})));
    std::lock_guard guard{mutex_};
    latest_json_[details] = std::move(text);
  }
}

} // namespace kommander::net
