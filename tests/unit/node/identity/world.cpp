#include "tests/unit/node/identity/world.hpp"

#include "actors/common/log_metadata.hpp"
#include "actors/node/log_guard.hpp"
#include "actors/node/node_log.hpp"

namespace identity_test {

using namespace kommander;

namespace {

constexpr std::uint64_t renewal_ticks = 50;
constexpr std::uint64_t ask_ticks = 10;

endpoint at(const std::string& host) {
  return {host, 7000};
}

void require(bool condition, const std::string& rule) {
  if (!condition)
    throw violation{rule};
}

} // namespace

world::world(std::uint64_t seed)
  : random_{seed},
    production_{{raft_id{1}, at("p1")}, {raft_id{2}, at("p2")}, {raft_id{3}, at("p3")}},
    staging_{{raft_id{1}, at("s1")}, {raft_id{2}, at("s2")}, {raft_id{3}, at("p3")}} {
  // nop
}

// -- processes --------------------------------------------------------------------------------------------------------

std::string world::start(raft_id number, const endpoint& address, const std::string& environment,
                         std::shared_ptr<disk> store) {
  auto made = std::make_unique<process>();
  auto& self = *made;
  self.number = number;
  self.address = address;
  self.environment = environment;
  self.members = environment == "production" ? &production_ : &staging_;
  self.store = std::move(store);
  self.log = std::make_unique<disk_log>(self.store);
  self.renewed_at = tick_;
  require(reset_unused_log(*self.log, number, "shop").ok(), "a process cannot read its own disk");
  auto id = bind_node(*self.log, number, {});
  if (!id)
    return id.error().message;
  self.id = *id;
  std::map<partition_id, recovered_partition> recovered{{system_partition, *self.log->recover({})}};
  auto guard = [&](bool trusts) {
    require(guard_replicas(*self.log, {*id, to_string(address), trusts}, {}, recovered).ok(),
            "a process cannot read its own disk");
  };
  guard(false);
  if (trusts_moves) // the setting applies only after a start without it
    guard(true);
  auto cluster = read_cluster(*self.log);
  auto starts = record_start(*self.log);
  auto known = parse_known_starts(self.store->metadata[known_starts_key]);
  require(cluster && starts && known, "a process cannot read its own disk");
  self.identity = std::make_unique<node_identity>(
    peer_identity{*id, *cluster, starts->number, starts->values, starts->renewals}, std::move(*known));
  self.identity->set_recorder([&self](std::string value) { self.to_record.push_back(std::move(value)); });
  self.joins = self.store->metadata[initial_members_key] == not_initial_member;
  if (!self.store->metadata[initial_members_key].empty()) {
    start_core(self);
  } else {
    bootstrap_options options;
    options.self = *id;
    options.random = random_();
    std::vector<node_info> addresses;
    for (const auto& [member, where] : *self.members) {
      options.initial_members.push_back(member);
      options.addresses.push_back(to_string(where));
      addresses.push_back({member, where});
    }
    self.identity->set_initial_members(addresses);
    self.identity->set_cluster(0);
    self.bootstrap.emplace(options);
  }
  processes.push_back(std::move(made));
  return {};
}

bool world::start_copy(raft_id number, const endpoint& address, std::shared_ptr<disk> copy) {
  auto ids = parse_node_list(copy->metadata[node_id_key]);
  disk_log next{std::make_shared<disk>(*copy)};
  auto starts = record_start(next); // begins with the next start
  if (!ids || ids->size() != 1 || !starts || starts->number < 2)
    return false;
  std::set<raft_id> knowing;
  for (const auto& other : processes) {
    if (other->environment != "production" || other->number == number)
      continue;
    auto known = parse_known_starts(other->store->metadata[known_starts_key]);
    auto found = known->find(ids->front());
    if (found == known->end() || found->second.number + 1 < starts->number
        || (found->second.number + 1 == starts->number && found->second.renewals <= starts->renewals[1]))
      return false;
    knowing.insert(other->number);
  }
  return knowing.size() + 1 == production_.size() && start(number, address, "production", std::move(copy)).empty();
}

void world::crash(std::size_t which) {
  auto& self = *processes[which];
  self.runs = false;
  self.core.reset();
  self.bootstrap.reset();
  self.links.clear();
}

void world::step() {
  ++tick_;
  for (auto end = events_.upper_bound(tick_); !events_.empty() && events_.begin() != end;) {
    auto next = events_.extract(events_.begin());
    next.mapped()();
  }
  for (std::size_t i = 0; i < processes.size(); ++i) {
    auto& self = *processes[i];
    if (!self.runs || self.is_paused)
      continue;
    write_records(self);
    if ((tick_ + i) % ask_ticks == 0)
      connect(i);
    if (self.bootstrap)
      run_bootstrap(i);
    if (self.core)
      run_core(i);
  }
}

bool world::is_settled() const {
  std::map<raft_id, const process*> members;
  for (const auto& each : processes)
    if (auto member = moved.find(each->number); each->runs && each->core && !each->identity->is_replaced()
                                                && member != moved.end() && member->second == each->address)
      members.insert_or_assign(each->number, each.get());
  if (members.size() != production_.size())
    return false;
  const auto* first = &*members.begin()->second->core;
  return std::ranges::all_of(members, [first](const auto& member) {
    const auto& core = *member.second->core;
    return core.leader_id() && core.leader_id() == first->leader_id() && core.applied_index() == first->applied_index()
           && core.applied_index() == core.log().last() && core.applied_index().value() > 0;
  });
}

std::string world::describe() const {
  std::string text;
  for (const auto& each : processes)
    if (each->runs)
      text += "\n  " + each->environment + " " + to_string(each->number) + " at " + each->address.host
              + (each->is_paused ? ", paused" : "") + (each->identity->is_replaced() ? ", replaced" : "")
              + (each->bootstrap ? ", awaits its cluster" : "") + ", links " + std::to_string(each->links.size())
              + (each->core ? ", term " + to_string(each->core->current_term()) + ", leader "
                                + to_string(without_disk(each->core->leader_id())) + ", log "
                                + to_string(each->core->log().last()) + ", applied "
                                + to_string(each->core->applied_index()) + (each->core->has_failed() ? ", failed" : "")
                            : ", no core");
  return text;
}

std::vector<raft_id> world::voters() const {
  for (const auto& each : processes)
    if (each->runs && each->core && each->core->is_ready() && !each->identity->is_replaced())
      return each->core->configurations().current().voters;
  return {};
}

// -- the network ------------------------------------------------------------------------------------------------------

bool world::can_talk(const process& one, const process& other) const {
  return one.runs && other.runs && !one.is_paused && !other.is_paused && !one.identity->is_replaced()
         && !other.identity->is_replaced() && !cuts.contains(std::minmax(one.address, other.address));
}

bool world::are_linked(std::size_t from, std::size_t to) const {
  auto is_link = [this](std::size_t one, std::size_t other) {
    auto found = processes[one]->links.find(processes[other]->number);
    return found != processes[one]->links.end() && found->second == other;
  };
  auto is_superseded = [this](std::size_t one, std::size_t other) {
    return processes[one]->identity->is_superseded(processes[other]->id);
  };
  return is_link(from, to) && is_link(to, from) && can_talk(*processes[from], *processes[to])
         && !is_superseded(from, to) && !is_superseded(to, from);
}

void world::later(std::function<void()> what) {
  events_.emplace(tick_ + 1 + below(4), std::move(what));
}

void world::connect(std::size_t from) {
  const auto& self = *processes[from];
  auto dial = [&](const member_list& members) {
    for (const auto& [number, address] : members)
      for (std::size_t to = 0; to < processes.size(); ++to)
        if (number != self.number && processes[to]->address == address && !are_linked(from, to)
            && can_talk(self, *processes[to]))
          greet(from, to);
  };
  auto identity = self.identity->identity();
  for (auto [number, peer] : self.links) // a link shows the identity again, with the starts that it knows
    if (are_linked(from, peer))
      processes[peer]->identity->check_peer(identity, self.address, nullptr);
  dial(*self.members);
  if (self.core)
    dial(moved);
}

/// Both sides check the other's identity. A link to a process that responds is not replaced by another one with its name, unless
/// that one has started later from its disk, and the connected process renews its record no longer.
void world::greet(std::size_t from, std::size_t to) {
  auto& caller = *processes[from];
  auto& called = *processes[to];
  if (auto linked = called.links.find(caller.number);
      linked != called.links.end() && linked->second != from && are_linked(to, linked->second)) {
    auto before = processes[linked->second]->identity->identity();
    auto identity = caller.identity->identity();
    if (identity.node != before.node || identity.start <= before.start)
      return;
    if (tick_ - called.contended.emplace(caller.number, tick_).first->second < 3 * renewal_ticks)
      return;
  }
  called.contended.erase(caller.number);
  auto known = map_of(called);
  if (auto why = called.identity->check_peer(caller.identity->identity(), caller.address, known ? &*known : nullptr);
      !why.empty()) {
    caller.identity->on_rejected(why);
    return;
  }
  if (auto why = caller.identity->check_peer(called.identity->identity(), called.address, nullptr); !why.empty()) {
    called.identity->on_rejected(why);
    return;
  }
  caller.links.insert_or_assign(called.number, to);
  called.links.insert_or_assign(caller.number, from);
}

/// A process renews the start record, and tells its peers. It records their starts.
void world::write_records(process& self) {
  for (auto& value : std::exchange(self.to_record, {}))
    self.identity->on_recorded(self.log->set_metadata(known_starts_key, value).ok());
  if (tick_ - self.renewed_at < renewal_ticks)
    return;
  self.renewed_at = tick_;
  auto identity = self.identity->identity();
  ++identity.renewals.front();
  if (!self.log->set_metadata(starts_key,
                              encode(start_history{identity.start, identity.start_values, identity.renewals})))
    return;
  self.identity->on_renewed();
  for (auto [number, peer] : self.links)
    if (can_talk(self, *processes[peer])) {
      processes[peer]->identity->check_peer(self.identity->identity(), self.address, nullptr);
      processes[peer]->contended.erase(self.number);
    }
}

// -- bootstrap ---------------------------------------------------------------------------------------------------------

bootstrap_reply world::respond(process& to, raft_id from, const bootstrap_request& what) {
  if (!to.bootstrap) {
    auto cluster = to.identity->identity().cluster;
    auto members = parse_node_list(to.store->metadata[initial_members_key]);
    return {status::success, to.identity->identity().node, {}, {cluster, members.value_or(std::vector<raft_id>{})}, 0};
  }
  to.bootstrap->tick(now());
  auto reply = to.bootstrap->on_request(from, what);
  if (to.bootstrap->decision())
    conclude(to);
  return reply;
}

void world::run_bootstrap(std::size_t which) {
  auto& self = *processes[which];
  self.bootstrap->tick(now());
  for (const auto& [number, peer] : self.links)
    self.bootstrap->on_peer_connected(number);
  for (auto& [to, what] : self.bootstrap->take_requests()) {
    auto found = self.links.find(to);
    if (found == self.links.end())
      continue;
    later([this, which, peer = found->second, number = to, question = std::move(what), asked_at = now()] {
      if (!are_linked(which, peer))
        return;
      auto reply = respond(*processes[peer], processes[which]->identity->identity().node, question);
      later([=, this] {
        auto& asking = *processes[which];
        if (!are_linked(which, peer) || !asking.bootstrap)
          return;
        asking.bootstrap->tick(now());
        asking.bootstrap->on_response(number, reply, asked_at);
      });
    });
  }
  if (self.bootstrap->decision())
    conclude(self);
}

/// Stores the record of the cluster, and starts partition 0. A node that is not in the record joins as a new member.
void world::conclude(process& self) {
  auto record = *self.bootstrap->decision();
  self.bootstrap.reset();
  self.joins = record.members.empty();
  if (self.joins && self.environment != "production")
    return; // the roster has its name at another address
  require(self.environment == "production", "a staging server got into a cluster");
  auto members = self.joins ? std::string{not_initial_member} : format_node_list(record.members);
  if (!self.log->set_metadata(cluster_key, format_cluster_id(record.cluster))
      || !self.log->set_metadata(initial_members_key, members))
    return;
  self.identity->set_cluster(record.cluster);
  start_core(self);
}

// -- partition 0 ------------------------------------------------------------------------------------------------------

void world::start_core(process& self) {
  raft_core_options options;
  options.self = self.identity->identity().node;
  options.group.voters = *parse_node_list(self.store->metadata[initial_members_key]);
  options.heartbeat_interval = std::chrono::milliseconds{100};
  options.start_election_timeout = std::chrono::milliseconds{400};
  options.end_election_timeout = std::chrono::milliseconds{800};
  options.enable_quiescence = false;
  options.proposal_timeout = std::chrono::seconds{2};
  raft_core_start begin;
  begin.recovered = *self.log->recover({});
  begin.now = now();
  begin.seed = random_();
  begin.read_request_base = self.identity->identity().start << 32;
  self.core.emplace(std::move(options), std::move(begin));
}

void world::run_core(std::size_t which) {
  auto& self = *processes[which];
  self.core->tick(now());
  if (below(20) == 0)
    ask(self);
  if (self.core->is_ready() && tick_ % renewal_ticks == 0)
    replace_lost_disks(self);
  while (self.core && self.core->has_output())
    carry_out(which, self.core->take_output());
}

void world::carry_out(std::size_t which, raft_output out) {
  auto& self = *processes[which];
  auto& core = *self.core;
  auto send = [&](raft_message& message) {
    if (auto found = self.links.find(without_disk(message.to)); found != self.links.end())
      later([this, which, peer = found->second, message = std::move(message)] {
        auto& to = *processes[peer];
        if (are_linked(which, peer) && to.core && message.to == to.identity->identity().node
            && to.identity->accepts_messages_from(message.from))
          to.core->step(message);
      });
  };
  std::ranges::for_each(out.messages, send);
  if (out.needs_write()) {
    partition_write change{{}, out.state, out.truncate_from, out.append, out.commit};
    if (!self.log->write({&change, 1}))
      return core.step(storage_failed_input{"the disk is gone"});
    if (out.acknowledgement)
      send(*out.acknowledgement);
    core.step(write_durable_input{out.write});
  }
  for (const auto& wanted : out.reads) {
    auto found = self.log->read({}, wanted.first, wanted.last, wanted.bytes_max);
    core.step(entries_read_input{wanted.peer, found ? std::move(*found) : std::vector<entry>{}});
  }
  apply(self, out.apply);
  response_clients(self, out.replies);
}

void world::apply(process& self, const std::vector<entry>& entries) {
  if (entries.empty())
    return;
  auto& applied = clusters[self.identity->identity().cluster].applied;
  for (const auto& each : entries) {
    auto position = each.index.value() - 1;
    require(position <= applied.size(), "a process has applied entry " + to_string(each.index) + " too early");
    if (position == applied.size())
      applied.push_back(each);
    require(applied[position] == each, "two different entries were committed at index " + to_string(each.index));
  }
  self.core->step(applied_input{entries.back().index});
}

/// Returns the roster that follows from the members of partition 0.
std::optional<partition_map> world::map_of(const process& self) const {
  if (!self.core || self.core->configurations().current().voters.empty())
    return std::nullopt;
  partition_map map;
  map.version = map_version{1};
  map.roster.version = roster_version{1};
  for (auto voter : self.core->configurations().current().voters) {
    auto& member = map.roster.members.emplace_back();
    member.id = voter;
    member.role = member_role::voter;
    auto place = moved.find(without_disk(voter));
    member.address = place != moved.end() ? place->second : production_.at(without_disk(voter));
  }
  return map;
}

/// As the roster does: a member with a new disk takes the place of its former id.
void world::replace_lost_disks(process& leader) {
  auto voters = leader.core->configurations().current().voters;
  for (const auto& each : processes) {
    auto place = moved.find(each->number);
    if (!each->joins || !each->runs || !each->core || place == moved.end() || place->second != each->address)
      continue;
    auto id = each->identity->identity().node;
    for (auto& voter : voters)
      if (is_same_node(voter, id) && voter != id) {
        voter = id;
        std::ranges::sort(voters);
        leader.core->step(change_configuration_input{proposal_id{++leader.last_request * 2}, voters, {}});
        return;
      }
  }
}

/// Sends a write and a read. A read must cover all acknowledged writes.
void world::ask(process& self) {
  auto id = ++self.last_request * 2;
  self.core->step(propose_input{proposal_id{id},
                                {{{id << 22, self.identity->identity().start_values.front()},
                                  entry_kind::command,
                                  "T",
                                  bytes{std::to_string(random_())}}}});
  self.reads.emplace(id + 1, clusters[self.identity->identity().cluster].acknowledged);
  self.core->step(read_input{proposal_id{id + 1}});
}

void world::response_clients(process& self, const std::vector<core_reply>& replies) {
  auto& facts = clusters[self.identity->identity().cluster];
  for (const auto& reply : replies) {
    auto read = self.reads.extract(reply.id.value());
    if (reply.code != status::success)
      continue;
    if (read.empty())
      facts.acknowledged = std::max(facts.acknowledged, reply.index);
    else
      require(reply.index >= read.mapped(), "a read misses an acknowledged write");
  }
}

} // namespace identity_test
