#include "actors/partition/partition_routes.hpp"

#include <algorithm>
#include <ranges>

namespace kommander {

partition_actor partition_routes::find(partition_id id) const {
  auto table = get();
  auto found = table->find(id);
  return found != table->end() ? found->second : partition_actor{};
}

/// Moves the gossip out of `messages`. It has high priority, because a node that responds late gets suspected.
void partition_routes::dispatch_gossip(std::vector<raft_message>& messages) const {
  auto is_gossip = [](const raft_message& x) { return std::holds_alternative<node_gossip>(x.body); };
  if (std::ranges::none_of(messages, is_gossip))
    return;
  gossip_received received{messages.front().from, {}};
  for (auto& message : messages)
    if (auto* gossip = std::get_if<node_gossip>(&message.body))
      received.packets.push_back(std::move(gossip->body));
  std::erase_if(messages, is_gossip);
  if (auto receiver = gossip_receiver_.load(); receiver && *receiver)
    caf::anon_send<caf::message_priority::high>(*receiver, std::move(received));
}

/// Moves the term claims out of `messages`.
void partition_routes::dispatch_claims(std::vector<raft_message>& messages) const {
  auto is_claim = [](const raft_message& x) { return std::holds_alternative<term_claims>(x.body); };
  claims_received received{{std::from_range, messages | std::views::filter(is_claim) | std::views::as_rvalue}};
  if (received.messages.empty())
    return;
  std::erase_if(messages, is_claim);
  if (auto receiver = term_checker_.load(); receiver && *receiver)
    caf::anon_send(*receiver, std::move(received));
}

/// Moves the calls and their responses out of `messages`.
void partition_routes::dispatch_calls(std::vector<raft_message>& messages) const {
  auto first = std::ranges::stable_partition(messages, [](const raft_message& x) { return !x.is_between_nodes(); });
  if (first.empty())
    return;
  node_calls calls{first.front().from, {std::move_iterator{first.begin()}, std::move_iterator{first.end()}}};
  messages.erase(first.begin(), first.end());
  if (auto receiver = calls_receiver_.load(); receiver && *receiver)
    caf::anon_send(*receiver, std::move(calls));
}

void partition_routes::deliver(std::vector<raft_message>&& messages) const {
  if (std::ranges::any_of(messages, &raft_message::is_between_nodes)) {
    dispatch_gossip(messages);
    dispatch_claims(messages);
    dispatch_calls(messages);
  }
  auto table = get();
  for (auto begin = messages.begin(), end = begin; begin != messages.end(); begin = end) {
    auto partition = begin->partition;
    end = std::find_if(begin, messages.end(), [&](const raft_message& next) { return next.partition != partition; });
    if (auto to = table->find(partition); to != table->end())
      caf::anon_send<caf::message_priority::high>(to->second,
                                                  peer_messages{{std::move_iterator{begin}, std::move_iterator{end}}});
  }
}

void partition_routes::report_disconnect(raft_id peer) const {
  if (auto receiver = calls_receiver_.load(); receiver && *receiver)
    caf::anon_send(*receiver, node_calls{peer, {}});
  auto table = get();
  for (const auto& [id, partition] : *table)
    caf::anon_send<caf::message_priority::high>(partition, peer_suspected{peer, true});
}

} // namespace kommander
