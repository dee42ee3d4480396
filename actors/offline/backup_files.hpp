/// Streaming readers for a partition's two backup files.
#pragma once

#include <cstdint>
#include <exception>
#include <fstream>
#include <functional>
#include <optional>
#include <string>

#include "actors/replicated/replicated_state.hpp"
#include "kommander/backup.hpp"

namespace kommander {

/// Length and digest of a file.
struct file_digest {
  std::uint64_t bytes = 0;
  std::string hash; ///< XXH3-128 in hexadecimal digits.

  friend bool operator==(const file_digest&, const file_digest&) = default;
};

/// Opens a regular file. A pipe would block, and a device may never end.
failure_or<std::ifstream> open_regular_file(const std::string& path);

/// Passes the first `bytes_max` bytes of a file to `visit`, in pieces. Returns their number.
failure_or<std::uint64_t> read_pieces(const std::string& path, std::uint64_t bytes_max,
                                      const std::function<void(std::string_view)>& visit);

failure_or<file_digest> digest_of(const std::string& path, std::uint64_t bytes_max = UINT64_MAX);

/// Returns the error for a file that contradicts itself or the manifest.
failure damaged_file(const std::string& path, const std::string& reason);

/// Returns the partition of a backup file. Unset for any other name, which could escape the directory.
std::optional<partition_id> partition_of_file(const std::string& name);

/// Runs `work` on a backup and converts exceptions, such as path errors or out of memory, into failures.
template <class F>
auto catch_backup_errors(const std::string& directory, F work) -> decltype(work()) {
  try {
    return work();
  } catch (const std::exception& error) {
    return failure{status::storage_failed, "the backup in " + directory + " cannot be used: " + error.what()};
  }
}

/// A partition's exported state: the library's replicated state, followed by the state machine's data.
class state_file {
public:
  /// Unset if there is no such file.
  static failure_or<std::optional<state_file>> open(const std::string& path);

  replicated_state library;
  std::uint64_t library_bytes = 0; ///< Position of the state machine's data in the file.
  std::uint64_t machine_bytes = 0; ///< Size of the state machine's data.

  /// Returns the next bytes of the state machine's data, at most `bytes_max`.
  failure_or<bytes> read(std::size_t bytes_max);

  /// Reads the state machine's data and checks a row store export against its totals. Returns false for an export
  /// without totals, as written by release 0.9.0. Other state machines' data is opaque and always passes.
  failure_or<bool> verify();

private:
  std::string path_;
  std::ifstream file_;
};

/// What `verify_state_file` has found.
struct verified_state {
  file_digest digest;
  std::uint64_t library_bytes = 0; ///< A file that is cut off here still tells all but the state machine's data.
  bool has_row_totals = true;      ///< See `state_file::verify`.
};

failure_or<verified_state> verify_state_file(const std::string& path);

/// Where reading a log file ends.
struct log_limit {
  std::uint64_t bytes = UINT64_MAX;        ///< Later lines may be incomplete.
  std::uint64_t milliseconds = UINT64_MAX; ///< Reading ends before the first entry with a later time.
};

/// Passes each entry to `visit`, which may abort with an error. Indexes must be consecutive, starting at `first`.
/// Returns the size of the visited lines.
failure_or<std::uint64_t> read_log_file(const std::string& path, log_index first, const log_limit& limit,
                                        const std::function<failure_or<done>(entry&&)>& visit);

} // namespace kommander
