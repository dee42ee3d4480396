/// Compares real responses of an HTTP port with its `/openapi.json`.
#pragma once

#include <algorithm>
#include <cctype>
#include <set>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

namespace kommander::test {

/// Knows these keywords of a schema: `$ref`, `type`, `nullable`, `enum`, `oneOf`, `anyOf`, `items`, `properties`, `required` and
/// `additionalProperties`. Unlike in OpenAPI, an object with `properties` has no other fields unless its schema allows them.
class openapi {
public:
  using json = nlohmann::json;

  explicit openapi(const std::string& document) : document_(json::parse(document)) {}

  /// Returns the first difference between a response and the document; empty: none. `target` may have a query.
  std::string check(std::string method, const std::string& target, int status, const std::string& type,
                    const std::string& body) {
    auto place = method + " " + target + " -> " + std::to_string(status) + ": ";
    auto has_body = method != "HEAD" && status != 204 && status != 304;
    method = method == "HEAD" ? "get" : lower(method);
    auto path = path_for(method, target.substr(0, target.find('?')));
    if (path.empty())
      return place + "the document has no such operation";
    checked_.insert(method + " " + path);
    const auto& responses = document_["paths"][path][method].at("responses");
    auto code = std::to_string(status);
    auto key = responses.contains(code)                       ? code
               : responses.contains(code.substr(0, 1) + "XX") ? code.substr(0, 1) + "XX"
                                                              : "default";
    if (!responses.contains(key))
      return place + "the document lacks this status";
    auto content = resolved(responses.at(key)).value("content", json::object());
    if (!has_body || (content.empty() && body.empty()))
      return {};
    auto media = type.substr(0, type.find(';'));
    if (!content.contains(media))
      return content.contains("*/*") ? "" : place + "the document lacks the type " + media;
    if (media != "application/json" && !media.ends_with("+json"))
      return {};
    auto value = json::parse(body, nullptr, false);
    if (value.is_discarded() || !content[media].contains("schema"))
      return place + "the body is no JSON, or the document has no schema for it";
    auto found = difference(content[media]["schema"], value, "body");
    return found.empty() ? found : place + found;
  }

  /// Returns the operations that `check` has not seen, such as "get /livez".
  [[nodiscard]] std::vector<std::string> unchecked() const {
    std::vector<std::string> result;
    for (const auto& path : document_.at("paths").items())
      for (const auto& operation : path.value().items())
        if (auto name = operation.key() + " " + path.key(); !checked_.contains(name))
          result.push_back(name);
    return result;
  }

  /// Returns the first difference between a value and a schema; empty: none. `place` names the value.
  [[nodiscard]] std::string difference(const json& described, const json& value, const std::string& place) const {
    const auto& schema = resolved(described);
    if (value.is_null() && schema.value("nullable", false))
      return {};
    for (const auto* choice : {"oneOf", "anyOf"})
      if (schema.contains(choice)
          && std::ranges::none_of(schema[choice], [&](const json& x) { return difference(x, value, place).empty(); }))
        return place + " fits no alternative: " + value.dump();
    if (schema.contains("type") && !has_type(value, schema["type"].get<std::string>()))
      return place + " is " + value.dump() + ", but must be of the type " + schema["type"].dump();
    if (schema.contains("enum") && std::count(schema["enum"].begin(), schema["enum"].end(), value) == 0)
      return place + " is " + value.dump() + ", but must be one of " + schema["enum"].dump();
    if (value.is_array() && schema.contains("items"))
      for (const auto& item : value)
        if (auto found = difference(schema["items"], item, place + "[]"); !found.empty())
          return found;
    return value.is_object() ? difference_of_fields(schema, value, place) : "";
  }

private:
  static std::string lower(std::string text) {
    for (auto& c : text)
      c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    return text;
  }

  static bool has_type(const json& value, const std::string& type) {
    return type == "integer" ? value.is_number_integer() : type == value.type_name();
  }

  /// `has_rest`: true if the last placeholder takes the rest of the path.
  static bool matches(std::string_view pattern, std::string_view path, bool has_rest) {
    auto open = pattern.find('{');
    if (open == std::string_view::npos || !path.starts_with(pattern.substr(0, open)))
      return pattern == path;
    pattern.remove_prefix(pattern.find('}') + 1);
    path.remove_prefix(open);
    auto end = std::min(path.find('/'), path.size());
    return (pattern.empty() && has_rest) || (end > 0 && matches(pattern, path.substr(end), has_rest));
  }

  /// The paths are sorted, and '{' follows the letters. So a fixed part comes before a placeholder, as at the port.
  [[nodiscard]] std::string path_for(const std::string& method, const std::string& path) const {
    for (const auto& each : document_.at("paths").items())
      if (each.value().contains(method)
          && matches(each.key(), path, each.value()[method].value("x-rest-of-path", false)))
        return each.key();
    return {};
  }

  [[nodiscard]] const json& resolved(const json& part) const {
    if (!part.contains("$ref"))
      return part;
    return resolved(document_.at(json::json_pointer{part["$ref"].get<std::string>().substr(1)}));
  }

  [[nodiscard]] std::string difference_of_fields(const json& schema, const json& value,
                                                 const std::string& place) const {
    for (const auto& name : schema.value("required", json::array()))
      if (!value.contains(name.get<std::string>()))
        return place + " lacks the field " + name.dump();
    auto fields = schema.value("properties", json::object());
    auto others = schema.value("additionalProperties", json(!schema.contains("properties")));
    for (const auto& field : value.items()) {
      const auto& described = fields.contains(field.key()) ? fields[field.key()] : others;
      if (described == false)
        return place + " has the undeclared field \"" + field.key() + "\"";
      if (described.is_object())
        if (auto found = difference(described, field.value(), place + "." + field.key()); !found.empty())
          return found;
    }
    return {};
  }

  const json document_;
  std::set<std::string> checked_;
};

} // namespace kommander::test
