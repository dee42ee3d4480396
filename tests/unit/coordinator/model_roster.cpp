#include "tests/unit/coordinator/model_roster.hpp"

#include <algorithm>

#include "actors/replicated/placement_steps.hpp"
#include "tests/unit/replicated/map_checker.hpp"
#include "tests/unit/replicated/rosters.hpp"

namespace kommander::test {

namespace {

constexpr auto step_time = std::chrono::milliseconds{10};
constexpr std::uint64_t response_steps_max = 100; ///< Time after which a request without a response fails.
constexpr std::uint64_t late_steps_max = 600;
constexpr std::uint64_t rest_steps_max = 20'000;
constexpr std::uint64_t close_enough = 10;
constexpr std::size_t groups_wanted = 5;

template <class Container, class Value>
bool holds(const Container& all, const Value& value) {
  return std::ranges::find(all, value) != all.end();
}

} // namespace

model_roster::model_roster(std::uint64_t seed) : random_{seed, 23} {
  loss_ = random_.chance(0.3) ? 0 : random_.uniform(0, 0.1);
  doubling_ = random_.chance(0.3) ? 0 : random_.uniform(0, 0.1);
  lateness_ = random_.chance(0.3) ? 0 : random_.uniform(0, 0.2);
  unrest_ = random_.chance(0.2) ? 0 : random_.log_uniform(0.0005, 0.02);
  crashes_ = random_.chance(0.2) ? 0 : random_.log_uniform(0.0001, 0.002);
  options_.requests_max = random_.log_between(1, 64);
  options_.learner_promotion_stable_window = std::chrono::milliseconds{random_.between(0, 1000)};
  options_.dead_member_eviction_grace = std::chrono::milliseconds{random_.chance(0.1) ? 0 : random_.between(500, 3000)};
  options_.eviction_voters_min = 1; // a dead member must not stay for good
  options_.probe_timeout = time_span{options_.dead_member_eviction_grace} / 4;
  placement_.requests_max = random_.log_between(1, 32);
  placement_.replica_moves_max = random_.between(1, 4);
  placement_.replica_balancer_interval = std::chrono::milliseconds{random_.between(200, 2000)};
  placement_.enable_replica_balancer = random_.chance(0.8);
  for (std::uint64_t i = 1; i <= nodes_max; ++i)
    start(raft_id{i});
  groups_[system_partition].now.voters = {};
  auto factor = random_.chance(0.5) ? 0 : static_cast<std::uint32_t>(random_.between(1, 4));
  apply(map_initialize{random_.between(1, 4), first_members(random_.between(1, 4)), factor});
  groups_[system_partition].now.voters = state_.map().roster.in_role(member_role::voter);
}

roster_report model_roster::run(std::uint64_t steps) {
  while (now_ < steps && report_.wrong.empty())
    step();
  faulty_ = false;
  for (auto& [id, x] : nodes_)
    if (!x.core)
      start(id);
  while (!rests() && report_.wrong.empty() && now_ < steps + rest_steps_max)
    step();
  if (!rests())
    fail("it does not come to rest: " + text_of(state_.map().roster) + groups_as_text());
  return report_;
}

/// Returns the placement and the group of each partition.
std::string model_roster::groups_as_text() const {
  auto text_of_ids = [](const std::vector<raft_id>& all) {
    std::string result;
    for (auto id : all)
      result += " " + to_string(id);
    return result;
  };
  std::string result;
  for (const auto& [id, x] : groups_) {
    result += "; partition " + to_string(id);
    if (const auto* known = state_.map().find(id); known != nullptr && known->placement.is_placed())
      result += " " + std::string{to_string(known->placement.phase)} + text_of_ids(known->placement.replicas) + " (was"
                + text_of_ids(known->placement.former) + ")";
    result += ": votes" + text_of_ids(x.now.voters) + ", learns" + text_of_ids(x.now.learners) + ", leads "
              + to_string(x.leader) + (x.next ? ", changes" : "");
  }
  return result;
}

void model_roster::fail(const std::string& why) {
  if (report_.wrong.empty())
    report_.wrong = "step " + std::to_string(now_) + ": " + why;
}

// -- time and messages ----------------------------------------------------------------------------------------------

time_point model_roster::time() const {
  return time_point{step_time * static_cast<std::int64_t>(now_)};
}

void model_roster::at(std::uint64_t step, std::function<void()> what) {
  events_.emplace(std::max(step, now_ + 1), std::move(what));
}

std::uint64_t model_roster::draw_delay() {
  return random_.between(1, faulty_ && random_.chance(lateness_) ? late_steps_max : 5);
}

void model_roster::later(const std::function<void()>& what) {
  for (auto copies = faulty_ && random_.chance(doubling_) ? 2 : 1; copies > 0; --copies)
    if (!faulty_ || !random_.chance(loss_))
      at(now_ + draw_delay(), what);
}

void model_roster::step() {
  ++now_;
  while (!events_.empty() && events_.begin()->first <= now_) {
    auto what = std::move(events_.begin()->second);
    events_.erase(events_.begin());
    what();
  }
  for (auto& [id, x] : groups_)
    step_group(id, x);
  tell_leadership();
  if (faulty_)
    step_users();
  for (auto& [id, x] : nodes_)
    step_node(id);
  check();
}

// -- nodes ----------------------------------------------------------------------------------------------------------

bool model_roster::is_up(raft_id id) const {
  return nodes_.at(id).core != nullptr;
}

void model_roster::start(raft_id id) {
  auto& x = nodes_[id];
  auto options = options_;
  options.self = id;
  x.core = std::make_unique<roster_manager>(options);
  x.core->tick(time());
  auto places = placement_;
  places.self = id;
  x.places = std::make_unique<placement_core>(places);
  x.places->tick(time());
  ++x.life;
  if (told_leader_ == id) { // in its previous incarnation
    told_leader_ = {};
    told_term_ = 0;
  }
  x.beliefs.clear();
  x.seen = random_.below(x.seen + 1); // its disk may be behind
  if (x.seen > 0)
    show(x, x.seen - 1);
}

void model_roster::show(model_node& host, std::size_t map) {
  host.core->map(history_[map]);
  host.places->map(history_[map]);
}

void model_roster::crash(raft_id id) {
  nodes_[id].core.reset();
  nodes_[id].places.reset();
  ++report_.counts["crashes"];
  at(now_ + random_.log_between(10, 1000), [=, this] {
    if (!is_up(id))
      start(id);
  });
}

void model_roster::step_node(raft_id id) {
  auto& x = nodes_[id];
  if (!x.core)
    return;
  if (x.seen < history_.size() && random_.chance(0.3))
    show(x, x.seen++);
  if (random_.chance(0.1))
    look_around(id, x);
  x.core->tick(time());
  x.places->tick(time());
  for (const auto& request : x.core->take_requests())
    send(id, request, false);
  for (const auto& request : x.places->take_requests())
    send(id, request, true);
  if (x.core->requests_in_flight() > options_.requests_max)
    fail("more requests are under way than there may be");
  if (faulty_ && random_.chance(crashes_))
    crash(id);
}

/// Updates the failure detector, with a few errors.
void model_roster::look_around(raft_id id, model_node& host) {
  auto view = std::make_shared<liveness_view>();
  for (const auto& member : state_.map().roster.members) {
    if (member.id == id)
      continue;
    auto& belief = host.beliefs[member.id];
    auto is_mistaken = faulty_ && random_.chance(0.02);
    auto state = is_mistaken        ? static_cast<liveness>(random_.below(3))
                 : is_up(member.id) ? liveness::alive
                                    : liveness::dead;
    if (!belief.node || state != belief.state)
      belief = {member.id, state, 0, time()};
    view->nodes.push_back(belief);
  }
  host.core->set_liveness(view);
  host.places->set_liveness(view);
}

/// The leader of partition 0 learns late that it leads, and even later that another node leads.
void model_roster::tell_leadership() {
  auto leader = groups_[system_partition].leader;
  if (told_leader_ && (told_leader_ != leader || told_term_ != term_))
    tell(std::exchange(told_leader_, {}), std::nullopt);
  if (leader && told_term_ != term_) {
    told_leader_ = leader;
    told_term_ = term_;
    tell(leader, raft_term{term_});
  }
}

void model_roster::tell(raft_id id, std::optional<raft_term> term) {
  auto& x = nodes_[id];
  x.news_from = std::max(x.news_from, now_ + draw_delay());
  at(x.news_from, [this, id, term, life = x.life, known = history_.size()] {
    auto& y = nodes_[id];
    if (!y.core || y.life != life)
      return;
    for (; term && y.seen < known; ++y.seen) // it has applied all that was there when it began to lead
      show(y, y.seen);
    y.core->set_leader_term(term);
    y.places->set_leader_term(term);
    report_.counts["leaders"] += term ? 1 : 0;
  });
}

void model_roster::send(raft_id from, const task_request& request, bool places) {
  caller me{from, nodes_[from].life, request.number, places};
  if (const auto* group = std::get_if<group_request>(&request.what); group != nullptr && !places)
    if (group->has_target && (group->voters.empty() || group->voters.size() > members_max))
      fail("a group is asked for no voters, or for too many");
  if (request.target)
    later([=, this] { // every live node responds
      if (auto asked = nodes_.find(request.target); asked != nodes_.end() && asked->second.core)
        respond(me, load_report{status::success, request.target, {}, false, {}});
    });
  else
    later([=, this] { arrive(me, request.what); });
  at(now_ + response_steps_max, [=, this] {
    if (std::holds_alternative<group_request>(request.what))
      deliver(me, group_report{status::proposal_timeout, {}, "", false, {}, {}, {}});
    else if (std::holds_alternative<leader_load_request>(request.what))
      deliver(me, load_report{status::proposal_timeout, {}, "", false, {}});
    else
      deliver(me, control_result{status::proposal_timeout, {}, {}, ""});
  });
}

void model_roster::arrive(const caller& from, const node_request& request) {
  if (const auto* group = std::get_if<group_request>(&request)) {
    ask(from, *group);
    return;
  }
  auto command = decode_map_command(std::get<control_proposal>(request).payload);
  const auto* step = command ? std::get_if<member_change>(&*command) : nullptr;
  const auto* move = command ? std::get_if<map_place_replicas>(&*command) : nullptr;
  if ((from.places ? static_cast<const void*>(move) : step) == nullptr) {
    fail("the proposal is neither a step of a member nor of replicas");
    return;
  }
  if (!groups_[system_partition].leader) {
    respond(from, control_result{status::node_is_not_leader, {}, {}, "there is no leader"});
    return;
  }
  auto outcome = apply(*command);
  if (outcome.changed && step != nullptr)
    applied(*step);
  if (outcome.changed && move != nullptr)
    applied(*move);
  respond(from, control_result{outcome.code, log_index{index_}, {}, outcome.reason});
}

template <class Response>
void model_roster::respond(const caller& to, const Response& reply) {
  later([=, this] { deliver(to, reply); });
}

template <class Response>
void model_roster::deliver(const caller& to, const Response& reply) {
  auto& node = nodes_[to.node];
  if (!node.core || node.life != to.life)
    return;
  if constexpr (!std::is_same_v<Response, load_report>)
    if (to.places)
      return node.places->on_response(to.number, reply);
  node.core->on_response(to.number, reply);
}

// -- logs -----------------------------------------------------------------------------------------------------------

map_outcome model_roster::apply(const map_command& command) {
  auto outcome = state_.apply(log_index{++index_}, command);
  if (!outcome.changed)
    return outcome;
  if (auto wrong = checker_.follow(state_.map()); !wrong.empty())
    fail(wrong);
  history_.push_back(std::make_shared<const partition_map>(state_.map()));
  for (const auto& y : state_.map().partitions) {
    if (y.state == partition_state::removed)
      groups_.erase(y.id);
    else if (!groups_.contains(y.id))
      groups_[y.id] = {{y.initial_voters, {}}, {}, 0, {}, {}, {}, {}, now_, {}, {}};
  }
  return outcome;
}

/// Checks the steps that a leader has proposed.
void model_roster::applied(const member_change& change) {
  constexpr const char* names[] = {"joined", "promoted", "evicted", "stayed", "removed"};
  ++report_.counts[names[static_cast<int>(change.what)]];
  if (change.what == member_step::leave && !change.evicted)
    fail("a leader wants another node to leave");
  if (change.what != member_step::promote)
    return;
  for (const auto& [id, y] : groups_) {
    if (const auto* p = state_.map().find(id); p != nullptr && p->placement.is_placed())
      continue;
    auto found = y.close_at.find(change.node);
    auto lately = now_ - std::min(now_, late_steps_max + 2 * response_steps_max);
    auto was_close = y.leader == change.node || (found != y.close_at.end() && found->second >= lately);
    if (!was_close && y.created < lately) // a leader may not have known of a newer one
      fail("node " + to_string(change.node) + " is promoted, and has not caught up in partition " + to_string(id));
  }
}

void model_roster::applied(const map_place_replicas& move) {
  ++report_.counts[std::string{to_string(move.to)}];
  const auto& where = state_.map().find(move.partition)->placement;
  const auto& y = groups_.at(move.partition);
  if (move.to == placement_phase::settled && (y.next || y.now != config{where.replicas, {}}))
    fail("partition " + to_string(move.partition) + " is settled, and its group is not as it should be");
  if (move.to != placement_phase::switching)
    return;
  for (auto node : where.replicas) {
    auto found = y.close_at.find(node);
    auto lately = now_ - std::min(now_, late_steps_max + 2 * response_steps_max);
    if (!holds(where.former, node) && y.leader != node && (found == y.close_at.end() || found->second < lately))
      fail("node " + to_string(node) + " is to vote in partition " + to_string(move.partition)
           + ", and has not caught up");
  }
}

void model_roster::ask(const caller& from, const group_request& request) {
  auto found = groups_.find(request.partition);
  auto reject = [&](status code) { respond(from, group_report{code, {}, "", false, {}, {}, {}}); };
  if (found == groups_.end())
    return reject(status::unknown_partition);
  auto& group = found->second;
  if (!group.leader)
    return reject(status::node_is_not_leader);
  if (!request.has_target)
    return respond(from, report_of(group));
  if (request.placed < group.followed_placement || (!request.placed && request.version < group.followed)) {
    ++report_.counts["late goals"];
    return reject(status::stale_membership);
  }
  group.followed = std::max(group.followed, request.version);
  group.followed_placement = request.placed;
  config goal{request.voters, request.learners};
  if (group.next && *group.next != goal)
    return reject(status::active_proposal);
  if (!group.next && group.now == goal)
    return respond(from, report_of(group));
  if (!group.next) {
    group.next = goal;
    group.next_from = now_ + random_.between(1, 20);
  }
  group.waiting.push_back(from);
}

bool model_roster::has_quorum(const config& members) const {
  auto up = std::ranges::count_if(members.voters, [this](raft_id id) { return is_up(id); });
  return static_cast<std::size_t>(up) > members.voters.size() / 2;
}

bool model_roster::can_work(const model_group& group) const {
  return has_quorum(group.now) && (!group.next || has_quorum(*group.next));
}

void model_roster::step_group(partition_id id, model_group& group) {
  step_lags(group);
  auto votes = [&](raft_id node) {
    return holds(group.now.voters, node) || (group.next && holds(group.next->voters, node));
  };
  if (group.leader
      && (!is_up(group.leader) || !votes(group.leader) || !can_work(group) || (faulty_ && random_.chance(unrest_))))
    depose(group);
  if (!group.leader && can_work(group) && random_.chance(0.2)) {
    auto candidate = group.now.voters[random_.below(group.now.voters.size())];
    group.leader = is_up(candidate) ? candidate : raft_id{};
    term_ += group.leader && id == system_partition ? 1 : 0;
  }
  if (group.leader && group.next && group.next_from <= now_)
    end_change(group);
}

void model_roster::step_lags(model_group& group) {
  auto is_member = [&](raft_id id) {
    auto holds_it = [&](const config& y) { return holds(y.voters, id) || holds(y.learners, id); };
    return holds_it(group.now) || (group.next && holds_it(*group.next));
  };
  for (auto& [id, node] : nodes_) {
    if (!is_member(id)) {
      group.lag.erase(id);
      continue;
    }
    auto& lag = group.lag.try_emplace(id, random_.between(0, 300)).first->second;
    if (node.core)
      lag -= std::min(lag, random_.below(4));
    if (faulty_ && random_.chance(node.core ? 0.001 : 0.05))
      lag += 30;
    if (node.core && lag <= close_enough)
      group.close_at[id] = now_;
  }
}

void model_roster::end_change(model_group& group) {
  group.now = *std::exchange(group.next, std::nullopt);
  for (const auto& y : std::exchange(group.waiting, {}))
    respond(y, report_of(group));
  if (!holds(group.now.voters, group.leader))
    depose(group);
}

/// The next leader may continue or drop an uncommitted change.
void model_roster::depose(model_group& group) {
  group.leader = {};
  for (const auto& y : std::exchange(group.waiting, {}))
    respond(y, group_report{status::proposal_timeout, {}, "", false, {}, {}, {}});
  if (random_.chance(0.5))
    group.next.reset();
}

group_report model_roster::report_of(const model_group& group) const {
  group_report result{status::success, group.leader, "", !group.next, group.now.voters, group.now.learners, {}};
  for (const auto* members : {&group.now.voters, &group.now.learners})
    for (auto id : *members)
      if (id != group.leader) {
        auto lag = group.lag.find(id);
        result.peers.push_back({id, lag != group.lag.end() ? lag->second : 0, is_up(id) && lag != group.lag.end()});
      }
  std::ranges::sort(result.peers, {}, &group_peer::node);
  return result;
}

// -- users ----------------------------------------------------------------------------------------------------------

void model_roster::step_users() {
  if (!groups_[system_partition].leader || !random_.chance(0.02))
    return;
  if (random_.chance(0.15)) {
    draw_replication();
  } else if (random_.chance(0.8)) {
    draw_member_change();
  } else if (groups_.size() <= groups_wanted) {
    apply(map_create{});
  } else {
    map_begin_operation x;
    x.kind = operation_kind::remove;
    x.source = std::next(groups_.begin(), static_cast<std::ptrdiff_t>(random_.between(1, groups_.size() - 1)))->first;
    x.allow_unowned_range = true;
    auto id = apply(x).operation;
    apply(map_advance{id, operation_phase::fencing, operation_phase::committed, {}});
    apply(map_advance{id, operation_phase::committed, operation_phase::done, {}});
  }
}

void model_roster::draw_member_change() {
  auto id = random_.between(1, nodes_max);
  auto what = random_.chance(0.6) ? member_step::join : random_.chance(0.7) ? member_step::leave : member_step::stay;
  auto x = step_of(what, id);
  x.address = address_of(random_.chance(0.8) ? id : id + 100); // it may have moved
  if (!is_up(raft_id{id}) || !apply(x).changed)
    return;
  constexpr const char* names[] = {"joins", "", "leaves", "stays"};
  ++report_.counts[names[static_cast<int>(what)]];
}

void model_roster::draw_replication() {
  map_replication x;
  x.factor = static_cast<std::uint32_t>(random_.between(0, 4));
  if (random_.chance(0.6) && groups_.size() > 1)
    x.partition =
      std::next(groups_.begin(), static_cast<std::ptrdiff_t>(random_.between(1, groups_.size() - 1)))->first;
  report_.counts["factors"] += apply(x).changed ? 1 : 0;
}

// -- checks ---------------------------------------------------------------------------------------------------------

void model_roster::check() {
  for (const auto& [id, x] : groups_) {
    const auto* known = state_.map().find(id);
    auto is_placed = known != nullptr && known->placement.is_placed();
    for (const auto* members : {&x.now.voters, &x.now.learners})
      for (auto node : *members) // a learner that was given up learns until the group hears of it
        if (state_.map().roster.find(node) == nullptr && (!is_placed || members == &x.now.voters))
          fail("node " + to_string(node) + " is a member of partition " + to_string(id) + ", and not of the cluster");
    if (x.now.voters.empty())
      fail("there are no voters in partition " + to_string(id));
    for (const auto* members : {&x.now, x.next ? &*x.next : &x.now})
      for (auto node : members->voters)
        if (known != nullptr && !known->placement.hosts(node))
          fail("node " + to_string(node) + " votes in partition " + to_string(id) + ", and may have forgotten it");
  }
}

bool model_roster::rests() const {
  const auto& roster = state_.map().roster;
  config goal{roster.in_role(member_role::voter), {}};
  auto is_busy = [](const auto& x) { return x.second.core && x.second.core->is_busy(); };
  auto is_reached = [&](const auto& x) {
    const auto* known = state_.map().find(x.first);
    auto is_placed = known != nullptr && known->placement.is_placed();
    auto wanted = known != nullptr ? target_replica_count(state_.map(), known->placement, goal.voters.size()) : 0;
    if (x.second.next || is_placed != (wanted > 0))
      return false;
    return is_placed ? known->placement.phase == placement_phase::settled && known->placement.replicas.size() == wanted
                         && x.second.now == config{known->placement.replicas, {}}
                     : x.second.now == goal;
  };
  return goal.voters.size() == roster.members.size() && events_.empty() && std::ranges::none_of(nodes_, is_busy)
         && std::ranges::all_of(groups_, is_reached);
}

} // namespace kommander::test
