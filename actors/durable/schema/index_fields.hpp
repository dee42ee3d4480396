/// Finds the fields that a `KOMMANDER_INDEX` names in the shape of its actor.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kommander/detail/durable_type.hpp"

namespace kommander::durable {

struct resolved_field {
  std::string name;                   ///< As declared: "address.city".
  std::vector<std::uint32_t> path;    ///< Its position in each of the nested structs, from 0.
  detail::shape_source key = nullptr; ///< The field's type, or that of its elements.

  /// True for a string or a `ref`.
  [[nodiscard]] bool is_text() const {
    return key().is == detail::shape::form::text || key().is == detail::shape::form::structure;
  }
};

/// Throws a `failure` if a name leads to no stored field.
std::vector<resolved_field> resolve_fields(const detail::index_declaration& index);

/// Equal for two declarations that encode their entries alike, whatever the fields are called and however wide they are.
/// Throws likewise.
std::uint64_t digest_of(const detail::index_declaration& index);

/// True for a field with one entry per element.
bool has_elements(const detail::shape& field) noexcept;

} // namespace kommander::durable
