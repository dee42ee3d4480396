#include "actors/partition/snapshot_transfer.hpp"

namespace kommander {

namespace {

/// Session of the import from a restored log.
constexpr std::uint64_t restored_session = (std::uint64_t{1} << 62) - 1;

constexpr auto distrust_text =
  "the leader's own reseed has not ended, so it sends its state to no replica. Transfer the "
  "leadership, and repeat that reseed. If its state is right, restart the leader's node";

} // namespace

snapshot_transfer::snapshot_transfer(local_replica& replica, replica_owner& owner, machine_driver& machine,
                                     log_compactor& compactor, copy_service& copies, snapshot_export& exports,
                                     replica_watch& watch, const partition_parts& parts,
                                     std::function<void(time_span)> remind)
  : replica_{replica},
    owner_{owner},
    machine_{machine},
    compactor_{compactor},
    copies_{copies},
    exports_{exports},
    watch_{watch},
    counters_{*parts.counters},
    remind_{std::move(remind)},
    turns_{parts.snapshots, !replica.id, // all other partitions wait for the map
           [self = caf::weak_actor_ptr{replica.actor.ctrl()}] {
             if (auto alive = caf::actor_cast<caf::strong_actor_ptr>(self))
               caf::anon_send(caf::actor_cast<partition_actor>(alive), snapshot_turn{});
           }} {}

void snapshot_transfer::serve(raft_output& out) {
  for (const auto& [peer, session] : out.snapshot_closed)
    close(peer, session);
  for (const auto& wanted : out.snapshot_reads) {
    if (wanted.session != replica_.core().snapshots_sent().session_of(wanted.peer))
      continue; // it has ended since
    if (replica_.id && machine_.is_distrusted) {
      replica_.log.warn("{}: {} needs a snapshot, but {}", replica_.name(), replica_.links.short_name(wanted.peer),
                        distrust_text);
      replica_.step(snapshot_unavailable_input{wanted.peer, wanted.session});
      continue;
    }
    if (machine_.exports()) {
      auto map = replica_.links.map();
      turns_.ask(wanted, map && map->roster.is_read_only(wanted.peer));
      continue;
    }
    replica_.log.warn("{}: {} needs compacted entries, and the state machine does not export its state. The node "
                      "stays behind: use a full_state_machine",
                      replica_.name(), replica_.links.short_name(wanted.peer));
    replica_.step(snapshot_unavailable_input{wanted.peer, wanted.session});
  }
  for (auto& received : out.snapshot_writes) {
    if (received.offset == 0)
      end_import();                                              // a new session replaces the previous one
    if (received.session == replica_.core().snapshot_received()) // otherwise it has ended since
      received_.push_back(std::move(received));
  }
  continue_exports();
}

void snapshot_transfer::close(raft_id peer, snapshot_session session) {
  if (!peer) {
    if (session == import_.session() || (!received_.empty() && session == received_.front().session))
      end_import();
    return;
  }
  auto has_begun = exports_.close(peer, session);
  if (has_begun)
    machine_.tell(end_export{replica_.id, session});
  if (has_begun && replica_.core().needs_snapshot(peer))
    watch_.snapshot_lost(peer);
  turns_.close(peer, session); // the next export begins after the end of this one
}

void snapshot_transfer::end_all() {
  for (auto session : exports_.close_all())
    machine_.tell(end_export{replica_.id, session});
  end_import();
  turns_.close_all();
}

// -- export -------------------------------------------------------------------------------------------------------

void snapshot_transfer::continue_exports() {
  for (const auto& wanted : turns_.take_reads()) {
    if (wanted.offset == 0) {
      counters_.snapshots_sent.add();
      export_failed_ = false;
      watch_.snapshot_begun(wanted.peer);
    }
    exports_.read(wanted);
  }
  // An export begins when the state machine has applied exactly the entries in the library's state.
  auto at = machine_.settled();
  auto rests = machine_.exports_alone() || (machine_.delivers() && machine_.delivery.rests());
  if (rests)
    copies_.begin(at);
  if (exports_.wants_begin() && rests && !replica_.core().log().splits_proposal(at)) {
    auto state = machine_.state();
    state.set_lacks(machine_.exports_alone() && state.last_delivered() ? at : log_index{});
    exports_.begin(at, state.encode());
    copies_.note_begun(state.milliseconds());
    replica_.flush_soon(); // entries may have waited for this
  }
  for (const auto& question : exports_.take_questions())
    ask_machine(question);
  for (auto& chunk : exports_.take_chunks())
    if (!chunk.peer)
      copies_.give_part(std::move(chunk));
    else if (auto pause = turns_.offer(std::move(chunk), replica_.now()); pause > time_span{0})
      remind_(pause);
  for (auto& part : turns_.take_parts(replica_.now())) {
    if (part.last)
      watch_.snapshot_sent(part.peer, part.index, part.offset + part.data.size());
    replica_.step(snapshot_time_input{replica_.now()});
    replica_.step(std::move(part));
  }
  for (const auto& lost : exports_.take_failures())
    lost.peer ? replica_.step(lost) : copies_.fail_part(lost.session);
}

void snapshot_transfer::ask_machine(const snapshot_export::question& question) {
  auto peer = question.peer;
  auto session = question.session;
  if (!machine_.handles.full || (question.cursor.empty() && machine_.exports_alone()))
    return exports_.answered(peer, session, {{}, {}, true});
  auto answered = [=, this](const state_chunk& chunk) {
    if (!replica_.works())
      return;
    if (!peer)
      copies_.note_digest(session, chunk.digest);
    exports_.answered(peer, session, {chunk.data, chunk.cursor, chunk.last});
    continue_exports();
  };
  auto refused = [=, this](const caf::error& reason) {
    if (!replica_.works())
      return;
    auto why = machine_.text_of(reason);
    replica_.log.warn("{}: the state machine does not export its state for {}: {}", replica_.name(),
                      peer ? replica_.links.short_name(peer) : "a copy", why);
    export_failed_ = export_failed_ || peer;
    if (peer)
      watch_.note_problem(peer, "the leader's state machine has refused to export its state: " + why);
    exports_.failed(peer, session);
    continue_exports();
  };
  export_state next{replica_.id, session, question.index, question.cursor, question.bytes_max};
  machine_.ask<state_chunk>(machine_.handles.full, std::move(next), answered, refused);
}

void snapshot_transfer::watch_peers() {
  const auto& core = replica_.core();
  if (core.snapshots_sent().size() == 0)
    return;
  for (auto peer : core.snapshots_sent().peers())
    turns_.set_answers(peer, !watch_.is_away(core, peer, replica_.now()));
  continue_exports();
}

bool snapshot_transfer::withholds() const {
  return !machine_.exports() || export_failed_ || (replica_.id && machine_.is_distrusted)
         || (replica_.id && machine_.halted_by(halt_cause::thrown) && !machine_.seeks_successor());
}

void snapshot_transfer::describe(raft_id peer, peer_status& result) const {
  const auto& core = replica_.core();
  if (!core.needs_snapshot(peer))
    return;
  auto sessions_max = core.options().snapshot_sessions_max;
  if (turns_.waits(peer)
      || (core.snapshots_sent().session_of(peer) == 0 && core.snapshots_sent().size() >= sessions_max))
    result.problem = "its snapshot waits for others: the leader's node sends at most snapshot_sessions_max ("
                     + std::to_string(sessions_max) + ") at a time";
  else if (replica_.id && machine_.is_distrusted)
    result.problem = distrust_text;
  else if (!machine_.exports())
    result.problem = "it needs compacted entries, but the leader's state machine does not export its state";
  auto sent = exports_.sent_to(peer);
  result.snapshot_bytes = sent.value_or(0);
  if (withholds() && result.snapshot_bytes == 0)
    result.snapshot = snapshot_progress::snapshot_required;
  else
    result.snapshot = sent ? snapshot_progress::sending : snapshot_progress::waiting;
}

// -- import -------------------------------------------------------------------------------------------------------

void snapshot_transfer::continue_import(bool entries_wait) {
  // The last part waits until all committed entries are applied. No entries follow until the import has ended.
  auto waits = !machine_.halted() && (!machine_.delivers() || machine_.delivery.waiting() > 0);
  if (received_.empty() || given_ || (received_.front().last && (waits || entries_wait)))
    return;
  auto received = received_.front();
  received_.pop_front();
  if (!machine_.exports())
    return refuse_import(received.session, "the state machine does not import");
  auto decision = import_.take(received);
  auto end = received.offset + received.data.size();
  if (decision.what == snapshot_import::outcome::passed)
    return pass_on(std::move(decision.to_machine), end);
  if (decision.what == snapshot_import::outcome::refused)
    return refuse_import(received.session, "its format is invalid");
  replica_.step(snapshot_stored_input{received.session, end});
}

/// Returns an empty result if the library's state in the snapshot is invalid.
std::optional<replicated_state> snapshot_transfer::imported_state() const {
  auto found = replicated_state::decode(import_.state());
  if (found && found->index() != import_.index())
    found.reset();
  return found;
}

void snapshot_transfer::pass_on(snapshot_import::part part, std::uint64_t end) {
  const auto& machine = machine_.handles.full;
  auto session = import_.session();
  auto needs_state = part.last || part.offset == 0 || !replica_.id;
  auto state = needs_state ? imported_state() : std::nullopt;
  if (needs_state && !state)
    return refuse_import(session, "the library's state in it is invalid");
  if (state && !machine_.check_version(state->machine_version()))
    return;
  given_ = given_part{session, end, part.last};
  machine_.imported_version = part.last ? state->machine_version() : 0;
  auto is_gone = machine_.halted_by(halt_cause::ended) || machine_.halted_by(halt_cause::silent);
  auto takes_part = machine && !is_gone && state && state->last_delivered() && !state->lacks();
  imports_alone_ = !replica_.id && (imports_alone_ || !takes_part);
  if (imports_alone_ && state->last_delivered() && replica_.core().wants_state())
    return refuse_import(session, is_gone ? machine_.halted()->reason : "the leader lacks the state machine's data");
  if (imports_alone_ || !machine)
    return on_import_result({imports_alone_ || part.data.empty(), "the state machine does not import"});
  auto answered = [=, this](const import_result& reply) {
    if (given_ && given_->session == session && given_->end == end)
      on_import_result(reply);
  };
  auto refused = [=, this](const caf::error& reason) { answered({false, machine_.text_of(reason)}); };
  import_state next{replica_.id, session, import_.index(), part.offset, std::move(part.data), part.last};
  machine_.ask<import_result>(machine, std::move(next), answered, refused);
}

void snapshot_transfer::watch_import() {
  if (replica_.core().wants_state() && !received_.empty() && !given_ && machine_.blocks_import())
    refuse_import(received_.front().session, "the state machine does not answer");
}

void snapshot_transfer::on_halt() {
  if (given_ && machine_.halted_by(halt_cause::silent))
    on_import_result({false, machine_.halted()->reason});
}

void snapshot_transfer::on_import_result(const import_result& reply) {
  auto part = *std::exchange(given_, std::nullopt);
  machine_.imported_version = 0;
  if (!replica_.works() || import_.session() != part.session)
    return;
  if (reply.ok && part.last)
    machine_.take_size(reply);
  if (!reply.ok && !replica_.id && !replica_.core().wants_state())
    imports_alone_ = true; // the cluster needs the map and the roster in any case
  if (!reply.ok && !imports_alone_)
    refuse_import(part.session, reply.reason);
  else if (!part.last)
    replica_.step(snapshot_stored_input{part.session, part.end});
  else
    finish_import();
}

void snapshot_transfer::finish_import() {
  auto session = import_.session();
  auto state = *imported_state(); // `pass_on` has checked it
  auto at = state.index();
  if (imports_alone_ && state.last_delivered())
    state.set_lacks(at);
  if (imports_alone_)
    machine_.tell(abort_import{replica_.id, session});
  import_.close();
  counters_.snapshots_installed.add();
  compactor_.install(std::move(state));
  copies_.pass_over(at);
  machine_.publish_map();
  machine_.observe_state();
  replica_.log.info("{}: installed the leader's snapshot as of index {}", replica_.name(), at.value());
  replica_.step(snapshot_imported_input{session, true});
  machine_.end_rebuild();
  if (!std::exchange(imports_alone_, false)) {
    machine_.resume(); // the snapshot covers the entry at which the state machine had stopped
    machine_.begin_delivery();
  }
  machine_.state().lacks() ? machine_.halt_for_lack() : owner_.after_delivery();
}

void snapshot_transfer::refuse_import(snapshot_session session, const std::string& why) {
  replica_.log.warn("{}: a snapshot was not installed: {}", replica_.name(), why);
  refusal_ = why.empty() ? "the state machine has refused it" : why;
  close(raft_id{}, session);
  replica_.step(snapshot_imported_input{session, false});
}

void snapshot_transfer::end_import() {
  if (import_.reached_machine())
    machine_.tell(abort_import{replica_.id, import_.session()});
  import_.close();
  received_ = {};
  given_.reset();
  machine_.imported_version = 0;
  imports_alone_ = false;
}

void snapshot_transfer::deliver_restored(restored_part part) {
  auto refuse = [this](const std::string& why) { // the entries after the restored state mean nothing without it
    if (replica_.works())
      machine_.halt_or_fail(halt_cause::lacking, machine_.name() + " does not import the state of the backup: " + why
                                                   + ". Start the node with a state machine that imports it");
  };
  auto is_replaced = !received_.empty() || import_.session() != 0; // the leader's snapshot replaces the whole state
  if (is_replaced || part.offset == 0)
    restored_bytes_ = 0;
  if (is_replaced)
    return machine_.on_applied({});
  if (!machine_.handles.full)
    return refuse("it is not a full_state_machine: use the state machine that has made the backup");
  if (part.offset != restored_bytes_)
    return refuse("a part is missing");
  restored_bytes_ += part.data.size();
  auto answered = [=, this](const import_result& reply) {
    reply.ok ? machine_.on_applied({{}, {}, {}, reply.state_bytes, reply.middle}) : refuse(reply.reason);
  };
  auto refused = [=, this](const caf::error& reason) { refuse(machine_.text_of(reason)); };
  import_state next{replica_.id, restored_session, part.index, part.offset, std::move(part.data), part.last};
  machine_.ask<import_result>(machine_.handles.full, std::move(next), answered, refused);
}

} // namespace kommander
