#include "net/http/server/access.hpp"

#include <strings.h>

#include <algorithm>
#include <optional>

#include <nlohmann/json.hpp>

namespace kommander::net {

namespace {

/// Strips the port and any IPv6 brackets from a `Host` header.
std::string parse_host(const std::string& header) {
  if (header.starts_with('['))
    return header.substr(1, header.find(']') - 1);
  return header.substr(0, header.rfind(':'));
}

/// DNS rebinding: another site can point its name at this node's address, but its requests still carry that name.
bool is_own_name(const std::string& host, const access_rules& rules) {
  auto matches = [&](const std::string& name) { return ::strcasecmp(name.c_str(), host.c_str()) == 0; };
  return !rules.checks_host || is_numeric_address(host) || matches("localhost")
         || std::ranges::any_of(rules.hosts, matches);
}

/// `Origin` holds the scheme and host of the requesting page. Browsers send it with every method except GET and HEAD,
/// so the content type does not matter. A proxy may have replaced `Host`, so the browser's own verdict comes first.
bool is_cross_origin(const http_request& request, const access_rules& rules) {
  auto site = header_of(request, "sec-fetch-site");
  if (!site.empty() && site != "same-origin" && site != "none")
    return true;
  auto origin = header_of(request, "origin");
  auto scheme_end = origin.find("://");
  if (origin.empty() || scheme_end == std::string::npos)
    return !origin.empty();
  auto host = origin.substr(scheme_end + 3);
  return host != header_of(request, "host") && !(site == "same-origin" && is_own_name(parse_host(host), rules));
}

std::optional<http_failure> check_origin(const http_request& request, const access_rules& rules) {
  auto host = parse_host(header_of(request, "host"));
  if (!is_own_name(host, rules))
    return bad_input("the host \"" + host
                       + "\" is not a name of this node: use its address, or set advertised_host to this name",
                     421);
  if (is_cross_origin(request, rules))
    return bad_input("the request comes from a web page of another site, which must not use this node. If it is this "
                     "node's page behind a proxy, let the proxy pass on the header Host",
                     403);
  return std::nullopt;
}

std::string bearer_token_proof(const http_request& request) {
  const std::string scheme = "Bearer ";
  auto authorization = header_of(request, "authorization");
  auto token = authorization.find_first_not_of(' ', scheme.size());
  if (::strncasecmp(authorization.c_str(), scheme.c_str(), scheme.size()) != 0 || token == std::string::npos)
    return {};
  return proof_of_token(std::string_view{authorization}.substr(token));
}

/// Omits the query string unless the route has accepted it, because a client might put its token there.
std::string request_line(const request_head& head, bool with_query) {
  auto size = with_query ? head.target.size() : head.target.find('?');
  return head.request.method + " " + head.target.substr(0, std::min(size, audit_trail::text_bytes_max));
}

/// Returns a response's status and reason, using the client port's status codes where available.
std::string audit_result(const http_response& response, bool with_reason = true) {
  constexpr std::size_t parsed_bytes_max = std::size_t{16} << 10;
  if (response.status < 300)
    return response.status == 202 ? "accepted" : "success";
  auto content = nlohmann::json::parse(std::string_view{response.body}.substr(0, parsed_bytes_max), nullptr,
                                       /*allow_exceptions=*/false);
  if (!content.is_object() || !content["code"].is_string() || !content["reason"].is_string())
    return "HTTP status " + std::to_string(response.status);
  return content["code"].get<std::string>() + (with_reason ? ": " + content["reason"].get<std::string>() : "");
}

} // namespace

std::string header_of(const http_request& request, const std::string& name) {
  auto found = request.headers.find(name);
  return found != request.headers.end() ? found->second : std::string{};
}

void check_access(request_head& head, const http_route& route, const access_rules& rules,
                  presented_credentials& proof) {
  auto& request = head.request;
  proof.token = bearer_token_proof(request);
  auto found = rules.control->identify(proof);
  auto is_known = found.problem.empty();
  auto audit_rejection = [&](const std::string& reason) {
    rules.control->audit().reject(access_port::http, found.sender, is_known, request_line(head, /*with_query=*/false),
                                  reason);
  };
  auto rejected = check_origin(request, rules);
  if (rejected && route.permission == access_level::none && route.method == "GET") {
    request.sender = {"*foreign page", proof.address}; // a link to the console, or a probe under any host name
    return;
  }
  auto is_backup = is_known && route.allows_backup && found.sender.backs_up;
  if (!rejected && route.permission != access_level::none && !is_backup) {
    auto reason = is_known ? missing_permission(found.sender, route.permission, route.checks_keys, route.checks_actors)
                           : found.problem;
    if (!reason.empty())
      rejected = is_known || !proof.user_refusal.empty()
                   ? bad_input(reason, 403)
                   : bad_input(reason + ": send a valid token as Authorization: Bearer TOKEN", 401);
  }
  if (rejected) {
    audit_rejection(rejected->reason);
    throw http_failure{*std::move(rejected)};
  }
  // A probe must survive a revoked token. But its details would confirm a guessed token, so audit the attempt.
  if (!proof.token.empty() && !is_known)
    audit_rejection(found.problem);
  request.sender = std::move(found.sender);
}

bool needs_audit(const http_route& route) noexcept {
  auto is_change = route.permission == access_level::administer && route.method != "GET" && !route.allows_backup;
  return route.is_audited || is_change;
}

// -- admitted requests ------------------------------------------------------------------------------------------------

admitted_request::admitted_request(std::shared_ptr<access_control> control, presented_credentials proof,
                                   const request_head& head, bool is_audited, bool audits_body)
  : control_{std::move(control)},
    proof_{std::move(proof)},
    sender_{head.request.sender},
    is_audited_{is_audited},
    audits_body_{is_audited && audits_body},
    request_{request_line(head, is_audited)} {
  // nop
}

admitted_request::~admitted_request() {
  record_result("unknown: the request ended without a response");
}

void admitted_request::record_body(std::string_view body) {
  has_private_body_ = !audits_body_ && !body.empty();
  if (audits_body_ && !body.empty())
    request_.append(" ").append(body.substr(0, audit_trail::text_bytes_max));
}

bool admitted_request::is_still_authorized() const {
  if (sender_.permission == access_level::none)
    return true;
  auto found = control_->identify(proof_);
  if (keeps_permissions(sender_, found.sender))
    return true;
  control_->audit().reject(
    access_port::http, sender_, found.problem.empty(), request_,
    "the open request is closed, because its credential has lost permissions or has other limits");
  return false;
}

std::function<bool()> admitted_request::credential_check() const {
  return [control = control_, proof = proof_, before = sender_] {
    return keeps_permissions(before, control->identify(proof).sender);
  };
}

void admitted_request::record_running() {
  if (auto expected = stage::started; is_audited_ && stage_.compare_exchange_strong(expected, stage::running))
    control_->audit().record(sender_, request_, "running");
}

void admitted_request::record_response(const http_response& response) {
  if (response.status != 403)
    return record_result(is_audited_ ? audit_result(response, !has_private_body_) : std::string{});
  if (stage_.exchange(stage::ended) != stage::ended)
    control_->audit().reject(access_port::http, sender_, sender_.permission != access_level::none, request_,
                             audit_result(response));
}

void admitted_request::record_result(std::string_view result) {
  if (stage_.exchange(stage::ended) != stage::ended && is_audited_)
    control_->audit().record(sender_, request_, result);
}

} // namespace kommander::net
