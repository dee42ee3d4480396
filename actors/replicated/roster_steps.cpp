#include "actors/replicated/roster_steps.hpp"

#include <algorithm>
#include <utility>

namespace kommander {

namespace {

/// Returns the name of a node, for the user. If it is not known: "node 5".
std::string name(raft_id id, const std::string& known = {}) {
  return known.empty() ? "node " + to_string(without_disk(id)) : known;
}

std::string name(const member_info& member) {
  return name(member.id, member.name);
}

std::string name(const cluster_roster& roster, const member_change& change) {
  return change.name.empty() ? member_name(roster, change.node) : change.name;
}

roster_outcome roster_refused(status code, std::string reason) {
  return {code, std::move(reason), false};
}

roster_outcome busy_leaving(const cluster_roster& roster, const member_info& member, const char* then) {
  return roster_refused(status::concurrent_membership_change,
                        name(member) + " is leaving in roster version " + to_string(roster.version) + ": " + then);
}

roster_outcome next_version(cluster_roster& roster) {
  ++roster.version;
  return {status::success, {}, true};
}

/// Returns the error in the addresses, zone or name of a `member_info` or `member_change`. Empty: none.
template <class Member>
std::string wrong_with_address(const Member& member) {
  const auto& host = member.address.host;
  if (host.empty() || host.size() > host_bytes_max)
    return "its host has " + std::to_string(host.size()) + " bytes, but must have 1 to "
           + std::to_string(host_bytes_max);
  auto excess = [](const char* what, const std::string& text, std::size_t bytes_max) {
    return text.size() <= bytes_max ? std::string{}
                                    : "its " + std::string{what} + " has " + std::to_string(text.size())
                                        + " bytes, but may have at most " + std::to_string(bytes_max);
  };
  if (auto wrong = excess("zone", member.zone, zone_bytes_max); !wrong.empty())
    return wrong;
  if (auto wrong = excess("name", member.name, name_bytes_max); !wrong.empty())
    return wrong;
  return excess("client host", member.client.host, host_bytes_max);
}

// -- steps ----------------------------------------------------------------------------------------------------------

/// A node with a new disk has a new id. The member with its name leaves, if the request names it.
roster_outcome join(cluster_roster& roster, const member_change& change) {
  auto has_name = [&](const member_info& member) {
    return is_same_node(member.id, change.node) && member.role != member_role::leaving;
  };
  auto namesake = std::ranges::find_if(roster.members, has_name);
  if (namesake != roster.members.end() && namesake->id != change.replaces)
    return roster_refused(
      status::active_proposal,
      name(*namesake) + " is already a member, at " + to_string(namesake->address)
        + ", with another disk. Give each node a name of its own. If the member is lost, remove it, "
          "or start this node at the member's address");
  if (roster.members.size() >= members_max)
    return roster_refused(status::errored, name(change.node, change.name) + " cannot join: roster version "
                                             + to_string(roster.version) + " has the maximum of "
                                             + std::to_string(members_max) + " members. Remove a member first");
  auto was_in_maintenance = namesake != roster.members.end() && namesake->maintenance; // for example of its disk
  if (namesake != roster.members.end()) {
    auto is_other_voter = [&](const member_info& member) {
      return member.id != namesake->id && member.role == member_role::voter;
    };
    if (std::ranges::none_of(roster.members, is_other_voter))
      return roster_refused(status::insufficient_voters,
                            name(*namesake) + " cannot be replaced: the cluster has no other voter");
    namesake->role = member_role::leaving;
    namesake->evicted = true;
  }
  member_info added{change.node, change.address, change.zone, member_role::learner, roster.version + 1};
  added.name = change.name;
  added.client = change.client;
  added.format = change.format;
  added.machine_version = change.machine_version;
  added.read_only = change.read_only;
  added.maintenance = was_in_maintenance;
  auto where = std::ranges::lower_bound(roster.members, change.node, {}, &member_info::id);
  roster.members.insert(where, std::move(added));
  return next_version(roster);
}

roster_outcome join_again(cluster_roster& roster, member_info& member, const member_change& change) {
  if (member.role == member_role::leaving)
    return busy_leaving(roster, member, "it may join again when it has left");
  if (member.read_only != change.read_only)
    return roster_refused(
      status::invalid_argument,
      name(member) + " has joined " + (member.read_only ? "with" : "without")
        + " read_only, and a member cannot change this. Start it with its former setting, or with empty directories");
  if (member.address == change.address && member.zone == change.zone && member.name == change.name
      && member.client == change.client && member.format == change.format
      && member.machine_version == change.machine_version)
    return {};
  member.address = change.address;
  member.zone = change.zone;
  member.name = change.name;
  member.client = change.client;
  member.format = change.format;
  member.machine_version = change.machine_version;
  return next_version(roster);
}

roster_outcome promote(cluster_roster& roster, member_info& member) {
  auto role = member.read_only ? member_role::read_only : member_role::voter;
  if (member.role == role)
    return {};
  if (member.role == member_role::leaving)
    return busy_leaving(roster, member, "it does not become a voter");
  member.role = role;
  return next_version(roster);
}

roster_outcome take_over(cluster_roster& roster, member_info& member) {
  if (!member.read_only)
    return {};
  if (member.role == member_role::leaving)
    return busy_leaving(roster, member, "it does not become a voter");
  member.read_only = false;
  member.maintenance = false;
  member.role = member_role::voter;
  return next_version(roster);
}

/// True if another voter is outside maintenance.
bool has_other_leader(const cluster_roster& roster, raft_id id) {
  return std::ranges::any_of(roster.members, [id](const member_info& other) {
    return other.id != id && other.role == member_role::voter && !other.maintenance;
  });
}

/// The node's own request has priority over an eviction: it does not return by itself.
roster_outcome leave(cluster_roster& roster, member_info& member, bool evicted) {
  if (member.role == member_role::leaving && evicted)
    return {};
  if (member.role == member_role::leaving && !member.evicted)
    return roster_refused(status::drain_in_progress,
                          name(member) + " is still leaving in roster version " + to_string(roster.version));
  auto stays = [&](const member_info& x) { return x.id != member.id && x.role == member_role::voter; };
  if (member.role != member_role::leaving && std::ranges::none_of(roster.members, stays))
    return roster_refused(status::insufficient_voters, name(member) + " cannot leave: roster version "
                                                         + to_string(roster.version)
                                                         + " has no other voter. Add a node first, or stop this one");
  if (member.role == member_role::voter && !member.maintenance && !has_other_leader(roster, member.id))
    return roster_refused(status::insufficient_voters, name(member)
                                                         + " cannot leave: all other voters are in maintenance, and "
                                                           "do not lead. End the maintenance of one of them");
  member.role = member_role::leaving;
  member.evicted = evicted;
  return next_version(roster);
}

roster_outcome stay(cluster_roster& roster, member_info& member) {
  if (member.role != member_role::leaving)
    return {};
  auto has_replaced = [&](const member_info& other) {
    return is_same_node(other.id, member.id) && other.role != member_role::leaving;
  };
  if (std::ranges::any_of(roster.members, has_replaced))
    return busy_leaving(roster, member, "the node has joined with another disk");
  member.role = member_role::learner;
  member.evicted = false;
  return next_version(roster);
}

roster_outcome begin_maintenance(cluster_roster& roster, member_info& member) {
  if (member.maintenance)
    return {};
  if (member.role == member_role::leaving)
    return busy_leaving(roster, member, "it needs no maintenance");
  if (!has_other_leader(roster, member.id))
    return roster_refused(status::insufficient_voters,
                          name(member)
                            + " cannot begin maintenance: the cluster has no other voter outside "
                              "maintenance, which could lead. Add a node, or end another maintenance");
  member.maintenance = true;
  return next_version(roster);
}

roster_outcome end_maintenance(cluster_roster& roster, member_info& member) {
  if (!member.maintenance)
    return {};
  member.maintenance = false;
  return next_version(roster);
}

roster_outcome remove(cluster_roster& roster, const member_info& member) {
  auto id = member.id;
  if (member.role != member_role::leaving)
    return roster_refused(status::errored, name(member) + " is a " + role_text(member.role) + " in roster version "
                                             + to_string(roster.version) + ": it must leave first");
  std::erase_if(roster.members, [id](const member_info& x) { return x.id == id; });
  return next_version(roster);
}

roster_outcome change_roster(cluster_roster& roster, const member_change& change) {
  if (!without_disk(change.node))
    return roster_refused(status::invalid_argument, "the node id must not be 0");
  // The version protects the start of a leave. Its repetitions must see how far it has come.
  const auto* present = roster.find(change.node);
  auto has_begun = change.what == member_step::leave && (present == nullptr || present->role == member_role::leaving);
  if (change.expected && change.expected != roster.version && !has_begun)
    return roster_refused(status::stale_membership, "the change of " + name(roster, change) + " is for roster version "
                                                      + to_string(change.expected) + ", but the present one is "
                                                      + to_string(roster.version));
  if (change.what > member_step::take_over)
    return roster_refused(status::invalid_argument, "there is no such step of " + name(roster, change));
  auto* member = const_cast<member_info*>(present); // NOLINT: the roster is not const
  if (change.what == member_step::join) {
    if (auto wrong = wrong_with_address(change); !wrong.empty())
      return roster_refused(status::invalid_argument, member_name(roster, change.node) + " cannot join: " + wrong);
    return member != nullptr ? join_again(roster, *member, change) : join(roster, change);
  }
  if (member == nullptr && change.what == member_step::remove)
    return {};
  if (member == nullptr)
    return roster_refused(status::member_not_found,
                          name(change.node) + " is not a member of roster version " + to_string(roster.version));
  switch (change.what) {
    case member_step::promote: return promote(roster, *member);
    case member_step::leave: return leave(roster, *member, change.evicted);
    case member_step::stay: return stay(roster, *member);
    case member_step::begin_maintenance: return begin_maintenance(roster, *member);
    case member_step::end_maintenance: return end_maintenance(roster, *member);
    case member_step::take_over: return take_over(roster, *member);
    default: return remove(roster, *member);
  }
}

// -- former members -------------------------------------------------------------------------------------------------

/// True if the node has a member that is not leaving, with any disk except that of `besides`.
bool has_staying_member(const cluster_roster& roster, raft_id id, raft_id besides = {}) {
  return std::ranges::any_of(roster.members, [=](const member_info& member) {
    return is_same_node(member.id, id) && member.id != besides && member.role != member_role::leaving;
  });
}

former_member as_former(const cluster_roster& roster, raft_id id) {
  const auto* member = roster.find(id);
  return {without_disk(id), member != nullptr ? member->name : std::string{}};
}

bool has_room(const std::vector<former_member>& all) {
  return all.size() < former_members_max || !std::ranges::all_of(all, &former_member::is_removed);
}

/// A full list forgets the oldest node that may join anyway.
void remember(std::vector<former_member>& all, former_member added) {
  if (!has_room(all))
    return;
  if (all.size() == former_members_max)
    all.erase(std::ranges::find(all, false, &former_member::is_removed));
  all.push_back(std::move(added));
}

/// The mark is set with the start of the leave, so the node cannot join with another disk in between. It also applies to a
/// node that is already leaving or gone: a stolen machine is usually evicted before an administrator removes it.
roster_outcome leave_for_good(partition_map& map, const member_change& change) {
  auto& all = map.former_members;
  auto former = std::ranges::find(all, without_disk(change.node), &former_member::id);
  auto is_due = former != all.end() ? !former->is_removed : map.roster.find(change.node) != nullptr;
  if (!is_due || has_staying_member(map.roster, change.node, change.node))
    return change_roster(map.roster, change);
  if (former == all.end() && !has_room(all))
    return roster_refused(status::errored,
                          name(map.roster, change) + " cannot be removed: the cluster remembers "
                            + std::to_string(former_members_max)
                            + " removed nodes, the maximum. Admit one with an expired certificate, for example "
                            + name(all.front().id, all.front().name));
  auto result = change_roster(map.roster, change);
  if (has_staying_member(map.roster, change.node)) // the leave is refused
    return result;
  auto removed = former != all.end() ? *former : as_former(map.roster, change.node);
  removed.is_removed = true;
  if (former != all.end())
    *former = std::move(removed);
  else
    remember(all, std::move(removed));
  return {status::success, {}, true};
}

} // namespace

std::string member_name(const cluster_roster& roster, raft_id id) {
  auto is_it = [id](const member_info& member) { return is_same_node(member.id, id); }; // perhaps with another disk
  auto found = std::ranges::find_if(roster.members, is_it);
  return found != roster.members.end() ? name(*found) : name(id);
}

std::string why_too_old(std::uint8_t format, std::uint32_t machine_version, const partition_map& map) {
  if (format < map.format)
    return "has an older release, which reads formats up to " + std::to_string(format)
           + ", but the cluster uses format " + std::to_string(map.format)
           + ": install the release of the other members on it";
  return why_machine_too_old(machine_version, map.machine_version);
}

std::string why_machine_too_old(std::uint32_t machine_version, std::uint32_t used) {
  if (machine_version >= used)
    return {};
  return "has version " + std::to_string(machine_version) + " of the state machine, but the cluster uses version "
         + std::to_string(used) + ", which never falls: start it with a release of the application that has version "
         + std::to_string(used) + " or higher";
}

std::string role_text(member_role role) {
  if (role == member_role::read_only)
    return "read-only member";
  return role == member_role::leaving ? "leaving member" : std::string{to_string(role)};
}

std::string wrong_with_first(const std::vector<member_info>& members) {
  if (members.empty() || members.size() > members_max)
    return "a cluster begins with 1 to " + std::to_string(members_max) + " members, not with "
           + std::to_string(members.size());
  raft_id last;
  for (const auto& member : members) {
    if (member.id <= last || !without_disk(member.id))
      return name(member.id) + " follows " + name(last) + ", but the first members must ascend by id, from 1";
    if (auto wrong = wrong_with_address(member); !wrong.empty())
      return name(member.id) + " cannot be a first member: " + wrong;
    last = member.id;
  }
  return {};
}

cluster_roster first_roster(const std::vector<member_info>& members) {
  cluster_roster result{roster_version{1}, {}};
  for (const auto& member : members) {
    member_info first{member.id, member.address, member.zone, member_role::voter, result.version};
    first.name = member.name;
    first.client = member.client;
    first.format = member.format;
    result.members.push_back(std::move(first));
  }
  return result;
}

roster_outcome change_members(partition_map& map, const member_change& change) {
  auto& all = map.former_members;
  auto former = std::ranges::find(all, without_disk(change.node), &former_member::id);
  if (change.what == member_step::admit)
    return {status::success, {}, former != all.end() && std::exchange(former->is_removed, false)};
  if (change.what == member_step::leave && change.removes)
    return leave_for_good(map, change);
  if (auto why = change.what == member_step::join ? why_removed(map, change.node) : ""; !why.empty())
    return roster_refused(status::unauthorized, std::move(why));
  auto before = as_former(map.roster, change.node);
  auto result = change_roster(map.roster, change);
  if (!result.changed)
    return result;
  if (!has_staying_member(map.roster, change.node)) {
    if (change.what == member_step::remove && former == all.end())
      remember(all, std::move(before));
  } else if (former != all.end()) { // it has joined, or its leave is withdrawn
    all.erase(former);
  }
  return result;
}

std::string why_removed(const partition_map& map, raft_id id) {
  auto former = std::ranges::find(map.former_members, without_disk(id), &former_member::id);
  if (former == map.former_members.end() || !former->is_removed)
    return {};
  return name(id, former->name)
         + " was removed from the cluster, and cannot join. Give the node another name, or admit it again with "
           "admit_member, or with: kommanderctl member admit "
         + (former->name.empty() ? to_string(former->id) : former->name);
}

bool is_consistent(const cluster_roster& roster) {
  auto is_possible = [&](const member_info& x) {
    return x.joined && x.joined <= roster.version && (!x.evicted || x.role == member_role::leaving)
           && x.role != (x.read_only ? member_role::voter : member_role::read_only);
  };
  auto votes = [](const member_info& x) { return x.role == member_role::voter; };
  return roster.version && wrong_with_first(roster.members).empty() && std::ranges::all_of(roster.members, is_possible)
         && std::ranges::any_of(roster.members, votes);
}

} // namespace kommander
