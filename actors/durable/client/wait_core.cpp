#include "actors/durable/client/wait_core.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// Batches are small, because a write to the actor may queue behind one from each client.
constexpr std::size_t reread_requests_max = 256, reread_bytes_max = std::size_t{8} << 10;

/// Batches in flight, so that the reads after a failover leave space in the host's queue. Those that are older than the
/// period no longer count, or an unreachable partition would block the others.
constexpr std::size_t reread_window = 256;
constexpr millis reread_window_period{100};

constexpr millis reread_timeout{2000}, reread_backoff_min{10}, reread_backoff_max{1000};

failure failure_in(const actor_response& response) {
  return {response.code, std::string{response.payload.view()}};
}

bool is_permanent(status code) {
  return (retry_of(code) == retry::never && outcome(code) != proposal_outcome::unknown && code != status::term_changed
          && code != status::not_found)
         || code == status::suspended || code == status::unknown_fields;
}

} // namespace

// -- waits ------------------------------------------------------------------------------------------------------------

std::size_t wait_core::waiter::size() const {
  return actor.name.size() + content.message.payload.size() + (content.key ? content.key->size() : 0);
}

failure wait_core::waiter::timeout_error(const std::string& last_error) const {
  auto text = describe_actor(actor) + " has had no result for " + content.message.type;
  text += " within " + std::to_string(limit->count()) + " ms";
  if (!remark.empty())
    text += "; " + remark;
  if (!last_error.empty())
    text += "; the last attempt failed: " + last_error;
  return {status::not_yet, std::move(text)};
}

/// The request of a workflow has been applied, whatever happens to its wait.
void wait_core::waiter::fail(failure cause) const {
  auto is_workflow = is_promise || incarnation != 0;
  if (is_workflow && !is_result(cause.code)) {
    auto how =
      cause.code == status::not_yet ? std::string{"timed out"} : "ended with " + std::string{to_string(cause.code)};
    auto text = "the request was applied, but the wait for its result " + how + ": " + cause.message;
    if (cause.code != status::not_found)
      text += ". To wait again, repeat the request with its idempotency key";
    cause = {status::accepted, std::move(text)};
  }
  callback(std::move(cause));
}

void wait_core::waiter::emit(const bytes& result, std::uint64_t hash) {
  is_paused = std::exchange(last_result, hash) != hash;
  if (is_paused)
    callback(result);
}

std::uint64_t wait_core::add(wait_request request, failure_or<bytes> first, time_point started_at, time_point now) {
  auto code = first ? status::success : first.error().code;
  // A call ends with any response but these two. A watch, which has no limit, ends only with a permanent error.
  auto is_pending = code == status::not_yet || code == status::accepted;
  auto is_final = request.limit ? !is_pending : !first && is_permanent(code);
  if (is_final) {
    request.callback(std::move(first));
    return 0;
  }
  waiter next{std::move(request)};
  next.content.trace = {}; // waiters share their rereads, which repeat without limit
  if (code == status::accepted) {
    auto rest = decode<continuation>(bytes{first.error().message});
    if (!rest) {
      next.callback(failure{code, "the request was applied, but " + rest.error().message});
      return 0;
    }
    next.content = {std::move(rest->read)};
    next.incarnation = rest->incarnation;
    next.is_promise = rest->is_promise;
    next.remark = std::move(rest->remark);
  }
  if (next.limit && (next.deadline = started_at + *next.limit) <= now) {
    next.fail(next.timeout_error());
    return 0;
  }
  if (auto error = check_capacity(next, now)) {
    next.fail(*error);
    return 0;
  }
  auto id = ++last_id_;
  auto& added = waiters_.emplace(id, std::move(next)).first->second;
  usage_[added.caller].count += 1;
  usage_[added.caller].size += added.size();
  size_ += added.size();
  if (added.limit)
    deadlines_.emplace(added.deadline, id);
  auto [it, is_new] = actors_.try_emplace(added.actor);
  if (is_new)
    it->second.ready_at = now;
  it->second.waiters += 1;
  it->second.fresh.insert(id);
  schedule(it);
  if (auto on_waiting = std::exchange(added.on_waiting, {}); first)
    added.emit(*first, hash64(first->view()));
  else if (on_waiting)
    on_waiting();
  return id;
}

std::optional<failure> wait_core::check_capacity(const waiter& next, time_point now) {
  auto own = !next.caller.empty() && usage_.contains(next.caller) ? usage_.at(next.caller) : usage{};
  if (std::max(waiters_.size(), 2 * own.count) < options_.requests_max
      && std::max(size_, 2 * own.size) + next.size() <= options_.bytes_max)
    return std::nullopt;
  if (now < sweep_at_)
    return failure{status::proposal_queue_full,
                   "this client or node has " + std::to_string(waiters_.size()) + " waits and watches with "
                     + std::to_string(size_) + " bytes, but the limits are " + std::to_string(options_.requests_max)
                     + " and " + std::to_string(options_.bytes_max)
                     + ", and half of that for one HTTP caller: end some, or use another client or node",
                   reread_backoff_max};
  sweep_at_ = now + reread_backoff_max;
  for (auto it = waiters_.begin(); it != waiters_.end();)
    if (const auto& [id, each] = *it++; each.is_abandoned && each.is_abandoned())
      cancel(id);
  return check_capacity(next, now);
}

void wait_core::resume(std::uint64_t id) {
  auto found = waiters_.find(id);
  if (found == waiters_.end())
    return;
  found->second.is_paused = false;
  if (auto it = actors_.find(found->second.actor); std::exchange(found->second.is_behind, false)) {
    it->second.fresh.insert(id);
    schedule(it);
  }
}

void wait_core::cancel(std::uint64_t id) {
  if (waiters_.contains(id))
    finish(id, failure{status::not_yet, "the caller cancelled the wait"});
}

void wait_core::stop() {
  while (!waiters_.empty())
    finish(waiters_.begin()->first, failure{status::stopping, "the node or client has stopped"});
}

void wait_core::finish(std::uint64_t id, failure_or<bytes> result) {
  auto ended = std::move(waiters_.extract(id).mapped());
  deadlines_.erase({ended.deadline, id});
  size_ -= ended.size();
  usage_.at(ended.caller).size -= ended.size();
  if (--usage_.at(ended.caller).count == 0)
    usage_.erase(ended.caller);
  auto it = actors_.find(ended.actor);
  for (auto* ids : {&it->second.due, &it->second.fresh, &it->second.parked})
    ids->erase(id);
  it->second.waiters -= 1;
  schedule(it);
  result ? ended.callback(std::move(result)) : ended.fail(result.error());
}

std::optional<time_point> wait_core::next_due() const {
  auto first = [](const auto& queue) { return queue.empty() ? time_point::max() : queue.begin()->first; };
  auto reads = window_used_ < reread_window ? first(ready_) : std::max(first(ready_), window_end_);
  auto due = std::min({reads, first(deadlines_), first(polls_)});
  return due == time_point::max() ? std::nullopt : std::optional{due};
}

// -- reads ------------------------------------------------------------------------------------------------------------

void wait_core::schedule(actor_map::iterator it) {
  auto& [actor, state] = *it;
  if (state.is_in_flight)
    return;
  if (state.waiters == 0) {
    ready_.erase({state.ready_at, actor});
    join_subscriber(it, 0);
    actors_.erase(it);
  } else if (state.batch || state.is_changed || !state.due.empty() || !state.fresh.empty()) {
    ready_.emplace(state.ready_at, actor);
  }
}

std::vector<batch_attempt> wait_core::take_attempts(time_point now) {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    auto id = deadlines_.begin()->second;
    const auto& late = waiters_.at(id);
    const auto& state = actors_.at(late.actor);
    auto cause =
      state.last_error.empty() && state.token != 0 ? subscribers_.at(state.token).last_error : state.last_error;
    finish(id, late.timeout_error(cause));
  }
  if (window_end_ <= now)
    window_used_ = 0, window_end_ = now + reread_window_period;
  std::vector<batch_attempt> attempts;
  while (!ready_.empty() && ready_.begin()->first <= now && window_used_ < reread_window) {
    auto it = actors_.find(ready_.extract(ready_.begin()).value().second);
    auto& [actor, state] = *it;
    if (!state.batch)
      seal(actor, state);
    if (state.batch) {
      auto payload = encode(std::variant<request_batch>{*state.batch});
      auto timeout = exponential_backoff(reread_timeout, 8 * reread_timeout, state.failures / 4);
      attempts.push_back({.actor = actor,
                          .payload = payload,
                          .timeout = std::chrono::ceil<millis>(attempt_timeout_for(timeout, payload.size())),
                          .key_hash = hash_of(actor)});
      state.is_in_flight = true;
      ++window_used_;
    }
    schedule(it);
  }
  return attempts;
}

/// Equal reads share one request. A batch has reads of one kind, because its permission check fails them together.
void wait_core::seal(const durable_id& actor, watched_actor& state) {
  if (state.due.empty()) {
    if (std::exchange(state.is_changed, false))
      state.due.swap(state.parked);
    state.due.merge(state.fresh);
  }
  std::map<std::pair<std::string_view, std::optional<std::string>>, std::size_t> positions;
  std::size_t size = 0;
  for (auto next = state.due.begin(); next != state.due.end() && positions.size() < reread_requests_max;) {
    auto id = *next++;
    auto& each = waiters_.at(id);
    if (each.is_behind = each.is_paused; each.is_behind) {
      state.due.erase(id);
      continue;
    }
    if (!state.batch) {
      state.schema = each.schema;
      state.batch = request_batch{.actor = actor,
                                  .client_id = options_.id,
                                  .number = ++last_id_,
                                  .schema_digest = each.schema ? each.schema->digest : 0,
                                  .subscription = subscription_request{each.incarnation, {}, each.is_promise}};
    } else if (each.schema != state.schema || each.incarnation != state.batch->subscription->incarnation
               || each.is_promise != state.batch->subscription->awaits_promises
               || each.content.message.type != state.batch->requests.front().message.type) {
      continue;
    }
    auto [position, is_new] =
      positions.try_emplace({each.content.message.payload.view(), each.content.key}, positions.size());
    if (is_new) {
      if (size += each.content.message.payload.size(); size > reread_bytes_max && !state.readers.empty())
        break;
      state.batch->requests.push_back(each.content);
      state.readers.emplace_back();
    }
    state.readers[position->second].push_back(id);
    state.due.erase(id);
  }
}

void wait_core::on_response(const durable_id& actor, const failure_or<bytes>& reply, time_point now) {
  auto it = actors_.find(actor);
  auto& state = it->second;
  window_used_ -= window_used_ > 0 ? 1 : 0;
  state.ready_at = now;
  auto result = reply ? decode<request_batch_result>(*reply) : reply.error();
  auto error = result ? failure_in(result->error) : result.error();
  if (result && result->code == request_batch_status::handled && !result->responses.empty()) {
    on_handled(it, std::move(result->responses));
  } else if (error.code == status::not_found && state.schema && state.batch->schema.empty()) {
    state.batch->schema = *state.schema->content;
  } else if (error.code != status::success && is_permanent(error.code)) {
    on_handled(it, std::vector(state.readers.size() + 1, actor_response{error.code, bytes{error.message}}));
  } else if (error.code != status::pending) { // otherwise the host has already waited
    state.last_error = error.message;
    state.ready_at += exponential_backoff(reread_backoff_min, reread_backoff_max, state.failures++);
  }
  state.is_in_flight = false; // only now, because it keeps `finish` from removing the actor
  schedule(it);
}

void wait_core::on_handled(actor_map::iterator it, std::vector<actor_response> responses) {
  auto& state = it->second;
  const auto& last = responses.back();
  auto token = last.code == status::success ? decode<std::uint64_t>(last.payload) : failure_in(last);
  responses.pop_back();
  if (token)
    join_subscriber(it, *token);
  state.batch.reset();
  state.failures = 0;
  state.last_error.clear();
  auto readers = std::exchange(state.readers, {});
  for (std::size_t i = 0; i < readers.size(); ++i)
    for (auto hash = i < responses.size() ? hash64(responses[i].payload.view()) : 0; auto id : readers[i]) {
      auto found = waiters_.find(id);
      if (found == waiters_.end())
        continue;
      if (found->second.is_promise && i < responses.size() && responses[i].code == status::not_yet)
        found->second.remark = responses[i].payload.view();
      if (i >= responses.size())
        state.due.insert(id);
      else if (auto code = responses[i].code; code != status::success && code != status::not_yet)
        finish(id, failure_in(responses[i]));
      else if (code == status::success && found->second.limit)
        finish(id, responses[i].payload);
      else if (!token)
        finish(id, token.error());
      else if (state.parked.insert(id); code == status::success)
        found->second.emit(responses[i].payload, hash);
    }
}

// -- subscribers ------------------------------------------------------------------------------------------------------

/// A `token` of 0 only removes the actor from its subscriber.
void wait_core::join_subscriber(actor_map::iterator it, std::uint64_t token) {
  auto& [actor, state] = *it;
  if (auto old = std::exchange(state.token, token); old != 0 && old != token) {
    subscribers_.at(old).cancelled.insert(subscribers_.at(old).actors.extract(actor));
    state.is_changed = true; // the parked reads may have missed a change between the two tokens
  }
  if (token == 0)
    return;
  auto [joined, is_new] = subscribers_.try_emplace(token);
  joined->second.key_hash = hash_of(actor);
  joined->second.actors.insert(actor);
  joined->second.cancelled.erase(actor);
  if (is_new)
    polls_.emplace(time_point{}, token);
}

std::vector<poll_attempt> wait_core::take_polls(time_point now) {
  std::vector<poll_attempt> polls;
  while (!polls_.empty() && polls_.begin()->first <= now) {
    auto token = polls_.extract(polls_.begin()).value().second;
    const auto& own = subscribers_.at(token);
    polls.push_back({own.key_hash, {options_.id, token, own.received}});
    std::copy_n(own.cancelled.begin(), std::min(own.cancelled.size(), poll_actors_max),
                std::back_inserter(polls.back().content.cancelled));
  }
  return polls;
}

void wait_core::on_change(const durable_id& actor) {
  if (auto it = actors_.find(actor); it != actors_.end()) {
    it->second.is_changed = true;
    schedule(it);
  }
}

void wait_core::on_poll_response(const change_poll& sent, const failure_or<bytes>& reply, time_point now) {
  auto& own = subscribers_.at(sent.token);
  auto list = reply ? decode<change_list>(*reply) : reply.error();
  own.last_error = list ? "" : list.error().message;
  if (list) {
    own.received = list->received;
    own.failures = 0;
    for (const auto& actor : sent.cancelled)
      own.cancelled.erase(actor);
    for (const auto& actor : list->actors)
      on_change(actor);
  } else {
    now += exponential_backoff(reread_backoff_min, reread_backoff_max, own.failures++);
  }
  // After a split, only the poll's own key may be unreachable. The reads find out, and also report a permanent error.
  auto is_lost = list ? list->is_lost : own.failures > 1;
  if (!is_lost && !(own.actors.empty() && own.cancelled.empty())) {
    polls_.emplace(now, sent.token);
    return;
  }
  for (const auto& actor : own.actors) {
    auto& state = actors_.at(actor);
    state.token = 0;
    if (!state.is_in_flight) { // or reads that succeed and polls that fail would alternate without a backoff
      ready_.erase({state.ready_at, actor});
      state.ready_at = list ? now : now + reread_backoff_max / 4;
    }
    on_change(actor);
  }
  subscribers_.erase(sent.token);
}

} // namespace kommander::durable
