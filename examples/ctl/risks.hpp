/// Applies the console's risk assessment before a command changes members, leaders or partitions.
#pragma once

#include "options.hpp"

#include <kommander/administration.hpp>

namespace ctl {

/// Asks before a dangerous action. Before a risky one, it asks on a terminal and only warns in a script. With a `question`,
/// it always asks. Throws `command_exit` unless the action may proceed.
void confirm_risks(cluster_connection& cluster, const options& opts, const kommander::planned_action& action,
                   const std::string& question = {});

} // namespace ctl
