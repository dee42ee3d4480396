// Runs client requests, and deduplicates them by request receipt and idempotency key.
#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/common/key_owner.hpp"
#include "actors/durable/handler/actor_batch.hpp"
#include "actors/durable/schema/trim.hpp"

namespace kommander::durable {

namespace {

/// Without an idempotency key, only a caller that is still waiting can get the result of a promise.
constexpr millis unkeyed_result_retention = std::chrono::hours{1};

} // namespace

input_result actor_batch::handle(const request_batch& batch) {
  if (batch.subscription) { // a receipt would replay responses that are older than the subscription
    outcome_.needs_read_barrier = true;
    return request_batch_result{request_batch_status::handled, now(), run_requests(batch)};
  }
  const auto& known = job_.inputs[outcome_.results.size()].known;
  if (auto earlier = find_earlier_result(batch, known))
    return *std::move(earlier);
  auto time = now(); // after the lookup: if the receipt has just expired, its deadline has passed
  if (time > batch.deadline || batch.deadline > time + deadline_lead_max)
    return request_batch_result{request_batch_status::bad_deadline, time};
  auto size_before = rows_.size();
  request_batch_result result{request_batch_status::handled, time, run_requests(batch)};
  outcome_.needs_read_barrier = true;
  // Our clock proves nothing about a batch with an unknown outcome, because the next leader's may be behind.
  auto is_settled = batch.unknown_until == millis{0} || job_.committed_time > batch.unknown_until;
  // Check all requests, not only the handled ones: a delayed duplicate of the batch might reach the others.
  if (is_settled && rows_.size() == size_before
      && std::ranges::all_of(batch.requests, [&](auto& x) { return is_read({x.message}); }))
    return result;
  auto unknown_until = std::min(batch.unknown_until, time + deadline_lead_max);
  if (batch.slot == 0 || known.is_full) {
    put_receipt_row(batch, {batch.number, std::max(batch.deadline, unknown_until), result.responses});
    return result;
  }
  add_receipt({batch.client_id, batch.slot, batch.number, batch.deadline, result.responses, actor_slot(batch.actor)});
  if (!is_settled) // the batch with the unknown outcome may be in any slot
    add_receipt({batch.client_id, actor_slot(batch.actor), batch.number, unknown_until});
  return result;
}

/// Returns the result for a duplicate, or for a batch that a later one has overtaken.
std::optional<request_batch_result> actor_batch::find_earlier_result(const request_batch& batch,
                                                                     const receipt_lookup& known) const {
  auto latest = known.number;
  auto may_have_row = batch.slot == 0 || known.has_overflow;
  // A duplicate of one of these joins its original instead of getting here.
  for (const auto* receipts : {&job_.uncommitted_receipts, &outcome_.receipts}) {
    for (const auto& each : *receipts) {
      may_have_row |= each.slot == overflow_slot;
      if (each.client_id == batch.client_id)
        latest = std::max(latest, each.number);
    }
  }
  std::optional<std::vector<actor_response>> responses;
  if (!known.row.name.empty())
    responses = read_responses(context_, known.row, batch);
  if (auto stored =
        may_have_row ? rows_.load<request_receipt>(rows_.receipt_row_name(batch.client_id)) : std::nullopt) {
    latest = std::max(latest, stored->number);
    if (stored->number == batch.number)
      responses = std::move(stored->responses);
  }
  if (responses)
    return request_batch_result{request_batch_status::handled, now(), *std::move(responses)};
  if (latest < batch.number)
    return std::nullopt;
  return request_batch_result{
    request_batch_status::failed, now(), {}, {status::errored, bytes{"a later batch has overtaken this one"}}};
}

void actor_batch::put_receipt_row(const request_batch& batch, request_receipt next) {
  auto name = rows_.receipt_row_name(batch.client_id);
  if (auto previous = rows_.load<request_receipt>(name))
    next.keep_until = std::max(next.keep_until, previous->keep_until);
  rows_.put(std::move(name), context_.with_expiry_guard(encode(next), next.keep_until - started_at_), next.keep_until);
  if (batch.slot != 0)
    add_receipt({.slot = overflow_slot, .keep_until = next.keep_until});
}

void actor_batch::add_receipt(receipt added) {
  constexpr std::size_t receipt_overhead_bytes = 64, response_overhead_bytes = 8;
  outcome_.size += receipt_overhead_bytes;
  for (const auto& each : added.responses)
    outcome_.size += response_overhead_bytes + each.payload.size();
  outcome_.receipts.push_back(std::move(added));
}

bool actor_batch::is_read(const actor_request& request) const {
  const auto* handler = context_.app->find_handler(rows_.actor(), request.message.type);
  return handler != nullptr && handler->is_read && !request.key;
}

std::vector<actor_response> actor_batch::run_requests(const request_batch& batch) {
  std::vector<actor_response> responses;
  for (std::size_t size = 0; responses.size() < batch.requests.size() && !is_full(size);) {
    const auto& next = batch.requests[responses.size()];
    responses.push_back(batch.subscription ? reread(next, *batch.subscription)
                                           : try_continuation(deduplicate_and_run(next)));
    if (responses.back().code == status::unknown_fields)
      context_.counters->record_unknown_request(context_.partition, std::string{responses.back().payload.view()});
    size += responses.back().payload.size() + 8;
  }
  return responses;
}

/// The count restarts when a record expires, so this includes a time that is fixed at the record's creation.
std::uint64_t actor_batch::incarnation_id() const {
  return hash64(encode(std::pair{record_.keep_until, record_.incarnation}).view()) | 1;
}

/// A workflow of Kommander 0.10 has no stored result, only a read. After a later workflow, that may return another caller's.
std::string actor_batch::superseded_workflow_reason() const {
  return fmt::format("{} handled the request under Kommander 0.10, and has started another workflow since, so the "
                     "result is no longer known; read the actor's state instead",
                     describe_actor(rows_.actor()));
}

actor_response actor_batch::reread(const actor_request& request, const subscription_request& wait) {
  if (wait.awaits_promises)
    return poll_promise(request.message);
  if (wait.incarnation != 0 && wait.incarnation != incarnation_id())
    return {status::not_found, bytes{describe_actor(rows_.actor()) + " has been destroyed"}};
  if (wait.incarnation != 0 && record_.has_made_promise)
    return {status::result_lost, bytes{superseded_workflow_reason()}};
  if (!is_read({request.message}))
    return {status::unknown_fields,
            bytes{truncate_reason(request.message.type) + " is not a read of " + rows_.actor().type
                  + " on the leader; start a release with a const handler for it"}};
  auto response = deduplicate_and_run(request);
  if (wait.incarnation != 0 && response.code == status::rejected) // a workflow of Kommander 0.10
    response.code = status::workflow_failed;
  return response;
}

/// A workflow that has already ended yields its result even to a caller that does not wait.
actor_response actor_batch::try_continuation(actor_response response) {
  if (response.code != status::accepted)
    return response;
  auto rest = decode<continuation>(response.payload);
  if (!rest)
    return response;
  auto result = reread({rest->read}, {.incarnation = rest->incarnation, .awaits_promises = rest->is_promise});
  if (is_result(result.code))
    return result;
  if (rest->is_promise)
    rest->remark = result.payload.view();
  return {status::accepted, encode(*rest)};
}

actor_response actor_batch::deduplicate_and_run(const actor_request& request) {
  auto run_once = [&] {
    auto response = admit(request);
    if (response.code != status::accepted)
      return response;
    handlers_.keep_result(decode<promise_ticket>(response.payload).value(),
                          request.key ? context_.app->key_retention : unkeyed_result_retention);
    response.payload = encode(continuation{.read = {request.message.type, response.payload}, .is_promise = true});
    return response;
  };
  if (!request.key)
    return run_once();
  auto name = rows_.name(row_kind::key, *request.key);
  const auto* handler = context_.app->find_handler(rows_.actor(), request.message.type);
  if (auto previous = rows_.load<idempotency_row>(name)) {
    if (may_retry_key(request.key_owner, request.is_administrator, previous->owner)
        && matches_digest(handler, request.message, previous->digest))
      return std::move(previous->first);
    return {status::key_conflict,
            bytes{"the idempotency key \"" + *request.key + "\" of " + describe_actor(rows_.actor())
                  + " belongs to another message or credential, whose request may have been applied. Do not retry this "
                    "request: use the key only with exactly that message and credential, and a new key only for a new "
                    "request"}};
  }
  if (auto paused = find_pause()) // even a read would store its key
    return *std::move(paused);
  cause_scope caused{handlers_.cause(),
                     effect_cause::of_request(*request.key, request.message, now(), context_.app->key_retention)};
  auto result = run_once();
  if (is_applied(result) || result.code == status::rejected || result.code == status::handler_failed)
    rows_.change(context_.retain(
      name, encode(idempotency_row{message_digest(handler, request.message), result, request.key_owner}),
      context_.app->key_retention));
  return result;
}

std::optional<actor_response> actor_batch::check_outbox() {
  if (record_.is_outbox_at_limit() && !std::exchange(is_outbox_counted_, true)) {
    record_.outbox_messages = job_.staged.messages;
    record_.outbox_bytes = job_.staged.size;
    rows_.scan(row_kind::outbox, [&](const std::string&, const bytes& value) {
      ++record_.outbox_messages;
      record_.outbox_bytes += value.size();
      return !record_.is_outbox_at_limit();
    });
  }
  if (!record_.is_outbox_at_limit())
    return std::nullopt;
  return actor_response{
    status::proposal_queue_full,
    bytes{fmt::format("the outbox of {} has at least {} messages with {} bytes, and is full; retry "
                      "when their receivers have handled them",
                      describe_actor(rows_.actor()), record_.outbox_messages, record_.outbox_bytes)}};
}

actor_response actor_batch::admit(const actor_request& request) {
  if (auto mismatch = request.found_by ? check_index_entry(*request.found_by) : std::nullopt)
    return *std::move(mismatch);
  trace_scope traced{handlers_.trace(), request.trace};
  if (repair_ != nullptr)
    return run_handler(history_source::repair, request.message);
  if (!request.snapshot_with.empty())
    return read_snapshot(request);
  if (auto full = is_read(request) ? std::nullopt : check_outbox(); full && !find_suspension(request.message.type))
    return *std::move(full);
  return run_handler(history_source::request, request.message, {}, {}, job_.admission.get());
}

} // namespace kommander::durable
