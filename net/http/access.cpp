#include "net/http/access.hpp"

#include "net/security/keys.hpp"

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

/// Compares hashes, because the duration of a comparison would show the length of the token.
bool has_token(const http_request& request, const std::string& token) {
  const std::string scheme = "Bearer ";
  auto shown = header_of(request, "authorization");
  key_array expected{};
  key_array found{};
  return !token.empty() && shown.starts_with(scheme) && hash_of({token}, expected)
         && hash_of({std::string_view{shown}.substr(scheme.size())}, found)
         && are_equal(view_of(expected), view_of(found));
}

} // namespace

std::string header_of(const http_request& request, const std::string& name) {
  auto found = request.headers.find(name);
  return found != request.headers.end() ? found->second : std::string{};
}

std::optional<problem> refuse_request(const http_request& request, http_right needed, const access_rules& rules,
                                      bool has_certificate) {
  if (needed == http_right::none && (request.method == "GET" || request.method == "HEAD"))
    return std::nullopt;
  // A page elsewhere can give its own name the address of this node. Its requests then have that name.
  auto host = host_in(header_of(request, "host"));
  if (rules.mode == auth_mode::disabled && !rules.encrypted && !is_numeric_address(host) && host != "localhost"
      && !rules.hosts.contains(host))
    return bad_input("the host \"" + host
                       + "\" is not a name of this node: use its address, or set advertised_host to this name",
                     421);
  if (is_from_elsewhere(request))
    return bad_input("the request comes from a web page of another site, which must not use this node", 403);
  if (needed != http_right::none && rules.mode != auth_mode::disabled && !has_certificate
      && !has_token(request, rules.token))
    return bad_input(rules.mode == auth_mode::mutual_tls
                       ? "the request needs a certificate of a client or node, or the token of this port: send "
                         "Authorization: Bearer and the token"
                       : "the request needs the token of this port: send Authorization: Bearer and the token",
                     401);
  if (needed == http_right::administration && rules.rights != client_rights::administration)
    return bad_input("this request needs the rights of an administrator, but security.clients (option client-rights) "
                     "is propose_and_read",
                     403);
  return std::nullopt;
}

} // namespace kommander::net
