#include "actors/routing/client_sessions.hpp"

#include <algorithm>

#include "actors/common/time_based_sequence.hpp"

namespace kommander {

client_sessions::client_sessions(client_sessions_options options) : options_{options}, random_{options.seed} {}

bool client_sessions::has_capacity(partition_id partition) const {
  auto found = active_sessions_.find(partition);
  return found == active_sessions_.end() || found->second.size() < options_.sessions_max
         || first_available_session(found->second);
}

/// Prefers the oldest session, so that the others become idle when the load falls. 0: all windows are full.
client_id client_sessions::first_available_session(const std::vector<client_id>& ids) const {
  for (auto id : ids)
    if (const auto& state = sessions_.at(id);
        state.pending.empty() || state.last + 1 - *state.pending.begin() < options_.window_max)
      return id;
  return {};
}

session_number client_sessions::assign(partition_id partition, std::uint64_t clock) {
  auto& ids = active_sessions_[partition];
  auto id = first_available_session(ids);
  if (!id) {
    id = ids.emplace_back(next_id());
    sessions_[id].partition = partition;
  }
  auto& state = sessions_.at(id);
  ++state.last;
  if (state.pending.empty())
    state.last = std::max({state.last, clock + clock_offsets_[partition], time_based_sequence_min});
  state.pending.insert(state.last);
  return {id, state.last, uses_secret_ids_};
}

void client_sessions::on_expired(const session_number& write, std::uint64_t first_sequence, std::uint64_t clock) {
  if (auto found = sessions_.find(write.client); found != sessions_.end() && first_sequence != 0)
    clock_offsets_[found->second.partition] = first_sequence - clock;
  retire(write.client);
  release(write);
}

void client_sessions::forget(partition_id partition) {
  clock_offsets_.erase(partition);
  if (auto found = active_sessions_.extract(partition); !found.empty())
    for (auto id : found.mapped())
      retire(id);
}

void client_sessions::use_secret_ids() {
  if (std::exchange(uses_secret_ids_, true))
    return;
  for (const auto& [partition, ids] : std::exchange(active_sessions_, {}))
    for (auto id : ids)
      retire(id);
}

std::vector<std::pair<partition_id, session_number>> client_sessions::closing_sequence_numbers() const {
  std::vector<std::pair<partition_id, session_number>> result;
  for (const auto& [partition, ids] : active_sessions_)
    for (auto id : ids)
      result.emplace_back(partition, session_number{id, sessions_.at(id).last + 1, uses_secret_ids_});
  return result;
}

std::optional<partition_id> client_sessions::release(const session_number& write) {
  auto found = sessions_.find(write.client);
  if (found == sessions_.end())
    return std::nullopt;
  auto& state = found->second;
  auto partition = state.partition;
  state.pending.erase(write.sequence);
  if (state.pending.empty() && state.is_retired)
    sessions_.erase(found);
  return partition;
}

/// A retired session gets no new writes, and is erased once its pending ones are released.
void client_sessions::retire(client_id id) {
  auto found = sessions_.find(id);
  if (found == sessions_.end())
    return;
  found->second.is_retired = true;
  if (auto current = active_sessions_.find(found->second.partition); current != active_sessions_.end())
    std::erase(current->second, id);
  if (found->second.pending.empty())
    sessions_.erase(found);
}

client_id client_sessions::next_id() {
  auto id = random_.next();
  return client_id{id != 0 ? id : random_.next()};
}

} // namespace kommander
