/// The message that carries other nodes' calls and responses.
#pragma once

#include <vector>

#include "kommander/detail/caf_compat.hpp"
#include "kommander/detail/raft_message.hpp"

namespace kommander {

/// One peer's calls and responses, in order. Each satisfies `raft_message::is_between_nodes`. The transport has
/// verified the sender.
struct node_calls {
  raft_id from;
  std::vector<raft_message> messages;
};

using node_calls_receiver = cafx::typed<void(node_calls)>;

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'390, kommander::node_calls)
