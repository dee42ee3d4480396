// Turns the problems in the nodes' application reports into one finding per cause.
//
// Each leader reports its share of a problem, and cannot know that the cause is in another node's partition. It therefore
// lists the faults that would explain it. A problem whose causes nobody reports keeps its own finding.
#include <set>

#include <spdlog/fmt/fmt.h>

#include "actors/common/application_report.hpp"
#include "actors/common/strings.hpp"
#include "actors/diagnosis/finding_list.hpp"

namespace kommander {

namespace {

using enum finding_code;

/// A problem as one node reports it.
struct node_problem : reported_problem {
  raft_id node;
};

/// All reports of one cause, and of its consequences.
struct cause_group {
  std::vector<const node_problem*> reports;
  std::vector<const node_problem*> symptoms;
};

/// The first report of each fault.
using fault_index = std::map<std::uint64_t, const node_problem*>;

/// Returns null if there is none. A critical problem always keeps its finding.
const node_problem* direct_cause(const fault_index& faults, const node_problem& symptom) {
  if (severity_of(symptom.code) == finding_severity::critical)
    return nullptr;
  for (auto id : symptom.causes)
    if (auto found = faults.find(id); found != faults.end())
      return found->second;
  return nullptr;
}

const node_problem& root_cause(const fault_index& faults, const node_problem& symptom) {
  std::set<const node_problem*> visited;
  const auto* root = &symptom;
  while (const auto* next = direct_cause(faults, *root)) {
    if (!visited.insert(next).second) // a cycle explains nothing
      return symptom;
    root = next;
  }
  return *root;
}

/// False if the problem belongs to actors, and would follow them to any other leader.
bool is_fault_of_node(finding_code code) {
  switch (code) {
    case application_problem:
    case actors_unavailable:
    case handlers_stopped:
    case node_killed:
    case threads_abandoned:
    case release_outdated:
    case report_incomplete: return true;
    default: return false;
  }
}

/// Returns how the first sentence continues after a total, or null if the problem is not counted.
const char* counted_phrase(const node_problem& x) {
  if (x.count == 0)
    return nullptr;
  switch (x.code) {
    case actor_suspended: return "actors are suspended";
    case dead_letters: return "messages have failed permanently";
    case effect_failing: return "effects have failed and are being retried";
    case messages_waiting: return "sender-receiver pairs are blocked";
    case timers_waiting: return "timers have failed or cannot fire";
    default: return nullptr;
  }
}

std::string with_period(const std::string& text) {
  return text.ends_with('.') ? text : text + '.';
}

/// Adds up the leaders' counts. One failure is enough as an example, but each suspended actor needs attention.
std::string total_text(const cause_group& group, const char* phrase) {
  std::uint64_t total = 0;
  std::string details;
  for (const auto* each : group.reports) {
    total += each->count;
    if (each->examples.empty())
      continue;
    if (details.empty() || (each->code == actor_suspended && details.size() < application_report::text_bytes_max))
      details += " " + with_period(each->examples);
  }
  return fmt::format("{} {}.{}", total, phrase, details);
}

std::string group_text(const cluster_view& view, const cause_group& group, bool names_nodes) {
  const auto& first = *group.reports.front();
  if (const auto* phrase = counted_phrase(first); phrase != nullptr && group.reports.size() > 1)
    return total_text(group, phrase);
  auto text = first.text;
  for (const auto* each : group.reports)
    if (names_nodes && each->text != first.text && text.size() < application_report::text_bytes_max)
      text += fmt::format(" On {}: {}", view.name_of(each->node), each->text);
  return text;
}

void add_cause(const cluster_view& view, const cause_group& group, finding_list& out) {
  const auto& first = *group.reports.front();
  std::vector<raft_id> nodes;
  for (const auto* each : group.reports)
    if (!std::ranges::contains(nodes, each->node))
      nodes.push_back(each->node);
  auto is_led_there = [&](const partition_view& x) {
    return x.id != system_partition && std::ranges::contains(nodes, x.leader);
  };
  auto code = first.code;
  if (code == handlers_stopped && std::ranges::any_of(view.partitions, is_led_there))
    code = actors_unavailable;

  auto is_uncommitted = code == actor_suspended && first.count == 0;
  auto names_nodes = is_fault_of_node(code) || is_uncommitted || code == application_outage || code == effect_hung
                     || code == handler_slow;
  auto text = fmt::format("{}{}: {}", first.subject, names_nodes ? " on " + view.names_of(nodes) : "",
                          group_text(view, group, names_nodes));
  std::set<std::string> consequences;
  for (const auto* each : group.symptoms)
    consequences.insert(each->subject);
  if (!consequences.empty())
    text += fmt::format(" This also causes: {}.", join_with(consequences, "; "));

  auto with_actor = std::ranges::find_if(group.reports, [](const auto* x) { return !x->actor_type.empty(); });
  const auto& example = with_actor != group.reports.end() ? **with_actor : first;
  auto node = is_fault_of_node(code) && nodes.size() == 1 ? nodes.front() : raft_id{};
  out.add(code, node, std::move(text), first.remedy, example.actor_type, example.actor_name, first.subject);
}

} // namespace

void diagnose_application(const cluster_view& view, bool takes_writes, finding_list& out) {
  std::vector<node_problem> all;
  for (const auto& [node, status] : view.facts.statuses)
    for (const auto& each : status.application.problems) {
      node_problem next{each, node};
      if (!is_from_application(next.code))
        next.code = application_problem;
      next.text = with_period(next.text);
      if (takes_writes || !std::ranges::contains(next.causes, reported_problem::unavailable_partition))
        all.push_back(std::move(next));
    }
  fault_index faults;
  for (const auto& each : all)
    for (auto id : each.faults)
      faults.emplace(id, &each);
  std::map<std::tuple<finding_code, std::string, std::string, std::string>, cause_group> groups;
  for (const auto& each : all) {
    const auto& cause = root_cause(faults, each);
    // Only the application knows whether two of its own texts describe the same thing.
    auto& group =
      groups[{cause.code, cause.subject, cause.remedy, cause.code == application_problem ? cause.text : ""}];
    if (&cause == &each)
      group.reports.push_back(&each);
    else
      group.symptoms.push_back(&each);
  }
  for (const auto& [key, group] : groups)
    add_cause(view, group, out);
}

} // namespace kommander
