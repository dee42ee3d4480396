/// Member names and payloads in JSON, and parsing of JSON request bodies.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

#include "kommander/messages.hpp"
#include "net/http/server/problem.hpp"

namespace kommander::net {

/// Preserves field order.
using json = nlohmann::ordered_json;

/// Serializes `value`, replacing invalid UTF-8.
std::string text_of(const json& value);

/// Maps between member ids and the names that requests and responses use instead.
class member_names {
public:
  explicit member_names(const cluster_roster& roster);

  /// Returns the name, or the id of a node without a known name. Null for id 0.
  [[nodiscard]] json operator()(raft_id id) const;

  [[nodiscard]] json operator()(const std::vector<raft_id>& ids) const;

  /// Returns the member with this name or id. Throws `problem` if there is none.
  [[nodiscard]] raft_id find(const std::string& name) const;

private:
  std::map<raft_id, std::string> names_;
};

/// Natural sort order: n2 comes before n10.
void sort_by_name(cluster_roster& roster);

/// Adds the content as the string `<name>`, or as `<name>_base64` if it is not valid UTF-8.
void add_payload(json& to, const std::string& name, const bytes& content);

/// A request body, which must be a JSON object. All functions throw `problem` for invalid values.
class request_body {
public:
  request_body() = default;

  /// `fields` is the space-separated list of allowed names.
  request_body(std::string_view text, std::string_view fields);

  [[nodiscard]] bool has(const std::string& name) const {
    return content_.contains(name);
  }

  [[nodiscard]] std::string text(const std::string& name, const std::string& fallback = {}) const;
  [[nodiscard]] bool flag(const std::string& name, bool fallback = false) const;
  [[nodiscard]] std::uint64_t number(const std::string& name, std::uint64_t max, std::uint64_t fallback = 0) const;

  /// Returns `timeout_ms`, at most a minute.
  [[nodiscard]] std::chrono::milliseconds timeout(std::chrono::milliseconds fallback) const;

  /// Returns `<name>`, `<name>_base64`, or all of `<name>s` and `<name>s_base64`.
  [[nodiscard]] std::vector<bytes> payloads(const std::string& name) const;

private:
  nlohmann::json content_ = nlohmann::json::object();
};

/// Parses a partition or operation number from a URL. Throws `problem`.
std::uint64_t parse_id(const std::string& text);

} // namespace kommander::net
