// Opens the HTTP port that the settings of a node demand.
#include "actors/caf/http_port.hpp"

#include "net/discovery/resolve.hpp"
#include "net/http/server.hpp"
#include "net/log.hpp"
#include "net/middleman/socket.hpp"
#include "net/security/secrets.hpp"

namespace kommander {

namespace {

/// Like the other ports: TLS with certificates, and for all connections from other machines that are authenticated.
bool needs_encryption(const security_config& security, const endpoint& where) {
  auto is_authenticated = security.mode != auth_mode::disabled;
  return security.mode == auth_mode::mutual_tls || security.require_tls.value_or(false)
         || (is_authenticated && !is_loopback(where.host));
}

result<net::access_rules> rules_of(const raft_config& config, bool encrypted) {
  auto token = net::load_http_token(config.security);
  if (!token)
    return token.error();
  net::access_rules rules{config.security.mode, config.security.clients, encrypted, *std::move(token), {}};
  for (const auto& host : {config.host, config.advertised_host, config.effective_node_name()})
    if (!host.empty())
      rules.hosts.insert(host);
  return rules;
}

} // namespace

result<endpoint> open_http_port(caf::actor_system& system, const raft_actor& node, const raft_config& config) {
  auto at = net::own_address({config.host, config.http_port}, net::resolve);
  if (!at)
    return at.error();
  net::http_port port;
  port.config = config;
  if (needs_encryption(config.security, *at)) {
    if (config.security.certificate_file.empty())
      return invalid_argument("http_port is " + std::to_string(config.http_port)
                              + ", and must use TLS here: set certificate_file and private_key_file");
    auto tls = net::tls_factory::load_for_visitors(config.security);
    if (!tls)
      return tls.error();
    port.tls = *tls;
  }
  auto rules = rules_of(config, port.tls != nullptr);
  if (!rules)
    return rules.error();
  port.rules = *std::move(rules);
  auto socket = net::listen_at(*at);
  if (!socket)
    return socket.error();
  port.socket = *socket;
  port.where = *at;
  auto target = caf::actor_cast<caf::strong_actor_ptr>(node);
  auto server = std::make_shared<net::http_server>(net::node_access{system, caf::actor_cast<caf::weak_actor_ptr>(node)},
                                                   std::move(port));
  // The actor system ends after this actor, and with it after all threads of the server.
  system.spawn<caf::detached>([server](caf::blocking_actor*) { server->run(); });
  target->get()->attach_functor([server] { server->stop(); });
  return *at;
}

} // namespace kommander
