#include "wal/segment/segment_disk.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "actors/common/disk_space.hpp"

namespace kommander {

namespace {

/// Some file systems accept `O_DIRECT`, and then reject or emulate the writes. Linux tells the difference since 6.1.
bool supports_direct_writes([[maybe_unused]] const open_file& file) noexcept {
#ifdef STATX_DIOALIGN
  struct statx found {};
  auto fits = [](std::size_t unit) { return unit != 0 && direct_block_bytes % unit == 0; };
  return ::statx(file.descriptor(), "", AT_EMPTY_PATH, STATX_DIOALIGN, &found) == 0
         && (found.stx_mask & STATX_DIOALIGN) != 0 && fits(found.stx_dio_offset_align) && fits(found.stx_dio_mem_align);
#else
  return false;
#endif
}

} // namespace

open_file::~open_file() {
  ::close(descriptor_);
}

int segment_disk::open(const std::string& path, bool is_new, file_ptr& file) {
  auto descriptor = ::open(path.c_str(), O_RDWR | O_CLOEXEC | (is_new ? O_CREAT | O_EXCL : 0), 0600);
  if (descriptor < 0)
    return errno;
  file = std::make_shared<open_file>(path, descriptor);
  return 0;
}

int segment_disk::open_direct(const open_file& file, file_ptr& direct) {
  if (!supports_direct_writes(file))
    return EOPNOTSUPP;
  // Reopen by descriptor, because the path may refer to another file by now.
  auto name = "/proc/thread-self/fd/" + std::to_string(file.descriptor());
  auto descriptor = ::open(name.c_str(), O_WRONLY | O_CLOEXEC | O_DIRECT);
  if (descriptor < 0)
    return errno;
  direct = std::make_shared<open_file>(file.path(), descriptor);
  return 0;
}

int segment_disk::allocate(const open_file& file, std::uint64_t size) {
  auto length = static_cast<off_t>(size);
  auto failed = -1;
  do
    failed = ::fallocate(file.descriptor(), 0, 0, length);
  while (failed != 0 && errno == EINTR);
  if (failed == 0)
    return 0;
  if (errno != EOPNOTSUPP)
    return errno;
  return ::ftruncate(file.descriptor(), length) == 0 ? 0 : errno; // some network file systems reserve nothing
}

int segment_disk::write(const open_file& file, std::span<iovec> parts, std::uint64_t offset) {
  while (!parts.empty()) {
    auto written =
      ::pwritev(file.descriptor(), parts.data(), static_cast<int>(parts.size()), static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR)
      continue;
    if (written <= 0)
      return written < 0 ? errno : EIO;
    offset += static_cast<std::uint64_t>(written);
    for (auto rest = static_cast<std::size_t>(written); !parts.empty();) {
      auto& next = parts.front();
      if (rest < next.iov_len) {
        next.iov_base = static_cast<char*>(next.iov_base) + rest;
        next.iov_len -= rest;
        break;
      }
      rest -= next.iov_len;
      parts = parts.subspan(1);
    }
  }
  return 0;
}

int segment_disk::sync(const open_file& file) {
  return ::fdatasync(file.descriptor()) == 0 ? 0 : errno;
}

int segment_disk::read(const open_file& file, std::uint64_t offset, std::size_t size, std::string& into) {
  into.resize(size);
  std::size_t filled = 0;
  while (filled < size) {
    auto got = ::pread(file.descriptor(), into.data() + filled, size - filled, static_cast<off_t>(offset + filled));
    if (got < 0 && errno == EINTR)
      continue;
    if (got < 0)
      return errno;
    if (got == 0)
      break;
    filled += static_cast<std::size_t>(got);
  }
  into.resize(filled);
  return 0;
}

int segment_disk::prefetch(const open_file& file, std::uint64_t offset, std::size_t size) {
  return ::posix_fadvise(file.descriptor(), static_cast<off_t>(offset), static_cast<off_t>(size), POSIX_FADV_WILLNEED);
}

int segment_disk::rename(const std::string& from, const std::string& to) {
  return std::rename(from.c_str(), to.c_str()) == 0 ? 0 : errno;
}

int segment_disk::remove(const std::string& path) {
  return ::unlink(path.c_str()) == 0 ? 0 : errno;
}

wal_space segment_disk::space(const std::string& path) {
  return measure_disk(path);
}

failure disk_failure(const std::string& file, const std::string& action, int error) {
  return {status::storage_failed, "the log file '" + file + "' cannot be " + action + ": " + std::strerror(error)};
}

bool is_disk_full_errno(int error) noexcept {
  return error == ENOSPC || error == EDQUOT;
}

std::uint64_t end_of_data(const open_file& file) noexcept {
  for (off_t end = 0; end >= 0;) {
    auto data = ::lseek(file.descriptor(), end, SEEK_DATA);
    if (data < 0)
      return errno == ENXIO ? static_cast<std::uint64_t>(end) : UINT64_MAX;
    end = ::lseek(file.descriptor(), data, SEEK_HOLE);
    if (end <= data)
      break;
  }
  return UINT64_MAX;
}

failure_or<std::string_view> buffered_file_reader::view(std::uint64_t offset, std::size_t size) {
  if (offset < buffer_file_offset_ || offset + size > buffer_file_offset_ + content_.size()) {
    auto step = std::clamp(2 * content_.size(), read_ahead_bytes_min, read_ahead_bytes_max);
    auto end = buffer_file_offset_ + content_.size();
    auto gap =
      offset > end && offset - end < content_.size() ? offset - end : 0; // a seek would stop the kernel's read-ahead
    if (auto error = disk_.read(*file_, offset - gap, std::max<std::size_t>(gap + size, step), content_); error != 0) {
      content_.clear();
      return disk_failure(file_->path(), "read", error);
    }
    buffer_file_offset_ = offset - gap;
  }
  auto from = static_cast<std::size_t>(offset - buffer_file_offset_);
  return std::string_view{content_}.substr(std::min(from, content_.size()), size);
}

} // namespace kommander
