// Leader election: terms, votes, roles, and the timers that drive them.
#include "actors/raft/raft_core.hpp"

#include <algorithm>
#include <type_traits>

namespace kommander {

namespace {

/// A node that should not lead campaigns anyway after this many maximum election timeouts without a leader; see
/// raft_core_stalls.cpp.
constexpr int grace_timeouts = 4;

/// Limit on duplicate vote requests that reset the voter's election timer. A busy candidate needs a few, but one that
/// cannot receive the responses would retransmit forever.
constexpr unsigned duplicate_votes_max = 8;

/// The group's first candidate uses only the first eighth of the election timeout range.
constexpr int first_candidate_divisor = 8;

/// After a disconnect from the leader, this many followers get their turn within one heartbeat interval.
constexpr int early_turns_per_heartbeat = 10;

/// Returns how many followers campaign before `self` when `leader` fails. The order depends on the partition id, which
/// spreads out a failed leader's partitions.
std::size_t succession_rank(const std::vector<raft_id>& voters, raft_id leader, raft_id self, partition_id partition) {
  auto position = [&](raft_id id) { return static_cast<std::size_t>(std::ranges::find(voters, id) - voters.begin()); };
  auto count = voters.size();
  if (count < 2 || position(leader) == count || position(self) == count)
    return position(self) + 1;
  auto after_leader = (position(self) + count - position(leader) - 1) % count;
  return (after_leader + count - 1 - partition.value() % (count - 1)) % (count - 1);
}

void add_vote(std::vector<raft_id>& granted, std::vector<raft_id>& rejected, raft_id from, bool grants) {
  if (!std::ranges::contains(granted, from) && !std::ranges::contains(rejected, from))
    (grants ? granted : rejected).push_back(from);
}

bool has_responded(const ballot& votes, raft_id voter) {
  return std::ranges::contains(votes.granted, voter) || std::ranges::contains(votes.rejected, voter);
}

/// Returns the ballot of a running campaign, or null.
template <class Role>
auto ballot_of(Role& role) noexcept {
  using pointer = std::conditional_t<std::is_const_v<Role>, const ballot*, ballot*>;
  if (auto* pre = std::get_if<pre_candidate>(&role))
    return pointer{pre};
  return pointer{std::get_if<candidate>(&role)};
}

} // namespace

bool raft_core::adopt_higher_term(const raft_message& message) {
  if (const auto* request = std::get_if<vote_request>(&message.body)) {
    // A node that has lost contact must not depose a leader that others still hear from (thesis, section 4.2.3).
    auto is_transfer = request->transfer && group().is_voter(message.from);
    if (!is_transfer && has_active_leader(request->pre_vote))
      return false;
    if (request->pre_vote)
      return true; // a pre-vote never changes the term
  }
  const auto* reply = std::get_if<vote_reply>(&message.body);
  if (reply != nullptr && reply->pre_vote && reply->granted)
    return true; // a granted pre-vote carries the future term
  become_follower(message.term, is_from_leader(message) ? message.from : raft_id{});
  return true;
}

/// The sender learns of the newer term (Raft paper, section 5.1), so an old leader steps down.
void raft_core::reject_stale_term(const raft_message& message) {
  if (std::holds_alternative<append_request>(message.body))
    send(message.from, append_reply{true, log_index{}, log_position{}, log_.last()});
  else if (std::holds_alternative<heartbeat>(message.body))
    send(message.from, heartbeat_reply{});
  else if (const auto* chunk = std::get_if<snapshot_chunk>(&message.body))
    send(message.from, snapshot_reply{chunk->session, snapshot_response::rejected, 0, {}});
  else if (const auto* request = std::get_if<vote_request>(&message.body))
    send(message.from, vote_reply{request->pre_vote, false});
}

bool raft_core::has_active_leader(bool pre_vote) const noexcept {
  if (!options_.enable_check_quorum && !pre_vote)
    return false;
  if (is_leader())
    return options_.enable_check_quorum;
  const auto* self = std::get_if<follower>(&role_);
  return self != nullptr && self->leader && !self->disconnected
         && now_ - self->last_contact < options_.start_election_timeout;
}

// -- roles --------------------------------------------------------------------------------------------------------

time_span raft_core::randomized_timeout() {
  time_span low = options_.start_election_timeout, high = options_.end_election_timeout;
  return time_span{jitter_.between(low.count(), high.count())};
}

/// A sole voter has no other leader to wait for, so it campaigns immediately.
time_span raft_core::follower_timeout() {
  auto timeout = randomized_timeout();
  return group().is_only_voter(options_.self) ? time_span{0} : timeout;
}

/// The first follower in turn replaces a silent leader after little more than the minimum timeout. Other followers and
/// later campaigns use the full range.
time_span raft_core::effective_election_timeout(const follower& self) const noexcept {
  auto extra = self.election_timeout - options_.start_election_timeout;
  if (extra < time_span{0} || succession_rank(group().voters, self.leader, options_.self, options_.partition) > 0)
    return self.election_timeout;
  return options_.start_election_timeout + extra / first_candidate_divisor;
}

void raft_core::become_follower(raft_term term, raft_id leader_of_term) {
  auto was_leader = is_leader();
  if (term > state_.current_term)
    save_hard_state(term, raft_id{});
  role_ = follower{leader_of_term, now_, follower_timeout()};
  match_index_ = commit_index_;
  acked_index_ = log_index{};
  if (was_leader) {
    // Committed proposals still complete when they are applied. The outcome of the others is unknown (design rule 7).
    fail_proposals(status::replication_failed, commit_index_);
    uncommitted_bytes_ = 0;
    finish_config_change(status::replication_failed);
    health_.last_leader_contact = now_;
  }
  snapshot_sender_.close_all();
  if (!snapshot_receiver_.is_importing())
    snapshot_receiver_.close();
  emit_closed_sessions();
  for (const auto& read : reads_.take_unconfirmed(read_policy::leader))
    respond(read.id, status::node_is_not_leader);
  reads_.reset_attempts();
  maybe_finish_transfer();
}

void raft_core::record_leader_contact(raft_id from) {
  health_.last_leader_contact = now_;
  auto* self = std::get_if<follower>(&role_);
  if (self == nullptr) {
    if (!expect(!is_leader(), "two leaders in one term"))
      return;
    become_follower(state_.current_term, from);
    return;
  }
  if (!expect(!self->leader || self->leader == from, "two leaders in one term"))
    return;
  self->leader = from;
  self->last_contact = now_;
  self->quiesced = false;
  self->disconnected = false;
  if (self->election_timeout == time_span{0}) // the group is not new, or has voters that this log does not contain
    self->election_timeout = randomized_timeout();
  maybe_finish_transfer();
}

void raft_core::become_leader() {
  leader self;
  self.term_start_index = log_.last() + 1;
  self.last_heartbeat = now_;
  self.last_quorum_check = now_;
  if (is_in_maintenance(options_.self)) // two such nodes with different maps must not pass leadership back and forth
    self.next_transfer_at = now_ + options_.start_election_timeout;
  self.quiescence.idle_since = now_;
  update_peers(self, self.term_start_index);
  role_ = std::move(self);
  uncommitted_bytes_ = 0;
  // Design rule 4: the no-op commits all inherited entries (Raft paper, sections 5.4.2 and 8).
  append_entry({log_.last() + 1, state_.current_term, {}, entry_kind::noop, {}, {}});
  // The state machine holds only committed entries, and this log contains them (section 5.4.3). Without this, a node
  // that needs a snapshot could not get the current state, although the next commit may depend on that node.
  advance_commit(applied_index_);
  commit_to_machine_index();
  send_heartbeats(std::get<leader>(role_));
}

// -- the first election of a group --------------------------------------------------------------------------------

// A new group has no leader, so waiting for heartbeats is useless. Its voters campaign in turn, one per heartbeat
// interval and the first one at once, so that votes are not split. The order begins with a different voter in each
// partition, which spreads the leaders. All other rules apply: pre-vote, one durable vote per term, and random timeouts
// after a failure.

/// True if this node has neither voted nor accepted entries.
bool raft_core::is_new_group() const noexcept {
  return !state_.current_term && !log_.last();
}

time_span raft_core::initial_election_timeout() {
  auto timeout = follower_timeout();
  return is_new_group() && group().is_voter(options_.self) ? time_span{0} : timeout;
}

/// True if another voter campaigns first. Pings that voter, whose vote request may have arrived before this node
/// started.
bool raft_core::wait_for_campaign_turn() {
  auto* self = std::get_if<follower>(&role_);
  const auto& voters = group().voters;
  if (self == nullptr || self->election_timeout > time_span{0} || !is_new_group() || !group().is_voter(options_.self))
    return false;
  auto first = options_.partition.value() % voters.size();
  auto position = static_cast<std::size_t>(std::ranges::find(voters, options_.self) - voters.begin());
  auto turn = (position + voters.size() - first) % voters.size();
  if (turn == 0)
    return false;
  self->last_contact = now_;
  self->election_timeout = options_.heartbeat_interval * static_cast<time_span::rep>(turn);
  send(voters[first], heartbeat_reply{});
  return true;
}

/// A voter that announces a restart may have missed the original request.
void raft_core::maybe_resend_vote_request(const raft_message& message) {
  const auto* reply = std::get_if<heartbeat_reply>(&message.body);
  const auto* votes = ballot_of(role_);
  if (reply != nullptr && reply->round == 0 && votes != nullptr && !has_responded(*votes, message.from))
    request_vote(message.from);
}

/// A replica that starts after the first election has missed the leader's messages. This saves it waiting for the next.
void raft_core::heartbeat_new_replica(const raft_message& message) {
  auto* self = std::get_if<leader>(&role_);
  const auto* reply = std::get_if<heartbeat_reply>(&message.body);
  if (self != nullptr && reply != nullptr && reply->round == 0 && !message.term && self->peers.contains(message.from))
    send_heartbeat(*self, message.from, self->peers.at(message.from));
}

std::vector<raft_id> raft_core::pending_voters() const {
  std::vector<raft_id> result;
  if (const auto* votes = ballot_of(role_))
    for (auto voter : group().members())
      if (voter != options_.self && group().is_voter(voter) && !has_responded(*votes, voter))
        result.push_back(voter);
  return result;
}

// -- the election after a disconnect ------------------------------------------------------------------------------

// When a process dies, its kernel closes its connections, so its followers need not wait for a timeout. But a firewall
// or a proxy closes connections too. A disconnect therefore does only what this follower's timeout would do later: it
// grants pre-votes and asks for them. A leader that a majority hears keeps its term (thesis, section 9.6).

void raft_core::step(const peer_disconnected_input& input) {
  auto* self = std::get_if<follower>(&role_);
  if (self == nullptr || !self->leader || self->leader != input.peer || self->disconnected)
    return;
  wake();
  // One broken link would raise the term without pre-vote, and win the leader's own pre-vote without check-quorum.
  if (!options_.enable_pre_vote || !options_.enable_check_quorum || !group().is_voter(options_.self))
    return;
  auto rank = succession_rank(group().voters, self->leader, options_.self, options_.partition);
  auto turn = time_span{options_.heartbeat_interval} / early_turns_per_heartbeat;
  self->disconnected = true;
  self->early_campaign_at = now_ + turn * static_cast<time_span::rep>(rank);
  for (auto voter : group().voters) // this node has ignored those that noticed first; a ping makes them ask again
    if (voter != options_.self && voter != input.peer)
      send(voter, heartbeat_reply{});
  if (may_campaign() && now_ >= role_deadline())
    campaign();
}

/// Called after granting a pre-vote. All followers notice a disconnect at the same time, and a split vote would cost a
/// whole timeout. Of two pre-candidates, the one with the better log continues, or else the one with the lower id.
void raft_core::yield_early_campaign(raft_id rival, log_position rival_last) {
  const auto* campaigning = std::get_if<pre_candidate>(&role_);
  if (auto* self = std::get_if<follower>(&role_))
    self->early_campaign_at = time_point::max();
  else if (campaigning != nullptr && campaigning->is_early
           && (rival_last != log_.last_position() || rival < options_.self))
    become_follower(state_.current_term, raft_id{});
}

// -- campaigns ----------------------------------------------------------------------------------------------------

void raft_core::campaign() {
  if (!may_campaign())
    seek_leader();
  else if (!retry_vote_requests() && !wait_for_campaign_turn())
    options_.enable_pre_vote ? start_pre_vote() : start_election(/*transfer=*/false);
}

/// Retransmits the vote requests in the same term if no voter has rejected, so that late votes still count. A new
/// campaign would invalidate them, and on a busy node that is starting thousands of partitions no candidate would ever
/// win. Does not apply to a leadership transfer, because the old leader may continue to lead.
bool raft_core::retry_vote_requests() {
  auto* votes = ballot_of(role_);
  const auto* as_candidate = std::get_if<candidate>(&role_);
  if (votes == nullptr || !votes->rejected.empty() || (as_candidate != nullptr && as_candidate->transfer))
    return false;
  votes->started = now_;
  votes->election_timeout = randomized_timeout();
  // Voters that have not noticed the disconnect respond only after their own timeout.
  if (const auto* self = std::get_if<pre_candidate>(&role_);
      self != nullptr && self->is_early && now_ - health_.last_leader_contact < options_.end_election_timeout)
    votes->election_timeout = options_.heartbeat_interval;
  for (auto voter : group().members())
    if (!std::ranges::contains(votes->granted, voter))
      request_vote(voter);
  return true;
}

/// Sends a vote or pre-vote request, depending on the current role.
void raft_core::request_vote(raft_id voter) {
  if (voter == options_.self || !group().is_voter(voter))
    return;
  if (const auto* as_candidate = std::get_if<candidate>(&role_))
    send(voter, vote_request{false, as_candidate->transfer, log_.last_position()});
  else
    send(voter, state_.current_term + 1, vote_request{/*pre_vote=*/true, /*transfer=*/false, log_.last_position()});
}

/// Other followers may have received one more heartbeat from the failed leader, in which case they ignore the request.
/// The first retransmission therefore comes early.
void raft_core::start_pre_vote() {
  auto has_lost_leader = static_cast<bool>(leader_id());
  const auto* before = std::get_if<follower>(&role_);
  auto is_early = before != nullptr && before->disconnected;
  become_follower(state_.current_term, raft_id{});
  role_ =
    pre_candidate{{{options_.self}, {}, now_, has_lost_leader ? options_.heartbeat_interval : randomized_timeout()}};
  std::get<pre_candidate>(role_).is_early = is_early;
  for (auto voter : group().members())
    request_vote(voter);
  count_votes();
}

void raft_core::start_election(bool transfer) {
  become_follower(state_.current_term + 1, raft_id{});
  save_hard_state(state_.current_term, options_.self);
  role_ = candidate{{{}, {}, now_, randomized_timeout()}, transfer};
  for (auto voter : group().members())
    request_vote(voter);
}

void raft_core::count_votes() {
  const auto* votes = ballot_of(role_);
  auto result = votes != nullptr ? tally(group(), votes->granted, votes->rejected) : vote_result::pending;
  if (result == vote_result::lost)
    become_follower(state_.current_term, raft_id{});
  else if (result == vote_result::won && !std::holds_alternative<pre_candidate>(role_))
    become_leader();
  else if (result == vote_result::won && options_.paced)
    std::get<pre_candidate>(role_).has_won = true;
  else if (result == vote_result::won)
    start_election(/*transfer=*/false);
}

bool raft_core::awaits_permit() const noexcept {
  const auto* self = std::get_if<pre_candidate>(&role_);
  return self != nullptr && self->has_won;
}

/// Waiting for the permit is equivalent to a delayed pre-vote response, so it affects no guarantee.
void raft_core::step(const election_permit_input&) {
  if (awaits_permit())
    start_election(/*transfer=*/false);
}

// -- messages -----------------------------------------------------------------------------------------------------

void raft_core::on(const raft_message& message, const vote_request& request) {
  if (request.pre_vote) {
    // Granted only for a new term, and to a log that could win (thesis, section 9.6).
    auto grants = !is_quarantined() && message.term > state_.current_term && log_.is_up_to_date(request.last);
    grants = grants && restrictions_.may_vote_for(request.last);
    send(message.from, grants ? message.term : state_.current_term, vote_reply{true, grants});
    if (grants)
      yield_early_campaign(message.from, request.last);
    // The first candidate may lack the failed leader's last entries. If so, this follower takes its place.
    auto* self = std::get_if<follower>(&role_);
    if (self != nullptr && self->leader && message.term > state_.current_term && !log_.is_up_to_date(request.last))
      self->election_timeout = std::min<time_span>(self->election_timeout, options_.start_election_timeout);
    return;
  }
  // One vote per term (Raft paper, section 5.2; design rule 1).
  auto may_vote = state_.voted_for == message.from || (!state_.voted_for && !leader_id());
  auto grants = may_vote && !is_quarantined() && log_.is_up_to_date(request.last);
  grants = grants && restrictions_.may_vote_for(request.last);
  if (grants) {
    auto is_duplicate = state_.voted_for == message.from;
    if (!is_duplicate)
      save_hard_state(state_.current_term, message.from);
    if (auto* self = std::get_if<follower>(&role_);
        self != nullptr && (!is_duplicate || self->duplicate_votes++ < duplicate_votes_max))
      self->last_contact = now_;
  }
  send(message.from, vote_reply{false, grants});
}

void raft_core::on(const raft_message& message, const vote_reply& reply) {
  auto* votes = ballot_of(role_);
  // A granted pre-vote carries the future term.
  auto expected_term = reply.pre_vote && reply.granted ? state_.current_term + 1 : state_.current_term;
  if (votes == nullptr || reply.pre_vote != std::holds_alternative<pre_candidate>(role_)
      || message.term != expected_term)
    return;
  add_vote(votes->granted, votes->rejected, message.from, reply.granted);
  count_votes();
}

void raft_core::on(const raft_message& message, const timeout_now&) {
  auto* self = std::get_if<follower>(&role_);
  // Only the leader of the term may request it, after it has checked that this log is complete (thesis, section 3.10).
  if (self == nullptr || self->leader != message.from)
    return;
  if (health_.stalled)
    self->timeout_now_deadline = now_ + options_.start_election_timeout;
  campaign_as_transferee();
}

void raft_core::campaign_as_transferee() {
  if (may_campaign() && !health_.is_impaired())
    start_election(/*transfer=*/true);
}

// -- time ---------------------------------------------------------------------------------------------------------

void raft_core::tick(time_point now, time_span behind) {
  if (has_failed() || now < now_)
    return;
  auto paused = now - now_ - behind > options_.start_election_timeout;
  now_ = now;
  if (behind > time_span{0})
    delay_timers(behind);
  if (paused && !is_quiesced()) // a quiesced core receives no ticks
    on_process_pause();
  apply_read_failed_ = false;
  expire_requests();
  tick_snapshots();
  tick_quarantine();
  if (auto* self = std::get_if<leader>(&role_))
    tick_leader(*self);
  else if (is_quarantined())
    seek_leader();
  else if (now_ >= role_deadline())
    campaign();
  if (leader_id() && now_ >= read_retry_deadline())
    request_read_index();
}

void raft_core::delay_timers(time_span behind) {
  auto delay = [&](time_point& start) { start = std::min(start + behind, now_); };
  delay(health_.last_leader_contact);
  if (auto* self = std::get_if<follower>(&role_))
    delay(self->last_contact);
  else if (auto* votes = ballot_of(role_))
    delay(votes->started);
  else if (auto* as_leader = std::get_if<leader>(&role_))
    delay(as_leader->last_quorum_check);
}

void raft_core::on_process_pause() {
  health_.last_leader_contact = now_;
  if (auto* self = std::get_if<follower>(&role_))
    self->last_contact = now_;
  else if (auto* votes = ballot_of(role_))
    votes->started = now_;
  else if (is_leader() && !group().is_only_voter(options_.self))
    become_follower(state_.current_term, raft_id{}); // the other nodes had time to elect a new leader
}

void raft_core::tick_leader(leader& self) {
  sample_write_latencies(self);
  if (try_quiesce(self) || transfer_if_stalled(self))
    return;
  if (options_.enable_check_quorum && now_ - self.last_quorum_check >= options_.start_election_timeout) {
    self.last_quorum_check = now_;
    std::vector<raft_id> responders{options_.self};
    for (auto& [id, peer] : self.peers) {
      if (std::exchange(peer.recently_active, false))
        responders.push_back(id);
    }
    if (tally(group(), responders, {}) != vote_result::won) {
      become_follower(state_.current_term, raft_id{}); // thesis, section 6.2
      return;
    }
  }
  if (now_ - self.last_heartbeat >= options_.heartbeat_interval)
    send_heartbeats(self);
  else
    send_commit_notices(self);
}

time_point raft_core::next_deadline() const noexcept {
  return has_failed()
           ? time_point::max()
           : std::min({role_deadline(), reads_.deadline(), read_retry_deadline(), snapshot_receiver_.deadline()});
}

time_point raft_core::role_deadline() const noexcept {
  if (is_quiesced() || awaits_permit())
    return time_point::max();
  if (is_quarantined())
    return quarantine_.requested_at + options_.heartbeat_interval;
  if (const auto* self = std::get_if<follower>(&role_)) {
    if (!may_campaign() && !should_seek_leader())
      return fallback_campaign_deadline();
    auto next = self->last_contact + effective_election_timeout(*self);
    if (self->disconnected && may_campaign())
      next = std::min(next, self->early_campaign_at);
    auto timeout = grace_timeouts * options_.end_election_timeout;
    return avoids_leadership() ? std::max(next, health_.last_leader_contact + timeout) : next;
  }
  if (const auto* votes = ballot_of(role_))
    return votes->started + votes->election_timeout;
  if (const auto* self = std::get_if<leader>(&role_)) {
    auto next = self->last_heartbeat + options_.heartbeat_interval;
    if (!proposals_.empty())
      next = std::min(next, proposals_.front().deadline);
    if (config_change_)
      next = std::min(next, config_change_->deadline);
    if (self->transfer_deadline > time_point{})
      next = std::min(next, self->transfer_deadline);
    return transfer_ ? std::min(next, transfer_->deadline) : next;
  }
  return time_point::max();
}

} // namespace kommander
