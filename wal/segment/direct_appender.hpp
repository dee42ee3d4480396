/// Appends batches to a segment with `O_DIRECT`. The disk reads them from one contiguous buffer, and a busy log does
/// not evict the application's files from the page cache. The caller must still sync the file.
///
/// Each write consists of whole blocks: the unchanged end of the last batch, the new batch, and zeros.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "wal/segment/segment_files.hpp"

namespace kommander {

class direct_appender {
public:
  /// Maximum size of one write: one huge page, so that the I/O is barely fragmented.
  static constexpr std::size_t buffer_bytes = std::size_t{2} << 20;

  explicit direct_appender(segment_disk& disk) noexcept : disk_{disk} {}
  direct_appender(const direct_appender&) = delete;
  direct_appender& operator=(const direct_appender&) = delete;
  ~direct_appender();

  /// Starts appending to `target`, which must be synced. If direct I/O is unavailable, `is_open` stays false.
  void open(const segment& target);

  void close() noexcept {
    file_.reset();
  }

  [[nodiscard]] bool is_open() const noexcept {
    return file_ != nullptr;
  }

  /// Writes `parts` followed by at least `zeros` zero bytes. The next call continues at the end of `parts`. Returns 0
  /// or an `errno`; no further call is allowed after an error.
  int append(std::span<const iovec> parts, std::size_t zeros);

private:
  bool map_buffer() noexcept;
  int put(const char* content, std::size_t size);
  int flush();

  segment_disk& disk_;
  file_ptr file_;
  void* mapping_ = nullptr; ///< Mapped on first use, so a quiet log has no buffer.
  char* buffer_ = nullptr;  ///< Aligned part of the mapping.
  std::size_t buffer_used_bytes_ = 0;
  std::size_t zeroed_from_offset_ = 0; ///< The buffer is already zero from here on, so `put` need not clear it.
  std::uint64_t offset_ = 0;           ///< File offset of the buffer.
  std::string last_block_;             ///< Content of the partially filled last block.
};

} // namespace kommander
