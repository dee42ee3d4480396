#include "net/link/send_queue.hpp"

#include "net/codec/message_codec.hpp"

namespace kommander::net {

namespace {

/// Size from which a response goes to the bulk queue.
constexpr std::size_t bulk_response_bytes = std::size_t{64} << 10;

} // namespace

send_queue::message_queue& send_queue::queue_for(const raft_message& message) {
  if (const auto* response = std::get_if<node_response>(&message.body))
    return response->body.size() >= bulk_response_bytes ? bulk_ : entries_;
  // An empty append still names the preceding entry. If it overtook that entry, the follower would reject it.
  return message.is_control() && !std::holds_alternative<append_request>(message.body) ? control_ : entries_;
}

void send_queue::push(raft_message&& message) {
  auto weight = message.weight();
  auto& queue = queue_for(message);
  auto bytes_max = &queue == &control_ ? limits_.control_bytes_max : limits_.queue_bytes_max;
  // The last message may exceed the queue limit. Otherwise a large one would never fit.
  if (weight >= limits_.message_bytes_max || queue.weight >= bytes_max || !retransmits_.admit(message, weight)) {
    ++dropped_messages_;
    return;
  }
  queue.weight += weight;
  queue.messages.push_back({++last_enqueue_sequence_, weight, std::move(message)});
}

std::optional<outgoing_body> send_queue::next(bool entries, bool control, std::size_t body_bytes) {
  body_bytes_max_ = std::min(body_bytes, limits_.frame_bytes_max);
  entries = entries && control;
  if (!fragmented_body_.empty() && (control_.empty() || !control))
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

void send_queue::clear() {
  dropped_messages_ += fragmented_body_.empty() ? 0 : 1;
  for (auto* queue : {&entries_, &bulk_, &control_}) {
    dropped_messages_ += queue->messages.size();
    queue->messages.clear();
    queue->weight = 0;
  }
  retransmits_ = {};
  fragmented_body_ = {};
  fragment_offset_ = 0;
}

/// Returns the queue with the older message, or the control queue if the backlog exceeds one body.
send_queue::message_queue* send_queue::pick_queue(bool entries) {
  auto is_turn_of_bulk = !bulk_.empty() && (entries_.empty() || entry_credit_ == 0);
  auto& data = is_turn_of_bulk ? bulk_ : entries_;
  if (!entries || data.empty())
    return control_.empty() ? nullptr : &control_;
  if (control_.empty())
    return &data;
  auto has_backlog = entries_.weight + bulk_.weight + control_.weight > body_bytes_max_;
  return has_backlog || control_.messages.front().arrival < data.messages.front().arrival ? &control_ : &data;
}

/// Encodes as many messages as fit into one body. A message that is too large for a body is encoded alone.
std::string send_queue::encode_batch(bool entries) {
  std::string body;
  body.reserve(std::min(body_bytes_max_, control_.weight + (entries ? entries_.weight + bulk_.weight : 0) + 1));
  std::size_t count = 0;
  while (auto* queue = pick_queue(entries)) {
    auto& oldest = queue->messages.front();
    if (!body.empty() && (body.size() + oldest.weight > body_bytes_max_ || count == messages_per_body_max))
      break;
    ++count;
    encode_message(body, oldest.message, format_);
    retransmits_.on_sent(oldest.message, oldest.weight, sent_bytes_ + body.size());
    if (queue == &bulk_)
      entry_credit_ = oldest.weight;
    else if (queue == &entries_)
      entry_credit_ -= std::min(entry_credit_, oldest.weight);
    queue->weight -= oldest.weight;
    queue->messages.pop_front();
  }
  return body;
}

outgoing_body send_queue::take_fragment() {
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
