#include "actors/partition/local_replica.hpp"

#include "actors/common/exception_text.hpp"
#include "actors/partition/write/term_fence.hpp"

namespace kommander {

local_replica::local_replica(caf::scheduled_actor& self, replica_owner& owner, const partition_parts& parts)
  : actor{self},
    id{parts.options.partition},
    links{*parts.links},
    log{*parts.logger},
    stops{*parts.stops},
    ticket_clock{*parts.clock},
    batcher{parts.options.append_bytes_max},
    owner_{owner},
    observer_{parts.observer},
    active_{*parts.active},
    pacer_{id, parts.elections, parts.options.heartbeat_interval, parts.options.start_election_timeout},
    core_{parts.options, raft_core_start{.recovered = parts.recovered,
                                         .applied = state_record_index(parts.recovered),
                                         .now = now(),
                                         .seed = parts.seed,
                                         .incomplete = parts.incomplete,
                                         .verify = true,
                                         .read_request_base = wall_milliseconds() * 1000,
                                         .awaits_machine = static_cast<bool>(parts.machine.full)}} {}

bool local_replica::propose(propose_input input) {
  std::size_t weight = 0;
  for (const auto& proposed : input.entries)
    weight += proposed.payload.size() + 1;
  input.steady_time = steady_time();
  wake();
  auto before = core_.waiting_proposals();
  core_.step(std::move(input));
  auto appended = core_.waiting_proposals() - before;
  count_inputs(std::max<std::size_t>(appended, 1));
  if (appended > 0)
    batcher.on_proposals(appended, weight);
  return appended > 0;
}

/// High priority keeps a flood of proposals or Raft messages from starving the flush.
void local_replica::count_inputs(std::size_t count) {
  auto before = std::exchange(inputs_since_flush_, inputs_since_flush_ + count);
  if (before < inputs_per_flush_max && inputs_since_flush_ >= inputs_per_flush_max && !flushing_)
    caf::anon_send<caf::message_priority::high>(caf::actor_cast<partition_actor>(&actor), flush_output{});
  schedule_flush();
}

void local_replica::schedule_flush() {
  if (!flushing_ && !std::exchange(flush_pending_, true) && !is_flush_deferred_)
    caf::anon_send(caf::actor_cast<partition_actor>(&actor), flush_output{});
}

void local_replica::flush(const std::function<bool(raft_core&)>& round) {
  flushing_ = true;
  for (auto has_more = true; has_more && is_running();) {
    inputs_since_flush_ = 0;
    has_more = round(core_) || inputs_since_flush_ > 0;
  }
  flushing_ = false;
  if (auto has_leader = static_cast<bool>(core_.leader_id()); has_leader != steady.is_running())
    steady.run(has_leader, steady_now());
}

// -- time -----------------------------------------------------------------------------------------------------------

void local_replica::start(std::vector<raft_id> maintenance) {
  core_.step(maintenance_input{std::move(maintenance)});
  wake();
}

void local_replica::tick() {
  tick_pending_->store(false);
  if (!is_running())
    return;
  auto at = now();
  core_.tick(at, pacer_.tick(at));
  pace_election();
  if (core_.is_quiesced())
    for (auto peer : watched_peers())
      if (active_.suspects(peer))
        core_.step(peer_suspected_input{peer});
}

void local_replica::pace_election() {
  auto actions = pacer_.update(is_running() ? election_stage_of(core_) : election_stage::none, now());
  if (actions.next)
    active_.tick(*actions.next);
  if (actions.elect)
    step(election_permit_input{});
}

void local_replica::wake() {
  if (!std::exchange(sleeping_, false))
    return;
  active_.wake(id, caf::weak_actor_ptr{actor.ctrl()}, tick_pending_);
  if (!is_running())
    return;
  pacer_.wake(now());
  core_.tick(now());
  schedule_flush();
}

bool local_replica::sleep() {
  if (!is_running())
    active_.remove(id);
  return sleeping_ = !is_running() || active_.sleep(id, watched_peers());
}

std::vector<raft_id> local_replica::watched_peers() const {
  const auto* self = std::get_if<leader>(&core_.role());
  if (self == nullptr)
    return {core_.leader_id()};
  std::vector<raft_id> result;
  for (const auto& [peer, state] : self->peers)
    result.push_back(peer);
  return result;
}

void local_replica::suspect_leader() {
  if (is_running() && core_.is_quiesced() && !core_.is_leader())
    step(peer_suspected_input{core_.leader_id()});
}

void local_replica::fail(std::string reason) {
  if (!failure_.empty())
    return;
  failure_ = std::move(reason);
  stops.remove(id); // this failure outweighs an earlier halt
  owner_.on_failure();
}

// -- responses ------------------------------------------------------------------------------------------------------

/// During a leadership transfer, callers must not be sent to this node, and the next leader is not yet known.
raft_id local_replica::known_leader() const {
  return failure_.empty() && !core_.is_transferring_leadership() ? core_.leader_id() : raft_id{};
}

node_info local_replica::leader_info() const {
  auto known = known_leader();
  return known ? links.describe(known) : node_info{};
}

std::optional<operation_result> local_replica::check_running() const {
  if (stopping_)
    return operation_result{status::stopping, "this node is stopping"};
  if (!failure_.empty())
    return operation_result{status::errored, hide_exceptions(failure_)};
  return std::nullopt;
}

std::optional<operation_result> local_replica::check_term(raft_term expected) const {
  auto code = term_fence_status(core_, expected);
  if (code == status::success)
    return std::nullopt;
  return operation_result{code, "expected_term is " + to_string(expected) + ", but " + name() + " has term "
                                  + to_string(core_.current_term())
                                  + "; read the state again, and decide with the current term"};
}

std::string local_replica::explain(status code) const {
  switch (code) {
    case status::success: return {};
    case status::node_is_not_leader: return "this node does not lead " + name() + ", or does not accept proposals yet";
    case status::transfer_in_progress:
      return "this node is transferring the leadership of " + name() + "; retry the request soon";
    case status::proposal_queue_full: return name() + " has a full proposal queue; retry the request later";
    case status::proposal_timeout:
      return "the proposal was not committed in " + name() + " in time, but may still be committed";
    case status::replication_failed:
      return "this node lost the leadership of " + name() + "; the entries may still be committed";
    case status::storage_failed: return name() + " could not write its log; other nodes may still commit the entries";
    case status::active_proposal: return "a leadership transfer of " + name() + " is still in progress";
    case status::member_not_found: return "the target does not vote in " + name() + ", or there is no other voter";
    default: return name() + ": " + std::string{to_string(code)};
  }
}

std::string local_replica::error_hint_for(status code) const {
  if (code == status::node_is_not_leader && known_leader() && !core_.is_leader())
    return "; " + links.short_name(known_leader()) + " leads it" + links.unresponsive_suffix();
  auto may_be_cause =
    code == status::proposal_timeout || code == status::replication_failed || code == status::node_is_not_leader;
  return may_be_cause ? links.unresponsive_suffix() : std::string{};
}

std::string local_replica::explain_moved(const std::string& reason, std::uint32_t key_hash) const {
  auto text = name() + ": " + reason;
  auto map = links.map();
  const auto* owner = map && key_hash != any_key ? map->route(key_hash) : nullptr;
  return owner != nullptr && owner->id != id ? text + "; partition " + to_string(owner->id) + " owns it" : text;
}

} // namespace kommander
