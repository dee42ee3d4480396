// Members of the cluster, links to them and to nodes that want to join, and suspected nodes.
#include <algorithm>
#include <utility>

#include "actors/common/log_metadata.hpp"
#include "actors/node/node_impl.hpp"
#include "actors/replicated/map_fields.hpp"

namespace kommander {

namespace {

/// Time until a link to a node that is not a member ends. It lets the last messages through.
constexpr duration guest_time = std::chrono::seconds{30};

/// Maximum number of links to nodes that are not members and have connected themselves.
constexpr std::size_t guests_max = 16;

} // namespace

// -- requests -----------------------------------------------------------------------------------------------------

membership node_impl::present_membership() {
  membership result{parts_.links->describe(parts_.self.id), {}, {}, {}};
  if (hosting_.map())
    result.roster = without_disks(*hosting_.map()).roster;
  for (const auto& peer : liveness_->nodes)
    if (peer.state == liveness::suspect)
      result.suspects.push_back(without_disk(peer.node));
    else if (peer.state == liveness::dead)
      result.dead.push_back(without_disk(peer.node));
  for (const auto& [id, link] : links_) {
    if (!link.member)
      continue;
    const auto* seen = liveness_->find(parts_.links->with_disk(id));
    auto heard = link.heard->load(std::memory_order_relaxed);
    peer_contact peer{parts_.links->describe(id), seen != nullptr && seen->state != liveness::alive,
                      heard != time_point::min()};
    if (peer.heard)
      peer.silent_for = std::chrono::duration_cast<std::chrono::milliseconds>(now() - heard);
    peer.other_disk = peer.heard && roster_.version && roster_.find(link.heard_as->load()) == nullptr;
    result.peers.push_back(std::move(peer));
  }
  return result;
}

caf::result<membership_result> node_impl::on_change_membership(const change_membership& change) {
  if (phase_ != node_phase::running)
    return membership_result{status::stopping, roster_.version, "this node is stopping"};
  if (!member_)
    return membership_result{status::restore_in_progress, {}, "the cluster does not exist yet"};
  return delegate(member_, change);
}

void node_impl::start_member() {
  member_parts parts;
  parts.options.self = parts_.self;
  parts.options.zone = parts_.config.zone;
  parts.options.name = parts_.config.effective_node_name();
  parts.options.format = format_max();
  if (parts_.config.client_port != 0)
    parts.options.client = {parts_.self.address.host, parts_.config.client_port};
  parts.options.joins = parts_.first_members.empty();
  parts.options.unheard_max = 2 * std::chrono::duration_cast<duration>(parts_.config.end_election_timeout);
  parts.caller = caller_;
  parts.links = parts_.links;
  parts.writer = writers_.front();
  parts.observer = caf::weak_actor_ptr{ctrl()};
  member_ = spawn_member(system(), std::move(parts));
}

/// A node that joins learns the id of its cluster from the map.
void node_impl::learn_cluster(std::uint64_t cluster) {
  if (cluster == 0 || parts_.identity->card().cluster != 0)
    return;
  parts_.identity->set_cluster(cluster);
  send(writers_.front(),
       wal_set_metadata{cluster_key, cluster_text(cluster), caf::actor_cast<wal_metadata_client>(this)});
}

/// An older release must not start with this log, because it could not read it.
void node_impl::learn_format(std::uint8_t format) {
  if (format <= std::exchange(format_, std::max(format_, format)))
    return;
  if (format > format_max()) {
    log_->critical(
      "the cluster uses format {}, but this release reads formats up to {}: install the release of the other "
      "members",
      format, format_max());
    begin_stop();
  } else {
    log_->info("all members have the new release: the cluster now uses format {}", format);
  }
  send(writers_.front(),
       wal_set_metadata{format_key, std::to_string(format), caf::actor_cast<wal_metadata_client>(this)});
}

void node_impl::start_record() {
  renewed_at_ = now();
  parts_.identity->set_recorder([writer = writers_.front(), weak = caf::weak_actor_ptr{ctrl()}](std::string value) {
    if (auto self = caf::actor_cast<caf::strong_actor_ptr>(weak))
      caf::anon_send(writer,
                     wal_set_metadata{known_starts_key, std::move(value), caf::actor_cast<wal_metadata_client>(self)});
  });
}

void node_impl::renew_start() {
  if (is_renewing_ || now() - renewed_at_ < parts_.config.start_record_interval)
    return;
  renewed_at_ = now();
  auto card = parts_.identity->card();
  ++card.renewals.front();
  is_renewing_ = true;
  send(writers_.front(),
       wal_set_metadata{starts_key, encode(start_history{card.start, card.start_values, card.renewals}),
                        caf::actor_cast<wal_metadata_client>(this)});
}

void node_impl::on_stored(const wal_metadata_set& stored) {
  auto is_durable = stored.failure.empty();
  if (stored.key == known_starts_key)
    return parts_.identity->on_recorded(is_durable);
  if (stored.key == starts_key) {
    is_renewing_ = false;
    if (is_durable)
      parts_.identity->renewed();
    return;
  }
  if (stored.key != hosted_record::name)
    return;
  hosting_.recorded(is_durable);
  host();
}

caf::result<progress_report> node_impl::on_progress_request(const progress_request& query) {
  if (phase_ != node_phase::running)
    return progress_report{status::stopping, {}, {}};
  if (!coordinator_)
    return progress_report{status::restore_in_progress, {}, "the cluster does not exist yet"};
  return delegate(coordinator_, query);
}

// -- discovery ----------------------------------------------------------------------------------------------------

/// A node without a roster opens links to all contacts. A node with a roster uses a contact only for the new address of
/// a member, and only while partition 0 has no known leader, because contacts are not verified.
void node_impl::on_contacts(const contacts_found& found) {
  if (phase_ != node_phase::running || parts_.identity->is_replaced())
    return;
  found_.clear();
  const auto* system = leadership_.find(partition_id{});
  auto is_lost = system == nullptr || !system->leader;
  for (const auto& peer : found.contacts) {
    auto name = without_disk(peer.id);
    if (!name || is_same_node(name, parts_.self.id) || peer.address.port == 0 || found_.size() >= contacts_max)
      continue;
    found_.emplace(name, peer.address);
    auto known = links_.find(name);
    if (known == links_.end() && !roster_.version)
      open_link({name, peer.address}, false, true);
    else if (known != links_.end() && is_lost && known->second.address != peer.address)
      send(known->second.link, link_retarget{known->second.address = peer.address, true});
  }
  publish_links();
}

// -- links --------------------------------------------------------------------------------------------------------

void node_impl::open_first_links() {
  parts_.links->set_introduction_receiver(caf::weak_actor_ptr{ctrl()});
  // Other nodes may have failed to reach a new node and pause before the next attempt, so the new node connects itself.
  auto system = parts_.recovered.find(partition_id{});
  auto is_new = system == parts_.recovered.end() || !system->second.state.current_term;
  for (const auto& peer : parts_.contacts)
    open_link(peer, true, is_new);
  publish_links();
}

node_impl::known_link& node_impl::open_link(const node_info& peer, bool member, bool introduces_itself) {
  node_info named{peer.id, peer.address, parts_.links->known_name(peer.id)}; // for the link's log lines
  known_link link{{watch(parts_.net->open_link(named, introduces_itself)), peer.address, member}, std::nullopt};
  if (!member)
    link.until = now() + guest_time;
  return links_.insert_or_assign(without_disk(peer.id), std::move(link)).first->second;
}

void node_impl::publish_links() {
  link_table table;
  for (const auto& [id, link] : links_)
    table.try_emplace(id, link);
  parts_.links->set(std::move(table));
}

void node_impl::follow_roster(const cluster_roster& roster) {
  if (roster.version <= roster_.version)
    return;
  swim_members members;
  for (const auto& member : roster.members) {
    members.members.push_back(member.id);
    if (is_same_node(member.id, parts_.self.id) || parts_.links->with_disk(without_disk(member.id)) != member.id)
      continue; // or the node has another disk now
    const auto* before = roster_.find(member.id);
    auto found = links_.find(without_disk(member.id));
    // A joining node does not know the members yet, but needs messages from most of them.
    auto& link = found != links_.end()
                   ? found->second
                   : open_link({member.id, member.address}, true, member.role == member_role::learner);
    link.member = true;
    link.until.reset();
    // The link's address comes from discovery or the node itself. It is at least as new as an unchanged address in the
    // roster.
    if ((before != nullptr && before->address != member.address) || link.address.port == 0)
      send(link.link, link_retarget{link.address = member.address});
  }
  for (auto& [id, link] : links_)
    if (roster.find(parts_.links->with_disk(id)) == nullptr && !link.until) {
      link.member = false;
      link.until = now() + guest_time;
    }
  for (const auto& former : roster_.members)
    if (roster.find(former.id) == nullptr && !former.name.empty())
      parts_.links->add_name(former.id, former.name); // later errors and log lines still need it
  roster_ = roster;
  publish_links();
  send(swim_, std::move(members));
  std::string content;
  byte_writer{content}.formatted(roster_);
  send(swim_, swim_roster{roster_.version.value(), bytes{std::move(content)}});
}

/// Tells all partitions which members do not lead.
void node_impl::follow_maintenance() {
  auto nodes = roster_.in_maintenance();
  if (nodes == *maintenance_)
    return;
  for (const auto& member : roster_.members)
    if (auto was = std::ranges::binary_search(*maintenance_, member.id); was != member.maintenance)
      log_->info("{} {}", parts_.links->short_name(member.id),
                 member.maintenance ? "is in maintenance: it votes, but does not lead" : "has ended its maintenance");
  maintenance_ = std::make_shared<const std::vector<node_id>>(std::move(nodes));
  to_relieve_.clear();
  for (const auto& [id, partition] : partitions_) {
    const auto* known = leadership_.find(id);
    if (is_in_maintenance() && known != nullptr && known->leader == parts_.self.id)
      to_relieve_.push_back(id);
    else
      send(partition.actor, maintenance_changed{maintenance_});
  }
  relieve_leaders();
}

/// Called with each tick, because a partition accepts no proposals during its transfer. Partition 0 is the last one.
void node_impl::relieve_leaders() {
  for (auto i = std::size_t{0}; i < hand_overs_max && !to_relieve_.empty(); ++i) {
    auto found = partitions_.find(to_relieve_.back());
    to_relieve_.pop_back();
    if (found != partitions_.end())
      send(found->second.actor, maintenance_changed{maintenance_});
  }
}

void node_impl::end_old_links() {
  auto ended = std::erase_if(links_, [this, t = now()](const auto& each) {
    const auto& [id, link] = each;
    // Without a roster, this node still asks its contacts to let it join.
    if (!link.until || *link.until > t || (!roster_.version && found_.contains(id)))
      return false;
    demonitor(link.link.address());
    send_exit(link.link, caf::exit_reason::user_shutdown);
    return true;
  });
  if (ended > 0)
    publish_links();
}

/// A process that has lost its disk must not keep its successor from connecting to the other members.
void node_impl::cut_off_if_replaced() {
  if (links_.empty() || !parts_.identity->is_replaced())
    return;
  log_->critical(
    "this process takes no part in its cluster any longer, because another member knows a later start from "
    "its disk, or from the original of its disk. End it. If no other process of this node takes part, "
    "start it with empty directories: it returns as a new member");
  send(writers_.front(), wal_set_metadata{superseded_key, "1", caf::actor_cast<wal_metadata_client>(this)});
  for (const auto& [id, link] : links_) {
    demonitor(link.link.address());
    send_exit(link.link, caf::exit_reason::user_shutdown);
  }
  links_.clear();
  publish_links();
}

void node_impl::on_introduced(const node_introduced& introduced) {
  const auto& [peer] = introduced;
  if (phase_ != node_phase::running || parts_.identity->is_replaced() || is_same_node(peer.id, parts_.self.id))
    return;
  if (auto found = links_.find(peer.id); found != links_.end()) {
    auto& link = found->second;
    if (link.until)
      link.until = now() + guest_time;
    if (peer.address.port == 0 || peer.address == link.address)
      return;
    link.address = peer.address;
    return publish_links();
  }
  auto is_guest = [](const auto& each) { return each.second.until.has_value(); };
  if (static_cast<std::size_t>(std::ranges::count_if(links_, is_guest)) >= guests_max)
    return;
  log_->info("{} at {} has connected; it is not a member", parts_.links->short_name(peer.id), to_string(peer.address));
  open_link(peer, false, false);
  publish_links();
}

// -- liveness -----------------------------------------------------------------------------------------------------

/// A suspicion wakes exactly the quiesced partitions that rely on the node.
void node_impl::on_liveness(const liveness_changed& change) {
  if (phase_ != node_phase::running || !change.view)
    return;
  liveness_ = change.view;
  std::vector<node_id> silent;
  for (const auto& peer : liveness_->nodes)
    if (peer.state != liveness::alive)
      silent.push_back(peer.node);
  parts_.links->set_silent(std::move(silent));
  send(coordinator_, change);
  send(member_, change);
  for (auto peer : awake_->believe(change.view)) {
    log_->info("{} is suspected or has restarted: the partitions that rely on it wake up",
               parts_.links->short_name(peer));
    for (const auto& [id, partition] : partitions_)
      if (const auto* known = leadership_.find(id);
          known != nullptr && relies_on(*known, peer) && !awake_->is_awake(id))
        send(partition.actor, peer_suspected{peer});
  }
}

/// Partition 0 delivers the roster later. Until then, this node uses only the new addresses, which it may need to reach
/// partition 0.
void node_impl::on_roster_heard(const roster_heard& heard) {
  byte_reader in{heard.content};
  cluster_roster roster;
  in.formatted(roster);
  if (phase_ != node_phase::running || parts_.identity->is_replaced() || !in.complete()
      || roster.version <= roster_.version)
    return;
  for (const auto& member : roster.members) {
    auto found = links_.find(without_disk(member.id));
    if (is_same_node(member.id, parts_.self.id))
      continue;
    if (found == links_.end())
      open_link({member.id, member.address}, false, false);
    else if (found->second.address != member.address)
      send(found->second.link, link_retarget{found->second.address = member.address});
  }
  publish_links();
  // The members answer the pings of a removed node, so its quiescent partition 0 would never miss them.
  auto zero = partitions_.find(system_partition);
  if (roster.find(parts_.self.id) == nullptr && zero != partitions_.end() && !awake_->is_awake(system_partition))
    for (const auto& member : roster_.members)
      send(zero->second.actor, peer_suspected{member.id});
}

/// The report may be older than the partition's quiescence and arrive only now.
void node_impl::wake_under_suspicion(partition_id partition, const leadership& report) {
  auto found = partitions_.find(partition);
  if (found == partitions_.end() || awake_->is_awake(partition))
    return;
  for (const auto& peer : liveness_->nodes)
    if (relies_on(report, peer.node) && awake_->suspects(peer.node))
      send(found->second.actor, peer_suspected{peer.node});
}

/// A leader may rely on any node. Its partition knows the members of its group.
bool node_impl::relies_on(const leadership& report, node_id peer) const noexcept {
  return report.leader == peer || (report.leader == parts_.self.id && peer != parts_.self.id);
}

} // namespace kommander
