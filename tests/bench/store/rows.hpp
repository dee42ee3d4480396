/// The mode `store`: real servers beside etcd, with the clients in this process. docs/benchmarks.md#the-key-value-store describes the rows.
#pragma once

#include "tests/bench/options.hpp"

namespace kommander::bench {

std::vector<std::string> store_row_names();

/// Prints a line for each row. Returns 1 if a server ends, or an acknowledged put is lost.
int run_store_rows(const bench_options& options);

} // namespace kommander::bench
