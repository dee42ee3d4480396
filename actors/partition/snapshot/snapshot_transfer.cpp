#include "actors/partition/snapshot/snapshot_transfer.hpp"

#include <algorithm>

namespace kommander {

namespace {

/// Session id for the import from a restored log.
constexpr std::uint64_t restored_session = (std::uint64_t{1} << 62) - 1;

constexpr auto untrusted_state_reason =
  "the leader's own reseed has not ended, so it sends its state to no replica. Transfer the "
  "leadership, and retry that reseed. If its state is correct, restart the leader's node";

} // namespace

snapshot_transfer::snapshot_transfer(local_replica& replica, replica_owner& owner, machine_driver& machine,
                                     log_compactor& compactor, copy_service& copies, snapshot_export& exports,
                                     replica_monitor& watch, const partition_parts& parts,
                                     std::function<void(time_span)> set_timer)
  : replica_{replica},
    owner_{owner},
    machine_{machine},
    compactor_{compactor},
    copies_{copies},
    exports_{exports},
    monitor_{watch},
    counters_{*parts.counters},
    set_timer_{std::move(set_timer)},
    scheduler_{parts.snapshots, !replica.id, // all other partitions wait for the map
               [self = caf::weak_actor_ptr{replica.actor.ctrl()}] {
                 if (auto alive = caf::actor_cast<caf::strong_actor_ptr>(self))
                   caf::anon_send(caf::actor_cast<partition_actor>(alive), resume_snapshots{});
               }} {}

void snapshot_transfer::serve(raft_output& out) {
  for (const auto& [peer, session] : out.snapshot_closed)
    close(peer, session);
  for (const auto& read : out.snapshot_reads) {
    if (read.session != replica_.core().snapshots_sent().session_of(read.peer))
      continue; // the session has since been closed
    if (replica_.id && machine_.is_state_untrusted) {
      replica_.log.warn("{}: {} needs a snapshot, but {}", replica_.name(), replica_.links.short_name(read.peer),
                        untrusted_state_reason);
      replica_.step(snapshot_unavailable_input{read.peer, read.session});
      continue;
    }
    if (machine_.exports()) {
      auto map = replica_.links.map();
      scheduler_.enqueue(read, map && map->roster.is_read_only(read.peer));
      continue;
    }
    replica_.log.warn("{}: {} needs compacted entries, and the state machine does not export its state. The node "
                      "stays behind: use a full_state_machine",
                      replica_.name(), replica_.links.short_name(read.peer));
    replica_.step(snapshot_unavailable_input{read.peer, read.session});
  }
  for (auto& received : out.snapshot_writes) {
    if (received.offset == 0)
      end_import();                                                      // a new session replaces the previous one
    if (received.session == replica_.core().incoming_snapshot_session()) // otherwise it has since been closed
      received_parts_.push_back(std::move(received));
  }
  continue_exports();
}

void snapshot_transfer::close(raft_id peer, snapshot_session session) {
  if (!peer) {
    if (session == import_.session() || (!received_parts_.empty() && session == received_parts_.front().session))
      end_import();
    return;
  }
  auto has_begun = exports_.close(peer, session);
  if (has_begun)
    machine_.tell(end_export{replica_.id, session});
  if (has_begun && replica_.core().needs_snapshot(peer))
    monitor_.on_snapshot_aborted(peer);
  scheduler_.close(peer, session); // last, so that the next export starts after this one has ended
}

void snapshot_transfer::end_all() {
  for (auto session : exports_.close_all())
    machine_.tell(end_export{replica_.id, session});
  end_import();
  scheduler_.close_all();
}

// -- export -------------------------------------------------------------------------------------------------------

void snapshot_transfer::continue_exports() {
  for (const auto& read : scheduler_.take_reads()) {
    if (read.offset == 0) {
      counters_.snapshots_sent.add();
      export_failed_ = false;
      monitor_.on_snapshot_started(read.peer);
    }
    exports_.read(read);
  }
  if (const auto* record = compactor_.record_before_kept_entries();
      record != nullptr && record->index && exports_.has_unstarted_export()) {
    exports_.begin(record->index, record->data, /*skips_copies=*/true);
    replica_.schedule_flush(); // entries may have waited for this
  }
  // An export starts when the state machine has applied exactly the entries in the replicated state.
  auto at = machine_.settled();
  auto is_idle = machine_.exports_metadata_only() || (machine_.is_delivering() && machine_.delivery.is_idle());
  if (is_idle)
    copies_.begin(at);
  if (exports_.has_unstarted_export() && is_idle && !replica_.core().log().splits_proposal(at)) {
    auto state = machine_.state();
    state.set_missing_up_to(machine_.exports_metadata_only() && state.last_delivered() ? at : log_index{});
    exports_.begin(at, state.encode());
    copies_.on_state_captured(state.milliseconds());
    replica_.schedule_flush(); // entries may have waited for this
  }
  for (const auto& request : exports_.take_requests())
    request_export(request);
  for (auto& chunk : exports_.take_chunks())
    if (!chunk.peer)
      copies_.deliver_part(std::move(chunk));
    else if (auto delay = scheduler_.offer(std::move(chunk), replica_.now()); delay > time_span{0})
      set_timer_(delay);
  if (!is_export_ahead_of_core()) {
    for (auto& part : scheduler_.take_parts(replica_.now())) {
      if (part.last)
        monitor_.snapshot_sent(part.peer, part.index, part.offset + part.data.size());
      replica_.step(snapshot_time_input{replica_.now()});
      replica_.step(std::move(part));
    }
  }
  for (const auto& lost : exports_.take_failures())
    lost.peer ? replica_.step(lost) : copies_.fail_part(lost.session);
}

/// The core learns what is applied a little later, and on a new leader only after a poll of the clocks. It would take a
/// chunk beyond that for a faulty export, and fail the session.
bool snapshot_transfer::is_export_ahead_of_core() const {
  const auto& core = replica_.core();
  return std::ranges::any_of(core.snapshots_sent().peers(), [&](raft_id peer) {
    return exports_.index_for(peer).value_or(log_index{}) > core.applied_index();
  });
}

void snapshot_transfer::request_export(const snapshot_export::machine_request& request) {
  auto peer = request.peer;
  auto session = request.session;
  if (!machine_.handles.full || (request.cursor.empty() && machine_.exports_metadata_only()))
    return exports_.on_response(peer, session, {{}, {}, true});
  auto on_response = [=, this](const state_chunk& chunk) {
    if (!replica_.is_running())
      return;
    if (!peer)
      copies_.add_digest(session, chunk.digest);
    exports_.on_response(peer, session, {chunk.data, chunk.cursor, chunk.last});
    continue_exports();
  };
  auto on_error = [=, this](const caf::error& reason) {
    if (!replica_.is_running())
      return;
    auto cause = machine_.text_of(reason);
    replica_.log.warn("{}: the state machine does not export its state for {}: {}", replica_.name(),
                      peer ? replica_.links.short_name(peer) : "a copy", cause);
    export_failed_ = export_failed_ || peer;
    if (peer)
      monitor_.record_problem(peer, "the leader's state machine failed to export its state: " + cause);
    exports_.failed(peer, session);
    continue_exports();
  };
  export_state next{replica_.id, session, request.index, request.cursor, request.bytes_max};
  machine_.ask<state_chunk>(machine_.handles.full, std::move(next), on_response, on_error);
}

void snapshot_transfer::watch_peers() {
  const auto& core = replica_.core();
  if (core.snapshots_sent().size() == 0)
    return;
  for (auto peer : core.snapshots_sent().peers())
    scheduler_.set_responsive(peer, !monitor_.is_unresponsive(core, peer, replica_.now()));
  continue_exports();
}

bool snapshot_transfer::cannot_export() const {
  return !machine_.exports() || export_failed_ || (replica_.id && machine_.is_state_untrusted)
         || (replica_.id && machine_.halted_by(halt_cause::thrown) && !machine_.seeks_successor());
}

void snapshot_transfer::describe(raft_id peer, peer_status& result) const {
  const auto& core = replica_.core();
  if (!core.needs_snapshot(peer))
    return;
  auto sessions_max = core.options().snapshot_sessions_max;
  if (scheduler_.waits(peer)
      || (core.snapshots_sent().session_of(peer) == 0 && core.snapshots_sent().size() >= sessions_max))
    result.problem = "its snapshot waits for others: the leader's node sends at most snapshot_sessions_max ("
                     + std::to_string(sessions_max) + ") at a time";
  else if (replica_.id && machine_.is_state_untrusted)
    result.problem = untrusted_state_reason;
  else if (!machine_.exports())
    result.problem = "it needs compacted entries, but the leader's state machine does not export its state";
  auto sent = exports_.sent_to(peer);
  result.snapshot_bytes = sent.value_or(0);
  if (cannot_export() && result.snapshot_bytes == 0)
    result.snapshot = snapshot_progress::snapshot_required;
  else
    result.snapshot = sent ? snapshot_progress::sending : snapshot_progress::waiting;
}

// -- import -------------------------------------------------------------------------------------------------------

void snapshot_transfer::continue_import(bool entries_wait) {
  // The last part waits until all committed entries are applied. No entries follow until the import has ended.
  auto waits = !machine_.halted() && (!machine_.is_delivering() || machine_.delivery.waiting() > 0);
  if (received_parts_.empty() || inflight_ || (received_parts_.front().last && (waits || entries_wait)))
    return;
  auto received = received_parts_.front();
  received_parts_.pop_front();
  if (!machine_.exports())
    return reject_import(received.session, "the state machine does not import");
  auto decision = import_.take(received);
  auto end = received.offset + received.data.size();
  if (decision.what == snapshot_import::outcome::forwarded)
    return import_part(std::move(decision.to_machine), end);
  if (decision.what == snapshot_import::outcome::rejected)
    return reject_import(received.session, "its format is invalid");
  replica_.step(snapshot_stored_input{received.session, end});
}

/// Empty if the snapshot's replicated state is invalid.
std::optional<replicated_state> snapshot_transfer::imported_state() const {
  auto found = replicated_state::decode(import_.state());
  if (found && found->index() != import_.index())
    found.reset();
  return found;
}

void snapshot_transfer::import_part(snapshot_import::part part, std::uint64_t end) {
  const auto& machine = machine_.handles.full;
  auto session = import_.session();
  auto needs_state = part.last || part.offset == 0 || !replica_.id;
  auto state = needs_state ? imported_state() : std::nullopt;
  if (needs_state && !state)
    return reject_import(session, "its replicated state is invalid");
  if (state && !machine_.check_version(state->machine_version()))
    return;
  if (part.last
      && !replica_.expect(state->index() >= machine_.state().index(), "a snapshot would undo applied entries"))
    return;
  inflight_ = inflight_part{session, end, part.last};
  machine_.importing_machine_version = part.last ? state->machine_version() : 0;
  auto is_gone = machine_.halted_by(halt_cause::ended) || machine_.halted_by(halt_cause::silent);
  auto takes_part = machine && !is_gone && state && state->last_delivered() && !state->missing_up_to();
  metadata_only_ = !replica_.id && (metadata_only_ || !takes_part);
  if (metadata_only_ && state->last_delivered() && replica_.core().wants_snapshot())
    return reject_import(session, is_gone ? machine_.halted()->reason : "the leader lacks the state machine's data");
  if (metadata_only_ || !machine)
    return on_import_result({metadata_only_ || part.data.empty(), "the state machine does not import"});
  auto on_response = [=, this](const import_result& reply) {
    if (inflight_ && inflight_->session == session && inflight_->end == end)
      on_import_result(reply);
  };
  auto on_error = [=, this](const caf::error& reason) {
    if (auto thrown = cafx::exception_message(reason)) // even if the session has ended meanwhile
      machine_.halt_for_broken_import(thrown);
    on_response({false, machine_.text_of(reason)});
  };
  import_state next{replica_.id, session, import_.index(), part.offset, std::move(part.data), part.last};
  machine_.ask<import_result>(machine, std::move(next), on_response, on_error);
}

void snapshot_transfer::watch_import() {
  if (replica_.core().wants_snapshot() && !received_parts_.empty() && !inflight_ && machine_.blocks_import())
    reject_import(received_parts_.front().session, "the state machine does not respond");
}

void snapshot_transfer::on_halt() {
  if (inflight_ && machine_.halted_by(halt_cause::silent))
    on_import_result({false, machine_.halted()->reason});
}

void snapshot_transfer::on_import_result(const import_result& reply) {
  auto part = *std::exchange(inflight_, std::nullopt);
  machine_.importing_machine_version = 0;
  if (!replica_.is_running() || import_.session() != part.session)
    return;
  if (reply.ok && part.last)
    machine_.update_size(reply);
  if (!reply.ok && !replica_.id && !replica_.core().wants_snapshot())
    metadata_only_ = true; // the cluster needs the map and the roster in any case
  if (!reply.ok && !metadata_only_)
    reject_import(part.session, reply.reason);
  else if (!part.last)
    replica_.step(snapshot_stored_input{part.session, part.end});
  else
    finish_import();
}

void snapshot_transfer::finish_import() {
  auto session = import_.session();
  auto state = *imported_state(); // `import_part` has checked it
  auto at = state.index();
  if (metadata_only_ && state.last_delivered())
    state.set_missing_up_to(at);
  if (metadata_only_)
    machine_.tell(abort_import{replica_.id, session});
  import_.close();
  counters_.snapshots_installed.add();
  compactor_.install(std::move(state));
  copies_.fail_before(at);
  machine_.publish_map();
  machine_.sync_clocks_from_state();
  replica_.log.info("{}: installed the leader's snapshot as of index {}", replica_.name(), at.value());
  replica_.step(snapshot_imported_input{session, true});
  machine_.end_rebuild();
  if (!std::exchange(metadata_only_, false)) {
    machine_.end_broken_import();
    machine_.resume(); // the snapshot covers the entry that halted the state machine
    machine_.begin_delivery();
  }
  machine_.state().missing_up_to() ? machine_.halt_for_missing_entries() : owner_.after_delivery();
}

void snapshot_transfer::reject_import(snapshot_session session, const std::string& cause) {
  replica_.log.warn("{}: a snapshot was not installed: {}", replica_.name(), cause);
  rejection_ = cause.empty() ? "the state machine has rejected it" : cause;
  close(raft_id{}, session);
  replica_.step(snapshot_imported_input{session, false});
}

void snapshot_transfer::end_import() {
  if (import_.reached_machine())
    machine_.tell(abort_import{replica_.id, import_.session()});
  import_.close();
  received_parts_ = {};
  inflight_.reset();
  machine_.importing_machine_version = 0;
  metadata_only_ = false;
}

void snapshot_transfer::deliver_restored(restored_part part) {
  auto reject = [this](const std::string& cause) { // the entries after the restored state mean nothing without it
    if (replica_.is_running())
      machine_.halt_or_fail(halt_cause::missing_entries, machine_.name()
                                                           + " does not import the state of the backup: " + cause
                                                           + ". Start the node with a state machine that imports it");
  };
  // The leader's snapshot replaces the whole state, but its transfer may still break off.
  if (!received_parts_.empty() || import_.session() != 0)
    return machine_.halt_for_skipped_backup();
  if (part.offset == 0)
    restored_bytes_ = 0;
  if (!machine_.handles.full)
    return reject("it is not a full_state_machine: use the state machine that has made the backup");
  if (part.offset != restored_bytes_)
    return reject("a part is missing");
  restored_bytes_ += part.data.size();
  auto on_response = [=, this](const import_result& reply) {
    reply.ok ? machine_.on_applied({{}, {}, {}, reply.state_bytes, reply.middle}) : reject(reply.reason);
  };
  auto on_error = [=, this](const caf::error& reason) { reject(machine_.text_of(reason)); };
  import_state next{replica_.id, restored_session, part.index, part.offset, std::move(part.data), part.last};
  machine_.ask<import_result>(machine_.handles.full, std::move(next), on_response, on_error);
}

} // namespace kommander
