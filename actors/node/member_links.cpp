#include "actors/node/member_links.hpp"

#include "actors/replicated/map_fields.hpp"

namespace kommander {

namespace {

/// How long a link to a non-member lingers, so that the last messages get through.
constexpr time_span non_member_linger = std::chrono::seconds{30};

/// Limit on links initiated by non-members.
constexpr std::size_t non_member_links_max = 16;

} // namespace

membership member_links::current_membership() const {
  membership result{node_.links->describe(node_.self.id), {}, {}, {}};
  if (auto map = node_.links->map()) {
    result.roster = without_disks(*map).roster;
    // A node with a new disk replays old rosters. Without disk numbers, its old incarnation would look like itself.
    if (map->roster.find(node_.self.id) == nullptr)
      std::erase_if(result.roster.members, [&](const member_info& each) { return each.id == result.self.id; });
  }
  for (const auto& peer : liveness_->nodes)
    if (peer.state == liveness::suspect)
      result.suspects.push_back(without_disk(peer.node));
    else if (peer.state == liveness::dead)
      result.dead.push_back(without_disk(peer.node));
  for (const auto& [id, link] : links_) {
    if (!link.member)
      continue;
    const auto* seen = liveness_->find(node_.links->with_disk(id));
    auto heard = link.last_contact->load(std::memory_order_relaxed);
    peer_contact peer{node_.links->describe(id), seen != nullptr && seen->state != liveness::alive,
                      heard != time_point::min()};
    if (peer.heard)
      peer.silent_for = std::chrono::duration_cast<std::chrono::milliseconds>(node_.now() - heard);
    peer.other_disk = peer.heard && roster_.version && roster_.find(link.last_sender->load()) == nullptr;
    result.peers.push_back(std::move(peer));
  }
  return result;
}

bool member_links::has_liveness(raft_id id, liveness state) const {
  const auto* seen = liveness_->find(id);
  return seen != nullptr && seen->state == state;
}

void member_links::update_liveness(liveness_view_ptr view) {
  liveness_ = std::move(view);
  std::vector<raft_id> silent;
  for (const auto& peer : liveness_->nodes)
    if (peer.state != liveness::alive)
      silent.push_back(peer.node);
  node_.links->set_unresponsive(std::move(silent));
}

// -- addresses ----------------------------------------------------------------------------------------------------

bool member_links::apply_roster(const cluster_roster& roster) {
  if (roster.version <= roster_.version)
    return false;
  for (const auto& member : roster.members) {
    if (is_same_node(member.id, node_.self.id) || node_.links->with_disk(without_disk(member.id)) != member.id)
      continue; // or the node has another disk now
    const auto* before = roster_.find(member.id);
    auto found = links_.find(without_disk(member.id));
    // A joining node does not know the members yet, but needs messages from most of them.
    auto& link = found != links_.end()
                   ? found->second
                   : open_link({member.id, member.address}, /*member=*/true, member.role == member_role::learner);
    link.member = true;
    link.until.reset();
    // The link's address comes from discovery or the node itself. It is at least as new as an unchanged address in the
    // roster.
    if ((before != nullptr && before->address != member.address) || link.address.port == 0)
      node_.send(link.link, link_retarget{link.address = member.address});
  }
  for (auto& [id, link] : links_)
    if (roster.find(node_.links->with_disk(id)) == nullptr && !link.until) {
      link.member = false;
      link.until = node_.now() + non_member_linger;
    }
  for (const auto& former : roster_.members)
    if (roster.find(former.id) == nullptr && !former.name.empty())
      node_.links->add_name(former.id, former.name); // later errors and log lines still need it
  roster_ = roster;
  publish_links();
  return true;
}

/// Partition 0 delivers the roster later. Until then, this node adopts only the new addresses, which it may need to
/// reach partition 0.
bool member_links::on_roster_gossip(const roster_received& heard) {
  byte_reader in{heard.content};
  cluster_roster roster;
  in.formatted(roster);
  if (!node_.is_running() || node_.identity->is_replaced() || !in.complete() || roster.version <= roster_.version)
    return false;
  for (const auto& member : roster.members) {
    auto found = links_.find(without_disk(member.id));
    if (is_same_node(member.id, node_.self.id))
      continue;
    if (found == links_.end())
      open_link({member.id, member.address}, /*member=*/false, /*introduces_itself=*/false);
    else if (found->second.address != member.address)
      node_.send(found->second.link, link_retarget{found->second.address = member.address});
  }
  publish_links();
  return roster.find(node_.self.id) == nullptr;
}

/// A node without a roster opens links to all contacts. A node with a roster uses a contact only for the new address of
/// a member, and only while partition 0 has no known leader, because contacts are not verified.
void member_links::on_contacts(const contacts_found& found, bool is_leaderless) {
  if (!node_.is_running() || node_.identity->is_replaced())
    return;
  discovered_.clear();
  for (const auto& peer : found.contacts) {
    auto name = without_disk(peer.id);
    if (!name || is_same_node(name, node_.self.id) || peer.address.port == 0 || discovered_.size() >= contacts_max)
      continue;
    discovered_.emplace(name, peer.address);
    auto known = links_.find(name);
    if (known == links_.end() && !roster_.version)
      open_link({name, peer.address}, /*member=*/false, /*introduces_itself=*/true);
    else if (known != links_.end() && is_leaderless && known->second.address != peer.address)
      node_.send(known->second.link, link_retarget{known->second.address = peer.address, true});
  }
  publish_links();
}

void member_links::on_introduced(const node_info& peer) {
  if (!node_.is_running() || node_.identity->is_replaced() || is_same_node(peer.id, node_.self.id))
    return;
  if (auto found = links_.find(peer.id); found != links_.end()) {
    auto& link = found->second;
    if (link.until)
      link.until = node_.now() + non_member_linger;
    if (peer.address.port == 0 || peer.address == link.address)
      return;
    link.address = peer.address;
    return publish_links();
  }
  auto is_non_member = [](const auto& each) { return each.second.until.has_value(); };
  if (static_cast<std::size_t>(std::ranges::count_if(links_, is_non_member)) >= non_member_links_max)
    return;
  node_.logger->info("{} at {} has connected; it is not a member", node_.links->short_name(peer.id),
                     to_string(peer.address));
  open_link(peer, /*member=*/false, /*introduces_itself=*/false);
  publish_links();
}

// -- links --------------------------------------------------------------------------------------------------------

void member_links::start(bool is_new) {
  node_.links->set_introduction_receiver(node_.weak());
  // Peers that failed to reach a new node may be backing off, so the new node initiates the connections.
  for (const auto& peer : node_.contacts)
    open_link(peer, /*member=*/true, is_new);
  publish_links();
}

member_links::known_link& member_links::open_link(const node_info& peer, bool member, bool introduces_itself) {
  node_info named{peer.id, peer.address, node_.links->known_name(peer.id)}; // for the link's log lines
  known_link link{{node_.monitored(net_->open_link(named, introduces_itself)), peer.address, member}, std::nullopt};
  if (!member)
    link.until = node_.now() + non_member_linger;
  return links_.insert_or_assign(without_disk(peer.id), std::move(link)).first->second;
}

void member_links::close_link(const known_link& link) {
  node_.actor->demonitor(link.link.address());
  node_.actor->send_exit(link.link, caf::exit_reason::user_shutdown);
}

void member_links::publish_links() {
  link_table table;
  for (const auto& [id, link] : links_)
    table.try_emplace(id, link);
  node_.links->set(std::move(table));
}

void member_links::close_expired_links() {
  auto ended = std::erase_if(links_, [this, t = node_.now()](const auto& each) {
    const auto& [id, link] = each;
    // Without a roster, this node still asks its contacts to let it join.
    if (!link.until || *link.until > t || (!roster_.version && discovered_.contains(id)))
      return false;
    close_link(link);
    return true;
  });
  if (ended > 0)
    publish_links();
}

/// A process that has lost its disk must not keep its successor from connecting to the other members.
bool member_links::disconnect_if_replaced() {
  if (links_.empty() || !node_.identity->is_replaced())
    return false;
  node_.logger->critical("this process no longer participates in its cluster, because another member knows a later "
                         "start from its disk, or from the original of its disk. Stop it. If no other process of this "
                         "node participates, start it with empty directories: it returns as a new member");
  for (const auto& [id, link] : links_)
    close_link(link);
  links_.clear();
  publish_links();
  return true;
}

void member_links::on_down(const caf::down_msg& down) {
  auto found =
    std::ranges::find_if(links_, [&](const auto& each) { return each.second.link.address() == down.source; });
  if (found == links_.end())
    return;
  if (node_.is_running())
    node_.logger->critical("the link to {} has ended: {}", node_.links->short_name(found->first),
                           cafx::describe(node_.system(), down.reason));
  links_.erase(found);
  publish_links();
}

void member_links::shutdown() {
  for (const auto& [peer, link] : links_)
    shut_down(link.link);
  if (auto net = std::exchange(net_, nullptr))
    net->stop();
}

} // namespace kommander
