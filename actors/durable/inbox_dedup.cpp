// Delivers messages between actors exactly once. The inbox receipt names the last message handled from each sender.
// Every push starts at the oldest unacknowledged message, so skipping the handled ones leaves no gap.
#include <algorithm>

#include "actors/durable/actor_batch.hpp"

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

void actor_batch::post(const durable_id& to, packed message, const std::optional<detail::rejection_info>& rejection) {
  handlers_.post(to, std::move(message), rejection);
  outcome_.post_commit.receivers.insert(to);
}

/// Returns why the message must wait, or an empty string if it was handled.
std::string actor_batch::deliver(const durable_id& sender, const envelope& next) {
  if (!next.rejection) {
    auto result = run_handler(next.message, sender);
    if (result.code == status::unknown_fields || result.code == status::suspended)
      return std::string{result.payload.view()};
    if (result.code != status::success)
      post(sender, next.message, {{std::string{result.payload.view()}, result.code != status::rejected}});
    return {};
  }
  const auto* type = context_.app->find(rows_.actor().type);
  const auto* rejecter = context_.app->find(sender.type);
  const auto* original = rejecter != nullptr ? rejecter->find(next.message.type) : nullptr;
  if (record_.state && (type == nullptr || original == nullptr))
    return "the leader's release lacks the type " + rows_.actor().type + " or the rejected message " + sender.type + "."
           + next.message.type + "; upgrade the nodes to a release that has both";
  const auto* handler = record_.state ? type->find(next.message.type, true) : nullptr;
  // The handler may be for another struct with the same name.
  if (handler == nullptr || *handler->message_shape().identity != *original->message_shape().identity) {
    add_dead_letter(sender, next.message, *next.rejection);
    return {};
  }
  auto result = run_handler(next.message, sender, {{*next.rejection, next.is_bug}});
  if (result.code == status::unknown_fields || result.code == status::suspended)
    return std::string{result.payload.view()};
  if (result.code != status::success)
    add_dead_letter(sender, next.message,
                    *next.rejection + "; then, at its sender: " + std::string{result.payload.view()});
  return {};
}

} // namespace kommander::durable
