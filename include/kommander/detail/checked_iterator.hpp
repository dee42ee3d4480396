/// RocksDB iterators that report every read error, for the store and the log. Free of CAF and of RocksDB's headers.
///
/// RocksDB 7.8 can drop the error of a table file during a scan, and then continues without that file's level. The scan succeeds
/// with missing, stale or deleted records. docs/internals/wal-rocksdb.md has the details.
#pragma once

#include <atomic>
#include <memory>

namespace rocksdb {
class DB;
class Env;
class FileSystem;
class Iterator;
class Status;
struct ReadOptions;
} // namespace rocksdb

namespace kommander::detail {

/// Returns the environment that a database must be opened with to use `checked_iterator`. `base` must outlive it; null
/// selects the default. If set, `files` replaces the file system of `base`.
std::unique_ptr<rocksdb::Env> checked_env(rocksdb::Env* base, std::shared_ptr<rocksdb::FileSystem> files = nullptr);

/// Replaces `DB::NewIterator`. A failed read invalidates the iterator and sets its status before it can return a wrong
/// record. Requires table files with XXH3 checksums. May override `table_filter` and `readahead_size`.
std::unique_ptr<rocksdb::Iterator> checked_iterator(rocksdb::DB& db, rocksdb::ReadOptions options);

/// Compacts the whole database, and verifies that every file that may hold an earlier deleted or overwritten record is
/// gone. The caller must have flushed, and no snapshot may precede that flush. `TryAgain`: some such file remains.
rocksdb::Status rewrite_files(rocksdb::DB& db, std::atomic<bool>& cancelled);

} // namespace kommander::detail
