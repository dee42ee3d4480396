#include "actors/partition/write/proposal_admission.hpp"

#include <algorithm>

#include "actors/replicated/version_raise.hpp"

namespace kommander {

namespace {

constexpr std::size_t type_bytes_max = 255;

/// A list of this length is admitted at once, because a flood of proposals would otherwise keep the flush from its turn.
constexpr std::size_t waiting_proposals_max = 256;

/// Maximum number of expired tickets that one proposal rolls back.
constexpr std::size_t expired_tickets_max = 128;

/// Election timeouts between leadership transfers due to a full disk. Each transfer briefly blocks reads.
constexpr int disk_transfer_interval = 2;

/// Longer durations are clamped to prevent overflow.
constexpr std::chrono::milliseconds decide_within_max = std::chrono::years{1000};

std::uint64_t microseconds_of(time_span time) {
  return static_cast<std::uint64_t>(time.count());
}

std::size_t weight_of(const std::string& type, const bytes& payload) {
  return entry{}.weight() + type.size() + payload.size();
}

bool closes_session(const propose& request) {
  return request.payloads.empty() && request.client && request.type == close_session_type;
}

/// A manual proposal never qualifies: it takes space until its decision, which may not come.
bool may_use_reserve(const propose& request, const reserve_filter& filter) try {
  return request.auto_commit && filter
         && std::ranges::all_of(request.payloads, [&](const bytes& payload) { return filter(request.type, payload); });
} catch (...) {
  return false;
}

} // namespace

std::uint32_t fingerprint_of(const propose& request) {
  constexpr std::uint64_t multiplier = 0x9e37'79b9'7f4a'7c15; // odd, so that a multiplication loses nothing
  auto hash = hash64(request.type);
  auto mix = [&hash](std::uint64_t value) { hash = (hash ^ (hash >> 32) ^ value) * multiplier; };
  mix(request.key.hash());
  mix(request.auto_commit ? 1 : 0);
  for (const auto& payload : request.payloads)
    mix(hash64(payload.view()));
  return std::max(static_cast<std::uint32_t>(hash >> 32), std::uint32_t{1});
}

queue_cost cost_of(const propose& request) noexcept {
  if (closes_session(request))
    return small_request_cost;
  queue_cost cost{request.payloads.size(), 0};
  for (const auto& payload : request.payloads)
    cost.bytes += weight_of(request.type, payload);
  return cost;
}

queue_cost cost_of(const propose_batch& request) noexcept {
  queue_cost cost{request.entries.size(), 0};
  for (const auto& proposed : request.entries)
    cost.bytes += weight_of(proposed.type, proposed.payload);
  return cost;
}

// -- rounds -----------------------------------------------------------------------------------------------------------

void proposal_admission::handle(propose& request, proposal_caller reply_to) {
  waiting_.emplace_back(std::move(request), std::move(reply_to));
  waiting_.size() < waiting_proposals_max ? replica_.schedule_flush() : admit_round();
}

void proposal_admission::admit_round() {
  if (waiting_.empty())
    return;
  auto next = begin_round(waiting_.size());
  for (auto& [request, reply_to] : waiting_)
    admit(next, request, std::move(reply_to), !closes_session(request));
  waiting_.clear();
  end_round(next);
}

auto proposal_admission::begin_round(std::size_t size) const -> round {
  auto map = replica_.links.map();
  round result{replica_.now(), machine_.check_leading(), evaluate_disks(), map && map->format >= 3};
  result.entries.reserve(size);
  result.callers.reserve(size);
  return result;
}

void proposal_admission::admit(round& into, propose& request, proposal_caller reply_to, bool may_reject) {
  auto cost = cost_of(request);
  entry_origin origin{request.client, request.sequence};
  if (request.client && into.has_fingerprints)
    origin.fingerprint = fingerprint_of(request);
  if (auto early = early_result(into, request, origin, may_reject)) {
    decline(cost);
    wake_if_disk_full();
    counters_.count_proposal(early->code, cost.entries);
    return reply_to(std::move(*early));
  }
  // A batch's entries stay in order even if the clock passes `not_before` between two of them. A retry of a committed
  // proposal can get here with any `not_before`.
  if (auto wait = wait_for(request.not_before);
      wait <= not_before_wait_max && (wait.count() > 0 || deferred_.contains(request.not_before)))
    return defer(request, std::move(reply_to));
  auto decide_within = std::min(request.decide_within, decide_within_max);
  auto decide_before = decide_within.count() == 0 ? 0 : microseconds_of(replica_.steady_time() + decide_within);
  auto kind = request.auto_commit ? entry_kind::command : entry_kind::prepared;
  auto first = into.entries.size();
  if (closes_session(request))
    into.entries.push_back({{}, entry_kind::noop, request.type, {}, origin});
  for (auto& payload : request.payloads) {
    auto content =
      request.auto_commit ? std::move(payload) : prepare(decide_before, payload, request.key.hash(), request.owner);
    into.entries.emplace_back(hlc_timestamp{}, kind, request.type, std::move(content), origin, request.key.hash());
  }
  into.entries[first].begins_proposal = true;
  into.callers.emplace_back(std::move(reply_to), cost);
  replies_.enter(into.now);
}

/// The tickets come last, so that each is later than the `not_before` that its proposal has passed.
void proposal_admission::end_round(round& admitted) {
  if (admitted.callers.empty())
    return;
  auto ticket = replica_.ticket_clock.issue(admitted.now, admitted.callers.size());
  --ticket.time;
  for (auto& each : admitted.entries) {
    ticket.time += each.begins_proposal ? 1 : 0;
    each.time = ticket;
  }
  replica_.propose({replies_.add(std::move(admitted.callers), admitted.now), std::move(admitted.entries)});
}

void proposal_admission::handle(propose_batch& request, responder<propose_batch_result> reply_to) {
  auto count = request.entries.size();
  if (request.client && count > session_table::results_max) {
    budget_.release(cost_of(request));
    return reply_to(propose_batch_result{
      {count, rejection(status::invalid_argument, "a batch with a client has " + std::to_string(count)
                                                    + " entries; the maximum is "
                                                    + std::to_string(session_table::results_max))}});
  }
  if (count == 0)
    return reply_to({});
  auto batch = std::make_shared<open_batch>(std::move(reply_to), count);
  auto next = begin_round(count);
  auto may_reject = true; // once one entry is admitted, none is shed, or a large batch would never succeed
  propose one{.partition = request.partition,
              .payloads = {},
              .client = request.client,
              .expected_term = request.expected_term,
              .not_before = request.not_before,
              .owner = request.owner};
  for (std::size_t i = 0; i < count; ++i) {
    auto& from = request.entries[i];
    one.type = std::move(from.type);
    one.payloads.clear(); // keeps its memory for the whole batch
    one.payloads.push_back(std::move(from.payload));
    one.auto_commit = from.auto_commit;
    one.expected_generation = from.expected_generation;
    one.key = from.key;
    one.sequence = request.sequence == 0 ? 0 : request.sequence + i;
    one.decide_within = from.auto_commit ? std::chrono::milliseconds{0} : request.decide_within;
    auto missing = batch->missing();
    admit(next, one, {batch, i}, may_reject);
    may_reject = may_reject && batch->missing() < missing;
  }
  end_round(next);
}

// -- decisions and checkpoints ----------------------------------------------------------------------------------------

void proposal_admission::handle(const commit_proposal& request, responder<propose_result> reply_to) {
  decide(request, verdict::commit, std::move(reply_to));
}

/// Rolling back the entry that halted the state machine skips that entry.
void proposal_admission::handle(const rollback_proposal& request, responder<propose_result> reply_to) {
  const auto& halt = machine_.halted();
  auto ticket = request.ticket;
  auto has_thrown = halt && halt->entry && halt->ticket == ticket; // the entries of a proposal share their ticket
  auto at = has_thrown ? halt->entry : machine_.skipped(ticket);
  if (!at || (has_thrown && !replica_.is_running()))
    return decide(
      {.ticket = ticket, .key = request.key, .expected_term = request.expected_term, .owner = request.owner},
      verdict::rollback, std::move(reply_to));
  budget_.release(small_request_cost);
  if (request.owner != 0)
    return reply_to(rejection(
      status::unauthorized,
      "proposal " + to_string(ticket)
        + " is committed, and the removal of its entry needs the administer permission: ask an administrator"));
  auto result_of = [this, ticket, at](const core_reply& reply) {
    return propose_result{reply.code, ticket, at, replica_.leader_info(), replica_.explain(reply.code)};
  };
  if (!has_thrown)
    return reply_to(result_of({{}, status::success, {}, {}}));
  if (auto changed = replica_.check_term(request.expected_term))
    return replica_.reject(reply_to, std::move(*changed));
  if (machine_.seeks_successor()) // skipping would halt every replica that has applied the entry
    return reply_to(rejection(status::transfer_in_progress, replica_.explain(status::transfer_in_progress)));
  replica_.log.warn("{}: removing entry {}", replica_.name(), at.value());
  replica_.step(skip_entry_input{replies_.add(pending_replies::request_of(std::move(reply_to), result_of)), at});
}

void proposal_admission::decide(const commit_proposal& request, verdict decision, responder<propose_result> reply_to) {
  const auto& ticket = request.ticket;
  if (auto early = early_result(request, decision)) {
    decline(small_request_cost);
    return reply_to(std::move(*early));
  }
  // The local state may be stale. The decision is checked again when it is applied.
  const auto* open = decision == verdict::commit ? machine_.state().tickets().find_undecided(ticket) : nullptr;
  if (open != nullptr && is_overdue(*open))
    roll_back_overdue({ticket}); // the next tick would be too late. An earlier commit in the log still wins
  auto parts = open != nullptr ? open->entries.size() : 1;
  std::vector<proposed_entry> entries;
  for (std::uint64_t i = 0; i < parts; ++i) {
    ticket_decision content{.ticket = ticket, .what = decision, .part = i, .parts = parts, .owner = request.owner};
    if (const auto* part = open != nullptr ? &open->entries[i] : nullptr)
      content = {ticket, decision, i, parts, true, part->type, part->payload, part->origin, open->key_hash};
    entries.push_back({{}, entry_kind::decision, {}, encode(content)});
  }
  append(std::move(entries), std::move(reply_to));
}

void proposal_admission::handle(const checkpoint&, responder<propose_result> reply_to) {
  auto error = machine_.check_leading();
  if (!error && replica_.core().commit_index() < replica_.core().log().last())
    error = operation_result{status::active_proposal,
                             "earlier proposals of " + replica_.name()
                               + " are not committed yet, but a checkpoint covers them; retry later"};
  if (!error)
    return append({{{}, entry_kind::checkpoint, {}, {}}}, std::move(reply_to));
  decline(small_request_cost);
  replica_.reject(reply_to, std::move(*error));
}

/// Appends a decision or a checkpoint, as a round of its own.
void proposal_admission::append(std::vector<proposed_entry> entries, responder<propose_result> reply_to) {
  round alone{.now = replica_.now(), .refusal = {}, .disks = {}, .entries = std::move(entries)};
  alone.entries.front().begins_proposal = true;
  alone.callers.emplace_back(std::move(reply_to), small_request_cost);
  replies_.enter(alone.now);
  end_round(alone);
}

void proposal_admission::append(std::vector<proposed_entry> entries, pending_replies::requester waiting) {
  replica_.propose({replies_.add(std::move(waiting), queue_cost{}), std::move(entries)});
}

hlc_timestamp proposal_admission::issue_ticket() const {
  return replica_.ticket_clock.issue(replica_.now());
}

bool proposal_admission::leads(std::uint32_t key_hash) const {
  return replica_.core().is_leader() && !replica_.core().is_transferring_leadership() && machine_.restored()
         && !machine_.seeks_successor() && (key_hash == any_key || moves_.owner().accepts(key_hash, {}));
}

void proposal_admission::decline(queue_cost cost) {
  replica_.suspect_leader();
  budget_.release(cost);
}

// -- proposals that wait for the clock ------------------------------------------------------------------------------

/// Only a ready leader checks the time: another replica's clock may lag, and its core rejects the proposal anyway.
std::chrono::milliseconds proposal_admission::wait_for(const hlc_timestamp& not_before) const {
  if (not_before.time == 0 || !replica_.core().is_ready())
    return {};
  auto now_ms = replica_.ticket_clock.milliseconds(replica_.now());
  auto has_passed = not_before.milliseconds() < now_ms || not_before.time <= issue_ticket().time;
  return std::chrono::milliseconds(has_passed ? 0 : not_before.milliseconds() + 1 - now_ms);
}

/// Deferred proposals stay charged to the budget, so they must leave capacity for the others.
void proposal_admission::defer(propose& request, proposal_caller reply_to) {
  auto taken = budget_.budget().used();
  if (queue_cost twice{2 * taken.entries, 2 * taken.bytes}; budget_.budget().clamped(twice) != twice) {
    decline(cost_of(request));
    counters_.count_proposal(status::proposal_queue_full, cost_of(request).entries);
    return reply_to(rejection(
      status::proposal_queue_full,
      "not_before is " + std::to_string(wait_for(request.not_before).count())
        + " ms ahead, but no proposal may wait while half of the node's queue is in use; retry after that time"));
  }
  auto time = request.not_before;
  if (!deferred_.contains(time))
    set_timer_(wait_for(time));
  deferred_.emplace(time, waiting_proposal{request, std::move(reply_to)});
}

void proposal_admission::admit_deferred() {
  while (!deferred_.empty() && wait_for(deferred_.begin()->first).count() == 0) {
    auto next = std::move(deferred_.extract(deferred_.begin()).mapped());
    next.request.not_before = {};
    auto alone = begin_round(1);
    admit(alone, next.request, std::move(next.reply_to), /*may_reject=*/false);
    end_round(alone);
  }
  if (deferred_.empty())
    return;
  // A log clock that runs slow has not reached a proposal's time when its timer fires.
  auto now = replica_.now();
  auto delay = wait_for(deferred_.begin()->first);
  if (recheck_at_ <= now || now + delay + std::chrono::milliseconds{1} < recheck_at_) {
    recheck_at_ = now + delay;
    set_timer_(delay);
  }
}

void proposal_admission::fail_deferred(status code, const std::string& reason) {
  for (auto& [time, each] : std::exchange(deferred_, {})) {
    budget_.release(cost_of(each.request));
    each.reply_to(rejection(code, reason));
  }
}

// -- undecided proposals --------------------------------------------------------------------------------------------

void proposal_admission::expire_tickets() {
  if (!replica_.core().is_ready() || expiring_tickets_)
    return;
  std::vector<hlc_timestamp> tickets;
  for (const auto& [ticket, open] : machine_.state().tickets().open())
    if (tickets.size() < expired_tickets_max && is_overdue(open) && !moves_.owner().is_fenced(open.key_hash))
      tickets.push_back(ticket);
  if (!tickets.empty())
    roll_back_overdue(tickets);
}

bool proposal_admission::is_overdue(const ticket_table::undecided& open) const {
  return open.decide_before != 0 && time_left(open.decide_before).count() == 0;
}

std::chrono::milliseconds proposal_admission::time_left(std::uint64_t deadline) const {
  return std::chrono::ceil<std::chrono::milliseconds>(
    time_span{deadline - std::min(deadline, microseconds_of(replica_.steady_time()))});
}

void proposal_admission::roll_back_overdue(const std::vector<hlc_timestamp>& tickets) {
  auto time = issue_ticket();
  std::vector<proposed_entry> entries;
  for (const auto& ticket : tickets)
    entries.push_back({time, entry_kind::decision, {}, encode(ticket_decision{ticket, verdict::rollback})});
  replica_.log.info("{}: {} manual proposals were not decided in time and are rolled back", replica_.name(),
                    entries.size());
  expiring_tickets_ = true;
  auto on_done = [this](const auto&) { expiring_tickets_ = false; };
  append(std::move(entries), pending_replies::requester{on_done, on_done});
}

std::optional<std::chrono::milliseconds> proposal_admission::next_expiry() const {
  std::uint64_t first = 0;
  if (replica_.core().is_leader())
    for (const auto& [ticket, open] : machine_.state().tickets().open())
      if (open.decide_before != 0 && (first == 0 || open.decide_before < first))
        first = open.decide_before;
  if (first == 0 && !expiring_tickets_)
    return std::nullopt;
  return expiring_tickets_ ? std::chrono::milliseconds{0} : time_left(first);
}

pending_tickets proposal_admission::list_tickets() const {
  pending_tickets result;
  result.code = replica_.is_running() ? status::success : replica_.check_running()->code;
  const auto& all = machine_.state().tickets().open();
  if (all.size() > listed_tickets_max)
    result.reason =
      "these are the oldest of " + std::to_string(all.size()) + " tickets; decide them to see the next ones";
  for (const auto& [ticket, open] : all) {
    if (result.tickets.size() == listed_tickets_max)
      break;
    std::uint64_t sum = 0;
    for (const auto& proposed : open.entries)
      sum += proposed.payload.size();
    auto deadline = replica_.ticket_clock.milliseconds(replica_.now())
                    + static_cast<std::uint64_t>(time_left(open.decide_before).count());
    result.tickets.push_back({ticket, open.index, open.entries.size(), sum, open.decide_before == 0 ? 0 : deadline});
  }
  return result;
}

// -- versions of the state machine ------------------------------------------------------------------------------------

std::uint32_t proposal_admission::pending_machine_version() const {
  auto local = machine_.handles.version;
  auto map = replica_.core().is_leader() && machine_.state().can_raise_version(local) ? replica_.links.map() : nullptr;
  return map && map->machine_version <= local && machine_.state().can_raise_version(map->machine_version)
           ? map->machine_version
           : 0;
}

void proposal_admission::raise_version() {
  auto version =
    replica_.is_running() && !raising_version_ && replica_.core().is_ready() ? pending_machine_version() : 0;
  if (version == 0)
    return;
  raising_version_ = true;
  auto on_done = [this](const auto&) { raising_version_ = false; };
  append({{issue_ticket(), entry_kind::control, {}, encode(version_raise{version})}},
         pending_replies::requester{on_done, on_done});
}

// -- rejections -------------------------------------------------------------------------------------------------------

/// Returns a rejection, or the result of an earlier attempt. Empty: the core must decide.
std::optional<propose_result> proposal_admission::early_result(const round& current, const propose& request,
                                                               const entry_origin& origin, bool may_reject) const {
  if (auto error = validate_content(request))
    return error;
  if (current.refusal)
    return rejection(current.refusal->code, current.refusal->reason);
  const auto& state = machine_.state();
  if (!replica_.id && !state.map().map().version && machine_.handles.version > 1)
    return rejection(status::restore_in_progress,
                     "the new cluster has no version of the state machine yet; retry the request");
  auto known = request.client ? state.sessions().look_up(origin, state.milliseconds()) : session_table::lookup_result{};
  if (known.what == session_table::request_state::reused)
    return rejection(status::key_conflict, reused_sequence_error(origin.sequence, known.first.index));
  if (known.what == session_table::request_state::done && is_applied(known.first.index))
    return duplicate_result(known.first.ticket, known.first.index,
                            request.auto_commit ? std::optional{origin} : std::nullopt);
  if (auto ahead =
        known.what != session_table::request_state::done ? check_not_before(request.not_before) : std::nullopt)
    return rejection(ahead->code, "not_before: " + ahead->message);
  if (auto moved = moves_.owner().rejection(request.key.hash(), request.expected_generation))
    return rejection(status::partition_moved, replica_.explain_moved(*moved, request.key.hash()));
  if (origin.sequence == 1 && replica_.core().is_ready()) // any other core rejects the proposal itself
    return reject_counter_session(known.what);
  // goes through the log; rejecting would deny the first attempt
  if (known.what == session_table::request_state::done) {
    auto full = check_disk_space(current.disks, request);
    return full ? std::optional{rejection(status::pending, "the request is committed, but " + full->reason)}
                : std::nullopt;
  }
  if (auto changed = replica_.check_term(request.expected_term)) {
    if (known.what != session_table::request_state::expired || changed->code != status::term_changed)
      return rejection(changed->code, std::move(changed->reason));
    auto expired =
      rejection(status::session_expired, "the session has no result for this request, and " + changed->reason);
    expired.first_sequence = state.sessions().first_sequence(state.milliseconds());
    return expired;
  }
  if (auto error = check_disk_space(current.disks, request))
    return error;
  if (auto error = may_reject ? replies_.check_overload(current.now) : std::nullopt)
    return error;
  return request.auto_commit ? std::nullopt : check_undecided_limit();
}

std::optional<propose_result> proposal_admission::early_result(const commit_proposal& request, verdict decision) const {
  const auto& ticket = request.ticket;
  auto key_hash = request.key.hash();
  if (auto error = machine_.check_leading())
    return rejection(error->code, std::move(error->reason));
  if (ticket.time == 0)
    return rejection(status::invalid_argument, "the ticket must not be 0");
  const auto& tickets = machine_.state().tickets();
  if (tickets.has_other_owner(ticket, request.owner))
    return rejection(status::unauthorized, wrong_owner_error(ticket));
  const auto& owner = moves_.owner();
  const auto* known = tickets.find_decided(ticket);
  if (known != nullptr && known->what == decision && is_applied(known->index))
    return duplicate_result(ticket, known->index,
                            decision == verdict::commit ? std::optional{entry_origin{}} : std::nullopt);
  if (auto changed = known == nullptr ? replica_.check_term(request.expected_term) : std::nullopt)
    return rejection(changed->code, std::move(changed->reason));
  const auto* open = tickets.find_undecided(ticket);
  // The ticket may arrive with a step that is still uncommitted, and the decision could not include its entries.
  auto may_arrive = open == nullptr && known == nullptr && owner != machine_.state().owner();
  if (!owner.serves() || may_arrive || (open != nullptr && owner.is_fenced(open->key_hash)))
    return rejection(status::partition_moved, replica_.name() + ": proposal " + to_string(ticket)
                                                + " is moving to another partition; retry the decision there");
  if (auto target = tickets.find_moved(ticket); target && open == nullptr)
    return rejection(status::partition_moved, "proposal " + to_string(ticket) + " has moved from " + replica_.name()
                                                + " to partition " + to_string(target) + "; retry the decision there");
  // A node with a stale map sends the decision to the key's former owner, which has never seen the proposal.
  if (open == nullptr && known == nullptr && key_hash != any_key)
    if (auto moved = owner.rejection(key_hash, {}))
      return rejection(status::partition_moved, replica_.explain_moved(*moved, key_hash));
  return std::nullopt;
}

/// Returns the result of an earlier attempt. `result_of`: see `entry_outcome::result_of`.
propose_result proposal_admission::duplicate_result(const hlc_timestamp& ticket, log_index index,
                                                    std::optional<entry_origin> result_of) const {
  propose_result result{status::success, ticket, index, replica_.leader_info(), {}};
  if (result_of)
    machine_.state().explain(*result_of, result);
  return result;
}

/// Sequence 1 never enters the log. It would open a counter-based session, also for a retry whose session has expired.
propose_result proposal_admission::reject_counter_session(session_table::request_state known) const {
  if (known == session_table::request_state::done)
    return rejection(status::pending, "the request is committed, but not applied yet; retry it");
  const auto& state = machine_.state();
  auto first_sequence = state.sessions().first_sequence(state.milliseconds());
  auto result = rejection(status::session_expired,
                          fmt::format("sequence is 1, but a session cannot deduplicate late retries of such a number; "
                                      "begin a new session with the time in microseconds since 1970, now {}",
                                      first_sequence));
  result.first_sequence = first_sequence;
  return result;
}

/// True if the state machine has handled the entry. Otherwise a duplicate request goes through the log, so that its
/// response follows the application of the original entry.
bool proposal_admission::is_applied(log_index index) const noexcept {
  return std::max(index, machine_.state().last_import_index()) <= machine_.delivery.handled();
}

/// Rejects a proposal that is invalid on every node.
std::optional<propose_result> proposal_admission::validate_content(const propose& request) const {
  auto invalid = [this](std::string reason) { return rejection(status::invalid_argument, std::move(reason)); };
  if (request.payloads.empty() && !closes_session(request))
    return invalid("a proposal needs at least one payload");
  if (request.type.size() > type_bytes_max)
    return invalid("the type has " + std::to_string(request.type.size()) + " bytes; at most 255 are allowed");
  if (static_cast<bool>(request.client) != (request.sequence != 0))
    return invalid("client is " + to_string(request.client) + " and sequence " + std::to_string(request.sequence)
                   + ": set both to at least 1, or both to 0");
  if (request.key.hash() != any_key && request.key.hash() > key_hash_max)
    return invalid("the key hash is " + std::to_string(request.key.hash()) + "; the maximum is "
                   + std::to_string(key_hash_max));
  if (!request.key && !closes_session(request) && replica_.id && machine_.handles.divisible
      && moves_.owner().is_routed())
    return invalid("the proposal has no key, but a split moves the data of " + replica_.name()
                   + " by key: set the key that the proposal changes");
  auto decide_within = request.decide_within.count();
  if (decide_within < 0 || (request.auto_commit && decide_within != 0))
    return invalid("decide_within is " + std::to_string(decide_within)
                   + " ms: it must not be negative, and must be 0 with auto_commit");
  return validate_payloads(request);
}

std::optional<propose_result> proposal_admission::validate_payloads(const propose& request) const {
  const auto& options = replica_.core().options();
  auto too_large = [this](fmt::format_string<std::size_t&, std::size_t&> text, std::size_t size, std::size_t limit) {
    return rejection(status::payload_too_large, fmt::format(text, size, limit) + ": divide it");
  };
  std::size_t sum = 0;
  for (const auto& payload : request.payloads) {
    if (payload.size() > limits_.payload_bytes_max)
      return too_large("a payload has {} bytes, but payload_bytes_max is {}", payload.size(),
                       limits_.payload_bytes_max);
    sum += weight_of(request.type, payload) + (request.auto_commit ? 0 : decision_overhead); // its commit must fit too
  }
  if (sum > proposal_bytes_max)
    return too_large("the proposal takes {} bytes, but nodes send each other {} at most", sum, proposal_bytes_max);
  if (sum > options.proposal_queue_bytes_max)
    return too_large("the proposal takes {} bytes, but proposal_queue_bytes_max is {}", sum,
                     options.proposal_queue_bytes_max);
  if (request.payloads.size() > options.proposal_queue_entries_max)
    return too_large("the proposal has {} payloads, but proposal_queue_entries_max is {}", request.payloads.size(),
                     options.proposal_queue_entries_max);
  return std::nullopt;
}

std::optional<failure> proposal_admission::check_not_before(const hlc_timestamp& time) const {
  if (wait_for(time) <= not_before_wait_max)
    return std::nullopt;
  return replica_.ticket_clock.too_far_ahead_error(
    time, replica_.now(), "and a proposal waits at most " + std::to_string(not_before_wait_max.count()) + " ms");
}

/// Limits the undecided proposals, because every replica keeps them in memory.
std::optional<propose_result> proposal_admission::check_undecided_limit() const {
  const auto& tickets = machine_.state().tickets();
  auto full = [this](std::size_t count, const char* unit, const char* setting, std::size_t limit) {
    return rejection(status::proposal_queue_full, replica_.name() + " has " + std::to_string(count) + unit
                                                    + " undecided manual proposals, but " + setting + " is "
                                                    + std::to_string(limit) + ": commit or roll back some of them");
  };
  if (tickets.open().size() >= limits_.undecided_proposals_max)
    return full(tickets.open().size(), "", "undecided_proposals_max", limits_.undecided_proposals_max);
  if (tickets.open_bytes() >= limits_.undecided_bytes_max)
    return full(tickets.open_bytes(), " bytes of", "undecided_bytes_max", limits_.undecided_bytes_max);
  return std::nullopt;
}

propose_result proposal_admission::rejection(status code, std::string reason) const {
  return {code, {}, {}, replica_.leader_info(), std::move(reason)};
}

// -- full disks -----------------------------------------------------------------------------------------------------

disk_verdict proposal_admission::evaluate_disks() const {
  const auto& core = replica_.core();
  const auto* self = std::get_if<leader>(&core.role());
  if (self == nullptr)
    return {};
  return check_group_disks(*self, core.configurations().current(), core.options().self, disk_.is_full(),
                           last_tick_ - core.options().start_election_timeout);
}

std::optional<propose_result> proposal_admission::check_disk_space(const disk_verdict& found,
                                                                   const propose& request) const {
  if (found.full.empty() || may_use_reserve(request, machine_.handles.may_use_reserve))
    return std::nullopt;
  auto reason = replica_.name() + " is not accepting proposals, because the disk is full on "
                + replica_.links.short_names(found.full);
  if (found.successor)
    return rejection(status::transfer_in_progress,
                     reason + "; a node with free space takes over, so retry the request");
  if (auto local = disk_.facts().shortage; !local.empty())
    reason += ": " + local;
  return rejection(status::disk_full, reason + (machine_.handles.may_use_reserve ? ". Deletions still work" : "")
                                        + ". Free space or enlarge the disks, then retry the request");
}

/// Wakes the leader so that it learns the state of the other disks: equally sized disks fill up together.
void proposal_admission::on_disk_degraded() {
  if (!replica_.is_running())
    return;
  next_disk_transfer_ = std::max(next_disk_transfer_, replica_.now() + replica_.core().options().heartbeat_interval);
  replica_.wake();
  wake_if_disk_full();
}

void proposal_admission::wake_if_disk_full() {
  if (replica_.is_running() && replica_.core().is_leader() && replica_.core().is_quiesced() && disk_.is_full())
    for (auto peer : replica_.watched_peers())
      replica_.step(peer_suspected_input{peer});
}

void proposal_admission::transfer_if_disk_full() {
  const auto& core = replica_.core();
  last_tick_ = replica_.now();
  if (!disk_.is_full() || !core.is_ready() || core.is_transferring_leadership() || last_tick_ < next_disk_transfer_)
    return;
  if (auto successor = evaluate_disks().successor) {
    next_disk_transfer_ = last_tick_ + disk_transfer_interval * core.options().end_election_timeout;
    replica_.step(leader_transfer_input{replies_.new_id(), successor});
  }
}

} // namespace kommander
