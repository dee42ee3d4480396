/// Conformance tests for a custom write-ahead log backend. They work with any test framework, or none:
///
///     for (const auto& x : kommander::wal_conformance_cases())
///       if (auto error = x.run(make_fixture()); !error.empty())
///         report(x.name, error);
///
/// Free of CAF.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "kommander/wal.hpp"

namespace kommander {

/// A new, empty log for one case.
struct wal_conformance_fixture {
  /// Opens the same log on every call. Cases close it before reopening it.
  wal_factory open;

  /// Maximum syncs per `write`: 1, or the number of separately written shards.
  std::size_t syncs_per_write_max = 1;

  /// Called while the log is open, to save the files as a killed process would leave them. Set both this and
  /// `restore_crash_image`, or neither; without them, the crash cases pass trivially.
  std::function<void()> capture_crash_image;
  std::function<void()> restore_crash_image; ///< Restores those files after the log is closed.
};

/// One required behaviour of a log.
struct wal_conformance_case {
  std::string name;  ///< Unique description of the behaviour.
  std::string about; ///< The area under test, such as "write" or "read".
  /// Returns the first error, or an empty string if the log passes.
  std::function<std::string(const wal_conformance_fixture&)> run;
};

/// Returns all cases. There are over eighty, and they take a few seconds on a typical disk.
std::vector<wal_conformance_case> wal_conformance_cases();

} // namespace kommander
