/// The cost of durable actors that exist but do nothing.
#pragma once

#include "tests/bench/options.hpp"

namespace kommander::bench::bank {

/// Prints the row `many`: memory and failover time with millions of actors.
void measure_size(const bench_options& options);

/// Prints the row `idle`: CPU time of actors whose timers are far off.
void measure_idle_actors(const bench_options& options);

} // namespace kommander::bench::bank
