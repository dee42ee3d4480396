/// Peer with a correct handshake. Its further behaviour is up to the test.
#pragma once

#include <thread>

#include <caf/io/basp/version.hpp>

#include "net/codec/frame.hpp"
#include "net/middleman/gateway.hpp"
#include "net/middleman/system_module.hpp"
#include "tests/unit/net/basp.hpp"

namespace kommander::test {

class fake_peer {
public:
  explicit fake_peer(caf::actor_system& system, raft_id self) : system_{system}, writer_{system}, self_{self} {
    // nop
  }

  node_info info() const {
    return {self_, listener_.where()};
  }

  /// Accepts a connection and sends a handshake. The connection stays open until the next call or the end.
  void accept() {
    socket_ = std::make_unique<raw_socket>(listener_.accept());
    auto payload = writer_.bytes_of(net::make_unique_node_id(""), std::vector<std::string>{"generic-caf-app"},
                                    caf::actor_id{5}, net::gateway_interface());
    socket_->send(writer_.packet(basp_type::server_handshake, payload, caf::io::basp::version));
  }

  /// Accepts a connection without a response, and waits until the other side closes it. False if it does not.
  bool accept_in_silence() {
    raw_socket socket{listener_.accept()};
    return socket.await_close();
  }

  /// Reads up to the next frame. One of kind `rejection` without a cluster means that the connection has ended.
  frame read_frame() {
    for (;;) {
      auto head = socket_->receive(caf::io::basp::header_size);
      caf::io::basp::header header;
      frame nothing;
      nothing.kind = net::frame_kind::rejection;
      if (!cafx::load(&system_, head, header))
        return nothing;
      auto payload = socket_->receive(header.payload_len);
      if (header.operation != basp_type::direct_message || !payload.starts_with(writer_.content_of<frame>("")))
        continue;
      if (header.source_actor != 0)
        gateway_ = header.source_actor;
      caf::message content;
      if (!cafx::load(&system_, std::span{payload}.subspan(net::basp::dialect.stages_bytes), content)
          || !content.match_elements<frame>())
        return nothing;
      return content.get_as<frame>(0);
    }
  }

  /// Responds to `hello`.
  void welcome(const frame& hello) {
    frame x;
    x.cluster = hello.cluster;
    x.sender = self_;
    x.receiver = hello.sender;
    x.epoch = hello.epoch;
    x.sequence = 1;
    x.kind = net::frame_kind::welcome;
    x.body = bytes{net::encode_introduction(listener_.where())};
    socket_->send(writer_.message(gateway_, writer_.content(caf::make_message(x))));
  }

  void reject(const frame& hello, std::string reason) {
    transport_context node;
    node.self = info();
    node.cluster_id = "other";
    auto response = net::rejection_for(hello, node, std::move(reason));
    socket_->send(writer_.message(gateway_, writer_.content(caf::make_message(response))));
  }

  void close() {
    socket_.reset();
  }

  /// Sends `message` in the frame after the welcome, in twelve parts with a pause after each.
  void trickle(const frame& hello, const raft_message& message, std::chrono::milliseconds pause) {
    frame x{.cluster = hello.cluster,
            .sender = self_,
            .receiver = hello.sender,
            .epoch = hello.epoch,
            .sequence = 2,
            .kind = net::frame_kind::data,
            .body = pack_messages({message})};
    auto packet = writer_.message(gateway_, writer_.content(caf::make_message(x)));
    for (std::size_t at = 0, step = packet.size() / 12 + 1; at < packet.size(); at += step) {
      socket_->send(packet.substr(at, step));
      std::this_thread::sleep_for(pause); // the speed of the wire
    }
  }

private:
  caf::actor_system& system_;
  basp_writer writer_;
  raft_id self_;
  raw_listener listener_;
  std::unique_ptr<raw_socket> socket_;
  caf::actor_id gateway_ = 0;
};

} // namespace kommander::test
