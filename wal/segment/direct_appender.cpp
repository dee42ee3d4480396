#include "wal/segment/direct_appender.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

namespace kommander {

namespace {

/// Large enough to contain an aligned buffer. The rest is never touched, so it takes no memory.
constexpr std::size_t mapping_bytes = 2 * direct_appender::buffer_bytes;

} // namespace

direct_appender::~direct_appender() {
  if (mapping_ != nullptr)
    ::munmap(mapping_, mapping_bytes);
}

void direct_appender::open(const segment& target) {
  file_ptr file;
  if (target.size % direct_block_bytes != 0 || disk_.open_direct(*target.file, file) != 0 || !map_buffer())
    return;
  auto rest = static_cast<std::size_t>(target.end % direct_block_bytes);
  offset_ = target.end - rest;
  if (disk_.read(*target.file, offset_, rest, last_block_) == 0 && last_block_.size() == rest)
    file_ = std::move(file);
}

bool direct_appender::map_buffer() noexcept {
  if (mapping_ != nullptr)
    return true;
  auto size = mapping_bytes;
  auto* memory = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED)
    return false;
  mapping_ = memory;
  buffer_ = static_cast<char*>(std::align(buffer_bytes, buffer_bytes, memory, size));
  ::madvise(buffer_, buffer_bytes, MADV_HUGEPAGE); // best effort: small pages are merely slower
  return true;
}

int direct_appender::append(std::span<const iovec> parts, std::size_t zeros) {
  buffer_used_bytes_ = last_block_.copy(buffer_, last_block_.size());
  zeroed_from_offset_ = std::max(zeroed_from_offset_, buffer_used_bytes_);
  for (const auto& part : parts)
    if (auto error = put(static_cast<const char*>(part.iov_base), part.iov_len); error != 0)
      return error;
  auto rest = buffer_used_bytes_ % direct_block_bytes;
  last_block_.assign(buffer_ + buffer_used_bytes_ - rest, rest);
  auto next_offset = offset_ + buffer_used_bytes_ - rest;
  auto blocks = (rest + zeros + direct_block_bytes - 1) / direct_block_bytes;
  auto error = put(nullptr, blocks * direct_block_bytes - rest);
  if (error == 0)
    error = flush();
  offset_ = next_offset;
  return error;
}

/// Adds `content`, or zeros if it is null, to the buffer, and flushes on overflow.
int direct_appender::put(const char* content, std::size_t size) {
  for (std::size_t taken = 0; taken < size;) {
    if (auto error = buffer_used_bytes_ == buffer_bytes ? flush() : 0; error != 0)
      return error;
    auto step = std::min(size - taken, buffer_bytes - buffer_used_bytes_);
    if (content != nullptr) {
      std::memcpy(buffer_ + buffer_used_bytes_, content + taken, step);
      zeroed_from_offset_ = std::max(zeroed_from_offset_, buffer_used_bytes_ + step);
    } else if (buffer_used_bytes_ + step < zeroed_from_offset_) {
      std::memset(buffer_ + buffer_used_bytes_, 0, step);
    } else if (buffer_used_bytes_ < zeroed_from_offset_) {
      std::memset(buffer_ + buffer_used_bytes_, 0,
                  std::exchange(zeroed_from_offset_, buffer_used_bytes_) - buffer_used_bytes_);
    }
    buffer_used_bytes_ += step;
    taken += step;
  }
  return 0;
}

int direct_appender::flush() {
  iovec all{buffer_, buffer_used_bytes_};
  auto error = disk_.write(*file_, {&all, 1}, offset_);
  offset_ += std::exchange(buffer_used_bytes_, 0);
  return error;
}

} // namespace kommander
