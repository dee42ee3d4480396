/// The process at the other end of a link. Decides whether a duplicate node may replace it. Pure.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kommander/transport.hpp"

namespace kommander::net {

/// Returns the identity fields whose changes peers must learn immediately. Other nodes' renewals are left out, because
/// each would resend an identity on every link in the cluster.
inline std::vector<std::uint64_t> identity_summary(const peer_identity& identity) {
  auto summary = identity.renewals;
  summary.push_back(identity.cluster);
  for (const auto& [node, start] : identity.known)
    summary.push_back(start.value);
  return summary;
}

class connected_peer {
public:
  /// Records the identity from a new connection, or the updated one after the peer renewed its start record.
  void set_identity(peer_identity identity) {
    if (identity.node != identity_.node || identity.start != identity_.start || identity.renewals != identity_.renewals)
      contended_since_.reset();
    identity_ = std::move(identity);
  }

  /// Returns the id of the connected process, including its disk number.
  [[nodiscard]] raft_id id() const noexcept {
    return identity_.node;
  }

  [[nodiscard]] std::uint64_t start() const noexcept {
    return identity_.start;
  }

  [[nodiscard]] const std::vector<std::uint64_t>& renewals() const noexcept {
    return identity_.renewals;
  }

  /// Returns the duplicate's start number if both use the same disk or copies of it, otherwise 0.
  [[nodiscard]] std::uint64_t start_from_same_disk(const peer_identity& duplicate_node) const noexcept {
    return duplicate_node.node == identity_.node ? duplicate_node.start : 0;
  }

  /// Returns why the connected process must yield to the duplicate node at `address`. Empty: it stays.
  std::string reason_to_yield(const peer_identity& duplicate_node, const endpoint& address,
                              const transport_context& node, time_point now) {
    if (node.is_member && node.is_member(duplicate_node.node) && !node.is_member(identity_.node)
        && (!node.check_peer || node.check_peer(duplicate_node, address).empty()))
      return "it is not a member, and the member with its name connects from " + to_string(address);
    contended_since_ = contended_since_.value_or(now);
    if (start_from_same_disk(duplicate_node) > identity_.start && now - *contended_since_ >= node.renewal_time_max)
      return "it has not renewed its start record, and another process has its disk";
    return {};
  }

private:
  peer_identity identity_;
  std::optional<time_point> contended_since_; ///< First rejection of a duplicate node since the last renewal.
};

} // namespace kommander::net
