#include "tests/sim/elastic/host.hpp"

#include <algorithm>
#include <utility>

#include "tests/sim/elastic/clients.hpp"

namespace kommander::sim {

elastic_host::elastic_host(elastic_context context, core_owner& owner, raft_id self)
  : context_{context},
    owner_{owner},
    self_{self} {
  const auto& plan = context_.settings;
  machine_version = plan.upgrades > 0 ? 1 + static_cast<std::uint32_t>(mix(plan.seed) % 2) : 1;
  auto sessions = is_crowded(plan.seed) ? session_table::limits{2, 3} : session_table::limits{};
  for (std::uint64_t i = 0; i <= plan.partitions; ++i)
    replicas_.push_back(
      std::make_unique<elastic_replica>(owner, context_.facts, self, partition_id{i}, plan.partitions, sessions));
}

// -- lifecycle ------------------------------------------------------------------------------------------------------

std::vector<partition_id> elastic_host::start(std::uint64_t life) {
  const auto& plan = context_.settings;
  hosting_.emplace(record_, self_);
  auto options = plan.coordinator;
  if (!is_first_member())
    options.initial_members.clear();
  coordinator_.emplace(options).set_initial_version(machine_version);
  call_table_options calls;
  calls.timeout = plan.call_timeout;
  calls.base = life << 32;
  calls.open_max = 32;
  calls.calls_per_peer_max = 16;
  calls.dedup_window = 64;
  table_.emplace(calls);
  published_map_ = {};
  told_term_.reset();
  start_members(life);
  std::vector<partition_id> result{partition_id{0}};
  for (const auto& [id, x] : record_.partitions)
    if (!x.dropping && !x.moved_away)
      result.push_back(id);
  return result;
}

void elastic_host::crash() {
  for (auto& x : replicas_)
    if (x->is_running())
      x->stop(false);
  told_term_.reset();
  open_.clear();
  later_.clear();
  chores_.clear();
  hosting_.reset();
  coordinator_.reset();
  table_.reset();
  crash_members();
}

void elastic_host::repair() {
  for (auto& x : chores_)
    x.due = 0;
  for (auto& x : replicas_)
    x->repair();
}

partition_info elastic_host::birth_of(partition_id partition) const {
  const auto* hosted = hosting_->find(partition);
  return partition && hosted != nullptr ? hosted->initial : partition_info{};
}

log_index elastic_host::start_replica(partition_id partition, const recovered_partition& recovered) {
  context_.facts.starts(self_, partition);
  if (partition)
    context_.rosters.starts(self_, partition, first_voters(partition));
  return replica(partition).start(recovered, birth_of(partition), machine_version);
}

bool elastic_host::recall_votes(partition_id partition, recovered_partition& recovered) const {
  const auto* hosted = hosting_->find(partition);
  if (hosted == nullptr || !hosted->saved_vote || recovered.state != hard_state{})
    return false;
  ++context_.counts.replicas_back;
  recovered.state = *hosted->saved_vote;
  return recovered.state.current_term || recovered.state.incomplete;
}

void elastic_host::stop_replica(partition_id partition) {
  if (replica(partition).is_running())
    replica(partition).stop();
  if (partition || !std::exchange(told_term_, std::nullopt))
    return;
  later([this] {
    coordinator_->set_leader_term(std::nullopt);
    lead_members(std::nullopt);
  });
}

// -- cores ----------------------------------------------------------------------------------------------------------

void elastic_host::carry_out(partition_id partition, raft_output& out) {
  auto& x = replica(partition);
  if (!x.is_running())
    return;
  for (const auto& reply : out.replies)
    x.responded(reply);
  if (!out.apply.empty())
    x.push(std::move(out.apply));
  if (!partition) {
    follow_system();
    tell_map();
  }
}

void elastic_host::follow_system() {
  const auto* core = owner_.core_of(partition_id{0});
  auto term = core->is_ready() ? std::optional{core->current_term()} : std::nullopt;
  if (term == told_term_)
    return;
  told_term_ = term;
  later([this, term] {
    coordinator_->set_leader_term(term);
    lead_members(term);
  });
}

void elastic_host::tell_map() {
  const auto& map = replica(partition_id{0}).state().map().map();
  if (map.version <= published_map_)
    return;
  published_map_ = map.version;
  auto copy = std::make_shared<const partition_map>(map);
  if (!hosting_->apply_map(copy))
    return;
  later([this, copy] {
    coordinator_->map(copy);
    know_map(copy);
    owner_.follow_maintenance(copy->roster.in_maintenance());
  });
  do_hosting();
}

// -- hosting --------------------------------------------------------------------------------------------------------

void elastic_host::do_hosting() {
  auto orders = hosting_->take_actions();
  if (orders.record)
    chores_.push_back({owner_.disk_due(), [this, record = *orders.record] {
                         record_ = record;
                         hosting_->on_recorded(true);
                         do_hosting();
                       }});
  for (auto id : orders.stop) {
    owner_.stop_partition(id);
    hosting_->on_stopped(id);
  }
  for (auto id : orders.recover)
    chores_.push_back({owner_.disk_due(), [this, id] {
                         if (hosting_->should_host(id)) {
                           hosting_->on_started(id);
                           owner_.start_partition(id);
                         } else {
                           hosting_->on_stopped(id);
                         }
                         do_hosting();
                       }});
  for (auto id : orders.load_votes)
    chores_.push_back({owner_.disk_due(), [this, id] {
                         auto log = owner_.recovered(id);
                         hosting_->votes_loaded(id, log.state, member_placement_version(log, self_));
                         do_hosting();
                       }});
  for (auto id : orders.drop)
    chores_.push_back({owner_.disk_due(), [this, id] { drop(id); }});
  if (!orders.stop.empty())
    do_hosting();
}

/// Drops the log after all pending writes. The checker still counts the entries of a removed partition.
void elastic_host::drop(partition_id id) {
  if (owner_.is_writing(id)) {
    chores_.push_back({owner_.disk_due(), [this, id] { drop(id); }});
    return;
  }
  if (hosting_->map() && hosting_->map()->was_removed(id)) {
    context_.facts.drops(self_, id);
    ++context_.counts.drops;
  } else {
    owner_.drop_log(id);
    ++context_.counts.replicas_gone;
  }
  replica(id).forget();
  hosting_->on_dropped(id);
  do_hosting();
}

std::shared_ptr<const partition_map> elastic_host::map() const {
  return hosting_ ? hosting_->map() : nullptr;
}

bool elastic_host::rests(const partition_map& newest) const {
  if (!hosting_ || !hosting_->map() || hosting_->map()->version != newest.version || !chores_.empty() || !open_.empty()
      || coordinator_->is_busy() || !members_rest())
    return false;
  for (const auto& x : newest.partitions) {
    auto wanted = x.state != partition_state::removed && x.placement.hosts(self_);
    if (wanted != replica(x.id).is_running() || (!wanted && hosting_->find(x.id) != nullptr))
      return false;
  }
  return true;
}

// -- requests to other nodes ------------------------------------------------------------------------------------------

void elastic_host::later(std::function<void()> what) {
  later_.push_back(std::move(what));
}

void elastic_host::ask(node_request what, reply_callback done, raft_id to) {
  auto id = table_->open(owner_.now());
  auto partition = partition_of(what);
  if (!id)
    return later([=] { done(rejection_of(what, status::proposal_queue_full, {}, "too much is asked")); });
  const auto* core = owner_.core_of(partition);
  auto leader = core != nullptr ? core->leader_id() : raft_id{};
  open_.emplace(id, open_request{what, std::move(done)});
  if (to)
    return to == self_ ? serve_locally(id, what) : send_to(to, id, what);
  auto is_in_map = hosting_->map() && hosting_->map()->find(partition) != nullptr;
  auto is_unknown = !leader || (leader != self_ && elsewhere_.has_denied_leadership(partition, leader));
  if (context_.settings.rosters && is_unknown && (core == nullptr || is_in_map))
    return send_to_replica(id, open_.at(id), partition);
  if (!leader) {
    auto code = core != nullptr ? status::node_is_not_leader : status::unknown_partition;
    return later([=, this] { finish(id, rejection_of(what, code, {}, "no leader is known")); });
  }
  if (leader == self_)
    return serve_locally(id, what);
  auto& mine = open_.at(id);
  mine.elsewhere = partition;
  mine.asked = leader;
  send_to(leader, id, what);
}

void elastic_host::send_to(raft_id to, call_id id, const node_request& what) {
  table_->sent(id, to);
  ++context_.counts.calls;
  owner_.send({partition_of(what), self_, to, {}, node_call{id.value(), encode(what)}});
}

void elastic_host::send_to_replica(call_id id, open_request& x, partition_id partition) {
  auto to = elsewhere_.target(partition, leader_cache::candidates_for(hosting_->map().get(), partition), self_);
  if (!to)
    return later([=, this, what = x.what] {
      finish(id, rejection_of(what, status::node_is_not_leader, {}, "there is no leader"));
    });
  x.elsewhere = partition;
  x.asked = to;
  send_to(to, id, x.what);
}

void elastic_host::serve_locally(call_id id, const node_request& what) {
  table_->sent(id, self_);
  carry_out_request(what, [this, id](const node_reply& x) { later([=, this] { finish(id, x); }); });
}

void elastic_host::carry_out_request(const node_request& what, const reply_callback& done) {
  if (std::holds_alternative<leader_load_request>(what))
    return done(load_report{status::success, self_, {}, false, {}});
  auto& x = replica(partition_of(what));
  if (!x.is_running())
    return done(rejection_of(what, status::unknown_partition, {}, "the partition does not run here"));
  if (const auto* control = std::get_if<control_proposal>(&what))
    x.control(control->payload, [done](const control_result& y) { done(y); });
  else if (const auto* group = std::get_if<group_request>(&what))
    x.group(*group, hosting_->map().get(), [=, this](const group_report& y) {
      context_.counts.stale_goals += y.code == status::stale_membership ? 1 : 0;
      done(y);
    });
  else if (const auto* range = std::get_if<range_export>(&what))
    x.export_range(*range, [done](const range_part& y) { done(y); });
  else
    done(rejection_of(what, status::invalid_argument, {}, "the simulator has nothing of this kind"));
}

void elastic_host::finish(call_id id, const node_reply& reply) {
  auto found = open_.extract(id);
  table_->close(id);
  if (found.empty())
    return;
  if (const auto& asked = found.mapped(); asked.elsewhere)
    std::visit([&](const auto& y) { elsewhere_.record_response(asked.elsewhere, asked.asked, y.code, y.leader); },
               reply);
  found.mapped().done(reply);
}

void elastic_host::called(const raft_message& message) {
  if (const auto* call = std::get_if<node_call>(&message.body))
    on_call(message, *call);
  else if (const auto* response = std::get_if<node_response>(&message.body))
    on_response(message, *response);
  else if (const auto* gossip = std::get_if<node_gossip>(&message.body); gossip != nullptr && swim_)
    swim_->step(message.from, gossip->body, owner_.now());
}

void elastic_host::on_call(const raft_message& message, const node_call& call) {
  auto what = decode_node_request(call.body);
  if (!what || partition_of(*what) != message.partition)
    return;
  call_id id{call.id};
  auto from = message.from;
  auto partition = message.partition;
  if (!std::holds_alternative<member_request>(*what) && !is_member(from))
    return reply(from, partition, id, rejection_of(*what, status::restore_in_progress, {}, "no member"));
  switch (table_->admit(from, id, owner_.now())) {
    case call_table::admission::duplicate: return;
    case call_table::admission::rejected:
      return reply(from, partition, id, rejection_of(*what, status::proposal_queue_full, {}, "too much is asked"));
    case call_table::admission::admitted: break;
  }
  auto end = [=, this](const node_reply& x) {
    if (!table_)
      return; // the node has died
    table_->served(from, id);
    reply(from, partition, id, x);
  };
  if (const auto* step = std::get_if<member_request>(&*what))
    pass_on(from, *step, end);
  else
    carry_out_request(*what, end);
}

void elastic_host::reply(raft_id to, partition_id partition, call_id id, const node_reply& x) {
  later([=, this, body = encode(x)] { owner_.send({partition, self_, to, {}, node_response{id.value(), body}}); });
}

void elastic_host::on_response(const raft_message& message, const node_response& response) {
  call_id id{response.id};
  auto reply = decode_node_reply(response.body);
  auto found = open_.find(id);
  if (!table_->expects(id, message.from) || found == open_.end() || !reply || !is_reply_to(*reply, found->second.what))
    return;
  finish(id, *reply);
}

/// Handles a request of a client, or a map change.
void elastic_host::asked(const elastic_request& x) {
  if (!x.map_change.empty()) {
    ask(control_proposal{partition_id{0}, x.map_change},
        [this](const node_reply& y) { context_.clients.map_responded(std::get<control_result>(y)); });
    return;
  }
  auto attempt = x.attempt;
  auto& to = replica(x.partition);
  if (!to.is_running()) {
    context_.clients.responded(attempt, {status::unknown_partition, {}, {}, {}, nullptr});
    return;
  }
  to.ask(x, [this, attempt](const client_response& y) { context_.clients.responded(attempt, y); });
}

// -- time -----------------------------------------------------------------------------------------------------------

void elastic_host::pass(std::uint64_t tick) {
  auto now = owner_.now();
  do_hosting(); // continues with partitions that were ending before the restart
  if (replica(partition_id{0}).is_running()) {
    follow_system();
    tell_map();
  }
  if (const auto& known = hosting_->map())
    for (auto& x : replicas_)
      x->raise_version(known->machine_version);
  coordinator_->tick(now);
  pass_members(now);
  for (auto id : table_->expired(now))
    if (auto found = open_.find(id); found != open_.end())
      finish(id, rejection_of(found->second.what, status::proposal_timeout, {}, "no response in time"));
  for (auto& x : std::exchange(later_, {}))
    x();
  for (std::size_t i = 0; i < chores_.size();) {
    if (chores_[i].due > tick) {
      ++i;
      continue;
    }
    auto x = std::move(chores_[i]);
    chores_.erase(chores_.begin() + static_cast<std::ptrdiff_t>(i));
    x.done();
    i = 0; // the handler may have added requests
  }
  drive();
}

void elastic_host::drive() {
  drive_members();
  for (auto& x : coordinator_->take_requests())
    ask(std::move(x.what), [this, number = x.number](const node_reply& y) {
      if (const auto* control = std::get_if<control_result>(&y))
        coordinator_->on_response(number, *control);
      else if (const auto* part = std::get_if<range_part>(&y))
        coordinator_->on_response(number, *part);
    });
}

} // namespace kommander::sim
