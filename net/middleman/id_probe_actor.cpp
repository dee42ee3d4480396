#include "net/middleman/peer_link_actor.hpp"

#include <utility>

#include "actors/caf/monitor.hpp"
#include "actors/common/entropy.hpp"
#include "net/log.hpp"

namespace kommander::net {

struct probe_timeout {};
struct redial_probe {};

} // namespace kommander::net

KOMMANDER_LOCAL_MESSAGE(20'500, kommander::net::probe_timeout)
KOMMANDER_LOCAL_MESSAGE(20'501, kommander::net::redial_probe)

namespace kommander::net {

namespace {

/// A retry is needed because CAF also drops this connection's proxies when another one to the same node closes.
constexpr std::chrono::milliseconds redial_delay{100};

using id_probe_actor = cafx::typed<void(frame), void(probe_timeout), void(redial_probe)>;

class id_probe_impl final : public id_probe_actor::base {
public:
  id_probe_impl(caf::actor_config& config, link_settings settings, std::function<void(raft_id)> callback)
    : id_probe_actor::base{config},
      settings_{std::move(settings)},
      callback_{std::move(callback)} {}

  const char* name() const override {
    return "id_probe";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    set_down_handler([this](const caf::down_msg& message) { on_down(message); });
    cafx::monitor_until_exit(this, settings_.gateway);
    cafx::enqueue(settings_.gateway, ctrl(), caf::make_message(attach_probe{epoch_}), context());
    delayed_send(this, settings_.context.connect_timeout + settings_.context.handshake_timeout, probe_timeout{});
    dial();
    return {
      [this](const frame& response) {
        auto is_ours = response.version == protocol_version && response.cluster == settings_.context.cluster_id;
        finish(is_ours ? response.sender : raft_id{}, "it responded");
      },
      [this](probe_timeout) { finish({}, "no response in time"); },
      [this](redial_probe) { dial(); },
    };
  }

  void on_exit() override {
    if (connection_)
      connection_->disconnect();
    connection_ = nullptr;
    remote_ = nullptr;
    if (auto callback = std::exchange(callback_, nullptr))
      callback({});
    settings_ = {}; // the network thread must not destroy application objects
  }

private:
  void on_down(const caf::down_msg& message) {
    if (message.source == caf::actor_cast<caf::actor_addr>(settings_.gateway))
      return finish({}, "this node's port is closed");
    if (connection_)
      connection_->disconnect();
    connection_ = nullptr;
    remote_ = nullptr;
    delayed_send(this, redial_delay, redial_probe{});
  }

  void dial() {
    find_addresses(this, settings_.look_up, settings_.peer.address.host,
                   [this](const resolution& found) { connect_to(found); });
  }

  void connect_to(const resolution& found) {
    if (found.hosts.empty())
      return finish({}, found.problem);
    const auto& [host, port] = settings_.peer.address;
    auto connection = net::dial(settings_.access, {{found.hosts.front(), port}, host, {}}, settings_.limits);
    if (!connection.ok())
      return send(this, probe_timeout{}); // `end` must not run before the actor has its behavior
    connection_ = *connection;
    // No timeout: the request fails when the connection closes, and this actor closes it in time.
    request(settings_.access.broker, caf::infinite, caf::connect_atom_v, caf::io::scribe_ptr{connection_}, port)
      .then(
        [this](const caf::node_id&, const caf::strong_actor_ptr& remote, const std::set<std::string>& interface) {
          if (!remote || interface != gateway_interface())
            return finish({}, "no Kommander node is listening on this port");
          send_hello(remote);
        },
        [this, dialed = connection_](const caf::error& error) {
          finish({}, "cannot connect: " + dialed->explain(error));
        });
  }

  void send_hello(const caf::strong_actor_ptr& remote) {
    remote_ = remote;
    monitor(remote_);
    frame hello;
    hello.cluster = settings_.context.cluster_id;
    hello.sender = settings_.context.self.id;
    hello.receiver = any_node;
    hello.epoch = epoch_;
    hello.sequence = 1;
    hello.kind = frame_kind::hello;
    hello.body = bytes{encode_introduction(settings_.context.self.address, {}, settings_.context.node_name)};
    cafx::enqueue(remote_, settings_.gateway, caf::make_message(std::move(hello)), context());
  }

  void finish(raft_id found, const std::string& reason) {
    if (auto callback = std::exchange(callback_, nullptr)) {
      network_log()->debug("the node at {} is {}; {}", to_string(settings_.peer.address), to_string(found), reason);
      callback(found);
    }
    quit();
  }

  link_settings settings_;
  std::function<void(raft_id)> callback_; ///< Null once called.
  std::uint64_t epoch_ = random_nonzero();
  scribe_handle connection_;
  caf::strong_actor_ptr remote_; ///< Gateway of the other node.
};

} // namespace

void spawn_id_probe(caf::actor_system& system, link_settings settings, std::function<void(raft_id)> callback) {
  system.spawn<id_probe_impl>(std::move(settings), std::move(callback));
}

} // namespace kommander::net
