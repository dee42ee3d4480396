#include "actors/node/node_identity.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "actors/common/log_metadata.hpp"
#include "actors/common/peer_rejection.hpp"
#include "actors/node/node_log.hpp"
#include "actors/replicated/roster_steps.hpp"
#include "kommander/detail/encoding.hpp"

namespace kommander {

namespace {

/// True if both may denote the same address, as different host names can.
bool may_be_same_address(const endpoint& x, const endpoint& y) {
  auto is_certain = [](const std::string& host) { return is_numeric_address(host) && !is_wildcard_address(host); };
  if (x.port != 0 && y.port != 0 && x.port != y.port)
    return false;
  return x.host == y.host || !is_certain(x.host) || !is_certain(y.host);
}

/// True if the peer's disk cannot be the one that recorded the known start.
bool is_stale_disk_copy(const peer_identity& peer, const known_start& known) {
  if (peer.start < known.number)
    return true;
  auto since = peer.start - known.number; // starts
  if (since >= peer.start_values.size())
    return false; // the known start has dropped out of the history
  if (peer.start_values[since] != known.value)
    return true;
  // An earlier process persisted each renewal before announcing it.
  return since > 0 && since < peer.renewals.size() && peer.renewals[since] < known.renewals;
}

} // namespace

std::string node_identity::check_peer_machine(const peer_identity& peer, const endpoint& address) {
  std::lock_guard guard{mutex_};
  if (peer.machine_name == own_identity_.machine_name)
    return {};
  auto reason =
    encode_peer_rejection(peer_rejection::machine_mismatch,
                          machine_text(peer.machine_name) + ", not " + machine_text(own_identity_.machine_name)
                            + ": start all nodes of a cluster with the same state machine");
  machine_mismatch_ = "this node rejected the node at " + to_string(address) + ", because " + reason;
  return reason;
}

std::string node_identity::check_peer(const peer_identity& peer, const endpoint& address, const partition_map* map) {
  if (auto reason = check_peer_machine(peer, address); !reason.empty())
    return reason;
  if (map != nullptr && map->roster.find(peer.node) == nullptr)
    for (const auto& member : map->roster.members)
      if (is_same_node(member.id, peer.node) && member.role != member_role::leaving && member.address != address)
        return "its name is already in use by a member at " + to_string(member.address)
               + ": give it another name, or remove that member first";
  // The map's format is not enough: a new cluster has format 1 until all of its members have started.
  if (peer.format < peer_format_min)
    return fmt::format("it has an older release, which reads formats up to {}, but a peer must read format {}: "
                       "upgrade all members to Kommander 0.11 first",
                       peer.format, peer_format_min);
  static const partition_map no_map;
  if (auto reason = outdated_node_error(peer.format, peer.machine_version, map != nullptr ? *map : no_map);
      !reason.empty())
    return "it " + reason;
  std::lock_guard guard{mutex_};
  if (peer.cluster != 0 && own_identity_.cluster != 0 && peer.cluster != own_identity_.cluster)
    return "it belongs to cluster " + format_cluster_id(peer.cluster) + ", not to cluster "
           + format_cluster_id(own_identity_.cluster)
           + ": check the addresses in the settings of both nodes. A data directory may also already belong to "
             "another cluster, if it is from before a restore, or if its node was once started without "
             "--initial-members";
  // Its connection would outlast the bootstrap. An initial member prevents the bootstrap instead, with a finding.
  auto is_peer = [&](const node_info& member) { return is_same_node(member.id, peer.node); };
  if (is_restored_ && own_identity_.cluster == 0 && peer.cluster != 0
      && std::ranges::none_of(initial_members_, is_peer))
    return "it belongs to cluster " + format_cluster_id(peer.cluster)
           + ", and not to the one that is being restored: stop all nodes of the old cluster";
  if (peer.cluster == 0 && own_identity_.cluster == 0)
    for (const auto& member : initial_members_)
      if (is_same_node(member.id, peer.node) && !may_be_same_address(member.address, address))
        return "it listens at " + to_string(address) + ", but the list of initial members has its name at "
               + to_string(member.address) + ": start all initial members with the same list";
  if (peer.start == 0 || peer.start_values.empty())
    return {};
  auto found = starts_.find(peer.node);
  if (const auto* other = conflicting_start(peer))
    return encode_peer_rejection(peer_rejection::stale_copy,
                                 ", which lacks what this disk had after start " + std::to_string(other->number)
                                   + ": end that process, and use only the newest directory of this node");
  auto renewals = peer.renewals.empty() ? 0 : peer.renewals.front();
  if (found != starts_.end() && found->second.number == peer.start)
    renewals = std::max(renewals, found->second.renewals); // identities may arrive out of order
  starts_.insert_or_assign(peer.node, known_start{peer.start, peer.start_values.front(), renewals});
  if (starts_.size() > starts_max && map != nullptr)
    std::erase_if(
      starts_, [&](const auto& known) { return known.first != peer.node && map->roster.find(known.first) == nullptr; });
  record_identity(peer);
  persist();
  return {};
}

/// Returns a start of the same disk, known here or to a member, that the process does not descend from. Null: none.
const known_start* node_identity::conflicting_start(const peer_identity& process) const {
  auto contradicts = [&](const known_starts& starts) -> const known_start* {
    auto found = starts.find(process.node);
    return found != starts.end() && is_stale_disk_copy(process, found->second) ? &found->second : nullptr;
  };
  const auto* other = contradicts(starts_);
  for (auto reporter = identities_.begin(); other == nullptr && reporter != identities_.end(); ++reporter)
    other = contradicts(reporter->second.known);
  return other;
}

/// Starts reported by peers are not persisted here: each member persists its own and reports them again.
void node_identity::record_identity(const peer_identity& peer) {
  auto& identity = identities_[peer.node];
  if (identity == peer)
    return;
  identity = peer;
  superseded_.erase(peer.node);
  if (peer.cluster == 0 || peer.cluster != own_identity_.cluster || peer.known.size() > 4 * starts_max)
    identity.known.clear();
  for (const auto& [node, start] : identity.known) {
    if (node == own_identity_.node && own_identity_.start != 0 && is_stale_disk_copy(own_identity_, start))
      is_replaced_ = true;
    else if (auto accepted = identities_.find(node);
             accepted != identities_.end() && is_stale_disk_copy(accepted->second, start))
      superseded_.insert(node);
  }
  std::erase_if(identities_, [this](const auto& each) { return !starts_.contains(each.first); });
  std::erase_if(superseded_, [this](raft_id node) { return !starts_.contains(node); });
}

std::uint8_t node_identity::lowest_format(const std::vector<node_info>& nodes) const {
  std::lock_guard guard{mutex_};
  auto lowest = own_identity_.format;
  for (const auto& node : nodes)
    if (auto found = identities_.find(node.id); !is_same_node(node.id, own_identity_.node))
      lowest = std::min<std::uint8_t>(lowest, found != identities_.end() ? found->second.format : 1);
  return lowest;
}

std::uint32_t node_identity::lowest_machine_version(const std::vector<node_info>& nodes) const {
  std::lock_guard guard{mutex_};
  auto lowest = own_identity_.machine_version;
  for (const auto& node : nodes)
    if (auto found = identities_.find(node.id); found != identities_.end())
      lowest = std::min(lowest, found->second.machine_version);
  return lowest;
}

bool node_identity::is_member(raft_id node, const partition_map* map) const {
  if (map != nullptr) {
    const auto* member = map->roster.find(node);
    return member != nullptr && member->role != member_role::leaving;
  }
  std::lock_guard guard{mutex_};
  return stored_members_.is_member(node);
}

bool node_identity::on_rejected(const std::string& reason) {
  std::lock_guard guard{mutex_};
  auto code = decode_peer_rejection(reason);
  if (code == peer_rejection::machine_mismatch)
    machine_mismatch_ = "this node was rejected, because " + reason;
  return code == peer_rejection::stale_copy && !std::exchange(is_replaced_, true);
}

// -- the record -------------------------------------------------------------------------------------------------------

void node_identity::set_recorder(std::function<void(std::string value)> store) {
  std::lock_guard guard{mutex_};
  store_ = std::move(store);
  persist();
}

void node_identity::on_recorded(bool is_durable) {
  std::lock_guard guard{mutex_};
  is_writing_ = false;
  if (!is_durable)
    return; // the next peer message triggers a retry
  persisted_starts_ = std::move(pending_starts_);
  persist();
}

bool node_identity::accepts_messages_from(raft_id peer) {
  std::lock_guard guard{mutex_};
  if (is_replaced_ || superseded_.contains(peer))
    return false;
  if (starts_persisted_)
    return true;
  auto known = starts_.find(peer);
  auto on_disk = persisted_starts_.find(peer);
  // One renewal may still be unpersisted, but not two.
  if (!store_ || known == starts_.end()
      || (on_disk != persisted_starts_.end() && on_disk->second.number == known->second.number
          && on_disk->second.renewals + 1 >= known->second.renewals))
    return true;
  persist();
  return false;
}

/// Called whenever the starts or their record change. One write is pending at a time; the next batches the rest.
void node_identity::persist() {
  starts_persisted_ = starts_ == persisted_starts_;
  if (!store_ || is_writing_ || starts_persisted_)
    return;
  is_writing_ = true;
  pending_starts_ = starts_;
  store_(encode(pending_starts_));
}

template <class Codec>
void fields(Codec& codec, known_start& start) {
  codec(start.number, start.value, start.renewals);
}

std::string encode(const known_starts& starts) {
  std::string text;
  byte_writer out{text};
  out.formatted_by([&] { out.list(starts); });
  return text;
}

failure_or<known_starts> parse_known_starts(const std::string& stored) {
  known_starts starts;
  if (stored.empty())
    return starts;
  byte_reader in{bytes{stored}};
  in.get_format();
  in.list(starts);
  if (!in.complete())
    return unreadable_value("the log's list of known starts");
  return starts;
}

} // namespace kommander
