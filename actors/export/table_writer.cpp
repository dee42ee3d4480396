#include "actors/export/table_writer.hpp"

#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/common/log_metadata.hpp"
#include "actors/common/strings.hpp"
#include "actors/durable/admin/json.hpp"
#include "actors/durable/storage/actor_rows.hpp"

namespace kommander::durable {

namespace {

// -- names ------------------------------------------------------------------------------------------------------------

/// SQL ignores the case of identifiers, and so do some file systems.
std::string folded_name(std::string name) {
  for (auto& each : name)
    if (each >= 'A' && each <= 'Z')
      each = static_cast<char>(each - 'A' + 'a');
  return name;
}

/// Appends "_2", "_3" and so on to a name that is taken.
std::string claim_name(const std::string& name, std::set<std::string>& taken) {
  auto candidate = name;
  for (auto number = 2; !taken.insert(folded_name(candidate)).second; ++number)
    candidate = fmt::format("{}_{}", name, number);
  return candidate;
}

/// Returns a name that suits a file too.
std::string portable_table_name(const std::string& wanted) {
  constexpr std::size_t name_bytes_max = 200;
  auto name = wanted.substr(0, name_bytes_max);
  for (auto& each : name)
    if (!(each >= 'a' && each <= 'z') && !(each >= 'A' && each <= 'Z') && !(each >= '0' && each <= '9'))
      each = '_';
  return folded_name(name).starts_with("sqlite_") ? "_" + name : name; // SQLite reserves these
}

// -- columns ----------------------------------------------------------------------------------------------------------

/// The positions of the tables that every export has.
enum fixed_table : std::size_t { export_summary, messages_in_flight, dead_letters, pending_timers, pending_effects };

std::vector<export_column> text_columns(std::initializer_list<const char*> names) {
  std::vector<export_column> columns;
  for (const auto* name : names)
    columns.push_back({name, export_type::text});
  return columns;
}

/// Adds the columns of `table_writer::append_call`.
std::vector<export_column> with_call_columns(std::vector<export_column> columns) {
  columns.insert(columns.end(), {{"message", export_type::text},
                                 {"content", export_type::json},
                                 {"outcome", export_type::text},
                                 {"applied", export_type::boolean},
                                 {"response", export_type::json}});
  return columns;
}

void append_field_columns(std::vector<export_column>& to, const stored_type& type) {
  for (const auto& field : type.parts)
    to.push_back({field.name, field.type->column_type()});
}

export_value text_or_null(const std::string& text) {
  return text.empty() ? export_value{} : export_value{text};
}

export_value outcome_text(handler_kind kind) {
  switch (kind) {
    case handler_kind::message: return {};
    case handler_kind::completed: return std::string{"completed"};
    case handler_kind::rejected: return std::string{"rejected"};
    default: return std::string{"unknown"};
  }
}

/// True if the message's handler has committed. Null if nobody knows.
export_value applied_flag(const call_outcome& outcome) {
  if (outcome.is_applied || outcome.kind == handler_kind::completed)
    return true;
  if (outcome.kind == handler_kind::message || outcome.kind == handler_kind::rejected)
    return false;
  return {};
}

std::string message_root(const durable_id& receiver, const packed& message) {
  return fmt::format("message {}.{}", receiver.type, message.type);
}

/// A state with a `layout` predates the schema, so only its name hashes reveal a moved field.
bool has_moved_field(const stored_type& state, const std::string& layout) {
  constexpr std::size_t hash_bytes = 2;
  std::vector<std::string> hashes;
  for (std::size_t i = 0; i < state.parts.size() && !layout.empty(); ++i)
    hashes.push_back(encode_number(hash64(state.parts[i].name)).substr(0, hash_bytes));
  for (std::size_t i = 0; i < layout.size() / hash_bytes; ++i) {
    auto stored = layout.substr(i * hash_bytes, hash_bytes);
    auto is_in_place = i < hashes.size() && hashes[i] == stored;
    if (!is_in_place && std::ranges::contains(hashes, stored))
      return true;
  }
  return false;
}

} // namespace

// -- definitions ------------------------------------------------------------------------------------------------------

table_writer::table_writer(schema known, const replayed_backup& backup, export_sink& sink)
  : types_{std::move(known)},
    backup_{backup},
    sink_{sink} {
  using enum export_type;
  define_table("kommander_export", {{"time", text}, {"cluster", text}, {"consistent", boolean}, {"warnings", json}});
  auto messages = text_columns({"sender_type", "sender", "receiver_type", "receiver", "sent", "reason"});
  messages.push_back({"number", integer});
  define_table("kommander_messages", with_call_columns(std::move(messages)));
  define_table("kommander_dead_letters",
               with_call_columns(text_columns({"type", "actor", "receiver_type", "receiver", "time", "reason"})));
  auto timers = text_columns({"type", "actor", "name", "due", "message"});
  timers.insert(timers.end(), {{"content", json}, {"period_ms", integer}});
  define_table("kommander_timers", std::move(timers));
  auto effects = text_columns({"type", "actor", "id", "time", "effect"});
  effects.insert(effects.end(), {{"content", json}, {"attempts", integer}, {"outcome", text}});
  define_table("kommander_effects", std::move(effects));

  constexpr std::string_view actor_prefix = "actor ";
  for (const auto& [title, members] : types_.known().sections)
    if (title.starts_with(actor_prefix))
      define_actor_type(title.substr(actor_prefix.size()));
  for (auto& [name, actor] : actor_types_) // afterwards, so that a type keeps its name in a collision
    define_member_tables(name, actor);
  value_or_throw(sink_.begin(tables_));
}

std::size_t table_writer::define_table(const std::string& name, std::vector<export_column> columns) {
  std::set<std::string> column_names;
  for (auto& each : columns)
    each.name = claim_name(each.name, column_names);
  auto wanted = portable_table_name(name);
  tables_.push_back({claim_name(wanted, table_names_), std::move(columns)});
  if (tables_.back().name != wanted)
    renamed_tables_.push_back(fmt::format("the table of {} is named {}, because another has its name. A report on "
                                          "{} may now read the wrong one",
                                          name, tables_.back().name, wanted));
  return tables_.size() - 1;
}

void table_writer::define_actor_type(const std::string& name) {
  const auto* state = types_.find("actor " + name, "state");
  if (state == nullptr || state->is != stored_type::form::structure)
    throw invalid_argument(fmt::format("the schema in the backup has no state for the type {}: use another one", name));
  auto columns = text_columns({"actor"});
  append_field_columns(columns, *state);
  actor_types_[name] = {define_table(name, std::move(columns)), state};
}

void table_writer::define_member_tables(const std::string& name, actor_table& actor) {
  for (std::size_t i = 0; i < actor.state->parts.size(); ++i) {
    const auto& [field, type] = actor.state->parts[i];
    if (type->is != stored_type::form::table)
      continue;
    const auto* key = type->parts[0].type;
    const auto* value = type->parts[1].type;
    std::vector<export_column> columns{{"actor", export_type::text}, {"key", key->column_type()}};
    if (value->is == stored_type::form::structure)
      append_field_columns(columns, *value);
    else
      columns.push_back({"value", value->column_type()});
    actor.members[i] = {define_table(name + "_" + field, std::move(columns)), key, value};
  }
}

// -- actors and their tables ------------------------------------------------------------------------------------------

void table_writer::add(const row& stored) {
  if (std::exchange(key_hash_, stored.key_hash) != stored.key_hash)
    actors_.clear();
  auto name = parse_name(stored.name);
  if (!name)
    return;
  switch (name->kind) {
    case row_kind::record: return add_record(name->actor, decode_row<actor_record>(stored.name, stored.value));
    case row_kind::table: return add_table_row(*name, stored.value);
    case row_kind::outbox: return add_message(*name, decode_row<envelope>(stored.name, stored.value));
    case row_kind::dead_letter: return add_dead_letter(name->actor, decode_row<dead_letter>(stored.name, stored.value));
    case row_kind::timer: return add_timer(*name, decode_row<timer_row>(stored.name, stored.value));
    case row_kind::effect: return add_effect(name->actor, decode_row<effect_row>(stored.name, stored.value));
    default: return; // bookkeeping
  }
}

void table_writer::add_record(const durable_id& actor, const actor_record& record) {
  auto& live = actors_[actor];
  live.incarnation = record.incarnation;
  if (!record.state)
    return;
  auto found = actor_types_.find(actor.type);
  if (found == actor_types_.end())
    return warn(fmt::format("actors of the type {} are left out, because the schema lacks it", actor.type),
                describe_actor(actor));
  const auto& type = found->second;
  auto state = decode_as_fields(*type.state, record.state->view());
  if (has_moved_field(*type.state, record.layout))
    state = invalid_argument("the state is from Kommander 0.9, and has its fields in another order");
  if (state)
    for (auto [field, number] : state->table_numbers)
      if (auto member = type.members.find(field); member != type.members.end())
        live.tables[number] = &member->second;
  if (!state && !type.members.empty())
    warn(fmt::format("the tables of unreadable actors of the type {} are left out", actor.type), describe_actor(actor));
  std::vector<export_value> values{actor.name};
  append_decoded(values, actor, state);
  write(type.table, std::move(values));
}

void table_writer::add_table_row(const row_name& name, const bytes& value) {
  std::string_view key = name.suffix;
  const auto& tables = actors_[name.actor].tables;
  auto found = tables.find(detail::take_ordered_number(key));
  if (found == tables.end()) // garbage of a cleared table, or of a destroyed actor
    return;
  const auto& member = *found->second;
  std::vector<export_value> values{name.actor.name};
  auto decoded_key = decode_table_key(*member.key, key);
  append_decoded(values, name.actor, decoded_key);
  values.resize(2);
  auto decoded = member.value->is == stored_type::form::structure ? decode_as_fields(*member.value, value.view())
                                                                  : decode_as_column(*member.value, value.view());
  append_decoded(values, name.actor, decoded);
  write(member.table, std::move(values));
}

// -- open work --------------------------------------------------------------------------------------------------------

/// A message stays in its outbox until the acknowledgement commits, but the receiver's state has its effect before that.
/// The receipt outlasts the message, and a cut never has a later step of the protocol without the earlier ones.
bool table_writer::is_handled(const durable_id& sender, const durable_id& receiver, std::uint64_t number) const {
  std::optional<inbox_receipt> receipt;
  backup_.read(hash_of(receiver), [&](const key_rows& rows) {
    receipt = actor_rows{rows, receiver}.load<inbox_receipt>(name_of(row_kind::inbox, receiver, encode_id(sender)));
  });
  if (!receipt || receipt->handled.number < number)
    return false;
  // The numbers of rules version 1 could restart, so such a receipt counts only while its own message exists.
  auto is_valid = receipt->handled.id == 0;
  if (!is_valid)
    backup_.read(hash_of(sender), [&](const key_rows& rows) {
      is_valid = actor_rows{rows, sender}.has_envelope(receiver, receipt->handled);
    });
  return is_valid;
}

void table_writer::add_message(const row_name& name, const envelope& message) {
  const auto& sender = name.actor;
  auto receiver = name.peer();
  auto number = message.position.number;
  if (message.is_cancellation || message.is_probe || is_handled(sender, receiver, number))
    return;
  auto outcome = message.effective_outcome();
  auto sent = time_of(hlc_timestamp{number}); // 0 for the counter of rules version 1
  std::vector<export_value> values{sender.type,
                                   sender.name,
                                   receiver.type,
                                   receiver.name,
                                   text_or_null(sent > millis{0} ? time_text(sent) : ""),
                                   text_or_null(outcome.reason),
                                   unsigned_value(number)};
  const auto& callee = outcome.kind == handler_kind::message ? receiver : sender;
  append_call(values, sender, message_root(callee, message.message), message.message, outcome);
  write(messages_in_flight, std::move(values));
}

void table_writer::add_dead_letter(const durable_id& actor, const dead_letter& letter) {
  std::vector<export_value> values{actor.type,
                                   actor.name,
                                   text_or_null(letter.is_effect ? "" : letter.receiver.type),
                                   text_or_null(letter.is_effect ? "" : letter.receiver.name),
                                   time_text(letter.time),
                                   letter.reason};
  auto root = letter.is_effect ? "effect " + letter.message.type : message_root(letter.receiver, letter.message);
  append_call(values, actor, root, letter.message, letter.outcome.value_or(call_outcome{}));
  write(dead_letters, std::move(values));
}

void table_writer::add_timer(const row_name& name, const timer_row& timer) {
  const auto& actor = name.actor;
  std::string_view timer_name = name.suffix;
  if (detail::take_ordered_number(timer_name) != actors_[actor].incarnation) // garbage of a destroyed actor
    return;
  write(pending_timers, {actor.type, actor.name, std::string{timer_name}, time_text(timer.due), timer.message.type,
                         payload_of(actor, message_root(actor, timer.message), "request", timer.message.payload),
                         std::int64_t{timer.period.count()}});
}

void table_writer::add_effect(const durable_id& actor, const effect_row& effect) {
  if (effect.outcome && effect.outcome->kind == handler_kind::message) // it has ended, and nothing is delivered
    return;
  write(pending_effects, {actor.type, actor.name, effect.external_id(), time_text(effect.time), effect.effect.type,
                          payload_of(actor, "effect " + effect.effect.type, "request", effect.effect.payload),
                          unsigned_value(effect.attempts), outcome_text(effect.outcome.value_or(call_outcome{}).kind)});
}

// -- values -----------------------------------------------------------------------------------------------------------

export_value table_writer::payload_of(const durable_id& actor, const std::string& root, const char* member,
                                      const bytes& payload) {
  const auto* type = types_.find(root, member);
  if (type == nullptr) {
    warn(fmt::format("the {} is null, because the schema lacks it", root), describe_actor(actor));
    return {};
  }
  std::vector<export_value> values;
  auto decoded = decode_as_column(*type, payload.view());
  append_decoded(values, actor, decoded);
  return values.empty() ? export_value{} : export_json{json_of_value(values.front())};
}

void table_writer::append_call(std::vector<export_value>& to, const durable_id& actor, const std::string& root,
                               const packed& message, const call_outcome& outcome) {
  to.insert(to.end(), {message.type, payload_of(actor, root, "request", message.payload), outcome_text(outcome.kind),
                       applied_flag(outcome)});
  if (!outcome.value.empty())
    to.push_back(payload_of(actor, root, "response", outcome.value));
}

/// Moves the columns. After an error it adds none, and `write` fills the row with nulls.
void table_writer::append_decoded(std::vector<export_value>& to, const durable_id& actor,
                                  failure_or<decoded_value>& decoded) {
  if (!decoded)
    return warn(fmt::format("values of the type {} are null, because they do not match the schema", actor.type),
                fmt::format("{}: {}", describe_actor(actor), decoded.error().message));
  for (const auto& field : decoded->unknown_defaults)
    warn(fmt::format("{} is null where the data are older than this field, because only the application knows its "
                     "default",
                     field),
         describe_actor(actor));
  std::ranges::move(decoded->columns, std::back_inserter(to));
}

void table_writer::warn(const std::string& text, const std::string& example) {
  auto& warning = warnings_[text];
  if (warning.count++ == 0)
    warning.example = example;
}

void table_writer::write(std::size_t table, std::vector<export_value> values) {
  values.resize(tables_[table].columns.size());
  value_or_throw(sink_.add_row(table, values));
}

std::vector<std::string> table_writer::flaws() const {
  auto all = renamed_tables_;
  for (const auto& [text, warning] : warnings_)
    all.push_back(fmt::format("{}. Cases: {}, such as {}", text, warning.count, warning.example));
  return all;
}

void table_writer::finish(const backup_report& report) {
  auto warnings = fmt::format("[{}]", join_with(report.warnings, ",", json_string));
  write(export_summary, {time_text(millis{report.milliseconds}), format_cluster_id(report.map.cluster), !report.doubt,
                         export_json{std::move(warnings)}});
}

} // namespace kommander::durable
