#include "actors/kv/http.hpp"

#include "actors/kv/json.hpp"

namespace kommander::kv::web {

namespace {

/// A string "$name" expands to the part with that name. A string in place of a response is an error's description.
constexpr const char* openapi_fragments = R"json({
  "text": {"type": "string"},
  "flag": {"type": "boolean"},
  "texts": {"type": "array", "items": "$text"},
  "revision": {"type": "string", "pattern": "^[0-9]+$", "description": "Increases with each change to a key"},
  "seconds": {"type": "number", "minimum": 0},
  "base64": {"type": "string", "format": "byte", "description": "Instead of value, for bytes that are not text"},
  "item": {"type": "object", "required": ["key", "revision"], "additionalProperties": false, "properties": {
    "key": "$text", "value": "$text", "value_base64": "$base64", "revision": "$revision", "lease": "$text",
    "size": {"type": "integer", "description": "In a preview: size of the whole value in bytes"},
    "truncated": {"type": "boolean", "description": "In a preview: true if the value is longer"}}},
  "bytes": {"schema": {"type": "string", "format": "binary"}},
  "etag": {"ETag": {"description": "The revision, in quotes", "schema": "$text"}},
  "committed": {"description": "The changes have taken effect", "headers": "$etag", "content": {"application/json": {
    "schema": {"type": "object", "required": ["revision"], "additionalProperties": false, "properties": {
      "revision": "$revision", "lease": {"type": "string", "description": "The lease created by ttl"},
      "duplicate": {"type": "boolean", "description": "An earlier request with this Idempotency-Key has made the changes"}}}}}},
  "lease": {"description": "The lease", "content": {"application/json": {
    "schema": {"type": "object", "required": ["lease", "ttl", "remaining"], "additionalProperties": false,
      "properties": {"lease": "$text", "ttl": "$seconds", "remaining": "$seconds", "keys": "$texts"}}}}},
  "key in path": {"name": "key", "in": "path", "required": true, "schema": "$text",
    "description": "The rest of the path, with its slashes"},
  "lease in path": {"name": "lease", "in": "path", "required": true, "schema": "$text"},
  "prefix": {"name": "prefix", "in": "query", "schema": "$text", "description": "Key prefix. Default: all keys"},
  "if match": {"name": "If-Match", "in": "header", "schema": "$text",
    "description": "The key must have one of these ETags. *: the key must exist"},
  "idempotency": {"name": "Idempotency-Key", "in": "header", "schema": "$text",
    "description": "A retry within 24 hours changes nothing and gets the original success"},
  "no lease": "The lease has ended, never existed, or is outside the prefixes of the credential",
  "too large": "A value or the transaction is above its limit",
  "full": "The disks are full. Nothing has changed"
})json";

constexpr const char* store_operations = R"json({
  "getKey": {"summary": "Reads a key",
    "parameters": ["$key in path", "$if match",
      {"name": "raw", "in": "query", "allowEmptyValue": true, "schema": "$flag", "description": "Returns the plain value"},
      {"name": "preview", "in": "query", "schema": {"type": "integer", "minimum": 1, "maximum": 1048576},
        "description": "Returns at most this number of bytes of the value, and its size"},
      {"name": "If-None-Match", "in": "header", "schema": "$text", "description": "ETags that the client has, or *"}],
    "responses": {
      "200": {"description": "The key, or its plain value", "headers": "$etag",
        "content": {"application/json": {"schema": "$item"}, "application/octet-stream": "$bytes"}},
      "304": {"description": "The key matches If-None-Match", "headers": "$etag"},
      "404": "The key does not exist", "412": "The key does not match If-Match"}},
  "putKey": {"summary": "Writes a key",
    "parameters": ["$key in path", "$if match", "$idempotency",
      {"name": "If-None-Match", "in": "header", "schema": {"type": "string", "enum": ["*"]},
        "description": "The key must not exist"},
      {"name": "lease", "in": "query", "schema": "$text", "description": "Attaches the key to this lease"},
      {"name": "ttl", "in": "query", "schema": "$seconds", "description": "Attaches the key to a new lease with this TTL"}],
    "requestBody": {"description": "The value, with any Content-Type", "content": {"*/*": "$bytes"}},
    "responses": {"200": "$committed", "409": "The lease has ended or is full, or another request has the Idempotency-Key",
      "412": "If-Match or If-None-Match does not hold", "413": "$too large", "507": "$full"}},
  "deleteKey": {"summary": "Removes a key", "parameters": ["$key in path", "$if match", "$idempotency"],
    "responses": {"200": "$committed", "404": "The key does not exist", "409": "Another request has the Idempotency-Key",
      "412": "If-Match does not hold", "507": "$full"}},
  "listKeys": {"summary": "Returns a page of keys, in their order",
    "parameters": ["$prefix",
      {"name": "after", "in": "query", "schema": "$text", "description": "The next field of the previous page"},
      {"name": "limit", "in": "query", "schema": {"type": "integer", "minimum": 1, "maximum": 1000, "default": 1000}},
      {"name": "keys_only", "in": "query", "allowEmptyValue": true, "schema": "$flag"},
      {"name": "shallow", "in": "query", "allowEmptyValue": true, "schema": "$flag",
        "description": "Keys with a slash after the prefix appear only as common prefixes"}],
    "responses": {"200": {"description": "A page. The last one has no field next", "content": {"application/json": {
      "schema": {"type": "object", "required": ["items"], "additionalProperties": false,
        "properties": {"items": {"type": "array", "items": "$item"}, "prefixes": "$texts", "next": "$text"}}}}}}},
  "commitTransaction": {"summary": "Atomically changes keys in one key group if all expectations hold",
    "parameters": ["$idempotency"],
    "requestBody": {"required": true, "content": {"application/json": {"schema": {
      "type": "object", "additionalProperties": false, "properties": {
        "expect": {"type": "array", "items": {"type": "object", "required": ["key"], "additionalProperties": false,
          "properties": {"key": "$text", "revision": "$revision", "exists": "$flag"}}},
        "put": {"type": "array", "items": {"type": "object", "required": ["key"], "additionalProperties": false,
          "properties": {"key": "$text", "value": "$text", "value_base64": "$base64", "lease": "$text"}}},
        "delete": "$texts", "ttl": "$seconds"}}}}},
    "responses": {"200": "$committed",
      "409": "An expectation fails, a lease has ended or is full, or another request has the Idempotency-Key",
      "413": "$too large", "507": "$full"}},
  "grantLease": {"summary": "Creates a lease for a key's key group",
    "requestBody": {"required": true, "content": {"application/json": {"schema": {"type": "object",
      "required": ["key", "ttl"], "additionalProperties": false, "properties": {"key": "$text", "ttl": "$seconds"}}}}},
    "responses": {"200": "$lease", "507": "$full"}},
  "getLease": {"summary": "Reads a lease", "parameters": ["$lease in path"],
    "responses": {"200": "$lease", "404": "$no lease"}},
  "renewLease": {"summary": "Restarts a lease's TTL", "parameters": ["$lease in path"],
    "responses": {"200": "$lease", "404": "$no lease", "507": "$full"}},
  "revokeLease": {"summary": "Ends a lease, and removes its keys", "parameters": ["$lease in path"],
    "responses": {"200": {"description": "The lease has ended", "content": {"application/json": {
      "schema": {"type": "object", "additionalProperties": false}}}}, "404": "$no lease", "507": "$full"}},
  "watchKeys": {"summary": "Sends each change of these keys as a server-sent event",
    "parameters": ["$prefix",
      {"name": "key", "in": "query", "schema": "$text", "description": "The only key, instead of prefix"},
      {"name": "position", "in": "query", "schema": "$text", "description": "Continues after the event with this id"},
      {"name": "Last-Event-ID", "in": "header", "schema": "$text", "description": "Replaces position"}],
    "responses": {"200": {"description": "The event ready, then put and delete with an item each. The event error is the last one",
        "content": {"text/event-stream": {"schema": "$text"}}},
      "410": "The position is too old. Watch without it, and list the keys again"}}
})json";

void expand_fragments(json& content, const json& parts) {
  if (content.is_string() && content.get_ref<const std::string&>().starts_with('$'))
    content = parts.at(content.get<std::string>().substr(1));
  if (content.is_structured())
    for (auto& each : content)
      expand_fragments(each, parts);
}

} // namespace

std::string openapi_operation_json(const char* id) {
  json operation = json::parse(store_operations).at(id);
  expand_fragments(operation, json::parse(openapi_fragments));
  operation["operationId"] = id;
  operation["tags"] = json::array({"store"});
  auto& responses = operation["responses"];
  responses["400"] = "The request is invalid. Nothing has changed";
  responses["403"] = "The credential lacks the permission, or a key is outside its prefixes. Nothing has changed";
  responses["503"] = "The store is not available. Nothing has changed: retry the request";
  responses["504"] = "No response in time. A write may take effect, now or later";
  for (auto& each : responses)
    if (each.is_string()) {
      json error{{"description", each}};
      error["content"]["application/problem+json"]["schema"]["$ref"] = "#/components/schemas/Problem";
      each = std::move(error);
    }
  return operation.dump();
}

} // namespace kommander::kv::web
