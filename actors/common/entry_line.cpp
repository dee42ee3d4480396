#include "actors/common/entry_line.hpp"

#include <algorithm>
#include <array>
#include <iterator>

#include <nlohmann/json.hpp>

#include "actors/common/json_integers.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander {

namespace {

constexpr std::array<std::string_view, 7> kind_names{"noop",       "command", "prepared", "decision",
                                                     "checkpoint", "config",  "control"};

std::string base64_field(const nlohmann::json& from, const char* name) {
  auto found = from.find(name);
  if (found == from.end())
    return {};
  auto content = from_base64(found->get_ref<const std::string&>());
  if (!content)
    throw std::invalid_argument{std::string{name} + " is not base64"};
  return std::move(*content);
}

/// Numbers that may exceed 2^53 are strings, because JavaScript and jq would round them.
std::uint64_t number_field(const nlohmann::json& from, const char* name) {
  auto found = from.find(name);
  if (found != from.end() && found->is_string())
    return std::stoull(found->get<std::string>());
  return found != from.end() ? found->get<std::uint64_t>() : 0;
}

} // namespace

std::string to_line(const entry& from) {
  nlohmann::ordered_json result{{"index", from.index.value()},
                                {"term", from.term.value()},
                                {"kind", kind_names.at(static_cast<std::size_t>(from.kind))},
                                {"time_ms", from.time.milliseconds()},
                                {"time", std::to_string(from.time.time)},
                                {"time_node", std::to_string(from.time.node)}};
  if (!from.type.empty() && is_utf8(from.type))
    result["type"] = from.type;
  result["payload_base64"] = to_base64(from.payload.view());
  if (from.origin.client) {
    result["client"] = to_string(from.origin.client);
    result["sequence"] = from.origin.sequence;
    if (from.origin.sequence > exact_integer_max) // a client chooses it
      result["sequence"] = std::to_string(from.origin.sequence);
  }
  if (from.origin.fingerprint != 0)
    result["fingerprint"] = from.origin.fingerprint;
  if (from.key_hash != any_key)
    result["key_hash"] = from.key_hash;
  if (from.steady_time.count() != 0)
    result["steady_us"] = from.steady_time.count();
  if (!is_utf8(from.type))
    result["type_base64"] = to_base64(from.type);
  return result.dump() + "\n";
}

bool is_json_within_limits(std::string_view text, std::size_t depth_max, std::size_t values_max) noexcept {
  std::size_t depth = 0;
  std::size_t values = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    auto next = text[at];
    if (next == '"') {
      for (++at; at < text.size() && text[at] != '"'; ++at)
        at += text[at] == '\\' ? 1 : 0;
    } else if (next == ']' || next == '}') {
      depth -= depth > 0 ? 1 : 0;
    } else if (((next == '[' || next == '{') && ++depth > depth_max) || (next == ',' && ++values > values_max)) {
      return false;
    }
  }
  return true;
}

failure_or<entry> parse_entry_line(std::string_view line) {
  if (!is_json_within_limits(line, 4, 256))
    return invalid_argument("the line is not a valid JSON entry: it has too many values");
  try {
    auto from = nlohmann::json::parse(line);
    entry result;
    result.index = log_index{from.at("index").get<std::uint64_t>()};
    result.term = raft_term{from.at("term").get<std::uint64_t>()};
    result.time = {number_field(from, "time"), number_field(from, "time_node")};
    auto kind = std::ranges::find(kind_names, from.at("kind").get_ref<const std::string&>());
    if (kind == kind_names.end())
      return invalid_argument("the kind of the entry is unknown");
    result.kind = static_cast<entry_kind>(std::distance(kind_names.begin(), kind));
    result.type = from.contains("type") ? from["type"].get<std::string>() : base64_field(from, "type_base64");
    result.payload = bytes{base64_field(from, "payload_base64")};
    result.origin = {client_id{number_field(from, "client")}, number_field(from, "sequence")};
    auto fingerprint = number_field(from, "fingerprint");
    if (fingerprint > UINT32_MAX || (fingerprint != 0 && !result.origin.client))
      return invalid_argument("the fingerprint of the entry must have 32 bits and belong to a client");
    result.origin.fingerprint = static_cast<std::uint32_t>(fingerprint);
    auto key_hash = from.contains("key_hash") ? number_field(from, "key_hash") : any_key;
    if (from.contains("key_hash") && key_hash > key_hash_max)
      return invalid_argument("the key hash of the entry is above " + std::to_string(key_hash_max));
    result.key_hash = static_cast<std::uint32_t>(key_hash);
    auto steady = number_field(from, "steady_us");
    if (steady > static_cast<std::uint64_t>(steady_time_max.count()))
      return invalid_argument("the steady time of the entry is above " + std::to_string(steady_time_max.count()));
    result.steady_time = time_span{steady};
    return result;
  } catch (const std::exception& e) {
    return invalid_argument("the line is not a valid JSON entry: " + std::string{e.what()}.substr(0, 200));
  }
}

} // namespace kommander
