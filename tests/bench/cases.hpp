/// The five cases in which the library is compared with other implementations of Raft.
#pragma once

#include "tests/bench/options.hpp"

namespace kommander::bench {

std::vector<std::string> case_names();

/// Measures `options.cases` in turns. Prints the median of each one, and its ratio to `options.baseline`.
int run_cases(bench_options options);

} // namespace kommander::bench
