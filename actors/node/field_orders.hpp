/// The position of each field in the structs that a cluster's releases have encoded. Pure.
///
/// The encoding has no names, so after a release has reordered a field list, stored entries would decode without an error,
/// and mean something else. Durable actors have a full schema instead.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "kommander/encoding.hpp"

namespace kommander {

class field_orders {
public:
  /// Key in the cluster metadata, and of a node's copy in its log.
  static constexpr const char* name = "field_orders";

  /// Returns those of the application's structs in the list.
  static field_orders of_program(const detail::encoded_struct* first);

  /// Adds these fields to a stored record, which may be empty. Fails if the record has one of them at another position.
  [[nodiscard]] failure_or<bytes> add_to(const bytes& stored) const;

private:
  using positions = std::map<std::string, std::uint32_t>; ///< By a field's first name, from 1.

  std::map<std::string, positions> structs_; ///< By stored name. Namespaces are added if that is ambiguous.
};

} // namespace kommander
