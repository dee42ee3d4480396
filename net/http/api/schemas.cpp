#include "net/http/api/schemas.hpp"

#include <algorithm>
#include <map>

namespace kommander::net {

namespace {

/// Responses that are assembled piece by piece. The last two rows amend generated schemas for `/v1/partitions/{id}`.
/// The suite `http_openapi` checks all schemas against real responses.
constexpr std::pair<std::string_view, std::string_view> schema_table[] = {
  {"Problem", "status:number code:text outcome:text reason:text rejection?:text first_index?:number index?:number "
              "ticket?:text results?:[PayloadResult] retry_after_ms?:number"},
  {"PayloadResult", "rejected:flag response?:text response_base64?:text reason?:text reason_base64?:text"},
  {"Proposed",
   "code:text outcome:text index:number ticket:text response?:text response_base64?:text results?:[PayloadResult]"},
  {"QueryResponse", "index:number age_ms:number time:text response?:text response_base64?:text"},
  {"Done", "code:text transferred?:number version?:number"},
  {"Change", "operation:number partition:number generation:number phase:text"},
  {"Digest", "index:number library:text bytes:text records:text size:number"},
  {"SilentReplica", "node:text failure:text"},
  {"Replica", "node?:text"},
  {"Partition", "id:number state:text members?:[Replica|SilentReplica] events?:[Event]"},
};

json schema_of_object(std::string_view notation) {
  json result{{"type", "object"}, {"properties", json::object()}};
  while (!notation.empty()) {
    auto field = notation.substr(0, notation.find(' '));
    notation.remove_prefix(std::min(field.size() + 1, notation.size()));
    std::string name{field.substr(0, field.find_first_of("?:"))};
    result["properties"][name] = schema_of(field.substr(field.find(':') + 1));
    if (field[name.size()] == ':')
      result["required"].push_back(name);
  }
  return result;
}

} // namespace

json schema_of(std::string_view notation) {
  static const std::map<std::string_view, const char*> types{
    {"text", "string"}, {"number", "integer"}, {"real", "number"}, {"flag", "boolean"}, {"object", "object"}};
  if (notation.contains(':'))
    return schema_of_object(notation);
  if (notation.ends_with('?')) {
    auto result = schema_of(notation.substr(0, notation.size() - 1));
    result["nullable"] = true;
    return result;
  }
  if (notation.starts_with('[') && notation.ends_with(']'))
    return {{"type", "array"}, {"items", schema_of(notation.substr(1, notation.size() - 2))}};
  if (auto bar = notation.find('|'); bar != std::string_view::npos)
    return {{"anyOf", json::array({schema_of(notation.substr(0, bar)), schema_of(notation.substr(bar + 1))})}};
  if (auto found = types.find(notation); found != types.end())
    return {{"type", found->second}};
  return {{"$ref", "#/components/schemas/" + std::string{notation}}};
}

json schema_of_fields(std::string_view notation) {
  auto result = schema_of_object(notation);
  result.erase("required");
  result["additionalProperties"] = false;
  return result;
}

std::string named_schemas(json generated) {
  for (const auto& [name, notation] : schema_table)
    generated[std::string{name}].merge_patch(schema_of(notation));
  generated["Settings"] = {{"type", "object"}, {"additionalProperties", schema_of("text")}};
  return generated.dump();
}

} // namespace kommander::net
