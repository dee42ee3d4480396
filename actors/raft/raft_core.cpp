// The core's inputs and output: writes, messages held until they are durable, commit, apply, and responses to callers.
#include "actors/raft/raft_core.hpp"

#include <algorithm>
#include <utility>

namespace kommander {

raft_core::raft_core(raft_core_options options, raft_core_start start)
  : options_{std::move(options)},
    log_{start.recovered, options_.log_cache_bytes_max},
    configurations_{options_.group, start.recovered.configs},
    state_{start.recovered.state},
    jitter_{start.seed},
    now_{start.now},
    commit_index_{std::clamp(start.recovered.commit, log_.boundary().index, log_.last())},
    applied_index_{std::max(start.applied, log_.boundary().index)},
    delivered_index_{applied_index_},
    durable_index_{log_.last()},
    submitted_index_{log_.last()},
    match_index_{commit_index_},
    last_read_request_id_{start.read_request_base},
    snapshot_sender_{options_},
    snapshot_receiver_{options_} {
  role_ = follower{raft_id{}, now_, initial_election_timeout()};
  prev_soft_state_ = current_soft_state();
  health_.last_leader_contact = now_ - (group().voters.empty() ? options_.start_election_timeout : time_span{0});
  init_quarantine(start);
  expect(configurations_.ok(), "a configuration in the log is damaged");
}

// -- inputs ---------------------------------------------------------------------------------------------------------

void raft_core::step(const raft_message& message) {
  if (has_failed() || message.partition != options_.partition || message.to != options_.self)
    return;
  if (message.from == options_.self || message.is_between_nodes() || !is_relevant(message))
    return;
  if (restrictions_.is_polling_voters() && !is_catch_up_message(message))
    return;
  maybe_wake(message);
  if (!may_act_on(message)) {
    ++unknown_sender_count_;
    if (is_quiesced())
      wake(); // the other nodes may follow the unknown node by now
    return;
  }
  maybe_resend_vote_request(message);
  heartbeat_new_replica(message);
  if (!is_catch_up_message(message)) {
    if (message.term < state_.current_term) {
      reject_stale_term(message);
      return;
    }
    if (message.term > state_.current_term && !adopt_higher_term(message))
      return;
  }
  std::visit([&](const auto& body) { on(message, body); }, message.body);
}

void raft_core::step(propose_input input) {
  if (input.entries.empty())
    return respond(input.id, has_failed() ? status::errored : status::invalid_argument);
  if (out_.append.empty()) // further rounds may join this write, which tends to be as large as the pending one
    out_.append.reserve(std::max(input.entries.size(), std::min<std::size_t>(proposals_.size(), 128)));
  for (auto first = input.entries.begin(); first != input.entries.end(); ++input.id) {
    auto end = std::ranges::find_if(first + 1, input.entries.end(), &proposed_entry::begins_proposal);
    propose(input.id, {std::exchange(first, end), end}, input.steady_time);
  }
}

void raft_core::propose(proposal_id id, std::span<proposed_entry> entries, time_span steady_time) {
  if (has_failed())
    return respond(id, status::errored);
  wake();
  if (!is_ready() || is_transferring_leadership())
    return respond(id, not_leader_status());
  std::size_t weight = 0;
  for (const auto& proposed : entries)
    weight += entry{}.weight() + proposed.type.size() + proposed.payload.size();
  auto uncommitted = distance(commit_index_, log_.last());
  if (uncommitted + entries.size() > options_.proposal_queue_entries_max
      || proposals_.size() >= options_.proposal_queue_entries_max
      || uncommitted_bytes_ + weight > options_.proposal_queue_bytes_max)
    return respond(id, status::proposal_queue_full);
  for (auto& proposed : entries)
    append_entry({log_.last() + 1, state_.current_term, proposed.time, proposed.kind, std::move(proposed.type),
                  std::move(proposed.payload), proposed.origin, proposed.key_hash, steady_time});
  proposals_.push_back({id, log_.last(), state_.current_term, entries.front().time, now_ + options_.proposal_timeout});
}

void raft_core::step(const write_durable_input& input) {
  if (has_failed() || !expect(input.write <= last_write_, "a write became durable that was never issued"))
    return;
  durable_write_ = std::max(durable_write_, input.write);
  while (!pending_writes_.empty() && pending_writes_.front().sequence <= input.write) {
    durable_index_ = std::max(durable_index_, pending_writes_.front().last);
    pending_writes_.pop_front();
  }
  for (; !held_messages_.empty() && held_messages_.front().after <= durable_write_; held_messages_.pop_front())
    if (held_messages_.front().message.term == state_.current_term) // messages from an older term are obsolete
      out_.messages.push_back(std::move(held_messages_.front().message));
  if (auto* self = std::get_if<candidate>(&role_); self != nullptr && state_is_durable() && self->granted.empty()) {
    self->granted.push_back(options_.self); // like any vote, its own counts only once it is durable
    count_votes();
  }
  if (is_leader())
    maybe_commit();
  else
    acknowledge(/*resend=*/false);
  if (pending_install_reply_ && durable_index_ >= pending_install_reply_->index && !out_.install) {
    send_snapshot_reply(*pending_install_reply_); // the installed snapshot is now durable
    pending_install_reply_.reset();
  }
  maybe_end_quarantine();
}

void raft_core::step(const storage_failed_input& input) {
  fail("the log could not be written: " + input.reason);
}

void raft_core::step(const applied_input& input) {
  if (has_failed() || !expect(input.index <= delivered_index_, "an entry was applied that was never delivered"))
    return;
  applied_index_ = std::max(applied_index_, input.index);
  complete_applied_proposals();
  serve_reads();
}

void raft_core::step(entries_read_input input) {
  if (has_failed())
    return;
  if (!input.peer) {
    apply_read_pending_ = false;
    apply_read_failed_ = input.entries.empty();
    if (!input.entries.empty() && !health_.wants_snapshot)
      emit_entries_to_apply(std::move(input.entries));
    return;
  }
  // Only the latest log read counts. One issued in an earlier term may match this log and still end in the middle of a
  // proposal, because a different proposal ended at that index back then.
  auto inflight = inflight_log_reads_.find(input.peer);
  if (inflight == inflight_log_reads_.end() || --inflight->second > 0)
    return;
  inflight_log_reads_.erase(inflight);
  auto* self = std::get_if<leader>(&role_);
  if (self == nullptr || !self->peers.contains(input.peer) || !self->peers.at(input.peer).reading)
    return;
  auto& peer = self->peers.at(input.peer);
  // Entries read in an earlier term may have been truncated since, and must not be sent.
  auto is_current = [this](const entry& read) { return log_.matches({read.index, read.term}); };
  if (input.entries.empty() || !std::all_of(input.entries.begin(), input.entries.end(), is_current)) {
    peer.read_failed = true; // retried with the next heartbeat
    return;
  }
  peer.reading = false;
  replicate_pending_ = true;
  if (input.entries.front().index == peer.next() && peer.may_send())
    send_entries(input.peer, peer, std::move(input.entries));
}

void raft_core::step(const leader_transfer_input& input) {
  wake();
  auto* self = std::get_if<leader>(&role_);
  if (self == nullptr || !is_ready()) {
    respond(input.id, status::node_is_not_leader);
    return;
  }
  if (transfer_ || self->transferee) {
    respond(input.id, status::active_proposal);
    return;
  }
  auto target = input.target ? input.target : best_transferee(*self);
  if (target == options_.self || !group().is_voter(target)) {
    respond(input.id, target == options_.self ? status::success : status::member_not_found);
    return;
  }
  if (input.target && is_in_maintenance(target)) {
    respond(input.id, status::errored);
    return;
  }
  transfer_ = pending_transfer{input.id, input.target, now_ + options_.end_election_timeout};
  if (input.target) {
    begin_transfer(*self, target);
  } else {
    self->transferee_round = self->round + 1;
    send_heartbeats(*self);
  }
}

void raft_core::begin_transfer(leader& self, raft_id target) {
  self.transferee = target;
  self.timeout_now_sent = false;
  replicate_pending_ = true;
  maybe_send_timeout_now(self);
}

/// Picks only a voter that has just responded: a dead one would leave the group leaderless for an election timeout.
void raft_core::choose_transferee(leader& self) {
  if (!transfer_ || transfer_->target || self.transferee)
    return;
  auto best = best_transferee(self);
  auto found = self.peers.find(best);
  if (found == self.peers.end() || found->second.acked_round < self.transferee_round || !self.is_healthy(found->second)
      || found->second.match() < commit_index_)
    return;
  transfer_->target = best;
  begin_transfer(self, best);
}

void raft_core::step(const step_down_input& input) {
  wake();
  auto was_leader = is_leader();
  if (was_leader)
    become_follower(state_.current_term, raft_id{});
  respond(input.id, was_leader ? status::success : status::node_is_not_leader);
}

// -- output -------------------------------------------------------------------------------------------------------

raft_output raft_core::take_output(bool hold_entries, bool hold_apply) {
  if (!has_failed())
    check_invariants();
  submitted_state_ = state_;
  if (can_start_read_attempt())
    is_leader() ? send_heartbeats(std::get<leader>(role_)) : request_read_index();
  std::vector<entry> held_entries;
  auto holds_no_configuration =
    configurations_.index() <= submitted_index_; // takes effect when appended, so it must not wait
  auto is_urgent = out_.state || out_.install || out_.truncate_from || !holds_no_configuration;
  is_urgent =
    is_urgent || (health_.wants_snapshot && snapshot_receiver_.is_importing()); // the import keeps only written entries
  if (hold_entries && !is_urgent && !out_.append.empty()) {
    held_entries.swap(out_.append);
  } else {
    if (auto* self = std::get_if<leader>(&role_); self != nullptr && replicate_pending_) {
      out_.messages.reserve(self->peers.size());
      for (auto& [id, peer] : self->peers)
        replicate(id, peer);
    }
    replicate_pending_ = false;
  }
  if (!hold_apply)
    collect_entries_to_apply();
  evict_entries();
  out_.commit = reported_commit_index_ = commit_index_;
  if (out_.state || out_.install || out_.truncate_from || !out_.append.empty()) {
    out_.write = ++last_write_;
    submitted_index_ = log_.last();
    pending_writes_.push_back({last_write_, submitted_index_});
    acknowledge_with_write();
  }
  auto current = current_soft_state();
  out_.role_changed = current.role != prev_soft_state_.role || current.term != prev_soft_state_.term;
  out_.leader_changed = current != prev_soft_state_;
  prev_soft_state_ = current;
  auto result = std::exchange(out_, raft_output{});
  out_.append = std::move(held_entries);
  return result;
}

/// Only entries that the state machine or a peer still needs may fill the cache. With many groups, full caches would
/// use too much memory.
void raft_core::evict_entries() {
  // Keep a burst of a few large entries until it is applied: rereading it from disk costs a quarter of the throughput.
  constexpr std::uint64_t burst_entries_max = 32, burst_caches = 5;
  auto is_burst = !health_.machine_hangs && log_.last() <= applied_index_ + burst_entries_max;
  auto cache = std::min(options_.log_cache_bytes_max, SIZE_MAX / burst_caches);
  log_.evict(std::min(durable_index_, commit_index_), is_burst ? burst_caches * cache : cache);
  auto used = std::min(durable_index_, applied_index_);
  log_.evict(used);
  if (is_quiesced())
    return log_.evict(used, 0); // thousands of quiesced groups would otherwise hold too much memory
  if (const auto* self = std::get_if<leader>(&role_))
    for (const auto& [id, peer] : self->peers)
      used = std::min(used, peer.match());
  log_.evict(used, raft_log::spare_cache_bytes_max);
}

void raft_core::shrink() {
  log_.shrink();
  pending_writes_.shrink();
  proposals_.shrink();
  if (auto* self = std::get_if<leader>(&role_))
    for (auto& [id, peer] : self->peers)
      peer.shrink();
}

bool raft_core::may_outrun_own_disk() const noexcept {
  return is_leader() && commit_index_ >= submitted_index_ && !is_write_queue_saturated(1);
}

bool raft_core::has_new_entries() const noexcept {
  return !out_.append.empty();
}

bool raft_core::has_output() const noexcept {
  auto has_effects = out_.state || out_.install || out_.truncate_from || !out_.append.empty() || !out_.messages.empty()
                     || !out_.apply.empty() || !out_.reads.empty() || !out_.replies.empty()
                     || !out_.snapshot_closed.empty() || !out_.snapshot_reads.empty() || !out_.snapshot_writes.empty()
                     || out_.compact.index;
  return has_effects || may_apply() || replicate_pending_ || can_start_read_attempt()
         || current_soft_state() != prev_soft_state_;
}

raft_core::soft_state raft_core::current_soft_state() const noexcept {
  return {role_.index(), state_.current_term, leader_id(), is_ready(), is_transferring_leadership()};
}

void raft_core::fail(std::string reason) {
  if (has_failed())
    return;
  role_ = failed{std::move(reason)};
  fail_proposals(status::storage_failed, log_index{});
  for (const auto& read : reads_.take_all())
    respond(read.id, status::storage_failed);
  held_messages_.clear();
  out_.state.reset();
  out_.install.reset();
  out_.snapshot_reads.clear();
  out_.snapshot_writes.clear();
  out_.compact = log_position{};
  out_.truncate_from = log_index{};
  out_.append.clear();
  out_.messages.clear();
  out_.apply.clear();
  maybe_finish_transfer();
  finish_config_change(status::storage_failed);
}

bool raft_core::expect(bool condition, const char* invariant) {
  if (!condition)
    fail(std::string{"broken invariant: "} + invariant); // design rule 11: stops this partition, not the process
  return condition;
}

/// Runs before each output. A failure discards its write, messages and entries, so a broken state reaches neither the
/// disk, nor a peer, nor the state machine.
void raft_core::check_invariants() {
  // Design rule 1.
  auto is_same_term = state_.current_term == submitted_state_.current_term;
  auto is_same_vote = state_.voted_for == submitted_state_.voted_for;
  expect(state_.current_term >= submitted_state_.current_term, "the term has decreased");
  expect(!is_same_term || is_same_vote || !submitted_state_.voted_for, "the vote has changed within a term");
  expect((is_same_term && is_same_vote) || out_.state, "a new term or vote would not be written");

  // The applied index may exceed the commit index, and even the log; see raft_core_snapshots.cpp.
  auto last = log_.last_position();
  expect(last.term <= state_.current_term, "the log has an entry from a future term");
  expect(commit_index_ >= reported_commit_index_, "the commit index has decreased");
  expect(commit_index_ <= last.index, "the log lacks a committed entry");
  expect(log_.boundary().index <= std::min(commit_index_, applied_index_), "an unapplied entry was compacted");
  expect(durable_index_ <= submitted_index_, "an entry counts as durable before its write");
  expect(submitted_index_ + out_.append.size() == last.index, "the next write would not complete the log on disk");
  expect(configurations_.index() <= last.index, "the configuration in effect is not in the log");

  // Design rule 7: another leader may replace an uncommitted entry.
  expect(is_leader() || proposals_.empty() || proposals_.back().last <= commit_index_,
         "an uncommitted proposal has outlived its leadership");
  if (is_leader() || std::holds_alternative<candidate>(role_)) {
    expect(state_.voted_for == options_.self, "a leader or candidate has not voted for itself");
    expect(!is_quarantined(), "a quarantined replica leads or campaigns");
  }
  if (const auto* self = std::get_if<leader>(&role_)) {
    auto is_within_log = [&](const auto& peer) { return peer.second.match() <= last.index; };
    expect(std::ranges::all_of(self->peers, is_within_log), "a peer counts for entries that its leader lacks");
    expect(last.term == state_.current_term, "a leader has no entry of its own term"); // design rule 4
  }
}

// -- writes and messages that wait for them ---------------------------------------------------------------------------

void raft_core::save_hard_state(raft_term term, raft_id vote) {
  state_ = {term, vote, state_.incomplete, state_.unconfirmed};
  out_.state = state_;
  hard_state_write_ = last_write_ + 1;
}

bool raft_core::state_is_durable() const noexcept {
  return durable_write_ >= hard_state_write_;
}

void raft_core::send(raft_id to, raft_term term, raft_message_body body) {
  raft_message message{options_.partition, options_.self, to, term, std::move(body)};
  const auto* request = std::get_if<vote_request>(&message.body);
  const auto* reply = std::get_if<vote_reply>(&message.body);
  auto is_pre_vote = (request != nullptr && request->pre_vote) || (reply != nullptr && reply->pre_vote);
  // Design rule 1: messages that depend on a term or a vote wait until both are durable.
  if (is_pre_vote || state_is_durable())
    out_.messages.push_back(std::move(message));
  else
    held_messages_.push_back({hard_state_write_, std::move(message)});
}

void raft_core::send(raft_id to, raft_message_body body) {
  send(to, state_.current_term, std::move(body));
}

void raft_core::append_entry(entry&& added) {
  if (added.kind == entry_kind::config && !expect(configurations_.append(added), "a configuration cannot be read"))
    return;
  if (is_leader()) {
    uncommitted_bytes_ += added.weight();
    replicate_pending_ = true;
  }
  out_.append.push_back(added);
  log_.append(std::move(added));
}

void raft_core::truncate_log(log_index from) {
  if (!expect(from > commit_index_, "a committed entry would be removed"))
    return;
  log_.truncate_from(from);
  configurations_.truncate_from(from);
  std::erase_if(out_.append, [from](const entry& pending) { return pending.index >= from; });
  if (from <= submitted_index_) {
    out_.truncate_from = out_.truncate_from ? std::min(out_.truncate_from, from) : from;
    submitted_index_ = from - 1;
  }
  durable_index_ = std::min(durable_index_, from - 1);
  for (std::size_t i = 0; i < pending_writes_.size(); ++i)
    pending_writes_[i].last = std::min(pending_writes_[i].last, from - 1);
}

// -- committing and applying --------------------------------------------------------------------------------------

void raft_core::advance_commit(log_index index) {
  if (index <= commit_index_ || !expect(index <= log_.last(), "an entry would be committed that is not in the log"))
    return;
  if (const auto* self = std::get_if<leader>(&role_))
    uncommitted_bytes_ -=
      std::min(uncommitted_bytes_, log_.weight(std::max(commit_index_ + 1, self->term_start_index), index));
  commit_index_ = index;
}

bool raft_core::may_apply() const noexcept {
  return !has_failed() && delivered_index_ == applied_index_ && delivered_index_ < commit_index_ && !apply_read_pending_
         && !apply_read_failed_ && !snapshot_receiver_.is_importing() && !health_.wants_snapshot;
}

void raft_core::collect_entries_to_apply() {
  if (!may_apply())
    return;
  auto entries = log_.slice(delivered_index_ + 1, commit_index_, options_.apply_bytes_max);
  if (!entries.empty()) {
    emit_entries_to_apply(std::move(entries));
    return;
  }
  apply_read_pending_ = true;
  auto last = std::min(commit_index_, log_.first_in_memory() - 1);
  out_.reads.push_back({raft_id{}, delivered_index_ + 1, last, options_.apply_bytes_max});
}

void raft_core::emit_entries_to_apply(std::vector<entry> entries) {
  if (delivered_index_ != applied_index_ || entries.front().index != delivered_index_ + 1
      || snapshot_receiver_.is_importing())
    return;
  for (const auto& next : entries) {
    auto is_next =
      next.index == delivered_index_ + 1 && next.index <= commit_index_ && log_.matches({next.index, next.term});
    if (!expect(is_next, "an entry read from the log is not the committed one"))
      return;
    delivered_index_ = next.index;
  }
  out_.apply = std::move(entries);
}

// -- callers ------------------------------------------------------------------------------------------------------

void raft_core::respond(proposal_id id, status code) {
  out_.replies.push_back({id, code, log_index{}, hlc_timestamp{}});
}

void raft_core::complete_applied_proposals() {
  if (out_.replies.empty())
    out_.replies.reserve(proposals_.size());
  while (!proposals_.empty() && proposals_.front().last <= applied_index_) {
    const auto& proposal = proposals_.front();
    // Design rule 7: report success only if the applied entry has the proposed index and term.
    auto code = log_.term_at(proposal.last) == proposal.term ? status::success : status::replication_failed;
    out_.replies.push_back({proposal.id, code, proposal.last, proposal.ticket});
    proposals_.pop_front();
  }
}

void raft_core::expire_requests() {
  while (!proposals_.empty() && proposals_.front().deadline <= now_) {
    const auto& proposal = proposals_.front();
    out_.replies.push_back({proposal.id, status::proposal_timeout, proposal.last, proposal.ticket});
    proposals_.pop_front();
  }
  if (config_change_ && config_change_->deadline <= now_)
    finish_config_change(status::proposal_timeout);
  for (const auto& read : reads_.take_expired(now_))
    respond(read.id, status::proposal_timeout);
  if (transfer_ && transfer_->deadline <= now_) {
    respond(transfer_->id, status::proposal_timeout);
    transfer_.reset();
    if (auto* self = std::get_if<leader>(&role_))
      self->transferee = raft_id{};
  }
}

void raft_core::fail_proposals(status code, log_index above) {
  while (!proposals_.empty() && proposals_.back().last > above) {
    const auto& proposal = proposals_.back();
    out_.replies.push_back({proposal.id, code, proposal.last, proposal.ticket});
    proposals_.pop_back();
  }
}

void raft_core::maybe_finish_transfer() {
  if (!transfer_ || (!has_failed() && (is_leader() || !leader_id())))
    return;
  respond(transfer_->id, leader_id() == transfer_->target ? status::success : status::replication_failed);
  transfer_.reset();
}

// -- observers ----------------------------------------------------------------------------------------------------

const role_state& raft_core::role() const noexcept {
  return role_;
}

raft_term raft_core::current_term() const noexcept {
  return state_.current_term;
}

raft_id raft_core::voted_for() const noexcept {
  return state_.voted_for;
}

raft_id raft_core::leader_id() const noexcept {
  if (is_leader())
    return options_.self;
  const auto* self = std::get_if<follower>(&role_);
  return self != nullptr ? self->leader : raft_id{};
}

bool raft_core::is_leader() const noexcept {
  return std::holds_alternative<leader>(role_);
}

bool raft_core::is_ready() const noexcept {
  const auto* self = std::get_if<leader>(&role_);
  return self != nullptr && applied_index_ >= self->term_start_index;
}

bool raft_core::is_transferring_leadership() const noexcept {
  const auto* self = std::get_if<leader>(&role_);
  return self != nullptr && self->transferee;
}

/// Returns the status for a leader-only request that this core cannot accept.
status raft_core::not_leader_status() const noexcept {
  return is_transferring_leadership() ? status::transfer_in_progress : status::node_is_not_leader;
}

bool raft_core::has_failed() const noexcept {
  return std::holds_alternative<failed>(role_);
}

log_index raft_core::commit_index() const noexcept {
  return commit_index_;
}

log_index raft_core::applied_index() const noexcept {
  return applied_index_;
}

log_index raft_core::durable_index() const noexcept {
  return durable_index_;
}

const raft_log& raft_core::log() const noexcept {
  return log_;
}

const raft_core_options& raft_core::options() const noexcept {
  return options_;
}

std::size_t raft_core::waiting_proposals() const noexcept {
  return proposals_.size();
}

std::size_t raft_core::uncommitted_bytes() const noexcept {
  return uncommitted_bytes_;
}

bool raft_core::awaits_apply() const noexcept {
  return is_leader() && applied_index_ < submitted_index_;
}

std::size_t raft_core::waiting_reads() const noexcept {
  return reads_.size();
}

std::uint64_t raft_core::unknown_senders_rejected() const noexcept {
  return unknown_sender_count_;
}

} // namespace kommander
