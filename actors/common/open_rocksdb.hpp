/// Opens a database in the same way with RocksDB 7.8 to 11.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>
#include <rocksdb/version.h>

#include <memory>
#include <string>
#include <type_traits>

namespace kommander {

/// The newest table format that RocksDB 7.8 reads. Later defaults would prevent a rollback to an older RocksDB.
constexpr std::uint32_t rocksdb_table_format = 5;

/// What the functions that open a database return, which depends on the release.
using opened_rocksdb = std::conditional_t<(ROCKSDB_MAJOR < 10), rocksdb::DB*, std::unique_ptr<rocksdb::DB>>;

/// `db` is null after an error.
inline rocksdb::Status open_rocksdb(const rocksdb::Options& options, const std::string& path,
                                    std::unique_ptr<rocksdb::DB>& db) {
  opened_rocksdb opened{};
  auto outcome = rocksdb::DB::Open(options, path, &opened);
  db = std::unique_ptr<rocksdb::DB>{std::move(opened)};
  return outcome;
}

/// A database that cannot delete files. When RocksDB 11.1 to 11.5 closes a read-only one, it deletes those that it does not
/// know, such as a writer's newest (https://github.com/facebook/rocksdb/pull/14881).
class read_only_rocksdb {
public:
  /// `options.env` must outlive this object.
  read_only_rocksdb(rocksdb::Options options, const std::string& path) : env_{options.env} {
    options.env = &env_;
    opened_rocksdb opened{};
    outcome_ = rocksdb::DB::OpenForReadOnly(options, path, &opened);
    db_ = std::unique_ptr<rocksdb::DB>{std::move(opened)};
  }

  [[nodiscard]] const rocksdb::Status& outcome() const noexcept {
    return outcome_;
  }

  /// Null after an error.
  [[nodiscard]] rocksdb::DB* get() const noexcept {
    return db_.get();
  }

private:
  struct keeping_files final : rocksdb::FileSystemWrapper {
    using FileSystemWrapper::FileSystemWrapper;

    const char* Name() const override {
      return "kommander.keeping_files";
    }

    rocksdb::IOStatus DeleteFile(const std::string&, const rocksdb::IOOptions&, rocksdb::IODebugContext*) override {
      return rocksdb::IOStatus::NotSupported("the database is read-only");
    }
  };

  /// RocksDB deletes through both interfaces.
  struct keeping_env final : rocksdb::EnvWrapper {
    explicit keeping_env(rocksdb::Env* base) : EnvWrapper{base} {
      file_system_ = std::make_shared<keeping_files>(base->GetFileSystem());
      system_clock_ = base->GetSystemClock();
    }

    rocksdb::Status DeleteFile(const std::string& path) override {
      return file_system_->DeleteFile(path, {}, nullptr);
    }
  };

  keeping_env env_;
  rocksdb::Status outcome_;
  std::unique_ptr<rocksdb::DB> db_;
};

} // namespace kommander
