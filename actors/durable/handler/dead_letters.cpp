// Stores dead letters, and handles an operator's request to retry or discard one, or any other problem.
#include "actors/durable/admin/inspection.hpp"
#include "actors/durable/handler/actor_batch.hpp"

namespace kommander::durable {

namespace {

/// For a dead letter without a number. It precedes every incarnation, so another bounce becomes a dead letter again.
constexpr std::uint64_t oldest_message_number = 1;

std::string describe_problem_row(const row_name& row, const bytes& value) {
  switch (row.kind) {
    case row_kind::channel: return "a message to " + describe_actor(row.peer());
    case row_kind::effect: { // the operator needs its id to rule out that an attempt has succeeded
      auto effect = decode<effect_row>(value);
      return effect ? "the effect " + effect->effect.type + " with the id " + effect->external_id() : "an effect";
    }
    case row_kind::timer: return "a timer";
    default: return "a dead letter";
  }
}

bool is_cancelled_effect(const dead_letter& dead) {
  return dead.is_effect && dead.outcome && dead.outcome->kind == handler_kind::unknown
         && dead.outcome->reason == cancelled_effect_reason;
}

} // namespace

/// The row name includes the time, because an actor's numbering may restart.
void actor_batch::add_dead_letter(dead_letter content) {
  content.time = now();
  content.trace = handlers_.trace();
  auto rest = encode_number(static_cast<std::uint64_t>(content.time.count())) + encode_number(++record_.last_number);
  rows_.change({rows_.name(row_kind::dead_letter, rest), encode(content), true});
  ++record_.failures;
  last_dead_letter_reason_ = std::move(content.reason);
}

actor_response actor_batch::retry_dead_letter(const std::string& name, dead_letter dead) {
  trace_scope traced{handlers_.trace(), dead.trace};
  // Emitting it again would make a call that the actor has withdrawn. The status is that of any outcome that stays a
  // dead letter, so a program that retries all of them continues with the next.
  if (is_cancelled_effect(dead) && !has_outcome_handler(dead.message))
    return {status::handler_failed,
            bytes{describe_actor(rows_.actor()) + " has cancelled the effect " + dead.message.type + " with the id "
                  + dead.outcome->id
                  + ", and has no handler for its outcome; a cancelled effect never runs again, so look up the id at "
                    "its service, and delete the dead letter"}};
  if (try_emit_again(dead)) {
    rows_.erase(name);
    return {};
  }
  last_dead_letter_reason_.reset();
  if (!dead.outcome) {
    if (dead.first_number == 0 && dead.receiver == rows_.actor())
      return {status::invalid_argument,
              bytes{"the dead letter is from Kommander 0.10 or earlier, and may be a timer that "
                    + describe_actor(rows_.actor())
                    + " has cancelled since; if it is still needed, use kommanderctl actor send, and then delete it"}};
    post(dead.receiver,
         {.message = std::move(dead.message), .first_number = std::max(dead.first_number, oldest_message_number)});
  } else if (dead.incarnation != record_.incarnation) {
    return {status::invalid_argument,
            bytes{describe_actor(rows_.actor())
                  + " was destroyed after it made this call, or the call was purged, so nobody "
                    "awaits the outcome; reconcile it, and delete the dead letter"}};
  } else if (auto blocker = deliver_outcome(dead.is_effect ? std::nullopt : std::optional{dead.receiver}, dead.message,
                                            *dead.outcome, dead.incarnation);
             !blocker.empty()) {
    auto is_suspended = find_suspension(dead.message.type) || find_pause();
    return {is_suspended ? status::suspended : status::unknown_fields, bytes{blocker}};
  }
  rows_.erase(name);
  if (last_dead_letter_reason_)
    return {status::handler_failed,
            bytes{"it failed again, and is now a dead letter with a new id: " + *last_dead_letter_reason_}};
  return {};
}

input_result actor_batch::handle(const resolve_request& input) {
  const auto& [name, discard, fingerprint] = input;
  auto parts = *parse_name(name);
  auto stored = rows_.get(name);
  auto subject = stored; // for a channel, its oldest message
  if (stored && parts.kind == row_kind::channel)
    rows_.scan_outbox(parts.peer(), decode_row<channel_row>(name, *stored->value).first,
                      [&](const std::string& oldest, const bytes& value) {
                        subject = row_change{oldest, value};
                        return false;
                      });
  outcome_.needs_read_barrier = true;
  if (!stored || !stored->listed || parts.kind == row_kind::record
      || fingerprint_of(parts.kind, *subject->value) != fingerprint)
    return actor_response{
      status::not_found, bytes{describe_actor(rows_.actor()) + " no longer has this problem; list the problems again"}};
  if (parts.kind == row_kind::suspension && discard)
    return actor_response{status::invalid_argument, bytes{"a suspension cannot be deleted; resume the actor instead"}};
  if (discard)
    append_history(
      {.source = history_source::event, .message = "discard", .reason = describe_problem_row(parts, *stored->value)});
  if (parts.kind == row_kind::suspension) {
    resume();
  } else if (parts.kind == row_kind::channel && discard) {
    rows_.erase(subject->name);
    if (auto purged = decode<envelope>(*subject->value); purged && kind_of(subject->name) == row_kind::outbox)
      end_purged_ask(parts.peer(), *std::move(purged));
    record_.has_purged = true;
    rows_.put(name, encode(channel_row{}), now());
  } else if (parts.kind == row_kind::effect && discard) {
    discard_effect(name, decode_row<effect_row>(name, *stored->value));
  } else if (discard) {
    rows_.erase(name);
  } else if (parts.kind == row_kind::dead_letter) {
    return retry_dead_letter(name, decode_row<dead_letter>(name, *stored->value));
  } else {
    rows_.put(name, unpack_guarded(*stored->value).content,
              {.due = now(), .listed = true}); // a guard would postpone the retry
  }
  return actor_response{};
}

} // namespace kommander::durable
