#include "actors/replicated/session_table.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace kommander {

// -- requests -------------------------------------------------------------------------------------------------------

/// Returns null if the session is unknown or has expired. A dated one is valid until it raises the floor.
const session_table::session* session_table::find(client_id client) const {
  auto found = sessions_.find(client);
  auto is_valid =
    found != sessions_.end() && (found->second.is_dated() || !is_idle_too_long(found->second.seen, steady_time_));
  return is_valid ? &found->second : nullptr;
}

session_table::answer session_table::look_up(const entry_origin& x, std::uint64_t milliseconds) const {
  const auto* known = find(x.client);
  if (known == nullptr)
    return {admission(x.sequence, milliseconds), {}};
  if (auto done = known->results.find(x.sequence); done != known->results.end())
    return {knowledge::done, done->second};
  // Without room for its result, only the first entry of the proposal would be applied.
  auto is_too_old = x.sequence <= known->forgotten
                    || (known->results.size() == results_max && x.sequence < known->results.begin()->first);
  auto fits = (x.sequence >= dated_sequence_min) == known->is_dated() && x.sequence <= sequence_max(milliseconds);
  return {fits && !is_too_old ? knowledge::fresh : knowledge::expired, {}};
}

/// Decides on a request of an unknown session.
session_table::knowledge session_table::admission(std::uint64_t sequence, std::uint64_t milliseconds) const {
  if (sequence >= dated_sequence_min)
    return sequence > floor_ && sequence <= sequence_max(milliseconds) ? knowledge::fresh : knowledge::expired;
  if (sequence != 1)
    return knowledge::expired; // an expired session may have applied it
  auto has_room = counted_.size() < limits_.counted || counted(steady_time_) < limits_.counted;
  return has_room ? knowledge::fresh : knowledge::no_room;
}

session_table::answer session_table::commit(const entry& x, std::uint64_t milliseconds) {
  const auto& [client, sequence] = x.origin;
  advance(x.steady_time);
  auto known = look_up(x.origin, milliseconds);
  auto goes_on = known.what == knowledge::done && known.first.ticket == x.time;
  if (known.what != knowledge::fresh && !goes_on) {
    if (known.what == knowledge::done)
      touch(client, sessions_[client]);
    return known;
  }
  if (find(client) == nullptr) {
    auto floor = sequence >= dated_sequence_min ? floor_ : 0;
    remove_expired();
    sessions_[client].forgotten = floor; // the session may have been here before
  }
  auto& mine = sessions_[client];
  auto needs_room = mine.results.empty();
  touch(client, mine);
  mine.last = std::max(mine.last, sequence);
  top_ = std::max(top_, sequence);
  if (mine.results.size() == results_max && !goes_on)
    mine.forget_oldest(); // first, so that the array does not grow
  mine.results[sequence] = {x.time, x.index};
  if (needs_room) {
    add_to_indexes(client, mine);
    make_room(limits_.with_results, client);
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
    found->second.forget_all();
    with_results_.erase({found->second.seen, client});
  }
}

std::uint64_t session_table::first_sequence(std::uint64_t milliseconds) const noexcept {
  return std::max({top_ + 1, milliseconds * 1000, dated_sequence_min});
}

std::uint64_t session_table::sequence_max(std::uint64_t milliseconds) const noexcept {
  return first_sequence(milliseconds) + leap_max;
}

std::size_t session_table::size() const noexcept {
  return with_results_.size();
}

std::size_t session_table::counted(time_span steady_time) const noexcept {
  auto live =
    std::ranges::find_if(counted_, [=](const auto& each) { return !is_idle_too_long(each.first, steady_time); });
  return counted_.size() - static_cast<std::size_t>(std::distance(counted_.begin(), live));
}

// -- making room ----------------------------------------------------------------------------------------------------

void session_table::session::forget_oldest() {
  forgotten = std::max(forgotten, results.begin()->first);
  results.erase(results.begin());
}

void session_table::session::forget_all() {
  forgotten = std::max(forgotten, last);
  results = {};
}

/// This is the only way in which a session leaves the table.
void session_table::remove(client_id client) {
  auto gone = sessions_.extract(client);
  if (gone.mapped().is_dated())
    floor_ = std::max(floor_, gone.mapped().last);
  for (auto* index : {&dated_, &counted_, &with_results_})
    index->erase({gone.mapped().seen, client});
}

void session_table::remove_expired() {
  for (auto* index : {&dated_, &counted_})
    while (!index->empty() && is_idle_too_long(index->begin()->first, steady_time_))
      remove(index->begin()->second);
}

/// Each limit is at least 1, so an index above its limit has a session besides `spared`.
void session_table::make_room(std::size_t with_results, client_id spared) {
  auto oldest = [spared](const age_index& index) {
    return std::next(index.begin(), index.begin()->second == spared ? 1 : 0)->second;
  };
  while (dated_.size() > limits_.dated)
    remove(oldest(dated_));
  while (with_results_.size() > with_results)
    close(oldest(with_results_));
}

// -- indexes --------------------------------------------------------------------------------------------------------

/// Reuses the index nodes, so a request of an open session allocates nothing here.
void session_table::touch(client_id client, session& known) {
  auto before = std::exchange(known.seen, moment(steady_time_));
  for (auto* index : {known.is_dated() ? &dated_ : &counted_, &with_results_})
    if (auto node = index->extract({before, client})) {
      node.value().first = known.seen;
      index->insert(index->end(), std::move(node));
    }
}

void session_table::add_to_indexes(client_id client, const session& known) {
  (known.is_dated() ? dated_ : counted_).emplace(known.seen, client);
  if (!known.results.empty())
    with_results_.emplace(known.seen, client);
}

void session_table::rebuild_indexes() {
  dated_ = counted_ = with_results_ = age_index{};
  for (const auto& [client, each] : sessions_)
    add_to_indexes(client, each);
}

// -- sessions that come from another partition ----------------------------------------------------------------------

session_table session_table::for_move(std::size_t with_results) const {
  auto chosen = *this;
  chosen.make_room(with_results, {});
  return chosen;
}

void session_table::distrust_earlier(std::uint64_t milliseconds) {
  refuse_up_to(sequence_max(milliseconds), session_table{});
}

/// Applies the floor of another partition, which may have removed any dated session that it does not have.
void session_table::refuse_up_to(std::uint64_t floor, const session_table& except) {
  for (auto& [client, each] : sessions_)
    if (each.is_dated() && !except.sessions_.contains(client))
      each.forgotten = std::max(each.forgotten, floor);
  floor_ = std::max(floor_, floor);
  top_ = std::max(top_, floor);
}

void session_table::add(session_table other) {
  auto here = moment(steady_time_);
  auto there = moment(other.steady_time_);
  for (auto& [client, each] : other.sessions_)
    each.seen = here - std::min(here, there - std::min(there, each.seen));
  auto their_floor = other.floor_;
  other.refuse_up_to(floor_, *this);
  refuse_up_to(their_floor, other);
  top_ = std::max(top_, other.top_);
  for (const auto& [client, theirs] : other.sessions_)
    if (auto [mine, is_new] = sessions_.try_emplace(client, theirs); !is_new)
      unite(mine->second, theirs);
  rebuild_indexes();
  make_room(limits_.with_results, {});
}

void session_table::unite(session& mine, const session& theirs) {
  mine.seen = std::max(mine.seen, theirs.seen);
  mine.last = std::max(mine.last, theirs.last);
  mine.forgotten = std::max(mine.forgotten, theirs.forgotten);
  for (const auto& [sequence, x] : theirs.results)
    if (auto [i, is_new] = mine.results.try_emplace(sequence, x); !is_new && i->second.ticket != x.ticket)
      mine.forgotten = std::numeric_limits<std::uint64_t>::max();
  if (mine.forgotten == std::numeric_limits<std::uint64_t>::max())
    mine.results.clear();
  while (mine.results.size() > results_max)
    mine.forget_oldest();
}

} // namespace kommander
