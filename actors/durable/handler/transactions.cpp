// What a run does for a transaction (docs/internals/durable-transactions.md): it starts one, prepares its part of one, or resolves that.
#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/durable/handler/actor_batch.hpp"
#include "actors/durable/transaction/ballot.hpp"
#include "actors/durable/transaction/wait_chain.hpp"
#include "actors/durable/wire_status.hpp"

namespace kommander::durable {

namespace {

std::size_t enlisted_size(const packed& message) {
  return message.type.size() + message.payload.size() + change_overhead_bytes;
}

actor_response unenforced_key_error(const std::string& key) {
  auto reason = fmt::format("the unique key {} is not in force yet: retry later, and check the findings", key);
  return {status::proposal_queue_full, bytes{with_cause(status::index_not_ready, reason)}};
}

vote closed_channel_vote(const durable_id& sender, const durable_id& receiver) {
  auto reason = fmt::format("an older transaction of {} waits until {} has handled its messages",
                            describe_actor(sender), describe_actor(receiver));
  return {vote_kind::conflict, {status::proposal_queue_full, bytes{with_cause(status::lock_conflict, reason)}}};
}

std::optional<failure> check_snapshot_names(const std::string& own, std::vector<std::string> names) {
  names.push_back(own);
  if (names.size() > transaction_actors_max)
    return invalid_argument(fmt::format("the snapshot read has {} actors, but the maximum is {}: read fewer, or export "
                                        "a backup",
                                        names.size(), transaction_actors_max));
  for (const auto& name : names)
    if (auto error = check_name("the name of an actor", name))
      return error;
  std::ranges::sort(names);
  if (auto repeated = std::ranges::adjacent_find(names); repeated != names.end())
    return invalid_argument(fmt::format("the snapshot read has the name \"{}\" twice: list each once", *repeated));
  return std::nullopt;
}

} // namespace

// -- at the coordinator -----------------------------------------------------------------------------------------------

void handler_invoker::transact(durable_id to, packed message) {
  require_write("start a transaction");
  check_thread();
  check_receiver(to, message);
  if (is_participant())
    throw std::logic_error{"it is enlisted in a transaction, and transactions do not nest; enlist " + describe_actor(to)
                           + " in the handler that starts the transaction"};
  if (to == self())
    throw std::logic_error{"an actor cannot enlist itself; call the handler of " + message.type + " directly"};
  auto& participants = needs_.enlisted;
  auto found = std::ranges::find(participants, to, &enlistment::participant);
  if (found == participants.end() && participants.size() + 1 == transaction_actors_max)
    throw_if_error(
      invalid_argument(fmt::format("{} would be actor {} of the transaction, but the maximum is {}; use "
                                   "messages or a workflow for the others",
                                   describe_actor(to), transaction_actors_max + 1, transaction_actors_max)));
  if (auto oversized = check_transaction_size(needs_.enlisted_size + enlisted_size(message)))
    throw usage_error{oversized->response.result().error()};
  if (context_.is_standalone) // it has no other actors, so a test sees the message as a sent one
    return send(std::move(to), std::move(message));
  record_output(output_kind::transact, message.type, &to);
  needs_.enlisted_size += enlisted_size(message);
  if (found == participants.end())
    found = participants.insert(found, {std::move(to), {}});
  found->messages.push_back(std::move(message));
}

const std::optional<failure>& handler_invoker::transaction_rejection() {
  check_thread();
  needs_.handles_rejection = !transaction_rejection_;
  return transaction_rejection_;
}

actor_response actor_batch::read_snapshot(const actor_request& request) {
  if (auto error = check_snapshot_names(rows_.actor().name, request.snapshot_with))
    return actor_response::of(*error);
  if (!is_read(request) && context_.app->find_handler(rows_.actor(), request.message.type) != nullptr)
    return actor_response::of(invalid_argument("a snapshot read needs a const handler, and takes no idempotency key"));
  snapshot_with_ = &request.snapshot_with;
  auto result = run_handler(history_source::request, request.message);
  snapshot_with_ = nullptr;
  return result;
}

bytes actor_batch::subject_of(const packed& message) const {
  return encode(std::pair{message, snapshot_with_ != nullptr ? *snapshot_with_ : std::vector<std::string>{}});
}

/// The first handler can be another one than before, as when an idempotency key has expired meanwhile.
const transaction_verdict* actor_batch::find_verdict(const packed& message) const {
  if (!job_.verdict || handler_runs_ > 0 || !outcome_.results.empty() || job_.verdict->subject != subject_of(message))
    return nullptr;
  return &*job_.verdict;
}

void actor_batch::begin_transaction(transaction_origin origin, const packed& message,
                                    const std::optional<durable_id>& sender, const actor_response& result) {
  auto needs = handlers_.take_needs();
  if (snapshot_with_ != nullptr)
    for (const auto& name : *snapshot_with_)
      needs.enlisted.push_back({{rows_.actor().type, name}, {message}});
  if (needs.empty())
    return;
  // A value without a claim may still be taken. Repairs pass, because the backfill may depend on them.
  auto incomplete = std::ranges::find_first_of(needs.claimed_keys, job_.incomplete_keys);
  auto awaits_backfill =
    incomplete != needs.claimed_keys.end() && repair_ == nullptr && origin != transaction_origin::backfill;
  if (awaits_backfill)
    needs.unenforced_key = job_.indexes->find(*incomplete)->full_name();
  if (handlers_.is_participant()) { // its vote has the claims
    if (needs.unenforced_key)
      prepare_delay_ = unenforced_key_error(*needs.unenforced_key);
    if (awaits_backfill)
      outcome_.refusing_key = *incomplete;
    return;
  }
  if (!outcome_.results.empty() || handler_runs_ > 0) {
    handlers_.unload();
    throw outcome_.results.empty() ? run_limit{1, handler_runs_} : run_limit{outcome_.results.size()};
  }
  limit_.handlers = 0;
  auto started = std::make_shared<transaction_request>();
  started->origin = origin;
  if (snapshot_with_ != nullptr) {
    started->origin = transaction_origin::snapshot_read;
    started->response = result.payload;
  }
  if (needs.unenforced_key)
    started->delay = unenforced_key_error(*needs.unenforced_key);
  started->incomplete_key = awaits_backfill ? *incomplete : 0;
  started->enlisted = std::move(needs.enlisted);
  started->handles_rejection = needs.handles_rejection;
  started->subject = subject_of(message);
  started->trace = handlers_.trace();
  if (snapshot_with_ == nullptr && record_.outbox_messages > 0)
    check_earlier_messages(*started, sender);
  outcome_.transaction = std::move(started);
}

void actor_batch::check_earlier_messages(transaction_request& started, const std::optional<durable_id>& sender) const {
  wait_chain waits{encode(std::tuple{sender, rows_.actor(), started.subject}).view()};
  for (const auto& each : started.enlisted) {
    if (!rows_.had_row(rows_.name(row_kind::outbox, encode_id(each.participant))))
      continue;
    started.has_stored_message = true;
    if (auto channel = rows_.load<channel_row>(rows_.channel_row_name(each.participant));
        channel && !channel->last_error.empty())
      waits.add_blocked_channel(each.participant, channel->last_error);
  }
  started.blocked = waits.verdict();
}

// -- at a participant -------------------------------------------------------------------------------------------------

input_result actor_batch::handle(const prepare_input& input) {
  require_invariant(job_.inputs.size() == 1, "a prepare has a run of its own");
  outcome_.needs_read_barrier = true;
  handlers_.become_participant(input.is_local ? participation::local : participation::remote);
  trace_scope traced{handlers_.trace(), input.content.trace};
  auto before = record_;
  auto cast = input.content.claims.empty() ? run_enlisted(input.content) : change_claims(input.content);
  handlers_.unload();
  if (cast.kind == vote_kind::prepared) {
    if (!input.is_local)
      store_intent(input.content, before, cast);
  } else if (record_.state_version != before.state_version) { // an earlier message has succeeded
    rows_.take_changes();
    record_ = std::move(before);
    outcome_.post_commit = {};
  }
  return cast;
}

/// Every check happens here, because nothing may reject the changes once the coordinator has committed.
vote actor_batch::run_enlisted(const prepare_request& request) {
  auto is_snapshot = request.origin == transaction_origin::snapshot_read;
  auto is_request = request.origin == transaction_origin::request;
  auto version = record_.state_version;
  vote cast{vote_kind::prepared};
  std::size_t messages_size = 0;
  auto measure = [&] {
    auto state_size = record_.state && record_.state_version != version ? record_.state->size() : 0;
    cast.size = messages_size + cast.response.payload.size() + state_size + rows_.size();
    return check_transaction_size(cast.size);
  };
  for (const auto& message : request.messages) {
    if (auto full = is_request && !is_read({message}) ? check_outbox() : std::nullopt)
      return {vote_kind::rejected, *std::move(full)};
    trace_scope traced{handlers_.trace(), request.trace};
    auto result = is_snapshot ? run_handler(history_source::request, message)
                              : run_handler(history_source::actor, message, request.coordinator, {},
                                            is_request ? job_.admission.get() : nullptr);
    if (result.code == status::not_yet && !is_snapshot) // a condition does not wait
      result.code = status::rejected;
    if (!is_applied(result))
      return {vote_kind::rejected, std::move(result)};
    if (prepare_delay_)
      return {vote_kind::conflict, *prepare_delay_};
    if (is_snapshot)
      cast.response = std::move(result);
    else
      messages_size += enlisted_size(message);
    if (auto oversized = measure())
      return *std::move(oversized);
  }
  if (record_.state_version != version)
    recheck_asks();
  if (auto oversized = measure())
    return *std::move(oversized);
  for (const auto& receiver : outcome_.post_commit.receivers)
    if (job_.closed_channels.contains(receiver))
      return closed_channel_vote(rows_.actor(), receiver);
  if (job_.indexes)
    cast.claims = claim_changes(*job_.indexes, rows_.changes());
  return cast;
}

/// Replaces the changes of this run by a row that holds them. Its messages keep their numbers, because the lock lets the actor
/// send no others meanwhile.
void actor_batch::store_intent(const prepare_request& request, const actor_record& before, vote& cast) {
  intent_row intent{.id = context_.new_version(),
                    .transaction = request.id,
                    .coordinator = request.coordinator,
                    .prepared_at = context_.now().time,
                    .index_version = job_.indexes ? job_.indexes->version : 0,
                    .trace = request.trace};
  std::ranges::copy_if(request.messages, std::back_inserter(intent.messages),
                       [this](const packed& each) { return !is_read({each}); });
  if (record_.state_version != before.state_version)
    intent.record = std::exchange(record_, before);
  auto changes_indexes = false;
  for (auto& [name, change] : rows_.take_changes()) {
    changes_indexes = changes_indexes || is_index_row(name);
    intent.changes.push_back(std::move(change));
  }
  outcome_.post_commit = {};
  rows_.put(rows_.name(row_kind::intent), encode(intent), {.due = transaction_index_key(), .listed = changes_indexes});
  cast.intent = intent.id;
  outcome_.lock = std::make_shared<actor_lock>(actor_lock::of(intent));
  outcome_.lock->cast = cast;
}

input_result actor_batch::handle(const decision_input& input) {
  require_invariant(job_.inputs.size() == 1, "a decision has a run of its own");
  outcome_.needs_read_barrier = true;
  const auto& decided = input.content;
  auto name = rows_.name(row_kind::intent);
  auto intent = rows_.load<intent_row>(name);
  if (!intent || intent->transaction.attempt != decided.attempt
      || (decided.intent != 0 && decided.intent != intent->id))
    return {};
  rows_.erase(std::move(name));
  if (decided.intent != 0)
    commit_intent(*std::move(intent));
  else if (input.is_in_doubt)
    list_intent_in_doubt(*std::move(intent));
  outcome_.unlocks = true;
  outcome_.is_removal = true; // the intent has taken the space already, and a full disk must not keep the lock
  return {};
}

void actor_batch::commit_intent(intent_row intent) {
  if (intent.record)
    record_ = *std::move(intent.record);
  auto& actions = outcome_.post_commit;
  for (auto& change : intent.changes) {
    auto kind = kind_of(change.name);
    if (change.value && kind == row_kind::outbox)
      actions.receivers.insert(parse_name(change.name).value().peer());
    if (change.value && kind == row_kind::effect)
      if (auto effect = decode_row<effect_row>(change.name, *change.value); effect.outcome) // it was cancelled
        actions.effects.insert_or_assign(change.name, std::move(effect));
    rows_.change(std::move(change));
  }
}

/// A retry of these dead letters sends their messages to this actor.
void actor_batch::list_intent_in_doubt(intent_row intent) {
  trace_scope traced{handlers_.trace(), intent.trace};
  auto reason = fmt::format("a salvage may have lost the commit of its transaction. Retry it if {} or another "
                            "participant has its part, and otherwise delete it",
                            describe_actor(intent.coordinator));
  for (auto& message : intent.messages)
    add_dead_letter(
      {.receiver = rows_.actor(), .message = std::move(message), .reason = reason, .first_number = intent.prepared_at});
}

} // namespace kommander::durable
