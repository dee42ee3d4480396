/// Child processes, and the kernel's information about processes.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

#include "tests/support/child.hpp"
#include "tests/support/ports.hpp"

namespace kommander::bench {

using test::child;
using test::free_port;

/// Starts another process of this program. It writes to the outputs of this process.
child start_copy(std::vector<std::string> arguments);

/// Returns the CPU time of a process so far, in seconds. 0: the process has ended.
double cpu_seconds(pid_t process);

/// Returns the bytes that a process has sent to disks so far. 0: the process has ended.
double written_bytes(pid_t process);

/// Returns the resident memory in bytes. 0: the process has ended.
double resident_bytes(pid_t process);

/// Returns the highest resident memory so far, in bytes. 0: the process has ended.
double peak_resident_bytes(pid_t process);

} // namespace kommander::bench
