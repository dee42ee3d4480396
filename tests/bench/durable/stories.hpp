/// The rows on indexes: inserts, pages, and a backfill.
#pragma once

#include "tests/bench/options.hpp"
#include "tests/bench/report.hpp"

namespace kommander::bench::bank {

/// These two first create `options.actors` stories with three indexes. They add their results to the line, and return the rate.
double measure_inserts(const bench_options& options, std::size_t in_flight, json_line& line);
double measure_pages(const bench_options& options, std::size_t in_flight, json_line& line);

/// Prints the row `backfill`: a rolling restart adds the three indexes to existing stories, under load.
void measure_backfill(const bench_options& options);

} // namespace kommander::bench::bank
