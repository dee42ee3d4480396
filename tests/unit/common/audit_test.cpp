/// Audit lines and the escaping of untrusted strings.
#define CAF_SUITE audit
#include "actors/common/audit.hpp"

#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <sstream>

#include <spdlog/sinks/ostream_sink.h>

using namespace kommander;
using namespace std::chrono_literals;

namespace {

const caller ada{"ada", "10.0.0.9", access_level::administer};

/// Collects the lines of the audit logger.
struct audit_lines {
  audit_lines() {
    component_logger("audit");
    earlier =
      std::exchange(spdlog::get("kommander.audit")->sinks(), {std::make_shared<spdlog::sinks::ostream_sink_mt>(out)});
  }

  ~audit_lines() {
    spdlog::get("kommander.audit")->sinks() = earlier;
  }

  [[nodiscard]] bool has(std::string_view part) const {
    return out.str().find(part) != std::string::npos;
  }

  std::ostringstream out;
  std::vector<spdlog::sink_ptr> earlier;
};

} // namespace

CAF_TEST(escaping keeps text and removes all that controls a terminal) {
  const std::pair<std::string, std::string> cases[] = {
    {"Zo\xc3\xab \xf0\x9f\x98\x80 a\\b", "Zo\xc3\xab \xf0\x9f\x98\x80 a\\b"},
    {"a\nb\r\x1b[2J\x7f", R"(a\x0ab\x0d\x1b[2J\x7f)"},
    {std::string{"\0", 1}, R"(\x00)"},
    {"\xc2\x9b", R"(\xc2\x9b)"},                   // the control sequence introducer
    {{'\xe2', '\x80', '\xae'}, R"(\xe2\x80\xae)"}, // right-to-left override
    {"\xc0\xaf", R"(\xc0\xaf)"},                   // a longer form of '/'
    {"\xed\xa0\x80", R"(\xed\xa0\x80)"},           // a surrogate
    {"\xf4\x90\x80\x80", R"(\xf4\x90\x80\x80)"},   // above the last character
    {"\xe2\x82", R"(\xe2\x82)"},
  };
  for (const auto& [text, expected] : cases) {
    CAF_CHECK(escaped(text) == expected);
    CAF_CHECK(escaped(expected) == expected);
  }
}

CAF_TEST(a line names the caller at each log level and cannot be forged) {
  audit_lines lines;
  audit_trail trail;
  set_log_level("off");
  trail.record(ada, "remove\n\" result=\"x", std::string(2000, 'r'));
  set_log_level("info");
  CAF_CHECK(lines.has(R"(audit: credential="ada" address="10.0.0.9" request="remove\x0a' result='x" result="rrr)"));
  CAF_CHECK(trail.recent().at(0).result == std::string(audit_trail::text_bytes_max, 'r') + "...");
  CAF_CHECK(trail.recent().at(0).time > 0);
}

CAF_TEST(all rejections are counted and their lines are limited in rate) {
  audit_lines lines;
  audit_trail trail;
  auto now = audit_trail::clock::now();
  for (auto i = 0; i < 200; ++i)
    trail.reject(access_port::http, {"*no credential", "10.0.0.66"}, false, "GET /metrics", "wrong", now);
  CAF_CHECK(trail.recent().size() == audit_trail::rejection_burst);
  trail.reject(access_port::client, ada, true, "query", "floods do not hide this line", now);
  CAF_CHECK(lines.has("floods do not hide this line\" rejections_without_a_line=190"));
  for (auto i = 0; i < 5; ++i)
    trail.reject(access_port::http, ada, false, "GET /metrics", "wrong", now + 1s);
  CAF_CHECK(trail.recent().size() == audit_trail::rejection_burst + 2);
  CAF_CHECK(trail.rejections(access_port::http).unknown == 205 && trail.rejections(access_port::http).forbidden == 0);
  CAF_CHECK(trail.rejections(access_port::client).forbidden == 1);
}

CAF_TEST(the memory is limited and rejections never push a change out) {
  audit_lines lines;
  audit_trail trail;
  auto now = audit_trail::clock::now();
  for (std::size_t i = 0; i <= audit_trail::history_max; ++i)
    trail.record(ada, "change " + std::to_string(i), "success");
  for (auto i = 0; i < 1000; ++i)
    trail.reject(access_port::http, ada, true, "read", "no", now += 1s);
  auto kept = trail.recent();
  CAF_CHECK(kept.size() == 2 * audit_trail::history_max);
  CAF_CHECK(std::ranges::count(kept, "change 0", &audit_line::request) == 0);
  CAF_CHECK(std::ranges::count(kept, "change 1", &audit_line::request) == 1);
}
