// The members of this partition's group: described and changed for the leader of partition 0.
#include <algorithm>
#include <utility>

#include "actors/partition/partition_impl.hpp"
#include "actors/partition/next_members.hpp"

namespace kommander {

namespace {

/// Maximum number of entries that the next leader may lack. Callers wait until it has received them.
constexpr std::uint64_t handover_lag_max = 100;

/// Returns what a learner waits for, as the end of a sentence about it. Empty: only for entries.
std::string obstacle_of_learner(const peer_status& peer) {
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

/// Adds the causes to the learners of a report.
void describe_learners(group_report& report, const std::vector<peer_status>& peers) {
  for (std::size_t i = 0; i < report.peers.size(); ++i) // both lists have all peers of the leader, in its order
    if (auto& peer = report.peers[i]; std::ranges::binary_search(report.learners, peer.node)) {
      peer.snapshot_bytes = peers.at(i).snapshot_bytes;
      peer.obstacle = obstacle_of_learner(peers.at(i));
    }
}

} // namespace

caf::result<group_report> partition_impl::on_group(const group_request& request) {
  stepped(0);
  if (auto stopped = refuse_stopped())
    return group_refusal(stopped->code, std::move(stopped->reason));
  if (!core_.is_ready())
    return group_refusal(status::node_is_not_leader, explain(status::node_is_not_leader, partition_));
  auto logged = core_.configurations().current().placed;
  if (auto old = request.has_goal ? goals_.take(request, parts_.links->map().get(), logged) : std::string{};
      !old.empty())
    return group_refusal(status::stale_membership, std::move(old));
  auto current = describe_group(status::success);
  auto reached = current.settled && current.voters == request.voters && current.learners == request.learners;
  if (reached && !current.learners.empty())
    describe_learners(current, describe().peers);
  if (!request.has_goal || reached)
    return current;
  auto next = next_members(core_, request);
  if (next.voters != current.voters || next.learners != current.learners)
    log_->info("partition {}: changing the group to {} voters and {} learners", partition_.value(), next.voters.size(),
               next.learners.size());
  auto promise = make_response_promise<group_promise>();
  step(change_configuration_input{callers_.add(promise), next.voters, next.learners, next.placed});
  stepped();
  return promise;
}

/// Returns the reason why this leader does not transfer to `target`. Empty: it may.
std::string partition_impl::refuse_target(node_id target) const {
  if (!core_.is_leader() || target == parts_.options.self || !core_.is_in_maintenance(target))
    return {};
  return parts_.links->short_name(target) + " is in maintenance, and takes no leaderships until its end";
}

caf::result<operation_result> partition_impl::on_transfer(const transfer_leadership& request) {
  auto target = parts_.links->with_disk(request.target);
  if (auto reason = refuse_target(target); !reason.empty()) {
    stepped(0);
    return operation_result{status::errored, "partition " + to_string(partition_) + ": " + reason};
  }
  return on_operation([&](proposal_id id) { step(transfer_input{id, target}); });
}

/// A transfer blocks proposals, so the target must answer and have nearly all entries.
std::optional<control_result> partition_impl::refuse_handover(const handover_request& request) const {
  auto refused = [this](status code, std::string reason) {
    return control_result{code, {}, known_leader(), "partition " + to_string(partition_) + ": " + std::move(reason)};
  };
  if (auto stopped = refuse_stopped())
    return refused(stopped->code, std::move(stopped->reason));
  const auto* self = std::get_if<leader>(&core_.role());
  if (self == nullptr || !core_.is_ready())
    return refused(status::node_is_not_leader, "this node does not lead it, or is not ready to");
  if (request.target == parts_.options.self)
    return control_result{status::success, {}, request.target, {}};
  auto group = describe_group(status::success);
  auto changes = !group.settled || pending_ || range_export_ || delivery_.state().owner().fence();
  if (changes)
    return refused(status::active_proposal, "its group or its content is being changed");
  if (std::ranges::binary_search(group.learners, request.target))
    return refused(status::member_not_found,
                   parts_.links->short_name(request.target) + " is still a learner in it; repeat the request soon");
  if (!std::ranges::binary_search(group.voters, request.target))
    return refused(status::member_not_found, parts_.links->short_name(request.target) + " does not vote in it");
  if (auto reason = refuse_target(request.target); !reason.empty())
    return refused(status::errored, std::move(reason));
  auto peer = std::ranges::lower_bound(group.peers, request.target, {}, &group_peer::node);
  auto is_known = peer != group.peers.end() && peer->node == request.target && peer->known;
  if (!is_known || peer->lag > handover_lag_max || parts_.sleep->suspects(request.target))
    return refused(status::errored,
                   parts_.links->short_name(request.target) + " does not answer, or lacks too many of its entries");
  return std::nullopt;
}

caf::result<control_result> partition_impl::on_handover(const handover_request& request) {
  if (auto refused = refuse_handover(request)) {
    stepped(0);
    return std::move(*refused);
  }
  log_->info("partition {}: transferring leadership to {}", partition_.value(),
             parts_.links->short_name(request.target));
  auto promise = make_response_promise<control_promise>();
  step(transfer_input{callers_.add(transfer_promise{promise}), request.target});
  stepped();
  return promise;
}

/// True if the member answers, and knows the present members. Otherwise it could still follow an earlier map, and delete
/// its log; see hosting_core.hpp.
bool partition_impl::is_known(const leader& self, const progress& peer) const {
  return self.hears(peer) && peer.match() >= core_.configurations().index();
}

group_report partition_impl::describe_group(status code) const {
  auto result = group_refusal(code, explain(code, partition_));
  const auto& group = core_.configurations().current();
  result.settled = !group.is_joint() && core_.configurations().index() <= core_.commit_index();
  result.voters = group.voters;
  result.learners = group.learners;
  // Newer entries are still on their way to the peers. Under load, they would count as a permanent lag.
  auto end = std::min(last_at_tick_before_, core_.log().last());
  if (const auto* self = std::get_if<leader>(&core_.role()))
    for (const auto& [id, peer] : self->peers)
      result.peers.push_back({id, distance(peer.match(), end), is_known(*self, peer)});
  return result;
}

group_report partition_impl::group_refusal(status code, std::string reason) const {
  group_report result;
  result.code = code;
  result.leader = known_leader();
  result.reason = std::move(reason);
  return result;
}

} // namespace kommander
