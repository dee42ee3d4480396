// The view of one actor (docs/reference/durable-operations.md). The list of problems describes its rows with the same code.
#include <algorithm>

#include "actors/common/strings.hpp"
#include "actors/durable/admin/json.hpp"
#include "actors/durable/admin/queries.hpp"
#include "actors/durable/storage/actor_rows.hpp"
#include "actors/durable/supervision/supervisor.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::durable {

namespace {

/// These rows outlive `destroy` and still take effect, so they keep their actor visible.
constexpr row_kind kinds_without_state[] = {row_kind::dead_letter, row_kind::effect, row_kind::outbox,
                                            row_kind::waiting_ask, row_kind::intent};

/// Asks and envelopes are numbered by the log clock. Rules version 1 used a counter, which gives 0.
millis time_of_number(std::uint64_t number) {
  return time_of(hlc_timestamp{number});
}

/// A newer release may have stored a further enumerator.
const char* enumerator_name(auto value, std::initializer_list<const char*> names) {
  auto index = static_cast<std::size_t>(value);
  return index < names.size() ? names.begin()[index] : "other";
}

void set_content(actor_item& item, detail::shape_source type, const bytes& data, std::size_t bytes_max) {
  if (type == nullptr)
    item.content_error = "the leader's release does not know this type";
  else if (auto text = data.size() <= bytes_max ? json_of_shape(type, data) : std::string{}; !text)
    item.content_error = text.error().message;
  else if (text->empty() || text->size() > bytes_max)
    item.content_error = "it exceeds this page's limit of " + std::to_string(bytes_max) + " bytes"
                         + (bytes_max < inspection_page_bytes ? "; request its section alone" : "");
  else
    item.content = std::move(text).value();
}

/// Describes one row of any kind but a table's.
struct item_builder {
  const application& app;
  const row& stored;
  std::size_t content_bytes_max;
  row_name name = parse_name(stored.name).value_or(row_name{});
  actor_item item = {};

  actor_item build() && {
    if (stored.listed && queue_of(stored.name) != due_queue::waits)
      item.problem = problem_id_of(stored.name, fingerprint_of(name.kind, stored.value));
    switch (name.kind) {
      case row_kind::suspension: read<incident>(); break;
      case row_kind::intent: read<intent_row>(); break;
      case row_kind::dead_letter: read<dead_letter>(); break;
      case row_kind::effect: read<effect_row>(); break;
      case row_kind::ask: read<ask_row>(); break;
      case row_kind::promise: read<promise_row>(); break;
      case row_kind::waiting_ask: read<waiting_ask>(); break;
      case row_kind::outbox: read<envelope>(); break;
      case row_kind::timer: read<timer_row>(); break;
      case row_kind::history: read<history_entry>(); break;
      default: break;
    }
    return std::move(item);
  }

  template <class Row>
  void read() {
    if (auto content = decode<Row>(unpack_guarded(stored.value).content))
      add(*content);
    else
      item.error = "the leader cannot read the row: " + content.error().message;
  }

  /// `receiver` is the actor that the message was first sent to, and unset for an effect.
  void set_message(const packed& message, const std::optional<durable_id>& receiver,
                   handler_kind kind = handler_kind::message) {
    const auto* effect = receiver ? nullptr : app.find_effect(message.type);
    auto shape = effect != nullptr ? effect->shape : nullptr;
    for (const auto& owner : {receiver.value_or(name.actor), name.actor}) // perhaps only its sender still knows it
      if (const auto* handler = shape == nullptr && receiver ? app.find_handler(owner, message.type) : nullptr)
        shape = handler->message_shape;
    item.message = describe_input(message.type, kind);
    set_content(item, app.release->is_open() ? shape : nullptr, message.payload, content_bytes_max);
  }

  void add(const incident& x) {
    item.name = "actor";
    std::tie(item.message, item.error, item.time) = std::tie(x.handler, x.reason, x.time);
  }

  void add(const intent_row& x) {
    if (!x.messages.empty())
      set_message(x.messages.front(), name.actor);
    item.peer = x.coordinator;
    item.time = time_of_number(x.prepared_at);
    item.status = x.record ? "prepared" : "only read";
  }

  void add(const dead_letter& x) {
    if (!x.is_effect)
      item.peer = x.receiver;
    auto outcome = x.outcome.value_or(call_outcome{});
    set_message(x.message, item.peer, outcome.kind);
    std::tie(item.id, item.error, item.time) = std::tie(outcome.id, x.reason, x.time);
  }

  void add(const effect_row& x) {
    set_message(x.effect, std::nullopt);
    std::tie(item.name, item.id, item.error, item.attempts, item.time) =
      std::tie(x.name, x.external_id(), x.last_error, x.failures, x.time);
    item.status = x.outcome ? "ended" : x.is_dispatched ? "running" : stored.deadline ? "retrying" : "queued";
    if (item.status == "retrying")
      item.due = std::chrono::floor<millis>(*stored.deadline);
  }

  void add(const ask_row& x) {
    std::tie(item.peer, item.message) = std::tie(x.receiver, x.message);
    if (std::string_view numbers = name.suffix; numbers.size() == 2 * sizeof(std::uint64_t)) {
      numbers.remove_prefix(sizeof(std::uint64_t));
      item.time = time_of_number(detail::take_ordered_number(numbers));
    }
  }

  void add(const promise_row& x) {
    if (x.asker)
      set_message(x.message, name.actor);
    item.message = x.message.type;
    item.peer = x.asker;
    item.name = std::to_string(message_number(stored.name));
    item.time = time_of_number(message_number(stored.name));
  }

  void add(const waiting_ask& x) {
    set_message(x.message, name.actor);
    item.peer = name.peer();
    item.time = time_of_number(x.ask);
    item.status = "waits for " + (x.continuation ? x.continuation->type : x.message.type);
    if (stored.deadline) {
      item.error = "the read failed, or cannot run; see the findings";
      item.due = std::chrono::floor<millis>(*stored.deadline);
    }
  }

  void add(const envelope& x) {
    auto kind = x.effective_outcome().kind;
    item.status = x.effective_outcome().reason;
    item.peer = name.peer();
    item.time = time_of_number(x.position.number);
    if (x.is_cancellation || x.is_probe) {
      item.message = x.message.type;
      item.status = x.is_probe ? "checks whether the ask has survived a salvage" : "cancels the ask";
      return;
    }
    set_message(x.message, kind == handler_kind::message ? *item.peer : name.actor, kind);
  }

  void add(const timer_row& x) {
    set_message(x.message, name.actor);
    item.name = name.suffix.substr(std::min(name.suffix.size(), sizeof(std::uint64_t)));
    std::tie(item.due, item.period, item.error) = std::tie(x.due, x.period, x.last_error);
    item.attempts = x.attempts + x.failures;
    if (stored.listed) // after a failed tick, `due` is already the next one
      item.time = x.failures != 0 ? x.due - x.period : x.due;
  }

  void add(const history_entry& x) {
    item.name = enumerator_name(x.source, {"request", "actor", "timer", "effect", "repair", "event"});
    item.message = describe_input(x.message, x.kind);
    if (x.content)
      set_message({x.message, *x.content}, x.kind == handler_kind::message ? name.actor : x.sender, x.kind);
    else if (x.source != history_source::event)
      item.content_error =
        "the history omits messages above " + std::to_string(history_content_bytes_max) + " bytes, and erased ones";
    item.status = is_valid(x.code) ? to_string(x.code) : "other";
    std::tie(item.peer, item.error, item.attempts, item.time, item.id, item.outputs_total) =
      std::tie(x.sender, x.reason, x.count, x.time, x.trace_id, x.outputs.total);
    for (const auto& each : x.outputs.first)
      item.outputs.push_back(
        {enumerator_name(each.kind, {"send", "ask", "timer", "effect", "transact"}), each.message, each.receiver});
  }
};

std::optional<row> first_row(const key_rows& rows, const name_range& names) {
  std::optional<row> found;
  rows.scan(names, [&](const row& each) { return found = each, false; });
  return found;
}

/// Returns an empty row if the channel has no message.
row oldest_envelope(const key_rows& rows, const row& channel) {
  auto prefix = static_cast<char>(row_kind::outbox) + channel.name.substr(1);
  auto content = decode<channel_row>(channel.value);
  return first_row(rows, {prefix, prefix + encode_number(content ? content->first : 0)}).value_or(row{});
}

void add_channel(actor_item& item, const row& channel, const row& oldest) {
  auto content = decode<channel_row>(channel.value);
  item.peer = parse_name(channel.name)->peer();
  item.error = content ? content->last_error : "the leader cannot read the row: " + content.error().message;
  item.attempts = content ? content->attempts : 0;
  item.due = std::chrono::floor<millis>(channel.deadline.value_or(time_span{}));
  if (channel.listed)
    item.problem = problem_id_of(channel.name, fingerprint_of(row_kind::channel, oldest.value));
}

/// Where a section's rows are.
struct section_source {
  std::string name;
  row_kind kind;
  std::string prefix = {}; ///< Of the row's suffix. It selects the current incarnation or table.
  const stored_table* table = nullptr;
};

struct view_reader {
  const application& app;
  const key_rows& rows;
  const show_actor& request;
  const actor_record& record;
  std::string after; ///< The end of the last row name on the previous page.
  std::size_t bytes_max;

  actor_section read(const section_source& source) const {
    auto prefix = name_of(source.kind, request.actor, source.prefix);
    auto candidates = collect(source, prefix);
    actor_section found{source.name};
    std::size_t size = 0;
    for (std::size_t i = 0; i < candidates.size(); ++i) {
      const auto& each = candidates[i];
      if (is_full(i, size)) {
        found.next = to_hex(candidates[i - 1].name.substr(prefix.size()));
        break;
      }
      auto item = source.table != nullptr ? table_item(*source.table->type, each.name.substr(prefix.size()), each.value)
                                          : item_builder{app, each, bytes_max}.build();
      if (source.kind == row_kind::outbox && item.peer && (i == 0 || item.peer != found.items.back().peer))
        add_channel_error(each, item);
      size += std::max(each.value.size(), encode(item).size());
      found.items.push_back(std::move(item));
    }
    auto suspended = app.supervision->suspended_types();
    if (source.kind == row_kind::suspension && suspended->types.contains(request.actor.type))
      for (const auto& [handler, reason] : suspended->types.at(request.actor.type).reasons)
        found.items.push_back({.name = handler.empty() ? "type" : "handler", .message = handler, .error = reason});
    return found;
  }

  [[nodiscard]] bool is_full(std::size_t count, std::size_t size) const {
    return count >= std::clamp<std::uint64_t>(request.limit, 1, inspection_page_max) || size >= bytes_max;
  }

  /// Returns one row more than can fit, if there is one.
  std::vector<row> collect(const section_source& source, const std::string& prefix) const {
    std::vector<row> found;
    std::size_t size = 0;
    auto add = [&](const row& each) {
      found.push_back(each);
      return !is_full(found.size() - 1, std::exchange(size, size + each.value.size()));
    };
    if (source.kind == row_kind::history) { // newest first, but the store scans only forwards
      for (auto end = record.history_end; end > record.history_first; --end)
        if (auto number = encode_number(end - 1); after.empty() || number < after)
          if (auto each = rows.get(prefix + number); !each || !add(*each))
            break;
    } else {
      auto first = std::max(after.empty() ? "" : after + '\0', source.table != nullptr ? source.table->head.floor : "");
      rows.scan({prefix, prefix + first}, add);
    }
    return found;
  }

  actor_item table_item(const detail::shape& table, const std::string& key, const bytes& value) const {
    actor_item item;
    if (auto text = json_of_key(table.parts[0].source, key))
      item.key = *text;
    else
      item.error = "the leader cannot read the key " + to_hex(key) + ": " + text.error().message;
    set_content(item, table.parts[1].source, value, bytes_max);
    return item;
  }

  /// Only the oldest message gets the error and its id, because that is the one which a deletion would discard.
  void add_channel_error(const row& message, actor_item& item) const {
    if (auto channel = rows.get(name_of(row_kind::channel, request.actor, encode_id(*item.peer))))
      if (auto oldest = oldest_envelope(rows, *channel); oldest.name == message.name)
        add_channel(item, *channel, oldest);
  }
};

actor_section message_templates(const detail::durable_type& type) {
  actor_section found{"messages"};
  for (const auto& each : type.handlers)
    if (!each.is_outcome) {
      found.items.push_back({.message = each.message, .status = each.is_read ? "read" : "write"});
      set_content(found.items.back(), each.message_shape, bytes{std::string(1, '\0')}, // no fields, so all defaults
                  inspection_page_bytes / type.handlers.size());
    }
  return found;
}

std::uint64_t count_rows(const key_rows& rows, const std::string& prefix, std::uint64_t count_max) {
  std::uint64_t count = 0, size = 0;
  rows.scan({prefix},
            [&](const row& each) { return ++count < count_max && (size += each.value.size()) < scanned_bytes_max; });
  return count;
}

/// Returns the tables, which only a readable state reveals.
failure_or<std::vector<stored_table>> read_state(const detail::durable_type& type, const actor_record& record,
                                                 actor_details& to) {
  if (!record.state)
    return tables_of(type, bytes{std::string(1, '\0')});
  to.state_bytes = record.state->size();
  to.version = record.state_version;
  to.changed_at = millis{record.changed_at_ms};
  auto text = json_of_shape(type.state_shape, *record.state);
  if (!text)
    return text.error();
  to.state = std::move(text).value();
  return tables_of(type, *record.state);
}

} // namespace

actor_item describe_problem(const application& app, const key_rows& rows, const row& stored, std::size_t& scanned) {
  constexpr std::size_t content_bytes_max = std::size_t{64} << 10;
  if (!stored.name.starts_with(static_cast<char>(row_kind::channel)))
    return item_builder{app, stored, content_bytes_max}.build();
  auto oldest = oldest_envelope(rows, stored);
  scanned += oldest.value.size();
  auto item = item_builder{app, oldest, content_bytes_max}.build();
  add_channel(item, stored, oldest);
  return item;
}

std::optional<actor_summary> read_summary(const detail::durable_type& type, const key_rows& rows,
                                          const std::string& name) {
  constexpr std::size_t summary_bytes_max = 2048;
  auto stored = rows.get(name_of(row_kind::record, {type.name, name}));
  if (!stored)
    return std::nullopt;
  auto record = decode<actor_record>(stored->value);
  if (!record)
    return actor_summary{.name = name, .state_error = record.error().message};
  if (!record->state)
    return std::nullopt;
  actor_summary found{.name = name, .changed_at = millis{record->changed_at_ms}};
  const failure too_large{status::payload_too_large, "the state is too large for a list: show the actor"};
  auto text = record->state->size() <= summary_bytes_max ? json_of_shape(type.state_shape, *record->state) : too_large;
  if (text && text->size() <= summary_bytes_max)
    found.state = *std::move(text);
  else
    found.state_error = text ? too_large.message : text.error().message;
  return found;
}

failure_or<actor_details> read_actor_view(const application& app, const key_rows& rows, const show_actor& request) {
  const auto& actor = request.actor;
  const auto* type = app.find(actor.type);
  if (type == nullptr)
    return unknown_type_error(actor.type, type_names(app));
  auto after = request.after.size() <= 2 * row_name_bytes_max ? from_hex(request.after) : std::nullopt;
  if (!after || (!after->empty() && request.section.empty()))
    return invalid_argument("`after` is \"" + request.after.substr(0, 64)
                            + "\", but must be the `next` of a section, together with that section's name");
  auto stored = rows.get(name_of(row_kind::record, actor));
  auto decoded = stored ? decode<actor_record>(stored->value) : actor_record{};
  auto record = decoded ? *decoded : actor_record{};
  auto has = [&](row_kind kind) { return first_row(rows, {name_of(kind, actor)}).has_value(); };
  if (decoded && !record.state && !has(row_kind::suspension) && request.section != "messages"
      && std::ranges::none_of(kinds_without_state, has))
    return failure{status::not_found,
                   describe_actor(actor) + " does not exist: no message has changed it, or it was destroyed"};

  actor_details found{.state = "null", .history_max = app.history_size(actor.type)};
  auto tables = decoded ? read_state(*type, record, found) : decoded.error();
  if (!tables) {
    found.state_error = "the leader cannot show the state of " + describe_actor(actor) + ": " + tables.error().message;
    if (request.section.starts_with("table:"))
      return failure{tables.error().code, found.state_error};
    tables = std::vector<stored_table>{};
  }
  auto incarnation = encode_number(record.incarnation);
  found.outbox = count_rows(rows, name_of(row_kind::outbox, actor), outbox_messages_max);
  found.timers = count_rows(rows, name_of(row_kind::timer, actor, incarnation), inspection_page_max);
  found.suspension = app.supervision->suspended_types()->find(actor.type, {});
  if (auto suspension = rows.get(name_of(row_kind::suspension, actor)))
    found.suspension = item_builder{app, *suspension, 0}.build().error;

  std::vector<section_source> sources{{"suspensions", row_kind::suspension},    {"locks", row_kind::intent},
                                      {"dead_letters", row_kind::dead_letter},  {"effects", row_kind::effect},
                                      {"asks", row_kind::ask, incarnation},     {"promises", row_kind::promise},
                                      {"waiting_asks", row_kind::waiting_ask},  {"outbox", row_kind::outbox},
                                      {"timers", row_kind::timer, incarnation}, {"history", row_kind::history}};
  for (const auto& each : *tables)
    sources.push_back({"table:" + each.name, row_kind::table, encode_number(each.head.number), &each});
  auto bytes_max = inspection_page_bytes / (request.section.empty() ? sources.size() : 1);
  for (const auto& each : sources)
    if (request.section.empty() || request.section == each.name)
      found.sections.push_back(view_reader{app, rows, request, record, *after, bytes_max}.read(each));
  if (request.section == "messages")
    found.sections.push_back(message_templates(*type));
  if (found.sections.empty())
    return invalid_argument("the section \"" + request.section.substr(0, 64) + "\" is unknown: use one of messages, "
                            + join_with(sources, ", ", &section_source::name));
  if (encode(found).size() + 64 > response_bytes_max) {
    found.state_error = "the state's JSON has " + std::to_string(found.state.size())
                        + " bytes, but a response has at most " + std::to_string(response_bytes_max)
                        + ": move large containers into a table";
    found.state = "null";
  }
  return found;
}

} // namespace kommander::durable
