#include "actors/store/store_files.hpp"

#include <rocksdb/file_system.h>

#include <cerrno>
#include <cstring>
#include <system_error>

#include "actors/common/log.hpp"
#include "kommander/detail/checked_iterator.hpp"

namespace kommander::row_storage {

namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

constexpr int read_backoff_min_micros = 25'000;

/// How a store calls its file system.
struct file_access {
  rocksdb::Env& env;
  detail::store_health& health;
  bool is_timed; ///< False under the test kit, whose virtual time races ahead of RocksDB's threads.

  IOStatus timed(std::string_view action, const std::string& path, const auto& call, time_span extra_time = {}) const {
    if (!is_timed)
      return call();
    detail::storage_calls::scope pending{health.file_calls, action, path, extra_time};
    return call();
  }

  IOStatus background(std::string_view action, const std::string& path, const auto& call) const {
    return timed(action, path, call, detail::storage_calls::write_extra_time);
  }

  /// Repeats a read that has failed with `outcome`. The first retry is immediate.
  IOStatus retry(IOStatus outcome, const auto& read) const {
    for (auto retries = 0; retries < read_retries_max && may_be_transient(outcome) && !health.is_stopped(); ++retries) {
      if (retries > 0)
        env.SleepForMicroseconds(read_backoff_min_micros << (retries - 1));
      outcome = read();
    }
    return outcome;
  }

  static bool may_be_transient(const IOStatus& outcome) {
    return outcome.IsIOError() && !outcome.IsPathNotFound() && !is_resource_exhausted(outcome);
  }
};

/// A table or blob file. These never change and have checksums, so it is safe to read them again.
class reopening_file final : public rocksdb::FSRandomAccessFileOwnerWrapper {
public:
  reopening_file(std::unique_ptr<FSRandomAccessFile> file, file_access access, std::string path)
    : FSRandomAccessFileOwnerWrapper{std::move(file)},
      access_{access},
      path_{std::move(path)} {}

  IOStatus Read(std::uint64_t offset, std::size_t size, const IOOptions& options, rocksdb::Slice* result, char* scratch,
                IODebugContext* debug) const override {
    auto read_from = [&](const FSRandomAccessFile& file) {
      return file.Read(offset, size, options, result, scratch, debug);
    };
    auto read_again = [&] {
      std::unique_ptr<FSRandomAccessFile> reopened; // the old descriptor may be stale
      if (!access_.env.GetFileSystem()->NewRandomAccessFile(path_, {}, &reopened, debug).ok())
        return read_from(*target());
      auto outcome = read_from(*reopened);
      if (outcome.ok() && result->data() != scratch) { // the data must outlive `reopened`
        std::memmove(scratch, result->data(), result->size());
        *result = {scratch, result->size()};
      }
      return outcome;
    };
    return access_.timed("reading", path_, [&] {
      auto outcome = read_from(*target());
      if (file_access::may_be_transient(outcome) && !has_warned_.exchange(true))
        component_logger("store")->warn("reopening {} after a read error; check the disk: {}", path_,
                                        outcome.ToString());
      return access_.retry(std::move(outcome), read_again);
    });
  }

  /// The default implementation calls `Read`.
  IOStatus MultiRead(rocksdb::FSReadRequest* requests, std::size_t count, const IOOptions& options,
                     IODebugContext* debug) override {
    return FSRandomAccessFile::MultiRead(requests, count, options, debug);
  }

  IOStatus Prefetch(std::uint64_t offset, std::size_t size, const IOOptions& options, IODebugContext* debug) override {
    auto outcome = access_.timed("reading", path_, [&] { return target()->Prefetch(offset, size, options, debug); });
    return outcome.IsIOError() ? IOStatus::OK() : outcome; // it is only a hint, and `Read` follows
  }

private:
  file_access access_;
  std::string path_;
  mutable std::atomic<bool> has_warned_{false};
};

/// Retries nothing: after a failed sync, the kernel may have dropped the data, and a second sync would succeed without it.
class timed_output final : public rocksdb::FSWritableFileOwnerWrapper {
public:
  timed_output(std::unique_ptr<FSWritableFile> file, file_access access, std::string path)
    : FSWritableFileOwnerWrapper{std::move(file)},
      access_{access},
      path_{std::move(path)} {}

  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options, IODebugContext* debug) override {
    return access_.background("writing", path_, [&] { return target()->Append(data, options, debug); });
  }

  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo& checksum,
                  IODebugContext* debug) override {
    return access_.background("writing", path_, [&] { return target()->Append(data, options, checksum, debug); });
  }

  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    return access_.background("syncing", path_, [&] { return target()->Sync(options, debug); });
  }

  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return access_.background("syncing", path_, [&] { return target()->Fsync(options, debug); });
  }

  IOStatus RangeSync(std::uint64_t offset, std::uint64_t size, const IOOptions& options,
                     IODebugContext* debug) override {
    return access_.background("syncing", path_, [&] { return target()->RangeSync(offset, size, options, debug); });
  }

  IOStatus Close(const IOOptions& options, IODebugContext* debug) override {
    return access_.background("closing", path_, [&] { return target()->Close(options, debug); });
  }

private:
  file_access access_;
  std::string path_;
};

class timed_directory final : public rocksdb::FSDirectoryWrapper {
public:
  timed_directory(std::unique_ptr<FSDirectory> directory, file_access access, std::string path)
    : FSDirectoryWrapper{std::move(directory)},
      access_{access},
      path_{std::move(path)} {}

  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return access_.background("syncing", path_, [&] { return FSDirectoryWrapper::Fsync(options, debug); });
  }

  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* debug,
                               const rocksdb::DirFsyncOptions& reason) override {
    return access_.background("syncing", path_,
                              [&] { return FSDirectoryWrapper::FsyncWithDirOptions(options, debug, reason); });
  }

private:
  file_access access_;
  std::string path_;
};

/// Covers the calls that an open database makes.
class store_files final : public rocksdb::FileSystemWrapper {
public:
  explicit store_files(file_access access) : FileSystemWrapper{access.env.GetFileSystem()}, access_{access} {}

  const char* Name() const override {
    return "kommander.store_files";
  }

  IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file, IODebugContext* debug) override {
    auto open = [&] { return target()->NewRandomAccessFile(path, options, file, debug); };
    auto outcome = access_.timed("opening", path, [&] { return access_.retry(open(), open); });
    if (outcome.ok())
      *file = std::make_unique<reopening_file>(std::move(*file), access_, path);
    return outcome;
  }

  IOStatus GetFileSize(const std::string& path, const IOOptions& options, std::uint64_t* size,
                       IODebugContext* debug) override {
    auto measure = [&] { return target()->GetFileSize(path, options, size, debug); };
    return access_.timed("measuring", path, [&] { return access_.retry(measure(), measure); });
  }

  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file, IODebugContext* debug) override {
    auto outcome =
      access_.background("creating", path, [&] { return target()->NewWritableFile(path, options, file, debug); });
    if (outcome.ok())
      *file = std::make_unique<timed_output>(std::move(*file), access_, path);
    return outcome;
  }

  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* directory, IODebugContext* debug) override {
    auto outcome =
      access_.timed("opening", path, [&] { return target()->NewDirectory(path, options, directory, debug); });
    if (outcome.ok())
      *directory = std::make_unique<timed_directory>(std::move(*directory), access_, path);
    return outcome;
  }

  IOStatus GetChildren(const std::string& path, const IOOptions& options, std::vector<std::string>* names,
                       IODebugContext* debug) override {
    return access_.background("listing", path, [&] { return target()->GetChildren(path, options, names, debug); });
  }

  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      IODebugContext* debug) override {
    return access_.background("renaming", from, [&] { return target()->RenameFile(from, to, options, debug); });
  }

  IOStatus DeleteFile(const std::string& path, const IOOptions& options, IODebugContext* debug) override {
    return access_.background("deleting", path, [&] { return target()->DeleteFile(path, options, debug); });
  }

private:
  file_access access_;
};

} // namespace

bool is_resource_exhausted(const rocksdb::Status& outcome) {
  auto text = outcome.ToString();
  auto names = [&text](int code) { return text.contains(std::generic_category().message(code)); };
  return outcome.IsNoSpace() || names(ENOSPC) || names(EDQUOT) || names(EMFILE) || names(ENFILE);
}

std::unique_ptr<rocksdb::Env> store_env(const store_options& options, detail::store_health& health) {
  auto* base = options.env != nullptr ? options.env : rocksdb::Env::Default();
  return detail::checked_env(base,
                             std::make_shared<store_files>(file_access{*base, health, options.dedicated_threads}));
}

} // namespace kommander::row_storage
