// A disk that is full or fails at any operation. The write must return an error, no later write may happen, all
// acknowledged entries must exist after a restart, and the process must live.
#define CAF_SUITE wal_crash
#include <caf/test/unit_test.hpp>

#include <sys/resource.h>

#include <mutex>

#include "tests/unit/wal/failing_disk.hpp"
#include "tests/unit/wal/support.hpp"
#include "wal/rocksdb/rocksdb_wal.hpp"

using namespace wal_test;

namespace {

const rocksdb_wal_options small_files{true, std::size_t{64} << 10};

/// Result of a series of writes.
struct session {
  std::uint64_t acknowledged = 0; ///< Number of groups. Group n has entry n of partitions 1 and 2.
  bool failed = false;
};

std::vector<partition_write> group(std::uint64_t n) {
  std::vector<partition_write> result{append(1, n, n, 1, 3000), append(2, n, n, 1, 3000)};
  result[0].commit = log_index{n};
  return result;
}

/// Writes groups until one fails. They are large enough for flushes to table files.
session write_until_it_fails(wal& log, const std::string& path, std::uint64_t first) {
  session result{first - 1, false};
  for (auto n = first; n < first + 40; ++n) {
    auto written = log.write(group(n));
    if (written) {
      result.acknowledged = n;
      continue;
    }
    CAF_REQUIRE(written.error().code == status::storage_failed);
    CAF_REQUIRE(contains(written.error().message, path));
    result.failed = true;
    break;
  }
  return result;
}

/// Checks that the log has each acknowledged group on a healthy disk, and of the next one all or nothing.
void check_acknowledged(const std::string& path, std::uint64_t acknowledged) {
  auto log = open(rocksdb_wal(path, small_files));
  auto last = recover(*log, 1).last.value();
  CAF_REQUIRE(last == acknowledged || last == acknowledged + 1);
  CAF_REQUIRE(holds(*log, 1, make_entries(1, last, 1, 3000)));
  CAF_REQUIRE(holds(*log, 2, make_entries(1, last, 1, 3000)));
}

/// Lets the disk fail at its `n`th operation after the opening. Returns false if there were fewer operations.
bool fails_at(std::uint64_t n, disk_fault kind) {
  temporary_directory directory{true};
  auto path = directory / "log";
  auto plan = std::make_shared<fault_plan>();
  plan->kind = kind;
  plan->fails_from = n;
  session result;
  if (auto log = rocksdb_log::open(path, small_files, std::make_shared<failing_disk>(plan))) {
    result = write_until_it_fails(**log, path, 1);
    if (result.failed) {
      plan->fails_from = UINT64_MAX; // a repaired disk does not make the log usable
      CAF_REQUIRE(!(*log)->write(group(result.acknowledged + 1)));
      CAF_REQUIRE(recover(**log, 1).last.value() >= result.acknowledged);
    }
  } else {
    CAF_REQUIRE(contains(log.error().message, path));
  }
  check_acknowledged(path, result.acknowledged);
  return plan->operations > n;
}

void fail_at_every_operation(disk_fault kind) {
  std::uint64_t n = 0;
  while (fails_at(n, kind))
    n += n < 120 ? 1 : 7;
  CAF_MESSAGE("failed at each of the first 120 operations and at some up to " << n);
  CAF_CHECK(n > 100);
}

} // namespace

CAF_TEST(a disk that fills up at any operation) {
  quiet logs;
  fail_at_every_operation(disk_fault::full);
}

CAF_TEST(a disk that fails at any operation) {
  quiet logs;
  fail_at_every_operation(disk_fault::failing);
}

CAF_TEST(a full disk is named in the error and a new start continues when it has space) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  auto plan = std::make_shared<fault_plan>();
  auto log = value_of(rocksdb_log::open(path, small_files, std::make_shared<failing_disk>(plan)));
  value_of(log->write(group(1)));
  plan->fails_from = 0;
  auto written = log->write(group(2));
  CAF_REQUIRE(!written);
  CAF_CHECK(contains(written.error().message, "No space left on device"));
  CAF_CHECK_EQUAL(read(*log, 1, 1, 1, 1).size(), 1u); // existing entries can be read
  CAF_CHECK(rejection_of(log->compact(partition_id{1}, at(1, 1))) == status::storage_failed);
  CAF_CHECK(rejection_of(log->drop(partition_id{2})) == status::storage_failed);
  CAF_CHECK(rejection_of(log->set_metadata("node", "1")) == status::storage_failed);
  log.reset();
  check_acknowledged(path, 1);
  auto again = open(rocksdb_wal(path, small_files));
  auto result = write_until_it_fails(*again, path, recover(*again, 1).last.value() + 1);
  CAF_CHECK(!result.failed);
}

// -- no file descriptors ---------------------------------------------------------------------------------------------

namespace {

/// Lets the first attempts to open each file fail, as without free descriptors.
class nearly_full_disk final : public rocksdb::FileSystemWrapper {
public:
  using FileSystemWrapper::FileSystemWrapper;

  const char* Name() const override {
    return "nearly_full_disk";
  }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* context) override {
    return crowded([&] { return target()->NewWritableFile(path, options, file, context); });
  }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* context) override {
    return crowded([&] { return target()->NewRandomAccessFile(path, options, file, context); });
  }

  std::atomic<bool> is_crowded{false};
  std::atomic<int> failures{0};

private:
  template <class F>
  rocksdb::IOStatus crowded(F open) {
    std::lock_guard guard{mutex_}; // otherwise a second thread may take the limit 0 for the usual one, and restore it
    if (!is_crowded || tries_++ % 3 == 2)
      return open();
    rlimit limit{};
    getrlimit(RLIMIT_NOFILE, &limit);
    auto none = rlimit{0, limit.rlim_max};
    setrlimit(RLIMIT_NOFILE, &none);
    auto result = open();
    setrlimit(RLIMIT_NOFILE, &limit);
    failures += result.ok() ? 0 : 1;
    return result;
  }

  std::mutex mutex_;
  int tries_ = 0;
};

} // namespace

CAF_TEST(a log without a free descriptor waits for one and continues) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  auto disk = std::make_shared<nearly_full_disk>(rocksdb::FileSystem::Default());
  auto log = value_of(rocksdb_log::open(path, small_files, disk));
  disk->is_crowded = true;
  auto result = write_until_it_fails(*log, path, 1);
  CAF_CHECK(!result.failed);
  CAF_CHECK_GREATER(disk->failures.load(), 0);
  CAF_CHECK(holds(*log, 1, make_entries(1, result.acknowledged, 1, 3000))); // reads open files as well
  log.reset();
  check_acknowledged(path, result.acknowledged);
}
