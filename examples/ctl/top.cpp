// kommanderctl top: cluster load, refreshed every few seconds.
#include "cluster_snapshot.hpp"
#include "commands.hpp"
#include "output.hpp"

#include <algorithm>
#include <cstdio>
#include <iostream>
#include <thread>

#include <unistd.h>

namespace ctl {

using namespace kommander;

namespace {

using std::chrono::steady_clock;

/// A node's counters, from which the next refresh computes rates.
struct sample {
  steady_clock::time_point at;
  std::uint64_t syncs = 0;
  std::uint64_t writes = 0;
  std::uint64_t groups = 0;
};

value rounded(double x) {
  return static_cast<std::uint64_t>(x + 0.5);
}

/// Returns for example "740us" or "12.5ms". JSON has microseconds.
value time_value(std::chrono::microseconds x) {
  auto count = static_cast<std::uint64_t>(x.count());
  char text[32];
  std::snprintf(text, sizeof text, count < 1000 ? "%.0fus" : "%.1fms",
                count < 1000 ? static_cast<double>(count) : static_cast<double>(count) / 1000);
  return value{count}.displayed_as(count == 0 ? "" : text);
}

/// Load of a partition across all nodes.
struct partition_row {
  const partition_view* partition = nullptr;
  double rate = 0;
  partition_load busiest; ///< Load of the replica with the highest rate, which has seen the most responses.
  std::uint64_t queued = 0;
  std::uint64_t lag = 0;
};

partition_row row_of(const partition_view& x) {
  partition_row row{&x, 0, {}, 0, 0};
  for (const auto& [node, status] : x.replicas) {
    row.rate += status->load.operations_per_second;
    row.queued += status->load.uncommitted_entries;
    if (status->load.operations_per_second > row.busiest.operations_per_second)
      row.busiest = status->load;
    for (const auto& peer : status->peers)
      row.lag = std::max(row.lag, peer.lag);
  }
  return row;
}

/// Disk rates need two snapshots: `last` has the counters of the previous one, and receives those of this one.
table node_load_table(const cluster_snapshot& snapshot, std::map<raft_id, sample>& last) {
  table result{{{"MEMBER", "name"},
                {"STATE", "state"},
                {"ENTRIES/S", "entries_per_second", true},
                {"SYNCS/S", "syncs_per_second", true},
                {"WRITES/SYNC", "writes_per_group", true},
                {"QUEUED", "queued_entries", true},
                {"TO DISK", "wal_queue_entries", true}}};
  for (const auto& node : snapshot.nodes) {
    const auto& status = node.status;
    double rate = 0;
    for (const auto& partition : status.partitions)
      rate += partition.load.operations_per_second;
    sample now{steady_clock::now(), status.syncs, status.writes, status.group_writes};
    auto before = std::exchange(last[node.member.id], now);
    std::chrono::duration<double> elapsed = now.at - before.at;
    auto is_known = before.syncs > 0 && now.syncs >= before.syncs; // a restart resets the counters
    auto syncs = is_known ? static_cast<double>(now.syncs - before.syncs) / elapsed.count() : 0;
    auto groups = is_known ? now.groups - before.groups : 0;
    auto writes = groups > 0 ? static_cast<double>(now.writes - before.writes) / static_cast<double>(groups) : 0;
    result.rows.push_back({snapshot.name_of(node.member.id), to_string(node.state), rounded(rate), rounded(syncs),
                           rounded(writes), status.queued_entries, status.wal_queue_entries});
  }
  return result;
}

table partition_load_table(const cluster_snapshot& snapshot, const std::vector<partition_row>& rows) {
  table result{{{"PARTITION", "partition", true},
                {"LEADER", "leader"},
                {"ENTRIES/S", "entries_per_second", true},
                {"MEDIAN", "commit_p50_us", true},
                {"99 %", "commit_p99_us", true},
                {"QUEUED", "queued_entries", true},
                {"LAG", "lag", true}}};
  for (const auto& row : rows) {
    auto leader = row.partition->leader;
    result.rows.push_back({row.partition->partition.value(), leader ? snapshot.name_of(leader) : "", rounded(row.rate),
                           time_value(row.busiest.commit_wait_p50), time_value(row.busiest.commit_wait_p99), row.queued,
                           row.lag});
  }
  return result;
}

void show_load(const cluster_snapshot& snapshot, std::map<raft_id, sample>& last, screen& out, bool json) {
  auto nodes = node_load_table(snapshot, last);
  std::vector<partition_row> rows;
  double rate = 0;
  for (const auto& partition : snapshot.partitions)
    rate += rows.emplace_back(row_of(partition)).rate;
  std::ranges::stable_sort(rows, std::greater{}, &partition_row::rate);
  if (json)
    return out.write_json({{"members", nodes.json()}, {"partitions", partition_load_table(snapshot, rows).json()}});
  constexpr std::size_t other_lines = 7;
  auto used = nodes.rows.size() + other_lines;
  rows.resize(std::min(rows.size(), std::max<std::size_t>(out.lines(), used + 5) - used));
  out.clear();
  out.write("Cluster " + snapshot.cluster_id + ": " + pluralize(snapshot.nodes.size(), "member") + ", "
            + pluralize(snapshot.partitions.size(), "partition") + ", " + rounded(rate).text() + " entries/s");
  out.heading("Members");
  out.write(nodes);
  out.heading("Busiest partitions");
  out.write(partition_load_table(snapshot, rows));
  std::cout << std::flush;
}

} // namespace

void show_top(const options& opts) {
  cluster_connection cluster{opts.connection};
  screen out;
  std::map<raft_id, sample> last;
  auto count = opts.pages != 0 || isatty(STDOUT_FILENO) == 1 ? opts.pages : 1;
  node_load_table(take_snapshot(cluster), last); // so that the first refresh can show rates
  std::this_thread::sleep_for(std::min(opts.interval, std::chrono::milliseconds{1000}));
  for (std::uint64_t page = 1;; ++page) {
    show_load(take_snapshot(cluster), last, out, opts.json);
    if (page == count)
      return;
    std::this_thread::sleep_for(opts.interval);
  }
}

} // namespace ctl
