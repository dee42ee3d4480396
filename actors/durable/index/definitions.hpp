/// The indexes of a cluster, and the entries that a state has in them (docs/internals/durable-indexes.md). Pure functions.
#pragma once

#include <set>

#include "actors/durable/storage/actor_rows.hpp"

namespace kommander::durable {

/// Name of the metadata value with the `index_catalog`.
inline constexpr const char* index_catalog_key = "durable.indexes";

/// The distinct values of one field, encoded like table keys, in ascending order.
using field_values = std::vector<std::string>;

struct index_field {
  std::vector<std::uint32_t> path; ///< See `resolved_field`.
  /// For a state that lacks the field. All releases must agree on that, even those that do not know its default.
  field_values defaults = {};
  bool is_text = false; ///< True for a string or a `ref`.
};
KOMMANDER_FIELDS(index_field, path, defaults, is_text)

struct index_definition {
  std::uint64_t id = 0; ///< The version of the catalog that has added it. 0 outside a catalog.
  std::string type;
  std::string name;
  std::uint64_t digest = 0; ///< See `digest_of`.
  std::vector<index_field> fields = {};
  bool is_unique = false;

  /// True for a unique key whose claims may disagree with the states, since a salvage has cut the partitions at different times.
  [[nodiscard]] bool needs_rebuild(millis salvage_time) const noexcept {
    return is_unique && salvage_time > millis{0} && time_of(hlc_timestamp{id}) <= salvage_time;
  }

  /// Returns "article.by_tag".
  [[nodiscard]] std::string full_name() const {
    return type + '.' + name;
  }
};
KOMMANDER_FIELDS(index_definition, id, type, name, digest, fields, is_unique)

struct index_catalog {
  /// A log clock reading, so that it also rises across a salvage that has lost the latest catalog. 0 before the first index.
  std::uint64_t version = 0;
  std::vector<index_definition> indexes = {};

  /// These return null if there is no such index.
  [[nodiscard]] const index_definition* find(std::uint64_t id) const noexcept;
  [[nodiscard]] const index_definition* find(std::string_view type, std::string_view name) const noexcept;
};
KOMMANDER_FIELDS(index_catalog, version, indexes)

using index_catalog_ptr = std::shared_ptr<const index_catalog>;

/// Returns the indexes that a release declares. Throws a `failure` if one is invalid.
std::vector<index_definition> define_indexes(const std::vector<detail::durable_type>& types);

/// Returns the catalog with the `declared` indexes, and without the `retired` ones. All others stay, because a newer release
/// may need them. One that `needs_rebuild` gets a new id. The version is the same if nothing has changed, and otherwise at least `now`.
index_catalog apply_release(index_catalog current, const std::vector<index_definition>& declared,
                            const std::set<std::string>& retired_names, hlc_timestamp now, millis salvage_time = {});

// -- entries ----------------------------------------------------------------------------------------------------------

/// Returns the values of each field in an encoded state. Fails if this release cannot read that far.
failure_or<std::vector<field_values>> values_of(const index_definition& index, const detail::shape& type,
                                                const bytes& state);

/// Returns the names of the rows for all combinations of the values, in ascending order. Fails beyond a limit.
failure_or<std::vector<std::string>> entries_of(const index_definition& index, const std::string& actor,
                                                const std::vector<field_values>& values);

/// Both steps in one.
failure_or<std::vector<std::string>> entries_of(const index_definition& index, const std::string& actor,
                                                const detail::shape& type, const bytes& state);

/// Returns the changes that keep an index in step with a state. Fails if a state is unreadable, or the new entries exceed
/// a limit.
failure_or<std::vector<row_change>> index_changes(const index_definition& index, const std::string& actor,
                                                  const detail::shape& type, const std::optional<bytes>& before,
                                                  const bytes& after);

/// Returns what must change in the claims along with these rows of an actor.
std::vector<claim_change> claim_changes(const index_catalog& catalog, const change_map& changes);

/// Returns the prefix of the rows of an index. The rest of such a name is a *position*: the values and the actor's name.
std::string prefix_of(const index_definition& index, row_kind kind = row_kind::index_entry);

/// Returns the name of the actor at a position.
std::string_view actor_at(std::string_view position);

/// Returns the lowest name above all that begin with `prefix`, or an empty string if there is none.
std::string end_of_prefix(std::string prefix);

} // namespace kommander::durable
