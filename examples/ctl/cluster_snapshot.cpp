#include "cluster_snapshot.hpp"

#include <algorithm>
#include <future>

namespace ctl {

using namespace kommander;

namespace {

/// A diagnosis may take two rounds, and thousands of busy partitions respond one after another.
constexpr std::chrono::seconds report_timeout{25};

std::ptrdiff_t members_up(const diagnosis& found) {
  return std::ranges::count(found.members, member_health::up, &member_diagnosis::health);
}

failure_or<diagnosis> diagnosis_of(cluster_connection& cluster, raft_id id, const get_diagnosis& request) try {
  auto node = cluster.node_if_known(id);
  if (!node)
    return node.error();
  auto probe = cluster.ask(*node, get_leader{system_partition}); // detects a paused node quickly
  if (!probe)
    cluster.forget(*node);
  return probe ? cluster.ask(*node, request, report_timeout) : probe.error();
} catch (const command_exit& error) { // this node has a different credentials file
  return failure{status::unauthorized, error.message};
}

} // namespace

diagnosis diagnose(cluster_connection& cluster, const get_diagnosis& request) {
  cluster.members();
  auto best = cluster.read(request, report_timeout);
  std::vector<std::future<failure_or<diagnosis>>> others;
  auto misses_some = members_up(best) < std::ssize(best.members);
  for (const auto& member : best.members)
    if (misses_some && member.node != best.node)
      others.push_back(std::async(std::launch::async, diagnosis_of, std::ref(cluster), member.node, request));
  std::vector<finding> superseded; // only a superseded process itself reports this
  for (auto& other : others)
    if (auto found = other.get()) {
      if (members_up(*found) > members_up(best))
        std::swap(best, *found);
      std::ranges::copy_if(found->findings, std::back_inserter(superseded),
                           [](const finding& x) { return x.code == finding_code::member_superseded; });
    }
  best.findings.insert(best.findings.begin(), superseded.begin(), superseded.end());
  return best;
}

void write_findings(screen& out, const std::vector<finding>& findings) {
  for (auto x = findings.begin(); x != findings.end(); ++x) {
    out.write(x->text + " [" + std::string{to_string(x->code)} + "]",
              x->severity == finding_severity::critical ? tone::bad : tone::warning, "! ");
    if (auto next = x + 1; next == findings.end() || next->remedy != x->remedy)
      out.write(x->remedy, tone::plain, "  ");
  }
}

value findings_json(cluster_connection& cluster, const std::vector<finding>& findings) {
  std::vector<value> result;
  for (const auto& x : findings) {
    std::vector<value> partitions;
    for (auto id : x.partitions)
      partitions.emplace_back(id.value());
    result.push_back(value::object({{"code", to_string(x.code)},
                                    {"severity", to_string(x.severity)},
                                    {"node", x.node ? cluster.name_of(x.node) : ""},
                                    {"partitions", value::array(partitions)},
                                    {"text", x.text},
                                    {"remedy", x.remedy},
                                    {"actor_type", x.actor_type},
                                    {"actor_name", x.actor_name}}));
  }
  return value::array(result);
}

const partition_status* partition_view::leader_status() const noexcept {
  auto found = std::ranges::find(replicas, leader, &replica_view::node);
  return leader && found != replicas.end() ? found->status : nullptr;
}

std::string cluster_snapshot::name_of(raft_id id) const {
  const auto* member = map.roster.find(id);
  return member != nullptr && !member->name.empty() ? member->name : to_string(id);
}

std::vector<std::string> cluster_snapshot::names_of(const std::vector<raft_id>& ids) const {
  std::vector<std::string> result;
  for (auto id : ids)
    result.push_back(name_of(id));
  std::ranges::sort(result, natural_less);
  return result;
}

cluster_snapshot take_snapshot(cluster_connection& cluster) {
  auto found = diagnose(cluster);
  auto diagnosing_node = cluster.node_if_known(found.node);
  auto via = diagnosing_node ? *diagnosing_node : cluster.any_node();
  cluster_snapshot snapshot;
  auto map = cluster.ask(via, get_partition_map{}, report_timeout);
  snapshot.map = map ? *std::move(map) : cluster.read(get_partition_map{});
  snapshot.findings = std::move(found.findings);
  std::vector<std::future<failure_or<node_status>>> reports;
  for (const auto& member : snapshot.map.roster.members) {
    auto diagnosed = std::ranges::find(found.members, member.id, &member_diagnosis::node);
    auto state = diagnosed != found.members.end() ? diagnosed->health : member_health::silent;
    snapshot.nodes.push_back({member, state, {}});
    reports.push_back(std::async(std::launch::async, [&cluster, via, state, id = member.id] {
      return state == member_health::up ? cluster.ask(via, get_status{.node = id}, report_timeout) : failure{};
    }));
  }
  for (std::size_t i = 0; i < reports.size(); ++i)
    if (auto status = reports[i].get()) {
      snapshot.cluster_id = status->cluster_id;
      snapshot.nodes[i].status = *std::move(status);
    }
  std::ranges::sort(snapshot.nodes, natural_less, [](const node_view& x) { return x.member.name; });
  for (auto& diagnosed : found.partitions) {
    auto id = diagnosed.partition;
    auto& view = snapshot.partitions.emplace_back(partition_view{std::move(diagnosed), snapshot.map.find(id)});
    for (const auto& node : snapshot.nodes) {
      const auto& all = node.status.partitions;
      if (auto replica = std::ranges::lower_bound(all, id, {}, &partition_status::partition);
          replica != all.end() && replica->partition == id)
        view.replicas.push_back({node.member.id, &*replica});
    }
  }
  return snapshot;
}

} // namespace ctl
