/// Retains the entries that `kommanderctl backup follow` has not archived yet, also while that process restarts.
#pragma once

#include <chrono>
#include <map>
#include <memory>

#include "net/http/api/node_access.hpp"

namespace kommander::net {

/// Next entry that an archive needs, by partition.
using archive_positions = std::map<partition_id, log_index>;

/// Thread-safe. Like every hold of a client, it loses a partition's entries when they exceed the client's share of the disk.
class archive_lease : public std::enable_shared_from_this<archive_lease> {
public:
  /// The lease ends this long after its last renewal, so that a dead archiver does not fill the disk.
  static constexpr std::chrono::minutes duration{10};

  /// Spawns the actor that owns the lease and its entries. It exits with the node.
  static std::shared_ptr<archive_lease> open(const raft_actor& node, consumer client);

  /// Moves the holds. A partition without a position is new to the archive, and keeps its whole log.
  void renew(archive_positions positions);

private:
  void on_tick(caf::event_based_actor* self);
  void retain(caf::event_based_actor* self, partition_id partition, log_index index) const;

  caf::weak_actor_ptr node_;
  caf::weak_actor_ptr actor_;
  consumer client_;
  archive_positions positions_; ///< Only the actor uses this and the next field.
  std::chrono::steady_clock::time_point expires_at_;
};

} // namespace kommander::net
