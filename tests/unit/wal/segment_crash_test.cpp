// Crash matrix of the segment log: a scripted sequence of calls, interrupted before each operation of the file system, on
// disks that fail or are full at each operation, and with flipped bits. The files are small, so that each is recycled
// several times, and old records always lie behind the new ones. The second half of each file gets direct writes.
#define CAF_SUITE wal_segment
#include <caf/test/unit_test.hpp>

#include <optional>

#include "tests/unit/wal/scripted_calls.hpp"
#include "tests/unit/wal/watched_segments.hpp"

using namespace wal_test;

namespace {

const segment_wal_options small_files{true, std::size_t{64} << 10, std::size_t{32} << 10};
using operation = watched_segments::operation;

/// Opens the log after a crash, and checks that it has all acknowledged calls and at most one more. `goes_on`: also
/// checks that the log can continue.
void check_recovery(const std::string& path, const image& files, std::size_t acknowledged, bool goes_on) {
  restore(path, files);
  auto log = segment_wal(path, small_files)();
  if (!log)
    CAF_FAIL("after " << acknowledged << " calls the log cannot be opened: " << log.error().message);
  auto content = content_of(**log);
  auto found = calls_in(content, acknowledged, acknowledged + 1);
  if (!found)
    CAF_FAIL("after " << acknowledged << " calls the log shows neither these nor one more: " << content.last_error);
  if (!goes_on)
    return;
  CAF_REQUIRE_EQUAL(make_calls(**log, *found), call_count);
  log->reset();
  CAF_REQUIRE(content_of(*open(segment_wal(path, small_files))) == script().after(call_count));
}

/// Lets the machine crash before each operation of `run`, which gets the disk and a counter for acknowledged calls.
/// Returns the number of operations.
template <class F>
std::size_t crash_everywhere(const std::string& path, const std::string& copy, std::uint64_t seed, F run) {
  std::mt19937_64 random{seed};
  std::size_t acknowledged = 0;
  std::size_t operations = 0;
  auto disk = std::make_shared<watched_segments>();
  disk->synced = image_of(path);
  disk->before = [&](operation next) {
    if (next == operation::read)
      return 0;
    auto now = image_of(path);
    auto number = operations++;
    check_recovery(copy, now, acknowledged, number % 50 == 0);
    check_recovery(copy, disk->synced, acknowledged, number % 50 == 1);
    check_recovery(copy, torn(now, disk->synced, random), acknowledged, number % 50 == 2);
    return 0;
  };
  run(disk, acknowledged);
  return operations;
}

std::vector<partition_write> group(std::uint64_t n) {
  std::vector<partition_write> result{append(1, n, n, 1, 300), append(2, n, n, 1, 300)};
  result[0].commit = log_index{n};
  return result;
}

std::size_t segments_in(const image& files) {
  return static_cast<std::size_t>(std::ranges::count_if(
    files, [](const auto& x) { return x.first.starts_with("segment-") && contains(x.first, ".log"); }));
}

} // namespace

CAF_TEST(the log recovers from a crash before each operation of the file system) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  restore(path, {});
  auto operations = crash_everywhere(path, directory / "copy", 31, [&](auto disk, std::size_t& acknowledged) {
    auto log = value_of(segment_log::open(path, small_files, disk));
    for (; acknowledged < call_count; ++acknowledged)
      value_of(script().make(acknowledged, *log));
    CAF_CHECK(disk->direct_writes > call_count / 4);
  });
  CAF_MESSAGE(operations << " operations of the file system");
  CAF_CHECK(operations > 2 * call_count);
  auto files = image_of(path);
  auto newest = std::ranges::max_element(files, {}, [](const auto& x) {
    auto header = segment_format::decode_header(x.second);
    return header ? header->generation : 0;
  });
  CAF_CHECK(segment_format::decode_header(newest->second)->generation > segments_in(files)); // files are recycled
}

CAF_TEST(the log recovers from a crash while it is opened) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  std::mt19937_64 random{37};
  for (std::size_t made : {1, 40, 111}) {
    restore(path, {});
    auto disk = std::make_shared<watched_segments>();
    image crashed;
    {
      auto log = value_of(segment_log::open(path, small_files, disk));
      CAF_REQUIRE_EQUAL(make_calls(*log, 0, made), made);
      disk->before = [&](operation next) {
        if (next == operation::sync && crashed.empty())
          crashed = torn(image_of(path), disk->synced, random);
        return 0;
      };
      value_of(script().make(made, *log));
    }
    restore(path, crashed);
    auto operations = crash_everywhere(path, directory / "copy", made, [&](auto watched, std::size_t& acknowledged) {
      acknowledged = made;
      auto log = value_of(segment_log::open(path, small_files, watched));
      acknowledged = *calls_in(content_of(*log), made, made + 1);
      for (; acknowledged < made + 3; ++acknowledged)
        value_of(script().make(acknowledged, *log));
    });
    CAF_CHECK(operations > 5);
  }
}

CAF_TEST(a disk that fails at any operation is reported and no write follows) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  std::size_t failed = 0;
  for (std::size_t n = 0; n < 420; n += n < 20 ? 1 : 3) {
    restore(path, {});
    auto disk = std::make_shared<watched_segments>();
    std::size_t operations = 0;
    disk->before = [&](operation next) { return next != operation::read && operations++ >= n ? EIO : 0; };
    std::size_t acknowledged = 0;
    if (auto log = segment_log::open(path, small_files, disk)) {
      acknowledged = make_calls(**log, 0);
      CAF_REQUIRE(acknowledged < call_count);
      ++failed;
      disk->before = [](operation) { return 0; }; // a repaired disk does not make the log usable
      auto again = script().make(acknowledged, **log);
      CAF_REQUIRE(rejection_of(again) == status::storage_failed);
      CAF_REQUIRE(contains(again.error().message, path));
    } else {
      CAF_REQUIRE(contains(log.error().message, path));
    }
    auto again = open(segment_wal(path, small_files));
    CAF_REQUIRE(calls_in(content_of(*again), acknowledged, acknowledged + 1).has_value());
  }
  CAF_CHECK(failed > 100);
}

CAF_TEST(a full disk rejects calls without damage and accepts them when it has space) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  auto disk = std::make_shared<watched_segments>();
  auto log = value_of(segment_log::open(path, small_files, disk));
  std::size_t rejected = 0;
  std::size_t allocations = 0;
  for (std::size_t i = 0; i < call_count; ++i) {
    auto is_full = i % 2 == 0;
    disk->before = [&](operation next) {
      allocations += next == operation::allocate;
      return is_full && (next == operation::allocate || (next == operation::open && i % 4 == 0)) ? ENOSPC : 0;
    };
    auto made = script().make(i, *log);
    if (!made) {
      ++rejected;
      CAF_CHECK(contains(made.error().message, "No space left on device"));
      CAF_REQUIRE(content_of(*log) == script().after(i));
      is_full = false;
      value_of(script().make(i, *log));
    }
  }
  CAF_MESSAGE(rejected << " calls rejected, " << allocations << " new files");
  CAF_CHECK(rejected > 0);
  log.reset();
  CAF_CHECK(content_of(*open(segment_wal(path, small_files))) == script().after(call_count));
}

CAF_TEST(a disk that fails at any read is reported and nothing is lost) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  constexpr std::size_t made = 150;
  { CAF_REQUIRE_EQUAL(make_calls(*open(segment_wal(path, small_files)), 0, made), made); }
  auto files = image_of(path);
  std::size_t told = 0;
  auto is_done = false;
  for (std::size_t n = 0; !is_done; ++n) {
    restore(path, files);
    auto disk = std::make_shared<watched_segments>();
    std::size_t reads = 0;
    disk->before = [&](operation next) { return next == operation::read && reads++ >= n ? EIO : 0; };
    auto log = segment_log::open(path, small_files, disk);
    auto content = log ? content_of(**log) : log_content{};
    auto last_error = log ? content.last_error : log.error().message;
    CAF_REQUIRE(contains(last_error, path) || content == script().after(made));
    told += last_error.empty() ? 0 : 1;
    is_done = reads <= n;
    if (log)
      log->reset();
    CAF_REQUIRE(content_of(*open(segment_wal(path, small_files))) == script().after(made));
  }
  CAF_MESSAGE("failed from each read on, which was told " << told << " times");
  CAF_CHECK(told > 5);
}

CAF_TEST(a last write that ends at any byte is complete or missing) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  auto log = open(segment_wal(path, small_files));
  for (std::uint64_t n = 1; n <= 3; ++n)
    value_of(log->write(group(n)));
  auto before = image_of(path);
  value_of(log->write(group(4)));
  auto after = image_of(path);
  log.reset();
  const std::string file = "segment-1.log";
  for (std::size_t at = 0; at < after[file].size(); ++at) {
    if (after[file][at] == before[file][at])
      continue;
    auto files = after; // the bytes before `at` are new, the others are old
    files[file].replace(at, std::string::npos, before[file], at, std::string::npos);
    restore(path, files);
    auto again = open(segment_wal(path, small_files));
    CAF_REQUIRE(holds(*again, 1, make_entries(1, 3, 1, 300)));
    CAF_REQUIRE(holds(*again, 2, make_entries(1, 3, 1, 300)));
  }
  restore(path, after);
  CAF_CHECK(holds(*open(segment_wal(path, small_files)), 1, make_entries(1, 4, 1, 300)));
}

CAF_TEST(a torn write never shows an old record of the same location) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  auto log = open(segment_wal(path, small_files));
  partition_write filling; // begins each batch, so that the vote is in another sector than the head
  filling.partition = partition_id{1};
  filling.kept = state_snapshot{log_index{1}, bytes{std::string(700, 'k')}};
  auto vote_of = [](std::uint64_t i) { return hard_state{raft_term{1000 + i}, raft_id{i % 100 + 1}}; };
  std::size_t rounds = 0;
  for (std::uint64_t i = 1; i <= 400; ++i) { // all batches have the same size, in five uses of two files
    partition_write vote;
    vote.partition = partition_id{2};
    vote.state = vote_of(i);
    auto before = image_of(path);
    write(*log, filling, vote);
    if (i < 200)
      continue;
    auto files = image_of(path);
    for (auto& [name, content] : files) {
      const auto& old = before[name];
      if (old.size() != content.size() || old == content || name == end_mark_file)
        continue;
      auto begin = std::ranges::mismatch(content, old).in1 - content.begin();
      auto next_sector = (static_cast<std::size_t>(begin) / 512 + 1) * 512;
      content.replace(next_sector, std::string::npos, old, next_sector, std::string::npos);
      ++rounds;
    }
    restore(directory / "copy", files);
    auto found = recover(*open(segment_wal(directory / "copy", small_files)), 2).state;
    if (!(found == vote_of(i - 1) || found == vote_of(i)))
      CAF_FAIL("after vote " << i << " the log has term " << found.current_term.value());
  }
  CAF_CHECK(rounds > 190);
}

CAF_TEST(a flipped bit below the last write is never taken for a torn write) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  const std::string file = "segment-1.log";
  auto log = open(segment_wal(path, small_files));
  for (std::uint64_t n = 1; n <= 4; ++n)
    value_of(log->write(group(n)));
  auto settled = image_of(path)[file].find_last_not_of('\0') + 1;
  value_of(log->write(group(5)));
  auto files = image_of(path);
  log.reset();
  std::size_t rejected = 0;
  for (std::size_t at = 0; at < settled; ++at) {
    auto changed = files;
    changed[file][at] = static_cast<char>(changed[file][at] ^ (1 << (at % 8)));
    restore(path, changed);
    auto opened = segment_wal(path, small_files)();
    if (!opened) {
      CAF_REQUIRE(contains(opened.error().message, file));
      ++rejected;
      continue;
    }
    for (std::uint64_t p : {1, 2}) {
      auto found = recover(**opened, p);
      CAF_REQUIRE(!found.damage.empty() || holds(**opened, p, make_entries(1, 5, 1, 300)));
    }
  }
  CAF_MESSAGE(rejected << " of " << settled << " logs rejected");
  CAF_CHECK(rejected >= 4 * segment_format::head_bytes);
}

CAF_TEST(a flipped bit is reported or changes nothing) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  constexpr std::size_t made = 120;
  {
    auto log = open(segment_wal(path, small_files));
    CAF_REQUIRE_EQUAL(make_calls(*log, 0, made), made);
    value_of(log->set_metadata("last", "write")); // damage there looks like a torn write
  }
  auto files = image_of(path);
  std::mt19937_64 random{7};
  std::size_t rejected = 0;
  std::size_t reported = 0;
  std::size_t flips = 0;
  for (const auto& [name, content] : files) {
    auto used = content.find_last_not_of('\0') + 1;
    for (std::size_t i = 0; i < std::min<std::size_t>(used, 250); ++i, ++flips) {
      auto at = i < 100 ? i : random() % used;
      auto changed = files;
      changed[name][at] = static_cast<char>(changed[name][at] ^ (1 << (random() % 8)));
      restore(path, changed);
      auto log = segment_wal(path, small_files)();
      if (!log) {
        ++rejected;
        CAF_REQUIRE(contains(log.error().message, path));
        continue;
      }
      auto found = content_of(**log);
      reported += found.last_error.empty() ? 0 : 1;
      if (found.last_error.empty() ? !(found == script().after(made)) : !contains(found.last_error, path))
        CAF_FAIL("byte " << at << " of " << name << " was changed, and the log shows other content without a word");
    }
  }
  CAF_MESSAGE(flips << " flips: " << rejected << " logs rejected, " << reported << " records reported");
  CAF_CHECK(rejected > 20);
  CAF_CHECK(reported > 20);
}
