#include "actors/node/metrics_text.hpp"

#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <fstream>
#include <map>

#include <fmt/format.h>

#include "actors/common/application_report.hpp"

namespace kommander {

namespace {

constexpr metric_info metrics[] = {
  {"kommander_findings", "gauge",
   "Current findings on this node, by `code` and `severity`. If nonzero, kommanderctl health shows the cause and the "
   "remedy."},
  {"kommander_build_info", "gauge", "Always 1. `version` is the library release."},
  {"kommander_cluster_info", "gauge",
   "Always 1. `id` is the random id of the node's cluster. Absent until the node has one."},
  {"kommander_node_machine_version", "gauge", "Version of this node's state machine."},
  {"kommander_cluster_machine_version", "gauge", "State machine version of all members. 0: not known yet."},
  {"kommander_partition_machine_version", "gauge",
   "State machine version in effect, by `partition`. It follows the cluster version."},
  {"kommander_disk_bytes", "gauge", "Size of the file system that holds the log. 0: unknown."},
  {"kommander_disk_free_bytes", "gauge",
   "Free space on the log's file system. If falling, check the log and state sizes, and other files there."},
  {"kommander_log_bytes", "gauge",
   "Estimated log size, by `partition`. If it keeps rising, the partition is not being compacted."},
  {"kommander_state_bytes", "gauge", "State size by `partition`, if the state machine reports it."},
  {"kommander_proposals_total", "counter",
   "Entries proposed to partitions led by this node, by `outcome`: applied, rejected (by the state machine), "
   "not_applied or unknown. Many not_applied entries indicate full queues or invalid arguments. Requests to "
   "durable actors share entries."},
  {"kommander_overload_rejections_total", "counter",
   "Requests shed under overload, `by` this node or an in-process client. If rising, reduce concurrency, or add "
   "nodes."},
  {"kommander_failed_forwards_total", "counter",
   "Forwarded requests that failed without a response from a leader. If rising, look for leaderless partitions."},
  {"kommander_commit_seconds", "histogram",
   "Latency from proposal to response. If high, check apply latency, WAL write latency and follower lag."},
  {"kommander_apply_seconds", "histogram",
   "Time the state machine takes to apply one batch of entries. If high, profile it, or give each partition its own."},
  {"kommander_wal_write_seconds", "histogram",
   "Latency of one WAL group write, including its sync. If high, the disk is too slow or too busy."},
  {"kommander_wal_sync_seconds_total", "counter",
   "Time spent in syncs and direct writes; 0 with RocksDB and SQLite. Divide by group writes for the sync latency. If "
   "high, give the log a dedicated disk."},
  {"kommander_wal_group_writes_total", "counter", "WAL group writes, each with one sync."},
  {"kommander_wal_partition_writes_total", "counter",
   "Per-partition WAL writes. Divide by group writes for the group size."},
  {"kommander_wal_entries_total", "counter",
   "Entries written to the WAL. Divide by partition writes for the batch size."},
  {"kommander_wal_failed_writes_total", "counter", "Failed WAL group writes. If nonzero, check the node's log output."},
  {"kommander_elections_total", "counter",
   "Elections this node started after hearing from no leader. If frequent, the network or the CPUs are overloaded."},
  {"kommander_leader_changes_total", "counter",
   "Leader changes seen by this node, across all partitions. If rising, check for elections and restarting nodes."},
  {"kommander_missed_pings_total", "counter",
   "Unacknowledged failure detector pings. If rising, a member is down or overloaded, or the network drops packets."},
  {"kommander_leader_moves_total", "counter",
   "Leaders moved by the balancer while this node led partition 0. If it keeps rising, look for a restarting node."},
  {"kommander_replica_moves_total", "counter",
   "Replica set changes that this node has seen begin. If it keeps rising, look for members that leave and return."},
  {"kommander_rejected_connections_total", "counter",
   "Rejected peer and client connections, by `reason`: authentication, full, malformed, throttled or timeout. If "
   "rising, check certificates, secrets and the number of clients."},
  {"kommander_access_rejections_total", "counter",
   "Requests denied access, by `port` (client or http) and `reason` (unknown credential or forbidden request). If "
   "rising, the audit lines identify the callers."},
  {"kommander_admission_limit", "gauge", "Limit for all clients of this node, by `resource`."},
  {"kommander_admission_used", "gauge", "Amount in use, by `resource`. If near the limit, check the largest holder."},
  {"kommander_admission_largest_holder", "gauge", "Amount that the largest `holder` uses, by `resource`."},
  {"kommander_admission_rejections_total", "counter",
   "Rejected requests and evicted readers, by `resource`. If rising, the finding client_limit has the remedy."},
  {"kommander_snapshots_sent_total", "counter",
   "Snapshots this node began to send. If rising, a follower often falls far behind; check its disk and network."},
  {"kommander_snapshots_installed_total", "counter",
   "Snapshots installed on this node. If rising, the node is too slow for the load, or keeps restarting."},
  {"kommander_partitions", "gauge",
   "Partitions on this node, by `state`: leading, following, leaderless, failed or quiesced. Leaderless ones accept "
   "no writes: a majority of their replicas is down or unreachable."},
  {"kommander_queue_entries", "gauge",
   "Entries queued on this node, by `queue`: proposals or wal. If high, the disk or a majority is too slow; add "
   "nodes or throttle the clients."},
  {"kommander_queue_bytes", "gauge", "Bytes queued on this node, by `queue`: proposals or wal."},
  {"kommander_follower_lag_entries", "gauge",
   "Maximum follower lag in entries across the partitions led by this node, by `peer`. If high, check that follower's "
   "disk and network."},
  {"kommander_members", "gauge",
   "Cluster members as seen by this node, by `state`: all, dead or read_only. Restart or remove dead members."},
  {"kommander_link_connected", "gauge",
   "1 if this node is connected to `peer`. If 0, check that node and the firewalls."},
  {"kommander_link_sent_bytes_total", "counter",
   "Message bytes sent to `peer`. If near the network bandwidth, use smaller entries, or more nodes with placed "
   "replicas."},
  {"kommander_link_received_bytes_total", "counter", "Message bytes received from `peer`."},
  {"kommander_link_connects_total", "counter", "Connections made to `peer`. If rising, the network drops them."},
  {"kommander_link_rejected_frames_total", "counter",
   "Frames from `peer` that this node rejected. If rising, the node's log output has the reason."},
  {"kommander_link_dropped_messages_total", "counter",
   "Messages to `peer` dropped for lack of a connection or buffer space. If rising while connected, the network or "
   "the peer is too slow."},
  {"kommander_last_backup_timestamp_seconds", "gauge",
   "Latest time that kommanderctl has backed up or archived. 0 until the first backup since the node started."},
  {"kommander_http_responses_total", "counter",
   "HTTP responses by status `code`, including those to probes and scrapes."},
  {"kommander_rocksdb_stall_seconds_total", "counter",
   "Time for which RocksDB has delayed this process's writes, by `database`: log or store. A delay counts once it "
   "ends. If rising, flushes and compactions need a faster disk."},
  {"process_resident_memory_bytes", "gauge", "Resident memory of the process."},
  {"process_virtual_memory_bytes", "gauge", "Virtual memory of the process."},
  {"process_cpu_seconds_total", "counter", "User and system CPU time of the process."},
  {"kommander_actor_request_seconds", "histogram",
   "Latency of requests to durable actors, including queueing and the commit, by `type` and `message`. Measured `at` "
   "the caller (with retries) and at the leader (each attempt)."},
  {"kommander_actor_requests_total", "counter",
   "Requests to durable actors, by `type`, `message`, `at` and `outcome`."},
  {"kommander_actor_handler_seconds", "histogram",
   "Duration of handler runs, by `type`, `message` and `source`: request, actor, timer, effect or repair."},
  {"kommander_actor_handler_runs_total", "counter", "Handler runs, by `type`, `message`, `source` and `outcome`."},
  {"kommander_actor_effect_seconds", "histogram", "Duration of effect attempts, by `effect`."},
  {"kommander_actor_effect_attempts_total", "counter", "Effect attempts, by `effect` and `outcome`."},
};

/// Appends each metric's HELP and TYPE lines, followed by its samples.
class sample_writer {
public:
  explicit sample_writer(std::string& out) : out_{out} {}

  /// Starts a metric, which must be listed in `metrics`.
  void begin(std::string_view name) {
    const auto* info = std::ranges::find(metrics, name, &metric_info::name);
    name_ = name;
    out_ += fmt::format("# HELP {} {}\n# TYPE {} {}\n", name, info->text, name, info->type);
  }

  template <class Number>
  void add(const Number& value, const std::string& labels = {}) {
    out_ += fmt::format("{}{} {}\n", name_, labels.empty() ? "" : "{" + labels + "}", value);
  }

  template <class Number>
  void one(std::string_view name, const Number& value) {
    begin(name);
    add(value);
  }

  void add(const time_histogram& from, const std::string& labels = {}) {
    std::uint64_t sum = 0;
    for (std::size_t i = 0; i <= time_histogram::bounds.size(); ++i) {
      sum += from.count(i);
      auto bound = i < time_histogram::bounds.size()
                     ? fmt::format("{}", static_cast<double>(time_histogram::bounds[i]) / 1e6)
                     : std::string{"+Inf"};
      out_ += fmt::format("{}_bucket{{{}{}le=\"{}\"}} {}\n", name_, labels, labels.empty() ? "" : ",", bound, sum);
    }
    out_ += fmt::format("{0}_sum{1} {2}\n{0}_count{1} {3}\n", name_, labels.empty() ? "" : "{" + labels + "}",
                        static_cast<double>(from.sum()) / 1e6, sum);
  }

private:
  std::string& out_;
  std::string_view name_;
};

std::string label(std::string_view name, std::string_view value) {
  std::string quoted;
  for (auto c : escaped(value)) { // Prometheus rejects a whole response with invalid UTF-8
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
    lags[peer] = 0; // followers of quiesced partitions have no lag
  for (const auto& partition : from.status.partitions) {
    ++states[partition.quiesced && partition.failure.empty() ? "quiesced" : state_of(partition)];
    for (const auto& peer : partition.peers) {
      auto name = std::ranges::find(from.status.members, peer.peer, &node_info::id);
      auto& lag = lags[name != from.status.members.end() && !name->name.empty() ? name->name : to_string(peer.peer)];
      lag = std::max(lag, peer.lag);
    }
  }
  states["quiesced"] += from.status.quiesced.size();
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
  for (std::size_t i = 0; auto [code, severity] : finding_kinds())
    out.add(from.findings[i++], label("code", to_string(code)) + "," + label("severity", to_string(severity)));
  out.begin("kommander_build_info");
  out.add(1, label("version", from.status.version));
  out.begin("kommander_cluster_info");
  if (!from.status.random_cluster_id.empty())
    out.add(1, label("id", from.status.random_cluster_id));
  out.one("kommander_disk_bytes", from.status.disk_bytes);
  out.one("kommander_disk_free_bytes", from.status.disk_free_bytes);
  auto sizes = from.status.quiesced;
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
  each("kommander_link_rejected_frames_total", [](const link_status& link) { return link.frames_rejected; });
  each("kommander_link_dropped_messages_total", [](const link_status& link) { return link.dropped_messages; });
}

void write_access(sample_writer& out, const metric_sources& from) {
  out.begin("kommander_access_rejections_total");
  for (const auto& [port, counts] : {std::pair{"client", from.client_rejections}, {"http", from.http_rejections}}) {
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
  each("kommander_admission_largest_holder", &resource_usage::largest_amount, /*with_holder=*/true);
  each("kommander_admission_rejections_total", &resource_usage::rejections);
}

void write_http(sample_writer& out, const http_counters& from) {
  out.begin("kommander_http_responses_total");
  for (std::size_t code = 0; code < from.responses.size(); ++code) // `rate` misses the first event of a new series
    if (auto count = from.responses[code].value(); count > 0 || code == 200 || code == 500 || code == 503)
      out.add(count, label("code", std::to_string(code)));
}

void write_process(sample_writer& out) {
  out.begin("kommander_rocksdb_stall_seconds_total");
  out.add(static_cast<double>(log_stall_micros.value()) / 1e6, label("database", "log"));
  out.add(static_cast<double>(store_stall_micros.value()) / 1e6, label("database", "store"));
  if (std::int64_t mapped = 0, resident = 0;
      std::ifstream{"/proc/self/statm"} >> mapped >> resident) { // no disk access
    out.one("process_resident_memory_bytes", resident * ::sysconf(_SC_PAGESIZE));
    out.one("process_virtual_memory_bytes", mapped * ::sysconf(_SC_PAGESIZE));
  }
  out.one("process_cpu_seconds_total", static_cast<double>(std::clock()) / CLOCKS_PER_SEC);
}

using labeled_operations = std::vector<std::pair<std::string, const operation_metrics*>>;

void write_operations(sample_writer& out, std::string_view histogram, std::string_view counter,
                      const labeled_operations& all) {
  out.begin(histogram);
  for (const auto& [labels, each] : all)
    if (each->total() > 0)
      out.add(each->latency, labels);
  out.begin(counter);
  for (const auto& [labels, each] : all)
    for (std::size_t i = 0; i < each->outcomes.size(); ++i)
      out.add(each->outcomes[i].value(), labels + "," + label("outcome", metric_outcome_names[i]));
}

void write_actors(sample_writer& out, const actor_metrics& from) {
  labeled_operations requests, runs, effects;
  for (const auto& [key, each] : from.messages) {
    auto labels = label("type", each.type) + "," + label("message", each.message) + ",";
    auto takes_requests = &each != &from.undeclared && std::get<int>(key) == 0;
    if (takes_requests || each.at_caller.total() + each.at_leader.total() > 0) {
      requests.emplace_back(labels + label("at", "caller"), &each.at_caller);
      requests.emplace_back(labels + label("at", "leader"), &each.at_leader);
    }
    for (std::size_t i = 0; i < each.handler_runs.size(); ++i)
      if (each.handler_runs[i].total() > 0) // most combinations never occur
        runs.emplace_back(labels + label("source", handler_source_names[i]), &each.handler_runs[i]);
  }
  for (const auto& [name, each] : from.effects)
    effects.emplace_back(label("effect", name), &each);
  write_operations(out, "kommander_actor_request_seconds", "kommander_actor_requests_total", requests);
  write_operations(out, "kommander_actor_handler_seconds", "kommander_actor_handler_runs_total", runs);
  write_operations(out, "kommander_actor_effect_seconds", "kommander_actor_effect_attempts_total", effects);
}

void write_application(std::string& out, const metric_table& table) {
  for (std::size_t i = 0; i < table.columns.size(); ++i) {
    auto name = metric_name_of(table, table.columns[i]);
    std::string help;
    for (auto c : table.columns[i].help.empty() ? "Application metric." : escaped(table.columns[i].help))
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
  out.add(counters.proposals[3].value(), label("outcome", "rejected"));
  out.begin("kommander_overload_rejections_total");
  out.add(counters.overload.count(), label("by", "node"));
  out.add(from.rejected_by_clients, label("by", "client"));
  out.one("kommander_failed_forwards_total", counters.unanswered_forwards.value());
  out.one("kommander_commit_seconds", counters.commits);
  out.one("kommander_apply_seconds", counters.applies);
  out.one("kommander_wal_write_seconds", from.writers.times);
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
  out.begin("kommander_rejected_connections_total");
  for (const auto& [reason, number] : from.rejections)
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
  write_http(out, *from.http);
  out.begin("kommander_last_backup_timestamp_seconds");
  out.add(from.http->last_backup_ms.load() / 1000);
  write_process(out);
  write_actors(out, *from.actors);
  for (const auto& table : from.status.application.tables)
    write_application(result, table);
  return result;
}

} // namespace kommander
