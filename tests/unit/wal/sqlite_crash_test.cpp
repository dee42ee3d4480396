// Crashes and damage of the SQLite log: killed processes, disks that fail, are full or lose unsynced data, a partly
// written last write, and flipped bits.
#define CAF_SUITE wal_sqlite
#include <caf/test/unit_test.hpp>

#include <signal.h>
#include <sys/wait.h>

#include <algorithm>
#include <random>

#include "tests/unit/wal/scripted_calls.hpp"
#include "tests/unit/wal/watched_vfs.hpp"
#include "wal/sqlite/sqlite_wal.hpp"

using namespace wal_test;

namespace {

std::unique_ptr<wal> open_watched(const std::string& path) {
  return value_of(sqlite_log::open(path, {}, watched_vfs::name()));
}

/// Directory at one moment, as it is and without unsynced data.
struct picture {
  image now;
  image synced;
  std::size_t acknowledged;
};

/// Returns the directory with a random part of the unsynced sectors.
image torn(const picture& x, std::mt19937_64& random) {
  constexpr std::size_t sector = 512;
  auto result = x.now;
  for (auto& [name, content] : result) {
    auto found = x.synced.find(name);
    const auto& old = found == x.synced.end() ? std::string{} : found->second;
    for (std::size_t at = 0; at < content.size(); at += sector) {
      if (random() % 2 == 0)
        continue;
      for (auto i = at; i < std::min(at + sector, content.size()); ++i)
        content[i] = i < old.size() ? old[i] : '\0';
    }
  }
  return result;
}

/// Makes calls, and takes an image before every third operation.
std::vector<picture> watch_calls(const std::string& path) {
  std::vector<picture> pictures;
  std::size_t acknowledged = 0;
  std::size_t operations = 0;
  image synced;
  auto before = [&](const std::string& file) {
    synced.try_emplace(file); // the existence of a file counts as synced at once, but not its content
    if (operations++ % 3 != 0)
      return SQLITE_OK;
    pictures.push_back({lasting(image_of(path)), synced, acknowledged});
    std::erase_if(pictures.back().synced, [&](const auto& x) { return !pictures.back().now.contains(x.first); });
    return SQLITE_OK;
  };
  watching hold{before, [&](const std::string& file) { synced[file] = image_of(path)[file]; }};
  auto log = open_watched(path);
  for (; acknowledged < 60; ++acknowledged)
    value_of(script().make(acknowledged, *log));
  return pictures;
}

void check_recovery(const std::string& path, const image& files, std::size_t acknowledged, bool goes_on) {
  restore(path, files);
  auto log = sqlite_wal(path)();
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
  CAF_REQUIRE(content_of(*open(sqlite_wal(path))) == script().after(call_count));
}

std::vector<partition_write> group(std::uint64_t n) {
  std::vector<partition_write> result{append(1, n, n, 1, 300), append(2, n, n, 1, 300)};
  result[0].commit = log_index{n};
  return result;
}

} // namespace

CAF_TEST(the log recovers from a crash before operations of the file system) {
  quiet logs;
  temporary_directory directory{true};
  auto pictures = watch_calls(directory / "log");
  CAF_MESSAGE(pictures.size() << " pictures");
  CAF_CHECK(pictures.size() > 100);
  std::mt19937_64 random{31};
  for (std::size_t i = 0; i < pictures.size(); ++i) {
    const auto& x = pictures[i];
    check_recovery(directory / "copy", x.now, x.acknowledged, i % 50 == 0);
    check_recovery(directory / "copy", i % 2 == 0 ? x.synced : torn(x, random), x.acknowledged, false);
  }
}

CAF_TEST(a disk that fails or is full is reported and no write follows) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  std::size_t failed = 0;
  for (auto code : {SQLITE_IOERR_WRITE, SQLITE_FULL})
    for (std::size_t n = 0; n < 400; n += 3) {
      restore(path, {});
      std::size_t operations = 0;
      std::size_t acknowledged = 0;
      {
        watching hold{[&](const std::string&) { return operations++ >= n ? code : SQLITE_OK; }, nullptr};
        auto log = sqlite_log::open(path, {}, watched_vfs::name());
        if (log)
          acknowledged = make_calls(**log, 0);
        CAF_REQUIRE(log || contains(log.error().message, path));
        if (log && acknowledged < call_count) {
          ++failed;
          for (int i = 0; i < 2; ++i) {
            auto again = script().make(acknowledged, **log);
            CAF_REQUIRE(rejection_of(again) == status::storage_failed);
            CAF_REQUIRE(contains(again.error().message, path));
          }
        }
      }
      auto again = open(sqlite_wal(path));
      CAF_REQUIRE(calls_in(content_of(*again), acknowledged, acknowledged + 1).has_value());
    }
  CAF_MESSAGE(failed << " logs failed in a call");
  CAF_CHECK(failed > 100);
}

CAF_TEST(a killed process leaves all acknowledged entries) {
  quiet logs;
  std::mt19937_64 random{17};
  for (int round = 0; round < 12; ++round) {
    temporary_directory directory{true};
    auto path = directory / "log";
    int acknowledged[2];
    CAF_REQUIRE_EQUAL(::pipe(acknowledged), 0);
    auto pid = ::fork();
    if (pid == 0) {
      auto log = sqlite_wal(path)();
      for (std::uint64_t n = 1; log && (*log)->write(group(n)); ++n)
        if (::write(acknowledged[1], &n, sizeof n) != sizeof n)
          break;
      ::_exit(1);
    }
    ::close(acknowledged[1]);
    std::uint64_t last = 0;
    auto enough = random() % 800;
    do
      CAF_REQUIRE_EQUAL(::read(acknowledged[0], &last, sizeof last), static_cast<ssize_t>(sizeof last));
    while (last < enough);
    ::kill(pid, SIGKILL);
    while (::read(acknowledged[0], &last, sizeof last) == static_cast<ssize_t>(sizeof last))
      ;
    ::close(acknowledged[0]);
    ::waitpid(pid, nullptr, 0);
    auto log = open(sqlite_wal(path));
    auto found = recover(*log, 1).last.value();
    CAF_MESSAGE("killed after " << last << " writes; " << found << " are there");
    CAF_REQUIRE(found == last || found == last + 1);
    CAF_REQUIRE(holds(*log, 1, make_entries(1, found, 1, 300)));
    CAF_REQUIRE(holds(*log, 2, make_entries(1, found, 1, 300)));
    value_of(log->write(group(found + 1)));
  }
}

CAF_TEST(a last write that ends at any byte is complete or missing) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  image before;
  image after;
  {
    auto log = open(sqlite_wal(path));
    for (std::uint64_t n = 1; n <= 3; ++n)
      value_of(log->write(group(n)));
    before = lasting(image_of(path));
    value_of(log->write(group(4)));
    after = lasting(image_of(path));
  }
  const std::string file = "shard-0.sqlite-wal";
  const auto begin = before[file].size();
  const auto end = after[file].size();
  CAF_REQUIRE(end > begin);
  for (auto size = begin; size <= end; size += size + 40 < end ? 37 : 1)
    for (auto zeros : {false, true}) {
      auto files = after;
      files[file].resize(size);
      if (zeros)
        files[file].resize(end);
      restore(path, files);
      auto log = open(sqlite_wal(path));
      auto expected = files[file] == after[file] ? 4 : 3;
      CAF_REQUIRE(holds(*log, 1, make_entries(1, expected, 1, 300)));
      CAF_REQUIRE(holds(*log, 2, make_entries(1, expected, 1, 300)));
    }
}

CAF_TEST(a flipped bit in the write - ahead file below its last write is rejected) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  const std::string file = "shard-0.sqlite-wal";
  image before;
  image after;
  {
    auto log = open(sqlite_wal(path));
    for (std::uint64_t n = 1; n <= 8; ++n)
      value_of(log->write(group(n)));
    before = lasting(image_of(path));
    value_of(log->write(group(9)));
    after = lasting(image_of(path));
  }
  std::mt19937_64 random{5};
  const auto settled = before[file].size();
  for (int i = 0; i < 400; ++i) {
    // All bytes of the two headers at the beginning, and random later ones.
    auto at = i < 56 ? static_cast<std::size_t>(i) : random() % settled;
    auto files = after;
    files[file][at] = static_cast<char>(files[file][at] ^ (1 << (random() % 8)));
    restore(path, files);
    auto log = sqlite_wal(path)();
    if (log)
      CAF_FAIL("a log was opened with byte " << at << " of its write-ahead file changed");
    CAF_REQUIRE(contains(log.error().message, file));
    CAF_REQUIRE(contains(log.error().message, "at offset "));
  }
  restore(path, after);
  CAF_CHECK(holds(*open(sqlite_wal(path)), 1, make_entries(1, 9, 1, 300)));
}

CAF_TEST(a flipped bit in a database file is reported or changes nothing) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  { CAF_REQUIRE_EQUAL(make_calls(*open(sqlite_wal(path)), 0), call_count); }
  const auto& expected = script().after(call_count);
  auto files = lasting(image_of(path));
  std::mt19937_64 random{7};
  std::size_t told = 0;
  const std::string file = "shard-0.sqlite";
  constexpr std::size_t flips = 600;
  for (std::size_t i = 0; i < flips; ++i) {
    auto at = i < 120 ? i : random() % files[file].size();
    auto changed = files;
    changed[file][at] = static_cast<char>(changed[file][at] ^ (1 << (random() % 8)));
    restore(path, changed);
    auto log = sqlite_wal(path)();
    auto content = log ? content_of(**log) : log_content{};
    auto last_error = log ? content.last_error : log.error().message;
    if (last_error.empty()) {
      if (!(content == expected))
        CAF_FAIL("byte " << at << " was changed, and the log shows other content without a word");
    } else {
      ++told;
      CAF_REQUIRE(contains(last_error, path));
    }
  }
  CAF_MESSAGE(told << " of " << flips << " flips were told, the others lie in pages that hold nothing");
  CAF_CHECK(told > flips / 4);
}

CAF_TEST(a flipped bit in a record with a valid page is reported) {
  quiet logs;
  temporary_directory directory{true};
  auto path = directory / "log";
  const partition_id p{1};
  {
    auto log = open(sqlite_wal(path));
    auto x = append(1, 1, 3, 7);
    x.state = hard_state{raft_term{7}, raft_id{2}};
    x.commit = log_index{3};
    write(*log, x);
    value_of(log->compact(p, at(1, 7)));
    value_of(log->set_metadata("scripted", "value"));
  }
  auto before = content_of(*open(sqlite_wal(path)));
  CAF_REQUIRE_EQUAL(before.last_error, "");
  using wal_record::tag;
  std::vector<std::string> keys{wal_keys::key_for_metadata("scripted"),
                                std::string{wal_keys::key_for_entry(p, log_index{2}).view()}};
  for (auto what : {tag::hard_state, tag::commit, tag::boundary})
    keys.emplace_back(wal_keys::key{what, p}.view());
  for (const auto& key : keys) {
    std::string original;
    auto store = [&](std::size_t changed) {
      auto database =
        value_of(sqlite_database::open(path + "/shard-0.sqlite", sqlite_database::access::write, true, nullptr));
      if (original.empty())
        original = std::string{value_of(database->get(key)).value().view()};
      auto record = original;
      if (changed < record.size())
        record[changed] = static_cast<char>(record[changed] ^ 4);
      value_of(database->begin());
      database->put(key, record);
      value_of(database->commit());
      return original.size();
    };
    auto size = store(SIZE_MAX);
    for (std::size_t i = 0; i < size; ++i) {
      store(i);
      CAF_CHECK(contains(content_of(*open(sqlite_wal(path))).last_error, path));
    }
    store(SIZE_MAX);
  }
  CAF_CHECK(content_of(*open(sqlite_wal(path))) == before);
}
