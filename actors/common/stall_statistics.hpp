/// Counts how long RocksDB has delayed writes, and drops all its other statistics, which would slow down every read.
#pragma once

#include <rocksdb/statistics.h>

#include "actors/common/node_counters.hpp"

namespace kommander {

class stall_statistics final : public rocksdb::Statistics {
public:
  explicit stall_statistics(event_counter& micros) : micros_{micros} {
    set_stats_level(rocksdb::kExceptHistogramOrTimers);
  }

  void recordTick(std::uint32_t ticker, std::uint64_t count) override {
    if (ticker == rocksdb::STALL_MICROS)
      micros_.add(count);
  }

  std::uint64_t getTickerCount(std::uint32_t) const override {
    return 0;
  }

  std::uint64_t getAndResetTickerCount(std::uint32_t) override {
    return 0;
  }

  void setTickerCount(std::uint32_t, std::uint64_t) override {}
  void recordInHistogram(std::uint32_t, std::uint64_t) override {}
  void histogramData(std::uint32_t, rocksdb::HistogramData*) const override {}

private:
  event_counter& micros_;
};

} // namespace kommander
