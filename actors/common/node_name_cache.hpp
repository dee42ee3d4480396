/// Caches the names of nodes outside the roster, for log lines and errors. Node numbers are derived from names, so one
/// table serves the whole process. Thread-safe.
#pragma once

#include <string>

#include "kommander/types.hpp"

namespace kommander {

/// Does nothing if the name is not printable or the cache is full.
void cache_node_name(const std::string& name);

/// Returns an empty string if the name is unknown.
std::string cached_node_name(raft_id id);

/// Returns "node n1", or "node 7" if the name is unknown.
std::string node_label(raft_id id);

} // namespace kommander
