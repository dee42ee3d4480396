#include "tests/sim/elastic/replica.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "actors/partition/write/term_fence.hpp"
#include "actors/replicated/version_raise.hpp"
#include "tests/sim/bugs/active_bug.hpp"
#include "tests/sim/checker/violation.hpp"

namespace kommander::sim {

namespace {

constexpr std::size_t captures_max = 8;

/// Maximum number of map changes in progress when the simulator's last partition id is near.
constexpr std::uint64_t names_spared = 6;

client_response rejection(status code, std::string reason) {
  return {code, {}, {}, std::move(reason), nullptr};
}

} // namespace

raft_core& elastic_replica::core() const {
  return *owner_.core_of(partition_);
}

// -- lifecycle ------------------------------------------------------------------------------------------------------

log_index elastic_replica::start(const recovered_partition& recovered, const partition_info& birth,
                                 std::uint32_t machine_version) {
  auto state = recovered.kept ? replicated_state::decode(recovered.kept->data)
                              : replicated_state{log_index{}, birth, session_limits_};
  auto kept = recovered.kept ? recovered.kept->index : log_index{};
  if (!state || state->index() != kept || recovered.boundary.index > kept)
    throw violation{"node " + to_string(node_) + ": what is kept beside the log of partition " + to_string(partition_)
                    + " is not enough to go on"};
  version_.newest = machine_version;
  delivery_.emplace(std::move(*state), recovered.commit, log_index{},
                    machine_version + (seeded("older-machine-applies") ? 1 : 0));
  machine_ = keyed_machine{birth};
  results_ = durable_ ? durable_->results : stored_results{};
  pushed_ = {};
  facts_.results_may_be_lost = facts_.results_may_be_lost || results_.after > kept;
  if (durable_) {
    machine_.decode(durable_->machine);
    delivery_->skip_until(durable_->index, seeded("stored-results-are-ignored") ? stored_results{} : results_);
  }
  captures_.clear();
  goals_ = {};
  last_at_tick_ = last_at_tick_before_ = {};
  return kept;
}

void elastic_replica::stop(bool tells) {
  delivery_.reset();
  batch_.reset();
  pending_.reset();
  next_pending_.reset();
  export_.reset();
  captures_.clear();
  installed_.reset();
  auto callers = std::exchange(callers_, {});
  auto exports = std::exchange(waiting_exports_, {});
  if (!tells)
    return;
  for (auto& [id, told] : callers)
    told({id, status::storage_failed, {}, {}});
  for (auto& x : exports)
    x.done(range_part{status::storage_failed, {}, "the partition has ended", {}, {}, {}, false});
}

// -- delivery -------------------------------------------------------------------------------------------------------

void elastic_replica::push(std::vector<entry> committed) {
  delivery_->forget_outcomes(delivery_->state().index()); // their callers have received responses
  for (auto& x : committed) {
    auto copy = x;
    auto was_too_old = delivery_->is_too_old();
    delivery_->push({std::move(x)});
    if (!was_too_old && delivery_->is_too_old())
      facts_.finds_too_old();
    facts_.committed(partition_, copy, delivery_->state());
  }
  if (!committed.empty())
    pushed_ = {state().index(), state().encode(), {}};
  handled_more();
  hand_over();
}

void elastic_replica::hand_over() {
  if (batch_)
    return;
  batch_ = delivery_->next();
  if (!batch_)
    return;
  batch_due_ = owner_.apply_due();
  auto version = seeded("version-is-that-of-the-commit") ? state().machine_version() : batch_->version;
  for (const auto& x : batch_->entries)
    facts_.delivers(partition_, x, version, version_.newest);
}

void elastic_replica::raise_version(std::uint32_t version) {
  if (!delivery_ || version > version_.newest || !state().can_raise_version(version) || !core().is_ready()
      || callers_.contains(version_.raise))
    return;
  version_.raise = owner_.propose(
    partition_, {owner_.stamp(state().milliseconds()), entry_kind::control, {}, encode(version_raise{version}), {}});
  callers_.emplace(version_.raise, [](const core_reply&) {});
}

void elastic_replica::carry_out(const entry& x, std::vector<entry_result>& results) {
  if (x.kind == entry_kind::control) {
    auto change = decode_ownership_change(x.payload);
    if (change && change->step == ownership_step::import)
      machine_.import(*change);
    else if (change)
      machine_.drop(change->what, partition_);
  } else if (auto what = decode_key_request(x)) {
    facts_.applies(partition_, x, *what, machine_);
    if (auto result = sim::result_of(*what, machine_.find(what->key)->value); result != payload_result{})
      results.push_back({x.index, result.response, result.rejected});
    machine_.apply(*what);
  }
  facts_.applied(partition_, x.index, machine_);
}

void elastic_replica::end_batch() {
  std::vector<entry_result> results;
  for (const auto& x : batch_->entries)
    carry_out(x, results);
  batch_.reset();
  results_.add(results, {});
  delivery_->on_applied(results);
  handled_more();
}

void elastic_replica::handled_more() {
  resolve_pending();
  if (handled() > core().applied_index())
    owner_.applied(partition_, handled());
  remember();
  continue_exports();
}

void elastic_replica::pass(std::uint64_t tick) {
  resolve_pending();
  last_at_tick_before_ = std::exchange(last_at_tick_, core().log().last());
  while (batch_ && tick >= batch_due_) {
    end_batch();
    hand_over();
  }
  continue_exports();
}

// -- snapshots and compaction ---------------------------------------------------------------------------------------

bool elastic_replica::settle() {
  for (hand_over(); batch_; hand_over())
    end_batch();
  return delivery_->is_idle();
}

/// Records an index for a later compaction.
void elastic_replica::remember() {
  if (!delivery_->is_idle() || (!captures_.empty() && captures_.back().index >= handled()))
    return;
  auto library = pushed_.index && pushed_.index == handled() ? pushed_.library : state().encode();
  captures_.push_back({handled(), std::move(library), machine_.encode(), results_});
  if (captures_.size() > captures_max)
    captures_.pop_front();
}

log_index elastic_replica::compact(log_index durable, random_source& random) {
  std::size_t usable = 0;
  while (usable < captures_.size() && captures_[usable].index <= durable)
    ++usable;
  if (usable == 0)
    return {};
  auto library = random.below(usable);
  auto machine = library + random.below(captures_.size() - library);
  const auto& x = captures_[library];
  if (!durable_ || durable_->index < captures_[machine].index)
    durable_ = captures_[machine];
  auto index = x.index;
  owner_.keep(partition_, {index, state().with_results(x.library)});
  results_.add({}, index);
  captures_.erase(captures_.begin(), captures_.begin() + static_cast<std::ptrdiff_t>(library));
  return index;
}

namespace {

std::uint64_t hash_of(std::string_view x) {
  return std::hash<std::string_view>{}(x);
}

} // namespace

std::string elastic_replica::export_state(std::uint64_t chain) const {
  std::string content;
  byte_writer out{content};
  out.put_bytes(delivery_->state().encode().view());
  out.put_bytes(machine_.encode());
  chain ^= hash_of(content);
  std::string result(reinterpret_cast<const char*>(&chain), sizeof chain);
  return result + content;
}

std::uint64_t elastic_replica::chain_of(const std::string& state) noexcept {
  std::uint64_t chain = 0;
  if (state.size() < sizeof chain)
    return 0;
  std::memcpy(&chain, state.data(), sizeof chain);
  return chain ^ hash_of(std::string_view{state}.substr(sizeof chain));
}

void elastic_replica::import_state(log_index index, const std::string& state) {
  byte_reader in{bytes::copy(std::string_view{state}.substr(sizeof(std::uint64_t)))};
  auto library = in.get_bytes();
  std::string machine{in.get_view()};
  auto decoded = replicated_state::decode(library);
  if (!decoded || decoded->index() != index || !machine_.decode(machine))
    throw violation{"node " + to_string(node_) + ": a snapshot of partition " + to_string(partition_)
                    + " cannot be read"};
  delivery_->installed(std::move(*decoded));
  facts_.installed(partition_, delivery_->state());
  results_ = {index};
  pushed_ = {};
  durable_ = capture{index, library, machine, results_};
  installed_ = state_snapshot{index, library};
  captures_.clear();
  export_.reset();
}

// -- ownership -----------------------------------------------------------------------------------------------------

/// Returns the ownership as of the last entry that this leader has appended.
const ownership& elastic_replica::owner() const {
  auto counts = pending_ && core().is_leader() && core().current_term() == pending_->term;
  return counts && !seeded("fence-counts-when-applied") ? pending_->after : delivery_->state().owner();
}

void elastic_replica::resolve_pending() {
  if (pending_
      && (!core().is_leader() || core().current_term() != pending_->term || state().owner() == pending_->after))
    pending_.reset();
}

std::optional<client_response> elastic_replica::check_leading() const {
  if (!delivery_->restored())
    return rejection(status::restore_in_progress, "it still delivers what was committed before the start");
  if (!core().is_leader())
    return rejection(status::node_is_not_leader, "it does not lead");
  return std::nullopt;
}

// -- clients --------------------------------------------------------------------------------------------------------

std::optional<client_response> elastic_replica::early_result(const elastic_request& x) const {
  if (auto rejected = check_leading())
    return rejected;
  if (!seeded("fence-is-not-checked"))
    if (auto moved = owner().rejection(place_of(x.what.key), generation{x.what.expected_generation}))
      return rejection(status::partition_moved, *moved);
  if (x.origin.client) {
    auto known = state().sessions().look_up(x.origin, state().milliseconds());
    auto is_applied = std::max(known.first.index, state().last_import_index()) <= handled();
    if (known.what == session_table::request_state::done && is_applied) {
      propose_result result{status::success, known.first.ticket, known.first.index, {}, {}};
      state().explain(x.origin, result);
      return told(std::move(result));
    }
    if (known.what == session_table::request_state::done)
      return std::nullopt;
  }
  auto code = term_fence_status(core(), raft_term{x.what.expected_term});
  if (code == status::node_is_not_leader && seeded("term-is-judged-too-early"))
    code = status::term_changed;
  if (code != status::success && !seeded("term-is-not-checked"))
    return rejection(code, "the term is " + to_string(core().current_term()));
  return std::nullopt;
}

void elastic_replica::ask(const elastic_request& x, client_callback done) {
  if (x.is_read) {
    auto id = owner_.ask_read(partition_);
    callers_.emplace(id, [=, this](const core_reply& y) { done(read_result_of(y, x)); });
    return;
  }
  if (auto early = early_result(x))
    return done(*early);
  auto id = owner_.propose(
    partition_, {owner_.stamp(state().milliseconds()), entry_kind::command, "key", encode(x.what), x.origin});
  callers_.emplace(id, [=, this](const core_reply& y) { done(result_of(y)); });
}

client_response elastic_replica::result_of(const core_reply& x) {
  if (x.code != status::success || !delivery_)
    return {x.code, x.ticket, x.index, {}, nullptr};
  if (x.index <= delivery_->snapshot_index())
    return rejection(status::replication_failed, "another node's state was taken over");
  auto outcome = delivery_->take_outcome(x.index);
  propose_result result{x.code, x.ticket, x.index, {}, {}};
  if (outcome)
    result = {outcome->code, outcome->ticket, outcome->index, {}, std::move(outcome->reason)};
  if (result.code == status::success)
    delivery_->explain(x.index, outcome ? outcome->result_of : std::nullopt, result);
  return told(std::move(result));
}

client_response elastic_replica::told(propose_result result) const {
  return {result.code, result.ticket,   result.index,         std::move(result.reason),
          nullptr,     result.response, core().current_term()};
}

client_response elastic_replica::read_result_of(const core_reply& x, const elastic_request& what) const {
  if (x.code != status::success || !delivery_)
    return rejection(x.code, {});
  if (auto moved = state().owner().rejection(place_of(what.what.key), generation{what.what.expected_generation}))
    return rejection(status::partition_moved, *moved);
  const auto* cell = machine_.find(what.what.key);
  if (cell == nullptr)
    throw violation{"node " + to_string(node_) + ": a read of key " + std::to_string(what.what.key) + " in partition "
                    + to_string(partition_) + " succeeds where the key is not"};
  return {status::success, {}, x.index, {}, cell};
}

void elastic_replica::responded(const core_reply& x) {
  auto caller = callers_.extract(x.id);
  if (pending_ && pending_->id == x.id && x.code != status::proposal_timeout)
    pending_.reset(); // in effect now, or certainly rejected
  if (!caller.empty())
    caller.mapped()(x);
}

// -- control entries ------------------------------------------------------------------------------------------------

void elastic_replica::control(const bytes& payload, const control_callback& done) {
  if (auto rejected = reject_control(payload))
    return done(*rejected);
  auto last = core().log().last();
  auto id = owner_.propose(partition_, {owner_.stamp(state().milliseconds()), entry_kind::control, {}, payload, {}});
  callers_.emplace(id, [=, this](const core_reply& y) { done(control_result_of(y)); });
  if (next_pending_ && core().log().last() > last) { // otherwise the change was rejected
    next_pending_->id = id;
    pending_ = std::exchange(next_pending_, std::nullopt);
  }
}

std::optional<control_result> elastic_replica::reject_control(const bytes& payload) {
  auto rejected = [this](status code, std::string reason) {
    return control_result{code, {}, core().leader_id(), std::move(reason)};
  };
  next_pending_.reset();
  resolve_pending();
  if (auto y = check_leading())
    return rejected(y->code, std::move(y->reason));
  if (!core().is_ready())
    return rejected(status::node_is_not_leader, "it is not ready to lead");
  if (!partition_) {
    auto command = decode_map_command(payload);
    if (!command)
      return rejected(status::invalid_argument, "no command");
    const auto* begin = std::get_if<map_begin_operation>(&*command);
    auto names =
      std::holds_alternative<map_create>(*command) || (begin != nullptr && begin->kind == operation_kind::split);
    if (names && state().map().map().next_id.value() + names_spared > partitions_max_)
      return rejected(status::errored, "the simulator has no unused name");
    return std::nullopt;
  }
  auto change = decode_ownership_change(payload);
  if (!change)
    return rejected(status::invalid_argument, "the payload is no step of an operation");
  if (pending_)
    return rejected(status::active_proposal, "another step is under way");
  auto after = state().owner();
  auto found = after.commit(*change);
  if (found.code != status::success)
    return std::nullopt; // the log decides
  if (!found.is_new)
    return control_result{status::success, handled(), core().leader_id(), {}};
  next_pending_ = pending_ownership{{}, core().current_term(), std::move(after)};
  return std::nullopt;
}

control_result elastic_replica::control_result_of(const core_reply& x) {
  control_result result{x.code, x.index, {}, {}};
  if (x.code != status::success || !delivery_)
    return result;
  result.leader = core().leader_id();
  if (x.index <= delivery_->snapshot_index())
    return {status::replication_failed, x.index, result.leader, "another node's state was taken over meanwhile"};
  if (auto outcome = delivery_->take_outcome(x.index)) {
    result.code = outcome->code;
    result.reason = std::move(outcome->reason);
    if (outcome->code == status::success)
      result.index = outcome->index; // outcome of the original request
  }
  return result;
}

// -- exports ----------------------------------------------------------------------------------------------------------

void elastic_replica::export_range(const range_export& x, range_callback done) {
  auto is_fenced = state().owner().fence() == x.what;
  auto waits = x.cursor.empty() || is_fenced;
  waiting_exports_.push_back({x, waits ? state().index() : log_index{}, std::move(done), is_fenced});
  continue_exports();
}

void elastic_replica::continue_exports() {
  if (export_ && !export_->core.is_valid_in(core().current_term(), state().owner()))
    export_.reset();
  for (std::size_t i = 0; i < waiting_exports_.size();) {
    if (core().is_ready() && handled() < waiting_exports_[i].index) {
      ++i;
      continue;
    }
    auto x = std::move(waiting_exports_[i]);
    waiting_exports_.erase(waiting_exports_.begin() + static_cast<std::ptrdiff_t>(i));
    x.done(*begin_export(x));
  }
}

std::optional<range_part> elastic_replica::begin_export(const waiting_export& x) {
  range_part part;
  part.leader = core().leader_id();
  auto rejected = [&](status code, std::string reason) {
    part.code = code;
    part.reason = std::move(reason);
    return part;
  };
  const auto& asked = x.request;
  if (auto y = check_leading())
    return rejected(y->code, std::move(y->reason));
  if (!core().is_ready())
    return rejected(status::node_is_not_leader, "it is not ready to lead");
  if (!state().owner().may_export(asked.what))
    return rejected(status::partition_moved, "the operation does not go on here");
  if (!x.is_fenced && asked.what.operation.value() % 4 == 0) // as with a state machine that needs the fence first
    return range_part{status::success, part.leader, {}, {}, {}, {}, false, true};
  if (export_ ? export_->core.is_superseded_by(asked)
              : asked.cursor.empty()) // an export ends only with its term or its operation
    export_.emplace(running_export{{asked, core().current_term(), 0, 0}});
  auto turn = export_ ? export_->core.classify(asked) : export_core::action::lost;
  if (turn == export_core::action::lost)
    return rejected(status::errored, "the export was begun elsewhere, or is over");
  if (turn == export_core::action::next) {
    export_->core.begin_part(x.is_fenced || seeded("does-not-wait-for-the-fence"), {});
    auto [data, last] = machine_.next_part(asked.what, asked.bytes_max, x.is_fenced, export_->sent);
    auto& made = export_->core.complete_part(bytes{std::move(data)}, bytes{"next"}, last);
    made.leader = part.leader;
    made.machine_version = state().machine_version();
    if (made.last)
      made.library = state().encode_for_key_move(asked.what);
  }
  return export_->core.part();
}

} // namespace kommander::sim
