#include "actors/node/node_identity.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

#include "actors/common/log_metadata.hpp"
#include "actors/node/node_log.hpp"
#include "actors/replicated/roster_steps.hpp"
#include "kommander/detail/encoding.hpp"

namespace kommander {

namespace {

/// True if both can be one address. Different host names can be.
bool may_be_equal(const endpoint& x, const endpoint& y) {
  auto is_certain = [](const std::string& host) { return is_numeric_address(host) && !is_every_address(host); };
  if (x.port != 0 && y.port != 0 && x.port != y.port)
    return false;
  return x.host == y.host || !is_certain(x.host) || !is_certain(y.host);
}

/// Beginning of the objection to a process on an old copy of a disk. The refused node recognises it, so it must be the same
/// in all releases.
constexpr std::string_view old_copy = "it runs on an old copy of its disk";

/// The same for the objection to a node with another state machine.
constexpr std::string_view serves = "it serves ";

/// True if a disk with the known start cannot be the one that the peer has.
bool is_older(const node_card& peer, const known_start& known) {
  if (peer.start < known.number)
    return true;
  auto since = peer.start - known.number; // starts
  if (since >= peer.start_values.size())
    return false; // the known start is too long ago
  if (peer.start_values[since] != known.value)
    return true;
  // An earlier process has renewed its record before it has told of the renewal.
  return since > 0 && since < peer.renewals.size() && peer.renewals[since] < known.renewals;
}

} // namespace

std::string node_identity::objection_to_machine(const node_card& peer, const endpoint& address) {
  std::lock_guard guard{mutex_};
  if (peer.machine_name == own_.machine_name)
    return {};
  auto why = std::string{serves} + machine_text(peer.machine_name) + ", not " + machine_text(own_.machine_name)
             + ": start all nodes of a cluster with the same state machine";
  other_machine_ = "this node has refused the node at " + to_string(address) + ", because " + why;
  return why;
}

std::string node_identity::objection(const node_card& peer, const endpoint& address, const partition_map* map) {
  if (auto why = objection_to_machine(peer, address); !why.empty())
    return why;
  if (map != nullptr && map->roster.find(peer.node) == nullptr)
    for (const auto& member : map->roster.members)
      if (is_same_node(member.id, peer.node) && member.role != member_role::leaving && member.address != address)
        return "its name is already in use by a member at " + to_string(member.address)
               + ": give it another name, or remove that member first";
  static const partition_map no_map;
  if (auto why = why_too_old(peer.format, peer.machine_version, map != nullptr ? *map : no_map); !why.empty())
    return "it " + why;
  std::lock_guard guard{mutex_};
  if (peer.cluster != 0 && own_.cluster != 0 && peer.cluster != own_.cluster)
    return "it belongs to cluster " + cluster_text(peer.cluster) + ", not to cluster " + cluster_text(own_.cluster)
           + ": check the addresses in the settings of both nodes";
  if (peer.cluster == 0 && own_.cluster == 0)
    for (const auto& member : first_members_)
      if (is_same_node(member.id, peer.node) && !may_be_equal(member.address, address))
        return "it listens at " + to_string(address) + ", but the list of first members has its name at "
               + to_string(member.address) + ": start all first members with the same list";
  if (peer.start == 0 || peer.start_values.empty())
    return {};
  auto found = starts_.find(peer.node);
  if (const auto* other = start_against(peer))
    return std::string{old_copy} + ", which lacks what this disk had after start " + std::to_string(other->number)
           + ": end that process, and use only the newest folder of this node";
  auto renewals = peer.renewals.empty() ? 0 : peer.renewals.front();
  if (found != starts_.end() && found->second.number == peer.start)
    renewals = std::max(renewals, found->second.renewals); // cards may arrive in another order
  starts_.insert_or_assign(peer.node, known_start{peer.start, peer.start_values.front(), renewals});
  if (starts_.size() > starts_max && map != nullptr)
    std::erase_if(
      starts_, [&](const auto& known) { return known.first != peer.node && map->roster.find(known.first) == nullptr; });
  take_card(peer);
  record();
  return {};
}

/// Returns a start of the same disk that the process does not continue, as this node or a member knows it. Null: none.
const known_start* node_identity::start_against(const node_card& process) const {
  auto contradicts = [&](const known_starts& starts) -> const known_start* {
    auto found = starts.find(process.node);
    return found != starts.end() && is_older(process, found->second) ? &found->second : nullptr;
  };
  const auto* other = contradicts(starts_);
  for (auto told = cards_.begin(); other == nullptr && told != cards_.end(); ++told)
    other = contradicts(told->second.known);
  return other;
}

/// The told starts are not stored on this disk, because each member stores its own ones and tells them again.
void node_identity::take_card(const node_card& peer) {
  auto& card = cards_[peer.node];
  if (card == peer)
    return;
  card = peer;
  superseded_.erase(peer.node);
  if (peer.cluster == 0 || peer.cluster != own_.cluster || peer.known.size() > 4 * starts_max)
    card.known.clear();
  for (const auto& [node, start] : card.known) {
    if (node == own_.node && own_.start != 0 && is_older(own_, start))
      is_replaced_ = true;
    else if (auto accepted = cards_.find(node); accepted != cards_.end() && is_older(accepted->second, start))
      superseded_.insert(node);
  }
  std::erase_if(cards_, [this](const auto& each) { return !starts_.contains(each.first); });
  std::erase_if(superseded_, [this](raft_id node) { return !starts_.contains(node); });
}

std::uint8_t node_identity::lowest_format(const std::vector<node_info>& nodes) const {
  std::lock_guard guard{mutex_};
  auto lowest = own_.format;
  for (const auto& node : nodes)
    if (auto found = cards_.find(node.id); !is_same_node(node.id, own_.node))
      lowest = std::min<std::uint8_t>(lowest, found != cards_.end() ? found->second.format : 1);
  return lowest;
}

std::uint32_t node_identity::lowest_machine_version(const std::vector<node_info>& nodes) const {
  std::lock_guard guard{mutex_};
  auto lowest = own_.machine_version;
  for (const auto& node : nodes)
    if (auto found = cards_.find(node.id); found != cards_.end())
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

bool node_identity::refused(const std::string& why) {
  std::lock_guard guard{mutex_};
  if (why.starts_with(serves))
    other_machine_ = "this node was refused, because " + why;
  return why.starts_with(old_copy) && !std::exchange(is_replaced_, true);
}

// -- the record -------------------------------------------------------------------------------------------------------

void node_identity::set_recorder(std::function<void(std::string value)> store) {
  std::lock_guard guard{mutex_};
  store_ = std::move(store);
  record();
}

void node_identity::on_recorded(bool is_durable) {
  std::lock_guard guard{mutex_};
  is_writing_ = false;
  if (!is_durable)
    return; // the next message of a peer tries again
  recorded_ = std::move(writing_);
  record();
}

bool node_identity::may_take_from(raft_id peer) {
  std::lock_guard guard{mutex_};
  if (is_replaced_ || superseded_.contains(peer))
    return false;
  if (is_recorded_)
    return true;
  auto known = starts_.find(peer);
  auto on_disk = recorded_.find(peer);
  // A renewal may still be on its way to the disk, but not two.
  if (!store_ || known == starts_.end()
      || (on_disk != recorded_.end() && on_disk->second.number == known->second.number
          && on_disk->second.renewals + 1 >= known->second.renewals))
    return true;
  record();
  return false;
}

/// Follows each change of the starts or of their record. One write is open at a time. The next one has all changes in between.
void node_identity::record() {
  is_recorded_ = starts_ == recorded_;
  if (!store_ || is_writing_ || is_recorded_)
    return;
  is_writing_ = true;
  writing_ = starts_;
  store_(encode(writing_));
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
