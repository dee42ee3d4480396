/// Decides from the settings `initial_members` and `join` whether a node may bootstrap a cluster, or only joins one.
#pragma once

#include <algorithm>
#include <vector>

#include "kommander/raft.hpp"

namespace kommander {

/// Checks that a node that `initial` does not name is meant to join, and can do so safely.
inline failure_or<done> check_unlisted_node(const raft_config& config, const std::vector<named_node>& initial) {
  auto error = [&](const std::string& rest) {
    return invalid_argument("initial_members does not name this node, \"" + config.effective_node_name() + "\"" + rest);
  };
  if (config.port == 0)
    return error(": set node_name to one of the names or, to join their cluster, give this node its host and port");
  endpoint own{config.advertised_host.empty() ? config.host : config.advertised_host, config.port};
  for (const auto& member : initial)
    if (member.node.address == own)
      return error(", but has \"" + member.name + "\" at its address: correct node_name or the list");
  // A single initial member has nobody to ask whether its cluster exists.
  if (initial.size() == 1)
    return error(", and its only member would begin a second cluster after losing its disk: add this node to the list "
                 "on all nodes");
  return done{};
}

/// Combines the two parsed lists. A node joins if `join` is set, or if `initial` names only other nodes.
inline failure_or<static_discovery> configured_members(const raft_config& config,
                                                       const std::vector<named_node>& initial,
                                                       const std::vector<named_node>& join) {
  auto is_self = [&](const named_node& x) { return x.node.id == config.effective_node_id(); };
  static_discovery result;
  result.join = !join.empty() || (!initial.empty() && std::ranges::none_of(initial, is_self));
  if (result.join && join.empty())
    if (auto valid = check_unlisted_node(config, initial); !valid)
      return valid.error();
  auto all = join;
  for (const auto& x : initial)
    if (std::ranges::none_of(join,
                             [&](const auto& y) { return x.node.id == y.node.id || x.node.address == y.node.address; }))
      all.push_back(x);
  for (const auto& [name, node] : all) {
    result.names.emplace(node.id, name);
    result.members.push_back(node);
  }
  return result;
}

} // namespace kommander
