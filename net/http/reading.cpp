// Requests that change nothing, proposals and queries.
#include <algorithm>

#include "kommander/hash.hpp"
#include "net/http/page.hpp"
#include "net/http/routes.hpp"

namespace kommander::net {

namespace {

using namespace std::chrono_literals;

constexpr auto replica_time = 2s;

http_answer with_json(const json& content, int status = 200) {
  return {status, text_of(content)};
}

member_names names_of(const http_services& services) {
  return member_names{services.node.ask(get_membership{}).roster};
}

// -- probes -----------------------------------------------------------------------------------------------------------

http_answer livez(const http_services&, const http_question&) {
  return {200, "ok\n", "text/plain"};
}

/// Returns why a replica cannot serve; empty: it can.
std::string obstacle_of(const partition_status& partition) {
  if (!partition.failure.empty())
    return "has stopped: " + partition.failure;
  if (!partition.leader.id && partition.role == raft_role::leader)
    return "accepts no proposals now: this node transfers its leadership, or has just been elected";
  if (!partition.leader.id)
    return "has no leader: a majority of its replicas must run";
  return partition.restored ? "" : "delivers the entries before the start of this node";
}

http_answer readyz(const http_services& services, const http_question& question) try {
  auto partitions = services.ready.look(services.node);
  std::string lines;
  auto is_ready = !partitions.empty();
  for (const auto& [id, obstacle] : partitions) {
    is_ready = is_ready && obstacle.empty();
    if (!obstacle.empty() || question.request.has_param("verbose"))
      lines += (obstacle.empty() ? "[+] partition " : "[-] partition ") + to_string(id) + " "
               + (obstacle.empty() ? "ok" : obstacle) + "\n";
  }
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
                    {"preferred_leader", to_json(map.preferred, names)},
                    {"partitions", std::move(partitions)}});
}

/// Asks each member with a replica.
http_answer show_partition(const http_services& services, const http_question& question) {
  auto id = question.partition();
  auto map = services.node.ask(get_partition_map{});
  const auto* info = map.find(id);
  if (id && info == nullptr)
    throw problem{404, status::unknown_partition, "there is no partition " + to_string(id)};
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

http_answer show_cluster(const http_services& services, const http_question&) {
  return {200, *services.watch.latest()};
}

// -- the log ----------------------------------------------------------------------------------------------------------

std::uint32_t key_hash_in(const request_body& body) {
  return body.has("key") ? route_key(body.text("key")) : any_key;
}

template <class Request>
http_answer propose_with(const http_services& services, const http_question& question, Request what) {
  what.timeout = question.body.time(services.config.proposal_timeout);
  auto limit = what.timeout + 5s;
  auto result = services.node.ask(std::move(what), limit);
  return with_json({{"code", to_string(result.code)},
                    {"outcome", to_string(outcome(result.code))},
                    {"index", result.index.value()},
                    {"ticket", to_string(result.ticket)},
                    {"reason", result.reason}});
}

http_answer propose_entries(const http_services& services, const http_question& question) {
  const auto& body = question.body;
  propose what;
  what.partition = question.partition();
  what.type = body.text("type");
  what.payloads = body.payloads("payload");
  if (what.payloads.empty())
    throw bad_input("the entry is missing: set \"payload\" to a text, or \"payload_base64\"");
  what.key_hash = key_hash_in(body);
  what.client = client_id{body.number("client", UINT64_MAX)};
  what.sequence = body.number("sequence", UINT64_MAX);
  what.auto_commit = body.flag("auto_commit", true);
  return propose_with(services, question, std::move(what));
}

/// Commits a manual proposal or rolls it back.
template <class Decision>
http_answer decide(const http_services& services, const http_question& question) {
  auto text = question.body.text("ticket");
  auto ticket = parse_timestamp(text);
  if (!ticket)
    throw bad_input("ticket is \"" + text + "\", but must be the ticket of a proposal, for example 1700000000000.0@1");
  return propose_with(
    services, question,
    Decision{.partition = question.partition(), .ticket = *ticket, .key_hash = key_hash_in(question.body)});
}

http_answer ask_machine(const http_services& services, const http_question& question) {
  const auto& body = question.body;
  query what;
  what.partition = question.partition();
  if (auto payloads = body.payloads("payload"); payloads.size() == 1)
    what.payload = payloads.front();
  auto policy = body.text("policy", "leader");
  if (policy != "leader" && policy != "follower" && policy != "local")
    throw bad_input("policy is \"" + policy + "\", but must be leader, follower or local");
  what.policy = policy == "leader"  ? read_policy::leader
                : policy == "local" ? read_policy::local
                                    : read_policy::follower;
  what.key_hash = key_hash_in(body);
  what.timeout = body.time(services.config.proposal_timeout);
  auto limit = what.timeout + 5s;
  auto answer = services.node.ask(std::move(what), limit);
  json result{{"index", answer.index.value()}, {"age_ms", answer.age.count()}};
  add_payload(result, "answer", answer.answer);
  return with_json(result);
}

constexpr http_route reading_table[] = {
  {"GET", "/", http_right::none, "", page},
  {"GET", "/livez", http_right::none, "", livez},
  {"GET", "/readyz", http_right::none, "", readyz},
  {"GET", "/metrics", http_right::reading, "", metrics},
  {"GET", "/v1/cluster", http_right::reading, "", show_cluster},
  {"GET", "/v1/status", http_right::reading, "", show_status},
  {"GET", "/v1/members", http_right::reading, "", show_members},
  {"GET", "/v1/partitions", http_right::reading, "", show_partitions},
  {"GET", "/v1/partitions/{}", http_right::reading, "", show_partition},
  {"GET", "/v1/operations", http_right::reading, "", show_operations},
  {"GET", "/v1/settings", http_right::administration, "", show_settings},
  {"GET", "/v1/events", http_right::reading, "", nullptr},
  {"POST", "/v1/partitions/{}/propose", http_right::reading,
   "type payload payload_base64 payloads payloads_base64 key client sequence auto_commit timeout_ms", propose_entries},
  {"POST", "/v1/partitions/{}/commit", http_right::reading, "ticket key timeout_ms", decide<commit_proposal>},
  {"POST", "/v1/partitions/{}/rollback", http_right::reading, "ticket key timeout_ms", decide<rollback_proposal>},
  {"POST", "/v1/partitions/{}/query", http_right::reading, "payload payload_base64 policy key timeout_ms", ask_machine},
};

} // namespace

std::map<partition_id, std::string> readiness::look(const node_access& node) {
  std::lock_guard guard{mutex_};
  auto now = std::chrono::steady_clock::now();
  if (now < next_look_)
    return known_;
  known_.clear();
  for (const auto& partition : node.ask(get_status{}, 5s).partitions)
    known_.emplace(partition.partition, obstacle_of(partition));
  if (known_.empty())
    known_.emplace(system_partition,
                   "has not started: this node waits for the other first members, which its log names");
  next_look_ = now + 500ms;
  return known_;
}

std::span<const http_route> reading_routes() {
  return reading_table;
}

} // namespace kommander::net
