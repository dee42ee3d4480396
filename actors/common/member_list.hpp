/// Writes the setting that `parse_member_list` reads, for messages that tell an operator what to set.
#pragma once

#include <string>
#include <vector>

#include "kommander/config.hpp"

namespace kommander {

/// Returns for example "initial-members = n1@10.0.0.1:4000,n2@10.0.0.2:4000".
inline std::string initial_members_line(const std::vector<node_info>& nodes) {
  std::string list;
  for (const auto& node : nodes) {
    auto id = without_disk(node.id);
    auto at = "@" + to_string(node.address);
    auto named = parse_member(node.name + at); // a node with a `node_id` is listed by that number
    list += (list.empty() ? "" : ",") + (named && named->node.id == id ? node.name : to_string(id)) + at;
  }
  return "initial-members = " + list;
}

} // namespace kommander
