// The counters behind the metrics of a node.
#define CAF_SUITE node_counters
#include <caf/test/unit_test.hpp>

#include "actors/common/node_counters.hpp"

using namespace kommander;

CAF_TEST(a histogram counts each duration in its own bucket) {
  time_histogram histogram;
  for (auto microseconds : {200, 250, 100, 101, 20'000'000})
    histogram.record(std::chrono::microseconds{microseconds});
  CAF_CHECK_EQUAL(histogram.count(0), 1u);
  CAF_CHECK_EQUAL(histogram.count(1), 3u);
  CAF_CHECK_EQUAL(histogram.count(time_histogram::bounds.size()), 1u);
  CAF_CHECK_EQUAL(histogram.sum(), 20'000'651u);
}
