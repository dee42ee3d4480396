/// A store's directory: its lock, and the failed databases set aside in it.
///
/// Everything stays inside the directory, which may be a mount point. Each function blocks, and throws after an I/O error.
#pragma once

#include <rocksdb/env.h>

#include <memory>
#include <string>
#include <vector>

namespace kommander::row_storage {

/// Maximum number of rebuilds in 24 hours, and of databases that are set aside.
inline constexpr std::size_t rebuilds_max = 3;

struct store_directory {
  rocksdb::Env& env;
  std::string path;

  /// Holds RocksDB's lock for the lifetime of the result. Waits if a store in this process is still closing.
  [[nodiscard]] std::shared_ptr<void> lock() const;

  /// Counts a rebuild and durably records the intent to set the database aside. Throws above `rebuilds_max`, with a
  /// remedy.
  void begin_set_aside() const;

  /// Moves the files if that intent was recorded, even before a crash. Requires the lock.
  void finish_set_aside() const;

  /// Returns the paths of the databases that are set aside.
  [[nodiscard]] std::vector<std::string> failed_databases() const;
};

} // namespace kommander::row_storage
