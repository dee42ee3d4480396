/// Merges the Raft messages of many partitions into one `link_send` for each link.
#pragma once

#include <algorithm>
#include <utility>
#include <vector>

#include "kommander/transport.hpp"

namespace kommander {

/// A message with the link that carries it.
struct routed_message {
  peer_link link; ///< Invalid: there is no link to the receiver, and the message is dropped.
  raft_message message;
};

class link_batches {
public:
  void add(routed_message next) {
    auto found = std::ranges::find(batches_, next.link, &batch::link);
    auto& joined = found != batches_.end() ? *found : batches_.emplace_back(std::move(next.link));
    joined.content.messages.push_back(std::move(next.message));
  }

  void send() {
    for (auto& each : batches_)
      caf::anon_send(each.link, std::move(each.content));
    batches_.clear();
  }

private:
  struct batch {
    peer_link link;
    link_send content = {};
  };

  std::vector<batch> batches_;
};

} // namespace kommander
