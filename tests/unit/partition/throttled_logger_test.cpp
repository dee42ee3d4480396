// Log lines that all partitions write at once.
#define CAF_SUITE throttled_logger
#include <caf/test/unit_test.hpp>

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/ringbuffer_sink.h>

#include "actors/partition/throttled_logger.hpp"

using namespace kommander;
using namespace std::chrono_literals;

CAF_TEST(lines of one kind beyond the maximum become one line and hide no other kind) {
  auto sink = std::make_shared<spdlog::sinks::ringbuffer_sink_mt>(100);
  auto logger = std::make_shared<spdlog::logger>("test", sink);
  logger->set_formatter(std::make_unique<spdlog::pattern_formatter>("%l %v", spdlog::pattern_time_type::utc, ""));
  throttled_logger log{logger};
  auto last = [&] { return sink->last_formatted().back(); };
  log.tick(time_point{1s});
  for (auto i = 1; i <= 2000; ++i)
    log.warn("partition {}: slow", i);
  log.error("partition {} has stopped", 7);
  log.tick(time_point{10s});
  CAF_CHECK_EQUAL(sink->last_formatted().size(), throttled_logger::lines_max + 1);
  CAF_CHECK_EQUAL(last(), "error partition 7 has stopped");
  log.tick(time_point{11s});
  CAF_CHECK_EQUAL(last(), "warning 1968 more lines like this one (log level debug shows all): partition 2000: slow");
  log.warn("partition {}: slow", 3);
  log.tick(time_point{21s});
  CAF_CHECK_EQUAL(last(), "warning partition 3: slow");
}
