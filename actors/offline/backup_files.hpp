/// Streaming readers for a partition's two backup files.
#pragma once

#include <cstdint>
#include <fstream>
#include <functional>
#include <optional>
#include <string>

#include "actors/replicated/replicated_state.hpp"
#include "kommander/raft.hpp"

namespace kommander {

/// Length and digest of a file.
struct file_digest {
  std::uint64_t bytes = 0;
  std::string hash; ///< XXH3-128 in hexadecimal digits.

  friend bool operator==(const file_digest&, const file_digest&) = default;
};

/// Opens a regular file. A pipe would block, and a device may never end.
failure_or<std::ifstream> open_regular_file(const std::string& path);

failure_or<file_digest> digest_of(const std::string& path);

/// A partition's exported state: the library's replicated state, followed by the state machine's data.
class state_file {
public:
  /// Unset if there is no such file.
  static failure_or<std::optional<state_file>> open(const std::string& path);

  replicated_state library;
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

/// Passes each entry to `visit`, which may abort with an error. Indexes must be consecutive, starting at `first`.
failure_or<done> read_log_file(const std::string& path, log_index first,
                               const std::function<failure_or<done>(entry&&)>& visit);

} // namespace kommander
