// A node's client port, and the client side that connects to it.
#include "kommander/raft.hpp"

#include <algorithm>
#include <future>
#include <memory>

#include "actors/common/node_local.hpp"
#include "net/discovery/resolve.hpp"
#include "net/middleman/client_guard.hpp"
#include "net/middleman/port.hpp"
#include "net/middleman/socket.hpp"
#include "net/security/factory.hpp"

namespace kommander {

namespace {

net::socket_limits limits_of(const client_port_limits& port_limits, caf::actor_id node) {
  net::socket_limits limits;
  limits.peers = net::peer_role::client;
  limits.payload_bytes_max = port_limits.request_bytes_max;
  limits.handshake_timeout = port_limits.handshake_timeout;
  limits.takeover_timeout = std::chrono::hours{1}; // clients may be silent for a long time
  limits.destination = node;
  limits.content_types = net::client_request_types();
  limits.handshakes_per_second = port_limits.handshakes_per_second;
  limits.handshake_burst = 4 * port_limits.handshakes_per_second;
  return limits;
}

net::socket_limits_ptr client_limits(std::chrono::milliseconds timeout, net::layer_factory_ptr layers,
                                     const client_security& own, const endpoint& where) {
  net::socket_limits limits;
  limits.peers = net::peer_role::server;
  limits.payload_bytes_max = net::response_bytes_max;
  limits.handshake_timeout = timeout;
  limits.any_destination = true;
  limits.layers = std::move(layers);
  limits.content_types = net::client_response_types();
  limits.token = own.token;
  limits.purpose = to_string(where) + '\n' + own.token + '\n' + own.security.certificate_file;
  return std::make_shared<const net::socket_limits>(std::move(limits));
}

failure cannot_connect(const endpoint& node, const std::string& reason) {
  return {status::errored, "cannot connect to " + to_string(node) + ": " + reason};
}

/// Waits until the network thread has run all previously posted tasks. Returns false on timeout.
bool await_network(const net::network_access& access, std::chrono::milliseconds timeout) {
  auto passed = std::make_shared<std::promise<void>>();
  auto done = passed->get_future();
  access.loop->post([passed] { passed->set_value(); });
  return done.wait_for(timeout) == std::future_status::ready;
}

/// Waits until CAF has cleaned up lost connections. CAF kills their proxies, notifies monitors, and only then posts a
/// task that removes the proxies by id. A new connection to the same node reuses that id, so the task would kill its
/// proxy. The first wait covers the posting, the second the task itself.
bool await_connection_cleanup(const net::network_access& access, std::chrono::milliseconds timeout) {
  return await_network(access, timeout) && await_network(access, timeout);
}

using std::chrono::steady_clock;

std::chrono::milliseconds time_left(steady_clock::time_point end) {
  return std::max(std::chrono::ceil<std::chrono::milliseconds>(end - steady_clock::now()),
                  std::chrono::milliseconds{1});
}

/// Resolves `host` on another thread.
net::resolution addresses_of(caf::scoped_actor& self, const std::string& host, steady_clock::time_point end) {
  if (!net::needs_lookup(host))
    return {true, {host}, {}};
  net::resolution found;
  self->request(net::spawn_lookup(self->system(), net::resolve), time_left(end), net::look_up{host})
    .receive([&](const net::resolution& response) { found = response; },
             [&](const caf::error&) { found.problem = "host name '" + host + "' was not resolved in time"; });
  return found;
}

failure_or<raft_actor> connect_to(caf::scoped_actor& self, const net::network_access& access,
                                  const net::dial_target& target, const net::socket_limits_ptr& limits,
                                  std::chrono::milliseconds timeout) {
  auto& system = self->system();
  if (!await_connection_cleanup(access, timeout))
    return cannot_connect(target.where, "the network thread is not responding");
  auto connection = net::dial(access, target, limits);
  if (!connection.ok())
    return connection.error();
  auto end = steady_clock::now() + timeout;
  auto is_interrupted = false;
  failure_or<raft_actor> response = cannot_connect(target.where, "no response");
  self->request(access.broker, timeout, caf::connect_atom_v, caf::io::scribe_ptr{*connection}, target.where.port)
    .receive(
      [&](const caf::node_id&, const caf::strong_actor_ptr& actor, const std::set<std::string>& interface) {
        // Another release may support more or fewer requests. It responds to an unknown one with an error.
        if (actor && std::ranges::includes(interface, system.message_types<log_actor>()))
          response = caf::actor_cast<raft_actor>(actor);
        else
          response = cannot_connect(target.where, "this is not the client port of a Kommander node of this version");
      },
      [&](const caf::error& error) {
        is_interrupted = error == caf::sec::connection_timeout; // in CAF 1.x, each heartbeat aborts pending connects
        if (error == caf::sec::request_timeout)
          response =
            cannot_connect(target.where, "no response within " + std::to_string(timeout.count())
                                           + " ms. An HTTP port behaves like this: use the client port, usually 7101");
        else
          response = cannot_connect(target.where, (*connection)->explain(error));
      });
  if (!response.ok())
    (*connection)->disconnect();
  return is_interrupted ? connect_to(self, access, target, limits, time_left(end)) : response;
}

/// Picks up credential changes while no requests arrive. Stop the actor with an exit message.
caf::actor spawn_credential_reloader(caf::actor_system& system, std::shared_ptr<net::access_control> access) {
  return system.spawn([access](caf::event_based_actor* self) -> caf::behavior {
    cafx::use_library_handlers(self);
    if (access->has_file())
      self->send(self, caf::tick_atom_v);
    return {[self, access](caf::tick_atom) {
      access->refresh();
      self->delayed_send(self, net::access_control::reload_interval, caf::tick_atom_v);
    }};
  });
}

} // namespace

failure_or<endpoint> publish_client_port(caf::actor_system& system, const raft_actor& node, const endpoint& where,
                                         const client_port_limits& limits, const client_security& security) {
  if (!node)
    return invalid_argument("a client port needs a raft actor, but the handle is empty");
  auto at = net::own_address(where, net::resolve);
  if (!at.ok())
    return at.error();
  auto secured =
    net::make_layer_factory(security.security, {net::layer_purpose::clients, security.node, security.cluster_id, *at});
  if (!secured.ok())
    return secured.error();
  auto access = net::access_control::open(security.security, audit_trail_of(&system, node.id()),
                                          node_local<cluster_format>(&system, node.id()));
  if (!access)
    return access.error();
  auto rules = limits_of(limits, node.id());
  rules.layers = secured->layers;
  rules.users = secured->users;
  rules.resources = admission_of(&system, node.id());
  auto shared = std::make_shared<const net::guard_rules>(net::guard_rules{
    caf::actor_cast<caf::weak_actor_ptr>(node), *access, security.confine, security.audit_worker, rules.resources});
  rules.admit = [&system, shared](net::presented_credentials proof, std::function<void()> close) {
    return net::spawn_client_guard(system, shared, std::move(proof), std::move(close));
  };
  auto published = caf::actor_cast<caf::strong_actor_ptr>(node);
  auto port = net::open_port::open(system, *at, published, system.message_types(node), rules);
  if (!port.ok())
    return port.error();
  auto found = (*port)->where();
  net::log_protection(*secured, "the client port at " + to_string(found));
  published->get()->attach_functor([port = *port, refresher = spawn_credential_reloader(system, *access)] {
    port->close();
    caf::anon_send_exit(refresher, caf::exit_reason::user_shutdown);
  });
  return found;
}

failure_or<raft_actor> connect(caf::actor_system& system, const endpoint& node, std::chrono::milliseconds timeout,
                               const client_security& security) {
  if (auto allowed = cafx::may_block("connect", "use spawn_client"); !allowed)
    return allowed.error();
  if (security.token.size() > net::token_bytes_max)
    return invalid_argument("the token has " + std::to_string(security.token.size()) + " bytes, but may have "
                            + std::to_string(net::token_bytes_max) + ": name the right file");
  auto access = net::access_network(system);
  if (!access.ok())
    return access.error();
  auto end = steady_clock::now() + timeout;
  caf::scoped_actor self{system};
  auto found = addresses_of(self, node.host, end);
  failure_or<raft_actor> response = cannot_connect(node, found.problem);
  auto untried = found.hosts.size();
  for (const auto& host : found.hosts) {
    endpoint where{host, node.port}; // the need for TLS depends on the address, not on the name
    auto secured = net::make_layer_factory(
      security.security, {net::layer_purpose::clients, {}, security.cluster_id, where, false, !security.token.empty()});
    if (!secured.ok())
      return secured.error();
    auto attempt_timeout = time_left(end) / untried--; // a silent address must leave time for the others
    response = connect_to(self, *access, {where, node.host, security.node},
                          client_limits(timeout, secured->layers, security, where), attempt_timeout);
    if (response.ok())
      break;
  }
  return response;
}

} // namespace kommander
