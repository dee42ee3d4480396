/// File descriptors of this process: their limit, the behaviour when none is left, and syncs. Free of CAF.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace kommander {

/// Opens /dev/null for each closed standard stream. Otherwise a later file or socket gets its number, and output of the
/// process could end up in the log on disk.
void occupy_standard_descriptors();

/// True if the error text `reason` says that the process or the system has no descriptor left.
bool is_lack_of_descriptors(std::string_view reason);

/// True if fewer than `spared` descriptors are free above `descriptor`, the last opened one. The system always assigns
/// the lowest free number. With a limit below 256, the reserve is proportionally smaller.
bool is_among_last_descriptors(int descriptor, std::size_t spared);

/// Gives the socket of a client a number from 1024 on, if the limit leaves room there, and returns it. The low numbers remain
/// for the log, the store, and code that uses `select`.
int with_high_number(int socket);

/// Returns the number of open descriptors, also if none is left.
std::size_t count_open_descriptors();

/// Makes a file or the names in a folder durable. False: `errno` has the cause.
[[nodiscard]] bool sync_path(const std::string& path);

/// Soft limit RLIMIT_NOFILE before and after a change.
struct descriptor_limit {
  std::size_t before = 0;
  std::size_t now = 0;
};

/// Raises the soft limit to `wanted`, but not above the hard limit. Never lowers it.
descriptor_limit raise_descriptor_limit(std::size_t wanted);

} // namespace kommander
