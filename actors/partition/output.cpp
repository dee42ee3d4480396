// Carries out the decisions of the core.
#include <algorithm>
#include <utility>
#include <variant>

#include "actors/partition/partition_impl.hpp"
#include "actors/partition/quarantine_text.hpp"

namespace kommander {

namespace {

/// Maximum number of inputs before the output is carried out, even if the mailbox is not empty.
constexpr std::size_t inputs_per_flush_max = 512;

/// The commit index is written after this number of entries. It shortens a restart, but each record has a cost.
constexpr std::uint64_t commit_hint_step = 128;

/// Time without a leader of partition 0 after which the members that do not answer are logged …
constexpr std::chrono::seconds missing_log_delay{1};
/// … and the interval of these log lines.
constexpr std::chrono::seconds missing_log_interval{10};

} // namespace

void partition_impl::stepped(std::size_t inputs) {
  inputs_ += inputs;
  if (flushing_ || !works())
    return;
  if (batcher_.overlaps()) {
    detail::turn links{system()}; // they would wait for this thread, which has more proposals to handle
    flush();
  } else if (inputs_ >= inputs_per_flush_max || cafx::mailbox_is_empty(this)) {
    flush();
  }
}

void partition_impl::flush(bool may_gather) {
  flushing_ = true;
  do {
    inputs_ = 0;
    auto holds = may_gather && core_.has_new_entries()
                 && batcher_.holds(now(), last_durable_ < last_written_, core_.awaits_apply());
    auto gathers = may_gather && gathers_committed();
    if (gathers && deliveries_.ask_for_timer())
      await_delivery_tick();
    carry_out(core_.take_output(holds, gathers));
  } while (inputs_ > 0 && works());
  flushing_ = false;
  try_quiesce();
  auto node = batcher_.ask_for_turn() ? caf::actor_cast<caf::strong_actor_ptr>(parts_.observer) : nullptr;
  if (node)
    send(caf::actor_cast<node_observer>(node), batch_tick{partition_});
}

void partition_impl::carry_out(raft_output out) {
  write(out);
  send_messages(out.messages);
  if (!out.replies.empty())
    settle(out.replies);
  for (const auto& reply : out.replies)
    answer(callers_.take(reply.id), reply);
  delivery_.forget_outcomes(settled()); // before new entries are applied: all callers up to here have their answers
  deliver(std::move(out.apply));
  if (!core_.configurations().skipped().empty())
    after_delivery(); // the decision to skip an entry may be committed now
  for (const auto& read : out.reads)
    send(parts_.reader, wal_read{partition_, read.peer, read.first, read.last, read.bytes_max,
                                 caf::actor_cast<partition_actor>(this)});
  serve_snapshots(out);
  if (out.compact.index)
    send_compaction(out.compact);
  auto backlog = core_.backlog();
  parts_.writes->hold({backlog.entries, backlog.bytes});
  if (const auto* end = std::get_if<failed>(&core_.role()))
    fail("partition " + to_string(partition_) + ": " + end->reason);
  else
    report();
}

void partition_impl::write(raft_output& out) {
  if (!out.needs_write())
    return;
  last_written_ = out.write;
  auto at = now();
  disk_.began(out.write, pace_.own_time(at));
  batcher_.wrote(at);
  // The hint covers only delivered entries, because a restart must deliver the others as new.
  auto delivered = std::min(out.commit, delivery_.handled());
  log_index hint;
  if (delivered >= commit_hint_ + commit_hint_step)
    hint = commit_hint_ = delivered;
  partition_write work{partition_, out.state, out.truncate_from, std::move(out.append), hint, out.install, {}};
  if (out.install)
    work.kept = std::exchange(installed_state_, std::nullopt); // empty if the state machine already had the state
  caf::anon_send(parts_.writer, wal_write{std::move(work), out.write, caf::actor_cast<partition_actor>(this)});
}

void partition_impl::send_messages(std::vector<raft_message>& messages) {
  if (messages.empty())
    return;
  for (auto& message : messages) {
    if (auto* vote = std::get_if<vote_reply>(&message.body))
      vote->clock = wall_milliseconds();
    if (auto* beat = std::get_if<heartbeat>(&message.body)) {
      beat->snapshot_required = core_.needs_snapshot(message.to) && withholds_snapshots();
      beat->unneeded = beat->sleep ? beat->commit.index : watch_.unneeded();
    }
    if (auto* reply = std::get_if<heartbeat_reply>(&message.body))
      reply->disk_full = parts_.disk->is_full();
    // As a leader, this replica would refuse proposals. Partition 0 would still serve the map and the roster.
    if (auto* reply = std::get_if<heartbeat_reply>(&message.body); reply != nullptr && partition_)
      reply->machine_hangs = reply->machine_hangs || halt_ || !restored();
  }
  parts_.sends->send(std::move(messages));
}

void partition_impl::pace_election() {
  auto orders = pace_.follow(works() ? stage_of(core_) : election_stage::none, now());
  if (orders.next)
    parts_.sleep->tick(*orders.next);
  if (!orders.elect)
    return;
  step(election_permit_input{});
  ++inputs_; // a running flush continues with the new term
}

void partition_impl::report() {
  pace_election();
  report_quarantine();
  auto campaigns = !core_.is_leader() && !core_.has_failed() && !std::holds_alternative<follower>(core_.role());
  if (!std::exchange(campaigned_, campaigns) && campaigns)
    parts_.counters->elections.add();
  settle_pending();
  leadership current;
  current.leader = core_.leader_id();
  current.term = core_.current_term();
  current.hands_over = core_.is_handing_over();
  current.ready = core_.is_ready() && !current.hands_over && !(partition_ && halt_);
  current.settled =
    current.leader && (core_.is_leader() ? current.ready : core_.log().term_at(core_.commit_index()) == current.term);
  current.restored = restored() || halt_;
  if (partition_ && halt_)
    current.halted = halt_->reason;
  current.snapshot_required = snapshot_required_ && !core_.is_leader();
  const auto& groups = core_.configurations();
  current.votes = groups.current().is_voter(parts_.options.self) && groups.index() <= core_.commit_index();
  current.restoring = current.restored ? log_index{} : core_.applied_index();
  if (current == reported_)
    return;
  if (current.leader != reported_.leader || current.term != reported_.term) {
    if (core_.is_leader()) { // tickets must be above those of former leaders, whatever the clock of this node shows
      auto at = now();
      clocks_.heard(parts_.options.self, wall_milliseconds(), at);
      ticket_clock().advance(clocks_.reached_by_majority(core_.configurations().current(), at), at);
    }
    log_->info("partition {}: term {}, leader {}", partition_.value(), current.term.value(),
               current.leader ? parts_.links->short_name(current.leader) : "unknown");
  }
  reported_ = current;
  tell(leader_update{partition_, current});
}

std::string partition_impl::explain_quarantine() const {
  return quarantine_reason(core_, parts_.recovered.damage, [this](node_id id) { return parts_.links->short_name(id); });
}

/// The node itself reports a moved log, once for all its partitions.
void partition_impl::report_quarantine() {
  auto lacks_entries = core_.is_quarantined() || core_.doubts().machine_index() > core_.log().last();
  if (std::exchange(quarantined_, lacks_entries) == lacks_entries)
    return;
  if (quarantined_)
    log_->warn("partition {}: this node's log may lack acknowledged entries, so the replica is quarantined: {}",
               partition_.value(), explain_quarantine());
  else
    log_->info("partition {}: this node's log is complete up to index {}, and it votes", partition_.value(),
               core_.log().last().value());
}

/// Only partition 0 reports this: it starts first, and its group has all members.
void partition_impl::report_missing() {
  if (partition_ || core_.leader_id() || missing_log_due_ == time_point{})
    missing_log_due_ = now() + missing_log_delay;
  if (now() < missing_log_due_)
    return;
  missing_log_due_ = now() + missing_log_interval;
  for (auto id : core_.awaited())
    log_->info("waiting for {}", parts_.links->name_of(id));
}

} // namespace kommander
