#include "actors/routing/feed_core.hpp"

#include <algorithm>
#include <utility>

#include "kommander/detail/encoding.hpp"
#include "kommander/retry.hpp"

namespace kommander {

namespace {

/// Bounds of the backoff after a failed read. It doubles with each failure.
constexpr time_span feed_backoff_min = std::chrono::milliseconds{10};
constexpr time_span feed_backoff_max = std::chrono::milliseconds{500};

/// Minimum failed reads before the feed times out: two unresponsive replicas can use up the time despite a quorum.
constexpr unsigned feed_attempts_min = 3;

/// Reads at a silent node fail fast. It may be the only one that has the entries, so a brief pause must not end the feed.
constexpr time_span silent_replica_grace = std::chrono::seconds{10};

/// How long a partition that does not respond holds up the others when a feed resumes.
constexpr time_span position_check_timeout = std::chrono::milliseconds{500};

constexpr std::uint64_t page_bytes_min = 4096;

bool has_begun(const log_cursor& cursor) noexcept {
  return cursor.stage >= cursor_stage::reading;
}

/// True if one cursor could serve the keys of both.
bool are_adjacent(const log_cursor& low, const log_cursor& high) noexcept {
  return low.stage == cursor_stage::reading && high.stage == cursor_stage::reading && low.routed && high.routed
         && low.partition == high.partition && low.keys.last + 1 == high.keys.first;
}

/// `next_key`: the first key after the previous cursor's range.
template <class Codec>
void packed_fields(Codec& codec, log_cursor& cursor, std::uint32_t& next_key) {
  auto arrives = cursor.stage == cursor_stage::arriving;
  auto moves = cursor.operation || cursor.source;
  auto follows = cursor.keys.first == next_key;
  auto span = cursor.keys.last - cursor.keys.first;
  codec.flags(arrives, moves, follows, cursor.keyless, cursor.routed);
  codec(cursor.partition, cursor.next, cursor.era, span);
  if (moves)
    codec(cursor.operation, cursor.source);
  if (follows)
    cursor.keys.first = next_key;
  else
    codec(cursor.keys.first);
  cursor.stage = arrives ? cursor_stage::arriving : cursor_stage::reading;
  cursor.keys.last = cursor.keys.first + span;
  next_key = cursor.keys.last + 1;
}

} // namespace

bytes encode_position(const std::vector<log_cursor>& cursors) {
  std::string result;
  byte_writer out{result};
  out.formatted_by([&] {
    std::uint32_t next_key = 0;
    out(cursors.empty() ? std::uint64_t{0} : cursors.front().cluster);
    out.list(cursors, cursors.size(), [&](log_cursor each) { packed_fields(out, each, next_key); });
  });
  return bytes{std::move(result)};
}

std::optional<std::vector<log_cursor>> decode_position(const bytes& position) {
  byte_reader in{position};
  std::vector<log_cursor> cursors;
  std::uint64_t cluster = 0;
  std::uint32_t next_key = 0;
  in.formatted(cluster);
  in.list(cursors, position.size(), [&](log_cursor& each) {
    packed_fields(in, each, next_key);
    each.cluster = cluster;
  });
  auto is_valid = [](const log_cursor& cursor) { return cursor.keys.is_valid() && cursor.next; };
  auto overlap = [](const log_cursor& low, const log_cursor& high) {
    return high.routed && (!low.routed || low.keys.last >= high.keys.first);
  };
  if (!in.complete() || cursors.empty() || !std::ranges::all_of(cursors, is_valid)
      || std::ranges::adjacent_find(cursors, overlap) != cursors.end())
    return std::nullopt;
  return cursors;
}

bytes feed_core::position() const {
  std::vector<log_cursor> cursors;
  cursors.reserve(streams_.size());
  for (const auto& [key, each] : streams_)
    cursors.push_back(each.cursor);
  return encode_position(cursors);
}

feed_core::feed_core(const std::vector<log_cursor>& position, time_span timeout) : timeout_{timeout} {
  for (const auto& cursor : position)
    add(cursor, 0);
}

void feed_core::on_resumed(time_point now) {
  catch_up_until_ = now + feed_poll_timeout;
  for (const auto& [key, each] : streams_)
    unchecked_[key] = now + position_check_timeout;
}

void feed_core::tick(time_point now) {
  std::erase_if(unchecked_, [&](const auto& each) { return each.second <= now; });
}

// -- cursors --------------------------------------------------------------------------------------------------------

feed_core::stream_key feed_core::key_of(const log_cursor& cursor) {
  if (cursor.routed)
    return {false, cursor.keys.first, 0};
  return {true, cursor.partition.value(), cursor.source.value()};
}

std::vector<feed_core::stream_map::iterator> feed_core::neighbours(stream_map::iterator at) {
  std::vector<stream_map::iterator> found;
  if (at != streams_.begin() && are_adjacent(std::prev(at)->second.cursor, at->second.cursor))
    found.push_back(std::prev(at));
  if (auto after = std::next(at); after != streams_.end() && are_adjacent(at->second.cursor, after->second.cursor))
    found.push_back(after);
  return found;
}

void feed_core::wake_neighbours(stream_map::iterator at) {
  for (auto other : neighbours(at))
    if (!other->second.is_pending)
      scheduled_reads_.emplace(time_point{}, other->first);
}

/// Coalesces neighbours at the same entry, so that cursors do not multiply with every split and merge.
void feed_core::add(log_cursor cursor, std::uint64_t turn) {
  auto [at, is_new] = streams_.try_emplace(key_of(cursor), stream{cursor, ++last_cursor_serial_, turn});
  if (!is_new) { // a keyless partition that the feed already reads
    if (at->second.cursor.next > cursor.next)
      error_ = failure{status::snapshot_required, "the feed has entered partition " + to_string(cursor.partition)
                                                    + " after its entry " + to_string(cursor.next)
                                                    + "; follow from now on, and read the state again with a query"};
    return;
  }
  starting_cursor_count_ += has_begun(cursor) ? 0 : 1;
  for (auto other : neighbours(at)) {
    const auto& theirs = other->second.cursor;
    if (theirs.next != cursor.next)
      continue;
    cursor.keys = {std::min(cursor.keys.first, theirs.keys.first), std::max(cursor.keys.last, theirs.keys.last)};
    cursor.operation = std::max(cursor.operation, theirs.operation);
    cursor.era = std::max(cursor.era, theirs.era);
    streams_.erase(other);
    streams_.erase(at);
    return add(cursor, turn);
  }
  scheduled_reads_.emplace(time_point{}, at->first);
  wake_neighbours(at);
}

void feed_core::advance(stream_map::iterator at, const std::vector<log_cursor>& next) {
  wake_neighbours(at);
  auto old = std::move(streams_.extract(at).mapped());
  starting_cursor_count_ -= has_begun(old.cursor) ? 0 : 1;
  for (const auto& cursor : next)
    add(cursor, cursor.partition == old.cursor.partition && has_begun(old.cursor) ? old.turn : 0);
  position_changed_ = true;
  if (!has_begun(old.cursor) && starting_cursor_count_ == 0)
    for (const auto& [key, each] : streams_)
      scheduled_reads_.emplace(time_point{}, key);
}

// -- reads ----------------------------------------------------------------------------------------------------------

std::vector<feed_read> feed_core::take_reads(time_point now) {
  std::vector<feed_read> reads;
  while (!error_ && !scheduled_reads_.empty() && scheduled_reads_.begin()->first <= now) {
    auto at = streams_.find(scheduled_reads_.extract(scheduled_reads_.begin()).value().second);
    if (at == streams_.end() || at->second.is_pending || (starting_cursor_count_ > 0 && has_begun(at->second.cursor)))
      continue;
    auto& each = at->second;
    read_applied request{each.cursor, end_of_log,
                         std::clamp<std::uint64_t>(buffer_bytes / streams_.size(), page_bytes_min, feed_page_bytes),
                         each.turn};
    for (auto other : neighbours(at))
      request.until = std::min(request.until, other->second.cursor.next);
    if (request.until < each.cursor.next) { // it waits for its neighbour, which needs older entries of the same log
      unchecked_.erase(at->first);
      continue;
    }
    request.waits = each.has_read || now >= catch_up_until_;
    each.has_read = true;
    each.is_pending = true;
    reads.push_back({each.serial, request, now});
    if (!std::exchange(each.is_idle, false))
      continue;
    request.turn += ++each.probes;
    request.waits = false;
    reads.push_back({.serial = each.serial, .request = request, .sent = now, .is_probe = true});
  }
  return reads;
}

std::optional<time_point> feed_core::next_read() const {
  auto due = scheduled_reads_.empty() ? time_point::max() : scheduled_reads_.begin()->first;
  for (const auto& [key, until] : unchecked_)
    due = std::min(due, until);
  return due == time_point::max() || error_ ? std::nullopt : std::optional{due};
}

/// Keyless partitions have no keys to order entries by, so a merge survivor waits until the source is fully read.
bool feed_core::reads_from(partition_id source, partition_id target) const {
  return streams_.contains({true, source.value(), 0}) || streams_.contains({true, target.value(), source.value()});
}

void feed_core::on_response(const feed_read& read, applied_page page, time_point now) {
  auto at = streams_.find(key_of(read.request.from));
  if (error_ || at == streams_.end() || at->second.serial != read.serial || at->second.page)
    return;
  auto& each = at->second;
  auto has_failed = page.code != status::success || page.next.empty();
  auto may_be_lost = has_failed && (each.lost || page.code == status::snapshot_required);
  if (!may_be_lost) // an unavailable partition must not hold up the others
    unchecked_.erase(at->first);
  else if (unchecked_.contains(at->first)) // long enough to ask the other replicas
    unchecked_[at->first] = catch_up_until_;
  auto must_wait = !has_failed && page.merged && reads_from(page.merged, each.cursor.partition);
  if (has_failed || must_wait || page.next == std::vector{each.cursor}) {
    if (read.is_probe)
      return;
    each.is_pending = false;
    // The replica may be just a moment behind, so only a long poll or a missing response counts as a failure.
    if (!read.request.waits && now - read.sent < feed_poll_timeout) {
      scheduled_reads_.emplace(now, at->first);
      return;
    }
    if (page.code == status::snapshot_required && each.cursor.next != end_of_log)
      each.first = std::min(each.first, page.next.empty() ? each.cursor.next + 1 : page.next.front().next);
    if (each.failures == 0) // the outage began when the read was sent, not when it failed
      each.failing_since = read.sent;
    if (has_failed)
      return fail(at, {page.code == status::success ? status::errored : page.code, std::move(page.reason)}, now);
    each.failures = 0;
    each.lost.reset();
    each.has_silent_replica = false;
    each.first = end_of_log;
    each.is_idle = !must_wait && now - read.sent >= feed_poll_timeout / 2; // an overloaded node responds early
    scheduled_reads_.emplace(each.is_idle ? now : now + feed_backoff_max, at->first);
    return;
  }
  each.turn = read.request.turn;
  if (page.entries.empty())
    return advance(at, page.next);
  each.is_pending = true;
  each.page = std::move(page);
  ready_streams_.push_back(at->first);
}

void feed_core::fail(stream_map::iterator at, failure cause, time_point now) {
  auto& each = at->second;
  ++each.failures;
  ++each.turn;
  if (!each.lost && (cause.code == status::snapshot_required || cause.code == status::unknown_partition)) {
    each.lost = cause;
    each.failures = 1;
    each.turn = 0; // an application's hold is on the nearest node
  }
  if (cause.code == status::proposal_timeout)
    each.has_silent_replica = true;
  auto awaits_replica = each.has_silent_replica && now - each.failing_since < silent_replica_grace;
  auto has_asked_all = each.failures > attempts_max && !awaits_replica;
  auto has_timed_out = now - each.failing_since >= timeout_ && each.failures >= feed_attempts_min;
  if (retry_of(cause.code) == retry::never)
    error_ = std::move(cause);
  else if (each.lost && (has_timed_out || has_asked_all))
    error_ = each.lost;
  else if (has_timed_out)
    error_ = failure{status::proposal_timeout,
                     "no replica has served the feed for "
                       + std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(timeout_).count())
                       + " ms; follow again from the last position. The last response was: " + cause.message};
  else
    scheduled_reads_.emplace(now + exponential_backoff(feed_backoff_min, feed_backoff_max, each.failures - 1),
                             at->first);
}

/// Includes other cursors that are about to fail, so that the application need not discover them one by one.
bytes feed_core::needed() const {
  std::vector<log_cursor> cursors;
  for (const auto& [key, each] : streams_) {
    if (!each.lost || each.lost->code != status::snapshot_required || each.failures + 2 < attempts_max
        || !has_begun(each.cursor))
      continue;
    auto& first = cursors.emplace_back(each.cursor);
    if (first.next == end_of_log) // any index after the keys arrived may be valid
      first = {cursor_stage::reading, first.partition, log_index{1}, first.keys, first.keyless, first.routed, {}, {},
               first.cluster,         first.operation};
    else
      first.next = each.first;
  }
  return error_ && error_->code == status::snapshot_required && !cursors.empty() ? encode_position(cursors) : bytes{};
}

// -- the listener ---------------------------------------------------------------------------------------------------

std::optional<feed_batch> feed_core::take_batch() {
  feed_batch batch;
  while (!error_ && unchecked_.empty() && !ready_streams_.empty() && batch.entries.empty()) {
    auto at = streams_.find(ready_streams_.front());
    ready_streams_.pop_front();
    if (at == streams_.end() || !at->second.page)
      continue; // coalesced with its neighbour
    auto page = std::move(*at->second.page);
    batch.partition = at->second.cursor.partition;
    byte_reader in{page.entries};
    while (in.remaining() > 0)
      batch.entries.push_back(in.get_entry());
    if (!in.ok())
      error_ = failure{status::errored, "a node has sent entries that cannot be read; use the same release everywhere"};
    advance(at, page.next);
  }
  if (error_ || starting_cursor_count_ > 0 || !std::exchange(position_changed_, false))
    return std::nullopt;
  batch.position = position();
  return batch;
}

} // namespace kommander
