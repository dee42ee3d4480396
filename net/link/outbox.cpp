#include "net/link/outbox.hpp"

#include "net/codec/message_codec.hpp"

namespace kommander::net {

void outbox::push(raft_message&& message) {
  auto weight = message.weight();
  // An append without entries names the entry before it. If it passed that entry, the follower would refuse it.
  auto control = message.is_control() && !std::holds_alternative<append_request>(message.body);
  auto& bytes = control ? control_bytes_ : entry_bytes_;
  auto bytes_max = control ? limits_.control_bytes_max : limits_.queue_bytes_max;
  // The last message may exceed the queue's limit. Otherwise a large one would never find room.
  if (weight >= limits_.message_bytes_max || bytes >= bytes_max || !repeats_.admit(message, weight)) {
    ++dropped_;
    return;
  }
  bytes += weight;
  (control ? control_ : entries_).push_back({++arrivals_, weight, std::move(message)});
}

std::optional<outgoing_body> outbox::next(bool entries, bool control, std::size_t body_bytes) {
  body_bytes_ = std::min(body_bytes, limits_.frame_bytes_max);
  entries = entries && control;
  if (!rest_.empty() && (control_.empty() || !control))
    return entries ? std::optional{take_fragment()} : std::nullopt;
  // Other entries must not overtake a message that is sent in parts.
  auto content = control ? gather(entries && rest_.empty()) : std::string{};
  if (content.empty())
    return std::nullopt;
  if (content.size() <= (entries && rest_.empty() ? body_bytes_ : limits_.frame_bytes_max)) {
    taken_bytes_ += content.size();
    return outgoing_body{std::move(content), 0, 0};
  }
  rest_ = std::move(content);
  rest_offset_ = 0;
  return take_fragment();
}

void outbox::clear() {
  dropped_ += entries_.size() + control_.size() + (rest_.empty() ? 0 : 1);
  entries_.clear();
  control_.clear();
  entry_bytes_ = 0;
  control_bytes_ = 0;
  repeats_ = {};
  rest_ = {};
  rest_offset_ = 0;
}

/// Returns the queue of the older message, or the control queue if more messages wait than one body holds.
ring_queue<outbox::waiting>* outbox::pick(bool entries) {
  if (!entries || entries_.empty())
    return control_.empty() ? nullptr : &control_;
  if (control_.empty())
    return &entries_;
  auto crowded = entry_bytes_ + control_bytes_ > body_bytes_;
  return crowded || control_.front().arrival < entries_.front().arrival ? &control_ : &entries_;
}

/// Encodes as many messages as fit into one body. A message that is too large for a body is encoded alone.
std::string outbox::gather(bool entries) {
  std::string body;
  body.reserve(std::min(body_bytes_, control_bytes_ + (entries ? entry_bytes_ : 0) + 1));
  std::size_t count = 0;
  while (auto* queue = pick(entries)) {
    auto& oldest = queue->front();
    if (!body.empty() && (body.size() + oldest.weight > body_bytes_ || count == messages_per_body_max))
      break;
    ++count;
    encode_message(body, oldest.message, format_);
    repeats_.leaves(oldest.message, oldest.weight, taken_bytes_ + body.size());
    (queue == &control_ ? control_bytes_ : entry_bytes_) -= oldest.weight;
    queue->pop_front();
  }
  return body;
}

outgoing_body outbox::take_fragment() {
  auto n = std::min(body_bytes_, rest_.size() - rest_offset_);
  taken_bytes_ += n;
  outgoing_body part{rest_.substr(rest_offset_, n), rest_offset_, rest_.size()};
  rest_offset_ += n;
  if (rest_offset_ == rest_.size()) {
    rest_ = {};
    rest_offset_ = 0;
  }
  return part;
}

} // namespace kommander::net
