/// Prevents the member with the last copy of partition 0's application data from leaving. Pure.
///
/// If no state machine exports that data, nodes join without it, so the last member that has it must stay. An
/// unresponsive member may always be removed.
#pragma once

#include <optional>
#include <set>
#include <utility>

#include "kommander/types.hpp"

namespace kommander {

/// Whether a node has partition 0's application data.
enum class system_data : std::uint8_t {
  unknown, ///< The node is unresponsive, or its replica is not running.
  present,
  missing,
};

class last_copy_check {
public:
  /// `voters`: the voters that stay.
  last_copy_check(raft_id leaving, std::set<raft_id> voters)
    : leaving_node_{leaving},
      awaited_nodes_{std::move(voters)} {
    is_safe_to_leave_ = awaited_nodes_.empty(); // the roster itself stops the last voter from leaving
    awaited_nodes_.insert(leaving);
  }

  /// Returns the nodes that have not responded yet.
  [[nodiscard]] const std::set<raft_id>& pending() const noexcept {
    return awaited_nodes_;
  }

  void on_response(raft_id node, system_data data) {
    awaited_nodes_.erase(node);
    is_safe_to_leave_ =
      is_safe_to_leave_ || (node == leaving_node_ ? data != system_data::present : data == system_data::present);
    any_node_lacks_data_ = any_node_lacks_data_ || data == system_data::missing;
  }

  /// Unset until enough nodes have responded.
  [[nodiscard]] std::optional<bool> may_leave() const noexcept {
    if (!is_safe_to_leave_ && !awaited_nodes_.empty())
      return std::nullopt;
    return is_safe_to_leave_ || !any_node_lacks_data_;
  }

private:
  raft_id leaving_node_;
  std::set<raft_id> awaited_nodes_;
  bool is_safe_to_leave_ = false;    ///< True if a remaining voter has the data, or the leaving node does not.
  bool any_node_lacks_data_ = false; ///< True if a node has reported that it lacks the data.
};

} // namespace kommander
