/// The five cases that compare the library with other Raft implementations.
#pragma once

#include "tests/bench/options.hpp"

namespace kommander::bench {

std::vector<std::string> case_names();

/// Measures `options.cases` in alternation. Prints each median and its ratio to `options.baseline`.
int run_cases(bench_options options);

} // namespace kommander::bench
