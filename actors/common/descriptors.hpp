/// File descriptor helpers: the process limit, exhaustion, and fsync. Free of CAF.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace kommander {

/// Opens /dev/null for each closed standard stream. Otherwise a later file or socket would reuse its descriptor, and
/// process output could end up in the write-ahead log.
void occupy_standard_descriptors();

/// True if the error message `reason` says that the process or the system is out of file descriptors.
/// Only for RocksDB, which passes on `errno` only as a string.
bool is_out_of_descriptors(std::string_view reason);

/// True if fewer than `reserve` descriptors are free above the most recently opened `descriptor`. The system always
/// assigns the lowest free number. With a limit below 256, the reserve shrinks proportionally.
bool is_near_descriptor_limit(int descriptor, std::size_t reserve);

/// Moves a client socket to a descriptor of 1024 or above, if the limit allows, and returns it. This leaves the low
/// descriptors to the log, the store, and code that uses `select`.
int move_to_high_descriptor(int socket);

/// Returns the number of open descriptors. Works even if they are exhausted.
std::size_t count_open_descriptors();

/// Syncs a file or a directory's entries to disk. On failure, returns false and sets `errno`.
[[nodiscard]] bool sync_path(const std::string& path);

/// Soft limit RLIMIT_NOFILE before and after a change.
struct descriptor_limit {
  std::size_t before = 0;
  std::size_t now = 0;
};

/// Raises the soft limit to `requested`, but not above the hard limit. Never lowers it.
descriptor_limit raise_descriptor_limit(std::size_t requested);

} // namespace kommander
