#include "tests/sim/cluster.hpp"

#include <algorithm>
#include <array>

#include "tests/sim/checker/violation.hpp"

namespace kommander::sim {

namespace {

constexpr std::uint64_t cluster_stream = 4;
constexpr std::uint64_t maintenance_change_stream = 401;
constexpr std::uint64_t version_change_stream = 457;

/// Stages of the second phase, in order.
enum class stage : std::uint8_t { leaders, operations, known, writes, equal };

/// Maximum time without progress in a stage, in longest election timeouts, and the meaning of a longer one.
struct stage_limit {
  std::uint64_t timeouts;
  const char* what;
};

constexpr std::array stage_limits{
  stage_limit{20, "no ready leader in each partition after the faults have stopped"},
  stage_limit{60, "operations neither end nor are rolled back after the faults have stopped"},
  stage_limit{20, "a member does not hear of its leader after the faults have stopped"},
  stage_limit{40, "no fresh write on each partition after the faults have stopped"},
  stage_limit{100, "the replicas do not become equal after the faults have stopped"},
};

/// Returns the number of ticks in which an operation must end or be rolled back.
std::uint64_t operation_ticks(const plan& x) {
  return static_cast<std::uint64_t>((x.coordinator.operation_timeout + 4 * x.call_timeout) / tick_length);
}

/// Returns true if the counted voters are a majority of `group`, or of both halves if it is joint.
template <class Counts>
bool has_majority(const group_configuration& group, Counts counts) {
  auto of = [&](const std::vector<raft_id>& voters) {
    return 2 * static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), counts)) > voters.size();
  };
  return of(group.voters) && (!group.is_joint() || of(group.old_voters));
}

} // namespace

run_result run_plan(const plan& settings, tracer trace) {
  sim_cluster cluster{settings, std::move(trace)};
  run_result result;
  try {
    cluster.run();
  } catch (const violation& x) {
    result.violation = x.what();
  } catch (const std::exception& x) {
    result.violation = std::string{"an exception left a core: "} + x.what();
  }
  result.tick = cluster.tick();
  result.counts = cluster.counts();
  return result;
}

sim_cluster::sim_cluster(const plan& settings, tracer trace)
  : settings_{settings},
    trace_{std::move(trace)},
    random_{settings.seed, cluster_stream},
    maintenance_random_{settings.seed, maintenance_change_stream},
    upgrade_random_{settings.seed, version_change_stream},
    network_{settings_, dose_},
    book_{settings_},
    checker_{settings_, book_, dose_,
             [this](raft_id node, partition_id partition) -> const disk_image& {
               return nodes_[node.value() - 1]->disk().image(partition);
             }},
    elastic_facts_{dose_, settings_.partitions},
    roster_facts_{settings_, checker_, dose_},
    elastic_clients_{settings_, elastic_facts_, dose_, trace_},
    losses_{{settings_, network_, checker_, book_, trace_, dose_, &elastic_facts_}, nodes_},
    sleep_{{settings_, network_, checker_, book_, trace_, dose_}, nodes_},
    survives_(settings.nodes + 1, true),
    lost_groups_(settings.partitions + 1, false) {
  for (std::uint64_t i = 1; i <= settings_.nodes; ++i)
    nodes_.push_back(std::make_unique<sim_node>(node_context{settings_, network_, checker_, book_, trace_, dose_,
                                                             &elastic_facts_, &roster_facts_, &elastic_clients_},
                                                raft_id{i}));
  if (settings_.elastic)
    elastic_clients_.connect(view());
  watch_rosters();
}

void sim_cluster::run() {
  dose_.runs = 1;
  dose_.elastic_runs = settings_.elastic ? 1 : 0;
  dose_.roster_runs = settings_.rosters ? 1 : 0;
  if (trace_.on())
    trace_.line(to_text(settings_));
  while (tick_ < settings_.ticks) {
    step();
    ++dose_.ticks;
  }
  heal();
  if (settings_.elastic)
    elastic_clients_.fall_silent();
  revive();
  checker_.finish();
  if (settings_.elastic)
    elastic_clients_.check_histories();
}

void sim_cluster::step() {
  trace_.set_tick(++tick_);
  if (!healed_) {
    network_.disturb(tick_);
    losses_.strike(tick_);
    change_rosters();
  }
  change_maintenance();
  change_versions();
  for (auto& node : nodes_)
    if (!healed_ || !survives(node->id()))
      node->disturb(tick_);
  for (auto& message : network_.arrivals(tick_)) {
    if (!healed_ || (survives(message.to) && (outsiders_talk_ || survives(message.from))))
      nodes_[message.to.value() - 1]->deliver(std::move(message));
  }
  auto silent = healed_ || sleep_.clients_are_silent(tick_);
  if (!silent)
    ask();
  if (settings_.elastic)
    elastic_clients_.pass(tick_, !silent);
  look_around();
  // Each tick starts with another node.
  auto first = tick_ % nodes_.size();
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    auto& node = *nodes_[(first + i) % nodes_.size()];
    node.pass_time(tick_);
    if ((outsiders_talk_ || survives(node.id())) && node.has_turn(tick_))
      node.turn(tick_);
  }
}

/// Runs the failure detectors, and checks that no replica remains quiescent for too long.
void sim_cluster::look_around() {
  if (settings_.rosters)
    sleep_.ask_detectors();
  else
    sleep_.observe(tick_, [this](raft_id a, raft_id b) {
      if (healed_)
        return survives(a) && survives(b);
      return !network_.is_cut(a, b, tick_) && !network_.is_cut(b, a, tick_);
    });
  if (healed_)
    sleep_.check_nobody_oversleeps([this](raft_id x) { return survives(x); });
  else {
    sleep_.suspect_wrongly();
    sleep_.report_disconnects();
    sleep_.ask_rivals();
  }
}

// -- clients --------------------------------------------------------------------------------------------------------

void sim_cluster::ask() {
  auto sum = settings_.proposals * static_cast<double>(settings_.partitions);
  for (; random_.chance(sum); sum -= 1)
    ask_one(any_partition());
  ask_reads();
  auto any = [&] { return random_.between(1, settings_.nodes); };
  if (random_.chance(settings_.transfer)) {
    dose_.hit(fault::transfer);
    auto partition = any_partition();
    auto target = random_.chance(0.2) ? raft_id{} : raft_id{any()};
    for (auto& node : nodes_)
      node->request({request_kind::transfer, partition, target});
  }
  if (random_.chance(settings_.step_down)) {
    dose_.hit(fault::step_down);
    auto partition = any_partition();
    for (auto& node : nodes_)
      node->request({request_kind::step_down, partition, {}});
  }
  if (random_.chance(settings_.burst))
    burst();
  if (random_.chance(settings_.membership))
    change_members();
}

void sim_cluster::ask_reads() {
  auto partitions = static_cast<double>(settings_.elastic ? settings_.partitions_wanted : settings_.partitions);
  for (auto sum = settings_.leader_reads * partitions; random_.chance(sum); sum -= 1)
    ask_one(any_partition(), request_kind::leader_read);
  for (auto sum = settings_.follower_reads * partitions; random_.chance(sum); sum -= 1) {
    auto& node = nodes_[random_.below(nodes_.size())];
    node->request({request_kind::follower_read, any_partition(), {}});
  }
}

/// Most clients know a leader, and some ask a random node.
void sim_cluster::ask_one(partition_id partition, request_kind kind) {
  auto start = random_.below(nodes_.size());
  auto* target = nodes_[start].get();
  if (!random_.chance(0.1)) {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      auto* node = nodes_[(start + i) % nodes_.size()].get();
      const auto* core = node->core(partition);
      if (core != nullptr && core->is_leader()) {
        target = node;
        break;
      }
    }
  }
  target->request({kind, partition, {}});
}

void sim_cluster::burst() {
  dose_.hit(fault::burst);
  if (settings_.elastic)
    return elastic_clients_.burst(tick_);
  partition_id partition{random_.between(1, settings_.partitions)};
  auto count = settings_.core.proposal_queue_entries_max > 100 ? 100 : 3 * settings_.core.proposal_queue_entries_max;
  for (std::size_t i = 0; i < count; ++i)
    ask_one(partition);
}

/// Requests other members from a leader, and sometimes from every node.
void sim_cluster::change_members() {
  partition_id partition{random_.between(1, settings_.partitions)};
  auto leads = [&](const auto& node) { return node->core(partition) != nullptr && node->core(partition)->is_leader(); };
  auto leader = std::find_if(nodes_.begin(), nodes_.end(), leads);
  if (leader == nodes_.end())
    return;
  dose_.hit(fault::membership);
  const auto& now = (*leader)->core(partition)->configurations().current();
  arriving_request x{request_kind::change, partition, {}, false, {}, {}};
  auto self = (*leader)->id();
  enum class role { none, learner, voter };
  auto all_anew = random_.chance(0.25);
  auto one = random_.chance(0.3) ? self : raft_id{random_.between(1, settings_.nodes)};
  for (std::uint64_t i = 1; i <= settings_.nodes; ++i) {
    raft_id node{i};
    auto old_role = now.is_voter(node) ? role::voter : now.is_member(node) ? role::learner : role::none;
    auto drawn = static_cast<role>(random_.below(3));
    auto new_role = all_anew || node == one ? drawn : old_role;
    if (new_role != role::none)
      (new_role == role::voter ? x.voters : x.learners).push_back(node);
  }
  if (!random_.chance(0.1)) {
    (*leader)->request(x);
    return;
  }
  for (auto& node : nodes_)
    node->request(x);
}

// -- the second phase -----------------------------------------------------------------------------------------------

void sim_cluster::heal() {
  healed_ = true;
  if (settings_.rosters)
    return choose_survivors();
  for (auto& node : nodes_)
    node->drop_waiting_changes(); // a late one could make a majority depend on a node that does not survive
  // Nodes detect damage at once only if members change. Otherwise, a leader may be unable to read an entry.
  auto is_reliable = [&](std::uint64_t x) { return settings_.membership > 0 || !losses_.is_damaged(raft_id{x}); };
  auto reliable = settings_.nodes - (settings_.membership > 0 ? 0 : losses_.damaged_count());
  auto wanted = random_.between(settings_.majority(), reliable);
  if (settings_.faults.none())
    wanted = settings_.nodes; // a plan without faults keeps all nodes
  std::vector<std::uint64_t> order;
  for (std::uint64_t i = 1; i <= settings_.nodes; ++i)
    order.push_back(i);
  for (std::size_t i = order.size(); i > 1; --i)
    std::swap(order[i - 1], order[random_.below(i)]);
  std::stable_partition(order.begin(), order.end(), is_reliable);
  for (std::size_t i = wanted; i < order.size(); ++i)
    survives_[order[i]] = false;
  for (std::size_t i = wanted; i < order.size() && !all_can_proceed(); ++i)
    survives_[order[i]] = true;
  // The other nodes are dead, or they send but receive nothing. With pre-vote and check-quorum they must not disturb.
  outsiders_talk_ = settings_.core.enable_pre_vote && settings_.core.enable_check_quorum && random_.chance(0.5);
  begin_peace();
}

void sim_cluster::begin_peace() {
  network_.heal();
  std::string names;
  for (auto& node : nodes_) {
    if (!survives(node->id()))
      continue;
    node->repair(tick_);
    names += " n" + to_string(node->id());
  }
  if (trace_.on())
    trace_.line("the faults stop for" + names + (outsiders_talk_ ? ", the others talk on" : ", the others are gone"));
}

/// Returns true for a survivor that is not quarantined. A node that is down starts with the content of its disk.
bool sim_cluster::can_vote(raft_id id, partition_id partition) const {
  auto& node = *nodes_[id.value() - 1];
  if (const auto* core = node.core(partition))
    return survives(id) && !core->is_quarantined();
  auto found = node.disk().recover(partition);
  return survives(id) && !found.damaged_at && !found.state.incomplete;
}

/// Returns true if the survivors that vote are a majority of each configuration that is in effect or may become so.
bool sim_cluster::all_can_proceed() const {
  for (auto p = settings_.first_partition(); p <= settings_.partitions; ++p) {
    partition_id partition{p};
    auto groups = losses_.configurations(partition);
    auto proceeds = [&](const auto& x) { return has_majority(x, [&](raft_id y) { return can_vote(y, partition); }); };
    if (!std::all_of(groups.begin(), groups.end(), proceeds))
      return false;
  }
  return true;
}

/// Returns true if `node` would win an election now: it may campaign, and the available votes are a majority.
bool sim_cluster::can_win(const sim_node& node, partition_id partition) const {
  const auto* self = node.core(partition);
  auto votes = [&](raft_id x) {
    const auto* voter = survives(x) ? nodes_[x.value() - 1]->core(partition) : nullptr;
    return voter != nullptr && !voter->is_quarantined() && voter->log().is_up_to_date(self->log().last_position());
  };
  if (!survives(node.id()) || self == nullptr || self->is_quarantined() || settings_.is_read_only(node.id()))
    return false;
  const auto& groups = self->configurations();
  auto may_campaign = groups.current().is_voter(node.id()) || groups.at(self->commit_index()).is_voter(node.id())
                      || self->log().last() > self->commit_index();
  return may_campaign && has_majority(groups.current(), votes);
}

/// Excludes groups without a leader and without a possible leader. Each lost disk left a majority of unaffected nodes
/// in each configuration of that time. But clients continue to change members, a configuration is in effect when it is
/// appended, and a quarantine ends only under a leader. A leader may be lost before a change is committed that needs
/// the votes of quarantined nodes. Nodes with the change then cannot win without these votes, and the others cannot win
/// against the nodes with the change. There is no safe solution, and no other such case is known. Returns false if no
/// group is excluded, or if a group without a leader could have one.
bool sim_cluster::leaves_lost_groups_out() {
  auto found = false;
  for (auto p = settings_.first_partition(); p <= settings_.partitions; ++p) {
    partition_id partition{p};
    if (lost_groups_[p] || !is_kept(partition) || ready_leader(partition) != nullptr)
      continue;
    if (std::any_of(nodes_.begin(), nodes_.end(), [&](const auto& x) { return can_win(*x, partition); }))
      return false;
    lost_groups_[p] = found = true;
    ++dose_.lost_groups;
  }
  return found;
}

/// Reports that the cluster makes no progress.
void sim_cluster::give_up(const std::string& what) {
  if (!settings_.members_change() || losses_.damaged_count() == 0 || !leaves_lost_groups_out())
    throw violation{"livelock: " + what};
}

void sim_cluster::revive() {
  auto begin = tick_;
  auto election = settings_.election_ticks();
  auto unsuspected = settings_.core.enable_quiescence ? sleep_watch::timeout_max(settings_) : 0;
  std::uint64_t mark = 0;
  auto moved = tick_;
  auto now = stage::leaders;
  for (;; ++dose_.healing_ticks) {
    step();
    // Old work, such as a long log that is sent entry by entry, may take long, but must make progress.
    if (auto done = settings_.rosters ? progress() : work_done(); done > mark) {
      mark = done;
      moved = tick_;
    }
    auto idle = tick_ - moved;
    if (settings_.rosters && std::find(lost_groups_.begin(), lost_groups_.end(), true) != lost_groups_.end())
      return; // without this group, the others never settle
    if (now == stage::leaders && all_lead())
      now = settings_.elastic ? stage::operations : stage::known;
    if (now == stage::operations && operations_rest() && all_lead())
      now = stage::known;
    if (now == stage::known && all_know_their_leader()) {
      now = stage::writes;
      fresh_from_ = book_.all().size();
    }
    if (now == stage::writes && (settings_.elastic ? elastic_clients_.write_everything(tick_) : all_written()))
      now = stage::equal;
    if (now == stage::equal && inequality().empty())
      return;
    const auto& limit = stage_limits[static_cast<std::size_t>(now)];
    if (now == stage::operations)
      unsuspected = std::max(unsuspected, operation_ticks(settings_));
    if (idle > unsuspected + limit.timeouts * election) {
      auto which = now == stage::equal ? inequality() : leaderless();
      if (settings_.rosters && now <= stage::operations)
        which += (which.empty() ? unrest() : "") + describe_rosters();
      give_up(limit.what + (which.empty() ? which : " (" + which + ")"));
      moved = tick_;
    }
    if (tick_ - begin > (settings_.rosters ? 300 : 1000) * election)
      give_up("the cluster moves, but does not come to an end"
              + (settings_.rosters ? ": " + unrest() + describe_rosters() : std::string{}));
  }
}

/// Returns a number that grows only with progress: entries that become durable, committed and applied, up to the last
/// committed one.
std::uint64_t sim_cluster::work_done() const {
  std::uint64_t sum = 0;
  for (auto p = settings_.first_partition(); p <= settings_.partitions; ++p) {
    for (const auto& node : nodes_) {
      const auto* core = node->core(partition_id{p});
      if (survives(node->id()) && core != nullptr)
        sum += core->commit_index().value() + core->applied_index().value()
               + std::min(core->durable_index(), checker_.history(partition_id{p}).committed()).value();
    }
  }
  return sum;
}

const raft_core* sim_cluster::ready_leader(partition_id partition) const {
  for (const auto& node : nodes_) {
    const auto* core = node->core(partition);
    if (survives(node->id()) && core != nullptr && core->is_ready())
      return core;
  }
  return nullptr;
}

/// Returns an empty string if each partition has a ready leader, and otherwise the state of the possible leaders of the
/// first partition without one.
std::string sim_cluster::leaderless() const {
  for (auto p = settings_.first_partition(); p <= settings_.partitions; ++p) {
    partition_id partition{p};
    if (lost_groups_[p] || !is_kept(partition) || ready_leader(partition) != nullptr)
      continue;
    auto text = "partition " + std::to_string(p) + ':';
    for (const auto& node : nodes_) {
      const auto* core = node->core(partition);
      if (survives(node->id()))
        text += " node " + to_string(node->id())
                + (core == nullptr          ? " does not run it"
                   : core->is_quarantined() ? " is quarantined"
                   : core->is_leader()      ? " leads, but is not ready"
                   : core->is_quiesced()    ? " sleeps"
                   : core->has_failed()     ? " has failed"
                                            : " does not lead");
    }
    return text;
  }
  return {};
}

bool sim_cluster::all_lead() const {
  return leaderless().empty();
}

/// Returns true if the members of each group know their leader, quiescent or not.
bool sim_cluster::all_know_their_leader() const {
  for (auto p = settings_.first_partition(); p <= settings_.partitions; ++p) {
    if (lost_groups_[p] || !is_kept(partition_id{p}))
      continue;
    const auto* leader = ready_leader(partition_id{p});
    if (leader == nullptr)
      return false;
    for (const auto& node : nodes_) {
      const auto* core = node->core(partition_id{p});
      if (!survives(node->id()) || !leader->configurations().current().is_member(node->id()))
        continue;
      if (core == nullptr || core->leader_id() != leader->options().self)
        return false;
    }
  }
  return true;
}

/// Sends a write to the leader of each partition until one succeeds. All other clients are silent.
bool sim_cluster::all_written() {
  enum class fresh { none, waits, done };
  std::vector<fresh> found(settings_.partitions + 1, fresh::none);
  const auto& all = book_.all();
  for (auto i = fresh_from_; i < all.size(); ++i) {
    auto& x = found[all[i].partition.value()];
    if (all[i].responded && all[i].response == status::success)
      x = fresh::done;
    else if (!all[i].responded && x == fresh::none)
      x = fresh::waits;
  }
  for (std::uint64_t p = 1; p <= settings_.partitions; ++p) {
    const auto* leader = ready_leader(partition_id{p});
    if (lost_groups_[p])
      found[p] = fresh::done;
    else if (found[p] == fresh::none && leader != nullptr)
      nodes_[leader->options().self.value() - 1]->request({request_kind::proposal, partition_id{p}, {}, true});
  }
  return std::all_of(found.begin() + 1, found.end(), [](fresh x) { return x == fresh::done; });
}

/// Returns an empty string if all replicas of each group are equal, and otherwise the first difference.
std::string sim_cluster::inequality() const {
  for (auto p = settings_.first_partition(); p <= settings_.partitions; ++p)
    if (!lost_groups_[p] && is_kept(partition_id{p}))
      if (auto found = inequality_of(partition_id{p}); !found.empty())
        return "partition " + std::to_string(p) + ": " + found;
  return {};
}

std::string sim_cluster::inequality_of(partition_id partition) const {
  const auto& history = checker_.history(partition);
  const auto committed = history.committed();
  const auto* leader = ready_leader(partition);
  if (leader == nullptr)
    return "no ready leader";
  if (leader->configurations().index() > committed)
    return "the group's last configuration is not committed";
  const auto& group = checker_.committed_group(partition);
  if (group.is_joint())
    return "the group is joint"; // the leader must end it without a request
  for (const auto& node : nodes_) {
    if (!survives(node->id()) || !group.is_member(node->id()))
      continue;
    auto name = "node " + to_string(node->id());
    const auto* core = node->core(partition);
    if (core == nullptr)
      return name + " does not run it";
    const auto& image = node->disk().image(partition);
    if (core->applied_index() != committed || core->log().last() != committed || image.last() != committed)
      return name + " has applied " + to_string(core->applied_index()) + ", logged " + to_string(core->log().last())
             + " and stored " + to_string(image.last()) + " of " + to_string(committed) + " entries";
    if (core->is_quarantined())
      return name + " is still quarantined";
    if (checker_.chain(node->id(), partition) != history.chain_at(committed))
      return name + " has applied something else";
  }
  return {};
}

} // namespace kommander::sim
