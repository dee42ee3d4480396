/// Which indexes a range of keys maintains, and how far each is built (docs/internals/durable-indexes.md).
#pragma once

#include <map>

#include "actors/durable/index/definitions.hpp"
#include "kommander/store.hpp"

namespace kommander::durable {

/// Value of a shared row. It covers the keys from `first_hash` through the row's limit.
struct index_state {
  std::uint32_t first_hash = 0; ///< The row's own hash counts instead, if that is higher.
  index_catalog catalog = {};
  /// By id, the indexes that are not ready: the name of the first record that may lack its entries.
  std::map<std::uint64_t, std::string> backfills = {};
  /// The unique keys whose backfill is complete in all partitions, so that each entry has its claim.
  std::set<std::uint64_t> complete_keys = {};
};
KOMMANDER_FIELDS(index_state, first_hash, catalog, backfills, complete_keys)

struct stored_index_state {
  shared_row_id id;
  hash_range keys; ///< Empty, with `first` above `last`, if a split has taken them all.
  index_state state;

  [[nodiscard]] bool concerns(hash_range others) const noexcept {
    return keys.first <= keys.last && keys.overlaps(others);
  }
};

/// Throws if the row is damaged.
stored_index_state parse_index_state(const row& stored);

/// Returns the state of a range that several rows may cover, as after a merge. It has the newest of their catalogs. An index
/// is built only as far as it is in all of them, and not at all if they leave a gap.
index_state combine(std::vector<stored_index_state> rows, hash_range keys);

/// Returns the state of `keys` for one query. `served` are all keys of the partition.
index_state read_index_state(const partition_rows& rows, hash_range served, hash_range keys);

} // namespace kommander::durable
