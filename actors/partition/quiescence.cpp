// When the partition quiesces, and what ends this state. A leader that fails also wakes its quiesced followers.
#include <algorithm>
#include <utility>
#include <variant>

#include "actors/partition/partition_impl.hpp"

namespace kommander {

namespace {

/// Maximum delay of the ticket alarm, because other partitions may advance the shared clock for tickets.
constexpr std::uint64_t ticket_alarm_max_milliseconds = 60'000;

} // namespace

/// A failed partition still needs ticks while it calls for a new leader.
void partition_impl::try_quiesce() {
  if (quiesced_)
    return;
  if (!works()) {
    quiesced_ = !calls_successor_;
    if (quiesced_)
      parts_.sleep->remove(partition_);
  } else if (may_quiesce() && !store_progress() && parts_.sleep->sleep(partition_, relied_on())) {
    quiesced_ = true;
    release_memory();
    set_ticket_alarm();
    auto x = describe();
    if (x.votes && x.failure.empty() && !x.snapshot_required && x.compaction == compaction_obstacle::none
        && x.counted_sessions < counted_sessions_max / 2)
      parts_.sleep->rest({partition_, x.leader.id, x.log_bytes, x.state_bytes});
  }
}

/// Queues keep their memory only while entries arrive.
void partition_impl::release_memory() {
  core_.shrink();
  callers_.shrink();
  disk_.shrink();
}

bool partition_impl::may_quiesce() {
  auto machine_is_done = halt_ ? !core_.is_leader() : open_questions_ == 0;
  auto log_is_done = !tail_.holds() && compaction_.limit() != compaction_limit::failed_write;
  return machine_is_done && log_is_done && core_.is_quiesced() && !core_.has_output()
         && core_.applied_index() == core_.commit_index() && core_.next_deadline() == time_point::max()
         && last_durable_ == last_written_ && disk_.is_calm() && !expiring_ && !next_ticket_end_is_due()
         && !machine_.hangs();
}

/// Returns the nodes that can fail without the notice of a quiesced replica.
std::vector<node_id> partition_impl::relied_on() const {
  const auto* self = std::get_if<leader>(&core_.role());
  if (self == nullptr)
    return {core_.leader_id()};
  std::vector<node_id> result;
  for (const auto& [id, peer] : self->peers)
    result.push_back(id);
  return result;
}

/// Returns the earliest time at which this leader must roll back a ticket; 0: none.
std::uint64_t partition_impl::next_ticket_end() const {
  std::uint64_t first = 0;
  if (core_.is_leader())
    for (const auto& [ticket, open] : delivery_.state().tickets().open())
      if (open.decide_before != 0 && (first == 0 || open.decide_before < first))
        first = open.decide_before;
  return first;
}

bool partition_impl::next_ticket_end_is_due() {
  auto first = next_ticket_end();
  return first != 0 && first <= ticket_clock().milliseconds(now());
}

/// A quiesced partition gets no ticks, so it needs its own timer for tickets.
void partition_impl::set_ticket_alarm() {
  auto first = next_ticket_end();
  if (first == 0 || alarm_is_set_)
    return;
  auto time = ticket_clock().milliseconds(now());
  auto wait = first > time ? std::min(first - time, ticket_alarm_max_milliseconds) : 1;
  alarm_is_set_ = true;
  delayed_send(this, std::chrono::milliseconds{wait}, ticket_alarm{});
}

void partition_impl::on_ticket_alarm() {
  alarm_is_set_ = false;
  if (!works() || !quiesced_)
    return; // `on_tick` checks the tickets
  if (next_ticket_end_is_due()) {
    unquiesce();
    on_tick();
  } else {
    set_ticket_alarm();
  }
}

void partition_impl::unquiesce() {
  if (!std::exchange(quiesced_, false))
    return;
  parts_.sleep->wake(partition_, caf::weak_actor_ptr{ctrl()}, tick_pending_);
  pace_.wake(now());
  core_.tick(now());
}

/// A caller asks this quiesced follower for its leader's work. The caller may already know that the leader has failed.
void partition_impl::suspect_leader() {
  if (works() && core_.is_quiesced() && !core_.is_leader())
    step(peer_suspected_input{core_.leader_id()});
}

// -- a leader that fails ------------------------------------------------------------------------------------------

/// Quiesced followers do not notice that their leader has failed. This message of their leader makes them look for a
/// new one. It is sent also while this actor ends.
void partition_impl::call_successor() {
  called_at_ = now();
  auto links = parts_.links->get();
  for (const auto& [peer, linked] : *links)
    parts_.sends->send({{partition_, parts_.options.self, peer, core_.current_term(), heartbeat_reply{}}});
}

/// Calls for a new leader with each tick, because messages may be lost.
void partition_impl::begin_calls() {
  calls_successor_ = reported_.leader == parts_.options.self && !parts_.links->get()->empty();
  if (!calls_successor_)
    return try_quiesce();
  quiesced_ = false;
  parts_.sleep->wake(partition_, caf::weak_actor_ptr{ctrl()}, tick_pending_);
  call_successor();
}

void partition_impl::on_newer_leader(const peer_messages& received) {
  auto has_newer_term = [this](const raft_message& message) {
    const auto* vote = std::get_if<vote_request>(&message.body);
    auto is_pre_vote = vote != nullptr && vote->pre_vote;
    return message.term > core_.current_term() && !is_pre_vote;
  };
  if (std::ranges::any_of(received.messages, has_newer_term)) {
    calls_successor_ = false;
    try_quiesce();
  }
}

} // namespace kommander
