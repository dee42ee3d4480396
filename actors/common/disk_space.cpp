#include "actors/common/disk_space.hpp"

#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace kommander {

wal_space measure_disk(const std::string& directory) {
  struct statvfs found {};
  if (::statvfs(directory.c_str(), &found) != 0)
    return {directory, 0, 0, 0};
  std::uint64_t unit = found.f_frsize;
  std::uint64_t available = found.f_bavail * unit;
  return {directory, (found.f_blocks - found.f_bfree) * unit + available, available, available};
}

bool is_low_on_space(const wal_space& space) noexcept {
  return std::min(space.free_bytes, space.available_bytes) < std::min(space.disk_bytes / 4, std::uint64_t{4} << 30);
}

std::uint64_t reclaim_threshold(const wal_space& space) noexcept {
  return std::max(space.free_bytes / 4, std::uint64_t{1} << 20);
}

bool is_out_of_space(const failure& error) {
  auto mentions = [&error](const char* cause) { return error.message.contains(cause); };
  return error.code == status::disk_full
         || (error.code == status::storage_failed
             && (mentions(std::strerror(ENOSPC)) || mentions(std::strerror(EDQUOT))
                 || mentions("database or disk is full")));
}

} // namespace kommander
