/// State of a whole cluster, as its nodes report it, and the warnings that follow from it.
#pragma once

#include "session.hpp"

#include <string>
#include <vector>

namespace ctl {

/// State of a member, as this program and the other members see it.
enum class health : std::uint8_t {
  up,      ///< The member answers.
  hidden,  ///< It has no client port, but the other members reach it.
  silent,  ///< It does not answer here, but the other members reach it, or have not noticed yet.
  suspect, ///< It does not answer the other members either.
  dead,    ///< The other members have declared it dead.
  empty,   ///< It answers, but has lost its disk, and the cluster has not accepted the new one yet.
};

std::string_view to_string(health x) noexcept;

/// True if the member counts for majorities.
constexpr bool is_alive(health x) noexcept {
  return x <= health::silent;
}

/// Member and its own report.
struct node_view {
  kommander::member_info member;
  health state = health::dead;
  std::string problem;           ///< Reason why there is no report.
  kommander::node_status status; ///< Empty without a report.
};

/// Replica of a partition on a node that answers.
struct replica_view {
  kommander::node_id node;
  const kommander::partition_status* status = nullptr; ///< Points into the survey.
};

/// Partition 0, or a partition of the map that is not removed.
struct partition_view {
  kommander::partition_id id;
  const kommander::partition_info* info = nullptr; ///< Points into the survey. Null: partition 0.
  std::vector<kommander::node_id> voters;          ///< Nodes that vote now, ascending.
  std::vector<replica_view> replicas;
  kommander::node_id leader;   ///< 0: none.
  bool has_majority = true;    ///< True if a majority of the voters is alive.
  bool leader_answers = false; ///< False also without a leader.

  /// Returns the leader's own report, or null.
  [[nodiscard]] const kommander::partition_status* leading() const noexcept;
};

struct survey {
  survey() = default;
  survey(survey&&) = default; // no copies, because the views point into the survey

  std::string cluster_id;
  kommander::partition_map map;
  std::vector<node_view> nodes; ///< Ascending by name.
  std::vector<partition_view> partitions;

  /// Returns null if the node is not a member.
  [[nodiscard]] const node_view* find(kommander::node_id id) const noexcept;

  [[nodiscard]] std::string name_of(kommander::node_id id) const;
  /// Returns the names in ascending order.
  [[nodiscard]] std::vector<std::string> names_of(const std::vector<kommander::node_id>& ids) const;
};

/// Asks all members at the same time.
survey look_at(session& cluster);

/// Problem of the cluster, for the user, and its remedy.
struct warning {
  bool is_severe = false; ///< True if writes fail, or data are in danger.
  std::string text;
  std::string remedy;
  std::vector<kommander::partition_id> partitions; ///< Partitions with this trouble.
};

/// Returns the warnings, severe ones first.
std::vector<warning> warnings_of(const survey& seen);

/// Returns the partitions that have no working majority without this node.
std::vector<kommander::partition_id> partitions_that_need(const survey& seen, kommander::node_id node);

/// Returns for example "partitions 1 to 4 and 7".
std::string partitions_text(const std::vector<kommander::partition_id>& ids);

} // namespace ctl
