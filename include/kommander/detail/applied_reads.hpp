/// Messages between a feed (`follow_log` in kommander/client.hpp) and the replicas that it reads. Free of CAF.
#pragma once

#include <chrono>
#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// How long a replica holds a long poll open when there are no new entries.
inline constexpr std::chrono::milliseconds feed_poll_timeout{3000};

/// Maximum size of a page, in bytes. A page has at least one entry.
inline constexpr std::uint64_t feed_page_bytes = std::uint64_t{256} << 10;

/// Sentinel that is greater than every index.
inline constexpr log_index end_of_log{std::numeric_limits<std::uint64_t>::max()};

enum class cursor_stage : std::uint8_t {
  seeking = 0,  ///< The owner of the first key is not known yet.
  starting = 1, ///< The application chose the partition, whose keys are not known yet.
  reading = 2,  ///< The partition owns the keys at entry `next`.
  arriving = 3, ///< The keys have left `source`; their arrival index is not known yet.
};

/// A feed's position for a key range. Each key has exactly one cursor, so its entries arrive once and in order.
struct log_cursor {
  cursor_stage stage = cursor_stage::seeking;
  partition_id partition = {};
  /// Next entry; 0 is the first that the leader has not applied. While arriving, an index in `source` or `end_of_log`.
  log_index next = {};
  hash_range keys = {};
  bool keyless = true; ///< Whether to include keyless entries, which count as their partition's first key.
  bool routed = true;  ///< False for an unrouted partition, where `keys` is only a filter.
  /// While arriving, the operation that moves the keys. While reading, the last one fenced before any unread entry.
  operation_id operation = {};
  partition_id source = {};
  std::uint64_t cluster = 0; ///< Random cluster id, or 0 if not known yet.
  /// Orders a key's positions across partitions. It is at least the operation that brought the keys to the partition
  /// that the cursor reads or has left, and below the one that moves them out.
  operation_id era = {};

  friend bool operator==(const log_cursor&, const log_cursor&) = default;

  template <class Codec>
  friend void fields(Codec& codec, log_cursor& cursor) {
    codec.choice(cursor.stage, cursor_stage::arriving);
    codec(cursor.partition, cursor.next, cursor.keys.first, cursor.keys.last);
    codec.flags(cursor.keyless, cursor.routed);
    codec(cursor.operation, cursor.source, cursor.cluster, cursor.era);
    codec.require(cursor.keys.is_valid());
  }
};

/// Asks a replica for the applied entries at a cursor.
struct read_applied {
  log_cursor from;
  log_index until = end_of_log; ///< The page ends before this entry.
  std::uint64_t bytes_max = feed_page_bytes;
  std::uint64_t turn = 0; ///< Selects the replica round-robin; 0 is the nearest.
  bool waits = true;      ///< Whether to wait up to `feed_poll_timeout` for an entry.

  friend bool operator==(const read_applied&, const read_applied&) = default;
};

/// `snapshot_required` means that this replica no longer has the entries or their results. `next` may then hold the
/// first position that it can serve.
struct applied_page {
  status code = status::errored;
  raft_id leader = {};
  std::string reason = {};           ///< Error message; empty on success.
  std::vector<log_cursor> next = {}; ///< Cursors that replace the request's cursor.
  bytes entries = {};                ///< Concatenated encoded entries.
  partition_id merged = {};          ///< Unrouted partition merged in at the end of the page, or 0.

  friend bool operator==(const applied_page&, const applied_page&) = default;
};

} // namespace kommander
