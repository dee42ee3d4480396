#include "actors/durable/messaging/inbox.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// A channel keeps its own horizon at least this long, which outlasts the pushes of other channels in flight.
constexpr millis horizon_retention{2000};

/// A staged receipt is checked at this interval, in rounds that fill their bundles.
constexpr millis staged_check_interval{300}, staged_check_round{100};

inbox_receipt receipt_in(const staging_area::staged_row& staged) {
  return decode_row<inbox_receipt>(staged.change.name, *staged.change.value);
}

std::uint64_t channel_hash(const durable_id& sender, const durable_id& receiver) {
  return hash64(encode_id(sender)) + 31 * hash64(encode_id(receiver));
}

} // namespace

inbox::inbox(host_io& io, cleanup_queue& cleanup, std::function<bool(const channel_id&)> has_push)
  : io_{io},
    cleanup_{cleanup},
    has_push_{std::move(has_push)},
    staged_{io, cleanup, receipt_check_delay,
            [this](const staging_area::staged_row& removed) {
              if (removed.is_spilled)
                newest_stored_ = std::max(newest_stored_, receipt_in(removed).handled.number);
            }},
    horizon_{io.context->now()} {}

/// A message's number is earlier than the entry that has stored its receipt.
void inbox::start() {
  newest_stored_ = io_.context->now().time;
}

void inbox::look_up(const push& incoming, std::uint64_t oldest, change_map& overlay) const {
  if (io_.context->keys.contains(hash_of(incoming.sender)))
    return;
  auto name = name_of(row_kind::inbox, incoming.receiver, encode_id(incoming.sender));
  if (const auto* found = staged_.find(name))
    overlay.try_emplace(std::move(name), found->change);
  else if (oldest > newest_stored_)
    overlay.try_emplace(std::move(name));
}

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

void inbox::check_staged() {
  if (staged_.open_groups().empty() || !io_.is_due(check_staged_at_))
    return;
  auto now = io_.now();
  check_staged_at_ = now + staged_check_round;
  io_.wake_at(check_staged_at_);
  for (auto& group : staged_.open_groups()) {
    if (now < group.checked_at + staged_check_interval || pending_checks_ >= receipt_checks_max)
      continue;
    group.checked_at = now;
    for (const auto& each : group.rows) {
      if (each.is_obsolete)
        continue;
      auto parts = parse_name(each.change.name).value();
      send({.channel = {parts.peer(), parts.actor}, .receipt = receipt_in(each), .is_staged = true});
    }
  }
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
  check_staged();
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
  auto name = name_of(row_kind::inbox, receiver, encode_id(sender));
  auto is_needed = response ? decode<bool>(*response) : response.error();
  // A queued push has already passed the old horizon. Advancing the clock hands the new one to all later hosts.
  auto is_obsolete = is_needed && !*is_needed && !has_push_(sent.channel) && io_.context->advance(time);
  if (is_obsolete) {
    auto& horizon = recent_[channel_hash(sender, receiver)];
    horizon = std::max(horizon, time);
  }
  if (sent.is_staged) {
    auto* staged = staged_.find(name);
    if (is_obsolete && staged != nullptr && receipt_in(*staged).handled == sent.receipt.handled)
      staged_.mark_obsolete(*staged);
    return;
  }
  cleanup_change next{{std::move(name)}, hash64(encode(sent.receipt).view())};
  if (!is_obsolete) {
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
