/// Authenticated node that sends messages in the names of others.
#pragma once

#include <mutex>
#include <set>

#include "kommander/transport.hpp"
#include "net/codec/frame.hpp"
#include "net/middleman/system_module.hpp"
#include "tests/unit/net/basp.hpp"
#include "tests/unit/net/layer_socket.hpp"
#include "tests/unit/net/support.hpp"

namespace kommander::test {

/// Nodes that were introduced to a node.
class introductions {
public:
  void into(transport_context& x) {
    x.introduced = [this](const node_info& peer_info) {
      std::lock_guard guard{mutex_};
      all_.insert(peer_info.id);
    };
  }

  std::set<raft_id> ids() {
    std::lock_guard guard{mutex_};
    return all_;
  }

private:
  std::mutex mutex_;
  std::set<raft_id> all_;
};

/// Uses CAF's protocol on an open layer.
class impostor {
public:
  explicit impostor(layer_socket& socket) : socket_{socket} {
    auto header = socket_.receive(caf::io::basp::header_size);
    caf::io::basp::header parsed;
    if (!cafx::load(&system_, header, parsed))
      return;
    auto payload = socket_.receive(parsed.payload_len);
    caf::node_id server;
    std::vector<std::string> applications;
    if (!cafx::load(&system_, payload, server, applications, gateway_))
      return;
    accepted_ =
      socket_.send(writer_.packet(basp_type::client_handshake, writer_.bytes_of(net::make_unique_node_id(""))));
  }

  /// True if the node has sent the id of its gateway.
  [[nodiscard]] bool accepted() const {
    return accepted_;
  }

  void say_hello(raft_id in_the_name_of, raft_id to) {
    frame x;
    x.cluster = "test";
    x.sender = in_the_name_of;
    x.receiver = to;
    x.epoch = 7;
    x.sequence = 1;
    x.kind = net::frame_kind::hello;
    x.body = bytes{net::encode_introduction({"127.0.0.1", 1})};
    socket_.send(writer_.message(gateway_, writer_.content(caf::make_message(x))));
  }

private:
  layer_socket& socket_;
  network_config config_;
  caf::actor_system system_{config_};
  basp_writer writer_{system_};
  caf::actor_id gateway_ = 0;
  bool accepted_ = false;
};

} // namespace kommander::test
