/// The cost of durable actors that do nothing, or wait for a change or a slow service.
#pragma once

#include "tests/bench/options.hpp"

namespace kommander::bench::bank {

/// Prints the row `many`: memory and failover time with millions of actors.
void measure_size(const bench_options& options);

/// Prints the row `idle`: CPU time of actors whose timers are far off.
void measure_idle_actors(const bench_options& options);

/// Prints the row `waits`: the cost of reads that wait while nothing changes, and the time to wake them.
void measure_waits(const bench_options& options);

/// Prints the row `effects`: rate and threads with many slow effects in flight on one node.
void measure_effects(const bench_options& options);

} // namespace kommander::bench::bank
