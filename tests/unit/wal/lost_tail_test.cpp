/// Logs on disk notice that their end is missing, and that their files are a copy.
#define CAF_SUITE wal_lost_tail
#include <caf/test/unit_test.hpp>

#include "tests/unit/wal/support.hpp"
#include "wal/end_mark.hpp"

using namespace wal_test;

namespace {

using log_maker = std::function<wal_factory(const std::string& path)>;

wal_factory small_segments(const std::string& path) {
  return segment_wal(path, {.segment_bytes = std::size_t{64} << 10});
}

const std::vector<log_maker> makers{
  small_segments, [](const std::string& path) { return sqlite_wal(path); },
  [](const std::string& path) { return rocksdb_wal(path, {.write_buffer_bytes = std::size_t{1} << 20}); }};

/// Images of a killed process: with a value and 10 entries, with 20 entries, and with a further value.
struct three_moments {
  temporary_directory directory;
  std::string path = directory / "log";
  image early, middle, late;

  explicit three_moments(const log_maker& make) {
    auto log = open(make(path));
    value_of(log->set_metadata("name", "first"));
    for (std::uint64_t i = 1; i <= 20; ++i) {
      write(*log, append(1, i, i, 1));
      if (i == 10)
        early = image_of(path);
    }
    middle = image_of(path);
    value_of(log->set_metadata("name", "second"));
    late = image_of(path);
  }

  void put(image files, const image& with_mark_of) const {
    files[end_mark_file] = with_mark_of.at(end_mark_file);
    restore(path, files);
  }
};

} // namespace

CAF_TEST(a crash leaves no sign of a loss even if the mark lags or is missing) {
  quiet silence;
  for (const auto& make : makers) {
    three_moments made{make};
    for (const auto& mark : {made.middle, made.early, image{{end_mark_file, ""}}}) {
      made.put(made.middle, mark);
      for (int opening = 0; opening < 2; ++opening) {
        auto log = open(make(made.path));
        CAF_CHECK_EQUAL(log->loss().evidence, "");
        CAF_CHECK_EQUAL(recover(*log, 1).last.value(), 20u);
      }
    }
  }
}

CAF_TEST(each log detects missing writes and reports the loss until it is cleared) {
  for (const auto& make : makers) {
    three_moments made{make};
    made.put(made.early, made.middle);
    auto log = open(make(made.path));
    CAF_CHECK(contains(log->loss().evidence, "has lost its end"));
    CAF_CHECK(!log->loss().may_include_metadata);
    for (std::uint64_t i = 11; i <= 40; ++i) // more writes than were lost
      write(*log, append(1, i, i, 2));
    log.reset();
    log = open(make(made.path));
    CAF_CHECK(contains(log->loss().evidence, "has lost its end"));
    value_of(log->clear_loss());
    log.reset();
    CAF_CHECK_EQUAL(open(make(made.path))->loss().evidence, "");
  }
}

CAF_TEST(each log reports whether node metadata are among the missing writes) {
  for (const auto& make : makers) {
    three_moments made{make};
    made.put(made.middle, made.late);
    CAF_CHECK(open(make(made.path))->loss().may_include_metadata);
  }
}

CAF_TEST(a segment that is truncated or ends with zeros is a loss) {
  three_moments made{small_segments};
  auto used = made.early.at("segment-1.log").find_last_not_of('\0') + 40;
  auto cut = made.middle;
  cut.at("segment-1.log").resize(used);
  made.put(cut, made.early); // after a power failure, only the size shows it
  CAF_CHECK(contains(open(small_segments(made.path))->loss().evidence, "of 65536 bytes"));
  cut.at("segment-1.log").resize(std::size_t{64} << 10);
  restore(made.path, cut);
  CAF_CHECK(contains(open(small_segments(made.path))->loss().evidence, "write 21 was durable"));
}

CAF_TEST(a missing newest segment is a loss after an orderly stop) {
  three_moments made{small_segments};
  write(*open(small_segments(made.path)), append(1, 21, 21, 1));
  CAF_REQUIRE(std::filesystem::remove(made.path + "/segment-2.log"));
  CAF_CHECK(contains(open(small_segments(made.path))->loss().evidence, "has lost its end"));
}

CAF_TEST(no log acknowledges a write after its directory was deleted) {
  quiet silence;
  for (const auto& make : makers) {
    temporary_directory directory;
    auto log = open(make(directory / "log"));
    write(*log, append(1, 1, 1, 1));
    std::filesystem::remove_all(directory / "log");
    auto next = append(1, 2, 2, 1);
    auto written = log->write({&next, 1});
    CAF_CHECK(!written && written.error().code == status::storage_failed);
  }
}

CAF_TEST(a new log ignores the mark of an earlier one) {
  for (const auto& make : makers) {
    three_moments made{make};
    made.put({}, made.late);
    CAF_CHECK_EQUAL(open(make(made.path))->loss().evidence, "");
  }
}

CAF_TEST(a log keeps its fingerprint over a restart and a copy has another one) {
  three_moments made{small_segments};
  auto first = open(small_segments(made.path))->fingerprint();
  CAF_CHECK(open(small_segments(made.path))->fingerprint() == first);
  restore(made.directory / "copy", made.late);
  CAF_CHECK(open(small_segments(made.directory / "copy"))->fingerprint().mount != first.mount);
}
