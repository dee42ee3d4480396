// Turns the problems in the nodes' application reports into one finding per cause.
//
// Each leader reports its share of a problem, and cannot know that the cause is in another node's partition. Reports are
// prose, so a symptom is linked to its cause by the names that both contain. Without a link, it keeps its own finding.
#include <charconv>
#include <set>

#include <spdlog/fmt/fmt.h>

#include "actors/common/problem_subjects.hpp"
#include "actors/common/strings.hpp"
#include "actors/diagnosis/finding_list.hpp"

namespace kommander {

namespace {

using enum finding_code;

/// A problem as one node reports it.
struct node_problem : reported_problem {
  raft_id node;
  finding_code code = application_problem;

  [[nodiscard]] bool mentions(std::string_view words) const {
    return text.find(words) != std::string::npos;
  }

  /// Returns the actor type or effect type at the end of the subject.
  [[nodiscard]] std::string type() const {
    return subject.substr(subject.rfind(' ') + 1);
  }
};

/// All reports of one cause, and of its consequences.
struct cause_group {
  std::vector<const node_problem*> reports;
  std::vector<const node_problem*> symptoms;
};

/// Returns an empty string if `text` lacks `before`.
std::string text_between(const std::string& text, std::string_view before, std::string_view after) {
  auto begin = text.find(before);
  if (begin == std::string::npos)
    return {};
  begin += before.size();
  return text.substr(begin, text.find(after, begin) - begin);
}

/// Returns the receiver's type for waiting messages and for a message backlog.
std::string receiver_type(const node_problem& x) {
  return text_between(x.text, x.code == message_backlog ? "addressed to " : "\" to ", " ");
}

/// `text` lists suspended actors, each as `TYPE "NAME": REASON`. One with another reason must stay visible.
bool all_reasons_begin_with(std::string_view text, std::string_view words) {
  constexpr std::string_view separator = "\": ";
  for (auto at = text.find(separator); at != std::string_view::npos; at = text.find(separator, at + 1))
    if (!text.substr(at + separator.size()).starts_with(words))
      return false;
  return text.find(separator) != std::string_view::npos;
}

bool suspension_explains(const node_problem& cause, const node_problem& symptom) {
  auto handler = "the handler of " + text_between(cause.subject, subjects::suspended_handler, " ") + " ";
  switch (symptom.code) {
    case actor_suspended: return symptom.type() == cause.type() && all_reasons_begin_with(symptom.text, handler);
    case threads_abandoned: return cause.mentions(" ran for more than ");
    case message_backlog: return cause.code == type_suspended && receiver_type(symptom) == cause.type();
    case messages_waiting:
      if (symptom.mentions("the type " + cause.type() + " is suspended: "))
        return cause.code == type_suspended;
      return cause.code == actor_suspended && receiver_type(symptom) == cause.type()
             && symptom.mentions("\" is suspended: ");
    default: return false;
  }
}

/// True if `symptom` follows from `cause`. This relation has no cycles, and no symptom is critical.
bool explains(const node_problem& cause, const node_problem& symptom) {
  if (cause.code == symptom.code)
    return cause.subject == subjects::newer_states && symptom.subject == subjects::unknown_requests
           && cause.node == symptom.node;
  switch (cause.code) {
    case type_suspended:
    case actor_suspended: return suspension_explains(cause, symptom);
    case handler_failing:
      return symptom.code == dead_letters
             && symptom.mentions("the handler of " + text_between(cause.text, "the handler of ", "\"") + "\"");
    case effect_hung: return symptom.code == effect_failing && symptom.mentions("the effect " + cause.type() + " of ");
    case effect_failing:
      return symptom.code == effect_backlog
             && symptom.text.ends_with(" type " + text_between(cause.text, "the effect ", " ") + ".");
    case messages_waiting:
      return symptom.code == message_backlog && symptom.type() == cause.type()
             && receiver_type(symptom) == receiver_type(cause);
    case timers_waiting: return symptom.code == timer_backlog && symptom.type() == cause.type();
    case release_outdated:
      return (symptom.code == messages_waiting || symptom.code == timers_waiting) && symptom.mentions(" release");
    default: return false;
  }
}

/// True for a problem that a partition without writes causes.
bool follows_from_unavailability(const node_problem& x) {
  if (x.code == messages_waiting)
    return x.mentions("the receiver's partition does not respond");
  if (x.subject == subjects::blocked_release)
    return x.mentions("partition 0 has not");
  return x.code == message_backlog || x.code == timer_backlog || x.code == effect_backlog;
}

const node_problem& root_cause(const std::vector<node_problem>& all, const node_problem& symptom) {
  auto cause = std::ranges::find_if(all, [&](const node_problem& each) { return explains(each, symptom); });
  return cause != all.end() ? root_cause(all, *cause) : symptom;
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

/// Returns how the first sentence continues after a total, or null if the reports do not begin with a count.
const char* counted_phrase(const node_problem& x) {
  switch (x.code) {
    case actor_suspended: return x.subject != subjects::uncommitted_suspensions ? "actors are suspended" : nullptr;
    case dead_letters: return "messages have failed permanently";
    case effect_failing: return "effects have failed and are being retried";
    case messages_waiting: return "sender-receiver pairs are blocked";
    case timers_waiting: return "timers are due, and cannot fire";
    default: return nullptr;
  }
}

/// Adds up the leaders' counts. One failure is enough as an example, but each suspended actor needs attention.
std::string total_text(const cause_group& group, const char* phrase) {
  std::uint64_t total = 0;
  std::string details;
  for (const auto* each : group.reports) {
    std::uint64_t count = 0;
    std::from_chars(each->text.data(), each->text.data() + each->text.size(), count);
    total += count;
    if (details.empty() || (each->code == actor_suspended && details.size() < application_report::text_bytes_max))
      details += each->text.substr(each->text.find('.') + 1);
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
    if (std::ranges::count(nodes, each->node) == 0)
      nodes.push_back(each->node);
  auto is_led_there = [&](const partition_view& x) {
    return x.id != system_partition && std::ranges::count(nodes, x.leader) > 0;
  };
  auto code = first.code;
  if (code == handlers_stopped && std::ranges::any_of(view.partitions, is_led_there))
    code = actors_unavailable;

  auto names_nodes =
    is_fault_of_node(code) || code == effect_hung || first.subject == subjects::uncommitted_suspensions;
  auto text = fmt::format("{}{}: {}", first.subject, names_nodes ? " on " + view.names_of(nodes) : "",
                          group_text(view, group, names_nodes));
  std::set<std::string> consequences;
  for (const auto* each : group.symptoms)
    consequences.insert(each->subject);
  if (!consequences.empty())
    text += fmt::format(" Consequences: {}.", join_with(consequences, "; "));

  auto with_actor = std::ranges::find_if(group.reports, [](const auto* x) { return !x->actor_type.empty(); });
  const auto& example = with_actor != group.reports.end() ? **with_actor : first;
  auto node = is_fault_of_node(code) && nodes.size() == 1 ? nodes.front() : raft_id{};
  out.add(code, node, std::move(text), first.remedy, example.actor_type, example.actor_name);
}

} // namespace

void diagnose_application(const cluster_view& view, bool takes_writes, finding_list& out) {
  std::vector<node_problem> all;
  for (const auto& [node, status] : view.facts.statuses)
    for (const auto& each : status.application.problems) {
      node_problem next{each, node, code_of_subject(each.subject)};
      if (!next.text.ends_with('.'))
        next.text += '.';
      if (takes_writes || !follows_from_unavailability(next))
        all.push_back(std::move(next));
    }
  std::map<std::tuple<std::string, std::string, std::string>, cause_group> groups;
  for (const auto& each : all) {
    const auto& cause = root_cause(all, each);
    // Only the application knows whether two of its own texts describe the same thing.
    auto& group = groups[{cause.subject, cause.remedy, cause.code == application_problem ? cause.text : ""}];
    if (&cause == &each)
      group.reports.push_back(&each);
    else
      group.symptoms.push_back(&each);
  }
  for (const auto& [key, group] : groups)
    add_cause(view, group, out);
}

} // namespace kommander
