/// The node's timer, which drives the node and its active partitions.
#pragma once

#include <chrono>
#include <memory>

#include "actors/partition/active_partitions.hpp"
#include "kommander/detail/caf_compat.hpp"

namespace kommander {

/// Timer message to the node, and from the ticker to itself.
struct node_tick {};

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'350, kommander::node_tick)

namespace kommander {

using ticked_node = cafx::typed<void(node_tick)>;
using ticker_actor = cafx::typed<void(node_tick)>;

/// `node` is a `ticked_node`, held weakly so that the timer does not keep it alive. An exit message stops the ticker.
inline ticker_actor::behavior_type ticker(ticker_actor::pointer self, std::chrono::milliseconds interval,
                                          std::shared_ptr<const active_partitions> partitions,
                                          caf::weak_actor_ptr node) {
  cafx::use_library_handlers(self);
  self->delayed_send(self, interval, node_tick{});
  return {
    [=](const node_tick& tick) {
      self->delayed_send(self, interval, tick);
      partitions->tick();
      if (auto target = caf::actor_cast<caf::strong_actor_ptr>(node))
        self->send(caf::actor_cast<ticked_node>(target), tick);
    },
  };
}

} // namespace kommander
