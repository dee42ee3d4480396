/// Log entries, their results, and the Raft hard state. Free of CAF.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

/// Purpose of an entry. Part of the disk and wire formats.
enum class entry_kind : std::uint8_t {
  noop = 0,       ///< First entry of each leader's term (Raft paper, section 8). Never delivered to the application.
  command = 1,    ///< An application proposal.
  prepared = 2,   ///< A manual proposal, which awaits a decision.
  decision = 3,   ///< Commits or rolls back a prepared proposal.
  checkpoint = 4, ///< Allows all earlier entries to be compacted.
  config = 5,     ///< Voters and learners of the group.
  control = 6,    ///< Internal to the library: changes the partition map or key ownership.
};

/// True if `x` is a value of the enumeration.
constexpr bool is_valid(entry_kind x) noexcept {
  return static_cast<std::uint8_t>(x) <= static_cast<std::uint8_t>(entry_kind::control);
}

/// The session and sequence number used to deduplicate an entry.
struct entry_origin {
  client_id client;           ///< Session id, or 0 for no session.
  std::uint64_t sequence = 0; ///< Sequence number within the session, at least 1.
  /// Hash of the proposal's content, which tells a retry from a reused sequence number. It is 0 before format 3, and in
  /// the entries that state machines and feeds receive.
  std::uint32_t fingerprint = 0;

  friend bool operator==(const entry_origin&, const entry_origin&) = default;
};

/// Maximum of `entry::steady_time`: more than 100,000 years.
inline constexpr time_span steady_time_max{time_span::rep{1} << 62};

/// A log entry. Its index and term identify it uniquely within the partition (Log Matching property).
struct entry {
  log_index index;                       ///< Position in the log, starting at 1.
  raft_term term;                        ///< Term of the leader that appended the entry.
  hlc_timestamp time;                    ///< The proposal's timestamp and ticket. It orders events but may jump ahead.
  entry_kind kind = entry_kind::command; ///< Purpose. State machines receive only `command`.
  /// Application-defined entry type such as "OrderCreated", up to 255 bytes.
  std::string type;
  /// The content. It may share memory with neighbouring entries, so store `payload.compacted()` long-term.
  bytes payload;
  entry_origin origin = {};         ///< The proposal's session and sequence number, if any.
  std::uint32_t key_hash = any_key; ///< Hash of the proposal's key, up to `key_hash_max`, or `any_key` if none.
  /// The partition's monotonic clock, for leases and other durations. It never goes back and never runs faster than
  /// real time. Readings from different partitions are not comparable. See docs/reference/time.md.
  time_span steady_time = {};

  friend bool operator==(const entry&, const entry&) = default;

  /// Returns the size charged against byte limits: the content plus a fixed overhead.
  [[nodiscard]] std::size_t weight() const noexcept {
    return payload.size() + type.size() + (origin.client ? 68 : 48) + (key_hash != any_key ? 5 : 0)
           + (steady_time.count() != 0 ? 9 : 0) + (origin.fingerprint != 0 ? 5 : 0);
  }
};

/// True if adjacent entries belong to the same proposal, that is, share term and ticket. Logs and messages never split
/// such entries. An entry without a timestamp stands alone.
inline bool same_proposal(const entry& x, const entry& y) noexcept {
  return x.time.time != 0 && x.time == y.time && x.term == y.term;
}

/// Limit on the state machine's responses to one proposal, in bytes. Beyond it, the proposer gets `result_lost`.
inline constexpr std::size_t result_bytes_max = std::size_t{256} << 10;

/// The state machine's result for one entry.
struct entry_result {
  log_index index;       ///< Index of the entry.
  bytes response = {};   ///< Response to the proposer, or the rejection reason (callers get 1,024 bytes of it).
  bool rejected = false; ///< True if the entry was rejected and changed nothing.

  friend bool operator==(const entry_result&, const entry_result&) = default;
};

/// Results that a state machine persists with its data, for responding to retried proposals. Persisted entries are not
/// replayed after a crash, so only the state machine still knows their results.
struct stored_results {
  log_index after = {}; ///< The list is complete for the entries after this one.
  /// In index order. Entries with neither a response nor a rejection may be omitted.
  std::vector<entry_result> results = {};

  /// Adds the results of one `apply_entries`, and drops those up to its `results_kept`.
  void add(const std::vector<entry_result>& more, log_index kept) {
    after = std::max(after, kept);
    results.erase(results.begin(), std::ranges::upper_bound(results, after, {}, &entry_result::index));
    results.insert(results.end(), more.begin(), more.end());
  }

  friend bool operator==(const stored_results&, const stored_results&) = default;
};

/// Term and vote in one record. It is durable before any message that depends on it (design rule 1).
struct hard_state {
  raft_term current_term; ///< Latest term that this node knows.
  raft_id voted_for;      ///< The candidate voted for in this term, or 0 if none.
  /// True if the log may lack acknowledged entries. The replica does not vote until it has caught up.
  bool incomplete = false;
  /// True if this record may be stale because the log moved or lost its tail. The replica first asks the other voters.
  bool unconfirmed = false;

  friend bool operator==(const hard_state&, const hard_state&) = default;
};

/// An entry's index and term, for comparing logs.
struct log_position {
  log_index index; ///< Index of the entry; 0 is before the first one.
  raft_term term;  ///< Term of the entry.

  friend bool operator==(const log_position&, const log_position&) = default;
};

} // namespace kommander
