/// Staging rows as the store has them (docs/internals/durable-staging.md): which keys they cover, and how queries see their messages.
#pragma once

#include "actors/durable/storage/actor_rows.hpp"
#include "actors/store/partition_access.hpp"

namespace kommander::durable {

/// Returns the keys whose rows in a staging row are valid. Any others belong to a copy, which a split has made.
hash_range keys_of_staging_row(const row& stored);

/// Returns the outbox rows that a running processor has staged, which are all at its first hash.
change_map read_staged_messages(const key_rows& at_first_hash, hash_range keys);

/// A partition's open messages, for one query.
class outbox_view {
public:
  /// It may leave out the staged messages with a number above `newest`.
  outbox_view(const partition_rows& rows, hash_range keys, std::uint64_t newest = UINT64_MAX);

  [[nodiscard]] bool contains(const receipt_check& message) const;

  /// Returns the partition's counts as if the staged messages had been spilled.
  [[nodiscard]] row_counts counts() const;

  [[nodiscard]] const change_map& staged() const noexcept {
    return staged_;
  }

private:
  const partition_rows& rows_;
  row_counts counts_;
  change_map staged_;
  std::uint64_t oldest_staged_ = UINT64_MAX;
  bool has_stored_ = false; ///< False if there is no outbox row, which saves each check a read.
};

/// One actor's rows, whose scans also yield its staged messages.
class rows_with_staged final : public key_rows {
public:
  rows_with_staged(const key_rows& stored, const change_map& staged) : stored_{stored}, staged_{staged} {}

  [[nodiscard]] std::optional<row> get(std::string_view name) const override;
  void scan(const name_range& names, const row_visitor& visit) const override;

private:
  const key_rows& stored_;
  const change_map& staged_;
};

} // namespace kommander::durable
