#include "actors/durable/admin/http_routes.hpp"

#include <algorithm>
#include <charconv>
#include <set>

#include "actors/durable/admin/inspection.hpp"
#include "actors/durable/admin/json.hpp"
#include "actors/durable/permissions.hpp"

namespace kommander::durable {

namespace {

using reply_ptr = std::shared_ptr<http_reply>;

/// Timeout for an operator's request.
constexpr millis inspection_timeout = std::chrono::seconds{20};

/// JSON spells out names and digits, so it is larger than the encoded message.
constexpr std::size_t message_body_bytes_max = 4 * durable_message_bytes_max;

constexpr problem_kind problem_kinds[] = {problem_kind::dead_letter, problem_kind::failing_effect,
                                          problem_kind::waiting_message, problem_kind::waiting_timer};

constexpr std::pair<const char*, std::uint64_t type_counts::*> counted_fields[] = {
  {"actors", &type_counts::actors},
  {"outbox", &type_counts::outbox},
  {"waiting_messages", &type_counts::waiting_messages},
  {"timers", &type_counts::timers},
  {"waiting_timers", &type_counts::waiting_timers},
  {"effects", &type_counts::effects},
  {"failing_effects", &type_counts::failing_effects},
  {"dead_letters", &type_counts::dead_letters}};

// -- building JSON ----------------------------------------------------------------------------------------------------

/// Field names with serialized values. States and messages are JSON strings already, so responses need no tree.
using json_fields = std::vector<std::pair<std::string, std::string>>;

template <class Range, class Function>
std::string join_with(const Range& elements, std::string_view separator, Function format_element) {
  std::string text;
  for (const auto& each : elements) {
    text += text.empty() ? "" : separator;
    text += format_element(each);
  }
  return text;
}

template <class Range, class Function>
std::string json_array(const Range& elements, Function json_of_element) {
  return "[" + join_with(elements, ",", json_of_element) + "]";
}

std::string json_object(const json_fields& fields) {
  return "{" + join_with(fields, ",", [](const auto& x) { return json_string(x.first) + ":" + x.second; }) + "}";
}

std::string percent_encode(std::string_view text) {
  constexpr std::string_view plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.~";
  constexpr std::string_view digits = "0123456789ABCDEF";
  std::string encoded;
  for (auto c : text) {
    auto byte = static_cast<unsigned char>(c);
    encoded += plain.find(c) != plain.npos ? std::string{c} : std::string{'%', digits[byte >> 4], digits[byte & 15]};
  }
  return encoded;
}

// -- responses --------------------------------------------------------------------------------------------------------

/// Returns the URL of the next page, or null, so that a client never has to encode a name that is not UTF-8.
std::string next_page(const std::string& path, std::map<std::string, std::string> parameters,
                      const std::optional<std::string>& after) {
  if (!after)
    return "null";
  parameters["after"] = *after;
  return json_string(
    path + "?" + join_with(parameters, "&", [](const auto& x) { return x.first + "=" + percent_encode(x.second); }));
}

std::string json_of_counts(const type_counts& counts) {
  json_fields fields{{"type", json_string(counts.type)}};
  for (const auto& [name, member] : counted_fields)
    fields.emplace_back(name, std::to_string(counts.*member));
  return json_object(fields);
}

std::string json_of_id(const durable_id& actor) {
  return json_object({{"type", json_string(actor.type)}, {"name", json_string(actor.name)}});
}

std::string json_of_problem(const actor_problem& problem) {
  return json_object({{"id", json_string(problem.id)},
                      {"kind", json_string(to_string(problem.kind))},
                      {"actor", json_of_id(problem.actor)},
                      {"receiver", json_of_id(problem.receiver)},
                      {"message", json_string(problem.message)},
                      {"content", problem.content.empty() ? "null" : problem.content},
                      {"reason", json_string(problem.reason)},
                      {"attempts", std::to_string(problem.attempts)},
                      {"time_ms", std::to_string(problem.time.count())}});
}

http_response to_http_response(const detail::http_offer& offer, const failure_or<bytes>& result) {
  if (!result)
    return http_error(result.error());
  if (offer.response_json == nullptr)
    return {200, "{}\n"};
  auto rendered = offer.response_json(*result);
  if (!rendered) // the status of `decode` would say "not applied"
    return http_error(
      {status::result_lost,
       "the actor has handled the message, but this node cannot read its response: " + rendered.error().message});
  return {200, json_object({{"response", *rendered}}) + "\n"};
}

// -- requests ---------------------------------------------------------------------------------------------------------

/// A request to a running node. Handlers throw `failure` on invalid input.
struct route_call {
  http_request request;
  reply_ptr reply;
  http_target target;

  [[nodiscard]] std::string parameter(const std::string& name) const {
    auto found = request.query.find(name);
    return found != request.query.end() ? found->second : std::string{};
  }

  [[nodiscard]] std::size_t limit() const {
    auto text = request.query.contains("limit") ? parameter("limit") : std::to_string(list_actors{}.limit);
    std::size_t number = 0;
    if (std::from_chars(text.data(), text.data() + text.size(), number).ptr != text.data() + text.size() || number < 1
        || number > inspection_page_max)
      throw invalid_argument("the parameter limit is \"" + text.substr(0, 60) + "\", but must be a number from 1 to "
                             + std::to_string(inspection_page_max) + ": follow `next` for further pages");
    return number;
  }

  /// Queries an inspector and responds with the fields that `render` returns.
  template <class Request, class Render>
  void ask_inspector(Request message, Render render) const {
    inspect_async<Request>(
      spawn_inspector(target.node, inspection_timeout, request.sender), std::move(message),
      [to = reply, render](failure_or<response_of<Request>> found) {
        to->send(found ? http_response{200, json_object(render(*found)) + "\n"} : http_error(found.error()));
      });
  }
};

void serve_types(const route_call& route) {
  route.ask_inspector(count_actors{}, [](const actor_counts& found) {
    return json_fields{{"types", json_array(found.types, json_of_counts)}};
  });
}

void serve_names(const route_call& route) {
  const auto& type = route.request.path[0];
  route.ask_inspector(
    list_actors{type, route.parameter("after"), route.limit()},
    [path = "/v1/actors/" + percent_encode(type), parameters = route.request.query](const actor_page& found) {
      return json_fields{{"names", json_array(found.names, json_string)},
                         {"next", next_page(path, parameters, found.next)}};
    });
}

void serve_state(const route_call& route) {
  durable_id actor{route.request.path[0], route.request.path[1]};
  route.ask_inspector(show_actor{actor}, [actor](const actor_details& found) {
    return json_fields{{"type", json_string(actor.type)},
                       {"name", json_string(actor.name)},
                       {"state", found.state},
                       {"state_bytes", std::to_string(found.state_bytes)},
                       {"outbox", std::to_string(found.outbox)},
                       {"timers", std::to_string(found.timers)}};
  });
}

void serve_problems(const route_call& route) {
  list_problems message{route.parameter("type"), {}, route.parameter("after"), route.limit()};
  for (auto kind : problem_kinds)
    if (to_string(kind) == route.parameter("kind"))
      message.kind = kind;
  if (!message.kind && route.request.query.contains("kind"))
    throw invalid_argument("the kind \"" + route.parameter("kind").substr(0, 60) + "\" is unknown: use one of "
                           + join_with(problem_kinds, ", ", [](problem_kind x) { return to_string(x); }));
  route.ask_inspector(message, [parameters = route.request.query](const problem_page& found) {
    return json_fields{{"problems", json_array(found.problems, json_of_problem)},
                       {"next", next_page("/v1/actor-problems", parameters, found.next)}};
  });
}

template <class Request>
void serve_resolution(const route_call& route) {
  route.ask_inspector(Request{route.request.path[0]}, [](const operation_result&) {
    return json_fields{{"code", R"("success")"}};
  });
}

void serve_message(const route_call& route, const detail::http_offer& offer, const std::string& name) {
  if (auto denied =
        check_message_access(route.request.sender, offer, name, route.request.headers.contains("idempotency-key")))
    throw *denied;
  std::string_view body = route.request.body;
  auto payload = encode_from_json(offer.message_shape, body.empty() ? "{}" : body, durable_message_bytes_max);
  if (!payload)
    throw payload.error();
  auto key = route.request.headers.find("idempotency-key");
  detail::send_packed(
    route.target.batcher, {offer.type, name}, {offer.message, std::move(payload).value()},
    key != route.request.headers.end() ? std::optional{key->second} : std::nullopt,
    [to = route.reply, offer](failure_or<bytes> result) { to->send(to_http_response(offer, result)); });
}

/// Fallback route. The request is either a mistake or for an offer whose name needs percent-encoding.
void serve_any_message(const route_call& route, const std::vector<detail::http_offer>& offers) {
  const auto& path = route.request.path;
  std::set<std::string> others, types;
  for (const auto& offer : offers) {
    types.insert(offer.type);
    if (offer.type != path[0])
      continue;
    if (offer.message == path[2])
      return serve_message(route, offer, path[1]);
    others.insert(offer.message);
  }
  throw failure{
    status::not_found,
    "this node does not offer the message \"" + path[2].substr(0, 60) + "\" of the type \"" + path[0].substr(0, 60)
      + "\". It offers " + (others.empty() ? "none" : join_with(others, ", ", std::identity{})) + " of this type"
      + (others.empty() && !types.empty() ? ", but some of the types " + join_with(types, ", ", std::identity{}) : "")
      + "; the application adds one with durable_options::offer_http"};
}

// -- OpenAPI ----------------------------------------------------------------------------------------------------------

constexpr const char* number_schema = R"({"type":"integer"})";
constexpr const char* string_schema = R"({"type":"string"})";
constexpr const char* next_schema =
  R"({"type":"string","nullable":true,"description":"Path and query of the next page. null: this is the last one."})";

std::string bytes_schema() {
  return schema_of_shape(detail::shape_of<std::string>, schema_use::response);
}

std::string kind_schema() {
  return json_object({{"type", R"("string")"},
                      {"enum", json_array(problem_kinds, [](problem_kind x) { return json_string(to_string(x)); })}});
}

std::string array_schema(const std::string& items) {
  return json_object({{"type", R"("array")"}, {"items", items}});
}

std::string object_schema(const json_fields& fields) {
  if (fields.empty())
    return R"({"type":"object"})";
  return json_object({{"type", R"("object")"},
                      {"properties", json_object(fields)},
                      {"required", json_array(fields, [](const auto& x) { return json_string(x.first); })}});
}

std::string content_with(const std::string& schema) {
  return json_object({{"application/json", json_object({{"schema", schema}})}});
}

std::string parameter_in(const char* location, const char* name, const char* description, const std::string& schema) {
  return json_object({{"name", json_string(name)},
                      {"in", json_string(location)},
                      {"description", json_string(description)},
                      {"schema", schema}});
}

std::vector<std::string> page_parameters() {
  auto range =
    json_object({{"type", R"("integer")"}, {"minimum", "1"}, {"maximum", std::to_string(inspection_page_max)}});
  return {parameter_in("query", "after", "Cursor after which the page starts; see `next`.", string_schema),
          parameter_in("query", "limit", "Maximum length of the page. Default: 100.", range)};
}

/// `response` has the schemas of the response fields. `body` is the request body schema, or empty if there is no body.
std::string openapi_operation(const std::string& summary, const json_fields& response,
                              const std::vector<std::string>& parameters = {}, const std::string& body = {}) {
  auto success = json_object({{"description", R"("Success.")"}, {"content", content_with(object_schema(response))}});
  json_fields operation{
    {"summary", json_string(summary)},
    {"tags", R"(["durable actors"])"},
    {"parameters", json_array(parameters, std::identity{})},
    {"responses", json_object({{"200", success}, {"default", R"({"$ref":"#/components/responses/Problem"})"}})}};
  if (!body.empty())
    operation.emplace_back("requestBody", json_object({{"content", content_with(body)}}));
  return json_object(operation);
}

std::string types_operation() {
  json_fields counts{{"type", string_schema}};
  for (const auto& field : counted_fields)
    counts.emplace_back(field.first, number_schema);
  return openapi_operation("Counts the durable actors of each type, in the whole cluster",
                           {{"types", array_schema(object_schema(counts))}});
}

std::string state_operation() {
  return openapi_operation("Shows the state of an actor, as the release of its leader reads it",
                           {{"type", string_schema},
                            {"name", bytes_schema()},
                            {"state", R"({"type":"object"})"},
                            {"state_bytes", number_schema},
                            {"outbox", number_schema},
                            {"timers", number_schema}});
}

std::string problems_operation() {
  auto id = object_schema({{"type", string_schema}, {"name", bytes_schema()}});
  auto problem = object_schema({{"id", string_schema},
                                {"kind", kind_schema()},
                                {"actor", id},
                                {"receiver", id},
                                {"message", string_schema},
                                {"content", R"({"type":"object","nullable":true})"},
                                {"reason", bytes_schema()},
                                {"attempts", number_schema},
                                {"time_ms", number_schema}});
  auto parameters = page_parameters();
  parameters.push_back(parameter_in("query", "type", "Only problems of actors of this type.", string_schema));
  parameters.push_back(parameter_in("query", "kind", "Only problems of this kind.", kind_schema()));
  return openapi_operation("Lists dead letters, failing effects, and waiting messages and timers",
                           {{"problems", array_schema(problem)}, {"next", next_schema}}, parameters);
}

std::string key_parameter() {
  return parameter_in("header", "Idempotency-Key",
                      "A retry with this key gets the original response and has no effect.", string_schema);
}

std::string message_operation(const detail::http_offer& offer) {
  json_fields response;
  if (offer.response_shape != nullptr)
    response.emplace_back("response", schema_of_shape(offer.response_shape, schema_use::response));
  return openapi_operation("Sends " + offer.message + " to an actor of the type " + offer.type
                             + (offer.is_read ? ", which it only reads" : ""),
                           response, {key_parameter()}, schema_of_shape(offer.message_shape, schema_use::request));
}

// -- routes -----------------------------------------------------------------------------------------------------------

class route_list {
public:
  explicit route_list(std::function<std::optional<http_target>()> target) : target_{std::move(target)} {}

  http_route& add(const char* method, std::string path, access_level permission, std::string openapi,
                  std::function<void(const route_call&)> serve) {
    auto handle = [target = target_, serve = std::move(serve)](http_request request, reply_ptr reply) {
      try {
        auto running = target();
        if (!running)
          throw failure{status::stopping, "the durable actors of this node are starting, or have stopped: retry the "
                                          "request, or send it to another node"};
        serve({std::move(request), reply, *std::move(running)});
      } catch (const failure& error) {
        reply->send(http_error(error));
      }
    };
    return all.emplace_back(http_route{.method = method,
                                       .path = std::move(path),
                                       .permission = permission,
                                       .openapi = std::move(openapi),
                                       .handle = std::move(handle),
                                       .checks_actors = true});
  }

  void add_inspection() {
    add("GET", "/v1/actors", access_level::monitor, types_operation(), serve_types);
    add("GET", "/v1/actors/{type}", access_level::read,
        openapi_operation("Lists the actors of a type",
                          {{"names", array_schema(bytes_schema())}, {"next", next_schema}}, page_parameters()),
        serve_names);
    add("GET", "/v1/actors/{type}/{name}", access_level::read, state_operation(), serve_state);
    add("GET", "/v1/actor-problems", access_level::read, problems_operation(), serve_problems);
    add("POST", "/v1/actor-problems/{id}/retry", access_level::write,
        openapi_operation("Retries a message, timer or effect now", {{"code", string_schema}}),
        serve_resolution<retry_problem>)
      .is_audited = true;
    add("DELETE", "/v1/actor-problems/{id}", access_level::write,
        openapi_operation("Permanently deletes a message, timer or effect", {{"code", string_schema}}),
        serve_resolution<delete_problem>)
      .is_audited = true;
  }

  void add_offers(std::vector<detail::http_offer> offers) {
    std::erase_if(offers, [](const auto& x) { return x.message_shape == nullptr; });
    std::set<std::string> paths;
    for (const auto& offer : offers) {
      auto path = "/v1/actors/" + offer.type + "/{name}/" + offer.message;
      auto names = offer.type + offer.message;
      auto is_plain = std::ranges::all_of(names, [](char c) { return c > ' ' && c < '\x7f' && c != '/'; });
      if (is_plain && paths.insert(path).second)
        add("POST", path, offer.is_read ? access_level::read : access_level::write, message_operation(offer),
            [offer](const route_call& route) { serve_message(route, offer, route.request.path[0]); })
          .body_bytes_max = message_body_bytes_max;
    }
    add("POST", "/v1/actors/{type}/{name}/{message}", access_level::read,
        openapi_operation("Sends a message that the application offers; any other gets 404", {}, {key_parameter()},
                          object_schema({})),
        [offers](const route_call& route) { serve_any_message(route, offers); })
      .body_bytes_max = message_body_bytes_max;
  }

  std::vector<http_route> all;

private:
  std::function<std::optional<http_target>()> target_;
};

} // namespace

failure_or<std::vector<http_route>> http_routes(std::shared_ptr<const application> app,
                                                const std::vector<detail::http_offer>& offers,
                                                std::function<std::optional<http_target>()> target) {
  for (const auto& offer : offers)
    if (app->find(offer.type) == nullptr)
      return invalid_argument(std::string{offer.message_shape != nullptr ? "offer_http" : "offer"} + " names the type "
                              + offer.type + ", but this node does not host it: add it to the types of spawn_durable");
  route_list routes{std::move(target)};
  routes.add_inspection();
  routes.add_offers(offers);
  return std::move(routes.all);
}

} // namespace kommander::durable
