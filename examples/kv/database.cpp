#include "database.hpp"

#include <cerrno>
#include <cstdarg>
#include <cstring>
#include <filesystem>

namespace kv {

namespace {

/// Size of the changes in memory from which a write syncs them.
constexpr std::size_t unsynced_bytes_max = std::size_t{16} << 20;

/// Free space that an opening needs besides that for the changes.
constexpr std::size_t opening_bytes = std::size_t{128} << 10;

/// Replaces RocksDB's file LOG. RocksDB would write it again after an error, and end the process.
class no_lines final : public rocksdb::Logger {
public:
  using Logger::Logv;

  void Logv(const char*, std::va_list) override {}
};

/// Joins several batches.
class joined_batch final : public rocksdb::WriteBatch::Handler {
public:
  rocksdb::Status PutCF(std::uint32_t, const rocksdb::Slice& key, const rocksdb::Slice& value) override {
    return all.Put(key, value);
  }

  rocksdb::Status DeleteCF(std::uint32_t, const rocksdb::Slice& key) override {
    return all.Delete(key);
  }

  rocksdb::Status DeleteRangeCF(std::uint32_t, const rocksdb::Slice& from, const rocksdb::Slice& to) override {
    return all.DeleteRange(from, to);
  }

  rocksdb::WriteBatch all;
};

} // namespace

database::database(std::string folder, rocksdb::Env* env) : folder_{std::move(folder)}, env_{env} {
  std::filesystem::create_directories(folder_);
  require(open(true));
}

rocksdb::Status database::open(bool may_create) {
  rocksdb::Options options;
  options.env = env_;
  options.create_if_missing = may_create;
  options.manual_wal_flush = true; // only `sync` writes the log of RocksDB
  options.allow_fallocate = false; // RocksDB would reserve 70 MiB for each log file
  options.max_bgerror_resume_count = 0;
  options.info_log = std::make_shared<no_lines>();
  rocksdb::DB* opened = nullptr;
  auto status = rocksdb::DB::Open(options, folder_, &opened);
  db_.reset(opened);
  return status;
}

void database::note(const rocksdb::Status& status) {
  if (status.ok())
    return;
  error_ = status.ToString();
  is_full_ = status.IsNoSpace() || error_.find(std::strerror(ENOSPC)) != std::string::npos
             || error_.find(std::strerror(EDQUOT)) != std::string::npos;
}

void database::check() const {
  if (!error_.empty() && !is_full_)
    throw std::runtime_error{"the disk of the store has failed, and no entry is at fault: " + error_
                             + ". Repair or replace the disk, and start the node again"};
}

rocksdb::DB& database::content() {
  if (is_full_)
    throw disk_is_full{"the store waits for space on its disk: " + error_};
  if (!db_)
    check();
  return *db_;
}

void database::write(rocksdb::WriteBatch& changes) {
  check();
  unsynced_.push_back(changes);
  unsynced_bytes_ += changes.GetDataSize();
  if (!is_full_)
    note(db_->Write({}, &changes));
  check();
  if (unsynced_bytes_ >= unsynced_bytes_max)
    sync();
}

void database::sync() {
  if (error_.empty())
    note(db_->FlushWAL(true));
  check();
  if (is_full_)
    return;
  unsynced_.clear();
  unsynced_bytes_ = 0;
}

void database::put(const std::string& key, const std::string& value) {
  rocksdb::WriteBatch changes;
  require(changes.Put(key, value));
  write(changes);
}

void database::erase(const std::string& from, const std::string& to) {
  rocksdb::WriteBatch changes;
  require(changes.DeleteRange(from, to));
  write(changes);
}

std::uint64_t database::size_of(const std::string& from, const std::string& to) {
  rocksdb::Range keys{from, to};
  rocksdb::SizeApproximationOptions everywhere;
  everywhere.include_memtables = true;
  std::uint64_t size = 0;
  auto is_known =
    error_.empty() && db_->GetApproximateSizes(everywhere, db_->DefaultColumnFamily(), &keys, 1, &size).ok();
  return is_known ? size : 0;
}

/// The disk has some first ones of the unsynced changes. All of them follow as one batch, because a crash between two of
/// them would leave older records beside newer ones.
void database::reopen() {
  std::error_code unknown;
  if (!is_full_ || std::filesystem::space(folder_, unknown).available < unsynced_bytes_ + opening_bytes)
    return;
  db_.reset();
  error_.clear();
  is_full_ = false;
  note(open(false));
  joined_batch changes;
  for (const auto& each : unsynced_)
    note(each.Iterate(&changes));
  if (error_.empty())
    note(db_->Write({}, &changes.all));
  if (error_.empty())
    note(db_->FlushWAL(true));
  if (!error_.empty())
    return;
  unsynced_.clear();
  unsynced_bytes_ = 0;
}

} // namespace kv
