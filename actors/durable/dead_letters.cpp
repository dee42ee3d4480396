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

void actor_batch::handle(resolve_problem_input& input) {
  const auto& [name, discard, fingerprint] = input.content;
  auto parts = *parse_name(name);
  auto stored = rows_.get(name);
  outcome_.needs_read_barrier = true;
  input.result = {};
  if (!stored || !stored->listed || parts.kind == row_kind::record
      || problem_fingerprint(parts, *stored) != fingerprint) {
    input.result = {status::not_found, bytes{describe_actor(rows_.actor())
                                             + " does not have this problem any longer; list the problems again"}};
  } else if (parts.kind == row_kind::channel && discard) {
    auto rest = std::string_view{parts.suffix};
    trim_outbox(consume_id(rest).value(), {decode_row<channel_row>(name, *stored->value).first}, UINT64_MAX, 1);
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
}

std::uint64_t actor_batch::problem_fingerprint(const row_name& parts, const row_change& stored) const {
  auto value = *stored.value;
  if (auto rest = std::string_view{parts.suffix}; parts.kind == row_kind::channel)
    rows_.scan_outbox(consume_id(rest).value(), decode_row<channel_row>(stored.name, value).first,
                      [&](const std::string&, const bytes& oldest) { return value = oldest, false; });
  return fingerprint_of(parts.kind, value);
}

} // namespace kommander::durable
