#include "actors/partition/snapshot/snapshot_limiter.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace kommander {

namespace {

/// A part may be sent this much early. Shorter timers would lower the throughput.
constexpr time_span part_lead_max = std::chrono::milliseconds{10};

} // namespace

// -- the node ---------------------------------------------------------------------------------------------------------

snapshot_limiter::ticket snapshot_limiter::enter(std::function<void()> wake, bool is_read_only) {
  std::lock_guard guard{mutex_};
  auto number = 2 * ++last_ticket_ + (is_read_only ? 1 : 0);
  auto& [running, waiting] = pools_[number % 2];
  if (running.size() < transfers_max_)
    running.insert(number);
  else
    waiting.emplace(number, std::move(wake));
  return number;
}

bool snapshot_limiter::has_slot(ticket number) const {
  std::lock_guard guard{mutex_};
  return pools_[number % 2].running.contains(number);
}

void snapshot_limiter::leave(ticket number) {
  std::unique_lock guard{mutex_};
  auto& [running, waiting] = pools_[number % 2];
  waiting.erase(number);
  if (running.erase(number) == 0 || waiting.empty())
    return;
  auto next = waiting.extract(waiting.begin());
  running.insert(next.key());
  guard.unlock();
  next.mapped()();
}

time_point snapshot_limiter::reserve(std::size_t size, time_point now) {
  if (bytes_per_second_ == 0)
    return now;
  std::chrono::duration<double> cost{static_cast<double>(size) / static_cast<double>(bytes_per_second_)};
  std::lock_guard guard{mutex_};
  auto begin = std::max(bandwidth_free_at_, now);
  bandwidth_free_at_ = begin + std::chrono::ceil<time_span>(cost);
  return begin - now <= part_lead_max ? now : begin;
}

std::size_t snapshot_limiter::part_bytes_max() const noexcept {
  return bytes_per_second_ == 0 ? std::numeric_limits<std::size_t>::max()
                                : std::max<std::size_t>(bytes_per_second_ / transfers_max_, 1);
}

// -- one partition ----------------------------------------------------------------------------------------------------

void snapshot_scheduler::enqueue(snapshot_read read, bool is_read_only) {
  read.bytes_max = std::min(read.bytes_max, limiter_->part_bytes_max());
  auto& state = transfers_[read.peer];
  state.session = read.session;
  state.responsive = true;
  state.is_read_only = is_read_only;
  state.read = read;
}

std::vector<snapshot_read> snapshot_scheduler::take_reads() {
  std::vector<snapshot_read> result;
  for (auto& [peer, state] : transfers_) {
    if (!state.read || !state.responsive)
      continue;
    if (!is_urgent_ && state.slot == 0)
      state.slot = limiter_->enter(wake_, state.is_read_only);
    if (is_urgent_ || limiter_->has_slot(state.slot))
      result.push_back(*std::exchange(state.read, std::nullopt));
  }
  return result;
}

time_span snapshot_scheduler::offer(snapshot_chunk_input part, time_point now) {
  auto found = transfers_.find(part.peer);
  if (found == transfers_.end() || found->second.session != part.session)
    return time_span{0};
  found->second.due = limiter_->reserve(part.data.size(), now);
  found->second.part = std::move(part);
  return found->second.due - now;
}

std::vector<snapshot_chunk_input> snapshot_scheduler::take_parts(time_point now) {
  std::vector<snapshot_chunk_input> result;
  for (auto& [peer, state] : transfers_)
    if (state.part && state.due <= now)
      result.push_back(*std::exchange(state.part, std::nullopt));
  return result;
}

void snapshot_scheduler::set_responsive(raft_id peer, bool responsive) {
  auto found = transfers_.find(peer);
  if (found == transfers_.end())
    return;
  found->second.responsive = responsive;
  if (!responsive)
    leave(found->second);
}

void snapshot_scheduler::close(raft_id peer, snapshot_session session) {
  auto found = transfers_.find(peer);
  if (found == transfers_.end() || found->second.session != session)
    return;
  leave(found->second);
  transfers_.erase(found);
}

void snapshot_scheduler::close_all() {
  for (auto& [peer, state] : std::exchange(transfers_, {}))
    leave(state);
}

bool snapshot_scheduler::waits(raft_id peer) const {
  auto found = transfers_.find(peer);
  return found != transfers_.end() && found->second.read && found->second.responsive;
}

void snapshot_scheduler::leave(transfer& state) {
  if (state.slot != 0)
    limiter_->leave(std::exchange(state.slot, 0));
}

} // namespace kommander
