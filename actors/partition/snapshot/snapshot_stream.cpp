#include "actors/partition/snapshot/snapshot_stream.hpp"

#include <algorithm>

#include "actors/common/byte_order.hpp"

namespace kommander {

namespace {

constexpr std::size_t head_bytes = 4;

/// Appends bytes of `from` until `into` has `size` bytes. Returns the rest of `from`.
std::string_view fill(std::string& into, std::size_t size, std::string_view from) {
  auto n = std::min(size - into.size(), from.size());
  into.append(from.substr(0, n));
  return from.substr(n);
}

} // namespace

// -- the leader's side ----------------------------------------------------------------------------------------------

void snapshot_export::read(const snapshot_read& request) {
  key id{request.peer, request.session};
  auto& stream = sessions_[id];
  if (request.offset != stream.offset)
    return failed(request.peer, request.session);
  stream.pending_read = request;
  if (stream.begun)
    serve(id, stream);
}

bool snapshot_export::has_unstarted_export() const noexcept {
  return std::ranges::any_of(sessions_, [](const auto& x) { return !x.second.begun; });
}

void snapshot_export::begin(log_index index, const bytes& state, bool skips_copies) {
  for (auto& [id, stream] : sessions_) {
    if (stream.begun || (skips_copies && !id.first))
      continue;
    stream.begun = true;
    stream.index = index;
    stream.buffer = little_endian(state.size(), head_bytes);
    stream.buffer.append(state.view());
    request_data(id, stream); // even if the buffer is large enough: both states must be captured together
  }
}

void snapshot_export::on_response(raft_id peer, snapshot_session number, const response& reply) {
  key id{peer, number};
  auto found = sessions_.find(id);
  if (found == sessions_.end() || !found->second.awaits_machine)
    return; // the session has ended
  auto& stream = found->second;
  if (!reply.last && (reply.data.empty() || reply.cursor.empty()))
    return failed(peer, number); // further requests would make no progress
  stream.awaits_machine = false;
  stream.buffer.append(reply.data.view());
  stream.cursor = reply.cursor;
  stream.last = reply.last;
  serve(id, stream);
}

void snapshot_export::failed(raft_id peer, snapshot_session number) {
  if (sessions_.contains({peer, number}))
    failures_.push_back({peer, number});
}

bool snapshot_export::close(raft_id peer, snapshot_session number) {
  auto found = sessions_.extract({peer, number});
  return !found.empty() && found.mapped().begun;
}

std::vector<snapshot_session> snapshot_export::close_all() {
  std::vector<snapshot_session> begun;
  for (const auto& [id, stream] : std::exchange(sessions_, {}))
    if (stream.begun)
      begun.push_back(id.second);
  return begun;
}

std::optional<std::uint64_t> snapshot_export::sent_to(raft_id peer) const {
  auto found = sessions_.lower_bound({peer, 0});
  return found != sessions_.end() && found->first.first == peer ? std::optional{found->second.offset} : std::nullopt;
}

std::optional<log_index> snapshot_export::index_for(raft_id peer) const {
  auto found = sessions_.lower_bound({peer, 0});
  auto has_begun = found != sessions_.end() && found->first.first == peer && found->second.begun;
  return has_begun ? std::optional{found->second.index} : std::nullopt;
}

std::size_t snapshot_export::buffered() const noexcept {
  std::size_t result = 0;
  for (const auto& [id, stream] : sessions_)
    result += stream.buffer.size();
  return result;
}

/// Gives the core the requested part, or asks the state machine for missing data. The first part always waits for the
/// state machine, because without its data there is no snapshot.
void snapshot_export::serve(const key& id, session& stream) {
  if (!stream.pending_read || stream.awaits_machine)
    return;
  auto bytes_max = stream.pending_read->bytes_max;
  if (!stream.last && stream.buffer.size() < bytes_max)
    return request_data(id, stream);
  auto n = std::min(bytes_max, stream.buffer.size());
  auto data = bytes::copy(std::string_view{stream.buffer}.substr(0, n));
  stream.buffer.erase(0, n);
  chunks_.push_back(
    {id.first, id.second, stream.index, stream.offset, std::move(data), stream.last && stream.buffer.empty()});
  stream.offset += n;
  stream.pending_read.reset();
}

void snapshot_export::request_data(const key& id, session& stream) {
  stream.awaits_machine = true;
  requests_.push_back({id.first, id.second, stream.index, stream.cursor, stream.pending_read->bytes_max});
}

// -- the follower's side --------------------------------------------------------------------------------------------

snapshot_import::decision snapshot_import::take(const snapshot_write& received) {
  if (received.offset == 0) {
    close();
    session_ = received.session;
    index_ = received.position.index;
  }
  if (received.session != session_)
    return {};
  auto rest = fill(length_prefix_, head_bytes, received.data.view());
  if (length_prefix_.size() == head_bytes)
    rest = fill(state_, read_little_endian(length_prefix_), rest);
  auto is_complete = length_prefix_.size() == head_bytes && state_.size() == read_little_endian(length_prefix_);
  if (!is_complete)
    return {received.last ? outcome::rejected : outcome::stored, {}};
  if (rest.empty() && !received.last)
    return {outcome::stored, {}};
  auto data = received.data.slice(received.data.size() - rest.size(), rest.size());
  decision result{outcome::forwarded, {offset_, std::move(data), received.last}};
  offset_ += rest.size();
  reached_machine_ = true;
  return result;
}

} // namespace kommander
