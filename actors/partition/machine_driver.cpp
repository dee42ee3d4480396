#include "actors/partition/machine_driver.hpp"

#include <algorithm>
#include <span>

#include "actors/replicated/roster_steps.hpp"
#include "kommander/detail/store_health.hpp"

namespace kommander {

namespace {

/// Partition 0 commits without its state machine while less than this waits for it.
constexpr std::uint64_t ahead_bytes_max = std::uint64_t{1} << 20;

/// Maximum size of the entries that wait in memory for a stopped state machine.
constexpr std::uint64_t kept_bytes_max = std::uint64_t{64} << 20;

/// Maximum bytes of an exception's text. It may quote a whole payload.
constexpr std::size_t quoted_bytes_max = 1024;

/// Pause between transfers of leadership. It grows, because all replicas may have stopped at the same entry.
constexpr time_span handover_pause_min = std::chrono::seconds{10};
constexpr time_span handover_pause_max = std::chrono::minutes{10};

/// The recovery has already checked that the kept state is valid.
replicated_state kept_state_of(const partition_parts& parts) {
  const auto& kept = parts.recovered.kept;
  if (auto found = kept ? replicated_state::decode(kept->data) : std::nullopt)
    return std::move(*found);
  auto birth = parts.birth;
  birth.id = parts.options.partition; // the birth is empty if no keys lead to the partition
  return replicated_state{{}, birth};
}

} // namespace

machine_driver::machine_driver(local_replica& replica, replica_owner& owner, const partition_parts& parts)
  : handles{parts.machine},
    delivery{kept_state_of(parts), parts.recovered.commit, parts.recovered.last, parts.machine.version},
    replica_{replica},
    owner_{owner},
    apply_times_{parts.counters->applies},
    watch_{parts.machine_stall_timeout, replica.now()},
    reopen_{replica.id, parts.cluster, parts.disk->reserve_bytes} {
  if (handles.store) {
    store_epoch_ = handles.store->epoch();
    handles.store->set_complete(replica_.id, store_epoch_, false);
  }
  observe_state();
}

void machine_driver::send_question(const caf::strong_actor_ptr& machine, caf::message question,
                                   cafx::answer_handler answered) {
  if (open_questions_++ == 0)
    answered_at_ = replica_.now();
  auto take = [this, pass = std::move(answered)](cafx::message_content* content, const caf::error& reason) {
    --open_questions_;
    answered_at_ = replica_.now();
    check_store();
    auto is_back = halted_by(halt_cause::silent) && replica_.works() && !delivery.has_given_up();
    if (is_back) {
      replica_.log.info("{}: the state machine answers again", replica_.name());
      resume();
    }
    pass(content, reason);
    if (is_back) // entries have waited, whatever the question was
      owner_.after_delivery();
  };
  detail::send_request(replica_.actor, machine, std::move(question), std::move(take));
}

std::optional<time_span> machine_driver::silent_for() const {
  return open_questions_ > 0 ? std::optional{replica_.now() - answered_at_} : std::nullopt;
}

std::string machine_driver::text_of(const caf::error& reason) const {
  auto thrown = cafx::thrown_text(reason);
  return thrown ? "it has thrown: " + *thrown : cafx::describe(replica_.actor.system(), reason);
}

// -- entries --------------------------------------------------------------------------------------------------------

void machine_driver::note_committed(const std::vector<entry>& committed, std::uint64_t weight) {
  if (halt_ && !replica_.core().is_leader() && std::ranges::count(committed, entry_kind::command, &entry::kind) > 0)
    note_successor();
  ahead_bytes_ = delivery.waiting() > 0 ? ahead_bytes_ + weight : weight;
  if (halt_ && ahead_bytes_ > kept_bytes_max)
    delivery.give_up(); // the entries remain in the log
}

std::optional<entry> machine_driver::deliver_next() {
  auto batch = delivers_ && !halt_ ? delivery.next() : std::nullopt;
  if (!batch)
    return std::nullopt;
  delivered_at_ = replica_.now();
  auto is_control = batch->entries.front().kind == entry_kind::control;
  outstanding_type_ = is_control ? "drop_range" : batch->entries.front().type; // no other step ends in `on_thrown`
  if (is_control)
    return std::move(batch->entries.front());
  ask<applied>(
    handles.plain, apply_entries{replica_.id, std::move(batch->entries), batch->restore, results_kept, batch->version},
    [this](const applied& reply) { on_applied(reply); }, [this](const caf::error& reason) { on_apply_error(reason); });
  return std::nullopt;
}

void machine_driver::on_applied(const applied& reply) {
  if (reply.stop)
    return on_stopped(reply);
  if (replica_.is_stopping() && replica_.failure().empty()) {
    delivery.answered(reply.results);
    return owner_.continue_stop();
  }
  if (!replica_.works())
    return;
  apply_times_.note(since_delivery());
  if (reply.state_bytes != 0 || delivery.sent_step()) // after a step, the former size describes other keys
    take_size(reply);
  report_refusals(reply);
  delivery.answered(reply.results);
  owner_.on_applied(reply);
}

/// The entries before the exception count as applied. The error then names one entry.
void machine_driver::on_stopped(const applied& reply) {
  const auto& rest = reply.stop->rest;
  auto is_end = !rest.empty() && rest.front().index > delivery.handled() // a snapshot may have come since
                && rest.size() <= delivery.sent().size()
                && std::ranges::equal(rest, delivery.sent().last(rest.size()), {}, &entry::index, &sent_entry::index);
  if (is_end && replica_.failure().empty()) {
    report_refusals(reply);
    delivery.stopped(rest, reply.results);
    outstanding_type_ = rest.front().type;
  }
  on_apply_error(
    cafx::exception_answer(reply.stop->thrown ? reply.stop->thrown : std::make_exception_ptr(std::bad_exception{})));
}

void machine_driver::on_apply_error(const caf::error& reason) {
  if (replica_.is_stopping()) { // the next start delivers the entries again
    abandon();
    return owner_.continue_stop();
  }
  if (!replica_.works())
    return;
  if (reason == caf::sec::request_receiver_down)
    return on_ended({});
  if (has_lost_state()) // no entry is at fault
    return;
  if (auto thrown = cafx::thrown_text(reason))
    return on_thrown(*thrown);
  // A refusal of the whole message would make replicas differ, because each has other entries in its messages.
  if (!delivery.sent_step())
    return on_thrown("it has answered with the error " + text_of(reason));
  auto index = delivery.sent().front().index;
  replica_.log.error("{}: the state machine refused entry {}: {}", replica_.name(), index.value(), text_of(reason));
  replica_.tell(replication_error{replica_.id, index, text_of(reason)});
  delivery.answered();
  owner_.after_delivery();
}

void machine_driver::report_refusals(const applied& reply) {
  for (const auto& each : reply.results)
    if (each.refused)
      replica_.tell(replication_error{replica_.id, each.index, std::string{each.answer.view()}});
}

log_index machine_driver::settled() const noexcept {
  auto goes_ahead = halt_ || (!replica_.id && ahead_bytes_ <= ahead_bytes_max);
  return goes_ahead ? std::max(state().index(), delivery.handled()) : delivery.handled();
}

std::optional<operation_result> machine_driver::refuse_now() const {
  const auto& core = replica_.core();
  if (auto stopped = replica_.refuse_stopped())
    return stopped;
  if (halt_ && core.is_leader())
    return halt_error();
  if (!halt_ && !restored())
    return operation_result{status::restore_in_progress,
                            replica_.name() + " still delivers the entries that were committed before the start"};
  if (core.is_leader() && !core.is_handing_over())
    return std::nullopt;
  auto code = core.is_leader() ? status::transfer_in_progress : status::node_is_not_leader;
  return operation_result{code, replica_.explain(code) + replica_.hint_for(code)};
}

bool machine_driver::check_version(std::uint32_t version) {
  if (version <= handles.version)
    return true;
  replica_.fail(replica_.name() + " cannot continue: this node " + why_machine_too_old(handles.version, version));
  return false;
}

std::optional<std::uint32_t> machine_driver::version_for_query() const {
  auto version = delivery.version_of_machine();
  return imported_version > version ? std::nullopt : version;
}

void machine_driver::publish_map() {
  const auto& map = state().map().map();
  if (replica_.id || map.version <= published_map_)
    return;
  published_map_ = map.version;
  replica_.tell(map_update{std::make_shared<const partition_map>(map)});
}

void machine_driver::observe_state() const {
  replica_.steady.set(state().steady_time(), replica_.now());
  observe_tickets();
}

void machine_driver::observe_tickets() const {
  replica_.ticket_clock.observe({(state().milliseconds() + 1) << hlc_timestamp::counter_bits, 0}, replica_.now());
}

// -- a store that fails ---------------------------------------------------------------------------------------------

void machine_driver::check_store() {
  const auto& store = handles.store;
  if (!store || !replica_.works())
    return;
  auto is_stopped = store->is_stopped();
  auto epoch = store->epoch();
  auto is_replaced = std::exchange(store_epoch_, epoch) != epoch;
  if ((is_stopped || is_replaced) && stored_ != stored_state::failed)
    lose_state(stored_state::failed,
               "the store of this node has failed" + (is_stopped ? ": " + store->describe().failure : ""));
  if (!is_replaced)
    return;
  auto opened = [this, epoch](const durable_state&) {
    if (!replica_.works() || handles.store->is_stopped() || epoch != store_epoch_)
      return;
    stored_ = stored_state::missing;
    replica_.wake();
    if (!state().lacks() && (state().last_delivered() || delivery.is_ahead() || delivery.has_given_up()))
      return;
    end_rebuild(); // the failed store had nothing of this partition
    state().lacks() ? halt_for_lack() : owner_.after_delivery();
  };
  // After an error, the store has failed again.
  ask<durable_state>(handles.full, reopen_, opened, [](const caf::error&) {});
}

/// The replica keeps voting, so a single healthy replica can still lead and send its state.
void machine_driver::lose_state(stored_state next, const std::string& why) {
  stored_ = next;
  is_distrusted = true;
  replica_.step(machine_input{true});
  halt(halt_cause::store_failed, replica_.name() + ": " + why);
}

void machine_driver::begin_rebuild() {
  handles.store->begin_rebuild();
  lose_state(stored_state::missing, "the store of this node lacks compacted entries, and waits for the leader's state");
}

void machine_driver::end_rebuild() {
  is_distrusted = stored_ == stored_state::failed;
  if (!needs_reseed())
    return;
  stored_ = stored_state::restoring;
  exports_under_writes = true; // each store does, but this one may have failed before it could report that
  resume();
  begin_delivery();
  replica_.step(machine_input{watch_.hangs()});
}

void machine_driver::report_complete() {
  if (!handles.store || stored_ != stored_state::restoring || !(restored() || state().lacks()))
    return;
  stored_ = stored_state::complete;
  handles.store->set_complete(replica_.id, store_epoch_, true);
}

status machine_driver::error_status() const {
  const auto& core = replica_.core();
  auto is_unavailable = has_lost_state() || (handles.store && !handles.store->serves(replica_.id));
  return is_unavailable && !core.configurations().current().is_only_voter(core.options().self)
           ? status::restore_in_progress
           : status::errored;
}

operation_result machine_driver::halt_error() const {
  return {error_status(), halt_->reason};
}

// -- a state machine that stops -------------------------------------------------------------------------------------

void machine_driver::halt(halt_cause cause, std::string reason, log_index at) {
  const auto& core = replica_.core();
  if (has_lost_state() && cause != halt_cause::store_failed && cause != halt_cause::ended)
    return;
  replica_.log.error("{}", reason);
  auto ticket = at ? delivery.sent().front().ticket : hlc_timestamp{};
  halt_ = machine_halt{cause, std::move(reason), at, ticket, replica_.now(), handover_pause_min};
  if (cause == halt_cause::refused_import && core.is_leader()) // a rollback follows, which a transfer would only delay
    halt_->next_handover += core.options().proposal_timeout;
  if (core.doubts().awaits_machine()) // partition 0 goes on without its answer
    replica_.step(machine_holds_input{});
  owner_.on_halt();
}

void machine_driver::halt_or_fail(halt_cause cause, std::string reason) {
  if (!has_lost_state() || cause == halt_cause::ended)
    replica_.id ? replica_.fail(std::move(reason)) : halt(cause, std::move(reason));
}

void machine_driver::halt_for_lack() {
  begin_delivery();
  halt(halt_cause::lacking,
       "the state machine of this node lacks compacted entries of partition 0, and no member could export them. It "
       "receives no further entries of partition 0; use other partitions for the application's data, or a "
       "full_state_machine on all nodes. When the members export, take the leader's state"
         + reseed_advice(replica_));
}

void machine_driver::on_ended(const std::string& why) {
  if (replica_.works() && !halted_by(halt_cause::ended))
    halt_or_fail(halt_cause::ended,
                 name() + " has ended" + why + (replica_.id ? "" : ". Partition 0 continues without it"));
}

void machine_driver::on_thrown(const std::string& thrown) {
  auto is_known = delivery.sent().size() == 1;
  auto first = delivery.sent().front().index;
  auto where = is_known ? "entry " + to_string(first) + " (type \"" + outstanding_type_ + "\")"
                        : "one of the entries " + to_string(first) + " to " + to_string(delivery.sent().back().index);
  auto remedy =
    is_known ? "start the node with a corrected state machine, or remove the entry on all nodes with "
               "rollback_proposal and its ticket, or with: kommanderctl log rollback "
                 + to_string(replica_.id) + " " + to_string(delivery.sent().front().ticket)
             : "restart each node with this error: it then delivers the entries one at a time, and names the entry. "
               "A state machine that uses apply_each needs no restart for this";
  auto reason = "the state machine has thrown at " + where + " of " + replica_.name() + ": "
                + thrown.substr(0, quoted_bytes_max)
                + ". It receives no further entries of this partition on this node; " + remedy;
  replica_.tell(replication_error{replica_.id, first, reason});
  halt(halt_cause::thrown, std::move(reason), is_known ? first : log_index{});
}

void machine_driver::check_skips() {
  auto was_applied = delivery.leave_out(replica_.core().configurations().skipped(), replica_.core().commit_index());
  if (was_applied && (replica_.id || !halt_))
    return halt_or_fail(halt_cause::doubted,
                        "entry " + to_string(was_applied) + " of " + replica_.name()
                          + " was removed, but the state machine of this node has applied it. Restart this node; if "
                            "its state machine stores its data, take the leader's state instead"
                          + reseed_advice(replica_));
  if (!halted_by(halt_cause::thrown) || !halt_->entry || !delivery.may_pass())
    return;
  auto which = "entry " + to_string(halt_->entry);
  if (delivery.has_given_up()) { // the next entries are only in the log
    halt_->reason = which + " of " + replica_.name()
                    + " is removed; restart this node, so that its state machine receives the next entries";
    return;
  }
  replica_.log.warn("{}: {} is removed; the state machine continues with the next entry", replica_.name(), which);
  last_skip_ = {halt_->entry, halt_->ticket};
  resume();
  delivery.pass();
}

/// Stops partition 0's state machine if it does not answer. Other partitions wait for theirs, but transfer leadership.
void machine_driver::watch(const std::function<proposal_id()>& new_id) {
  const auto& core = replica_.core();
  if (auto silent = silent_for(); !replica_.id && !halt_ && silent && *silent >= core.options().proposal_timeout) {
    constexpr auto reason = "the state machine of partition 0 does not answer. Partition 0 continues without it";
    replica_.tell(replication_error{replica_.id, delivery.handled() + 1, reason});
    halt(halt_cause::silent, reason);
  }
  // A leader that is not ready would refuse the transfer, and the pause would begin without an offer.
  if (halt_ && core.is_ready() && !core.is_handing_over() && replica_.now() >= halt_->next_handover) {
    halt_->next_handover = replica_.now() + halt_->handover_pause;
    halt_->handover_pause = std::min(2 * halt_->handover_pause, handover_pause_max);
    halt_->handover = new_id();
    replica_.step(transfer_input{halt_->handover, {}});
  }
  auto has_no_work = core.wants_state() && (halt_ || !delivers_ || delivery.waiting() == 0); // a reseed holds it back
  auto due = has_no_work ? core.applied_index() : core.commit_index();
  if (!watch_.look(core.applied_index(), due, replica_.own_time()))
    return;
  if (watch_.hangs()) {
    auto waits = std::chrono::duration_cast<std::chrono::milliseconds>(watch_.waits(replica_.own_time()));
    auto reason = "the state machine has not answered for " + std::to_string(waits.count())
                  + " ms; this node does not lead while the state machine of another node answers";
    replica_.log.warn("{}: {}", replica_.name(), reason);
    replica_.tell(replication_error{replica_.id, core.applied_index() + 1, std::move(reason)});
  } else {
    replica_.log.info("{}: the state machine answers again", replica_.name());
  }
  replica_.step(machine_input{watch_.hangs() || has_lost_state()});
}

bool machine_driver::seeks_successor() const {
  const auto& core = replica_.core();
  return halt_ && core.is_leader() && !core.configurations().current().is_only_voter(core.options().self)
         && (halt_->handover || replica_.now() >= halt_->next_handover);
}

void machine_driver::note_reply(const core_reply& reply) noexcept {
  if (halt_ && halt_->handover == reply.id)
    halt_->handover = {};
}

/// The state machine of another replica works. If this replica leads, now or later, it hands over at once.
void machine_driver::note_successor() {
  halt_->next_handover = replica_.now();
  halt_->handover_pause = handover_pause_min;
}

/// Ends the pause of a leader if a voter with all entries reports a working state machine. Partition 0 has no such reports.
void machine_driver::note_working_voter(raft_id peer, const heartbeat_reply& reply) {
  const auto& core = replica_.core();
  const auto* self = std::get_if<leader>(&core.role());
  if (!halt_ || !replica_.id || reply.machine_hangs || self == nullptr
      || !core.configurations().current().is_voter(peer))
    return;
  if (auto found = self->peers.find(peer);
      found != self->peers.end() && self->hears(found->second) && found->second.match() >= core.commit_index())
    note_successor();
}

} // namespace kommander
