#include "actors/replicated/session_table.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace kommander {

namespace {

bool is_expired(std::uint64_t seen, std::uint64_t milliseconds) {
  return milliseconds > seen && milliseconds - seen > session_table::expiry_milliseconds;
}

} // namespace

session_table::answer session_table::look_up(const entry_origin& x, std::uint64_t milliseconds) const {
  auto found = sessions_.find(x.client);
  if (found == sessions_.end() || is_expired(found->second.seen, milliseconds)) {
    if (x.sequence != 1)
      return {knowledge::expired, {}}; // an expired session may have applied it
    auto expired = [=](const auto& y) { return is_expired(y.second.seen, milliseconds); };
    if (sessions_.size() < sessions_max || std::ranges::any_of(sessions_, expired))
      return {};
    return {knowledge::no_room, {}};
  }
  const auto& known = found->second;
  if (auto done = known.results.find(x.sequence); done != known.results.end())
    return {knowledge::done, done->second};
  return {x.sequence <= known.forgotten ? knowledge::expired : knowledge::fresh, {}};
}

session_table::answer session_table::commit(const entry& x, std::uint64_t milliseconds) {
  auto known = look_up(x.origin, milliseconds);
  auto goes_on = known.what == knowledge::done && known.first.ticket == x.time;
  if (known.what != knowledge::fresh && !goes_on) {
    if (known.what == knowledge::done)
      sessions_[x.origin.client].seen = milliseconds;
    return known;
  }
  if (x.origin.sequence == 1 && !goes_on)
    drop_expired(milliseconds);
  auto& mine = sessions_[x.origin.client];
  mine.seen = milliseconds;
  if (mine.results.size() == results_max && x.origin.sequence > mine.results.begin()->first && !goes_on)
    mine.forget_oldest(); // first, so that the array does not grow
  mine.results[x.origin.sequence] = {x.time, x.index};
  if (mine.results.size() > results_max)
    mine.forget_oldest();
  return {};
}

void session_table::session::forget_oldest() {
  forgotten = std::max(forgotten, results.begin()->first);
  results.erase(results.begin());
}

/// Called only when a session begins, so other requests have no cost.
void session_table::drop_expired(std::uint64_t milliseconds) {
  sessions_.erase_if([=](const auto& x) { return is_expired(x.second.seen, milliseconds); });
}

// -- sessions that come from another partition ----------------------------------------------------------------------

void session_table::add(const session_table& other) {
  sorted_map<client_id, session> all; // filled in ascending order, because an insertion in the middle is slow
  auto own = sessions_.begin();
  auto take_own_up_to = [&](client_id last) {
    for (; own != sessions_.end() && own->first <= last; ++own)
      all.try_emplace(own->first, own->second);
  };
  for (const auto& [client, theirs] : other.sessions_) {
    take_own_up_to(client);
    if (auto [mine, is_new] = all.try_emplace(client, theirs); !is_new)
      unite(mine->second, theirs);
  }
  take_own_up_to(client_id{UINT64_MAX});
  sessions_ = std::move(all);
}

void session_table::unite(session& mine, const session& theirs) {
  mine.seen = std::max(mine.seen, theirs.seen);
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
