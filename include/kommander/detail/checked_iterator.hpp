/// RocksDB iterators that report every read error, for the store and the log. Free of CAF and of RocksDB's headers.
///
/// RocksDB 7.8 can drop the error of a table file during a scan, and then continues without that file's level. The scan succeeds
/// with missing, stale or deleted records. wal/rocksdb/README.md has the details.
#pragma once

#include <memory>

namespace rocksdb {
class DB;
class Env;
class FileSystem;
class Iterator;
struct ReadOptions;
} // namespace rocksdb

namespace kommander::detail {

/// Returns the environment with which a database must be opened for `checked_iterator`. `base` must outlive it. Null: the system's.
/// `files`, unless null, replaces the file system of `base`.
std::unique_ptr<rocksdb::Env> checked_env(rocksdb::Env* base, std::shared_ptr<rocksdb::FileSystem> files = nullptr);

/// Replaces `DB::NewIterator`. After a failed read, the iterator is invalid and has the error as its status, before it has shown a
/// wrong record. The table files must have XXH3 checksums. It may override `table_filter` and `readahead_size`.
std::unique_ptr<rocksdb::Iterator> checked_iterator(rocksdb::DB& db, rocksdb::ReadOptions options);

} // namespace kommander::detail
