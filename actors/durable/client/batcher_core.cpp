#include "actors/durable/client/batcher_core.hpp"

#include <algorithm>

#include "actors/durable/wire_status.hpp"

namespace kommander::durable {

namespace {

/// Encodes like the first alternative of a `host_task`.
using request_task = std::variant<request_batch>;

/// The attempt timeout doubles between these bounds. The minimum suits a dead leader, the maximum a slow handler.
constexpr millis attempt_timeout_min{2000}, attempt_timeout_max{16'000};

/// Our estimate follows the latest host, but must also follow a log clock that runs 5 % slow. Otherwise deadlines would
/// drift ahead, and receipts would stay for hours.
constexpr millis clock_decay_interval{1000};
constexpr int clock_decay_divisor = 16;

/// An actor with this many pending requests is shed on its own, and leaves an eighth of the limits to the others.
constexpr std::size_t backlogged_requests_min = 16;

/// Extra backoff per parked actor. Without it, the retries of a long queue would take most of the leader's time.
constexpr time_span backoff_per_parked_actor{500};

/// This many parked actors just wait out their backoff. Their own queues may be the full ones, which no response drains.
constexpr std::size_t parked_unreleased_max = 64;

/// A host reassesses its backlog about this often, so an earlier retry would meet the same rejection.
constexpr millis backlog_retry_after{1000};

/// Size of a request without its content.
constexpr std::size_t request_overhead_bytes = 32;

/// Returns an attempt's status for the retry rules. Whatever may have run the batch counts as a lost response, even a
/// failed worker or the verdict of a later release, because a retry recovers the responses from the receipt.
status attempt_status(const failure_or<bytes>& reply, const failure_or<request_batch_result>& result) {
  if (!reply && reply.error().code != status::pending && outcome(reply.error().code) != proposal_outcome::unknown)
    return reply.error().code;
  auto has_not_run =
    result && (result->code == request_batch_status::failed || result->code == request_batch_status::bad_deadline);
  return has_not_run ? status::errored : status::replication_failed;
}

std::string describe_cause(const std::optional<failure>& cause) {
  return cause ? "; the last attempt ended with " + std::string{to_string(cause->code)} + ": " + cause->message
               : std::string{};
}

} // namespace

batcher_core::batcher_core(batcher_options options)
  : options_{options},
    response_grace_period_{std::min<time_span>(time_span{options.timeout} / 5, millis{250})},
    queues_{0, seeded_hash{options.id}} {}

bool batcher_core::add(const durable_id& actor, actor_request request, request_callback callback, time_point now,
                       detail::client_schema_ptr schema) {
  auto size = request_overhead_bytes + request.message.type.size() + request.message.payload.size()
              + (request.key ? request.key->size() : 0) + (request.trace ? sizeof request.trace : 0)
              + (request.found_by ? request.found_by->position.size() : 0);
  for (const auto& name : request.snapshot_with)
    size += name.size();
  auto known = queues_.find(actor);
  auto is_backlogged = known != queues_.end() && known->second.requests.size() >= backlogged_requests_min;
  auto key_hash = known != queues_.end() ? known->second.key_hash : hash_of(actor);
  auto gate_key = is_backlogged ? ~std::uint64_t{key_hash} : detail::flow_of_key(key_hash);
  auto share = [&](std::size_t limit) { return is_backlogged ? limit - limit / 8 : limit; };
  if (overload_gate_.rejects(now, gate_key) && options_.timeout < detail::shedding_exempt_timeout) {
    callback(failure{status::proposal_queue_full, overload_gate_.explain("the cluster"), overload_gate_.retry_after()});
    return false;
  }
  if (pending_request_count_ >= share(options_.requests_max)
      || pending_request_bytes_ + size > share(options_.bytes_max)) {
    overload_gate_.overflowed(now);
    callback(failure{status::proposal_queue_full,
                     "this durable_client has " + std::to_string(pending_request_count_) + " pending requests with "
                       + std::to_string(pending_request_bytes_) + " bytes, but the limits are "
                       + std::to_string(share(options_.requests_max)) + " and "
                       + std::to_string(share(options_.bytes_max)) + ": wait for responses",
                     overload_gate_.retry_after()});
    return false;
  }
  overload_gate_.entered(now, gate_key);
  pending_request_count_ += 1;
  pending_request_bytes_ += size;
  if (known == queues_.end()) {
    known = queues_.try_emplace(actor).first;
    auto& queue = known->second;
    queue.actor = &known->first;
    queue.key_hash = key_hash;
    queue.retry_at = now;
    queue.due = queues_by_due_time_.emplace(now, &queue);
  }
  auto expires = now + options_.timeout - response_grace_period_;
  known->second.requests.push_back(
    {std::move(request), std::move(callback), expires, size, gate_key, std::move(schema)});
  return true;
}

std::vector<batch_attempt> batcher_core::take_attempts(time_point now) {
  std::vector<batch_attempt> attempts;
  while (!queues_by_due_time_.empty() && queues_by_due_time_.begin()->first <= now) {
    auto& queue = *queues_by_due_time_.begin()->second;
    unpark(queue);
    expire(queue, now);
    if (!queue.requests.empty() && queue.attempt == 0 && queue.retry_at <= now)
      attempts.push_back(begin_attempt(queue, now));
    schedule(queue);
  }
  return attempts;
}

std::optional<time_point> batcher_core::next_due() const {
  return queues_by_due_time_.empty() ? std::nullopt : std::optional{queues_by_due_time_.begin()->first};
}

void batcher_core::schedule(actor_queue& queue) {
  auto entry = queues_by_due_time_.extract(queue.due);
  if (queue.requests.empty()) {
    queues_.erase(queues_.find(*queue.actor));
    return;
  }
  auto expires = queue.requests.front().expires;
  entry.key() = queue.attempt != 0 ? expires + response_grace_period_ : std::min(queue.retry_at, expires);
  queue.due = queues_by_due_time_.insert(queues_by_due_time_.end(), std::move(entry));
}

void batcher_core::unpark(actor_queue& queue) {
  if (queue.parked)
    parked_.erase(*queue.parked);
  queue.parked.reset();
}

// -- attempts ---------------------------------------------------------------------------------------------------------

std::uint32_t batcher_core::acquire_slot() {
  if (free_slots_.empty())
    return ++last_slot_;
  auto slot = free_slots_.back();
  free_slots_.pop_back();
  return slot;
}

batcher_core::sealed_batch batcher_core::unseal(actor_queue& queue) {
  free_slots_.push_back(queue.sealed->slot);
  return *std::exchange(queue.sealed, std::nullopt);
}

void batcher_core::seal(actor_queue& queue, time_point now) {
  request_batch next{*queue.actor, options_.id, ++last_batch_number_, {}, unknown_until_};
  next.slot = acquire_slot();
  std::size_t size = 0;
  auto expires = now;
  const auto& schema = queue.requests.front().schema;
  next.schema_digest = schema ? schema->digest : 0;
  if (schema && sent_schemas_.insert(schema->digest).second)
    next.schema = *schema->content;
  for (const auto& each : queue.requests) {
    size += each.size;
    if (next.requests.size() == (queue.unbatched > 0 ? 1 : batch_requests_max)
        || (size > batch_bytes_max && !next.requests.empty()) || each.schema != schema)
      break;
    next.requests.push_back(each.request);
    expires = each.expires;
  }
  next.deadline = std::chrono::ceil<millis>(expires.time_since_epoch() + options_.clock_offset) + deadline_margin;
  queue.sealed = sealed_batch{{}, next.deadline, next.slot, next.requests.size()};
  queue.sealed->payload = encode(request_task{std::move(next)});
}

batch_attempt batcher_core::begin_attempt(actor_queue& queue, time_point now) {
  if (!queue.sealed)
    seal(queue, now);
  auto base = exponential_backoff(attempt_timeout_min, attempt_timeout_max, queue.timeouts);
  auto timeout = std::chrono::ceil<millis>(attempt_timeout_for(base, queue.sealed->payload.size()));
  auto is_retry = queue.sealed->tracker.may_be_applied();
  if (!is_retry) // a failure must arrive while the first request can still be "not applied"
    timeout =
      std::min(timeout, std::chrono::ceil<millis>(queue.requests.front().expires + response_grace_period_ / 2 - now));
  queue.sealed->tracker.begin_attempt(idempotence::deduplicated);
  queue.attempt = ++last_attempt_;
  queue.attempt_deadline = now + timeout;
  return {*queue.actor, queue.attempt, queue.sealed->payload, timeout, is_retry, queue.key_hash};
}

void batcher_core::on_response(const durable_id& actor, std::uint64_t attempt, const failure_or<bytes>& reply,
                               time_point now) {
  auto it = queues_.find(actor);
  if (it == queues_.end() || it->second.attempt != attempt)
    return;
  auto& queue = it->second;
  queue.attempt = 0;
  auto result = reply ? decode<request_batch_result>(*reply) : reply.error();
  auto how = queue.sealed->tracker.on_result(attempt_status(reply, result));
  if (!reply && reply.error().code == status::unauthorized && !queue.sealed->tracker.may_be_applied()) {
    // The port rejects a whole batch for one forbidden message, which must not fail the others.
    if (auto count = unseal(queue).pending; count > 1)
      queue.unbatched = count;
    else
      complete_first_request(queue, reply.error());
  } else if (!reply && reply.error().code == status::pending) { // the host has already waited, so there is no backoff
    queue.cause = failure{status::pending, describe_actor(actor) + " is busy, or its write is not committed yet"};
    queue.retry_at = now + millis{1};
  } else if (!reply) {
    queue.timeouts += reply.error().code == status::proposal_timeout ? 1 : 0;
    // The client or node follows a moving key until the deadline. It gives up earlier only if the key has no owner.
    auto has_no_owner = reply.error().code == status::unknown_partition && now < queue.attempt_deadline;
    on_failure(queue, reply.error(), how == retry::never || has_no_owner, now);
  } else if (result) {
    on_result(queue, *result, now);
  } else {
    on_failure(queue, {status::result_lost, "the leader's response is unreadable: " + result.error().message},
               /*is_final=*/false, now);
  }
  auto is_handled = result && result->code == request_batch_status::handled;
  if (!queue.requests.empty() && (result ? result->error.code : result.error().code) == status::proposal_queue_full) {
    queue.retry_at += backoff_per_parked_actor * std::min<std::ptrdiff_t>(std::ssize(parked_), 10'000);
    queue.parked = parked_.emplace(queue.requests.front().expires, &queue);
  }
  schedule(queue);
  if (is_handled && parked_.size() > parked_unreleased_max) {
    auto& next = *parked_.begin()->second;
    unpark(next);
    next.retry_at = now;
    schedule(next);
  }
}

void batcher_core::on_result(actor_queue& queue, request_batch_result& result, time_point now) {
  if (result.now.count() > 0) {
    if (auto elapsed = now - clock_decayed_at_; elapsed >= clock_decay_interval) {
      options_.clock_offset -= elapsed / clock_decay_divisor;
      clock_decayed_at_ = now;
    }
    auto offset = result.now - now.time_since_epoch();
    auto replaces = !std::exchange(has_clock_sample_, true) || result.code == request_batch_status::bad_deadline;
    options_.clock_offset = replaces ? offset : std::max<time_span>(options_.clock_offset, offset);
  }
  if (result.code == request_batch_status::handled)
    return on_batch_handled(queue, result.responses, now);
  if (result.code == request_batch_status::bad_deadline) {
    auto is_uncertain = queue.sealed->tracker.may_be_applied();
    on_failure(queue, {status::errored, "the request deadline is out of range for the leader's clock"}, is_uncertain,
               now);
    if (queue.sealed)
      unseal(queue);
    return;
  }
  if (const auto& schema = queue.requests.front().schema;
      result.error.code == status::not_found && schema && !std::exchange(queue.sealed->has_schema, true)) {
    auto task = decode<request_task>(queue.sealed->payload).value();
    std::get<request_batch>(task).schema = *schema->content;
    queue.sealed->payload = encode(task);
    queue.retry_at = now;
    return;
  }
  auto code = outcome(result.error.code) == proposal_outcome::not_applied ? result.error.code : status::errored;
  on_failure(queue, {code, std::string{result.error.payload.view()}}, code == status::schema_conflict, now);
}

void batcher_core::on_batch_handled(actor_queue& queue, std::vector<actor_response>& responses, time_point now) {
  auto handled = unseal(queue);
  for (auto i = handled.expired; i < std::min(responses.size(), handled.expired + handled.pending); ++i)
    if (responses[i].code == status::success)
      complete_first_request(queue, std::move(responses[i].payload), now);
    else
      complete_first_request(
        queue,
        reveal_cause({responses[i].code, std::string{responses[i].payload.view()},
                      responses[i].code == status::proposal_queue_full ? backlog_retry_after : millis{0}}),
        now);
  if (responses.empty())
    return on_failure(queue, {status::errored, "the leader did not handle any request"}, /*is_final=*/false, now);
  queue.failures = queue.timeouts = 0;
  queue.cause.reset();
  queue.retry_at = now;
}

void batcher_core::on_failure(actor_queue& queue, failure error, bool is_final, time_point now) {
  queue.retry_at = now
                   + std::max(exponential_backoff(retry_backoff_min, retry_backoff_max, queue.failures++),
                              with_jitter(error.retry_after, options_.id * last_attempt_));
  queue.cause = reveal_cause(std::move(error));
  if (!is_final)
    return;
  if (queue.sealed->tracker.may_be_applied()) {
    failure unknown{status::replication_failed, "the request may have taken effect" + describe_cause(queue.cause)};
    while (queue.sealed)
      abandon_first_request(queue, unknown);
  } else {
    for (auto left = unseal(queue).pending; left > 0; --left)
      complete_first_request(queue, *queue.cause);
  }
}

// -- completing requests-----------------------------------------------------------------------------------------------

void batcher_core::expire(actor_queue& queue, time_point now) {
  while (!queue.requests.empty()
         && queue.requests.front().expires + (queue.attempt != 0 ? response_grace_period_ : time_span{0}) <= now) {
    auto prefix = "the request got no response within " + std::to_string(options_.timeout.count()) + " ms, and ";
    if (queue.sealed && queue.sealed->tracker.may_be_applied()) {
      abandon_first_request(
        queue, {status::proposal_timeout, prefix + "its outcome is unknown" + describe_cause(queue.cause)});
      continue;
    }
    if (queue.sealed)
      unseal(queue); // a retry would apply this request
    if (queue.cause && outcome(queue.cause->code) == proposal_outcome::not_applied)
      complete_first_request(queue, failure{queue.cause->code, prefix + "is not applied: " + queue.cause->message,
                                            queue.cause->retry_after});
    else
      complete_first_request(queue, failure{status::proposal_queue_full,
                                            prefix + "was not applied: it was waiting for earlier requests to the actor"
                                              + describe_cause(queue.cause)});
  }
}

void batcher_core::abandon_first_request(actor_queue& queue, const failure& error) {
  complete_first_request(queue, error);
  queue.sealed->expired += 1;
  if (--queue.sealed->pending > 0)
    return;
  unknown_until_ = std::max(unknown_until_, queue.sealed->deadline);
  unseal(queue);
  queue.attempt = 0;
}

void batcher_core::complete_first_request(actor_queue& queue, failure_or<bytes> outcome,
                                          std::optional<time_point> served_at) {
  auto first = std::move(queue.requests.front());
  queue.requests.pop_front();
  queue.unbatched -= queue.unbatched > 0 ? 1 : 0;
  pending_request_count_ -= 1;
  pending_request_bytes_ -= first.size;
  auto added = first.expires + response_grace_period_ - options_.timeout;
  served_at ? overload_gate_.served(*served_at, *served_at - added, first.gate_key)
            : overload_gate_.dropped(first.gate_key);
  if (!outcome && outcome.error().code == status::proposal_queue_full && outcome.error().retry_after.count() == 0)
    outcome =
      failure{status::proposal_queue_full, outcome.error().message, overload_gate_.retry_after()}; // a host sends none
  first.callback(std::move(outcome));
}

void batcher_core::stop() {
  for (const auto& entry : queues_by_due_time_) {
    auto& queue = *entry.second;
    while (queue.sealed && queue.sealed->tracker.may_be_applied())
      abandon_first_request(queue,
                            {status::replication_failed, "the node or client has stopped, so the outcome is unknown"});
    while (!queue.requests.empty())
      complete_first_request(
        queue, failure{status::stopping, "the node or client has stopped, so the request was not applied"});
  }
  queues_.clear();
  parked_.clear();
  queues_by_due_time_.clear();
}

} // namespace kommander::durable
