#include "actors/export/stored_types.hpp"

#include <bit>
#include <charconv>
#include <cmath>

#include <spdlog/fmt/fmt.h>

#include "actors/durable/admin/json.hpp"
#include "actors/durable/schema/type_expression.hpp"

namespace kommander::durable {

namespace {

using form = stored_type::form;

// -- time points ------------------------------------------------------------------------------------------------------

__extension__ using wide_integer = __int128;

constexpr std::int64_t nanos_per_second = 1'000'000'000;

/// Takes a unit such as "1/1000 s". Returns 0 unless that is a whole number of nanoseconds.
std::uint64_t nanos_of_unit(const std::string& unit) {
  auto ratio = unit.substr(0, unit.find(' '));
  auto slash = ratio.find('/');
  auto numerator = parse_number(ratio.substr(0, slash)).value_or(0);
  auto denominator = slash == std::string::npos ? 1 : parse_number(ratio.substr(slash + 1)).value_or(0);
  if (denominator == 0 || nanos_per_second % denominator != 0 || numerator >= nanos_per_second)
    return 0;
  return numerator * (nanos_per_second / denominator);
}

/// The number of decimals depends only on the unit, so that the texts of one column sort by time.
std::optional<std::string> rfc3339_text(std::int64_t ticks, std::uint64_t nanos_per_tick) {
  using namespace std::chrono;
  constexpr sys_days first = year{0} / 1 / 1;
  constexpr sys_days end = year{10'000} / 1 / 1;
  auto epoch_nanos = wide_integer{-seconds{first.time_since_epoch()}.count()} * nanos_per_second;
  auto nanos = epoch_nanos + wide_integer{ticks} * nanos_per_tick;
  if (nanos < 0 || nanos / nanos_per_second >= seconds{end - first}.count())
    return std::nullopt;
  auto whole = static_cast<std::int64_t>(nanos / nanos_per_second);
  auto fraction = fmt::format(".{:09}", static_cast<std::int64_t>(nanos % nanos_per_second));
  for (auto unit = nanos_per_tick; unit % 10 == 0 && fraction.size() > 1; unit /= 10)
    fraction.pop_back();
  year_month_day date{first + floor<days>(seconds{whole})};
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}{}Z", int{date.year()}, unsigned{date.month()},
                     unsigned{date.day()}, whole / 3600 % 24, whole / 60 % 60, whole % 60,
                     fraction == "." ? "" : fraction);
}

// -- values -----------------------------------------------------------------------------------------------------------

/// Gives 0.1 for 0.1f, unless rounding twice would change the number.
double widen_float(float number) {
  auto text = fmt::format("{}", number);
  double shortest = 0;
  std::from_chars(text.data(), text.data() + text.size(), shortest);
  return static_cast<float>(shortest) == number ? shortest : static_cast<double>(number);
}

/// Builds a JSON array or object.
class json_list {
public:
  void add(const std::string& element) {
    text_ += text_.empty() ? "" : ",";
    text_ += element;
  }

  [[nodiscard]] export_json as_array() const {
    return {"[" + text_ + "]"};
  }

  [[nodiscard]] export_json as_object() const {
    return {"{" + text_ + "}"};
  }

private:
  std::string text_;
};

/// As in the HTTP API: the name of the struct if that is unique, and otherwise the index.
std::string name_of_alternative(const stored_type& variant, std::size_t index) {
  const auto& name = variant.parts[index].type->name;
  auto has_name = [&](const stored_type::part& each) { return each.type->name == name; };
  return !name.empty() && std::ranges::count_if(variant.parts, has_name) == 1 ? name : std::to_string(index);
}

/// Where a value comes from.
enum class value_source : std::uint8_t {
  data,
  omitted, ///< The data end before its field, so it has its default. That is zero, unless the schema says otherwise.
  zero,    ///< It is within an omitted array or variant, whose default is zero throughout.
};

class value_decoder {
public:
  explicit value_decoder(std::string_view data) : in_{data} {}

  export_value read(const stored_type& type, value_source from) {
    auto is_stored = from == value_source::data;
    switch (type.is) {
      case form::boolean: return read_unsigned(from, 1) != 0;
      case form::signed_integer: return is_stored ? in_.get_signed(INT64_MIN, INT64_MAX) : std::int64_t{0};
      case form::unsigned_integer: return unsigned_value(read_unsigned(from));
      case form::float32: return widen_float(std::bit_cast<float>(static_cast<std::uint32_t>(read_fixed(from, 4))));
      case form::float64: return std::bit_cast<double>(read_fixed(from, 8));
      case form::text: return std::string{is_stored ? in_.get_text() : ""};
      case form::timestamp: return to_string(hlc_timestamp{read_fixed(from, 8), read_unsigned(from)});
      case form::enumeration: return read_enumerator(type, from);
      case form::time_point: return read_time_point(type, from);
      case form::nonzero_default: return from == value_source::omitted ? unknown_default() : read_part(type, 0, from);
      case form::wrapper: return std::move(read_fields(type, from).front());
      case form::table: return read_table_size(from);
      case form::structure: return read_struct(type, from);
      case form::tuple: return read_tuple(type, from);
      case form::optional: return read_optional(type, from);
      case form::variant: return read_variant(type, from);
      case form::array:
      case form::list: return read_list(type, from);
      case form::map: return read_map(type, from);
    }
    return {};
  }

  std::vector<export_value> read_fields(const stored_type& type, value_source from) {
    std::vector<export_value> values(type.parts.size());
    auto outer = std::exchange(in_.at, {type.name.c_str(), nullptr, in_.at.depth + 1});
    if (in_.at.depth > detail::depth_max)
      in_.fail("too many structs are nested");
    auto stored = read_count(from);
    if (stored > type.parts.size())
      in_.fail(fmt::format("the data have {} fields, but the schema has {}", stored, type.parts.size()));
    auto absent = from == value_source::zero ? from : value_source::omitted;
    for (std::size_t i = 0; i < type.parts.size() && in_.ok(); ++i) {
      in_.at.field = type.parts[i].name.c_str();
      values[i] = read_part(type, i, i < stored ? value_source::data : absent);
      if (type.parts[i].type->is == form::table)
        result_.table_numbers[i] = last_table_number_;
    }
    in_.at = outer;
    return values;
  }

  failure_or<decoded_value> finish(std::vector<export_value> columns) {
    if (auto error = in_.finish())
      return *error;
    result_.columns = std::move(columns);
    return std::move(result_);
  }

private:
  export_value read_part(const stored_type& type, std::size_t index, value_source from) {
    return read(*type.parts[index].type, from);
  }

  std::uint64_t read_unsigned(value_source from, std::uint64_t max = UINT64_MAX) {
    return from == value_source::data ? in_.get_unsigned(max) : 0;
  }

  std::uint64_t read_fixed(value_source from, std::size_t size) {
    return from == value_source::data ? in_.get_fixed(size) : 0;
  }

  std::uint64_t read_count(value_source from) {
    return from == value_source::data ? in_.get_count() : 0;
  }

  export_value unknown_default() {
    result_.unknown_defaults.insert(fmt::format("{}.{}", in_.at.type, in_.at.field));
    return {};
  }

  export_value read_enumerator(const stored_type& type, value_source from) {
    auto value = read_part(type, 0, from);
    const auto* flag = std::get_if<bool>(&value);
    auto number = flag != nullptr ? std::to_string(int{*flag}) : json_of_value(value);
    auto found = type.enumerators.find(number);
    return found != type.enumerators.end() ? found->second : number;
  }

  export_value read_time_point(const stored_type& type, value_source from) {
    auto count = read_part(type, 0, from);
    const auto* ticks = std::get_if<std::int64_t>(&count);
    auto text = ticks != nullptr ? rfc3339_text(*ticks, type.nanos_per_tick) : std::nullopt;
    return text.value_or(json_of_value(count));
  }

  export_value read_table_size(value_source from) {
    detail::table_head head;
    if (from == value_source::data)
      detail::get_value(in_, head);
    last_table_number_ = head.number;
    return unsigned_value(head.size);
  }

  export_value read_struct(const stored_type& type, value_source from) {
    auto values = read_fields(type, from);
    json_list fields;
    for (std::size_t i = 0; i < values.size(); ++i)
      fields.add(json_string(type.parts[i].name) + ":" + json_of_value(values[i]));
    return fields.as_object();
  }

  export_value read_tuple(const stored_type& type, value_source from) {
    json_list elements;
    for (const auto& each : type.parts)
      elements.add(json_of_value(read(*each.type, from)));
    return elements.as_array();
  }

  export_value read_optional(const stored_type& type, value_source from) {
    if (read_unsigned(from, 1) == 0)
      return {};
    auto value = read_part(type, 0, from);
    if (type.parts[0].type->is == form::optional) // its null would look like ours
      return export_json{"[" + json_of_value(value) + "]"};
    return value;
  }

  export_value read_variant(const stored_type& type, value_source from) {
    auto index = read_unsigned(from, type.parts.size() - 1);
    auto value = read_part(type, index, from == value_source::data ? from : value_source::zero);
    return export_json{fmt::format("{{{}:{}}}", json_string(name_of_alternative(type, index)), json_of_value(value))};
  }

  export_value read_list(const stored_type& type, value_source from) {
    auto is_stored = from == value_source::data;
    json_list elements;
    for (auto count = is_stored ? in_.get_count() : type.array_size; count > 0 && in_.ok(); --count)
      elements.add(json_of_value(read_part(type, 0, is_stored ? from : value_source::zero)));
    return elements.as_array();
  }

  export_value read_map(const stored_type& type, value_source from) {
    const auto& key_type = *type.parts[0].type;
    auto is_object = key_type.column_type() == export_type::text || key_type.column_type() == export_type::integer;
    is_object = is_object && key_type.is != form::optional;
    std::vector<std::pair<std::string, std::string>> elements;
    for (auto count = read_count(from); count > 0 && in_.ok(); --count) {
      auto key = json_of_value(read_part(type, 0, from));
      is_object = is_object && !key.starts_with('{'); // it is not UTF-8
      elements.emplace_back(std::move(key), json_of_value(read_part(type, 1, from)));
    }
    json_list all;
    for (const auto& [key, value] : elements)
      if (is_object)
        all.add((key.starts_with('"') ? key : json_string(key)) + ":" + value);
      else
        all.add(fmt::format(R"({{"key":{},"value":{}}})", key, value));
    return is_object ? all.as_object() : all.as_array();
  }

  detail::value_reader in_;
  decoded_value result_;
  std::uint64_t last_table_number_ = 0;
};

/// Converts a key from the encoding of `put_ordered` to that of `encode`. Throws `std::runtime_error` if it is too short.
void reencode_key(const stored_type& type, std::string_view& key, std::string& out) {
  if (type.is == form::text)
    out += encode(detail::take_ordered_text(key)).view();
  else if (type.is == form::signed_integer)
    out += encode(detail::take_ordered<std::int64_t>(key)).view();
  else if (type.is == form::unsigned_integer)
    out += encode(detail::take_ordered_number(key)).view();
  else if (type.is == form::tuple || type.is == form::enumeration || type.is == form::time_point)
    for (const auto& each : type.parts)
      reencode_key(*each.type, key, out);
}

// -- types ------------------------------------------------------------------------------------------------------------

failure unknown_stored_type(const std::string& text) {
  return invalid_argument(fmt::format("the schema in the backup has the type \"{}\", which this release does not know: "
                                      "upgrade it to the release of the cluster",
                                      text.substr(0, 100)));
}

struct type_syntax {
  form is;
  std::size_t parts; ///< Its first arguments that are types. Further ones are a size, an order or a unit.
};

std::optional<type_syntax> syntax_of(const type_expression& type) {
  auto all = std::max<std::size_t>(type.arguments.size(), 1);
  const std::map<std::string, type_syntax> known{
    {"bool", {form::boolean, 0}},      {"float", {form::float32, 0}},
    {"double", {form::float64, 0}},    {"string", {form::text, 0}},
    {"table", {form::table, 2}},       {"hlc_timestamp", {form::timestamp, 0}},
    {"tuple", {form::tuple, all}},     {"optional", {form::optional, 1}},
    {"variant", {form::variant, all}}, {"array", {form::array, 1}},
    {"list", {form::list, 1}},         {"set", {form::list, 1}},
    {"map", {form::map, 2}},           {"nonzero_default", {form::nonzero_default, 1}}};
  if (type.bits() > 0)
    return type_syntax{type.head.starts_with('u') ? form::unsigned_integer : form::signed_integer, 0};
  auto found = known.find(type.head);
  if (found == known.end() || found->second.parts > type.arguments.size())
    return std::nullopt;
  return found->second;
}

} // namespace

export_type stored_type::column_type() const {
  switch (is) {
    case form::boolean: return export_type::boolean;
    case form::signed_integer:
    case form::unsigned_integer:
    case form::table: return export_type::integer;
    case form::float32:
    case form::float64: return export_type::real;
    case form::text:
    case form::timestamp:
    case form::enumeration:
    case form::time_point: return export_type::text;
    case form::nonzero_default:
    case form::wrapper: return parts[0].type->column_type();
    case form::optional: return parts[0].type->is == form::optional ? export_type::json : parts[0].type->column_type();
    default: return export_type::json;
  }
}

const stored_type* stored_types::find(const std::string& root, const std::string& member) {
  auto section = known_.sections.find(root);
  if (section == known_.sections.end())
    return nullptr;
  auto found = std::ranges::find(section->second, member, &schema_member::name);
  return found == section->second.end() || found->type == "void" ? nullptr : &parse(found->type);
}

const stored_type& stored_types::parse(const std::string& text) {
  auto [position, is_new] = types_.try_emplace(text); // first, because a struct may contain itself
  auto& type = position->second;
  if (!is_new)
    return type;
  auto section = known_.sections.find(text);
  if (section == known_.sections.end() || !text.starts_with("struct ")) {
    parse_expression(text, type);
    return type;
  }
  type.name = text.substr(0, text.find('#')).substr(text.find(' ') + 1);
  for (const auto& field : section->second)
    type.parts.push_back({field.name, &parse(field.type)});
  return type;
}

void stored_types::parse_expression(const std::string& text, stored_type& to) {
  type_expression type{text};
  const auto& arguments = type.arguments;
  auto is_number = type.head == "bool" || type.bits() > 0;
  if (type.head == "ref") {
    to = {form::wrapper, "ref", {{"name", &parse("string")}}};
  } else if (type.head == "promise") {
    to = {form::wrapper, "promise", {{"number", &parse("uint64")}}};
  } else if ((type.head == "duration" || type.head == "time_point") && arguments.size() == 2) {
    const auto& count = parse(arguments[0]);
    auto nanos_per_tick = nanos_of_unit(arguments[1]);
    if (type.head == "time_point" && nanos_per_tick != 0 && count.column_type() == export_type::integer)
      to = {.is = form::time_point, .parts = {{"", &count}}, .nanos_per_tick = nanos_per_tick};
    else
      to.is = count.is;
  } else if (is_number && !arguments.empty() && known_.sections.contains(arguments[0])) {
    to = {.is = form::enumeration, .parts = {{"", &parse(type.head)}}};
    for (const auto& [name, number] : known_.sections.at(arguments[0]))
      to.enumerators.emplace(number, name);
  } else if (auto syntax = syntax_of(type)) {
    to.is = syntax->is;
    to.array_size = to.is == form::array ? parse_number(arguments.back()).value_or(0) : 0;
    for (std::size_t i = 0; i < syntax->parts; ++i)
      to.parts.push_back({"", &parse(arguments[i])});
  } else {
    throw unknown_stored_type(text);
  }
}

failure_or<decoded_value> decode_as_column(const stored_type& type, std::string_view data) {
  value_decoder decoder{data};
  return decoder.finish({decoder.read(type, value_source::data)});
}

failure_or<decoded_value> decode_as_fields(const stored_type& type, std::string_view data) {
  value_decoder decoder{data};
  return decoder.finish(decoder.read_fields(type, value_source::data));
}

failure_or<decoded_value> decode_table_key(const stored_type& type, std::string_view key) {
  std::string data;
  try {
    reencode_key(type, key, data);
  } catch (const std::runtime_error& error) {
    return invalid_argument(error.what());
  }
  if (!key.empty())
    return invalid_argument("a stored key of a table is longer than its type");
  return decode_as_column(type, data);
}

export_value unsigned_value(std::uint64_t number) {
  if (number > INT64_MAX)
    return number;
  return static_cast<std::int64_t>(number);
}

std::string time_text(std::chrono::milliseconds since_1970) {
  return rfc3339_text(since_1970.count(), nanos_per_second / 1000).value_or(std::to_string(since_1970.count()));
}

} // namespace kommander::durable

namespace kommander {

std::string json_of_value(const export_value& value) {
  if (const auto* text = std::get_if<std::string>(&value))
    return durable::json_string(*text);
  if (const auto* nested = std::get_if<export_json>(&value))
    return nested->text;
  if (const auto* flag = std::get_if<bool>(&value))
    return *flag ? "true" : "false";
  if (const auto* number = std::get_if<std::int64_t>(&value))
    return std::to_string(*number);
  if (const auto* number = std::get_if<std::uint64_t>(&value))
    return std::to_string(*number);
  const auto* real = std::get_if<double>(&value);
  if (real == nullptr)
    return "null";
  if (std::isnan(*real))
    return R"("NaN")";
  if (std::isinf(*real))
    return *real > 0 ? R"("Infinity")" : R"("-Infinity")";
  return fmt::format("{}", *real);
}

} // namespace kommander
