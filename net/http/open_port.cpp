// Assembles and starts a node's HTTP server from its settings.
#include "actors/caf/http_port.hpp"

#include <netdb.h>

#include <thread>

#include "actors/common/node_local.hpp"
#include "net/discovery/resolve.hpp"
#include "net/http/api/routes.hpp"
#include "net/log.hpp"
#include "net/middleman/socket.hpp"
#include "net/security/tls_factory.hpp"

namespace kommander {

namespace {

/// Same rule as the other ports: TLS with certificate authentication, and for any authenticated non-loopback listener.
bool needs_encryption(const security_config& security, const endpoint& where) {
  auto is_authenticated = security.mode != auth_mode::disabled;
  return security.mode == auth_mode::mutual_tls || security.require_tls.value_or(false)
         || (is_authenticated && !is_loopback(where.host));
}

/// Returns what `hostname -f` prints for this host name, or an empty string. May block.
std::string qualified_name(const std::string& host) {
  addrinfo hints{};
  hints.ai_flags = AI_CANONNAME;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0)
    return {};
  std::string name = found->ai_canonname != nullptr ? found->ai_canonname : "";
  ::freeaddrinfo(found);
  return name;
}

failure_or<net::access_rules> make_access_rules(const raft_config& config, const std::string& listed_host,
                                                bool encrypted, caf::actor_system& system, const raft_actor& node) {
  auto control = net::access_control::open(config.security, audit_trail_of(&system, node.id()),
                                           node_local<cluster_format>(&system, node.id()));
  if (!control)
    return control.error();
  net::access_rules rules{*std::move(control), config.security.mode == auth_mode::disabled && !encrypted};
  auto machine = raft_config{}.effective_node_name(); // the default node name is the host name
  auto listens_everywhere = config.host == "0.0.0.0" || config.host == "::";
  for (const auto& host :
       {config.host, config.advertised_host, listed_host, config.node_name, machine,
        machine.substr(0, machine.find('.')), rules.checks_host && listens_everywhere ? qualified_name(machine) : ""})
    if (!host.empty())
      rules.hosts.insert(host);
  return rules;
}

/// A node's HTTP port and everything that its routes depend on.
struct http_server {
  http_server(caf::actor_system& system, const raft_actor& target, const raft_config& settings,
              net::access_rules initial_rules)
    : config{settings},
      rules{std::move(initial_rules)},
      node{system, target},
      monitor{node, [this] { rules.control->refresh(); }} {}

  /// Returns once the port has stopped and all threads have been joined.
  void run() {
    std::thread monitor_thread;
    try {
      monitor_thread = std::thread{[this] { monitor.run(); }};
    } catch (const std::system_error& e) {
      net::network_log()->error("HTTP: the console shows no cluster, because a thread cannot start: {}", e.what());
    }
    defer_log_lines_of_this_thread();
    port->run();
    monitor.stop();
    pools.finish();
    if (monitor_thread.joinable())
      monitor_thread.join();
    routes = {}; // application handlers may own actors
  }

  const raft_config config;
  const net::access_rules rules;
  const net::node_access node;
  net::probe_cache probes;
  net::cluster_monitor monitor;
  net::copy_registry copies;
  net::route_table routes;
  std::unique_ptr<net::http_port> port;
  net::http_pools pools;
  const net::http_services services{node, probes, monitor, copies, pools, routes, config};
};

} // namespace

failure_or<done> check_http_routes(const raft_config& config, const std::vector<http_route>& routes) {
  if (routes.empty())
    return done{};
  auto table = net::all_routes(nullptr, config, routes);
  return table ? failure_or<done>{done{}} : table.error();
}

bool encrypts_http(const raft_config& config) {
  if (config.http_port == 0)
    return false;
  auto at = net::own_address({config.host, config.http_port}, net::resolve);
  return at && needs_encryption(config.security, *at);
}

failure_or<endpoint> open_http_port(caf::actor_system& system, const raft_actor& node, const raft_config& config,
                                    std::vector<http_route> routes, bool has_private_log,
                                    const std::string& listed_host) {
  auto at = net::own_address({config.host, config.http_port}, net::resolve);
  if (!at)
    return at.error();
  net::port_parts parts;
  if (needs_encryption(config.security, *at)) {
    if (config.security.certificate_file.empty())
      return invalid_argument("http_port is " + std::to_string(config.http_port)
                              + ", and must use TLS here: set certificate_file and private_key_file");
    auto tls = net::tls_factory::load_for_http(config.security);
    if (!tls)
      return tls.error();
    parts.tls = *tls;
  }
  auto users = net::local_users::of(config.security);
  if (!users)
    return users.error();
  if (config.security.credentials_file.empty())
    parts.users = *users;
  auto rules = make_access_rules(config, listed_host, parts.tls != nullptr, system, node);
  if (!rules)
    return rules.error();
  auto server = std::make_shared<http_server>(system, node, config, *std::move(rules));
  auto table = net::all_routes(&server->services, config, std::move(routes), has_private_log);
  if (!table)
    return table.error();
  server->routes = std::move(table).value();
  auto socket = net::listen_at(*at);
  if (!socket)
    return socket.error();
  parts.resources = server->copies.admission = admission_of(&system, node.id());
  parts.counters = node_local<http_counters>(&system, node.id());
  parts.socket = *socket;
  parts.admit = [&all = *server](net::request_head& head, net::presented_credentials proof) {
    return all.routes.admit(head, all.rules, std::move(proof));
  };
  parts.warn = [](const std::string& text) { net::network_log()->warn("HTTP: {}", text); };
  auto port = net::make_http_port(std::move(parts));
  if (!port)
    return port.error();
  server->port = std::move(port).value();
  // The actor system waits for this actor, and therefore for all server threads.
  system.spawn<caf::detached>([server](caf::blocking_actor*) { server->run(); });
  caf::actor_cast<caf::strong_actor_ptr>(node)->get()->attach_functor([weak = std::weak_ptr{server}] {
    if (auto running = weak.lock())
      running->port->stop();
  });
  return *at;
}

} // namespace kommander
