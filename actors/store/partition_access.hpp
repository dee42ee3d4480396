/// Store operations that span key hashes. They are safe only for a fenced worker, which knows the keys that its
/// partition serves, so they are not part of the public interface.
#pragma once

#include "kommander/store.hpp"

namespace kommander::row_storage {

/// Each deadline is in one of this many indexes, so that a backlog in one does not delay the others. `entry_rows::put`
/// and `serve_deadlines` use queue 0.
inline constexpr std::uint8_t deadline_queues = 8;

/// A row with a deadline in this queue is a *shared row*: it concerns every key of its partition from its own hash upwards.
/// If a split moves only keys above it, the target gets a copy at its first hash, with a unique suffix on the name.
/// Each copy of a copy adds another 12 bytes, and a split fails if a name would exceed `row_name_bytes_max`.
inline constexpr std::uint8_t shared_rows_queue = deadline_queues - 1;

/// A shared row is never due. Its deadline holds a key hash instead, its *limit*, which the store lowers when the keys
/// above leave the partition. So if a merge brings them back, the row's owner can tell that a copy has taken them over.
inline time_span shared_row_limit(std::uint32_t last_hash) noexcept {
  return time_span{last_hash};
}

inline std::uint32_t limit_of_shared_row(time_span deadline) noexcept {
  return static_cast<std::uint32_t>(deadline.count());
}

/// The stored row that a blind write replaces. It must have no deadline.
struct replaced_row {
  std::size_t value_bytes = 0;
  bool listed = false;

  friend bool operator==(const replaced_row&, const replaced_row&) = default;
};

/// The dynamic type of the rows that `store_rules::apply` gets.
class partition_writer : public entry_rows {
public:
  /// Directs all further calls to the rows of another key hash.
  virtual void select(std::uint32_t key_hash) = 0;

  virtual void put_in_queue(row next, std::uint8_t queue) = 0;

  /// Does the same without reading the row that it replaces. `before` is unset if there is none.
  /// If it is wrong, so are the sizes and indexes of the partition, and its next export fails the store.
  /// The rows stay correct, so an operator can request a recount (docs/internals/store.md).
  virtual void put_blind(row next, std::uint8_t queue, std::optional<replaced_row> before) = 0;

  /// Removes a shared row without reading it. A wrong statement has the same consequences.
  virtual void erase_shared_blind(std::string_view name, replaced_row before, std::uint32_t limit) = 0;

protected:
  ~partition_writer() = default;
};

struct deadline_cursor {
  time_span deadline = {};
  std::string row_key = {};

  friend auto operator<=>(const deadline_cursor&, const deadline_cursor&) = default;
};

struct deadline_page {
  std::vector<row> rows;               ///< In deadline order.
  std::optional<deadline_cursor> next; ///< Unset at the end of the queue.
};

/// The dynamic type of the rows that `row_store::read` passes to its reader, and that `partition_rows::of` returns.
class deadline_reader : public key_rows {
public:
  /// Returns a bounded number of rows in `keys` with a deadline before `end`. Even an empty page may have a successor.
  [[nodiscard]] virtual deadline_page scan_deadlines(std::uint8_t queue, hash_range keys, const deadline_cursor& first,
                                                     time_span end) const = 0;

  /// Like `partition_rows::list`, but not a snapshot. It visits every row that stays listed throughout the call.
  virtual std::optional<std::string> list(const name_range& names, hash_range keys, const row_visitor& visit) const = 0;

protected:
  ~deadline_reader() = default;
};

} // namespace kommander::row_storage
