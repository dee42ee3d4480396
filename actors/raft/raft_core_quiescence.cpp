// Quiescence: an idle group sends no heartbeats and needs no ticks.
//
// Quiescing. Once a leader has been idle for a while, and all peers have its whole log and know that it is committed,
// it sets `sleep` in its heartbeats. A follower that has the same log, fully applied, stops its election timer and
// replies "quiesced". When all peers have done so, learners included, the leader stops sending heartbeats. A lagging,
// new or unresponsive peer keeps the leader active.
//
// Waking. A leader wakes on any request, and on any message that reveals an active, new or lagging node, and sends
// heartbeats immediately. A follower is woken by its leader, a request for the leader, a vote request, or its owner
// suspecting the leader. It restarts its election timer and notifies the leader. A live leader resumes its heartbeats,
// so a false suspicion causes no election. Otherwise the timer expires.
//
// A restart ends quiescence. Safety does not depend on any of this: a quiesced leader commits nothing and serves no
// read without a new heartbeat round, and a quiesced follower has no special privileges.
#include <algorithm>

#include "actors/raft/raft_core.hpp"

namespace kommander {

bool raft_core::is_quiesced() const noexcept {
  if (const auto* self = std::get_if<leader>(&role_))
    return self->quiescence.quiesced;
  const auto* self = std::get_if<follower>(&role_);
  return self != nullptr && self->quiesced;
}

/// False if a peer lags, or does not know the commit index: it would stay behind permanently.
bool raft_core::leader_can_quiesce(const leader& self) const {
  auto last = log_.last();
  auto all_done = commit_index_ == last && applied_index_ == last && durable_index_ == last && state_is_durable()
                  && !group().is_joint();
  auto has_no_requests = proposals_.empty() && reads_.size() == 0 && self.peer_reads.empty() && !config_change_
                         && !transfer_ && !self.transferee;
  if (is_in_maintenance(options_.self) && has_better_leader(self))
    return false; // it still has to transfer leadership
  auto is_caught_up = [&](const auto& item) {
    const progress& peer = item.second;
    if (peer.disk_full)
      return false; // only a heartbeat reply can report that it has space again
    if (peer.wants_snapshot)
      return false; // only a heartbeat reply starts its snapshot
    return peer.match() == last && peer.mode() == replication_mode::replicate && peer.commit_sent >= last
           && self.is_responsive(peer);
  };
  return all_done && has_no_requests && std::all_of(self.peers.begin(), self.peers.end(), is_caught_up);
}

/// Called on every tick. Returns true if the leader is quiesced and has nothing to do.
bool raft_core::try_quiesce(leader& self) {
  auto& quiescence = self.quiescence;
  if (!options_.enable_quiescence || quiescence.quiesced)
    return quiescence.quiesced;
  if (!leader_can_quiesce(self)) {
    quiescence.idle_since = now_;
    quiescence.quiesce_round = 0;
  } else if (quiescence.quiesce_round == 0 && now_ - quiescence.idle_since >= options_.quiesce_after) {
    quiescence.quiesce_round = self.round + 1;
    quiesce_if_all_agree(self);
  }
  return quiescence.quiesced;
}

void raft_core::quiesce_if_all_agree(leader& self) {
  auto has_quiesced = [&](const auto& peer) { return peer.second.quiesced_round >= self.quiescence.quiesce_round; };
  if (self.quiescence.quiesce_round != 0 && leader_can_quiesce(self)
      && std::all_of(self.peers.begin(), self.peers.end(), has_quiesced)) {
    self.quiescence.quiesced = true;
    log_.evict(std::min(durable_index_, applied_index_), 0); // as a follower does when its response is sent
  }
}

bool raft_core::follower_can_quiesce(const heartbeat& beat) const noexcept {
  auto last = log_.last();
  auto has_all =
    log_.last_position() == beat.commit && commit_index_ == last && durable_index_ == last && match_index_ == last;
  auto has_no_requests = proposals_.empty() && reads_.size() == 0 && !transfer_ && !health_.wants_snapshot;
  // A running import may be newer than this heartbeat, so wait for its outcome. Entries that are not applied may have
  // to be read again, which takes time.
  auto is_stable =
    applied_index_ == last && state_is_durable() && quarantine_.settled && !snapshot_receiver_.is_importing();
  return beat.sleep && options_.enable_quiescence && has_all && is_stable && has_no_requests;
}

void raft_core::wake() {
  if (!options_.enable_quiescence)
    return;
  auto was_quiesced = is_quiesced();
  auto* self = std::get_if<leader>(&role_);
  if (self != nullptr)
    self->quiescence = quiesce_state{now_, 0, false};
  if (!was_quiesced)
    return;
  if (self == nullptr) {
    wake_follower(std::get<follower>(role_));
    return;
  }
  self->last_quorum_check = now_; // time spent quiesced must not count against the peers
  for (auto& [id, peer] : self->peers)
    peer.recently_active = false;
  send_heartbeats(*self);
}

void raft_core::wake_follower(follower& self) {
  self.quiesced = false;
  self.last_contact = now_;
  health_.last_leader_contact = now_; // best estimate
  self.election_timeout = randomized_timeout();
  send(self.leader, heartbeat_reply{});
}

void raft_core::step(const peer_suspected_input& input) {
  if (!is_quiesced())
    return;
  const auto* self = std::get_if<leader>(&role_);
  if (leader_id() == input.peer || (self != nullptr && self->peers.contains(input.peer)))
    wake();
}

/// Ends quiescence, if necessary, before the message is processed.
void raft_core::maybe_wake(const raft_message& message) {
  if (!options_.enable_quiescence)
    return;
  const auto* request = std::get_if<vote_request>(&message.body);
  if (const auto* self = std::get_if<leader>(&role_)) {
    const auto* beat = std::get_if<heartbeat_reply>(&message.body);
    const auto* append = std::get_if<append_reply>(&message.body);
    // Older replies may still arrive until all peers have quiesced. Round 0 marks an unsolicited wake-up.
    auto awake = beat != nullptr && !beat->quiesced && (self->quiescence.quiesced || beat->round == 0);
    auto behind = append != nullptr && (append->rejected || self->quiescence.quiesced);
    if (request != nullptr || awake || behind || std::holds_alternative<catch_up_request>(message.body)
        || std::holds_alternative<read_index_request>(message.body))
      wake();
    return;
  }
  if (!is_quiesced())
    return;
  auto& self = std::get<follower>(role_);
  if (request != nullptr && message.from == self.leader && message.term > state_.current_term) {
    // The leader itself is campaigning, so it has stepped down. There is no need to ask the other nodes.
    self = follower{raft_id{}, now_, randomized_timeout()};
    return;
  }
  // The leader may really be gone. Ping it, and reject the candidate for as long as it might still respond.
  auto is_chunk = std::holds_alternative<snapshot_chunk>(message.body);
  if (request != nullptr || (message.from == self.leader && (!is_from_leader(message) || is_chunk)))
    wake_follower(self);
}

/// True if this node cannot campaign, but still has to act when it loses contact with the leader. A quiesced group
/// would not notice that it restarted. It may also have been removed, in which case it never hears from a later leader
/// and must forget the last one. A snapshot import is exempt: it finishes on its own, and needs the leader for its
/// response.
bool raft_core::should_seek_leader() const noexcept {
  const auto* self = std::get_if<follower>(&role_);
  if (self == nullptr || may_campaign())
    return false;
  return options_.enable_quiescence || (self->leader && !snapshot_receiver_.is_importing());
}

void raft_core::seek_leader() {
  const auto* self = std::get_if<follower>(&role_);
  if (!should_seek_leader() || now_ - self->last_contact < self->election_timeout)
    return;
  become_follower(state_.current_term, raft_id{}); // a failed leader must not block votes for other nodes
  if (!options_.enable_quiescence)
    return;
  for (auto member : configurations_.members_from(log_index{})) // a truncated log may lack the current members
    if (member != options_.self)
      send(member, heartbeat_reply{});
}

} // namespace kommander
