/// Tests that this machine cannot run. tests/run.sh counts them as skipped, and shows their reasons.
#pragma once

#include <algorithm>
#include <cstdio>
#include <string>

namespace kommander::test {

/// Marks the running test as skipped, even if it only leaves out a part. A failed check still fails the test.
inline void skip(std::string reason) {
  std::ranges::replace(reason, '\n', ' ');
  // counts.sh looks at the beginnings of lines, and other output may have left a line open.
  std::fprintf(stderr, "\nSKIPPED: %s\n", reason.c_str());
}

/// Skips the running test and returns true, unless `skip_reason` is empty.
[[nodiscard]] inline bool skipped(const std::string& skip_reason) {
  if (!skip_reason.empty())
    skip(skip_reason);
  return !skip_reason.empty();
}

/// The same, with the name of the thing that the test needs.
[[nodiscard]] inline bool skipped(const std::string& need, const std::string& skip_reason) {
  return !skip_reason.empty() && skipped("the test needs " + need + " (" + skip_reason + ")");
}

} // namespace kommander::test
