/// The feed core: decides which replica serves which keys, what is delivered next, and when the feed ends. Pure.
///
/// A position is a list of cursors. Each has one pending read or one buffered page, and is replaced by the page's
/// cursors on delivery. A partition's successor is therefore read only after the last entry for those keys.
///
/// A cursor sticks to one replica until that fails. While idle, it also probes the others round-robin, because a
/// replica may not know that it is behind.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "kommander/detail/applied_reads.hpp"
#include "kommander/entry.hpp"

namespace kommander {

/// The encoding is compact (about 12 bytes per cursor), because applications pass a position on with every message.
bytes encode_position(const std::vector<log_cursor>& cursors);

/// Parses a position. Unset if it is invalid.
std::optional<std::vector<log_cursor>> decode_position(const bytes& position);

struct feed_read {
  std::uint64_t serial = 0; ///< Identifies the cursor. Changes whenever it advances.
  read_applied request;
  time_point sent = {};
  bool is_probe = false; ///< True for the additional read of an idle cursor.
};

struct feed_batch {
  partition_id partition;
  std::vector<entry> entries;
  bytes position;
};

class feed_core {
public:
  /// Failed reads before entries that one replica reported missing count as lost. Another one may still have them.
  static constexpr unsigned attempts_max = 8;

  /// Target size of all buffered pages, in bytes.
  static constexpr std::uint64_t buffer_bytes = std::uint64_t{16} << 20;

  /// `timeout`: how long a cursor's reads may keep failing.
  feed_core(const std::vector<log_cursor>& position, time_span timeout);

  /// Call it when the feed resumes from a position. A long poll reports entries that it skips only when it ends, so the
  /// listener would not learn that it has caught up. For the length of one poll, cursors therefore first read without waiting.
  /// Pages wait briefly for the first response of every cursor, so that an expired position fails before any delivery.
  void on_resumed(time_point now);

  /// Ends that wait when it is due. Call it before `take_batch`.
  void tick(time_point now);

  /// Returns the reads that are due. Call `on_response` exactly once for each.
  std::vector<feed_read> take_reads(time_point now);

  void on_response(const feed_read& read, applied_page page, time_point now);

  /// Returns the next batch for the listener. Call it once the previous one is acknowledged.
  std::optional<feed_batch> take_batch();

  /// Returns when the next delayed read or `tick` is due, if there is one.
  [[nodiscard]] std::optional<time_point> next_read() const;

  /// Returns the error that ended the feed, if any.
  [[nodiscard]] const std::optional<failure>& error() const noexcept {
    return error_;
  }

  /// Returns `follow_ended::needed`.
  [[nodiscard]] bytes needed() const;

  [[nodiscard]] std::size_t cursors() const noexcept {
    return streams_.size();
  }

private:
  /// Cursors with keys sort by key. The others follow, sorted by partition and then by source partition.
  using stream_key = std::tuple<bool, std::uint64_t, std::uint64_t>;

  struct stream {
    log_cursor cursor;
    std::uint64_t serial = 0;
    std::uint64_t turn = 0;
    std::uint64_t probes = 0; ///< Number of reads sent to other replicas.
    bool is_pending = false;  ///< True while a read is pending or its page is buffered.
    bool is_idle = false;     ///< True if the last read found nothing.
    std::optional<applied_page> page = {};
    unsigned failures = 0;
    time_point failing_since = {};
    std::optional<failure> lost = {}; ///< Error from a replica that lacks the entries. Cleared on success.
    bool has_read = false;            ///< True once a read was sent at this position.
    log_index first = end_of_log;     ///< First entry that such a replica could serve.
    bool has_silent_replica = false;  ///< True if a read has timed out. Cleared on success.
  };

  using stream_map = std::map<stream_key, stream>;

  static stream_key key_of(const log_cursor& cursor);
  void add(log_cursor cursor, std::uint64_t turn);
  void advance(stream_map::iterator at, const std::vector<log_cursor>& next);
  void wake_neighbours(stream_map::iterator at);
  [[nodiscard]] std::vector<stream_map::iterator> neighbours(stream_map::iterator at);
  [[nodiscard]] bool reads_from(partition_id source, partition_id target) const;
  void fail(stream_map::iterator at, failure cause, time_point now);
  [[nodiscard]] bytes position() const;

  time_span timeout_;
  /// Resumed cursors that may have expired, and how long pages wait for each.
  std::map<stream_key, time_point> unchecked_;
  time_point catch_up_until_ = time_point::min();
  stream_map streams_;
  std::set<std::pair<time_point, stream_key>> scheduled_reads_;
  std::deque<stream_key> ready_streams_; ///< Cursors with a page, the oldest first.
  std::uint64_t last_cursor_serial_ = 0;
  std::size_t starting_cursor_count_ =
    0;                           ///< Cursors that have not located their first entry. The others wait for them.
  bool position_changed_ = true; ///< True if the listener has not seen the current position.
  std::optional<failure> error_;
};

} // namespace kommander
