#include "actors/swim/gossip_queue.hpp"

#include <algorithm>
#include <tuple>

namespace kommander {

std::uint32_t retransmit_limit(std::size_t members) {
  constexpr std::uint32_t retransmit_multiplier = 4; // SWIM's lambda
  std::uint32_t decades = 1;
  for (std::size_t n = 10; n <= members; n *= 10)
    ++decades;
  return retransmit_multiplier * decades;
}

void gossip_queue::push(const gossip_update& update) {
  items_[update.subject] = {update, 0, ++arrival_counter_};
}

std::vector<gossip_update> gossip_queue::take(std::size_t bytes_max, std::uint32_t transmits_max,
                                              std::initializer_list<raft_id> excluded) {
  std::vector<item*> all;
  for (auto& [subject, queued] : items_)
    if (!std::ranges::contains(excluded, subject))
      all.push_back(&queued);
  auto count = std::min(all.size(), bytes_max / gossip_update_bytes_max);
  std::ranges::partial_sort(all, all.begin() + static_cast<std::ptrdiff_t>(count), {}, [](const item* x) {
    return std::tuple{x->transmits, ~x->arrival};
  });
  all.resize(count);
  std::vector<gossip_update> result;
  for (auto* next : all) {
    result.push_back(next->update);
    if (++next->transmits >= transmits_max)
      items_.erase(next->update.subject);
  }
  return result;
}

} // namespace kommander
