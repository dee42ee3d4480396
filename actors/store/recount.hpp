/// Recomputes what a partition derives from its rows, when an operator asks for it (docs/internals/store.md).
#pragma once

#include <set>

#include "actors/store/size_histogram.hpp"
#include "actors/store/slot.hpp"

namespace kommander::row_storage {

/// Throws `store_failure` unless a scan has found the recorded number of bytes.
void require_recorded_size(partition_id id, std::uint64_t scanned, std::uint64_t recorded);

/// Deletes the files `recount-ID` in the store's directory, and returns the stored partitions that they name.
std::set<partition_id> take_recount_requests(const database& db);

struct recount_result {
  size_histogram sizes;
  std::uint64_t rows = 0;
  std::uint64_t digest = 0;           ///< Sum of `record_digest` over the rows.
  std::uint64_t added_index_keys = 0; ///< For listed rows that had none.
};

/// Reads all rows, and writes the keys that the name index lacks.
recount_result count_and_index_rows(database& db, const slot& from, const store_rules& rules);

/// Logs how the result differs from the recorded sizes.
void log_recount(partition_id id, log_index at, const size_histogram& recorded, const recount_result& found);

} // namespace kommander::row_storage
