// The store's side of an inspection.
#include "actors/durable/questions.hpp"

#include <algorithm>

namespace kommander {

std::string_view to_string(problem_kind x) noexcept {
  constexpr std::string_view names[] = {"dead_letter", "failing_effect", "waiting_message", "waiting_timer"};
  return static_cast<std::size_t>(x) < std::size(names) ? names[static_cast<std::size_t>(x)] : "invalid";
}

} // namespace kommander

namespace kommander::durable {

namespace {

constexpr std::string_view id_digits = "0123456789abcdef";

/// Row of each `problem_kind`, ascending.
constexpr row_kind problem_rows[] = {row_kind::dead_letter, row_kind::effect, row_kind::link, row_kind::timer};

/// Maximum size of `actor_problem::content`.
constexpr std::size_t shown_bytes_max = std::size_t{64} << 10;

/// A walk reads whole values. It ends after this size, so that the partition's entries do not wait for it.
constexpr std::size_t walked_bytes_max = std::size_t{8} << 20;

using json_maker = failure_or<std::string> (*)(const bytes&);

/// The constructors of the application's types run here, and may throw.
failure_or<std::string> guarded_json(json_maker make, const bytes& data) {
  try {
    return make(data);
  } catch (const std::exception& e) {
    return failure{status::errored,
                   "the application has thrown: " + std::string{std::string_view{e.what()}.substr(0, 1024)}};
  } catch (...) {
    return failure{status::errored, "the application has thrown an exception that is not a std::exception"};
  }
}

struct inspection_reader {
  const application& code;
  const machine_query& asked;
  const partition_rows& rows;

  static failure wrong_key() {
    return invalid_argument("this question about durable actors needs the owner of its key hash");
  }

  failure_or<bytes> operator()(const read_counts&) const {
    if (!asked.keys)
      return wrong_key();
    return encode(counted_part{asked.keys->first, asked.keys->last, rows.counts(), type_names(code)});
  }

  failure_or<bytes> operator()(const read_actor& wanted) const {
    const auto& actor = wanted.actor;
    if (!asked.keys || !asked.keys->contains(hash_of(actor)))
      return wrong_key();
    if (auto wrong = check_name("the name of an actor", actor.name))
      return *wrong;
    const auto* type = code.find(actor.type);
    if (type == nullptr)
      return unknown_type_error(actor.type, type_names(code));
    const auto& own = rows.of(request_key::of_hash(hash_of(actor)));
    auto stored = own.get(name_of(row_kind::record, actor));
    auto record = stored ? decode<actor_record>(stored->value) : actor_record{};
    if (record && !record->state)
      return failure{status::not_found,
                     text_of(actor) + " does not exist: no message has changed it, or it has destroyed itself"};
    auto state = record ? guarded_json(type->json, *record->state) : record.error();
    if (!state)
      return failure{state.error().code,
                     "the leader cannot show the state of " + text_of(actor) + ": " + state.error().message};
    actor_details found{std::move(state).value(), record->state->size(), record->outbox_messages};
    std::size_t walked = 0;
    own.scan({name_of(row_kind::timer, actor, number_bytes(record->incarnation))}, [&](const row& each) {
      return ++found.timers < inspection_page_max && (walked += each.value.size()) < walked_bytes_max;
    });
    return encode(found);
  }

  failure_or<bytes> operator()(const read_listed& wanted) const {
    if (!asked.keys || !asked.keys->contains(wanted.first_hash) || wanted.last_hash < wanted.first_hash)
      return wrong_key();
    if (wanted.prefixes.size() > listing_prefixes_max * actor_patterns_max)
      return invalid_argument("this question about durable actors has too many prefixes");
    listed_part found{.last_hash = std::min(wanted.last_hash, asked.keys->last), .types = type_names(code)};
    auto limit = std::clamp<std::size_t>(wanted.limit, 1, inspection_page_max);
    std::size_t size = 0, walked = 0;
    std::vector<row> taken; // a visitor only walks: the oldest message of a link needs a walk of its own
    auto take = [&](const row& each) {
      found.is_full = taken.size() >= limit;
      if (found.is_full || walked >= walked_bytes_max) {
        found.rest = each.name;
        return false;
      }
      walked += each.value.size();
      taken.push_back(each);
      return true;
    };
    for (auto prefix = wanted.prefixes.begin(); prefix != wanted.prefixes.end() && !found.rest; ++prefix) {
      auto rest = rows.list({*prefix, wanted.first, wanted.end}, {wanted.first_hash, found.last_hash}, take);
      if (!found.rest)
        found.rest = std::move(rest);
    }
    walked = 0;
    for (const auto& each : taken) {
      if (size >= inspection_page_bytes || walked >= walked_bytes_max) {
        found.rest = each.name;
        found.is_full = size >= inspection_page_bytes;
        break;
      }
      size += size_in_page(found.rows.emplace_back(listed_row{each.name, problem_in(each, walked)}));
    }
    return encode(found);
  }

  /// Adds the size of the further rows that it reads to `walked`.
  std::optional<actor_problem> problem_in(const row& stored, std::size_t& walked) const {
    auto name = parse_name(stored.name);
    const auto* kind = name ? std::ranges::find(problem_rows, name->kind) : std::end(problem_rows);
    if (kind == std::end(problem_rows))
      return std::nullopt;
    actor_problem found;
    found.kind = static_cast<problem_kind>(kind - problem_rows);
    found.actor = found.receiver = name->actor;
    auto marked = stored.value;
    auto read = [&]<class Row>(const bytes& value, std::type_identity<Row>) {
      auto content = decode<Row>(value);
      if (!content)
        found.reason = "the leader cannot read the row: " + content.error().message;
      return content ? std::optional{std::move(content).value()} : std::nullopt;
    };
    auto describe = [&](const packed& message, std::string reason, std::uint64_t attempts, millis time) {
      found.message = message.type;
      found.reason = std::move(reason);
      found.attempts = attempts;
      found.time = time;
      found.content = shown(found, message);
    };
    if (*kind == row_kind::dead_letter) {
      if (auto dead = read(stored.value, std::type_identity<dead_letter>{})) {
        found.receiver = dead->receiver;
        describe(dead->message, dead->reason, 0, dead->time);
      }
    } else if (*kind == row_kind::effect) {
      if (auto effect = read(stored.value, std::type_identity<effect_row>{}))
        describe(effect->effect, effect->trouble, effect->failures, effect->time);
    } else if (*kind == row_kind::timer) {
      if (auto timer = read(stored.value, std::type_identity<timer_row>{}))
        describe(timer->message, timer->trouble, timer->pauses, timer->due);
    } else if (auto link = read(stored.value, std::type_identity<link_row>{})) {
      std::string_view rest = name->rest;
      found.receiver = take_id(rest).value_or(durable_id{});
      marked = oldest_letter(*name, link->first);
      walked += marked.size();
      if (auto oldest = read(marked, std::type_identity<letter>{}))
        describe(oldest->message, link->trouble, link->pauses, {});
    }
    found.id = problem_id_of(stored.name, mark_of(*kind, marked));
    return found;
  }

  bytes oldest_letter(const row_name& link, std::uint64_t first) const {
    bytes found;
    auto prefix = name_of(row_kind::outbox, link.actor, link.rest);
    rows.of(request_key::of_hash(hash_of(link.actor)))
      .scan({prefix, prefix + number_bytes(first)}, [&](const row& each) {
        found = each.value;
        return false;
      });
    return found;
  }

  json_maker maker_of(const actor_problem& problem) const {
    if (problem.kind == problem_kind::failing_effect) {
      auto known = code.effect_views.find(problem.message);
      return known != code.effect_views.end() ? known->second : nullptr;
    }
    for (const auto* actor : {&problem.receiver, &problem.actor}) // only the sender of a rejection may know its message
      if (const auto* type = code.find(actor->type))
        if (const auto* handler = type->find(problem.message))
          return handler->json;
    return nullptr;
  }

  std::string shown(const actor_problem& problem, const packed& message) const {
    auto make = maker_of(problem);
    if (make == nullptr || message.payload.size() > shown_bytes_max)
      return {};
    auto text = guarded_json(make, message.payload);
    return text && text->size() <= shown_bytes_max ? std::move(text).value() : std::string{};
  }
};

} // namespace

bytes answer_inspection(const application& code, const bytes& question, const machine_query& asked,
                        const partition_rows& rows) {
  auto wanted = decode<inspection_question>(question);
  auto found = wanted ? std::visit(inspection_reader{code, asked, rows}, *wanted)
                      : failure{wanted.error().code, "the leader cannot read the question: " + wanted.error().message};
  return encode(found ? answer{status::success, *found} : answer{found.error().code, bytes{found.error().message}});
}

std::uint64_t mark_of(row_kind kind, const bytes& value) {
  if (kind == row_kind::link)
    if (auto oldest = decode<letter>(value))
      return oldest->mark.id;
  if (kind == row_kind::effect)
    if (auto effect = decode<effect_row>(value))
      return hash64(effect->id);
  if (kind == row_kind::timer)
    if (auto timer = decode<timer_row>(value))
      return hash64(encode(timer_row{timer->message, timer->due}).view());
  return hash64(value.view());
}

std::string audit_text_of_task(const worker_request& request) {
  if (request.name != host_name || request.payload.size() > 2 * row_name_bytes_max) // spares large batches the decoding
    return {};
  auto task = decode<host_task>(request.payload);
  const auto* order = task ? std::get_if<mend>(&*task) : nullptr;
  auto name = order != nullptr ? parse_name(order->row) : std::nullopt;
  if (!name)
    return {};
  return (order->discards ? "order to delete a problem of " : "order to retry a problem of ") + text_of(name->actor)
         + ": " + problem_id_of(order->row, order->mark);
}

std::size_t size_in_page(const listed_row& listed) {
  const auto& problem = listed.problem;
  return listed.name.size() + (problem ? 2 * problem->id.size() + problem->content.size() + problem->reason.size() : 0);
}

row_kind row_kind_of(problem_kind kind) {
  return problem_rows[static_cast<std::size_t>(kind)];
}

std::string problem_id_of(const std::string& row, std::uint64_t mark) {
  std::string id;
  for (auto each : row + number_bytes(mark))
    id += {id_digits[static_cast<unsigned char>(each) >> 4], id_digits[static_cast<unsigned char>(each) & 15]};
  return id;
}

failure_or<mend> parse_problem_id(std::string_view what, std::string_view id) {
  constexpr std::size_t mark_digits = 16;
  auto wrong =
    invalid_argument(std::string{what} + " \"" + std::string{id.substr(0, 64)} + (id.size() > 64 ? "..." : "")
                     + "\" names no problem: copy the whole value from the list of problems");
  if (id.size() % 2 != 0 || id.size() <= mark_digits || id.size() > 2 * row_name_bytes_max
      || id.find_first_not_of(id_digits) != std::string_view::npos)
    return wrong;
  mend order;
  for (std::size_t i = 0; i + mark_digits < id.size(); i += 2)
    order.row += static_cast<char>(id_digits.find(id[i]) << 4 | id_digits.find(id[i + 1]));
  for (auto digit : id.substr(id.size() - mark_digits))
    order.mark = order.mark << 4 | id_digits.find(digit);
  auto name = parse_name(order.row);
  if (!name || std::ranges::count(problem_rows, name->kind) == 0)
    return wrong;
  return order;
}

failure unknown_type_error(const std::string& type, const std::vector<std::string>& known) {
  std::string names;
  for (const auto& each : known)
    names += (names.empty() ? "" : ", ") + each;
  return invalid_argument("the leader knows no durable actors of the type \"" + type.substr(0, durable_name_bytes_max)
                          + "\": use one of " + names + ", or upgrade the application on all nodes");
}

std::map<std::string, type_counts> counts_by_type(const row_counts& rows, const std::vector<std::string>& known) {
  std::map<std::string, type_counts> all;
  for (const auto& type : known)
    all[type].type = type;
  for (const auto& [group, number] : rows) {
    if (group.size() < 2 || number == 0)
      continue;
    auto add = [&, type = group.substr(2), more = number](std::uint64_t type_counts::*which, bool counts = true) {
      if (counts)
        all.try_emplace(type, type_counts{type}).first->second.*which += more;
    };
    auto is_listed = group[1] == '!';
    switch (static_cast<row_kind>(group[0])) {
      case row_kind::record: add(&type_counts::actors, is_listed); break;
      case row_kind::outbox: add(&type_counts::outbox); break;
      case row_kind::link: add(&type_counts::waiting_messages, is_listed); break;
      case row_kind::dead_letter: add(&type_counts::dead_letters); break;
      case row_kind::timer:
        add(&type_counts::timers);
        add(&type_counts::waiting_timers, is_listed);
        break;
      case row_kind::effect:
        add(&type_counts::effects);
        add(&type_counts::failing_effects, is_listed);
        break;
      default: break;
    }
  }
  return all;
}

std::vector<std::string> type_names(const application& code) {
  std::vector<std::string> names;
  for (const auto& type : code.types)
    names.push_back(type.name);
  return names;
}

} // namespace kommander::durable
