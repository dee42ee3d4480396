// Data routes: propose, commit, rollback and query.
#include "actors/common/redaction.hpp"
#include "kommander/types.hpp"
#include "net/http/api/routes.hpp"
#include "net/security/ownership.hpp"

namespace kommander::net {

namespace {

using namespace std::chrono_literals;

/// Sets the fields that proposals, decisions and queries share. A path without a partition needs a key.
template <class Request>
Request with_common_fields(const http_services& services, const api_request& request, Request message) {
  const auto& body = request.body;
  if (!request.path.empty())
    message.partition = request.partition();
  if (body.has("key"))
    message.key = body.text("key");
  message.expected_term = raft_term{body.number("expected_term", UINT64_MAX)};
  message.timeout = body.timeout(services.config.proposal_timeout);
  return message;
}

hlc_timestamp parse_ticket(const request_body& body, const std::string& name) {
  auto text = body.text(name);
  auto ticket = parse_timestamp(text);
  if (!ticket)
    throw bad_input(name + " is \"" + text + "\", but must be the ticket of a proposal, for example 1700000000000.0@1");
  return *ticket;
}

/// Adds a proposal's log position and state machine results.
void add_result(json& to, const propose_result& result) {
  to["index"] = result.index.value();
  to["ticket"] = to_string(result.ticket);
  if (result.code == status::success)
    add_payload(to, "response", result.response);
  for (const auto& each : result.results) {
    auto& added = to["results"].emplace_back(json{{"rejected", each.rejected}});
    add_payload(added, each.rejected ? "reason" : "response", each.response);
  }
}

/// Only `success` maps to 200. A single rejected payload gives the whole proposal the status `rejected`.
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

http_response query_response(const failure_or<query_result>& received, problem_details details) {
  auto found = received ? checked(visible_part(*received, details)) : received;
  if (!found)
    return http_error(found.error());
  json content{{"index", found->index.value()}, {"age_ms", found->age.count()}, {"time", to_string(found->time)}};
  add_payload(content, "response", found->response);
  return {200, text_of(content)};
}

/// No thread blocks on the response, so only the node's queues limit these requests.
template <class Request, class Respond>
api_response forward_to_node(const http_services& services, const api_request& request, Request message,
                             Respond respond) {
  message = with_common_fields(services, request, std::move(message));
  auto limit = message.timeout + 5s;
  services.node.ask_async(std::move(message), limit,
                          [reply = request.reply, respond](const auto& found) { reply->send(respond(found)); });
  return {deferred_response};
}

api_response propose_entries(const http_services& services, const api_request& request) {
  const auto& body = request.body;
  propose message;
  message.type = body.text("type");
  message.payloads = body.payloads("payload");
  if (message.payloads.empty())
    throw bad_input("the entry is missing: set \"payload\" to a string, or \"payload_base64\"");
  message.client = client_id{body.number("client", UINT64_MAX)};
  message.sequence = body.number("sequence", UINT64_MAX);
  message.auto_commit = body.flag("auto_commit", true);
  if (body.has("not_before"))
    message.not_before = parse_ticket(body, "not_before");
  bind_to(request.sender, message);
  return forward_to_node(services, request, std::move(message), proposal_response);
}

/// Commits a manual proposal or rolls it back.
template <class Decision>
api_response decide(const http_services& services, const api_request& request) {
  Decision message{.ticket = parse_ticket(request.body, "ticket")};
  bind_to(request.sender, message);
  return forward_to_node(services, request, std::move(message), proposal_response);
}

api_response query_state_machine(const http_services& services, const api_request& request) {
  const auto& body = request.body;
  query message;
  if (auto payloads = body.payloads("payload"); payloads.size() == 1)
    message.payload = payloads.front();
  auto policy = body.text("policy", "leader");
  if (policy != "leader" && policy != "follower" && policy != "local")
    throw bad_input("policy is \"" + policy + "\", but must be leader, follower or local");
  message.policy = policy == "leader"  ? read_policy::leader
                   : policy == "local" ? read_policy::local
                                       : read_policy::follower;
  return forward_to_node(
    services, request, std::move(message),
    [details = problem_details_for(request.sender)](const auto& found) { return query_response(found, details); });
}

constexpr std::string_view proposal_fields =
  "type:text payload:text payload_base64:text payloads:[text] payloads_base64:[text] key:text client:number "
  "sequence:number auto_commit:flag expected_term:number not_before:text timeout_ms:number";
constexpr std::string_view decision_fields = "ticket:text key:text expected_term:number timeout_ms:number";
constexpr std::string_view query_fields =
  "payload:text payload_base64:text policy:text key:text expected_term:number timeout_ms:number";

constexpr builtin_route proposal_route(std::string_view id, std::string_view path,
                                       decltype(builtin_route::handler) handler, std::string_view fields,
                                       std::string_view result, std::string_view summary) {
  return {id, "POST", path, access_level::write, handler_kind::nonblocking, handler, fields, result, summary};
}

constexpr builtin_route query_route(std::string_view id, std::string_view path, std::string_view summary) {
  return {id,           "POST",          path,   access_level::read, handler_kind::nonblocking, query_state_machine,
          query_fields, "QueryResponse", summary};
}

constexpr builtin_route data_table[] = {
  proposal_route("propose", "/v1/propose", propose_entries, proposal_fields, "Proposed", "Proposes entries for a key"),
  proposal_route("commitProposal", "/v1/commit", decide<commit_proposal>, decision_fields, "Proposed",
                 "Commits a manual proposal for a key"),
  proposal_route("rollBackProposal", "/v1/rollback", decide<rollback_proposal>, decision_fields, "Proposed",
                 "Rolls a proposal for a key back"),
  query_route("query", "/v1/query", "Queries the state machine of a key"),
  proposal_route("proposeToPartition", "/v1/partitions/{id}/propose", propose_entries, proposal_fields, "Proposed",
                 "Proposes entries"),
  proposal_route("commitPartitionProposal", "/v1/partitions/{id}/commit", decide<commit_proposal>, decision_fields,
                 "Proposed", "Commits a manual proposal"),
  proposal_route("rollBackPartitionProposal", "/v1/partitions/{id}/rollback", decide<rollback_proposal>,
                 decision_fields, "Proposed", "Rolls a proposal back"),
  query_route("queryPartition", "/v1/partitions/{id}/query", "Queries the state machine"),
};

} // namespace

std::span<const builtin_route> data_routes() {
  return data_table;
}

} // namespace kommander::net
