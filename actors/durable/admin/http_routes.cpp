#include "actors/durable/admin/http_routes.hpp"

#include <algorithm>
#include <set>

#include <spdlog/fmt/fmt.h>

#include <nlohmann/json.hpp>

#include "actors/caf/blocking_pool.hpp"
#include "actors/caf/checked_request.hpp"
#include "actors/common/admission.hpp"
#include "actors/common/json_integers.hpp"
#include "actors/common/strings.hpp"
#include "actors/durable/admin/inspection.hpp"
#include "actors/durable/admin/json.hpp"
#include "actors/durable/admin/query_json.hpp"
#include "actors/durable/client/finder.hpp"
#include "actors/durable/permissions.hpp"
#include "actors/durable/redaction.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::durable {

namespace {

using reply_ptr = std::shared_ptr<http_reply>;

/// Timeout for an operator's request.
constexpr millis inspection_timeout = std::chrono::seconds{20};

/// Limit on `wait_ms`. A wait sends no bytes, so only its end frees the connection of a client that has vanished.
constexpr std::uint32_t http_wait_ms_max = 3'600'000;

/// JSON spells out names and digits, so it is larger than the encoded message.
constexpr std::size_t message_body_bytes_max = 4 * durable_message_bytes_max;

/// Options are query parameters, which the audit line records. Application data are the body, which it never does.
struct repair_route {
  repair_kind kind;
  const char* id; ///< The OpenAPI `operationId`.
  const char* summary;
  std::map<std::string, const char*> parameters = {};
  const char* body = nullptr;
  const char* type_summary = nullptr; ///< Set if the repair also applies to a whole type.
};

std::vector<repair_route> repair_routes() {
  constexpr auto* version = "The actor's expected `version`; 0 if it has no state. `set` requires it.";
  constexpr auto* limit = "Maximum number, 1 to 1000. Default: 100.";
  constexpr auto* after = "The `next` of the previous response, to continue.";
  return {{repair_kind::suspend,
           "suspendActor",
           "Suspends an actor",
           {{"reason", "Shown to operators, and to callers with the grant inspect."}},
           nullptr,
           "Suspends all actors of a type"},
          {repair_kind::resume,
           "resumeActor",
           "Resumes an actor",
           {},
           nullptr,
           "Resumes a type and its handlers, but not single actors"},
          {repair_kind::set,
           "setActorState",
           "Overwrites fields of an actor's state",
           {{"version", version}},
           "The fields to overwrite."},
          {repair_kind::send,
           "sendRepairMessage",
           "Runs a handler ahead of the actor's queue",
           {{"message", "Type name of the message. Required."}, {"force", "`true` runs it despite a suspension."}},
           "The message."},
          {repair_kind::destroy, "destroyActor", "Deletes an actor's state, tables and timers", {{"version", version}}},
          {repair_kind::purge,
           "purgeActorOutbox",
           "Discards an actor's outgoing messages, each of which is possibly delivered",
           {{"receiver", "Only the messages to TYPE/NAME."}, {"limit", limit}}},
          {repair_kind::purge_effects,
           "purgeActorEffects",
           "Discards an actor's pending effects, each of which may have reached its service",
           {{"message", "Only the effects of this type."}, {"limit", limit}, {"after", after}}},
          {repair_kind::purge_timers,
           "purgeActorTimers",
           "Cancels an actor's timers",
           {{"message", "Only the timers with this type of message."}, {"limit", limit}, {"after", after}}}};
}

// -- building JSON ----------------------------------------------------------------------------------------------------

using openapi = nlohmann::ordered_json;

/// A serialized value with its schema, so that one field list gives both. States and messages are JSON strings already,
/// which is why responses are not built as trees.
struct typed_json {
  std::string text;
  std::function<openapi()> schema;
};

typed_json raw_json(std::string text, const char* schema) {
  return {std::move(text), [schema] { return openapi::parse(schema); }};
}

typed_json json_number(auto number) {
  return raw_json(std::to_string(number), R"({"type":"integer"})");
}

typed_json json_bool(bool value) {
  return raw_json(value ? "true" : "false", R"({"type":"boolean"})");
}

typed_json json_text(std::string_view text) {
  return raw_json(json_string(text), R"({"type":"string"})");
}

/// For a string that may not be UTF-8.
typed_json json_bytes(std::string_view text) {
  return {json_string(text),
          [] { return openapi::parse(schema_of_shape(detail::shape_of<std::string>, schema_use::response)); }};
}

/// An object of the application, or null if `text` is empty.
typed_json json_content(const std::string& text) {
  return raw_json(text.empty() ? "null" : quote_large_integers(text), R"({"type":"object","nullable":true})");
}

/// Any value of the application, or null if `text` is empty.
typed_json json_value(const std::string& text) {
  return raw_json(text.empty() ? "null" : quote_large_integers(text), R"({"nullable":true})");
}

template <class T, class Function>
typed_json json_array(const std::vector<T>& elements, Function convert) {
  return {"[" + join_with(elements, ",", [&](const T& x) { return convert(x).text; }) + "]", [convert] {
            return openapi{{"type", "array"}, {"items", convert(T{}).schema()}};
          }};
}

typed_json json_object(std::vector<std::pair<std::string, typed_json>> fields) {
  auto text = join_with(fields, ",", [](const auto& x) { return json_string(x.first) + ":" + x.second.text; });
  return {"{" + text + "}", [all = std::move(fields)] {
            openapi schema{{"type", "object"}};
            for (const auto& [name, value] : all) {
              schema["properties"][name] = value.schema();
              schema["required"].push_back(name);
            }
            return schema;
          }};
}

// -- responses --------------------------------------------------------------------------------------------------------

/// Returns the URL of the next page, or null, so that a client never has to encode a name that is not UTF-8.
typed_json next_page(const std::string& path, std::map<std::string, std::string> parameters,
                     const std::optional<std::string>& after) {
  parameters["after"] = after.value_or("");
  auto url =
    path + "?" + join_with(parameters, "&", [](const auto& x) { return x.first + "=" + url_encode(x.second); });
  return raw_json(after ? json_string(url) : "null",
                  R"({"type":"string","nullable":true,"description":"Path and query of the next page, if any."})");
}

openapi problem_kind_schema() {
  openapi schema{{"type", "string"}};
  for (auto kind : problem_kinds)
    schema["enum"].push_back(to_string(kind));
  return schema;
}

typed_json json_of_suspension(const std::pair<std::string, std::string>& x) {
  return json_object({{"handler", json_text(x.first)}, {"reason", json_bytes(x.second)}});
}

typed_json json_of_id(const durable_id& actor) {
  return json_object({{"type", json_text(actor.type)}, {"name", json_bytes(actor.name)}});
}

template <class T>
typed_json json_or_null(const std::optional<T>& value, typed_json (*convert)(const T&)) {
  return {value ? convert(*value).text : "null", [convert] {
            auto schema = convert({}).schema();
            schema["nullable"] = true;
            return schema;
          }};
}

typed_json json_of_peer(const std::optional<durable_id>& actor) {
  return json_or_null(actor, json_of_id);
}

typed_json json_of_wait(const open_wait& x) {
  return json_object({{"actor", json_bytes(x.actor)},
                      {"message", json_text(x.message)},
                      {"peer", json_of_peer(x.peer)},
                      {"time_ms", json_number(x.time.count())}});
}

typed_json json_of_index(const index_status& x) {
  return json_object({{"name", json_text(x.name)},
                      {"fields", json_array(x.fields, json_text)},
                      {"entries", json_number(x.entries)},
                      {"partitions", json_number(x.partitions)},
                      {"ready_partitions", json_number(x.ready_partitions)},
                      {"unique", json_bool(x.is_unique)},
                      {"duplicates", json_number(x.duplicates)}});
}

typed_json json_of_counts(const type_counts& x) {
  std::vector<std::pair<std::string, std::string>> handlers{x.suspended_handlers.begin(), x.suspended_handlers.end()};
  return json_object({{"type", json_text(x.type)},
                      {"actors", json_number(x.actors)},
                      {"outbox", json_number(x.outbox)},
                      {"waiting_messages", json_number(x.waiting_messages)},
                      {"timers", json_number(x.timers)},
                      {"due_timers", json_number(x.due_timers)},
                      {"waiting_timers", json_number(x.waiting_timers)},
                      {"effects", json_number(x.effects)},
                      {"failing_effects", json_number(x.failing_effects)},
                      {"suspended", json_number(x.suspended)},
                      {"suspended_handlers", json_array(handlers, json_of_suspension)},
                      {"dead_letters", json_number(x.dead_letters)},
                      {"asks", json_number(x.asks)},
                      {"promises", json_number(x.promises)},
                      {"oldest_ask", json_or_null(x.oldest_ask, json_of_wait)},
                      {"oldest_promise", json_or_null(x.oldest_promise, json_of_wait)},
                      {"indexes", json_array(x.indexes, json_of_index)}});
}

typed_json json_of_output(const actor_output& x) {
  return json_object({{"kind", json_text(x.kind)}, {"message", json_text(x.message)}, {"peer", json_of_peer(x.peer)}});
}

typed_json json_of_item(const actor_item& x) {
  return json_object({{"name", json_bytes(x.name)},
                      {"key", json_value(x.key)},
                      {"peer", json_of_peer(x.peer)},
                      {"message", json_text(x.message)},
                      {"content", json_value(x.content)},
                      {"content_error", json_bytes(x.content_error)},
                      {"status", json_bytes(x.status)},
                      {"error", json_bytes(x.error)},
                      {"attempts", json_number(x.attempts)},
                      {"time_ms", json_number(x.time.count())},
                      {"due_ms", json_number(x.due.count())},
                      {"period_ms", json_number(x.period.count())},
                      {"id", json_text(x.id)},
                      {"problem", json_text(x.problem)},
                      {"outputs", json_array(x.outputs, json_of_output)},
                      {"outputs_total", json_number(x.outputs_total)}});
}

typed_json json_of_problem(const actor_problem& x) {
  return json_object({{"id", json_text(x.id)},
                      {"kind", {json_string(to_string(x.kind)), problem_kind_schema}},
                      {"actor", json_of_id(x.actor)},
                      {"receiver", json_of_id(x.receiver)},
                      {"message", json_text(x.message)},
                      {"content", json_content(x.content)},
                      {"reason", json_bytes(x.reason)},
                      {"attempts", json_number(x.attempts)},
                      {"time_ms", json_number(x.time.count())}});
}

typed_json response_body(const http_request&, const actor_counts& found) {
  auto backup_time = found.paused_backup_time ? std::to_string(found.paused_backup_time->count()) : "null";
  return json_object({{"paused_backup_time_ms", raw_json(backup_time, R"({"type":"integer","nullable":true})")},
                      {"is_backup_inconsistent", json_bool(found.is_backup_inconsistent)},
                      {"types", json_array(found.types, json_of_counts)}});
}

typed_json response_body(const http_request& request, const actor_page& found) {
  return json_object({{"names", json_array(found.names, json_bytes)},
                      {"next", next_page("/v1/actors/" + url_encode(request.path[0]), request.query, found.next)}});
}

typed_json response_body(const http_request& request, const actor_details& found) {
  auto path = "/v1/actors/" + url_encode(request.path[0]) + "/" + url_encode(request.path[1]);
  auto section = [path, query = request.query](const actor_section& x) {
    auto parameters = query;
    parameters["section"] = x.name;
    return json_object({{"name", json_text(x.name)},
                        {"items", json_array(x.items, json_of_item)},
                        {"next", next_page(path, parameters, x.next)}});
  };
  return json_object({{"type", json_text(request.path[0])},
                      {"name", json_bytes(request.path[1])},
                      {"state", json_content(found.state)},
                      {"state_bytes", json_number(found.state_bytes)},
                      {"outbox", json_number(found.outbox)},
                      {"timers", json_number(found.timers)},
                      {"version", json_text(std::to_string(found.version))},
                      {"suspension", raw_json(found.suspension ? json_string(escaped(*found.suspension)) : "null",
                                              R"({"type":"string","nullable":true})")},
                      {"state_error", json_bytes(found.state_error)},
                      {"history_max", json_number(found.history_max)},
                      {"changed_at_ms", json_number(found.changed_at.count())},
                      {"sections", json_array(found.sections, section)}});
}

typed_json response_body(const http_request&, const actor_summaries& found) {
  auto summary = [](const actor_summary& x) {
    return json_object({{"name", json_bytes(x.name)},
                        {"state", json_content(x.state)},
                        {"state_error", json_bytes(x.state_error)},
                        {"changed_at_ms", json_number(x.changed_at.count())}});
  };
  return json_object({{"actors", json_array(found.actors, summary)}});
}

typed_json response_body(const http_request& request, const index_check& found) {
  auto mismatch = [](const index_mismatch& x) {
    return json_object(
      {{"actor", json_of_id(x.actor)}, {"index", json_text(x.index)}, {"reason", json_bytes(x.reason)}});
  };
  return json_object({{"actors", json_number(found.actors)},
                      {"entries", json_number(found.entries)},
                      {"skipped", json_number(found.skipped)},
                      {"mismatches", json_array(found.mismatches, mismatch)},
                      {"next", next_page("/v1/actor-index-check", request.query, found.next)}});
}

typed_json response_body(const http_request& request, const problem_page& found) {
  return json_object({{"problems", json_array(found.problems, json_of_problem)},
                      {"next", next_page("/v1/actor-problems", request.query, found.next)}});
}

typed_json response_body(const http_request&, const operation_result&) {
  return json_object({{"code", json_text("success")}});
}

typed_json response_body(const http_request&, const repair_result& found) {
  auto purged = [](const purged_message& x) {
    return json_object(
      {{"receiver", json_of_id(x.receiver)}, {"message", json_text(x.message)}, {"content", json_content(x.content)}});
  };
  auto discarded = [](const purged_work& x) {
    return json_object({{"name", json_bytes(x.name)},
                        {"message", json_text(x.message)},
                        {"content", json_content(x.content)},
                        {"id", json_bytes(x.id)}});
  };
  return json_object({{"response", json_value(found.response)},
                      {"possibly_delivered", json_array(found.purged, purged)},
                      {"has_more", json_bool(found.has_more)},
                      {"discarded", json_array(found.discarded, discarded)},
                      {"next", json_text(found.next)}});
}

/// `result_lost` has the outcome `unknown`, which otherwise invites a retry with the same key.
http_response actor_error(failure cause) {
  if (cause.code == status::result_lost)
    cause.message += ". Do not retry: without an idempotency key, or once it has expired, a retry is applied again";
  return http_error(cause);
}

failure visible_error(const failure& error, bool may_inspect) {
  return may_inspect ? error : redact_error(error);
}

http_response to_http_response(const detail::http_offer& offer, const failure_or<bytes>& result, bool may_inspect) {
  if (!result)
    return actor_error(visible_error(result.error(), may_inspect));
  if (offer.response_shape == nullptr)
    return {200, "{}\n"};
  auto rendered = json_of_shape(offer.response_shape, *result);
  if (!rendered) // the status of `decode` would say "not applied"
    return actor_error({status::result_lost, "the actor handled the message, but this node cannot read its response: "
                                               + rendered.error().message});
  return {200, R"({"response":)" + quote_large_integers(*rendered) + "}\n"};
}

// -- requests ---------------------------------------------------------------------------------------------------------

/// A request to a running node. Handlers throw `failure` on invalid input.
struct route_call {
  http_request request;
  reply_ptr reply;
  http_target target;
  std::weak_ptr<blocking_pool> renderers;

  [[nodiscard]] std::string parameter(const std::string& name) const {
    auto found = request.query.find(name);
    return found != request.query.end() ? found->second : std::string{};
  }

  [[nodiscard]] std::size_t limit(std::size_t fallback = list_actors{}.limit) const {
    auto text = request.query.contains("limit") ? parameter("limit") : std::to_string(fallback);
    auto number = parse_number<std::size_t>(text).value_or(0);
    if (number < 1 || number > inspection_page_max)
      throw invalid_argument("the parameter limit is \"" + text.substr(0, 60) + "\", but must be a number from 1 to "
                             + std::to_string(inspection_page_max) + ": request further pages for more");
    return number;
  }
};

list_problems problems_request(const route_call& route) {
  list_problems message{route.parameter("type"), {}, route.parameter("after"), route.limit()};
  for (auto kind : problem_kinds)
    if (to_string(kind) == route.parameter("kind"))
      message.kind = kind;
  if (!message.kind && route.request.query.contains("kind"))
    throw invalid_argument("the kind \"" + route.parameter("kind").substr(0, 60) + "\" is unknown: use one of "
                           + join_with(problem_kinds, ", ", [](problem_kind x) { return to_string(x); }));
  return message;
}

struct named_actors {
  std::vector<std::string> names;
};
KOMMANDER_FIELDS(named_actors, names)

show_states states_request(const route_call& route) {
  auto body = decode_json<named_actors>(route.request.body);
  if (!body)
    throw body.error();
  return {route.request.path[0], std::move(body->names)};
}

repair_actor repair_request(const repair_route& repair, const route_call& route) {
  const auto& request = route.request;
  auto check = [&](const std::string& name, bool is_valid, const char* rule) {
    if (request.query.contains(name) && !is_valid)
      throw invalid_argument("the parameter " + name + " is \"" + route.parameter(name).substr(0, 60)
                             + "\", but must be " + rule);
  };
  if (repair.body == nullptr && !request.body.empty() && request.body != "{}") // it may hold a version or a receiver
    throw invalid_argument("this repair takes no body: pass its options as query parameters");
  if (repair.kind == repair_kind::set && request.body.empty())
    throw invalid_argument("the body is empty, but must be a JSON object with the fields to overwrite");
  repair_actor message{.actor = {request.path[0], request.path.size() > 1 ? request.path[1] : ""},
                       .kind = repair.kind,
                       .reason = route.parameter("reason"),
                       .message = route.parameter("message"),
                       .content = request.body.empty() ? "{}" : request.body,
                       .version = parse_number<std::uint64_t>(route.parameter("version")),
                       .key = request.headers.contains("idempotency-key") ? request.headers.at("idempotency-key") : "",
                       .force = route.parameter("force") == "true",
                       .limit = route.limit(),
                       .after = route.parameter("after")};
  auto receiver = route.parameter("receiver");
  if (auto slash = receiver.find('/'); slash != receiver.npos)
    message.receiver = durable_id{receiver.substr(0, slash), receiver.substr(slash + 1)};
  check("version", message.version.has_value(), "the number that is shown with the actor's state");
  check("force", message.force || route.parameter("force") == "false", "true or false");
  check("receiver", message.receiver.has_value(), "TYPE/NAME");
  return message;
}

/// Checks the caller's access, and converts the message from JSON.
detail::packed admit_message(const route_call& route, const detail::http_offer& offer, const std::string& name,
                             std::string_view json) {
  if (auto denied =
        check_message_access(route.request.sender, offer, name, route.request.headers.contains("idempotency-key")))
    throw *denied;
  auto payload = encode_from_json(offer.message_shape, json.empty() ? "{}" : json, durable_message_bytes_max);
  if (!payload)
    throw payload.error();
  return {offer.message, std::move(payload).value()};
}

detail::wait_options wait_options_of(const route_call& route) {
  detail::wait_options options{.caller = consumer_of(route.request.sender, access_level::read).name,
                               .schema = route.target.schema};
  if (route.request.query.contains("wait_ms")) {
    auto number = parse_number<std::uint32_t>(route.parameter("wait_ms")).value_or(UINT32_MAX);
    if (number > http_wait_ms_max)
      throw invalid_argument("the parameter wait_ms is \"" + route.parameter("wait_ms").substr(0, 60)
                             + "\", but must be a number from 0 to " + std::to_string(http_wait_ms_max)
                             + ": watch the read to wait longer");
    options.limit = millis{number};
  }
  return options;
}

/// A write waits only after its commit, so a limit must not report it as not applied.
http_response wait_limit_error(bool is_read, const failure& limit) {
  constexpr auto* applied =
    "the request is applied, but cannot wait for its result; repeat it with its idempotency key to wait again: ";
  return http_error(is_read ? limit : failure{status::accepted, applied + limit.message});
}

/// One change can wake thousands of callers. Converting all their results to JSON would stall the node's only batcher, so
/// credentials take turns on a pool. Queued results count as response memory.
auto pooled_renderer(const route_call& route, const detail::http_offer& offer) {
  return
    [offer, may_inspect = route.request.sender.may_inspect(), weak = route.renderers,
     client = consumer_of(route.request.sender, access_level::read),
     system = caf::actor_cast<caf::strong_actor_ptr>(route.target.node)->home_system,
     node = route.target.node.id()](const failure_or<bytes>& result, const std::function<void(http_response)>& send) {
      auto memory =
        std::make_shared<admission_control::claim>(admission_of(system, node), client_resource::response_bytes, client);
      if (auto taken = memory->try_resize(result ? result->size() : 0); !taken)
        return send(wait_limit_error(offer.is_read, taken.error()));
      auto render = [offer, result, send, memory, may_inspect] { send(to_http_response(offer, result, may_inspect)); };
      if (auto pool = weak.lock(); pool && !pool->submit({client.name, render, [weak] { return !weak.expired(); }}))
        render();
    };
}

void serve_message(const route_call& route, const detail::http_offer& offer, const std::string& name) {
  auto message = admit_message(route, offer, name, route.request.body);
  const auto& headers = route.request.headers;
  auto key = headers.contains("idempotency-key") ? std::optional{headers.at("idempotency-key")} : std::nullopt;
  auto options = wait_options_of(route);
  auto has_waited = std::make_shared<bool>(false); // only the batcher uses it
  options.on_waiting = [to = route.reply, is_read = offer.is_read, has_waited] {
    *has_waited = true;
    to->begin_wait([to, is_read](const failure& limit) { to->send(wait_limit_error(is_read, limit)); });
  };
  auto respond = [to = route.reply, offer, has_waited, may_inspect = route.request.sender.may_inspect(),
                  render = pooled_renderer(route, offer)](failure_or<bytes> result) {
    auto send = [to](http_response response) { to->send(std::move(response)); };
    *has_waited ? render(result, send) : send(to_http_response(offer, result, may_inspect));
  };
  auto trace = headers.find("traceparent");
  auto batcher = trace != headers.end() ? with_trace(route.target.batcher, trace->second) : route.target.batcher;
  if (key && route.request.sender.key_owner != 0)
    batcher = with_key_owner(batcher, route.request.sender);
  auto wait = detail::send_and_await(batcher, {offer.type, name}, std::move(message), std::move(key),
                                     std::move(respond), std::move(options));
  route.reply->on_close([wait]() mutable { wait.reset(); });
}

/// Starts the stream before the first result, because a browser's EventSource gives up after any status but 200. Asks for
/// the next result only when the last one is sent, so a slow client skips states and queues nothing.
void serve_watch(const route_call& route, const detail::http_offer& offer, const std::string& name) {
  if (!offer.is_read)
    throw invalid_argument("the message " + offer.message
                           + " changes the actor, but only a read can be watched: send it with POST");
  auto read = admit_message(route, offer, name, route.parameter("fields"));
  route.reply->begin_stream({200, {}, "text/event-stream"});
  auto send_event = [to = route.reply, render = pooled_renderer(route, offer)](failure_or<bytes> next,
                                                                               std::function<void()> more) {
    render(next, [to, more](const http_response& response) { // its body is one line
      if (response.status == 200)
        return to->write("data: " + response.body + "\n", more);
      to->write("event: error\ndata: " + response.body + "\n");
      to->end_stream();
    });
  };
  auto watch =
    detail::watch_packed(route.target.batcher, {offer.type, name}, std::move(read), send_event, wait_options_of(route));
  route.reply->on_close([watch]() mutable { watch.reset(); });
}

/// Serves watches, and messages without a route of their own: mistakes, and offers whose name needs percent-encoding.
void serve_any_message(const route_call& route, const std::vector<detail::http_offer>& offers) {
  const auto& path = route.request.path;
  std::set<std::string> others, types;
  for (const auto& offer : offers) {
    types.insert(offer.type);
    if (offer.type != path[0])
      continue;
    if (offer.message == path[2])
      return (route.request.method == "POST" ? serve_message : serve_watch)(route, offer, path[1]);
    others.insert(offer.message);
  }
  std::string alternatives = "It offers no messages";
  if (!others.empty())
    alternatives = "It offers " + join_with(others, ", ");
  else if (!types.empty())
    alternatives = "The offered types are " + join_with(types, ", ");
  throw failure{status::not_found, fmt::format("this node does not offer the message \"{}\" of the type \"{}\". {}; "
                                               "the application adds one with durable_options::offer_http",
                                               path[2].substr(0, 60), path[0].substr(0, 60), alternatives)};
}

// -- index queries ----------------------------------------------------------------------------------------------------

/// One actor on a page. With a read, either `response` or `error` is set.
struct found_actor {
  std::string name;
  std::string response = {}; ///< As JSON.
  std::optional<failure> error = {};
};

typed_json json_of_failure(const failure& x) {
  return json_object({{"code", json_text(to_string(x.code))}, {"reason", json_bytes(x.message)}});
}

typed_json json_of_found(const found_actor& x) {
  return json_object({{"name", json_bytes(x.name)},
                      {"response", json_value(x.response)},
                      {"error", json_or_null(x.error, json_of_failure)}});
}

typed_json json_of_rows(const detail::query_rows& found, detail::shape_source response_shape, bool is_count,
                        bool may_inspect) {
  std::vector<found_actor> actors;
  for (const auto& name : found.names)
    actors.push_back({name});
  for (std::size_t i = 0; i < found.results.size(); ++i) {
    const auto& result = found.results[i];
    if (auto text = result ? json_of_shape(response_shape, *result) : result.error())
      actors[i].response = *std::move(text);
    else
      actors[i].error = visible_error(text.error(), may_inspect);
  }
  return json_object(
    {{"actors", json_array(actors, json_of_found)},
     {"next", raw_json(found.next ? json_string(*found.next) : "null",
                       R"({"type":"string","nullable":true,"description":"The `after` of the next page, if any."})")},
     {"count", raw_json(is_count ? std::to_string(found.count) : "null", R"({"type":"integer","nullable":true})")}});
}

std::vector<detail::http_offer> reads_of(const std::string& type, std::vector<detail::http_offer> offers) {
  std::erase_if(offers, [&](const auto& x) { return x.type != type || !x.is_read || x.message_shape == nullptr; });
  return offers;
}

/// `reads` are the offered ones of the index's type.
void serve_query(const route_call& route, const detail::index_declaration& index, bool is_offered,
                 const std::vector<detail::http_offer>& reads) {
  auto [plan, read, read_fields] = parse_query(index, route.request.body);
  detail::shape_source response_shape = nullptr;
  if (read) {
    auto offer = std::ranges::find(reads, *read, &detail::http_offer::message);
    if (offer == reads.end())
      throw failure{status::not_found, "this node does not offer the read \"" + read->substr(0, 60) + "\" of the type "
                                         + index.type + "; the application adds one with durable_options::offer_http"};
    auto payload = encode_from_json(offer->message_shape, read_fields, durable_message_bytes_max);
    if (!payload)
      throw payload.error();
    plan.read = detail::packed{offer->message, *std::move(payload)};
    plan.schema = route.target.schema;
    response_shape = offer->response_shape;
  }
  auto search = [node = route.target.node, sender = route.request.sender, is_offered](index_query request,
                                                                                      auto on_done) {
    if (auto denied = narrow_query(sender, request, is_offered))
      return on_done(*denied);
    query_index(node, inspection_timeout, std::move(request), std::move(on_done));
  };
  auto respond = [to = route.reply, weak = route.renderers, response_shape, is_count = plan.only_counts,
                  may_inspect = route.request.sender.may_inspect(),
                  client =
                    consumer_of(route.request.sender, access_level::read)](failure_or<detail::query_rows> found) {
    auto render = [=] {
      to->send(found ? http_response{200, json_of_rows(*found, response_shape, is_count, may_inspect).text + "\n"}
                     : http_error(visible_error(found.error(), may_inspect)));
    };
    // A page of results would stall the node's only batcher.
    if (auto pool = weak.lock(); !pool || !pool->submit({client.name, render, [weak] { return !weak.expired(); }}))
      render();
  };
  run_query({search, route.target.batcher}, std::move(plan), respond);
}

/// Serves operators, mistakes, and offers whose names need percent-encoding.
void serve_any_query(const route_call& route, const std::vector<detail::durable_type>& types,
                     const std::vector<detail::http_offer>& offers, const std::vector<detail::index_offer>& offered) {
  const auto& path = route.request.path;
  std::vector<std::string> others;
  for (const auto& type : types) {
    for (const auto* declared : type.indexes) {
      const auto& index = *declared;
      auto is_offered = std::ranges::any_of(offered, [&](const detail::index_offer& x) {
        return x.is_http && x.index->type == index.type && x.index->name == index.name;
      });
      if (!is_offered && !route.request.sender.may_inspect())
        continue;
      if (index.type == path[0] && index.name == path[1])
        return serve_query(route, index, is_offered, reads_of(index.type, offers));
      others.push_back(index.type + "/" + index.name);
    }
  }
  throw failure{status::not_found, "this node does not offer the index \"" + path[1].substr(0, 60) + "\" of the type \""
                                     + path[0].substr(0, 60) + "\". It offers "
                                     + (others.empty() ? "none" : join_with(others, ", "))
                                     + "; the application adds one with durable_options::offer_http"};
}

// -- OpenAPI ----------------------------------------------------------------------------------------------------------

openapi openapi_parameter(const char* location, const char* name, const char* description,
                          const openapi& schema = {{"type", "string"}}) {
  return {{"name", name}, {"in", location}, {"description", description}, {"schema", schema}};
}

openapi openapi_operation(const std::string& id, const std::string& summary, const typed_json& response,
                          const openapi& parameters) {
  openapi operation{{"operationId", id},
                    {"summary", summary},
                    {"tags", openapi::array({"durable actors"})},
                    {"parameters", parameters}};
  operation["responses"]["200"]["description"] = "Success.";
  operation["responses"]["200"]["content"]["application/json"]["schema"] = response.schema();
  operation["responses"]["default"]["$ref"] = "#/components/responses/Problem";
  return operation;
}

/// An offer without shapes stands for any message.
openapi message_operation(const std::string& summary, const detail::http_offer& offer) {
  auto schema = offer.response_shape != nullptr ? schema_of_shape(offer.response_shape, schema_use::response) : "";
  auto response = schema.empty() ? json_object({}) : json_object({{"response", raw_json({}, schema.c_str())}});
  auto key = openapi_parameter("header", "Idempotency-Key",
                               "A retry with this key gets the original response and has no effect.");
  auto wait = openapi_parameter("query", "wait_ms", "How long a read or a workflow may wait for its result.",
                                {{"type", "integer"}, {"minimum", 0}, {"maximum", http_wait_ms_max}});
  // No name contains a dot, so the id is unique and independent of other offers. Generators treat it as a word break.
  auto id = offer.type.empty() ? "sendActorMessage" : offer.type + "." + offer.message;
  auto operation = openapi_operation(id, summary, response, openapi::array({key, wait}));
  operation["requestBody"]["content"]["application/json"]["schema"] =
    openapi::parse(offer.message_shape != nullptr ? schema_of_shape(offer.message_shape, schema_use::request)
                                                  : R"({"type":"object"})");
  if (!offer.is_read) {
    auto& accepted = operation["responses"]["202"];
    accepted["description"] = "Applied, but the workflow has no result yet. Attach again with the same key.";
    accepted["content"]["application/problem+json"]["schema"]["$ref"] = "#/components/schemas/Problem";
  }
  return operation;
}

openapi query_operation(const std::string& id, const std::string& summary, const std::string& body_schema) {
  auto operation = openapi_operation(id, summary, json_of_rows({}, nullptr, /*is_count=*/false, /*may_inspect=*/false),
                                     openapi::array());
  operation["requestBody"]["content"]["application/json"]["schema"] = openapi::parse(body_schema);
  return operation;
}

openapi watch_operation() {
  auto fields = openapi_parameter("query", "fields", "The read as JSON. Default: {}.");
  auto operation = openapi_operation("watchActor", "Watches a read that the application offers", json_object({}),
                                     openapi::array({fields}));
  auto& success = operation["responses"]["200"] = openapi::object();
  success["description"] = "Each event has the body of the read's response. A final `error` event has a Problem.";
  success["content"]["text/event-stream"]["schema"]["type"] = "string";
  return operation;
}

// -- routes -----------------------------------------------------------------------------------------------------------

/// False if a name needs percent-encoding.
bool fits_path(const std::string& names) {
  return std::ranges::all_of(names, [](char c) { return c > ' ' && c < '\x7f' && c != '/'; });
}

class route_list {
public:
  explicit route_list(std::function<std::optional<http_target>()> target) : target_{std::move(target)} {}

  http_route& add(const char* method, std::string path, access_level permission, const openapi& operation,
                  std::function<void(const route_call&)> serve) {
    auto handle = [target = target_, pool = renderers_, serve = std::move(serve)](http_request request,
                                                                                  reply_ptr reply) {
      try {
        auto running = target();
        if (!running)
          throw failure{status::stopping, "the durable actors of this node are starting, or have stopped: retry the "
                                          "request, or send it to another node"};
        serve({std::move(request), reply, *std::move(running), pool});
      } catch (const failure& error) {
        reply->send(http_error(error));
      }
    };
    return all.emplace_back(http_route{.method = method,
                                       .path = std::move(path),
                                       .permission = permission,
                                       .openapi = operation.dump(),
                                       .handle = std::move(handle),
                                       .checks_actors = true,
                                       .lists_headers = true});
  }

  /// Adds a route that sends the result of `make_request` to an inspector.
  template <class Make>
  void add_inspector_route(const std::string& id, const char* method, const std::string& path, access_level permission,
                           const char* summary, Make make_request, const openapi& parameters = openapi::array(),
                           const char* body = nullptr) {
    using message = std::invoke_result_t<Make, route_call>;
    auto serve = [make_request](const route_call& route) {
      auto request = make_request(route);
      auto inspector = spawn_inspector(route.target.node, inspection_timeout, route.request.sender);
      auto respond = [to = route.reply, received = route.request](failure_or<response_of<message>> found) {
        to->send(found ? http_response{200, response_body(received, *found).text + "\n"} : actor_error(found.error()));
      };
      inspector->home_system().spawn([=](caf::event_based_actor* self) {
        cafx::use_library_handlers(self);
        request_checked(*self, inspector, request, respond);
      });
    };
    http_request sample;
    sample.path.resize(2);
    auto operation = openapi_operation(id, summary, response_body(sample, response_of<message>{}), parameters);
    if (permission == access_level::read)
      operation["description"] = "Below `administer`, the credential also needs the grant `inspect`.";
    if (body != nullptr)
      operation["requestBody"]["content"]["application/json"]["schema"] = {{"type", "object"}, {"description", body}};
    auto& added = add(method, path, permission, operation, serve);
    added.is_audited = permission == access_level::administer;
    if (body != nullptr)
      added.body_bytes_max = message_body_bytes_max;
  }

  void add_inspection_routes() {
    auto parameters =
      openapi::array({openapi_parameter("query", "after", "Cursor after which the page starts; see `next`."),
                      openapi_parameter("query", "limit", "Maximum length of the page. Default: 100.",
                                        {{"type", "integer"}, {"minimum", 1}, {"maximum", inspection_page_max}})});
    add_inspector_route("countActors", "GET", "/v1/actors", access_level::monitor,
                        "Counts the durable actors of each type, in the whole cluster",
                        [](const route_call&) { return count_actors{}; });
    add_inspector_route(
      "listActors", "GET", "/v1/actors/{type}", access_level::read, "Lists the actors of a type",
      [](const route_call& x) {
        return list_actors{x.request.path[0], x.parameter("after"), x.limit()};
      },
      parameters);
    auto of_view = parameters;
    of_view[1]["description"] = "Maximum length of each section's page. Default: 20.";
    of_view.push_back(openapi_parameter("query", "section", "Only the section with this name."));
    add_inspector_route(
      "showActor", "GET", "/v1/actors/{type}/{name}", access_level::read,
      "Shows an actor's state, pending work, history and table rows",
      [](const route_call& x) {
        return show_actor{{x.request.path[0], x.request.path[1]},
                          x.parameter("section"),
                          x.parameter("after"),
                          x.limit(show_actor{}.limit)};
      },
      of_view);
    parameters.push_back(openapi_parameter("query", "type", "Only problems of actors of this type."));
    parameters.push_back(openapi_parameter("query", "kind", "Only problems of this kind.", problem_kind_schema()));
    add_inspector_route("listActorProblems", "GET", "/v1/actor-problems", access_level::read,
                        "Lists dead letters, failing effects, waiting messages and timers, and suspended actors",
                        problems_request, parameters);
    add_inspector_route("retryActorProblem", "POST", "/v1/actor-problems/{id}/retry", access_level::administer,
                        "Starts a retry of a message, timer or effect",
                        [](const route_call& x) { return retry_problem{x.request.path[0]}; });
    add_inspector_route("deleteActorProblem", "DELETE", "/v1/actor-problems/{id}", access_level::administer,
                        "Permanently deletes a message, timer or effect",
                        [](const route_call& x) { return delete_problem{x.request.path[0]}; });
  }

  void add_state_routes() {
    add_inspector_route("showActorStates", "POST", "/v1/actor-states/{type}", access_level::read,
                        "Shows the states of several actors, and when they last changed", states_request,
                        openapi::array(), R"(Up to 1000 names: {"names": ["ann", "bob"]}.)");
    add_inspector_route(
      "checkActorIndexes", "GET", "/v1/actor-index-check", access_level::read,
      "Compares a part of all indexes with the states of their actors",
      [](const route_call& x) { return check_indexes{x.parameter("after")}; },
      openapi::array({openapi_parameter("query", "after", "Where to continue; see `next`.")}));
  }

  /// A client that retries after a long pause must know whether its idempotency key can have expired.
  void add_settings_route(const application& app) {
    auto body = json_object({{"key_retention_ms", json_number(app.key_retention.count())}});
    add(
      "GET", "/v1/actor-settings", access_level::monitor,
      openapi_operation("showActorSettings", "Shows how long this node keeps idempotency keys", body, openapi::array()),
      [text = body.text + "\n"](const route_call& route) {
        route.reply->send(http_response{200, text});
      });
  }

  void add_repair_routes() {
    add_inspector_route(
      "resumeCluster", "POST", "/v1/actor-repairs/resume_cluster", access_level::administer,
      "Ends the pause after a restore, so that requests, timers, messages and effects run",
      [](const route_call& x) {
        return repair_actor{.actor = {}, .kind = repair_kind::resume_cluster, .force = x.parameter("force") == "true"};
      },
      openapi::array(
        {openapi_parameter("query", "force", "`true` resumes although a release is older than the data.")}));
    for (const auto& repair : repair_routes()) {
      auto parameters = openapi::array();
      for (const auto& [name, description] : repair.parameters)
        parameters.push_back(openapi_parameter("query", name.c_str(), description));
      if (repair.kind == repair_kind::send)
        parameters.push_back(openapi_parameter("header", "Idempotency-Key", "Makes a retry safe. Required."));
      std::string verb{to_string(repair.kind)};
      auto path = "/v1/actor-repairs/" + verb + "/{type}";
      auto parse = [repair](const route_call& x) { return repair_request(repair, x); };
      add_inspector_route(repair.id, "POST", path + "/{name}", access_level::administer, repair.summary, parse,
                          parameters, repair.body);
      if (repair.type_summary != nullptr)
        add_inspector_route(verb + "ActorType", "POST", path, access_level::administer, repair.type_summary, parse,
                            parameters);
    }
  }

  void add_message_routes(std::vector<detail::http_offer> offers) {
    std::erase_if(offers, [](const auto& x) { return x.message_shape == nullptr; });
    std::set<std::string> paths;
    for (const auto& offer : offers) {
      auto path = "/v1/actors/" + offer.type + "/{name}/" + offer.message;
      auto summary = "Sends " + offer.message + " to an actor of the type " + offer.type
                     + (offer.is_read ? ", which it only reads" : "");
      if (fits_path(offer.type + offer.message) && paths.insert(path).second)
        add("POST", path, offer.is_read ? access_level::read : access_level::write, message_operation(summary, offer),
            [offer](const route_call& route) { serve_message(route, offer, route.request.path[0]); })
          .body_bytes_max = message_body_bytes_max;
    }
    auto serve_any = [offers](const route_call& route) { serve_any_message(route, offers); };
    add("GET", "/v1/actors/{type}/{name}/{message}/watch", access_level::read, watch_operation(), serve_any);
    add("POST", "/v1/actors/{type}/{name}/{message}", access_level::read,
        message_operation("Sends a message that the application offers; any other gets 404", {}), serve_any)
      .body_bytes_max = message_body_bytes_max;
  }

  /// The routes keep only the types, because the rest of the application may hold actor handles.
  void add_query_routes(const application& app, const std::vector<detail::http_offer>& offers,
                        const std::vector<detail::index_offer>& offered) {
    std::set<std::string> paths;
    for (const auto& offer : offered) {
      const auto& index = *offer.index;
      auto path = "/v1/actor-queries/" + index.type + "/" + index.name;
      if (!offer.is_http || !fits_path(index.type + index.name) || !paths.insert(path).second)
        continue;
      auto reads = reads_of(index.type, offers);
      auto operation = query_operation("find." + index.type + "." + index.name,
                                       "Finds actors of the type " + index.type + " by " + index.fields,
                                       schema_of_query(&index, reads));
      add("POST", path, access_level::read, operation,
          [&index, reads](const route_call& route) { serve_query(route, index, /*is_offered=*/true, reads); });
    }
    auto operation =
      query_operation("findActors", "Finds actors through an offered index or, with the grant inspect, through any",
                      schema_of_query(nullptr, {}));
    add("POST", "/v1/actor-queries/{type}/{index}", access_level::read, operation,
        [types = std::make_shared<std::vector<detail::durable_type>>(app.types), offers,
         offered](const route_call& route) { serve_any_query(route, *types, offers, offered); });
  }

  std::vector<http_route> all;

private:
  std::function<std::optional<http_target>()> target_;
  std::shared_ptr<blocking_pool> renderers_ = std::make_shared<blocking_pool>();
};

} // namespace

failure_or<std::vector<http_route>> http_routes(std::shared_ptr<const application> app,
                                                const std::vector<detail::http_offer>& offers,
                                                const std::vector<detail::index_offer>& indexes,
                                                std::function<std::optional<http_target>()> target) {
  for (const auto& offer : indexes)
    if (app->find(offer.index->type) == nullptr)
      return invalid_argument("the offered index " + offer.index->name + " belongs to the type " + offer.index->type
                              + ", but this node does not host it: add it to the types of spawn_durable");
  for (const auto& offer : offers)
    if (app->find(offer.type) == nullptr)
      return invalid_argument(std::string{offer.message_shape != nullptr ? "offer_http" : "offer"} + " names the type "
                              + offer.type + ", but this node does not host it: add it to the types of spawn_durable");
  route_list routes{std::move(target)};
  routes.add_inspection_routes();
  routes.add_state_routes();
  routes.add_settings_route(*app);
  routes.add_repair_routes();
  routes.add_message_routes(offers);
  routes.add_query_routes(*app, offers, indexes);
  return std::move(routes.all);
}

} // namespace kommander::durable
