#include "actors/durable/gateway_core.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// The pause after a failed attempt doubles between these values.
constexpr millis gateway_pause_min{5}, gateway_pause_max{320};

/// The time for an attempt doubles between these values. The first suits a dead leader, and the last a slow handler.
constexpr millis attempt_time_min{2000}, attempt_time_max{16'000};

/// A large batch gets one more millisecond for this number of bytes.
constexpr std::size_t attempt_bytes_per_millisecond = 128;

/// Distance of a deadline from the end of the batch's last request. The clock of a new leader may be ahead of the estimate.
constexpr millis deadline_margin{5000};

/// Size of a request without its content.
constexpr std::size_t empty_request_bytes = 32;

millis doubled(millis first, unsigned times, millis most) {
  return std::min(first * (1 << std::min(times, 16U)), most);
}

std::string cause_text(const std::optional<failure>& cause) {
  return cause ? "; the last attempt has ended with " + std::string{to_string(cause->code)} + ": " + cause->message
               : std::string{};
}

} // namespace

gateway_core::gateway_core(gateway_options options)
  : options_{options},
    grace_{std::min<time_span>(time_span{options.timeout} / 5, millis{250})} {}

bool gateway_core::add(const durable_id& actor, request what, request_end answered, time_point now) {
  auto size =
    empty_request_bytes + what.message.type.size() + what.message.payload.size() + (what.key ? what.key->size() : 0);
  auto lane = detail::lane_of_key(hash_of(actor));
  if (gate_.refuses(now, lane) && options_.timeout < detail::patient_timeout) {
    answered(failure{status::proposal_queue_full, gate_.explain("the cluster"), gate_.retry_after()});
    return false;
  }
  if (requests_ >= options_.requests_max || bytes_ + size > options_.bytes_max) {
    gate_.overflowed(now);
    answered(failure{status::proposal_queue_full,
                     "this durable_client has " + std::to_string(requests_) + " unanswered requests with "
                       + std::to_string(bytes_) + " bytes, but the limits are " + std::to_string(options_.requests_max)
                       + " and " + std::to_string(options_.bytes_max) + ": wait for answers",
                     gate_.retry_after()});
    return false;
  }
  gate_.entered(now, lane);
  requests_ += 1;
  bytes_ += size;
  auto [at, is_new] = lines_.try_emplace(actor);
  at->second.requests.push_back({std::move(what), std::move(answered), now + options_.timeout - grace_, size, lane});
  if (is_new) {
    at->second.pause_ends = now;
    schedule(at);
  }
  return true;
}

std::vector<gateway_attempt> gateway_core::take_attempts(time_point now) {
  std::vector<gateway_attempt> attempts;
  while (!due_.empty() && due_.begin()->first <= now) {
    auto at = lines_.find(due_.begin()->second);
    auto& own = at->second;
    expire(own, now);
    if (!own.requests.empty() && own.attempt == 0 && own.pause_ends <= now)
      attempts.push_back(begin_attempt(at->first, own, now));
    schedule(at);
  }
  return attempts;
}

std::optional<time_point> gateway_core::next_due() const {
  return due_.empty() ? std::nullopt : std::optional{due_.begin()->first};
}

void gateway_core::schedule(line_map::iterator at) {
  auto& [actor, own] = *at;
  due_.erase({own.due, actor});
  if (own.requests.empty()) {
    lines_.erase(at);
    return;
  }
  auto expires = own.requests.front().expires;
  own.due = own.attempt != 0 ? expires + grace_ : std::min(own.pause_ends, expires);
  due_.emplace(own.due, actor);
}

// -- attempts ---------------------------------------------------------------------------------------------------------

void gateway_core::seal(const durable_id& actor, line& own, time_point now) {
  batch next{actor, options_.id, ++last_batch_, {}, unknown_until_};
  std::size_t size = 0;
  auto expires = now;
  for (const auto& each : own.requests) {
    size += each.size;
    if (next.requests.size() == (own.singles > 0 ? 1 : batch_requests_max)
        || (size > batch_bytes_max && !next.requests.empty()))
      break;
    next.requests.push_back(each.what);
    expires = each.expires;
  }
  next.deadline = std::chrono::ceil<millis>(expires.time_since_epoch() + options_.clock_offset) + deadline_margin;
  own.sealed = open_batch{{}, next.deadline, next.requests.size()};
  own.sealed->payload = encode(host_task{std::move(next)});
}

gateway_attempt gateway_core::begin_attempt(const durable_id& actor, line& own, time_point now) {
  if (!own.sealed)
    seal(actor, own, now);
  auto timeout = doubled(attempt_time_min, own.timeouts, attempt_time_max)
                 + millis{static_cast<millis::rep>(own.sealed->payload.size() / attempt_bytes_per_millisecond)};
  if (!own.sealed->is_uncertain) // a refusal must arrive while the first request can still end as "not applied"
    timeout = std::min(timeout, std::chrono::ceil<millis>(own.requests.front().expires + grace_ / 2 - now));
  own.attempt = ++last_attempt_;
  return {actor, own.attempt, own.sealed->payload, timeout};
}

void gateway_core::answered(const durable_id& actor, std::uint64_t attempt, const failure_or<bytes>& reply,
                            time_point now) {
  auto at = lines_.find(actor);
  if (at == lines_.end() || at->second.attempt != attempt)
    return;
  auto& own = at->second;
  own.attempt = 0;
  if (!reply && reply.error().code == status::unauthorized && !own.sealed->is_uncertain) {
    // The port rejects a whole batch for one forbidden message, which must not fail the others.
    if (auto count = std::exchange(own.sealed, std::nullopt)->open; count > 1)
      own.singles = count;
    else
      end_first(own, reply.error());
  } else if (!reply) {
    auto code = reply.error().code;
    auto is_unknown = outcome(code) == proposal_outcome::unknown;
    own.sealed->is_uncertain = own.sealed->is_uncertain || is_unknown;
    own.timeouts += code == status::proposal_timeout ? 1 : 0;
    on_failure(own, reply.error(), !is_unknown && retry_of(code) == retry::never, now);
  } else if (auto got = decode<batch_result>(*reply)) {
    on_result(own, *got, now);
  } else {
    own.sealed->is_uncertain = true;
    on_failure(own, {status::result_lost, "the answer of the leader is unreadable: " + got.error().message}, false,
               now);
  }
  schedule(at);
}

void gateway_core::on_result(line& own, batch_result& got, time_point now) {
  if (got.now.count() > 0) {
    auto offset = got.now - now.time_since_epoch();
    auto replaces = !std::exchange(knows_clock_, true) || got.what == verdict::mistimed;
    options_.clock_offset = replaces ? offset : std::max<time_span>(options_.clock_offset, offset);
  }
  if (got.what == verdict::handled)
    return on_handled(own, got.answers, now);
  if (got.what == verdict::mistimed) {
    auto is_uncertain = own.sealed->is_uncertain;
    on_failure(own, {status::errored, "the deadline of the request does not fit the clock of the leader"}, is_uncertain,
               now);
    own.sealed.reset();
    return;
  }
  if (got.what != verdict::failed)
    own.sealed->is_uncertain = true; // the verdict of a later release
  auto code = outcome(got.why.code) == proposal_outcome::not_applied ? got.why.code : status::errored;
  on_failure(own, {code, std::string{got.why.payload.view()}}, false, now);
}

void gateway_core::on_handled(line& own, std::vector<answer>& answers, time_point now) {
  auto handled = *std::exchange(own.sealed, std::nullopt);
  for (auto i = handled.expired; i < std::min(answers.size(), handled.expired + handled.open); ++i)
    if (answers[i].code == status::success)
      end_first(own, std::move(answers[i].payload), now);
    else
      end_first(own, failure{answers[i].code, std::string{answers[i].payload.view()}}, now);
  if (answers.empty())
    return on_failure(own, {status::errored, "the leader has handled no request"}, false, now);
  own.failures = own.timeouts = 0;
  own.cause.reset();
  own.pause_ends = now;
}

void gateway_core::on_failure(line& own, failure why, bool is_final, time_point now) {
  own.pause_ends = now
                   + std::max(doubled(gateway_pause_min, own.failures++, gateway_pause_max),
                              std::min(why.retry_after, attempt_time_min));
  own.cause = std::move(why);
  if (!is_final)
    return;
  if (own.sealed->is_uncertain) {
    failure unknown{status::replication_failed, "the request may have taken effect" + cause_text(own.cause)};
    while (own.sealed)
      give_up_first(own, unknown);
  } else {
    for (auto left = std::exchange(own.sealed, std::nullopt)->open; left > 0; --left)
      end_first(own, *own.cause);
  }
}

// -- ends of requests -------------------------------------------------------------------------------------------------

void gateway_core::expire(line& own, time_point now) {
  while (!own.requests.empty() && own.requests.front().expires + (own.attempt != 0 ? grace_ : time_span{0}) <= now) {
    auto late = "the request has had no answer within " + std::to_string(options_.timeout.count()) + " ms, and ";
    if (own.sealed && (own.attempt != 0 || own.sealed->is_uncertain)) {
      give_up_first(own, {status::proposal_timeout, late + "its outcome is unknown" + cause_text(own.cause)});
      continue;
    }
    own.sealed.reset(); // a repetition would apply this request
    if (own.cause && outcome(own.cause->code) == proposal_outcome::not_applied)
      end_first(own, failure{own.cause->code, late + "is not applied: " + own.cause->message, own.cause->retry_after});
    else
      end_first(
        own, failure{status::proposal_queue_full,
                     late + "is not applied: it has waited for earlier requests to the actor" + cause_text(own.cause)});
  }
}

void gateway_core::give_up_first(line& own, const failure& why) {
  end_first(own, why);
  own.sealed->expired += 1;
  if (--own.sealed->open > 0)
    return;
  unknown_until_ = std::max(unknown_until_, own.sealed->deadline);
  own.sealed.reset();
  own.attempt = 0;
}

void gateway_core::end_first(line& own, failure_or<bytes> outcome, std::optional<time_point> served_at) {
  auto first = std::move(own.requests.front());
  own.requests.pop_front();
  own.singles -= own.singles > 0 ? 1 : 0;
  requests_ -= 1;
  bytes_ -= first.size;
  auto added = first.expires + grace_ - options_.timeout;
  served_at ? gate_.served(*served_at, *served_at - added, first.lane) : gate_.dropped(first.lane);
  first.answered(std::move(outcome));
}

void gateway_core::stop() {
  for (auto& [actor, own] : lines_) {
    while (own.sealed && (own.attempt != 0 || own.sealed->is_uncertain))
      give_up_first(own, {status::replication_failed, "the node or client has ended, and the outcome is unknown"});
    while (!own.requests.empty())
      end_first(own, failure{status::stopping, "the node or client has ended, and the request is not applied"});
  }
  lines_.clear();
  due_.clear();
}

} // namespace kommander::durable
