#include "actors/durable/messaging/inbox.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// A channel keeps its own horizon at least this long, which outlasts the pushes of other channels in flight.
constexpr millis horizon_retention{2000};

std::uint64_t channel_hash(const durable_id& sender, const durable_id& receiver) {
  return hash64(encode_id(sender) + encode_id(receiver));
}

} // namespace

bool inbox::is_fresh(const push& incoming) const {
  auto hash = channel_hash(incoming.sender, incoming.receiver);
  auto passes = [&](const auto& horizons) { return !horizons.contains(hash) || incoming.as_of >= horizons.at(hash); };
  return incoming.as_of >= horizon_ && passes(recent_) && passes(older_);
}

void inbox::check(const row& stored) {
  auto parts = *parse_name(stored.name);
  if (auto receipt = decode<inbox_receipt>(stored.value))
    send({{parts.peer(), parts.actor}, *receipt});
}

void inbox::send(pending_check next) {
  ++pending_checks_;
  const auto& [sender, receiver] = next.channel;
  bundler_.add(hash_of(sender), encode(receipt_check{sender, receiver, next.receipt.handled}), next);
}

void inbox::flush() {
  if (auto now = io_.now(); now >= rotate_at_) {
    rotate_at_ = now + horizon_retention;
    for (const auto& [hash, time] : std::exchange(older_, std::exchange(recent_, {})))
      horizon_ = std::max(horizon_, time);
  }
  for (auto& sent : bundler_.take()) {
    auto payload = encode(store_query{std::exchange(sent.content, {})});
    auto on_done = [this, sent](const failure_or<bytes>& response, const hlc_timestamp& time) {
      pending_checks_ -= sent.tags.size();
      bundler_.on_response(sent, response, [&](const pending_check& each, const failure_or<bytes>& item) {
        auto is_misrouted = response && !item && item.error().code == status::partition_moved;
        is_misrouted ? send(each) : on_checked(each, item, time);
      });
    };
    io_.output.calls.push_back({true, sent.key_hash, std::move(payload), std::move(on_done)});
  }
}

void inbox::on_checked(const pending_check& sent, const failure_or<bytes>& response, const hlc_timestamp& time) {
  const auto& [sender, receiver] = sent.channel;
  cleanup_change next{{name_of(row_kind::inbox, receiver, encode_id(sender))}, hash64(encode(sent.receipt).view())};
  auto is_needed = response ? decode<bool>(*response) : response.error();
  // A queued push has already passed the old horizon. Advancing the clock hands the new one to all later hosts.
  if (is_needed && !*is_needed && !has_push_(sent.channel) && io_.context->advance(time)) {
    auto& horizon = recent_[channel_hash(sender, receiver)];
    horizon = std::max(horizon, time);
  } else {
    auto receipt = sent.receipt;
    if (is_needed && *is_needed)
      receipt.handled.id = 0;
    next.change.deadline =
      io_.context->backoff_deadline(receipt_check_delay, ++receipt.attempts, std::chrono::minutes{1});
    next.change.value = encode(receipt);
  }
  cleanup_.add(std::move(next), expiry_delay);
}

} // namespace kommander::durable
