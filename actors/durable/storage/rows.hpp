/// Storage layout of a durable actor. A row name is the kind (1 byte), the type, a zero, the actor's name, a zero and a
/// suffix. Numbers in a suffix are 8 bytes, big-endian. Each value is an encoded struct from this file.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "actors/durable/protocol.hpp"

namespace kommander::durable {

enum class row_kind : char {
  record = 'a',       ///< No suffix: `actor_record`. Listed if it has a state.
  last_batch = 'b',   ///< A shared row, without an actor: the id of the last applied `commit_batch`.
  receipts = 'c',     ///< A shared row, with a random name instead of an actor: `receipt_row`.
  dead_letter = 'd',  ///< Time, number: `dead_letter`. Listed.
  decision = 'D',     ///< Attempt: `decision_row`.
  effect = 'e',       ///< Number and, if ordered, queue position: `effect_row`. Listed after a failure.
  effect_queue = 'f', ///< Effect type: the row name of the last ordered effect.
  garbage = 'g',      ///< Number: `garbage_row`.
  history = 'h',      ///< Number: `history_entry`.
  inbox = 'i',        ///< Sender: `inbox_receipt`.
  /// The type, a zero, the id of the index, the values, a zero, the actor's name and a zero. No content. Listed.
  index_entry = 'I',
  index_state = 'J', ///< A shared row, with a random name: `index_state`. Listed.
  result = 'j',      ///< Number of a promise: `result_row`.
  key = 'k',         ///< Idempotency key: `idempotency_row`.
  channel = 'l',     ///< Receiver: `channel_row`. Listed while it has an error.
  timer = 'm',       ///< Incarnation, timer name: `timer_row`. Listed while it has an error.
  effect_name = 'n', ///< Incarnation, name: the row name of the pending effect.
  outbox = 'o',      ///< Receiver, number: `envelope`.
  promise = 'p',     ///< Number: `promise_row`. Listed.
  ask = 'q',         ///< Incarnation, number: `ask_row`. Listed, unless it is from Kommander 0.10.
  purged_ask = 'Q',  ///< Number: `purged_ask`.
  receipt = 'r',     ///< Client id: `request_receipt`.
  suspension = 's',  ///< No suffix: an `incident`, without a handler if an operator caused it. Listed.
  repair = 'u',      ///< No suffix: the log time of the last `resume`, `set` or `destroy`. Overrules earlier incidents.
  table = 't',       ///< Table number, key: the application's value.
  intent = 'T',      ///< No suffix: `intent_row`. Listed if it changes index entries or claims.
  claim = 'U',     ///< Named like an entry of a unique key, but it belongs to the `claim_bucket` of its values. Listed.
  duplicate = 'V', ///< The same, for a claim whose values have another claim too. Listed.
  recheck = 'v',   ///< No suffix: the name of the first waiting ask that has not seen the latest state.
  waiting_ask = 'w',     ///< Asker, number: `waiting_ask`. Has a deadline after its read has failed.
  broken_promises = 'z', ///< No suffix and no content. Some promise rows are no longer in the record.
  staged_messages = 'x', ///< A shared row, with the senders' type, a zero and a number: `staging_row`. Listed.
  staged_receipts = 'y', ///< A shared row, with a random name: `staging_row`.
};

inline row_kind kind_of(std::string_view name) noexcept {
  return static_cast<row_kind>(name.empty() ? '\0' : name.front());
}

/// The kinds whose names have the values of an index, in ascending order.
inline constexpr std::array index_row_kinds{row_kind::index_entry, row_kind::claim, row_kind::duplicate};

inline bool is_index_row(std::string_view name) noexcept {
  return std::ranges::contains(index_row_kinds, kind_of(name));
}

inline bool is_staging_row(std::string_view name) noexcept {
  return kind_of(name) == row_kind::staged_messages || kind_of(name) == row_kind::staged_receipts;
}

/// Each kind of work has its own deadline queue, so that its backlog delays no other. Rules version 1 used only the first.
/// The last two are indexes for the backlog scan, whose rows are never due.
enum class due_queue : std::uint8_t { timers, effects, messages, inbox, expiry, suspensions, waits };

inline constexpr std::array due_queues{due_queue::timers, due_queue::effects,     due_queue::messages, due_queue::inbox,
                                       due_queue::expiry, due_queue::suspensions, due_queue::waits};

due_queue queue_of(std::string_view name);

/// Returns the "deadline" of an ask or promise row. It sorts the rows of one kind and actor type by their age, to about a
/// second, so that the oldest is found with one seek. Rarely, two types share a range of keys.
millis wait_index_key(row_kind kind, std::string_view type, millis since);

/// Returns the "deadline" of intents and decisions, which follows those above. A new processor finds them all there.
millis transaction_index_key();

/// Upper bound on what encoding adds to a change's name and value.
inline constexpr std::size_t change_overhead_bytes = 32;

/// Sender and receiver.
using channel_id = std::pair<durable_id, durable_id>;

struct row_name {
  row_kind kind = row_kind::record;
  durable_id actor;
  std::string suffix;

  /// Returns the other actor of an inbox, channel, outbox or waiting ask row.
  [[nodiscard]] durable_id peer() const;
};

/// Returns the type, a zero, the name and a zero.
std::string encode_id(const durable_id& actor);

/// Consumes an encoded id from the front of `text`. Unset if it is malformed.
std::optional<durable_id> consume_id(std::string_view& text);

std::string encode_number(std::uint64_t number);

std::string name_of(row_kind kind, const durable_id& actor, std::string_view suffix = {});

/// Type of the built-in actors that hold the claims of unique keys. No application type can have a dot in its name.
inline constexpr const char* claim_bucket_type = "kommander.unique";

/// Returns the actor that holds the claims to these encoded values. Names appear in logs, so it has only 16 bits of their hash.
durable_id claim_bucket(std::string_view type, std::string_view values);

/// Returns the key hash of the actor that owns the row.
std::uint32_t hash_of_row(std::string_view name);

/// It has the key of the partition's entries.
shared_row_id last_batch_row(std::uint32_t last_hash);

/// At the first hash of the partition, it concerns all of its keys.
shared_row_id receipts_row(std::uint32_t first_hash, std::uint64_t random);

/// Unset if the name is malformed.
std::optional<row_name> parse_name(std::string_view name);

/// Returns the number at the end of the name of an outbox, ask or promise row.
std::uint64_t message_number(std::string_view name);

/// Returns the position of an ordered effect's row in its queue, from 1. Returns 0 for any other effect.
std::uint64_t queue_position(std::string_view effect);

/// Returns the group for `row_store::counts`: the kind, '!' if the row is listed or else '.', and the type. Only
/// records, suspensions, dead letters, effects, channels, timers, promises, asks, outbox rows and their staging rows are
/// counted. So are index entries, claims and duplicates, whose type is followed by a dot and the id of their index, in decimal.
std::string group_of(std::string_view name, bool listed);
std::string group_of_index(row_kind kind, std::string_view type, std::uint64_t id);

/// Keeps a row from expiring early. A row's deadline is in log time, so a log clock jump brings it closer. The deadline
/// therefore only triggers a check of the guard.
struct steady_guard {
  partition_id partition = {}; ///< Owner of the stopwatch. In any other, `length` counts from the host's start.
  millis until = {};           ///< Expiry on that stopwatch.
  millis length = {};
  std::optional<millis> date = {}; ///< Log time at which the guard expires regardless.
};
KOMMANDER_FIELDS(steady_guard, partition, until, length, date)

/// Value of an idempotency, result, receipt or timer row. With a guard, it is stored as a zero byte (which no other struct in
/// this file starts with) followed by this struct. Without one, it is stored as the bare content.
struct guarded_value {
  bytes content;
  std::optional<steady_guard> guard = {};
};
KOMMANDER_FIELDS(guarded_value, content, guard)

bytes pack_guarded(const guarded_value& value);

/// A corrupt guard yields empty content, which fails to decode as any struct.
guarded_value unpack_guarded(const bytes& stored);

struct actor_record {
  std::uint64_t version = 0;       ///< Random; changes with every write. 0 if there is no record.
  std::optional<bytes> state = {}; ///< Unset if the actor does not exist and the record only protects other rows.
  std::uint64_t last_number = 0;   ///< Last number assigned to an effect, table or other row.
  std::uint64_t incarnation = 0;   ///< How often the actor has been destroyed.
  /// Upper bounds that include staged messages, because acknowledgements do not write the record. A request recounts them
  /// when they reach their limit.
  std::uint64_t outbox_messages = 0;
  std::uint64_t outbox_bytes = 0;
  /// A record without a state is kept until then. Fixed at its creation, so it also tells it from its successors.
  millis keep_until = {};
  std::string layout = {};         ///< Only for a state from Kommander 0.9: a two-byte hash of each field name.
  std::uint64_t state_version = 1; ///< Random. Unlike `version`, it changes only when the state is saved.
  bool is_suspended = false;       ///< True while there is a suspension row, which saves each batch a read.
  std::uint64_t waiting_asks = 0;  ///< Number of these rows.
  std::uint64_t named_effects = 0; ///< Number of name rows, which saves most timers a read.
  std::uint64_t history_first = 0; ///< History rows with lower numbers are garbage.
  std::uint64_t history_end = 0;   ///< Number of the next history row.
  /// An operator has discarded one of its messages. A late push may still deliver that, unless later ones leave receipts.
  bool has_purged = false;
  std::uint64_t destroyed_at = 0; ///< Log clock reading at the last `destroy`, comparable with message numbers.
  std::vector<std::uint64_t> promises = {}; ///< The numbers of the pending ones, ascending. All are in the state.
  std::uint64_t failures = 0;      ///< Dead letters and failed timers so far. Each one wakes the waiting callers.
  bool needs_recheck = false;      ///< The state has changed since the recheck row's pass began.
  std::uint64_t changed_at_ms = 0; ///< Log time at which the state was last saved. 0 before rules version 3.
  bool has_made_promise = false;   ///< From then on, the read that a workflow of Kommander 0.10 awaits proves nothing.

  [[nodiscard]] bool is_outbox_at_limit() const noexcept {
    return outbox_messages >= outbox_messages_max || outbox_bytes >= outbox_bytes_max;
  }

  /// Tightens the bounds after a message has left the outbox. A recount stops at the limit, so it may have missed that one.
  void uncount_message(std::size_t size) noexcept {
    if (is_outbox_at_limit())
      return;
    outbox_messages -= 1;
    outbox_bytes -= size;
  }
};
KOMMANDER_FIELDS_AND_TAIL(actor_record, (promises, failures, needs_recheck, changed_at_ms, has_made_promise), version,
                          state, last_number, incarnation, outbox_messages, outbox_bytes, keep_until, layout,
                          state_version, is_suspended, waiting_asks, named_effects, history_first, history_end,
                          has_purged, destroyed_at)

struct outbox_usage {
  std::uint64_t messages = 0;
  std::uint64_t size = 0; ///< In bytes.
};

/// The last request batch in one of a client's slots, for deduplicating retries.
struct receipt {
  std::uint64_t client_id = 0;
  std::uint64_t slot = 0; ///< `request_batch::slot` or an `actor_slot`.
  std::uint64_t number = 0;
  millis keep_until = {}; ///< Latest deadline of the batches that it suppresses.
  std::vector<actor_response> responses = {};
  std::uint64_t actor =
    0; ///< The `actor_slot` that has responded. Permissions are checked for the actor that a retry names.
};
KOMMANDER_FIELDS(receipt, client_id, slot, number, keep_until, responses, actor)

/// The receipts of one commit batch.
struct receipt_row {
  partition_id partition = {}; ///< Owner of the stopwatch.
  millis time = {};            ///< When the row was written, in log time.
  millis steady = {};          ///< The same on the stopwatch.
  std::vector<receipt> receipts = {};
};
KOMMANDER_FIELDS(receipt_row, partition, time, steady, receipts)

/// A client's last request batch at one actor, if it has no slot or the partition has too many receipts.
struct request_receipt {
  std::uint64_t number = 0;
  millis keep_until = {}; ///< Latest deadline of this and all earlier batches.
  std::vector<actor_response> responses = {};
};
KOMMANDER_FIELDS(request_receipt, number, keep_until, responses)

struct idempotency_row {
  std::uint64_t digest = 0; ///< See `message_digest`.
  actor_response first;
  std::uint64_t owner = 0; ///< See `may_retry_key`.
};
KOMMANDER_FIELDS_AND_TAIL(idempotency_row, (owner), digest, first)

/// Exists from a failed push until the channel is empty, and schedules its retries. In rules version 1, every channel had
/// this row, and envelopes had no deadline.
struct channel_row {
  std::uint64_t first = 0;    ///< Lower bound on the channel's message numbers.
  std::uint64_t attempts = 0; ///< Failed pushes since the last progress.
  std::string last_error = {};
};
KOMMANDER_FIELDS(channel_row, first, attempts, last_error)

/// The last message handled from a sender, for deduplication. Kept until that message has left the sender's outbox.
struct inbox_receipt {
  /// Only rules version 1 stored the id. Its numbers could restart, so they are not comparable until a check clears the id.
  message_position handled;
  std::uint64_t attempts = 0;
};
KOMMANDER_FIELDS(inbox_receipt, handled, attempts)

/// The outbox rows or the inbox receipts that one commit batch has written for other partitions.
struct staging_row {
  std::uint64_t sequence = 0;       ///< Orders the staging rows of one processor.
  std::uint64_t oldest_message = 0; ///< A lower bound on the numbers of its messages.
  bytes rows = {};                  ///< An encoded vector of `row_change`. Most receipt checks need not decode it.
};
KOMMANDER_FIELDS(staging_row, sequence, oldest_message, rows)

inline constexpr std::uint8_t timer_id_format = 4;

/// A timer that fires once has no deadline after its handler has failed, until an operator retries it.
struct timer_row {
  packed message;
  millis due = {}; ///< The row's original deadline.
  std::uint64_t attempts = 0;
  std::string last_error = {};
  millis period = {};         ///< 0 for a timer that fires once.
  std::uint64_t failures = 0; ///< Of its handler, since that last succeeded.
  trace_context trace = {};
  std::uint64_t id =
    0; ///< Random, for the ids of its effects. 0 if it was set before the cluster had `timer_id_format`.
};
KOMMANDER_FIELDS_AND_TAIL(timer_row, (trace, id), message, due, attempts, last_error, period, failures)

/// An ask without an outcome yet. `destroy` removes it, so that the outcome cannot reach a successor.
struct ask_row {
  durable_id receiver;
  std::string message; ///< Type name.
  /// A copy for the outcome of an ask that a salvage has lost. Unset if the handler had much other output.
  std::optional<bytes> payload = {};
  std::optional<millis> probed_for = {}; ///< Time of the last salvage after which its receiver was probed.

  /// `name` is that of the row.
  [[nodiscard]] bool needs_probe(std::string_view name, millis salvage_time) const;
};
KOMMANDER_FIELDS_AND_TAIL(ask_row, (payload, probed_for), receiver, message)

/// An ask whose message an operator has discarded. Its outcome is due.
struct purged_ask {
  durable_id receiver;
  packed message;
  std::uint64_t incarnation = 0;
  trace_context trace = {};
};
KOMMANDER_FIELDS(purged_ask, receiver, message, incarnation, trace)

/// Says who gets the result of a promise. Nobody does if the request was a timer or a sent message.
struct promise_row {
  packed message; ///< The request. It has its payload only for an asker.
  std::uint64_t token = 0;
  std::uint64_t incarnation = 0;
  millis retention = {}; ///< For an outside caller: how long to keep the result.
  std::optional<durable_id> asker = {};
  std::uint64_t ask = 0;
  trace_context trace = {};
};
KOMMANDER_FIELDS_AND_TRACE(promise_row, message, token, incarnation, retention, asker, ask)

/// The result of a promise. It is written once, outlives `destroy`, and expires like an idempotency key.
struct result_row {
  std::uint64_t token = 0;
  actor_response response;
};
KOMMANDER_FIELDS(result_row, token, response)

/// An ask that its receiver has taken from the channel, and whose read has no result yet.
struct waiting_ask {
  packed message;
  std::optional<packed> continuation = {}; ///< Only from Kommander 0.10: the read of an applied message.
  std::uint64_t ask = 0;
  std::uint64_t incarnation = 0; ///< Of the receiver.
  trace_context trace = {};
};
KOMMANDER_FIELDS_AND_TRACE(waiting_ask, message, continuation, ask, incarnation)

struct effect_row {
  packed effect;
  std::string id;
  millis time = {};           ///< When the handler emitted it.
  std::uint64_t attempts = 0; ///< Also counts those that never started.
  std::uint64_t failures = 0;
  std::string last_error = {};
  std::string name = {}; ///< Empty once it has an outcome.
  std::uint64_t incarnation =
    0; ///< Of the emitter. For a row of 0.9.0, the default matches only if it was never destroyed.
  std::int64_t sequence = 0;
  bool is_awaited = false;                  ///< The emitting release handles its success.
  bool needs_value = false;                 ///< That handler takes a value.
  bool is_dispatched = false;               ///< The latest attempt may have started, and has no result yet.
  std::optional<call_outcome> outcome = {}; ///< If set, only its delivery remains. The default kind delivers nothing.
  trace_context trace = {};
  /// Identifies the latest attempt. It is random, because a host may give back one that it never saw committed. An attempt
  /// that commits with its `emit` has 0, since `id` is new then.
  std::uint64_t attempt_id = 0;
  std::string key = {}; ///< From `emit`. Unlike `id`, it need not be unique.

  /// Returns the id that the application and the service see.
  [[nodiscard]] const std::string& external_id() const noexcept {
    return key.empty() ? id : key;
  }
};
KOMMANDER_FIELDS_AND_TAIL(effect_row, (trace, attempt_id, key), effect, id, time, attempts, failures, last_error, name,
                          incarnation, sequence, is_awaited, needs_value, is_dispatched, outcome)

/// A failed message from this actor or, before rules version 3, from one of its timers. A retry sends it to `receiver` again.
struct dead_letter {
  durable_id receiver;
  packed message;
  std::string reason;
  millis time = {};
  std::optional<call_outcome> outcome = {}; ///< If set, a retry delivers only this outcome, and never repeats the call.
  std::optional<std::uint64_t> incarnation = {}; ///< The one that made that call. Unset if it is gone.
  bool is_effect = false;
  trace_context trace = {};
  std::uint64_t first_number = 0; ///< Of a bounced message; see `envelope`.
};
KOMMANDER_FIELDS_AND_TAIL(dead_letter, (trace, first_number), receiver, message, reason, time, outcome, incarnation,
                          is_effect)

inline constexpr std::size_t history_size_max = 1000, history_content_bytes_max = 512, history_outputs_max = 8;

/// `repair` is a message from an operator. An `event` has no handler: it is "suspend", "resume", "set", "purge" or "discard".
enum class history_source : std::uint8_t { request, actor, timer, effect, repair, event };
KOMMANDER_OPEN_ENUM(history_source)

enum class output_kind : std::uint8_t { send, ask, timer, effect, transact };
KOMMANDER_OPEN_ENUM(output_kind)

struct history_output {
  output_kind kind = {};
  std::string message = {}; ///< Type name.
  std::optional<durable_id> receiver = {};
};
KOMMANDER_FIELDS(history_output, kind, message, receiver)

/// What one handler run has started.
struct history_outputs {
  std::vector<history_output> first = {}; ///< At most `history_outputs_max`.
  std::uint64_t total = 0;
};
KOMMANDER_FIELDS(history_outputs, first, total)

struct history_entry {
  millis time = {}; ///< In log time.
  history_source source = {};
  std::optional<durable_id> sender = {};
  std::string message = {}; ///< Type name. For an outcome, that of the effect, or of the message to `sender`.
  handler_kind kind = handler_kind::message;
  std::optional<bytes> content = {}; ///< Unset for an event, or above `history_content_bytes_max`.
  status code = status::success;     ///< The handler's result.
  std::string reason = {};           ///< Why the handler failed, or else the reason of the outcome or event.
  history_outputs outputs = {};
  std::uint64_t count = 1;   ///< Identical consecutive timer runs or failures share an entry, with the last one's time.
  std::string trace_id = {}; ///< In hexadecimal. Empty if the input was not traced.
};
KOMMANDER_FIELDS(history_entry, time, source, sender, message, kind, content, code, reason, outputs, count, trace_id)

/// The changes that a participant has prepared for a coordinator in another partition. The row locks its actor.
struct intent_row {
  std::uint64_t id = 0; ///< Random, and never 0.
  transaction_id transaction;
  durable_id coordinator;
  std::uint64_t prepared_at = 0;           ///< A log clock reading.
  std::uint64_t index_version = 0;         ///< Of the catalog whose entries are among the changes.
  std::vector<packed> messages = {};       ///< Those that have changed the actor, for an operator.
  std::optional<actor_record> record = {}; ///< Unset if the actor was only read.
  std::vector<row_change> changes = {};
  trace_context trace = {};
};
KOMMANDER_FIELDS_AND_TRACE(intent_row, id, transaction, coordinator, prepared_at, index_version, messages, record,
                           changes)

struct prepared_intent {
  durable_id participant;
  std::uint64_t intent = 0;
};
KOMMANDER_FIELDS(prepared_intent, participant, intent)

/// Commits with the coordinator's own changes, and stays until each of these intents has been committed too.
struct decision_row {
  std::vector<prepared_intent> intents;
};
KOMMANDER_FIELDS(decision_row, intents)

/// Orphaned rows with names in [`first`, `end`). Some are removed each time this row is due.
struct garbage_row {
  std::string first;
  std::string end;
};
KOMMANDER_FIELDS(garbage_row, first, end)

} // namespace kommander::durable
