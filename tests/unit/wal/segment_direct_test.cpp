// Writes of the segment log without the page cache, and the reads after them.
#define CAF_SUITE wal_segment
#include <caf/test/unit_test.hpp>

#include <fcntl.h>
#include <sys/stat.h>

#include <atomic>
#include <thread>

#include "tests/support/skip.hpp"
#include "tests/unit/wal/watched_segments.hpp"

using namespace wal_test;

namespace {

constexpr std::size_t mebibyte = std::size_t{1} << 20;
const segment_wal_options always_direct{true, 8 * mebibyte, 0};

/// Writes one entry of each size, and checks them before and after a restart. Returns the number of direct writes.
std::size_t direct_writes_of(const std::vector<std::size_t>& sizes, const segment_wal_options& options, int error = 0) {
  quiet logs;
  temporary_directory directory;
  auto disk = std::make_shared<watched_segments>();
  disk->direct_error = error;
  auto log = value_of(segment_log::open(directory / "log", options, disk));
  std::vector<entry> all;
  for (auto size : sizes) {
    all.push_back(make_entry(all.size() + 1, 1, size));
    write(*log, append(1, all.size(), all.size(), 1, size));
    CAF_CHECK(holds(*log, 1, all)); // puts the last block into the page cache before the next write changes it
  }
  log.reset();
  CAF_CHECK(holds(*open(segment_wal(directory / "log", options)), 1, all));
  return disk->direct_writes;
}

} // namespace

CAF_TEST(direct writes give the same file for each end in a block and in the buffer) {
  temporary_directory directory;
  watched_segments disk;
  direct_appender appender{disk};
  constexpr auto full = direct_appender::buffer_bytes;
  std::string source(2 * full + 8, '\0');
  std::ranges::generate(source, std::minstd_rand{});
  for (auto size : std::vector<std::size_t>{8, 4088, 4096, 4104, full - 8, full, full + 8, 2 * full})
    for (std::size_t zeros : {0, 5000}) {
      segment target;
      target.size = 3 * full;
      CAF_REQUIRE_EQUAL(disk.open(directory / "file", true, target.file), 0);
      appender.open(target);
      CAF_REQUIRE(appender.is_open());
      for (iovec part : {iovec{source.data(), size}, iovec{source.data() + size, 8}})
        CAF_REQUIRE_EQUAL(appender.append({&part, 1}, zeros), 0);
      auto expected = source.substr(0, size + 8);
      expected.resize((size + 8 + zeros + 4095) / 4096 * 4096);
      CAF_CHECK(file_content(directory / "file") == expected);
      disk.remove(directory / "file");
    }
}

CAF_TEST(earlier content of the buffer never takes the place of zeros) {
  temporary_directory directory;
  watched_segments disk;
  direct_appender appender{disk};
  segment target;
  target.size = 4 * direct_appender::buffer_bytes;
  CAF_REQUIRE_EQUAL(disk.open(directory / "file", true, target.file), 0);
  appender.open(target);
  std::minstd_rand random;
  std::size_t end = 0;
  for (auto i = 0; i < 100; ++i) {
    std::string batch(1 + random() % (i % 5 == 0 ? 30'000 : 3000), 'b');
    iovec part{batch.data(), batch.size()};
    CAF_REQUIRE_EQUAL(appender.append({&part, 1}, random() % 20'000), 0);
    end += batch.size();
    auto content = file_content(directory / "file");
    CAF_REQUIRE(content == std::string(end, 'b') + std::string(content.size() - end, '\0'));
  }
}

CAF_TEST(the real disk bypasses the page cache exactly where the file system supports it) {
#ifdef STATX_DIOALIGN
  for (auto in_memory : {false, true}) {
    temporary_directory directory{in_memory};
    segment_disk disk;
    file_ptr file, direct;
    CAF_REQUIRE_EQUAL(disk.open(directory / "file", true, file), 0);
    struct statx found {};
    ::statx(AT_FDCWD, file->path().c_str(), 0, STATX_DIOALIGN, &found);
    auto unit = std::max(found.stx_dio_offset_align, found.stx_dio_mem_align);
    auto is_direct = disk.open_direct(*file, direct) == 0 && (::fcntl(direct->descriptor(), F_GETFL) & O_DIRECT) != 0;
    CAF_CHECK_EQUAL(is_direct, unit != 0 && unit <= direct_block_bytes);
  }
#else
  kommander::test::skip("the headers of this system lack STATX_DIOALIGN");
#endif
}

CAF_TEST(direct writes begin behind the cached part of each file) {
  CAF_CHECK_EQUAL(direct_writes_of({100, 100}, {true, mebibyte}), 0u);
  CAF_CHECK_EQUAL(direct_writes_of({100, 70'000, 100, 100}, {true, mebibyte}), 3u);
  CAF_CHECK_EQUAL(direct_writes_of({mebibyte - 1000, 2000, 100, 70'000}, {true, mebibyte}), 2u);
}

CAF_TEST(the log uses the page cache where direct writes are impossible or unwanted) {
  const std::vector<std::size_t> sizes{70'000, 100};
  CAF_CHECK_EQUAL(direct_writes_of(sizes, {true, mebibyte}, EOPNOTSUPP), 0u);
  CAF_CHECK_EQUAL(direct_writes_of(sizes, {true, mebibyte}, EMFILE), 0u);
  CAF_CHECK_EQUAL(direct_writes_of(sizes, {true, mebibyte + 8}), 0u);
  CAF_CHECK_EQUAL(direct_writes_of(sizes, {true, mebibyte, SIZE_MAX}), 0u);
  CAF_CHECK_EQUAL(direct_writes_of(sizes, {false, mebibyte}), 0u);
}

CAF_TEST(direct writes do not reach a copy that has taken the path of the log) {
  temporary_directory directory;
  auto log = open(segment_wal(directory / "log", {true, mebibyte}));
  auto files = image_of(directory / "log");
  std::filesystem::rename(directory / "log", directory / "moved");
  restore(directory / "log", files);
  write(*log, append(1, 1, 1, 1, 70'000));
  CAF_CHECK(holds(*log, 1, make_entries(1, 1, 1, 70'000)));
  CAF_CHECK(image_of(directory / "log") == files);
}

CAF_TEST(a reader beside direct writes finds each written entry) {
  temporary_directory directory;
  auto log = open(segment_wal(directory / "log", always_direct));
  write(*log, append(1, 1, 1, 1, 700));
  std::atomic<std::uint64_t> last{1};
  auto is_permission = true;
  std::jthread reader{[&](const std::stop_token& stop) {
    while (is_permission && !stop.stop_requested()) {
      log_index index{last.load()};
      auto found = log->read(partition_id{1}, index, index, 0);
      is_permission = found && found->front() == make_entry(index.value(), 1, 700);
    }
  }};
  for (; last < 1000; ++last)
    write(*log, append(1, last + 1, last + 1, 1, 700));
  reader = {};
  CAF_CHECK(is_permission);
  CAF_CHECK(holds(*log, 1, make_entries(1, 1000, 1, 700)));
}

CAF_TEST(reads of scattered records fetch each part of the file once) {
  temporary_directory directory{true};
  auto disk = std::make_shared<watched_segments>();
  auto log = value_of(segment_log::open(directory / "log", {true, mebibyte}, disk));
  for (std::uint64_t i = 1; i <= 20; ++i)
    write(*log, append(1, i, i, 1, 10'000), append(2, i, i, 1, 10'000));
  value_of(log->read(partition_id{1}, log_index{3}, log_index{3}, 0));
  CAF_CHECK(disk->fetched.empty());
  for (std::uint64_t partition : {1, 2})
    CAF_CHECK(holds(*log, partition, make_entries(1, 20, 1, 10'000)));
  CAF_CHECK((disk->fetched == std::vector<std::uint64_t>{0, mebibyte / 4}));
}

CAF_TEST(cleaning reads only the parts of a segment with live records) {
  quiet logs;
  temporary_directory directory{true};
  auto disk = std::make_shared<watched_segments>();
  const segment_wal_options options{true, 2 * mebibyte};
  auto log = value_of(segment_log::open(directory / "log", options, disk));
  std::uint64_t last = 0;
  auto write_and_drop = [&](std::size_t count) {
    for (std::size_t i = 0; i < count; ++i)
      write(*log, append(2, i + 1, i + 1, 1, 100'000));
    write(*log, append(3, last + 1, last + 1, 1, 70'000), append(1, last + 1, last + 1, 1, 100)); // in two parts
    ++last;
    value_of(log->drop(partition_id{2}));
  };
  for (std::size_t count : {8, 9, 5})
    write_and_drop(count);
  value_of(log->drop(partition_id{3}));
  log.reset();
  log = value_of(segment_log::open(directory / "log", options, disk));
  disk->read_bytes = 0;
  for (auto i = 0; i < 4; ++i)
    value_of(log->set_metadata("each write", "cleans"));
  CAF_CHECK(disk->read_bytes < mebibyte / 2);
  write(*log, append(2, 1, 1, 1, mebibyte)); // begins a segment in the first file
  log.reset();
  CAF_CHECK(segment_format::decode_header(file_content(directory / "log/segment-1.log"))->generation > 1);
  CAF_CHECK(holds(*open(segment_wal(directory / "log", options)), 1, make_entries(1, 3, 1, 100)));
}
