/// A plain class with a large state, on three processes with default settings.
#pragma once

#include "tests/bench/options.hpp"

namespace kommander::bench {

/// For a class with fields and one with streams: fills the state to `options.megabytes`, restarts all nodes, and replaces
/// a disk. Fails if a node then has other data.
int run_large_class(const bench_options& options);

/// One of the nodes.
int run_class_node(const bench_options& options);

} // namespace kommander::bench
