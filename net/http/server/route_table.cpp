#include "net/http/server/route_table.hpp"

#include <algorithm>
#include <charconv>
#include <optional>

#include <strings.h>

#include <nlohmann/json.hpp>

namespace kommander::net {

namespace {

using description = nlohmann::ordered_json;
using string_list = std::vector<std::string>;

constexpr std::string_view segment_wildcard = "{}";
constexpr std::string_view rest_of_path = "{...}";

/// Upper bound for `http_route::body_bytes_max`. A single body may exceed the memory limit for all bodies.
constexpr std::size_t route_body_bytes_max = std::size_t{128} << 20;

/// Limit on path segments or query parameters, since each costs time on the I/O thread.
constexpr std::size_t url_parts_max = 2048;

string_list split_at(char separator, std::string_view text) {
  string_list result;
  for (std::size_t begin = 0; begin <= text.size();) {
    if (result.size() == url_parts_max)
      throw bad_input("the path or the query has more than " + std::to_string(url_parts_max) + " parts", 414);
    auto end = std::min(text.find(separator, begin), text.size());
    result.emplace_back(text.substr(begin, end - begin));
    begin = end + 1;
  }
  return result;
}

// -- requests ---------------------------------------------------------------------------------------------------------

std::string percent_decoded(std::string_view text, char plus) {
  std::string result;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      result += text[i] == '+' ? plus : text[i];
      continue;
    }
    unsigned char byte = 0;
    const auto* digits = text.data() + i + 1;
    if (i + 2 >= text.size() || std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2)
      throw bad_input("the target has a % without two hexadecimal digits: write %25 for this character");
    result += static_cast<char>(byte);
    i += 2;
  }
  return result;
}

/// Returns the placeholder values. Dots and empty segments are not normalized, because keys may contain them.
std::optional<string_list> match(const string_list& pattern, const string_list& path) {
  auto has_rest = pattern.back() == rest_of_path;
  if (has_rest ? path.size() < pattern.size() : path.size() != pattern.size())
    return std::nullopt;
  string_list values;
  for (std::size_t i = 0; i < path.size(); ++i)
    if (i >= pattern.size())
      values.back() += "/" + path[i];
    else if (pattern[i] == rest_of_path || (pattern[i] == segment_wildcard && !path[i].empty()))
      values.push_back(path[i]);
    else if (pattern[i] != path[i])
      return std::nullopt;
  return values;
}

std::map<std::string, std::string> parse_query_string(std::string_view target,
                                                      const std::map<std::string, bool>& known) {
  std::map<std::string, std::string> result;
  auto mark = target.find('?');
  for (std::string_view each : split_at('&', mark != std::string_view::npos ? target.substr(mark + 1) : "")) {
    if (each.empty())
      continue;
    auto equals = std::min(each.find('='), each.size());
    auto name = percent_decoded(each.substr(0, equals), ' ');
    if (!known.contains(name)) {
      std::string names;
      for (const auto& parameter : known)
        names += " " + parameter.first;
      throw bad_input("the parameter \"" + name + "\" is unknown; this request has"
                      + (names.empty() ? " none" : " these:" + names));
    }
    auto [at, is_new] = result.try_emplace(name);
    if (!is_new && !known.at(name))
      throw bad_input("the parameter \"" + name + "\" appears twice");
    at->second += (is_new ? "" : ",") + percent_decoded(each.substr(std::min(equals + 1, each.size())), ' ');
  }
  return result;
}

// -- routes -----------------------------------------------------------------------------------------------------------

/// Returns the headers, in lower case, that the route would ignore, so that a write takes effect against its sender's intent.
string_list refused_headers(const http_route& route, const description& parameters) {
  if (!route.lists_headers || route.method == "GET")
    return {};
  string_list refused{"if-match", "if-none-match", "if-unmodified-since"};
  if (route.permission >= access_level::write) // a read is safe to repeat anyway
    refused.emplace_back("idempotency-key");
  for (const auto& each : parameters)
    std::erase_if(refused, [&, name = each.at("name").get<std::string>()](const std::string& header) {
      return each.at("in") == "header" && ::strcasecmp(name.c_str(), header.c_str()) == 0;
    });
  return refused;
}

struct parsed_path {
  string_list parts;
  string_list names;        ///< Placeholder names.
  std::string openapi_path; ///< The path in OpenAPI syntax.
  std::string shape;        ///< The path without placeholder names.
};

/// Throws `std::invalid_argument`, like the functions below.
parsed_path parse_path(const std::string& path) {
  if (!path.starts_with('/') || path.size() >= url_parts_max)
    throw std::invalid_argument{"its path must begin with /, and be shorter than 2048 bytes"};
  auto is_plain = [](const std::string& text) {
    return std::ranges::all_of(text, [](char c) { return c > ' ' && c < '\x7f'; })
           && text.find_first_of("{}?#%") == std::string::npos;
  };
  parsed_path result{{""}, {}, {}, {}};
  for (const auto& part : split_at('/', path.substr(1))) {
    auto is_placeholder = part.starts_with('{') && part.ends_with('}');
    auto is_rest = is_placeholder && part.ends_with("...}");
    auto name = is_placeholder ? part.substr(1, part.size() - (is_rest ? 5 : 2)) : part;
    if (!is_plain(name) || result.parts.back() == rest_of_path
        || (is_placeholder && (name.empty() || std::ranges::contains(result.names, name))))
      throw std::invalid_argument{"its path has the part \"" + part
                                  + "\", but a part is plain text, or {name} with a new name, or at the end {name...}"};
    if (is_placeholder)
      result.names.push_back(name);
    result.parts.emplace_back(is_rest ? rest_of_path : is_placeholder ? segment_wildcard : std::string_view{name});
    result.openapi_path += is_placeholder ? "/{" + name + "}" : "/" + name;
    result.shape += is_placeholder ? "/{}" : "/" + name;
  }
  return result;
}

void check_route(const http_route& route) {
  constexpr std::string_view methods[] = {"GET", "POST", "PUT", "PATCH", "DELETE"};
  if (!std::ranges::contains(methods, route.method))
    throw std::invalid_argument{"its method must be GET, POST, PUT, PATCH or DELETE"};
  if (route.method != "GET" && route.permission == access_level::monitor)
    throw std::invalid_argument{"its permission is monitor, which allows only GET: set read, write or administer"};
  if (!route.handle)
    throw std::invalid_argument{"its handler is empty: set `handle`"};
  if (route.body_bytes_max > route_body_bytes_max)
    throw std::invalid_argument{"its body_bytes_max is " + std::to_string(route.body_bytes_max)
                                + ", but must be at most " + std::to_string(route_body_bytes_max)};
}

void check_references(const description& part, const description& document) {
  if (!part.is_structured())
    return;
  if (auto found = part.find("$ref"); found != part.end() && found->is_string()) {
    auto target = found->get<std::string>();
    if (!target.starts_with("#/components/") || !document.contains(description::json_pointer{target.substr(1)}))
      throw std::invalid_argument{"its description refers to " + target
                                  + ", which does not exist: write the schema in its place"};
  }
  for (const auto& each : part)
    check_references(each, document);
}

description problem_content() {
  return {{"schema", {{"$ref", "#/components/schemas/Problem"}}}};
}

/// Returns a route's OpenAPI operation, including the errors and security that the port adds.
description describe(const http_route& route, const parsed_path& path) {
  auto result = description::parse(route.openapi, nullptr, /*allow_exceptions=*/false);
  if (!result.is_object() || !result.contains("responses") || !result["responses"].is_object()
      || result["responses"].empty())
    throw std::invalid_argument{
      R"(its field openapi must be JSON with the responses, at least {"responses": {"200": {"description": "…"}}})"};
  for (const auto* code : {"400", "401", "403", "408", "413", "414", "421", "431", "500", "503"})
    if (auto& response = result["responses"][code]; response.is_null())
      response = {{"$ref", "#/components/responses/Problem"}};
    else if (!response.contains("$ref") && !response["content"].contains("application/problem+json"))
      response["content"]["application/problem+json"] = problem_content();
  auto parameters = result.value("parameters", description::array());
  for (const auto& name : path.names)
    if (std::none_of(parameters.begin(), parameters.end(),
                     [&](const description& x) { return x.at("in") == "path" && x.at("name") == name; }))
      parameters.push_back({{"name", name}, {"in", "path"}, {"required", true}, {"schema", {{"type", "string"}}}});
  result["parameters"] = std::move(parameters);
  result["security"] = description::array();
  if (route.permission != access_level::none)
    result["security"].push_back({{"token", description::array()}});
  result["x-permission"] = kommander::to_string(route.permission);
  result["x-checks-keys"] = route.checks_keys;
  result["x-checks-actors"] = route.checks_actors;
  result["x-audited"] = needs_audit(route);
  if (path.parts.back() == rest_of_path)
    result["x-rest-of-path"] = true;
  return result;
}

description empty_document(const std::string& schemas) {
  auto result = description::parse(R"({
    "openapi": "3.0.3",
    "info": {"title": "Kommander", "version": "1", "description":
      "The HTTP port of one node. In the library's routes, an integer beyond 2^53 - 1 is a string of its digits."},
    "paths": {},
    "components": {
      "securitySchemes": {"token": {"type": "http", "scheme": "bearer", "description":
        "A token in the credentials file, or a certificate instead. The credential needs the x-permission of the operation."}},
      "responses": {"Problem": {"description": "The request has failed. `outcome` tells whether a write has taken effect."}}
    }})");
  result["components"]["responses"]["Problem"]["content"]["application/problem+json"] = problem_content();
  result["components"]["schemas"] = description::parse(schemas);
  return result;
}

} // namespace

failure_or<route_table> route_table::make(std::vector<served_route> routes, const std::string& schemas) {
  route_table table;
  auto document = empty_document(schemas);
  std::map<std::string, std::string> shapes;
  for (auto& served : routes)
    try {
      const auto& route = served.route;
      check_route(route);
      auto path = parse_path(route.path);
      if (const auto& known = shapes.try_emplace(path.shape, route.path).first->second; known != route.path)
        throw std::invalid_argument{"another route writes this path as " + known
                                    + ": use the same placeholders, or another path"};
      auto method = route.method;
      std::ranges::for_each(method, [](char& c) { c = static_cast<char>(c - 'A' + 'a'); });
      if (document["paths"][path.openapi_path].contains(method))
        throw std::invalid_argument{"the library or another route has this method and path: choose another path"};
      auto operation = describe(route, path);
      check_references(operation, document);
      row next{{}, std::move(path.parts), {}, refused_headers(route, operation["parameters"])};
      for (const auto& x : operation["parameters"])
        if (x.at("in") == "query")
          next.parameters[x.at("name").get<std::string>()] =
            x.contains("schema") && x["schema"].value("type", "") == "array";
      document["paths"][path.openapi_path][method] = std::move(operation);
      next.served = std::move(served);
      table.rows_.push_back(std::move(next));
    } catch (const std::exception& e) {
      return invalid_argument("raft_parts.http_routes has the route \"" + served.route.method + " " + served.route.path
                              + "\", but " + e.what());
    }
  auto rank = [](const std::string& part) { return part == rest_of_path ? 2 : part == segment_wildcard ? 1 : 0; };
  std::ranges::stable_sort(table.rows_, [&](const row& x, const row& y) {
    return std::ranges::lexicographical_compare(x.parts, y.parts, {}, rank, rank);
  });
  table.document_ = document.dump() + "\n";
  return table;
}

const route_table::row& route_table::find(request_head& head) const {
  auto path = head.target.substr(0, head.target.find('?'));
  auto parts = split_at('/', path);
  for (auto& part : parts)
    part = percent_decoded(part, '+');
  std::string others;
  for (const auto& each : rows_)
    if (auto values = match(each.parts, parts)) {
      const auto& method = each.served.route.method;
      if (method == (head.request.method == "HEAD" ? "GET" : head.request.method)) {
        head.request.path = std::move(*values);
        return each;
      }
      if (!others.contains(method)) // several routes may match
        others += (others.empty() ? "" : ", ") + method;
    }
  if (!others.empty())
    throw http_failure{405, status::invalid_argument, path + " needs the method " + others, 0, others};
  throw bad_input("there is no " + path.substr(0, 200) + "; /openapi.json lists the paths", 404);
}

admission route_table::admit(request_head& head, const access_rules& rules, presented_credentials proof) const {
  const auto& found = find(head);
  const auto& served = found.served;
  check_access(head, served.route, rules, proof);
  check_body_size(head.body_bytes, served.route.body_bytes_max);
  if (served.needs_json && !header_of(head.request, "content-type").starts_with("application/json"))
    throw bad_input("the body must be JSON: send Content-Type: application/json", 415);
  for (const auto& name : found.refused_headers)
    if (head.request.headers.contains(name))
      throw bad_input(
        "this request cannot have the header " + name
        + ", because it would have no effect: remove it. /openapi.json has the fields for conditions and retries");
  head.request.query = parse_query_string(head.target, found.parameters);
  return {&served.route, served.pool ? served.pool(head.request) : nullptr,
          std::make_shared<admitted_request>(rules.control, std::move(proof), head, needs_audit(served.route),
                                             served.needs_json)};
}

} // namespace kommander::net
