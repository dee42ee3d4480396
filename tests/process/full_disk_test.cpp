/// The three logs on a real file system that fills up.
#define CAF_SUITE process_full_disk

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <filesystem>

#include "tests/process/harness/small_disk.hpp"
#include "tests/process/harness/test.hpp"

using namespace process_test;

namespace {

constexpr std::uint64_t mib = std::uint64_t{1} << 20;
constexpr const char* adapters[] = {"segment", "rocksdb", "sqlite"};

/// Appends an entry of `size` bytes.
bool append(kommander::wal& log, std::uint64_t partition, std::uint64_t index, std::size_t size) {
  using namespace kommander;
  partition_write work;
  work.partition = partition_id{partition};
  work.entries.push_back({log_index{index}, raft_term{1}, {}, entry_kind::command, {}, bytes{std::string(size, 'x')}});
  return log.write({&work, 1}).ok();
}

} // namespace

CAF_TEST(a compaction within the reserve frees space without further writes) {
  using namespace kommander;
  for (std::string adapter : adapters) {
    CAF_MESSAGE(adapter);
    small_disk disk;
    if (skipped("the right to mount", disk.problem()))
      return;
    auto factory = wal_by_name(adapter, disk.path() + "/wal");
    auto log = factory().value();
    CAF_REQUIRE(append(*log, 2, 1, 100)); // an idle partition in the oldest file
    std::uint64_t last = 0;
    while (log->space().available_bytes >= 10 * mib)
      CAF_REQUIRE(append(*log, 1, ++last, mib / 4));
    CAF_CHECK(last > 100);
    CAF_REQUIRE(log->compact(partition_id{1}, {log_index{last - 1}, raft_term{1}}).ok());
    CAF_MESSAGE(last / 4 << " MiB written; then " << log->space().free_bytes / mib << " MiB free");
    CAF_CHECK(log->space().available_bytes > 50 * mib);
    if (adapter != "sqlite") // its file never shrinks
      CAF_CHECK(log->space().free_bytes > 50 * mib);
    log.reset();
    log = factory().value();
    CAF_CHECK(log->read(partition_id{1}, log_index{last}, log_index{last}, 1).ok());
    CAF_CHECK(log->read(partition_id{2}, log_index{1}, log_index{1}, 1).ok());
  }
}

CAF_TEST(a server without a reserve continues by itself when its full disk has space again) {
  for (std::string adapter : adapters) {
    CAF_MESSAGE(adapter);
    small_disk disk;
    if (skipped("the right to mount", disk.problem()))
      return;
    auto options = long_timeout_options(1);
    options.nodes = 1;
    options.wal_adapter = adapter;
    options.arguments.push_back("--disk-reserve-bytes=0");
    try {
      cluster servers{options};
      servers.data_dir(0) = disk.path() + "/data";
      servers.start_all();
      client user{servers};
      user.await_all_ready();
      disk.fill(0);
      user.run({true, 16, large_bytes});
      CAF_CHECK(eventually([&] { return user.status(0).disk_full; }));
      CAF_CHECK(
        eventually([&] { return servers.output_of(0).find("the log is waiting for space") != std::string::npos; }));
      CAF_CHECK_EQUAL(user.status(0).log_failure, "");
      user.run();
      disk.release();
      user.await_progress(100);
      user.drain();
      CAF_CHECK(eventually([&] { return servers.output_of(0).find("reopened and verified") != std::string::npos; }));
      CAF_CHECK_EQUAL(user.verdict(), "");
    } catch (const std::exception& x) {
      CAF_ERROR(x.what());
    }
  }
}
