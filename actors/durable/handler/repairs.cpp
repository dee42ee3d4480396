// Suspensions and an operator's repairs. Each has a batch of its own, ahead of the actor's queue.
#include <spdlog/fmt/fmt.h>

#include "actors/durable/admin/json.hpp"
#include "actors/durable/admin/queries.hpp"
#include "actors/durable/handler/actor_batch.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::durable {

namespace {

/// A node that crashed before a repair and stays down for longer suspends the actor once more.
constexpr millis repair_retention = std::chrono::days{7};

constexpr std::size_t purged_content_bytes_max = std::size_t{64} << 10;

/// Empty if the type is unknown, or the JSON is too large.
std::string purged_content(detail::shape_source type, const bytes& payload) {
  auto json = type != nullptr ? json_of_shape(type, payload) : failure{};
  return json && json->size() <= purged_content_bytes_max ? *json : "";
}

bool is_purge(repair_kind kind) {
  return kind == repair_kind::purge || kind == repair_kind::purge_effects || kind == repair_kind::purge_timers;
}

std::optional<failure> check_purge_limit(std::uint64_t limit) {
  if (limit >= 1 && limit <= inspection_page_max)
    return std::nullopt;
  return invalid_argument(fmt::format("the limit is {}, but one purge discards 1 to {} items; repeat it for more",
                                      limit, inspection_page_max));
}

} // namespace

std::optional<std::string> actor_batch::find_suspension(const std::string& handler) const {
  if (repair_ != nullptr && repair_->force)
    return std::nullopt;
  return record_.is_suspended ? context_.find_suspension(rows_, handler)
                              : context_.app->supervision->find_suspension(rows_.actor(), handler);
}

std::optional<actor_response> actor_batch::find_pause() const {
  if (repair_ != nullptr || !context_.app->supervision->paused_backup_time())
    return std::nullopt;
  return actor_response{status::suspended, bytes{"the cluster is paused after a restore, and serves only reads and "
                                                 "repairs; an operator resumes it with kommanderctl backup resume"}};
}

/// The deadline never triggers anything. It puts the row into an index from which the backlog scan reads it.
void actor_batch::suspend(const incident& cause) {
  auto name = rows_.name(row_kind::suspension);
  if (auto earlier = rows_.load<incident>(name); !earlier || (earlier->handler.empty() && !cause.handler.empty())) {
    rows_.put(name, encode(cause), {.due = now(), .listed = true});
    append_history({.source = history_source::event, .message = "suspend", .reason = cause.reason});
  }
  record_.is_suspended = true;
  outcome_.is_removal = true; // a flood must be stoppable after it has filled the disk
}

void actor_batch::resume() {
  if (std::exchange(record_.is_suspended, false))
    append_history({.source = history_source::event, .message = "resume"});
  rows_.erase(rows_.name(row_kind::suspension));
  overrule_incidents();
  outcome_.deadlines = earliest_deadlines::after_resume();
  outcome_.is_removal = job_.inputs.size() == 1;
}

void actor_batch::overrule_incidents() {
  rows_.put(rows_.name(row_kind::repair), encode(now()), now() + repair_retention);
}

input_result actor_batch::handle(const incident& input) {
  outcome_.needs_read_barrier = true;
  if (rows_.load<millis>(rows_.name(row_kind::repair)) > input.time)
    return actor_response{status::not_found};
  suspend(input);
  return actor_response{};
}

input_result actor_batch::handle(const repair_actor& input) {
  outcome_.needs_read_barrier = true;
  repair_ = &input;
  auto result = repair(input);
  return result ? actor_response::of(encode(*result)) : actor_response::of(result.error());
}

failure_or<repair_result> actor_batch::repair(const repair_actor& input) {
  const auto* type = context_.app->find(input.actor.type);
  auto needs_code =
    input.kind == repair_kind::set || input.kind == repair_kind::send || input.kind == repair_kind::destroy;
  if (type == nullptr && (needs_code || record_.version == 0))
    return unknown_type_error(input.actor.type, type_names(*context_.app));
  if (input.kind == repair_kind::resume && record_.version == 0)
    return failure{status::not_found,
                   describe_actor(input.actor) + " has neither a state nor a suspension; check its name"};
  if (is_purge(input.kind) && record_.version == 0) // or a mistyped name would succeed, and let the wrong work run
    return failure{status::not_found,
                   describe_actor(input.actor) + " has neither a state nor any work; check its name"};
  switch (input.kind) {
    case repair_kind::suspend: suspend({input.actor, {}, now(), operator_reason(input.reason)}); return repair_result{};
    case repair_kind::resume: resume(); return repair_result{};
    case repair_kind::set:
    case repair_kind::destroy: return replace_state(*type, input);
    case repair_kind::send: return send_as_operator(*type, input);
    case repair_kind::purge: return purge(input);
    case repair_kind::purge_effects:
    case repair_kind::purge_timers: return purge_work(input);
    case repair_kind::resume_cluster: return invalid_argument("only an inspector can resume the cluster");
  }
  return invalid_argument("the leader does not know the repair kind " + std::to_string(static_cast<int>(input.kind))
                          + "; upgrade it");
}

failure_or<repair_result> actor_batch::replace_state(const detail::durable_type& type, const repair_actor& input) {
  auto is_set = input.kind == repair_kind::set;
  auto version = record_.state ? record_.state_version : 0;
  if (is_set && !input.version)
    return invalid_argument("set needs the expected version of the state; show the actor to get it");
  if (input.version.value_or(version) != version)
    return failure{status::version_conflict, describe_actor(input.actor) + " does not have the version "
                                               + std::to_string(*input.version)
                                               + "; show it again, and suspend it if it keeps changing"};
  if (!is_set && !record_.state && record_.waiting_asks == 0)
    return failure{status::not_found, describe_actor(input.actor) + " has no state to destroy; check its name"};
  // A corrupt state may be destroyed, but not one with data that only a newer release can show.
  auto state = patch_state(type, record_.state, is_set ? input.content : "{}");
  if (!state && (is_set || state.error().code == status::unknown_fields))
    return state.error();
  if (const auto* verdict = find_verdict({}))
    return verdict->response.result().error();
  try {
    handlers_.set_state(is_set ? std::optional{*state} : std::nullopt);
  } catch (const usage_error& error) {
    return failure{error.code, error.what()};
  }
  begin_transaction(transaction_origin::accepted_work);
  append_history({.source = history_source::event, .message = "set", .reason = input.content});
  recheck_asks();
  if (job_.follows_fence) // only then, because the row keeps the name of a destroyed actor
    overrule_incidents();
  return repair_result{};
}

failure_or<repair_result> actor_batch::send_as_operator(const detail::durable_type& type, const repair_actor& input) {
  const auto* handler = type.find(input.message);
  if (handler == nullptr)
    return invalid_argument("the type " + type.name + " does not take the message \"" + truncate_reason(input.message)
                            + "\"; name one from its KOMMANDER_DURABLE");
  if (auto error = check_name("the idempotency key", input.key))
    return *error;
  auto payload =
    encode_from_json(handler->message_shape, input.content.empty() ? "{}" : input.content, durable_message_bytes_max);
  if (!payload)
    return payload.error();
  actor_request request{{handler->message, *payload}, input.key};
  request.set_caller(input.key_owner, /*administers=*/true);
  auto response = try_continuation(deduplicate_and_run(request));
  if (response.code == status::accepted)
    return failure{status::accepted, "the message is applied, but a repair does not wait for its workflow; send it "
                                     "again with the same idempotency key to get the result"};
  if (response.code == status::not_yet)
    return failure{status::not_yet, "the read has no result yet, and a repair does not wait; send it again later"};
  if (response.code != status::success)
    return failure{response.code, std::string{response.payload.view()}
                                    + (response.code == status::suspended ? "; resume it, or force the message" : "")};
  auto json = json_of_shape(handler->response_shape, response.payload);
  if (!json)
    return failure{status::result_lost,
                   "the message was handled, but its response cannot be shown: " + json.error().message};
  return repair_result{*json};
}

/// Removes a prefix of each channel, as acknowledgements do, so the receivers' receipts stay valid.
failure_or<repair_result> actor_batch::purge(const repair_actor& input) {
  if (auto error = check_purge_limit(input.limit))
    return *error;
  if (auto error = input.receiver ? check_id(*input.receiver) : std::nullopt)
    return *error;
  repair_result result;
  std::vector<std::string> names;
  std::vector<envelope> envelopes;
  std::size_t size = 0;
  auto collect = [&](const std::string& name, const bytes& value) {
    if (result.has_more = names.size() == input.limit || size >= inspection_page_bytes; result.has_more)
      return false;
    const auto& sent = envelopes.emplace_back(decode_row<envelope>(name, value));
    const auto& message = sent.message;
    auto kind = sent.effective_outcome().kind;
    auto receiver = parse_name(names.emplace_back(name))->peer();
    const auto* handler =
      context_.app->find_handler(kind != handler_kind::message ? input.actor : receiver, message.type);
    result.purged.push_back({receiver, describe_input(message.type, kind),
                             purged_content(handler != nullptr ? handler->message_shape : nullptr, message.payload)});
    size += name.size() + value.size() + result.purged.back().content.size();
    return true;
  };
  input.receiver ? rows_.scan_outbox(*input.receiver, 0, collect) : rows_.scan(row_kind::outbox, collect);
  for (std::size_t i = 0; i < names.size(); ++i) {
    rows_.erase(names[i]);
    end_purged_ask(result.purged[i].receiver, std::move(envelopes[i]));
    record_.has_purged = true;
    if (auto channel = rows_.channel_row_name(result.purged[i].receiver); rows_.get(channel))
      rows_.put(channel, encode(channel_row{}), now());
  }
  if (!names.empty())
    append_history({.source = history_source::event,
                    .message = "purge",
                    .reason = "outgoing messages: " + std::to_string(names.size())});
  outcome_.is_removal = true;
  return result;
}

/// Unlike messages, the rows that it skips or settles remain, so it pages with a cursor.
failure_or<repair_result> actor_batch::purge_work(const repair_actor& input) {
  if (auto error = check_purge_limit(input.limit))
    return *error;
  auto after = from_hex(input.after);
  if (!after)
    return invalid_argument(
      fmt::format("the cursor \"{:.64}\" is malformed; pass the `next` of the last response", input.after));
  auto is_effects = input.kind == repair_kind::purge_effects;
  auto is_known = is_effects ? context_.app->find_effect(input.message) != nullptr
                             : context_.app->find_handler(input.actor, input.message) != nullptr;
  if (!input.message.empty() && !is_known) // a mistyped filter would succeed, and let the wrong work run
    return invalid_argument(fmt::format("the leader knows no {} \"{:.128}\"; show the actor to get the type's name",
                                        is_effects ? "effect" : "message", input.message));
  auto prefix = rows_.name(is_effects ? row_kind::effect : row_kind::timer);
  auto end = prefix;
  end.back() = '\1';
  std::vector<row_change> candidates;
  std::size_t scanned_bytes = 0;
  auto is_complete = true;
  rows_.scan(prefix + *after + '\0', end, [&](const std::string& name, const bytes& value) {
    is_complete = candidates.size() < inspection_page_max && scanned_bytes < scanned_bytes_max;
    if (is_complete)
      candidates.push_back({name, value});
    scanned_bytes += value.size();
    return is_complete;
  });
  repair_result result{.has_more = !is_complete};
  std::size_t page_bytes = 0;
  for (const auto& each : candidates) {
    if (result.discarded.size() == input.limit || page_bytes >= inspection_page_bytes || is_full()) {
      result.has_more = true;
      break;
    }
    if (auto item = is_effects ? purge_effect(each, input.message) : purge_timer(each, input.message)) {
      page_bytes += encode(*item).size();
      result.discarded.push_back(*std::move(item));
    }
    result.next = to_hex(each.name.substr(prefix.size()));
  }
  if (!result.has_more)
    result.next.clear();
  if (!result.discarded.empty())
    append_history({.source = history_source::event,
                    .message = "purge",
                    .reason = fmt::format("{}: {}", is_effects ? "effects" : "timers", result.discarded.size())});
  outcome_.is_removal = true;
  return result;
}

/// Only settles the effect, because a repair must not depend on the handler of its outcome.
std::optional<purged_work> actor_batch::purge_effect(const row_change& stored, const std::string& type) {
  auto effect = decode_row<effect_row>(stored.name, *stored.value);
  if (effect.outcome || (!type.empty() && effect.effect.type != type))
    return std::nullopt;
  const auto* handler = context_.app->find_effect(effect.effect.type);
  purged_work item{effect.name, effect.effect.type,
                   purged_content(handler != nullptr ? handler->shape : nullptr, effect.effect.payload),
                   effect.external_id()};
  auto has_predecessor = queue_position(stored.name) != 0 && !rows_.get(stored.name)->deadline;
  if (has_predecessor) { // it keeps its place, so that the queue has no gap and the outcomes stay in order
    effect.outcome = outcome_of_discard(effect);
    rows_.change({stored.name, encode(effect)});
  } else {
    handlers_.settle_effect(stored.name, effect, outcome_of_discard(effect), outcome_.post_commit);
  }
  return item;
}

std::optional<purged_work> actor_batch::purge_timer(const row_change& stored, const std::string& type) {
  auto prefix = rows_.name(row_kind::timer, encode_number(record_.incarnation));
  if (!stored.name.starts_with(prefix)) // garbage of a destroyed actor
    return std::nullopt;
  auto message = decode_row<timer_row>(stored.name, *stored.value).message;
  if (!type.empty() && message.type != type)
    return std::nullopt;
  rows_.erase(stored.name);
  const auto* handler = context_.app->find_handler(rows_.actor(), message.type);
  return purged_work{stored.name.substr(prefix.size()),
                     message.type,
                     purged_content(handler != nullptr ? handler->message_shape : nullptr, message.payload),
                     {}};
}

} // namespace kommander::durable
