#include "actors/durable/admin/json.hpp"

#include <bit>
#include <cmath>
#include <map>
#include <optional>

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>

#include "actors/common/json_integers.hpp"
#include "actors/common/strings.hpp"
#include "actors/durable/schema/trim.hpp"
#include "kommander/detail/encoding.hpp"
#include "kommander/durable.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::durable {

namespace {

using detail::shape;
using detail::shape_source;
using form = shape::form;
using json = nlohmann::json;

/// Returns the JSON name of a variant alternative: its struct name if that is unique, otherwise its index.
std::string alternative_name(const shape& variant, std::size_t index) {
  const auto& type = variant.parts[index].source();
  auto has_name = [&](const shape::part& each) { return std::string_view{type.name} == each.source().name; };
  return type.is == form::structure && std::ranges::count_if(variant.parts, has_name) == 1 ? type.name
                                                                                           : std::to_string(index);
}

/// True if a map's keys can serve as JSON member names.
bool has_plain_keys(const shape& map) {
  auto key = map.parts[0].source().is;
  return key == form::text || key == form::integer;
}

/// True if an optional's value is wrapped in an array, because it could itself be `null`.
bool wraps_value(const shape& optional) {
  return optional.parts[0].source().is == form::optional;
}

// -- time points, as in RFC 3339, section 5.6 -------------------------------------------------------------------------

__extension__ using wide_integer = __int128;

constexpr std::int64_t nanos_per_second = 1'000'000'000;

/// Returns the unit of a time point in nanoseconds, or 0 if the type has no exact text form.
wide_integer nanos_per_tick(const shape& type) {
  auto is_exact = type.is_time_point && nanos_per_second % type.denominator == 0 && type.numerator < nanos_per_second;
  return is_exact ? type.numerator * (nanos_per_second / type.denominator) : 0;
}

/// Returns nothing outside the years 0 to 9999.
std::optional<std::string> format_time_point(wide_integer nanos) {
  using namespace std::chrono;
  constexpr sys_days first = year{0} / 1 / 1, end = year{10'000} / 1 / 1;
  nanos -= wide_integer{seconds{first.time_since_epoch()}.count()} * nanos_per_second;
  if (nanos < 0 || nanos / nanos_per_second >= seconds{end - first}.count())
    return std::nullopt;
  auto whole = static_cast<std::int64_t>(nanos / nanos_per_second);
  year_month_day date{first + floor<days>(seconds{whole})};
  auto fraction = fmt::format(".{:09}", static_cast<std::int64_t>(nanos % nanos_per_second));
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}{}Z", int{date.year()}, unsigned{date.month()},
                     unsigned{date.day()}, whole / 3600 % 24, whole / 60 % 60, whole % 60,
                     fraction.substr(0, fraction.find_last_not_of(".0") + 1));
}

/// Returns the nanoseconds since 1970.
std::optional<wide_integer> parse_time_point(const json& value) {
  auto time = value.is_string() ? parse_time(value.get_ref<const std::string&>()) : std::nullopt;
  if (!time)
    return std::nullopt;
  return wide_integer{time->seconds.time_since_epoch().count()} * nanos_per_second + time->fraction.count();
}

// -- from bytes to JSON -----------------------------------------------------------------------------------------------

/// Appends an element to an unfinished JSON array or object.
void add_element(std::string& to, const std::string& element) {
  to += to.size() > 1 ? "," : "";
  to += element;
}

/// Prints without building a tree, which preserves field and key order. The bytes must come from this release's
/// `encode`.
class json_printer {
public:
  explicit json_printer(std::string_view data) : in_{data} {}

  std::string print(shape_source source) {
    const auto& type = source();
    switch (type.is) {
      case form::flag: return in_.get_unsigned() != 0 ? "true" : "false";
      case form::integer: return print_integer(type);
      case form::real: return print_real(type);
      case form::text: return json_string(in_.get_text());
      case form::timestamp: return json_string(to_string(hlc_timestamp{in_.get_fixed(), in_.get_unsigned()}));
      case form::table: return print_table();
      case form::structure: in_.get_count(); return print_fields(type);
      case form::pair: return print_fields(type);
      case form::optional:
        if (in_.get_unsigned() == 0)
          return "null";
        return wraps_value(type) ? "[" + print(type.parts[0].source) + "]" : print(type.parts[0].source);
      case form::variant: {
        auto index = in_.get_unsigned(type.parts.size() - 1);
        return "{" + json_string(alternative_name(type, index)) + ":" + print(type.parts[index].source) + "}";
      }
      case form::tuple:
      case form::array:
      case form::list:
      case form::set: return print_list(type);
      case form::map: return print_map(type);
    }
    return {};
  }

  [[nodiscard]] std::string_view rest() const noexcept {
    return in_.rest();
  }

private:
  std::string print_integer(const shape& type) {
    auto number = type.min < 0 ? wide_integer{in_.get_signed(INT64_MIN, INT64_MAX)} : wide_integer{in_.get_unsigned()};
    auto bits = static_cast<std::uint64_t>(number);
    if (auto named = std::ranges::find(type.enumerators, bits, &shape::enumerator::bits);
        named != type.enumerators.end())
      return json_string(named->name);
    auto time = nanos_per_tick(type) != 0 ? format_time_point(number * nanos_per_tick(type)) : std::nullopt;
    return time ? json_string(*time) : type.number_of({"", bits});
  }

  std::string print_real(const shape& type) {
    auto bits = in_.get_fixed(type.size);
    auto value = std::bit_cast<double>(bits);
    if (type.size == sizeof(float)) { // prints 0.1f as 0.1, unless rounding twice would change it
      auto single = std::bit_cast<float>(static_cast<std::uint32_t>(bits));
      value = std::isfinite(single) ? json::parse(fmt::format("{}", single)).get<double>() : 0;
      if (value == 0 || static_cast<float>(value) != single)
        value = static_cast<double>(single);
    }
    if (std::isfinite(value))
      return json(value).dump();
    return std::isnan(value) ? R"("NaN")" : value > 0 ? R"("Infinity")" : R"("-Infinity")";
  }

  std::string print_table() {
    detail::table_head head;
    detail::get_value(in_, head);
    return R"({"rows":)" + std::to_string(head.size) + "}";
  }

  std::string print_fields(const shape& type) {
    std::string out = "{";
    for (const auto& field : type.parts)
      add_element(out, "\"" + std::string{field.name} + "\":" + print(field.source));
    return out + "}";
  }

  std::string print_list(const shape& type) {
    std::string out = "[";
    for (auto count = type.is == form::tuple ? 1 : in_.get_count(); count > 0; --count)
      for (const auto& part : type.parts)
        add_element(out, print(part.source));
    return out + "]";
  }

  std::string print_map(const shape& type) {
    std::vector<std::pair<std::string, std::string>> elements(in_.get_count());
    auto is_object = has_plain_keys(type);
    for (auto& [key, value] : elements) {
      key = print(type.parts[0].source);
      value = print(type.parts[1].source);
      is_object = is_object && !key.starts_with('{');
    }
    std::string out = is_object ? "{" : "[";
    for (const auto& [key, value] : elements)
      add_element(out, !is_object             ? R"({"key":)" + key + R"(,"value":)" + value + "}"
                       : key.starts_with('"') ? key + ":" + value
                                              : "\"" + key + "\":" + value);
    return out + (is_object ? "}" : "]");
  }

  detail::value_reader in_;
};

/// Converts a table key from the encoding of `put_ordered` to that of `encode`.
void transcode_key(const shape& type, std::string_view& key, std::string& out) {
  if (type.is == form::text)
    out += encode(detail::take_ordered_text(key)).view();
  else if (type.is == form::integer && type.min < 0)
    out += encode(detail::take_ordered<std::int64_t>(key)).view();
  else if (type.is == form::integer)
    out += encode(detail::take_ordered_number(key)).view();
  for (const auto& part : type.parts)
    transcode_key(part.source(), key, out);
}

// -- from JSON to bytes -----------------------------------------------------------------------------------------------

/// Shortens request input for an error message.
std::string excerpt(const std::string& text) {
  constexpr std::size_t limit = 60;
  return text.size() > limit ? text.substr(0, limit) + "..." : text;
}

template <class Number>
std::optional<Number> parse_integer(const json& value) {
  // The parser turns an overlong integer into a float, so no float can be trusted to be exact.
  auto text = value.is_string() ? value.get<std::string>() : value.is_number_integer() ? value.dump() : std::string{};
  return parse_number<Number>(text);
}

/// Throws `failure` on invalid input.
class json_encoder {
public:
  explicit json_encoder(std::size_t bytes_max) : bytes_max_{bytes_max} {}

  bytes encode(shape_source source, const json& value) {
    const auto& type = source();
    path_ = *type.name != 0 ? type.name : "value";
    put(source, value);
    return bytes{std::move(data_)};
  }

  /// `current` has all fields. Those that `value` does not name keep their bytes.
  bytes patch(const shape& type, std::string_view current, const json& value) {
    path_ = type.name;
    takes_defaults_ = false;
    put_patched(type, current, value);
    return bytes{std::move(data_)};
  }

private:
  void put_patched(const shape& type, std::string_view current, const json& value) {
    require_known_fields(type, value);
    out().put_varint(type.parts.size());
    json_printer printer{current.substr(1)};
    auto outer = path_;
    for (const auto& [name, source] : type.parts) {
      auto before = printer.rest();
      auto shown = printer.print(source);
      before.remove_suffix(printer.rest().size());
      path_ = outer + "." + name;
      if (!value.contains(name) || (source().is == form::table && value[name].dump() == shown))
        data_ += before;
      else if (source().is == form::structure)
        put_patched(source(), before, value[name]);
      else
        put(source, value[name]);
    }
  }

  void put(shape_source source, const json& value) {
    const auto& type = source();
    switch (type.is) {
      case form::flag:
        require(value.is_boolean(), value, "true or false");
        out().put_varint(value.get<bool>() ? 1 : 0);
        break;
      case form::integer: put_integer(type, number_for(type, value)); break;
      case form::real: put_real(type, value); break;
      case form::text: put_text(value); break;
      case form::timestamp: put_timestamp(value); break;
      case form::table: reject("is a table, whose rows only a handler can change: leave it out");
      case form::structure: put_struct(source, value); break;
      case form::pair: put_fields(type, value, nullptr); break;
      case form::tuple:
      case form::array: put_fixed_elements(type, value); break;
      case form::optional: put_optional(type, value); break;
      case form::variant: put_variant(type, value); break;
      case form::list:
      case form::set:
      case form::map: put_elements(type, value); break;
    }
    // Defaults can make the bytes far larger than the JSON.
    if (data_.size() > bytes_max_)
      throw failure{status::payload_too_large, "the encoded message exceeds " + std::to_string(bytes_max_)
                                                 + " bytes at " + path_ + ": split it into several messages"};
  }

  /// `segment` is appended to the path in error messages.
  void put_part(const std::string& segment, shape_source source, const json& value) {
    auto outer = path_.size();
    path_ += segment;
    put(source, value);
    path_.resize(outer);
  }

  /// Converts the name of an enumerator, or the text of a time point.
  json number_for(const shape& type, const json& value) const {
    auto as_signed = parse_integer<std::int64_t>(value);
    auto bits = as_signed ? static_cast<std::uint64_t>(*as_signed) : parse_integer<std::uint64_t>(value);
    auto unit = nanos_per_tick(type);
    // A sender's unit is unknown, so a time is a number only if it has no text, like `time_point::max()`.
    if (bits && unit != 0 && format_time_point((as_signed ? wide_integer{*as_signed} : wide_integer{*bits}) * unit))
      bits.reset();
    if (bits && (type.enumerators.empty() || std::ranges::contains(type.enumerators, *bits, &shape::enumerator::bits)))
      return value;
    for (const auto& each : type.enumerators)
      if (value == each.name)
        return type.number_of(each);
    require(type.enumerators.empty(), value, "one of " + join_with(type.enumerators, ", ", &shape::enumerator::name));
    if (unit == 0)
      return value;
    auto nanos = parse_time_point(value);
    require(nanos && *nanos % unit == 0 && *nanos / unit >= type.min && *nanos / unit <= type.max, value,
            R"(a time such as "2030-01-31T12:00:00Z", within the range and the precision of its type)");
    return type.number_of({"", static_cast<std::uint64_t>(*nanos / unit)});
  }

  void put_integer(const shape& type, const json& value) {
    if (type.min == 0) {
      if (auto number = parse_integer<std::uint64_t>(value); number && *number <= type.max)
        return out().put_varint(*number);
    } else if (auto number = parse_integer<std::int64_t>(value);
               number && *number >= type.min && std::cmp_less_equal(*number, type.max)) {
      auto shifted = static_cast<std::uint64_t>(*number) << 1;
      return out().put_varint(*number < 0 ? ~shifted : shifted);
    }
    require(false, value,
            "a whole number from " + std::to_string(type.min) + " to " + std::to_string(type.max)
              + ", without a point or an exponent");
  }

  void put_real(const shape& type, const json& value) {
    using limits = std::numeric_limits<double>;
    require(value.is_number() || value == "NaN" || value == "Infinity" || value == "-Infinity", value,
            R"(a number, "NaN", "Infinity" or "-Infinity")");
    auto number = value.is_number()     ? value.get<double>()
                  : value == "NaN"      ? limits::quiet_NaN()
                  : value == "Infinity" ? limits::infinity()
                                        : -limits::infinity();
    if (type.size == sizeof(double))
      return out().put_fixed64(std::bit_cast<std::uint64_t>(number));
    auto single = static_cast<float>(number);
    require(std::isinf(single) == std::isinf(number), value, "within the range of a float");
    data_ += kommander::encode(single).view();
  }

  void put_text(const json& value) {
    if (value.is_string())
      return out().put_bytes(value.get_ref<const std::string&>());
    std::optional<std::string> content;
    if (value.size() == 1 && value.contains("base64") && value["base64"].is_string())
      content = from_base64(value["base64"].get_ref<const std::string&>());
    require(content.has_value(), value, R"(a string, or {"base64": "..."} with padding)");
    out().put_bytes(*content);
  }

  void put_timestamp(const json& value) {
    auto time = value.is_string() ? parse_timestamp(value.get_ref<const std::string&>()) : std::nullopt;
    require(time.has_value(), value, R"(a timestamp: "milliseconds.counter@node")");
    out().put(*time);
  }

  void put_struct(shape_source source, const json& value) {
    if (++depth_ > detail::depth_max)
      reject("is within " + std::to_string(detail::depth_max) + " structs, which is the limit: use a list");
    const auto& type = source();
    out().put_varint(type.parts.size());
    put_fields(type, value, takes_defaults_ ? source : nullptr);
    --depth_;
  }

  void require_known_fields(const shape& type, const json& value) const {
    auto fields = [&type] {
      return type.parts.empty() ? "no fields"
                                : (type.parts.size() == 1 ? "the field " : "the fields ")
                                    + join_with(type.parts, ", ", &shape::part::name);
    };
    if (!value.is_object())
      require(false, value, "an object with " + fields());
    for (auto member = value.begin(); member != value.end(); ++member)
      if (std::ranges::none_of(type.parts, [&](const shape::part& field) { return member.key() == field.name; }))
        reject("has the unknown field \"" + excerpt(member.key()) + "\", but it takes " + fields()
               + ": correct the name, or leave it out");
  }

  /// `with_defaults` is the struct that supplies missing fields. If it is null, all fields are required.
  void put_fields(const shape& type, const json& value, shape_source with_defaults) {
    require_known_fields(type, value);
    for (const auto& field : type.parts) {
      auto member = value.find(field.name);
      if (member == value.end() && with_defaults == nullptr)
        reject("lacks the field " + std::string{field.name} + ", which has no default here: add it");
      put_part("." + std::string{field.name}, field.source,
               member != value.end() ? *member : defaults_of(with_defaults).at(field.name));
    }
  }

  const json& defaults_of(shape_source source) {
    auto& found = defaults_[source];
    if (found.is_null())
      found = json::parse(json_printer{default_value(source()).view()}.print(source));
    return found;
  }

  void put_optional(const shape& type, const json& value) {
    out().put_varint(value.is_null() ? 0 : 1);
    if (value.is_null())
      return;
    auto is_wrapped = wraps_value(type);
    require(!is_wrapped || (value.is_array() && value.size() == 1), value, "null, or an array with one value");
    put(type.parts[0].source, is_wrapped ? value[0] : value);
  }

  void put_variant(const shape& type, const json& value) {
    std::string names;
    for (std::size_t i = 0; i < type.parts.size(); ++i) {
      auto name = alternative_name(type, i);
      if (value.size() == 1 && value.contains(name)) {
        out().put_varint(i);
        return put_part("." + name, type.parts[i].source, value[name]);
      }
      names += (i > 0 ? ", " : "") + name;
    }
    require(false, value, "an object with exactly one of the fields " + names);
  }

  void put_fixed_elements(const shape& type, const json& value) {
    auto count = type.is == form::array ? type.size : type.parts.size();
    require(value.is_array() && value.size() == count, value, "an array of " + std::to_string(count) + " values");
    if (type.is == form::array)
      out().put_varint(count);
    for (std::size_t i = 0; i < count; ++i)
      put_part("[" + std::to_string(i) + "]", type.parts[i % type.parts.size()].source, value[i]);
  }

  void put_elements(const shape& type, const json& value) {
    auto takes_object = type.is == form::map && has_plain_keys(type);
    require(value.is_array() || (takes_object && value.is_object()), value,
            takes_object           ? "an object"
            : type.is == form::map ? R"(an array of {"key": ..., "value": ...})"
                                   : "an array");
    auto head = data_.size();
    out().put_varint(value.size());
    std::size_t index = 0;
    for (auto each = value.begin(); each != value.end(); ++each) {
      auto segment = "[" + (value.is_array() ? std::to_string(index++) : "\"" + excerpt(each.key()) + "\"") + "]";
      if (value.is_object()) {
        put_part(".key", type.parts[0].source, json(each.key()));
        put_part(segment, type.parts[1].source, *each);
      } else if (type.is == form::map) {
        path_ += segment;
        put_fields(type, *each, nullptr);
        path_.resize(path_.size() - segment.size());
      } else {
        put_part(segment, type.parts[0].source, *each);
      }
    }
    if (type.is == form::list)
      return;
    detail::value_reader elements{std::string_view{data_}.substr(head)};
    elements.takes_any_order = true;
    detail::value_writer writer;
    type.rewrite(elements, writer);
    if (auto error = elements.finish())
      throw *error;
    auto sorted = writer.finish();
    if (detail::value_reader{sorted.view()}.get_count() != value.size())
      reject("has a key twice, but each key must differ: remove one");
    data_.replace(head, std::string::npos, sorted.view());
  }

  void require(bool holds, const json& value, std::string_view rule) const {
    if (holds)
      return;
    auto found = value.is_structured() ? "an " + std::string{value.type_name()} : excerpt(value.dump());
    reject("is " + found + ", but must be " + std::string{rule});
  }

  [[noreturn]] void reject(const std::string& what) const {
    throw invalid_argument(path_ + " " + what);
  }

  byte_writer out() {
    return byte_writer{data_};
  }

  std::size_t bytes_max_;
  std::string data_;
  std::string path_; ///< For example `order.items[2].count`.
  std::size_t depth_ = 0;
  bool takes_defaults_ = true; ///< False in a patch, where a default would silently replace a stored value.
  std::map<shape_source, json> defaults_;
};

// -- schemas ----------------------------------------------------------------------------------------------------------

json schema_of_type(const char* name) {
  return json::object({{"type", name}});
}

json schema_of_either(json one, json other) {
  return json::object({{"anyOf", json::array({std::move(one), std::move(other)})}});
}

json schema_of_array(json items) {
  return json::object({{"type", "array"}, {"items", std::move(items)}});
}

/// Returns the schema of an object with exactly this field.
json schema_of_field(const std::string& name, json content) {
  auto result = json::object({{"type", "object"}, {"additionalProperties", false}});
  result["properties"][name] = std::move(content);
  result["required"].push_back(name);
  return result;
}

class schema_builder {
public:
  explicit schema_builder(schema_use use) : is_response_{use == schema_use::response} {}

  json make(shape_source source) {
    const auto& type = source();
    auto result = make_base_schema(type);
    if (type.denominator != 0)
      result["description"] = (type.is_time_point ? "A time, with a precision of " : "A duration, in units of ")
                              + std::to_string(type.numerator)
                              + (type.denominator != 1 ? "/" + std::to_string(type.denominator) : "") + " s.";
    return result;
  }

private:
  /// With mutually recursive structs, the number of paths grows exponentially.
  static constexpr std::size_t expanded_structs_max = 500;

  json make_base_schema(const shape& type) {
    switch (type.is) {
      case form::flag: return schema_of_type("boolean");
      case form::integer: return make_integer(type);
      case form::real:
        return schema_of_either(
          schema_of_type("number"),
          json::object({{"type", "string"}, {"enum", json::array({"NaN", "Infinity", "-Infinity"})}}));
      case form::text:
        return is_response_
                 ? schema_of_either(schema_of_type("string"), schema_of_field("base64", schema_of_type("string")))
                 : schema_of_type("string");
      case form::timestamp: return json::object({{"type", "string"}, {"description", "milliseconds.counter@node"}});
      case form::table: return schema_of_field("rows", schema_of_type("integer"));
      case form::structure: return make_struct(type);
      case form::pair: return make_fields(type, /*are_required=*/true);
      case form::tuple:
      case form::array: return make_fixed_elements(type);
      case form::optional: return make_optional(type);
      case form::variant: return make_variant(type);
      case form::list:
      case form::set: return schema_of_array(make(type.parts[0].source));
      case form::map: return make_map(type);
    }
    return {};
  }

  /// An enumerator may also be given by its number, and not every time point has a text.
  json make_integer(const shape& type) const {
    auto number =
      json::object({{"type", "integer"}, {"format", "int64"}, {"minimum", type.min}, {"maximum", type.max}});
    auto text = schema_of_type("string");
    for (const auto& each : type.enumerators)
      text["enum"].push_back(each.name);
    if (nanos_per_tick(type) != 0)
      text["format"] = "date-time";
    if (nanos_per_tick(type) != 0 && !is_response_)
      return text;
    if (text.size() == 1 && type.max > exact_integer_max)
      text.update({{"pattern", "^-?[0-9]+$"}, {"description", "A response has a number beyond 2^53 - 1 as a string."}});
    return text.size() == 1 ? number : schema_of_either(std::move(number), std::move(text));
  }

  /// OpenAPI 3.0 cannot give each position its own type.
  json make_fixed_elements(const shape& type) {
    json items;
    for (const auto& part : type.parts)
      items["anyOf"].push_back(make(part.source));
    auto result = schema_of_array(type.parts.size() == 1 ? items["anyOf"][0] : items);
    result["minItems"] = result["maxItems"] = type.is == form::array ? type.size : type.parts.size();
    return result;
  }

  json make_struct(const shape& type) {
    auto result = schema_of_type("object");
    if (!std::ranges::contains(nesting_stack_, &type) && ++expanded_structs_ <= expanded_structs_max) {
      nesting_stack_.push_back(&type);
      result = make_fields(type, is_response_);
      nesting_stack_.pop_back();
    }
    result["title"] = type.name;
    return result;
  }

  json make_fields(const shape& type, bool are_required) {
    auto result = json::object({{"type", "object"}, {"properties", json::object()}, {"additionalProperties", false}});
    for (const auto& field : type.parts) {
      result["properties"][field.name] = make(field.source);
      if (are_required)
        result["required"].push_back(field.name);
    }
    return result;
  }

  json make_optional(const shape& type) {
    auto result = make(type.parts[0].source);
    if (wraps_value(type))
      result = schema_of_array(std::move(result));
    // OpenAPI 3.0 allows `null` only beside a type.
    (result.contains("anyOf") ? result["anyOf"][0] : result)["nullable"] = true;
    return result;
  }

  json make_variant(const shape& type) {
    json result;
    for (std::size_t i = 0; i < type.parts.size(); ++i)
      result["anyOf"].push_back(schema_of_field(alternative_name(type, i), make(type.parts[i].source)));
    return result;
  }

  json make_map(const shape& type) {
    auto elements = make_fields(type, /*are_required=*/true);
    if (!has_plain_keys(type))
      return schema_of_array(std::move(elements));
    auto object = json::object({{"type", "object"}, {"additionalProperties", elements["properties"]["value"]}});
    if (is_response_ && type.parts[0].source().is == form::text)
      return schema_of_either(std::move(object), schema_of_array(schema_of_type("object")));
    return object;
  }

  bool is_response_;
  std::vector<const shape*> nesting_stack_;
  std::size_t expanded_structs_ = 0;
};

json parse_document(std::string_view text) {
  if (auto valid = check_json(text); !valid)
    throw valid.error();
  return json::parse(text);
}

/// Turns exceptions into failures. Those of an application's constructors get the status `code`.
template <class Convert>
auto try_convert(status code, Convert convert) -> failure_or<decltype(convert())> {
  try {
    return convert();
  } catch (const failure& error) {
    return error;
  } catch (const json::exception& e) {
    std::string_view error = e.what();
    return invalid_argument("the body is not valid JSON: " + std::string{error.substr(error.find(' ') + 1, 300)});
  } catch (const std::exception& e) {
    return failure{code, "the value cannot be constructed: " + std::string{e.what()}.substr(0, 1024)};
  } catch (...) {
    return failure{code, "the value cannot be constructed: a constructor threw"};
  }
}

} // namespace

std::string json_string(std::string_view text) {
  return (is_utf8(text) ? json(text) : json{{"base64", to_base64(text)}}).dump();
}

std::string round_up_time(const shape& type, const std::string& text) {
  auto unit = nanos_per_tick(type);
  auto nanos = unit != 0 ? parse_time_point(text) : std::nullopt;
  return nanos ? format_time_point((*nanos / unit + (*nanos % unit > 0 ? 1 : 0)) * unit).value_or(text) : text;
}

failure_or<bytes> encode_from_json(shape_source type, std::string_view text, std::size_t bytes_max) {
  return try_convert(status::invalid_argument,
                     [&] { return detail::trim(type, json_encoder{bytes_max}.encode(type, parse_document(text))); });
}

failure_or<std::string> json_of_shape(shape_source type, const bytes& data) {
  return try_convert(status::errored, [&] {
    return type != nullptr ? json_printer{with_all_fields(type(), data.view()).view()}.print(type) : "null";
  });
}

failure_or<std::string> json_of_key(shape_source type, std::string_view key) {
  auto encoded = try_convert(status::errored, [&] {
    std::string out;
    transcode_key(type(), key, out);
    return bytes{out.append(key)}; // any surplus fails to decode
  });
  return encoded ? json_of_shape(type, *encoded) : encoded.error();
}

failure_or<std::vector<stored_table>> tables_of(const detail::durable_type& type, const bytes& state) {
  return try_convert(status::errored, [&] {
    std::vector<stored_table> found;
    auto full = with_all_fields(type.state_shape(), state.view());
    json_printer fields{full.view().substr(1)};
    for (const auto& [name, source] : type.state_shape().parts) {
      if (detail::value_reader in{fields.rest()}; source().is == form::table)
        detail::get_value(in, found.emplace_back(stored_table{name, &source()}).head);
      fields.print(source);
    }
    return found;
  });
}

failure_or<bytes> patch_state(const detail::durable_type& type, const std::optional<bytes>& current,
                              std::string_view text) {
  return try_convert(status::invalid_argument, [&] {
    const auto& state = type.state_shape();
    auto full = current ? with_all_fields(state, current->view()) : default_value(state);
    auto patched = json_encoder{full.size() + durable_state_bytes_max}.patch(state, full.view(), parse_document(text));
    patched = detail::trim(type.state_shape, with_all_fields(state, patched.view())); // proves that it can be read
    if (patched.size() > durable_state_bytes_max)
      throw failure{status::payload_too_large,
                    fmt::format("the state would have {} bytes, but the maximum is {}: set smaller values",
                                patched.size(), durable_state_bytes_max)};
    return patched;
  });
}

std::string schema_of_shape(shape_source type, schema_use use) {
  return schema_builder{use}.make(type).dump();
}

failure_or<std::string> canonical_json(std::string_view text) {
  return try_convert(status::invalid_argument, [&] { return parse_document(text).dump(); });
}

} // namespace kommander::durable

namespace kommander {

failure_or<std::string> detail::encode_json(shape_source type, const bytes& data) {
  return durable::json_of_shape(type, data);
}

failure_or<bytes> detail::decode_json(shape_source type, std::string_view text) {
  constexpr std::size_t encoded_bytes_max = std::size_t{64} << 20;
  return durable::encode_from_json(type, text, encoded_bytes_max);
}

} // namespace kommander
