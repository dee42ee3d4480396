/// Appends batches to a segment without the page cache (`O_DIRECT`). The disk reads them from one piece of memory, and a
/// busy log does not push the application's files out of the cache. The caller still syncs the file.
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
  /// Maximum size of one write. It is the size of a huge page, so the disk gets few pieces.
  static constexpr std::size_t buffer_bytes = std::size_t{2} << 20;

  explicit direct_appender(segment_disk& disk) noexcept : disk_{disk} {}
  direct_appender(const direct_appender&) = delete;
  direct_appender& operator=(const direct_appender&) = delete;
  ~direct_appender();

  /// Continues at the end of `target`, which must be synced. If the system does not allow that, `is_open` stays false.
  void open(const segment& target);

  void close() noexcept {
    file_.reset();
  }

  [[nodiscard]] bool is_open() const noexcept {
    return file_ != nullptr;
  }

  /// Writes `parts`, and at least `zeros` zeros behind them. The next call continues at the end of `parts`. Returns 0 or
  /// the `errno` of a failure, after which no call may follow.
  int append(std::span<const iovec> parts, std::size_t zeros);

private:
  bool map_buffer() noexcept;
  int put(const char* content, std::size_t size);
  int flush();

  segment_disk& disk_;
  file_ptr file_;
  void* mapping_ = nullptr; ///< Null until the first use, so a quiet log has no buffer.
  char* buffer_ = nullptr;  ///< Aligned part of the mapping.
  std::size_t filled_ = 0;
  std::size_t zeros_from_ = 0; ///< The rest of the buffer has only zeros, so `put` need not write them.
  std::uint64_t offset_ = 0;   ///< Position of the buffer in the file.
  std::string last_block_;     ///< Bytes of the last batches in their incomplete block.
};

} // namespace kommander
