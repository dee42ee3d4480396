/// Running exports of one partition. A snapshot reads a fixed state. A range reads the present rows in one pass, and repeats
/// those that change behind its cursor. An export whose scan does not match the bucket sizes or point lookups fails the store.
#pragma once

#include <map>
#include <set>

#include "actors/store/half.hpp"

namespace kommander::row_storage {

/// Maximum memory for the names of changed rows, in one export of a range. Above it, the export fails.
inline constexpr std::size_t backlog_bytes_max = std::size_t{32} << 20;

class exports {
public:
  /// `size`: the present size of the rows to export, from the bucket sizes. Only the first request of a session uses it.
  state_chunk next(const export_state& request, const half& from, const export_header& header, std::uint64_t size);
  state_chunk next(const export_range& request, const half& from, const export_header& header, std::uint64_t size);

  /// Notes the change or the removal of a row, and by how many bytes it has grown.
  void note(std::string_view place, std::int64_t growth);

  void end(std::uint64_t session);

  /// Ends the exports of ranges with any of these keys.
  void end_ranges(hash_range keys);

private:
  struct snapshot_export {
    snapshot_ptr rows;
    export_header header;
    std::uint64_t size = 0;
  };

  struct range_export {
    hash_range keys;
    std::uint64_t size = 0;             ///< Present size of all rows of `keys`.
    std::string next;                   ///< First place that the pass has not read.
    std::set<std::string> backlog = {}; ///< Places before `next` that have changed since their part.
    std::size_t backlog_bytes = 0;
    std::uint64_t passed = 0; ///< Present size of the rows before `next`.
    std::uint64_t parts = 0;
    bytes asked = {};       ///< Cursor of the last request.
    state_chunk given = {}; ///< Its answer, for a repetition.
    bool was_fenced = false;
  };

  static void advance(range_export& own, const export_range& request, const half& from, const export_header& header);

  std::map<std::uint64_t, snapshot_export> snapshots_;
  std::map<std::uint64_t, range_export> ranges_;
};

} // namespace kommander::row_storage
