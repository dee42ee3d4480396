/// Finds and loads the segment files when a log is opened.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "wal/segment/segment_disk.hpp"
#include "wal/segment/segment_format.hpp"
#include "wal/segment/segment_index.hpp"

namespace kommander {

struct segment {
  file_ptr file;
  segment_format::header header;
  std::uint64_t salt = 0;    ///< Checksum seed at offset 0.
  std::uint64_t size = 0;    ///< Size of the file.
  std::uint64_t end = 0;     ///< End of the last batch.
  std::uint64_t written = 0; ///< High-water mark over the file's lifetime. Syncing beyond it is slower.
  /// Per file chunk, the time until which it is not prefetched again. Protected by the store's lock.
  std::vector<std::chrono::steady_clock::time_point> prefetched_until;
};

using segment_ptr = std::shared_ptr<segment>;

/// Returns the name of segment file `number`.
std::string segment_file_name(const std::string& path, std::uint64_t number);

/// Content of a log.
struct loaded_segments {
  std::deque<segment_ptr> segments; ///< Ascending, without gaps.
  std::vector<segment_ptr> unused;  ///< Files available for recycling.
  segment_index index;
  std::uint64_t next_sequence = 1;    ///< Of the next batch.
  std::uint64_t next_file_number = 1; ///< Number of the next new file.
};

/// Loads the log with id `log` from `path`, ignoring a torn last batch. Invalid records are still indexed. Anything
/// else that is missing or invalid is an error that names the file and offset.
failure_or<loaded_segments> load_segments(segment_disk& disk, const std::string& path, std::uint64_t log);

/// Removes the files of a log whose creation was interrupted. Fails if one of them has content.
failure_or<done> remove_unfinished_segments(segment_disk& disk, const std::string& path);

} // namespace kommander
