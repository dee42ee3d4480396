/// The message that carries other nodes' calls and responses.
#pragma once

#include <vector>

#include "actors/rpc/node_request.hpp"
#include "kommander/detail/caf_compat.hpp"
#include "kommander/detail/raft_message.hpp"

namespace kommander {

/// One peer's calls and responses, in order. Each satisfies `raft_message::is_between_nodes`. The transport has
/// verified the sender. No messages: the peer has disconnected.
struct node_calls {
  raft_id from;
  std::vector<raft_message> messages;
};

using node_calls_receiver = cafx::typed<void(node_calls)>;

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'362, kommander::control_proposal)
KOMMANDER_LOCAL_MESSAGE(20'363, kommander::control_result)
KOMMANDER_LOCAL_MESSAGE(20'364, kommander::range_export)
KOMMANDER_LOCAL_MESSAGE(20'365, kommander::range_part)
KOMMANDER_LOCAL_MESSAGE(20'366, kommander::group_request)
KOMMANDER_LOCAL_MESSAGE(20'367, kommander::group_report)
KOMMANDER_LOCAL_MESSAGE(20'368, kommander::member_request)
KOMMANDER_LOCAL_MESSAGE(20'369, kommander::leader_transfer_request)
KOMMANDER_LOCAL_MESSAGE(20'370, kommander::leader_load_request)
KOMMANDER_LOCAL_MESSAGE(20'371, kommander::load_report)
KOMMANDER_LOCAL_MESSAGE(20'372, kommander::progress_request)
KOMMANDER_LOCAL_MESSAGE(20'373, kommander::progress_report)
KOMMANDER_LOCAL_MESSAGE(20'374, kommander::status_request)
KOMMANDER_LOCAL_MESSAGE(20'375, kommander::status_report)
KOMMANDER_LOCAL_MESSAGE(20'376, kommander::forwarded_request)
KOMMANDER_LOCAL_MESSAGE(20'377, kommander::forwarded_reply)
KOMMANDER_LOCAL_MESSAGE(20'662, kommander::erasure_request)
KOMMANDER_LOCAL_MESSAGE(20'390, kommander::node_calls)
