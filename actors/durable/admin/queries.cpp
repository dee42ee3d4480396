// The store's side of an inspection.
#include "actors/durable/admin/queries.hpp"

#include <algorithm>

#include "actors/common/strings.hpp"
#include "actors/durable/admin/locks.hpp"
#include "actors/durable/schema/index_fields.hpp"
#include "actors/durable/storage/staging_rows.hpp"
#include "actors/durable/supervision/supervisor.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander {

std::string_view to_string(problem_kind x) noexcept {
  constexpr std::string_view names[] = {"dead_letter", "failing_effect", "waiting_message", "waiting_timer",
                                        "suspended_actor"};
  return static_cast<std::size_t>(x) < std::size(names) ? names[static_cast<std::size_t>(x)] : "invalid";
}

std::string_view to_string(repair_kind x) noexcept {
  constexpr std::string_view names[] = {"suspend", "resume",        "set",          "send",          "destroy",
                                        "purge",   "purge_effects", "purge_timers", "resume_cluster"};
  return static_cast<std::size_t>(x) < std::size(names) ? names[static_cast<std::size_t>(x)] : "invalid";
}

} // namespace kommander

namespace kommander::durable {

namespace {

/// Row kind for each `problem_kind`, ascending.
constexpr row_kind problem_row_kinds[] = {row_kind::dead_letter, row_kind::effect, row_kind::channel, row_kind::timer,
                                          row_kind::suspension};

/// The rows behind each counter, and whether it counts only the listed ones.
constexpr std::tuple<row_kind, bool, std::uint64_t type_counts::*> counted_rows[] = {
  {row_kind::record, true, &type_counts::actors},
  {row_kind::outbox, false, &type_counts::outbox},
  {row_kind::staged_messages, false, &type_counts::outbox}, // at least one message
  {row_kind::channel, true, &type_counts::waiting_messages},
  {row_kind::suspension, false, &type_counts::suspended},
  {row_kind::dead_letter, false, &type_counts::dead_letters},
  {row_kind::timer, false, &type_counts::timers},
  {row_kind::timer, true, &type_counts::waiting_timers},
  {row_kind::ask, true, &type_counts::asks},
  {row_kind::promise, true, &type_counts::promises},
  {row_kind::effect, false, &type_counts::effects},
  {row_kind::effect, true, &type_counts::failing_effects}};

struct inspection_reader {
  const application& app;
  const host_metrics& counters;
  const machine_query& context;
  const partition_rows& rows;

  static failure wrong_partition_error() {
    return invalid_argument("an inspection query must go to the owner of its key hash");
  }

  failure_or<bytes> operator()(const count_query& request) const {
    if (!context.keys)
      return wrong_partition_error();
    outbox_view outbox{rows, *context.keys};
    count_response found{context.keys->first, context.keys->last, outbox.counts(), type_names(app)};
    if (request.with_names) // any other caller could not list them
      count_locks(*context.keys, rows, found.rows);
    found.paused_backup_time = app.supervision->paused_backup_time();
    found.is_backup_inconsistent = found.paused_backup_time == app.supervision->salvage_time();
    auto state = read_index_state(rows, *context.keys, *context.keys);
    for (const auto& index : state.catalog.indexes) {
      auto lacks_claims = index.is_unique && !has_all_claims(index, state, app.supervision->salvage_time());
      found.indexes.push_back({.type = index.type,
                               .name = index.name,
                               .entries = count_of(found.rows, row_kind::index_entry, index),
                               .is_ready = !state.backfills.contains(index.id) && !lacks_claims,
                               .fields = declared_fields(index),
                               .is_unique = index.is_unique,
                               .duplicates = count_of(found.rows, row_kind::duplicate, index)});
    }
    auto scanned = counters.backlog_of(context.partition);
    if (scanned)
      found.due_timers = scanned->due_timers;
    if (scanned && request.with_names)
      for (const auto& [group, oldest] : scanned->oldest_waits)
        (group.first == row_kind::ask ? found.oldest_asks : found.oldest_promises).emplace(group.second, oldest);
    return encode(found);
  }

  failure_or<bytes> operator()(const index_query& request) const {
    if (!context.keys || !context.keys->contains(request.first_hash) || request.last_hash < request.first_hash)
      return wrong_partition_error();
    if (request.actors.size() > actor_patterns_max)
      return invalid_argument("the index query has too many actor patterns");
    // Until its release is confirmed, the node may not know of a salvage.
    if (auto blocker = request.source != index_source::entries ? app.release->blocker() : std::nullopt)
      return failure{status::no_worker, "the leader serves no unique keys, because " + blocker->message};
    auto found = serve_index_query(request, *context.keys, rows, app.supervision->salvage_time());
    return found ? failure_or<bytes>{encode(*found)} : found.error();
  }

  std::vector<std::string> declared_fields(const index_definition& index) const {
    std::vector<std::string> names;
    if (const auto* type = app.find(index.type))
      for (const auto* declared : type->indexes)
        if (declared->name == index.name)
          for (auto& field : resolve_fields(*declared))
            names.push_back(std::move(field.name));
    return names;
  }

  failure_or<bytes> operator()(const states_query& request) const {
    if (!context.keys || !context.keys->contains(request.first_hash))
      return wrong_partition_error();
    if (request.names.size() > inspection_page_max)
      return invalid_argument("the inspection query has too many names");
    if (auto blocker = app.release->blocker())
      return failure{status::no_worker, "the leader shows no state, because " + blocker->message};
    const auto* type = app.find(request.type);
    if (type == nullptr)
      return unknown_type_error(request.type, type_names(app));
    states_response found{context.keys->last};
    for (const auto& name : request.names) {
      auto hash = hash_of({request.type, name});
      if (hash < request.first_hash || hash > found.last_hash)
        continue;
      if (auto summary = read_summary(*type, rows.of(request_key::of_hash(hash)), name))
        found.actors.push_back(*std::move(summary));
    }
    return encode(found);
  }

  failure_or<bytes> operator()(const index_check_query& request) const {
    if (!context.keys || !context.keys->contains(request.first_hash) || request.last_hash < request.first_hash)
      return wrong_partition_error();
    return encode(serve_index_check(app, request, *context.keys, rows));
  }

  [[nodiscard]] types_response types() const {
    types_response found;
    for (const auto& type : app.types)
      found.try_emplace(type.name);
    for (auto view = app.supervision->suspended_types(); const auto& [type, each] : view->types)
      found[type] = each.reasons;
    return found;
  }

  failure_or<bytes> operator()(const types_query&) const {
    return encode(types());
  }

  failure_or<bytes> operator()(const redacted_types_query&) const {
    auto found = types();
    redact_reasons(found);
    return encode(found);
  }

  failure_or<bytes> operator()(const actor_query&) const {
    return invalid_argument(
      "the query is from Kommander 0.9, whose clients this node does not serve; upgrade the client");
  }

  failure_or<bytes> operator()(const show_actor& request) const {
    const auto& actor = request.actor;
    if (!context.keys || !context.keys->contains(hash_of(actor)))
      return wrong_partition_error();
    if (auto error = check_name("the name of an actor", actor.name))
      return *error;
    if (auto blocker = app.release->blocker())
      return failure{status::no_worker, "the leader shows no state, because " + blocker->message};
    outbox_view outbox{rows, *context.keys};
    rows_with_staged own_rows{rows.of(request_key::of_hash(hash_of(actor))), outbox.staged()};
    auto found = read_actor_view(app, own_rows, request);
    return found ? failure_or<bytes>{encode(*found)} : found.error();
  }

  failure_or<bytes> operator()(const list_query& request) const {
    if (!context.keys || !context.keys->contains(request.first_hash) || request.last_hash < request.first_hash)
      return wrong_partition_error();
    if (request.prefixes.size() > listing_prefixes_max * actor_patterns_max)
      return invalid_argument("the inspection query has too many prefixes");
    if (asks_for_locks(request))
      return encode(list_locks(request, *context.keys, rows));
    list_response found{.last_hash = std::min(request.last_hash, context.keys->last), .types = type_names(app)};
    auto limit = std::clamp<std::size_t>(request.limit, 1, inspection_page_max);
    std::size_t size = 0, scanned = 0;
    std::vector<row> collected; // parsed afterwards, since a channel's oldest message needs a scan of its own
    auto collect = [&](const row& each) {
      found.is_full = collected.size() >= limit;
      if (found.is_full || scanned >= scanned_bytes_max) {
        found.rest = each.name;
        return false;
      }
      scanned += each.value.size();
      collected.push_back(each);
      return true;
    };
    for (auto prefix = request.prefixes.begin(); prefix != request.prefixes.end() && !found.rest; ++prefix) {
      auto rest = rows.list({*prefix, request.first, request.end}, {request.first_hash, found.last_hash}, collect);
      if (!found.rest)
        found.rest = std::move(rest);
    }
    scanned = 0;
    for (const auto& each : collected) {
      if (size >= inspection_page_bytes || scanned >= scanned_bytes_max) {
        found.rest = each.name;
        found.is_full = size >= inspection_page_bytes;
        break;
      }
      size += size_in_page(found.rows.emplace_back(listed_row{each.name, parse_problem(each, scanned)}));
    }
    return encode(found);
  }

  /// Adds the size of any other rows it reads to `scanned`.
  std::optional<actor_problem> parse_problem(const row& stored, std::size_t& scanned) const {
    auto name = parse_name(stored.name);
    const auto* kind = name ? std::ranges::find(problem_row_kinds, name->kind) : std::end(problem_row_kinds);
    if (kind == std::end(problem_row_kinds))
      return std::nullopt;
    auto item = describe_problem(app, rows.of(request_key::of_hash(hash_of(name->actor))), stored, scanned);
    return actor_problem{.id = item.problem,
                         .kind = static_cast<problem_kind>(kind - problem_row_kinds),
                         .actor = name->actor,
                         .receiver = item.peer.value_or(name->actor),
                         .message = item.message,
                         .content = item.content,
                         .reason = item.error,
                         .attempts = item.attempts,
                         .time = item.time};
  }
};

std::string describe_repair(const repair_actor& x) {
  auto option = [](const char* name, const std::string& text) { return text.empty() ? text : name + text; };
  return "request to repair: " + std::string{to_string(x.kind)} + " " + describe_actor(x.actor)
         + (x.force ? ", forced" : "") + option(", message ", x.message)
         + option(", version ", x.version ? std::to_string(*x.version) : "")
         + option(", receiver ", x.receiver ? describe_actor(*x.receiver) : "") + option(", reason: ", x.reason);
}

} // namespace

bytes serve_inspection(const application& app, const host_metrics& counters, const bytes& payload,
                       const machine_query& context, const partition_rows& rows) {
  auto request = decode<inspection_query>(payload);
  auto found = request ? std::visit(inspection_reader{app, counters, context, rows}, *request)
                       : failure{request.error().code, "the leader cannot read the query: " + request.error().message};
  return encode(actor_response::of(found));
}

std::uint64_t fingerprint_of(row_kind kind, const bytes& value) {
  if (kind == row_kind::channel)
    if (auto oldest = decode<envelope>(value))
      return oldest->position.id;
  if (kind == row_kind::effect)
    if (auto effect = decode<effect_row>(value))
      return hash64(effect->id);
  if (kind == row_kind::timer)
    if (auto timer = decode<timer_row>(unpack_guarded(value).content)) {
      auto phase = timer->period.count() > 0 ? timer->due % timer->period : timer->due; // the same for all its ticks
      return hash64(encode(timer_row{timer->message, phase}).view());
    }
  return hash64(value.view());
}

std::string audit_message(const worker_request& request) {
  // The first byte is the alternative. Ordinary traffic is not decoded, and a host rejects a repair in a bundle.
  static const std::string ordinary{encode(host_task{request_batch{}}).view().front(),
                                    encode(host_task{bundle{}}).view().front()};
  if (request.name != host_name || request.payload.view().substr(0, 1).find_first_of(ordinary) == 0)
    return {};
  auto task = decode<host_task>(request.payload);
  if (const auto* repair = task ? std::get_if<repair_actor>(&*task) : nullptr)
    return describe_repair(*repair);
  if (const auto* cause = task ? std::get_if<incident>(&*task) : nullptr)
    return describe_repair({cause->actor, repair_kind::suspend, cause->reason});
  const auto* resolution = task ? std::get_if<resolve_request>(&*task) : nullptr;
  auto name = resolution != nullptr ? parse_name(resolution->row) : std::nullopt;
  if (!name)
    return {};
  return (resolution->discard ? "request to delete a problem of " : "request to retry a problem of ")
         + describe_actor(name->actor) + ": " + problem_id_of(resolution->row, resolution->fingerprint);
}

std::size_t size_in_page(const listed_row& listed) {
  const auto& problem = listed.problem;
  return listed.name.size() + (problem ? 2 * problem->id.size() + problem->content.size() + problem->reason.size() : 0);
}

row_kind row_kind_of(problem_kind kind) {
  return problem_row_kinds[static_cast<std::size_t>(kind)];
}

std::string problem_id_of(const std::string& row, std::uint64_t fingerprint) {
  return to_hex(row + encode_number(fingerprint));
}

failure_or<resolve_request> parse_problem_id(std::string_view what, std::string_view id) {
  constexpr std::size_t fingerprint_bytes = 8;
  auto error =
    invalid_argument(std::string{what} + " \"" + std::string{id.substr(0, 64)} + (id.size() > 64 ? "..." : "")
                     + "\" names no problem: copy the whole value from the list of problems");
  auto content = id.size() <= 2 * row_name_bytes_max ? from_hex(id) : std::nullopt;
  if (!content || content->size() <= fingerprint_bytes)
    return error;
  resolve_request resolution;
  resolution.row = content->substr(0, content->size() - fingerprint_bytes);
  auto fingerprint = std::string_view{*content}.substr(resolution.row.size());
  resolution.fingerprint = detail::take_ordered_number(fingerprint);
  auto name = parse_name(resolution.row);
  if (!name || !std::ranges::contains(problem_row_kinds, name->kind))
    return error;
  return resolution;
}

failure unknown_type_error(const std::string& type, const std::vector<std::string>& known) {
  return invalid_argument("the leader knows no durable actors of the type \"" + type.substr(0, durable_name_bytes_max)
                          + "\": use one of " + join_with(known, ", ") + ", or upgrade the application on all nodes");
}

std::map<std::string, type_counts> counts_by_type(const row_counts& rows, const std::vector<std::string>& known) {
  std::map<std::string, type_counts> all;
  for (const auto& type : known)
    all[type].type = type;
  for (const auto& [group, number] : rows) {
    if (group.size() < 2 || number == 0)
      continue;
    for (auto [kind, is_listed_only, counter] : counted_rows)
      if (group[0] == static_cast<char>(kind) && (group[1] == '!' || !is_listed_only))
        all.try_emplace(group.substr(2), type_counts{group.substr(2)}).first->second.*counter += number;
  }
  return all;
}

std::uint64_t count_of(const row_counts& rows, row_kind kind, const index_definition& index) {
  auto found = rows.find(group_of_index(kind, index.type, index.id));
  return found != rows.end() ? found->second : 0;
}

std::vector<std::string> type_names(const application& app) {
  std::vector<std::string> names;
  for (const auto& type : app.types)
    names.push_back(type.name);
  return names;
}

} // namespace kommander::durable
