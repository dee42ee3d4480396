/// Writes frames to the middleman's connections, as messages without a sender in CAF's wire format. The way through the
/// broker would wake the middleman's thread for each frame.
#pragma once

#include "net/codec/frame.hpp"
#include "net/middleman/basp.hpp"
#include "net/middleman/scribe.hpp"
#include "net/middleman/system_module.hpp"

#include <caf/io/basp/header.hpp>

namespace kommander::net {

class frame_sender {
public:
  frame_sender(caf::actor_system& system, network_state_ptr state)
    : state_{std::move(state)},
      head_{std::string(packet_header_bytes + basp::dialect.stages_bytes, '\0')
            + cafx::save(&system, caf::make_message(frame{}))} {
    head_.resize(head_.size() - cafx::save(nullptr, frame{}).size());
    head_[0] = static_cast<char>(caf::io::basp::message_type::direct_message);
    put_number(std::span{head_}.subspan(8, 8), caf::make_message_id().integer_value());
  }

  /// Sends a frame to the gateway of another process, through `preferred` if that connection is open. Without any
  /// connection, the frame is lost.
  void send(const caf::strong_actor_ptr& to, const scribe* preferred, frame& content) const {
    auto connection = state_->connections.find_node(to->node(), preferred);
    if (!connection)
      return;
    cafx::byte_buffer packet;
    packet.reserve(head_.size() + sizeof(frame) + cluster_id_bytes_max + content.body.size());
    cafx::append(packet, head_);
    cafx::append_saved(packet, content);
    put_number(cafx::chars(packet).subspan(4, 4), packet.size() - packet_header_bytes);
    put_number(cafx::chars(packet).subspan(24, 8), to->id());
    connection->send_packet(cafx::chars(packet));
  }

private:
  /// The numbers of a packet's header are big-endian.
  static void put_number(std::span<char> field, std::uint64_t number) {
    for (auto byte = field.rbegin(); byte != field.rend(); ++byte, number >>= 8)
      *byte = static_cast<char>(number & 0xff);
  }

  network_state_ptr state_;
  std::string head_; ///< Bytes before each frame, without the size and the receiver.
};

} // namespace kommander::net
