// Requests that change nothing, proposals and queries.
#include <algorithm>
#include <sstream>

#include "kommander/types.hpp"
#include "net/http/console_files.hpp"
#include "net/http/risks.hpp"
#include "net/http/routes.hpp"
#include "net/security/ownership.hpp"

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

bool sees_details(const http_question& question) {
  return question.sender.right >= access_right::monitor;
}

/// Fails only if a restart is the remedy. A node that is slow to answer lives.
http_answer livez(const http_services& services, const http_question& question) {
  std::string reason;
  try {
    if (services.ready.log_failure(services.node).empty())
      return {200, "ok\n", "text/plain"};
    reason = "the log refuses all writes until a restart";
  } catch (const problem& why) {
    reason = why.reason;
  }
  return {503, sees_details(question) ? "[-] " + escaped(reason) + "\nfailed\n" : "failed\n", "text/plain"};
}

/// Returns a line for each obstacle, and with `is_verbose` for each other partition.
std::string probe_lines(const diagnosis& found, bool is_needed, bool is_verbose) {
  std::string lines = found.obstacle.empty() ? "" : "[-] " + escaped(found.obstacle) + "\n";
  for (const auto& x : found.partitions)
    if (!x.obstacle.empty() || is_verbose)
      lines += (x.obstacle.empty() ? "[+] partition " : "[-] partition ") + to_string(x.partition) + " "
               + (x.obstacle.empty() ? "ok" : escaped(x.obstacle)) + "\n";
  return is_needed ? lines + "[-] without this node, " + escaped(found.without.reason) + "\n" : lines;
}

http_answer readyz(const http_services& services, const http_question& question) try {
  auto asks_stop = question.query.contains("can_stop");
  auto found = services.ready.look(services.node, asks_stop);
  auto is_needed = asks_stop && !found->without.safe;
  auto is_ready = found->is_ready() && !is_needed;
  auto lines = sees_details(question) ? probe_lines(*found, is_needed, question.query.contains("verbose")) : "";
  return {is_ready ? 200 : 503, lines + (is_ready ? "ready\n" : "not ready\n"), "text/plain"};
} catch (const problem& why) {
  return {503, (sees_details(question) ? "[-] " + escaped(why.reason) + "\n" : "") + "not ready\n", "text/plain"};
}

http_answer show_sender(const http_services&, const http_question& question) {
  const auto& sender = question.sender;
  return with_json({{"name", sender.name},
                    {"right", kommander::to_string(sender.right)},
                    {"prefixes", sender.prefixes},
                    {"actors", sender.actors},
                    {"address", sender.address}});
}

http_answer metrics(const http_services& services, const http_question&) {
  return {200, services.node.ask(get_metrics{}).text, "text/plain; version=0.0.4"};
}

http_answer show_console(const http_services&, const http_question& question) {
  auto file = find_console_file(question.path.empty() ? "index.html" : question.path.front());
  if (!file)
    throw problem{404, status::not_found, "the console has no such file: open the path / of this node"};
  return {200,
          std::string{file->content},
          std::string{file->type},
          {{"Content-Security-Policy", std::string{console_policy}}}};
}

http_answer show_routes(const http_services& services, const http_question&) {
  return {200, services.routes.document()};
}

// -- state ------------------------------------------------------------------------------------------------------------

http_answer show_status(const http_services& services, const http_question& question) {
  auto names = names_of(services);
  get_status what;
  if (question.query.contains("node"))
    what.node = names.find(question.query.at("node"));
  if (question.query.contains("partition"))
    what.partitions.emplace_back(id_in_path(question.query.at("partition")));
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
  std::vector<raft_id> hosts;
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

http_answer show_operation(const http_services& services, const http_question& question) {
  operation_id id{id_in_path(question.path.at(0))};
  auto map = services.node.ask(get_partition_map{});
  if (map.find(id) == nullptr)
    throw problem{404, status::proposal_not_found, "there is no operation " + to_string(id) + ", or it ended long ago"};
  return with_json(to_json(*map.find(id)));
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
  std::istringstream without{question.query.contains("without") ? question.query.at("without") : ""};
  for (std::string name; what.without.size() <= members_max && std::getline(without, name, ',');)
    what.without.push_back(names.find(name));
  return with_json(to_json(services.node.ask(std::move(what), 2 * answer_time), names));
}

// -- the console ------------------------------------------------------------------------------------------------------

/// Returns 0 without the parameter.
std::uint64_t number_in_query(const http_question& question, const std::string& name) {
  return question.query.contains(name) ? id_in_path(question.query.at(name)) : 0;
}

http_answer show_cluster(const http_services& services, const http_question&) {
  return {200, *services.watch.latest()};
}

http_answer show_history(const http_services& services, const http_question& question) {
  return with_json(services.watch.history(number_in_query(question, "after")));
}

http_answer show_timeline(const http_services& services, const http_question& question) {
  return with_json(services.watch.events(number_in_query(question, "after")));
}

http_answer show_audit(const http_services& services, const http_question&) {
  return with_json(collect_audit_lines(services.node));
}

/// A missing or unused parameter is an error, because the answer would judge another action than the caller means.
action_kind action_in(const http_question& question) {
  auto name = question.query.contains("action") ? question.query.at("action") : "";
  const auto* form = std::ranges::find(action_forms, name, &action_form::name);
  if (form == std::end(action_forms)) {
    std::string names;
    for (const auto& each : action_forms)
      names += (names.empty() ? "" : ", ") + std::string{each.name};
    throw bad_input("action is \"" + name + "\", but must be one of " + names);
  }
  auto has = [all = " " + std::string{form->parameters} + " "](const std::string& word) {
    return all.find(" " + word + " ") != std::string::npos;
  };
  for (std::string each : {"member", "partition", "source", "factor", "operation"})
    if (question.query.contains(each) != has(each) && !has(each + "?"))
      throw bad_input("the action " + name + (has(each) ? " needs the parameter " : " has no parameter ") + each);
  return static_cast<action_kind>(form - std::begin(action_forms));
}

http_answer show_risk(const http_services& services, const http_question& question) {
  planned_action action{action_in(question),
                        {},
                        partition_id{number_in_query(question, "partition")},
                        partition_id{number_in_query(question, "source")},
                        number_in_query(question, "factor"),
                        operation_id{number_in_query(question, "operation")}};
  if (question.query.contains("member"))
    action.member = names_of(services).find(question.query.at("member"));
  auto judged = services.node.ask(question_for(action), 2 * answer_time);
  auto risk = judge_action(action, judged, services.node.ask(get_partition_map{}));
  return with_json({{"verdict", name_of(risk.verdict)},
                    {"effect", risk.effect},
                    {"risks", risk.risks},
                    {"confirm", risk.verdict == risk_verdict::dangerous ? json(risk.subject) : json()}});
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

/// Only the status `success` gives 200. A proposal with one refused payload has the status `refused`.
http_response proposal_response(const failure_or<propose_result>& found) {
  if (!found)
    return http_error(found.error());
  if (found->code == status::success) {
    json content{{"code", to_string(found->code)}, {"outcome", to_string(outcome(found->code))}};
    add_result(content, *found);
    return {200, text_of(content)};
  }
  auto response = http_error(checked(*found).error());
  if (found->index) {
    auto content = json::parse(response.body);
    add_result(content, *found);
    response.body = text_of(content);
  }
  return response;
}

http_response query_response(const failure_or<query_result>& received) {
  auto found = received ? checked(*received) : received;
  if (!found)
    return http_error(found.error());
  json content{{"index", found->index.value()}, {"age_ms", found->age.count()}, {"time", to_string(found->time)}};
  add_payload(content, "answer", found->answer);
  return {200, text_of(content)};
}

/// No thread waits for the answer, so only the queues of the node limit these requests.
template <class Request, class Respond>
http_answer pass_on(const http_services& services, const http_question& question, Request what, Respond respond) {
  what = addressed(services, question, std::move(what));
  auto limit = what.timeout + 5s;
  services.node.ask_later(std::move(what), limit,
                          [reply = question.reply, respond](const auto& found) { reply->send(respond(found)); });
  return {answered_later};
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
  bind_to(question.sender, what);
  return pass_on(services, question, std::move(what), proposal_response);
}

/// Commits a manual proposal or rolls it back.
template <class Decision>
http_answer decide(const http_services& services, const http_question& question) {
  Decision what{.ticket = ticket_in(question.body, "ticket")};
  bind_to(question.sender, what);
  return pass_on(services, question, std::move(what), proposal_response);
}

http_answer ask_machine(const http_services& services, const http_question& question) {
  const auto& body = question.body;
  query what;
  if (auto payloads = body.payloads("payload"); payloads.size() == 1)
    what.payload = payloads.front();
  auto policy = body.text("policy", "leader");
  if (policy != "leader" && policy != "follower" && policy != "local")
    throw bad_input("policy is \"" + policy + "\", but must be leader, follower or local");
  what.policy = policy == "leader"  ? read_policy::leader
                : policy == "local" ? read_policy::local
                                    : read_policy::follower;
  return pass_on(services, question, std::move(what), query_response);
}

constexpr std::string_view proposal_fields =
  "type:text payload:text payload_base64:text payloads:[text] payloads_base64:[text] key:text client:number "
  "sequence:number auto_commit:flag expected_term:number not_before:text timeout_ms:number";
constexpr std::string_view decision_fields = "ticket:text key:text expected_term:number timeout_ms:number";
constexpr std::string_view query_fields =
  "payload:text payload_base64:text policy:text key:text expected_term:number timeout_ms:number";

constexpr own_route view_route(std::string_view path, decltype(own_route::answer) answer, std::string_view fields,
                               std::string_view result, std::string_view summary) {
  return {"GET", path, access_right::monitor, http_work::view, answer, fields, result, summary};
}

constexpr own_route log_route(std::string_view path, decltype(own_route::answer) answer, std::string_view fields,
                              std::string_view result, std::string_view summary) {
  return {"POST", path, access_right::write, http_work::instant, answer, fields, result, summary};
}

constexpr own_route query_route(std::string_view path, std::string_view summary) {
  return {"POST", path, access_right::read, http_work::instant, ask_machine, query_fields, "QueryAnswer", summary};
}

constexpr own_route reading_table[] = {
  {"GET", "/", access_right::none, http_work::instant, show_console, "", "text/html", "The console"},
  {"GET", "/console/{file...}", access_right::none, http_work::instant, show_console, "", "*/*",
   "A script or style of the console"},
  {"GET", "/openapi.json", access_right::none, http_work::instant, show_routes, "", "object", "This document"},
  {"GET", "/livez", access_right::none, http_work::liveness, livez, "", "text/plain",
   "Fails if the node needs a restart"},
  {"GET", "/readyz", access_right::none, http_work::readiness, readyz, "verbose:text can_stop:text", "text/plain",
   "Succeeds if each replica of the node has a leader and has caught up"},
  {"GET", "/v1/whoami", access_right::monitor, http_work::instant, show_sender, "", "Caller",
   "The credential of the request, with its right"},
  view_route("/metrics", metrics, "", "text/plain", "Metrics for Prometheus"),
  view_route("/v1/cluster", show_cluster, "", "Cluster", "The whole cluster for the console. Its format may change"),
  view_route("/v1/history", show_history, "after:number", "History", "The load of the last hour, as columns"),
  view_route("/v1/timeline", show_timeline, "after:number", "Timeline", "The last events of the cluster"),
  {"GET", "/v1/audit", access_right::administer, http_work::view, show_audit, "", "Audit",
   "The last audit lines of all members"},
  view_route("/v1/risk", show_risk,
             "action:text member:text partition:number source:number factor:number operation:number", "Risk",
             "The effect and the risks of an action, which does not take place"),
  view_route("/v1/diagnosis", show_diagnosis, "without:[text]", "Diagnosis",
             "The findings, and whether members can stop"),
  view_route("/v1/status", show_status, "node:text partition:number", "Status",
             "The state of a member and its replicas"),
  view_route("/v1/members", show_members, "", "[Member]", "The members"),
  view_route("/v1/partitions", show_partitions, "", "PartitionMap", "The partition map"),
  view_route("/v1/partitions/{id}", show_partition, "", "Partition", "A partition, its replicas and its last events"),
  view_route("/v1/operations", show_operations, "", "[Operation]", "Running and recent changes of partitions"),
  view_route("/v1/operations/{id}", show_operation, "", "Operation", "A change of partitions, and how it has ended"),
  {"GET", "/v1/settings", access_right::administer, http_work::view, show_settings, "", "Settings",
   "The settings of the node"},
  {"GET", "/v1/events", access_right::monitor, http_work::instant, send_events, "", "text/event-stream",
   "The events of the node, first its present state"},
  log_route("/v1/propose", propose_entries, proposal_fields, "Proposed", "Proposes entries for a key"),
  log_route("/v1/commit", decide<commit_proposal>, decision_fields, "Proposed", "Commits a manual proposal for a key"),
  log_route("/v1/rollback", decide<rollback_proposal>, decision_fields, "Proposed", "Rolls a proposal for a key back"),
  query_route("/v1/query", "Asks the state machine of a key"),
  log_route("/v1/partitions/{id}/propose", propose_entries, proposal_fields, "Proposed", "Proposes entries"),
  log_route("/v1/partitions/{id}/commit", decide<commit_proposal>, decision_fields, "Proposed",
            "Commits a manual proposal"),
  log_route("/v1/partitions/{id}/rollback", decide<rollback_proposal>, decision_fields, "Proposed",
            "Rolls a proposal back"),
  query_route("/v1/partitions/{id}/query", "Asks the state machine"),
};

diagnosis ask_for_probe(const node_access& node, bool asks_stop) {
  get_diagnosis question;
  if (asks_stop)
    question.without = {node.ask(get_membership{}).self.id};
  else if (auto fresh = call(node.handle(), get_diagnosis{.age_max = probe_interval}, probe_time))
    return *std::move(fresh);
  question.age_max = 2 * answer_time; // a silent member must not make the probes of the others time out
  return node.ask(question, 2 * answer_time);
}

} // namespace

std::shared_ptr<const diagnosis> readiness::look(const node_access& node, bool asks_stop) {
  auto& known = asks_stop ? with_stop_ : plain_;
  if (clock::now() >= known.next_look) {
    try {
      known = {std::make_shared<const diagnosis>(ask_for_probe(node, asks_stop)), std::nullopt};
    } catch (const problem& why) { // the waiting probes share a failure, too
      known.failed = why;
    }
    known.next_look = clock::now() + probe_interval;
  }
  if (known.failed)
    throw problem{*known.failed};
  return known.found;
}

std::string readiness::log_failure(const node_access& node) {
  if (clock::now() < next_liveness_ || !log_failure_.empty())
    return log_failure_;
  if (auto status = call(node.handle(), get_status{{system_partition}}, probe_time))
    log_failure_ = status->log_failure;
  next_liveness_ = clock::now() + probe_interval;
  return log_failure_;
}

std::span<const own_route> reading_routes() {
  return reading_table;
}

} // namespace kommander::net
