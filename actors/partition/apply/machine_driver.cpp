#include "actors/partition/apply/machine_driver.hpp"

#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/replicated/roster_steps.hpp"
#include "kommander/detail/store_health.hpp"

namespace kommander {

namespace {

/// Partition 0 runs ahead of its state machine while the backlog stays within this size.
constexpr std::uint64_t ahead_bytes_max = std::uint64_t{1} << 20;

/// Limit on the entries buffered in memory for a halted state machine.
constexpr std::uint64_t halted_backlog_bytes_max = std::uint64_t{64} << 20;

/// Backoff between leadership transfers. It grows because all replicas may have halted on the same entry.
constexpr time_span transfer_backoff_min = std::chrono::seconds{10};
constexpr time_span transfer_backoff_max = std::chrono::minutes{10};

/// Recovery has already validated the state record.
replicated_state recovered_state_of(const partition_parts& parts) {
  const auto& record = parts.recovered.kept;
  if (auto found = record ? replicated_state::decode(record->data) : std::nullopt)
    return std::move(*found);
  auto initial = parts.initial_config;
  initial.id = parts.options.partition; // the initial configuration is empty if no keys route to the partition
  return replicated_state{{}, initial};
}

} // namespace

machine_driver::machine_driver(local_replica& replica, replica_owner& owner, const partition_parts& parts)
  : handles{parts.machine},
    delivery{recovered_state_of(parts), parts.recovered.commit, parts.recovered.last, parts.machine.version},
    replica_{replica},
    owner_{owner},
    apply_times_{parts.counters->applies},
    stall_detector_{parts.machine_stall_timeout, replica.now()},
    store_{{replica.id, parts.cluster, parts.disk->reserve_bytes}},
    snapshot_work_{*parts.snapshot_requests} {
  if (handles.store) {
    store_.epoch = handles.store->epoch();
    handles.store->set_complete(replica_.id, store_.epoch, /*is_complete=*/false);
  }
  delivery.set_skipped_at_start(replica_.core().configurations().skipped());
  sync_clocks_from_state();
}

void machine_driver::send_to_machine(const caf::strong_actor_ptr& machine, caf::message request,
                                     cafx::response_handler on_response) {
  if (requests_.pending++ == 0)
    requests_.last_response_at = replica_.now();
  auto handler = [this, callback = std::move(on_response)](cafx::message_content* content, const caf::error& reason) {
    --requests_.pending;
    queries_.waiting_since.reset();
    requests_.last_response_at = replica_.now();
    check_store();
    auto has_recovered = halted_by(halt_cause::silent) && replica_.is_running() && !delivery.has_given_up();
    if (halted_by(halt_cause::silent) && replica_.is_running() && delivery.has_given_up())
      replica_.stops.add(replica_.id, curable_stops::cause::process); // the next entries are only in the log
    if (has_recovered) {
      replica_.log.info("{}: the state machine is responding again", replica_.name());
      resume();
    }
    callback(content, reason);
    if (has_recovered) // entries have been waiting, whichever request this was
      owner_.after_delivery();
  };
  detail::send_request(replica_.actor, machine, std::move(request), std::move(handler));
}

std::optional<time_span> machine_driver::silent_for() const {
  return requests_.pending > 0 ? std::optional{replica_.now() - requests_.last_response_at} : std::nullopt;
}

std::string machine_driver::text_of(const caf::error& reason) const {
  auto thrown = cafx::exception_message(reason);
  if (!thrown)
    return cafx::describe(replica_.actor.system(), reason);
  return "it has thrown: " + (cafx::is_thrown_rejection(reason) ? *thrown : quote_exception(*thrown));
}

// -- entries --------------------------------------------------------------------------------------------------------

void machine_driver::on_committed(const std::vector<entry>& committed, std::uint64_t weight) {
  if (halt_ && !replica_.core().is_leader() && std::ranges::contains(committed, entry_kind::command, &entry::kind))
    reset_transfer_backoff();
  unapplied_bytes_ = delivery.waiting() > 0 ? unapplied_bytes_ + weight : weight;
  if (halt_ && unapplied_bytes_ > halted_backlog_bytes_max)
    delivery.give_up(); // the entries remain in the log
}

std::optional<entry> machine_driver::deliver_next() {
  auto batch = delivering_ && !halt_ ? delivery.next() : std::nullopt;
  if (!batch)
    return std::nullopt;
  last_batch_.sent_at = replica_.now();
  auto is_control = batch->entries.front().kind == entry_kind::control;
  last_batch_.type = is_control ? "drop_range" : batch->entries.front().type; // no other step reaches `on_thrown`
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
    delivery.on_applied(reply.results);
    return owner_.continue_stop();
  }
  if (!replica_.is_running())
    return;
  apply_times_.record(time_since_delivery());
  if (reply.state_bytes != 0 || delivery.sent_control()) // after a control entry, the old size covers different keys
    update_size(reply);
  report_rejections(reply);
  delivery.on_applied(reply.results);
  owner_.on_applied(reply);
}

/// The entries before the exception count as applied, so the error can identify a single entry.
void machine_driver::on_stopped(const applied& reply) {
  const auto& rest = reply.stop->rest;
  auto is_end = !rest.empty() && rest.front().index > delivery.handled() // a snapshot may have intervened
                && rest.size() <= delivery.sent().size()
                && std::ranges::equal(rest, delivery.sent().last(rest.size()), {}, &entry::index, &sent_entry::index);
  if (is_end && replica_.failure().empty()) {
    report_rejections(reply);
    delivery.stopped(rest, reply.results);
    last_batch_.type = rest.front().type;
  }
  on_apply_error(
    cafx::exception_response(reply.stop->thrown ? reply.stop->thrown : std::make_exception_ptr(std::bad_exception{})));
}

void machine_driver::on_apply_error(const caf::error& reason) {
  if (replica_.is_stopping()) { // the next start redelivers the entries
    abandon();
    return owner_.continue_stop();
  }
  if (!replica_.is_running())
    return;
  if (reason == caf::sec::request_receiver_down)
    return on_ended({});
  if (has_lost_state()) // no entry is at fault
    return;
  if (auto thrown = cafx::exception_message(reason))
    return on_thrown(quote_exception(*thrown));
  // Rejecting the whole batch would make replicas diverge, because each one batches entries differently.
  if (!delivery.sent_control())
    return on_thrown("it responded with the error " + quote_exception(text_of(reason)));
  auto index = delivery.sent().front().index;
  replica_.log.error("{}: the state machine rejected entry {}: {}", replica_.name(), index.value(), text_of(reason));
  replica_.notify_node(replication_error{replica_.id, index, text_of(reason)});
  delivery.on_applied();
  owner_.after_delivery();
}

void machine_driver::report_rejections(const applied& reply) {
  for (const auto& each : reply.results)
    if (each.rejected)
      replica_.notify_node(replication_error{replica_.id, each.index, std::string{each.response.view()}});
}

log_index machine_driver::settled() const noexcept {
  auto goes_ahead = halt_ || (!replica_.id && unapplied_bytes_ <= ahead_bytes_max);
  return goes_ahead ? std::max(state().index(), delivery.handled()) : delivery.handled();
}

std::optional<operation_result> machine_driver::check_leading() const {
  const auto& core = replica_.core();
  if (auto stopped = replica_.check_running())
    return stopped;
  if (halt_ && core.is_leader())
    return halt_error();
  if (!halt_ && !restored())
    return operation_result{status::restore_in_progress,
                            replica_.name() + " is still replaying the entries that were committed before the start"};
  if (core.is_leader() && !core.is_transferring_leadership())
    return std::nullopt;
  auto code = core.is_leader() ? status::transfer_in_progress : status::node_is_not_leader;
  return operation_result{code, replica_.explain(code) + replica_.error_hint_for(code)};
}

bool machine_driver::check_version(std::uint32_t version) {
  if (version <= handles.version)
    return true;
  replica_.fail(replica_.name() + " cannot continue: this node " + outdated_machine_error(handles.version, version));
  return false;
}

std::optional<std::uint32_t> machine_driver::version_for_query() const {
  auto version = delivery.current_version();
  return importing_machine_version > version ? std::nullopt : version;
}

void machine_driver::publish_map() {
  const auto& map = state().map().map();
  if (replica_.id || map.version <= published_map_)
    return;
  published_map_ = map.version;
  if (replica_.expect(are_disjoint(map.partitions), "the partition map gives a key two owners"))
    replica_.notify_node(map_update{std::make_shared<const partition_map>(map)});
}

void machine_driver::sync_clocks_from_state() const {
  replica_.steady.set(state().steady_time(), replica_.steady_now());
  observe_tickets();
}

void machine_driver::observe_tickets() const {
  replica_.ticket_clock.observe({(state().milliseconds() + 1) << hlc_timestamp::counter_bits, 0}, replica_.now());
}

// -- saves ----------------------------------------------------------------------------------------------------------

bool machine_driver::saves_on_request() const noexcept {
  return handles.store && handles.store->saves_on_request;
}

void machine_driver::save(std::function<void(const failure_or<log_index>&)> on_done) {
  auto on_response = [this, on_done](const snapshot_saved& reply) {
    state_bytes = reply.state_bytes;
    if (replica_.is_running())
      on_done(reply.durable_index);
  };
  auto on_error = [this, on_done](const caf::error& reason) {
    if (replica_.is_running())
      on_done(failure{status::storage_failed, "the state machine has not saved its state: " + text_of(reason)});
  };
  // The address is that of the machine itself, because an application's wrapper does not know this message.
  auto machine = caf::actor_cast<saving_machine>(std::any_cast<caf::actor_addr>(handles.store->address));
  ask<snapshot_saved>(
    machine, save_snapshot{replica_.id, results_kept, may_save() ? delivery.removed_last_entry() : log_index{}},
    on_response, on_error);
}

// -- broken imports -------------------------------------------------------------------------------------------------

void machine_driver::halt_for_broken_import(const std::optional<std::string>& thrown) {
  auto cause = thrown ? "threw while it imported a snapshot: " + quote_exception(*thrown)
                      : "threw while it imported a snapshot, or applied a removed entry, before this node restarted";
  halt_until_import(fmt::format(
    "{} {}. Its state may be wrong, so this node does not use it until an import succeeds. Fix the cause; {}", name(),
    cause,
    replica_.id ? "the import is retried automatically" : "then take the leader's state" + reseed_advice(replica_)));
}

void machine_driver::halt_for_skipped_backup() {
  halt_until_import(name() + " gets the leader's snapshot instead of the restored backup, and is not used until then"
                    + (replica_.id ? "" : ". If that does not end, take the leader's state" + reseed_advice(replica_)));
}

void machine_driver::halt_until_import(std::string reason) {
  if (!replica_.is_running() || awaits_rebuild() || halted_by(halt_cause::ended))
    return;
  halt_.reset(); // the latest reason replaces an earlier one
  is_state_untrusted = true;
  halt(halt_cause::broken_import, std::move(reason));
  report_stall();
}

void machine_driver::end_broken_import() {
  if (!has_broken_import())
    return;
  halt_->has_broken_import = false;
  report_stall();
}

// -- store failures -------------------------------------------------------------------------------------------------

void machine_driver::check_store() {
  const auto& store = handles.store;
  if (!store || !replica_.is_running())
    return;
  auto is_stopped = store->is_stopped();
  auto epoch = store->epoch();
  auto is_replaced = std::exchange(store_.epoch, epoch) != epoch;
  if ((is_stopped || is_replaced) && store_.state != stored_state::failed)
    lose_state(stored_state::failed,
               "the store of this node has failed" + (is_stopped ? ": " + store->describe().failure : ""));
  if (!is_replaced)
    return;
  auto opened = [this, epoch](const durable_state&) {
    if (!replica_.is_running() || handles.store->is_stopped() || epoch != store_.epoch)
      return;
    store_.state = stored_state::missing;
    replica_.wake();
    if (!state().missing_up_to() && (state().last_delivered() || delivery.is_ahead() || delivery.has_given_up()))
      return;
    end_rebuild(); // the failed store held no data for this partition
    state().missing_up_to() ? halt_for_missing_entries() : owner_.after_delivery();
  };
  // An error means that the store has failed again.
  ask<durable_state>(handles.full, store_.reopen_request, opened, [](const caf::error&) {});
}

/// The replica keeps voting, so a single healthy replica can still lead and send its state.
void machine_driver::lose_state(stored_state next, const std::string& cause) {
  store_.state = next;
  is_state_untrusted = true;
  report_stall();
  halt(halt_cause::store_failed, replica_.name() + ": " + cause);
}

void machine_driver::begin_rebuild() {
  handles.store->begin_rebuild();
  lose_state(stored_state::missing, "the store of this node lacks compacted entries, and waits for the leader's state");
}

void machine_driver::end_rebuild() {
  is_state_untrusted = store_.state == stored_state::failed;
  if (store_.state != stored_state::missing)
    return;
  store_.state = stored_state::restoring;
  exports_under_writes = true; // true for every store, but this one may have failed before reporting it
  resume();
  begin_delivery();
  report_stall();
}

void machine_driver::report_store_readable() {
  if (!handles.store || store_.state != stored_state::restoring || !(restored() || state().missing_up_to()))
    return;
  store_.state = stored_state::complete;
  handles.store->set_complete(replica_.id, store_.epoch, /*is_complete=*/true);
}

status machine_driver::error_status() const {
  const auto& core = replica_.core();
  auto is_unavailable = has_lost_state() || (handles.store && !handles.store->serves(replica_.id));
  return is_unavailable && !core.configurations().current().is_only_voter(core.options().self)
           ? status::restore_in_progress
           : status::errored;
}

operation_result machine_driver::halt_error() const {
  return {error_status(), hide_exceptions(halt_->reason)};
}

// -- halts ----------------------------------------------------------------------------------------------------------

void machine_driver::halt(halt_cause cause, std::string reason, log_index at) {
  const auto& core = replica_.core();
  if (has_lost_state() && cause != halt_cause::store_failed && cause != halt_cause::ended)
    return;
  replica_.log.error("{}", reason);
  if (cause == halt_cause::thrown && replica_.id) // partition 0 stays available even if all replicas have thrown
    replica_.stops.add(replica_.id, curable_stops::cause::entry);
  else
    replica_.stops.remove(replica_.id);
  auto ticket = at ? delivery.sent().front().ticket : hlc_timestamp{};
  auto is_broken = cause == halt_cause::broken_import || has_broken_import();
  halt_ = machine_halt{cause, std::move(reason), at, ticket, replica_.now(), transfer_backoff_min, {}, is_broken};
  if (cause == halt_cause::rejected_import && core.is_leader()) // a rollback follows, which a transfer would only delay
    halt_->next_transfer += core.options().proposal_timeout;
  if (core.restrictions().awaits_machine()) // partition 0 proceeds without the state machine's response
    replica_.step(machine_index_input{});
  owner_.on_halt();
}

void machine_driver::resume() {
  if (has_lost_state())
    return;
  halt_.reset();
  replica_.stops.remove(replica_.id);
}

void machine_driver::halt_or_fail(halt_cause cause, std::string reason) {
  if (!has_lost_state() || cause == halt_cause::ended)
    replica_.id ? replica_.fail(std::move(reason)) : halt(cause, std::move(reason));
}

void machine_driver::halt_for_missing_entries() {
  begin_delivery();
  halt(halt_cause::missing_entries,
       "the state machine of this node lacks compacted entries of partition 0, and no member could export them. It "
       "receives no further entries of partition 0; use other partitions for the application's data, or a "
       "full_state_machine on all nodes. When the members export, take the leader's state"
         + reseed_advice(replica_));
}

void machine_driver::on_ended(const std::string& cause) {
  if (!replica_.is_running() || halted_by(halt_cause::ended))
    return;
  halt_or_fail(halt_cause::ended,
               name() + " has ended" + cause + (replica_.id ? "" : ". Partition 0 continues without it"));
  replica_.stops.add(replica_.id, curable_stops::cause::process);
}

void machine_driver::on_thrown(const std::string& thrown) {
  auto is_known = delivery.sent().size() == 1;
  auto first = delivery.sent().front().index;
  auto where = is_known ? "entry " + to_string(first) + " (type \"" + last_batch_.type + "\")"
                        : "one of the entries " + to_string(first) + " to " + to_string(delivery.sent().back().index);
  auto remedy =
    is_known ? "start the node with a corrected state machine, or remove the entry on all nodes with "
               "rollback_proposal and its ticket, or with: kommanderctl log rollback "
                 + to_string(replica_.id) + " " + to_string(delivery.sent().front().ticket)
             : "restart each node with this error: it then delivers the entries one at a time, and names the entry. "
               "A state machine that uses apply_each needs no restart for this";
  auto reason = "the state machine threw at " + where + " of " + replica_.name() + ": " + thrown
                + ". It receives no further entries of this partition on this node; " + remedy;
  replica_.notify_node(replication_error{replica_.id, first, reason});
  halt(halt_cause::thrown, std::move(reason), is_known ? first : log_index{});
}

/// A restart must not end this halt if the state machine stores its data, because the stored state would look right.
void machine_driver::halt_for_removed_entry(log_index index) {
  if (has_lost_state())
    return;
  auto problem = fmt::format("entry {} of {} was removed, but the state machine of this node may have applied it. ",
                             index.value(), replica_.name());
  if (!handles.full)
    return halt_or_fail(halt_cause::untrusted,
                        problem + "Restart this node. If its state machine stores its data, replace its disk instead");
  halt_until_import(problem
                    + (replica_.id ? "It takes the leader's state automatically"
                                   : "Take the leader's state" + reseed_advice(replica_)));
}

void machine_driver::resume_if_entry_skipped() {
  auto was_applied = delivery.set_skipped(replica_.core().configurations().skipped(), replica_.core().commit_index());
  if (was_applied && (replica_.id || !halt_ || handles.full))
    return halt_for_removed_entry(was_applied);
  if (!halted_by(halt_cause::thrown) || !halt_->entry || !delivery.can_skip())
    return;
  auto entry_text = "entry " + to_string(halt_->entry);
  if (delivery.has_given_up()) { // the next entries are only in the log
    halt_->reason = entry_text + " of " + replica_.name()
                    + " is removed; restart this node, so that its state machine receives the next entries";
    replica_.stops.add(replica_.id, curable_stops::cause::process);
    return;
  }
  replica_.log.warn("{}: {} is removed; the state machine continues with the next entry", replica_.name(), entry_text);
  last_skipped_entry_ = {halt_->entry, halt_->ticket};
  resume();
  delivery.skip_outstanding();
}

/// Halts partition 0's state machine if it is unresponsive. Other partitions wait for theirs, but transfer leadership.
void machine_driver::watch(const std::function<proposal_id()>& new_id, bool moves_keys) {
  const auto& core = replica_.core();
  watch_snapshot_work(moves_keys);
  if (!replica_.id && !halt_ && !is_excused() && silent_for() >= time_span{core.options().proposal_timeout}) {
    constexpr auto reason = "the state machine of partition 0 does not respond. Partition 0 continues without it";
    replica_.notify_node(replication_error{replica_.id, delivery.handled() + 1, reason});
    halt(halt_cause::silent, reason);
  }
  // A leader that is not ready would reject the transfer, and the backoff would start without a real attempt.
  if (halt_ && core.is_ready() && !core.is_transferring_leadership() && replica_.now() >= halt_->next_transfer) {
    halt_->next_transfer = replica_.now() + halt_->transfer_backoff;
    halt_->transfer_backoff = std::min(2 * halt_->transfer_backoff, transfer_backoff_max);
    halt_->transfer = new_id();
    replica_.step(leader_transfer_input{halt_->transfer, {}});
  }
  watch_queries();
  auto has_no_work =
    core.wants_snapshot() && (halt_ || !delivering_ || delivery.waiting() == 0); // a reseed holds it back
  auto due = has_no_work ? core.applied_index() : core.commit_index();
  if (!stall_detector_.update(core.applied_index(), due, replica_.running_time()))
    return;
  if (stall_detector_.stalled()) {
    auto waits =
      std::chrono::duration_cast<std::chrono::milliseconds>(stall_detector_.stalled_for(replica_.running_time()));
    auto reason =
      fmt::format("the state machine has not responded for {} ms; {}", waits.count(),
                  is_excused() ? "it is saving, exporting or importing data, which may take snapshot_step_timeout"
                               : "this node does not lead while another node's state machine responds");
    replica_.log.warn("{}: {}", replica_.name(), reason);
    replica_.notify_node(replication_error{replica_.id, core.applied_index() + 1, std::move(reason)});
  } else {
    replica_.log.info("{}: the state machine is responding again", replica_.name());
  }
  report_stall();
}

/// A leadership transfer would cancel this replica's snapshots, splits and merges, and the next leader would start the
/// same slow export again. So a stall behind an export or import is reported, but tolerated for `snapshot_step_timeout`.
/// Partition 0 always has something to lose, because its leader drives all splits and merges. Replicas that save on request
/// do so at about the same entry, so another leader would be no better.
void machine_driver::watch_snapshot_work(bool moves_keys) {
  const auto& core = replica_.core();
  auto now = replica_.now();
  auto was_excused = is_excused();
  auto has_transfer =
    !replica_.id || core.wants_snapshot() || (core.is_leader() && (moves_keys || core.snapshots_sent().size() > 0));
  if ((has_transfer || saves_on_request()) && requests_.pending > 0) {
    // Work that was requested after the silence began has not caused it, and neither has work that is fast.
    auto timeout = stall_detector_.timeout();
    auto sent_at = snapshot_work_.latest(handles.plain.id(), std::min(requests_.last_response_at, now - timeout / 2));
    if (sent_at) // afterwards, the state machine gets the usual time to catch up
      excused_until_ = std::min(now + timeout, *sent_at + core.options().snapshot_step_timeout);
  }
  if (now >= excused_until_)
    excused_until_ = {};
  if (hangs() && was_excused != is_excused())
    report_stall();
}

void machine_driver::watch_disk(bool disk_hangs) {
  if (!replica_.is_running())
    return;
  auto has_changed = std::exchange(has_hung_disk_, disk_hangs) != disk_hangs;
  announce_stall(disk_hangs, has_changed);
}

/// Without writes, only its queries show that a state machine hangs, for example on a database of its own.
void machine_driver::watch_queries() {
  auto now = replica_.running_time();
  if (queries_.pending > 0 && !queries_.waiting_since)
    queries_.waiting_since = now;
  auto is_stalled = queries_.waiting_since && now - *queries_.waiting_since >= stall_detector_.timeout();
  auto has_changed = std::exchange(queries_.is_stalled, is_stalled) != is_stalled;
  if (has_changed && is_stalled && !is_excused())
    replica_.log.warn("{}: a query takes longer than machine_stall_timeout, so this node avoids leadership",
                      replica_.name());
  announce_stall(is_stalled, has_changed);
}

void machine_driver::announce_stall(bool is_stalled, bool has_changed) {
  if (has_changed)
    report_stall();
  // In a quiesced group, the leader would neither look for a successor nor learn the health of its followers.
  const auto& core = replica_.core();
  auto needs_heartbeats = has_changed || (is_stalled && core.is_leader());
  if (needs_heartbeats && core.is_quiesced())
    replica_.step(peer_suspected_input{core.leader_id()});
}

void machine_driver::report_stall() {
  replica_.step(apply_stall_input{is_stuck() || has_lost_state() || has_hung_disk_});
}

bool machine_driver::seeks_successor() const {
  const auto& core = replica_.core();
  return halt_ && core.is_leader() && !core.configurations().current().is_only_voter(core.options().self)
         && (halt_->transfer || replica_.now() >= halt_->next_transfer);
}

void machine_driver::on_core_reply(const core_reply& reply) noexcept {
  if (halt_ && halt_->transfer == reply.id)
    halt_->transfer = {};
}

/// Another replica's state machine is healthy, so this one should transfer leadership as soon as it holds it.
void machine_driver::reset_transfer_backoff() {
  halt_->next_transfer = replica_.now();
  halt_->transfer_backoff = transfer_backoff_min;
}

/// Cancels the backoff if a caught-up voter reports a healthy state machine. Partition 0 has no such reports.
void machine_driver::on_heartbeat_reply(raft_id peer, const heartbeat_reply& reply) {
  const auto& core = replica_.core();
  const auto* self = std::get_if<leader>(&core.role());
  if (!halt_ || !replica_.id || reply.machine_hangs || self == nullptr
      || !core.configurations().current().is_voter(peer))
    return;
  if (auto found = self->peers.find(peer);
      found != self->peers.end() && self->is_healthy(found->second) && found->second.match() >= core.commit_index())
    reset_transfer_backoff();
}

} // namespace kommander
