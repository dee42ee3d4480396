/// Reads a partition's rows. A partition has two slots: one is active, and the other receives incoming snapshots.
#pragma once

#include <map>

#include "actors/store/database.hpp"
#include "actors/store/partition_access.hpp"
#include "actors/store/records.hpp"

namespace kommander::row_storage {

/// Called with each row key and row. Returns false to stop iterating.
using body_visitor = std::function<bool(std::string_view row_key, const row_body& body)>;

/// The records whose keys start with `prefix`. All functions take and return keys without it.
struct slot {
  const database& db;
  std::string prefix;

  [[nodiscard]] std::optional<row_body> read_row_body(std::string_view row_key) const;

  /// `database::iterate` within this slot.
  std::optional<std::string> iterate(std::string_view first, std::string_view end, const record_visitor& visit,
                                     const rocksdb::ReadOptions& options = {}) const;

  /// Visits the rows with row keys in [`first`, `end`).
  void iterate_rows(std::string_view first, std::string_view end, const body_visitor& visit,
                    const rocksdb::ReadOptions& options = {}) const;

  /// The same two in descending order.
  void iterate_in_reverse(std::string_view first, std::string_view end, const record_visitor& visit) const;
  void iterate_rows_in_reverse(std::string_view first, std::string_view end, const body_visitor& visit) const;
};

/// Options for reading many rows once, without filling the cache.
rocksdb::ReadOptions bulk_read_options();

/// Returns the half-open range of row keys for these names.
std::pair<std::string, std::string> row_key_range(std::uint32_t key_hash, const name_range& names);

class key_reader final : public deadline_reader {
public:
  key_reader(const slot& from, std::uint32_t key_hash) : slot_{from}, key_hash_{key_hash} {}

  [[nodiscard]] std::optional<row> get(std::string_view name) const override;
  void scan(const name_range& names, const row_visitor& visit) const override;
  [[nodiscard]] deadline_page scan_deadlines(std::uint8_t queue, hash_range keys, const deadline_cursor& first,
                                             time_span end) const override;
  std::optional<std::string> list(const name_range& names, hash_range keys, const row_visitor& visit) const override;

private:
  const slot& slot_;
  std::uint32_t key_hash_;
};

/// Maximum number of non-matching rows that one `list` skips. It stops only between two names.
inline constexpr std::size_t skipped_rows_max = 10'000;

class partition_reader final : public partition_rows {
public:
  partition_reader(const slot& from, hash_range keys, std::function<row_counts()> count)
    : slot_{from},
      keys_{keys},
      count_rows_{std::move(count)} {}

  [[nodiscard]] const key_rows& of(const request_key& key) const override;
  std::optional<std::string> list(const name_range& names, hash_range keys, const row_visitor& visit) const override;

  [[nodiscard]] row_counts counts() const override {
    return count_rows_();
  }

private:
  const slot& slot_;
  hash_range keys_;
  std::function<row_counts()> count_rows_;
  mutable std::map<std::uint32_t, key_reader> readers_;
};

} // namespace kommander::row_storage
