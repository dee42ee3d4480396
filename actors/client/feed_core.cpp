#include "actors/client/feed_core.hpp"

#include <algorithm>
#include <utility>

#include "kommander/detail/encoding.hpp"

namespace kommander {

namespace {

/// Limits of the pause after a failed read. It doubles with each failure.
constexpr time_span feed_pause_min = std::chrono::milliseconds{10};
constexpr time_span feed_pause_max = std::chrono::milliseconds{500};

/// Number of failed reads before a timeout ends the feed. Two silent replicas can use up the time, although a majority works.
constexpr unsigned feed_attempts_min = 3;

constexpr std::uint64_t page_bytes_min = 4096;

bool has_begun(const log_cursor& cursor) noexcept {
  return cursor.stage >= cursor_stage::reading;
}

/// True if one cursor could serve the keys of both.
bool adjoins(const log_cursor& low, const log_cursor& high) noexcept {
  return low.stage == cursor_stage::reading && high.stage == cursor_stage::reading && low.routed && high.routed
         && low.partition == high.partition && low.keys.last + 1 == high.keys.first;
}

/// `next_key`: the key after those of the cursor before.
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

// -- cursors --------------------------------------------------------------------------------------------------------

feed_core::stream_key feed_core::key_of(const log_cursor& cursor) {
  if (cursor.routed)
    return {false, cursor.keys.first, 0};
  return {true, cursor.partition.value(), cursor.source.value()};
}

std::vector<feed_core::stream_map::iterator> feed_core::neighbours(stream_map::iterator at) {
  std::vector<stream_map::iterator> found;
  if (at != streams_.begin() && adjoins(std::prev(at)->second.cursor, at->second.cursor))
    found.push_back(std::prev(at));
  if (auto after = std::next(at); after != streams_.end() && adjoins(at->second.cursor, after->second.cursor))
    found.push_back(after);
  return found;
}

void feed_core::wake_around(stream_map::iterator at) {
  for (auto other : neighbours(at))
    if (!other->second.is_asked)
      due_.emplace(time_point{}, other->first);
}

/// Neighbours at the same entry become one cursor, so their number does not grow with each split and merge.
void feed_core::add(log_cursor cursor, std::uint64_t turn) {
  auto [at, is_new] = streams_.try_emplace(key_of(cursor), stream{cursor, ++last_serial_, turn});
  if (!is_new) { // a partition without keys that the feed reads already
    if (at->second.cursor.next > cursor.next)
      end_ = failure{status::snapshot_required, "the feed has entered partition " + to_string(cursor.partition)
                                                  + " after its entry " + to_string(cursor.next)
                                                  + "; follow from now on, and read the state again with a query"};
    return;
  }
  starting_ += has_begun(cursor) ? 0 : 1;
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
  due_.emplace(time_point{}, at->first);
  wake_around(at);
}

void feed_core::advance(stream_map::iterator at, const std::vector<log_cursor>& next) {
  wake_around(at);
  auto old = std::move(streams_.extract(at).mapped());
  starting_ -= has_begun(old.cursor) ? 0 : 1;
  for (const auto& cursor : next)
    add(cursor, cursor.partition == old.cursor.partition && has_begun(old.cursor) ? old.turn : 0);
  has_news_ = true;
  if (!has_begun(old.cursor) && starting_ == 0)
    for (const auto& [key, each] : streams_)
      due_.emplace(time_point{}, key);
}

// -- reads ----------------------------------------------------------------------------------------------------------

std::vector<feed_read> feed_core::take_reads(time_point now) {
  std::vector<feed_read> reads;
  while (!end_ && !due_.empty() && due_.begin()->first <= now) {
    auto at = streams_.find(due_.extract(due_.begin()).value().second);
    if (at == streams_.end() || at->second.is_asked || (starting_ > 0 && has_begun(at->second.cursor)))
      continue;
    auto& each = at->second;
    read_applied what{each.cursor, after_all,
                      std::clamp<std::uint64_t>(waiting_bytes / streams_.size(), page_bytes_min, feed_page_bytes),
                      each.turn};
    for (auto other : neighbours(at))
      what.until = std::min(what.until, other->second.cursor.next);
    if (what.until < each.cursor.next)
      continue; // it waits for its neighbour
    each.is_asked = true;
    reads.push_back({each.serial, what, now});
    if (!std::exchange(each.is_idle, false))
      continue;
    what.turn += ++each.probes;
    what.waits = false;
    reads.push_back({each.serial, what, now});
  }
  return reads;
}

std::optional<time_point> feed_core::next_read() const {
  return due_.empty() || end_ ? std::nullopt : std::optional{due_.begin()->first};
}

/// Keys cannot order the entries of partitions that own none. So the survivor of a merge waits for the end of the source.
bool feed_core::reads_from(partition_id source, partition_id target) const {
  return streams_.contains({true, source.value(), 0}) || streams_.contains({true, target.value(), source.value()});
}

void feed_core::answered(const feed_read& read, applied_page page, time_point now) {
  auto at = streams_.find(key_of(read.what.from));
  if (end_ || at == streams_.end() || at->second.serial != read.serial || at->second.page)
    return;
  auto& each = at->second;
  auto has_failed = page.code != status::success || page.next.empty();
  auto must_wait = !has_failed && page.merged && reads_from(page.merged, each.cursor.partition);
  if (has_failed || must_wait || page.next == std::vector{each.cursor}) {
    if (!read.what.waits)
      return;
    each.is_asked = false;
    if (page.code == status::snapshot_required && each.cursor.next != after_all)
      each.first = std::min(each.first, page.next.empty() ? each.cursor.next + 1 : page.next.front().next);
    if (each.failures == 0) // the silence began with the read, not with its failure
      each.failing_since = read.sent;
    if (has_failed)
      return fail(at, {page.code == status::success ? status::errored : page.code, std::move(page.reason)}, now);
    each.failures = 0;
    each.lost.reset();
    each.first = after_all;
    each.is_idle = !must_wait && now - read.sent >= applied_wait / 2; // a node with too many reads answers early
    due_.emplace(each.is_idle ? now : now + feed_pause_max, at->first);
    return;
  }
  each.turn = read.what.turn;
  if (page.entries.empty())
    return advance(at, page.next);
  each.is_asked = true;
  each.page = std::move(page);
  ready_.push_back(at->first);
}

void feed_core::fail(stream_map::iterator at, failure why, time_point now) {
  auto& each = at->second;
  ++each.failures;
  ++each.turn;
  if (!each.lost && (why.code == status::snapshot_required || why.code == status::unknown_partition)) {
    each.lost = why;
    each.failures = 1;
    each.turn = 0; // a hold of the application is on the nearest node
  }
  auto is_late = now - each.failing_since >= timeout_ && each.failures >= feed_attempts_min;
  if (retry_of(why.code) == retry::never)
    end_ = std::move(why);
  else if (each.lost && (is_late || each.failures > attempts_max))
    end_ = each.lost;
  else if (is_late)
    end_ = failure{status::proposal_timeout,
                   "no replica has served the feed for "
                     + std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(timeout_).count())
                     + " ms; follow again from the last position. The last answer was: " + why.message};
  else
    due_.emplace(now + std::min(feed_pause_min * (1 << std::min(each.failures - 1, 6u)), feed_pause_max), at->first);
}

/// It includes the other cursors that are about to fail, so that an application need not learn of them one by one.
bytes feed_core::needed() const {
  std::vector<log_cursor> cursors;
  for (const auto& [key, each] : streams_) {
    if (!each.lost || each.lost->code != status::snapshot_required || each.failures + 2 < attempts_max
        || !has_begun(each.cursor))
      continue;
    auto& first = cursors.emplace_back(each.cursor);
    if (first.next == after_all) // any place after the arrival may be valid
      first = {cursor_stage::reading, first.partition, log_index{1}, first.keys, first.keyless, first.routed, {}, {},
               first.cluster,         first.operation};
    else
      first.next = each.first;
  }
  return end_ && end_->code == status::snapshot_required && !cursors.empty() ? encode_position(cursors) : bytes{};
}

// -- the listener ---------------------------------------------------------------------------------------------------

std::optional<feed_batch> feed_core::take_batch() {
  feed_batch batch;
  while (!end_ && !ready_.empty() && batch.entries.empty()) {
    auto at = streams_.find(ready_.front());
    ready_.pop_front();
    if (at == streams_.end() || !at->second.page)
      continue; // it has joined its neighbour
    auto page = std::move(*at->second.page);
    batch.partition = at->second.cursor.partition;
    byte_reader in{page.entries};
    while (in.remaining() > 0)
      batch.entries.push_back(in.get_entry());
    if (!in.ok())
      end_ = failure{status::errored, "a node has sent entries that cannot be read; use the same release everywhere"};
    advance(at, page.next);
  }
  if (end_ || starting_ > 0 || !std::exchange(has_news_, false))
    return std::nullopt;
  batch.position = position();
  return batch;
}

} // namespace kommander
