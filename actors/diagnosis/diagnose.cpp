#include "actors/diagnosis/diagnose.hpp"

#include "actors/diagnosis/finding_list.hpp"

namespace kommander {

namespace {

/// Replaces each "{one|many}".
std::string pluralize(std::string text, bool is_one) {
  for (std::string_view form : {"{has|have}", "{accepts|accept}", "{is|are}"})
    for (auto at = text.find(form); at != std::string::npos; at = text.find(form, at)) {
      auto bar = form.find('|');
      text.replace(at, form.size(), is_one ? form.substr(1, bar - 1) : form.substr(bar + 1, form.size() - bar - 2));
    }
  return text;
}

/// Returns why the local node cannot serve, regardless of its replicas.
std::string node_blocker(const cluster_view& view) {
  if (!view.facts.map.roster.version)
    return "this node is not in a cluster yet: it is waiting for other members, which its log lists";
  const auto* member = view.facts.map.roster.find(view.self());
  if (member == nullptr || member->role == member_role::leaving)
    return "this node is leaving its cluster, or is not a member of it";
  if (member->role == member_role::learner)
    return member->read_only ? "this node catches up" : "this node is catching up, and does not vote yet";
  const auto* status = view.status_of(view.self());
  if (status != nullptr && status->superseded)
    return "this process runs on an old copy of its disk";
  return status != nullptr ? status->log_failure : "";
}

void add_state_size(const partition_view& partition, partition_diagnosis& to) {
  if (const auto* leader = partition.find(partition.leader)) {
    to.state_bytes = leader->state_bytes;
    to.basis = leader->basis;
    return;
  }
  for (const auto& replica : partition.replicas)
    to.state_bytes = std::max(to.state_bytes, replica.state_bytes);
}

void add_voter_count(const cluster_view& view, const partition_view& partition, partition_diagnosis& to) {
  auto counted = count_voters(view, partition);
  to.missing = std::move(counted.missing);
  to.tolerates = counted.tolerates;
  // The replicas of a split's new partition start one after another.
  auto is_starting =
    partition.is_receiving() && std::ranges::all_of(to.missing, [&](raft_id voter) { return view.is_alive(voter); });
  if (counted.is_degraded && !is_starting)
    to.health = std::max(to.health, partition_health::degraded);
}

} // namespace

void finding_list::add(finding_code code, raft_id node, std::string text, std::string remedy, std::string actor_type,
                       std::string actor_name, std::string subject) {
  auto& same = findings_[{code, node}];
  if (same.size() < members_max && !std::ranges::contains(same, text, &finding::text))
    same.push_back({code,
                    severity_of(code),
                    node,
                    {},
                    std::move(text),
                    std::move(remedy),
                    std::move(actor_type),
                    std::move(actor_name),
                    std::move(subject)});
}

void finding_list::add(finding_code code, raft_id node, partition_id partition, const std::string& text,
                       std::string_view remedy) {
  auto& same = findings_[{code, node}];
  auto known = std::ranges::find(same, text, &finding::text);
  if (known == same.end() && same.size() < causes_max)
    return same.push_back({code, severity_of(code), node, {partition}, text, std::string{remedy}});
  auto& to = known != same.end() ? *known : same.back();
  if (constexpr std::string_view others = " Some of them have other causes.";
      known == same.end() && !to.remedy.ends_with(others))
    to.remedy += (to.remedy.ends_with('.') ? "" : ".") + std::string{others};
  if (to.partitions.back() != partition)
    to.partitions.push_back(partition);
}

std::vector<finding> finding_list::take() {
  std::vector<finding> result;
  for (auto& [kind, same] : findings_)
    for (auto& each : same) {
      if (!each.partitions.empty())
        each.text = "P" + partitions_text(each.partitions).substr(1) + " "
                    + pluralize(std::move(each.text), each.partitions.size() == 1);
      result.push_back(std::move(each));
    }
  findings_.clear();
  std::ranges::stable_sort(result, std::greater{}, &finding::severity);
  return result;
}

diagnosis diagnose(const cluster_facts& facts, const get_diagnosis& request) {
  cluster_view view{facts};
  finding_list found;
  diagnosis result;
  result.node = view.self();
  result.blocker = node_blocker(view);
  diagnose_members(view, found);
  for (const auto& member : facts.map.roster.members) {
    const auto* status = view.status_of(member.id);
    result.members.push_back(
      {member.id, view.health_of(member.id), status != nullptr ? status->available_bytes : UINT64_MAX});
  }
  for (const auto& partition : view.partitions) {
    result.partitions.push_back({partition.id, diagnose_partition(view, partition, found), partition.leader,
                                 partition.voters, readiness_blocker(view, partition, view.self())});
    add_state_size(partition, result.partitions.back());
    add_voter_count(view, partition, result.partitions.back());
  }
  diagnose_key_owners(facts.map, found);
  diagnose_application(view, result.takes_writes(), found);
  result.findings = found.take();
  if (const auto* own = view.status_of(view.self()); own != nullptr && own->superseded) // it cannot see its cluster
    std::erase_if(result.findings, [](const finding& x) { return x.code != finding_code::member_superseded; });
  if (!request.without.empty())
    result.without = check_can_stop(view, request);
  return result;
}

commit_indexes commit_indexes_of(const cluster_facts& facts) {
  commit_indexes result;
  cluster_view view{facts};
  for (const auto& partition : view.partitions)
    if (partition.leader_status != nullptr)
      result.emplace_hint(result.end(), partition.id, partition.leader_status->commit);
  return result;
}

} // namespace kommander
