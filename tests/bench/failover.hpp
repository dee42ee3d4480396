/// Failover time after a leader dies.
#pragma once

#include "tests/bench/options.hpp"

namespace kommander::bench {

/// Runs three processes with heartbeats of 100 ms and election timeouts of 400 to 800 ms. Kills the leader with
/// SIGKILL, and measures the time until the next committed write, `options.trials` times. Prints a line per trial and a
/// summary.
int run_failover(bench_options options);

} // namespace kommander::bench
