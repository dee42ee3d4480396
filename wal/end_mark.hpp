/// The `end-mark` file counts a log's durable writes. A log with fewer writes has lost its tail.
///
/// The log alone cannot tell a lost tail from a torn write. The mark is updated after each write's sync, so it is never
/// ahead of a disk that honours syncs. The mark itself is synced only after a metadata write and on close. It is thus
/// exact after a shutdown or a process crash, but may lag by seconds after a power failure.
///
///   file := XXH3-64 of the rest     8 bytes; numbers are little-endian
///           written                 8 bytes: number of the last durable write
///           metadata_written        8 bytes: number of the last write of node metadata
///           may_include_metadata              8 bytes: 1 if the loss in `evidence` includes such a write, else 0
///           evidence                224 bytes: description of a known loss, padded with zeros
#pragma once

#include <cstdint>
#include <mutex>
#include <string>

#include "kommander/wal.hpp"

namespace kommander {

inline constexpr const char* end_mark_file = "end-mark";

/// Thread-safe.
class end_mark {
public:
  /// State of a log that has just been opened.
  struct opened_log {
    bool is_new = false;
    std::uint64_t written = 0;   ///< Number of its last write.
    std::string evidence = {};   ///< Evidence of a loss that the log itself has found, if any.
    bool loses_only_tail = true; ///< True if a loss can only affect the most recent writes.
  };

  end_mark() = default;
  end_mark(const end_mark&) = delete;
  end_mark& operator=(const end_mark&) = delete;
  ~end_mark();

  /// Compares the log in `directory` with its mark, and persists any loss. A missing or invalid mark proves nothing.
  failure_or<done> open(const std::string& directory, const opened_log& log);

  /// Call after write `written` is synced. Errors in writing the mark are reported only for metadata writes.
  failure_or<done> advance(std::uint64_t written, bool is_metadata);

  [[nodiscard]] tail_loss loss() const;
  failure_or<done> clear_loss();
  [[nodiscard]] log_fingerprint fingerprint() const;

private:
  bool load();
  failure_or<done> store(bool syncs);

  mutable std::mutex mutex_; ///< Protects all fields.
  std::string directory_;
  int file_ = -1;
  std::uint64_t last_write_number_ = 0;
  std::uint64_t last_metadata_write_ = 0;
  tail_loss loss_;
};

} // namespace kommander
