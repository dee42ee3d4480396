/// Decodes an application's values by the types in its stored schema, without its code. Pure.
///
/// A `detail::shape` cannot serve here, because it refers to its parts through functions of the application.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "actors/durable/schema/schema.hpp"
#include "kommander/export.hpp"

namespace kommander::durable {

struct stored_type {
  enum class form : std::uint8_t {
    boolean,
    signed_integer,
    unsigned_integer,
    float32,
    float64,
    text,
    timestamp,
    enumeration,     ///< Its part is the underlying type.
    time_point,      ///< Its part is the type of the count.
    nonzero_default, ///< A field with the type of its part. Only the application knows its default.
    wrapper,         ///< A `ref` or `promise`: a struct that is exported as its only field.
    table,           ///< Its parts are the key and the value, but its bytes are a `table_head`.
    structure,
    tuple,
    optional,
    variant,
    array,
    list, ///< Also a set.
    map,
  };

  struct part {
    std::string name; ///< Empty unless it is a field.
    const stored_type* type = nullptr;
  };

  form is = form::structure;
  std::string name = {}; ///< Of a struct.
  std::vector<part> parts = {};
  std::map<std::string, std::string> enumerators = {}; ///< Names, by their decimal number.
  std::uint64_t array_size = 0;
  std::uint64_t nanos_per_tick = 0; ///< Of a time point.

  [[nodiscard]] export_type column_type() const;
};

/// Parses the types of a schema on demand. The results live as long as this object.
class stored_types {
public:
  explicit stored_types(schema known) : known_{std::move(known)} {}

  [[nodiscard]] const schema& known() const noexcept {
    return known_;
  }

  /// Returns the type of a root's member, such as "request" of "message account.deposit". Null if there is none, or if it is
  /// `void`. Throws `failure` for a type that this release does not know.
  const stored_type* find(const std::string& root, const std::string& member);

private:
  const stored_type& parse(const std::string& text);
  void parse_expression(const std::string& text, stored_type& to);

  schema known_;
  std::map<std::string, stored_type> types_; ///< By their text.
};

struct decoded_value {
  /// One for each column: the fields if these were requested, and otherwise the value itself.
  std::vector<export_value> columns = {};
  std::map<std::size_t, std::uint64_t> table_numbers = {}; ///< By the position of their field.
  /// Fields such as "account.limit" that are null, because the data predate them and their default is not zero.
  std::set<std::string> unknown_defaults = {};
};

/// Decodes a value into one column. Fails if the data do not have this type.
failure_or<decoded_value> decode_as_column(const stored_type& type, std::string_view data);

/// Decodes a struct into a column for each field.
failure_or<decoded_value> decode_as_fields(const stored_type& type, std::string_view data);

/// Decodes the order-preserving encoding of a table's key into one column.
failure_or<decoded_value> decode_table_key(const stored_type& type, std::string_view key);

/// Returns a `std::int64_t` if the number fits.
export_value unsigned_value(std::uint64_t number);

/// Returns RFC 3339 with three decimals, or the number itself outside the years 0 to 9999.
std::string time_text(std::chrono::milliseconds since_1970);

} // namespace kommander::durable
