// Commands that show cluster status.
#include "cluster_snapshot.hpp"
#include "commands.hpp"
#include "output.hpp"

#include <algorithm>
#include <cctype>
#include <iostream>

namespace ctl {

using namespace kommander;

namespace {

/// Limit on the partitions that `status` lists. `partition list` shows all of them.
constexpr std::size_t unhealthy_partitions_max = 8;

value health_cell(member_health x) {
  static constexpr tone tones[] = {tone::good, tone::warning, tone::bad, tone::bad};
  return {to_string(x), tones[static_cast<std::size_t>(x)]};
}

/// Returns the address, or an empty string if it is unset.
value address_of(const endpoint& x) {
  return x.port == 0 ? value{""} : value{to_string(x)};
}

/// Returns the state machine version column. Tables hide it unless a member has a version above 1.
column version_column(const cluster_snapshot& snapshot) {
  auto is_first = [](const auto& node) { return node.member.machine_version == 1; };
  return {std::ranges::all_of(snapshot.nodes, is_first) ? "" : "VERSION", "machine_version", true};
}

/// Returns the size column. Tables hide it unless the state machine reports sizes.
column size_column(const cluster_snapshot& snapshot) {
  auto is_unknown = [](const auto& partition) { return partition.state_bytes == 0; };
  return {std::ranges::all_of(snapshot.partitions, is_unknown) ? "" : "SIZE", "state_bytes", true};
}

value size_of(std::uint64_t size) {
  return size == 0 ? value{size}.displayed_as("") : value::size(size);
}

table members_table(const cluster_snapshot& snapshot) {
  auto title_if_any = [&](const char* title, auto has_value) {
    return std::ranges::any_of(snapshot.nodes, has_value) ? title : "";
  };
  table result{
    {{"MEMBER", "name"},
     {"STATE", "state"},
     {"ROLE", "role"},
     {"LEADS", "leads", true},
     {"REPLICAS", "replicas", true},
     {title_if_any("ZONE", [](const auto& x) { return !x.member.zone.empty(); }), "zone"},
     {"CLIENT PORT", "client"},
     {"", "address"},
     {"", "id"},
     version_column(snapshot),
     size_column(snapshot),
     {title_if_any("RELEASE", [](const auto& x) { return !x.status.application.release.empty(); }), "release"},
     {title_if_any("MAINTENANCE", [](const auto& x) { return x.member.maintenance; }), "maintenance"}}};
  for (const auto& node : snapshot.nodes) {
    auto id = node.member.id;
    auto leads = std::ranges::count(snapshot.partitions, id, &partition_view::leader);
    std::uint64_t size = 0;
    for (const auto& replica : node.status.partitions)
      size += replica.state_bytes;
    result.rows.push_back({snapshot.name_of(id), health_cell(node.state), to_string(node.member.role),
                           static_cast<std::uint64_t>(leads), node.status.partitions.size(), node.member.zone,
                           address_of(node.member.client), address_of(node.member.address), id.value(),
                           std::uint64_t{node.member.machine_version}, size_of(size), node.status.application.release,
                           node.member.maintenance});
  }
  return result;
}

/// Returns a short label for the state of a partition.
value condition_of(const partition_view& x) {
  switch (x.health) {
    case partition_health::no_majority: return {"no majority", tone::bad};
    case partition_health::no_leader: return {"no leader", tone::bad};
    case partition_health::stalled: return {"no writes", tone::bad};
    case partition_health::failed: return {"failed replica", tone::bad};
    case partition_health::degraded: return {"degraded", tone::warning};
    case partition_health::lagging: return {"replica behind", tone::warning};
    default: break;
  }
  if (x.info != nullptr && x.info->state != partition_state::active)
    return {to_string(x.info->state), tone::warning};
  if (x.info != nullptr && x.info->placement.phase != placement_phase::settled)
    return {"replicas move", tone::warning};
  return {"ok", tone::good};
}

/// Returns the lag of the slowest replica, in entries.
std::uint64_t lag_of(const partition_view& x) {
  std::uint64_t lag = 0;
  if (const auto* leader = x.leader_status())
    for (const auto& peer : leader->peers)
      lag = std::max(lag, peer.lag);
  return lag;
}

/// Returns the highest value of a status field among the replicas.
template <class T>
T highest(const partition_view& x, T partition_status::*field) {
  T result{};
  for (const auto& replica : x.replicas)
    result = std::max(result, replica.status->*field);
  return result;
}

table partitions_table(const cluster_snapshot& snapshot, const std::vector<const partition_view*>& partitions) {
  table result{{{"PARTITION", "partition", true},
                {"STATE", "state"},
                {"LEADER", "leader"},
                {"VOTERS", "voters"},
                {"LAST ENTRY", "last_entry", true},
                {"LAG", "lag", true},
                version_column(snapshot),
                size_column(snapshot),
                {"KEY HASHES", "keys"}}};
  for (const auto* x : partitions) {
    auto keys = value::array({});
    if (x->info != nullptr && x->info->routed)
      keys = value::array({x->info->range.first, x->info->range.last})
               .displayed_as(std::to_string(x->info->range.first) + "-" + std::to_string(x->info->range.last));
    result.rows.push_back({x->partition.value(), condition_of(*x), x->leader ? snapshot.name_of(x->leader) : "",
                           value::strings(snapshot.names_of(x->voters)), highest(*x, &partition_status::last).value(),
                           lag_of(*x), highest(*x, &partition_status::machine_version), size_of(x->state_bytes), keys});
  }
  return result;
}

table operations_table(const cluster_snapshot& snapshot) {
  table result{{{"OPERATION", "operation", true},
                {"KIND", "kind"},
                {"FROM", "source", true},
                {"TO", "target", true},
                {"PHASE", "phase"},
                {"REASON", "reason"}}};
  for (const auto& x : snapshot.map.operations)
    if (!is_over(x.phase))
      result.rows.push_back(
        {x.id.value(), to_string(x.kind), x.source.value(), x.target.value(), to_string(x.phase), x.reason});
  return result;
}

/// Returns the application's metrics, summed over the members that responded.
std::vector<metric_table> application_metrics(const cluster_snapshot& snapshot) {
  std::vector<metric_table> sum;
  for (const auto& node : snapshot.nodes)
    merge_metrics(sum, node.status.application.tables);
  return sum;
}

std::string title_of(std::string name) {
  if (constexpr std::string_view counter = "_total"; name.ends_with(counter))
    name.resize(name.size() - counter.size());
  for (auto& c : name)
    c = c == '_' ? ' ' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return name;
}

/// Returns the key column and the columns in [first, end).
table metrics_table(const metric_table& metrics, std::size_t first, std::size_t end) {
  table result{{{title_of(metrics.label), metrics.label}}};
  for (auto i = first; i < end; ++i)
    result.columns.push_back({title_of(metrics.columns[i].name), metrics.columns[i].name, true});
  for (const auto& row : metrics.rows) {
    auto& cells = result.rows.emplace_back(1, value{row.key});
    for (auto i = first; i < end; ++i)
      cells.push_back(value::real(row.values[i]));
  }
  return result;
}

value metrics_json(const cluster_snapshot& snapshot) {
  members all;
  for (const auto& metrics : application_metrics(snapshot))
    all.emplace_back(metrics.name, metrics_table(metrics, 0, metrics.columns.size()).json());
  return value::object(all);
}

/// Splits a wide table into several, so that no number is truncated.
void write_metrics(screen& out, const metric_table& metrics) {
  constexpr std::size_t titles_width = 62, number_width = 8;
  out.heading("Metrics of \"" + metrics.name + "\"");
  for (std::size_t first = 0, end = 0; first < metrics.columns.size(); first = end) {
    for (std::size_t width = 0; end < metrics.columns.size(); ++end)
      if (width += std::max(title_of(metrics.columns[end].name).size(), number_width) + 2;
          width > titles_width && end > first)
        break;
    out.write(metrics_table(metrics, first, end));
  }
}

/// Returns all partitions, unhealthy ones first.
std::vector<const partition_view*> sorted(const cluster_snapshot& snapshot) {
  std::vector<const partition_view*> result;
  for (const auto& x : snapshot.partitions)
    result.push_back(&x);
  auto rank = [](const partition_view* x) {
    auto colour = condition_of(*x).colour();
    return x->health == partition_health::no_majority ? 0 : colour == tone::bad ? 1 : colour == tone::warning ? 2 : 3;
  };
  std::ranges::stable_sort(result, {}, rank);
  return result;
}

void write_summary(screen& out, const cluster_snapshot& snapshot) {
  auto up = std::ranges::count(snapshot.nodes, member_health::up, &node_view::state);
  auto accepting =
    static_cast<std::size_t>(std::ranges::count_if(snapshot.partitions, takes_writes, &partition_view::health));
  auto all = snapshot.partitions.size();
  out.write("Cluster " + snapshot.cluster_id + ": " + std::to_string(up) + " of "
              + pluralize(snapshot.nodes.size(), "member") + " up, " + std::to_string(accepting) + " of "
              + pluralize(all, "partition") + " accept writes.",
            accepting == all ? tone::good : tone::bad);
}

/// Returns the named node, or the first reachable one if `name` is empty.
raft_actor chosen_node(cluster_connection& cluster, const std::string& name) {
  auto members = cluster.members();
  if (name.empty())
    return cluster.any_node();
  return value_or_exit(cluster.node(cluster.find_member(name).id), exit_status::unreachable);
}

} // namespace

// -- the cluster ----------------------------------------------------------------------------------------------------

void show_status(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto snapshot = take_snapshot(cluster);
  auto partitions = sorted(snapshot);
  auto operations = operations_table(snapshot);
  screen out;
  if (opts.json)
    return out.write_json({{"cluster", snapshot.cluster_id},
                           {"format", std::uint64_t{snapshot.map.format}},
                           {"machine_version", std::uint64_t{snapshot.map.machine_version}},
                           {"members", members_table(snapshot).json()},
                           {"partitions", partitions_table(snapshot, partitions).json()},
                           {"operations", operations.json()},
                           {"metrics", metrics_json(snapshot)},
                           {"findings", findings_json(cluster, snapshot.findings)}});
  write_summary(out, snapshot);
  write_findings(out, snapshot.findings);
  out.heading("Members");
  out.write(members_table(snapshot));
  out.write("All members read format " + std::to_string(snapshot.map.format) + " of messages and logs.");
  if (!version_column(snapshot).title.empty())
    out.write("The cluster uses version " + std::to_string(snapshot.map.machine_version) + " of the state machine.");
  for (const auto& metrics : application_metrics(snapshot))
    if (!metrics.rows.empty())
      write_metrics(out, metrics);
  std::erase_if(partitions, [](const partition_view* x) { return condition_of(*x).colour() == tone::good; });
  auto hidden = partitions.size() - std::min(partitions.size(), unhealthy_partitions_max);
  partitions.resize(partitions.size() - hidden);
  if (!partitions.empty()) {
    out.heading("Partitions that need attention");
    out.write(partitions_table(snapshot, partitions));
    if (hidden > 0)
      out.write(pluralize(hidden, "further partition") + ": kommanderctl partition list");
  }
  if (!operations.rows.empty()) {
    out.heading("Operations in progress");
    out.write(operations);
  }
}

void show_members(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto all = members_table(take_snapshot(cluster));
  print_result(opts, {{"members", all.json()}}, all);
}

void show_names(const options& opts) {
  auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.'; };
  cluster_connection cluster{opts.connection};
  for (const auto& member : cluster.members().roster.members)
    if (auto name = cluster.name_of(member.id); std::ranges::all_of(name, is_plain)) // the shell expands the words
      std::cout << name << '\n';
}

// -- partitions -----------------------------------------------------------------------------------------------------

namespace {

table replicas_table(const cluster_snapshot& snapshot, const partition_view& x) {
  table result{{{"NODE", "node"},
                {"ROLE", "role"},
                {"TERM", "term", true},
                {"LAST ENTRY", "last_entry", true},
                {"COMMITTED", "committed", true},
                {"APPLIED", "applied", true},
                {"LAG", "lag", true},
                {"PROBLEM", "problem"}}};
  const auto* leader = x.leader_status();
  for (const auto& [node, status] : x.replicas) {
    std::uint64_t lag = 0;
    for (const auto& peer : leader != nullptr ? leader->peers : std::vector<peer_status>{})
      lag = peer.peer == node ? peer.lag : lag;
    auto problem = status->reseeding              ? "reseed"
                   : !status->failure.empty()     ? status->failure
                   : status->load.disk_stalled    ? "slow disk"
                   : status->load.machine_stalled ? "hanging state machine"
                   : status->snapshot_required    ? "needs a snapshot"
                   : status->quarantined          ? "quarantined"
                                                  : "";
    result.rows.push_back({snapshot.name_of(node), to_string(status->role), status->term.value(), status->last.value(),
                           status->commit.value(), status->applied.value(), lag,
                           value{problem}.displayed_as(
                             problem.empty() || problem != status->failure ? problem : "stopped", tone::warning)});
  }
  return result;
}

} // namespace

void show_partitions(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto snapshot = take_snapshot(cluster);
  auto partitions = sorted(snapshot);
  screen out;
  if (!opts.partition) {
    auto all = partitions_table(snapshot, partitions);
    return opts.json ? out.write_json({{"partitions", all.json()}}) : out.write(all);
  }
  std::erase_if(partitions, [&](const partition_view* x) { return x->partition.value() != *opts.partition; });
  if (partitions.empty())
    throw rejection("there is no partition " + std::to_string(*opts.partition) + ". See: kommanderctl partition list");
  auto summary = partitions_table(snapshot, partitions);
  auto replicas = replicas_table(snapshot, *partitions.front());
  if (opts.json)
    return out.write_json({{"partitions", summary.json()}, {"replicas", replicas.json()}});
  out.write(summary);
  out.heading("Replicas");
  out.write(replicas);
  for (const auto& [node, status] : partitions.front()->replicas)
    if (!status->failure.empty())
      out.write(snapshot.name_of(node) + " has stopped: " + status->failure, tone::bad);
}

// -- a node -----------------------------------------------------------------------------------------------------------

void show_settings(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto response = check("request for the settings", cluster.ask(chosen_node(cluster, opts.node), get_settings{}));
  table all{{{"SETTING", "name"}, {"VALUE", "value"}, {"DEFAULT, IF DIFFERENT", "default"}}};
  for (const auto& [name, text] : response.settings) {
    auto known = std::ranges::find(all_settings(), name, &setting_info::name);
    auto default_value = known != all_settings().end() ? known->value({}) : "";
    all.rows.push_back(
      {name, text, value{default_value}.displayed_as(default_value == text ? "" : default_value, tone::faint)});
  }
  print_result(opts, {{"settings", all.json()}}, all);
}

void show_metrics(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto response = check("request for the metrics", cluster.ask(chosen_node(cluster, opts.node), get_metrics{}));
  if (opts.json)
    screen{}.write_json({{"metrics", response.text}});
  else
    std::cout << response.text;
}

} // namespace ctl
