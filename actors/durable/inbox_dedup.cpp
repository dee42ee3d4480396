// Delivers messages between actors exactly once. The inbox receipt names the last message handled from each sender.
// A pull returns only later ones, and its result is dropped if the receipt has moved in the meantime.
#include <algorithm>

#include "actors/durable/actor_batch.hpp"

namespace kommander::durable {

namespace {

/// Delay from a sender's last message to the first check of its receipt.
constexpr millis receipt_check_delay = std::chrono::seconds{2};

std::optional<message_position> position_of(const std::optional<inbox_receipt>& receipt) {
  return receipt ? std::optional{receipt->handled} : std::nullopt;
}

} // namespace

void actor_batch::handle(inbox_input& input) {
  auto name = rows_.name(row_kind::inbox, encode_id(input.sender));
  auto receipt = rows_.load<inbox_receipt>(name);
  input.result = {position_of(receipt)};
  if (position_of(receipt) != input.receipt_at_pull) // a previous host's write set got in first
    return;
  for (std::size_t i = 0; input.found && i < input.found->envelopes.size() && !is_full(); ++i) {
    const auto& next = input.found->envelopes[i];
    input.result.last_error = deliver(input.sender, next);
    if (!input.result.last_error.empty())
      break;
    input.result.handled = next.position;
  }
  if (input.result.handled != input.receipt_at_pull)
    rows_.put(name, encode(inbox_receipt{*input.result.handled}), now() + receipt_check_delay);
  else if (receipt && input.found && !input.found->has_handled)
    rows_.erase(name);
  else if (receipt && input.is_receipt_check)
    rows_.put(name, encode(inbox_receipt{receipt->handled, receipt->attempts + 1}),
              backoff_deadline(receipt_check_delay, receipt->attempts + 1, std::chrono::minutes{1}));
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

std::optional<message_position> read_receipt(host_context& context, const durable_id& receiver,
                                             const durable_id& sender) {
  return position_of(read_row<inbox_receipt>(context, receiver, row_kind::inbox, encode_id(sender)));
}

} // namespace kommander::durable
