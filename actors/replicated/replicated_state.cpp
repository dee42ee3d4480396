#include "actors/replicated/replicated_state.hpp"

#include <algorithm>

#include "actors/replicated/map_fields.hpp"
#include "actors/replicated/restored_part.hpp"
#include "actors/replicated/version_raise.hpp"

namespace kommander {

namespace {

/// Limit on sessions and results in a split or merge. They share the last part's 5 MiB with decisions and data.
constexpr std::size_t moved_sessions_bytes_max = std::size_t{3} << 20;

/// Returns the response to a request that is not applied.
entry_outcome rejection(const entry& committed, const session_table::lookup_result& known,
                        std::uint64_t first_sequence) {
  auto remedy = "begin a new session with the time in microseconds since 1970, now " + std::to_string(first_sequence);
  switch (known.what) {
    case session_table::request_state::done:
      return {status::success,
              known.first.ticket,
              known.first.index,
              {},
              0,
              committed.kind == entry_kind::command ? std::optional{committed.origin} : std::nullopt};
    case session_table::request_state::reused:
      return {status::key_conflict, {}, {}, reused_sequence_error(committed.origin.sequence, known.first.index)};
    case session_table::request_state::table_full:
      return {
        status::proposal_queue_full,
        {},
        {},
        "the partition has " + std::to_string(counted_sessions_max)
          + " sessions that began with sequence 1, the maximum; each ends an hour after its last request. Wait, or "
          + remedy};
    default:
      return {status::session_expired,
              {},
              {},
              "nothing is known of request " + std::to_string(committed.origin.sequence) + " of client "
                + to_string(committed.origin.client) + ": an open session remembers the last "
                + std::to_string(session_table::results_max) + "; " + remedy,
              first_sequence};
  }
}

/// Returns the source's log time from the output of `encode_for_key_move`, or 0 if `library` is empty.
std::uint64_t source_log_time(const bytes& library) {
  std::uint64_t milliseconds = 0;
  byte_reader{library}.formatted(milliseconds);
  return std::min(milliseconds, hlc_timestamp::milliseconds_max);
}

result_table::is_needed needed_by(const session_table& sessions, const ticket_table& tickets) {
  return [&](const hlc_timestamp& ticket, const entry_origin& origin) {
    return origin.client ? sessions.remembers(origin, ticket) : tickets.find_decided(ticket) != nullptr;
  };
}

} // namespace

std::string reused_sequence_error(std::uint64_t sequence, log_index first) {
  return "this client has already used sequence " + std::to_string(sequence)
         + " for a different proposal, which is committed at index " + to_string(first)
         + ". Give each new proposal a higher sequence, and retry with the same type, key and payloads";
}

void replicated_state::advance_time(const entry& committed) noexcept {
  log_time_ms_ = std::max(log_time_ms_, committed.time.milliseconds());
  sessions_.advance(committed.steady_time);
}

bool replicated_state::try_commit_sessionless(const entry& committed) noexcept {
  if (committed.kind != entry_kind::command || committed.origin.client)
    return false;
  last_delivered_ = index_ = committed.index;
  advance_time(committed);
  return true;
}

replicated_state::effect replicated_state::commit(entry committed) {
  if (try_commit_sessionless(committed))
    return {std::move(committed), std::nullopt};
  index_ = committed.index;
  advance_time(committed);
  auto known = committed.origin.client ? std::optional{sessions_.commit(committed, log_time_ms_)} : std::nullopt;
  committed.origin.fingerprint = 0; // only the session stores it
  auto is_fresh = !known || known->what == session_table::request_state::fresh;
  auto result = is_fresh ? commit_by_entry_kind(std::move(committed))
                         : effect{{}, rejection(committed, *known, sessions_.first_sequence(log_time_ms_))};
  if (result.deliver)
    last_delivered_ = index_;
  return result;
}

replicated_state::effect replicated_state::commit_by_entry_kind(entry&& committed) {
  switch (committed.kind) {
    case entry_kind::command:
      results_.expect(committed.time, committed.origin);
      return {std::move(committed), std::nullopt};
    case entry_kind::prepared: tickets_.commit(committed); return {};
    case entry_kind::decision: return commit_decision(committed);
    case entry_kind::checkpoint: checkpoint_ = committed.index; return {};
    case entry_kind::control: return commit_control(std::move(committed));
    case entry_kind::noop:
      if (committed.type == close_session_type)
        sessions_.close(committed.origin.client);
      else if (committed.origin.client) // a skipped entry in a restored log, which never gets a result
        results_.expect(committed.time, committed.origin);
      return {};
    default: return {};
  }
}

const char* replicated_state::broken_invariant() const noexcept {
  if (std::max(last_delivered_, checkpoint_) > index_)
    return "the replicated state has moved back in the log";
  if (tickets_.open().empty() != (tickets_.open_bytes() == 0))
    return "the undecided proposals differ from their accounted size";
  const auto* broken = sessions_.broken_invariant();
  return broken != nullptr ? broken : ownership_.broken_invariant();
}

// -- results --------------------------------------------------------------------------------------------------------

void replicated_state::record_result(const hlc_timestamp& ticket, const payload_result* result) {
  results_.record_result(ticket, result);
  if (results_.needs_trim()) // leave headroom, so that the next results do not trigger another pass
    results_.trim(needed_by(sessions_, tickets_), results_.weight() > result_table::bytes_max
                                                    ? result_table::bytes_max / 4 * 3
                                                    : result_table::bytes_max);
}

void replicated_state::trim_results() {
  results_.trim(needed_by(sessions_, tickets_), result_table::bytes_max);
}

void replicated_state::explain(const entry_origin& origin, propose_result& result) const {
  if (const auto* record = results_.find(result.ticket))
    record->explain(result);
  else if (!needed_by(sessions_, tickets_)(result.ticket, origin)) // evicted by later requests
    proposal_record{.is_lost = true}.explain(result);
}

bytes replicated_state::with_results(const bytes& earlier) const {
  auto state = decode(earlier);
  if (!state || state->results_.size() == 0)
    return earlier;
  state->results_.fill_missing_results(results_, needed_by(sessions_, tickets_));
  return state->encode();
}

// -- control entries ------------------------------------------------------------------------------------------------

replicated_state::effect replicated_state::commit_control(entry&& committed) {
  if (is_restored_part(committed.payload))
    return {std::move(committed), std::nullopt};
  if (auto raise = decode_version_raise(committed.payload)) {
    if (can_raise_version(raise->version))
      machine_version_ = raise->version;
    return {};
  }
  auto malformed = entry_outcome{status::invalid_argument, {}, {}, "the entry cannot be read"};
  if (!is_system_partition_) {
    auto change = decode_ownership_change(committed.payload);
    return change ? commit_ownership(std::move(committed), *change) : effect{std::nullopt, std::move(malformed)};
  }
  auto command = decode_map_command(committed.payload);
  if (!command)
    return {std::nullopt, std::move(malformed)};
  auto found = map_.apply(committed.index, *command);
  auto is_other_operation = found.operation && found.operation.value() != committed.index.value();
  if (found.code == status::success && found.changed && !is_other_operation)
    return {};
  // If an operation already exists, the proposer receives its id.
  return {std::nullopt, entry_outcome{found.code, {}, log_index{found.operation.value()}, std::move(found.reason)}};
}

replicated_state::effect replicated_state::commit_ownership(entry&& committed, const ownership_change& change) {
  auto previous_range = ownership_.owns();
  auto found = ownership_.commit(change);
  if (found.code != status::success)
    return {std::nullopt, entry_outcome{found.code, {}, {}, std::move(found.reason)}};
  if (!found.is_new)
    return {};
  machine_version_ = std::max(machine_version_, change.machine_version);
  log_time_ms_ = std::max(log_time_ms_, source_log_time(change.library));
  auto source_last_index = import_library_state(found.library);
  if (change.step == ownership_step::activate || change.step == ownership_step::release)
    moves_.add({index_, change.what, previous_range, source_last_index});
  if (change.step == ownership_step::activate && change.without_data && found.library.empty()) // moved by release 0.10
    sessions_.reject_earlier_requests(log_time_ms_);
  auto has_moved = change.step == ownership_step::release;
  auto deletes_data = has_moved || change.step == ownership_step::discard;
  if (has_moved)
    tickets_.drop(change.what);
  if ((change.step == ownership_step::import || deletes_data) && !change.without_data)
    return {std::move(committed), std::nullopt};
  return {};
}

std::optional<served_keys> replicated_state::readable(partition_id self, log_index applied) const noexcept {
  auto keys = ownership_.served();
  for (const auto* move = moves_.from(applied + 1); keys && move != nullptr; move = moves_.from(move->index + 1)) {
    if (move->what.target != self)
      continue;
    if (!move->what.all || (keys->range && !keys->range->overlaps(move->previous_range))) // a split, or nothing is left
      return std::nullopt;
    if (auto& range = keys->range)
      range = {std::max(range->first, move->previous_range.first), std::min(range->last, move->previous_range.last)};
  }
  return keys;
}

void replicated_state::begin_restored_log(log_index index) noexcept {
  index_ = index;
  last_delivered_ = {};
  checkpoint_ = checkpoint_ ? index : log_index{};
  missing_up_to_ = missing_up_to_ ? index : log_index{};
}

bytes replicated_state::encode_for_key_move(const moving_state& what) const {
  std::string result;
  auto tickets = tickets_.moving(what);
  session_table sessions;
  result_table results;
  for (auto with_results = session_table::moved_result_sessions_max;; with_results /= 2) {
    sessions = sessions_.copy_for_key_move(with_results);
    results = results_;
    results.trim(needed_by(sessions, tickets), result_table::moved_result_bytes_max);
    std::string both;
    byte_writer{both}.formatted(sessions, results);
    if (both.size() <= moved_sessions_bytes_max || with_results == 1)
      break;
  }
  byte_writer{result}.formatted(log_time_ms_, sessions, tickets, results, std::max(last_change(), log_index{1}));
  return bytes{std::move(result)};
}

/// Returns the source's `last_change`, or 0 if unknown. Malformed input is ignored: the application data is complete,
/// and only the client sessions are lost.
log_index replicated_state::import_library_state(const bytes& library) {
  if (library.empty())
    return {};
  byte_reader in{library};
  session_table sessions;
  ticket_table tickets;
  result_table results;
  std::uint64_t milliseconds = 0;
  log_index source_last_index;
  in.formatted(milliseconds, sessions, tickets, results, source_last_index);
  if (!in.complete())
    return {};
  tickets.rebase_deadlines(sessions.steady_time(), steady_time());
  results.fill_missing_results(results_,
                               needed_by(sessions_, tickets_)); // both know the requests from before an earlier split
  results_.fill_missing_results(results, needed_by(sessions, tickets));
  results_.add(results);
  sessions_.add(sessions);
  tickets_.add(tickets);
  last_import_index_ = index_;
  return source_last_index;
}

replicated_state::effect replicated_state::commit_decision(const entry& committed) {
  auto decision = decode_decision(committed.payload);
  if (!decision)
    return {std::nullopt, entry_outcome{status::errored, {}, {}, "the decision cannot be read"}};
  auto ticket = to_string(decision->ticket);
  const auto* open = tickets_.find_undecided(decision->ticket);
  if (open != nullptr && ownership_.is_fenced(open->key_hash))
    return {std::nullopt,
            entry_outcome{status::partition_moved,
                          {},
                          {},
                          "proposal " + ticket + " is moving to partition " + to_string(ownership_.fence()->target)}};
  auto key_hash = open != nullptr ? open->key_hash : any_key;
  auto found = tickets_.commit(committed, *decision);
  using effect_of = ticket_table::effect;
  switch (found.what) {
    case effect_of::conflict:
      return {std::nullopt, entry_outcome{status::errored, decision->ticket, found.index,
                                          "proposal " + ticket + " was "
                                            + (decision->what == verdict::commit ? "rolled back" : "committed")
                                            + " at index " + to_string(found.index)}};
    case effect_of::moved:
      return {std::nullopt, entry_outcome{status::partition_moved,
                                          {},
                                          {},
                                          "proposal " + ticket + " has moved to partition "
                                            + to_string(tickets_.find_moved(decision->ticket))}};
    case effect_of::wrong_owner:
      return {std::nullopt, entry_outcome{status::unauthorized, {}, {}, wrong_owner_error(decision->ticket)}};
    case effect_of::unknown:
      return {
        std::nullopt,
        entry_outcome{status::proposal_not_found, decision->ticket, {}, "there is no undecided proposal " + ticket}};
    default: break;
  }
  effect result{std::nullopt, entry_outcome{status::success, decision->ticket, found.index, {}}};
  if (decision->what == verdict::commit)
    result.outcome->result_of = entry_origin{};
  if (auto& part = found.deliver) {
    results_.expect(decision->ticket, {});
    result.deliver =
      entry{committed.index,          committed.term, decision->ticket, entry_kind::command,  std::move(part->type),
            std::move(part->payload), part->origin,   key_hash,         committed.steady_time};
  }
  return result;
}

template <class Codec>
void replicated_state::serialize(Codec& codec) {
  codec(is_system_partition_, index_, last_delivered_, last_import_index_, checkpoint_, missing_up_to_, log_time_ms_,
        sessions_, tickets_);
  if (is_system_partition_)
    codec(map_);
  else
    codec(ownership_, machine_version_, moves_);
}

bytes replicated_state::encode() const {
  std::string result;
  byte_writer out{result};
  out.formatted_by([&] {
    const_cast<replicated_state*>(this)->serialize(out); // encoding does not mutate
    out(results_);
  });
  if (!applied_record_.empty())
    out(applied_record_);
  return bytes{std::move(result)};
}

bytes replicated_state::with_applied_record(const bytes& state, const bytes& record) {
  std::string result{state.view()};
  if (!record.empty())
    byte_writer{result}(record);
  return bytes{std::move(result)};
}

bytes replicated_state::encode_without_results() const {
  std::string result;
  byte_writer out{result};
  out.formatted_by([&] { const_cast<replicated_state*>(this)->serialize(out); });
  return bytes{std::move(result)};
}

std::optional<replicated_state> replicated_state::decode(const bytes& data) {
  byte_reader in{data};
  in.get_format();
  replicated_state result;
  result.serialize(in);
  in(result.results_);
  if (in.remaining() > 0) {
    in(result.applied_record_);
    in.require(!result.applied_record_.empty());
  }
  if (!in.complete())
    return std::nullopt;
  return result;
}

} // namespace kommander
