/// The part of `kommanderctl check` that compares the indexes of durable actors with their states.
#pragma once

#include "options.hpp"
#include "output.hpp"

#include <optional>
#include <set>
#include <string>
#include <vector>

namespace ctl {

struct index_comparison {
  std::uint64_t actors = 0;  ///< States that were compared with their entries.
  std::uint64_t entries = 0; ///< Entries that were compared with their states.
  std::uint64_t mismatches_total = 0;
  std::vector<value> mismatches;       ///< Only the first ones, because a damaged index may have millions.
  std::set<std::string> wrong_indexes; ///< All with a mismatch, as "type.index".
  std::vector<std::string> unfinished; ///< Those that are still being built, and so may lack entries.
  std::string error;                   ///< Why the comparison has ended early. Empty if it is complete.

  [[nodiscard]] value json() const;

  void write(screen& out) const;
};

/// Returns nothing if the cluster has no index. Shows its progress on standard error.
std::optional<index_comparison> compare_indexes(cluster_connection& cluster, const options& opts);

} // namespace ctl
