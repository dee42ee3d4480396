// Quarantine of a replica whose log may lack acknowledged entries, after corruption or because the replica was hosted
// on other nodes in the meantime. Term and vote are either intact or confirmed by the other voters; see
// vote_restrictions.hpp.
//
// The replica accepts and acknowledges entries, but neither votes nor campaigns until its log contains everything that
// the current leader had when the replica asked. That covers all acknowledgements sent to this leader. Lost
// acknowledgements to earlier leaders are harmless: each later leader was elected by a majority that excluded this
// node, and that majority shares some other node with every majority that committed an entry.
//
// A stale copy of a disk shows no corruption, so the node asks its first leader how far it had acknowledged.
#include <algorithm>
#include <limits>

#include "actors/raft/raft_core.hpp"

namespace kommander {

void raft_core::init_quarantine(const raft_core_start& start) {
  constexpr auto number_max = std::numeric_limits<std::int64_t>::max();
  quarantine_.nonce =
    static_cast<std::uint64_t>(seeded_random{start.seed}.between(1, number_max) ^ now_.time_since_epoch().count());
  quarantine_.settled = !start.verify;
  restrictions_ = vote_restrictions{state_.unconfirmed};
  restrictions_.set_machine_index(start.applied);
  if (start.awaits_machine && !is_new_group()) // a new group has promised nothing
    restrictions_.await_machine();
  out_.truncate_from = start.recovered.damaged_at;
  auto last = log_.term_at(log_.last());
  if (!expect(!start.recovered.vote_lost && (!last || *last <= state_.current_term), "term and vote are lost"))
    return;
  if (start.incomplete || start.recovered.damaged_at || state_.incomplete)
    begin_quarantine();
  maybe_confirm_log();
}

void raft_core::begin_quarantine() {
  quarantine_ = {quarantine_.nonce + 1, false, {}, {}, {}};
  state_.incomplete = true;
  save_hard_state(state_.current_term, state_.voted_for);
}

bool raft_core::is_quarantined() const noexcept {
  return state_.incomplete;
}

bool raft_core::is_unconfirmed() const noexcept {
  return state_.unconfirmed;
}

const vote_restrictions& raft_core::restrictions() const noexcept {
  return restrictions_;
}

void raft_core::end_quarantine() {
  quarantine_.settled = true;
  state_.incomplete = false;
  save_hard_state(state_.current_term, state_.voted_for);
  if (auto* self = std::get_if<follower>(&role_))
    self->last_contact = now_;
}

bool raft_core::is_catch_up_message(const raft_message& message) noexcept {
  return std::holds_alternative<catch_up_request>(message.body) || std::holds_alternative<catch_up_reply>(message.body);
}

/// Retransmits until the log is complete, even after a response: an acknowledgement from before the restart may reach
/// the leader after this request, and a response has no effect if this node was not following the leader at the time.
void raft_core::tick_quarantine() {
  if ((quarantine_.settled && !is_unconfirmed()) || is_leader()
      || now_ - quarantine_.requested_at < options_.heartbeat_interval)
    return;
  quarantine_.requested_at = now_;
  if (auto current_leader = leader_id())
    send(current_leader, catch_up_request{quarantine_.nonce, log_.last()});
  if (is_unconfirmed()) // even after a response: a crash may cost that voter the last entries it reported
    for (auto voter : group().members())
      if (voter != options_.self && voter != leader_id() && group().is_voter(voter))
        send(voter, catch_up_request{quarantine_.nonce, log_.last()});
}

void raft_core::on(const raft_message& message, const catch_up_request& request) {
  log_index counted;
  if (auto* self = std::get_if<leader>(&role_); self != nullptr && self->peers.contains(message.from)) {
    auto& peer = self->peers.at(message.from);
    counted = peer.match();
    if (request.last < counted) {
      peer.on_entries_lost(request.last);
      replicate_pending_ = true;
    }
  }
  send(message.from, catch_up_reply{request.nonce, is_leader(), log_.last(), counted, log_.last_position().term});
}

void raft_core::on(const raft_message& message, const catch_up_reply& reply) {
  if (reply.nonce != quarantine_.nonce) // response to a request from before the restart
    return;
  if (is_unconfirmed() && group().is_voter(message.from)) {
    if (restrictions_.is_polling_voters() && message.term > state_.current_term)
      become_follower(message.term, raft_id{});
    restrictions_.record_response(message.from, {reply.last, reply.last_term});
    maybe_confirm_log();
  }
  if (quarantine_.settled || !reply.leads || message.term != state_.current_term)
    return;
  // Everything acknowledged since startup is in the log, so the disk must have lost the rest.
  if (!is_quarantined() && reply.counted > log_.last()) {
    begin_quarantine();
    become_follower(state_.current_term, raft_id{});
    return;
  }
  if (quarantine_.leader_term != message.term) {
    quarantine_.leader_term = message.term;
    quarantine_.target = reply.last;
  }
  maybe_end_quarantine();
}

void raft_core::maybe_confirm_log() {
  if (!is_unconfirmed())
    return;
  // The previous process may have voted in this term. Voting for itself keeps the replica from voting twice.
  if (restrictions_.try_finish_poll(group(), options_.self) && state_.current_term && !state_.voted_for)
    save_hard_state(state_.current_term, options_.self);
  if (!restrictions_.is_up_to_date_with_voters({durable_index_, log_.term_at(durable_index_).value_or(raft_term{})}))
    return;
  restrictions_.clear_responses();
  state_.unconfirmed = false;
  save_hard_state(state_.current_term, state_.voted_for);
}

void raft_core::maybe_end_quarantine() {
  maybe_confirm_log();
  const auto* self = std::get_if<follower>(&role_);
  if (quarantine_.settled || self == nullptr || !self->leader || quarantine_.leader_term != state_.current_term)
    return;
  if (!is_quarantined())
    quarantine_.settled = true; // the log contains all entries that the leader counts as durable here
  else if (std::min(match_index_, durable_index_) >= quarantine_.target)
    end_quarantine();
}

} // namespace kommander
