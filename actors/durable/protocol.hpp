/// Messages between gateways, hosts and the store. All travel as bytes of `encode`: in a `worker_request` to `host_name`,
/// in a `query`, or in an entry. README.md explains the protocol.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "kommander/detail/durable_type.hpp"

namespace kommander::durable {

using detail::packed;

/// Time of the log since 1970, or a distance in it.
using millis = std::chrono::milliseconds;

/// Name of the worker, of the store's rules, and of the state machine.
inline constexpr const char* host_name = "durable";

/// Returns the key hash of all rows of an actor. It covers the type and the whole name.
std::uint32_t hash_of(const durable_id& actor);

/// Returns the error for a name that is empty, too long, or has a zero byte. `what`: for example "the name of an actor".
std::optional<failure> check_name(std::string_view what, std::string_view name);

/// Returns the error for a size above `most`. `what`: for example "the message deposit".
std::optional<failure> check_size(std::string_view what, std::size_t size, std::size_t most);

/// Returns `type "name"`, for errors.
std::string text_of(const durable_id& actor);

// -- requests from outside --------------------------------------------------------------------------------------------

struct request {
  packed message;
  std::optional<std::string> key = {}; ///< Idempotency key.
};
KOMMANDER_FIELDS(request, message, key)

/// Limits of a batch. A single request may have more bytes.
inline constexpr std::size_t batch_requests_max = 1024, batch_bytes_max = std::size_t{512} << 10;

/// Maximum distance of a deadline from the host's clock. It covers the longest timeout, and clocks that differ.
inline constexpr millis deadline_lead_max = std::chrono::hours{3};

/// Requests of one gateway to one actor. A gateway has one open batch for each actor, and repeats it unchanged.
struct batch {
  durable_id actor;
  std::uint64_t gateway = 0; ///< Random id.
  std::uint64_t number = 0;  ///< Above that of each earlier batch of this gateway.
  millis deadline = {};      ///< No later entry carries the batch.
  /// Latest deadline of this gateway's batches with an unknown outcome. 0: none. Until the log has a later entry, each batch writes
  /// a receipt, also a read. So these batches take effect before this one, or never.
  millis unknown_until = {};
  std::vector<request> requests = {};
};
KOMMANDER_FIELDS(batch, actor, gateway, number, deadline, unknown_until, requests)

struct answer {
  /// `refused`: the handler has thrown. `invalid_argument`, `payload_too_large`, `unknown_fields`, `proposal_queue_full`: not applied.
  status code = status::success;
  bytes payload = {}; ///< Encoded answer, or the text of the error.
};
KOMMANDER_FIELDS(answer, code, payload)

enum class verdict : std::uint8_t {
  handled, ///< `answers` are final. They may cover only the first requests: the others were not handled, and need a new batch.
  mistimed, ///< The deadline has passed, or is too far ahead. This attempt has no effect.
  failed,   ///< This attempt has no effect, and another one may succeed. `why` has the cause, for example `disk_full`.
};

/// Answer to a `batch`. After an attempt with an unknown outcome, only `handled` tells what the batch has done.
struct batch_result {
  verdict what = verdict::failed;
  millis now = {}; ///< Clock of the host.
  std::vector<answer> answers = {};
  answer why = {};
};
KOMMANDER_FIELDS(batch_result, what, now, answers, why)

// -- messages between actors ------------------------------------------------------------------------------------------

/// Place of a message in its sender's outbox.
struct message_mark {
  std::uint64_t number = 0; ///< Orders the messages of a sender. It begins again when the sender has no rows.
  std::uint64_t id = 0;     ///< Random.

  friend bool operator==(const message_mark&, const message_mark&) = default;
};
KOMMANDER_FIELDS(message_mark, number, id)

struct letter {
  message_mark mark;
  packed message;
  std::optional<std::string> rejection = {}; ///< Set: the message returns to its first sender, with this reason.
};
KOMMANDER_FIELDS(letter, mark, message, rejection)

/// Tells the receiver's host that the sender has messages. It may be lost, late or repeated.
struct hint {
  durable_id sender;
  durable_id receiver;
};
KOMMANDER_FIELDS(hint, sender, receiver)

/// Answer to a `hint`.
struct acknowledgement {
  std::optional<message_mark> handled = {}; ///< The receiver has handled this message, and all before it.
  hlc_timestamp time = {};                  ///< Later than the entry that has done so.
  std::string trouble = {};                 ///< Reason why the next message waits. Empty: none.
};
KOMMANDER_FIELDS(acknowledgement, handled, time, trouble)

/// Linearizable query of a receiver, with the sender's key.
struct pull {
  durable_id sender;
  durable_id receiver;
  std::optional<message_mark> handled = {}; ///< Receipt of the receiver when the query began.
};
KOMMANDER_FIELDS(pull, sender, receiver, handled)

struct pulled {
  bool has_handled = false;         ///< True if the outbox still has the message `pull::handled`.
  std::vector<letter> letters = {}; ///< The oldest messages after that one.
};
KOMMANDER_FIELDS(pulled, has_handled, letters)

// -- other tasks of a host --------------------------------------------------------------------------------------------

/// Names of one actor's rows that may be due. The answer is empty.
struct due_rows {
  std::vector<std::string> rows;
};
KOMMANDER_FIELDS(due_rows, rows)

/// Order of an operator for a listed row: a dead letter, a failing effect, or a timer or link that waits. The answer is an
/// `answer`; `not_found`: there is no such row. To discard a link removes its oldest message.
struct mend {
  std::string row;
  bool discards = false;  ///< False: retry now.
  std::uint64_t mark = 0; ///< See `mark_of`. So a late or repeated order never hits a later message with the same row.
};
KOMMANDER_FIELDS(mend, row, discards, mark)

/// Result of an effect's handler. It goes by key, because the actor may have another host by now. The answer is empty.
struct effect_result {
  std::string row;
  std::string id;
  std::optional<std::string> trouble = {}; ///< Unset: the handler has confirmed the effect.
};
KOMMANDER_FIELDS(effect_result, row, id, trouble)

/// Payload of a `worker_request`. Its key is that of the actor.
using host_task = std::variant<batch, hint, due_rows, mend, effect_result>;

/// Payload of a `query`. `bytes`: a question of inspection.hpp.
using store_question = std::variant<pull, bytes>;

/// Payload of a host's query to its own replica. The response is a `partition_time`.
inline constexpr std::string_view time_query = "time";

struct partition_time {
  time_span steady = {};     ///< Reading of the partition's stopwatch.
  std::uint32_t version = 1; ///< Version of the rules.
};
KOMMANDER_FIELDS(partition_time, steady, version)

// -- steps ------------------------------------------------------------------------------------------------------------

/// Entry types of steps, which replicas treat alike. A removal frees space, so it may use the disk reserve. The host derives the type
/// from the stored rows, and only hosts and administrators can propose.
inline constexpr const char *step_type = "step", *removal_type = "removal";

struct row_change {
  std::string name;
  std::optional<bytes> value = {}; ///< Unset: the row is removed.
  bool listed = false;
  std::optional<millis> deadline = {}; ///< In the time of the log.
};
KOMMANDER_FIELDS(row_change, name, value, listed, deadline)

/// Payload of an entry: the outcome of some handlers of one actor. Replicas run no code of the application.
struct step {
  std::string record;       ///< Name of the actor's record.
  std::uint64_t before = 0; ///< Version that the record must have. 0: there is no record.
  std::uint64_t after =
    0;                  ///< Version in the record among the `changes`. If the record has it, the step is a repetition.
  millis deadline = {}; ///< A later entry is refused.
  std::vector<row_change> changes = {};
};
KOMMANDER_FIELDS(step, record, before, after, deadline, changes)

} // namespace kommander::durable
