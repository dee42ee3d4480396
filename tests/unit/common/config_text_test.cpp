/// Durations and sizes with units, the lines of configuration files, and suggestions for mistyped names.
#include "kommander/config.hpp"

#define CAF_SUITE config_text
#include <caf/test/unit_test.hpp>

#include <fstream>
#include <string>
#include <vector>

#include "tests/support/temporary_directory.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

struct file_fixture {
  test::temporary_directory directory;
  std::string path = directory / "node.conf";

  failure_or<std::vector<config_line>> read(const std::string& text) const {
    std::ofstream{path} << text;
    return read_config_file(path);
  }

  std::string rejection(const std::string& text) const {
    auto lines = read(text);
    return lines ? "accepted" : lines.error().message;
  }
};

} // namespace

CAF_TEST(a duration needs a unit) {
  const std::pair<const char*, std::chrono::milliseconds> valid[] = {
    {"0", 0ms},     {"0100ms", 100ms}, {"250ms", 250ms}, {"5s", 5s}, {"5 s", 5s}, {"1.5s", 1500ms},
    {"2min", 2min}, {"2m", 2min},      {"0.25h", 15min}, {"1h", 1h}, {"7d", 168h}};
  for (const auto& [text, time] : valid)
    CAF_CHECK(parse_duration(text).ok() && *parse_duration(text) == time);
  for (const std::string text : {"", "300", "300 ", "s", "-1", "+1s", "1.5", "0.0001s", "1500us", "5S", "1.s", ".5s",
                                 "1.2.3s", "1e3", "5MiB", "1m30s", "36501d", "99999999999999999999999"})
    CAF_CHECK(!parse_duration(text) && parse_duration(text).error().message.starts_with('"' + text + "\" is no"));
}

CAF_TEST(a size has a unit or counts bytes) {
  const std::pair<const char*, std::uint64_t> valid[] = {{"0", 0},
                                                         {"100B", 100},
                                                         {"64KiB", 65'536},
                                                         {"256 MiB", 256 << 20},
                                                         {"1.5GiB", 3 << 29},
                                                         {"1kB", 1000},
                                                         {"2MB", 2'000'000},
                                                         {"1TiB", 1ull << 40},
                                                         {"18446744073709551615", UINT64_MAX}};
  for (const auto& [text, bytes] : valid)
    CAF_CHECK(parse_size(text).ok() && *parse_size(text) == bytes);
  for (const std::string text : {"", "MiB", "-1", "256M", "1Mb", "0.1KiB", "5s", "16777216TiB", "18446744073709551616"})
    CAF_CHECK(!parse_size(text) && parse_size(text).error().message.starts_with('"' + text + "\" is no"));
}

CAF_TEST(a printed amount is exact and can be read again) {
  for (const std::string text : {"0s", "1ms", "1500ms", "90s", "2min", "48h"})
    CAF_CHECK(duration_text(*parse_duration(text)) == text);
  for (const std::string text : {"0", "1000B", "1025B", "1536KiB", "256MiB", "1GiB", "2TiB"})
    CAF_CHECK(size_text(*parse_size(text)) == text);
}

CAF_TEST(each setting reads its own default under each of its names) {
  for (const auto& x : all_settings()) {
    CAF_CHECK(find_setting(x.option()) == &x);
    raft_config config;
    auto text = x.value(config);
    std::erase(text, '"');
    if (text != "unset" && text != "0 strings")
      CAF_CHECK(x.assign(config, text).ok() && x.value(config) == x.value({}));
  }
  CAF_CHECK(find_setting("raft_port") == find_setting("port"));
  CAF_CHECK(find_setting("certificate_file") == find_setting("certificate"));
  CAF_CHECK(find_setting("mode") == nullptr && find_setting("") == nullptr);
}

CAF_TEST(a line of a file is read as it is written) {
  file_fixture x;
  auto lines =
    x.read("# comment\n\n  a_b=1 # comment\r\nc = x#y\nd = \"x #y\" # comment\ne = '\"'\nf = [::1]:7\ng = /p");
  CAF_REQUIRE(lines.ok());
  std::string all;
  for (const auto& line : *lines)
    all += std::to_string(line.number) + " " + line.name + "=" + line.value + "|";
  CAF_CHECK_EQUAL(all, "3 a-b=1|4 c=x#y|5 d=x #y|6 e=\"|7 f=[::1]:7|8 g=/p|");
  CAF_CHECK(lines->front().path() == x.directory / "1");
  CAF_CHECK(lines->back().path() == "/p");
}

CAF_TEST(an error names the file and the line but not the value) {
  file_fixture x;
  const std::pair<const char*, const char*> wrong[] = {{"key", "key has no value"},
                                                       {"key hidden", "key has no value"},
                                                       {"key =", "key has an empty value"},
                                                       {"key = # hidden", "key has an empty value"},
                                                       {"key = \"\"", "key has an empty value"},
                                                       {"key = \"hidden", "key has an unterminated quote"},
                                                       {"key = \"a\" hidden", "key has text after its closing quote"},
                                                       {"key = hidden\x1b", "key has a control character"},
                                                       {"= hidden", "the line has no name"},
                                                       {"[kommander]", "the line begins a section"},
                                                       {"kommander {", "kommander begins a section"},
                                                       {"port = 2", "port is also set on line 1"},
                                                       {"raft_port = 2", "raft-port is also set on line 1"}};
  for (const auto& [line, complaint] : wrong) {
    auto said = x.rejection("port = 1\n" + std::string{line} + "\n");
    CAF_MESSAGE(said);
    CAF_CHECK(said.starts_with(x.path + ":2: " + complaint) && said.find("hidden") == std::string::npos);
  }
}

CAF_TEST(a file that is missing or too large is rejected) {
  file_fixture x;
  CAF_CHECK(read_config_file(x.path).error().message.ends_with("node.conf cannot be read: No such file or directory"));
  CAF_CHECK(read_config_file(x.directory.path()).error().message.ends_with("cannot be read: Is a directory"));
  CAF_CHECK(x.rejection(std::string(1 << 20, '#')) == "accepted");
  CAF_CHECK(x.rejection(std::string((1 << 20) + 1, '#')).ends_with("is larger than 1MiB, which is the limit"));
}

CAF_TEST(a mistyped name gets the closest name or none) {
  const std::vector<std::string> names{"host", "port", "client-port", "heartbeat-interval", "status"};
  for (const auto& [given, meant] : {std::pair{"prot", "port"},
                                     {"ports", "port"},
                                     {"clientport", "client-port"},
                                     {"heartbeat", "heartbeat-interval"},
                                     {"stauts", "status"},
                                     {"x", ""},
                                     {"", ""},
                                     {"replication", ""}})
    CAF_CHECK(similar_name(given, names) == meant);
}

CAF_TEST(a name or a boolean may have capitals) {
  file_fixture x;
  CAF_CHECK_EQUAL(x.read("NODE_NAME = N1").value().at(0).name, "node-name");
  raft_config config;
  const auto& settings = all_settings();
  auto balancer = std::ranges::find(settings, "enable_leader_balancer", &setting_info::name);
  CAF_CHECK(balancer->assign(config, "False").ok() && !config.enable_leader_balancer);
  CAF_CHECK(balancer->assign(config, "TRUE").ok() && config.enable_leader_balancer);
}

CAF_TEST(a value that looks like a mistake fails its check unless it is quoted) {
  file_fixture x;
  auto problem_of = [&](const std::string& value, bool is_path = false) {
    auto valid = x.read("\xef\xbb\xbfname = " + value + "\r").value().at(0).check(is_path);
    return valid ? "" : valid.error().message;
  };
  const std::pair<std::string, const char*> mistakes[] = {{"data ; fast disk", "comment"},
                                                          {"data // fast", "comment"},
                                                          {"data;", "comment"},
                                                          {"\u201cdata\u201d", "quotes"},
                                                          {"\u00a0n1", "space"}};
  for (const auto& [value, cause] : mistakes) {
    CAF_CHECK(problem_of(value).contains(cause));
    CAF_CHECK_EQUAL(problem_of('"' + value + '"'), "");
  }
  for (const auto* value : {"~/data", "\"~/data\"", "$HOME/data", "/srv/${NAME}"})
    CAF_CHECK(problem_of(value, true).contains("write the full path") && problem_of(value).empty());
  CAF_CHECK_EQUAL(problem_of("/srv//a;b~", true), "");
}
