/// Maps a node's partitions to their actors. Links read this table directly, bypassing the node actor.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "actors/common/shared_value.hpp"
#include "actors/partition/partition_actor.hpp"
#include "actors/rpc/node_calls.hpp"
#include "actors/swim/gossip_received.hpp"

namespace kommander {

using partition_table = std::map<partition_id, partition_actor>;

/// Thread-safe. Tables are immutable; the node swaps in a new one.
class partition_routes {
public:
  partition_routes() : table_{std::make_shared<const partition_table>()} {}

  void set(partition_table table) {
    table_.store(std::make_shared<const partition_table>(std::move(table)));
  }

  [[nodiscard]] std::shared_ptr<const partition_table> get() const {
    return table_.load();
  }

  /// Returns an invalid handle if the partition does not run here.
  [[nodiscard]] partition_actor find(partition_id id) const;

  /// Sets the receiver for other nodes' calls and responses. An invalid handle drops them.
  void set_calls_receiver(node_calls_receiver receiver) {
    calls_receiver_.store(std::make_shared<const node_calls_receiver>(std::move(receiver)));
  }

  /// Sets the receiver for failure detector messages. An invalid handle drops them.
  void set_gossip_receiver(gossip_receiver receiver) {
    gossip_receiver_.store(std::make_shared<const gossip_receiver>(std::move(receiver)));
  }

  /// Sets the receiver for `term_claims`. An invalid handle drops them.
  void set_term_checker(term_checker_actor receiver) {
    term_checker_.store(std::make_shared<const term_checker_actor>(std::move(receiver)));
  }

  /// Sends the messages of one peer to their receivers, in order. Messages for partitions that do not run here are
  /// dropped.
  void deliver(std::vector<raft_message>&& messages) const;

  /// Tells all partitions and the receiver of calls that the process of `peer` has probably ended. It takes the path of
  /// the peer's messages, so it arrives after those of that process, and before those of the next.
  void report_disconnect(raft_id peer) const;

private:
  void dispatch_gossip(std::vector<raft_message>& messages) const;
  void dispatch_claims(std::vector<raft_message>& messages) const;
  void dispatch_calls(std::vector<raft_message>& messages) const;

  shared_value<partition_table> table_;
  shared_value<node_calls_receiver> calls_receiver_; ///< Each receiver may be null.
  shared_value<gossip_receiver> gossip_receiver_;
  shared_value<term_checker_actor> term_checker_;
};

} // namespace kommander
