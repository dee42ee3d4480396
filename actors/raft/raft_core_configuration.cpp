// Membership in the core: which senders it accepts, and how a leader moves from one configuration to the next. The
// rules for these changes are in configuration.hpp.
#include <algorithm>
#include <tuple>

#include "actors/raft/raft_core.hpp"

namespace kommander {

namespace {

/// A node accepts an unknown leader after this many maximum election timeouts without one. A single timeout is enough
/// for a successful election, but a candidate that is about to win must not be preempted.
constexpr int unknown_leader_timeouts = 2;

/// A non-voter campaigns after this many maximum election timeouts without a leader.
constexpr int last_resort_timeouts = 12;

/// Genuine terms never differ by this much: it would take a century at one election per second.
constexpr std::uint64_t term_difference_max = std::uint64_t{1} << 32;

} // namespace

const group_configuration& raft_core::group() const noexcept {
  return configurations_.current();
}

const configuration_history& raft_core::configurations() const noexcept {
  return configurations_;
}

/// Design rule 5. This node may be behind: the group may have members that it does not know yet. One of them may lead,
/// or need its vote (Raft paper, end of section 6). Therefore:
///  - Leader messages are eventually accepted from any node (see `may_act_on`): the election gave that term a single
///    leader, whichever configuration is known here.
///  - A vote request from an unknown node counts only if its log could win; otherwise even its term is ignored. A removed
///    node's log falls behind with the next commit. Until then, `may_act_on` keeps it from disrupting the group.
///  - A response counts only from members, and from peers that still have to learn of their removal. A removed node that
///    acknowledges in this term learns how far it may commit, but its response does not count.
/// Dropping a message is always safe. Votes are tallied against the candidate's own configuration.
bool raft_core::is_relevant(const raft_message& message) const {
  if (group().is_member(message.from) || is_catch_up_message(message))
    return true;
  if (const auto* request = std::get_if<vote_request>(&message.body))
    return log_.is_up_to_date(request->last);
  if (std::holds_alternative<timeout_now>(message.body))
    return leader_id() == message.from;
  if (is_from_leader(message))
    return true;
  if (std::holds_alternative<append_reply>(message.body) && message.term == state_.current_term)
    return true;
  const auto* self = std::get_if<leader>(&role_);
  return self != nullptr && self->peers.contains(message.from);
}

bool raft_core::is_from_leader(const raft_message& message) noexcept {
  return std::holds_alternative<append_request>(message.body) || std::holds_alternative<heartbeat>(message.body)
         || std::holds_alternative<snapshot_chunk>(message.body);
}

/// True if `node` is in a configuration that may be in effect here, or is the current leader.
bool raft_core::is_known_node(raft_id node) const {
  return group().is_member(node) || configurations_.has_member_from(commit_index_, node) || leader_id() == node;
}

/// Design rule 5: guards against nodes that the transport admits but this node does not know. As long as there is an
/// active leader, an unknown node is neither followed nor voted for. A leader with a quorum knows that it is the only
/// one, and steps down if it loses the quorum. Other nodes wait until they have been leaderless long enough for an
/// election, which lets a node that knows none of the current members find its leader. A node without a group waits
/// only while it has a leader. A quiesced node receives no heartbeats, so it wakes up instead. A term more than
/// `term_difference_max` ahead is rejected: no group can reach it, and adopting the highest possible term would disable
/// the group for good.
bool raft_core::may_act_on(const raft_message& message) const {
  auto is_vote_request = std::holds_alternative<vote_request>(message.body);
  if ((!is_vote_request && !is_from_leader(message)) || message.term < state_.current_term
      || is_known_node(message.from))
    return true;
  if (message.term.value() - state_.current_term.value() > term_difference_max || is_quiesced())
    return false;
  if (message.term == state_.current_term && (is_leader() || leader_id()))
    return false; // the leader of this term is known
  if (is_leader())
    return !options_.enable_check_quorum;
  auto timeout =
    group().voters.empty() ? options_.start_election_timeout : unknown_leader_timeouts * options_.end_election_timeout;
  return now_ - health_.last_leader_contact >= timeout;
}

/// True for a voter, and for a node with an uncommitted removal in its log: the others may be unable to win without
/// that entry (thesis, section 4.2.2). It then does not count its own vote.
bool raft_core::may_campaign() const noexcept {
  return !is_quarantined() && !snapshot_receiver_.is_importing() && restrictions_.may_vote_for(log_.last_position())
         && (group().is_voter(options_.self) || configurations_.at(commit_index_).is_voter(options_.self)
             || now_ >= fallback_campaign_deadline());
}

/// Returns when a non-voter campaigns as a last resort. A leader may fail after replicating entries only to such nodes,
/// and a voter with an older log then cannot win if it needs their votes. The non-voter does not count its own vote,
/// and transfers leadership as soon as it wins. Read-only members never campaign, because no voter needs their vote.
time_point raft_core::fallback_campaign_deadline() const noexcept {
  if (options_.read_only || group().voters.empty() || log_.last() <= commit_index_ || is_quiesced())
    return time_point::max();
  return health_.last_leader_contact + last_resort_timeouts * options_.end_election_timeout;
}

/// Prefers a voter that is responsive, accepts entries and may campaign; among those, the one with the longest log.
raft_id raft_core::best_transferee(const leader& self) const {
  auto fitness = [&](raft_id id) {
    const auto& peer = self.peers.at(id);
    auto responsive = self.is_responsive(peer) && peer.acked_round >= self.transferee_round;
    auto may_lead = responsive && !peer.quarantined && !peer.machine_hangs && !self.is_saturated(peer);
    return std::tuple{may_lead && !is_in_maintenance(id), may_lead, peer.match()};
  };
  raft_id best;
  for (const auto& [id, peer] : self.peers) {
    if (group().is_voter(id) && (!best || fitness(best) < fitness(id)))
      best = id;
  }
  return best;
}

/// Needs both time and rounds: reads start rounds faster than a distant peer responds, and a quiesced group has none.
bool raft_core::reaches(raft_id node) const {
  const auto* self = std::get_if<leader>(&role_);
  if (self == nullptr || !self->peers.contains(node))
    return node == options_.self;
  const auto& peer = self->peers.at(node);
  auto is_recent = now_ - peer.last_contact <= options_.heartbeat_interval * static_cast<int>(missed_heartbeats_max);
  return peer.acked_round != 0 && (is_recent || self->is_responsive(peer));
}

status raft_core::check_config_change_allowed() {
  if (has_failed())
    return status::errored;
  // The leader must first commit an entry in its own term. Otherwise two leaders could change the membership with
  // disjoint majorities (design rule 4).
  const auto* self = std::get_if<leader>(&role_);
  if (self == nullptr || !is_ready() || self->transferee)
    return not_leader_status();
  // Design rule 6: one change at a time.
  return config_change_ || configurations_.index() > commit_index_ ? status::concurrent_membership_change
                                                                   : status::success;
}

void raft_core::step(const skip_entry_input& input) {
  wake();
  auto code = check_config_change_allowed();
  if (code == status::success && group().is_joint())
    code = status::concurrent_membership_change;
  if (code == status::success && (!input.index || input.index > commit_index_))
    code = status::invalid_argument;
  if (code != status::success) {
    respond(input.id, code);
    return;
  }
  config_change_ = pending_config_change{input.id, now_ + options_.proposal_timeout};
  auto next = group();
  next.skipped = input.index;
  append_configuration(next);
}

void raft_core::step(change_configuration_input input) {
  wake();
  if (auto code = check_config_change_allowed(); code != status::success) {
    respond(input.id, code);
    return;
  }
  auto step = first_configuration_step(group(), std::move(input.voters), std::move(input.learners));
  if (step.code != status::success || step.next == group()) {
    respond(input.id, step.code);
    return;
  }
  config_change_ = pending_config_change{input.id, now_ + options_.proposal_timeout};
  step.next.placed = input.placed;
  append_configuration(step.next);
}

void raft_core::append_configuration(const group_configuration& next) {
  append_entry({log_.last() + 1, state_.current_term, {}, entry_kind::config, {}, encode(next)});
  if (auto* self = std::get_if<leader>(&role_))
    update_peers(*self, log_.last());
}

/// Brings the peer list in line with the configuration. New members are probed from `next`. A removed member keeps
/// receiving entries until its removal is committed.
void raft_core::update_peers(leader& self, log_index next) {
  auto members = configurations_.members_from(commit_index_);
  auto is_removed = [&members](raft_id id) { return !std::binary_search(members.begin(), members.end(), id); };
  for (auto& [id, peer] : self.peers)
    if (is_removed(id))
      send_heartbeat(self, id, peer); // tells the removed peer that its removal is committed
  std::erase_if(self.peers, [&](const auto& peer) { return is_removed(peer.first); });
  inflight_limits limits{.messages_max = options_.inflight_messages_max,
                         .bytes_max = options_.inflight_bytes_max,
                         .entries_max = options_.wal_queue_entries_max};
  for (auto id : members) {
    if (id != options_.self)
      self.peers.try_emplace(id, next, limits);
  }
}

/// Called when the leader's commit index may have moved to or beyond an entry of its own term.
void raft_core::configuration_committed() {
  auto& self = std::get<leader>(role_);
  if (configurations_.index() > commit_index_ || configurations_.index() <= self.processed_config_index)
    return;
  self.processed_config_index = configurations_.index();
  update_peers(self, log_.last());
  if (group().is_joint()) {
    append_configuration(leave_joint(group())); // thesis, section 4.3: the leader leaves joint consensus on its own
    return;
  }
  finish_config_change(status::success);
  if (group().is_voter(options_.self))
    return;
  // This leader was removed (thesis, section 4.2.2): notify the peers, transfer leadership and step down.
  for (auto& [id, peer] : self.peers)
    send_heartbeat(self, id, peer);
  send(best_transferee(self), timeout_now{});
  become_follower(state_.current_term, raft_id{});
}

void raft_core::finish_config_change(status code) {
  if (!config_change_)
    return;
  respond(config_change_->id, code);
  config_change_.reset();
}

} // namespace kommander
