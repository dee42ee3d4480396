/// Collects findings. One finding names all partitions that have the same problem on the same node. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "actors/diagnosis/cluster_view.hpp"

namespace kommander {

class finding_list {
public:
  /// Limit on findings with the same code and node. The last one absorbs partitions with further causes.
  static constexpr std::size_t causes_max = 4;

  void add(finding_code code, raft_id node, std::string text, std::string remedy, std::string actor_type = {},
           std::string actor_name = {}, std::string subject = {});

  /// For the critical case of a warning. The metrics count it only if `finding_kinds` has it.
  void add_critical(finding_code code, raft_id node, std::string text, std::string remedy) {
    findings_[{code, node}].push_back({code, finding_severity::critical, node, {}, std::move(text), std::move(remedy)});
  }

  /// The finding's text is its partition list followed by `text`, in which "{has|have}" selects the singular or plural
  /// form.
  void add(finding_code code, raft_id node, partition_id partition, const std::string& text, std::string_view remedy);

  /// Returns all findings, the most severe first.
  std::vector<finding> take();

private:
  std::map<std::pair<finding_code, raft_id>, std::vector<finding>> findings_;
};

/// True if `used` is at least 80 % of `limit`. 0: no limit.
constexpr bool is_near_limit(std::uint64_t used, std::uint64_t limit) noexcept {
  return limit != 0 && used >= limit - limit / 5;
}

/// Adds the findings about members, their hosts and their links.
void diagnose_members(const cluster_view& view, finding_list& out);

/// Adds one finding for each cause of the problems in application reports. Unless every partition `takes_writes`, it
/// leaves out the work that piles up as a result.
void diagnose_application(const cluster_view& view, bool takes_writes, finding_list& out);

/// Adds a finding if some keys belong to no partition.
void diagnose_key_owners(const partition_map& map, finding_list& out);

/// Adds the findings about a partition and its replicas, and returns its health.
partition_health diagnose_partition(const cluster_view& view, const partition_view& partition, finding_list& out);

} // namespace kommander
