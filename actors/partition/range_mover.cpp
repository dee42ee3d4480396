#include "actors/partition/range_mover.hpp"

#include <algorithm>

namespace kommander {

namespace {

/// Separates the session numbers of range exports from those of snapshots.
constexpr std::uint64_t range_sessions = std::uint64_t{1} << 63;

/// Upper bound for the rest of an entry with a part, in bytes.
constexpr std::size_t part_overhead_bytes = 256;

constexpr const char* not_divisible = "it is not a divisible_state_machine";

} // namespace

const ownership& range_mover::owner() const noexcept {
  auto has_pending = pending_ && replica_.core().is_leader() && replica_.core().current_term() == pending_->term;
  return has_pending ? pending_->after : machine_.state().owner();
}

void range_mover::settle_pending() {
  if (pending_ && owner() == machine_.state().owner())
    pending_.reset();
}

void range_mover::note_reply(const core_reply& reply) noexcept {
  if (pending_ && pending_->id == reply.id && reply.code != status::proposal_timeout)
    pending_.reset(); // the change is in effect, or has failed for certain
}

// -- proposals ------------------------------------------------------------------------------------------------------

void range_mover::handle(const control_proposal& request, responder<control_result> to) {
  settle_pending();
  auto change = replica_.id ? decode_ownership_change(request.payload) : std::nullopt;
  auto is_refused = change && machine_.halted_by(halt_cause::refused_import)
                    && change->what.operation == refused_.operation && replica_.core().is_ready();
  if (is_refused && change->step == ownership_step::import)
    return to(import_refusal());
  // The map needs no state machine, and neither does the rollback that lets one continue.
  auto needs_machine = replica_.id && !(is_refused && change->step == ownership_step::discard);
  if (auto refused = refuse_step(request.payload, change, needs_machine))
    return replica_.refuse(to, std::move(*refused));
  std::optional<ownership> after;
  if (change) {
    auto next = machine_.state().owner();
    auto found = next.commit(*change); // after an error, the log decides, because the state here may be old
    // The state machine may still refuse the first entry of a repeated import, so the answer must follow that entry.
    auto may_be_refused = change->step == ownership_step::import && machine_.delivery.waiting() > 0;
    if (found.code == status::success && !found.is_new && !may_be_refused)
      return to({status::success, machine_.delivery.handled(), replica_.known_leader(), {}});
    if (found.code == status::success && found.is_new)
      after = std::move(next);
  }
  auto term = replica_.core().current_term();
  auto id = replies_.add(replies::request_of(std::move(to), [this](const core_reply& x) { return result_of(x); }),
                         queue_cost{});
  if (change && change->step == ownership_step::activate)
    machine_.observe_tickets(); // so each write to the new keys is later than the entries of their former owner
  proposed_entry step{replica_.ticket_clock.issue(replica_.now()), entry_kind::control, {}, request.payload};
  if (replica_.propose({id, {std::move(step)}}) && after)
    pending_ = pending_ownership{id, term, std::move(*after)};
}

std::optional<operation_result> range_mover::refuse_step(const bytes& payload,
                                                         const std::optional<ownership_change>& change,
                                                         bool needs_machine) const {
  if (auto refused = replica_.works() && !needs_machine ? std::nullopt : machine_.refuse_now())
    return refused;
  if (!replica_.core().is_ready())
    return {{status::node_is_not_leader, replica_.explain(status::node_is_not_leader)}};
  if (!replica_.id && !decode_map_command(payload))
    return {{status::invalid_argument, "the payload is not a map command"}};
  if (replica_.id && !change)
    return {{status::invalid_argument, "the payload is not a step of an operation"}};
  if (change && change->step == ownership_step::import && !machine_.handles.divisible)
    return {{status::snapshot_required,
             machine_.name() + " does not import data of other partitions; use a divisible_state_machine"}};
  if (pending_)
    return {{status::active_proposal, "another step is under way in " + replica_.name()}};
  return std::nullopt;
}

control_result range_mover::result_of(const core_reply& reply) {
  control_result result{reply.code, reply.index, replica_.known_leader(), replica_.explain(reply.code)};
  if (reply.code != status::success)
    return result;
  if (reply.index <= machine_.delivery.taken_over())
    return {status::replication_failed, reply.index, result.leader, "this replica has installed a snapshot meanwhile"};
  if (machine_.halted_by(halt_cause::refused_import) && reply.index > machine_.delivery.handled())
    return import_refusal();
  if (replica_.id && machine_.has_lost_state()
      && reply.index > machine_.delivery.handled()) // nothing has verified the step
    return {status::replication_failed, reply.index, result.leader, machine_.halted()->reason};
  if (auto outcome = machine_.delivery.take_outcome(reply.index)) {
    result.code = outcome->code;
    result.reason = std::move(outcome->reason);
    if (outcome->code == status::success)
      result.index = outcome->index; // for a repeated step, the index of the first one
  }
  return result;
}

// -- steps for the state machine --------------------------------------------------------------------------------------

void range_mover::deliver(const entry& step) {
  const auto& machine = machine_.handles.divisible;
  auto change = *decode_ownership_change(step.payload); // the library's state has read it
  if (change.step != ownership_step::import) {
    if (!machine)
      return machine_.on_apply_error(error_of({status::errored, not_divisible}));
    return machine_.ask<applied>(
      machine, drop_range{change.what, replica_.id, step.index},
      [this](const applied& reply) { machine_.on_applied(reply); },
      [this](const caf::error& reason) { machine_.on_apply_error(reason); });
  }
  auto refuse = [this, operation = change.what.operation, at = step.index](std::string why) {
    on_import_refused({operation, at, std::move(why)});
  };
  if (!machine)
    return refuse(not_divisible);
  machine_.ask<import_result>(
    machine,
    import_range{change.what, step.index, change.offset, std::move(change.data), change.last,
                 machine_.delivery.version_at(step.index), step.steady_time},
    [=, this](const import_result& reply) {
      reply.ok ? machine_.on_applied({reply.durable_index, {}, {}, reply.state_bytes, reply.middle})
               : refuse(reply.reason.empty() ? "no reason" : reply.reason);
    },
    [=, this](const caf::error& reason) {
      reason == caf::sec::request_receiver_down ? machine_.on_apply_error(reason) : refuse(machine_.text_of(reason));
    });
}

/// Another replica may have accepted the part, so the operation may still be committed. This replica would then serve
/// the keys without their data. So its state machine stops here, and a restart delivers the part again.
void range_mover::on_import_refused(refused_part part) {
  if (!replica_.works() || machine_.has_lost_state())
    return machine_.on_apply_error(error_of({status::errored, part.reason})); // lets a stop continue
  auto reason = "the state machine has refused data that move to " + replica_.name() + " (entry "
                + to_string(part.index) + "): " + part.reason + ". Unless operation " + to_string(part.operation)
                + " is rolled back, it receives no further entries of this partition on this node; then remove the "
                  "cause, and restart the node";
  replica_.tell(replication_error{replica_.id, part.index, reason});
  refused_ = std::move(part);
  machine_.halt(halt_cause::refused_import, std::move(reason));
}

/// With an index, the coordinator rolls the operation back.
control_result range_mover::import_refusal() const {
  return {status::errored, refused_.index, replica_.known_leader(),
          machine_name() + " has refused import_range: " + refused_.reason};
}

void range_mover::check_refused_import() {
  auto operation = refused_.operation;
  if (!machine_.halted_by(halt_cause::refused_import) || !operation || !machine_.state().owner().has_ended(operation))
    return;
  refused_.operation = {}; // the outcome is final
  auto discards = [operation](const entry& waiting) {
    auto change = waiting.kind == entry_kind::control ? decode_ownership_change(waiting.payload) : std::nullopt;
    return change && change->step == ownership_step::discard && change->what.operation == operation;
  };
  if (!machine_.delivery.has_waiting(discards))
    return;
  replica_.log.info("{}: operation {} is rolled back; the state machine continues", replica_.name(), operation.value());
  machine_.resume();
  machine_.delivery.answered();
}

// -- exports ----------------------------------------------------------------------------------------------------------

/// The first part and each part under the fence wait for the entries that are committed at the request. Other parts do not,
/// because entries may wait for them.
void range_mover::handle(const range_export& request, responder<range_part> to) {
  auto is_fenced = machine_.state().owner().fence() == request.what;
  auto index = is_fenced || request.cursor.empty() ? machine_.state().index() : log_index{};
  waiting_.push_back({std::move(to), request, index, is_fenced});
  continue_exports();
}

void range_mover::continue_exports() {
  const auto& core = replica_.core();
  if (export_
      && !(replica_.works() && core.is_leader() && export_->lives(core.current_term(), machine_.state().owner())))
    end_export();
  std::erase_if(waiting_, [this](const waiting_export& next) { return serve(next); });
}

/// Returns true if the request has its answer.
bool range_mover::serve(const waiting_export& next) {
  auto refused = refuse_export(next.request);
  if (!refused && !next.is_fenced && !machine_.exports_under_writes) {
    next.to({status::success, replica_.known_leader(), {}, {}, {}, {}, false, true});
    return true;
  }
  if (!refused && machine_.delivery.handled() < next.index)
    return false;
  if (!refused && (export_ ? export_->yields_to(next.request) : next.request.cursor.empty())) {
    end_export();
    open_session_ = range_sessions | ++last_session_;
    export_.emplace(next.request, replica_.core().current_term(), last_session_, machine_.state_bytes);
  }
  switch (export_ && !refused ? export_->turn_of(next.request) : export_core::turn::lost) {
    case export_core::turn::next: ask_range(next); return false;
    case export_core::turn::wait: return false;
    case export_core::turn::again: next.to(export_->part()); break;
    case export_core::turn::lost:
      replica_.refuse(
        next.to, refused.value_or(operation_result{status::errored, "this node has no such export; begin a new one"}));
  }
  return true;
}

std::optional<operation_result> range_mover::refuse_export(const range_export& request) const {
  if (auto refused = machine_.refuse_now())
    return refused;
  if (!replica_.core().is_ready())
    return {{status::node_is_not_leader, replica_.explain(status::node_is_not_leader)}};
  if (!machine_.state().owner().may_export(request.what))
    return {{status::partition_moved,
             "operation " + to_string(request.what.operation) + " does not go on in " + replica_.name()}};
  if (!machine_.handles.divisible)
    return {{status::snapshot_required,
             machine_.name() + " does not export a part of its state; use a divisible_state_machine"}};
  return std::nullopt;
}

/// The last entry may be hours old. Under the fence its time is right, because no client can renew a deadline there.
void range_mover::ask_range(const waiting_export& next) {
  auto goes_on = [this, session = export_->session()] { return export_ && export_->session() == session; };
  auto answered = [=, this, what = next.request.what](const state_chunk& chunk) {
    if (goes_on())
      on_exported(what, chunk);
    continue_exports();
    if (has_held_)
      replica_.flush_soon();
  };
  auto refused = [=, this](const caf::error& reason) {
    if (goes_on())
      export_->failed({machine_.error_status(),
                       {},
                       machine_name() + " has refused export_range: " + machine_.text_of(reason),
                       {},
                       {},
                       {}});
    continue_exports();
  };
  export_range wanted{next.request.what,
                      open_session_,
                      export_->ask(next.is_fenced, replica_.now()),
                      static_cast<std::size_t>(next.request.bytes_max),
                      next.is_fenced ? machine_.state().steady_time() : replica_.steady_time(),
                      next.is_fenced};
  machine_.ask<state_chunk>(machine_.handles.divisible, std::move(wanted), answered, refused);
}

void range_mover::on_exported(const moving_state& what, const state_chunk& chunk) {
  auto& part = export_->answered(chunk.data, chunk.cursor, chunk.last);
  part.leader = replica_.known_leader();
  part.machine_version = machine_.state().machine_version();
  if (part.last) {
    part.library = machine_.state().encode_moving(what);
    close_session();
  }
  if (auto refused = refuse_size(part))
    export_->failed(std::move(*refused));
}

void range_mover::note_committed(const std::vector<entry>& committed) noexcept {
  if (export_)
    for (const auto& next : committed)
      export_->note_committed(next);
}

/// From the fence on, each wait would prolong the time without service.
bool range_mover::holds_delivery() {
  const auto& delivery = machine_.delivery;
  return has_held_ = export_ && !owner().fence() && delivery.waiting() > 0 && !delivery.is_outstanding()
                     && export_->holds(replica_.now());
}

/// A part must fit into one answer between nodes, and into the proposal queue of the target. This check comes before both,
/// so that its result does not depend on where the leaders are.
std::optional<range_part> range_mover::refuse_size(const range_part& part) const {
  auto queue_bytes = replica_.core().options().proposal_queue_bytes_max;
  auto most = std::min(answer_bytes_max, queue_bytes - std::min(queue_bytes, part_overhead_bytes));
  if (part.library.size() + part.data.size() + part.cursor.size() <= most)
    return std::nullopt;
  range_part refused;
  refused.code = status::payload_too_large;
  refused.reason = machine_name() + " has exported a part of " + std::to_string(part.data.size())
                   + " bytes, and sessions and undecided proposals add " + std::to_string(part.library.size())
                   + ", but the maximum is " + std::to_string(most) + ": "
                   + (part.library.size() > part.data.size() ? "decide the proposals first" : "export smaller parts")
                   + (most < answer_bytes_max ? ", or raise proposal_queue_bytes_max" : "");
  return refused;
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
  for (const auto& next : std::exchange(waiting_, {}))
    next.to({code, {}, reason, {}, {}, {}});
}

} // namespace kommander
