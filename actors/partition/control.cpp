// The library's own entries: steps of operations, and state that moves between partitions. A step is checked against
// the entries before it, and carried out by the state machine at its position in the log.
#include <algorithm>
#include <utility>

#include "actors/partition/partition_impl.hpp"

namespace kommander {

namespace {

/// Separates the session numbers of range exports from those of snapshots.
constexpr std::uint64_t range_sessions = std::uint64_t{1} << 63;

/// Upper bound for the rest of an entry with a part, in bytes.
constexpr std::size_t part_overhead_bytes = 256;

constexpr const char* not_divisible = "it is not a divisible_state_machine";

} // namespace

/// Returns the ownership after the last entry of this leader, committed or not.
const ownership& partition_impl::owner() const noexcept {
  auto has_pending = pending_ && core_.is_leader() && core_.current_term() == pending_->term;
  return has_pending ? pending_->after : delivery_.state().owner();
}

/// Forgets a pending change that is in effect, or that belongs to an earlier leadership.
void partition_impl::settle_pending() {
  if (pending_
      && (!core_.is_leader() || core_.current_term() != pending_->term || delivery_.state().owner() == pending_->after))
    pending_.reset();
}

void partition_impl::publish_map() {
  const auto& map = delivery_.state().map().map();
  if (partition_ || map.version <= published_map_)
    return;
  published_map_ = map.version;
  tell(map_update{std::make_shared<const partition_map>(map)});
}

// -- proposals ------------------------------------------------------------------------------------------------------

caf::result<control_result> partition_impl::on_control(const control_proposal& request) {
  if (auto refused = refuse_control(request)) {
    stepped(0);
    return std::move(*refused);
  }
  propose_input input;
  input.entries.push_back({ticket_clock().issue(now()), entry_kind::control, {}, request.payload});
  auto promise = make_response_promise<control_promise>();
  auto last = core_.log().last();
  auto id = step_proposal(std::move(input), promise, {queue_cost{}, now()});
  if (next_pending_ && core_.log().last() > last) { // the core has appended the entry
    next_pending_->id = id;
    pending_ = std::exchange(next_pending_, std::nullopt);
  }
  stepped();
  return promise;
}

/// Returns the answer if the log is not needed for it. Otherwise, `next_pending_` is the effect of the entry.
std::optional<control_result> partition_impl::refuse_control(const control_proposal& request) {
  auto refused = [this](status code, std::string reason) {
    return control_result{code, {}, known_leader(), std::move(reason)};
  };
  next_pending_.reset();
  settle_pending();
  auto change = partition_ ? decode_ownership_change(request.payload) : std::nullopt;
  auto is_refused = change && lacks_import() && change->what.operation == refused_import_.operation && core_.is_ready();
  if (is_refused && change->step == ownership_step::import)
    return import_refusal();
  // The map needs no state machine, and neither does the rollback that lets one continue.
  auto needs_machine = partition_ && !(is_refused && change->step == ownership_step::discard);
  if (auto no = works() && !needs_machine ? std::nullopt : refuse_now())
    return refused(no->code, std::move(no->reason));
  if (!core_.is_ready())
    return refused(status::node_is_not_leader, explain(status::node_is_not_leader, partition_));
  if (!partition_)
    return decode_map_command(request.payload)
             ? std::nullopt
             : std::optional{refused(status::invalid_argument, "the payload is not a map command")};
  if (!change)
    return refused(status::invalid_argument, "the payload is not a step of an operation");
  if (change->step == ownership_step::import && !parts_.machine.divisible)
    return refused(status::snapshot_required,
                   "the state machine of partition " + to_string(partition_)
                     + " does not import data of other partitions; use a divisible_state_machine");
  if (pending_)
    return refused(status::active_proposal, "another step is under way in partition " + to_string(partition_));
  auto after = delivery_.state().owner();
  auto found = after.commit(*change);
  if (found.code != status::success)
    return std::nullopt; // the state here may be old, so the log decides
  if (!found.is_new && change->step == ownership_step::import && delivery_.waiting() > 0)
    return std::nullopt; // the state machine may still refuse the first entry, so the answer must follow it
  if (!found.is_new)
    return control_result{status::success, delivery_.handled(), known_leader(), {}};
  next_pending_ = pending_ownership{{}, core_.current_term(), std::move(after)};
  return std::nullopt;
}

control_result partition_impl::control_result_of(const core_reply& reply) {
  control_result result{reply.code, reply.index, known_leader(), explain(reply.code, partition_)};
  if (reply.code != status::success)
    return result;
  if (reply.index <= delivery_.taken_over())
    return {status::replication_failed, reply.index, known_leader(), "this replica has installed a snapshot meanwhile"};
  if (lacks_import() && reply.index > delivery_.handled())
    return import_refusal();
  if (auto outcome = delivery_.take_outcome(reply.index)) {
    result.code = outcome->code;
    result.reason = std::move(outcome->reason);
    if (outcome->code == status::success)
      result.index = outcome->index; // for a repeated step, the index of the first one
  }
  return result;
}

// -- steps for the state machine --------------------------------------------------------------------------------------

void partition_impl::deliver_step(const entry& step_entry) {
  if (auto part = decode_restored_part(step_entry.payload))
    return deliver_restored(std::move(*part));
  auto change = *decode_ownership_change(step_entry.payload); // the library's state has read it
  if (change.step == ownership_step::import)
    return deliver_import(step_entry.index, std::move(change));
  if (!parts_.machine.divisible)
    return on_apply_error(error_of({status::errored, not_divisible}));
  outstanding_type_ = "drop_range";
  ask<applied>(
    parts_.machine.divisible, drop_range{change.what, partition_, step_entry.index},
    [this](const applied& reply) { on_applied(reply); }, [this](const caf::error& reason) { on_apply_error(reason); });
}

void partition_impl::deliver_import(log_index at, ownership_change change) {
  auto operation = change.what.operation;
  if (!parts_.machine.divisible)
    return on_import_refused(operation, not_divisible);
  ask<import_result>(
    parts_.machine.divisible, import_range{change.what, at, change.offset, std::move(change.data), change.last},
    [=, this](const import_result& reply) {
      reply.ok ? on_applied({}) : on_import_refused(operation, reply.reason.empty() ? "no reason" : reply.reason);
    },
    [=, this](const caf::error& reason) {
      reason == caf::sec::request_receiver_down ? on_apply_error(reason)
                                                : on_import_refused(operation, text_of(reason));
    });
}

/// Another replica may have accepted the part, so the operation may still be committed. This replica would then serve
/// the keys without their data. So its state machine stops here, and a restart delivers the part again.
void partition_impl::on_import_refused(operation_id operation, const std::string& why) {
  if (!works())
    return on_apply_error(error_of({status::errored, why})); // lets a stop continue
  auto at = outstanding_.front().index;
  auto reason = "the state machine has refused data that move to partition " + to_string(partition_) + " (entry "
                + to_string(at) + "): " + why + ". Unless operation " + to_string(operation)
                + " is rolled back, it receives no further entries of this partition on this node; then remove the "
                  "cause, and restart the node";
  tell(replication_error{partition_, at, reason});
  refused_import_ = {operation, why};
  halt_machine(halt_cause::refused_import, std::move(reason));
}

/// With an index, the coordinator rolls the operation back.
control_result partition_impl::import_refusal() const {
  return {status::errored, outstanding_.front().index, known_leader(),
          machine_name() + " has refused import_range: " + refused_import_.reason};
}

/// Lets the state machine continue if the operation with the refused part is rolled back.
void partition_impl::check_refused_import() {
  auto operation = refused_import_.operation;
  if (!lacks_import() || !operation || !delivery_.state().owner().has_ended(operation))
    return;
  refused_import_.operation = {}; // the outcome is final
  auto discards = [operation](const entry& waiting) {
    auto change = waiting.kind == entry_kind::control ? decode_ownership_change(waiting.payload) : std::nullopt;
    return change && change->step == ownership_step::discard && change->what.operation == operation;
  };
  if (!delivery_.has_waiting(discards))
    return;
  log_->info("partition {}: operation {} is rolled back; the state machine continues", partition_.value(),
             operation.value());
  halt_.reset();
  delivery_.answered();
}

// -- exports ----------------------------------------------------------------------------------------------------------

caf::result<range_part> partition_impl::on_range_export(const range_export& request) {
  auto promise = make_response_promise<range_promise>();
  waiting_exports_.push_back({promise, request, delivery_.state().index()});
  continue_range_exports();
  stepped(0);
  return promise;
}

/// An export begins when the state machine has applied all entries that were committed at the request.
void partition_impl::continue_range_exports() {
  std::erase_if(waiting_exports_, [this](waiting_export& waiting) {
    if (works() && !halt_ && core_.is_ready() && delivery_.handled() < waiting.index)
      return false;
    if (auto refused = begin_export(waiting))
      waiting.promise.deliver(std::move(*refused));
    return true;
  });
  if (range_export_ && (!works() || !delivery_.state().owner().fence()))
    end_range_export();
}

std::optional<range_part> partition_impl::begin_export(const waiting_export& waiting) {
  auto refused = [this](status code, std::string reason) {
    return range_part{code, known_leader(), std::move(reason), {}, {}, {}, false};
  };
  const auto& asked = waiting.request;
  if (auto no = refuse_now())
    return refused(no->code, std::move(no->reason));
  if (!core_.is_ready())
    return refused(status::node_is_not_leader, explain(status::node_is_not_leader, partition_));
  const auto& fence = delivery_.state().owner().fence();
  if (!fence || *fence != asked.what)
    return refused(status::partition_moved, "partition " + to_string(partition_) + " has no fence of operation "
                                              + to_string(asked.what.operation));
  if (!parts_.machine.divisible)
    return refused(status::snapshot_required,
                   "the state machine of partition " + to_string(partition_)
                     + " does not export a part of its state; use a divisible_state_machine");
  if (asked.cursor.empty()) {
    end_range_export();
    range_export_ = running_export{asked.attempt, range_sessions | ++last_range_session_};
  } else if (!range_export_ || range_export_->attempt != asked.attempt) {
    return refused(status::errored, "this node has no such export; begin a new one");
  }
  ask_range(waiting);
  return std::nullopt;
}

void partition_impl::ask_range(const waiting_export& waiting) {
  auto promise = waiting.promise;
  auto session = range_export_->session;
  const auto& asked = waiting.request;
  auto library = asked.cursor.empty() ? delivery_.state().encode_moving(asked.what) : bytes{};
  auto answered = [this, promise, session, library](state_chunk& chunk) mutable {
    if (chunk.last && range_export_ && range_export_->session == session)
      end_range_export();
    range_part part{status::success,       known_leader(),          {},        library,
                    std::move(chunk.data), std::move(chunk.cursor), chunk.last};
    auto refused = refuse_part(part);
    promise.deliver(std::move(refused ? *refused : part));
  };
  auto failed = [this, promise](const caf::error& reason) mutable {
    range_part part;
    part.reason = machine_name() + " has refused export_range: " + text_of(reason);
    promise.deliver(std::move(part));
  };
  request(parts_.machine.divisible, caf::infinite,
          export_range{asked.what, session, asked.cursor, static_cast<std::size_t>(asked.bytes_max)})
    .then(answered, failed);
}

/// A part must fit into one answer between nodes, and into the proposal queue of the target. This check comes before both,
/// so that its result does not depend on where the leaders are.
std::optional<range_part> partition_impl::refuse_part(const range_part& part) const {
  auto queue_bytes = parts_.options.proposal_queue_bytes_max;
  auto most = std::min(answer_bytes_max, queue_bytes - std::min(queue_bytes, part_overhead_bytes));
  if (part.library.size() + part.data.size() + part.cursor.size() <= most)
    return std::nullopt;
  range_part refused;
  refused.code = status::payload_too_large;
  refused.reason = machine_name() + " has exported a part of " + std::to_string(part.data.size() + part.cursor.size())
                   + " bytes, and sessions and undecided proposals add " + std::to_string(part.library.size())
                   + ", but the maximum is " + std::to_string(most) + ": "
                   + (part.library.size() > part.data.size() ? "decide the proposals first" : "export smaller parts")
                   + (most < answer_bytes_max ? ", or raise proposal_queue_bytes_max" : "");
  return refused;
}

std::string partition_impl::machine_name() const {
  return "the state machine of partition " + to_string(partition_) + " on "
         + parts_.links->short_name(parts_.options.self);
}

void partition_impl::end_range_export() {
  if (range_export_)
    tell_machine(end_export{partition_, range_export_->session});
  range_export_.reset();
}

} // namespace kommander
