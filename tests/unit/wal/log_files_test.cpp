// Check of RocksDB's log files without a database. It must distinguish losses from torn last writes, also over
// several files.
#define CAF_SUITE wal_damage
#include <caf/test/unit_test.hpp>

#include "tests/unit/wal/support.hpp"
#include "wal/rocksdb/rocksdb_files.hpp"

using namespace wal_test;

namespace {

/// Returns the log file of a new database with some writes, without the zeros behind them.
std::string sample_file() {
  temporary_directory directory{true};
  auto log = open(rocksdb_wal(directory / "log", {true, std::size_t{256} << 10}));
  for (std::uint64_t i = 1; i <= 5; ++i)
    write(*log, append(1, i, i, 1, 100));
  auto files = image_of(directory / "log");
  auto content = files[newest_log_file(files)];
  return content.substr(0, content.find_last_not_of('\0') + 1);
}

/// Returns the offsets of the records in `file`, which all fit into one block.
std::vector<std::size_t> records_of(const std::string& file) {
  std::vector<std::size_t> result;
  for (std::size_t at = 0; at + 7 < file.size();) {
    result.push_back(at);
    at += 7 + static_cast<std::uint8_t>(file[at + 4]) + 256 * static_cast<std::uint8_t>(file[at + 5]);
  }
  CAF_REQUIRE(result.size() >= 5);
  return result;
}

/// Returns the error of the check for these files. Empty: none.
std::string complaint_about(const image& files) {
  temporary_directory directory{true};
  restore(directory / "log", files);
  std::ofstream{directory / "log" + "/CURRENT"} << "MANIFEST-000005\n";
  auto checked = check_log_files(directory / "log");
  return checked ? std::string{} : checked.error().message;
}

} // namespace

CAF_TEST(a directory without log files is valid) {
  CAF_CHECK_EQUAL(complaint_about({}), "");
  CAF_CHECK_EQUAL(complaint_about({{"MANIFEST-000005", "whatever"}}), "");
  CAF_CHECK(contains(check_log_files("/nowhere/at/all").error().message, "/nowhere/at/all"));
}

CAF_TEST(log files that continue the previous one are valid) {
  auto file = sample_file();
  auto at = records_of(file);
  for (auto cut : at) {
    CAF_CHECK_EQUAL(complaint_about({{"000004.log", file.substr(0, cut)}, {"000006.log", file.substr(cut)}}), "");
    // The files are read in the order of their numbers, even if some names have more digits.
    CAF_CHECK_EQUAL(complaint_about({{"999999.log", file.substr(0, cut)}, {"1000000.log", file.substr(cut)}}), "");
    // Zeros of a file that was not closed.
    CAF_CHECK_EQUAL(complaint_about({{"000004.log", file.substr(0, cut) + std::string(100000, '\0')},
                                     {"000006.log", file.substr(cut)}}),
                    "");
  }
}

CAF_TEST(a torn record that was rewritten in the next file is not a loss) {
  auto file = sample_file();
  auto at = records_of(file);
  CAF_CHECK_EQUAL(complaint_about({{"000004.log", file.substr(0, at[3] + 20)}, {"000006.log", file.substr(at[3])}}),
                  "");
}

CAF_TEST(a record that is missing between two files is a loss and its location is named) {
  auto file = sample_file();
  auto at = records_of(file);
  for (std::size_t i = 1; i + 1 < at.size(); ++i) {
    auto found = complaint_about({{"000004.log", file.substr(0, at[i])}, {"000006.log", file.substr(at[i + 1])}});
    CAF_CHECK(contains(found, "is damaged: file '"));
    found = complaint_about({{"000004.log", file.substr(0, at[i] + 9)}, {"000006.log", file.substr(at[i + 1])}});
    CAF_CHECK(contains(found, "000004.log' at offset " + std::to_string(at[i]) + ":"));
  }
}

CAF_TEST(a file that is damaged from its beginning is a loss if a record follows) {
  auto file = sample_file();
  auto garbled = std::string(500, '\x5a');
  CAF_CHECK_EQUAL(complaint_about({{"000004.log", garbled}}), "");
  CAF_CHECK(contains(complaint_about({{"000004.log", garbled}, {"000006.log", file}}), "000004.log' at offset 0:"));
  CAF_CHECK(contains(complaint_about({{"000004.log", std::string(32768, '\x5a') + file}}), "000004.log' at offset 0:"));
  CAF_CHECK(contains(complaint_about({{"000004.log", std::string(32768, '\0') + file}}), "000004.log' at offset 0:"));
  CAF_CHECK_EQUAL(complaint_about({{"000004.log", std::string(40000, '\0')}, {"000006.log", file}}), "");
}

CAF_TEST(a record with a header in two blocks is found) {
  // The first entry fills the first block except for a rest. The rest has all sizes, because the step is smaller than a
  // header.
  for (std::size_t size = 32'300; size < 32'800; size += 5) {
    temporary_directory directory{true};
    {
      auto log = open(rocksdb_wal(directory / "log", {true, std::size_t{256} << 10}));
      write(*log, append(1, 1, 1, 1, size));
      for (std::uint64_t i = 2; i <= 4; ++i)
        write(*log, append(1, i, i, 1, 100));
    }
    auto checked = check_log_files(directory / "log");
    CAF_CHECK_EQUAL(checked ? std::string{} : checked.error().message, "");
  }
}
