/// Uses RocksDB's checksums to find corruption in files that no request reads.
///
/// `DB::VerifyFileChecksums` reads a whole database in one call, which can be neither paced nor interrupted. So the scrub
/// makes the same comparison for one file at a time.
#pragma once

#include <rocksdb/db.h>

#include <chrono>
#include <optional>
#include <string>

namespace kommander::row_storage {

/// Time before each pass over all files.
inline constexpr std::chrono::seconds scrub_pass_delay{30};

/// Average read rate within a pass: 337 GiB a day.
inline constexpr std::uint64_t scrub_bytes_per_second = std::uint64_t{4} << 20;

class scrubber {
public:
  struct progress {
    rocksdb::Status outcome;
    std::uint64_t bytes = 0;
  };

  /// Returns a scrubber whose first pass skips no file.
  static scrubber for_all_files() {
    scrubber result;
    result.is_pass_running_ = true;
    return result;
  }

  /// Verifies the next file. Unset at the end of a pass; the next call starts another.
  std::optional<progress> step(rocksdb::DB& db);

private:
  progress read_values(rocksdb::DB& db);

  bool is_pass_running_ = false;
  std::uint64_t file_number_bound_ = UINT64_MAX; ///< File numbers descend, so that a pass ends under any load.
  std::optional<std::string> next_key_;          ///< Set if this pass has seen a blob file without a checksum.
};

/// A store's regular scrub, and its verification of all files after a failure.
struct scrub_state {
  scrubber regular;
  scrubber after_failure = scrubber::for_all_files();
};

} // namespace kommander::row_storage
