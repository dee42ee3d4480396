// Proposals, decisions and checkpoints of callers, and the reasons to refuse them.
#include <algorithm>
#include <utility>

#include "actors/partition/partition_impl.hpp"

namespace kommander {

namespace {

constexpr std::size_t type_bytes_max = 255;

/// Maximum number of expired tickets that one proposal rolls back.
constexpr std::size_t expired_tickets_max = 128;

std::size_t weight_of(const std::string& type, const bytes& payload) {
  return entry{}.weight() + type.size() + payload.size();
}

bool closes_session(const propose& request) {
  return request.payloads.empty() && request.client && request.type == close_session_type;
}

} // namespace

queue_cost cost_of(const propose& request) noexcept {
  if (closes_session(request))
    return small_request;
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

caf::delegated<propose_result> partition_impl::on_propose(propose& request) {
  submit(request, make_response_promise<propose_promise>());
  stepped();
  return {};
}

caf::result<propose_batch_result> partition_impl::on_batch(propose_batch& request) {
  auto& entries = request.entries;
  auto batch = std::make_shared<batch_collector>(make_response_promise<batch_promise>(), entries.size());
  auto promise = batch->promise;
  if (request.client && entries.size() > session_table::results_max) {
    auto refused =
      refusal(status::invalid_argument, "a batch with a client has " + std::to_string(entries.size())
                                          + " entries; the maximum is " + std::to_string(session_table::results_max));
    parts_.proposals->give_back(cost_of(request));
    promise.deliver(propose_batch_result{{entries.size(), std::move(refused)}});
    stepped(0);
    return promise;
  }
  for (std::size_t i = 0; i < entries.size(); ++i) {
    auto& from = entries[i];
    propose one{request.partition, std::move(from.type), std::move(from.payload)};
    one.auto_commit = from.auto_commit;
    one.expected_generation = from.expected_generation;
    one.key_hash = from.key_hash;
    one.client = request.client;
    one.sequence = request.sequence == 0 ? 0 : request.sequence + i;
    one.decide_within = from.auto_commit ? std::chrono::milliseconds{0} : request.decide_within;
    submit(one, batch_slot{batch, i});
  }
  if (entries.empty())
    promise.deliver(propose_batch_result{});
  stepped();
  return promise;
}

/// Passes a proposal to the core, or answers it at once.
void partition_impl::submit(propose& request, caller&& to) {
  auto cost = cost_of(request);
  if (auto early = answer_early(request)) {
    suspect_leader();
    wake_without_room();
    parts_.proposals->give_back(cost);
    parts_.counters->count_proposal(early->code, cost.entries);
    deliver_to(*this, to, std::move(*early));
    return;
  }
  auto at = now();
  auto ticket = ticket_clock().issue(at);
  auto decide_within = static_cast<std::uint64_t>(request.decide_within.count());
  auto decide_before = decide_within == 0 ? 0 : ticket.milliseconds() + decide_within;
  auto kind = request.auto_commit ? entry_kind::command : entry_kind::prepared;
  entry_type type{request.type};
  propose_input input;
  input.entries.reserve(request.payloads.size());
  if (closes_session(request))
    input.entries.push_back({ticket, entry_kind::noop, type, {}, {request.client, request.sequence}});
  for (auto& payload : request.payloads) {
    auto content = request.auto_commit ? std::move(payload) : prepare(decide_before, payload, request.key_hash);
    input.entries.push_back({ticket, kind, type, std::move(content), {request.client, request.sequence}});
  }
  step_proposal(std::move(input), std::move(to), {cost, at});
}

proposal_id partition_impl::step_proposal(propose_input input, caller&& to, open_charge charge) {
  std::size_t weight = 0;
  for (const auto& proposed : input.entries)
    weight += proposed.payload.size() + 1;
  auto id = callers_.add(std::move(to), charge);
  input.id = id;
  auto last = core_.log().last();
  step(std::move(input));
  if (core_.log().last() > last) // otherwise the core has refused it
    batcher_.proposed(weight);
  return id;
}

caf::result<propose_result> partition_impl::on_decision(const hlc_timestamp& ticket, std::uint32_t key_hash,
                                                        verdict decision) {
  if (decision == verdict::rollback)
    if (auto skips = skip(ticket))
      return std::move(*skips);
  if (auto early = answer_decision_early(ticket, key_hash, decision))
    return not_proposed(std::move(*early));
  // The state here may be old. The decision is checked again when it is applied.
  const auto* open = delivery_.state().tickets().find_undecided(ticket);
  if (open != nullptr && decision == verdict::commit && is_overdue(*open))
    roll_back_overdue({ticket}); // the next tick would be too late. An earlier commit in the log still wins
  auto parts = open != nullptr && decision == verdict::commit ? open->entries.size() : 1;
  auto time = ticket_clock().issue(now());
  propose_input input;
  for (std::uint64_t i = 0; i < parts; ++i)
    input.entries.push_back({time, entry_kind::decision, {}, encode(ticket_decision{ticket, decision, i, parts})});
  auto promise = make_response_promise<propose_promise>();
  step_proposal(std::move(input), promise, {small_request, now()});
  stepped();
  return promise;
}

caf::result<propose_result> partition_impl::on_checkpoint() {
  if (auto refused = refuse_now())
    return not_proposed(std::move(*refused));
  if (core_.commit_index() < core_.log().last())
    return not_proposed(
      refusal(status::active_proposal, "earlier proposals of partition " + to_string(partition_)
                                         + " are not committed yet, but a checkpoint covers them; repeat it later"));
  propose_input input;
  input.entries.push_back({ticket_clock().issue(now()), entry_kind::checkpoint, {}, {}});
  auto promise = make_response_promise<propose_promise>();
  step_proposal(std::move(input), promise, {small_request, now()});
  stepped();
  return promise;
}

/// Returns the charge of a decision or checkpoint that is not proposed.
propose_result partition_impl::not_proposed(propose_result result) {
  suspect_leader();
  parts_.proposals->give_back(small_request);
  stepped(0);
  return result;
}

/// The leader rolls back the proposals that were not decided in time.
void partition_impl::expire_tickets() {
  if (!core_.is_ready() || expiring_)
    return;
  std::vector<hlc_timestamp> tickets;
  for (const auto& [ticket, open] : delivery_.state().tickets().open())
    if (tickets.size() < expired_tickets_max && is_overdue(open) && !owner().is_fenced(open.key_hash))
      tickets.push_back(ticket);
  if (!tickets.empty())
    roll_back_overdue(tickets);
}

bool partition_impl::is_overdue(const ticket_table::undecided& open) {
  return open.decide_before != 0 && open.decide_before <= ticket_clock().milliseconds(now());
}

void partition_impl::roll_back_overdue(const std::vector<hlc_timestamp>& tickets) {
  auto time = ticket_clock().issue(now());
  propose_input input;
  for (const auto& ticket : tickets)
    input.entries.push_back({time, entry_kind::decision, {}, encode(ticket_decision{ticket, verdict::rollback})});
  log_->info("partition {}: {} manual proposals were not decided in time and are rolled back", partition_.value(),
             input.entries.size());
  expiring_ = true;
  step_proposal(std::move(input), ticket_expiry{}, {queue_cost{}, now()});
}

pending_tickets partition_impl::list_tickets() const {
  pending_tickets result;
  result.code = works() ? status::success : stopping_ ? status::stopping : status::errored;
  const auto& all = delivery_.state().tickets().open();
  if (all.size() > listed_tickets_max)
    result.reason =
      "these are the oldest of " + std::to_string(all.size()) + " tickets; decide them to see the next ones";
  for (const auto& [ticket, open] : all) {
    if (result.tickets.size() == listed_tickets_max)
      break;
    std::uint64_t sum = 0;
    for (const auto& proposed : open.entries)
      sum += proposed.payload.size();
    result.tickets.push_back({ticket, open.index, open.entries.size(), sum, open.decide_before});
  }
  return result;
}

// -- refusals -------------------------------------------------------------------------------------------------------

/// Returns a refusal, or the result of an earlier attempt. Empty: the core must decide.
std::optional<propose_result> partition_impl::answer_early(const propose& request) const {
  if (auto refused = refuse_content(request))
    return refused;
  if (auto refused = refuse_now())
    return refused;
  if (request.client) {
    const auto& state = delivery_.state();
    auto known = state.sessions().look_up({request.client, request.sequence}, state.milliseconds());
    if (known.what == session_table::knowledge::done && is_applied(known.first.index))
      return with_refusal({status::success, known.first.ticket, known.first.index, leader_info(), {}});
  }
  if (auto moved = owner().refusal(request.key_hash, request.expected_generation))
    return refusal(status::partition_moved, explain_moved(*moved, request.key_hash));
  if (auto refused = refuse_without_room())
    return refused;
  return request.auto_commit ? std::nullopt : refuse_undecided();
}

std::optional<propose_result> partition_impl::answer_decision_early(const hlc_timestamp& ticket, std::uint32_t key_hash,
                                                                    verdict decision) const {
  if (auto refused = refuse_now())
    return refused;
  if (ticket.time == 0)
    return refusal(status::invalid_argument, "the ticket must not be 0");
  const auto* known = delivery_.state().tickets().find_decided(ticket);
  if (known != nullptr && known->what == decision && is_applied(known->index))
    return with_refusal({status::success, ticket, known->index, leader_info(), {}});
  const auto* open = delivery_.state().tickets().find_undecided(ticket);
  if (!owner().serves() || (open != nullptr && owner().is_fenced(open->key_hash)))
    return refusal(status::partition_moved, "partition " + to_string(partition_) + ": proposal " + to_string(ticket)
                                              + " is moving to another partition; repeat the decision there");
  if (auto target = delivery_.state().tickets().find_moved(ticket); target && open == nullptr)
    return refusal(status::partition_moved, "proposal " + to_string(ticket) + " has moved from partition "
                                              + to_string(partition_) + " to partition " + to_string(target)
                                              + "; repeat the decision there");
  // With an old map, a node sends the decision to a former owner of the key, which has never seen the proposal.
  if (open == nullptr && known == nullptr && key_hash != any_key)
    if (auto moved = owner().refusal(key_hash, {}))
      return refusal(status::partition_moved, explain_moved(*moved, key_hash));
  return std::nullopt;
}

/// True if the state machine has answered for the entry. Otherwise a repeated request goes through the log, and its
/// answer comes after the first entry is applied.
bool partition_impl::is_applied(log_index index) const noexcept {
  return std::max(index, delivery_.state().taken_over_at()) <= delivery_.handled();
}

/// Refuses a proposal that is invalid on every node.
std::optional<propose_result> partition_impl::refuse_content(const propose& request) const {
  auto invalid = [this](std::string reason) { return refusal(status::invalid_argument, std::move(reason)); };
  if (request.payloads.empty() && !closes_session(request))
    return invalid("a proposal needs at least one payload");
  if (request.type.size() > type_bytes_max)
    return invalid("the type has " + std::to_string(request.type.size()) + " bytes; at most 255 are allowed");
  if (static_cast<bool>(request.client) != (request.sequence != 0))
    return invalid("client is " + to_string(request.client) + " and sequence " + std::to_string(request.sequence)
                   + ": set both to at least 1, or both to 0");
  if (request.key_hash != any_key && request.key_hash > key_hash_max)
    return invalid("key_hash is " + std::to_string(request.key_hash) + "; the maximum is "
                   + std::to_string(key_hash_max));
  auto decide_within = request.decide_within.count();
  if (decide_within < 0 || (request.auto_commit && decide_within != 0))
    return invalid("decide_within is " + std::to_string(decide_within)
                   + " ms: it must not be negative, and must be 0 with auto_commit");
  return refuse_payloads(request);
}

/// Refuses all proposals in the current state.
std::optional<propose_result> partition_impl::refuse_now() const {
  if (auto stopped = refuse_stopped())
    return refusal(stopped->code, std::move(stopped->reason));
  if (halt_ && core_.is_leader())
    return refusal(status::errored, halt_->reason);
  if (!halt_ && !restored())
    return refusal(status::restore_in_progress, "partition " + to_string(partition_)
                                                  + " still delivers the entries that were committed before the start");
  if (!core_.is_leader())
    return refusal(status::node_is_not_leader, explain_now(status::node_is_not_leader));
  if (core_.is_handing_over())
    return refusal(status::transfer_in_progress, explain(status::transfer_in_progress, partition_));
  return std::nullopt;
}

std::optional<propose_result> partition_impl::refuse_payloads(const propose& request) const {
  auto too_large = [this](std::string reason) { return refusal(status::payload_too_large, std::move(reason)); };
  std::size_t sum = 0;
  for (const auto& payload : request.payloads) {
    if (payload.size() > parts_.payload_bytes_max)
      return too_large("a payload has " + std::to_string(payload.size()) + " bytes, but payload_bytes_max is "
                       + std::to_string(parts_.payload_bytes_max) + ": divide it");
    sum += weight_of(request.type, payload);
  }
  if (sum > proposal_bytes_max)
    return too_large("the proposal takes " + std::to_string(sum) + " bytes, but nodes send each other "
                     + std::to_string(proposal_bytes_max) + " at most: divide it");
  if (sum > parts_.options.proposal_queue_bytes_max)
    return too_large("the proposal takes " + std::to_string(sum) + " bytes, but proposal_queue_bytes_max is "
                     + std::to_string(parts_.options.proposal_queue_bytes_max) + ": divide it");
  if (request.payloads.size() > parts_.options.proposal_queue_entries_max)
    return too_large("the proposal has " + std::to_string(request.payloads.size())
                     + " payloads, but proposal_queue_entries_max is "
                     + std::to_string(parts_.options.proposal_queue_entries_max) + ": divide it");
  return std::nullopt;
}

/// Limits the undecided proposals, because every replica keeps them in memory.
std::optional<propose_result> partition_impl::refuse_undecided() const {
  const auto& tickets = delivery_.state().tickets();
  auto full = [this](std::size_t count, const char* unit, const char* setting, std::size_t most) {
    return refusal(status::proposal_queue_full, "partition " + to_string(partition_) + " has " + std::to_string(count)
                                                  + unit + " undecided manual proposals, but " + setting + " is "
                                                  + std::to_string(most) + ": commit or roll back some of them");
  };
  if (tickets.open().size() >= parts_.undecided_proposals_max)
    return full(tickets.open().size(), "", "undecided_proposals_max", parts_.undecided_proposals_max);
  if (tickets.open_bytes() >= parts_.undecided_bytes_max)
    return full(tickets.open_bytes(), " bytes of", "undecided_bytes_max", parts_.undecided_bytes_max);
  return std::nullopt;
}

/// Names the present owner of the key, if the map on this node knows it.
std::string partition_impl::explain_moved(const std::string& reason, std::uint32_t key_hash) const {
  auto text = "partition " + to_string(partition_) + ": " + reason;
  auto map = parts_.links ? parts_.links->map() : nullptr;
  const auto* owner = map && key_hash != any_key ? map->route(key_hash) : nullptr;
  return owner != nullptr && owner->id != partition_ ? text + "; partition " + to_string(owner->id) + " owns it" : text;
}

propose_result partition_impl::refusal(status code, std::string reason) const {
  return {code, {}, {}, leader_info(), std::move(reason)};
}

} // namespace kommander
