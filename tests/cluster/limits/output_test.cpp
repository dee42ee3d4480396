/// The log of the server while its output is blocked.
#define CAF_SUITE limits
#include <caf/test/unit_test.hpp>

#include <future>

#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>

#include "actors/service/log_file.hpp"

namespace {

/// Blocks at its first line until `release` is set.
struct blocked_output : spdlog::sinks::base_sink<std::mutex> {
  std::promise<void> blocks, release, ends;
  std::vector<std::string> lines;

  void sink_it_(const spdlog::details::log_msg& line) override {
    lines.emplace_back(line.payload.begin(), line.payload.end());
    if (lines.size() == 1) {
      blocks.set_value();
      release.get_future().wait();
    } else if (lines.back() == "last") {
      ends.set_value();
    }
  }

  void flush_() override {
    // nop
  }
};

} // namespace

CAF_TEST(a blocked output loses the oldest lines and then counts them) {
  auto output = std::make_shared<blocked_output>();
  auto blocks = output->blocks.get_future();
  auto ends = output->ends.get_future();
  auto before = spdlog::default_logger();
  spdlog::set_default_logger(std::make_shared<spdlog::logger>("", output));
  kommander::server::write_log_to(nullptr);
  spdlog::critical("first");
  blocks.wait();
  for (auto i = 1; i < 1024 + 10; ++i)
    spdlog::critical("line {}", i);
  spdlog::critical("last");
  output->release.set_value();
  ends.wait();
  spdlog::set_default_logger(before);
  CAF_REQUIRE_EQUAL(output->lines.size(), 2u + 1024u);
  CAF_CHECK_EQUAL(output->lines[1], "10 log lines were lost, because the output was blocked");
  CAF_CHECK_EQUAL(output->lines[2], "line 11");
}
