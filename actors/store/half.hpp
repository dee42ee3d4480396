/// Reads of a partition's rows. A partition has two halves: one is in use, and a snapshot arrives in the other one.
#pragma once

#include <map>

#include "actors/store/database.hpp"
#include "actors/store/records.hpp"

namespace kommander::row_storage {

/// Receives a place and its row, and returns false to end the walk.
using body_visitor = std::function<bool(std::string_view place, const row_body& body)>;

/// The records with keys that begin with `prefix`. All functions take and return keys without it.
struct half {
  const database& db;
  std::string prefix;

  [[nodiscard]] std::optional<row_body> body_at(std::string_view place) const;

  /// As `database::walk`.
  std::optional<std::string> walk(std::string_view first, std::string_view end, const record_visitor& visit,
                                  const rocksdb::ReadOptions& options = {}) const;

  /// Walks the rows from one place to before another.
  void walk_rows(std::string_view first, std::string_view end, const body_visitor& visit,
                 const rocksdb::ReadOptions& options = {}) const;
};

/// Returns the options of a walk that passes many rows once, and so must not fill the cache.
rocksdb::ReadOptions in_bulk();

/// Returns the first place of these names, and the first one after them.
std::pair<std::string, std::string> places_of(std::uint32_t key_hash, const name_range& names);

class key_reader final : public key_rows {
public:
  key_reader(const half& from, std::uint32_t key_hash) : from_{from}, key_hash_{key_hash} {}

  [[nodiscard]] std::optional<row> get(std::string_view name) const override;
  void scan(const name_range& names, const row_visitor& visit) const override;

private:
  const half& from_;
  std::uint32_t key_hash_;
};

/// Maximum number of other rows that one `list` passes over. It ends only between two names.
inline constexpr std::size_t passed_rows_max = 10'000;

class partition_reader final : public partition_rows {
public:
  partition_reader(const half& from, hash_range keys, std::function<row_counts()> count)
    : from_{from},
      keys_{keys},
      count_{std::move(count)} {}

  [[nodiscard]] const key_rows& of(const request_key& key) const override;
  std::optional<std::string> list(const name_range& names, hash_range keys, const row_visitor& visit) const override;

  [[nodiscard]] row_counts counts() const override {
    return count_();
  }

private:
  const half& from_;
  hash_range keys_;
  std::function<row_counts()> count_;
  mutable std::map<std::uint32_t, key_reader> readers_;
};

} // namespace kommander::row_storage
