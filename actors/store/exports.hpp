/// A partition's running exports. A snapshot export reads a fixed state. A range export reads the live rows in one pass
/// and resends those that change behind its cursor. If a scan disagrees with bucket sizes or point lookups, the store
/// fails.
#pragma once

#include <map>
#include <set>

#include "actors/store/slot.hpp"

namespace kommander::row_storage {

/// Memory limit for the keys of changed rows in one range export. The export fails above it.
inline constexpr std::size_t backlog_bytes_max = std::size_t{32} << 20;

/// Adds the writes that lower the limits of the shared rows below `dropped`. They change no size.
void limit_shared_rows(const slot& rows, hash_range dropped, const store_rules& rules, rocksdb::WriteBatch& batch);

class exports {
public:
  /// `size` is the current size of the rows to export, from the bucket sizes. Only a session's first request uses it.
  state_chunk next(const export_state& request, const slot& from, const export_header& header, std::uint64_t size,
                   std::optional<bool> has_dates);
  state_chunk next(const export_range& request, const slot& from, const export_header& header, std::uint64_t size);

  /// Called when a row is changed or removed. `delta` is its change in size, in bytes.
  void on_row_changed(std::string_view row_key, std::int64_t delta);

  void end(std::uint64_t session);

  /// Ends the range exports that overlap `keys`.
  void end_range_exports(hash_range keys);

private:
  struct snapshot_export {
    snapshot_ptr rows;
    export_header header;
    std::uint64_t size = 0;
  };

  /// The shared rows below a range, as of its first fenced part. The source keeps changing them.
  struct shared_copies {
    snapshot_ptr rows; ///< Null if there are no row keys.
    std::vector<std::string> row_keys;
    std::size_t sent = 0; ///< Number of finished row keys.
    std::uint64_t sent_bytes = 0;
  };

  struct range_export {
    hash_range keys;
    std::uint64_t size = 0;             ///< Current size of all rows in `keys`.
    std::string next;                   ///< First row key not yet scanned.
    std::set<std::string> backlog = {}; ///< Row keys before `next` that changed after they were sent.
    std::size_t backlog_bytes = 0;
    std::uint64_t scanned_bytes = 0; ///< Current size of the rows before `next`.
    std::uint64_t parts = 0;
    bytes last_cursor = {};      ///< Cursor of the last request.
    state_chunk last_chunk = {}; ///< Its response, kept for a retry.
    bool was_fenced = false;
    bool has_seen_writes = false;       ///< To any row of the partition.
    std::size_t changes_since_part = 0; ///< Of rows in `keys`.
    shared_copies copies = {};
  };

  static void advance(range_export& state, const export_range& request, const slot& from, const export_header& header);

  std::map<std::uint64_t, snapshot_export> snapshots_;
  std::map<std::uint64_t, range_export> ranges_;
};

} // namespace kommander::row_storage
