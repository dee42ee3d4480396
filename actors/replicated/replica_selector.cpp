#include "actors/replicated/replica_selector.hpp"

#include <algorithm>
#include <compare>
#include <tuple>
#include <utility>

namespace kommander {

std::uint64_t replica_sizes::of(partition_id id) const {
  auto found = bytes.find(id);
  return found != bytes.end() ? found->second : 0;
}

bool replica_sizes::fits(raft_id id, std::uint64_t size) const {
  auto found = available_bytes.find(id);
  return found == available_bytes.end() || found->second / 2 >= size;
}

replica_selector::replica_selector(const partition_map& map, std::vector<raft_id> candidates, replica_sizes sizes)
  : candidates_{std::move(candidates)},
    maintenance_nodes_{map.roster.in_maintenance()},
    sizes_{std::move(sizes)} {
  for (const auto& member : map.roster.members)
    if (!member.zone.empty())
      zones_.emplace(member.id, member.zone);
  // the measurement already includes existing replicas
  auto available_bytes = std::exchange(sizes_.available_bytes, {});
  for (const auto& partition : map.partitions)
    if (partition.state != partition_state::removed)
      place({}, partition.placement.replicas, sizes_.of(partition.id));
  if (!sizes_.bytes.empty())
    sizes_.available_bytes = std::move(available_bytes);
}

void replica_selector::place(const std::vector<raft_id>& before, const std::vector<raft_id>& after,
                             std::uint64_t size) {
  for (auto id : before) {
    --loads_[id].replicas;
    loads_[id].bytes -= size;
  }
  for (auto id : after) {
    ++loads_[id].replicas;
    loads_[id].bytes += size;
  }
  for (auto& [id, available_bytes] : sizes_.available_bytes) {
    available_bytes += std::ranges::binary_search(before, id) ? size : 0;
    available_bytes -= std::ranges::binary_search(after, id) ? std::min(available_bytes, size) : 0;
  }
}

/// Returns the number of other `replicas` in the same zone as this node.
std::size_t replica_selector::replicas_in_zone(const std::vector<raft_id>& replicas, raft_id id) const {
  auto zone = zones_.find(id);
  if (zone == zones_.end())
    return 0;
  return static_cast<std::size_t>(std::ranges::count_if(replicas, [&](raft_id x) {
    auto other = zones_.find(x);
    return x != id && other != zones_.end() && other->second == zone->second;
  }));
}

replica_selector::node_load replica_selector::load_of(raft_id id) const {
  auto found = loads_.find(id);
  return found != loads_.end() ? found->second : node_load{};
}

std::uint64_t replica_selector::weight(const node_load& load) const {
  return sizes_.bytes.empty() ? load.replicas : load.bytes + load.replicas * (sizes_.full_partition_bytes / 16);
}

bool replica_selector::is_low_on_space(raft_id id) const {
  return !sizes_.fits(id, sizes_.full_partition_bytes / 2);
}

/// Leaves a wide margin to `is_low_on_space`, so that the node does not shed the replica again.
bool replica_selector::can_host(raft_id id, std::uint64_t size) const {
  return sizes_.fits(id, size + sizes_.full_partition_bytes);
}

std::vector<raft_id> replica_selector::choose(std::size_t count, std::vector<raft_id> keep, std::uint64_t size) const {
  auto is_in_maintenance = [&](raft_id x) { return std::ranges::binary_search(maintenance_nodes_, x); };
  auto removal_rank = [&](raft_id x) {
    return std::tuple{is_in_maintenance(x), replicas_in_zone(keep, x), is_low_on_space(x), weight(load_of(x)), x};
  };
  auto addition_rank = [&](raft_id x) {
    return std::tuple{is_in_maintenance(x), !sizes_.fits(x, size), replicas_in_zone(keep, x),
                      !can_host(x, size),   weight(load_of(x)),    x};
  };
  while (keep.size() > count)
    keep.erase(std::ranges::max_element(keep, {}, removal_rank));
  auto left = candidates_;
  std::erase_if(left, [&](raft_id x) { return std::ranges::contains(keep, x); });
  while (keep.size() < count && !left.empty()) {
    auto best = std::ranges::min_element(left, {}, addition_rank);
    keep.push_back(*best);
    left.erase(best);
  }
  std::ranges::sort(keep);
  return keep;
}

std::vector<raft_id> replica_selector::improve(const std::vector<raft_id>& replicas, std::uint64_t size) const {
  auto difference = [](std::uint64_t x, std::uint64_t y) { return static_cast<long long>(x - y); };
  auto moved = weight({1, size});
  std::vector<raft_id> result;
  std::tuple<long long, bool, long long> best{0, false, 0}; // by zone, then space, then load
  for (auto from : replicas) {
    auto rest = replicas;
    std::erase(rest, from);
    // A move that merely reverses an imbalance gains nothing. The margin also keeps size fluctuations from moving
    // replicas.
    auto needed = moved + std::max(moved / 2, load_of(from).bytes / 20);
    for (auto to : candidates_) {
      if (std::ranges::contains(replicas, to) || !can_host(to, size))
        continue;
      std::tuple gain{difference(replicas_in_zone(replicas, from), replicas_in_zone(rest, to)), is_low_on_space(from),
                      difference(weight(load_of(from)), weight(load_of(to)) + needed)};
      if (gain <= best)
        continue;
      best = gain;
      result = rest;
      result.insert(std::ranges::lower_bound(result, to), to);
    }
  }
  return result;
}

} // namespace kommander
