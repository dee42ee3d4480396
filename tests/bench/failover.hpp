/// Failover time after a leader dies.
#pragma once

#include "tests/bench/options.hpp"

namespace kommander::bench {

/// Runs three processes with default settings. Kills the leader with SIGKILL or freezes it with SIGSTOP, and measures
/// the time until a write succeeds, `options.trials` times. Prints a line for each fault and each way to the cluster.
int run_failover(bench_options options);

} // namespace kommander::bench
