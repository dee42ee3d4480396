/// Log in a RocksDB database. Each record is a key, and each `write` is one atomic batch with one sync.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>
#include <rocksdb/write_batch.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "wal/disk_log.hpp"
#include "wal/rocksdb/flush_rate_limiter.hpp"
#include "wal/rocksdb/retrying_file_system.hpp"

namespace kommander {

inline wal_keys::key::operator rocksdb::Slice() const noexcept {
  return {bytes_.data(), size_};
}

class rocksdb_log final : public disk_log, private record_map {
public:
  /// Opens or creates the database; see `rocksdb_wal`. Tests pass `files` to inject faults; null selects the default.
  static failure_or<std::unique_ptr<wal>> open(const std::string& path, const rocksdb_wal_options& options,
                                               std::shared_ptr<rocksdb::FileSystem> files = nullptr);

  ~rocksdb_log() override;

  failure_or<done> write(std::span<const partition_write> writes) override;
  failure_or<done> drop(partition_id partition) override;
  failure_or<done> erase_removed() override;
  failure_or<done> set_metadata(const std::string& key, const std::string& value) override;
  wal_space space() override;

private:
  /// Buffers that are reused across writes.
  struct scratch {
    rocksdb::WriteBatch batch;
    std::string record;
    bounds_map staged_bounds;
  };

  rocksdb_log(std::string path, std::shared_ptr<retrying_file_system> files, std::shared_ptr<rocksdb::Env> env,
              std::shared_ptr<flush_rate_limiter> limiter, std::unique_ptr<rocksdb::DB> database, bool sync_writes);

  failure_or<done> check_format();

  failure_or<done> write(std::span<const partition_write> writes, scratch& buffers);
  failure_or<done> stage(scratch& buffers, const partition_write& part, log_bounds& bounds);
  failure_or<done> commit(rocksdb::WriteBatch& batch, bool is_metadata = false);
  void reclaim(partition_id partition, const wal_keys::range& removed);
  [[nodiscard]] std::uint64_t property(const std::string& name) const;
  failure_or<done> store_boundary(partition_id partition, log_position boundary, bool is_last) override;
  std::unique_ptr<scratch> acquire_scratch();
  void release_scratch(std::unique_ptr<scratch> used);

  record_access access_records(partition_id) override {
    return {this, {}};
  }

  failure_or<std::optional<bytes>> get(std::string_view key) override;
  failure_or<std::optional<std::pair<std::string, bytes>>> last(const wal_keys::range& keys) override;
  failure_or<done> scan(const wal_keys::range& keys, const scan_callback& visit, std::size_t size_hint) override;

  [[nodiscard]] failure failed(const std::string& action, const rocksdb::Status& reason) const;

  std::shared_ptr<retrying_file_system> files_;
  std::shared_ptr<rocksdb::Env> env_; ///< Must outlive the database.
  std::shared_ptr<flush_rate_limiter> limiter_;
  std::unique_ptr<rocksdb::DB> database_;
  bool sync_writes_;
  std::vector<std::unique_ptr<scratch>> scratch_; ///< Free list. Protected by `mutex_`.
  std::map<partition_id, std::uint64_t>
    removed_bytes_; ///< Removed entries that still take space. Protected by `mutex_`.
};

} // namespace kommander
