#include "actors/rpc/call_table.hpp"

#include <algorithm>

namespace kommander {

call_id call_table::open(time_point now) {
  if (open_requests_.size() >= options_.open_max)
    return {};
  ++last_call_id_;
  open_requests_.emplace(last_call_id_, request{now + options_.timeout, {}});
  return last_call_id_;
}

void call_table::sent(call_id id, raft_id peer) {
  if (auto found = open_requests_.find(id); found != open_requests_.end())
    found->second.peer = without_disk(peer); // the caller may not know the disk
}

bool call_table::is_sent(call_id id) const {
  auto found = open_requests_.find(id);
  return found != open_requests_.end() && found->second.peer;
}

bool call_table::expects(call_id id, raft_id peer) const {
  return is_sent(id) && open_requests_.at(id).peer == without_disk(peer);
}

bool call_table::close(call_id id) {
  return open_requests_.erase(id) > 0;
}

std::vector<call_id> call_table::expired(time_point now) const {
  std::vector<call_id> result;
  for (const auto& [id, call] : open_requests_) {
    if (call.deadline > now)
      break; // deadlines ascend with the ids
    result.push_back(id);
  }
  return result;
}

call_table::admission call_table::admit(raft_id peer, call_id id, time_point now) {
  if (peers_.size() >= options_.peers_max && !peers_.contains(peer))
    peers_.erase(std::ranges::min_element(peers_, {}, [](const auto& x) { return x.second.last_call; }));
  auto& calls = peers_[peer];
  calls.last_call = now;
  if (calls.seen.contains(id))
    return admission::duplicate;
  if (calls.in_flight.size() >= options_.calls_per_peer_max)
    std::erase_if(calls.in_flight, [now](const auto& x) { return x.second <= now; });
  calls.seen.insert(id); // even if rejected, because its caller is told that it had no effect
  calls.order.push_back(id);
  if (calls.order.size() > options_.dedup_window) {
    calls.seen.erase(calls.order.front());
    calls.order.pop_front();
  }
  if (calls.in_flight.size() >= options_.calls_per_peer_max)
    return admission::rejected;
  calls.in_flight.emplace(id, now + options_.timeout);
  return admission::admitted;
}

void call_table::served(raft_id peer, call_id id) {
  if (auto found = peers_.find(peer); found != peers_.end())
    found->second.in_flight.erase(id);
}

} // namespace kommander
