#include "actors/client/client_sessions.hpp"

#include <algorithm>

#include "actors/common/dated_sequence.hpp"

namespace kommander {

client_sessions::client_sessions(client_sessions_options options) : options_{options}, random_{options.seed} {
  // nop
}

bool client_sessions::has_room(partition_id partition) const {
  auto found = current_.find(partition);
  if (found == current_.end())
    return true;
  const auto& own = sessions_.at(found->second);
  return own.open.empty() || own.last + 1 - *own.open.begin() < options_.window_max;
}

session_number client_sessions::assign(partition_id partition, std::uint64_t clock) {
  auto& id = current_[partition];
  if (!id) {
    id = next_id();
    sessions_[id].partition = partition;
  }
  auto& own = sessions_.at(id);
  ++own.last;
  if (own.open.empty())
    own.last = std::max({own.last, clock + corrections_[partition], dated_sequence_min});
  own.open.insert(own.last);
  return {id, own.last};
}

void client_sessions::expired(const session_number& write, std::uint64_t first_sequence, std::uint64_t clock) {
  if (auto found = sessions_.find(write.client); found != sessions_.end() && first_sequence != 0)
    corrections_[found->second.partition] = first_sequence - clock;
  retire(write.client);
  ended(write);
}

void client_sessions::forget(partition_id partition) {
  corrections_.erase(partition);
  if (auto found = current_.find(partition); found != current_.end())
    retire(found->second);
}

std::map<partition_id, session_number> client_sessions::closing_numbers() const {
  std::map<partition_id, session_number> result;
  for (const auto& [partition, id] : current_)
    result[partition] = {id, sessions_.at(id).last + 1};
  return result;
}

void client_sessions::ended(const session_number& write) {
  auto found = sessions_.find(write.client);
  if (found == sessions_.end())
    return;
  auto& own = found->second;
  own.open.erase(write.sequence);
  auto current = current_.find(own.partition);
  auto is_current = current != current_.end() && current->second == write.client;
  if (own.open.empty() && !is_current)
    sessions_.erase(found);
}

/// The session gets no new writes. It ends when all its writes are closed.
void client_sessions::retire(client_id id) {
  auto found = sessions_.find(id);
  if (found == sessions_.end())
    return;
  if (auto current = current_.find(found->second.partition); current != current_.end() && current->second == id)
    current_.erase(current);
  if (found->second.open.empty())
    sessions_.erase(found);
}

client_id client_sessions::next_id() {
  auto id = random_.next();
  return client_id{id != 0 ? id : random_.next()};
}

} // namespace kommander
