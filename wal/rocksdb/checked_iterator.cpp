// An iterator reads table files on the calling thread, so a file system wrapper can catch, without extra I/O, every
// error that RocksDB may swallow: failed or short reads, bad block checksums, and tables that fail to open.
#include "kommander/detail/checked_iterator.hpp"

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>
#include <rocksdb/version.h>
#include <xxhash.h>

#include <tuple>
#include <utility>

#include "actors/common/byte_order.hpp"

namespace kommander::detail {

namespace {

constexpr std::tuple rocksdb_version{ROCKSDB_MAJOR, ROCKSDB_MINOR, ROCKSDB_PATCH};

static_assert(rocksdb_version < std::tuple{8, 1, 0} || rocksdb_version >= std::tuple{8, 3, 3},
              "RocksDB 8.1 to 8.3.2 can lose data when a compaction meets a read error; use another version");

/// All releases from 8.6 on have upstream's fixes (pull requests 11782 and 11786), and may use other block checksums.
constexpr bool iterator_drops_errors = rocksdb_version < std::tuple{8, 6, 0};

/// Errors that the file system has observed on behalf of one iterator.
struct read_watch {
  rocksdb::Status error;
  const void* opening =
    nullptr; ///< File that RocksDB has not yet accepted as a table. Its reads are not single blocks.

  void record(const rocksdb::Status& outcome) {
    if (error.ok())
      error = outcome;
  }
};

/// Set while this thread advances a checked iterator.
thread_local read_watch* active_watch = nullptr;

/// A block ends with its compression type (1 byte) and its checksum (4), into which the table format mixes that type.
bool is_intact_block(std::string_view block) {
  constexpr std::size_t trailer_bytes = 5;
  constexpr std::uint32_t type_factor = 0x6b9083d9;
  if (block.size() < trailer_bytes)
    return false;
  auto size = block.size() - trailer_bytes;
  auto hash = static_cast<std::uint32_t>(XXH3_64bits(block.data(), size));
  return (hash ^ (static_cast<std::uint8_t>(block[size]) * type_factor)) == read_little_endian(block.substr(size + 1));
}

class watched_table final : public rocksdb::FSRandomAccessFileOwnerWrapper {
public:
  watched_table(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string path)
    : FSRandomAccessFileOwnerWrapper{std::move(file)},
      path_{std::move(path)} {}

  ~watched_table() override {
    if (active_watch != nullptr && active_watch->opening == this)
      active_watch->record(rocksdb::Status::Corruption("damaged table metadata in " + path_));
  }

  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch, rocksdb::IODebugContext* debug) const override {
    auto outcome = target()->Read(offset, size, options, result, scratch, debug);
    if (active_watch == nullptr)
      return outcome;
    if (!outcome.ok())
      active_watch->record(outcome);
    else if (active_watch->opening != this && (result->size() != size || !is_intact_block(result->ToStringView())))
      active_watch->record(
        rocksdb::Status::Corruption("damaged block in " + path_ + " at offset " + std::to_string(offset)));
    return outcome;
  }

  /// After "not supported", RocksDB would read ahead by itself, across blocks.
  rocksdb::IOStatus Prefetch(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
    auto outcome = target()->Prefetch(offset, size, options, debug);
    return active_watch != nullptr ? rocksdb::IOStatus::OK() : outcome;
  }

private:
  std::string path_;
};

class watched_files final : public rocksdb::FileSystemWrapper {
public:
  using FileSystemWrapper::FileSystemWrapper;

  const char* Name() const override {
    return "kommander.watched_files";
  }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    auto outcome = target()->NewRandomAccessFile(path, options, file, debug);
    if (!iterator_drops_errors || !path.ends_with(".sst")) // RocksDB reports the errors of blob files
      return outcome;
    if (outcome.ok())
      *file = std::make_unique<watched_table>(std::move(*file), path);
    if (active_watch != nullptr) {
      active_watch->record(outcome);
      active_watch->opening = file->get();
    }
    return outcome;
  }
};

class watched_env final : public rocksdb::EnvWrapper {
public:
  watched_env(rocksdb::Env* base, std::shared_ptr<rocksdb::FileSystem> files) : EnvWrapper{base} {
    file_system_ = std::make_shared<watched_files>(files ? std::move(files) : base->GetFileSystem());
    system_clock_ = base->GetSystemClock();
  }
};

class watched_iterator final : public rocksdb::Iterator {
public:
  watched_iterator(rocksdb::DB& db, rocksdb::ReadOptions& options) {
    options.readahead_size = 0; // each read is then one block, and the kernel reads ahead
    options.table_filter = [this](const rocksdb::TableProperties&) { // called after each table is opened successfully
      watch_.opening = nullptr;
      return true;
    };
    watched([&] { inner_.reset(db.NewIterator(options)); });
  }

  bool Valid() const override {
    return watch_.error.ok() && inner_->Valid();
  }

  rocksdb::Status status() const override {
    return watch_.error.ok() ? inner_->status() : watch_.error;
  }

  // clang-format off
  void SeekToFirst() override { watched([&] { inner_->SeekToFirst(); }); }
  void SeekToLast() override { watched([&] { inner_->SeekToLast(); }); }
  void Seek(const rocksdb::Slice& to) override { watched([&] { inner_->Seek(to); }); }
  void SeekForPrev(const rocksdb::Slice& to) override { watched([&] { inner_->SeekForPrev(to); }); }
  void Next() override { watched([&] { inner_->Next(); }); }
  void Prev() override { watched([&] { inner_->Prev(); }); }
  rocksdb::Slice key() const override { return inner_->key(); }
  rocksdb::Slice value() const override { return inner_->value(); }
  // clang-format on

  rocksdb::Status GetProperty(std::string name, std::string* result) override {
    return inner_->GetProperty(std::move(name), result);
  }

private:
  template <class Step>
  void watched(Step step) {
    struct scope {
      ~scope() {
        active_watch = nullptr;
      }
    } until_return;
    active_watch = &watch_;
    step();
  }

  read_watch watch_;
  std::unique_ptr<rocksdb::Iterator> inner_;
};

} // namespace

std::unique_ptr<rocksdb::Env> checked_env(rocksdb::Env* base, std::shared_ptr<rocksdb::FileSystem> files) {
  return std::make_unique<watched_env>(base != nullptr ? base : rocksdb::Env::Default(), std::move(files));
}

std::unique_ptr<rocksdb::Iterator> checked_iterator(rocksdb::DB& db, rocksdb::ReadOptions options) {
  if (iterator_drops_errors)
    return std::make_unique<watched_iterator>(db, options);
  return std::unique_ptr<rocksdb::Iterator>{db.NewIterator(options)};
}

} // namespace kommander::detail
