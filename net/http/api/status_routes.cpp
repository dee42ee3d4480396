// Read-only routes: probes, metrics, status and the console.
#include <algorithm>
#include <sstream>

#include "actors/common/redaction.hpp"
#include "actors/common/strings.hpp"
#include "kommander/administration.hpp"
#include "kommander/types.hpp"
#include "net/http/api/json_object.hpp"
#include "net/http/api/routes.hpp"

namespace kommander::net {

static void describe(json_object& out, const caller& x) {
  KOMMANDER_JSON(out, "Caller", x.name, x.permission, x.prefixes, x.actors, named("may_inspect", x.may_inspect()),
                 x.address);
}

static void describe(json_object& out, const action_risk& x) {
  KOMMANDER_JSON(out, "Risk", named("verdict", to_string(x.verdict)), x.effect, x.risks,
                 named("confirm", only_if(x.verdict == risk_verdict::dangerous, x.subject)));
}

namespace {

using namespace std::chrono_literals;

constexpr auto replica_timeout = 2s;

/// How long a probe result is cached, and the timeout for a fresh one. Kubernetes gives a probe one second.
constexpr auto probe_interval = 500ms;
constexpr auto probe_timeout = 600ms;

api_response json_response(const json& content) {
  return {200, text_of(content)};
}

member_names fetch_member_names(const http_services& services) {
  return member_names{services.node.ask(get_membership{}).roster};
}

// -- probes -----------------------------------------------------------------------------------------------------------

bool may_see_details(const api_request& request) {
  return request.sender.permission >= access_level::monitor;
}

/// Fails only if a restart would help. A slow node still counts as alive.
api_response livez(const http_services& services, const api_request& request) {
  std::string reason;
  try {
    reason = services.probes.restart_reason(services.node);
    if (reason.empty())
      return {200, "ok\n", "text/plain"};
    if (problem_details_for(request.sender) == problem_details::redacted)
      reason = redacted_restart_reason;
  } catch (const http_failure& cause) {
    reason = cause.reason;
  }
  return {503, may_see_details(request) ? "[-] " + escaped(reason) + "\nfailed\n" : "failed\n", "text/plain"};
}

/// Returns one line per blocker and, with `is_verbose`, one per ready partition.
std::string probe_lines(const diagnosis& found, bool is_needed, bool is_verbose) {
  std::string lines = found.blocker.empty() ? "" : "[-] " + escaped(found.blocker) + "\n";
  for (const auto& x : found.partitions)
    if (!x.blocker.empty() || is_verbose)
      lines += (x.blocker.empty() ? "[+] partition " : "[-] partition ") + to_string(x.partition) + " "
               + (x.blocker.empty() ? "ok" : escaped(x.blocker)) + "\n";
  return is_needed ? lines + "[-] without this node, " + escaped(found.without.reason) + "\n" : lines;
}

api_response readyz(const http_services& services, const api_request& request) try {
  auto checks_stop = request.query.contains("can_stop");
  auto found = services.probes.recent_diagnosis(services.node, checks_stop);
  auto is_needed = checks_stop && !found->without.safe;
  auto is_ready = found->is_ready() && !is_needed;
  auto lines = may_see_details(request) ? probe_lines(visible_part(*found, problem_details_for(request.sender)),
                                                      is_needed, request.query.contains("verbose"))
                                        : "";
  return {is_ready ? 200 : 503, lines + (is_ready ? "ready\n" : "not ready\n"), "text/plain"};
} catch (const http_failure& cause) {
  return {503, (may_see_details(request) ? "[-] " + escaped(cause.reason) + "\n" : "") + "not ready\n", "text/plain"};
}

api_response whoami(const http_services&, const api_request& request) {
  return json_response(json_of(request.sender));
}

api_response metrics(const http_services& services, const api_request&) {
  return {200, services.node.ask(get_metrics{}).text, "text/plain; version=0.0.4"};
}

api_response show_routes(const http_services& services, const api_request&) {
  return {200, services.routes.document()};
}

// -- state ------------------------------------------------------------------------------------------------------------

api_response show_status(const http_services& services, const api_request& request) {
  auto names = fetch_member_names(services);
  get_status message;
  if (request.query.contains("node"))
    message.node = names.find(request.query.at("node"));
  if (request.query.contains("partition"))
    message.partitions.emplace_back(parse_id(request.query.at("partition")));
  auto found = services.node.ask(std::move(message));
  return json_response(json_of(visible_part(std::move(found), problem_details_for(request.sender)), names));
}

auto member_objects(const membership& members) {
  return objects(members.roster.members, [&members](json_object& out, const member_info& x) {
    auto is_in = [&](const std::vector<raft_id>& nodes) { return std::ranges::contains(nodes, x.id); };
    describe(out, x, members, is_in(members.dead) ? "dead" : is_in(members.suspects) ? "suspect" : "alive");
  });
}

api_response show_members(const http_services& services, const api_request&) {
  auto members = services.node.ask(get_membership{});
  sort_by_name(members.roster);
  return json_response(json_of(member_objects(members)));
}

api_response show_partitions(const http_services& services, const api_request&) {
  auto map = services.node.ask(get_partition_map{});
  std::erase_if(map.partitions, [](const partition_info& x) { return x.state == partition_state::removed; });
  return json_response(json_of(map, member_names{map.roster}));
}

/// Collects the status from every member that hosts a replica.
api_response show_partition(const http_services& services, const api_request& request) {
  auto id = request.partition();
  auto map = services.node.ask(get_partition_map{});
  const auto* info = map.find(id);
  if (id && info == nullptr)
    throw http_failure{404, status::unknown_partition,
                       map.was_removed(id) ? "partition " + to_string(id) + " was removed"
                                           : "there is no partition " + to_string(id)};
  sort_by_name(map.roster);
  member_names names{map.roster};
  std::vector<raft_id> hosts;
  for (const auto& member : map.roster.members)
    if (info == nullptr || info->placement.hosts(member.id))
      hosts.push_back(member.id);
  auto statuses = services.node.ask_all(hosts, {{id}}, replica_timeout);
  auto replicas = json::array();
  for (auto host : hosts) {
    json replica{{"node", names(host)}};
    if (auto found = statuses.find(host); found != statuses.end() && !found->second.partitions.empty())
      replica.update(json_of(found->second.partitions.front(), names));
    else
      replica["failure"] = "the node does not respond";
    replicas.push_back(std::move(replica));
  }
  auto result = info != nullptr ? json_of(*info, names) : json{{"id", 0}, {"state", "active"}};
  result["members"] = std::move(replicas);
  result["events"] = services.monitor.events_of(id);
  return json_response(result);
}

api_response show_operations(const http_services& services, const api_request&) {
  return json_response(json_of(services.node.ask(get_partition_map{}).operations));
}

api_response show_operation(const http_services& services, const api_request& request) {
  operation_id id{parse_id(request.path.at(0))};
  auto map = services.node.ask(get_partition_map{});
  if (map.find(id) == nullptr)
    throw http_failure{404, status::proposal_not_found,
                       "there is no operation " + to_string(id) + ", or it ended long ago"};
  return json_response(json_of(*map.find(id)));
}

api_response show_settings(const http_services& services, const api_request&) {
  json result;
  for (const auto& [name, value] : services.node.ask(get_settings{}).settings)
    result[name] = value.size() >= 2 && value.starts_with('"') ? value.substr(1, value.size() - 2) : value;
  return json_response(result);
}

api_response show_diagnosis(const http_services& services, const api_request& request) {
  auto names = fetch_member_names(services);
  get_diagnosis message;
  std::istringstream without{request.query.contains("without") ? request.query.at("without") : ""};
  for (std::string name; message.without.size() <= members_max && std::getline(without, name, ',');)
    message.without.push_back(names.find(name));
  auto found = services.node.ask(std::move(message), 2 * node_call_timeout);
  return json_response(json_of(visible_part(std::move(found), problem_details_for(request.sender)), names));
}

// -- the console ------------------------------------------------------------------------------------------------------

/// Returns 0 if the parameter is absent.
std::uint64_t number_in_query(const api_request& request, const std::string& name) {
  return request.query.contains(name) ? parse_id(request.query.at(name)) : 0;
}

api_response show_cluster(const http_services& services, const api_request& request) {
  return {200, *services.monitor.latest(problem_details_for(request.sender))};
}

api_response show_history(const http_services& services, const api_request& request) {
  return json_response(services.monitor.history(number_in_query(request, "after")));
}

api_response show_timeline(const http_services& services, const api_request& request) {
  return json_response(services.monitor.events(number_in_query(request, "after"), problem_details_for(request.sender)));
}

api_response show_audit(const http_services& services, const api_request&) {
  return json_response(collect_audit_lines(services.node));
}

/// An action's name and its space-separated parameters. A trailing '?' marks an optional one.
struct action_spec {
  std::string_view name;
  std::string_view parameters;
};

/// In the order of `admin_action`.
constexpr action_spec action_specs[] = {
  {"stop", "member"},
  {"drain", "member"},
  {"maintenance", "member"},
  {"end_maintenance", "member"},
  {"remove_member", "member"},
  {"transfer", "partition member?"},
  {"split", "partition"},
  {"merge", "partition source"},
  {"remove_partition", "partition"},
  {"reseed", "partition"},
  {"replication", "factor partition?"},
  {"cancel", "operation"},
};
static_assert(std::size(action_specs) == static_cast<std::size_t>(admin_action::cancel) + 1);

/// Missing and unused parameters are errors, because the response would assess a different action than intended.
admin_action parse_action(const api_request& request) {
  auto name = request.query.contains("action") ? request.query.at("action") : "";
  const auto* spec = std::ranges::find(action_specs, name, &action_spec::name);
  if (spec == std::end(action_specs))
    throw bad_input("action is \"" + name + "\", but must be one of "
                    + join_with(action_specs, ", ", &action_spec::name));
  auto has = [all = " " + std::string{spec->parameters} + " "](const std::string& word) {
    return all.contains(" " + word + " ");
  };
  for (std::string each : {"member", "partition", "source", "factor", "operation"})
    if (request.query.contains(each) != has(each) && !has(each + "?"))
      throw bad_input("the action " + name + (has(each) ? " needs the parameter " : " has no parameter ") + each);
  return static_cast<admin_action>(spec - std::begin(action_specs));
}

api_response show_risk(const http_services& services, const api_request& request) {
  planned_action action{parse_action(request),
                        {},
                        partition_id{number_in_query(request, "partition")},
                        partition_id{number_in_query(request, "source")},
                        number_in_query(request, "factor"),
                        operation_id{number_in_query(request, "operation")}};
  if (request.query.contains("member"))
    action.member = fetch_member_names(services).find(request.query.at("member"));
  auto diagnosed = services.node.ask(diagnosis_request_for(action), 2 * node_call_timeout);
  auto risk = assess_risk(action, diagnosed, services.node.ask(get_partition_map{}));
  auto removes_this_node = action.kind == admin_action::remove_member && action.member == diagnosed.node;
  if (removes_this_node && risk.verdict != risk_verdict::impossible)
    risk.risks.push_back(risk.subject + " serves this console. Continue at another node afterwards.");
  return json_response(json_of(risk));
}

constexpr builtin_route status_route(std::string_view id, std::string_view path,
                                     decltype(builtin_route::handler) handler, std::string_view fields,
                                     std::string_view result, std::string_view summary) {
  return {id, "GET", path, access_level::monitor, handler_kind::view, handler, fields, result, summary};
}

constexpr builtin_route status_table[] = {
  {"showConsole", "GET", "/", access_level::none, handler_kind::nonblocking, show_console, "", "text/html",
   "The console"},
  {"getConsoleFile", "GET", "/console/{file...}", access_level::none, handler_kind::nonblocking, show_console, "",
   "*/*", "A script or style of the console"},
  {"getOpenApi", "GET", "/openapi.json", access_level::none, handler_kind::nonblocking, show_routes, "", "object",
   "This document"},
  {"checkLiveness", "GET", "/livez", access_level::none, handler_kind::liveness, livez, "", "text/plain",
   "Fails if the node needs a restart"},
  {"checkReadiness", "GET", "/readyz", access_level::none, handler_kind::readiness, readyz,
   "verbose:text can_stop:text", "text/plain", "Succeeds if each replica of the node has a leader and has caught up"},
  {"showCaller", "GET", "/v1/whoami", access_level::monitor, handler_kind::nonblocking, whoami, "", "Caller",
   "The credential of the request, with its permission"},
  status_route("getMetrics", "/metrics", metrics, "", "text/plain", "Metrics for Prometheus"),
  status_route("showCluster", "/v1/cluster", show_cluster, "", "Cluster",
               "The whole cluster for the console. Its format may change"),
  status_route("showHistory", "/v1/history", show_history, "after:number", "History",
               "The load of the last hour, as columns"),
  status_route("showTimeline", "/v1/timeline", show_timeline, "after:number", "Timeline",
               "The last events of the cluster"),
  {"showAudit", "GET", "/v1/audit", access_level::administer, handler_kind::view, show_audit, "", "Audit",
   "The last audit lines of all members"},
  status_route("showRisk", "/v1/risk", show_risk,
               "action:text member:text partition:number source:number factor:number operation:number", "Risk",
               "The effect and the risks of an action, without performing it"),
  status_route("showDiagnosis", "/v1/diagnosis", show_diagnosis, "without:[text]", "Diagnosis",
               "The findings, and whether members can stop"),
  status_route("showStatus", "/v1/status", show_status, "node:text partition:number", "Status",
               "The state of a member and its replicas"),
  status_route("listMembers", "/v1/members", show_members, "", "[Member]", "The members"),
  status_route("listPartitions", "/v1/partitions", show_partitions, "", "PartitionMap", "The partition map"),
  status_route("showPartition", "/v1/partitions/{id}", show_partition, "", "Partition",
               "A partition, its replicas and its last events"),
  status_route("listOperations", "/v1/operations", show_operations, "", "[Operation]",
               "Running and recent changes of partitions"),
  status_route("showOperation", "/v1/operations/{id}", show_operation, "", "Operation",
               "A change of partitions, and its outcome"),
  {"showSettings", "GET", "/v1/settings", access_level::administer, handler_kind::view, show_settings, "", "Settings",
   "The settings of the node"},
  {"watchEvents", "GET", "/v1/events", access_level::monitor, handler_kind::nonblocking, send_events, "",
   "text/event-stream", "The events of the node, starting with its current state"},
};

diagnosis diagnose_for_probe(const node_access& node, bool checks_stop) {
  get_diagnosis request;
  if (checks_stop)
    request.without = {node.ask(get_membership{}).self.id};
  else if (auto fresh = call(node.handle(), get_diagnosis{.age_max = probe_interval}, probe_timeout))
    return *std::move(fresh);
  request.age_max = 2 * node_call_timeout; // an unresponsive member must not time out other nodes' probes
  return node.ask(request, 2 * node_call_timeout);
}

} // namespace

std::shared_ptr<const diagnosis> probe_cache::recent_diagnosis(const node_access& node, bool checks_stop) {
  auto& cached = checks_stop ? can_stop_cache_ : readiness_cache_;
  if (clock::now() >= cached.next_refresh) {
    try {
      cached = {std::make_shared<const diagnosis>(diagnose_for_probe(node, checks_stop)), std::nullopt};
    } catch (const http_failure& cause) { // queued probes share a failure, too
      cached.failed = cause;
    }
    cached.next_refresh = clock::now() + probe_interval;
  }
  if (cached.failed)
    throw http_failure{*cached.failed};
  return cached.found;
}

std::string probe_cache::restart_reason(const node_access& node) {
  if (clock::now() < next_liveness_check_at_)
    return restart_reason_;
  if (auto status = call(node.handle(), get_status{{system_partition}}, probe_timeout))
    restart_reason_ =
      status->log_failure.empty() ? status->application.restart_reason : "the log rejects all writes until a restart";
  next_liveness_check_at_ = clock::now() + probe_interval;
  return restart_reason_;
}

std::span<const builtin_route> status_routes() {
  return status_table;
}

json status_schemas() {
  auto result = cluster_monitor::schemas();
  add_schemas(result, node_status{}, diagnosis{}, partition_map{}, member_objects({}), caller{}, action_risk{});
  return result;
}

} // namespace kommander::net
