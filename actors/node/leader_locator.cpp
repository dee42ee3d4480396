#include "actors/node/leader_locator.hpp"

#include "actors/common/exception_text.hpp"
#include "actors/common/strings.hpp"

namespace kommander {

namespace {

/// Maximum number of ranges in a list of partitions.
constexpr std::size_t ranges_shown_max = 8;

/// Returns the existing partitions, for example "0 to 3, 7".
std::string partitions_text(const partition_map& map) {
  std::string result{"0"};
  std::uint64_t last = 0;
  std::uint64_t first = 0;
  std::size_t ranges = 1;
  auto close = [&] { result += last > first ? " to " + std::to_string(last) : ""; };
  for (const auto& partition : map.partitions) {
    auto id = partition.id.value();
    if (partition.state == partition_state::removed)
      continue;
    if (id != last + 1) {
      close();
      if (++ranges > ranges_shown_max)
        return result + " and others";
      result += ", " + std::to_string(id);
      first = id;
    }
    last = id;
  }
  close();
  return result;
}

} // namespace

leader_result leader_locator::leader_of(partition_id id) const {
  const auto* known = leadership_.find(id);
  if (known == nullptr) {
    auto error = why_unavailable(id);
    return {error.code, host_of(id), {}, std::move(error.reason)};
  }
  if (known->transferring)
    return {status::transfer_in_progress, {}, known->term, "this node is transferring its leadership; retry soon"};
  return {status::success, node_.links->describe(known->leader), known->term, {}};
}

leader_result leader_locator::local_leadership(partition_id id) const {
  auto result = leader_of(id);
  const auto* known = leadership_.find(id);
  if (result.code != status::success || (known->ready && known->leader == node_.self.id))
    return result;
  result.code = status::node_is_not_leader;
  if (known->leader == node_.self.id)
    result.reason = "this node is the leader, but has not applied all earlier entries yet";
  else
    result.reason = known->leader ? node_.links->short_name(known->leader) + " leads partition " + to_string(id)
                                  : "partition " + to_string(id) + " has no known leader";
  return result;
}

operation_result leader_locator::why_unavailable(partition_id partition) const {
  auto name = "partition " + to_string(partition);
  if (const auto& reason = leadership_.failure(partition); !reason.empty())
    return {status::errored, hide_exceptions(reason)};
  if (!node_.is_running())
    return stopping<operation_result>();
  if (leadership_.find(partition) != nullptr)
    return {status::restore_in_progress, name + " is starting on this node"};
  auto map = node_.links->map();
  if (!map)
    return {status::restore_in_progress, "this node does not know the partition map yet" + awaited_nodes_text()};
  if (const auto* elsewhere = placed_elsewhere(node_, partition))
    return {status::not_hosted,
            name + " is on " + node_.links->short_names(without_disks(elsewhere->placement.replicas))};
  if (map->was_removed(partition))
    return {status::unknown_partition, name + " was removed"};
  return {status::unknown_partition, "there is no " + name + "; this cluster has partitions " + partitions_text(*map)};
}

/// Returns an error suffix listing the nodes that this node is waiting for. Empty once it has a cluster.
std::string leader_locator::awaited_nodes_text() const {
  if (node_.identity->identity().cluster != 0 || node_.contacts.empty() || node_.links->map())
    return {};
  auto nodes = join_with(node_.contacts, ", ", [&](const auto& peer) { return node_.links->name_of(peer.id); });
  if (auto rejection = node_.identity->machine_mismatch(); !rejection.empty())
    nodes += "; " + rejection;
  return (!node_.bootstrap_members.empty() ? "; a new cluster starts once all other initial members are running: "
                                           : "; this node is trying to join through ")
         + nodes;
}

const partition_info* placed_elsewhere(const node_context& node, partition_id id) {
  auto map = node.links->map();
  const auto* known = map ? map->find(id) : nullptr;
  auto is_elsewhere =
    known != nullptr && known->state != partition_state::removed && !known->placement.hosts(node.self.id);
  return is_elsewhere ? known : nullptr;
}

/// Returns a node with a replica if this node has none, preferably a live one. Id 0: none is known.
node_info leader_locator::host_of(partition_id id) const {
  const auto* known = placed_elsewhere(node_, id);
  if (known == nullptr)
    return {};
  const auto& voters =
    known->placement.phase == placement_phase::settled ? known->placement.replicas : known->placement.former;
  auto found =
    std::ranges::find_if(voters, [this](raft_id voter) { return members_.has_liveness(voter, liveness::alive); });
  return node_.links->describe(found != voters.end() ? *found : voters.front());
}

} // namespace kommander
