#include "actors/durable/round.hpp"

#include <algorithm>

#include "actors/durable/inspection.hpp"

namespace kommander::durable {

namespace {

using std::chrono::minutes;
using std::chrono::seconds;

/// Size from which a round runs no further handler. The last one adds its outcome, the state, and its answer twice.
constexpr std::size_t round_bytes_max = std::size_t{256} << 10;
static_assert(round_bytes_max + durable_outcome_bytes_max + durable_state_bytes_max + 2 * durable_message_bytes_max
              < (std::size_t{4} << 20) - (std::size_t{128} << 10));

/// Maximum number of rows that one input removes from an outbox, or as garbage.
constexpr std::size_t erased_rows_max = 1024;

/// Time from the last message of a sender until the first check of its receipt.
constexpr millis check_pause = seconds{2};

/// Time after which a round runs no further handler, so that its step meets its deadline.
constexpr millis round_time_max = seconds{1};

/// Number of hints without progress from which a link counts as waiting.
constexpr std::uint64_t silent_hints_max = 4;

std::optional<message_mark> mark_in(const std::optional<inbox_receipt>& receipt) {
  return receipt ? std::optional{receipt->handled} : std::nullopt;
}

class actor_round {
public:
  actor_round(surroundings& around, const key_rows& stored, const durable_id& actor)
    : around_{around},
      rows_{stored, actor},
      made_{.record = rows_.name(row_kind::record), .deadline = began_ + step_life},
      // A step that expects no record may be made until the entry of this one, and then has its own life.
      record_{rows_.load<actor_record>(made_.record).value_or(actor_record{.keep_until = made_.deadline + step_life})},
      handlers_{around, rows_, record_, outcome_.later} {
    made_.before = outcome_.version = record_.version;
  }

  round_outcome run(std::deque<actor_input>& inputs) {
    auto state_before = record_.state;
    while (outcome_.taken < inputs.size() && !is_full())
      std::visit([this](auto& input) { take(input); }, inputs[outcome_.taken++]);
    if (rows_.size() != 0 || is_record_due_) {
      write_record();
      if (made_.before != 0) // a version never returns, so even a very slow handler gets its outcome into the log
        made_.deadline = now() + step_life;
      made_.deadline = std::min(made_.deadline, batches_end_);
      outcome_.is_removal = is_removal(state_before);
      made_.changes = rows_.take_changes();
      around_.counters->note_troubles(made_);
      outcome_.step = encode(made_);
      outcome_.time = now();
    }
    return std::move(outcome_);
  }

private:
  [[nodiscard]] millis now() const {
    return time_of(around_.now());
  }

  [[nodiscard]] bool is_full(std::size_t more = 0) const noexcept {
    return is_late_ || rows_.size() + more >= round_bytes_max;
  }

  /// Returns the end of a pause that has doubled `times` times, up to `most`.
  [[nodiscard]] millis after_pause(millis first, std::uint64_t times, millis most) const {
    return now() + std::min(first * (millis::rep{1} << std::min<std::uint64_t>(times, 20)), most);
  }

  answer run_handler(const packed& message, std::optional<durable_id> sender = {},
                     const std::optional<std::string>& rejection = {}) {
    auto given = handlers_.run(message, std::move(sender), rejection);
    is_late_ = now() > began_ + round_time_max;
    return given;
  }

  /// `destroy` always counts, because later steps remove most of its rows.
  [[nodiscard]] bool is_removal(const std::optional<bytes>& state_before) const {
    if (state_before && !record_.state)
      return true;
    return rows_.frees_space(state_before && record_.state->size() < state_before->size());
  }

  void write_record() {
    auto is_needed = record_.state || rows_.has_other_rows();
    if (!is_needed && now() > record_.keep_until)
      return rows_.erase(made_.record);
    made_.after = record_.version = around_.random() | 1;
    if (is_needed)
      rows_.change({made_.record, encode(record_), record_.state.has_value()});
    else
      rows_.put(made_.record, encode(record_), record_.keep_until);
  }

  // -- requests -------------------------------------------------------------------------------------------------------

  void take(batch_input& input) {
    const auto& asked = input.content;
    auto name = rows_.name(row_kind::receipt, number_bytes(asked.gateway));
    auto stored = rows_.get(name);
    auto receipt = stored ? decoded_row<batch_receipt>(name, *stored->value) : batch_receipt{};
    auto time = now();
    if (stored && asked.number == receipt.number) {
      input.result = {verdict::handled, time, std::move(receipt.answers)};
    } else if (stored && asked.number < receipt.number) {
      input.result = {verdict::failed, time, {}, {status::errored, bytes{"a later batch has overtaken this one"}}};
    } else if (time > asked.deadline || asked.deadline > time + deadline_lead_max) {
      input.result = {verdict::mistimed, time};
    } else {
      input.result = {verdict::handled, time, answer_all(asked.requests)};
      outcome_.has_read = true;
      // The clock of this host proves nothing about an unknown batch, because the next leader's may be behind.
      auto is_settled = asked.unknown_until == millis{0} || around_.logged > asked.unknown_until;
      // All requests count, not only the answered ones: a late copy of the batch might reach the others.
      if (is_settled && std::ranges::all_of(asked.requests, [&](auto& x) { return is_read(x); }))
        return;
      batches_end_ = std::min(batches_end_, asked.deadline);
      auto until =
        std::max({receipt.keep_until, asked.deadline, std::min(asked.unknown_until, time + deadline_lead_max)});
      auto value = around_.guarded(encode(batch_receipt{asked.number, until, input.result.answers}), until - time);
      if (stored) // its deadline stays, so the index of deadlines changes rarely
        rows_.change({name, value, false, stored->deadline});
      else
        rows_.put(name, value, until);
    }
  }

  [[nodiscard]] bool is_read(const request& asked) const {
    const auto* type = around_.code->find(rows_.actor().type);
    const auto* handler = type != nullptr ? type->find(asked.message.type) : nullptr;
    return handler != nullptr && handler->is_read && !asked.key;
  }

  std::vector<answer> answer_all(const std::vector<request>& requests) {
    std::vector<answer> answers;
    for (std::size_t size = 0; answers.size() < requests.size() && !is_full(size);) {
      answers.push_back(answer_one(requests[answers.size()]));
      if (answers.back().code == status::unknown_fields)
        around_.counters->note_unknown(around_.partition, std::string{answers.back().payload.view()});
      size += answers.back().payload.size() + 8;
    }
    return answers;
  }

  answer answer_one(const request& asked) {
    if (!asked.key)
      return admit(asked);
    auto name = rows_.name(row_kind::key, *asked.key);
    auto digest = hash64(encode(asked.message).view());
    if (auto used = rows_.load<key_row>(name)) {
      if (used->digest == digest)
        return std::move(used->first);
      return {status::invalid_argument, bytes{"the idempotency key \"" + *asked.key + "\" of " + text_of(rows_.actor())
                                              + " belongs to another message; give each request its own key"}};
    }
    auto given = admit(asked);
    if (given.code == status::success || given.code == status::refused)
      retain_key(name, encode(key_row{digest, given}));
    return given;
  }

  /// The steady time loses a little at each election. The margin spares all keys a second check because of that.
  void retain_key(const std::string& name, const bytes& content) {
    auto retention = around_.code->key_retention;
    rows_.put(name, around_.guarded(content, retention), now() + retention + retention / 64);
  }

  answer admit(const request& asked) {
    if ((record_.outbox_messages < outbox_messages_max && record_.outbox_bytes < outbox_bytes_max) || is_read(asked))
      return run_handler(asked.message);
    return {status::proposal_queue_full,
            bytes{"the outbox of " + text_of(rows_.actor()) + " has " + std::to_string(record_.outbox_messages)
                  + " messages with " + std::to_string(record_.outbox_bytes)
                  + " bytes, and is full; repeat the request when their receivers have handled them"}};
  }

  // -- the receiver of messages ---------------------------------------------------------------------------------------

  void take(mail_input& input) {
    auto name = rows_.name(row_kind::inbox, id_bytes(input.sender));
    auto receipt = rows_.load<inbox_receipt>(name);
    input.result = {mark_in(receipt)};
    if (mark_in(receipt) != input.asked_with) // a step of a former host has come first
      return;
    for (std::size_t i = 0; input.found && i < input.found->letters.size() && !is_full(); ++i) {
      const auto& next = input.found->letters[i];
      input.result.trouble = deliver(input.sender, next);
      if (!input.result.trouble.empty())
        break;
      input.result.handled = next.mark;
    }
    if (input.result.handled != input.asked_with)
      rows_.put(name, encode(inbox_receipt{*input.result.handled}), now() + check_pause);
    else if (receipt && input.found && !input.found->has_handled)
      rows_.erase(name);
    else if (receipt && input.is_check)
      rows_.put(name, encode(inbox_receipt{receipt->handled, receipt->pauses + 1}),
                after_pause(check_pause, receipt->pauses + 1, minutes{1}));
  }

  /// Returns the reason why the message must wait. Empty: it is handled.
  std::string deliver(const durable_id& sender, const letter& next) {
    if (!next.rejection) {
      auto given = run_handler(next.message, sender);
      if (given.code == status::unknown_fields)
        return std::string{given.payload.view()};
      if (given.code != status::success)
        post(sender, next.message, std::string{given.payload.view()});
      if (const auto* from = handlers_.has_thrown() ? around_.code->find(sender.type) : nullptr;
          from != nullptr && from->find(next.message.type, true) != nullptr)
        around_.counters->note_hidden(rows_.actor().type, std::string{given.payload.view()});
      return {};
    }
    const auto* type = around_.code->find(rows_.actor().type);
    auto is_known = type != nullptr && std::ranges::any_of(around_.code->types, [&](const auto& each) {
                      return each.find(next.message.type) != nullptr;
                    });
    if (!record_.state || (is_known && type->find(next.message.type, true) == nullptr)) {
      bury(sender, next.message, *next.rejection);
      return {};
    }
    auto given = run_handler(next.message, sender, next.rejection);
    if (given.code == status::unknown_fields)
      return std::string{given.payload.view()};
    if (given.code != status::success)
      bury(sender, next.message, *next.rejection + "; then, at its sender: " + std::string{given.payload.view()});
    return {};
  }

  void post(const durable_id& to, packed message, std::optional<std::string> rejection = {}) {
    handlers_.post(to, std::move(message), std::move(rejection));
    outcome_.later.hints.insert(to);
  }

  /// The name has the time, because the numbers of an actor may begin again.
  void bury(const durable_id& receiver, packed message, std::string reason) {
    auto time = now();
    auto rest = number_bytes(static_cast<std::uint64_t>(time.count())) + number_bytes(++record_.last_number);
    rows_.change({rows_.name(row_kind::dead_letter, rest),
                  encode(dead_letter{receiver, std::move(message), std::move(reason), time}), true});
  }

  // -- the sender of messages -----------------------------------------------------------------------------------------

  void take(const acknowledgement_input& input) {
    const auto& [handled, time, trouble] = input.content;
    auto stored = rows_.get(rows_.link_name(input.receiver));
    if (!stored)
      return;
    auto link = decoded_row<link_row>(stored->name, *stored->value);
    if (handled && rows_.has_letter(input.receiver, *handled))
      return remove_letters(input.receiver, {link.first, 0, trouble}, handled->number, erased_rows_max);
    if (link.trouble != trouble)
      rows_.change(
        {stored->name, encode(link_row{link.first, link.pauses, trouble}), !trouble.empty(), stored->deadline});
    if (trouble.empty()) // the pull began before these messages
      outcome_.later.hints.insert(input.receiver);
  }

  /// Removes the oldest messages, up to the number `last`. A receiver that misses one of them thus misses all before it.
  void remove_letters(const durable_id& receiver, link_row link, std::uint64_t last, std::size_t most) {
    std::vector<std::string> names;
    std::optional<std::uint64_t> remaining;
    rows_.scan_letters(receiver, link.first, [&](const std::string& name, const bytes& value) {
      auto rest = std::string_view{name}.substr(name.size() - 8);
      auto number = detail::take_ordered_number(rest);
      if (number > last || names.size() == most || is_full(names.size() * name.size())) {
        remaining = number;
        return false;
      }
      names.push_back(name);
      --record_.outbox_messages;
      record_.outbox_bytes -= value.size();
      return true;
    });
    for (auto& each : names)
      rows_.erase(std::move(each));
    if (!remaining)
      return rows_.erase(rows_.link_name(receiver));
    link.first = *remaining;
    rows_.put(rows_.link_name(receiver), encode(link), now() + hint_pause, !link.trouble.empty());
    if (link.trouble.empty())
      outcome_.later.hints.insert(receiver);
  }

  // -- deadlines ------------------------------------------------------------------------------------------------------

  /// The store names a row again if it stays.
  void take(const due_input& input) {
    for (const auto& name : input.content.rows) {
      auto stored = is_full() ? std::nullopt : rows_.get(name);
      if (stored && stored->deadline && *stored->deadline < now() && !postpone(name, *stored->value))
        on_due(*parse_name(name), name, *stored->value);
    }
  }

  /// Moves the deadline of a row to the end of its guard. False: it has no guard, or that has ended.
  bool postpone(const std::string& name, const bytes& value) {
    auto [content, guard] = unpack_guarded(value);
    if (!guard)
      return false;
    auto rest = guard->length;
    if (guard->partition == around_.partition)
      rest = std::min(rest, guard->until - std::chrono::floor<millis>(around_.time().steady));
    auto time = now();
    auto end = std::min(time + rest, guard->date.value_or(millis::max()));
    if (end > time)
      rows_.put(name, around_.guarded(content, rest, guard->date), end);
    return end > time;
  }

  void on_due(const row_name& parts, const std::string& name, const bytes& value) {
    auto rest = std::string_view{parts.rest};
    switch (parts.kind) {
      case row_kind::record: is_record_due_ = true; return;
      case row_kind::receipt:
        if (auto until = decoded_row<batch_receipt>(name, value).keep_until; now() <= until)
          return rows_.put(name, value, until);
        return rows_.erase(name);
      case row_kind::key: // without a guard, nothing proves the age of the key
        return unpack_guarded(value).guard ? rows_.erase(name) : retain_key(name, value);
      case row_kind::inbox: outcome_.later.checks.insert(take_id(rest).value()); return;
      case row_kind::link: return repeat_hint(name, take_id(rest).value(), decoded_row<link_row>(name, value));
      case row_kind::timer:
        if (detail::take_ordered_number(rest) == record_.incarnation)
          return fire(name, decoded_row<timer_row>(name, value));
        return rows_.erase(name);
      case row_kind::effect: return repeat_effect(name, decoded_row<effect_row>(name, value));
      case row_kind::garbage: {
        auto names = decoded_row<garbage_row>(name, value);
        if (auto next = rows_.erase_some(names.first, names.end, erased_rows_max))
          return rows_.put(name, encode(garbage_row{*next, names.end}), now());
        return rows_.erase(name);
      }
      default: return rows_.erase(name);
    }
  }

  void repeat_hint(const std::string& name, const durable_id& receiver, link_row link) {
    if (++link.pauses >= silent_hints_max && link.trouble.empty())
      link.trouble = "the partition of the receiver does not answer, or accepts no entries";
    rows_.put(name, encode(link), after_pause(hint_pause, link.pauses, seconds{30}), !link.trouble.empty());
    outcome_.later.hints.insert(receiver);
  }

  void fire(const std::string& name, timer_row timer) {
    rows_.erase(name); // first, because the handler may set it again
    auto given = run_handler(timer.message);
    if (given.code == status::unknown_fields) {
      timer.trouble = given.payload.view();
      auto pause = after_pause(seconds{1}, timer.pauses++, seconds{30});
      rows_.put(name, encode(timer), pause, true);
    } else if (given.code != status::success) {
      bury(rows_.actor(), std::move(timer.message), std::string{given.payload.view()});
    }
  }

  // -- effects --------------------------------------------------------------------------------------------------------

  /// The host skips an effect that still runs.
  void repeat_effect(const std::string& name, effect_row effect) {
    auto pause = after_pause(effect_pause, ++effect.pauses, minutes{1});
    rows_.put(name, encode(effect), pause, effect.failures != 0);
    outcome_.later.effects.insert_or_assign(name, std::move(effect));
  }

  void take(const effect_input& task) {
    const auto& input = task.content;
    auto effect = rows_.load<effect_row>(input.row);
    if (!effect || effect->id != input.id)
      return;
    outcome_.later.effects.erase(input.row);
    if (!input.trouble)
      return rows_.erase(input.row);
    auto pause = after_pause(millis{500}, effect->failures++, minutes{5});
    effect->pauses = 0;
    effect->trouble = shortened(*input.trouble);
    rows_.put(input.row, encode(*effect), pause, true);
  }

  // -- operators ------------------------------------------------------------------------------------------------------

  void take(mend_input& input) {
    const auto& [name, discards, mark] = input.content;
    auto parts = *parse_name(name);
    auto stored = rows_.get(name);
    outcome_.has_read = true;
    input.result = {};
    if (!stored || !stored->listed || parts.kind == row_kind::record || mark_of_problem(parts, *stored) != mark) {
      input.result = {status::not_found, bytes{text_of(rows_.actor())
                                               + " does not have this problem any longer; list the problems again"}};
    } else if (parts.kind == row_kind::link && discards) {
      auto rest = std::string_view{parts.rest};
      remove_letters(take_id(rest).value(), {decoded_row<link_row>(name, *stored->value).first}, UINT64_MAX, 1);
    } else if (discards) {
      outcome_.later.effects.erase(name);
      rows_.erase(name);
    } else if (parts.kind == row_kind::dead_letter) {
      auto dead = decoded_row<dead_letter>(name, *stored->value);
      rows_.erase(name);
      post(dead.receiver, std::move(dead.message));
    } else {
      rows_.put(name, *stored->value, now(), true);
    }
  }

  [[nodiscard]] std::uint64_t mark_of_problem(const row_name& parts, const row_change& stored) const {
    auto value = *stored.value;
    if (auto rest = std::string_view{parts.rest}; parts.kind == row_kind::link)
      rows_.scan_letters(take_id(rest).value(), decoded_row<link_row>(stored.name, value).first,
                         [&](const std::string&, const bytes& oldest) { return value = oldest, false; });
    return mark_of(parts.kind, value);
  }

  surroundings& around_;
  millis began_ = now();
  actor_rows rows_;
  round_outcome outcome_;
  step made_;
  actor_record record_;
  handler_turn handlers_;
  millis batches_end_ = millis::max(); ///< First deadline of the batches in the step.
  bool is_record_due_ = false;
  bool is_late_ = false;
};

template <class Row>
std::optional<Row> read_row(surroundings& around, const durable_id& actor, row_kind kind, std::string_view rest = {}) {
  std::optional<Row> found;
  around.read(hash_of(actor), [&](const key_rows& stored) {
    found = actor_rows{stored, actor}.load<Row>(name_of(kind, actor, rest));
  });
  return found;
}

} // namespace

round_outcome run_round(surroundings& around, const durable_id& actor, std::deque<actor_input>& inputs) {
  round_outcome outcome;
  around.read(hash_of(actor), [&](const key_rows& stored) {
    outcome = actor_round{around, stored, actor}.run(inputs);
  });
  return outcome;
}

std::uint64_t read_version(surroundings& around, const durable_id& actor) {
  return read_row<actor_record>(around, actor, row_kind::record).value_or(actor_record{}).version;
}

std::optional<message_mark> read_receipt(surroundings& around, const durable_id& receiver, const durable_id& sender) {
  return mark_in(read_row<inbox_receipt>(around, receiver, row_kind::inbox, id_bytes(sender)));
}

} // namespace kommander::durable
