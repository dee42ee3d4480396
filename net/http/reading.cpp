// Requests that change nothing, proposals and queries.
#include <algorithm>

#include "kommander/types.hpp"
#include "net/http/page.hpp"
#include "net/http/routes.hpp"

namespace kommander::net {

namespace {

using namespace std::chrono_literals;

constexpr auto replica_time = 2s;

/// Maximum age of the answer to a probe, and maximum wait for a new one. Kubernetes gives a probe one second.
constexpr auto probe_interval = 500ms;
constexpr auto probe_time = 600ms;

http_answer with_json(const json& content, int status = 200) {
  return {status, text_of(content)};
}

member_names names_of(const http_services& services) {
  return member_names{services.node.ask(get_membership{}).roster};
}

// -- probes -----------------------------------------------------------------------------------------------------------

/// Fails only if a restart is the remedy. A node that is slow to answer lives.
http_answer livez(const http_services& services, const http_question&) {
  if (auto failure = services.ready.log_failure(services.node); !failure.empty())
    return {503, "the log refuses all writes until a restart\n", "text/plain"};
  return {200, "ok\n", "text/plain"};
}

http_answer readyz(const http_services& services, const http_question& question) try {
  auto asks_stop = question.request.has_param("can_stop");
  auto found = services.ready.look(services.node, asks_stop);
  std::string lines = found->obstacle.empty() ? "" : "[-] " + found->obstacle + "\n";
  auto is_verbose = question.request.has_param("verbose");
  for (const auto& x : found->partitions)
    if (!x.obstacle.empty() || is_verbose)
      lines += (x.obstacle.empty() ? "[+] partition " : "[-] partition ") + to_string(x.partition) + " "
               + (x.obstacle.empty() ? "ok" : x.obstacle) + "\n";
  auto is_needed = asks_stop && !found->without.safe;
  if (is_needed)
    lines += "[-] without this node, " + found->without.reason + "\n";
  auto is_ready = found->is_ready() && !is_needed;
  return {is_ready ? 200 : 503, lines + (is_ready ? "ready\n" : "not ready\n"), "text/plain"};
} catch (const problem& why) {
  return {503, "[-] " + why.reason + "\nnot ready\n", "text/plain"};
}

http_answer metrics(const http_services& services, const http_question&) {
  return {200, services.node.ask(get_metrics{}).text, "text/plain; version=0.0.4"};
}

http_answer page(const http_services&, const http_question&) {
  return {200, std::string{page_text()}, "text/html; charset=utf-8"};
}

// -- state ------------------------------------------------------------------------------------------------------------

http_answer show_status(const http_services& services, const http_question& question) {
  auto names = names_of(services);
  get_status what;
  if (question.request.has_param("node"))
    what.node = names.find(question.request.get_param_value("node"));
  if (question.request.has_param("partition"))
    what.partitions.emplace_back(id_in_path(question.request.get_param_value("partition")));
  return with_json(to_json(services.node.ask(std::move(what)), names));
}

http_answer show_members(const http_services& services, const http_question&) {
  auto members = services.node.ask(get_membership{});
  sort_by_name(members.roster);
  return with_json(to_json(members));
}

http_answer show_partitions(const http_services& services, const http_question&) {
  auto map = services.node.ask(get_partition_map{});
  member_names names{map.roster};
  auto partitions = json::array();
  for (const auto& partition : map.partitions)
    if (partition.state != partition_state::removed)
      partitions.push_back(to_json(partition, names));
  return with_json({{"version", map.version.value()},
                    {"replication_factor", map.replication_factor},
                    {"format", map.format},
                    {"machine_version", map.machine_version},
                    {"preferred_leader", to_json(map.preferred, names)},
                    {"partitions", std::move(partitions)}});
}

/// Asks each member with a replica.
http_answer show_partition(const http_services& services, const http_question& question) {
  auto id = question.partition();
  auto map = services.node.ask(get_partition_map{});
  const auto* info = map.find(id);
  if (id && info == nullptr)
    throw problem{404, status::unknown_partition,
                  map.was_removed(id) ? "partition " + to_string(id) + " was removed"
                                      : "there is no partition " + to_string(id)};
  sort_by_name(map.roster);
  member_names names{map.roster};
  std::vector<node_id> hosts;
  for (const auto& member : map.roster.members)
    if (info == nullptr || info->placement.hosts(member.id))
      hosts.push_back(member.id);
  auto statuses = services.node.ask_all(hosts, {{id}}, replica_time);
  auto replicas = json::array();
  for (auto host : hosts) {
    json replica{{"node", names(host)}};
    if (auto found = statuses.find(host); found != statuses.end() && !found->second.partitions.empty())
      replica.update(to_json(found->second.partitions.front(), names));
    else
      replica["failure"] = "the node does not answer";
    replicas.push_back(std::move(replica));
  }
  auto result = info != nullptr ? to_json(*info, names) : json{{"id", 0}, {"state", "active"}};
  result["members"] = std::move(replicas);
  result["events"] = services.watch.events_of(id);
  return with_json(result);
}

http_answer show_operations(const http_services& services, const http_question&) {
  auto result = json::array();
  for (const auto& operation : services.node.ask(get_partition_map{}).operations)
    result.push_back(to_json(operation));
  return with_json(result);
}

http_answer show_settings(const http_services& services, const http_question&) {
  json result;
  for (const auto& [name, value] : services.node.ask(get_settings{}).settings)
    result[name] = value.size() >= 2 && value.starts_with('"') ? value.substr(1, value.size() - 2) : value;
  return with_json(result);
}

http_answer show_diagnosis(const http_services& services, const http_question& question) {
  auto names = names_of(services);
  get_diagnosis what;
  for (std::size_t i = 0; i < std::min(question.request.get_param_value_count("without"), members_max + 1); ++i)
    what.without.push_back(names.find(question.request.get_param_value("without", i)));
  return with_json(to_json(services.node.ask(std::move(what), 2 * answer_time), names));
}

http_answer show_cluster(const http_services& services, const http_question&) {
  return {200, *services.watch.latest()};
}

// -- the log ----------------------------------------------------------------------------------------------------------

/// Sets the fields that all requests for a state machine have. A path without a partition needs a key.
template <class Request>
Request addressed(const http_services& services, const http_question& question, Request what) {
  const auto& body = question.body;
  if (!question.path.empty())
    what.partition = question.partition();
  if (body.has("key"))
    what.key = body.text("key");
  what.expected_term = raft_term{body.number("expected_term", UINT64_MAX)};
  what.timeout = body.time(services.config.proposal_timeout);
  return what;
}

hlc_timestamp ticket_in(const request_body& body, const std::string& name) {
  auto text = body.text(name);
  auto ticket = parse_timestamp(text);
  if (!ticket)
    throw bad_input(name + " is \"" + text + "\", but must be the ticket of a proposal, for example 1700000000000.0@1");
  return *ticket;
}

/// Adds what the log and the state machine have made of a proposal.
void add_result(json& to, const propose_result& result) {
  to["index"] = result.index.value();
  to["ticket"] = to_string(result.ticket);
  if (result.code == status::success)
    add_payload(to, "answer", result.answer);
  for (const auto& each : result.results) {
    auto& added = to["results"].emplace_back(json{{"refused", each.refused}});
    add_payload(added, each.refused ? "reason" : "answer", each.answer);
  }
}

template <class Request>
http_answer propose_with(const http_services& services, const http_question& question, Request what) {
  what = addressed(services, question, std::move(what));
  auto limit = what.timeout + 5s;
  auto result = call_unchecked(services.node.handle(), std::move(what), limit);
  if (!result)
    throw problem_of(result.error());
  if (result->code == status::success) {
    json content{{"code", to_string(result->code)}, {"outcome", to_string(outcome(result->code))}};
    add_result(content, *result);
    return with_json(content);
  }
  auto why = problem_of(checked(*result).error());
  if (!result->index)
    throw why;
  auto content = json::parse(problem_text(why));
  add_result(content, *result);
  return {why.http, text_of(content), "application/problem+json"};
}

http_answer propose_entries(const http_services& services, const http_question& question) {
  const auto& body = question.body;
  propose what;
  what.type = body.text("type");
  what.payloads = body.payloads("payload");
  if (what.payloads.empty())
    throw bad_input("the entry is missing: set \"payload\" to a text, or \"payload_base64\"");
  what.client = client_id{body.number("client", UINT64_MAX)};
  what.sequence = body.number("sequence", UINT64_MAX);
  what.auto_commit = body.flag("auto_commit", true);
  if (body.has("not_before"))
    what.not_before = ticket_in(body, "not_before");
  return propose_with(services, question, std::move(what));
}

/// Commits a manual proposal or rolls it back.
template <class Decision>
http_answer decide(const http_services& services, const http_question& question) {
  return propose_with(services, question, Decision{.ticket = ticket_in(question.body, "ticket")});
}

http_answer ask_machine(const http_services& services, const http_question& question) {
  const auto& body = question.body;
  auto what = addressed(services, question, query{});
  if (auto payloads = body.payloads("payload"); payloads.size() == 1)
    what.payload = payloads.front();
  auto policy = body.text("policy", "leader");
  if (policy != "leader" && policy != "follower" && policy != "local")
    throw bad_input("policy is \"" + policy + "\", but must be leader, follower or local");
  what.policy = policy == "leader"  ? read_policy::leader
                : policy == "local" ? read_policy::local
                                    : read_policy::follower;
  auto limit = what.timeout + 5s;
  auto answer = services.node.ask(std::move(what), limit);
  json result{{"index", answer.index.value()}, {"age_ms", answer.age.count()}, {"time", to_string(answer.time)}};
  add_payload(result, "answer", answer.answer);
  return with_json(result);
}

constexpr std::string_view proposal_fields = "type payload payload_base64 payloads payloads_base64 key client sequence "
                                             "auto_commit expected_term not_before timeout_ms";
constexpr std::string_view decision_fields = "ticket key expected_term timeout_ms";
constexpr std::string_view query_fields = "payload payload_base64 policy key expected_term timeout_ms";

constexpr http_route reading_table[] = {
  {"GET", "/", http_right::none, "", page},
  {"GET", "/livez", http_right::none, "", livez},
  {"GET", "/readyz", http_right::none, "", readyz},
  {"GET", "/metrics", http_right::reading, "", metrics},
  {"GET", "/v1/cluster", http_right::reading, "", show_cluster},
  {"GET", "/v1/diagnosis", http_right::reading, "", show_diagnosis},
  {"GET", "/v1/status", http_right::reading, "", show_status},
  {"GET", "/v1/members", http_right::reading, "", show_members},
  {"GET", "/v1/partitions", http_right::reading, "", show_partitions},
  {"GET", "/v1/partitions/{}", http_right::reading, "", show_partition},
  {"GET", "/v1/operations", http_right::reading, "", show_operations},
  {"GET", "/v1/settings", http_right::administration, "", show_settings},
  {"GET", "/v1/events", http_right::reading, "", nullptr},
  {"POST", "/v1/propose", http_right::reading, proposal_fields, propose_entries},
  {"POST", "/v1/commit", http_right::reading, decision_fields, decide<commit_proposal>},
  {"POST", "/v1/rollback", http_right::reading, decision_fields, decide<rollback_proposal>},
  {"POST", "/v1/query", http_right::reading, query_fields, ask_machine},
  {"POST", "/v1/partitions/{}/propose", http_right::reading, proposal_fields, propose_entries},
  {"POST", "/v1/partitions/{}/commit", http_right::reading, decision_fields, decide<commit_proposal>},
  {"POST", "/v1/partitions/{}/rollback", http_right::reading, decision_fields, decide<rollback_proposal>},
  {"POST", "/v1/partitions/{}/query", http_right::reading, query_fields, ask_machine},
};

} // namespace

std::shared_ptr<const diagnosis> readiness::look(const node_access& node, bool asks_stop) {
  auto& known = asks_stop ? with_stop_ : plain_;
  std::lock_guard guard{known.mutex};
  auto now = clock::now();
  if (now < known.next_look)
    return known.found;
  get_diagnosis question;
  if (asks_stop)
    question.without = {node.ask(get_membership{}).self.id};
  else if (auto fresh = call(node.handle(), get_diagnosis{.age_max = probe_interval}, probe_time))
    return known.keep(*std::move(fresh));
  question.age_max = 2 * answer_time; // a silent member must not make the probes of the others time out
  return known.keep(node.ask(question, 2 * answer_time));
}

std::shared_ptr<const diagnosis> readiness::answer::keep(diagnosis latest) {
  next_look = clock::now() + probe_interval;
  return found = std::make_shared<const diagnosis>(std::move(latest));
}

std::string readiness::log_failure(const node_access& node) {
  std::lock_guard guard{liveness_mutex_};
  if (clock::now() < next_liveness_ || !log_failure_.empty())
    return log_failure_;
  if (auto status = call(node.handle(), get_status{{system_partition}}, probe_time))
    log_failure_ = status->log_failure;
  next_liveness_ = clock::now() + probe_interval;
  return log_failure_;
}

std::span<const http_route> reading_routes() {
  return reading_table;
}

} // namespace kommander::net
