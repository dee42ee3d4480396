#include "net/link/outbox.hpp"

#include "net/codec/message_codec.hpp"

namespace kommander::net {

void outbox::push(raft_message&& message) {
  auto weight = message.weight();
  // An empty append still names the preceding entry. If it overtook that entry, the follower would reject it.
  auto control = message.is_control() && !std::holds_alternative<append_request>(message.body);
  auto& bytes = control ? control_bytes_ : entry_bytes_;
  auto bytes_max = control ? limits_.control_bytes_max : limits_.queue_bytes_max;
  // The last message may exceed the queue limit. Otherwise a large one would never fit.
  if (weight >= limits_.message_bytes_max || bytes >= bytes_max || !retransmits_.admit(message, weight)) {
    ++dropped_messages_;
    return;
  }
  bytes += weight;
  (control ? control_queue_ : entry_queue_).push_back({++last_enqueue_sequence_, weight, std::move(message)});
}

std::optional<outgoing_body> outbox::next(bool entries, bool control, std::size_t body_bytes) {
  body_bytes_max_ = std::min(body_bytes, limits_.frame_bytes_max);
  entries = entries && control;
  if (!fragmented_body_.empty() && (control_queue_.empty() || !control))
    return entries ? std::optional{take_fragment()} : std::nullopt;
  // Other entries must not overtake a fragmented message.
  auto content = control ? encode_batch(entries && fragmented_body_.empty()) : std::string{};
  if (content.empty())
    return std::nullopt;
  if (content.size() <= (entries && fragmented_body_.empty() ? body_bytes_max_ : limits_.frame_bytes_max)) {
    sent_bytes_ += content.size();
    return outgoing_body{std::move(content), 0, 0};
  }
  fragmented_body_ = std::move(content);
  fragment_offset_ = 0;
  return take_fragment();
}

void outbox::clear() {
  dropped_messages_ += entry_queue_.size() + control_queue_.size() + (fragmented_body_.empty() ? 0 : 1);
  entry_queue_.clear();
  control_queue_.clear();
  entry_bytes_ = 0;
  control_bytes_ = 0;
  retransmits_ = {};
  fragmented_body_ = {};
  fragment_offset_ = 0;
}

/// Returns the queue with the older message, or the control queue if the backlog exceeds one body.
ring_queue<outbox::queued_message>* outbox::pick_queue(bool entries) {
  if (!entries || entry_queue_.empty())
    return control_queue_.empty() ? nullptr : &control_queue_;
  if (control_queue_.empty())
    return &entry_queue_;
  auto has_backlog = entry_bytes_ + control_bytes_ > body_bytes_max_;
  return has_backlog || control_queue_.front().arrival < entry_queue_.front().arrival ? &control_queue_ : &entry_queue_;
}

/// Encodes as many messages as fit into one body. A message that is too large for a body is encoded alone.
std::string outbox::encode_batch(bool entries) {
  std::string body;
  body.reserve(std::min(body_bytes_max_, control_bytes_ + (entries ? entry_bytes_ : 0) + 1));
  std::size_t count = 0;
  while (auto* queue = pick_queue(entries)) {
    auto& oldest = queue->front();
    if (!body.empty() && (body.size() + oldest.weight > body_bytes_max_ || count == messages_per_body_max))
      break;
    ++count;
    encode_message(body, oldest.message, format_);
    retransmits_.on_sent(oldest.message, oldest.weight, sent_bytes_ + body.size());
    (queue == &control_queue_ ? control_bytes_ : entry_bytes_) -= oldest.weight;
    queue->pop_front();
  }
  return body;
}

outgoing_body outbox::take_fragment() {
  auto n = std::min(body_bytes_max_, fragmented_body_.size() - fragment_offset_);
  sent_bytes_ += n;
  outgoing_body part{fragmented_body_.substr(fragment_offset_, n), fragment_offset_, fragmented_body_.size()};
  fragment_offset_ += n;
  if (fragment_offset_ == fragmented_body_.size()) {
    fragmented_body_ = {};
    fragment_offset_ = 0;
  }
  return part;
}

} // namespace kommander::net
