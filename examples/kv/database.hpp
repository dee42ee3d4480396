/// RocksDB on a disk that may become full or fail. Free of CAF.
///
/// RocksDB may end the process if a file is used again after an error. So after the first error, this class only closes
/// the database. It keeps all changes since the last sync in memory. After a full disk, `reopen` writes them again.
#pragma once

#include <rocksdb/db.h>

#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

namespace kv {

/// Throws if an operation of RocksDB has failed. The library then stops the partition on this node, and names the error.
inline void require(const rocksdb::Status& status) {
  if (!status.ok())
    throw std::runtime_error{"RocksDB: " + status.ToString()};
}

/// Thrown by a read while the database lacks changes that wait for space.
struct disk_is_full : std::runtime_error {
  using std::runtime_error::runtime_error;
};

class database {
public:
  /// Opens or creates the database, or throws. `env`: access to the files; tests have their own.
  explicit database(std::string folder, rocksdb::Env* env = rocksdb::Env::Default());

  /// Returns the database for reads. Throws `disk_is_full`, or the reason why it could not be opened again.
  rocksdb::DB& content();

  /// Makes the changes effective. They survive a crash after the next `sync`. On a full disk, both functions take effect
  /// only with `reopen`. They throw after other errors.
  void write(rocksdb::WriteBatch& changes);
  void sync();

  void put(const std::string& key, const std::string& value);
  void erase(const std::string& from, const std::string& to);

  /// Returns the approximate size of the records in a range.
  [[nodiscard]] std::uint64_t size_of(const std::string& from, const std::string& to);

  /// True if changes wait for space.
  [[nodiscard]] bool is_full() const noexcept {
    return is_full_;
  }

  /// Throws if the disk has failed.
  void check() const;

  /// If the disk has space, opens the database again and syncs all changes. All its snapshots must be released before.
  void reopen();

  [[nodiscard]] const std::string& folder() const noexcept {
    return folder_;
  }

private:
  rocksdb::Status open(bool may_create);
  void note(const rocksdb::Status& status);

  std::string folder_;
  rocksdb::Env* env_;
  std::unique_ptr<rocksdb::DB> db_;           ///< Null: it could not be opened again.
  std::vector<rocksdb::WriteBatch> unsynced_; ///< Changes since the last sync.
  std::size_t unsynced_bytes_ = 0;
  std::string error_; ///< First error since the database was opened. Empty: none.
  bool is_full_ = false;
};

} // namespace kv
