#include "actors/durable/admin/query_json.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>

#include "actors/common/strings.hpp"
#include "actors/durable/admin/json.hpp"
#include "actors/durable/schema/index_fields.hpp"
#include "actors/durable/schema/trim.hpp"

namespace kommander::durable {

namespace {

using query_document = nlohmann::json;

constexpr const char* query_members[] = {"where", "from",  "until", "limit",     "reverse",
                                         "after", "count", "read",  "duplicates"};

template <class T>
T value_or_throw_failure(failure_or<T> found, const std::string& context = {}) {
  if (!found)
    throw invalid_argument(context + found.error().message);
  return *std::move(found);
}

void require_in_query(bool is_valid, const char* name, const query_document& value, const char* rule) {
  if (!is_valid)
    throw invalid_argument(fmt::format("\"{}\" is {}, but must be {}", name,
                                       value.dump(-1, ' ', /*ensure_ascii=*/true).substr(0, 60), rule));
}

/// A shell or a form has only strings, and does not know the types of the fields. So a string may stand for a `bool` and
/// for the name in a `ref`, as it does anyway for an integer, an enum and a time point.
query_document typed_index_value(const detail::shape& type, const query_document& value) {
  if (type.is == detail::shape::form::flag && (value == "true" || value == "false"))
    return value == "true";
  if (type.is == detail::shape::form::structure && !value.contains("name"))
    return {{"name", value}};
  return value;
}

/// Returns the value in the encoding of index entries.
std::string parse_index_value(const resolved_field& field, const query_document& value) {
  auto context = fmt::format("for the field {}, ", field.name);
  const auto& type = field.key();
  auto text = typed_index_value(type, value).dump();
  auto trimmed = value_or_throw_failure(encode_from_json(field.key, text, 2 * index_value_bytes_max), context);
  auto encoded = with_all_fields(type, trimmed.view());
  detail::value_reader in{encoded.view()};
  if (type.is == detail::shape::form::structure) // a `ref`
    in.get_count();
  if (type.is == detail::shape::form::structure || type.is == detail::shape::form::text)
    return detail::ordered(std::string{in.get_text()});
  return type.min < 0 ? detail::ordered(in.get_signed(INT64_MIN, INT64_MAX)) : detail::ordered(in.get_unsigned());
}

/// A bound may be more precise than its field.
std::string parse_index_bound(const resolved_field& field, const query_document& value) {
  return parse_index_value(
    field, value.is_string() ? query_document(round_up_time(field.key(), value.get<std::string>())) : value);
}

bool parse_flag(const query_document& request, const char* name) {
  auto value = request.value(name, query_document(false));
  require_in_query(value.is_boolean(), name, value, "true or false");
  return value.get<bool>();
}

detail::index_range parse_range(const detail::index_declaration& index, const query_document& request) {
  auto fields = resolve_fields(index);
  auto names = join_with(fields, ", ", &resolved_field::name);
  auto where = request.value("where", query_document::object());
  require_in_query(where.is_object(), "where", where, "an object with a value for each leading field");
  detail::index_range range{.index = &index, .only_duplicates = parse_flag(request, "duplicates")};
  if (range.only_duplicates && !index.is_unique)
    throw invalid_argument(
      fmt::format("the index {} is not a unique key, so it has no duplicates to list", index.name));
  auto next = fields.begin();
  for (; next != fields.end() && where.contains(next->name); ++next) {
    range.equal += parse_index_value(*next, where[next->name]);
    where.erase(next->name);
  }
  if (!where.empty()) {
    auto extra = where.begin().key();
    auto is_after_gap = std::any_of(next, fields.end(), [&](const auto& field) { return field.name == extra; });
    auto remedy = is_after_gap ? fmt::format("add a value for {}, which comes first", next->name)
                               : "use these names. A nested field is one key, such as \"address.city\"";
    throw invalid_argument(
      fmt::format("\"where\" has {}, but the fields of the index are {}: {}", extra.substr(0, 60), names, remedy));
  }
  range.has_all_fields = next == fields.end();
  if (range.has_all_fields && (request.contains("from") || request.contains("until")))
    throw invalid_argument(fmt::format(
      "\"where\" has all of the fields {}, so none is left for \"from\" or \"until\": remove the last", names));
  if (request.contains("from"))
    range.from = parse_index_bound(*next, request["from"]);
  if (request.contains("until"))
    range.until = parse_index_bound(*next, request["until"]);
  return range;
}

} // namespace

json_query parse_query(const detail::index_declaration& index, std::string_view body) {
  auto request = query_document::parse(value_or_throw_failure(canonical_json(body.empty() ? "{}" : body)));
  require_in_query(request.is_object(), "the query", request, "an object");
  for (const auto& member : request.items())
    if (!std::ranges::contains(query_members, member.key()))
      throw invalid_argument(
        fmt::format("a query has no field \"{}\": use {}", member.key().substr(0, 60), join_with(query_members, ", ")));
  auto limit = request.value("limit", query_document(std::uint64_t{page_options{}.limit}));
  require_in_query(limit.is_number_unsigned(), "limit", limit, "a positive integer");
  auto after = request.value("after", query_document{});
  require_in_query(after.is_string() || after.is_null(), "after", after, "the \"next\" of the previous page");
  json_query parsed{{.type = index.type,
                     .range = parse_range(index, request),
                     .limit = limit.get<std::size_t>(),
                     .reverse = parse_flag(request, "reverse"),
                     .after = after.is_string() ? after.get<std::string>() : "",
                     .only_counts = parse_flag(request, "count")}};
  if (parsed.plan.only_counts && (request.contains("read") || request.contains("limit") || !after.is_null()))
    throw invalid_argument("a count covers all matching entries: remove \"read\", \"limit\" and \"after\"");
  if (request.contains("read")) {
    const auto& read = request["read"];
    require_in_query(read.is_object() && read.size() == 1, "read", read, R"(one message, such as {"get_view": {}})");
    parsed.read = read.begin().key();
    parsed.read_fields = read.begin()->dump();
  }
  return parsed;
}

std::string schema_of_query(const detail::index_declaration* index, const std::vector<detail::http_offer>& reads) {
  auto schema = query_document::parse(R"({"type": "object", "additionalProperties": false, "properties": {
    "where": {"type": "object", "description": "The values of the leading fields."},
    "from": {"description": "The lowest value of the next field, inclusive."},
    "until": {"description": "The end of the values of the next field, exclusive."},
    "limit": {"type": "integer", "minimum": 1, "description": "Maximum length of the page. Default: 100."},
    "reverse": {"type": "boolean", "description": "Whether to begin with the highest values."},
    "after": {"type": "string", "nullable": true, "description": "The `next` of the previous page."},
    "count": {"type": "boolean", "description": "Whether to count the entries instead of listing them."},
    "duplicates": {"type": "boolean", "description": "For a unique key: only the actors that share their values."},
    "read": {"type": "object", "minProperties": 1, "maxProperties": 1,
             "description": "An offered read to send to each actor, under its name."}}})");
  auto& properties = schema["properties"];
  properties["limit"]["maximum"] = inspection_page_max;
  auto schema_of = [](detail::shape_source type) {
    return query_document::parse(schema_of_shape(type, schema_use::request));
  };
  if (index == nullptr)
    return schema.dump();
  if (!index->is_unique)
    properties.erase("duplicates");
  for (const auto& field : resolve_fields(*index))
    properties["where"]["properties"][field.name] = schema_of(field.key);
  for (const auto& offer : reads)
    properties["read"]["properties"][offer.message] = schema_of(offer.message_shape);
  return schema.dump();
}

} // namespace kommander::durable
