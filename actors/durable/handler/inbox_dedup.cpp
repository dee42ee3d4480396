// Delivers messages between actors exactly once. The inbox receipt names the last message handled from each sender.
// Every push starts at the oldest unacknowledged message, so skipping the handled ones leaves no gap.

#include "actors/durable/handler/actor_batch.hpp"

namespace kommander::durable {

namespace {

/// Returns 0 for the counter of rules version 1, which is no clock reading.
std::uint64_t first_number_of(const envelope& message) {
  if (message.first_number != 0)
    return message.first_number;
  return time_of(hlc_timestamp{message.position.number}) > millis{0} ? message.position.number : 0;
}

} // namespace

input_result actor_batch::handle(const inbox_input& input) {
  const auto& [sender, receiver, as_of, time, envelopes] = input.content;
  auto name = rows_.name(row_kind::inbox, encode_id(sender));
  auto stored = rows_.get(name);
  auto receipt = stored ? decode_row<inbox_receipt>(name, *stored->value).handled : message_position{};
  // A stored receipt does not vouch for later messages: their staged receipt may have come and gone.
  if (!input.is_fresh && envelopes.back().position.number > receipt.number)
    return push_result{.is_stale = true};
  if (receipt.id != 0 && envelopes.front().position.number <= receipt.number)
    return push_result{}; // until the receipt has been checked
  return deliver_all(sender, envelopes, receipt.number, stored ? stored->deadline : std::nullopt);
}

/// This run has started before their commit, and so before any push with them. There is no need to read the receipt.
input_result actor_batch::handle(const local_messages& input) {
  return deliver_all(input.sender, input.envelopes, 0, std::nullopt);
}

/// `handled` and `check_at` are the number and the deadline of the stored receipt.
push_result actor_batch::deliver_all(const durable_id& sender, const std::vector<envelope>& envelopes,
                                     std::uint64_t handled, std::optional<millis> check_at) {
  push_result result{handled};
  for (auto next = envelopes.begin(); next != envelopes.end() && result.last_error.empty() && !is_full(); ++next) {
    if (next->position.number <= result.handled)
      continue;
    if (result.last_error = deliver(sender, *next); result.last_error.empty())
      result.handled = next->position.number;
  }
  if (result.handled == handled)
    return result;
  auto deadline = started_at_ + outcome_.duration + receipt_check_delay;
  if (check_at > started_at_ + receipt_check_delay / 4) // so the deadline index rarely changes for a busy channel
    deadline = std::min(deadline, *check_at);
  rows_.put(rows_.name(row_kind::inbox, encode_id(sender)), encode(inbox_receipt{{result.handled}}), deadline);
  return result;
}

/// Selects the messages that may bypass their channel, because it had no others.
void actor_batch::collect_local_messages(const actor_record& before) {
  const auto& receivers = outcome_.post_commit.receivers;
  if (record_.has_purged || receivers.empty())
    return;
  // Only messages to other partitions are staged.
  auto had_none_stored = before.outbox_messages == job_.staged.messages && !before.is_outbox_at_limit();
  if (!had_none_stored && job_.staged.messages == 0)
    had_none_stored = !rows_.had_row(rows_.name(row_kind::outbox));
  if (had_none_stored)
    outcome_.none_stored_at = job_.spills;
  if (had_none_stored && job_.staged.messages == 0 && !is_outbox_counted_) { // saves the next run that scan
    record_.outbox_messages -= before.outbox_messages;
    record_.outbox_bytes -= before.outbox_bytes;
  }
  for (const auto& receiver : receivers) {
    if (!context_.keys.contains(hash_of(receiver)))
      continue;
    auto prefix = rows_.name(row_kind::outbox, encode_id(receiver));
    if (!had_none_stored && rows_.had_row(prefix))
      continue;
    local_messages found{job_.actor};
    auto next = outcome_.changes.lower_bound(prefix);
    for (; next != outcome_.changes.end() && next->first.starts_with(prefix); ++next)
      found.envelopes.push_back(decode_row<envelope>(next->first, next->second.value.value()));
    require_invariant(!found.envelopes.empty(), "each receiver of a run has a message");
    outcome_.local.emplace_back(receiver, std::move(found));
  }
}

void actor_batch::post(const durable_id& to, envelope content) {
  handlers_.post(to, std::move(content));
  outcome_.post_commit.receivers.insert(to);
}

/// Returns why the message must wait, or an empty string if it was handled.
std::string actor_batch::deliver(const durable_id& sender, const envelope& next) {
  trace_scope traced{handlers_.trace(), next.trace};
  cause_scope caused{handlers_.cause(), effect_cause::of_message(next.position.id)};
  if (next.is_probe && next.outcome)
    return end_lost_ask(sender, next);
  if (next.rejection || next.outcome)
    return deliver_returned(sender, next);
  if (next.ask != 0)
    return serve_ask(sender, next);
  auto result = run_handler(history_source::actor, next.message, sender);
  if (is_blocked(result))
    return std::string{result.payload.view()};
  if (!is_applied(result))
    post(sender, {.message = next.message, .outcome = to_outcome(result), .first_number = first_number_of(next)});
  return {};
}

/// Delivers the outcome of an ask, or the rejection of a sent message.
std::string actor_batch::deliver_returned(const durable_id& callee, const envelope& next) {
  auto outcome = next.effective_outcome();
  auto ask = rows_.ask_row_name(record_.incarnation, next.ask);
  const auto* original = context_.app->find_handler(callee, next.message.type);
  if (next.ask != 0 && !rows_.get(ask)) {
    if (original != nullptr && original->is_read) // it has crossed its cancellation
      return {};
    return deliver_outcome(callee, next.message, outcome, std::nullopt);
  }
  if (next.first_number != 0 && !is_from_this_incarnation(next.first_number)) {
    add_bounced_message(callee, next, "; its sender may have been destroyed since");
    return {};
  }
  const auto* type = context_.app->find(rows_.actor().type);
  if (record_.state && (type == nullptr || original == nullptr))
    return "the leader's release lacks the type " + rows_.actor().type + " or the returned message " + callee.type + "."
           + next.message.type + "; upgrade the nodes to a release that has both";
  const auto* handler = record_.state ? type->find_outcome(next.message.type) : nullptr;
  auto is_handled = handler != nullptr && takes_outcome(handler, original->message_shape, *original->response_type);
  if (next.ask != 0) {
    if (!is_handled) // the release that asked had a handler, so this one is probably older
      return "the leader's release has no handler for outcome_of<" + next.message.type + "> in " + rows_.actor().type
             + "; upgrade the nodes to a release that has one";
    auto blocker = deliver_outcome(callee, next.message, outcome, record_.incarnation);
    if (blocker.empty())
      rows_.erase(std::move(ask));
    return blocker;
  }
  if (!is_handled) {
    add_bounced_message(callee, next);
    return {};
  }
  auto result = run_handler(history_source::actor, next.message, callee, outcome);
  if (is_blocked(result))
    return std::string{result.payload.view()};
  if (!is_applied(result))
    add_bounced_message(callee, next, "; then, at its sender: " + std::string{result.payload.view()});
  return {};
}

void actor_batch::add_bounced_message(const durable_id& callee, const envelope& bounce, std::string_view remark) {
  add_dead_letter({.receiver = callee,
                   .message = bounce.message,
                   .reason = bounce.effective_outcome().reason.append(remark),
                   .first_number = bounce.first_number});
}

} // namespace kommander::durable
