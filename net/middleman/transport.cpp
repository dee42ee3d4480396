#include <mutex>

#include "net/link/link_protocol.hpp"
#include "net/middleman/gateway.hpp"
#include "net/middleman/peer_link_actor.hpp"
#include "net/middleman/port.hpp"
#include "net/middleman/socket.hpp"
#include "net/security/factory.hpp"

namespace kommander {

namespace {

using namespace net;

/// Size of a frame's other fields, and of CAF's type names.
constexpr std::size_t frame_overhead_bytes = 1024;

socket_limits limits_of(const transport_context& context, caf::actor_id gateway_id) {
  socket_limits limits;
  limits.payload_bytes_max = context.frame_bytes_max + frame_overhead_bytes;
  // A correct link is stopped by its send window long before this limit.
  limits.unsent_bytes_max =
    2 * (context.link_window_bytes + link_protocol_limits{}.control_bytes) + context.frame_bytes_max;
  limits.connections_max = context.connections_max;
  limits.handshake_timeout = context.handshake_timeout;
  limits.idle_timeout = 3 * link_timeout;
  limits.takeover_timeout = takeover_timeout;
  limits.destination = gateway_id;
  limits.content_types.emplace(frame_content_type);
  limits.requires_authentication = context.security.mode != auth_mode::disabled;
  limits.handshakes_per_second = context.handshakes_per_second;
  limits.handshake_burst = 4 * context.handshakes_per_second;
  return limits;
}

class middleman_transport_impl final : public transport {
public:
  explicit middleman_transport_impl(resolver look_up) {
    settings_.look_up = std::move(look_up);
  }

  ~middleman_transport_impl() override {
    middleman_transport_impl::stop();
  }

  failure_or<endpoint> start(caf::actor_system& system, transport_context context) override;
  peer_link open_link(const node_info& peer, bool introduces_itself) override;
  void identify(const endpoint& where, std::function<void(raft_id)> callback) override;
  void stop() override;

  certificate_validity own_certificate() override {
    std::lock_guard guard{mutex_};
    if (!settings_.limits || !settings_.limits->layers)
      return {};
    auto [begin, end] = settings_.limits->layers->own_validity();
    return {begin, end, settings_.limits->layers->reload_problem()};
  }

private:
  failure_or<endpoint> open(caf::actor_system& system, network_access access, transport_context context);

  caf::actor_system* system_ = nullptr;
  std::mutex mutex_; ///< Protects changes of `settings_`, and `identify`.
  link_settings settings_;
  std::shared_ptr<open_port> port_;
};

failure_or<endpoint> middleman_transport_impl::start(caf::actor_system& system, transport_context context) {
  if (port_)
    return invalid_argument("the transport has already been started, at " + to_string(port_->where()));
  auto access = access_network(system);
  if (!access.ok())
    return access.error();
  context.self.id = without_disk(context.self.id); // the disk number travels in the identity
  auto state = access->state;
  if (state->has_node.exchange(true))
    return invalid_argument(
      "this actor system already runs a node. CAF would give both the same identity, and other nodes would reject one "
      "of them: start each node in an actor system of its own, or stop the first one before");
  auto where = open(system, std::move(*access), std::move(context));
  if (!where.ok())
    state->has_node = false;
  return where;
}

failure_or<endpoint> middleman_transport_impl::open(caf::actor_system& system, network_access access,
                                                    transport_context context) {
  if (context.name_of)
    cache_node_name(context.name_of(context.self.id));
  auto own = context.self.address;
  if (!context.listen_host.empty())
    own.host = context.listen_host;
  auto at = own_address(own, settings_.look_up);
  if (!at.ok())
    return at.error();
  if (at->host != own.host)
    network_log()->info("the host name {} is resolved to {}{}", own.host, at->host,
                        is_loopback(at->host) ? ", which other machines cannot reach" : "");
  auto secured = make_layer_factory(context.security, {layer_purpose::nodes, context.self.id, context.cluster_id, *at});
  if (!secured.ok())
    return secured.error();
  auto node_gateway = spawn_gateway(system, context);
  auto limits = limits_of(context, node_gateway.id());
  limits.layers = secured->layers;
  limits.users = secured->users;
  auto port =
    open_port::open(system, *at, caf::actor_cast<caf::strong_actor_ptr>(node_gateway), gateway_interface(), limits);
  if (!port.ok()) {
    caf::anon_send_exit(node_gateway, caf::exit_reason::user_shutdown);
    return port.error();
  }
  std::lock_guard guard{mutex_};
  system_ = &system;
  port_ = *port;
  log_protection(*secured, "the Raft port at " + to_string(port_->where()));
  context.self.address.port = port_->where().port;
  settings_.context = std::move(context);
  settings_.access = std::move(access);
  settings_.gateway = caf::actor_cast<caf::strong_actor_ptr>(node_gateway);
  settings_.limits = std::make_shared<const socket_limits>(limits);
  return settings_.context.self.address;
}

peer_link middleman_transport_impl::open_link(const node_info& peer, bool introduces_itself) {
  auto settings = settings_;
  settings.peer = {without_disk(peer.id), peer.address};
  if (settings.context.name_of)
    cache_node_name(settings.context.name_of(peer.id));
  settings.dials = introduces_itself || settings.context.self.id < settings.peer.id;
  return spawn_peer_link(*system_, std::move(settings));
}

void middleman_transport_impl::identify(const endpoint& where, std::function<void(raft_id)> callback) {
  std::unique_lock guard{mutex_};
  if (!settings_.gateway) {
    guard.unlock();
    return callback({});
  }
  auto settings = settings_;
  settings.peer = {{}, where};
  spawn_id_probe(*system_, std::move(settings), std::move(callback));
}

void middleman_transport_impl::stop() {
  if (!port_)
    return;
  port_->close();
  if (!settings_.access.state->stopped)
    caf::anon_send_exit(caf::actor_cast<caf::actor>(settings_.gateway), caf::exit_reason::user_shutdown);
  port_ = nullptr;
  settings_.access.state->has_node = false;
  std::lock_guard guard{mutex_};
  settings_ = {};
}

} // namespace

void transport::identify(const endpoint&, std::function<void(raft_id)> callback) {
  callback({});
}

transport_ptr net::make_middleman_transport(resolver look_up) {
  return std::make_shared<middleman_transport_impl>(std::move(look_up));
}

transport_ptr middleman_transport() {
  return net::make_middleman_transport(net::resolve);
}

} // namespace kommander
