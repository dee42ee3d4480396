#include "net/http/access.hpp"

#include <strings.h>

#include <algorithm>
#include <optional>

#include <nlohmann/json.hpp>

namespace kommander::net {

namespace {

/// Returns the host in a header `Host`, without the port and the brackets of an IPv6 address.
std::string host_in(const std::string& header) {
  if (header.starts_with('['))
    return header.substr(1, header.find(']') - 1);
  return header.substr(0, header.rfind(':'));
}

/// The value of `Origin` is the scheme and the host of the page that sends the request. A browser sends it with each
/// method besides GET and HEAD, so the type of the body does not matter.
bool is_from_elsewhere(const http_request& request) {
  auto origin = header_of(request, "origin");
  auto site = header_of(request, "sec-fetch-site");
  auto host = origin.find("://");
  if (!origin.empty() && (host == std::string::npos || origin.substr(host + 3) != header_of(request, "host")))
    return true;
  return !site.empty() && site != "same-origin" && site != "none";
}

std::optional<problem> refuse_foreign_page(const http_request& request, const access_rules& rules) {
  // A page elsewhere can give its own name the address of this node. Its requests then have that name.
  auto host = host_in(header_of(request, "host"));
  auto matches = [&](const std::string& name) { return ::strcasecmp(name.c_str(), host.c_str()) == 0; };
  if (rules.checks_host && !is_numeric_address(host) && !matches("localhost")
      && std::ranges::none_of(rules.hosts, matches))
    return bad_input("the host \"" + host
                       + "\" is not a name of this node: use its address, or set advertised_host to this name",
                     421);
  if (is_from_elsewhere(request))
    return bad_input("the request comes from a web page of another site, which must not use this node", 403);
  return std::nullopt;
}

std::string token_proof_in(const http_request& request) {
  constexpr std::string_view scheme = "Bearer ";
  auto shown = header_of(request, "authorization");
  return shown.starts_with(scheme) ? proof_of_token(std::string_view{shown}.substr(scheme.size())) : std::string{};
}

/// Leaves the query out unless the route has accepted it, because a visitor may write its token there.
std::string request_line(const request_head& head, bool with_query) {
  auto size = with_query ? head.target.size() : head.target.find('?');
  return head.request.method + " " + head.target.substr(0, std::min(size, audit_trail::text_bytes_max));
}

/// Returns the status and the reason of an answer, in the words of the client port if it has them.
std::string result_in(const http_response& answer) {
  constexpr std::size_t parsed_bytes_max = std::size_t{16} << 10;
  if (answer.status < 300)
    return answer.status == 202 ? "accepted" : "success";
  auto content = nlohmann::json::parse(std::string_view{answer.body}.substr(0, parsed_bytes_max), nullptr, false);
  if (!content.is_object() || !content["code"].is_string() || !content["reason"].is_string())
    return "HTTP status " + std::to_string(answer.status);
  return content["code"].get<std::string>() + ": " + content["reason"].get<std::string>();
}

} // namespace

std::string header_of(const http_request& request, const std::string& name) {
  auto found = request.headers.find(name);
  return found != request.headers.end() ? found->second : std::string{};
}

void check_access(request_head& head, const http_route& route, const access_rules& rules, shown_proof& proof) {
  auto& request = head.request;
  proof.token = token_proof_in(request);
  auto found = rules.control->identify(proof);
  auto is_known = found.problem.empty();
  auto note = [&](const std::string& reason) {
    rules.control->audit().refuse(access_port::http, found.sender, is_known, request_line(head, false), reason);
  };
  auto refused = refuse_foreign_page(request, rules);
  if (refused && route.right == access_right::none && route.method == "GET") {
    request.sender = {"*foreign page", proof.address}; // a link to the console, or a probe with any name of the host
    return;
  }
  if (!refused && route.right != access_right::none) {
    auto reason =
      is_known ? missing_right(found.sender, route.right, route.checks_keys, route.checks_actors) : found.problem;
    if (!reason.empty())
      refused = is_known ? bad_input(reason, 403)
                         : bad_input(reason + ": send a valid token as Authorization: Bearer TOKEN", 401);
  }
  if (refused) {
    note(refused->reason);
    throw problem{*std::move(refused)};
  }
  // A probe must survive a revoked token. But its details would confirm a guessed one, so the attempt counts.
  if (!proof.token.empty() && !is_known)
    note(found.problem);
  request.sender = std::move(found.sender);
}

bool needs_audit(const http_route& route) noexcept {
  return route.is_audited || (route.right == access_right::administer && route.method != "GET");
}

// -- admitted requests ------------------------------------------------------------------------------------------------

request_pass::request_pass(std::shared_ptr<access_control> control, shown_proof proof, const request_head& head,
                           bool is_audited, bool shows_body)
  : control_{std::move(control)},
    proof_{std::move(proof)},
    sender_{head.request.sender},
    is_audited_{is_audited},
    shows_body_{is_audited && shows_body},
    request_{request_line(head, is_audited)} {
  // nop
}

request_pass::~request_pass() {
  note_result("unknown: the request has ended without an answer");
}

void request_pass::take_body(std::string_view body) {
  if (shows_body_ && !body.empty())
    request_.append(" ").append(body.substr(0, audit_trail::text_bytes_max));
}

bool request_pass::keeps_right() const {
  if (sender_.right == access_right::none)
    return true;
  auto found = control_->identify(proof_);
  if (keeps_permissions(sender_, found.sender))
    return true;
  control_->audit().refuse(access_port::http, sender_, found.problem.empty(), request_,
                           "the open request is closed, because its credential has lost rights or has other limits");
  return false;
}

std::function<bool()> request_pass::credential_check() const {
  return [control = control_, proof = proof_, before = sender_] {
    return keeps_permissions(before, control->identify(proof).sender);
  };
}

void request_pass::note_running() {
  if (auto expected = stage::begun; is_audited_ && stage_.compare_exchange_strong(expected, stage::running))
    control_->audit().note(sender_, request_, "running");
}

void request_pass::note_answer(const http_response& answer) {
  if (answer.status != 403)
    return note_result(is_audited_ ? result_in(answer) : std::string{});
  if (stage_.exchange(stage::ended) != stage::ended)
    control_->audit().refuse(access_port::http, sender_, sender_.right != access_right::none, request_,
                             result_in(answer));
}

void request_pass::note_result(std::string_view result) {
  if (stage_.exchange(stage::ended) != stage::ended && is_audited_)
    control_->audit().note(sender_, request_, result);
}

} // namespace kommander::net
