// Compares the replicas of each partition, and then the indexes of durable actors. See docs/operations/replicas-differ.md.
#include "commands.hpp"
#include "comparison.hpp"
#include "http_client.hpp"
#include "index_check.hpp"
#include "output.hpp"

#include <algorithm>
#include <future>
#include <iostream>

namespace ctl {

using namespace kommander;

namespace {

struct replica_digest {
  std::string node;
  http_result response;
  bool is_ahead = false; ///< True if the replica was already past the requested index.
};

/// A stopped replica also responds with `errored`, so its status has to tell the two apart.
bool is_ahead_of(std::uint64_t at, cluster_connection& cluster, raft_id host, partition_id id) {
  auto node = cluster.node(host);
  auto found = node ? cluster.ask(*node, get_status{{id}}) : failure_or<node_status>{node.error()};
  return found && std::ranges::any_of(found->partitions, [&](const partition_status& x) {
           return x.failure.empty() && x.commit.value() > at;
         });
}

/// Fetches the state digest of every replica at the same log index.
std::vector<replica_digest> digests_of(cluster_connection& cluster, const options& opts, partition_id id,
                                       const std::vector<member_info>& hosts, std::uint64_t at) {
  std::vector<std::future<replica_digest>> pending;
  for (const auto& host : hosts)
    pending.push_back(std::async(std::launch::async, [&cluster, &opts, id, host, at] {
      auto name = cluster.name_of(host.id);
      try {
        auto response = http_client{cluster, opts, host}.get(partition_url(id, "digest?at=" + std::to_string(at)));
        auto is_ahead = response.code == to_string(status::errored) && is_ahead_of(at, cluster, host.id, id);
        return replica_digest{name, std::move(response), is_ahead};
      } catch (const command_exit& error) {
        return replica_digest{name, {0, error.message, {}, 0, 0}};
      }
    }));
  // If the writes stop before that index, the replicas wait for it until their timeout.
  if (!pending.empty() && pending.front().wait_for(std::chrono::seconds{5}) == std::future_status::timeout)
    std::cerr << "partition " << to_string(id) << ": waiting for the digests at entry " << at << std::endl;
  std::vector<replica_digest> found;
  for (auto& each : pending)
    found.push_back(each.get());
  return found;
}

/// Result for one partition.
struct comparison {
  std::string text;
  bool differs = false;
  bool is_compared = true;
  std::vector<std::string> remedies = {}; ///< Commands that repair the divergent replicas.
};

comparison describe(partition_id id, const std::string& leader, const digest_comparison& verdict,
                    const std::string& missing) {
  auto name = "partition " + to_string(id);
  if (verdict.match == digest_match::same)
    return {name + ": the same state on " + join_names(verdict.groups.front()) + missing, false, missing.empty()};
  std::string groups;
  for (const auto& names : verdict.groups)
    groups += (groups.empty() ? "" : " | ") + join_names(names);
  if (verdict.match == digest_match::unknown)
    return {name + ": cannot tell. The exports have different bytes (" + groups
              + "), perhaps only in their order, and the state machine sets no state_chunk::digest, or its class has "
                "no digest()"
              + missing,
            false, false};
  comparison result{name + ": the replicas DIFFER (" + groups + ")" + missing, true};
  result.remedies = verdict.remedies(to_string(id), leader);
  if (result.remedies.empty())
    result.text +=
      ". " + verdict.caveat + ": find out which replica is right, transfer the leadership to it, and reseed the others";
  return result;
}

std::optional<comparison> compare(partition_id id, const std::string& leader, const std::vector<replica_digest>& all) {
  std::vector<state_digests> digests;
  std::string missing;
  for (const auto& [node, response, is_ahead] : all) {
    auto digest = nlohmann::json::parse(response.content, nullptr, /*allow_exceptions=*/false);
    if (id == system_partition && digest.is_object()) // there, only the application's data are compared
      digest.erase("library");
    if (response.ok() && digest.is_object() && digest["size"].is_number_unsigned())
      digests.push_back({node, digest.value("library", ""), digest.value("bytes", ""), digest.value("records", "0"),
                         digest["size"].get<std::uint64_t>()});
    else if (is_ahead)
      return std::nullopt;
    else
      missing += "; " + node + " was not compared: " + (response.ok() ? "its response is incomplete" : response.reason);
  }
  if (digests.empty())
    return comparison{"partition " + to_string(id) + " was not compared" + missing, false, false};
  std::ranges::sort(digests, {}, &state_digests::node);
  return describe(id, leader, compare_digests(digests, all.size() - digests.size()), missing);
}

comparison compare_replicas(cluster_connection& cluster, const options& opts, partition_id id,
                            const std::vector<member_info>& hosts) {
  constexpr int comparisons_max = 10;
  comparison_target target;
  std::optional<comparison> incomplete;
  for (auto i = 0; i < comparisons_max; ++i) {
    get_status request{{id}, cluster.read(get_leader{id}).leader.id};
    node_status status;
    try {
      status = cluster.read(request);
    } catch (const command_exit& error) { // the leader has failed, and the other partitions still need their comparison
      if (error.status != exit_status::unreachable)
        throw;
    }
    if (status.partitions.empty())
      break;
    auto commit = status.partitions.front().commit.value();
    if (incomplete && commit >= target.index()) // otherwise the replicas have waited for entries that never came
      return *incomplete;
    target.advance(commit, std::chrono::steady_clock::now());
    auto found = compare(id, cluster.name_of(request.node), digests_of(cluster, opts, id, hosts, target.index()));
    if (found && (found->is_compared || target.index() == commit))
      return *found;
    incomplete = found;
  }
  return {"partition " + to_string(id) + " was not compared: it has no leader, or too many writes", false, false};
}

/// Returns no hosts if the partition has been removed.
std::vector<member_info> current_hosts(cluster_connection& cluster, partition_id id) {
  auto map = cluster.read(get_partition_map{});
  auto found = std::ranges::find(map.partitions, id, &partition_info::id);
  if (found == map.partitions.end() || found->state == partition_state::removed)
    return {};
  auto hosts = cluster.members().roster.members;
  std::erase_if(hosts, [&](const member_info& x) { return !found->placement.hosts(x.id); });
  return hosts;
}

/// Replicas keep moving during a check, and one that has left is not missing.
comparison compare_moving_replicas(cluster_connection& cluster, const options& opts, partition_id id,
                                   std::vector<member_info> hosts) {
  constexpr int moves_max = 3;
  for (auto moves = 0;; ++moves) {
    auto found = compare_replicas(cluster, opts, id, hosts);
    if (found.is_compared || found.differs || moves == moves_max)
      return found;
    auto current = current_hosts(cluster, id);
    if (current.empty() || std::ranges::equal(current, hosts, {}, &member_info::id, &member_info::id))
      return found;
    hosts = std::move(current);
  }
}

} // namespace

void compare_cluster(const options& opts) {
  cluster_connection cluster{opts.connection};
  cluster.read(get_settings{}); // fail early if the client lacks permission
  auto roster = cluster.members().roster;
  auto map = cluster.read(get_partition_map{});
  screen out;
  std::vector<value> lines;
  auto differs = false;
  auto is_complete = true;
  auto add = [&](partition_id id, const comparison& found) {
    differs = differs || found.differs;
    is_complete = is_complete && found.is_compared;
    lines.push_back(value::object({{"partition", id.value()},
                                   {"compared", found.is_compared},
                                   {"differs", found.differs},
                                   {"text", found.text},
                                   {"remedies", value::strings(found.remedies)}}));
    if (opts.json)
      return;
    out.write(found.text, found.differs ? tone::bad : tone::plain);
    for (const auto& command : found.remedies)
      out.write("Remedy: " + command);
  };
  // Few applications keep data in partition 0, so it gets a line only if it needs attention.
  if (auto found = compare_replicas(cluster, opts, system_partition, roster.members); found.differs)
    add(system_partition, found);
  for (const auto& partition : map.partitions) {
    if (partition.state == partition_state::removed)
      continue;
    auto hosts = roster.members;
    std::erase_if(hosts, [&](const member_info& x) { return !partition.placement.hosts(x.id); });
    add(partition.id, compare_moving_replicas(cluster, opts, partition.id, std::move(hosts)));
  }
  members report{{"replicas_differ", differs}, {"partitions", value::array(lines)}};
  auto indexes = compare_indexes(cluster, opts);
  if (indexes)
    report.emplace_back("indexes", indexes->json());
  if (opts.json)
    out.write_json(report);
  else if (indexes)
    indexes->write(out);
  if (differs)
    throw rejection(
      "a state machine is not deterministic, has new rules without a new version, or has damaged data. Correct it, "
      "then reseed each wrong replica");
  if (indexes && indexes->mismatches_total > 0)
    throw rejection("an index differs from the states of its actors, so its queries return wrong results");
  if (!is_complete)
    throw command_exit{exit_status::outcome_unknown,
                       "not all replicas were compared. A comparison needs a leader, the HTTP port of each node, and a "
                       "state machine that exports its state"};
  if (indexes && !indexes->error.empty())
    throw command_exit{exit_status::outcome_unknown,
                       "not all indexes were compared. Resolve the findings of kommanderctl health, and check again"};
}

} // namespace ctl
