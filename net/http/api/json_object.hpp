/// Builds a JSON object or its OpenAPI schema from the same field list, so the two cannot disagree.
#pragma once

#include <functional>
#include <ranges>
#include <variant>

#include "actors/caf/status_fields.hpp"
#include "net/http/api/schemas.hpp"

/// Names the schema of the `json_object` `out`, and adds fields in the notation of status_fields.hpp.
#define KOMMANDER_JSON(out, schema, ...) (out).set_schema(schema).add(KOMMANDER_NAMED(__VA_ARGS__))

namespace kommander::net {

using detail::named;

/// A value that is null unless `condition` holds.
template <class T>
std::optional<T> only_if(bool condition, T value) {
  return condition ? std::optional{std::move(value)} : std::nullopt;
}

/// An array with the result of `convert` for each element.
template <class Range, class Convert>
struct mapped {
  const Range& elements;
  Convert convert;
};

template <class Range, class Convert>
mapped(const Range&, Convert) -> mapped<Range, Convert>;

/// A struct becomes an object through an overload of `describe(json_object&, const T&)`. For the schema, that function
/// runs on a default value, so it must add the same fields for every value.
class json_object {
public:
  /// With `schemas`, builds schemas instead of values, and stores those of objects there by name.
  explicit json_object(const member_names& names, json* schemas = nullptr) : names_{names}, schemas_{schemas} {}

  json_object& set_schema(const char* name) {
    schema_ = name;
    return *this;
  }

  /// The key of a duration gets its unit as a suffix.
  template <class T, bool InJson, std::uint8_t Format>
  void add(detail::field_ref<T, InJson, Format> field) {
    if constexpr (InJson)
      put(std::string{field.name}
            + (std::is_same_v<const T, const std::chrono::milliseconds>   ? "_ms"
               : std::is_same_v<const T, const std::chrono::microseconds> ? "_us"
                                                                          : ""),
          convert(field.value));
  }

  void add(auto... fields) requires(sizeof...(fields) > 1) {
    (add(fields), ...);
  }

  /// Adds a field that is absent unless `condition` holds.
  void add_if(bool condition, const char* key, const auto& value) {
    if (condition || schemas_ != nullptr)
      fields_.emplace_back(key, convert(value));
  }

  /// Replaces the whole object with null if `condition` holds.
  void null_if(bool condition) {
    is_null_ = condition || schemas_ != nullptr;
  }

  /// Returns the JSON of `x`, or the schema of its type.
  template <class T>
  json convert(const T& x) const {
    if constexpr (std::is_arithmetic_v<T> || std::is_convertible_v<T, std::string_view>) {
      return scalar(json(x));
    } else if constexpr (detail::one_of<T, raft_id, std::vector<raft_id>>) {
      return schemas_ != nullptr ? schema_of(std::is_same_v<T, raft_id> ? "text?" : "[text]") : names_(x);
    } else if constexpr (std::is_same_v<T, node_info>) {
      return x.name.empty() || !x.id ? convert(x.id) : convert(x.name);
    } else if constexpr (std::is_enum_v<T> || std::is_same_v<T, endpoint>) {
      return convert(to_string(x));
    } else if constexpr (detail::is_instance<T, tagged_number>) {
      return convert(x.value());
    } else if constexpr (detail::is_instance<T, std::chrono::duration>) {
      return convert(x.count());
    } else if constexpr (detail::is_instance<T, std::optional>) {
      auto result = x || schemas_ != nullptr ? convert(x.value_or(typename T::value_type{})) : json();
      if (schemas_ != nullptr)
        result["nullable"] = true;
      return result;
    } else if constexpr (std::ranges::range<T>) {
      return convert(mapped{x, std::identity{}});
    } else {
      json_object nested{names_, schemas_};
      if constexpr (std::is_invocable_v<T, json_object&>)
        x(nested);
      else
        describe(nested, x);
      return nested.finish();
    }
  }

  template <class Range, class Convert>
  json convert(const mapped<Range, Convert>& x) const {
    if (schemas_ != nullptr)
      return {{"type", "array"}, {"items", convert(std::invoke(x.convert, std::ranges::range_value_t<Range>{}))}};
    auto result = json::array();
    for (const auto& element : x.elements)
      result.push_back(convert(std::invoke(x.convert, element)));
    return result;
  }

  template <class... Ts>
  json convert(const std::variant<Ts...>& x) const {
    if (schemas_ != nullptr)
      return {{"anyOf", json::array({convert(Ts{})...})}};
    return std::visit([this](const auto& value) { return this->convert(value); }, x);
  }

private:
  void put(std::string key, json content);
  [[nodiscard]] json scalar(json value) const;
  json finish();

  const member_names& names_;
  json* schemas_;
  const char* schema_ = "";
  std::vector<std::pair<std::string, json>> fields_; ///< A growing `ordered_json` would copy its values.
  json required_;
  bool is_null_ = false;
};

/// An array with an object for each element, filled by `fill(json_object&, element)`.
auto objects(const auto& elements, auto fill) {
  return mapped{elements, [fill](const auto& x) { return [&fill, &x](json_object& out) { fill(out, x); }; }};
}

/// Returns the JSON of `x`, which may also be a function that fills a `json_object`.
json json_of(const auto& x, const member_names& names = member_names{cluster_roster{}}) {
  return json_object{names}.convert(x);
}

/// Adds the schemas of these values' types to `schemas`.
void add_schemas(json& schemas, const auto&... samples) {
  const member_names names{cluster_roster{}};
  (json_object{names, &schemas}.convert(samples), ...);
}

template <detail::status_type T>
void describe(json_object& out, const T& x) {
  out.set_schema(detail::status_fields<T>::schema);
  detail::for_each_status_field(x, [&](auto field) { out.add(field); });
}

void describe(json_object& out, const node_status& x);
void describe(json_object& out, const diagnosis& x);
void describe(json_object& out, const leader_preference& x);
void describe(json_object& out, const partition_info& x);
void describe(json_object& out, const partition_map& x);
void describe(json_object& out, const operation_info& x);
void describe(json_object& out, const member_info& x, const membership& members, std::string_view health);

/// Returns the milliseconds since the last contact with a member. Unset for this node, and without any contact.
std::optional<std::uint64_t> silence_of(const membership& members, raft_id id);

} // namespace kommander::net
