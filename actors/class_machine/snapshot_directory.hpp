/// A node's directory of snapshots, and the atomic replacement of a file in it. Free of CAF. All functions block.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <set>
#include <string_view>

#include "kommander/types.hpp"

namespace kommander::snapshots {

/// Owns the directory's lock. Thread-safe. Errors are `std::system_error`s that name the path.
class snapshot_directory {
public:
  /// Creates and locks the directory, and deletes unfinished files. A node that has just stopped in this process may
  /// still be ending a save, so this waits up to `patience` for the lock.
  snapshot_directory(std::filesystem::path path, std::chrono::milliseconds patience);
  snapshot_directory(const snapshot_directory&) = delete;
  ~snapshot_directory();

  [[nodiscard]] const std::filesystem::path& path() const noexcept {
    return path_;
  }

  [[nodiscard]] std::filesystem::path file_of(partition_id partition) const;

  /// Returns the partitions that have a snapshot.
  [[nodiscard]] std::set<partition_id> partitions() const;

  /// Deletes a partition's snapshot durably.
  void remove(partition_id partition) const;

  void sync() const;

  /// Set when the node has stopped. Unfinished files then fail at their next write.
  std::atomic<bool> is_closing{false};

private:
  std::filesystem::path path_;
  int descriptor_ = -1;
};

/// The next snapshot of a partition. It replaces the current one only in `publish`, and is deleted otherwise.
class unfinished_file {
public:
  /// `purpose` keeps a save and an import of the same partition apart.
  unfinished_file(const snapshot_directory& directory, partition_id partition, std::string_view purpose);
  unfinished_file(const unfinished_file&) = delete;
  ~unfinished_file();

  /// After an error, every later call fails too, because the application's `save` may have caught the exception.
  void append(std::string_view data);

  /// Makes this the partition's snapshot, durably.
  void publish();

  [[nodiscard]] const std::filesystem::path& path() const noexcept {
    return path_;
  }

  [[nodiscard]] std::uint64_t size() const noexcept {
    return size_;
  }

private:
  const snapshot_directory& directory_;
  std::filesystem::path target_, path_;
  int descriptor_;
  int write_error_ = 0;
  std::uint64_t size_ = 0;
};

} // namespace kommander::snapshots
