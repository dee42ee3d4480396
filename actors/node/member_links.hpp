/// Cluster members, their liveness, and the links to them and to joining peers.
#pragma once

#include "actors/node/node_context.hpp"

namespace kommander {

class member_links {
public:
  struct known_link : linked_node {
    std::optional<time_point> until; ///< Expiry of a link to a non-member. Unset: permanent.
  };

  member_links(const node_context& node, transport_ptr net) : node_{node}, net_{std::move(net)} {}

  /// Opens the links to the configured members. `is_new`: true if this node has not taken part in a term yet.
  void start(bool is_new);
  /// Returns false if the roster is not newer.
  bool apply_roster(const cluster_roster& roster);
  /// Handles a roster gossiped by the failure detector. True if it is newer and omits this node.
  bool on_roster_gossip(const roster_received& heard);
  /// `is_leaderless`: true if partition 0 has no known leader.
  void on_contacts(const contacts_found& found, bool is_leaderless);
  void on_introduced(const node_info& peer);
  void update_liveness(liveness_view_ptr view);
  void close_expired_links();
  /// Closes all links if this process is superseded. True if this call closed them.
  bool disconnect_if_replaced();
  void on_down(const caf::down_msg& down);
  /// Stops the links and the transport.
  void shutdown();
  [[nodiscard]] membership current_membership() const;
  [[nodiscard]] bool has_liveness(raft_id id, liveness state) const;

  /// Returns the links, keyed by node id without the disk number.
  [[nodiscard]] const std::map<raft_id, known_link>& links() const noexcept {
    return links_;
  }

  /// Returns the roster of the last map.
  [[nodiscard]] const cluster_roster& roster() const noexcept {
    return roster_;
  }

  [[nodiscard]] const liveness_view_ptr& view() const noexcept {
    return liveness_;
  }

  [[nodiscard]] certificate_validity own_certificate() const {
    return net_ ? net_->own_certificate() : certificate_validity{};
  }

private:
  known_link& open_link(const node_info& peer, bool member, bool introduces_itself);
  void close_link(const known_link& link);
  void publish_links();

  const node_context& node_;
  transport_ptr net_; ///< Null after shutdown.
  std::map<raft_id, known_link> links_;
  std::map<raft_id, endpoint> discovered_; ///< Contacts from discovery.
  cluster_roster roster_;
  liveness_view_ptr liveness_ = std::make_shared<const liveness_view>();
};

} // namespace kommander
