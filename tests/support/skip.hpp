/// Tests that this machine cannot run. tests/run.sh counts them as skipped, and shows their reasons.
#pragma once

#include <algorithm>
#include <cstdio>
#include <string>

namespace kommander::test {

/// Marks the running test as skipped, also if it only leaves out a part. A failed check still fails the test.
inline void skip(std::string reason) {
  std::ranges::replace(reason, '\n', ' ');
  // counts.sh looks at the beginnings of lines, and other output may have left a line open.
  std::fprintf(stderr, "\nSKIPPED: %s\n", reason.c_str());
}

/// Skips the running test and returns true, unless `obstacle` is empty.
[[nodiscard]] inline bool skipped(const std::string& obstacle) {
  if (!obstacle.empty())
    skip(obstacle);
  return !obstacle.empty();
}

/// The same, with the name of the thing that the test needs.
[[nodiscard]] inline bool skipped(const std::string& need, const std::string& obstacle) {
  return !obstacle.empty() && skipped("the test needs " + need + " (" + obstacle + ")");
}

} // namespace kommander::test
