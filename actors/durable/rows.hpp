/// Rows of a durable actor in the store. A name is the kind (1 byte), the type, a zero, the actor's name, a zero, and a rest.
/// Numbers in a rest have eight bytes, the highest one first. Each value is a struct of this file, encoded.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "actors/durable/protocol.hpp"

namespace kommander::durable {

enum class row_kind : char {
  record = 'a',      ///< No rest: `actor_record`. Listed if it has a state. It stays while the actor has any other row.
  dead_letter = 'd', ///< Time, number: `dead_letter`. Listed.
  effect = 'e',      ///< Number: `effect_row`. Listed after a failure.
  garbage = 'g',     ///< Number: `garbage_row`.
  inbox = 'i',       ///< Sender: `inbox_receipt`.
  key = 'k',         ///< Idempotency key: `key_row`.
  link = 'l',        ///< Receiver: `link_row`. Listed while it has a trouble.
  timer = 'm',       ///< Incarnation, name of the timer: `timer_row`. Listed while it has a trouble.
  outbox = 'o',      ///< Receiver, number: `letter`.
  receipt = 'r',     ///< Id of a gateway: `batch_receipt`.
  table = 't',       ///< Number of the table, key: the application's value.
};

struct row_name {
  row_kind kind = row_kind::record;
  durable_id actor;
  std::string rest;
};

/// Returns the type, a zero, the name and a zero.
std::string id_bytes(const durable_id& actor);

/// Takes `id_bytes` from the beginning of `text`. Unset: it has another form.
std::optional<durable_id> take_id(std::string_view& text);

std::string number_bytes(std::uint64_t number);

std::string name_of(row_kind kind, const durable_id& actor, std::string_view rest = {});

/// Unset: the name has another form.
std::optional<row_name> parse_name(std::string_view name);

/// Returns the group for `row_store::counts`: the kind, '!' for a listed row or else '.', and the type. Only records, dead letters,
/// effects, links, timers and outboxes are counted.
std::string group_of(std::string_view name, bool listed);

/// Version of the rules from which hosts write guards. A leader of release 0.9.0 cannot read them.
inline constexpr std::uint32_t guard_version = 2;

/// Keeps a row from expiring early. The deadline of a row is a date, which a jump of the log clock brings closer. So it
/// only triggers a check of the guard.
struct steady_guard {
  partition_id partition = {}; ///< Owner of the stopwatch. In any other partition, `length` starts over.
  millis until = {};           ///< End by that stopwatch.
  millis length = {};
  std::optional<millis> date = {}; ///< Log time at which the guard ends in any case.
};
KOMMANDER_FIELDS(steady_guard, partition, until, length, date)

/// Value of a key, receipt or timer row. With a guard, it is stored as a zero byte, which begins no other struct of this
/// file, and this struct. Without one, it is stored as the bare content.
struct guarded_value {
  bytes content;
  std::optional<steady_guard> guard = {};
};
KOMMANDER_FIELDS(guarded_value, content, guard)

bytes pack_guarded(const guarded_value& value);

/// A damaged guard leaves an empty content, which no struct decodes.
guarded_value unpack_guarded(const bytes& stored);

struct actor_record {
  std::uint64_t version = 0;       ///< Random, and new with each step.
  std::optional<bytes> state = {}; ///< Unset: the actor does not exist, and the record only guards other rows.
  std::uint64_t last_number = 0;   ///< Last number of a message, effect, table or other row.
  std::uint64_t incarnation = 0;   ///< Number of times that the actor was destroyed.
  std::uint64_t outbox_messages = 0;
  std::uint64_t outbox_bytes = 0;
  millis keep_until =
    {}; ///< Without a state: time after which no step can expect a missing record from before this one.
  std::string layout = {}; ///< For each field of the state, the highest two bytes of the `hash64` of its name.
};
KOMMANDER_FIELDS(actor_record, version, state, last_number, incarnation, outbox_messages, outbox_bytes, keep_until,
                 layout)

/// Last batch of a gateway.
struct batch_receipt {
  std::uint64_t number = 0;
  millis keep_until = {}; ///< Latest deadline of this and all earlier batches.
  std::vector<answer> answers = {};
};
KOMMANDER_FIELDS(batch_receipt, number, keep_until, answers)

struct key_row {
  std::uint64_t digest = 0; ///< Of the message.
  answer first;
};
KOMMANDER_FIELDS(key_row, digest, first)

/// Exists while the outbox has messages for a receiver. Its deadline repeats the hint.
struct link_row {
  std::uint64_t first = 0;  ///< No message of the pair has a lower number.
  std::uint64_t pauses = 0; ///< Number of deadlines since the last progress.
  std::string trouble = {};
};
KOMMANDER_FIELDS(link_row, first, pauses, trouble)

/// Last handled message of a sender. It stays until the outbox has lost this message.
struct inbox_receipt {
  message_mark handled;
  std::uint64_t pauses = 0;
};
KOMMANDER_FIELDS(inbox_receipt, handled, pauses)

struct timer_row {
  packed message;
  millis due = {}; ///< First deadline of the row.
  std::uint64_t pauses = 0;
  std::string trouble = {};
};
KOMMANDER_FIELDS(timer_row, message, due, pauses, trouble)

struct effect_row {
  packed effect;
  std::string id;
  millis time = {}; ///< Time of the handler that has emitted it.
  std::uint64_t pauses = 0;
  std::uint64_t failures = 0;
  std::string trouble = {}; ///< Text of the last failure.
};
KOMMANDER_FIELDS(effect_row, effect, id, time, pauses, failures, trouble)

/// Message of this actor, or of one of its timers, that has failed. A retry sends it to `receiver` again.
struct dead_letter {
  durable_id receiver;
  packed message;
  std::string reason;
  millis time = {};
};
KOMMANDER_FIELDS(dead_letter, receiver, message, reason, time)

/// Names of rows without an owner, from `first` to before `end`. Each deadline removes some of them.
struct garbage_row {
  std::string first;
  std::string end;
};
KOMMANDER_FIELDS(garbage_row, first, end)

} // namespace kommander::durable
