/// Client sessions, which let partitions deduplicate retried writes. Pure.
///
/// A partition remembers 64 results per session, so a client opens another session when all its sessions with that
/// partition have full windows. With 20 ms between nodes, 256 writes in flight then give four times the throughput.
///
/// A write is assigned a session and a sequence number when it is sent. It keeps both as long as it may be applied,
/// even if its key moves to another partition, because sessions move with their keys. The sessions are time-based
/// (actors/replicated/session_table.hpp):
///  - Sequence numbers stay within a window above the oldest pending write, so that its result is not evicted.
///  - With no write pending, the next number is the current time, which exceeds those of all evicted sessions.
///  - If the clock is wrong, the partition rejects the write and returns a valid number, which corrects later ones.
#pragma once

#include <cstddef>
#include <cstdint>
#include <flat_set>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "actors/common/seeded_random.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Identifies a write.
struct session_number {
  client_id client;
  std::uint64_t sequence = 0;
  bool is_secret = false; ///< True if the id is not bound to a credential; see secret_session.hpp.

  friend bool operator==(const session_number&, const session_number&) = default;
};

struct client_sessions_options {
  std::uint64_t seed = 1;        ///< Seed for client ids. Must be unique among a cluster's clients.
  std::size_t window_max = 64;   ///< Maximum span of pending sequence numbers: the results a partition keeps.
  std::size_t sessions_max = 64; ///< Maximum number of sessions for new writes, per partition.
};

/// Throughout, `clock` is the estimated Unix time in microseconds.
class client_sessions {
public:
  explicit client_sessions(client_sessions_options options);

  /// False if a new write for `partition` must wait for earlier ones.
  [[nodiscard]] bool has_capacity(partition_id partition) const;

  /// Assigns a sequence number before a write is first sent to `partition`. Requires `has_capacity`.
  session_number assign(partition_id partition, std::uint64_t clock);

  /// Releases a write that is no longer awaited, whatever its outcome. Returns the partition that may have capacity.
  std::optional<partition_id> release(const session_number& write);

  /// The partition rejected the sequence number. `first_sequence` comes from the `propose_result`; 0: unknown.
  void on_expired(const session_number& write, std::uint64_t first_sequence, std::uint64_t clock);

  /// `partition` no longer exists.
  void forget(partition_id partition);

  /// From now on, new writes get sessions with secret ids. Pending writes keep theirs.
  void use_secret_ids();

  /// Returns each session's partition and closing sequence number.
  [[nodiscard]] std::vector<std::pair<partition_id, session_number>> closing_sequence_numbers() const;

  /// Returns the number of sessions in use.
  [[nodiscard]] std::size_t size() const noexcept {
    return sessions_.size();
  }

private:
  struct session {
    partition_id partition;
    std::uint64_t last = 0;
    std::flat_set<std::uint64_t> pending; ///< Sequence numbers awaiting a response.
    bool is_retired = false;              ///< True if it gets no new writes.
  };

  [[nodiscard]] client_id first_available_session(const std::vector<client_id>& ids) const;
  client_id next_id();
  void retire(client_id id);

  client_sessions_options options_;
  seeded_random random_;
  bool uses_secret_ids_ = false;
  std::map<client_id, session> sessions_;
  std::map<partition_id, std::vector<client_id>> active_sessions_; ///< Sessions for new writes, the oldest first.
  std::map<partition_id, std::uint64_t> clock_offsets_;            ///< Clock offsets, modulo 2^64.
};

} // namespace kommander
