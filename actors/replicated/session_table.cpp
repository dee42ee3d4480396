#include "actors/replicated/session_table.hpp"

#include <limits>

namespace kommander {

// -- requests -------------------------------------------------------------------------------------------------------

/// Returns null if the session is unknown or expired. A time-based session stays valid until it is evicted.
const session_table::session* session_table::find(client_id client) const {
  auto found = sessions_.find(client);
  auto is_valid = found != sessions_.end()
                  && (found->second.is_time_based() || !is_idle_too_long(found->second.last_active, steady_time_));
  return is_valid ? &found->second : nullptr;
}

session_table::lookup_result session_table::look_up(const entry_origin& origin, std::uint64_t milliseconds) const {
  const auto* known = find(origin.client);
  if (known == nullptr)
    return {check_new_session(origin.sequence, milliseconds), {}};
  if (auto done = origin.sequence > known->last ? known->results.end() : known->results.find(origin.sequence);
      done != known->results.end()) {
    const auto& first = done->second;
    auto is_comparable = first.fingerprint != 0 && origin.fingerprint != 0;
    if (is_comparable && first.fingerprint != origin.fingerprint)
      return {request_state::reused, first};
    return {request_state::done, first};
  }
  // If its result could not be stored, only the first entry of the proposal would be applied.
  auto is_too_old = origin.sequence <= known->evicted_up_to
                    || (known->results.size() == results_max && origin.sequence < known->results.begin()->first);
  auto fits = (origin.sequence >= time_based_sequence_min) == known->is_time_based()
              && origin.sequence <= sequence_max(milliseconds);
  return {fits && !is_too_old ? request_state::fresh : request_state::expired, {}};
}

/// Decides whether a request may open a new session.
session_table::request_state session_table::check_new_session(std::uint64_t sequence,
                                                              std::uint64_t milliseconds) const {
  if (sequence >= time_based_sequence_min)
    return sequence > sequence_floor_ && sequence <= sequence_max(milliseconds) ? request_state::fresh
                                                                                : request_state::expired;
  if (sequence != 1)
    return request_state::expired; // an expired session may have applied it
  auto has_capacity =
    counter_based_sessions_.size() < limits_.counter_based || counter_based(steady_time_) < limits_.counter_based;
  return has_capacity ? request_state::fresh : request_state::table_full;
}

session_table::lookup_result session_table::commit(const entry& committed, std::uint64_t milliseconds) {
  const auto& [client, sequence, fingerprint] = committed.origin;
  advance(committed.steady_time);
  auto known = look_up(committed.origin, milliseconds);
  auto is_same_proposal = known.what == request_state::done && known.first.ticket == committed.time;
  if (known.what != request_state::fresh && !is_same_proposal) {
    if (known.what == request_state::done)
      touch(client, sessions_[client]);
    return known;
  }
  if (find(client) == nullptr) {
    auto floor = sequence >= time_based_sequence_min ? sequence_floor_ : 0;
    remove_expired();
    sessions_[client].evicted_up_to = floor; // the session may have been evicted earlier
  }
  auto& mine = sessions_[client];
  auto is_first_result = mine.results.empty();
  touch(client, mine);
  mine.last = std::max(mine.last, sequence);
  highest_sequence_ = std::max(highest_sequence_, sequence);
  if (mine.results.size() == results_max && !is_same_proposal)
    mine.evict_oldest();
  mine.results.insert_or_assign(mine.results.end(), sequence, result{committed.time, committed.index, fingerprint});
  if (is_first_result) {
    add_to_indexes(client, mine);
    evict(limits_.with_results, client);
  }
  return {};
}

bool session_table::remembers(const entry_origin& origin, const hlc_timestamp& ticket) const {
  auto known = sessions_.find(origin.client);
  if (known == sessions_.end())
    return false;
  auto done = known->second.results.find(origin.sequence);
  return done != known->second.results.end() && done->second.ticket == ticket;
}

void session_table::close(client_id client) {
  if (auto found = sessions_.find(client); found != sessions_.end()) {
    found->second.evict_all();
    sessions_with_results_.erase({found->second.last_active, client});
  }
}

std::uint64_t session_table::first_sequence(std::uint64_t milliseconds) const noexcept {
  return std::max({highest_sequence_ + 1, milliseconds * 1000, time_based_sequence_min});
}

std::uint64_t session_table::sequence_max(std::uint64_t milliseconds) const noexcept {
  return first_sequence(milliseconds) + sequence_gap_max;
}

std::size_t session_table::size() const noexcept {
  return sessions_with_results_.size();
}

std::size_t session_table::counter_based(time_span steady_time) const noexcept {
  auto live = std::ranges::find_if(counter_based_sessions_,
                                   [=](const auto& each) { return !is_idle_too_long(each.first, steady_time); });
  return counter_based_sessions_.size()
         - static_cast<std::size_t>(std::distance(counter_based_sessions_.begin(), live));
}

// -- eviction -------------------------------------------------------------------------------------------------------

void session_table::session::evict_oldest() {
  evicted_up_to = std::max(evicted_up_to, results.begin()->first);
  results.erase(results.begin());
}

void session_table::session::evict_all() {
  evicted_up_to = std::max(evicted_up_to, last);
  results = {};
}

/// This is the only way in which a session leaves the table.
void session_table::remove(client_id client) {
  auto removed = sessions_.extract(client);
  if (removed.mapped().is_time_based())
    sequence_floor_ = std::max(sequence_floor_, removed.mapped().last);
  for (auto* index : {&time_based_sessions_, &counter_based_sessions_, &sessions_with_results_})
    index->erase({removed.mapped().last_active, client});
}

void session_table::remove_expired() {
  for (auto* index : {&time_based_sessions_, &counter_based_sessions_})
    while (!index->empty() && is_idle_too_long(index->begin()->first, steady_time_))
      remove(index->begin()->second);
}

/// Each limit is at least 1, so an index above its limit has a session besides `exempt`.
void session_table::evict(std::size_t with_results, client_id exempt) {
  auto oldest = [exempt](const age_index& index) {
    return std::next(index.begin(), index.begin()->second == exempt ? 1 : 0)->second;
  };
  while (time_based_sessions_.size() > limits_.time_based)
    remove(oldest(time_based_sessions_));
  while (sessions_with_results_.size() > with_results)
    close(oldest(sessions_with_results_));
}

// -- indexes --------------------------------------------------------------------------------------------------------

/// Reuses the index nodes, so a request of an open session allocates nothing here.
void session_table::touch(client_id client, session& known) {
  auto before = std::exchange(known.last_active, offset_steady_micros(steady_time_));
  if (before == known.last_active) // the entries of a round share their time
    return;
  for (auto* index :
       {known.is_time_based() ? &time_based_sessions_ : &counter_based_sessions_, &sessions_with_results_})
    if (auto node = index->extract({before, client})) {
      node.value().first = known.last_active;
      index->insert(index->end(), std::move(node));
    }
}

void session_table::add_to_indexes(client_id client, const session& known) {
  (known.is_time_based() ? time_based_sessions_ : counter_based_sessions_).emplace(known.last_active, client);
  if (!known.results.empty())
    sessions_with_results_.emplace(known.last_active, client);
}

const char* session_table::broken_invariant() const noexcept {
  if (time_based_sessions_.size() + counter_based_sessions_.size() != sessions_.size())
    return "the sessions differ from their expiry indexes";
  return sequence_floor_ > highest_sequence_ ? "new sessions would start below the sequence floor" : nullptr;
}

void session_table::rebuild_indexes() {
  time_based_sessions_ = counter_based_sessions_ = sessions_with_results_ = age_index{};
  for (const auto& [client, each] : sessions_)
    add_to_indexes(client, each);
}

// -- sessions that come from another partition ----------------------------------------------------------------------

session_table session_table::copy_for_key_move(std::size_t with_results) const {
  auto trimmed = *this;
  trimmed.evict(with_results, {});
  return trimmed;
}

void session_table::reject_earlier_requests(std::uint64_t milliseconds) {
  reject_up_to(sequence_max(milliseconds), session_table{});
}

/// Applies another partition's floor: any time-based session that it lacks may have been evicted there.
void session_table::reject_up_to(std::uint64_t floor, const session_table& except) {
  for (auto& [client, each] : sessions_)
    if (each.is_time_based() && !except.sessions_.contains(client))
      each.evicted_up_to = std::max(each.evicted_up_to, floor);
  sequence_floor_ = std::max(sequence_floor_, floor);
  highest_sequence_ = std::max(highest_sequence_, floor);
}

void session_table::add(session_table other) {
  auto local_now = offset_steady_micros(steady_time_);
  auto source_now = offset_steady_micros(other.steady_time_);
  for (auto& [client, each] : other.sessions_)
    each.last_active = local_now - std::min(local_now, source_now - std::min(source_now, each.last_active));
  auto their_floor = other.sequence_floor_;
  other.reject_up_to(sequence_floor_, *this);
  reject_up_to(their_floor, other);
  highest_sequence_ = std::max(highest_sequence_, other.highest_sequence_);
  for (const auto& [client, theirs] : other.sessions_)
    if (auto [mine, is_new] = sessions_.try_emplace(client, theirs); !is_new)
      merge(mine->second, theirs);
  rebuild_indexes();
  evict(limits_.with_results, {});
}

void session_table::merge(session& mine, const session& theirs) {
  mine.last_active = std::max(mine.last_active, theirs.last_active);
  mine.last = std::max(mine.last, theirs.last);
  mine.evicted_up_to = std::max(mine.evicted_up_to, theirs.evicted_up_to);
  for (const auto& [sequence, x] : theirs.results)
    if (auto [i, is_new] = mine.results.try_emplace(sequence, x); !is_new && i->second.ticket != x.ticket)
      mine.evicted_up_to = std::numeric_limits<std::uint64_t>::max();
  if (mine.evicted_up_to == std::numeric_limits<std::uint64_t>::max())
    mine.results.clear();
  while (mine.results.size() > results_max)
    mine.evict_oldest();
}

} // namespace kommander
