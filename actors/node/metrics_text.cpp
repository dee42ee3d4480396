#include "actors/node/metrics_text.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "actors/common/application_report.hpp"

namespace kommander {

namespace {

constexpr metric_info metrics[] = {
  {"kommander_findings", "gauge",
   "Findings of this node's diagnosis, by `code` and `severity`. More than 0: kommanderctl health shows the cause and "
   "the remedy."},
  {"kommander_build_info", "gauge", "Always 1. `version` is the release of the library."},
  {"kommander_node_machine_version", "gauge", "Version of this node's state machine."},
  {"kommander_cluster_machine_version", "gauge", "Version that all members have. 0: not known yet."},
  {"kommander_partition_machine_version", "gauge",
   "Version in effect, by `partition`. It follows that of the cluster."},
  {"kommander_disk_bytes", "gauge", "Size of the file system of the log. 0: unknown."},
  {"kommander_disk_free_bytes", "gauge", "Its free space. Falling: look at the next two, and at other files there."},
  {"kommander_log_bytes", "gauge",
   "Estimated size of the log, by `partition`. Always rising: the partition is not compacted."},
  {"kommander_state_bytes", "gauge", "Size of the state by `partition`, if the state machine reports it."},
  {"kommander_proposals_total", "counter",
   "Entries proposed to the partitions that this node leads, by `outcome`: applied, refused by the state machine, "
   "not_applied or unknown. Many "
   "not_applied: the limits of the queues are reached, or callers use wrong arguments."},
  {"kommander_overload_refusals_total", "counter",
   "Requests refused because of load, `by` this node or by a client in its process. Rising: send fewer at a time, or "
   "add partitions and nodes."},
  {"kommander_unanswered_forwards_total", "counter",
   "Requests at this node that no leader has answered in time. Rising: look for partitions without a leader."},
  {"kommander_commit_seconds", "histogram",
   "Time from a proposal to its answer. High: look at the next ones, and at the lag of the followers."},
  {"kommander_apply_seconds", "histogram",
   "Time in the state machine for one message with entries. High: profile the state machine, or give each partition "
   "its own."},
  {"kommander_wal_write_seconds", "histogram",
   "Time of one group write to the log with its sync. High: the disk is too slow or too busy."},
  {"kommander_wal_sync_seconds_total", "counter",
   "Time in syncs and direct writes; 0 with RocksDB and SQLite. Divided by the group writes: the latency of a sync. "
   "High: give the log a disk of its own."},
  {"kommander_wal_group_writes_total", "counter", "Group writes to the log, each with one sync."},
  {"kommander_wal_partition_writes_total", "counter",
   "Writes of partitions in them. Divided by the group writes: the size of a group."},
  {"kommander_wal_entries_total", "counter",
   "Entries in them. Divided by the writes of partitions: the size of a batch."},
  {"kommander_wal_failed_writes_total", "counter", "Failed group writes. More than 0: look at the log of the node."},
  {"kommander_elections_total", "counter",
   "Campaigns of this node, because it heard no leader. Often: the network or the processors are overloaded."},
  {"kommander_leader_changes_total", "counter",
   "New leaders that this node has learned, over all partitions. Rising: look at the elections, and for nodes that "
   "restart."},
  {"kommander_missed_pings_total", "counter",
   "Pings of the failure detector without an answer. Rising: a member is down or overloaded, or the network loses "
   "packets."},
  {"kommander_leader_moves_total", "counter",
   "Leaders that the balancer has moved while this node led partition 0. Always rising: look for a node that "
   "restarts."},
  {"kommander_replica_moves_total", "counter",
   "Changes of the replicas of a partition that this node has seen begin. Always rising: look for members that leave "
   "and return."},
  {"kommander_refused_connections_total", "counter",
   "Refused connections of nodes and clients, by `reason`: authentication, full, malformed, throttled or timeout. "
   "Rising: check certificates, secrets and the number of clients."},
  {"kommander_access_refusals_total", "counter",
   "Refused requests, by `port`, client or http, and `reason`: an unknown credential, or a forbidden request. Rising: "
   "the audit lines name the callers."},
  {"kommander_admission_limit", "gauge", "Limit for all clients of this node, by `resource`."},
  {"kommander_admission_used", "gauge", "Amount in use, by `resource`. Near the limit: look at the largest holder."},
  {"kommander_admission_largest_holder", "gauge", "Amount that the largest `holder` uses, by `resource`."},
  {"kommander_admission_rejections_total", "counter",
   "Rejected requests and evicted readers, by `resource`. Rising: the finding client_limit has the remedy."},
  {"kommander_snapshots_sent_total", "counter",
   "Snapshots that this node began to send. Rising: a follower is often far behind; look at its disk and network."},
  {"kommander_snapshots_installed_total", "counter",
   "Snapshots that this node has installed. Rising: this node is too slow for the load, or restarts."},
  {"kommander_partitions", "gauge",
   "Partitions on this node, by `state`: leading, following, leaderless, failed or sleeping. Leaderless ones accept no "
   "writes: a majority of their replicas is down or out of reach."},
  {"kommander_queue_entries", "gauge",
   "Entries that wait on this node, by `queue`: proposals or wal. High: the disk or a majority is too slow; add "
   "partitions or slow the clients down."},
  {"kommander_queue_bytes", "gauge", "The same in bytes."},
  {"kommander_follower_lag_entries", "gauge",
   "Largest number of entries that a follower lacks, over the partitions that this node leads, by `peer`. High: look "
   "at the disk and the network of that follower."},
  {"kommander_members", "gauge",
   "Members of the cluster, by `state`: all, dead or read_only, as this node sees them. Start dead members again, or "
   "remove "
   "them."},
  {"kommander_link_connected", "gauge",
   "1 if this node is connected to `peer`. 0: look at that node and at the firewalls."},
  {"kommander_link_sent_bytes_total", "counter",
   "Bytes of messages sent to `peer`. Near the speed of the network: use smaller entries, or more nodes with placed "
   "replicas."},
  {"kommander_link_received_bytes_total", "counter", "Bytes of messages received from `peer`."},
  {"kommander_link_connects_total", "counter", "Connections to `peer`. Rising: the network loses them."},
  {"kommander_link_refused_frames_total", "counter",
   "Frames of `peer` that this node refused. Rising: look at the log of the node for the reason."},
  {"kommander_link_dropped_messages_total", "counter",
   "Messages to `peer` that found no connection or no room. Rising while connected: the network or the peer is too "
   "slow."},
};

/// Appends samples, each metric after its description.
class sample_writer {
public:
  explicit sample_writer(std::string& out) : out_{out} {}

  /// Begins the next metric of the list.
  void begin(std::string_view name) {
    const auto* info = std::ranges::find(metrics, name, &metric_info::name);
    name_ = name;
    out_ += fmt::format("# HELP {} {}\n# TYPE {} {}\n", name, info->text, name, info->type);
  }

  template <class Number>
  void add(Number value, const std::string& labels = {}) {
    out_ += fmt::format("{}{} {}\n", name_, labels.empty() ? "" : "{" + labels + "}", value);
  }

  template <class Number>
  void one(std::string_view name, Number value) {
    begin(name);
    add(value);
  }

  void histogram(std::string_view name, const time_histogram& from) {
    begin(name);
    std::uint64_t sum = 0;
    for (std::size_t i = 0; i <= time_histogram::bounds.size(); ++i) {
      sum += from.count(i);
      auto bound = i < time_histogram::bounds.size()
                     ? fmt::format("{}", static_cast<double>(time_histogram::bounds[i]) / 1e6)
                     : std::string{"+Inf"};
      out_ += fmt::format("{}_bucket{{le=\"{}\"}} {}\n", name, bound, sum);
    }
    out_ += fmt::format("{}_sum {}\n{}_count {}\n", name, static_cast<double>(from.sum()) / 1e6, name, sum);
  }

private:
  std::string& out_;
  std::string_view name_;
};

std::string label(std::string_view name, std::string_view value) {
  std::string quoted;
  for (auto c : escaped(value)) { // Prometheus refuses a whole answer with invalid UTF-8
    if (c == '"' || c == '\\')
      quoted += '\\';
    quoted += c;
  }
  return fmt::format("{}=\"{}\"", name, quoted);
}

std::string_view state_of(const partition_status& partition) {
  if (partition.role == raft_role::failed || !partition.failure.empty())
    return "failed";
  if (partition.role == raft_role::leader)
    return "leading";
  return partition.leader.id ? "following" : "leaderless";
}

void write_partitions(sample_writer& out, const metric_sources& from) {
  std::map<std::string_view, std::uint64_t> states{{"leading", 0}, {"following", 0}, {"leaderless", 0}, {"failed", 0}};
  std::map<std::string, std::uint64_t> lags;
  for (const auto& peer : from.peers)
    lags[peer] = 0; // the followers of sleeping partitions lack nothing
  for (const auto& partition : from.status.partitions) {
    ++states[partition.quiesced && partition.failure.empty() ? "sleeping" : state_of(partition)];
    for (const auto& peer : partition.peers) {
      auto name = std::ranges::find(from.status.members, peer.peer, &node_info::id);
      auto& lag = lags[name != from.status.members.end() && !name->name.empty() ? name->name : to_string(peer.peer)];
      lag = std::max(lag, peer.lag);
    }
  }
  states["sleeping"] += from.status.resting.size();
  out.begin("kommander_partitions");
  for (const auto& [state, number] : states)
    out.add(number, label("state", state));
  out.begin("kommander_queue_entries");
  out.add(from.status.queued_entries, label("queue", "proposals"));
  out.add(from.status.wal_queue_entries, label("queue", "wal"));
  out.begin("kommander_queue_bytes");
  out.add(from.status.queued_bytes, label("queue", "proposals"));
  out.add(from.status.wal_queue_bytes, label("queue", "wal"));
  out.begin("kommander_follower_lag_entries");
  for (const auto& [peer, lag] : lags)
    out.add(lag, label("peer", peer));
}

void write_health(sample_writer& out, const metric_sources& from) {
  out.begin("kommander_findings");
  for (std::size_t i = 0; i < finding_codes; ++i) {
    auto code = static_cast<finding_code>(i);
    out.add(from.findings[i], label("code", to_string(code)) + "," + label("severity", to_string(severity_of(code))));
  }
  out.begin("kommander_build_info");
  out.add(1, label("version", from.status.version));
  out.one("kommander_disk_bytes", from.status.disk_bytes);
  out.one("kommander_disk_free_bytes", from.status.disk_free_bytes);
  auto sizes = from.status.resting;
  for (const auto& partition : from.status.partitions)
    sizes.push_back({partition.partition, {}, partition.log_bytes, partition.state_bytes, partition.machine_version});
  out.one("kommander_node_machine_version", from.status.machine_version);
  out.one("kommander_cluster_machine_version", from.status.cluster_machine_version);
  out.begin("kommander_partition_machine_version");
  for (const auto& each : sizes)
    out.add(each.machine_version, label("partition", to_string(each.partition)));
  out.begin("kommander_log_bytes");
  for (const auto& each : sizes)
    out.add(each.log_bytes, label("partition", to_string(each.partition)));
  out.begin("kommander_state_bytes");
  for (const auto& each : sizes)
    if (each.state_bytes != 0)
      out.add(each.state_bytes, label("partition", to_string(each.partition)));
}

void write_links(sample_writer& out, const metric_sources& from) {
  auto each = [&](std::string_view name, auto value) {
    out.begin(name);
    for (std::size_t i = 0; i < from.links.size(); ++i)
      out.add(value(from.links[i]), label("peer", from.peers[i]));
  };
  each("kommander_link_connected", [](const link_status& link) { return link.connected ? 1 : 0; });
  each("kommander_link_sent_bytes_total", [](const link_status& link) { return link.sent_bytes; });
  each("kommander_link_received_bytes_total", [](const link_status& link) { return link.received_bytes; });
  each("kommander_link_connects_total", [](const link_status& link) { return link.connects; });
  each("kommander_link_refused_frames_total", [](const link_status& link) { return link.frames_refused; });
  each("kommander_link_dropped_messages_total", [](const link_status& link) { return link.dropped_messages; });
}

void write_access(sample_writer& out, const metric_sources& from) {
  out.begin("kommander_access_refusals_total");
  for (const auto& [port, counts] : {std::pair{"client", from.client_refusals}, {"http", from.http_refusals}}) {
    out.add(counts.unknown, label("port", port) + "," + label("reason", "unknown"));
    out.add(counts.forbidden, label("port", port) + "," + label("reason", "forbidden"));
  }
}

void write_admission(sample_writer& out, const metric_sources& from) {
  auto each = [&](std::string_view name, auto value, bool with_holder = false) {
    out.begin(name);
    for (const auto& x : from.client_resources)
      out.add(x.*value,
              label("resource", x.resource) + (with_holder ? "," + label("holder", escaped(x.largest_holder)) : ""));
  };
  each("kommander_admission_limit", &resource_usage::limit);
  each("kommander_admission_used", &resource_usage::used);
  each("kommander_admission_largest_holder", &resource_usage::largest_amount, true);
  each("kommander_admission_rejections_total", &resource_usage::rejections);
}

void write_application(std::string& out, const figure_table& table) {
  for (std::size_t i = 0; i < table.columns.size(); ++i) {
    auto name = metric_name_of(table, table.columns[i]);
    std::string help;
    for (auto c : table.columns[i].help.empty() ? "Figure of the application." : escaped(table.columns[i].help))
      help.append(c == '\\' ? 2 : 1, c);
    out +=
      fmt::format("# HELP {} {}\n# TYPE {} {}\n", name, help, name, name.ends_with("_total") ? "counter" : "gauge");
    for (const auto& row : table.rows)
      out += fmt::format("{}{{{}}} {}\n", name, label(table.label, row.key), row.values[i]);
  }
}

} // namespace

std::span<const metric_info> all_metrics() {
  return metrics;
}

std::string metrics_text(const metric_sources& from) {
  std::string result;
  sample_writer out{result};
  const auto& counters = from.counters;
  write_health(out, from);
  out.begin("kommander_proposals_total");
  out.add(counters.proposals[0].value(), label("outcome", "applied"));
  out.add(counters.proposals[1].value(), label("outcome", "not_applied"));
  out.add(counters.proposals[2].value(), label("outcome", "unknown"));
  out.add(counters.proposals[3].value(), label("outcome", "refused"));
  out.begin("kommander_overload_refusals_total");
  out.add(counters.overload.count(), label("by", "node"));
  out.add(from.refused_by_clients, label("by", "client"));
  out.one("kommander_unanswered_forwards_total", counters.unanswered_forwards.value());
  out.histogram("kommander_commit_seconds", counters.commits);
  out.histogram("kommander_apply_seconds", counters.applies);
  out.histogram("kommander_wal_write_seconds", from.writers.times);
  out.one("kommander_wal_sync_seconds_total", std::chrono::duration<double>{from.sync_time}.count());
  out.one("kommander_wal_group_writes_total", from.writers.group_writes.load());
  out.one("kommander_wal_partition_writes_total", from.writers.writes.load());
  out.one("kommander_wal_entries_total", from.writers.entries.load());
  out.one("kommander_wal_failed_writes_total", from.writers.failed_groups.load());
  out.one("kommander_elections_total", counters.elections.value());
  out.one("kommander_leader_changes_total", counters.leader_changes.value());
  out.one("kommander_missed_pings_total", counters.missed_pings.value());
  out.one("kommander_leader_moves_total", counters.leader_moves.value());
  out.one("kommander_replica_moves_total", counters.replica_moves.value());
  out.begin("kommander_refused_connections_total");
  for (const auto& [reason, number] : from.refusals)
    out.add(number, label("reason", reason));
  write_access(out, from);
  write_admission(out, from);
  out.one("kommander_snapshots_sent_total", counters.snapshots_sent.value());
  out.one("kommander_snapshots_installed_total", counters.snapshots_installed.value());
  write_partitions(out, from);
  out.begin("kommander_members");
  out.add(from.members, label("state", "all"));
  out.add(from.dead, label("state", "dead"));
  out.add(from.read_only, label("state", "read_only"));
  write_links(out, from);
  for (const auto& table : from.status.application.tables)
    write_application(result, table);
  return result;
}

} // namespace kommander
