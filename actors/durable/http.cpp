#include "actors/durable/http.hpp"

#include <algorithm>
#include <charconv>
#include <set>

#include "actors/durable/inspection.hpp"
#include "actors/durable/json.hpp"
#include "actors/durable/permissions.hpp"

namespace kommander::durable {

namespace {

using reply_ptr = std::shared_ptr<http_reply>;

/// Time for a question or an order of an operator.
constexpr millis inspection_time = std::chrono::seconds{20};

/// JSON has names and digits, so it is longer than the encoded message.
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

// -- texts of JSON ----------------------------------------------------------------------------------------------------

/// Names, and their values in JSON. States and messages are texts already, so the answers need no tree.
using json_fields = std::vector<std::pair<std::string, std::string>>;

template <class Range, class Function>
std::string joined(const Range& elements, std::string_view between, Function text_of_element) {
  std::string text;
  for (const auto& each : elements) {
    text += text.empty() ? "" : between;
    text += text_of_element(each);
  }
  return text;
}

template <class Range, class Function>
std::string json_array(const Range& elements, Function json_of_element) {
  return "[" + joined(elements, ",", json_of_element) + "]";
}

std::string json_object(const json_fields& fields) {
  return "{" + joined(fields, ",", [](const auto& x) { return json_of_text(x.first) + ":" + x.second; }) + "}";
}

std::string percent_encoded(std::string_view text) {
  constexpr std::string_view plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.~";
  constexpr std::string_view digits = "0123456789ABCDEF";
  std::string encoded;
  for (auto c : text) {
    auto byte = static_cast<unsigned char>(c);
    encoded += plain.find(c) != plain.npos ? std::string{c} : std::string{'%', digits[byte >> 4], digits[byte & 15]};
  }
  return encoded;
}

// -- answers ----------------------------------------------------------------------------------------------------------

/// Returns the target of the next page, or null. A visitor thus never has to encode a name that is not UTF-8.
std::string next_page(const std::string& path, std::map<std::string, std::string> parameters,
                      const std::optional<std::string>& after) {
  if (!after)
    return "null";
  parameters["after"] = *after;
  return json_of_text(
    path + "?" + joined(parameters, "&", [](const auto& x) { return x.first + "=" + percent_encoded(x.second); }));
}

std::string json_of_counts(const type_counts& counts) {
  json_fields fields{{"type", json_of_text(counts.type)}};
  for (const auto& [name, member] : counted_fields)
    fields.emplace_back(name, std::to_string(counts.*member));
  return json_object(fields);
}

std::string json_of_id(const durable_id& actor) {
  return json_object({{"type", json_of_text(actor.type)}, {"name", json_of_text(actor.name)}});
}

std::string json_of_problem(const actor_problem& problem) {
  return json_object({{"id", json_of_text(problem.id)},
                      {"kind", json_of_text(to_string(problem.kind))},
                      {"actor", json_of_id(problem.actor)},
                      {"receiver", json_of_id(problem.receiver)},
                      {"message", json_of_text(problem.message)},
                      {"content", problem.content.empty() ? "null" : problem.content},
                      {"reason", json_of_text(problem.reason)},
                      {"attempts", std::to_string(problem.attempts)},
                      {"time_ms", std::to_string(problem.time.count())}});
}

http_response answer_of_handler(const detail::http_offer& offer, const failure_or<bytes>& answered) {
  if (!answered)
    return http_error(answered.error());
  if (offer.answer_json == nullptr)
    return {200, "{}\n"};
  auto shown = offer.answer_json(*answered);
  if (!shown) // the status of `decode` would say "not applied"
    return http_error({status::result_lost, "the actor has handled the message, but this node cannot read its answer: "
                                              + shown.error().message});
  return {200, json_object({{"answer", *shown}}) + "\n"};
}

// -- requests ---------------------------------------------------------------------------------------------------------

/// Request at a running node. Its handlers throw `failure` for a wrong value.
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

  /// Asks an inspector, and answers with the fields that `show` returns.
  template <class Question, class Show>
  void ask_inspector(Question question, Show show) const {
    inspect_later<Question>(
      spawn_inspector(target.node, inspection_time, request.sender), std::move(question),
      [to = reply, show](failure_or<answer_of<Question>> found) {
        to->send(found ? http_response{200, json_object(show(*found)) + "\n"} : http_error(found.error()));
      });
  }
};

void serve_types(const route_call& at) {
  at.ask_inspector(count_actors{}, [](const actor_counts& found) {
    return json_fields{{"types", json_array(found.types, json_of_counts)}};
  });
}

void serve_names(const route_call& at) {
  const auto& type = at.request.path[0];
  at.ask_inspector(list_actors{type, at.parameter("after"), at.limit()}, [path = "/v1/actors/" + percent_encoded(type),
                                                                          given =
                                                                            at.request.query](const actor_page& found) {
    return json_fields{{"names", json_array(found.names, json_of_text)}, {"next", next_page(path, given, found.next)}};
  });
}

void serve_state(const route_call& at) {
  durable_id actor{at.request.path[0], at.request.path[1]};
  at.ask_inspector(show_actor{actor}, [actor](const actor_details& found) {
    return json_fields{{"type", json_of_text(actor.type)},
                       {"name", json_of_text(actor.name)},
                       {"state", found.state},
                       {"state_bytes", std::to_string(found.state_bytes)},
                       {"outbox", std::to_string(found.outbox)},
                       {"timers", std::to_string(found.timers)}};
  });
}

void serve_problems(const route_call& at) {
  list_problems question{at.parameter("type"), {}, at.parameter("after"), at.limit()};
  for (auto kind : problem_kinds)
    if (to_string(kind) == at.parameter("kind"))
      question.kind = kind;
  if (!question.kind && at.request.query.contains("kind"))
    throw invalid_argument("the kind \"" + at.parameter("kind").substr(0, 60) + "\" is unknown: use one of "
                           + joined(problem_kinds, ", ", [](problem_kind x) { return to_string(x); }));
  at.ask_inspector(question, [given = at.request.query](const problem_page& found) {
    return json_fields{{"problems", json_array(found.problems, json_of_problem)},
                       {"next", next_page("/v1/actor-problems", given, found.next)}};
  });
}

template <class Order>
void serve_order(const route_call& at) {
  at.ask_inspector(Order{at.request.path[0]}, [](const operation_result&) {
    return json_fields{{"code", R"("success")"}};
  });
}

void serve_message(const route_call& at, const detail::http_offer& offer, const std::string& name) {
  if (auto denied =
        check_message_access(at.request.sender, offer, name, at.request.headers.contains("idempotency-key")))
    throw *denied;
  std::string_view body = at.request.body;
  auto payload = encoded_of_json(offer.message_shape, body.empty() ? "{}" : body, durable_message_bytes_max);
  if (!payload)
    throw payload.error();
  auto key = at.request.headers.find("idempotency-key");
  detail::send_packed(
    at.target.gateway, {offer.type, name}, {offer.message, std::move(payload).value()},
    key != at.request.headers.end() ? std::optional{key->second} : std::nullopt,
    [to = at.reply, offer](failure_or<bytes> answered) { to->send(answer_of_handler(offer, answered)); });
}

/// Serves what has no route of its own: a mistake, or an offer with a name that a path must encode.
void serve_any_message(const route_call& at, const std::vector<detail::http_offer>& offers) {
  const auto& path = at.request.path;
  std::set<std::string> others, types;
  for (const auto& offer : offers) {
    types.insert(offer.type);
    if (offer.type != path[0])
      continue;
    if (offer.message == path[2])
      return serve_message(at, offer, path[1]);
    others.insert(offer.message);
  }
  throw failure{
    status::not_found,
    "this node does not offer the message \"" + path[2].substr(0, 60) + "\" of the type \"" + path[0].substr(0, 60)
      + "\". It offers " + (others.empty() ? "none" : joined(others, ", ", std::identity{})) + " of this type"
      + (others.empty() && !types.empty() ? ", but some of the types " + joined(types, ", ", std::identity{}) : "")
      + "; the application adds one with durable_options::offer_http"};
}

// -- descriptions -----------------------------------------------------------------------------------------------------

constexpr const char* number_schema = R"({"type":"integer"})";
constexpr const char* string_schema = R"({"type":"string"})";
constexpr const char* next_schema =
  R"({"type":"string","nullable":true,"description":"Path and query of the next page. null: this is the last one."})";

std::string bytes_schema() {
  return schema_of_shape(detail::shape_of<std::string>, schema_use::answer);
}

std::string kind_schema() {
  return json_object({{"type", R"("string")"},
                      {"enum", json_array(problem_kinds, [](problem_kind x) { return json_of_text(to_string(x)); })}});
}

std::string array_schema(const std::string& items) {
  return json_object({{"type", R"("array")"}, {"items", items}});
}

std::string object_schema(const json_fields& fields) {
  if (fields.empty())
    return R"({"type":"object"})";
  return json_object({{"type", R"("object")"},
                      {"properties", json_object(fields)},
                      {"required", json_array(fields, [](const auto& x) { return json_of_text(x.first); })}});
}

std::string content_with(const std::string& schema) {
  return json_object({{"application/json", json_object({{"schema", schema}})}});
}

std::string parameter_in(const char* place, const char* name, const char* meaning, const std::string& schema) {
  return json_object({{"name", json_of_text(name)},
                      {"in", json_of_text(place)},
                      {"description", json_of_text(meaning)},
                      {"schema", schema}});
}

std::vector<std::string> page_parameters() {
  auto range =
    json_object({{"type", R"("integer")"}, {"minimum", "1"}, {"maximum", std::to_string(inspection_page_max)}});
  return {parameter_in("query", "after", "Place after which the page begins; see `next`.", string_schema),
          parameter_in("query", "limit", "Maximum length of the page. Default: 100.", range)};
}

/// `answer`: the schemas of its fields. `body`: the schema of the request's body; empty: none.
std::string operation_text(const std::string& summary, const json_fields& answer,
                           const std::vector<std::string>& parameters = {}, const std::string& body = {}) {
  auto success = json_object({{"description", R"("Success.")"}, {"content", content_with(object_schema(answer))}});
  json_fields operation{
    {"summary", json_of_text(summary)},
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
  return operation_text("Counts the durable actors of each type, in the whole cluster",
                        {{"types", array_schema(object_schema(counts))}});
}

std::string state_operation() {
  return operation_text("Shows the state of an actor, as the release of its leader reads it",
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
  return operation_text("Lists dead letters, failing effects, and messages and timers that wait",
                        {{"problems", array_schema(problem)}, {"next", next_schema}}, parameters);
}

std::string key_parameter() {
  return parameter_in("header", "Idempotency-Key",
                      "A repetition with this key gets the first answer, and has no effect.", string_schema);
}

std::string message_operation(const detail::http_offer& offer) {
  json_fields answer;
  if (offer.answer_shape != nullptr)
    answer.emplace_back("answer", schema_of_shape(offer.answer_shape, schema_use::answer));
  return operation_text("Sends " + offer.message + " to an actor of the type " + offer.type
                          + (offer.is_read ? ", which it only reads" : ""),
                        answer, {key_parameter()}, schema_of_shape(offer.message_shape, schema_use::request));
}

// -- routes -----------------------------------------------------------------------------------------------------------

class route_list {
public:
  explicit route_list(std::function<std::optional<http_target>()> target) : target_{std::move(target)} {}

  http_route& add(const char* method, std::string path, access_right right, std::string openapi,
                  std::function<void(const route_call&)> serve) {
    auto handle = [target = target_, serve = std::move(serve)](http_request request, reply_ptr reply) {
      try {
        auto running = target();
        if (!running)
          throw failure{status::stopping, "the durable actors of this node are starting, or have stopped: repeat the "
                                          "request, or send it to another node"};
        serve({std::move(request), reply, *std::move(running)});
      } catch (const failure& why) {
        reply->send(http_error(why));
      }
    };
    return all.emplace_back(http_route{.method = method,
                                       .path = std::move(path),
                                       .right = right,
                                       .openapi = std::move(openapi),
                                       .handle = std::move(handle),
                                       .checks_actors = true});
  }

  void add_inspection() {
    add("GET", "/v1/actors", access_right::monitor, types_operation(), serve_types);
    add("GET", "/v1/actors/{type}", access_right::read,
        operation_text("Lists the actors of a type", {{"names", array_schema(bytes_schema())}, {"next", next_schema}},
                       page_parameters()),
        serve_names);
    add("GET", "/v1/actors/{type}/{name}", access_right::read, state_operation(), serve_state);
    add("GET", "/v1/actor-problems", access_right::read, problems_operation(), serve_problems);
    add("POST", "/v1/actor-problems/{id}/retry", access_right::write,
        operation_text("Repeats a message, timer or effect now", {{"code", string_schema}}), serve_order<retry_problem>)
      .is_audited = true;
    add("DELETE", "/v1/actor-problems/{id}", access_right::write,
        operation_text("Removes a message, timer or effect for good", {{"code", string_schema}}),
        serve_order<delete_problem>)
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
        add("POST", path, offer.is_read ? access_right::read : access_right::write, message_operation(offer),
            [offer](const route_call& at) { serve_message(at, offer, at.request.path[0]); })
          .body_bytes_max = message_body_bytes_max;
    }
    add("POST", "/v1/actors/{type}/{name}/{message}", access_right::read,
        operation_text("Sends a message that the application offers; each other one gets 404", {}, {key_parameter()},
                       object_schema({})),
        [offers](const route_call& at) { serve_any_message(at, offers); })
      .body_bytes_max = message_body_bytes_max;
  }

  std::vector<http_route> all;

private:
  std::function<std::optional<http_target>()> target_;
};

} // namespace

failure_or<std::vector<http_route>> http_routes(std::shared_ptr<const application> code,
                                                const std::vector<detail::http_offer>& offers,
                                                std::function<std::optional<http_target>()> target) {
  for (const auto& offer : offers)
    if (code->find(offer.type) == nullptr)
      return invalid_argument(std::string{offer.message_shape != nullptr ? "offer_http" : "offer"} + " names the type "
                              + offer.type + ", but this node does not host it: add it to the types of spawn_durable");
  route_list routes{std::move(target)};
  routes.add_inspection();
  routes.add_offers(offers);
  return std::move(routes.all);
}

} // namespace kommander::durable
