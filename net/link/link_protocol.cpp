#include "net/link/link_protocol.hpp"

#include "net/codec/message_codec.hpp"

namespace kommander::net {

link_protocol::link_protocol(std::string cluster, raft_id self, raft_id peer, const link_protocol_limits& limits)
  : cluster_{std::move(cluster)},
    self_{self},
    peer_{peer},
    limits_{limits} {
  // nop
}

void link_protocol::begin(std::uint64_t epoch) {
  epoch_ = epoch;
  sent_frames_ = 0;
  sent_bytes_ = 0;
  acked_bytes_ = 0;
  received_frames_ = 0;
  received_bytes_ = 0;
  last_ack_sent_bytes_ = 0;
  reassembly_buffer_ = {};
}

frame link_protocol::make_frame(frame_kind kind, outgoing_body content) {
  frame next;
  next.cluster = cluster_;
  next.sender = self_;
  next.receiver = peer_;
  next.epoch = epoch_;
  next.sequence = ++sent_frames_;
  next.kind = kind;
  next.acked = received_bytes_;
  next.fragment_offset = content.fragment_offset;
  next.fragment_total = content.fragment_total;
  next.body = bytes{std::move(content.content)};
  sent_bytes_ += next.body.size();
  last_ack_sent_bytes_ = received_bytes_;
  return next;
}

frame_verdict link_protocol::receive(const frame& received, std::vector<raft_message>& out) {
  if (received.epoch != epoch_ || received.sequence <= received_frames_)
    return frame_verdict::ignored;
  if (received.sequence != received_frames_ + 1)
    return reject("frame " + std::to_string(received.sequence) + " arrived instead of frame "
                  + std::to_string(received_frames_ + 1));
  if (received.acked < acked_bytes_ || received.acked > sent_bytes_)
    return reject("the peer acknowledges " + std::to_string(received.acked) + " bytes, but only "
                  + std::to_string(sent_bytes_) + " were sent");
  if (received.body.size() > limits_.frame_bytes_max)
    return reject("a body has " + std::to_string(received.body.size()) + " bytes, but the maximum is "
                  + std::to_string(limits_.frame_bytes_max));
  received_frames_ = received.sequence;
  acked_bytes_ = received.acked;
  received_bytes_ += received.body.size();
  switch (received.kind) {
    case frame_kind::data: return receive_body(received.body, out);
    case frame_kind::fragment: return receive_fragment(received, out);
    default: return frame_verdict::accepted;
  }
}

frame_verdict link_protocol::receive_body(const bytes& body, std::vector<raft_message>& out) {
  auto messages = decode_messages(body, from_, to_, &body_budget_);
  if (!messages.ok())
    return reject(messages.error().message);
  if (out.empty())
    out = std::move(*messages);
  else
    out.insert(out.end(), std::make_move_iterator(messages->begin()), std::make_move_iterator(messages->end()));
  return frame_verdict::accepted;
}

frame_verdict link_protocol::receive_fragment(const frame& part, std::vector<raft_message>& out) {
  if (part.fragment_total > limits_.message_bytes_max)
    return reject("a message has " + std::to_string(part.fragment_total) + " bytes, but the maximum is "
                  + std::to_string(limits_.message_bytes_max));
  if (part.fragment_offset != reassembly_buffer_.size())
    return reject("a fragment for offset " + std::to_string(part.fragment_offset) + " arrived instead of offset "
                  + std::to_string(reassembly_buffer_.size()));
  // Allocate only for the bytes received, not for the announced size.
  reassembly_buffer_.append(part.body.view());
  if (reassembly_buffer_.size() < part.fragment_total)
    return frame_verdict::accepted;
  bytes whole{std::exchange(reassembly_buffer_, {})};
  return receive_body(whole, out);
}

frame_verdict link_protocol::reject(std::string reason) {
  violation_ = std::move(reason);
  return frame_verdict::violation;
}

} // namespace kommander::net
