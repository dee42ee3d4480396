// Files of the segment log: their number, other users of the directory, and missing or foreign files.
#define CAF_SUITE wal_segment
#include <caf/test/unit_test.hpp>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <atomic>
#include <thread>

#include "tests/unit/wal/watched_segments.hpp"

using namespace wal_test;

namespace {

constexpr std::size_t segment_bytes = std::size_t{64} << 10;
const segment_wal_options small_segments{true, segment_bytes};

std::string rejection_to_open(const std::string& path, segment_wal_options options = small_segments) {
  auto opened = segment_wal(path, options)();
  if (opened)
    CAF_FAIL("a log was opened in " << path);
  CAF_CHECK(contains(opened.error().message, path));
  return opened.error().message;
}

std::size_t bytes_in(const std::string& path) {
  std::size_t sum = 0;
  for (const auto& file : std::filesystem::directory_iterator{path})
    sum += static_cast<std::size_t>(file.file_size());
  return sum;
}

/// Writes entries to partition 2, and compacts it after each.
void write_and_compact(wal& log, std::uint64_t first, std::uint64_t last, std::size_t size) {
  for (auto i = first; i <= last; ++i) {
    write(log, append(2, i, i, 1, size));
    value_of(log.compact(partition_id{2}, at(i, 1)));
  }
}

} // namespace

CAF_TEST(a partition without writes does not keep old segments) {
  temporary_directory directory{true};
  auto path = directory / "log";
  auto quiet_entries = make_entries(1, 90, 1, 1000);
  auto log = open(segment_wal(path, small_segments));
  auto quiet_write = append(1, 1, 90, 1, 1000);
  quiet_write.state = hard_state{raft_term{1}, raft_id{3}};
  quiet_write.kept = state_snapshot{log_index{2}, bytes{"kept"}};
  write(*log, quiet_write);
  value_of(log->set_metadata("node", "17"));
  std::size_t most = 0;
  for (std::uint64_t i = 0; i < 20; ++i) {
    write_and_compact(*log, 100 * i + 1, 100 * i + 100, 2000); // 200 KB each
    most = std::max(most, bytes_in(path));
  }
  CAF_MESSAGE("at most " << most << " bytes on disk");
  // Twice the live records, four segments with dead ones, four spare files, and two that are changing.
  CAF_CHECK(most <= 2 * 91'000 + 10 * segment_bytes + 4096);
  for (int i = 0; i < 2; ++i) {
    CAF_CHECK(holds(*log, 1, quiet_entries));
    CAF_CHECK(recover(*log, 1).state == *quiet_write.state);
    CAF_CHECK(recover(*log, 1).kept == quiet_write.kept);
    CAF_CHECK_EQUAL(value_of(log->get_metadata("node")), "17");
    CAF_CHECK_EQUAL(recover(*log, 2).boundary.index.value(), 2000u);
    log.reset();
    log = open(segment_wal(path, small_segments));
  }
}

CAF_TEST(writes behind a hole in the newest file are no torn last write) {
  temporary_directory directory{true};
  auto path = directory / "log";
  constexpr off_t mebibyte = 1 << 20;
  const segment_wal_options large{true, 8 * mebibyte};
  {
    auto log = open(segment_wal(path, large));
    for (std::uint64_t i = 1; i <= 40; ++i)
      write(*log, append(1, i, i, 1, 100'000));
  }
  for (const auto& file : std::filesystem::directory_iterator{path}) {
    auto descriptor = ::open(file.path().c_str(), O_WRONLY);
    CAF_REQUIRE_EQUAL(fallocate(descriptor, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, mebibyte, 2 * mebibyte), 0);
    ::close(descriptor);
  }
  CAF_CHECK(contains(rejection_to_open(path, large), "a later one is intact"));
}

CAF_TEST(a damaged record is still reported after it was copied) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  auto log = open(segment_wal(path, small_segments));
  write(*log, append(1, 1, 3, 1, 1000));
  {
    std::fstream file{path + "/segment-1.log", std::ios::binary | std::ios::in | std::ios::out};
    file.seekp(1500); // in entry 2
    file.put('\x01');
  }
  write_and_compact(*log, 1, 400, 2000);
  for (int i = 0; i < 2; ++i) {
    auto found = recover(*log, 1);
    CAF_CHECK_EQUAL(found.damaged_at.value(), 2u);
    CAF_CHECK(contains(found.damage, "entry 2 of partition 1: its checksum does not match"));
    CAF_CHECK_EQUAL(read(*log, 1, 1, 1).size(), 1u);
    log.reset();
    log = open(segment_wal(path, small_segments));
  }
}

CAF_TEST(the last write remains even if it has copied a damaged record) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  auto log = open(segment_wal(path, small_segments));
  write(*log, append(1, 1, 3, 1, 1000));
  {
    std::fstream file{path + "/segment-1.log", std::ios::binary | std::ios::in | std::ios::out};
    file.seekp(1500); // in entry 2
    file.put('\x01');
  }
  for (std::uint64_t i = 1; i <= 300; ++i) {
    write_and_compact(*log, i, i, 2000);
    log.reset(); // each write is once the last one
    log = open(segment_wal(path, small_segments));
    CAF_REQUIRE_EQUAL(recover(*log, 2).boundary.index.value(), i);
  }
  CAF_CHECK_EQUAL(recover(*log, 1).damaged_at.value(), 2u);
  write_and_compact(*log, 301, 700, 2000); // releases the segment of each start
  CAF_CHECK(bytes_in(path) <= 10 * segment_bytes + 4096);
  CAF_CHECK_EQUAL(recover(*log, 1).damaged_at.value(), 2u);
}

CAF_TEST(reads see complete entries while files are recycled) {
  temporary_directory directory{true};
  auto log = open(segment_wal(directory / "log", small_segments));
  write(*log, append(2, 1, 1, 1, 2000));
  std::atomic<std::uint64_t> newest{1};
  std::atomic<bool> is_done{false};
  std::size_t wrong = 0;
  std::size_t found = 0;
  std::thread reader{[&] {
    while (!is_done) {
      auto index = newest.load();
      auto entries = log->read(partition_id{2}, log_index{index}, log_index{index}, 1);
      if (entries)
        (*entries == make_entries(index, index, 1, 2000) ? found : wrong) += 1;
      else if (!contains(entries.error().message, "it is missing")) // it may be compacted by now
        ++wrong;
    }
  }};
  for (std::uint64_t i = 2; i <= 3000; ++i) {
    write(*log, append(2, i, i, 1, 2000));
    newest = i;
    value_of(log->compact(partition_id{2}, at(i - 1, 1)));
  }
  is_done = true;
  reader.join();
  CAF_MESSAGE(found << " reads");
  CAF_CHECK(found > 0);
  CAF_CHECK_EQUAL(wrong, 0u);
}

CAF_TEST(a write that is larger than a segment gets its own file) {
  temporary_directory directory{true};
  auto path = directory / "log";
  auto log = open(segment_wal(path, small_segments));
  write(*log, append(1, 1, 1, 1, 10 * segment_bytes));
  write(*log, append(1, 2, 2, 1));
  log.reset();
  log = open(segment_wal(path, small_segments));
  auto entries = read(*log, 1, 1, 2);
  CAF_REQUIRE_EQUAL(entries.size(), 2u);
  CAF_CHECK(entries[0] == make_entry(1, 1, 10 * segment_bytes));
  value_of(log->compact(partition_id{1}, at(2, 1)));
  write_and_compact(*log, 1, 100, 2000);
  CAF_CHECK(bytes_in(path) < 10 * segment_bytes); // that file is not kept
}

CAF_TEST(directory and files are for their owner only) {
  temporary_directory directory;
  auto log = open(segment_wal(directory / "a/b"));
  write(*log, append(1, 1, 1, 1));
  for (auto [name, mode] :
       {std::pair{"", 0700u}, {"/segment-log", 0600u}, {"/segment-1.log", 0600u}, {"/LOCK", 0600u}}) {
    struct stat info {};
    CAF_REQUIRE_EQUAL(::stat((directory / "a/b" + name).c_str(), &info), 0);
    CAF_CHECK_EQUAL(info.st_mode & 0777, mode);
  }
}

CAF_TEST(a second log on the same directory is rejected in this process and in another) {
  temporary_directory directory;
  auto path = directory / "log";
  auto log = open(segment_wal(path));
  CAF_CHECK(contains(rejection_to_open(path), "locked"));
  log.reset();
  log = open(segment_wal(path));
  auto child = ::fork();
  if (child == 0) {
    auto opened = segment_wal(path)();
    ::_exit(!opened && contains(opened.error().message, "another process") ? 0 : 1);
  }
  int how = -1;
  CAF_REQUIRE_EQUAL(::waitpid(child, &how, 0), child);
  CAF_CHECK_EQUAL(how, 0);
}

CAF_TEST(logs of other kinds are not changed) {
  temporary_directory directory;
  for (const auto* name : {"rocksdb", "sqlite", "segment"}) {
    { write(*open(wal_by_name(name, directory / name)), append(1, 1, 3, 1)); }
    for (const auto* other : {"rocksdb", "sqlite", "segment"}) {
      auto opened = wal_by_name(other, directory / name)();
      CAF_CHECK_EQUAL(opened.ok(), std::string{name} == other);
      if (!opened)
        CAF_CHECK(contains(opened.error().message, std::string{name} + "_wal"));
    }
    CAF_CHECK(holds(*open(wal_by_name(name, directory / name)), 1, make_entries(1, 3, 1)));
  }
  auto unknown = wal_by_name("tape", directory / "tape")();
  CAF_CHECK(rejection_of(unknown) == status::invalid_argument);
  CAF_CHECK(contains(unknown.error().message, "'tape'"));
}

CAF_TEST(a new log has segment files and an existing one keeps its adapter) {
  temporary_directory directory;
  for (const auto* name : {"rocksdb", "sqlite", "segment"}) {
    { write(*open(wal_by_name(name, directory / name)), append(1, 1, 3, 1)); }
    CAF_CHECK(holds(*open(wal_by_name("auto", directory / name)), 1, make_entries(1, 3, 1)));
  }
  { write(*open(wal_by_name("auto", directory / "new")), append(1, 1, 3, 1)); }
  CAF_CHECK(holds(*open(segment_wal(directory / "new")), 1, make_entries(1, 3, 1)));
}

CAF_TEST(no new log begins beside one that has lost a file) {
  temporary_directory directory;
  { write(*open(rocksdb_wal(directory / "log")), append(1, 1, 3, 1)); }
  std::filesystem::remove(directory / "log/CURRENT");
  CAF_CHECK(!wal_by_name("auto", directory / "log")().ok());
}

CAF_TEST(repeated starts do not fill the disk) {
  temporary_directory directory;
  auto path = directory / "log";
  const segment_wal_options options{true, std::size_t{1} << 20};
  auto log = open(segment_wal(path, options));
  write(*log, append(1, 1, 2000, 1, 4000)); // remains, so the first file does
  std::size_t most = 0;
  for (int i = 0; i < 300; ++i) {
    log.reset();
    log = open(segment_wal(path, options));
    for (const auto* key : {"starts", "node", "known", "cluster"}) // as a node that ends at once
      value_of(log->set_metadata(key, std::string(500, static_cast<char>('a' + i % 20))));
    most = std::max(most, bytes_in(path));
  }
  CAF_MESSAGE("at most " << most << " bytes on disk");
  CAF_CHECK(most <= 2 * 8'500'000 + 8 * options.segment_bytes);
  CAF_CHECK(holds(*log, 1, make_entries(1, 2000, 1, 4000)));
}

CAF_TEST(a missing or foreign file is reported) {
  temporary_directory directory{true};
  auto path = directory / "log";
  {
    auto log = open(segment_wal(path, small_segments));
    for (std::uint64_t i = 1; i <= 100; ++i)
      write(*log, append(1, i, i, 1, 2000));
  }
  auto files = image_of(path);
  CAF_REQUIRE_EQUAL(files.size(), 7u); // four segments, two marks and the lock
  for (const auto& [name, content] : files) {
    if (name == "LOCK" || name == "end-mark" || name == "segment-4.log") // `wal_lost_tail` has the last two
      continue;
    auto changed = files;
    changed.erase(name);
    restore(path, changed);
    CAF_CHECK(contains(rejection_to_open(path), "missing"));
  }
  { open(segment_wal(directory / "other", small_segments)); }
  auto changed = files;
  changed["segment-9.log"] = image_of(directory / "other")["segment-1.log"];
  restore(path, changed);
  CAF_CHECK(contains(rejection_to_open(path), "belongs to another log"));
  changed = files;
  changed["segment-9.log"] = files["segment-2.log"];
  restore(path, changed);
  CAF_CHECK(contains(rejection_to_open(path), "is a copy of another one"));
  changed = files;
  auto& mark = changed["segment-log"];
  mark.replace(mark.find("format 1"), 8, "format 2");
  restore(path, changed);
  auto why = rejection_to_open(path);
  CAF_CHECK(contains(why, "format version '2'"));
  CAF_CHECK(contains(why, "reads version '1'"));
  restore(path, files);
  CAF_CHECK(holds(*open(segment_wal(path, small_segments)), 1, make_entries(1, 100, 1, 2000)));
}

CAF_TEST(a segment size beyond the limits is rejected) {
  temporary_directory directory;
  for (auto size : {std::size_t{1000}, std::size_t{2} << 30}) {
    auto opened = segment_wal(directory / "log", {true, size})();
    CAF_CHECK(rejection_of(opened) == status::invalid_argument);
    CAF_CHECK(contains(opened.error().message, std::to_string(size)));
  }
}
