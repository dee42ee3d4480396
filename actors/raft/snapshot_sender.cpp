#include "actors/raft/snapshot_sender.hpp"

#include <xxhash.h>

#include <algorithm>
#include <string>
#include <utility>

#include "kommander/detail/encoding.hpp"
#include "kommander/retry.hpp"

namespace kommander {

std::uint64_t chain_digest(std::uint64_t previous, const snapshot_chunk& chunk) {
  std::string header;
  byte_writer{header}(chunk.position.index, chunk.position.term, chunk.configuration_index, chunk.configuration,
                      chunk.offset, chunk.last);
  auto seed = XXH3_64bits_withSeed(header.data(), header.size(), previous);
  return XXH3_64bits_withSeed(chunk.data.data(), chunk.data.size(), seed);
}

snapshot_sender::snapshot_sender(const protocol_settings& limits)
  : limits_{limits},
    window_max_{std::max<std::size_t>(
      std::min(limits.inflight_messages_max, limits.inflight_bytes_max / limits.snapshot_chunk_bytes), 1)} {}

std::optional<snapshot_read> snapshot_sender::open(raft_id peer, time_point now) {
  if (sessions_.contains(peer) || sessions_.size() >= limits_.snapshot_sessions_max)
    return std::nullopt;
  if (auto found = backoffs_.find(peer); found != backoffs_.end() && now < found->second.until)
    return std::nullopt;
  session fresh;
  fresh.number = ++last_session_id_;
  fresh.last_progress = now;
  sessions_.emplace(peer, std::move(fresh));
  return snapshot_read{peer, last_session_id_, 0, limits_.snapshot_chunk_bytes};
}

void snapshot_sender::close(raft_id peer) {
  if (auto closed = sessions_.extract(peer))
    closed_sessions_.push_back({peer, closed.mapped().number});
}

void snapshot_sender::fail(raft_id peer, time_point now) {
  close(peer);
  auto& [failures, until] = backoffs_[peer];
  auto limit = std::min<time_span>(backoff_max, limits_.snapshot_step_timeout);
  until = now + exponential_backoff(backoff_min, limit, failures++);
}

void snapshot_sender::succeed(raft_id peer) {
  close(peer);
  backoffs_.erase(peer);
}

void snapshot_sender::close_all() {
  for (const auto& [peer, transfer] : sessions_)
    closed_sessions_.push_back({peer, transfer.number});
  sessions_.clear();
  backoffs_.clear();
}

void snapshot_sender::expire(time_point now) {
  for (auto peer : peers())
    if (now - sessions_.at(peer).last_progress >= limits_.snapshot_step_timeout)
      close(peer);
}

std::vector<snapshot_close> snapshot_sender::take_closed() {
  return std::exchange(closed_sessions_, {});
}

bool snapshot_sender::expects(const snapshot_chunk_input& input) const {
  auto i = sessions_.find(input.peer);
  return i != sessions_.end() && i->second.number == input.session && i->second.is_reading
         && i->second.offset == input.offset;
}

bool snapshot_sender::fits(const snapshot_chunk_input& input) const {
  auto is_same = input.offset == 0 || sessions_.at(input.peer).position.index == input.index;
  return is_same && input.data.size() <= limits_.snapshot_chunk_bytes && (input.last || !input.data.empty());
}

void snapshot_sender::on_chunk(snapshot_chunk_input input, const header& metadata, time_point now) {
  auto& to = sessions_.at(input.peer);
  to.position = metadata.position;
  to.last_progress = now;
  to.is_reading = false;
  to.has_last_chunk = input.last;
  to.offset += input.data.size();
  snapshot_chunk chunk{to.number,
                       metadata.position,
                       metadata.configuration_index,
                       metadata.configuration,
                       input.offset,
                       std::move(input.data),
                       0,
                       input.last};
  to.digest = chunk.digest = chain_digest(to.digest, chunk);
  to.chunks.push_back({std::move(chunk), {}, 0, 0});
}

void snapshot_sender::on_ack(raft_id peer, snapshot_session number, std::uint64_t offset, time_point now,
                             std::uint64_t round) {
  auto i = sessions_.find(peer);
  if (i == sessions_.end() || i->second.number != number)
    return;
  auto& transfer = i->second;
  if (offset == 0 && transfer.stored > 0)
    return close(peer); // the peer has lost its chunks; its next request must not continue this session
  auto is_stored = [offset](const buffered_chunk& buffered) {
    return buffered.transmissions > 0 && !buffered.chunk.last
           && buffered.chunk.offset + buffered.chunk.data.size() <= offset;
  };
  for (; !transfer.chunks.empty() && is_stored(transfer.chunks.front()); transfer.chunks.pop_front()) {
    const auto& buffered = transfer.chunks.front();
    adapt_window(transfer, buffered, now - buffered.sent_at);
    transfer.stored += buffered.chunk.data.size();
    transfer.in_flight -= std::min<std::size_t>(transfer.in_flight, 1);
    transfer.retransmit_delay = 2 * (now - buffered.sent_at);
    transfer.last_progress = transfer.waiting_since = now;
    transfer.round = round;
  }
}

void snapshot_sender::adapt_window(session& transfer, const buffered_chunk& acked, time_span rtt) const {
  if (acked.transmissions > 1)
    return; // the acknowledgement may be for an earlier transmission, so the round-trip time is unknown
  transfer.min_rtt = std::min(transfer.min_rtt, rtt);
  if (rtt > std::min(transfer.min_rtt + queueing_delay_max, response_time_max))
    transfer.window = std::clamp<std::size_t>(acked.window / 2, 1, transfer.window);
  else // if a slow export does not fill the window, that says nothing about the link
    transfer.window = std::min({transfer.window + 1, 2 * transfer.peak_in_flight, window_max_});
}

bool snapshot_sender::maybe_retransmit(raft_id peer, std::uint64_t acked_round, time_point now) {
  constexpr int retransmits_min = 8; // before the session times out
  auto i = sessions_.find(peer);
  if (i == sessions_.end() || i->second.in_flight == 0)
    return false;
  auto& transfer = i->second;
  auto waited = now - transfer.waiting_since;
  // Reads cause frequent heartbeats, and a brief delay must not retransmit a whole window.
  auto retransmit_delay =
    transfer.in_flight > 1 ? std::max(transfer.retransmit_delay, 4 * queueing_delay_max) : transfer.retransmit_delay;
  if (acked_round <= transfer.round
      || waited < std::min(retransmit_delay, time_span{limits_.snapshot_step_timeout} / retransmits_min))
    return false;
  transfer.retransmit_delay = 2 * waited;
  transfer.in_flight = 0;
  transfer.window = 1;
  return true;
}

const snapshot_chunk* snapshot_sender::next_chunk(raft_id peer, time_point now, std::uint64_t round) {
  auto i = sessions_.find(peer);
  if (i == sessions_.end() || i->second.in_flight >= std::min(i->second.window, i->second.chunks.size()))
    return nullptr;
  auto& transfer = i->second;
  auto& buffered = transfer.chunks[transfer.in_flight];
  if (buffered.chunk.last && transfer.in_flight > 0)
    return nullptr;
  if (transfer.in_flight++ == 0) {
    transfer.waiting_since = now;
    transfer.round = round;
  }
  transfer.peak_in_flight = std::max(transfer.peak_in_flight, transfer.in_flight);
  buffered.sent_at = now;
  buffered.window = transfer.window;
  ++buffered.transmissions;
  return &buffered.chunk;
}

std::optional<snapshot_read> snapshot_sender::next_read(raft_id peer) {
  auto i = sessions_.find(peer);
  if (i == sessions_.end() || i->second.is_reading || i->second.has_last_chunk
      || i->second.chunks.size() >= i->second.window)
    return std::nullopt;
  i->second.is_reading = true;
  return snapshot_read{peer, i->second.number, i->second.offset, limits_.snapshot_chunk_bytes};
}

std::size_t snapshot_sender::buffered_chunks(raft_id peer) const {
  auto i = sessions_.find(peer);
  return i == sessions_.end() ? 0 : i->second.chunks.size();
}

snapshot_session snapshot_sender::session_of(raft_id peer) const {
  auto i = sessions_.find(peer);
  return i == sessions_.end() ? 0 : i->second.number;
}

std::vector<raft_id> snapshot_sender::peers() const {
  std::vector<raft_id> result;
  for (const auto& [peer, transfer] : sessions_)
    result.push_back(peer);
  return result;
}

log_index snapshot_sender::lowest_snapshot_index(log_index limit) const {
  for (const auto& [peer, transfer] : sessions_)
    if (transfer.position.index)
      limit = std::min(limit, transfer.position.index);
  return limit;
}

} // namespace kommander
