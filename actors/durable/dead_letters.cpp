// Stores dead letters, and handles an operator's request to retry or discard one, or any other problem.
#include "actors/durable/actor_batch.hpp"
#include "actors/durable/admin/inspection.hpp"

namespace kommander::durable {

/// The row name includes the time, because an actor's numbering may restart.
void actor_batch::add_dead_letter(const durable_id& receiver, packed message, std::string reason) {
  auto time = now();
  auto rest = encode_number(static_cast<std::uint64_t>(time.count())) + encode_number(++record_.last_number);
  rows_.change({rows_.name(row_kind::dead_letter, rest),
                encode(dead_letter{receiver, std::move(message), std::move(reason), time}), true});
}

input_result actor_batch::handle(const resolve_request& input) {
  const auto& [name, discard, fingerprint] = input;
  auto parts = *parse_name(name);
  auto stored = rows_.get(name);
  auto subject = stored; // for a channel, its oldest message
  if (stored && parts.kind == row_kind::channel)
    rows_.scan_outbox(parts.peer(), decode_row<channel_row>(name, *stored->value).first,
                      [&](const std::string& oldest, const bytes& value) {
                        return subject = row_change{oldest, value}, false;
                      });
  outcome_.needs_read_barrier = true;
  if (!stored || !stored->listed || parts.kind == row_kind::record
      || fingerprint_of(parts.kind, *subject->value) != fingerprint)
    return actor_response{
      status::not_found,
      bytes{describe_actor(rows_.actor()) + " does not have this problem any longer; list the problems again"}};
  if (parts.kind == row_kind::suspension && discard)
    return actor_response{status::invalid_argument, bytes{"a suspension cannot be deleted; resume the actor instead"}};
  if (parts.kind == row_kind::suspension) {
    resume();
  } else if (parts.kind == row_kind::channel && discard) {
    rows_.erase(subject->name);
    rows_.put(name, encode(channel_row{}), now());
  } else if (discard) {
    outcome_.post_commit.effects.erase(name);
    rows_.erase(name);
  } else if (parts.kind == row_kind::dead_letter) {
    auto dead = decode_row<dead_letter>(name, *stored->value);
    rows_.erase(name);
    post(dead.receiver, std::move(dead.message));
  } else {
    rows_.put(name, *stored->value, now(), true);
  }
  return actor_response{};
}

} // namespace kommander::durable
