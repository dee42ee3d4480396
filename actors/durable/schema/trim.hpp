/// Unused fields: which defaults allow `detail::trim` to omit a field, and message digests that ignore such fields.
#pragma once

#include <cstdint>
#include <vector>

#include "kommander/detail/durable_type.hpp"

/// Tells which parts of a value are zero or empty.
struct kommander::detail::zero_map {
  bool is_zero = true;
  std::vector<zero_map> parts = {}; ///< For a struct, pair or tuple.

  friend bool operator==(const zero_map&, const zero_map&) = default;
};

namespace kommander::durable {

/// Returns the encoding of a default-constructed struct. Its enums may have unlisted numbers.
bytes default_value(const detail::shape& type);

/// Describes a default-constructed struct. A reader overwrites nested structs, pairs and tuples in place, so their
/// defaults are the `parts` of this result, and not those of their own type: `limits daily{5, 7};`.
/// The result never changes within a process, and the schema check ensures that all processes agree on it.
const detail::zero_map& zero_defaults(const detail::shape& type);

/// Ignores the ranges of integers. If `decode` rejects well-formed data, a newer release has probably widened one.
bool is_well_formed(const detail::shape& type, std::string_view data);

/// Returns the encoding with all fields of this release. Throws the `failure` of `decode`, as `unknown_fields` if the
/// data are well-formed.
bytes with_all_fields(const detail::shape& type, std::string_view data);

/// Returns the numbers of all promises in a valid value.
std::vector<std::uint64_t> promises_in(const detail::shape& type, std::string_view data);

/// Returns the digest that an idempotency key stores. `handler` is null if this release lacks the message.
std::uint64_t message_digest(const detail::durable_handler* handler, const detail::packed& message);

/// True if `digest` belongs to this message, whichever unused fields it had when the digest was stored.
bool matches_digest(const detail::durable_handler* handler, const detail::packed& message, std::uint64_t digest);

} // namespace kommander::durable
