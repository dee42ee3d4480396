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

void actor_batch::post(const durable_id& to, packed message, std::optional<std::string> rejection) {
  handlers_.post(to, std::move(message), std::move(rejection));
  outcome_.post_commit.receivers.insert(to);
}

/// Returns why the message must wait, or an empty string if it was handled.
std::string actor_batch::deliver(const durable_id& sender, const envelope& next) {
  if (!next.rejection) {
    auto result = run_handler(next.message, sender);
    if (result.code == status::unknown_fields)
      return std::string{result.payload.view()};
    if (result.code != status::success)
      post(sender, next.message, std::string{result.payload.view()});
    if (const auto* from = handlers_.has_thrown() ? context_.app->find(sender.type) : nullptr;
        from != nullptr && from->find(next.message.type, true) != nullptr)
      context_.counters->record_masked_failure(rows_.actor().type, std::string{result.payload.view()});
    return {};
  }
  const auto* type = context_.app->find(rows_.actor().type);
  auto is_known = type != nullptr && std::ranges::any_of(context_.app->types, [&](const auto& each) {
                    return each.find(next.message.type) != nullptr;
                  });
  if (!record_.state || (is_known && type->find(next.message.type, true) == nullptr)) {
    add_dead_letter(sender, next.message, *next.rejection);
    return {};
  }
  auto result = run_handler(next.message, sender, next.rejection);
  if (result.code == status::unknown_fields)
    return std::string{result.payload.view()};
  if (result.code != status::success)
    add_dead_letter(sender, next.message,
                    *next.rejection + "; then, at its sender: " + std::string{result.payload.view()});
  return {};
}

} // namespace kommander::durable
