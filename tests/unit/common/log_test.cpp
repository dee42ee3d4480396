// Lines of threads that must not run the application's sinks.
#define CAF_SUITE log
#include <caf/test/unit_test.hpp>

#include <future>
#include <thread>
#include <vector>

#include "actors/common/log.hpp"
#include "tests/support/noting_sink.hpp"

using namespace kommander;

namespace {

/// Logs the numbers from 0 on a thread that defers its lines. Returns when that thread has ended.
void log_numbers(std::size_t count) {
  std::thread{[count] {
    defer_log_lines_of_this_thread();
    auto log = component_logger("numbers");
    for (std::size_t i = 0; i < count; ++i)
      log->warn("{}", i);
    log->debug("below the level");
    log->flush();
  }}.join();
}

} // namespace

CAF_TEST(an ordinary thread writes its own log lines) {
  std::thread::id seen;
  test::noting_sink sink{"numbers", [&](const std::string&) { seen = std::this_thread::get_id(); }};
  component_logger("numbers")->warn("one");
  CAF_CHECK(seen == std::this_thread::get_id());
}

CAF_TEST(an untrusted string cannot inject a log line or a terminal escape) {
  std::promise<std::string> lines[2];
  test::noting_sink sink{"numbers", [&, i = 0](const std::string& line) mutable { lines[i++].set_value(line); }};
  auto log = [] { component_logger("numbers")->warn("the type {}", "a\n[error] forged\x1b[2J"); };
  log();
  std::thread{[&] {
    defer_log_lines_of_this_thread();
    log();
  }}.join();
  for (auto& line : lines) {
    auto text = line.get_future().get();
    CAF_CHECK_EQUAL(text, "the type a\\x0a[error] forged\\x1b[2J");
  }
  component_logger("numbers")->flush();
}

CAF_TEST(a blocked sink does not block a thread that defers its lines and the lost lines are counted) {
  std::promise<void> opened, ended;
  std::vector<std::string> lines;
  test::noting_sink sink{"numbers", [&, open = opened.get_future().share()](const std::string& line) {
                           open.wait();
                           lines.push_back(line);
                           if (line.find("lost") != std::string::npos)
                             ended.set_value();
                         }};
  log_numbers(deferred_lines_max + 7);
  opened.set_value();
  ended.get_future().wait();
  std::vector<std::string> expected;
  for (std::size_t i = 0; i < deferred_lines_max; ++i)
    expected.push_back(std::to_string(i));
  expected.emplace_back("7 lines were lost, because a log sink is slow or blocked");
  CAF_CHECK(lines == expected);
}
