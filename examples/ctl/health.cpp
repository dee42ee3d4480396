// Health checks for scripts. The exit status says whether there is an outage, or whether nodes can stop.
#include "cluster_snapshot.hpp"
#include "commands.hpp"

#include <thread>

namespace ctl {

using namespace kommander;

namespace {

/// An address, and the random id of its cluster, because two clusters may have the same name and the same member names.
struct seed_address {
  std::string address;
  failure_or<std::string> cluster;
};

failure_or<std::string> cluster_id_at(cluster_connection& cluster, const endpoint& address) try {
  auto node = cluster.connect_to(address);
  // A failed handshake has the same status as an unreachable node.
  if (!node && node.error().message.contains("the peer's certificate is not accepted"))
    return failure{status::unauthorized, node.error().message};
  if (!node)
    return node.error();
  auto found = cluster.ask(*node, get_status{.partitions = {system_partition}}, 3 * rpc_timeout);
  if (!found)
    return found.error();
  if (found->random_cluster_id.empty())
    return failure{status::not_found, "the node has not joined a cluster yet"};
  return found->random_cluster_id;
} catch (const command_exit& denial) {
  return failure{status::unauthorized, denial.message};
}

/// Returns nothing for a single address, which needs no comparison.
std::vector<seed_address> identify_clusters(cluster_connection& cluster, const std::vector<endpoint>& addresses) {
  if (addresses.size() < 2)
    return {};
  std::vector<std::future<failure_or<std::string>>> ids;
  for (const auto& address : addresses)
    ids.push_back(std::async(std::launch::async, cluster_id_at, std::ref(cluster), address));
  std::vector<seed_address> result;
  for (std::size_t i = 0; i < ids.size(); ++i)
    result.push_back({to_string(addresses[i]), ids[i].get()});
  return result;
}

std::string describe_unverified(const seed_address& seed) {
  return "The cluster of " + seed.address + " is unknown: " + reason_of(seed.cluster.error());
}

/// If all members are up and accept the same credentials, a node that rejects ours is none of them.
void require_no_stranger(const std::vector<seed_address>& unverified, const diagnosis& report) {
  if (std::ranges::count(report.members, member_health::up, &member_diagnosis::health) < std::ssize(report.members))
    return;
  for (const auto& each : report.findings)
    if (each.code == finding_code::credentials_differ || each.code == finding_code::credentials_rejected)
      return;
  for (const auto& seed : unverified)
    if (seed.cluster.error().code == status::unauthorized)
      throw rejection(
        "the addresses seem to belong to different clusters: " + seed.address
        + " has another CA, or rejects the credential that the members accept. Name the nodes of only one cluster");
}

/// Otherwise the first address would decide which cluster is checked, while clients write to both.
void require_one_cluster(const std::vector<seed_address>& seeds) {
  std::map<std::string, std::vector<std::string>> clusters;
  for (const auto& seed : seeds)
    if (seed.cluster)
      clusters[*seed.cluster].push_back(seed.address);
  if (clusters.size() < 2)
    return;
  std::string text = "the addresses belong to different clusters, which share no data:";
  for (const auto& [id, members] : clusters)
    text += "\n  cluster " + escaped(id) + ": " + join_names(members);
  for (const auto& seed : seeds)
    if (!seed.cluster)
      text += "\n  " + describe_unverified(seed);
  throw rejection(text
                  + "\nName the nodes of only one cluster. If these should be one, stop the nodes of the "
                    "wrong cluster at once, because clients may be writing to both");
}

} // namespace

void show_health(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto unverified = identify_clusters(cluster, opts.connection.nodes);
  require_one_cluster(unverified);
  std::erase_if(unverified, [](const seed_address& seed) { return seed.cluster.ok(); });
  auto report = diagnose(cluster);
  std::vector<partition_id> unavailable;
  for (const auto& partition : report.partitions)
    if (!takes_writes(partition.health))
      unavailable.push_back(partition.partition);
  screen out;
  if (opts.json) {
    std::vector<value> addresses;
    for (const auto& seed : unverified)
      addresses.push_back(value::object({{"address", seed.address}, {"reason", seed.cluster.error().message}}));
    out.write_json({{"takes_writes", report.takes_writes()},
                    {"application_outage", report.has_application_outage()},
                    {"unverified_addresses", value::array(addresses)},
                    {"findings", findings_json(cluster, report.findings)}});
  } else {
    if (report.takes_writes() && report.has_application_outage())
      out.write("The application has an outage, although all partitions accept writes.", tone::bad);
    else if (report.takes_writes())
      out.write("All partitions accept writes.", tone::good);
    else
      out.write("No writes in " + (unavailable.empty() ? "any partition" : partitions_text(unavailable)) + ".",
                tone::bad);
    write_findings(out, report.findings);
    for (const auto& seed : unverified)
      out.write(describe_unverified(seed), tone::warning, "! ");
  }
  require_no_stranger(unverified, report);
  if (!report.takes_writes() || report.has_application_outage())
    throw rejection({});
}

void can_stop(const options& opts) {
  cluster_connection cluster{opts.connection};
  get_diagnosis request;
  std::vector<std::string> names;
  for (const auto& node : opts.nodes) {
    request.without.push_back(cluster.find_member(node).id);
    names.push_back(cluster.name_of(request.without.back()));
  }
  progress status_line;
  auto verdict = diagnose(cluster, request).without;
  auto deadline = std::chrono::steady_clock::now() + opts.timeout;
  while (!verdict.safe && opts.waits && std::chrono::steady_clock::now() < deadline) {
    status_line.show("waiting: " + verdict.reason);
    std::this_thread::sleep_for(std::chrono::milliseconds{500});
    verdict = diagnose(cluster, request).without;
  }
  status_line.end();
  screen out;
  if (opts.json)
    out.write_json({{"can_stop", verdict.safe}, {"reason", verdict.reason}});
  else if (verdict.safe)
    out.write(join_names(names) + " can be stopped: each partition keeps a majority that has caught up.", tone::good);
  else
    out.write("Do not stop " + join_names(names) + " yet: " + verdict.reason + ".", tone::bad, "! ");
  if (!verdict.safe)
    throw rejection({});
}

} // namespace ctl
