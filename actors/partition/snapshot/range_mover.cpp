#include "actors/partition/snapshot/range_mover.hpp"

#include <algorithm>

namespace kommander {

namespace {

/// Keeps range export session ids distinct from those of snapshots.
constexpr std::uint64_t range_session_base = std::uint64_t{1} << 63;

/// Upper bound on what an entry adds to the part that it carries.
constexpr std::size_t part_overhead_bytes = 256;

constexpr const char* not_divisible_reason = "it is not a divisible_state_machine";

} // namespace

const ownership& range_mover::owner() const noexcept {
  auto has_pending =
    pending_ownership_ && replica_.core().is_leader() && replica_.core().current_term() == pending_ownership_->term;
  return has_pending ? pending_ownership_->after : machine_.state().owner();
}

void range_mover::resolve_pending() {
  if (pending_ownership_ && owner() == machine_.state().owner())
    pending_ownership_.reset();
}

void range_mover::on_core_reply(const core_reply& reply) noexcept {
  if (pending_ownership_ && pending_ownership_->id == reply.id && reply.code != status::proposal_timeout)
    pending_ownership_.reset(); // the change has taken effect or definitely failed
}

// -- proposals ------------------------------------------------------------------------------------------------------

void range_mover::handle(const control_proposal& request, responder<control_result> reply_to) {
  resolve_pending();
  auto change = replica_.id ? decode_ownership_change(request.payload) : std::nullopt;
  auto is_rejected = change && machine_.halted_by(halt_cause::rejected_import)
                     && change->what.operation == rejected_import_.operation && replica_.core().is_ready();
  if (is_rejected && change->step == ownership_step::import)
    return reply_to(import_rejection());
  // Map commands need no state machine, and neither does the rollback that resumes a halted one.
  auto needs_machine = replica_.id && !(is_rejected && change->step == ownership_step::discard);
  if (auto error = check_step(request.payload, change, needs_machine))
    return replica_.reject(reply_to, std::move(*error));
  std::optional<ownership> after;
  if (change) {
    auto next = machine_.state().owner();
    auto found = next.commit(*change); // on an error, let the log decide: the local state may be stale
    // The state machine may yet reject the original of a duplicate import, so the response must wait for that entry.
    auto may_be_rejected = change->step == ownership_step::import && machine_.delivery.waiting() > 0;
    if (found.code == status::success && !found.is_new && !may_be_rejected)
      return reply_to({status::success, machine_.delivery.handled(), replica_.known_leader(), {}});
    // A new leader's state may still lack the last part, and with it the source's time, which `activate` must pass.
    auto is_behind = machine_.state().index() < replica_.core().commit_index();
    if (change->step == ownership_step::activate && found.code != status::success && is_behind)
      return replica_.reject(
        reply_to, operation_result{status::active_proposal, replica_.name() + " is still applying the copy"});
    if (found.code == status::success && found.is_new)
      after = std::move(next);
  }
  auto term = replica_.core().current_term();
  auto id =
    replies_.add(pending_replies::request_of(std::move(reply_to), [this](const core_reply& x) { return result_of(x); }),
                 queue_cost{});
  if (change && change->step == ownership_step::activate)
    machine_.observe_tickets(); // orders writes to the new keys after their former owner's entries
  proposed_entry step{replica_.ticket_clock.issue(replica_.now()), entry_kind::control, {}, request.payload};
  if (replica_.propose({id, {std::move(step)}}) && after)
    pending_ownership_ = pending_ownership{id, term, std::move(*after)};
}

std::optional<operation_result> range_mover::check_step(const bytes& payload,
                                                        const std::optional<ownership_change>& change,
                                                        bool needs_machine) const {
  if (auto error = replica_.is_running() && !needs_machine ? std::nullopt : machine_.check_leading())
    return error;
  if (!replica_.core().is_ready())
    return {{status::node_is_not_leader, replica_.explain(status::node_is_not_leader)}};
  if (!replica_.id && !decode_map_command(payload))
    return {{status::invalid_argument, "the payload is not a map command"}};
  if (replica_.id && !change)
    return {{status::invalid_argument, "the payload is not a step of an operation"}};
  if (change && change->step == ownership_step::import && !change->without_data && !machine_.handles.divisible)
    return {{status::snapshot_required,
             machine_.name() + " does not import data of other partitions; use a divisible_state_machine"}};
  if (pending_ownership_)
    return {{status::active_proposal, "another step is under way in " + replica_.name()}};
  return std::nullopt;
}

control_result range_mover::result_of(const core_reply& reply) {
  control_result result{reply.code, reply.index, replica_.known_leader(), replica_.explain(reply.code)};
  if (reply.code != status::success)
    return result;
  if (reply.index <= machine_.delivery.snapshot_index())
    return {status::replication_failed, reply.index, result.leader, "this replica has installed a snapshot meanwhile"};
  if (machine_.halted_by(halt_cause::rejected_import) && reply.index > machine_.delivery.handled())
    return import_rejection();
  if (replica_.id && machine_.has_lost_state()
      && reply.index > machine_.delivery.handled()) // nothing has verified the step
    return {status::replication_failed, reply.index, result.leader, machine_.halt_error().reason};
  if (auto outcome = machine_.delivery.take_outcome(reply.index)) {
    result.code = outcome->code;
    result.reason = std::move(outcome->reason);
    if (outcome->code == status::success)
      result.index = outcome->index; // for a duplicate step, the original's index
  }
  return result;
}

// -- steps for the state machine --------------------------------------------------------------------------------------

void range_mover::deliver(const entry& step) {
  const auto& machine = machine_.handles.divisible;
  auto decoded = decode_ownership_change(step.payload);
  if (!replica_.expect(decoded.has_value(), "an unreadable control entry would be applied"))
    return;
  auto& change = *decoded;
  if (change.step != ownership_step::import) {
    if (!machine)
      return machine_.on_apply_error(error_of({status::errored, not_divisible_reason}));
    return machine_.ask<applied>(
      machine, drop_range{change.what, replica_.id, step.index},
      [this](const applied& reply) { machine_.on_applied(reply); },
      [this](const caf::error& reason) { machine_.on_apply_error(reason); });
  }
  auto reject = [this, operation = change.what.operation, at = step.index](std::string cause) {
    on_import_rejected({operation, at, std::move(cause)});
  };
  if (!machine)
    return reject(not_divisible_reason);
  machine_.ask<import_result>(
    machine,
    import_range{change.what, step.index, change.offset, std::move(change.data), change.last,
                 machine_.delivery.version_at(step.index), step.steady_time},
    [=, this](const import_result& reply) {
      reply.ok ? machine_.on_applied({reply.durable_index, {}, {}, reply.state_bytes, reply.middle})
               : reject(reply.reason.empty() ? "no reason" : reply.reason);
    },
    [=, this](const caf::error& reason) {
      reason == caf::sec::request_receiver_down ? machine_.on_apply_error(reason) : reject(machine_.text_of(reason));
    });
}

/// Another replica may have accepted the part, so the operation may still commit, and this replica would then serve the
/// keys without their data. Its state machine therefore halts here, and a restart redelivers the part.
void range_mover::on_import_rejected(rejected_part part) {
  if (!replica_.is_running() || machine_.has_lost_state())
    return machine_.on_apply_error(error_of({status::errored, part.reason})); // unblocks a shutdown
  auto reason = "the state machine has rejected data that move to " + replica_.name() + " (entry "
                + to_string(part.index) + "): " + part.reason + ". Unless operation " + to_string(part.operation)
                + " is rolled back, it receives no further entries of this partition on this node; then remove the "
                  "cause, and restart the node";
  replica_.notify_node(replication_error{replica_.id, part.index, reason});
  rejected_import_ = std::move(part);
  machine_.halt(halt_cause::rejected_import, std::move(reason));
}

/// An error that carries an index makes the coordinator roll the operation back.
control_result range_mover::import_rejection() const {
  return {status::errored, rejected_import_.index, replica_.known_leader(),
          machine_name() + " rejected import_range: " + hide_exceptions(rejected_import_.reason)};
}

void range_mover::check_rejected_import() {
  auto operation = rejected_import_.operation;
  if (!machine_.halted_by(halt_cause::rejected_import) || !operation || !machine_.state().owner().has_ended(operation))
    return;
  rejected_import_.operation = {}; // the outcome is final
  auto discards = [operation](const entry& waiting) {
    auto change = waiting.kind == entry_kind::control ? decode_ownership_change(waiting.payload) : std::nullopt;
    return change && change->step == ownership_step::discard && change->what.operation == operation;
  };
  if (!machine_.delivery.has_waiting(discards))
    return;
  replica_.log.info("{}: operation {} is rolled back; the state machine continues", replica_.name(), operation.value());
  machine_.resume();
  machine_.delivery.on_applied();
}

// -- exports ----------------------------------------------------------------------------------------------------------

/// The first part and all fenced parts wait for the entries that were committed when the request arrived. Other parts
/// must not, because throttled entries may be waiting for them.
void range_mover::handle(const range_export& request, responder<range_part> reply_to) {
  auto is_fenced = machine_.state().owner().fence() == request.what;
  auto index = is_fenced || request.cursor.empty() ? machine_.state().index() : log_index{};
  waiting_exports_.push_back({std::move(reply_to), request, index, is_fenced});
  continue_exports();
}

void range_mover::continue_exports() {
  const auto& core = replica_.core();
  if (export_
      && !(replica_.is_running() && core.is_leader()
           && export_->is_valid_in(core.current_term(), machine_.state().owner())))
    end_export();
  std::erase_if(waiting_exports_, [this](const waiting_export& next) { return serve(next); });
}

/// Returns true if the request was completed.
bool range_mover::serve(const waiting_export& next) {
  auto error = check_export(next.request);
  if (!error && !next.is_fenced && (next.request.without_data || !machine_.exports_under_writes)) {
    next.reply_to({status::success, replica_.known_leader(), {}, {}, {}, {}, false, true});
    return true;
  }
  if (!error && machine_.delivery.handled() < next.index)
    return false;
  if (!error && next.request.without_data) {
    next.reply_to(library_part(next.request.what));
    return true;
  }
  if (!error && (export_ ? export_->is_superseded_by(next.request) : next.request.cursor.empty())) {
    end_export();
    open_session_ = range_session_base | ++last_session_;
    export_.emplace(next.request, replica_.core().current_term(), last_session_, machine_.state_bytes);
  }
  switch (export_ && !error ? export_->classify(next.request) : export_core::action::lost) {
    case export_core::action::next:
      if (next.is_fenced || !pause_export())
        request_range(next);
      return false;
    case export_core::action::wait: return false;
    case export_core::action::again: next.reply_to(export_->part()); break;
    case export_core::action::lost:
      replica_.reject(next.reply_to, error.value_or(operation_result{status::errored,
                                                                     "this node has no such export; begin a new one"}));
  }
  return true;
}

/// Returns true if the next part must wait. A timer then ends the pause.
bool range_mover::pause_export() {
  auto now = replica_.now();
  auto pause = export_->remaining_pause(now);
  if (pause == time_span{})
    return false;
  if (std::exchange(timer_at_, now + pause) != now + pause)
    set_timer_(pause);
  return true;
}

/// Returns the only part of an export without data.
range_part range_mover::library_part(const moving_state& what) const {
  range_part part;
  part.code = status::success;
  part.leader = replica_.known_leader();
  part.library = machine_.state().encode_for_key_move(what);
  part.last = true;
  part.machine_version = machine_.state().machine_version();
  return check_part_size(part).value_or(part);
}

std::optional<operation_result> range_mover::check_export(const range_export& request) const {
  if (auto error = machine_.check_leading())
    return error;
  if (!replica_.core().is_ready())
    return {{status::node_is_not_leader, replica_.explain(status::node_is_not_leader)}};
  if (!machine_.state().owner().may_export(request.what))
    return {{status::partition_moved,
             "operation " + to_string(request.what.operation) + " is not in progress in " + replica_.name()}};
  if (!request.without_data && !machine_.handles.divisible)
    return {{status::snapshot_required,
             machine_.name() + " does not export a part of its state; use a divisible_state_machine"}};
  return std::nullopt;
}

/// The last entry may be hours old. Its time is still correct under the fence, where no client can renew a deadline.
void range_mover::request_range(const waiting_export& next) {
  auto is_current = [this, session = export_->session()] { return export_ && export_->session() == session; };
  auto on_response = [=, this, what = next.request.what](const state_chunk& chunk) {
    if (is_current())
      on_exported(what, chunk);
    continue_exports();
    if (throttled_)
      replica_.schedule_flush();
  };
  auto on_error = [=, this](const caf::error& reason) {
    if (is_current())
      export_->failed({machine_.error_status(),
                       {},
                       machine_name() + " rejected export_range: " + move_exceptions_to_log(machine_.text_of(reason)),
                       {},
                       {},
                       {}});
    continue_exports();
  };
  export_range request{next.request.what,
                       open_session_,
                       export_->begin_part(next.is_fenced, replica_.now()),
                       static_cast<std::size_t>(next.request.bytes_max),
                       next.is_fenced ? machine_.state().steady_time() : replica_.steady_time(),
                       next.is_fenced};
  machine_.ask<state_chunk>(machine_.handles.divisible, std::move(request), on_response, on_error);
}

void range_mover::on_exported(const moving_state& what, const state_chunk& chunk) {
  auto& part = export_->complete_part(chunk.data, chunk.cursor, chunk.last);
  part.leader = replica_.known_leader();
  part.machine_version = machine_.state().machine_version();
  if (part.last) {
    part.library = machine_.state().encode_for_key_move(what);
    close_session();
  }
  if (auto error = check_part_size(part))
    export_->failed(std::move(*error));
}

void range_mover::on_committed(const std::vector<entry>& committed) noexcept {
  if (export_)
    for (const auto& next : committed)
      export_->on_committed(next);
}

/// Never throttles once the fence is up, because any delay would prolong the outage.
bool range_mover::throttle_delivery() {
  const auto& delivery = machine_.delivery;
  return throttled_ = export_ && !owner().fence() && delivery.waiting() > 0 && !delivery.is_outstanding()
                      && export_->should_wait(replica_.now());
}

/// A part must fit into one inter-node response and into the target's proposal queue. Checking both up front makes the
/// result independent of where the leaders are.
std::optional<range_part> range_mover::check_part_size(const range_part& part) const {
  auto queue_bytes = replica_.core().options().proposal_queue_bytes_max;
  auto limit = std::min(response_bytes_max, queue_bytes - std::min(queue_bytes, part_overhead_bytes));
  if (part.library.size() + part.data.size() + part.cursor.size() <= limit)
    return std::nullopt;
  range_part error;
  error.code = status::payload_too_large;
  error.reason = machine_name() + " has exported a part of " + std::to_string(part.data.size())
                 + " bytes, and sessions and undecided proposals add " + std::to_string(part.library.size())
                 + ", but the maximum is " + std::to_string(limit) + ": "
                 + (part.library.size() > part.data.size() ? "decide the proposals first" : "export smaller parts")
                 + (limit < response_bytes_max ? ", or raise proposal_queue_bytes_max" : "");
  return error;
}

std::string range_mover::machine_name() const {
  return machine_.name() + " on " + replica_.links.short_name(replica_.core().options().self);
}

void range_mover::end_export() {
  export_.reset();
  close_session();
}

void range_mover::close_session() {
  if (auto session = std::exchange(open_session_, 0); session != 0)
    machine_.tell(kommander::end_export{replica_.id, session});
}

void range_mover::fail_all(status code, const std::string& reason) {
  for (const auto& next : std::exchange(waiting_exports_, {}))
    next.reply_to({code, {}, reason, {}, {}, {}});
}

} // namespace kommander
