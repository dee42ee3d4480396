// Snapshots: a peer that needs compacted entries receives a snapshot of the state machine, and its log continues after
// the last included entry (thesis, chapter 5). snapshot_sender.hpp and snapshot_receiver.hpp manage the sessions; this
// file applies their results to the log.
//
// The receiver's state machine first installs the state, atomically and durably. A write with the new boundary, its
// configuration and the commit index follows. The leader gets a response when this write is durable. After a crash in
// between, the state machine is ahead of its log, which is safe:
//  - The installed entries are committed, and are not delivered again. Delivery continues after `applied_index_`.
//  - The node has acknowledged none of them, so it responds based on its log (but see vote_restrictions.hpp). Entries
//    between the commit index and `applied_index_` may still be replaced by those of another leader.
//  - It leads only with a log that contains all committed entries (Raft paper, section 5.4.1), including `applied_index_`.
//  - A further snapshot up to `applied_index_` is not imported again; only its boundary is installed.
//
// Once the last chunk is delivered, the core applies nothing, accepts no entries and does not campaign until it knows
// the outcome of the import.
//
// In a reseed, a follower requests a snapshot because its state is wrong. It keeps its term, vote and log, so it
// continues to vote and acknowledge entries. It stops applying, and accepts only a snapshot that covers everything it
// has applied. Its state thus never regresses, and a crash leaves either the old or the new state. It leads only as a
// last resort.
#include <algorithm>

#include "actors/raft/raft_core.hpp"

namespace kommander {

void raft_core::step(const compact_input& input) {
  if (has_failed() || snapshot_receiver_.is_importing())
    return;
  // A peer that is receiving a snapshot will need the entries that follow it.
  auto index =
    snapshot_sender_.lowest_snapshot_index(std::min({input.index, applied_index_, commit_index_, durable_index_}));
  while (index > log_.boundary().index && log_.splits_proposal(index))
    index = index - 1;
  auto term = log_.term_at(index);
  if (index <= log_.boundary().index || !expect(term.has_value(), "the log does not contain the entry to compact"))
    return;
  log_.compact(index);
  out_.compact = {index, *term};
}

// -- leader -------------------------------------------------------------------------------------------------------

/// Called when a peer that needs a snapshot proves to be alive.
void raft_core::continue_snapshot_transfer(raft_id id, progress& peer) {
  if (peer.mode() == replication_mode::snapshot && peer.match() >= log_.boundary().index) {
    snapshot_sender_.close(id); // the peer has acknowledged an entry that is still in the log
    peer.installed(peer.match());
    replicate_pending_ = true;
  } else if (health_.wants_snapshot) {
    return; // this leader's own state is wrong or lost, and must not spread
  } else if (peer.mode() != replication_mode::snapshot && !is_ready()) {
    return; // a new leader's state may be empty, or older than that of the peer, which meanwhile acknowledges entries
  } else if (snapshot_sender_.maybe_retransmit(id, peer.acked_round, snapshot_time())) {
    send_chunks(id); // chunks or their acknowledgements may have been lost
  } else if (auto read = snapshot_sender_.open(id, now_)) {
    out_.snapshot_reads.push_back(*read);
  }
  emit_closed_sessions();
}

/// Fills the session's send window.
void raft_core::send_chunks(raft_id peer) {
  while (const auto* chunk = snapshot_sender_.next_chunk(peer, snapshot_time(), std::get<leader>(role_).round))
    send(peer, *chunk);
  if (auto read = snapshot_sender_.next_read(peer))
    out_.snapshot_reads.push_back(*read);
}

void raft_core::step(const snapshot_time_input& input) {
  snapshot_clock_time_ = input.now;
}

time_point raft_core::snapshot_time() const noexcept {
  return std::max(now_, snapshot_clock_time_);
}

void raft_core::step(snapshot_chunk_input input) {
  if (!is_leader() || !snapshot_sender_.expects(input))
    return; // the session has ended
  auto term = log_.term_at(input.index);
  auto is_allowed =
    input.index && input.index <= std::min(applied_index_, commit_index_) && !log_.splits_proposal(input.index);
  if (!needs_snapshot(input.peer) || input.index < log_.boundary().index) {
    snapshot_sender_.close(input.peer); // no data, or compacted during the read; the next snapshot is newer
  } else if (!term || !is_allowed || !snapshot_sender_.fits(input)) {
    snapshot_sender_.fail(input.peer, now_);
  } else {
    auto at = configurations_.index_at(input.index);
    // The receiver later matches its log against the last included term.
    snapshot_sender::header metadata{{input.index, *term}, at, at ? encode(configurations_.at(input.index)) : bytes{}};
    auto peer = input.peer;
    snapshot_sender_.on_chunk(std::move(input), metadata, now_);
    send_chunks(peer);
  }
  emit_closed_sessions();
}

void raft_core::step(const snapshot_unavailable_input& input) {
  if (has_failed() || snapshot_sender_.session_of(input.peer) != input.session || input.session == 0)
    return;
  snapshot_sender_.fail(input.peer, now_);
  emit_closed_sessions();
}

void raft_core::on(const raft_message& message, const snapshot_reply& reply) {
  auto* self = std::get_if<leader>(&role_);
  if (self == nullptr || !self->peers.contains(message.from))
    return;
  auto& peer = self->peers.at(message.from);
  peer.recently_active = true;
  peer.last_contact = now_;
  if (!needs_snapshot(message.from))
    return;
  auto is_current_session = reply.session != 0 && snapshot_sender_.session_of(message.from) == reply.session;
  if (reply.response == snapshot_response::wants) {
    snapshot_sender_.on_ack(message.from, reply.session, reply.offset, snapshot_time(), self->round);
    send_chunks(message.from);
  } else if (reply.response == snapshot_response::rejected) {
    if (is_current_session)
      snapshot_sender_.fail(message.from, now_);
  } else if (peer.mode() != replication_mode::snapshot) {
    // its next reply shows if the snapshot was too old
    peer.wants_snapshot = peer.wants_snapshot && !is_current_session;
    if (is_current_session)
      snapshot_sender_.succeed(message.from);
  } else if (reply.index >= log_.boundary().index && reply.index <= log_.last()) {
    // A reply from an earlier session is still valid. Ignoring it would trigger one snapshot after another.
    snapshot_sender_.succeed(message.from);
    peer.installed(reply.index);
    replicate_pending_ = true;
  } else if (is_current_session) {
    snapshot_sender_.close(message.from);
  }
  emit_closed_sessions();
}

bool raft_core::needs_snapshot(raft_id peer) const noexcept {
  const auto* self = std::get_if<leader>(&role_);
  return self != nullptr && self->peers.contains(peer)
         && (self->peers.at(peer).mode() == replication_mode::snapshot || self->peers.at(peer).wants_snapshot);
}

const snapshot_sender& raft_core::snapshots_sent() const noexcept {
  return snapshot_sender_;
}

snapshot_session raft_core::incoming_snapshot_session() const noexcept {
  return snapshot_receiver_.number();
}

// -- follower -----------------------------------------------------------------------------------------------------

void raft_core::step(const reseed_input& input) {
  if (has_failed() || health_.wants_snapshot == input.wanted || (!input.wanted && snapshot_receiver_.is_importing()))
    return;
  health_.wants_snapshot = input.wanted;
  health_.apply_stall_changed_at = now_;
  wake();
  if (auto* self = std::get_if<leader>(&role_); self != nullptr && !health_.is_impaired())
    abort_transfer(*self);
  if (input.wanted && !leader_id())
    for (auto member : group().members())
      if (member != options_.self)
        send(member, heartbeat_reply{}); // wakes a quiesced leader
}

bool raft_core::wants_snapshot() const noexcept {
  return health_.wants_snapshot;
}

/// True if a pending reseed can use a snapshot taken at `index`.
bool raft_core::accepts_for_reseed(log_index index) const noexcept {
  return health_.wants_snapshot && !restrictions_.awaits_machine()
         && index >= std::max(delivered_index_, restrictions_.machine_index());
}

void raft_core::on(const raft_message& message, const snapshot_chunk& chunk) {
  if (!is_well_formed(message, chunk))
    return;
  record_leader_contact(message.from);
  if (has_failed() || snapshot_receiver_.is_importing())
    return;
  if (accepts_for_reseed(chunk.position.index)) {
    receive_chunk(message.from, chunk);
  } else if (commit_index_ >= chunk.position.index) {
    snapshot_receiver_.close();
    if (durable_index_ >= chunk.position.index)
      send_snapshot_reply({chunk.session, snapshot_response::installed, 0, chunk.position.index});
  } else if (applied_index_ >= chunk.position.index) {
    snapshot_receiver_.close(); // the state machine was ahead of its log
    if (snapshot_receiver::is_valid_first_chunk(chunk)) {
      pending_install_reply_ = snapshot_reply{chunk.session, snapshot_response::installed, 0, chunk.position.index};
      install({chunk.position, false, chunk.configuration_index, chunk.configuration});
    } else {
      send_snapshot_reply({chunk.session, snapshot_response::wants, 0, {}});
    }
  } else {
    receive_chunk(message.from, chunk);
  }
  emit_closed_sessions();
}

void raft_core::receive_chunk(raft_id from, const snapshot_chunk& chunk) {
  auto decision = snapshot_receiver_.on_chunk(from, chunk, now_);
  if (decision.write)
    out_.snapshot_writes.push_back(std::move(*decision.write));
  if (decision.reply)
    send_snapshot_reply(*decision.reply);
}

bool raft_core::is_well_formed(const raft_message& message, const snapshot_chunk& chunk) {
  auto at = chunk.configuration_index;
  return chunk.position.index && chunk.position.term <= message.term && at <= chunk.position.index
         && (at ? decode_configuration(chunk.configuration).has_value() : chunk.configuration.empty());
}

void raft_core::send_snapshot_reply(const snapshot_reply& reply) {
  const auto* self = std::get_if<follower>(&role_);
  if (self != nullptr && self->leader)
    send(self->leader, reply);
}

void raft_core::step(const snapshot_stored_input& input) {
  if (has_failed())
    return;
  if (auto reply = snapshot_receiver_.stored(input, now_))
    send_snapshot_reply(*reply);
}

void raft_core::step(const snapshot_imported_input& input) {
  if (has_failed() || snapshot_receiver_.number() != input.session || input.session == 0)
    return;
  auto boundary = *snapshot_receiver_.boundary();
  if (!expect(!input.ok || snapshot_receiver_.is_importing(), "an incomplete snapshot was imported"))
    return;
  auto reply = snapshot_receiver_.finish(input.ok);
  if (!input.ok) {
    send_snapshot_reply(reply);
    return;
  }
  pending_install_reply_ = reply;
  install(std::move(boundary));
  health_.wants_snapshot = false;
}

void raft_core::step(const machine_index_input& input) {
  auto was_waiting = restrictions_.awaits_machine();
  restrictions_.set_machine_index(input.index);
  commit_to_machine_index();
  if (was_waiting && !has_failed() && group().is_only_voter(options_.self) && may_campaign())
    campaign(); // a single voter has no other reason to wait
}

void raft_core::step(const fast_forward_input&) {
  auto last = log_.last_position();
  if (has_failed() || !expect(group().is_only_voter(options_.self), "the log of one of several voters would jump"))
    return;
  advance_commit(last.index);
  auto at = configurations_.index();
  if (applied_index_ == last.index)
    install({{restrictions_.machine_index(), last.term}, false, at, at ? encode(group()) : bytes{}});
}

/// Only a leader's log is known to contain all committed entries (see the top of this file). The leader may need them
/// committed to export a snapshot: the library state must catch up with the state machine's index, and other nodes may
/// need the snapshot before anything else can commit.
void raft_core::commit_to_machine_index() {
  if (const auto* self = std::get_if<leader>(&role_))
    advance_commit(std::min(restrictions_.machine_index(), self->term_start_index - 1));
}

/// Moves the log to the boundary that the state machine has durably installed.
void raft_core::install(snapshot_boundary boundary) {
  auto at = boundary.position;
  if (!expect(!is_leader() && (at.index > commit_index_ || health_.wants_snapshot),
              "an imported snapshot contains no new entries"))
    return;
  if (at.index == log_.boundary().index) {
    out_.state = state_; // the log is unchanged; this write carries the owner's replica state record
    return;
  }
  auto group = boundary.configuration_index ? decode_configuration(boundary.configuration) : std::nullopt;
  applied_index_ = std::max(applied_index_, at.index);
  delivered_index_ = std::max(delivered_index_, at.index);
  complete_applied_proposals(); // while the log still contains these entries
  // Keep later entries only if the log contains exactly this entry, and has already submitted it for writing.
  boundary.keeps_tail = log_.matches(at) && at.index <= submitted_index_;
  if (boundary.keeps_tail) {
    log_.compact(at.index);
  } else {
    log_.reset(at);
    configurations_.reset(boundary.configuration_index, group.value_or(group_configuration{}));
    out_.append.clear();
    out_.truncate_from = log_index{};
    submitted_index_ = at.index;
    durable_index_ = log_index{}; // the durable entries belong to the old log until the boundary is durable
    for (std::size_t i = 0; i < pending_writes_.size(); ++i)
      pending_writes_[i].last = log_index{};
  }
  commit_index_ = std::max(commit_index_, at.index);
  match_index_ = std::max(match_index_, at.index);
  out_.install = std::move(boundary);
  serve_reads();
}

void raft_core::tick_snapshots() {
  for (auto peer : snapshot_sender_.peers())
    if (!needs_snapshot(peer))
      snapshot_sender_.close(peer); // removed, or back to probing
  snapshot_sender_.expire(now_);
  snapshot_receiver_.expire(now_);
  emit_closed_sessions();
}

void raft_core::emit_closed_sessions() {
  for (const auto& closed : snapshot_sender_.take_closed())
    out_.snapshot_closed.push_back(closed);
  if (auto closed = snapshot_receiver_.take_closed())
    out_.snapshot_closed.push_back(*closed);
}

} // namespace kommander
