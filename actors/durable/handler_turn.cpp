#include "actors/durable/handler_turn.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// Maximum number of rows that `destroy` or `clear` removes in the handler's own step.
constexpr std::size_t rows_erased_at_once = 16;

/// A mistake of a handler that the library has found.
struct broken_rule : std::runtime_error {
  explicit broken_rule(const failure& why) : std::runtime_error{why.message}, code{why.code} {}

  status code;
};

void obey(const std::optional<failure>& broken) {
  if (broken)
    throw broken_rule{*broken};
}

void require_small(const char* what, const packed& x) {
  if (x.payload.size() > durable_message_bytes_max)
    obey(check_size(what + x.type, x.payload.size(), durable_message_bytes_max));
}

answer failed_with(status code, std::string reason) {
  return {code, bytes{shortened(std::move(reason))}};
}

/// Returns two bytes for each name.
std::string layout_of(const std::vector<std::string>& fields) {
  std::string layout;
  for (const auto& name : fields)
    layout += number_bytes(hash64(name)).substr(0, 2);
  return layout;
}

/// Returns the error for a field that `stored` has at another position. A new name is no error.
std::optional<failure> moved_field(const std::vector<std::string>& fields, const std::string& stored) {
  auto own = layout_of(fields);
  for (std::size_t now = 0; now < own.size(); now += 2) {
    auto is_at = [&](std::size_t place) { return place < stored.size() && stored.compare(place, 2, own, now, 2) == 0; };
    for (std::size_t before = 0; before < stored.size() && !is_at(now); before += 2)
      if (is_at(before) && (before >= own.size() || own.compare(before, 2, stored, before, 2) != 0))
        return failure{status::unknown_fields,
                       fields[now / 2] + " is field " + std::to_string(now / 2 + 1) + " in KOMMANDER_FIELDS, but field "
                         + std::to_string(before / 2 + 1)
                         + " in the stored state; restore the order, and add new fields at the end"};
  }
  return std::nullopt;
}

std::string effect_id(std::mt19937_64& random) {
  std::string id;
  for (std::uint64_t bits = 0; id.size() < 32; bits >>= 4) {
    bits = id.size() % 16 == 0 ? random() : bits;
    id += "0123456789abcdef"[bits & 15];
  }
  return id;
}

} // namespace

std::string shortened(std::string reason) {
  reason.resize(std::min<std::size_t>(reason.size(), 1024));
  return reason;
}

bytes surroundings::guarded(bytes content, millis length, std::optional<millis> date) const {
  auto [steady, version] = time();
  if (version < guard_version)
    return content;
  return pack_guarded(
    {std::move(content), steady_guard{partition, std::chrono::floor<millis>(steady) + length, length, date}});
}

// -- a run ------------------------------------------------------------------------------------------------------------

answer handler_turn::run(const packed& message, std::optional<durable_id> from,
                         const std::optional<std::string>& rejection) {
  constexpr auto remedy = "; list it, or upgrade the nodes to a release that has it";
  const auto* type = around_.code->find(self().type);
  if (type == nullptr)
    return failed_with(status::unknown_fields,
                       "the type " + self().type + " is not in spawn_durable on the leader" + remedy);
  const auto* handler = type->find(message.type, rejection.has_value());
  if (handler == nullptr)
    return failed_with(status::unknown_fields, "the message " + message.type + " is not in KOMMANDER_DURABLE of "
                                                 + self().type + " on the leader" + remedy);
  sender_ = std::move(from);
  unreadable_.reset();
  is_destroyed_ = has_thrown_ = false;
  auto before = record_;
  rows_.mark();
  around_.counters->begin_handler(this, {around_.partition, self(), message.type, std::chrono::steady_clock::now()});
  auto given = attempt(*type, *handler, message.payload, rejection.value_or(""));
  around_.counters->end_handler(this, has_thrown_ && !unreadable_);
  rows_.require_disk();
  if (unreadable_)
    given = failed_with(unreadable_->code, "the release of the leader cannot read the data for " + message.type + " at "
                                             + text_of(self()) + ": " + unreadable_->message);
  auto begun = std::exchange(begun_, {});
  if (given.code == status::success) {
    later_.hints.merge(begun.hints);
    later_.effects.merge(begun.effects);
  } else {
    rows_.undo();
    record_ = std::move(before);
    object_.reset();
  }
  return given;
}

answer handler_turn::attempt(const detail::durable_type& type, const detail::durable_handler& handler,
                             const bytes& payload, const std::string& reason) {
  auto thrown = [&](status code, const char* text) {
    has_thrown_ = true;
    return failed_with(code, "the handler of " + handler.message + " at " + text_of(self()) + " has failed: " + text);
  };
  try {
    if (!object_)
      load_object(type);
    auto began = std::chrono::steady_clock::now();
    auto said = handler.run(*object_, payload, reason, *this);
    if (auto took = std::chrono::ceil<millis>(std::chrono::steady_clock::now() - began);
        took > around_.handler_time_max)
      obey(failure{status::refused, "it has taken " + std::to_string(took.count()) + " ms, but the maximum is "
                                      + std::to_string(around_.handler_time_max.count())
                                      + " ms; move slow work into an effect"});
    obey(check_size("the answer", said.size(), durable_message_bytes_max));
    if (!handler.is_read)
      keep_object();
    return {status::success, std::move(said)};
  } catch (const refused& why) {
    return failed_with(status::refused, why.what());
  } catch (const broken_rule& why) {
    return thrown(why.code, why.what());
  } catch (const std::exception& why) {
    return thrown(status::refused, why.what());
  } catch (...) {
    return thrown(status::refused, "an exception of an unknown type");
  }
}

/// Fields are stored by position. So a release with another order would read wrong values, and write them back.
void handler_turn::load_object(const detail::durable_type& type) {
  auto fields = type.fields();
  layout_ = layout_of(fields);
  if (record_.state && record_.layout != layout_) {
    unreadable_ = moved_field(fields, record_.layout);
    obey(unreadable_);
  }
  object_ = type.load(record_.state, *this);
}

void handler_turn::keep_object() {
  if (is_destroyed_) {
    abandon(table_name(0), table_name(record_.last_number + 1));
    auto timers = rows_.name(row_kind::timer);
    abandon(timers + number_bytes(record_.incarnation), timers + number_bytes(record_.incarnation + 1));
    ++record_.incarnation;
    record_.state.reset();
    object_.reset();
  } else {
    record_.state = object_->save();
    record_.layout = layout_;
    obey(check_size("the state", record_.state->size(), durable_state_bytes_max));
  }
}

/// No step can remove any number of rows, so later steps remove the rest.
void handler_turn::abandon(const std::string& first, const std::string& end) {
  if (auto rest = rows_.erase_some(first, end, rows_erased_at_once))
    rows_.put(rows_.name(row_kind::garbage, number_bytes(++record_.last_number)), encode(garbage_row{*rest, end}),
              now());
}

/// Precedes a change, so a handler that catches the exception has changed nothing by this call.
void handler_turn::require_room(std::size_t more) const {
  obey(check_size("the sum of its rows, messages, timers and effects", rows_.size_since_mark() + more,
                  durable_outcome_bytes_max));
}

void handler_turn::note_unreadable(const failure& why) {
  if (!unreadable_ || why.code == status::unknown_fields)
    unreadable_ = why;
}

// -- the context ------------------------------------------------------------------------------------------------------

millis handler_turn::now() {
  return time_of(around_.now());
}

void handler_turn::post(const durable_id& to, packed message, std::optional<std::string> rejection) {
  auto number = ++record_.last_number;
  auto value = encode(letter{{number, around_.random()}, std::move(message), std::move(rejection)});
  ++record_.outbox_messages;
  record_.outbox_bytes += value.size();
  rows_.change({rows_.letter_name(to, number), std::move(value)});
  if (auto link = rows_.link_name(to); !rows_.get(link))
    rows_.put(std::move(link), encode(link_row{number}), now() + hint_pause);
}

void handler_turn::send(durable_id to, packed message) {
  const auto* type = around_.code->find(to.type);
  if (type == nullptr)
    obey(invalid_argument("the type " + to.type + " of the receiver is not in spawn_durable; add it there"));
  if (type->find(message.type) == nullptr)
    obey(invalid_argument(text_of(to) + " does not take " + message.type + "; add it to its KOMMANDER_DURABLE"));
  obey(check_name("the name of the receiver", to.name));
  require_small("the message ", message);
  require_room(message.payload.size());
  post(to, std::move(message));
  begun_.hints.insert(std::move(to));
}

void handler_turn::reply(packed message) {
  if (!sender_)
    obey(
      invalid_argument("reply needs a message of a durable actor; a request from outside gets the handler's result"));
  if (around_.code->find(sender_->type) == nullptr) // the message waits for a release that knows its sender
    note_unreadable({status::unknown_fields, "the type " + sender_->type + " of the sender is not in spawn_durable"});
  send(*sender_, std::move(message));
}

std::string handler_turn::timer_name(std::string_view name) const {
  obey(check_name("the name of the timer", name));
  return rows_.name(row_kind::timer, number_bytes(record_.incarnation).append(name));
}

void handler_turn::set_timer(std::string_view name, millis delay, packed message) {
  if (around_.code->find(self().type)->find(message.type) == nullptr)
    obey(
      invalid_argument("the actor does not take " + message.type + " of its timer; add it to its KOMMANDER_DURABLE"));
  require_small("the message ", message);
  require_room(message.payload.size());
  // A log clock that is behind will jump when it is corrected, and that jump must not count as elapsed time.
  auto lag = around_.uncertainty();
  auto due = now() + delay;
  auto value = encode(timer_row{std::move(message), due});
  rows_.put(timer_name(name), lag.count() > 0 ? around_.guarded(value, delay, due + lag) : value, due);
}

void handler_turn::cancel_timer(std::string_view name) {
  require_room(0);
  if (auto full = timer_name(name); rows_.get(full))
    rows_.erase(std::move(full));
}

void handler_turn::emit(packed effect) {
  if (!around_.code->effects.contains(effect.type))
    obey(invalid_argument("the effect " + effect.type + " has no handler; set one with durable_options::on_effect"));
  require_small("the effect ", effect);
  require_room(effect.payload.size());
  auto name = rows_.name(row_kind::effect, number_bytes(++record_.last_number));
  effect_row made{std::move(effect), effect_id(around_.random), now()};
  rows_.put(name, encode(made), made.time + effect_pause);
  begun_.effects.emplace(std::move(name), std::move(made));
}

void handler_turn::destroy() {
  is_destroyed_ = true;
}

// -- tables -----------------------------------------------------------------------------------------------------------

std::string handler_turn::table_name(std::uint64_t table, std::string_view key) const {
  return rows_.name(row_kind::table, number_bytes(table).append(key));
}

std::uint64_t handler_turn::new_table() {
  return ++record_.last_number;
}

void handler_turn::drop_table(std::uint64_t table) {
  require_room(0);
  abandon(table_name(table), table_name(table + 1));
}

std::optional<bytes> handler_turn::get_row(std::uint64_t table, std::string_view key) {
  auto found = rows_.get(table_name(table, key));
  return found ? std::move(found->value) : std::nullopt;
}

detail::table_rows handler_turn::list_rows(std::uint64_t table, std::string_view first, std::size_t limit) {
  detail::table_rows found;
  auto skipped = table_name(table).size();
  rows_.scan(table_name(table, first), table_name(table + 1), [&](const std::string& name, const bytes& value) {
    found.emplace_back(name.substr(skipped), value);
    return found.size() < limit;
  });
  return found;
}

void handler_turn::set_row(std::uint64_t table, std::string_view key, std::optional<bytes> value) {
  if (key.size() > durable_name_bytes_max)
    obey(failure{status::payload_too_large, "the key of a table has " + std::to_string(key.size())
                                              + " bytes, but the maximum is " + std::to_string(durable_name_bytes_max)
                                              + "; use a hash of it"});
  obey(check_size("the value of a table", value ? value->size() : 0, durable_message_bytes_max));
  require_room(value ? value->size() : 0);
  rows_.change({table_name(table, key), std::move(value)});
}

} // namespace kommander::durable
