#include "actors/durable/handler/handler_invoker.hpp"

#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/durable/schema/trim.hpp"

namespace kommander::durable {

namespace {

constexpr millis timer_period_min{10};

void require_message_size(const char* what, const packed& x) {
  if (x.payload.size() > durable_message_bytes_max)
    throw_if_error(check_size(what + x.type, x.payload.size(), durable_message_bytes_max));
}

/// Handlers are found by name, and would misread the bytes of another struct.
void require_identity(detail::shape_source registered, const std::type_info& identity) {
  if (*registered().identity != identity)
    throw std::logic_error{std::string{"two structs have the name "} + registered().name
                           + ", and the receiving handler takes the other one; use that one, or rename one of them"};
}

/// For a mistake in the program, which no caller can cause or avoid.
[[noreturn]] void throw_bug(std::string reason) {
  throw usage_error{{status::handler_failed, std::move(reason)}};
}

actor_response failure_response(status code, std::string reason) {
  return {code, bytes{truncate_reason(std::move(reason))}};
}

/// A state with a `layout` predates the schema, so only its name hashes reveal a moved field.
std::optional<failure> check_field_order(const detail::shape& state, const std::string& stored) {
  if (stored.empty() || *state.renames != 0) // after a rename, another field may have the name
    return std::nullopt;
  std::string current;
  for (const auto& field : state.parts)
    current += encode_number(hash64(field.name)).substr(0, 2);
  for (std::size_t now = 0; now < current.size(); now += 2) {
    auto is_at = [&](std::size_t offset) {
      return offset < stored.size() && stored.compare(offset, 2, current, now, 2) == 0;
    };
    for (std::size_t before = 0; before < stored.size() && !is_at(now); before += 2)
      if (is_at(before) && (before >= current.size() || current.compare(before, 2, stored, before, 2) != 0))
        return failure{status::unknown_fields,
                       std::string{state.parts[now / 2].name} + " is field " + std::to_string(now / 2 + 1)
                         + " in KOMMANDER_FIELDS, but field " + std::to_string(before / 2 + 1)
                         + " in the stored state; restore the order, and add new fields at the end"};
  }
  return std::nullopt;
}

} // namespace

void throw_if_error(const std::optional<failure>& error) {
  if (error)
    throw usage_error{*error};
}

call_outcome to_outcome(const actor_response& result) {
  if (result.code == status::success)
    return {.kind = handler_kind::completed, .value = result.payload};
  return {.kind = result.code == status::broken_promise ? handler_kind::unknown : handler_kind::rejected,
          .reason = std::string{result.payload.view()},
          .is_bug = result.code != status::rejected && !is_applied(result),
          .is_applied = is_applied(result)};
}

std::string truncate_reason(std::string reason) {
  reason.resize(std::min<std::size_t>(reason.size(), 1024));
  return reason;
}

bool takes_outcome(const detail::durable_handler* handler, detail::shape_source message, const std::type_info& result) {
  return handler != nullptr && *handler->message_shape().identity == *message().identity
         && (handler->response_shape == nullptr || *handler->response_type == result);
}

// -- running a handler ------------------------------------------------------------------------------------------------

actor_response handler_invoker::run(const packed& message, std::optional<durable_id> from, const call_outcome& outcome,
                                    const backlog* admission, std::optional<failure> rejected) {
  constexpr auto remedy = "; list it, or upgrade the nodes to a release that has it";
  const auto* type = context_.app->find(self().type);
  if (type == nullptr)
    return failure_response(status::unknown_fields,
                            "the type " + self().type + " is not in spawn_durable on the leader" + remedy);
  const auto* handler = type->find(message.type, outcome.kind);
  if (handler == nullptr)
    return failure_response(status::unknown_fields, "the message " + describe_input(message.type, outcome.kind)
                                                      + " is not in KOMMANDER_DURABLE of " + self().type
                                                      + " on the leader" + remedy);
  sender_ = std::move(from);
  transaction_rejection_ = std::move(rejected);
  decode_error_.reset();
  admission_ = admission;
  congestion_.reset();
  outputs_ = {};
  needs_ = {};
  traced_outputs_ = 0;
  new_promise_ = {};
  is_read_ = handler->is_read;
  is_destroyed_ = has_thrown_ = false;
  auto before = record_;
  rows_.set_savepoint();
  supervisor::scope supervised{*context_.app->supervision, self(), message_type_ = message.type, now()};
  cafx::callback_scope scope{cafx::callback_scope::kind::durable_handler};
  auto result = invoke_handler(*type, *handler, message.payload, outcome);
  supervised.finish();
  rows_.rethrow_disk_error();
  if (has_left_thread_.exchange(false))
    scope.violation = "another thread used its context or a table, which are not thread-safe; pass copies to threads";
  if (!scope.violation.empty())
    result = handler_failure(outcome.kind, status::handler_failed, scope.violation);
  if (has_thrown_ && !decode_error_)
    context_.counters->record_handler_failure(self(), message.type, result.payload.view());
  if (decode_error_ && decode_error_->code != status::unknown_fields
      && is_well_formed(handler->message_shape(), message.payload.view())
      && (!before.state || is_well_formed(type->state_shape(), before.state->view()))) // messages and timers must wait
    record_decode_error({status::unknown_fields, decode_error_->message + ", such as a newer release's wider integer"});
  if (decode_error_)
    result = failure_response(decode_error_->code, "the leader's release cannot read the data for " + message.type
                                                     + " at " + describe_actor(self()) + ": " + decode_error_->message);
  else if (congestion_ && is_applied(result))
    result = failure_response(status::proposal_queue_full, *congestion_);
  traced_outputs_ = 0; // for the outcome of an ask
  auto staged = std::exchange(staged_post_commit_, {});
  if (is_applied(result)) {
    post_commit_.receivers.merge(staged.receivers);
    for (auto& [row, effect] : staged.effects)
      post_commit_.effects.insert_or_assign(row, std::move(effect));
  } else if (result.code != status::not_yet) { // a read leaves the object intact, for the next waiting one
    rows_.rollback();
    record_ = std::move(before);
    unload();
  }
  return result;
}

actor_response handler_invoker::handler_failure(handler_kind kind, status code, const std::string& text) {
  has_thrown_ = true;
  return failure_response(code, "the handler of " + describe_input(message_type_, kind) + " at "
                                  + describe_actor(self()) + " has failed: " + text);
}

actor_response handler_invoker::invoke_handler(const detail::durable_type& type, const detail::durable_handler& handler,
                                               const bytes& payload, const call_outcome& outcome) {
  try {
    if (record_.state)
      throw_if_error(decode_error_ = check_field_order(type.state_shape(), record_.layout));
    if (!object_)
      object_ = load(type);
    auto result = handler.run(*object_, payload, outcome, *this);
    throw_if_error(check_size("the response", result.size(), durable_message_bytes_max));
    if (!handler.is_read)
      set_state(is_destroyed_ ? std::nullopt : std::optional{object_->save()});
    if (handler.returns_promise || new_promise_.number != 0)
      return respond_with_promise(handler, result);
    return {status::success, std::move(result)};
  } catch (const not_yet&) {
    if (handler.is_read && !handler.is_outcome)
      return failure_response(status::not_yet,
                              describe_actor(self()) + " has no result for " + handler.message + " yet");
    return handler_failure(outcome.kind, status::handler_failed,
                           "only a read may throw not_yet; make the handler const, or return a promise");
  } catch (const rejection& error) {
    return failure_response(status::rejected, error.what());
  } catch (const run_aborted&) {
    throw;
  } catch (const index_limit_exceeded& error) {
    return failure_response(error.code, error.what());
  } catch (const usage_error& error) {
    return handler_failure(outcome.kind, error.code, error.what());
  } catch (const std::exception& error) {
    return handler_failure(outcome.kind, status::handler_failed, error.what());
  } catch (...) {
    return handler_failure(outcome.kind, status::handler_failed, "an exception of an unknown type");
  }
}

void handler_invoker::unload() {
  if (!object_)
    return;
  supervisor::scope supervised{*context_.app->supervision, self(), message_type_, now()};
  object_.reset();
  supervised.finish();
}

void handler_invoker::set_state(std::optional<bytes> state) {
  if (state) {
    throw_if_error(check_size("the state", state->size(), durable_state_bytes_max));
    update_indexes(*state);
  } else { // `destroy` must always pass, and the state's share of the log entry is free for it
    remove_index_entries();
    erase_lazily(table_row_name(0), table_row_name(record_.last_number + 1));
    auto erase_own = [this](row_kind kind, std::size_t inline_rows) {
      erase_lazily(rows_.name(kind, encode_number(record_.incarnation)),
                   rows_.name(kind, encode_number(record_.incarnation + 1)), inline_rows);
    };
    erase_own(row_kind::timer, inline_erase_rows_max);
    erase_own(row_kind::ask, 0); // the later run also cancels them
    trim_history(0);
    ++record_.incarnation;
    record_.destroyed_at = context_.now().time;
    object_.reset();
  }
  record_.state = std::move(state);
  record_.layout.clear();
  record_.changed_at_ms = static_cast<std::uint64_t>(now().count());
  record_.state_version = context_.new_version();
  find_broken_promises();
}

/// A run is limited in size, so this leaves a garbage row for later runs to remove the rest.
void handler_invoker::erase_lazily(const std::string& first, const std::string& end, std::size_t inline_rows) {
  if (auto rest = rows_.erase_range_limited(first, end, inline_rows))
    rows_.put(rows_.name(row_kind::garbage, encode_number(++record_.last_number)), encode(garbage_row{*rest, end}),
              now());
}

/// Called before each change, so that the call has no effect if the handler catches the exception.
void handler_invoker::require_capacity(std::size_t extra_bytes) {
  check_thread();
  auto size = rows_.size_since_savepoint() + extra_bytes;
  if (traced_outputs_ != 0) // a handler must not fail only because it is traced
    size -= std::min(size, traced_outputs_ * encode(origin_.trace).size());
  if (size <= durable_outcome_bytes_max)
    return;
  throw usage_error{{status::payload_too_large,
                     fmt::format("its rows, messages, timers and effects add up to {} bytes, but the maximum is {}; do "
                                 "part of the work, and send the actor a message to continue",
                                 size, durable_outcome_bytes_max)}};
}

trace_context handler_invoker::pass_trace() {
  if (!origin_.trace || traced_outputs_ == traced_outputs_max)
    return {};
  ++traced_outputs_;
  return origin_.trace;
}

void handler_invoker::require_alive(const char* function) const {
  if (is_destroyed_)
    throw std::logic_error{std::string{function} + " follows destroy, which would discard it; remove one of the two"};
}

/// Does not throw, because an exception that leaves a thread ends the process.
void handler_invoker::check_thread() {
  if (std::this_thread::get_id() != thread_)
    has_left_thread_ = true;
}

/// Does not throw, because the handler could catch that and carry on without its message.
void handler_invoker::check_backlog(due_queue queue, const durable_id& target) {
  if (admission_ != nullptr && !congestion_)
    congestion_ = admission_->congestion(queue, target);
}

void handler_invoker::record_decode_error(const failure& error) {
  if (!object_ && error.code == status::unknown_fields) // while loading the state
    context_.counters->record_newer_state(context_.partition, self());
  if (!decode_error_ || error.code == status::unknown_fields)
    decode_error_ = error;
}

// -- the context ------------------------------------------------------------------------------------------------------

millis handler_invoker::now() {
  return time_of(context_.now());
}

void handler_invoker::post(const durable_id& to, envelope content) {
  auto number = context_.now().time; // unlike a counter, it also rises across the removal of the record
  content.position = {number, context_.random()};
  content.trace = pass_trace();
  auto value = encode(content);
  ++record_.outbox_messages;
  record_.outbox_bytes += value.size();
  rows_.put(rows_.envelope_row_name(to, number), std::move(value), now() + push_retry_delay);
}

void handler_invoker::send(durable_id to, packed message) {
  validate_and_post(std::move(to), std::move(message), 0);
}

void handler_invoker::ask(durable_id to, packed message) {
  require_alive("ask");
  const auto* asked = context_.app->find_handler(to, message.type);
  const auto* handler = context_.app->find(self().type)->find_outcome(message.type);
  if (asked != nullptr ? !takes_outcome(handler, asked->message_shape, *asked->response_type) : handler == nullptr)
    throw std::logic_error{"ask needs on(const kommander::outcome_of<" + message.type + ", Value>&) in " + self().type
                           + ", where Value is the return type of the handler in " + to.type + "; or use send"};
  auto number = context_.now().time;
  // The copies count towards the limit of a handler's output, so they must take only a little of it.
  constexpr std::size_t copied_output_bytes_max = std::size_t{64} << 10;
  auto keeps_copy = rows_.size_since_savepoint() + 2 * message.payload.size() <= copied_output_bytes_max;
  auto value = encode(ask_row{to, message.type, keeps_copy ? std::optional{message.payload} : std::nullopt});
  validate_and_post(std::move(to), std::move(message), number);
  rows_.put(rows_.ask_row_name(record_.incarnation, number), std::move(value),
            {.due = wait_index_key(row_kind::ask, self().type, time_of(hlc_timestamp{number})), .listed = true});
}

void handler_invoker::check_receiver(const durable_id& to, const packed& message) const {
  const auto* type = context_.app->find(to.type);
  if (type == nullptr && !context_.is_standalone)
    throw_bug("the type " + to.type + " of the receiver is not in spawn_durable; add it there");
  if (type != nullptr && type->find(message.type) == nullptr)
    throw_bug(describe_actor(to) + " does not take " + message.type + "; add it to its KOMMANDER_DURABLE");
  throw_if_error(check_name("the name of the receiver", to.name));
  require_message_size("the message ", message);
}

void handler_invoker::validate_and_post(durable_id to, packed message, std::uint64_t ask) {
  check_receiver(to, message);
  require_capacity(message.payload.size());
  record_output(ask != 0 ? output_kind::ask : output_kind::send, message.type, &to);
  post(to, {.message = std::move(message), .ask = ask});
  check_backlog(due_queue::messages, to);
  staged_post_commit_.receivers.insert(std::move(to));
}

void handler_invoker::reply(packed message, const std::type_info& identity) {
  if (!sender_)
    throw_bug("reply needs a message from a durable actor; a request from outside gets the handler's result");
  if (const auto* handler = context_.app->find_handler(*sender_, message.type))
    require_identity(handler->message_shape, identity);
  if (context_.app->find(sender_->type) == nullptr && !context_.is_standalone) // waits for a release that knows it
    record_decode_error(
      {status::unknown_fields, "the type " + sender_->type + " of the sender is not in spawn_durable"});
  send(*sender_, std::move(message));
}

std::string handler_invoker::timer_row_name(std::string_view name) const {
  throw_if_error(check_name("the name of the timer", name));
  return rows_.name(row_kind::timer, encode_number(record_.incarnation).append(name));
}

void handler_invoker::set_timer(std::string_view name, detail::timer_schedule schedule, packed message,
                                const std::type_info& identity) {
  using form = detail::timer_schedule::form;
  require_alive(schedule.is == form::delay ? "send_after" : "a timer");
  const auto* handler = context_.app->find(self().type)->find(message.type);
  if (handler == nullptr)
    throw_bug("the actor does not take " + message.type + " of its timer; add it to its KOMMANDER_DURABLE");
  require_identity(handler->message_shape, identity);
  require_message_size("the message ", message);
  require_capacity(message.payload.size());
  auto date = now();
  auto delay = schedule.is == form::date ? std::max(schedule.time - date, millis{0}) : schedule.time;
  if (schedule.is != form::date && date > std::chrono::years{50}
      && std::chrono::abs(delay - date) < std::chrono::years{2})
    throw_if_error(invalid_argument("the timer's delay of " + std::to_string(delay.count())
                                    + " ms looks like a date; use send_at, or subtract now() from it"));
  if (schedule.is == form::period && delay < timer_period_min)
    throw_if_error(invalid_argument("the timer's period is " + std::to_string(delay.count())
                                    + " ms, but must be at least " + std::to_string(timer_period_min.count()) + " ms"));
  if (find_effect(name))
    throw std::logic_error{"a pending effect has the name \"" + std::string{name} + "\"; give the timer another one"};
  check_backlog(due_queue::timers, self());
  auto row = timer_row_name(name);
  record_output(output_kind::timer, message.type);
  put_timer(std::move(row),
            {.message = std::move(message),
             .due = date + delay,
             .period = schedule.is == form::period ? delay : millis{0},
             .trace = pass_trace(),
             .id = context_.app->release->format() >= timer_id_format ? context_.random() : 0},
            schedule.is != form::date);
}

/// A log clock that is behind will jump when it is corrected, and that jump must not count as elapsed time.
void handler_invoker::put_timer(std::string row, const timer_row& timer, bool is_relative) {
  auto value = encode(timer);
  if (auto lag = context_.uncertainty(); is_relative && lag.count() > 0)
    value = context_.with_expiry_guard(value, timer.due - now(), timer.due + lag);
  rows_.put(std::move(row), std::move(value), {.due = timer.due, .listed = timer.failures != 0});
}

void handler_invoker::cancel(std::string_view name) {
  require_capacity(0);
  if (auto timer = timer_row_name(name); rows_.get(timer)) {
    rows_.erase(std::move(timer));
  } else if (auto row = find_effect(name)) {
    auto effect = rows_.load<effect_row>(*row).value();
    require_capacity(effect.effect.payload.size());
    settle_effect(*row, effect, {handler_kind::unknown, cancelled_effect_reason}, staged_post_commit_);
  }
}

void handler_invoker::emit(std::optional<std::string_view> name, std::optional<std::string_view> key, packed effect,
                           const std::type_info& identity) {
  const auto* handler = context_.app->find_effect(effect.type);
  const auto* type = context_.app->find(self().type);
  if (handler != nullptr)
    require_identity(handler->shape, identity);
  else if (!context_.is_standalone)
    throw_bug("the effect " + effect.type + " has no handler; set one with durable_options::on_effect");
  if (const auto* taker = type->find_outcome(effect.type)) {
    require_identity(taker->message_shape, identity);
    require_alive("an effect with an outcome handler");
  } else if (handler != nullptr && handler->result_shape != nullptr) {
    throw std::logic_error{"the effect " + effect.type + " has a result, so " + self().type
                           + " needs on(const kommander::outcome_of<" + effect.type + ", Value>&)"};
  }
  if (name) {
    throw_if_error(check_name("the name of the effect", *name));
    if (handler != nullptr && handler->policy.ordered)
      throw std::logic_error{"the effect " + effect.type
                             + " is ordered, so it cannot be cancelled; emit it without a name"};
    if (find_effect(*name) || rows_.get(timer_row_name(*name)))
      throw std::logic_error{"a pending effect or a timer has the name \"" + std::string{*name}
                             + "\"; cancel it first, or use another name"};
  }
  if (key)
    throw_if_error(check_name("the idempotency key of the effect", *key));
  require_message_size("the effect ", effect);
  require_capacity(effect.payload.size());
  check_backlog(due_queue::effects, {effect.type, {}});
  if (admission_ != nullptr && admission_->full_effect_queues.contains({self(), effect.type}))
    congestion_ = describe_actor(self()) + " has reached the limit of " + std::to_string(ordered_effects_max)
                  + " ordered effects of the type " + effect.type + "; retry once the oldest have ended";
  record_output(output_kind::effect, effect.type);
  auto id = next_effect_id(origin_.cause, self(), effect, context_.random);
  effect_row added{.effect = std::move(effect),
                   .id = std::move(id),
                   .time = now(),
                   .name = std::string{name.value_or("")},
                   .incarnation = record_.incarnation,
                   .trace = pass_trace(),
                   .key = std::string{key.value_or("")}};
  // Halved to fit a signed integer. It still rises, because this is the effect's second tick of the clock.
  added.sequence = static_cast<std::int64_t>(context_.now().time / 2);
  add_effect(std::move(added), staged_post_commit_);
}

void handler_invoker::destroy() {
  is_destroyed_ = true;
}

// -- tables -----------------------------------------------------------------------------------------------------------

std::string handler_invoker::table_row_name(std::uint64_t table, std::string_view key) const {
  return rows_.name(row_kind::table, encode_number(table).append(key));
}

std::uint64_t handler_invoker::new_table() {
  return ++record_.last_number;
}

void handler_invoker::drop_table(std::uint64_t table) {
  require_capacity(0);
  erase_lazily(table_row_name(table), table_row_name(table + 1));
}

std::optional<bytes> handler_invoker::get_row(std::uint64_t table, std::string_view key) {
  check_thread();
  auto found = rows_.get(table_row_name(table, key));
  return found ? std::move(found->value) : std::nullopt;
}

detail::table_rows handler_invoker::list_rows(std::uint64_t table, const detail::table_scan& scan) {
  check_thread();
  detail::table_rows found;
  auto skipped = table_row_name(table).size();
  name_range names{.first = table_row_name(table, scan.first),
                   .end = scan.end ? table_row_name(table, *scan.end) : table_row_name(table + 1),
                   .reverse = scan.reverse};
  rows_.scan(names, [&](const std::string& name, const bytes& value) {
    found.emplace_back(name.substr(skipped), value);
    return found.size() < scan.limit;
  });
  return found;
}

void handler_invoker::set_row(std::uint64_t table, std::string_view key, std::optional<bytes> value) {
  if (value)
    require_alive("table::put");
  if (key.size() > durable_name_bytes_max)
    throw_if_error(failure{status::payload_too_large,
                           "the key of a table has " + std::to_string(key.size()) + " bytes, but the maximum is "
                             + std::to_string(durable_name_bytes_max) + "; use a hash of it"});
  throw_if_error(check_size("the value of a table", value ? value->size() : 0, durable_message_bytes_max));
  require_capacity(value ? value->size() : 0);
  rows_.change({table_row_name(table, key), std::move(value)});
}

} // namespace kommander::durable
