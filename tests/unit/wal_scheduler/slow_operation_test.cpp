// The log of slow operations, with at most one line per period.
#define CAF_SUITE wal_scheduler
#include <caf/test/unit_test.hpp>

#include <spdlog/sinks/ostream_sink.h>
#include <sstream>

#include "actors/wal_scheduler/slow_operation_log.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

/// Captures the log lines of the component "slow_test".
struct slow_log_fixture {
  std::ostringstream text;

  slow_log_fixture() {
    auto logger =
      std::make_shared<spdlog::logger>("kommander.slow_test", std::make_shared<spdlog::sinks::ostream_sink_mt>(text));
    logger->set_pattern("%v");
    spdlog::register_logger(logger);
  }

  ~slow_log_fixture() {
    spdlog::drop("kommander.slow_test");
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(slow_operation_tests, slow_log_fixture)

CAF_TEST(operations below the limit are not logged) {
  slow_operation_log log{"slow_test", "a step", 50ms, 1h};
  for (auto i = 0; i < 100; ++i)
    log.record(49ms);
  CAF_CHECK_EQUAL(text.str(), "");
}

CAF_TEST(slow operations are logged once per period) {
  slow_operation_log log{"slow_test", "a step", 50ms, 1h};
  for (auto i = 0; i < 100; ++i)
    log.record(70ms);
  CAF_CHECK_EQUAL(text.str(), "a step took 70 ms (1 slow operations since the last such line)\n");
}

CAF_TEST(the next line counts the operations that were not logged) {
  slow_operation_log log{"slow_test", "a step", 50ms, 0ms};
  log.record(50ms);
  log.record(60ms);
  CAF_CHECK_EQUAL(text.str(), "a step took 50 ms (1 slow operations since the last such line)\n"
                              "a step took 60 ms (1 slow operations since the last such line)\n");
}

CAF_TEST_FIXTURE_SCOPE_END()
