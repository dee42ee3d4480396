/// Messages between clients, hosts and the store. All are serialized with `encode` and travel in a `worker_request` to
/// `host_name`, a `query` or a log entry. docs/internals/durable-actors.md explains the protocol.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "actors/durable/request_batch.hpp"
#include "kommander/durable.hpp"

namespace kommander {

KOMMANDER_OPEN_ENUM(repair_kind)
KOMMANDER_FIELDS_AND_TAIL(repair_actor, (after, key_owner), actor, kind, reason, message, content, version, key, force,
                          receiver, limit)
KOMMANDER_FIELDS(purged_message, receiver, message, content)
KOMMANDER_FIELDS(purged_work, name, message, content, id)
KOMMANDER_FIELDS_AND_TAIL(repair_result, (discarded, next), response, purged, has_more)

namespace detail {

KOMMANDER_FIELDS(metadata_value, version, content)

} // namespace detail

} // namespace kommander

namespace kommander::durable {

// -- messages between actors ------------------------------------------------------------------------------------------

/// Identifies a message in its sender's outbox.
struct message_position {
  std::uint64_t number = 0; ///< Orders a sender's messages: a log clock reading, or a counter in rules version 1.
  std::uint64_t id = 0;     ///< Random.

  friend bool operator==(const message_position&, const message_position&) = default;
};
KOMMANDER_FIELDS(message_position, number, id)

struct envelope {
  message_position position = {};
  packed message = {};
  std::optional<std::string> rejection = {}; ///< A bounce in rules version 1. No longer written.
  std::uint64_t ask = 0;                     ///< For an ask and its outcome: the number of the asker's `ask_row`.
  std::optional<call_outcome> outcome = {};  ///< If set, the message is returning to its sender.
  trace_context trace = {};
  /// For a bounce or a retried dead letter: the number that the message first had, which tells the sender's incarnation.
  /// 0 before rules version 3.
  std::uint64_t first_number = 0;
  bool is_cancellation = false; ///< True if the sender no longer waits for the read `ask`. The message has no payload.
  /// True if the sender wants to know whether `ask` has survived a salvage. With an outcome: it has not. No payload either.
  bool is_probe = false;

  [[nodiscard]] call_outcome effective_outcome() const {
    return rejection ? call_outcome{handler_kind::rejected, *rejection} : outcome.value_or(call_outcome{});
  }
};
KOMMANDER_FIELDS_AND_TAIL(envelope, (trace, first_number, is_cancellation, is_probe), position, message, rejection, ask,
                          outcome)

/// Returns the label of a message or of its outcome, such as "take" or "rejected<take>".
std::string describe_input(const std::string& message, handler_kind kind);

/// The oldest unacknowledged messages of one channel. May be lost, delayed or duplicated.
struct push {
  durable_id sender;
  durable_id receiver;
  hlc_timestamp as_of = {}; ///< Earlier than any entry that removes one of these messages from the outbox.
  hlc_timestamp time = {};  ///< Later than the entries that sent them.
  std::vector<envelope> envelopes = {};
};
KOMMANDER_FIELDS(push, sender, receiver, as_of, time, envelopes)

struct push_result {
  std::uint64_t handled = 0;   ///< The receiver has handled all messages up to this number.
  hlc_timestamp time = {};     ///< Later than the entry that handled them.
  bool is_stale = false;       ///< The push may be older than a removed receipt. Retry with an `as_of` after `time`.
  std::string last_error = {}; ///< Why the next message is blocked, if it is.
};
KOMMANDER_FIELDS(push_result, handled, time, is_stale, last_error)

/// Asks whether a handled message is still in its sender's outbox. The response is a `bool`.
struct receipt_check {
  durable_id sender;
  durable_id receiver;
  message_position handled; ///< An id of 0 matches any.
};
KOMMANDER_FIELDS(receipt_check, sender, receiver, handled)

// -- transactions (docs/internals/durable-transactions.md) -----------------------------------------------------------------------------

struct transaction_id {
  std::uint64_t started_at = 0; ///< Log clock reading at the first attempt. The lower one wins a conflict.
  std::uint64_t attempt = 0;    ///< Random, and never 0.
};
KOMMANDER_FIELDS(transaction_id, started_at, attempt)

/// What has started a transaction. Only an outside request is subject to admission control.
enum class transaction_origin : std::uint8_t { accepted_work, request, snapshot_read, backfill };
KOMMANDER_OPEN_ENUM(transaction_origin)

/// An actor takes or gives up a value of a unique key (docs/internals/durable-indexes.md#unique-keys).
struct claim_change {
  std::string name; ///< Of the claim row.
  bool is_release = false;
};
KOMMANDER_FIELDS(claim_change, name, is_release)

/// Runs the enlisted messages of one participant or changes the claims in a bucket, and locks that actor. The response is a `vote`.
struct prepare_request {
  transaction_id id;
  durable_id coordinator;
  durable_id participant;
  std::vector<packed> messages = {};
  transaction_origin origin = {};
  hlc_timestamp time = {}; ///< Later than the coordinator's handler.
  std::vector<claim_change> claims = {};
  trace_context trace = {};
};
KOMMANDER_FIELDS_AND_TRACE(prepare_request, id, coordinator, participant, messages, origin, time, claims)

enum class vote_kind : std::uint8_t {
  prepared,
  rejected,    ///< A handler has failed, or cannot run.
  conflict,    ///< An older transaction has locked the participant. A retry will soon succeed.
  unavailable, ///< The participant cannot be reached, or has been locked for long.
};
KOMMANDER_OPEN_ENUM(vote_kind)

struct vote {
  vote_kind kind = vote_kind::unavailable;
  actor_response response = {};          ///< The error or, for a snapshot read, the result.
  std::uint64_t intent = 0;              ///< The id of the stored intent. 0 within the coordinator's partition.
  std::uint64_t size = 0;                ///< Counts towards `transaction_bytes_max`.
  hlc_timestamp time = {};               ///< Later than the entry with the intent.
  std::vector<claim_change> claims = {}; ///< What the participant's new state needs.
};
KOMMANDER_FIELDS(vote, kind, response, intent, size, time, claims)

/// Ends an attempt at one participant. The response is an `hlc_timestamp`, which is later than the entry that has done so.
struct decision {
  durable_id participant;
  std::uint64_t attempt = 0;
  /// The intent to commit, or 0 to abort. The attempt alone would also name the intent of a late, duplicate prepare.
  std::uint64_t intent = 0;
  hlc_timestamp time = {}; ///< Later than the coordinator's commit.
};
KOMMANDER_FIELDS(decision, participant, attempt, intent, time)

/// The response is true if no intent of the attempt will be committed any longer.
struct abort_query {
  durable_id coordinator;
  std::uint64_t attempt = 0;
};
KOMMANDER_FIELDS(abort_query, coordinator, attempt)

// -- bundles ----------------------------------------------------------------------------------------------------------

/// Limits for a bundle. A single item may exceed the byte limit.
inline constexpr std::size_t bundle_items_max = 256, bundle_bytes_max = std::size_t{64} << 10;

/// Independent items for the actors of one partition: encoded `host_task`s or, in a query, `receipt_check`s.
struct bundle {
  std::vector<bytes> items;
};
KOMMANDER_FIELDS(bundle, items)

struct bundle_result {
  std::uint32_t first_hash = 0; ///< With `last_hash`, the keys that the partition serves.
  std::uint32_t last_hash = 0;
  /// One for each item. `partition_moved` means that it belongs elsewhere, and `pending` that it is still queued or running.
  std::vector<actor_response> responses = {};
};
KOMMANDER_FIELDS(bundle_result, first_hash, last_hash, responses)

// -- other host tasks -------------------------------------------------------------------------------------------------

/// An operator's request to retry or discard a dead letter, a failing effect, or a blocked timer or channel. Discarding
/// a channel drops its oldest message. The response is an `actor_response`, with `not_found` if there is no such row.
struct resolve_request {
  std::string row;
  bool discard = false;          ///< False: retry now.
  std::uint64_t fingerprint = 0; ///< Keeps a late or duplicate request from hitting a newer message in the same row.
};
KOMMANDER_FIELDS(resolve_request, row, discard, fingerprint)

/// Result of an effect handler. Routed by key, since the actor may have another host by now. The response is empty,
/// except that a heartbeat gets an `actor_response`, with `not_found` if nobody needs the attempt any longer.
struct effect_result {
  std::string row;
  std::string id;
  std::optional<std::string> last_error = {};       ///< Set if the attempt has failed, and may be retried.
  std::uint64_t attempt = 0;                        ///< See `effect_row::attempt_id`.
  bool is_skipped = false;                          ///< True if the attempt never started.
  call_outcome outcome = {handler_kind::completed}; ///< Applies unless it has failed or was skipped.
  bool is_heartbeat = false; ///< True if the attempt is still running, although its host has stopped.
};
KOMMANDER_FIELDS(effect_result, row, id, last_error, attempt, is_skipped, outcome, is_heartbeat)

/// A hang or a crash of application code. As a task, it suspends the actor. The response is an `actor_response`, with
/// `not_found` if an operator has repaired the actor since.
struct incident {
  durable_id actor;
  std::string handler; ///< Type name of the message or effect.
  millis time = {};    ///< When the code started, in log time.
  std::string reason = {};

  friend bool operator==(const incident&, const incident&) = default;
};
KOMMANDER_FIELDS(incident, actor, handler, time, reason)

/// Reads a value of the cluster metadata. The response is an `actor_response` with a `metadata_value`.
struct metadata_request {
  std::string key;
  std::optional<detail::metadata_value> update =
    {}; ///< For a compare-and-set: the expected version and the new content.
};
KOMMANDER_FIELDS(metadata_request, key, update)

/// Payload of a `worker_request`, which is routed by the actor's key. Alternatives 1 and 2 are retired. The response to a
/// `repair_actor` is an `actor_response` with a `repair_result`.
using host_task =
  std::variant<request_batch, std::monostate, std::monostate, resolve_request, effect_result, push, bundle,
               repair_actor, incident, metadata_request, change_poll, prepare_request, decision, abort_query>;

/// Payload of a `query`. The `bytes` alternative is an encoded `inspection_query`, and alternative 0 is retired.
using store_query = std::variant<std::monostate, bytes, bundle>;

/// Payload of a host's query to its own replica. The response is a `partition_time`.
inline constexpr std::string_view time_query = "time";

struct partition_time {
  time_span steady = {};     ///< Reading of the partition's stopwatch.
  std::uint32_t version = 1; ///< Rules version.
};
KOMMANDER_FIELDS(partition_time, steady, version)

// -- commit batches ---------------------------------------------------------------------------------------------------

struct row_change {
  std::string name;
  std::optional<bytes> value = {}; ///< Unset: the row is removed.
  bool listed = false;
  std::optional<millis> deadline = {}; ///< In log time.
};
KOMMANDER_FIELDS(row_change, name, value, listed, deadline)

/// A bookkeeping change. It bypasses the actor's queue and leaves its version alone.
struct cleanup_change {
  row_change change;
  std::optional<std::uint64_t> expected = {}; ///< If set, the `hash64` that the row's value must have, or 0 for no row.
};
KOMMANDER_FIELDS(cleanup_change, change, expected)

/// Replaces the record of an actor that has a state, without a read on the replicas.
struct record_write {
  std::string name;
  std::uint64_t value_bytes = 0;    ///< Its part of `commit_batch::record_values`.
  std::uint64_t replaced_bytes = 0; ///< Size of the stored value, which also has a state. 0 if there is none.
};
KOMMANDER_FIELDS(record_write, name, value_bytes, replaced_bytes)

/// A row that belongs to no actor; see `row_storage::shared_rows_queue`.
struct shared_row_id {
  std::uint32_t key_hash = 0;
  std::string name = {};

  friend bool operator==(const shared_row_id&, const shared_row_id&) = default;
};
KOMMANDER_FIELDS(shared_row_id, key_hash, name)

struct shared_change {
  shared_row_id row;
  std::optional<bytes> value; ///< Unset: the row is removed.
  std::uint32_t limit = 0;    ///< Of an index state: the last key hash that it covers.
};
KOMMANDER_FIELDS_AND_TAIL(shared_change, (limit), row, value)

/// Removes a staging row, and gives those of its rows that are still needed a row of their own.
struct spill {
  shared_row_id row;
  /// Positions in the staging row. If unset, all rows are needed, and those behind the fence of a split stay staged.
  std::optional<std::vector<std::uint32_t>> kept = {};
  std::uint64_t value_bytes = 0; ///< Of the staging row. If no row is kept, replicas need not read it.
};
KOMMANDER_FIELDS(spill, row, kept, value_bytes)

/// Adds a staging row where there is none, so replicas need no read.
struct staging_write {
  shared_row_id row;
  bytes value;
};
KOMMANDER_FIELDS(staging_write, row, value)

/// Entry types of commit batches, which replicas apply alike. Only the second may use the disk reserve. The host derives
/// the type from the stored rows, and only hosts and administrators can propose.
inline constexpr const char *batch_type = "batch", *removal_batch_type = "removal batch";

/// Payload of a log entry: the changes of any actors of the partition, applied in the order of the fields. The host's fence
/// guarantees that it still serves them. The response is empty, unless a sample has shown a wrong `replaced_bytes`.
struct commit_batch {
  std::uint64_t id = 0; ///< Random, and never 0.
  std::uint64_t previous =
    0; ///< The batch is rejected unless this is the id in `last_batch_row`, or 0 without that row.
  std::vector<record_write> records = {};
  std::string record_values = {};       ///< Concatenated, which saves each replica two allocations per record.
  std::vector<row_change> inserts = {}; ///< Rows that do not exist yet, so they need no read either.
  std::vector<row_change> changes = {};
  std::vector<spill> spills = {};
  std::vector<cleanup_change> cleanup = {};
  std::vector<shared_change> shared = {};
  std::vector<staging_write> staged = {};
};
KOMMANDER_FIELDS(commit_batch, id, previous, records, record_values, inserts, changes, spills, cleanup, shared, staged)

// -- entries of rules versions 1 and 2, which logs and backups may still contain --------------------------------------

/// Entry types of write sets. The second was a removal.
inline constexpr const char *write_set_type = "step", *removal_type = "removal";

/// Payload of a log entry: the row changes from one batch of an actor's handlers. Replicas run no application code.
struct write_set {
  std::string record;       ///< Name of the actor's record.
  std::uint64_t before = 0; ///< Expected record version, or 0 if there must be no record.
  std::uint64_t after = 0;  ///< New record version. If the record already has it, this write set is a duplicate.
  millis deadline = {};     ///< An entry with a later time is rejected.
  std::vector<row_change> changes = {};
};
KOMMANDER_FIELDS(write_set, record, before, after, deadline, changes)

/// Entry types of a `cleanup_entry` without and with a write set. Only the first may use the disk reserve.
inline constexpr const char *cleanup_type = "cleanup", *combined_type = "step+cleanup";

/// Payload of a log entry with changes for any actors. From version 3 on, it carries only the redactions of an erasure.
struct cleanup_entry {
  std::vector<cleanup_change> changes;
  bytes writes = {}; ///< The encoded write set that carries the changes, if any.
};
KOMMANDER_FIELDS(cleanup_entry, changes, writes)

} // namespace kommander::durable
