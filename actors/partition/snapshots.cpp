// Snapshots between the core and the state machine: the start of the delivery, export and import.
#include <algorithm>
#include <utility>

#include "actors/common/log_metadata.hpp"
#include "actors/partition/partition_impl.hpp"
#include "actors/partition/quarantine_text.hpp"

namespace kommander {

// -- start --------------------------------------------------------------------------------------------------------

void partition_impl::start_delivery() {
  if (!parts_.machine.full) {
    delivers_ = true;
    tell(restore_started{partition_, delivery_.handled()});
    if (delivery_.state().lacks())
      return machine_lacks();
    return after_delivery();
  }
  // Entries that are committed until the answer arrives are in the log.
  auto delivered = delivery_.state().last_delivered();
  auto told = [this, delivered](const durable_state& reply) { on_durable_state(reply, delivered); };
  auto refused = [this](const caf::error& failure) {
    auto reason = "the state machine of partition " + to_string(partition_)
                  + " did not report its durable index: " + text_of(failure);
    if (works() && partition_)
      fail(std::move(reason));
    else if (works() && !halt_)
      halt_machine(halt_cause::doubted, std::move(reason));
  };
  ask<durable_state>(parts_.machine.full, get_durable_index{partition_, parts_.cluster}, told, refused);
}

/// `delivered`: last entry that the state machine had received before the start, as far as the log shows.
void partition_impl::on_durable_state(const durable_state& reply, log_index delivered) {
  if (!works())
    return;
  if (reply.index && is_foreign(reply.cluster))
    return fail("the state machine has data of cluster " + cluster_text(reply.cluster) + " for partition "
                + to_string(partition_) + ", but this node belongs to cluster " + cluster_text(parts_.cluster)
                + "; start it with the data of this cluster, or with an empty directory");
  state_bytes_ = reply.state_bytes;
  if (!reply.directory.empty())
    parts_.disk->watch(reply.directory);
  auto durable = reply.index;
  auto jumps = follows_recovery(core_, parts_.recovered.configs, durable);
  if (auto reason = lost_for_good(core_, durable); !reason.empty() && !jumps)
    return fail(std::move(reason));
  auto kept = compaction_.kept();
  auto needed = std::min(kept, delivered);
  if (!partition_ && durable < std::max(delivery_.state().lacks(), needed))
    return machine_lacks();
  if (durable < needed)
    return fail(
      "the state machine of partition " + to_string(partition_) + " holds entries up to " + to_string(durable)
      + ", but this node's log begins after " + to_string(kept)
      + " and may lack the entries in between; give the state machine its data back, or start the node with an "
        "empty directory for its log and its state, if a majority of the other replicas works");
  compaction_.machine_holds(durable);
  delivery_.skip_until(durable);
  step(machine_holds_input{jumps ? std::max(durable, core_.log().last() + 1) : durable});
  if (jumps && core_.applied_index() < core_.log().last())
    step_within(jump_input{});
  delivers_ = true;
  tell(restore_started{partition_, std::max(durable, kept)});
  after_delivery();
}

/// After a recovery, the log continues behind the state machine's entries, as after a snapshot. So later replicas get these
/// entries with a snapshot, and the state machine misses no new one.
void partition_impl::jump_to_machine() {
  auto at = core_.doubts().machine_index();
  auto last = core_.log().last();
  if (at <= last || core_.applied_index() != last || core_.is_quarantined() || core_.is_leader()
      || !core_.configurations().current().is_only_voter(parts_.options.self))
    return;
  log_->warn("partition {}: the log has lost the entries after {}. It continues after {} with the state machine's data",
             partition_.value(), last.value(), at.value());
  auto state = delivery_.state();
  state.commit({at, {}, {}, entry_kind::noop, {}, {}});
  compaction_state_.reset();
  installed_state_ = state_snapshot{at, state.encode()};
  delivery_.installed(std::move(state));
  compaction_.installed(at, delivery_.state().checkpoint());
  step_within(jump_input{});
}

/// True for another cluster than that of this node, and of its log before a recovery.
bool partition_impl::is_foreign(std::uint64_t cluster) const {
  return cluster != 0 && parts_.cluster != 0 && cluster != parts_.cluster
         && std::ranges::find(parts_.former_clusters, cluster) == parts_.former_clusters.end();
}

/// Continues partition 0 without its state machine.
void partition_impl::machine_lacks() {
  delivers_ = true;
  halt_machine(
    halt_cause::lacking,
    "the state machine of this node lacks compacted entries of partition 0, and no member could export them. It "
    "receives no further entries of partition 0; use other partitions for the application's data, or a "
    "full_state_machine on all nodes. When the members export, start this node again with empty directories");
}

// -- export -------------------------------------------------------------------------------------------------------

void partition_impl::serve_snapshots(raft_output& out) {
  close_snapshots(out.snapshot_closed);
  for (const auto& wanted : out.snapshot_reads) {
    if (wanted.session != core_.snapshots_sent().session_of(wanted.peer))
      continue; // it has ended since
    if (exports()) {
      turns_.ask(wanted);
      continue;
    }
    log_->warn("partition {}: {} needs compacted entries, and the state machine does not export its state. The node "
               "stays behind: use a full_state_machine",
               partition_.value(), parts_.links->short_name(wanted.peer));
    step_within(snapshot_unavailable_input{wanted.peer, wanted.session});
  }
  for (auto& received : out.snapshot_writes) {
    if (received.offset == 0)
      abort_import(); // a new session replaces the previous one
    import_part_ = std::move(received);
  }
  continue_exports();
  continue_import();
  if (may_push())
    ++inputs_; // the entries waited for an export that has ended
}

void partition_impl::continue_exports() {
  for (const auto& wanted : turns_.take_reads()) {
    if (wanted.offset == 0) {
      parts_.counters->snapshots_sent.add();
      export_failed_ = false;
      watch_.snapshot_begun(wanted.peer);
    }
    export_.read(wanted);
  }
  // An export begins when the state machine has applied exactly the entries in the library's state.
  auto at = settled();
  auto rests = exports_alone() || (delivers_ && delivery_.rests());
  if (rests)
    begin_copies(at);
  if (export_.wants_begin() && rests && !core_.log().splits_proposal(at)) {
    auto state = delivery_.state();
    state.set_lacks(exports_alone() && state.last_delivered() ? at : log_index{});
    export_.begin(at, state.encode());
    note_begun_copies(state.milliseconds());
  }
  for (const auto& question : export_.take_questions())
    ask_machine(question);
  for (auto& chunk : export_.take_chunks())
    if (!chunk.peer)
      give_part(std::move(chunk));
    else if (auto pause = turns_.offer(std::move(chunk), now()); pause > duration{0})
      delayed_send(this, std::chrono::ceil<std::chrono::milliseconds>(pause), snapshot_turn{});
  for (auto& part : turns_.take_parts(now())) {
    if (part.last)
      watch_.snapshot_sent(part.peer, part.index, part.offset + part.data.size());
    step_within(std::move(part));
  }
  for (const auto& failure : export_.take_failures())
    failure.peer ? step_within(failure) : fail_copy(failure.session);
}

void partition_impl::ask_machine(const snapshot_export::question& question) {
  auto peer = question.peer;
  auto session = question.session;
  if (!parts_.machine.full || (question.cursor.empty() && exports_alone()))
    return export_.answered(peer, session, {{}, {}, true});
  auto answered = [=, this](const state_chunk& chunk) {
    if (!works())
      return;
    export_.answered(peer, session, {chunk.data, chunk.cursor, chunk.last});
    continue_exports();
    stepped(0);
  };
  auto refused = [=, this](const caf::error& reason) {
    if (!works())
      return;
    log_->warn("partition {}: the state machine does not export its state for {}: {}", partition_.value(),
               peer ? parts_.links->short_name(peer) : "a copy", text_of(reason));
    export_failed_ = export_failed_ || peer;
    if (peer)
      watch_.note_problem(peer, "the leader's state machine has refused to export its state: " + text_of(reason));
    export_.failed(peer, session);
    continue_exports();
    stepped(0);
  };
  export_state next{partition_, session, question.index, question.cursor, question.bytes_max};
  ask<state_chunk>(parts_.machine.full, std::move(next), answered, refused);
}

void partition_impl::close_snapshots(const std::vector<snapshot_close>& closed) {
  for (const auto& [peer, session] : closed) {
    if (!peer) {
      if (session == import_.session() || (import_part_ && session == import_part_->session))
        abort_import();
      continue;
    }
    auto has_begun = export_.close(peer, session);
    if (has_begun)
      tell_machine(end_export{partition_, session});
    if (has_begun && core_.needs_snapshot(peer))
      watch_.snapshot_lost(peer);
    turns_.close(peer, session); // the next export begins after the end of this one
  }
}

void partition_impl::watch_snapshots() {
  if (core_.snapshots_sent().size() == 0)
    return;
  for (auto peer : core_.snapshots_sent().peers())
    turns_.set_answers(peer, !watch_.is_away(core_, peer, now()));
  continue_exports();
}

/// A partition that has stopped holds nothing in its state machine, and no share of the node's limits.
void partition_impl::end_transfers() {
  end_range_export();
  for (auto session : export_.close_all())
    tell_machine(end_export{partition_, session});
  abort_import();
  turns_.close_all();
  tail_.choose({}, compaction_.sizes(), {}, false);
}

void partition_impl::note_snapshot_reply(node_id peer, const snapshot_reply& reply) {
  if (reply.answer == snapshot_answer::refused && core_.needs_snapshot(peer))
    watch_.note_problem(peer, "it has refused the last snapshot; its own log has the reason");
}

void partition_impl::note_heartbeat(const heartbeat& beat) {
  watch_.note_unneeded(beat.unneeded);
  auto required = beat.snapshot_required;
  if (required && !snapshot_required_)
    log_->error(
      "partition {}: the leader has compacted entries that this replica needs, and its state machine does "
      "not export its state. The replica stays behind: use a full_state_machine on all nodes, or see the error "
      "of the export in the leader's log",
      partition_.value());
  snapshot_required_ = required;
}

void partition_impl::describe_snapshot(node_id peer, peer_status& result) {
  if (!core_.needs_snapshot(peer))
    return;
  const auto& sessions = core_.snapshots_sent();
  if (turns_.waits(peer)
      || (sessions.session_of(peer) == 0 && sessions.size() >= parts_.options.snapshots.sessions_max))
    result.problem = "its snapshot waits for others: the leader's node sends at most snapshot_sessions_max ("
                     + std::to_string(parts_.options.snapshots.sessions_max) + ") at a time";
  else if (!exports())
    result.problem = "it needs compacted entries, but the leader's state machine does not export its state";
  auto sent = export_.sent_to(peer);
  result.snapshot_bytes = sent.value_or(0);
  if (withholds_snapshots() && result.snapshot_bytes == 0)
    result.snapshot = snapshot_progress::snapshot_required;
  else
    result.snapshot = sent ? snapshot_progress::sending : snapshot_progress::waiting;
}

// -- import -------------------------------------------------------------------------------------------------------

/// Gives the waiting part to the state machine when it is ready for it.
void partition_impl::continue_import() {
  if (!import_part_)
    return;
  // The last part waits until all committed entries are applied. No entries follow until the import has ended.
  auto waits = !halt_ && (!delivers_ || delivery_.waiting() > 0);
  if (given_part_ || (import_part_->last && (waits || !undelivered_.empty())))
    return;
  auto received = std::move(*import_part_);
  import_part_.reset();
  if (!exports())
    return refuse_import(received.session, "the state machine does not import");
  auto decision = import_.take(received);
  auto end = received.offset + received.data.size();
  if (decision.what == snapshot_import::outcome::passed)
    return pass_on(std::move(decision.to_machine), end);
  if (decision.what == snapshot_import::outcome::refused)
    return refuse_import(received.session, "its format is invalid");
  step_within(snapshot_stored_input{received.session, end});
}

void partition_impl::pass_on(snapshot_import::part part, std::uint64_t end) {
  auto session = import_.session();
  auto needs_state = part.last || !partition_;
  auto state = needs_state ? decode_state({import_.index(), import_.state()}) : std::nullopt;
  if (needs_state && !state)
    return refuse_import(session, "the library's state in it is invalid");
  given_part_ = given_part{session, end, part.last};
  auto is_gone = halt_ && (halt_->cause == halt_cause::ended || halt_->cause == halt_cause::silent);
  auto takes_part = parts_.machine.full && !is_gone && state && state->last_delivered() && !state->lacks();
  imports_alone_ = !partition_ && (imports_alone_ || !takes_part);
  if (imports_alone_ || !parts_.machine.full)
    return on_import_result({imports_alone_ || part.data.empty(), "the state machine does not import"});
  auto is_awaited = [=, this] { return given_part_ && given_part_->session == session && given_part_->end == end; };
  auto answered = [=, this](const import_result& reply) {
    if (is_awaited())
      on_import_result(reply);
  };
  auto refused = [=, this](const caf::error& reason) {
    if (is_awaited())
      on_import_result({false, text_of(reason)});
  };
  import_state next{partition_, session, import_.index(), part.offset, std::move(part.data), part.last};
  ask<import_result>(parts_.machine.full, std::move(next), answered, refused);
}

void partition_impl::on_import_result(const import_result& reply) {
  auto part = *std::exchange(given_part_, std::nullopt);
  if (!works() || import_.session() != part.session)
    return;
  imports_alone_ = imports_alone_ || (!reply.ok && !partition_); // the cluster needs the map and the roster in any case
  if (!reply.ok && !imports_alone_)
    refuse_import(part.session, reply.reason);
  else if (!part.last)
    step_within(snapshot_stored_input{part.session, part.end});
  else
    finish_import();
  stepped(0);
}

void partition_impl::finish_import() {
  auto session = import_.session();
  auto state = *decode_state({import_.index(), import_.state()}); // `pass_on` has checked it
  if (imports_alone_ && state.last_delivered())
    state.set_lacks(state.index());
  if (imports_alone_)
    tell_machine(kommander::abort_import{partition_, session});
  import_.close();
  parts_.counters->snapshots_installed.add();
  compaction_state_.reset(); // its index is below the new boundary
  installed_state_ = state_snapshot{state.index(), state.encode()};
  delivery_.installed(std::move(state));
  pass_copies(installed_state_->index);
  publish_map();
  compaction_.installed(installed_state_->index, delivery_.state().checkpoint());
  observe_state();
  log_->info("partition {}: installed the leader's snapshot as of index {}", partition_.value(),
             installed_state_->index.value());
  step_within(snapshot_imported_input{session, true});
  if (!std::exchange(imports_alone_, false))
    halt_.reset(); // the snapshot covers the entry at which the state machine had stopped
  if (delivery_.state().lacks())
    return machine_lacks();
  after_delivery();
}

void partition_impl::refuse_import(snapshot_session session, const std::string& why) {
  log_->warn("partition {}: a snapshot was not installed: {}", partition_.value(), why);
  if (import_.session() == session)
    abort_import();
  step_within(snapshot_imported_input{session, false});
}

void partition_impl::abort_import() {
  if (import_.reached_machine())
    tell_machine(kommander::abort_import{partition_, import_.session()});
  import_.close();
  import_part_.reset();
  given_part_.reset();
  imports_alone_ = false;
}

} // namespace kommander
