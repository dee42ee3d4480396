#include "actors/partition/group_changes.hpp"

#include <algorithm>

#include "actors/partition/next_members.hpp"

namespace kommander {

namespace {

/// Maximum lag of a transfer target, in entries. Callers are blocked until it has caught up.
constexpr std::uint64_t transfer_lag_max = 100;

/// Describes what blocks a learner, as a phrase to follow its name. Empty: it only needs entries.
std::string learner_blocker(const peer_status& peer) {
  auto detail = peer.problem.empty() ? "" : ": " + peer.problem;
  switch (peer.snapshot) {
    case snapshot_progress::snapshot_required: return "needs a snapshot, and the leader's state machine exports none";
    case snapshot_progress::waiting: return "waits for a snapshot" + detail;
    case snapshot_progress::sending:
      return "has received " + std::to_string(peer.snapshot_bytes) + " bytes of a snapshot" + detail;
    default: break;
  }
  if (peer.state == catch_up_state::saturated)
    return "accepts no entries, because its disk is too slow or full" + detail;
  return peer.problem.empty() ? "" : "receives no entries" + detail;
}

/// Adds each learner's blocker and snapshot progress to the report.
void describe_learners(group_report& report, const std::vector<peer_status>& peers) {
  for (std::size_t i = 0; i < report.peers.size(); ++i) // both lists hold all peers in the same order
    if (auto& peer = report.peers[i]; std::ranges::binary_search(report.learners, peer.node)) {
      peer.snapshot_bytes = peers.at(i).snapshot_bytes;
      peer.blocker = learner_blocker(peers.at(i));
    }
}

} // namespace

void group_changes::handle(const group_request& request, const responder<group_report>& reply_to) {
  const auto& core = replica_.core();
  if (auto stopped = replica_.check_running())
    return replica_.reject(reply_to, std::move(*stopped));
  if (!core.is_ready())
    return replica_.reject(reply_to, {status::node_is_not_leader, replica_.explain(status::node_is_not_leader)});
  auto logged = core.configurations().current().placed;
  if (auto old = request.has_target ? target_filter_.check(request, replica_.links.map().get(), logged) : "";
      !old.empty())
    return replica_.reject(reply_to, {status::stale_membership, std::move(old)});
  auto current = describe(status::success);
  auto reached = current.settled && current.voters == request.voters && current.learners == request.learners;
  if ((reached || !request.has_target) && !current.learners.empty())
    describe_learners(current, peers_());
  if (!request.has_target || reached)
    return reply_to(std::move(current));
  auto next = next_members(core, request);
  if (next.voters != current.voters || next.learners != current.learners)
    replica_.log.info("{}: changing the group to {} voters and {} learners", replica_.name(), next.voters.size(),
                      next.learners.size());
  auto id = replies_.add(
    pending_replies::requester{[=, this](const core_reply& reply) { reply_to(describe(reply.code)); },
                               [=, this](operation_result cause) { replica_.reject(reply_to, std::move(cause)); }});
  replica_.step(change_configuration_input{id, next.voters, next.learners, next.placed});
}

/// A learner gets half an election timeout to acknowledge an entry. With only a tick, a node with a longer round trip
/// would never be promoted under steady load.
bool group_changes::tick() {
  const auto& core = replica_.core();
  last_index_at_previous_tick_ = std::exchange(last_index_at_tick_, core.log().last());
  if (core.is_ready() && !core.configurations().current().learners.empty()) {
    samples_.push_back({replica_.now() + core.options().start_election_timeout / 2, last_index_at_tick_});
    samples_.erase(samples_.begin(), due_sample());
  } else {
    samples_.clear();
  }
  return last_index_at_tick_ == last_index_at_previous_tick_;
}

/// Returns the newest sample that is due, or the oldest if none is.
std::vector<group_changes::log_sample>::const_iterator group_changes::due_sample() const {
  auto later = std::ranges::upper_bound(samples_, replica_.now(), {}, &log_sample::due);
  return later == samples_.begin() ? later : later - 1;
}

group_report group_changes::describe(status code) const {
  const auto& core = replica_.core();
  const auto& groups = core.configurations();
  group_report result;
  result.code = code;
  result.leader = replica_.known_leader();
  result.reason = replica_.explain(code);
  result.settled = !groups.current().is_joint() && groups.index() <= core.commit_index();
  result.voters = groups.current().voters;
  result.learners = groups.current().learners;
  // Newer entries are still in flight. Under load, counting them would look like permanent lag.
  auto end = std::min(last_index_at_previous_tick_, core.log().last());
  auto learner_end = samples_.empty() ? end : std::min(end, due_sample()->last);
  // A member without the current configuration could still act on an older map and delete its log (hosting_core.hpp).
  if (const auto* self = std::get_if<leader>(&core.role()))
    for (const auto& [id, peer] : self->peers)
      result.peers.push_back(
        {id, distance(peer.match(), std::ranges::binary_search(result.learners, id) ? learner_end : end),
         self->is_healthy(peer) && peer.match() >= groups.index()});
  return result;
}

// -- the leader -------------------------------------------------------------------------------------------------------

void group_changes::handle(const transfer_leadership& request, responder<operation_result> reply_to) {
  auto target = replica_.links.with_disk(request.target);
  if (auto reason = check_transfer_target(target); !reason.empty())
    return reply_to({status::errored, replica_.name() + ": " + reason});
  if (auto stopped = replica_.check_running())
    return reply_to(std::move(*stopped));
  replica_.step(leader_transfer_input{add_admin_request(std::move(reply_to)), target});
}

void group_changes::handle(const step_down&, responder<operation_result> reply_to) {
  if (auto stopped = replica_.check_running())
    return reply_to(std::move(*stopped));
  replica_.step(step_down_input{add_admin_request(std::move(reply_to))});
}

proposal_id group_changes::add_admin_request(responder<operation_result> reply_to) {
  return replies_.add(pending_replies::request_of(std::move(reply_to), [this](const core_reply& x) {
    return operation_result{x.code, explain_transfer(x.code)};
  }));
}

void group_changes::handle(const leader_transfer_request& request, responder<control_result> reply_to) {
  if (replica_.is_running() && replica_.core().is_ready() && request.target == replica_.core().options().self)
    return reply_to({status::success, {}, request.target, {}});
  if (auto error = check_transfer(request.target))
    return replica_.reject(reply_to, {error->code, replica_.name() + ": " + error->reason});
  replica_.log.info("{}: transferring leadership to {}", replica_.name(), replica_.links.short_name(request.target));
  auto result_of = [this](const core_reply& reply) {
    return control_result{reply.code, {}, replica_.leader_info().id, explain_transfer(reply.code)};
  };
  replica_.step(
    leader_transfer_input{replies_.add(pending_replies::request_of(std::move(reply_to), result_of)), request.target});
}

/// A transfer blocks proposals, so the target must be responsive and nearly caught up.
std::optional<operation_result> group_changes::check_transfer(raft_id target) const {
  if (auto stopped = replica_.check_running())
    return stopped;
  if (!replica_.core().is_ready())
    return {{status::node_is_not_leader, "this node does not lead it, or is not ready to"}};
  auto group = describe(status::success);
  auto name = replica_.links.short_name(target);
  if (!group.settled || range_mover_.is_moving())
    return {{status::active_proposal, "its group or its content is being changed"}};
  if (auto reason = check_transfer_target(target); !reason.empty())
    return {{status::errored, std::move(reason)}};
  if (std::ranges::binary_search(group.learners, target))
    return {{status::member_not_found, name + " is still a learner in it; retry the request soon"}};
  if (!std::ranges::binary_search(group.voters, target))
    return {{status::member_not_found, name + " does not vote in it"}};
  auto peer = std::ranges::find(group.peers, target, &group_peer::node);
  if (peer == group.peers.end() || !peer->known || peer->lag > transfer_lag_max || liveness_.suspects(target))
    return {{status::errored, name + " does not respond, or lacks too many of its entries"}};
  return std::nullopt;
}

/// Returns why leadership must not go to `target`. Empty: it may.
std::string group_changes::check_transfer_target(raft_id target) const {
  const auto& core = replica_.core();
  if (auto map = replica_.links.map(); map && map->roster.is_read_only(target))
    return replica_.links.short_name(target) + " is a read-only member, and never leads: name a voter";
  if (!core.is_leader() || target == core.options().self || !core.is_in_maintenance(target))
    return {};
  return replica_.links.short_name(target) + " is in maintenance, and cannot lead until that ends";
}

std::string group_changes::explain_transfer(status code) const {
  auto hint = replica_.error_hint_for(code);
  if (code == status::proposal_timeout)
    return "the target of the leadership transfer did not take over " + replica_.name() + " in time" + hint;
  if (code == status::replication_failed)
    return "another node leads " + replica_.name() + " now, perhaps not the target of the transfer" + hint;
  return replica_.explain(code) + hint;
}

} // namespace kommander
