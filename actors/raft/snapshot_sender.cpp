#include "actors/raft/snapshot_sender.hpp"

#include <xxhash.h>

#include <algorithm>
#include <string>
#include <utility>

#include "kommander/detail/encoding.hpp"

namespace kommander {

std::uint64_t chain_digest(std::uint64_t before, const snapshot_chunk& part) {
  std::string head;
  byte_writer out{head};
  out.put(part.position.index);
  out.put(part.position.term);
  out.put(part.configuration_index);
  out.put_bytes(part.configuration.view());
  out.put_varint(part.offset);
  out.put_byte(part.last ? 1 : 0);
  auto seed = XXH3_64bits_withSeed(head.data(), head.size(), before);
  return XXH3_64bits_withSeed(part.data.data(), part.data.size(), seed);
}

std::optional<snapshot_read> snapshot_sender::open(node_id peer, time_point now) {
  if (sessions_.contains(peer) || sessions_.size() >= limits_.snapshot_sessions_max)
    return std::nullopt;
  if (auto waits = not_before_.find(peer); waits != not_before_.end() && now < waits->second)
    return std::nullopt;
  not_before_.erase(peer);
  session made;
  made.number = ++last_;
  made.progress = now;
  sessions_.emplace(peer, std::move(made));
  return snapshot_read{peer, last_, 0, limits_.snapshot_chunk_bytes};
}

void snapshot_sender::close(node_id peer) {
  auto i = sessions_.find(peer);
  if (i == sessions_.end())
    return;
  closed_.push_back({peer, i->second.number});
  sessions_.erase(i);
}

void snapshot_sender::fail(node_id peer, time_point now) {
  close(peer);
  not_before_[peer] = now + limits_.snapshot_step_timeout;
}

void snapshot_sender::close_all() {
  for (const auto& [peer, transfer] : sessions_)
    closed_.push_back({peer, transfer.number});
  sessions_.clear();
  not_before_.clear();
}

void snapshot_sender::expire(time_point now) {
  std::vector<node_id> late;
  for (const auto& [peer, transfer] : sessions_)
    if (now - transfer.progress >= limits_.snapshot_step_timeout)
      late.push_back(peer);
  for (auto peer : late)
    close(peer);
}

std::vector<snapshot_close> snapshot_sender::take_closed() {
  return std::exchange(closed_, {});
}

bool snapshot_sender::expects(const snapshot_chunk_input& part) const {
  auto i = sessions_.find(part.peer);
  return i != sessions_.end() && i->second.number == part.session && !i->second.chunk
         && i->second.offset == part.offset;
}

bool snapshot_sender::fits(const snapshot_chunk_input& part) const {
  auto is_same = part.offset == 0 || sessions_.at(part.peer).position.index == part.index;
  return is_same && part.data.size() <= limits_.snapshot_chunk_bytes && (part.last || !part.data.empty());
}

const snapshot_chunk& snapshot_sender::take(snapshot_chunk_input part, const head& about, time_point now,
                                            std::uint64_t round) {
  auto& to = sessions_.at(part.peer);
  to.position = about.position;
  to.progress = to.sent = now;
  to.round = round;
  to.chunk = snapshot_chunk{
    to.number, about.position, about.configuration_index, about.configuration, part.offset, std::move(part.data),
    0,         part.last};
  to.chunk->digest = chain_digest(to.digest, *to.chunk);
  return *to.chunk;
}

std::optional<snapshot_read> snapshot_sender::wanted(node_id peer, snapshot_session number, std::uint64_t offset,
                                                     time_point now) {
  auto i = sessions_.find(peer);
  if (i == sessions_.end() || i->second.number != number || !i->second.chunk)
    return std::nullopt;
  auto& transfer = i->second;
  if (offset == 0 && transfer.offset > 0) {
    close(peer); // the peer has lost its parts; its next request must not continue this session
    return std::nullopt;
  }
  auto end = transfer.offset + transfer.chunk->data.size();
  if (offset != end || transfer.chunk->last)
    return std::nullopt; // outdated answer
  transfer.digest = transfer.chunk->digest;
  transfer.offset = end;
  transfer.chunk.reset();
  transfer.pause = 2 * (now - transfer.sent);
  transfer.progress = now;
  return snapshot_read{peer, number, end, limits_.snapshot_chunk_bytes};
}

const snapshot_chunk* snapshot_sender::unanswered(node_id peer) const {
  auto i = sessions_.find(peer);
  return i == sessions_.end() || !i->second.chunk ? nullptr : &*i->second.chunk;
}

bool snapshot_sender::repeats(node_id peer, std::uint64_t round_heard, std::uint64_t round, time_point now) {
  constexpr int repetitions_min = 8; // before the session ends
  auto& transfer = sessions_.at(peer);
  auto waited = now - transfer.sent;
  if (round_heard <= transfer.round
      || waited < std::min(transfer.pause, duration{limits_.snapshot_step_timeout} / repetitions_min))
    return false;
  transfer.pause = 2 * waited;
  transfer.sent = now;
  transfer.round = round;
  return true;
}

snapshot_session snapshot_sender::session_of(node_id peer) const {
  auto i = sessions_.find(peer);
  return i == sessions_.end() ? 0 : i->second.number;
}

std::vector<node_id> snapshot_sender::peers() const {
  std::vector<node_id> result;
  for (const auto& [peer, transfer] : sessions_)
    result.push_back(peer);
  return result;
}

log_index snapshot_sender::lowest_position(log_index limit) const {
  for (const auto& [peer, transfer] : sessions_)
    if (transfer.position.index)
      limit = std::min(limit, transfer.position.index);
  return limit;
}

} // namespace kommander
