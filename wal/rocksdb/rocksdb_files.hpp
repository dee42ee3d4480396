/// Lays out RocksDB's own write-ahead log files (`NNNNNN.log`) for fast syncs, and checks them for lost writes.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>
#include <string>

#include "kommander/status.hpp"

namespace kommander {

/// Wraps `target` so that RocksDB's log files are preallocated and zero-filled ahead of the data. A sync then writes no
/// file metadata, which saves up to half its time. Unused space is trimmed on close. Files are deleted oldest first.
std::shared_ptr<rocksdb::FileSystem> preallocate_log_files(std::shared_ptr<rocksdb::FileSystem> target);

/// Checks RocksDB's log files in `directory` before RocksDB replays them. Fails with the file and offset if an
/// acknowledged write is damaged. A torn last write is not damage, and RocksDB removes it.
///
/// RocksDB cannot tell the two apart: it either drops everything after the first invalid record or rejects every torn
/// write. But its sequence numbers have no gaps, and a write starts only after the previous sync. So an intact write
/// after a missing one proves that the missing one was acknowledged.
///
/// Also rejects a manifest, or removes a torn last write, that would make RocksDB hang (rocksdb_records.hpp).
failure_or<done> check_log_files(const std::string& directory);

/// Durably removes all log files but the newest. Call it right after `DB::Open`, which has flushed their content.
///
/// If they had no intact write, RocksDB keeps them until its next flush. A torn write in them would then precede intact ones,
/// and look like damage.
failure_or<done> remove_replayed_log_files(const std::string& directory, rocksdb::Env& env);

} // namespace kommander
