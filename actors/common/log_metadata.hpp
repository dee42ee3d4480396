/// Keys and values in the log metadata: the cluster id and node id lists. Free of CAF.
#pragma once

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

/// Metadata key for the random cluster id: 16 hexadecimal digits.
inline constexpr const char* cluster_key = "cluster";

/// Metadata key for the ids that the cluster had before each recovery from this log: 8 bytes each.
inline constexpr const char* former_clusters_key = "former_clusters";

/// Returns the id as 16 hexadecimal digits, for the log and for the user.
inline std::string format_cluster_id(std::uint64_t cluster) {
  char digits[16];
  std::string text{digits, std::to_chars(digits, digits + sizeof digits, cluster, 16).ptr};
  return std::string(sizeof digits - text.size(), '0') + text;
}

/// Metadata key for the initial voters of partition 0, used until its log contains a configuration. Written when the
/// log is first used, and never changed.
inline constexpr const char* initial_members_key = "members";

/// Value for a node that is not an initial member.
inline constexpr std::string_view not_initial_member = "none";

/// Metadata key that has a value if the node is a read-only member. It is written before `initial_members_key`.
inline constexpr const char* read_only_key = "read_only";

/// Metadata key that is "1" from a node's request for a restart until its replicas have run for a while without a stop.
inline constexpr const char* restart_key = "restart_requested";

/// Returns the ids, separated by commas.
inline std::string format_node_list(const std::vector<raft_id>& ids) {
  std::string result;
  for (auto id : ids)
    result += (result.empty() ? "" : ",") + to_string(id);
  return result;
}

/// Pairs each id with its address in `known`. An unknown address gets port 0.
inline std::vector<node_info> with_addresses(const std::vector<raft_id>& ids, const std::vector<node_info>& known) {
  std::vector<node_info> result;
  for (auto id : ids) {
    auto found = std::ranges::find_if(known, [id](const node_info& node) { return is_same_node(node.id, id); });
    result.push_back({id, found != known.end() ? found->address : endpoint{"0.0.0.0", 0}});
  }
  return result;
}

/// Parses the output of `format_node_list`; unset if the text is invalid. `not_initial_member` is an empty list.
inline std::optional<std::vector<raft_id>> parse_node_list(std::string_view text) {
  std::vector<raft_id> ids;
  if (text == not_initial_member)
    return ids;
  while (!text.empty()) {
    std::uint64_t id = 0;
    auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), id);
    if (error != std::errc{} || id == 0)
      return std::nullopt;
    ids.emplace_back(id);
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    if (text.size() > 1 && text.front() == ',')
      text.remove_prefix(1);
    else if (!text.empty())
      return std::nullopt;
  }
  return ids;
}

} // namespace kommander
