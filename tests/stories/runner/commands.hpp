/// Commands of stories; see docs/internals/stories.md. Free of CAF.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tests/stories/runner/cluster.hpp"

namespace kommander::stories {

/// Executes one command on `target` and returns the lines of its output. An invalid command throws `story_error`.
std::vector<std::string> run_command(cluster& target, std::string_view line);

} // namespace kommander::stories
