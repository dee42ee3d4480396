/// Files, JSON and times as people save and type them.
#include "kommander/text_encoding.hpp"

#define CAF_SUITE text_input
#include <caf/test/unit_test.hpp>

#include <fstream>
#include <sstream>

#include "tests/support/temporary_directory.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using namespace std::string_literals;

namespace text_input_test {

/// Returns the lines, each followed by '|', or the error.
std::string lines_of(const std::string& text, std::size_t bytes_max = SIZE_MAX) {
  std::istringstream in{text};
  std::string all;
  auto read = read_lines(in, bytes_max, [&](const std::string& line) { all += line + '|'; });
  return read ? all + (*read ? "" : "no end") : read.error().message;
}

std::string json_problem(const std::string& text) {
  auto valid = check_json(text);
  return valid ? "" : valid.error().message;
}

CAF_TEST(a byte order mark and any line ends give the same lines) {
  for (const auto* text : {"ann\n\nZoë\n",
                           "\xef\xbb\xbf"
                           "ann\r\n\r\nZoë\r\n",
                           "ann\r\rZoë\r", "ann\r\n\rZoë\n"})
    CAF_CHECK_EQUAL(lines_of(text), "ann||Zoë|");
  CAF_CHECK_EQUAL(lines_of("ann\nbob"), "ann|bob|no end");
  CAF_CHECK_EQUAL(lines_of(""), "");
  for (std::size_t size = 16'380; size < 16'388; ++size) { // the line end and a character straddle two reads
    std::string line(size, 'x');
    CAF_CHECK(lines_of(line + "\r\në\n") == line + "|ë|");
  }
}

CAF_TEST(any other encoding is refused as not UTF8) {
  for (const auto& text : {"\xff\xfe"
                           "a\0\n\0"s,
                           "a\0\n\0"s, "Zo\xeb\n"s})
    CAF_CHECK_EQUAL(lines_of(text), "is not UTF-8 text in line 1: save it as UTF-8");
  CAF_CHECK(lines_of("a\nb\n\xeb").contains("in line 3"));
  CAF_CHECK(lines_of("12345", 4).starts_with("is larger than 4B"));
}

CAF_TEST(a password is the first line however its file was saved) {
  test::temporary_directory files;
  for (const auto* text : {"secret word", "secret word\r\n", "\xef\xbb\xbfsecret word\rmore"}) {
    std::ofstream{files / "password", std::ios::binary} << text;
    CAF_CHECK(read_first_line(files / "password").value() == "secret word");
  }
  std::ofstream{files / "password"} << "\nsecret word";
  CAF_CHECK(read_first_line(files / "password").error().message == "has nothing in its first line");
  CAF_CHECK(read_first_line(files / "missing").error().message == "cannot be read: No such file or directory");
  CAF_CHECK(read_first_line(files.path()).error().message == "cannot be read: Is a directory");
  CAF_CHECK(read_first_line("/dev/zero").error().message.starts_with("is larger than"));
}

CAF_TEST(no part of a JSON document is ignored) {
  CAF_CHECK_EQUAL(json_problem(R"({"a": {"a": 1}, "b": [{"a": 1}, {"a": "\u0000"}]})"), "");
  CAF_CHECK(json_problem(R"({"b": {"a": 1, "c": {}, "a": 2}})").contains("\"a\" twice"));
  CAF_CHECK(json_problem("{}\0{\"a\": 1}"s).contains("byte 3 is zero"));
  for (const auto* text : {"", "{} {}", "{\"a\": "})
    CAF_CHECK(json_problem(text).contains("not valid JSON"));
  CAF_CHECK(json_problem(std::string(100'000, '[')).contains("1024 levels"));
}

CAF_TEST(a time may have any of the usual forms but needs a zone) {
  const auto ten = std::chrono::sys_days{std::chrono::year{2030} / 1 / 5} + 10h;
  for (const auto* text : {"2030-01-05T10:00:00Z", "2030-01-05 10:00:00 UTC", "2030-01-05t10:00:00z",
                           "2030-01-05T10:00Z", "2030-01-05 11:00:00+01:00", "2030-01-05T11:00:00+0100",
                           "2030-01-05 11:00:00+01", "2030-01-05T07:30:00.000 -02:30"})
    CAF_CHECK(parse_time(text) && parse_time(text)->seconds == ten && parse_time(text)->fraction == 0ns);
  CAF_CHECK(parse_time("2030-01-05T10:00:00,012345678Z")->fraction == 12'345'678ns);
  CAF_CHECK(parse_time("2030-01-05 10:00:00.25 UTC")->fraction == 250ms);
  for (const auto* text :
       {"", "2031", "1893837600", "2030-01-05", "2030-01-05T10:00:00", "05.01.2030 10:00Z", "2030-02-30T10:00Z",
        "2030-01-05T24:00Z", "2030-01-05T10:00:00.Z", "2030-01-05T10:00+1",
        "2030-01-05T10:00+01:", "2030-01-05T10:00:00.0123456789Z", "2030-01-05T10:00Z ", "2030-01-0510:00Z"})
    CAF_CHECK(!parse_time(text));
}

} // namespace text_input_test
