// Health checks for scripts. The exit status says whether there is an outage, or whether nodes can stop.
#include "cluster_snapshot.hpp"
#include "commands.hpp"

#include <thread>

namespace ctl {

using namespace kommander;

namespace {

/// Returns the random id of a node's cluster, because two clusters may have the same name and the same member names.
/// Empty if the node does not respond, or has no cluster yet.
std::string cluster_id_at(session& cluster, const endpoint& address) try {
  constexpr std::string_view prefix = "\nkommander_cluster_info{id=\"";
  auto node = cluster.connect_to(address);
  auto metrics = node ? cluster.ask(*node, get_metrics{}, 3 * rpc_timeout) : node.error();
  auto begin = metrics ? metrics->text.find(prefix) : std::string::npos;
  if (begin == std::string::npos)
    return {};
  begin += prefix.size();
  return metrics->text.substr(begin, metrics->text.find('"', begin) - begin);
} catch (const command_exit&) { // a member with another credentials file has a finding
  return {};
}

/// Otherwise the first address would decide which cluster is checked, while clients write to both.
void require_one_cluster(session& cluster, const std::vector<endpoint>& addresses) {
  if (addresses.size() < 2)
    return;
  std::vector<std::future<std::string>> ids;
  for (const auto& address : addresses)
    ids.push_back(std::async(std::launch::async, cluster_id_at, std::ref(cluster), address));
  std::map<std::string, std::vector<std::string>> clusters;
  for (std::size_t i = 0; i < ids.size(); ++i)
    if (auto id = ids[i].get(); !id.empty())
      clusters[id].push_back(to_string(addresses[i]));
  if (clusters.size() < 2)
    return;
  std::string text = "the addresses belong to different clusters, which share no data:";
  for (const auto& [id, members] : clusters)
    text += "\n  cluster " + escaped(id) + ": " + join_names(members);
  throw rejection(text
                  + "\nName the nodes of only one cluster. If these should be one, stop the nodes of the "
                    "wrong cluster at once, because clients may be writing to both");
}

} // namespace

void show_health(const options& opts) {
  session cluster{opts.connection};
  require_one_cluster(cluster, opts.connection.nodes);
  auto report = diagnose(cluster);
  std::vector<partition_id> unavailable;
  for (const auto& partition : report.partitions)
    if (!takes_writes(partition.health))
      unavailable.push_back(partition.partition);
  screen out;
  if (opts.json) {
    out.write_json({{"takes_writes", report.takes_writes()},
                    {"application_outage", report.has_application_outage()},
                    {"findings", findings_json(cluster, report.findings)}});
  } else {
    if (report.takes_writes() && report.has_application_outage())
      out.write("The application has an outage, although all partitions take writes.", tone::bad);
    else if (report.takes_writes())
      out.write("All partitions take writes.", tone::good);
    else
      out.write("No writes in " + (unavailable.empty() ? "any partition" : partitions_text(unavailable)) + ".",
                tone::bad);
    write_findings(out, report.findings);
  }
  if (!report.takes_writes() || report.has_application_outage())
    throw rejection({});
}

void can_stop(const options& opts) {
  session cluster{opts.connection};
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
