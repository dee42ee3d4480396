#include "actors/kv/json.hpp"

#include <algorithm>
#include <cmath>
#include <set>

#include "actors/common/strings.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::kv::web {

namespace {

// A few bytes of JSON can take a hundred times their size in memory.
constexpr int json_depth_max = 3;
constexpr std::size_t json_tokens_max = 10'000;

std::string decode_base64_value(const std::string& text) {
  auto data = from_base64(text);
  if (!data)
    reject("\"value_base64\" is " + quote_input(text)
           + ", but must be base64 with its padding, and without whitespace");
  return *std::move(data);
}

json parse_strictly(std::string_view text) {
  std::size_t parts = 0;
  auto check = [&](int depth, json::parse_event_t, json&) {
    if (depth > json_depth_max)
      reject("the JSON is nested too deeply: a value must be a string, so send other JSON as a string");
    if (++parts > json_tokens_max)
      throw failure{status::payload_too_large, "the JSON has too many parts: a transaction has at most "
                                                 + std::to_string(transaction_keys_max)
                                                 + " expectations and changes each. Split it"};
    return true;
  };
  try {
    auto content = json::parse(text, check); // first, because its limits bound the memory of the next step
    if (auto valid = check_json(text); !valid)
      reject(valid.error().message);
    return content;
  } catch (const json::exception& error) {
    reject("the input must be a JSON object: " + std::string{error.what()}.substr(0, 200));
  }
}

/// A JSON object with a fixed set of fields. `name` identifies it in errors.
class json_object {
public:
  json_object(const json& content, std::string name, std::initializer_list<std::string_view> known)
    : content_{content},
      name_{std::move(name)} {
    auto all = join_with(known, ", ");
    if (!content.is_object())
      reject(name_ + " must be a JSON object. Its fields are: " + all);
    for (auto i = content.begin(); i != content.end(); ++i)
      if (!std::ranges::contains(known, std::string_view{i.key()}))
        reject(name_ + " has the unknown field " + quote_input(i.key()) + ". Use these: " + all);
  }

  [[nodiscard]] bool has(const char* field) const {
    return content_.contains(field);
  }

  /// Requires exactly one of the two fields. Returns true if it is the first.
  [[nodiscard]] bool either(const char* one, const char* other) const {
    if (has(one) == has(other))
      reject(name_ + " needs exactly one of the fields " + quote_input(one) + " and " + quote_input(other));
    return has(one);
  }

  [[nodiscard]] std::string text(const char* field) const {
    return get(field, &json::is_string, "a string in quotes").get<std::string>();
  }

  [[nodiscard]] bool flag(const char* field) const {
    return get(field, &json::is_boolean, "true or false").get<bool>();
  }

  [[nodiscard]] std::chrono::milliseconds ttl() const {
    return read_ttl(get("ttl", &json::is_number, "a number of seconds").dump());
  }

  /// An absent list is empty.
  [[nodiscard]] const json& list(const char* field) const {
    static const auto none = json::array();
    return has(field) ? get(field, &json::is_array, "a list") : none;
  }

private:
  const json& get(const char* field, bool (json::*fits)() const, const char* kind) const {
    if (!has(field) || !(content_.at(field).*fits)())
      reject(name_ + " needs the field " + quote_input(field) + " as " + kind);
    return content_.at(field);
  }

  const json& content_;
  std::string name_;
};

expectation read_expectation(const json& content) {
  json_object in{content, "an element of \"expect\"", {"key", "revision", "exists"}};
  if (!in.either("revision", "exists"))
    return {in.text("key"), in.flag("exists") ? any_revision : revision{}};
  auto expected = parse_revision(in.text("revision"));
  if (!expected)
    reject(quote_input(in.text("revision"))
           + " is not a revision. Use one from an earlier response, or \"exists\": false for an absent key");
  return {in.text("key"), *expected};
}

change read_put(const json& content) {
  json_object in{content, "an element of \"put\"", {"key", "value", "value_base64", "lease"}};
  change next{in.text("key")};
  next.value = in.either("value", "value_base64") ? in.text("value") : decode_base64_value(in.text("value_base64"));
  if (in.has("lease") && (next.lease = in.text("lease")).empty())
    reject("the \"lease\" of " + quote_input(next.key) + " is empty. Name a lease, or leave the field out");
  return next;
}

bool needs_escaping(std::string_view text) {
  return std::ranges::any_of(text, [](unsigned char c) { return c < 0x20 || c >= 0x80 || c == '"' || c == '\\'; });
}

/// Like `dump`, but copies base64 and other plain strings in one piece. `dump` decodes each byte, which was most of the CPU
/// time of a large read.
void append_json(std::string& out, const json& content) {
  if (const auto* text = content.get_ptr<const std::string*>(); text != nullptr && !needs_escaping(*text)) {
    out.reserve(out.size() + text->size() + 128); // with space for the fields after a value
    out.append("\"").append(*text).append("\"");
  } else if (content.is_structured() && !content.empty()) {
    out += content.is_object() ? '{' : '[';
    for (auto each = content.begin(); each != content.end(); ++each, out += ',') {
      if (content.is_object()) {
        append_json(out, each.key());
        out += ':';
      }
      append_json(out, *each);
    }
    out.back() = content.is_object() ? '}' : ']';
  } else {
    out += content.dump(-1, ' ', /*ensure_ascii=*/false, json::error_handler_t::replace);
  }
}

constexpr const char* text_field = "value";
constexpr const char* base64_field = "value_base64";

/// Omits the value if `value_field` is null.
json item_json(const item& found, const char* value_field, std::string value) {
  json out{{"key", found.key}};
  out.get_ref<json::object_t&>().reserve(4); // a growing object would copy the value
  if (value_field != nullptr)
    out[value_field] = std::move(value);
  out["revision"] = std::to_string(found.mod_revision.value()); // JavaScript would round the number
  if (!found.lease.empty())
    out["lease"] = found.lease;
  return out;
}

} // namespace

bool is_text(std::string_view value) {
  auto is_control = [](unsigned char c) { return c < 0x20 && c != '\t' && c != '\n' && c != '\r'; };
  return std::ranges::none_of(value, is_control) && is_utf8(value);
}

json json_of(const item& found, bool with_value) {
  if (!with_value)
    return item_json(found, nullptr, {});
  if (is_text(found.value))
    return item_json(found, text_field, found.value);
  return item_json(found, base64_field, to_base64(found.value));
}

value_frame frame_of(const item& found) {
  auto has_text = is_text(found.value);
  const auto* field = has_text ? text_field : base64_field;
  auto line = to_json_line(item_json(found, field, {}));
  auto opening = to_json_line(field) + ":\""; // cannot occur within a string, whose quotes are escaped
  auto at = line.find(opening) + opening.size();
  return {line.substr(0, at), line.substr(at), has_text};
}

json json_of(const committed& written) {
  json out{{"revision", std::to_string(written.mod_revision.value())}};
  if (!written.lease.empty())
    out["lease"] = written.lease;
  if (written.duplicate)
    out["duplicate"] = true;
  return out;
}

json json_of(const lease_info& lease, bool with_keys) {
  using seconds = std::chrono::duration<double>;
  json content{
    {"lease", lease.id}, {"ttl", seconds{lease.ttl}.count()}, {"remaining", seconds{lease.remaining}.count()}};
  if (with_keys)
    content["keys"] = lease.keys;
  return content;
}

std::string to_json_line(const json& content) {
  std::string line;
  append_json(line, content);
  return line;
}

std::chrono::milliseconds read_ttl(std::string_view seconds) {
  auto number = parse_number<double>(seconds).value_or(0);
  if (!(number >= 0.001 && number <= 1e9))
    reject("the ttl " + quote_input(seconds) + " is not a valid duration. Give seconds above 0, such as 10 or 2.5");
  return std::chrono::milliseconds{std::llround(number * 1000)};
}

transaction read_transaction(std::string_view text) {
  auto content = parse_strictly(text);
  json_object in{content, "a transaction", {"expect", "put", "delete", "ttl"}};
  transaction txn;
  for (const auto& each : in.list("expect"))
    txn.expected.push_back(read_expectation(each));
  for (const auto& each : in.list("put"))
    txn.changes.push_back(read_put(each));
  for (const auto& each : in.list("delete")) {
    if (!each.is_string())
      reject("\"delete\" must be a list of keys, such as [\"users/ann\"]");
    txn.remove(each.get<std::string>());
  }
  std::set<std::string_view> changed;
  for (const auto& each : txn.changes)
    if (!changed.insert(each.key).second)
      reject("the transaction changes the key " + quote_input(each.key) + " twice: keep one change");
  if (in.has("ttl"))
    txn.ttl = in.ttl();
  return txn;
}

std::pair<std::string, std::chrono::milliseconds> read_grant(std::string_view text) {
  auto content = parse_strictly(text);
  json_object in{content, "a lease request", {"key", "ttl"}};
  return {in.text("key"), in.ttl()};
}

std::string quote_input(std::string_view input) {
  constexpr std::size_t quoted_bytes_max = 100;
  return '"' + std::string{input.substr(0, quoted_bytes_max)} + (input.size() > quoted_bytes_max ? "…\"" : "\"");
}

} // namespace kommander::kv::web

namespace kommander::kv {

std::string json_text(const item& found, bool with_value) {
  return web::to_json_line(web::json_of(found, with_value));
}

std::string json_text(const committed& written) {
  return web::to_json_line(web::json_of(written));
}

failure_or<transaction> parse_transaction(std::string_view text) try {
  return web::read_transaction(text);
} catch (const failure& error) {
  return error;
}

std::optional<revision> parse_revision(std::string_view digits) {
  auto number = parse_number(digits).value_or(0);
  if (number == 0 || revision{number} == any_revision || std::to_string(number) != digits)
    return std::nullopt;
  return revision{number};
}

} // namespace kommander::kv
