/// Frames as packets of CAF's wire format, without a sender. Links and connections convert them themselves. The way through
/// the broker would wake the middleman's thread for each frame that leaves, and look up the type of each frame that arrives.
#pragma once

#include <optional>

#include "net/codec/frame.hpp"
#include "net/middleman/basp.hpp"
#include "net/middleman/packet_filter.hpp"

#include <caf/io/basp/header.hpp>

namespace kommander::net {

class frame_packets {
public:
  explicit frame_packets(caf::actor_system& system)
    : head_{std::string(packet_header_bytes + basp::dialect.stages_bytes, '\0')
            + cafx::save(&system, caf::make_message(frame{}))} {
    head_.resize(head_.size() - cafx::save(nullptr, frame{}).size());
    head_[0] = static_cast<char>(caf::io::basp::message_type::direct_message);
    put_number(std::span{head_}.subspan(8, 8), caf::make_message_id().integer_value());
  }

  /// Returns the packet that carries `content` to the actor `receiver`.
  [[nodiscard]] cafx::byte_buffer pack(caf::actor_id receiver, const frame& content) const {
    cafx::byte_buffer packet;
    packet.reserve(head_.size() + sizeof(frame) + cluster_id_bytes_max + content.body.size());
    cafx::append(packet, head_);
    append_frame(packet, content);
    put_number(cafx::chars(packet).subspan(size_at, 4), packet.size() - packet_header_bytes);
    put_number(cafx::chars(packet).subspan(receiver_at, 8), receiver);
    return packet;
  }

  /// Returns the frame of a packet that `pack` has made for `receiver`. Unset: any other packet, or an invalid frame.
  [[nodiscard]] std::optional<frame> unpack(caf::actor_id receiver, std::span<const char> header,
                                            std::span<const char> payload) const {
    std::array<char, packet_header_bytes> expected;
    std::copy_n(head_.begin(), expected.size(), expected.begin());
    put_number(std::span{expected}.subspan(size_at, 4), payload.size());
    put_number(std::span{expected}.subspan(receiver_at, 8), receiver);
    auto type = std::string_view{head_}.substr(packet_header_bytes);
    std::string_view text{payload.data(), payload.size()};
    if (!std::ranges::equal(header, expected) || !text.starts_with(type))
      return std::nullopt;
    return read_frame(text.substr(type.size()));
  }

private:
  // Positions in a packet's header.
  static constexpr std::size_t size_at = 4;
  static constexpr std::size_t receiver_at = 24;

  /// The numbers of a packet's header are big-endian.
  static void put_number(std::span<char> field, std::uint64_t number) {
    for (auto byte = field.rbegin(); byte != field.rend(); ++byte, number >>= 8)
      *byte = static_cast<char>(number & 0xff);
  }

  std::string head_; ///< Bytes before each frame, without the size and the receiver.
};

} // namespace kommander::net
