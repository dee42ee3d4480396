/// A bounded queue in which actors take turns.
#pragma once

#include <list>
#include <map>

#include "actors/common/invariant.hpp"
#include "kommander/detail/durable_type.hpp"

namespace kommander::durable {

/// FIFO for each owner, and round-robin across owners. An `Item` has `owner()` and `weight()`.
template <class Item>
class fair_queue {
public:
  explicit fair_queue(std::size_t capacity) : free_weight_{capacity} {}

  fair_queue(const fair_queue&) = delete;
  fair_queue& operator=(const fair_queue&) = delete;

  [[nodiscard]] bool empty() const noexcept {
    return turns_.empty();
  }

  /// An owner may hold no more than is still free, so that the busiest ones leave space for the others (Choudhury and
  /// Hahne, "Dynamic queue length thresholds for shared-memory packet switches", 1998).
  [[nodiscard]] bool has_space_for(const Item& item) const {
    auto own = owners_.find(item.owner());
    return item.weight() + (own != owners_.end() ? own->second.weight : 0) <= free_weight_;
  }

  void push(Item item) {
    require_invariant(has_space_for(item), "a fair queue stays within its capacity");
    auto [own, is_new] = owners_.try_emplace(item.owner());
    if (is_new)
      turns_.push_back(own);
    own->second.weight += item.weight();
    free_weight_ -= item.weight();
    own->second.items.push_back(std::move(item));
  }

  /// Returns the item that `pop` would remove.
  [[nodiscard]] const Item& front() const {
    require_invariant(!empty(), "only a queue with items has a front");
    return turns_.front()->second.items.front();
  }

  Item pop() {
    require_invariant(!empty(), "only a queue with items is popped");
    auto turn = turns_.begin();
    auto item = take((*turn)->second, (*turn)->second.items.begin());
    if ((*turn)->second.items.empty())
      remove_owner(turn);
    else
      turns_.splice(turns_.end(), turns_, turn);
    return item;
  }

  /// Removes the matching items, and returns them.
  template <class Predicate>
  std::vector<Item> extract_if(Predicate matches) {
    std::vector<Item> found;
    for (auto next_turn = turns_.begin(); next_turn != turns_.end();) {
      auto turn = next_turn++;
      auto& own = (*turn)->second;
      for (auto next = own.items.begin(); next != own.items.end();)
        if (auto position = next++; matches(*position))
          found.push_back(take(own, position));
      if (own.items.empty())
        remove_owner(turn);
    }
    return found;
  }

private:
  struct owner_queue {
    std::list<Item> items;
    std::size_t weight = 0;
  };

  using owner_map = std::map<durable_id, owner_queue>;
  using turn_list = std::list<typename owner_map::iterator>;

  Item take(owner_queue& from, typename std::list<Item>::iterator position) {
    from.weight -= position->weight();
    free_weight_ += position->weight();
    auto item = std::move(*position);
    from.items.erase(position);
    return item;
  }

  void remove_owner(typename turn_list::iterator turn) {
    owners_.erase(*turn);
    turns_.erase(turn);
  }

  owner_map owners_;
  turn_list turns_; ///< Each owner once; the first is next.
  std::size_t free_weight_;
};

} // namespace kommander::durable
