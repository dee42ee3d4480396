/// Durable actors on three processes, beside PostgreSQL; see docs/benchmarks.md.
#pragma once

#include <string>
#include <vector>

#include "tests/bench/options.hpp"

namespace kommander::bench {

std::vector<std::string> durable_row_names();

/// Measures the chosen rows. Fails if a node exits, a wait times out, or money is missing.
int run_durable(const bench_options& options);

/// Runs a node with durable actors until this process exits.
int run_durable_node(const bench_options& options);

} // namespace kommander::bench
