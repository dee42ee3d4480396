// What the core does when its disk is too slow, its state machine is unresponsive, or its node is in maintenance.
//
// A node with a stalled disk keeps voting but should not lead, because its own writes pile up. A leader transfers
// leadership to the most up-to-date responsive voter once that stores entries much faster. If the transfer does not
// succeed within an election timeout, it retries later, or steps down if its disk hangs.
// If all disks are slow, it stays: an election would only fail the pending writes.
// The node does not campaign until its disk recovers or the group has been leaderless for several election
// timeouts: a slow leader is better than none. A leader elected this way stays leader.
//
// The transferee's disk may stall too. It then cannot campaign and the leader accepts no proposals,
// so no write reveals the end of the stall. The owner therefore issues probes, and the transferee campaigns once its
// disk recovers.
//
// A leader with a stalled state machine still commits, but responds to no caller. It transfers leadership in the same
// way, but only if another voter's state machine is responsive. The other nodes get an election timeout to detect a
// stall.
//
// A node in maintenance votes and stores entries, but transfers leadership to a responsive voter that is not in
// maintenance. Without such a voter it stays leader, because it serves as well as any other. It also does not campaign
// while others can. But they may all be gone: the last node outside maintenance crashes, or the nodes in maintenance
// restart first. If a majority remains, the group needs one of them to lead, so the stalled-disk rule applies: a node
// in maintenance campaigns after several leaderless election timeouts, or immediately if it is the only voter, and
// transfers leadership once another node can lead. It always honours `timeout_now`, which the leader sends to it only
// for lack of a better transferee.
//
// A follower with a full write queue rejects further entries, which bounds its memory. The leader sends none until a
// heartbeat reply reports that half of the queue is free. A partition without pending writes always accepts entries, so
// a busy partition cannot starve the others on its node.
#include "actors/raft/raft_core.hpp"

#include <algorithm>

namespace kommander {

namespace {

/// Backoff between transfer attempts by a leader that still serves, in maximum election timeouts. Each attempt blocks
/// proposals.
constexpr int transfer_backoff_timeouts = 4;

/// How much faster a transferee must store entries. Equal disks differ by up to a factor of 2, because a write may have to
/// wait for the previous sync.
constexpr int transferee_speedup_min = 3;

/// A disk hangs once a write has taken this many stall timeouts. Until then, the followers commit without it,
/// which is better than an election among slow disks.
constexpr int hung_disk_timeouts = 30;

} // namespace

void raft_core::step(const disk_stall_input& input) {
  if (has_failed() || health_.stalled == input.stalled)
    return;
  health_.stalled = input.stalled;
  health_.stall_timeout = input.timeout;
  health_.last_leader_contact = now_;
  auto* self = std::get_if<leader>(&role_);
  if (self == nullptr) {
    const auto* successor = std::get_if<follower>(&role_);
    if (input.stalled && successor == nullptr)
      become_follower(state_.current_term, raft_id{}); // a candidacy from before the stall must not win now
    else if (successor != nullptr && now_ < successor->timeout_now_deadline)
      campaign_as_transferee();
    return;
  }
  self->has_stalled_in_term = input.stalled;
  if (!input.stalled) {
    abort_transfer(*self);
  } else if (!group().is_only_voter(options_.self)) {
    wake();
    sample_write_latencies(*self);
    self->write_latency.record(input.latency);
    transfer_if_stalled(*self);
  }
}

/// No message waits for this write, because the term and the vote remain the same.
void raft_core::step(const disk_probe_input&) {
  if (!has_failed())
    out_.state = state_;
}

void raft_core::step(const apply_stall_input& input) {
  if (has_failed() || health_.machine_hangs == input.stalled)
    return;
  health_.machine_hangs = input.stalled;
  restrictions_.set_machine_index({}); // the other voters may need this vote
  health_.apply_stall_changed_at = now_;
  auto* self = std::get_if<leader>(&role_);
  if (self != nullptr && !health_.is_impaired())
    abort_transfer(*self);
  else if (self == nullptr && input.stalled && !std::holds_alternative<follower>(role_))
    become_follower(state_.current_term, raft_id{}); // as with a stalled disk
}

void raft_core::step(maintenance_input input) {
  if (has_failed() || maintenance_nodes_ == input.nodes)
    return;
  auto was_in_maintenance = is_in_maintenance(options_.self);
  maintenance_nodes_ = std::move(input.nodes);
  auto* self = std::get_if<leader>(&role_);
  if (!is_in_maintenance(options_.self)) {
    if (self != nullptr && was_in_maintenance && !health_.is_impaired())
      abort_transfer(*self);
  } else if (self != nullptr) {
    wake();
    self->transferee_round = self->round + 1; // earlier responses may be from nodes that are gone
    send_heartbeats(*self);
  } else if (!was_in_maintenance && !std::holds_alternative<follower>(role_) && avoids_leadership()) {
    become_follower(state_.current_term, raft_id{}); // as with a stalled disk
  }
}

bool raft_core::is_in_maintenance(raft_id node) const noexcept {
  return std::ranges::binary_search(maintenance_nodes_, node);
}

/// True if this node campaigns only as a last resort.
bool raft_core::avoids_leadership() const noexcept {
  return health_.is_impaired() || (is_in_maintenance(options_.self) && !group().is_only_voter(options_.self));
}

void raft_core::sample_write_latencies(leader& self) {
  self.write_latency.update(durable_index_, log_.last(), now_);
  for (auto& [id, peer] : self.peers)
    peer.write_latency.update(peer.match(), log_.last(), now_);
}

bool raft_core::is_disk_hung(const leader& self) const {
  return health_.stalled && self.write_latency.latency() >= hung_disk_timeouts * health_.stall_timeout;
}

bool raft_core::has_faster_voter(const leader& self) const {
  auto best = best_transferee(self);
  if (!best)
    return false;
  auto latency = self.peers.at(best).write_latency.latency();
  if (latency * transferee_speedup_min >= self.write_latency.latency())
    return false;
  // A voter that is close to a stall itself may refuse to campaign, and the transfer would only block proposals.
  return is_disk_hung(self) || (2 * latency < health_.stall_timeout && now_ >= self.next_transfer_at);
}

/// True if this node has a stalled disk or state machine or is in maintenance, and another voter would lead better.
bool raft_core::should_yield_leadership(const leader& self) const {
  if (self.has_stalled_in_term && has_faster_voter(self))
    return true;
  if (is_in_maintenance(options_.self) && now_ >= self.next_transfer_at && has_better_leader(self))
    return true;
  if (!health_.is_apply_blocked() || now_ - health_.apply_stall_changed_at < options_.start_election_timeout)
    return false;
  auto best = best_transferee(self);
  return best && self.is_healthy(self.peers.at(best));
}

/// True if a voter outside maintenance is responsive and nearly caught up. A transfer blocks proposals until it has
/// caught up fully.
bool raft_core::has_better_leader(const leader& self) const {
  auto best = best_transferee(self);
  if (!best || is_in_maintenance(best))
    return false;
  const auto& peer = self.peers.at(best);
  return self.is_healthy(peer) && peer.acked_round >= self.transferee_round && peer.match() >= commit_index_;
}

/// Aborts the transfer because this node is fit to lead again. If `timeout_now` was already sent, `transfer_if_stalled`
/// waits for the outcome.
void raft_core::abort_transfer(leader& self) {
  if (self.transfer_deadline == time_point{} || (self.transferee && self.timeout_now_sent))
    return;
  if (!transfer_)
    self.transferee = raft_id{};
  self.transfer_deadline = time_point{};
}

/// Returns true if the leader has stepped down because no successor was elected in time.
bool raft_core::transfer_if_stalled(leader& self) {
  auto yields = should_yield_leadership(self);
  if (yields && self.transfer_deadline == time_point{})
    self.transfer_deadline = now_ + options_.end_election_timeout;
  if (self.transfer_deadline == time_point{})
    return false;
  yields = yields || health_.stalled;
  if (now_ >= self.transfer_deadline && yields && (is_disk_hung(self) || health_.is_apply_blocked())) {
    become_follower(state_.current_term, raft_id{});
    return true;
  }
  if (now_ >= self.transfer_deadline) {
    self.transfer_deadline = time_point{};
    self.next_transfer_at = now_ + transfer_backoff_timeouts * options_.end_election_timeout;
    if (!transfer_)
      self.transferee = raft_id{}; // the transferee did not campaign; its disk may be stalled too
    return false;
  }
  if (!yields || commit_index_ < self.term_start_index || transfer_ || self.transferee)
    return false; // not needed, too early, or a transfer is in progress
  begin_transfer(self, best_transferee(self));
  return false;
}

void raft_core::step(const write_pressure_input& input) {
  health_.node_queue_full = input.full;
}

write_backlog raft_core::backlog() const noexcept {
  auto first = std::max(durable_index_, log_.boundary().index) + 1;
  return {distance(first, log_.last() + 1), log_.weight(first, log_.last())}; // they are all in memory
}

/// True if at least 1/`divisor` of the write queue is in use.
bool raft_core::is_write_queue_saturated(std::size_t divisor) const noexcept {
  if (log_.last() <= std::max(durable_index_, log_.boundary().index))
    return false;
  auto queued = backlog();
  return health_.node_queue_full || queued.entries * divisor >= options_.wal_queue_entries_max
         || queued.bytes * divisor >= options_.wal_queue_bytes_max;
}

} // namespace kommander
