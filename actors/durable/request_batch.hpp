/// The part of protocol.hpp that the client's core needs. Free of CAF.
#pragma once

#include "actors/durable/trace_context.hpp"
#include "kommander/detail/durable_type.hpp"

namespace kommander::detail {

/// The types that a sender uses for its messages and their responses.
struct client_schema {
  failure_or<bytes> content; ///< An encoded `durable::schema`.
  std::uint64_t digest = content ? hash64(content->view()) : 0;
};

using client_schema_ptr = std::shared_ptr<const client_schema>;

KOMMANDER_FIELDS_AND_TAIL(call_outcome, (is_applied), kind, reason, is_bug, value, id, sequence)

} // namespace kommander::detail

namespace kommander::durable {

using detail::call_outcome;
using detail::handler_kind;
using detail::packed;

/// Log time since 1970, or a duration.
using millis = std::chrono::milliseconds;

/// Name of the worker, of the store's rules, and of the state machine.
inline constexpr const char* host_name = "durable";

/// Version of the store's rules. Earlier ones have no commit batches, so a host serves only once all nodes have this one.
inline constexpr std::uint32_t rules_version = 3;

/// Returns the key hash shared by all of an actor's rows. It covers the type and the full name.
std::uint32_t hash_of(const durable_id& actor);

/// Returns an error if a name is empty, too long or has a zero byte. `what` is, for example, "the name of an actor".
std::optional<failure> check_name(std::string_view what, std::string_view name);
std::optional<failure> check_id(const durable_id& actor);

/// Returns an error if `size` exceeds `limit`. `what` is, for example, "the message deposit".
std::optional<failure> check_size(std::string_view what, std::size_t size, std::size_t limit);

/// Returns `type "name"`, for errors.
std::string describe_actor(const durable_id& actor);

// -- client requests --------------------------------------------------------------------------------------------------

struct index_entry_id {
  std::string index;    ///< Name of the index.
  std::string position; ///< See `prefix_of`.
};
KOMMANDER_FIELDS(index_entry_id, index, position)

struct actor_request {
  packed message;
  std::optional<std::string> key = {}; ///< Idempotency key.
  trace_context trace = {};
  /// For the read of a query, which fails with `not_found` unless the actor still has this entry.
  std::optional<index_entry_id> found_by = {};
  /// For a snapshot read: further actors of this type. The response then has a vector of all results, this actor's first.
  std::vector<std::string> snapshot_with = {};
  std::uint64_t key_owner = 0; ///< See `caller::key_owner`. The node's port sets it, and the next field.
  bool is_administrator = false;

  /// Returns true if that has changed the request. Without a key or an owner, it keeps the encoding of older releases.
  bool set_caller(std::uint64_t owner, bool administers) noexcept {
    auto before = std::pair{key_owner, is_administrator};
    key_owner = key ? owner : 0;
    is_administrator = key_owner != 0 && administers;
    return before != std::pair{key_owner, is_administrator};
  }
};
KOMMANDER_FIELDS_AND_TAIL(actor_request, (trace, found_by, snapshot_with, key_owner, is_administrator), message, key)

/// Limits for a request batch. A single request may exceed the byte limit.
inline constexpr std::size_t batch_requests_max = 1024, batch_bytes_max = std::size_t{512} << 10;

/// How far a deadline may be ahead of the host's clock: the longest timeout plus clock skew.
inline constexpr millis deadline_lead_max = std::chrono::hours{3};

/// A client adds this to the expiry of a batch's last request, because a new leader's clock may be ahead of its estimate.
inline constexpr millis deadline_margin{5000};

/// Bounds of a client's exponential backoff after a failed attempt.
inline constexpr millis retry_backoff_min{5}, retry_backoff_max{320};

/// Names a promise to the caller of its request.
struct promise_ticket {
  std::uint64_t number = 0;
  std::uint64_t token = 0; ///< Random, so that no other caller can guess it.
};
KOMMANDER_FIELDS(promise_ticket, number, token)

/// The payload of an `accepted` response to a client: the request that it repeats until there is a result.
struct continuation {
  packed read; ///< The type of the message with a `promise_ticket`. Kommander 0.10 stored a read instead.
  std::uint64_t incarnation = 0; ///< For such a read, tells the actor from its successors of the same name.
  bool is_promise = false;
  std::string remark = {}; ///< What may keep the workflow from a result. Never stored under a key.
};
KOMMANDER_FIELDS_AND_TAIL(continuation, (is_promise, remark), read, incarnation)

/// Marks a batch of waiting reads, which needs no deadline and writes no receipt. Its client learns of the actor's next
/// change. An extra, last response has the token for its `change_poll`, or an error.
struct subscription_request {
  std::uint64_t incarnation = 0; ///< That of the reads' `continuation`, or 0 for any.
  std::string caller = {};       ///< The credential, as set by the client port.
  bool awaits_promises = false;  ///< If true, the requests have tickets, and run no handler.
};
KOMMANDER_FIELDS_AND_TAIL(subscription_request, (awaits_promises), incarnation, caller)

/// Requests from one client to one actor. A client has one outstanding batch per actor, and retries it unchanged.
struct request_batch {
  durable_id actor;
  std::uint64_t client_id = 0; ///< Random.
  std::uint64_t number = 0;    ///< Increases with each batch from this client.
  millis deadline = {};        ///< The batch cannot take effect in a later entry.
  /// Latest deadline of this client's batches with an unknown outcome, or 0. Until the log passes it, every batch
  /// writes a receipt, even a read-only one. Those earlier batches thus take effect before this one, or never.
  millis unknown_until = {};
  std::vector<actor_request> requests = {};
  std::uint64_t schema_digest = 0; ///< The `hash64` of the client's schema, or 0 for no check.
  bytes schema = {};               ///< That schema: in a client's first batch, and in a retry after `not_found`.
  std::optional<subscription_request> subscription = {};
  /// From 1. No two of a client's outstanding batches share a slot, so a receipt replaces the slot's previous one, as in
  /// NFS 4.1 (RFC 8881, section 2.10.6.1). Clients of release 0.10 send 0, and get one receipt per actor instead.
  std::uint32_t slot = 0;
};
KOMMANDER_FIELDS(request_batch, actor, client_id, number, deadline, unknown_until, requests, schema_digest, schema,
                 subscription, slot)

struct actor_response {
  /// `rejected` or `handler_failed` if the handler threw. The payload of `accepted` is a `promise_ticket` from a handler,
  /// and a `continuation` for a client.
  status code = status::success;
  bytes payload = {}; ///< The encoded response or the error message.

  static actor_response of(const failure_or<bytes>& x) {
    return x ? actor_response{status::success, *x} : actor_response{x.error().code, bytes{x.error().message}};
  }

  [[nodiscard]] failure_or<bytes> result() const {
    return code == status::success ? failure_or<bytes>{payload} : failure{code, std::string{payload.view()}};
  }
};
KOMMANDER_FIELDS(actor_response, code, payload)

/// False if the handler has been rolled back, or has not run.
inline bool is_applied(const actor_response& x) noexcept {
  return outcome(x.code) == proposal_outcome::applied;
}

/// True if the response to a `continuation` is the last one.
inline bool is_result(status code) noexcept {
  return code == status::success || code == status::workflow_failed || code == status::broken_promise
         || code == status::result_lost;
}

enum class request_batch_status : std::uint8_t {
  handled,      ///< `responses` are final. Any requests beyond them were not handled, and need a new batch.
  bad_deadline, ///< The deadline has passed or is too far ahead. This attempt had no effect.
  failed,       ///< This attempt had no effect, but a retry may succeed. `error` has the cause, such as `disk_full`.
};
KOMMANDER_OPEN_ENUM(request_batch_status)

/// Once an attempt has had an unknown outcome, only `handled` reveals what the batch did.
struct request_batch_result {
  request_batch_status code = request_batch_status::failed;
  millis now = {}; ///< The host's clock.
  std::vector<actor_response> responses = {};
  actor_response error = {};
};
KOMMANDER_FIELDS(request_batch_result, code, now, responses, error)

// -- change notifications ---------------------------------------------------------------------------------------------

/// A host holds a poll for at most this long, so that its client notices a silent failure.
inline constexpr millis poll_time_max{4000};

/// Limit on the cancellations in a poll.
inline constexpr std::size_t poll_actors_max = 512;

/// A long poll for all of a client's subscriptions at one host. The response is a `change_list`.
struct change_poll {
  std::uint64_t client_id = 0;
  std::uint64_t token = 0;
  std::uint64_t received = 0; ///< From the last `change_list`, which it acknowledges.
  std::vector<durable_id> cancelled = {};
};
KOMMANDER_FIELDS(change_poll, client_id, token, received, cancelled)

struct change_list {
  std::vector<durable_id> actors = {}; ///< Their subscriptions have ended.
  std::uint64_t received = 0;
  bool is_lost = false; ///< The host does not know the token, so any actor may have changed.
};
KOMMANDER_FIELDS(change_list, actors, received, is_lost)

} // namespace kommander::durable
