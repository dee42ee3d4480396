// The sending side of messages between actors: a message stays in the outbox until its receiver acknowledges it.
#include "actors/durable/actor_batch.hpp"

namespace kommander::durable {

namespace {

/// After this many hints without progress, a channel is reported as waiting.
constexpr std::uint64_t unacknowledged_hints_max = 4;

} // namespace

void actor_batch::post(const durable_id& to, packed message, std::optional<std::string> rejection) {
  handlers_.post(to, std::move(message), std::move(rejection));
  outcome_.post_commit.hints.insert(to);
}

void actor_batch::handle(const acknowledgement_input& input) {
  const auto& [handled, time, last_error] = input.content;
  auto stored = rows_.get(rows_.channel_row_name(input.receiver));
  if (!stored)
    return;
  auto channel = decode_row<channel_row>(stored->name, *stored->value);
  if (handled && rows_.has_envelope(input.receiver, *handled))
    return trim_outbox(input.receiver, {channel.first, 0, last_error}, handled->number, erased_rows_max);
  if (channel.last_error != last_error)
    rows_.change({stored->name, encode(channel_row{channel.first, channel.attempts, last_error}), !last_error.empty(),
                  stored->deadline});
  if (last_error.empty()) // the pull started before these messages were sent
    outcome_.post_commit.hints.insert(input.receiver);
}

/// Removes the oldest messages through number `last`. If a receiver finds one gone, so are all earlier ones.
void actor_batch::trim_outbox(const durable_id& receiver, channel_row channel, std::uint64_t last, std::size_t limit) {
  std::vector<std::string> names;
  std::optional<std::uint64_t> remaining;
  rows_.scan_outbox(receiver, channel.first, [&](const std::string& name, const bytes& value) {
    auto rest = std::string_view{name}.substr(name.size() - 8);
    auto number = detail::take_ordered_number(rest);
    if (number > last || names.size() == limit || is_full(names.size() * name.size())) {
      remaining = number;
      return false;
    }
    names.push_back(name);
    --record_.outbox_messages;
    record_.outbox_bytes -= value.size();
    return true;
  });
  for (auto& each : names)
    rows_.erase(std::move(each));
  if (!remaining)
    return rows_.erase(rows_.channel_row_name(receiver));
  channel.first = *remaining;
  rows_.put(rows_.channel_row_name(receiver), encode(channel), now() + hint_retry_delay, !channel.last_error.empty());
  if (channel.last_error.empty())
    outcome_.post_commit.hints.insert(receiver);
}

void actor_batch::retry_hint(const std::string& name, const durable_id& receiver, channel_row channel) {
  if (++channel.attempts >= unacknowledged_hints_max && channel.last_error.empty())
    channel.last_error = "the receiver's partition does not respond, or accepts no entries";
  rows_.put(name, encode(channel), backoff_deadline(hint_retry_delay, channel.attempts, std::chrono::seconds{30}),
            !channel.last_error.empty());
  outcome_.post_commit.hints.insert(receiver);
}

} // namespace kommander::durable
