/// Deposits and transfers at full rate, while nodes fail and partitions change.
#pragma once

#include "tests/bench/options.hpp"

namespace kommander::bench::bank {

/// Prints the row `faults`. Throws if an account differs from the responses, or if the cluster does not recover.
void measure_faults(const bench_options& options);

} // namespace kommander::bench::bank
