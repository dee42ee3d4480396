/// Produces the join progress events for the application. Pure.
///
/// While the node catches up, it polls the leader of partition 0 for its progress every `poll_interval`.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "actors/rpc/node_request.hpp"
#include "kommander/partition_map.hpp"

namespace kommander {

/// State of the replicas on this node.
struct local_voting_state {
  bool are_complete = false; ///< True if every replica that should vote does.
  bool has_failure = false;  ///< True if a replica has stopped.

  friend bool operator==(const local_voting_state&, const local_voting_state&) = default;
};

constexpr bool has_joined(member_role role) noexcept {
  return role == member_role::voter || role == member_role::read_only;
}

/// True if `node`, a roster voter, votes in the partition both now and after any change in progress.
bool is_current_voter(const partition_placement& placement, raft_id node);

/// True if `node` has joined the roster, its previous disk has left, and it is not waiting for further replicas.
bool has_assigned_replicas(const partition_map& map, raft_id node);

class join_tracker {
public:
  static constexpr time_span poll_interval = std::chrono::milliseconds{500};

  /// After this long without progress, the event includes the cause.
  static constexpr std::chrono::seconds idle_max{10};

  /// `joins`: true if the node is not an initial member of the cluster.
  explicit join_tracker(bool joins) : is_joining_node_{joins} {}

  /// Sets the node's role, or none if it is not in the known roster. Do not call this during a requested leave. The
  /// join finishes only with `is_complete`: the node votes in all partitions assigned to it.
  void set_role(std::optional<member_role> member, bool is_complete = true);

  /// Sets the last error of the join request. An empty string clears it.
  void set_last_error(const std::string& error);

  /// Sets why this node cannot catch up. An empty string clears it.
  void set_blocker(std::string reason) {
    blocker_ = std::move(reason);
  }

  void on_response(const progress_report& report);

  /// True if the caller should poll the leader of partition 0 now. It then stays false until `on_response`.
  [[nodiscard]] bool start_poll(time_point now);

  /// True if `start_poll` must be called regularly.
  [[nodiscard]] bool is_busy() const noexcept {
    return is_joining_node_ && progress_.phase == join_phase::catching_up;
  }

  [[nodiscard]] const join_progress& progress() const noexcept {
    return progress_;
  }

  /// Returns the progress if it has changed since the last call.
  std::optional<join_progress> take_update();

private:
  bool is_joining_node_;
  bool is_poll_in_flight_ = false; ///< True while a poll is outstanding.
  time_point next_poll_{};
  join_progress progress_;
  std::string blocker_;
  std::optional<join_progress> last_reported_progress_;
};

} // namespace kommander
