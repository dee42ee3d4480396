// Log replication: appends, acknowledgements, heartbeats and the commit rule.
#include "actors/raft/raft_core.hpp"

#include <algorithm>

namespace kommander {

bool leader::is_healthy(const progress& peer) const noexcept {
  auto has_contact = peer.acked_round != 0 && is_responsive(peer);
  auto responsive = quiescence.quiesced || (has_contact && !peer.quarantined && !peer.machine_hangs);
  return responsive && peer.mode() == replication_mode::replicate;
}

void raft_core::on(const raft_message& message, const append_request& request) {
  if (!is_well_formed(message, request))
    return;
  record_leader_contact(message.from);
  if (has_failed() || snapshot_receiver_.is_importing())
    return; // the log will be replaced
  // Design rule 2. Every leader has the entries committed here, so the logs cannot conflict below the commit index.
  if (!log_.matches(request.previous)) {
    if (request.previous.index > commit_index_) {
      auto at = std::min(request.previous.index, log_.last());
      log_position conflict;
      if (at > log_.boundary().index)
        conflict = {log_.term_start_index_at(at), log_.term_at(at).value_or(raft_term{})};
      send(message.from, append_reply{true, request.previous.index, conflict, log_.last()});
      return;
    }
    if (!expect(request.previous.index < log_.boundary().index, "a leader's log lacks a committed entry"))
      return;
  }
  // Entries that this log already contains need no write, and are acknowledged as usual.
  auto is_known = [this](const entry& last) { return log_.matches({last.index, last.term}); };
  if (!request.entries.empty() && is_write_queue_saturated(1) && !is_known(request.entries.back())) {
    health_.rejected = true;
    send(message.from, append_reply{true, request.previous.index, log_position{}, log_.last(), true});
    return;
  }
  append_from_leader(request);
  if (has_failed())
    return;
  if (auto* self = std::get_if<follower>(&role_); self != nullptr && !request.entries.empty())
    self->timeout_now_deadline = time_point{}; // the leader accepts proposals again
  auto last = request.previous.index + request.entries.size();
  match_index_ = std::max(match_index_, last);
  advance_commit(std::min(request.commit, last));
  acknowledge(/*resend=*/true);
  maybe_end_quarantine();
}

bool raft_core::is_well_formed(const raft_message& message, const append_request& request) {
  auto previous = request.previous;
  for (const auto& next : request.entries) {
    if (next.index != previous.index + 1 || next.term < previous.term || next.term > message.term)
      return false;
    if (next.kind == entry_kind::config && !decode_configuration(next.payload))
      return false;
    previous = {next.index, next.term};
  }
  return previous.term <= message.term;
}

void raft_core::append_from_leader(const append_request& request) {
  if (out_.append.empty())
    out_.append.reserve(request.entries.size());
  for (const auto& next : request.entries) {
    if (next.index <= log_.last()) {
      if (next.index <= log_.boundary().index || log_.matches({next.index, next.term}))
        continue;
      truncate_log(next.index); // Raft paper, section 5.3
      if (has_failed())
        return;
    }
    append_entry(entry{next});
  }
}

void raft_core::acknowledge(bool resend) {
  const auto* self = std::get_if<follower>(&role_);
  if (self == nullptr || !self->leader)
    return;
  auto index = std::min(match_index_, durable_index_); // only entries on this disk
  if (index > acked_index_ || (resend && match_index_ <= durable_index_)) {
    send(self->leader, append_reply{false, index, log_position{}, log_.last()});
    acked_index_ = std::max(acked_index_, index);
  }
}

/// The acknowledgement may leave after this node has moved on to a later term. That is safe: the entries were in its log
/// when it voted, and the vote is written after them. So the leader cannot tell it from a slow message.
void raft_core::acknowledge_with_write() {
  const auto* self = std::get_if<follower>(&role_);
  auto index = std::min(match_index_, submitted_index_);
  if (self == nullptr || !self->leader || out_.append.empty() || !state_is_durable() || index <= acked_index_)
    return;
  acked_index_ = index;
  out_.acknowledgement = raft_message{options_.partition, options_.self, self->leader, state_.current_term,
                                      append_reply{false, index, log_position{}, log_.last()}};
}

void raft_core::on(const raft_message& message, const heartbeat& beat) {
  record_leader_contact(message.from);
  if (has_failed())
    return;
  if (log_.matches(beat.commit) && !snapshot_receiver_.is_importing()) {
    match_index_ = std::max(match_index_, beat.commit.index);
    advance_commit(beat.commit.index);
  }
  if (auto* self = std::get_if<follower>(&role_); self != nullptr)
    self->quiesced = follower_can_quiesce(beat);
  if (is_quiesced())
    snapshot_receiver_.close(); // the old leader's snapshot session is obsolete
  health_.rejected = health_.rejected && is_write_queue_saturated(2);
  heartbeat_reply reply{beat.round, is_quiesced(), health_.rejected, !quarantine_.settled, health_.is_apply_blocked()};
  reply.wants_snapshot = health_.wants_snapshot;
  send(message.from, reply);
}

void raft_core::on(const raft_message& message, const append_reply& reply) {
  auto* self = std::get_if<leader>(&role_);
  if (self == nullptr)
    return;
  if (!self->peers.contains(message.from)) {
    // This peer was removed before it had acknowledged its own removal. It needs the final commit index.
    auto index = std::min(commit_index_, reply.index);
    if (auto term = log_.term_at(index); term && !reply.rejected)
      send(message.from, heartbeat{{index, *term}, self->round});
    return;
  }
  auto& peer = self->peers.at(message.from);
  peer.recently_active = true;
  peer.last_contact = now_;
  if (reply.saturated) {
    peer.pause();
    return;
  }
  if (reply.rejected) {
    if (peer.rejected(reply.index, next_probe_index(reply)))
      replicate_pending_ = true;
    return;
  }
  if (reply.index > log_.last())
    return; // no peer can have more entries than this leader has sent
  peer.awaits_commit = reply.awaits_commit;
  auto updated = peer.accepted(reply.index);
  if (peer.next() <= log_.last())
    replicate_pending_ = true;
  if (!updated)
    return;
  maybe_commit(); // may end this leadership, or remove the peer
  if (self = std::get_if<leader>(&role_); self != nullptr) {
    choose_transferee(*self);
    maybe_send_timeout_now(*self);
  }
}

log_index raft_core::next_probe_index(const append_reply& reply) const noexcept {
  auto limit = std::min(reply.index - 1, reply.last);
  if (!reply.conflict.index)
    return limit;
  // Skips a whole term per round trip (Raft paper, end of section 5.3).
  auto same_term = log_.last_not_above(limit, reply.conflict.term);
  return log_.term_at(same_term) == reply.conflict.term ? same_term : std::min(limit, reply.conflict.index - 1);
}

void raft_core::on(const raft_message& message, const heartbeat_reply& reply) {
  auto* self = std::get_if<leader>(&role_);
  if (self == nullptr || !self->peers.contains(message.from))
    return;
  auto& peer = self->peers.at(message.from);
  peer.recently_active = true;
  peer.last_contact = now_;
  peer.on_heartbeat_reply();
  if (reply.round <= self->round && reply.round >= peer.acked_round) {
    peer.acked_round = reply.round;
    peer.quarantined = reply.quarantined;
    peer.machine_hangs = reply.machine_hangs;
    peer.disk_full = reply.disk_full;
    peer.wants_snapshot = reply.wants_snapshot;
  }
  if (reply.quiesced && reply.round <= self->round)
    peer.quiesced_round = std::max(peer.quiesced_round, reply.round);
  quiesce_if_all_agree(*self);
  confirm_reads();
  if (peer.mode() == replication_mode::snapshot) {
    continue_snapshot_transfer(message.from, peer);
    return;
  }
  if (peer.wants_snapshot)
    continue_snapshot_transfer(message.from, peer); // keep replicating, because the quorum may need this peer
  reply.saturated ? peer.pause() : peer.resume();
  choose_transferee(*self);
  if (peer.match() >= log_.last() || peer.paused())
    return;
  replicate_pending_ = true;
  // If the last in-flight append is lost, only a later one reveals that. The same goes for probing after a snapshot.
  auto previous = peer.next() - 1;
  auto term = log_.term_at(previous);
  if (term && (peer.mode() == replication_mode::replicate || previous == log_.last()))
    send(message.from, append_request{{previous, *term}, commit_index_to_send(peer), {}});
  else if (!term)
    peer.needs_snapshot(); // the entries after the in-flight ones are compacted
}

void raft_core::maybe_commit() {
  auto* self = std::get_if<leader>(&role_);
  if (self == nullptr)
    return;
  auto match = [this, self](raft_id voter) {
    return voter == options_.self ? durable_index_ : self->peers.at(voter).match();
  };
  auto reached = majority_index(group(), match);
  // Design rule 3: entries from older terms commit only via a later entry from this term (Raft paper, section 5.4.2).
  if (reached > commit_index_ && log_.term_at(reached) == state_.current_term)
    advance_commit(reached);
  // Notify immediately: other partitions start once their nodes have the map, and a merge soon stops its source's
  // leader.
  if (const auto* last = log_.find(commit_index_);
      !options_.partition || (last != nullptr && last->kind == entry_kind::control))
    send_commit_notices(*self);
  else if (commit_index_ == log_.last()) // otherwise, the commit of the next entries follows soon
    send_commit_notices(*self, /*to_all=*/false);
  confirm_reads();
  if (commit_index_ >= self->term_start_index && !has_failed())
    configuration_committed();
}

void raft_core::replicate(raft_id peer, progress& state) {
  while (state.may_send() && !state.reading && state.next() <= log_.last()) {
    auto entries = log_.slice(state.next(), log_.last(), options_.append_bytes_max);
    if (!entries.empty()) {
      send_entries(peer, state, std::move(entries));
    } else if (state.next() <= log_.boundary().index) {
      state.needs_snapshot();
    } else {
      state.reading = true;
      ++inflight_log_reads_[peer];
      out_.reads.push_back({peer, state.next(), log_.first_in_memory() - 1, options_.append_bytes_max});
    }
  }
}

void raft_core::send_entries(raft_id peer, progress& state, std::vector<entry> entries) {
  auto previous = state.next() - 1;
  auto term = log_.term_at(previous);
  if (!term) {
    state.needs_snapshot();
    return;
  }
  std::size_t weight = 0;
  for (const auto& next : entries)
    weight += next.weight();
  auto last = entries.back().index;
  state.sent(last, weight);
  auto commit = commit_index_to_send(state);
  state.commit_sent = std::max(state.commit_sent, std::min(commit, last));
  send(peer, append_request{{previous, *term}, commit, std::move(entries)});
}

void raft_core::send_heartbeats(leader& self) {
  self.last_heartbeat = now_;
  std::shift_left(self.recent_heartbeat_rounds.begin(), self.recent_heartbeat_rounds.end(), 1);
  self.recent_heartbeat_rounds.back() = self.round + 1;
  begin_heartbeat_round(self);
}

void raft_core::begin_heartbeat_round(leader& self) {
  ++self.round;
  for (auto& [id, peer] : self.peers) {
    if (std::exchange(peer.read_failed, false)) {
      peer.reading = false;
      replicate_pending_ = true;
    }
    send_heartbeat(self, id, peer);
  }
  reads_.begin(self.round); // this round also confirms leadership for all pending reads
  for (auto& [peer, read] : self.peer_reads)
    read.round = read.round != 0 ? read.round : self.round;
  confirm_reads();
}

void raft_core::send_commit_notices(leader& self, bool to_all) {
  for (auto& [id, peer] : self.peers) {
    if ((to_all || peer.awaits_commit) && std::min(commit_index_to_send(peer), peer.match()) > peer.commit_sent)
      send_heartbeat(self, id, peer);
  }
}

void raft_core::send_heartbeat(const leader& self, raft_id peer, progress& state) {
  auto index = std::min(commit_index_to_send(state), state.match());
  auto term = log_.term_at(index);
  state.commit_sent = std::max(state.commit_sent, index);
  auto sleep = self.quiescence.quiesce_round != 0 && self.round >= self.quiescence.quiesce_round;
  send(peer, heartbeat{term ? log_position{index, *term} : log_position{}, self.round, sleep});
}

log_index raft_core::commit_index_to_send(const progress& peer) const noexcept {
  return configurations_.commit_index_to_send(peer.match(), commit_index_);
}

void raft_core::maybe_send_timeout_now(leader& self) {
  if (!self.transferee || self.timeout_now_sent || !self.peers.contains(self.transferee)
      || self.peers.at(self.transferee).match() != log_.last())
    return;
  self.timeout_now_sent = true;
  send(self.transferee, timeout_now{});
}

} // namespace kommander
