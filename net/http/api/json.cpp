#include "net/http/api/json.hpp"

#include <algorithm>
#include <cstring>

#include "actors/common/json_integers.hpp"
#include "actors/common/strings.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::net {

namespace {

/// Maximum depth and number of values in a body. A few bytes of JSON can take a hundred times their size in memory.
constexpr int request_json_depth_max = 2;
constexpr std::size_t json_values_max = 10'000;

constexpr std::chrono::milliseconds timeout_max{60'000};

std::string quoted_name(const std::string& name) {
  return "\"" + name + "\"";
}

bytes decoded(const std::string& name, const std::string& text) {
  auto content = from_base64(text);
  if (!content)
    throw bad_input(quoted_name(name) + " must be base64 with its padding, and no spaces");
  return bytes{std::move(*content)};
}

nlohmann::json parsed(std::string_view text) {
  std::size_t count = 0;
  auto limit = [&count](int depth, nlohmann::json::parse_event_t, nlohmann::json&) {
    if (depth > request_json_depth_max || ++count > json_values_max)
      throw bad_input("the body must be an object with at most " + std::to_string(json_values_max)
                      + " values, and lists only of strings");
    return true;
  };
  // First, because its limits bound the memory of the check.
  auto content = nlohmann::json::parse(text, limit, /*allow_exceptions=*/false);
  if (auto valid = check_json(text); !valid)
    throw bad_input(valid.error().message);
  return content;
}

} // namespace

std::string text_of(const json& value) {
  return quote_large_integers(value.dump(-1, ' ', /*ensure_ascii=*/false, json::error_handler_t::replace)) + "\n";
}

// -- members ----------------------------------------------------------------------------------------------------------

member_names::member_names(const cluster_roster& roster) {
  for (const auto& member : roster.members)
    names_.emplace(member.id, member.name.empty() ? kommander::to_string(member.id) : member.name);
}

json member_names::operator()(raft_id id) const {
  if (!id)
    return nullptr;
  auto found = names_.find(id);
  return found != names_.end() ? found->second : kommander::to_string(id);
}

json member_names::operator()(const std::vector<raft_id>& ids) const {
  auto result = json::array();
  for (auto id : ids)
    result.push_back((*this)(id));
  return result;
}

raft_id member_names::find(const std::string& name) const {
  std::string known;
  for (const auto& [id, member_name] : names_) {
    if (member_name == name || kommander::to_string(id) == name)
      return id;
    known += (known.empty() ? "" : ", ") + member_name;
  }
  throw http_failure{404, status::member_not_found, quoted_name(name) + " is not a member; the members are " + known};
}

void sort_by_name(cluster_roster& roster) {
  std::ranges::stable_sort(roster.members, [](const member_info& x, const member_info& y) {
    return ::strverscmp(x.name.c_str(), y.name.c_str()) < 0;
  });
}

void add_payload(json& to, const std::string& name, const bytes& content) {
  if (is_utf8(content.view()))
    to[name] = content.view();
  else
    to[name + "_base64"] = to_base64(content.view());
}

// -- requests ---------------------------------------------------------------------------------------------------------

request_body::request_body(std::string_view text, std::string_view fields) {
  if (text.empty())
    return;
  content_ = parsed(text);
  if (!content_.is_object())
    throw bad_input("the body must be a JSON object, for example {}");
  for (const auto& [name, value] : content_.items())
    if (!(" " + std::string{fields} + " ").contains(" " + name + " ") || name.contains(' ') || name.empty())
      throw bad_input("the field " + quoted_name(name) + " is unknown; this request has "
                      + (fields.empty() ? std::string{"no fields"} : "these: " + std::string{fields}));
}

std::string request_body::text(const std::string& name, const std::string& fallback) const {
  auto found = content_.find(name);
  if (found == content_.end())
    return fallback;
  if (!found->is_string())
    throw bad_input(quoted_name(name) + " must be a string");
  return found->get<std::string>();
}

bool request_body::flag(const std::string& name, bool fallback) const {
  auto found = content_.find(name);
  if (found != content_.end() && !found->is_boolean())
    throw bad_input(quoted_name(name) + " must be true or false");
  return found != content_.end() ? found->get<bool>() : fallback;
}

std::uint64_t request_body::number(const std::string& name, std::uint64_t max, std::uint64_t fallback) const {
  auto found = content_.find(name);
  if (found == content_.end())
    return fallback;
  // A response has such a number as a string, and JavaScript can send it in no other form.
  if (auto large = found->is_string() ? parse_number(found->get_ref<const std::string&>()) : std::nullopt;
      large > exact_integer_max && large <= max)
    return *large;
  if (!found->is_number_unsigned() || found->get<std::uint64_t>() > max)
    throw bad_input(quoted_name(name) + " must be a whole number from 0 to " + std::to_string(max));
  return found->get<std::uint64_t>();
}

std::chrono::milliseconds request_body::timeout(std::chrono::milliseconds fallback) const {
  auto most = static_cast<std::uint64_t>(timeout_max.count());
  return std::chrono::milliseconds{
    number("timeout_ms", most, std::min(most, static_cast<std::uint64_t>(fallback.count())))};
}

std::vector<bytes> request_body::payloads(const std::string& name) const {
  std::vector<bytes> result;
  for (const auto* end : {"", "_base64", "s", "s_base64"}) {
    auto found = content_.find(name + end);
    if (found == content_.end())
      continue;
    auto field = found.key();
    auto append = [&](const nlohmann::json& value) {
      if (!value.is_string())
        throw bad_input(quoted_name(field) + " must be a string"
                        + (field.starts_with(name + "s") ? ", or a list of them" : ""));
      const auto& text = value.get_ref<const std::string&>();
      result.push_back(field.ends_with("_base64") ? decoded(field, text) : bytes::copy(text));
    };
    if (!result.empty())
      throw bad_input("the body has several fields with payloads: use one");
    if (found->is_array() && field.starts_with(name + "s"))
      std::ranges::for_each(*found, append);
    else
      append(*found);
  }
  return result;
}

std::uint64_t parse_id(const std::string& text) {
  if (auto id = parse_number(text))
    return *id;
  throw bad_input(quoted_name(text) + " in the URL must be a number");
}

} // namespace kommander::net
