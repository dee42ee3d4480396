// Records an actor's latest inputs, in the same commit as their changes.
#include "actors/durable/handler/actor_batch.hpp"

namespace kommander::durable {

/// Reads write nothing, and an input that has to wait is recorded when it finally runs.
void actor_batch::record_input(history_source source, const packed& message, const std::optional<durable_id>& sender,
                               const call_outcome& outcome, const actor_response& result) {
  if (handlers_.history_size() == 0 && record_.history_first == record_.history_end)
    return;
  if (is_blocked(result) || (outcome.kind == handler_kind::message && is_read({message})))
    return;
  if (is_serving_ask_ && result.code == status::success) // or it would look like a forgotten reply
    handlers_.record_output(output_kind::send, describe_input(message.type, handler_kind::completed), &*sender);
  auto has_failed = result.code != status::success && result.code != status::accepted;
  append_history(
    {.source = source,
     .sender = sender,
     .message = message.type,
     .kind = outcome.kind,
     .content = message.payload.size() <= history_content_bytes_max ? std::optional{message.payload} : std::nullopt,
     .code = result.code,
     .reason = has_failed ? std::string{result.payload.view()} : outcome.reason,
     .outputs = is_applied(result) ? handlers_.outputs() : history_outputs{},
     .trace_id = handlers_.trace().trace_id()});
}

void actor_batch::append_history(history_entry entry) {
  if (!record_.state) // nothing would ever remove the row
    return;
  if (handlers_.history_size() > 0) {
    entry.reason = truncate_reason(std::move(entry.reason));
    if (!merge_with_last(entry))
      ++record_.history_end;
    entry.time = now();
    rows_.change({rows_.name(row_kind::history, encode_number(record_.history_end - 1)), encode(entry)});
  }
  handlers_.trim_history(handlers_.history_size());
}

/// Otherwise a polling timer or a retrying caller would displace the inputs that explain why the actor is stuck.
bool actor_batch::merge_with_last(history_entry& entry) const {
  if ((entry.source != history_source::timer && is_applied({entry.code}))
      || record_.history_first == record_.history_end)
    return false;
  auto stored = rows_.get(rows_.name(row_kind::history, encode_number(record_.history_end - 1)));
  auto last = decode<history_entry>(stored ? *stored->value : bytes{}); // a damaged history must not stop its actor
  if (!last)
    return false;
  auto merged = entry;
  merged.time = last->time;
  merged.count = last->count;
  merged.trace_id = last->trace_id;
  if (encode(merged) != encode(*last))
    return false;
  entry.count += last->count;
  return true;
}

void handler_invoker::trim_history(std::uint64_t kept) {
  if (record_.history_end - record_.history_first <= kept)
    return;
  auto name = [this](std::uint64_t number) { return rows_.name(row_kind::history, encode_number(number)); };
  auto first = std::exchange(record_.history_first, record_.history_end - kept);
  if (first + 1 == record_.history_first) // the usual case needs no scan
    rows_.erase(name(first));
  else
    erase_lazily(name(first), name(record_.history_first));
}

void handler_invoker::record_output(output_kind kind, const std::string& message, const durable_id* receiver) {
  if (history_size_ > 0 && ++outputs_.total <= history_outputs_max)
    outputs_.first.push_back({kind, message, receiver != nullptr ? std::optional{*receiver} : std::nullopt});
}

} // namespace kommander::durable
