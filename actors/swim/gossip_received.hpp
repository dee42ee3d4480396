/// Delivers other nodes' gossip to the failure detector.
#pragma once

#include <vector>

#include "kommander/detail/caf_compat.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// The bodies of one peer's `node_gossip` messages, in order. The transport has verified the sender.
struct gossip_received {
  raft_id from;
  std::vector<bytes> packets;
};

using gossip_receiver = cafx::typed<void(gossip_received)>;

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'410, kommander::gossip_received)
