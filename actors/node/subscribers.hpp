/// A node's event listeners. A new listener first gets events that describe the current state.
#pragma once

#include "actors/node/leadership_core.hpp"
#include "actors/node/node_context.hpp"

namespace kommander {

class subscribers {
public:
  subscribers(const node_context& node, const leadership_core& leaders) : node_{node}, leadership_{leaders} {}

  void add(const event_listener& listener) {
    if (!listener || std::ranges::contains(listeners_, listener))
      return;
    node_.actor->monitor(listener);
    listeners_.push_back(listener);
    if (auto map = node_.links->map())
      node_.send(listener, partition_map_changed{std::make_shared<const partition_map>(without_disks(*map))});
    for (const auto& known : leadership_.published())
      node_.send(listener, leader_changed{known.partition, node_.links->describe(known.leader), known.term});
    for (const auto& [id, reason] : leadership_.failures())
      node_.send(listener, partition_failed{id, reason});
    if (joining_)
      node_.send(listener, *joining_);
  }

  void remove(const caf::actor_addr& listener) {
    if (std::erase_if(listeners_, [&](const auto& each) { return each.address() == listener; }) > 0)
      node_.actor->demonitor(listener);
  }

  void clear() {
    for (const auto& listener : listeners_)
      node_.actor->demonitor(listener.address()); // or it pins the node's memory until it terminates
    listeners_.clear();
  }

  template <class Event>
  void publish(const Event& event) {
    if constexpr (std::is_same_v<Event, join_progress>)
      joining_ = event.phase == join_phase::joined ? std::nullopt : std::optional{event};
    for (const auto& listener : listeners_)
      node_.send(listener, event);
  }

  void publish(const std::optional<published_leader>& update) {
    if (update)
      publish(leader_changed{update->partition, node_.links->describe(update->leader), update->term});
  }

  void publish(const partition_map& map) {
    if (!listeners_.empty())
      publish(partition_map_changed{std::make_shared<const partition_map>(without_disks(map))});
  }

private:
  const node_context& node_;
  const leadership_core& leadership_;
  std::vector<event_listener> listeners_;
  std::optional<join_progress> joining_; ///< Latest progress event while this node is joining.
};

} // namespace kommander
