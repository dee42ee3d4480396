// Delivers messages between actors exactly once. The inbox receipt names the last message handled from each sender.
// Every push starts at the oldest unacknowledged message, so skipping the handled ones leaves no gap.

#include "actors/durable/handler/actor_batch.hpp"

namespace kommander::durable {

input_result actor_batch::handle(const inbox_input& input) {
  const auto& [sender, receiver, as_of, time, envelopes] = input.content;
  auto name = rows_.name(row_kind::inbox, encode_id(sender));
  auto stored = rows_.get(name);
  if (!stored && !input.is_fresh)
    return push_result{.is_stale = true};
  auto receipt = stored ? decode_row<inbox_receipt>(name, *stored->value).handled : message_position{};
  if (receipt.id != 0 && envelopes.front().position.number <= receipt.number)
    return push_result{}; // until the receipt has been checked
  push_result result{receipt.number};
  for (auto next = envelopes.begin(); next != envelopes.end() && result.last_error.empty() && !is_full(); ++next) {
    if (next->position.number <= result.handled)
      continue;
    if (result.last_error = deliver(sender, *next); result.last_error.empty())
      result.handled = next->position.number;
  }
  if (result.handled != receipt.number)
    put_receipt(std::move(name), encode(inbox_receipt{{result.handled}}), stored, now() + receipt_check_delay);
  return result;
}

void actor_batch::post(const durable_id& to, packed message, std::uint64_t ask, std::optional<call_outcome> outcome) {
  handlers_.post(to, std::move(message), ask, std::move(outcome));
  outcome_.post_commit.receivers.insert(to);
}

/// Returns why the message must wait, or an empty string if it was handled.
std::string actor_batch::deliver(const durable_id& sender, const envelope& next) {
  trace_scope traced{handlers_.trace(), next.trace};
  if (next.rejection || next.outcome)
    return deliver_returned(sender, next);
  if (next.ask != 0)
    return serve_ask(sender, next);
  auto result = run_handler(history_source::actor, next.message, sender);
  if (is_blocked(result))
    return std::string{result.payload.view()};
  if (!is_applied(result))
    post(sender, next.message, 0, outcome_of(result));
  return {};
}

/// Delivers the outcome of an ask, or the rejection of a sent message.
std::string actor_batch::deliver_returned(const durable_id& callee, const envelope& next) {
  auto outcome = next.effective_outcome();
  auto ask = rows_.ask_row_name(record_.incarnation, next.ask);
  if (next.ask != 0 && !rows_.get(ask))
    return deliver_outcome(callee, next.message, outcome, std::nullopt);
  const auto* type = context_.app->find(rows_.actor().type);
  const auto* original = context_.app->find_handler(callee, next.message.type);
  if (record_.state && (type == nullptr || original == nullptr))
    return "the leader's release lacks the type " + rows_.actor().type + " or the returned message " + callee.type + "."
           + next.message.type + "; upgrade the nodes to a release that has both";
  const auto* handler = record_.state ? type->find(next.message.type, outcome.kind) : nullptr;
  auto is_handled = handler != nullptr && takes_outcome(handler, original->message_shape, *original->response_type);
  if (next.ask != 0) {
    // The release that asked had these handlers, so this one is probably older.
    if (!is_handled && (handler != nullptr || outcome.kind != handler_kind::unknown))
      return "the leader's release has no handler for " + describe_input(next.message.type, outcome.kind) + " in "
             + rows_.actor().type + "; upgrade the nodes to a release that has one";
    auto blocker = deliver_outcome(callee, next.message, outcome, record_.incarnation);
    if (blocker.empty())
      rows_.erase(std::move(ask));
    return blocker;
  }
  if (!is_handled)
    return add_dead_letter({callee, next.message, outcome.reason}), std::string{};
  auto result = run_handler(history_source::actor, next.message, callee, outcome);
  if (is_blocked(result))
    return std::string{result.payload.view()};
  if (!is_applied(result))
    add_dead_letter(
      {callee, next.message, outcome.reason + "; then, at its sender: " + std::string{result.payload.view()}});
  return {};
}

} // namespace kommander::durable
