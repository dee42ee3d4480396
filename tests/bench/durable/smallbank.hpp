/// The SmallBank mix (Alomari, Cahill, Fekete and Röhm, 2008), with the payment and the weights of H-Store.
#pragma once

#include "tests/bench/options.hpp"
#include "tests/bench/report.hpp"

namespace kommander::bench::bank {

/// With `is_skewed`, 90 % of the load goes to 100 customers. Adds its results to the line, and returns the rate. Throws if
/// the transfers have changed the total.
double measure_smallbank(const bench_options& options, std::size_t in_flight, bool is_skewed, json_line& line);

} // namespace kommander::bench::bank
