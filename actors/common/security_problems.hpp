/// The part of `--check` that net/security implements.
#pragma once

#include <vector>

#include "kommander/config.hpp"

namespace kommander {

/// Returns what is wrong with the users, credentials and secrets that the settings name, without opening a port.
std::vector<failure> security_problems(const raft_config& config);

} // namespace kommander
