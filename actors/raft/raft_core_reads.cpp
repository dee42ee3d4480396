// Linearizable reads using read-index, on the leader and, through it, on followers (thesis, section 6.4; design rule
// 10). They do not rely on clocks. A read is served only after a quorum has acknowledged, in this term, a heartbeat
// round that started after the read arrived. No other leader can have committed entries before that round, even after a
// long process pause. A `term_check` can stand for such a round.
#include <algorithm>

#include "actors/raft/raft_core.hpp"

namespace kommander {

void raft_core::step(const read_input& input) {
  if (has_failed())
    respond(input.id, status::errored);
  else if (input.policy == read_policy::local)
    out_.replies.push_back({input.id, status::success, applied_index_, {}});
  else if (input.policy == read_policy::leader && (!is_leader() || is_transferring_leadership()))
    respond(input.id, not_leader_status());
  else if (reads_.size() >= options_.waiting_reads_max)
    respond(input.id, status::proposal_queue_full);
  else
    reads_.add(input.id, input.policy, now_ + options_.proposal_timeout);
  if (input.policy != read_policy::local)
    wake();
}

void raft_core::step(const overlap_reads_input&) {
  if (has_deferred_reads())
    is_leader() ? begin_heartbeat_round(std::get<leader>(role_)) : request_read_index();
}

/// A follower that waits for a read index also needs the commit index, which only a heartbeat brings.
std::optional<term_check> raft_core::begin_term_check() {
  auto* self = std::get_if<leader>(&role_);
  if (self == nullptr || !can_start_read_attempt() || !self->peer_reads.empty() || !is_ready() || group().is_joint()
      || !group().is_voter(options_.self) || group().majority() == 1)
    return std::nullopt;
  reads_.begin(++self->round);
  term_check check{options_.partition, state_.current_term, self->round, group().voters, group().majority() - 1};
  std::erase(check.voters, options_.self);
  return check;
}

void raft_core::step(const term_checked_input& input) {
  auto* self = std::get_if<leader>(&role_);
  if (self == nullptr || input.term != state_.current_term || input.round > self->round)
    return;
  auto responders = input.followers;
  responders.push_back(options_.self);
  if (tally(group(), responders, {}) == vote_result::won)
    self->checked_round = std::max(self->checked_round, input.round);
  else if (reads_.oldest_attempt() == input.round)
    send_heartbeats(*self);
  confirm_reads();
}

raft_term raft_core::followed_term() const noexcept {
  const auto* self = std::get_if<follower>(&role_);
  return self != nullptr && self->leader ? state_.current_term : raft_term{};
}

bool raft_core::needs_read_attempt() const noexcept {
  if (const auto* self = std::get_if<leader>(&role_))
    return reads_.needs_attempt()
           || std::ranges::any_of(self->peer_reads, [](const auto& read) { return read.second.round == 0; });
  const auto* self = std::get_if<follower>(&role_);
  return self != nullptr && self->leader && reads_.needs_attempt();
}

/// Running one attempt at a time batches reads. Only the owner knows whether the nodes are too far apart for that.
bool raft_core::can_start_read_attempt() const noexcept {
  const auto* self = std::get_if<leader>(&role_);
  auto is_covered = [](const auto& read) { return read.second.round != 0; };
  return needs_read_attempt() && reads_.oldest_attempt() == 0
         && (self == nullptr || std::ranges::none_of(self->peer_reads, is_covered));
}

bool raft_core::has_deferred_reads() const noexcept {
  return needs_read_attempt() && !can_start_read_attempt();
}

bool raft_core::is_round_confirmed(std::uint64_t round) const {
  const auto* self = std::get_if<leader>(&role_);
  return self != nullptr && has_quorum_ack(*self, round);
}

void raft_core::request_read_index() {
  reads_.begin(++last_read_request_id_);
  read_requested_at_ = now_;
  send(leader_id(), read_index_request{last_read_request_id_});
}

/// Returns when a follower retransmits its read-index request.
time_point raft_core::read_retry_deadline() const noexcept {
  auto is_waiting = std::holds_alternative<follower>(role_) && reads_.oldest_attempt() != 0;
  return is_waiting ? read_requested_at_ + options_.heartbeat_interval : time_point::max();
}

bool raft_core::has_quorum_ack(const leader& self, std::uint64_t round) const {
  if (round <= self.checked_round)
    return true;
  std::vector<raft_id> responders{options_.self};
  for (const auto& [id, peer] : self.peers)
    if (peer.acked_round >= round)
      responders.push_back(id);
  return tally(group(), responders, {}) == vote_result::won;
}

void raft_core::confirm_reads() {
  auto* self = std::get_if<leader>(&role_);
  // A leader does not know the commit index before its no-op is committed (thesis, section 6.4, step 1).
  if (self == nullptr || commit_index_ < self->term_start_index)
    return;
  for (auto round = reads_.oldest_attempt(); round != 0 && has_quorum_ack(*self, round);
       round = reads_.oldest_attempt())
    reads_.confirm(round, commit_index_);
  std::erase_if(self->peer_reads, [&](const auto& item) {
    const auto& [peer, read] = item;
    if (read.round == 0 || !has_quorum_ack(*self, read.round))
      return false;
    send(peer, read_index_reply{read.request, commit_index_});
    return true;
  });
  serve_reads();
}

void raft_core::serve_reads() {
  for (const auto& read : reads_.take_applied(applied_index_))
    out_.replies.push_back({read.id, status::success, read.index, {}});
}

void raft_core::on(const raft_message& message, const read_index_request& request) {
  auto* self = std::get_if<leader>(&role_);
  if (self == nullptr)
    return;
  auto [first, end] = self->peer_reads.equal_range(message.from);
  auto is_known = std::any_of(first, end, [&](const auto& read) { return read.second.request == request.request; });
  if (!is_known && self->peer_reads.count(message.from) < peer_reads_max)
    self->peer_reads.emplace(message.from, peer_read{request.request, 0});
}

void raft_core::on(const raft_message& message, const read_index_reply& reply) {
  // Accept only replies from the current leader, to requests made since this node started.
  if (is_leader() || leader_id() != message.from || reply.request > last_read_request_id_)
    return;
  reads_.confirm(reply.request, reply.index);
  serve_reads();
}

} // namespace kommander
