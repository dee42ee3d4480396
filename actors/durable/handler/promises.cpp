// A promise from `make_promise` to its result (docs/internals/durable-waits.md). The record says whether it is pending, its row says who gets
// the result, and a result row keeps that for outside callers.
#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/durable/handler/actor_batch.hpp"
#include "actors/durable/schema/trim.hpp"

namespace kommander::durable {

namespace {

/// One input completes broken promises until their changes have this size.
constexpr std::size_t broken_promises_bytes_max = std::size_t{128} << 10;

/// How many dead letters or timers a waiting caller's poll looks at.
constexpr std::size_t blocker_rows_max = 16;

} // namespace

// -- within a handler -------------------------------------------------------------------------------------------------

void handler_invoker::require_write(const char* action) const {
  if (is_read_)
    throw std::logic_error{fmt::format("a const handler cannot {}; remove the const", action)};
}

std::uint64_t handler_invoker::make_promise() {
  require_write("make a promise");
  require_capacity(0);
  if (new_promise_.number != 0)
    throw std::logic_error{"a request has one response, but make_promise was called twice; keep the first promise"};
  new_promise_.number = context_.now().time; // unlike a counter, it also rises across the removal of the record
  record_.has_made_promise = true;
  auto& pending = record_.promises;
  pending.insert(std::ranges::upper_bound(pending, new_promise_.number), new_promise_.number);
  return new_promise_.number;
}

bool handler_invoker::is_pending(std::uint64_t promise) const {
  return std::ranges::binary_search(record_.promises, promise);
}

void handler_invoker::settle_promise(std::uint64_t promise, status code, bytes result) {
  require_write("settle a promise");
  if (!is_pending(promise))
    return;
  if (code != status::success)
    result = bytes{truncate_reason(std::string{result.view()})};
  throw_if_error(check_size("the value of a promise", result.size(), durable_message_bytes_max));
  if (promise == new_promise_.number) {
    new_promise_.response = actor_response{code, std::move(result)};
  } else {
    auto content = load_promise(promise);
    require_capacity(content.message.payload.size() + result.size());
    if (content.asker)
      record_output(output_kind::send, describe_input(content.message.type, to_outcome({code}).kind), &*content.asker);
    complete_promise(promise, std::move(content), {code, std::move(result)}, staged_post_commit_);
  }
  std::erase(record_.promises, promise);
}

// -- after a handler --------------------------------------------------------------------------------------------------

/// Destructors cannot tell, because they also run at each unload and rollback, and not for an operator's `set`.
void handler_invoker::find_broken_promises() {
  if (record_.promises.empty())
    return;
  std::vector<std::uint64_t> kept;
  if (record_.state)
    kept = promises_in(context_.app->find(self().type)->state_shape(), record_.state->view());
  if (kept == record_.promises) // as with a queue, or a map by a rising id
    return;
  std::ranges::sort(kept);
  auto is_dropped = [&](std::uint64_t promise) { return !std::ranges::binary_search(kept, promise); };
  if (std::erase_if(record_.promises, is_dropped) > 0) // their requests may be too large for this run
    rows_.put(rows_.name(row_kind::broken_promises), encode(std::monostate{}), now());
}

actor_response handler_invoker::respond_with_promise(const detail::durable_handler& handler, const bytes& returned) {
  if (!handler.returns_promise)
    throw std::logic_error{"it made a promise, but did not return it; make the promise in the handler of the request, "
                           "and change that one's return type to the promise"};
  auto number = decode<std::uint64_t>(returned).value();
  if (new_promise_.response && (number == 0 || number == new_promise_.number))
    return *new_promise_.response;
  if (number == 0 || number != new_promise_.number)
    throw std::logic_error{"a promise belongs to one request, so the handler must return the one that make_promise has "
                           "just given it; to wait for an earlier request, use a read that throws not_yet"};
  if (!is_pending(number))
    throw std::logic_error{"it returns a promise that nothing can settle; keep a copy in a member of the actor, not in "
                           "a table, and settle it before destroy"};
  if (record_.promises.size() > pending_promises_max)
    congestion_ = fmt::format("{} has reached the limit of {} pending promises; settle some, or use more actors",
                              describe_actor(self()), pending_promises_max);
  promise_row content{.message = {handler.message, {}}, .token = context_.random(), .incarnation = record_.incarnation};
  put_promise(number, content);
  return {status::accepted, encode(promise_ticket{number, content.token})};
}

promise_row handler_invoker::load_promise(std::uint64_t promise) const {
  auto found = rows_.load<promise_row>(rows_.promise_row_name(promise));
  require_invariant(found.has_value(), "each pending promise has a row");
  return *std::move(found);
}

void handler_invoker::put_promise(std::uint64_t promise, const promise_row& content) {
  auto age_key = wait_index_key(row_kind::promise, self().type, time_of(hlc_timestamp{promise}));
  rows_.put(rows_.promise_row_name(promise), encode(content), {.due = age_key, .listed = true});
}

void handler_invoker::keep_result(const promise_ticket& ticket, millis retention) {
  auto content = load_promise(ticket.number);
  content.retention = retention;
  put_promise(ticket.number, content);
}

void handler_invoker::return_result(const promise_ticket& ticket, const durable_id& asker, const envelope& ask) {
  auto content = load_promise(ticket.number);
  content.message = ask.message;
  content.asker = asker;
  content.ask = ask.ask;
  content.trace = origin_.trace;
  put_promise(ticket.number, content);
}

void handler_invoker::complete_promise(std::uint64_t promise, promise_row content, actor_response result,
                                       post_commit_actions& actions) {
  rows_.erase(rows_.promise_row_name(promise));
  if (content.asker) {
    trace_scope traced{origin_.trace, content.trace};
    post(*content.asker, {.message = std::move(content.message), .ask = content.ask, .outcome = to_outcome(result)});
    actions.receivers.insert(*content.asker);
  } else if (content.retention > millis{0}) {
    rows_.change(context_.retain(rows_.result_row_name(promise), encode(result_row{content.token, std::move(result)}),
                                 content.retention));
  }
}

actor_response handler_invoker::broken_response(const promise_row& content) const {
  const auto* cause = content.incarnation != record_.incarnation ? "was destroyed" : "has dropped its promise";
  return {status::broken_promise, bytes{fmt::format("{} handled {}, but {} before it had a result",
                                                    describe_actor(self()), content.message.type, cause)}};
}

void handler_invoker::complete_broken_promises() {
  std::vector<row_change> broken;
  std::size_t size = 0;
  auto has_more = false;
  rows_.scan(row_kind::promise, [&](const std::string& name, const bytes& value) {
    if (is_pending(message_number(name)))
      return true;
    has_more = size >= broken_promises_bytes_max;
    if (!has_more)
      broken.push_back({name, value});
    size += 3 * name.size() + value.size(); // a removal, and a result that names the actor
    return !has_more;
  });
  for (const auto& each : broken) {
    auto content = decode_row<promise_row>(each.name, *each.value);
    auto response = broken_response(content);
    complete_promise(message_number(each.name), std::move(content), std::move(response), post_commit_);
  }
  if (has_more)
    rows_.put(rows_.name(row_kind::broken_promises), encode(std::monostate{}), now());
  else
    rows_.erase(rows_.name(row_kind::broken_promises));
}

// -- callers ----------------------------------------------------------------------------------------------------------

/// `request` has the type of the original message, which the caller's permission was checked for, and its ticket.
actor_response actor_batch::poll_promise(const packed& request) {
  auto ticket = decode<promise_ticket>(request.payload);
  if (!ticket)
    return {status::invalid_argument, bytes{"the request names no promise; send messages through a handle"}};
  if (handlers_.is_pending(ticket->number)) { // reads no row, because each change of the actor wakes all its callers
    if (auto reason = find_suspension(request.type))
      return {status::suspended, bytes{*reason}};
    if (auto paused = find_pause())
      return *std::move(paused);
    return find_blocker(time_of(hlc_timestamp{ticket->number}));
  }
  if (auto stored = rows_.load<result_row>(rows_.result_row_name(ticket->number));
      stored && stored->token == ticket->token)
    return std::move(stored->response);
  if (auto broken = rows_.load<promise_row>(rows_.promise_row_name(ticket->number));
      broken && broken->token == ticket->token)
    return handlers_.broken_response(*broken);
  return {status::result_lost,
          bytes{fmt::format("{} handled the request, but its result has expired", describe_actor(rows_.actor()))}};
}

/// Nothing links a failure to a promise. So it ends the wait only if the actor has one workflow, and has wanted the input.
/// The reason stays out of the response, because it may concern another caller.
actor_response actor_batch::find_blocker(millis since) const {
  if (record_.failures == 0)
    return {status::not_yet};
  std::string blocker;
  auto was_wanted = false;
  std::size_t seen = 0;
  auto first_letter = rows_.name(row_kind::dead_letter, encode_number(static_cast<std::uint64_t>(since.count())));
  auto letters_end = rows_.name(row_kind::dead_letter, encode_number(UINT64_MAX));
  rows_.scan(first_letter, letters_end, [&](const std::string& name, const bytes& value) {
    auto dead = decode_row<dead_letter>(name, value);
    if (dead.outcome && dead.incarnation != record_.incarnation)
      return ++seen < blocker_rows_max;
    blocker = "the dead letter " + describe_input(dead.message.type, dead.outcome.value_or(call_outcome{}).kind);
    was_wanted = has_outcome_handler(dead.message);
    return !was_wanted && ++seen < blocker_rows_max;
  });
  if (blocker.empty()) {
    seen = 0;
    auto timers = [this](std::uint64_t incarnation) { return rows_.name(row_kind::timer, encode_number(incarnation)); };
    rows_.scan(timers(record_.incarnation), timers(record_.incarnation + 1),
               [&](const std::string& name, const bytes& value) {
                 if (auto timer = decode_row<timer_row>(name, value); timer.failures != 0 && timer.due >= since)
                   blocker = "the failed timer " + timer.message.type;
                 return blocker.empty() && ++seen < blocker_rows_max;
               });
  }
  if (blocker.empty())
    return {status::not_yet};
  auto is_blocked = was_wanted && record_.promises.size() == 1;
  return {is_blocked ? status::handler_failed : status::not_yet,
          bytes{fmt::format("the workflow of {} {} blocked by {}, which an operator must resolve (kommanderctl actor "
                            "problems)",
                            describe_actor(rows_.actor()), is_blocked ? "is probably" : "may be", blocker)}};
}

} // namespace kommander::durable
